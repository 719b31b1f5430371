/**
 * The binary form of log entries. An entry has the same bytes in the logs of all replicas, in the messages between
 * them, and in the file of the embedded engine, so a write is encoded once.
 *
 *     length of the rest (4 bytes) | flags (1) | epoch, position, timestamp, request origin and number (7 each) |
 *     length of the effects (4) | effects | length and operations, if these aren't the effects | reply
 *
 * The functions below read fields of the entry that begins at `offset`. Entries from a peer or a file must pass
 * `checkEntries` first.
 */
import {
  BinaryError,
  BinaryReader,
  byteRange,
  type Codec,
  FIXED_BYTES,
  integer,
  readFixed,
  readLength,
  writeFixed,
  writeLength,
} from "../lib/binary_codec.ts";
import { type ByteRange, type ByteWriter, NO_BYTES } from "../lib/bytes.ts";
import { type Effect, EffectKind } from "./effect.ts";
import type { EffectList } from "./effect_list.ts";
import { effect, skipEffect } from "./log_codec.ts";
import type { Entry, RequestId } from "./log_entry.ts";
import type { Reply } from "../pipeline/reply.ts";

export const EntryFlags = {
  /** The client received its reply before a majority had the entry. */
  RepliedEarly: 1,
  /** The entry's request was sent more than once. */
  Retry: 2,
  /** `Entry.request` is defined. */
  Request: 4,
  /** `Entry.operations` differ from `Entry.effects`. */
  Operations: 8,
  /** `Entry.order` is set. */
  Backdated: 16,
  Overtaken: 32,
  /** `Entry.isGap` and `Entry.isIncomplete`. */
  Gap: 64,
  Incomplete: 128,
} as const;
const ORDER_FLAGS = { backdated: EntryFlags.Backdated, overtaken: EntryFlags.Backdated | EntryFlags.Overtaken };
/** The last byte of a fixed integer has its bits 48 to 52. */
const LAST_BYTE_MAX = 31;

const LENGTH_BYTES = 4;
const FLAGS = LENGTH_BYTES;
const EPOCH = FLAGS + 1;
const POSITION = EPOCH + FIXED_BYTES;
const TIMESTAMP = POSITION + FIXED_BYTES;
const ORIGIN = TIMESTAMP + FIXED_BYTES;
const NUMBER = ORIGIN + FIXED_BYTES;
const EFFECTS_LENGTH = NUMBER + FIXED_BYTES;
const EFFECTS = EFFECTS_LENGTH + LENGTH_BYTES;

/** Size of the fields of an entry, without effects and reply. */
export const ENTRY_HEAD_BYTES = EFFECTS;

export function endOfEntry(bytes: Uint8Array, offset: number): number {
  return offset + LENGTH_BYTES + readLength(bytes, offset);
}
export function hasFlag(bytes: Uint8Array, offset: number, flag: number): boolean {
  return (bytes[offset + FLAGS]! & flag) !== 0;
}
export function setFlag(bytes: Uint8Array, offset: number, flag: number): void {
  bytes[offset + FLAGS]! |= flag;
}
export function epochOf(bytes: Uint8Array, offset: number): number {
  return readFixed(bytes, offset + EPOCH);
}
export function positionOf(bytes: Uint8Array, offset: number): number {
  return readFixed(bytes, offset + POSITION);
}
export function timestampOf(bytes: Uint8Array, offset: number): number {
  // After 2059, release 0.7 wrote timestamps that aren't safe integers. Such an entry counts as the oldest.
  return bytes[offset + ORIGIN - 1]! > LAST_BYTE_MAX ? 1 : readFixed(bytes, offset + TIMESTAMP);
}
export function originOf(bytes: Uint8Array, offset: number): number {
  return readFixed(bytes, offset + ORIGIN);
}
export function numberOf(bytes: Uint8Array, offset: number): number {
  return readFixed(bytes, offset + NUMBER);
}
/** Adds the entry's operations, which replicas apply, to `list`. The list borrows `bytes`. */
export function addOperations(bytes: Uint8Array, offset: number, list: EffectList): void {
  let start = offset + EFFECTS;
  let length = readLength(bytes, offset + EFFECTS_LENGTH);
  if (hasFlag(bytes, offset, EntryFlags.Operations)) {
    start += length + LENGTH_BYTES;
    length = readLength(bytes, start - LENGTH_BYTES);
  }
  list.addPart(start, start + length);
}

/** Adds the effects to `list`, which borrows `bytes`. */
export function addEffects(bytes: Uint8Array, offset: number, list: EffectList): void {
  list.addPart(offset + EFFECTS, offset + EFFECTS + readLength(bytes, offset + EFFECTS_LENGTH));
}

