/**
 * Bytes that come in at the end and leave at the start. Memory is allocated only when the queue grows.
 *
 *     base              head                    end
 *      |    removed      |   bytes in the queue  |
 *      '--------------- out.bytes ---------------'
 *
 * Positions count all bytes since the start: a byte's position never changes.
 *
 * ```ts
 * import { assertEquals } from "@std/assert";
 *
 * const queue = new ByteQueue();
 * queue.out.ascii("first");
 * const end = queue.end;
 * queue.out.ascii("second");
 * queue.removeTo(end);
 * assertEquals([queue.length, queue.out.bytes[queue.indexOf(end)]], [6, "s".charCodeAt(0)]);
 * ```
 */
import { assert } from "./assert.ts";
import { ByteWriter } from "./bytes.ts";
import { LARGE_BYTES } from "./large_buffers.ts";

/** The queue is compacted only when more removed bytes than this precede its head. */
const GAP_MIN = 16 * 1024;

/** How many removed bytes make it worth moving `length` bytes. More would save copies, but cost memory. */
function gapBefore(length: number): number {
  return length + Math.min(3 * length, 2 * LARGE_BYTES);
}

export class ByteQueue {
  /** New bytes are written here. */
  readonly out: ByteWriter = new ByteWriter();
  /** Position of `out.bytes[0]`. */
  #base = 0;
  /** Index of the first byte in the queue. */
  #head = 0;

  get length(): number {
    return this.out.length - this.#head;
  }
  /** Position after the last byte. */
  get end(): number {
    return this.#base + this.out.length;
  }
  /** Position of the first byte. */
  get start(): number {
    return this.#base + this.#head;
  }
  /**
   * The index in `out.bytes` of a position. Valid until `removeTo`. Unlike a position, it is a small integer for V8.
   * Otherwise `ByteWriter.length`, and all that is computed from it, would become a float in the whole program.
   */
  indexOf(position: number): number {
    return (position - this.#base) | 0;
  }

  /** Removes the bytes before this position. */
  removeTo(position: number): void {
    const { out } = this;
    const head = this.indexOf(position);
    assert(head >= this.#head && head <= out.length, "bytes leave a queue once");
    this.#head = head;
    if (head === out.length) {
      out.recycle();
      out.reset();
    } else if (head > GAP_MIN && head > gapBefore(out.length - head)) {
      out.bytes.copyWithin(0, head, out.length);
      out.length -= head;
    } else return;
    this.#base = position;
    this.#head = 0;
  }
}
