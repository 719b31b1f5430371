/**
 * Gossip messages as bytes. All three kinds have one layout. Numbers are varints (LEB128), strings are UTF-8 after
 * their length, `#x` is a count and `{ ... }` an entry repeated that often:
 *
 *     format kind cluster from knownNodes hasRange after upTo
 *     #digests { address generation version }
 *     #deltas  { address since generation heartbeat #values { key version value } }
 *     #down    { address generation version }
 *
 * Anyone who can reach the peer port can send a message, so every count and length is checked against its limit before
 * use.
 */
import { ByteWriter, encode } from "../core/lib/bytes.ts";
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

/** A message that can't be decoded. */
export class GossipFormatError extends Error {
  override readonly name = "GossipFormatError";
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

export function encodeMessage(message: GossipMessage): Uint8Array<ArrayBuffer> {
  const out = new ByteWriter(1024);
  out.byte(FORMAT);
  out.byte(message.kind);
  writeText(out, message.cluster);
  writeText(out, message.from);
  writeNumber(out, message.knownNodes);
  out.byte(message.range === undefined ? 0 : 1);
  writeText(out, message.range?.after ?? "");
  writeText(out, message.range?.upTo ?? "");
  writeDigests(out, message.digests);
  writeNumber(out, message.deltas.length);
  for (const { address, since, state } of message.deltas) {
    writeText(out, address);
    writeNumber(out, since);
    writeNumber(out, state.generation);
    writeNumber(out, state.heartbeat);
    writeNumber(out, state.values.size);
    for (const [key, { version, value }] of state.values) {
      writeNumber(out, key);
      writeNumber(out, version);
      writeText(out, value);
    }
  }
  writeDigests(out, message.down);
  return out.take();
}

function writeDigests(out: ByteWriter, digests: readonly Digest[]): void {
  writeNumber(out, digests.length);
  for (const { address, generation, version } of digests) {
    writeText(out, address);
    writeNumber(out, generation);
    writeNumber(out, version);
  }
}

/** Decodes `bytes[start, end)`. Throws a GossipFormatError unless it is exactly one message. */
export function decodeMessage(bytes: Uint8Array, start = 0, end: number = bytes.length): GossipMessage {
  const reader = new MessageReader(bytes, start, end);
  const format = reader.number("format", 255);
  if (format !== FORMAT) throw new GossipFormatError(`format: expected ${FORMAT}, got ${format}`);
  const kind = reader.number("kind", 255);
  if (kind !== GossipKind.Syn && kind !== GossipKind.Ack && kind !== GossipKind.Ack2) {
    throw new GossipFormatError(`kind: expected 1 to 3, got ${kind}`);
  }
  const cluster = reader.text("cluster", NAME_BYTES_MAX);
  const from = reader.text("from", NAME_BYTES_MAX);
  const knownNodes = reader.number("knownNodes");
  const hasRange = reader.number("hasRange", 1) === 1;
  const [after, upTo] = [reader.text("after", NAME_BYTES_MAX), reader.text("upTo", NAME_BYTES_MAX)];
  const digests = readDigests(reader, "digests", ENTRIES_MAX);
  const deltas: Delta[] = [];
  for (let left = reader.number("deltas", ENTRIES_MAX); left > 0; left--) deltas.push(readDelta(reader));
  const down = readDigests(reader, "down", DOWN_MAX);
  if (reader.offset !== end) throw new GossipFormatError(`${end - reader.offset} unexpected bytes at the end`);
  return { kind, cluster, from, knownNodes, range: hasRange ? { after, upTo } : undefined, digests, deltas, down };
}

function readDigests(reader: MessageReader, what: string, countMax: number): Digest[] {
  const digests: Digest[] = [];
  for (let left = reader.number(what, countMax); left > 0; left--) {
    digests.push({
      address: reader.text("address", NAME_BYTES_MAX),
      generation: reader.number("generation"),
      version: reader.number("version"),
    });
  }
  return digests;
}

function readDelta(reader: MessageReader): Delta {
  const address = reader.text("address", NAME_BYTES_MAX);
  const since = reader.number("since");
  const generation = reader.number("generation");
  const heartbeat = reader.number("heartbeat");
  const values = new Map<number, VersionedValue>();
  for (let left = reader.number("values", VALUES_MAX); left > 0; left--) {
    const key = reader.number("key", 255);
    values.set(key, { version: reader.number("version"), value: reader.text("value", VALUE_BYTES_MAX) });
  }
  return { address, since, state: { generation, heartbeat, values } };
}

/** Size of a whole message. */
export function messageBytes({ cluster, from, knownNodes, range, digests, deltas, down }: GossipMessage): number {
  let bytes = HEAD_BYTES + textBytes(cluster) + textBytes(from) + numberBytes(knownNodes) +
    textBytes(range?.after ?? "") + textBytes(range?.upTo ?? "") +
    numberBytes(digests.length) + numberBytes(deltas.length) + numberBytes(down.length);
  for (const digest of digests) bytes += digestBytes(digest);
  for (const delta of deltas) bytes += deltaBytes(delta);
  for (const digest of down) bytes += digestBytes(digest);
  return bytes;
}

/** Size of one digest. Senders use it, and `deltaBytes`, to keep a message below its limit. */
export function digestBytes({ address, generation, version }: Digest): number {
  return textBytes(address) + numberBytes(generation) + numberBytes(version);
}

/** Size of one delta. */
export function deltaBytes({ address, since, state }: Delta): number {
  const { generation, heartbeat, values } = state;
  let bytes = textBytes(address) + numberBytes(since) + numberBytes(generation) + numberBytes(heartbeat) +
    numberBytes(values.size);
  if (values.size === 0) return bytes;
  for (const [key, { version, value }] of values) bytes += numberBytes(key) + numberBytes(version) + textBytes(value);
  return bytes;
}

/** `format`, `kind` and `hasRange`. */
const HEAD_BYTES = 3;
/** Integers below 2^53 take at most this much. */
const NUMBER_BYTES_MAX = 8;

function numberBytes(value: number): number {
  let bytes = 1;
  for (; value >= 128; value = Math.floor(value / 128)) bytes++;
  return bytes;
}

function textBytes(text: string): number {
  const length = isAscii(text) ? text.length : encode(text).length;
  return numberBytes(length) + length;
}

function writeNumber(out: ByteWriter, value: number): void {
  while (value >= 128) {
    out.byte(value % 128 + 128);
    value = Math.floor(value / 128);
  }
  out.byte(value);
}

function writeText(out: ByteWriter, text: string): void {
  if (isAscii(text)) {
    writeNumber(out, text.length);
    return out.ascii(text);
  }
  const bytes = encode(text);
  writeNumber(out, bytes.length);
  out.copy(bytes);
}

function isAscii(text: string): boolean {
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) > 127) return false;
  return true;
}