/** A quick test for the most common entry: one effect that overwrites one key. It may miss unusual ones. */
export function isPlainOverwrite(bytes: Uint8Array, offset: number): boolean {
  const start = offset + EFFECTS;
  const low = bytes[start + 1]!;
  if (bytes[start] !== EffectKind.Overwrite || (low > 127 && bytes[start + 2]! > 127)) return false;
  // The database, the number of keys, the first key, the number of elements, and a flag.
  const database = start + 2 + (low < 128 ? low : 1 + (bytes[start + 2]! << 7 | low & 127));
  if (bytes[database]! > 127 || bytes[database + 1] !== 1 || bytes[database + 2]! > 127) return false;
  return database + 5 + bytes[database + 2]! === start + readLength(bytes, offset + EFFECTS_LENGTH);
}

/** The request of the first effect. */
export function firstRequestOf(bytes: Uint8Array, offset: number): ByteRange {
  const input = new BinaryReader(bytes, offset + EFFECTS + 1, endOfEntry(bytes, offset));
  return { bytes, start: input.take(integer.read(input)), end: input.offset };
}

function replyStartOf(bytes: Uint8Array, offset: number): number {
  const start = offset + EFFECTS + readLength(bytes, offset + EFFECTS_LENGTH);
  return hasFlag(bytes, offset, EntryFlags.Operations) ? start + LENGTH_BYTES + readLength(bytes, start) : start;
}
export function replyLengthOf(bytes: Uint8Array, offset: number): number {
  return endOfEntry(bytes, offset) - replyStartOf(bytes, offset);
}
/** Returns a copy of the entry's reply. */
export function replyOf(bytes: Uint8Array, offset: number): Uint8Array {
  return bytes.slice(replyStartOf(bytes, offset), endOfEntry(bytes, offset));
}
/** Copies an entry without its effects, and gives it this position. */
export function copyRequest(bytes: Uint8Array, offset: number, position: number, out: ByteWriter): void {
  const start = out.length;
  out.copy(bytes, offset, offset + EFFECTS);
  out.copy(bytes, replyStartOf(bytes, offset), endOfEntry(bytes, offset));
  out.bytes[start + FLAGS]! &= ~EntryFlags.Operations;
  writeFixed(position, out.bytes, start + POSITION);
  writeLength(0, out.bytes, start + EFFECTS_LENGTH);
  writeLength(out.length - start - LENGTH_BYTES, out.bytes, start);
}

/** Writes the entry of a write. Its operations are its effects. */
export function writeEntry(
  out: ByteWriter,
  flags: number,
  epoch: number,
  position: number,
  timestamp: number,
  request: RequestId | undefined,
  effects: EffectList,
  reply: Reply | undefined,
): void {
  const start = out.length;
  writeHead(out, flags, epoch, position, timestamp, request);
  effects.copyTo(out);
  writeLength(out.length - start - EFFECTS, out.bytes, start + EFFECTS_LENGTH);
  if (reply !== undefined) out.copy(reply.bytes, reply.start, reply.end);
  writeLength(out.length - start - LENGTH_BYTES, out.bytes, start);
}
/** Writes an entry for which `Entry.isGap` is set. */
export function writeGap(out: ByteWriter, epoch: number, position: number, timestamp: number): void {
  const start = out.length;
  writeHead(out, EntryFlags.Gap, epoch, position, timestamp, undefined);
  writeLength(0, out.bytes, start + EFFECTS_LENGTH);
  writeLength(EFFECTS - LENGTH_BYTES, out.bytes, start);
}
function writeHead(
  out: ByteWriter,
  flags: number,
  epoch: number,
  position: number,
  timestamp: number,
  request: RequestId | undefined,
): void {
  out.reserve(EFFECTS);
  const { bytes, length } = out;
  bytes[length + FLAGS] = request === undefined ? flags : flags | EntryFlags.Request;
  writeFixed(epoch, bytes, length + EPOCH);
  writeFixed(position, bytes, length + POSITION);
  writeFixed(timestamp, bytes, length + TIMESTAMP);
  writeFixed(request === undefined ? 0 : request.origin, bytes, length + ORIGIN);
  writeFixed(request === undefined ? 0 : request.number, bytes, length + NUMBER);
  out.length += EFFECTS;
}

