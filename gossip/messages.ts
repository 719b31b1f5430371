/**
 * Gossip messages as bytes: the number of the format, and the fields of `message` below. All three kinds have one layout.
 *
 * Anyone who can reach the peer port can send a message, so every count and length is checked against its limit before
 * use.
 */
import {
  BinaryError,
  BinaryReader,
  type Codec,
  converted,
  flag,
  integer,
  latin1,
  list,
  struct,
  text,
} from "../core/lib/binary_codec.ts";
import { ByteWriter, isAscii } from "../core/lib/bytes.ts";
import type { Delta, Digest } from "./digest.ts";
import type { VersionedValue } from "./endpoint_state.ts";
import type { AddressRange } from "./sorted_addresses.ts";

export const GossipKind = { Syn: 1, Ack: 2, Ack2: 3 } as const;
export type GossipKind = typeof GossipKind[keyof typeof GossipKind];

export interface GossipMessage {
  readonly kind: GossipKind;
  /** The sender's cluster; nodes ignore messages of other clusters. */
  readonly cluster: string;
  /** The sender's address. */
  readonly from: string;
  /** Number of nodes the sender knows, itself included. */
  readonly knownNodes: number;
  /** In a syn: the range of addresses for which `digests` is complete. The sender doesn't know any other node in it. */
  readonly range: AddressRange | undefined;
  /** In a syn what the sender has, in an ack what it requests. */
  readonly digests: readonly Digest[];
  readonly deltas: readonly Delta[];
  /** Nodes that are down, with the last version the sender knows. Any newer version refutes it. */
  readonly down: readonly Digest[];
}

const FORMAT = 1;
export const NAME_BYTES_MAX = 255;
/** Room for about 700 tokens. */
export const VALUE_BYTES_MAX = 8 * 1024;
const VALUES_MAX = 32;
const ENTRIES_MAX = 4096;
/** Entries of `GossipMessage.down`. */
export const DOWN_MAX = 64;

const decoder = new TextDecoder("utf-8", { fatal: true });

function limitedText(bytesMax: number): Codec<string> {
  return {
    write: (value, out) => (isAscii(value) ? latin1 : text).write(value, out),
    read(input) {
      const start = input.take(input.count(bytesMax));
      try {
        return decoder.decode(input.bytes.subarray(start, input.offset));
      } catch {
        throw new BinaryError("a string isn't valid UTF-8");
      }
    },
  };
}

function between<T extends number>(what: string, min: T, max: T): Codec<T> {
  return converted(integer, (value) => value, (value) => {
    if (value < min || value > max) throw new BinaryError(`${what}: expected ${min} to ${max}, got ${value}`);
    return value as T;
  });
}

const name = limitedText(NAME_BYTES_MAX);
const digest = struct<Digest>({ address: name, generation: integer, version: integer });
const keyedValue = struct<{ key: number } & VersionedValue>({
  key: between<number>("key", 0, 255),
  version: integer,
  value: limitedText(VALUE_BYTES_MAX),
});
const values: Codec<ReadonlyMap<number, VersionedValue>> = converted(
  list(keyedValue, VALUES_MAX),
  (values) => Array.from(values, ([key, { version, value }]) => ({ key, version, value })),
  (values) => new Map(values.map(({ key, version, value }) => [key, { version, value }])),
);
const delta = struct<Delta>({
  address: name,
  since: integer,
  state: struct<Delta["state"]>({ generation: integer, heartbeat: integer, values }),
});
const range: Codec<AddressRange | undefined> = converted(
  struct<{ hasRange: boolean } & AddressRange>({ hasRange: flag, after: name, upTo: name }),
  (range) => ({ hasRange: range !== undefined, after: range?.after ?? "", upTo: range?.upTo ?? "" }),
  ({ hasRange, after, upTo }) => hasRange ? { after, upTo } : undefined,
);
const message = struct<GossipMessage>({
  kind: between<GossipKind>("kind", GossipKind.Syn, GossipKind.Ack2),
  cluster: name,
  from: name,
  knownNodes: integer,
  range,
  digests: list(digest, ENTRIES_MAX),
  deltas: list(delta, ENTRIES_MAX),
  down: list(digest, DOWN_MAX),
});

export function encodeMessage(value: GossipMessage): Uint8Array<ArrayBuffer> {
  const out = new ByteWriter(1024);
  out.byte(FORMAT);
  message.write(value, out);
  return out.take();
}

/** Decodes `bytes[start, end)`. Throws a BinaryError unless it is exactly one message. */
export function decodeMessage(bytes: Uint8Array, start = 0, end: number = bytes.length): GossipMessage {
  const input = new BinaryReader(bytes, start, end);
  const format = input.byte();
  if (format !== FORMAT) throw new BinaryError(`format: expected ${FORMAT}, got ${format}`);
  const value = message.read(input);
  if (input.offset !== end) throw new BinaryError(`${end - input.offset} unexpected bytes at the end`);
  return value;
}

const scratch = new ByteWriter();

function sizeOf<T>(codec: Codec<T>, value: T): number {
  scratch.clear();
  codec.write(value, scratch);
  return scratch.length;
}

/** Encoded sizes, by which senders keep a message below its limit. */
export const messageBytes = (value: GossipMessage): number => 1 + sizeOf(message, value);
export const digestBytes = (value: Digest): number => sizeOf(digest, value);
export const deltaBytes = (value: Delta): number => sizeOf(delta, value);
