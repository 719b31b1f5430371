/** Reads values and log entries back by their address: from a segment, or from the batch that isn't written yet. */
import { assert } from "../../../lib/assert.ts";
import { BinaryReader, byteString } from "../../../lib/binary_codec.ts";
import type { ChangeBuffer } from "./change_buffer.ts";
import { FileDamage, UnreadableValue } from "./damage.ts";
import type { FileCondition } from "./file_condition.ts";
import type { Segment } from "./segment.ts";
import { type SegmentChain, slotOfSegment } from "./segment_chain.ts";

/** An address in the data file is a segment's slot times this factor, plus an offset in the segment. */
export const ADDRESS_FACTOR = 2 ** 44;
export function slotOfAddress(address: number): number {
  return Math.floor(address / ADDRESS_FACTOR);
}

export class FileAddresses {
  readonly #buffer: ChangeBuffer;
  readonly #segments: SegmentChain;
  readonly #condition: FileCondition;

  constructor(buffer: ChangeBuffer, segments: SegmentChain, condition: FileCondition) {
    this.#buffer = buffer;
    this.#segments = segments;
    this.#condition = condition;
  }

  /** The address that the byte at `index` of the buffer will have. */
  addressOf(index: number): number {
    return slotOfSegment(this.#segments.last.number) * ADDRESS_FACTOR + this.#segments.last.size + index;
  }
  /** Reads the length-prefixed byte string at `address`. */
  readBytes(address: number): Uint8Array {
    const segment = this.#segmentAt(address);
    const offset = address % ADDRESS_FACTOR;
    if (segment !== this.#segments.last || offset < segment.size) return segment.readBytes(offset);
    const { bytes, length } = this.#buffer.out;
    return byteString.read(new BinaryReader(bytes, offset - segment.size, length));
  }

  /** Reads a value that exists only in the file. Throws `UnreadableValue` if it is damaged. */
  readRange(address: number, length: number): Uint8Array {
    try {
      return this.#readRange(address, length);
    } catch (error) {
      if (!(error instanceof FileDamage)) throw error;
      this.#condition.onLoss?.(error, false);
      throw new UnreadableValue(error);
    }
  }
  #readRange(address: number, length: number): Uint8Array {
    const segment = this.#segmentAt(address);
    const offset = address % ADDRESS_FACTOR;
    if (segment !== this.#segments.last || offset < segment.size) return segment.readRange(offset, length);
    const index = offset - segment.size;
    return this.#buffer.out.bytes.slice(index, index + length);
  }
  /** Reads a small range through a buffer, for sequential access. The result is borrowed. */
  readShared(address: number, length: number): Uint8Array {
    const segment = this.#segmentAt(address);
    const offset = address % ADDRESS_FACTOR;
    return offset < segment.size ? segment.readShared(offset, length) : this.#readRange(address, length);
  }
  /** Lets the system cache this part of a complete segment, with one access to the disk. */
  prefetch(address: number, length: number): void {
    this.#segmentAt(address).check(address % ADDRESS_FACTOR, length);
  }
  #segmentAt(address: number): Segment {
    const segment = this.#segments.all.find(({ number }) => slotOfSegment(number) === slotOfAddress(address));
    assert(segment !== undefined, "no address outlives its segment");
    return segment;
  }
}
