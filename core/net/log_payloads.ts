/**
 * Collects the messages of a tick for one link (log_link.ts). A large payload is passed to the socket in the memory in
 * which it was written, so each one begins with room for its envelope:
 *
 *     | spaces | envelope | message | message | ...
 */
import { ByteWriter, SPACE } from "../lib/bytes.ts";
import { type PeerCodec, PeerMessage } from "../peer_codec.ts";
import type { BufferPool } from "./buffer_pool.ts";
import { newEnvelope } from "./peer_messages.ts";
import { PooledWriter } from "./pooled_writer.ts";
import type { WriteBuffer } from "./write_buffer.ts";

const ENVELOPE_BYTES = 64;

export class LogPayloads extends PooledWriter {
  readonly #codec: PeerCodec;
  readonly #envelope = newEnvelope(PeerMessage.Log, true);
  readonly #head = new ByteWriter(ENVELOPE_BYTES);
  /** Those that have ended, with their envelopes. */
  #large: { readonly memory: Uint8Array<ArrayBuffer>; readonly length: number }[] = [];
  #largeBytes = 0;

  constructor(codec: PeerCodec, pool: BufferPool) {
    super(pool);
    this.#codec = codec;
    this.length = ENVELOPE_BYTES;
  }

  get byteCount(): number {
    return this.#largeBytes + this.length - ENVELOPE_BYTES;
  }

  /** A payload ends behind the message that makes it large. The other node handles each payload as it arrives. */
  endMessage(): void {
    const { bytes: memory, length } = this;
    if (length < PooledWriter.LARGE_BYTES) return;
    const head = this.#head;
    head.clear();
    this.#writeEnvelope(head);
    // A parser skips what is in front of an envelope.
    memory.fill(SPACE, 0, ENVELOPE_BYTES);
    memory.set(head.bytes.subarray(0, head.length), ENVELOPE_BYTES - head.length);
    this.#large.push({ memory: this.detach(), length });
    this.#largeBytes += length;
    this.length = ENVELOPE_BYTES;
  }

  moveTo(out: WriteBuffer): void {
    this.endMessage();
    for (const { memory, length } of this.#large) out.adopt(memory, length);
    if (this.length > ENVELOPE_BYTES) {
      this.#writeEnvelope(out);
      out.copy(this.bytes, ENVELOPE_BYTES, this.length);
    }
    this.clear();
  }
  #writeEnvelope(out: ByteWriter): void {
    this.#envelope.payloadBytes = this.length - ENVELOPE_BYTES;
    this.#codec.write(this.#envelope, out);
  }

  override clear(): void {
    this.length = ENVELOPE_BYTES;
    this.#largeBytes = 0;
    if (this.#large.length > 0) this.#large = [];
  }
}
