import { ByteWriter } from "../lib/bytes.ts";
import type { BufferPool } from "./buffer_pool.ts";
import type { WriteBuffer } from "./write_buffer.ts";

const FIRST_BYTES = 4 * 1024;
/** Room for the fields that follow a large value. */
const TAIL_BYTES = 256;
const EXPECTED_BYTES_MAX = 2 * 1024 * 1024;
/** The last chunk of a tick is smaller than the others, so the expected size falls slowly. */
const DECAY = 15 / 16;

/** A `ByteWriter` whose memory is from a pool, so that a `WriteBuffer` can send it without a copy. */
export class PooledWriter extends ByteWriter {
  /** From this size on, a copy costs more than a write of its own. */
  static readonly LARGE_BYTES = 64 * 1024;
  readonly #pool: BufferPool;
  /** A large content is likely to have the size of the last ones. */
  #expectedBytes = 0;
  #chunks: { readonly memory: Uint8Array<ArrayBuffer>; readonly length: number }[] = [];
  #chunkBytes = 0;

  constructor(pool: BufferPool) {
    super(FIRST_BYTES);
    this.#pool = pool;
  }

  override reserve(count: number): void {
    const { bytes, length } = this;
    if (length + count <= bytes.length) return;
    const size = Math.max(length + count + TAIL_BYTES, 2 * bytes.length);
    this.bytes = this.#pool.acquire(size < PooledWriter.LARGE_BYTES ? size : Math.max(size, this.#expectedBytes));
    this.bytes.set(bytes.subarray(0, length));
    this.#pool.release(bytes);
  }

  /** The content and the chunks before it. */
  get byteCount(): number {
    return this.#chunkBytes + this.length;
  }
  /** Makes the content a chunk, which is never copied again, and continues in other memory. */
  endChunk(): void {
    const { bytes: memory, length } = this;
    this.#chunks.push({ memory, length });
    this.#chunkBytes += length;
    this.#expectedBytes = Math.min(Math.max(length, Math.floor(this.#expectedBytes * DECAY)), EXPECTED_BYTES_MAX);
    this.bytes = this.#pool.acquire(FIRST_BYTES);
    this.length = 0;
  }
  /** `clear` must follow. */
  moveChunksTo(out: WriteBuffer): void {
    for (const { memory, length } of this.#chunks) out.adopt(memory, length);
  }
  override clear(): void {
    this.length = this.#chunkBytes = 0;
    if (this.#chunks.length > 0) this.#chunks = [];
  }
}
