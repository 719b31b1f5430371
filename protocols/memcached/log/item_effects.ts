/**
 * Memcached effects as stored in the replication log: the item's new CAS value (0 if unknown), followed by one or more
 * text-protocol requests. Each request has exactly one reply.
 */
import { type Effect, EffectKind } from "../../../core/effects/effect.ts";
import { BinaryReader, integer } from "../../../core/lib/binary_codec.ts";
import {
  type ByteRange,
  ByteWriter,
  concatBytes,
  CR,
  decodeLatin1,
  encode,
  encodeLatin1,
  SPACE,
} from "../../../core/lib/bytes.ts";

const LINE_END = encode("\r\n");
/** Memcached reads times as 32-bit integers. */
const SECONDS_MAX = 2 ** 31 - 1;

/** An item as it is transferred between replicas. */
export interface Item {
  readonly value: Uint8Array;
  readonly flags: number;
  /** Unix time in ms; 0 for never. */
  readonly expiresAt: number;
  readonly cas: number;
  /** True if the item was invalidated (`md` with flag I). */
  readonly isStale: boolean;
  /** True if a client has got the right to recache it (flag W). */
  readonly isWon?: boolean;
  /** True if the key is returned in base64. */
  readonly hasBinaryKey: boolean;
}

/** Builds an effect. `key` is in latin-1; if it is undefined, the effect applies to all keys. */
export function effectOf(kind: EffectKind, key: string | undefined, cas: number, ...parts: Uint8Array[]): Effect {
  const out = new ByteWriter(parts.reduce((sum, { length }) => sum + length, 8));
  integer.write(cas, out);
  for (const part of parts) out.copy(part);
  const keys = key === undefined ? [] : [key];
  return { kind, bytes: out.bytes.subarray(0, out.length), database: 0, keys, elements: [], readsOtherKeys: false };
}
/** Returns the CAS value of an effect, and where its requests begin. */
export function readEffect({ bytes, start, end }: ByteRange): { readonly cas: number; readonly start: number } {
  const input = new BinaryReader(bytes, start, end);
  return { cas: integer.read(input), start: input.offset };
}

/** Encodes a request from latin-1 words and an optional data block. */
export function requestOf(words: readonly string[], data?: Uint8Array): Uint8Array {
  const parts = partsOf(words, data);
  return data === undefined ? parts[0]! : concatBytes(...parts);
}
/** Like `requestOf`, without copying the data. */
export function partsOf(words: readonly string[], data?: Uint8Array): Uint8Array[] {
  const line = encodeLatin1(`${words.join(" ")}\r\n`);
  return data === undefined ? [line] : [line, data, LINE_END];
}
/** Encodes a meta command, with the key in base64 if necessary. For `ms`, `flags` starts with the data length. */
export function metaRequest(name: string, key: string, flags: readonly string[], data?: Uint8Array, isBinary = false) {
  return requestOf(isBinary || needsBase64(key) ? [name, btoa(key), ...flags, "b"] : [name, key, ...flags], data);
}
/** True if a key (latin-1) can't be a word of a command line. */
export function needsBase64(key: string): boolean {
  return encodeLatin1(key).some((byte) => byte <= SPACE);
}

/** Encodes the `mg` request that reads an item without using it. */
export function itemRequest(key: string, ...more: string[]): Uint8Array {
  return metaRequest("mg", key, ["f", "t", "v", "u", ...more]);
}
/** Reads the reply to `itemRequest`; undefined for a miss. The value is borrowed. */
export function itemIn({ bytes, start, end }: ByteRange, nowMs: number): Item | undefined {
  const [code, length, ...flags] = decodeLatin1(bytes, start, bytes.indexOf(CR, start)).split(" ");
  if (code !== "VA") return undefined;
  const numberOf = (letter: string) => Number(flags.find((flag) => flag[0] === letter)!.slice(1));
  const seconds = numberOf("t");
  return {
    value: bytes.subarray(end - 2 - Number(length), end - 2),
    flags: numberOf("f"),
    expiresAt: seconds < 0 ? 0 : (Math.floor(nowMs / 1000) + seconds) * 1000,
    cas: 0,
    isStale: flags.includes("X"),
    isWon: flags.includes("Z"),
    hasBinaryKey: false,
  };
}

/** Encodes the `ms` request that stores an item. `more` holds additional flags. */
export function storeRequest(key: string, { value, flags, expiresAt, hasBinaryKey }: Item, ...more: string[]) {
  const seconds = Math.min(Math.ceil(expiresAt / 1000), SECONDS_MAX);
  // Memcached would treat a small number as a relative time.
  const time = expiresAt !== 0 && seconds < 2 ** 30 ? -1 : seconds;
  return metaRequest("ms", key, [`${value.length}`, `F${flags}`, `T${time}`, ...more], value, hasBinaryKey);
}

/** The effect that sets `key` to `item`, or deletes the key if `item` is undefined. */
export function copyOf(key: string, item: Item | undefined): Effect {
  if (item === undefined) return deletionOf(key);
  const invalidation = item.isStale ? [metaRequest("md", key, ["I"])] : [];
  const claim = item.isWon ? claimRequests(key, item.expiresAt === 0) : [];
  return effectOf(EffectKind.Overwrite, key, item.cas, storeRequest(key, item), ...invalidation, ...claim);
}
/**
 * Uses up the right to recache an item, so that later readers get flag Z. Without it, the empty item of `mg N` would
 * look like a value. Flag R wins only an item that is stale or expires, so a permanent one gets a time for a moment.
 */
export function claimRequests(key: string, isPermanent = false): Uint8Array[] {
  const steps = isPermanent ? [["T60", "R120"], ["T0"]] : [[`R${SECONDS_MAX}`]];
  return steps.map((flags) => metaRequest("mg", key, ["u", ...flags]));
}
export function deletionOf(key: string, kind: EffectKind = EffectKind.Overwrite): Effect {
  return effectOf(kind, key, 0, metaRequest("md", key, []));
}
