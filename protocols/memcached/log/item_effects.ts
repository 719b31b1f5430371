/**
 * Effects of Memcached's items in their logged form: the CAS value that the item has got (0 if it is unknown), and one
 * or more requests of the text protocol. Each has exactly one reply.
 */
import { type Effect, EffectKind } from "../../../core/effects/effect.ts";
import { BinaryReader, integer } from "../../../core/lib/binary_codec.ts";
import { type ByteRange, ByteWriter, concatBytes, encode, encodeLatin1, SPACE } from "../../../core/lib/bytes.ts";

const LINE_END = encode("\r\n");
/** Memcached reads times as integers of 32 bits. */
const SECONDS_MAX = 2 ** 31 - 1;

/** An item, as replicas copy it. */
export interface Item {
  readonly value: Uint8Array;
  readonly flags: number;
  /** Wall ms; 0 for never. */
  readonly expiresAt: number;
  readonly cas: number;
  /** It was invalidated (`md` with flag I). */
  readonly isStale: boolean;
  /** Its key is returned in base64. */
  readonly hasBinaryKey: boolean;
}

/** Keys are in latin-1. Without one, the effect concerns all keys. */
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

/** A request of these words, in latin-1. */
export function requestOf(words: readonly string[], data?: Uint8Array): Uint8Array {
  const line = encodeLatin1(`${words.join(" ")}\r\n`);
  return data === undefined ? line : concatBytes(line, data, LINE_END);
}
/** A meta command for any key. The first of the flags of `ms` is the length of its data. */
export function metaRequest(name: string, key: string, flags: readonly string[], data?: Uint8Array, isBinary = false) {
  const needsBase64 = isBinary || encodeLatin1(key).some((byte) => byte <= SPACE);
  return requestOf(needsBase64 ? [name, btoa(key), ...flags, "b"] : [name, key, ...flags], data);
}

/** With `more` as further flags of `ms`. */
export function storeRequest(key: string, { value, flags, expiresAt, hasBinaryKey }: Item, ...more: string[]) {
  const seconds = Math.min(Math.ceil(expiresAt / 1000), SECONDS_MAX);
  // Small numbers would count from now.
  const time = expiresAt !== 0 && seconds < 2 ** 30 ? -1 : seconds;
  return metaRequest("ms", key, [`${value.length}`, `F${flags}`, `T${time}`, ...more], value, hasBinaryKey);
}

/** Gives the key this item, or deletes it. */
export function copyOf(key: string, item: Item | undefined): Effect {
  if (item === undefined) return deletionOf(key);
  const invalidation = item.isStale ? [metaRequest("md", key, ["I"])] : [];
  return effectOf(EffectKind.Overwrite, key, item.cas, storeRequest(key, item), ...invalidation);
}
export function deletionOf(key: string, kind: EffectKind = EffectKind.Overwrite): Effect {
  return effectOf(kind, key, 0, metaRequest("md", key, []));
}