class MessageReader {
  offset: number;
  readonly #bytes: Uint8Array;
  readonly #end: number;

  constructor(bytes: Uint8Array, start: number, end: number) {
    this.#bytes = bytes;
    this.offset = start;
    this.#end = end;
  }

  number(what: string, max: number = Number.MAX_SAFE_INTEGER): number {
    let value = 0;
    let factor = 1;
    for (let count = 0; count < NUMBER_BYTES_MAX; count++) {
      if (this.offset >= this.#end) throw new GossipFormatError(`the message ends within ${what}`);
      const byte = this.#bytes[this.offset++]!;
      value += (byte & 127) * factor;
      if (byte < 128) {
        if (value > max) throw new GossipFormatError(`${what}: expected at most ${max}, got ${value}`);
        return value;
      }
      factor *= 128;
    }
    throw new GossipFormatError(`${what}: a number is longer than ${NUMBER_BYTES_MAX} bytes`);
  }

  text(what: string, bytesMax: number): string {
    const length = this.number(`length of ${what}`, bytesMax);
    const start = this.offset;
    if (length > this.#end - start) throw new GossipFormatError(`the message ends within ${what}`);
    this.offset += length;
    try {
      return decoder.decode(this.#bytes.subarray(start, this.offset));
    } catch {
      throw new GossipFormatError(`${what} isn't valid UTF-8`);
    }
  }
}
