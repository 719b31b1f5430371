/**
 * Reuses large buffers. Their memory is outside the JavaScript heap, so the garbage collector is slow to notice that
 * they are unused: without the pool a node that relays large values would use several times the memory it needs.
 *
 * A buffer in the pool starts with a random mark. So a buffer that is released twice, or written to after its release,
 * is noticed. Buffers of megabytes are shared with the rest of the process instead (lib/large_buffers.ts).
 */
import { assert } from "../lib/assert.ts";
import { allocateLarge, LARGE_BYTES, recycleLarge } from "../lib/large_buffers.ts";

const MARK_BYTES = 8;

export class BufferPool {
  idleBytes = 0;
  /** Buffers created since the start. */
  created = 0;
  readonly #limitBytes: number;
  readonly #usedBytes: () => number;
  readonly #idleBySize = new Map<number, Uint8Array<ArrayBuffer>[]>();
  /** The minimum of `idleBytes` since the last `trim`. */
  #idleBytesMin = 0;
  /** Random, so that no client can send it. */
  readonly #mark = crypto.getRandomValues(new Uint8Array(MARK_BYTES));

  /** Keeps idle buffers within `limitBytes - usedBytes()`, and within half of the limit. */
  constructor(limitBytes: number, usedBytes: () => number) {
    this.#limitBytes = limitBytes;
    this.#usedBytes = usedBytes;
  }

  /** Returns a buffer of about `pooledSize(bytes)` with arbitrary content. See `allocateLarge` for the flag. */
  acquire(bytes: number, isFilledInSteps = false): Uint8Array<ArrayBuffer> {
    const size = pooledSize(bytes);
    if (size > LARGE_BYTES) return allocateLarge(bytes, isFilledInSteps);
    const buffer = this.#idleBySize.get(size)?.pop();
    if (buffer !== undefined) {
      assert(this.#isMarked(buffer), "nothing writes to a released buffer");
      // With a part of the mark left, a short read could complete it.
      for (let i = 0; i < MARK_BYTES; i++) buffer[i]! ^= 255;
      this.idleBytes -= size;
      if (this.idleBytes < this.#idleBytesMin) this.#idleBytesMin = this.idleBytes;
      return buffer;
    }
    if (!this.#hasRoom(size)) this.#clear();
    this.created++;
    return new Uint8Array(size);
  }

  get idleCount(): number {
    let count = 0;
    for (const buffers of this.#idleBySize.values()) count += buffers.length;
    return count;
  }

  /** The caller must not use the buffer any more. */
  release(buffer: Uint8Array<ArrayBuffer>): void {
    const size = buffer.length;
    if (size > LARGE_BYTES) return recycleLarge(buffer);
    if (size !== pooledSize(size) || size > this.#limitBytes / 2) return;
    assert(!this.#isMarked(buffer), "a buffer is released once");
    // Sizes that are in use now replace those that were in use before.
    if (!this.#hasRoom(size)) this.#clear();
    if (!this.#hasRoom(size)) return;
    for (let i = 0; i < MARK_BYTES; i++) buffer[i] = this.#mark[i]!;
    const idle = this.#idleBySize.get(size);
    if (idle === undefined) this.#idleBySize.set(size, [buffer]);
    else idle.push(buffer);
    this.idleBytes += size;
  }

  /** Frees half of the buffers that were idle ever since the last call, rounded up. To be called every few seconds. */
  trim(): void {
    let surplus = this.#idleBytesMin / 2;
    for (const [size, buffers] of this.#idleBySize) {
      for (; buffers.length > 0 && surplus >= size / 2; surplus -= size) {
        buffers.pop();
        this.idleBytes -= size;
      }
    }
    assert(this.idleBytes >= 0, "a pool counts its idle bytes");
    this.#idleBytesMin = this.idleBytes;
  }

  #hasRoom(size: number): boolean {
    const bytes = this.idleBytes + size;
    return bytes <= this.#limitBytes / 2 && this.#usedBytes() + bytes <= this.#limitBytes;
  }

  #clear(): void {
    this.#idleBySize.clear();
    this.idleBytes = this.#idleBytesMin = 0;
  }

  #isMarked(buffer: Uint8Array): boolean {
    for (let i = 0; i < MARK_BYTES; i++) if (buffer[i] !== this.#mark[i]) return false;
    return true;
  }
}

/** Four sizes for each power of two: few sizes serve all requests, and at most a fifth of a buffer is unused. */
export function pooledSize(bytes: number): number {
  const step = 1 << Math.max(6, 29 - Math.clz32(bytes - 1));
  return Math.ceil(bytes / step) * step;
}