/** Entries in their binary form. */
export interface EntryRange extends ByteRange {
  readonly count: number;
}
export const entryRange: Codec<EntryRange> = {
  write: byteRange.write,
  read: (input) => checkEntries(byteRange.read(input)),
};
/** Throws `BinaryError` unless the bytes are entries. */
export function checkEntries({ bytes, start, end }: ByteRange): EntryRange {
  let count = 0;
  for (let offset = start; offset < end; count++) offset = checkEntry(bytes, offset, end);
  return { bytes, start, end, count };
}
/** Copies entries to an empty buffer. */
export function storeEntries({ bytes, start, end, count }: EntryRange, buffer: ByteWriter): EntryRange {
  buffer.copy(bytes, start, end);
  return { bytes: buffer.bytes, start: 0, end: buffer.length, count };
}
export const noEntries: EntryRange = { bytes: NO_BYTES, start: 0, end: 0, count: 0 };
/** Validates an entry, and returns the offset after it. */
function checkEntry(bytes: Uint8Array, offset: number, end: number): number {
  const next = end - offset < EFFECTS ? Infinity : endOfEntry(bytes, offset);
  if (next > end || next < offset + EFFECTS) throw new BinaryError("a malformed log entry");
  for (let field = EPOCH; field < EFFECTS_LENGTH; field += FIXED_BYTES) {
    if (field === TIMESTAMP) continue;
    if (bytes[offset + field + FIXED_BYTES - 1]! > LAST_BYTE_MAX) throw new BinaryError("a number above 2 ** 53 - 1");
  }
  const rest = checkEffects(bytes, offset + EFFECTS_LENGTH, next);
  if (hasFlag(bytes, offset, EntryFlags.Operations)) checkEffects(bytes, rest, next);
  return next;
}
/** Validates the effects whose length field is at `offset`, and returns the offset after them. */
function checkEffects(bytes: Uint8Array, offset: number, end: number): number {
  const start = offset + LENGTH_BYTES;
  const next = start > end ? Infinity : start + readLength(bytes, offset);
  if (next > end) throw new BinaryError("log entry with effects that are too long");
  const input = new BinaryReader(bytes, start, next);
  while (input.offset < next) skipEffect(input);
  return next;
}

/** The codec of entries for places where speed doesn't matter. The result of `read` owns its memory. */
export const entry: Codec<Entry> = {
  write(
    { id, timestamp, effects, operations, isRepliedEarly, request, isRetry, order, isGap, isIncomplete, reply },
    out,
  ) {
    const start = out.length;
    const flags = (isRepliedEarly ? EntryFlags.RepliedEarly : 0) | (isRetry ? EntryFlags.Retry : 0) |
      (operations === effects ? 0 : EntryFlags.Operations) | (order === undefined ? 0 : ORDER_FLAGS[order]) |
      (isGap ? EntryFlags.Gap : 0) | (isIncomplete ? EntryFlags.Incomplete : 0);
    writeHead(out, flags, id.epoch, id.position, timestamp, request);
    out.length = start + EFFECTS_LENGTH;
    writeEffects(effects, out);
    if (operations !== effects) writeEffects(operations, out);
    out.copy(reply);
    writeLength(out.length - start - LENGTH_BYTES, out.bytes, start);
  },
  read(input) {
    const { bytes, offset } = input;
    const end = input.offset = checkEntry(bytes, offset, input.end);
    const fields = new BinaryReader(bytes, offset + EFFECTS_LENGTH, end);
    const effects = readEffects(fields);
    const operations = hasFlag(bytes, offset, EntryFlags.Operations) ? readEffects(fields) : effects;
    return {
      id: { epoch: epochOf(bytes, offset), position: positionOf(bytes, offset) },
      timestamp: timestampOf(bytes, offset),
      effects,
      operations,
      isRepliedEarly: hasFlag(bytes, offset, EntryFlags.RepliedEarly),
      request: hasFlag(bytes, offset, EntryFlags.Request)
        ? { origin: originOf(bytes, offset), number: numberOf(bytes, offset) }
        : undefined,
      isRetry: hasFlag(bytes, offset, EntryFlags.Retry),
      reply: bytes.slice(fields.offset, end),
      ...hasFlag(bytes, offset, EntryFlags.Backdated) &&
        { order: hasFlag(bytes, offset, EntryFlags.Overtaken) ? "overtaken" : "backdated" },
      ...hasFlag(bytes, offset, EntryFlags.Gap) && { isGap: true },
      ...hasFlag(bytes, offset, EntryFlags.Incomplete) && { isIncomplete: true },
    };
  },
};
function writeEffects(effects: readonly Effect[], out: ByteWriter): void {
  const start = out.length + LENGTH_BYTES;
  out.reserve(LENGTH_BYTES);
  out.length = start;
  for (const value of effects) effect.write(value, out);
  writeLength(out.length - start, out.bytes, start - LENGTH_BYTES);
}
function readEffects(input: BinaryReader): Effect[] {
  const end = input.offset + LENGTH_BYTES + readLength(input.bytes, input.offset);
  input.offset += LENGTH_BYTES;
  const effects: Effect[] = [];
  while (input.offset < end) effects.push(effect.read(input));
  return effects;
}
