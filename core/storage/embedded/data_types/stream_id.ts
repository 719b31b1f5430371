/**
 * The id of a stream's entry, `milliseconds-sequence`, as one integer: the milliseconds are its high 64 bits. So ids
 * can be compared, and the next one is `id + 1n`.
 */
import { decode, MINUS, ZERO } from "../../../lib/bytes.ts";

export type StreamId = bigint;

const BITS = 64n;
const PART_MAX = 2n ** BITS - 1n;
export const LAST_ID: StreamId = 2n ** (2n * BITS) - 1n;
const LENGTH_MAX = 127;
const EXACT_DIGITS = 15;

export function streamId(milliseconds: bigint, sequence: bigint): StreamId {
  return (milliseconds << BITS) | sequence;
}
export function millisecondsOf(id: StreamId): bigint {
  return id >> BITS;
}
export function sequenceOf(id: StreamId): bigint {
  return id & PART_MAX;
}

/** An id as the key of a Map or a Set. V8 would hash only its low 64 bits: the sequence number, which is usually 0. */
export function keyOfId(id: StreamId): string {
  return id.toString(32);
}

export function formatId(id: StreamId): string {
  return `${millisecondsOf(id)}-${sequenceOf(id)}`;
}

/** Reads `ms-seq`, or `ms` with the sequence `missing`. Undefined if it is invalid. */
export function parseId(text: string, missing: bigint): StreamId | undefined {
  if (text.length > LENGTH_MAX) return undefined;
  const dash = text.indexOf("-");
  const milliseconds = parsePart(dash < 0 ? text : text.slice(0, dash));
  const sequence = dash < 0 ? missing : parsePart(text.slice(dash + 1));
  return milliseconds === undefined || sequence === undefined ? undefined : streamId(milliseconds, sequence);
}
/** Like `parseId`, but usual ids need no string. */
export function parseIdBytes(text: Uint8Array, missing: bigint): StreamId | undefined {
  const dash = text.indexOf(MINUS);
  const milliseconds = parseDigits(text, 0, dash < 0 ? text.length : dash);
  const sequence = dash < 0 ? 0 : parseDigits(text, dash + 1, text.length);
  if (milliseconds < 0 || sequence < 0) return parseId(decode(text), missing);
  return streamId(BigInt(milliseconds), dash < 0 ? missing : BigInt(sequence));
}
/** Returns -1 unless `text[start, end)` has only digits, and few enough for an exact number. */
function parseDigits(text: Uint8Array, start: number, end: number): number {
  if (start === end || end - start > EXACT_DIGITS) return -1;
  let value = 0;
  for (let i = start; i < end; i++) {
    const digit = text[i]! - ZERO;
    if (digit < 0 || digit > 9) return -1;
    value = value * 10 + digit;
  }
  return value;
}
/** Parses like C's strtoull: accepts spaces, a sign and zeros in front. A negative number wraps around. */
function parsePart(text: string): bigint | undefined {
  const match = /^([ \t-\r]*)([+-]?)(\d+)$/.exec(text);
  if (match === null) return undefined;
  const [, spaces, sign, digits] = match;
  const value = BigInt(digits!);
  // Redis itself refuses a plain negative number.
  if (value > PART_MAX || (sign === "-" && spaces === "" && !digits!.startsWith("0"))) return undefined;
  return sign === "-" ? BigInt.asUintN(Number(BITS), -value) : value;
}

/** Reads an id from 16 big-endian bytes. */
export function idOfBytes(bytes: Uint8Array): StreamId {
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  return streamId(view.getBigUint64(0), view.getBigUint64(8));
}

export interface StreamMetadata {
  /** The highest id that an entry had. */
  readonly lastId: StreamId;
  /** The highest id that XDEL has removed; 0 for none. */
  readonly deletedId: StreamId;
  /** Number of entries that were ever added. */
  readonly added: number;
}

export interface ConsumerGroup {
  readonly name: Uint8Array;
  /** The last entry that was delivered. */
  readonly lastId: StreamId;
  /** How many entries of the stream were delivered; undefined if it is unknown. */
  readonly readCount: number | undefined;
}

export interface Consumer {
  readonly name: Uint8Array;
  /** The time of the consumer's last command, in Unix ms. */
  readonly seenAt: number;
  /** When an entry last became pending for the consumer, in Unix ms, or `NEVER_ACTIVE`. */
  readonly activeAt: number;
}
export const NEVER_ACTIVE = -1;

export interface PendingEntry {
  readonly id: StreamId;
  /** Undefined if its consumer has released it (XNACK). */
  readonly consumer: Uint8Array | undefined;
  /** Wall ms. For a released entry a small number, which gives the order in which the group's entries were released. */
  readonly deliveredAt: number;
  readonly deliveries: number;
}

/** The delivery count saturates at this value, which stands for the largest signed 64-bit integer. */
export const DELIVERIES_MAX = Number.MAX_SAFE_INTEGER;

export function addDeliveries(deliveries: number, count: number): number {
  return deliveries >= DELIVERIES_MAX ? DELIVERIES_MAX : Math.max(0, deliveries + count);
}
/** The delivery count as shown in replies and payloads. */
export function deliveriesOf({ deliveries }: PendingEntry): number | bigint {
  return deliveries >= DELIVERIES_MAX ? 2n ** 63n - 1n : deliveries;
}

/** The limits and counters of a stream's idempotent producers (producers.ts). */
export interface ProducerMetadata {
  /** How long a tag is kept. `tagsMax` limits the number of tags per producer. */
  readonly seconds: number;
  readonly tagsMax: number;
  /** The number of tagged messages that were added. `duplicates` counts the rejected ones. */
  readonly added: number;
  readonly duplicates: number;
}
export interface StreamProducers extends ProducerMetadata {
  /** The producers, each with its tags from oldest to newest. */
  readonly producers: readonly {
    readonly name: Uint8Array;
    readonly tags: readonly (readonly [tag: Uint8Array, id: StreamId])[];
  }[];
}
