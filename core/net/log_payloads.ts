/**
 * Collects the messages of a tick for one link (log_link.ts). A large payload is passed to the socket in the memory in
 * which it was written, so each one begins with room for its envelope:
 *
 *     | spaces | envelope | message | message | ...
 *
 * The first large payload of a tick is in one piece, so that it is sent before the replies to clients. Later ones have
 * to wait for it anyway, and no socket takes megabytes at once. Those have a gap in place of their entries, which are
 * sent from the memory of the replication log.
 */
import { type ByteRange, ByteWriter, type Loans, SPACE } from "../lib/bytes.ts";
import { PayloadCompressor } from "../lib/compressed_payloads.ts";
import { LARGE_BYTES } from "../lib/large_buffers.ts";
import { type PeerCodec, PeerMessage } from "../contracts/peer_codec.ts";
import type { BufferPool } from "./buffer_pool.ts";
import { newEnvelope } from "./peer_messages.ts";
import { PooledWriter } from "./pooled_writer.ts";
import type { WriteBuffer } from "./write_buffer.ts";

const ENVELOPE_BYTES = 64;

interface Gap {
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly loans: Loans;
}
interface LargePayload {
  readonly memory: Uint8Array<ArrayBuffer>;
  readonly length: number;
  readonly gap: Gap | undefined;
}

export class LogPayloads extends PooledWriter {
  readonly #codec: PeerCodec;
  readonly #envelope = newEnvelope(PeerMessage.Log, true);
  readonly #head = new ByteWriter(ENVELOPE_BYTES);
  /** The completed large payloads, with their envelopes. */
  #large: LargePayload[] = [];
  #largeBytes = 0;
  #gap: Gap | undefined;
  #compressor: PayloadCompressor | undefined;

  constructor(codec: PeerCodec, pool: BufferPool) {
    super(pool);
    this.#codec = codec;
    this.length = ENVELOPE_BYTES;
  }

  get byteCount(): number {
    return this.#largeBytes + this.length - ENVELOPE_BYTES;
  }

  /** Compresses the payloads that end from now on, until `endConnection`. */
  startCompressing(): void {
    this.#compressor ??= new PayloadCompressor();
  }
  /** Drops what wasn't sent. */
  endConnection(): void {
    this.#compressor?.close();
    this.#compressor = undefined;
    this.clear();
  }

  override range({ bytes, start, end, loans }: ByteRange): void {
    const canWait = (this.#large.length > 0 || end - start >= LARGE_BYTES) && this.#gap === undefined;
    if (!canWait || loans === undefined || end - start < PooledWriter.LARGE_BYTES) return this.copy(bytes, start, end);
    loans.count++;
    this.#gap = { offset: this.length, bytes: bytes.subarray(start, end), loans };
    this.reserve(end - start);
    this.length += end - start;
  }

  /** A payload ends after the message that makes it large. The other node handles each payload as it arrives. */
  endMessage(): void {
    if (this.length < PooledWriter.LARGE_BYTES) return;
    if (this.#gap === undefined) this.#compressor?.compress(this, ENVELOPE_BYTES);
    const { bytes: memory, length } = this;
    const head = this.#head;
    head.clear();
    this.#writeEnvelope(head);
    // A parser skips what is in front of an envelope.
    memory.fill(SPACE, 0, ENVELOPE_BYTES);
    memory.set(head.bytes.subarray(0, head.length), ENVELOPE_BYTES - head.length);
    this.#large.push({ memory: this.detach(), length, gap: this.#gap });
    this.#gap = undefined;
    this.#largeBytes += length;
    this.length = ENVELOPE_BYTES;
  }

  moveTo(out: WriteBuffer): void {
    this.endMessage();
    for (const payload of this.#large) this.#moveLarge(payload, out);
    if (this.length > ENVELOPE_BYTES) {
      this.#compressor?.compress(this, ENVELOPE_BYTES);
      this.#writeEnvelope(out);
      out.copy(this.bytes, ENVELOPE_BYTES, this.length);
    }
    this.clear();
  }
  #moveLarge({ memory, length, gap }: LargePayload, out: WriteBuffer): void {
    if (gap === undefined) return out.adopt(memory, length);
    out.copy(memory, 0, gap.offset);
    out.borrow(gap.bytes, gap.loans);
    out.copy(memory, gap.offset + gap.bytes.length, length);
    this.pool.release(memory);
  }
  #writeEnvelope(out: ByteWriter): void {
    this.#envelope.payloadBytes = this.length - ENVELOPE_BYTES;
    this.#codec.write(this.#envelope, out);
  }

  override clear(): void {
    this.length = ENVELOPE_BYTES;
    this.#largeBytes = 0;
    this.#gap = undefined;
    if (this.#large.length > 0) this.#large = [];
  }
}
