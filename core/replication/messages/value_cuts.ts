/**
 * Cuts staged values out of an encoded message, and puts them back. Values are found by comparing bytes, so it doesn't
 * matter which message or effect contains them. One that is missed is only sent again.
 *
 *     message    | head  value  middle  value  tail |
 *     rest       | head ^ middle ^ tail |               and a `Cut` for each ^
 */
import { Buffer } from "node:buffer";
import { BinaryError } from "../../lib/binary_codec.ts";
import { type ByteRange, ByteWriter, equalBytes } from "../../lib/bytes.ts";
import { allocateLarge } from "../../lib/large_buffers.ts";
import type { Cut, ValueMessage } from "./value_messages.ts";

export type CutMessage = ValueMessage & { readonly type: "cut" };

/** A value is looked for this far behind the start of a field, or the previous value. */
const HEAD_BYTES = 2 ** 16;
/** Both ends of a value are compared before all of it is. */
const END_BYTES = 16;
/** Limits the time for values that differ only in the middle. */
const COMPARISONS_MAX = 2;
/** A cut message is no larger than the largest payload of a link. */
const MESSAGE_BYTES_MAX = 2 ** 31;

/** The memory of a staged value. It has room at both ends, so that a message can be restored around the value. */
export class ValueBytes {
  readonly memory: Uint8Array<ArrayBuffer>;
  readonly bytes: Uint8Array;

  constructor(readonly id: string, length: number) {
    this.memory = allocateLarge(HEAD_BYTES + length, true);
    this.bytes = this.memory.subarray(HEAD_BYTES, HEAD_BYTES + length);
  }
}

/** Leaves the values out of what is copied to it, so that they are compared but never copied. */
export class CuttingWriter extends ByteWriter {
  /** The size of the values that were left out. */
  cutBytes = 0;
  readonly #values: readonly ValueBytes[];
  readonly #cuts: Cut[] = [];

  constructor(values: readonly ValueBytes[]) {
    super();
    this.#values = values;
  }

  override copy(source: Uint8Array, start = 0, end: number = source.length): void {
    const bytes = source.subarray(0, end);
    for (let found; (found = findAny(bytes, start, this.#values)) !== undefined;) {
      super.copy(bytes, start, found.offset);
      this.#cuts.push({ id: found.value.id, offset: this.length });
      this.cutBytes += found.value.bytes.length;
      start = found.offset + found.value.bytes.length;
    }
    super.copy(bytes, start, end);
  }
  get message(): CutMessage {
    return { type: "cut", cuts: this.#cuts, rest: { bytes: this.bytes, start: 0, end: this.length } };
  }
}
function findAny(message: Uint8Array, from: number, values: readonly ValueBytes[]) {
  for (const value of values) {
    const offset = find(message, from, value.bytes);
    if (offset >= 0) return { value, offset };
  }
  return undefined;
}
function find(message: Uint8Array, from: number, value: Uint8Array): number {
  const { length } = value;
  const last = Math.min(from + HEAD_BYTES, message.length - length);
  for (let offset = from, comparisons = 0; offset <= last && comparisons < COMPARISONS_MAX; offset++) {
    const end = offset + length;
    if (!equalBytes(message, offset, offset + END_BYTES, value, 0, END_BYTES)) continue;
    if (!equalBytes(message, end - END_BYTES, end, value, length - END_BYTES, length)) continue;
    if (Buffer.compare(message.subarray(offset, end), value) === 0) return offset;
    comparisons++;
  }
  return -1;
}

/**
 * Returns the original message, which is borrowed until the next call. `values` has the value of each cut. Throws
 * `BinaryError` if the cuts don't fit.
 */
export function restoreValues({ cuts, rest }: CutMessage, values: readonly ValueBytes[]): ByteRange {
  const around = rest.bytes.subarray(rest.start, rest.end);
  const size = values.reduce((sum, { bytes }) => sum + bytes.length, around.length);
  if (size > MESSAGE_BYTES_MAX || cuts.some(({ offset }, i) => offset > (cuts[i + 1]?.offset ?? around.length))) {
    throw new BinaryError("a cut outside of its message");
  }
  const start = cuts.length === 1 ? HEAD_BYTES - cuts[0]!.offset : -1;
  if (start >= 0 && start + size <= values[0]!.memory.length) {
    const { memory, bytes: { length } } = values[0]!;
    memory.set(around.subarray(0, cuts[0]!.offset), start);
    memory.set(around.subarray(cuts[0]!.offset), HEAD_BYTES + length);
    return { bytes: memory, start, end: start + size };
  }
  const out = new ByteWriter(size);
  for (const [i, { offset }] of cuts.entries()) {
    out.copy(around, cuts[i - 1]?.offset ?? 0, offset);
    out.copy(values[i]!.bytes);
  }
  out.copy(around, cuts.at(-1)?.offset ?? 0);
  return { bytes: out.bytes, start: 0, end: size };
}
