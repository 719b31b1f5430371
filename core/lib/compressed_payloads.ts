/**
 * Compresses the payloads of one connection as a single deflate stream, so that even a short one can refer to those
 * before it. A compressed payload begins with a byte that no plain one begins with, and the two can be mixed:
 *
 *     MARK | deflate blocks, flushed, without the four bytes that end every flush (as in RFC 7692)
 */
import { constants, createDeflateRaw, createInflateRaw } from "node:zlib";
import { assert } from "./assert.ts";
import { BinaryError } from "./binary_codec.ts";
import { type ByteRange, ByteWriter } from "./bytes.ts";

/** A plain payload begins with a big-endian length below 2 ** 31. */
const MARK = 0xff;
const FLUSH_END = Uint8Array.of(0, 0, 0xff, 0xff);
/** Compressing this much takes about 10 ms, for which all clients wait. A longer payload is sent as it is. */
export const COMPRESSED_BYTES_MAX: number = 2 ** 20;
/** Higher levels save few bytes for much more time. Level 1 has no Huffman codes of its own. */
const LEVEL = 4;
/** If this many bytes shrink by less than a tenth, the values are compressed or encrypted already. */
const SAMPLE_BYTES = 2 ** 16;
const SHRUNK_SHARE_MAX = 0.9;
/** This many bytes are then sent as they are. */
const SKIPPED_BYTES = 32 * SAMPLE_BYTES;

/** The part of a zlib stream that works synchronously. The public methods return their output in a later tick. */
interface ZlibInternals {
  readonly _handle: {
    onerror: (message: string) => void;
    writeSync(...call: [flush: number, ...from: Part, ...to: Part]): void;
    close(): void;
  };
  /** After a write, the unused lengths of the output and of the input. */
  readonly _writeState: Uint32Array;
}
type Part = [bytes: Uint8Array, offset: number, length: number];

/** All streams share it, because each result is used at once. It has room for data that deflate makes longer. */
let scratch: Uint8Array | undefined;
const SCRATCH_BYTES = COMPRESSED_BYTES_MAX + 2 ** 12;

class ZlibStream {
  readonly #stream: ZlibInternals;
  #problem: string | undefined;

  constructor(stream: object) {
    this.#stream = stream as ZlibInternals;
    this.#stream._handle.onerror = (message) => void (this.#problem = message);
  }
  /** Writes the output for `bytes[start, end)` to `scratch` at `offset`, and returns its end. */
  write(bytes: Uint8Array, start: number, end: number, offset: number): number {
    const { _handle: handle, _writeState: unused } = this.#stream;
    scratch ??= new Uint8Array(SCRATCH_BYTES);
    handle.writeSync(constants.Z_SYNC_FLUSH, bytes, start, end - start, scratch, offset, SCRATCH_BYTES - offset);
    if (this.#problem === undefined && unused[0] === 0) this.#problem = "it is too long";
    if (this.#problem === undefined && unused[1] !== 0) this.#problem = "it continues after its end";
    if (this.#problem !== undefined) throw new BinaryError(`a payload that can't be decompressed: ${this.#problem}`);
    return SCRATCH_BYTES - unused[0]!;
  }
  close(): void {
    this.#stream._handle.close();
  }
}

export class PayloadCompressor {
  readonly #stream = new ZlibStream(createDeflateRaw({ level: LEVEL }));
  #sample = { plain: 0, compressed: 0 };
  #skippedBytesLeft = 0;

  /** Replaces the payload that `out` has from `start` on, unless that isn't worth the time. */
  compress(out: ByteWriter, start: number): void {
    const length = out.length - start;
    if (length > COMPRESSED_BYTES_MAX) return;
    if (this.#skippedBytesLeft > 0) return void (this.#skippedBytesLeft -= length);
    assert(length > 0, "zlib doesn't flush twice without input");
    const end = this.#stream.write(out.bytes, start, out.length, 0) - FLUSH_END.length;
    out.length = start;
    out.byte(MARK);
    out.copy(scratch!, 0, end);
    this.#addToSample(length, end);
  }
  #addToSample(plain: number, compressed: number): void {
    const sample = this.#sample;
    sample.plain += plain;
    sample.compressed += compressed;
    if (sample.plain < SAMPLE_BYTES) return;
    if (sample.compressed > SHRUNK_SHARE_MAX * sample.plain) this.#skippedBytesLeft = SKIPPED_BYTES;
    this.#sample = { plain: 0, compressed: 0 };
  }
  close(): void {
    this.#stream.close();
  }
}

export function isCompressed(bytes: Uint8Array, start: number, end: number): boolean {
  return start < end && bytes[start] === MARK;
}

export class PayloadDecompressor {
  readonly #stream = new ZlibStream(createInflateRaw());
  /** Handling a payload can compress another one, so it can't stay in `scratch`. */
  readonly #plain = new ByteWriter();

  /** The result is borrowed until the next call. Throws `BinaryError` for a damaged payload. */
  decompress(bytes: Uint8Array, start: number, end: number): ByteRange {
    const length = this.#stream.write(FLUSH_END, 0, FLUSH_END.length, this.#stream.write(bytes, start + 1, end, 0));
    this.#plain.reset();
    this.#plain.copy(scratch!, 0, length);
    return { bytes: this.#plain.bytes, start: 0, end: length };
  }
  close(): void {
    this.#stream.close();
  }
}
