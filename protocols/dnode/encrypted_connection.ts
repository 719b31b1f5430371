/**
 * A link between nodes that is encrypted as C Dynomite does it (cipher.ts). This node reads and writes plain messages:
 *
 *     plain messages   --- write --->   encrypted payloads, flag 1   --->   the other node
 *                      <--- read ---                                 <---
 */
import { type ByteWriter, copyBytes, encode } from "../../core/lib/bytes.ts";
import { ByteQueue } from "../../core/lib/byte_queue.ts";
import { type Envelope, PeerMessage } from "../../core/contracts/peer_codec.ts";
import { INCOMPLETE } from "../../core/frontend/protocol.ts";
import { type Connection, WrappedConnection } from "../../core/system/transport.ts";
import { PayloadCipher, type SharedKey } from "./cipher.ts";
import { DnodeEnvelopeParser, typeOf, VERSION } from "./envelope_parser.ts";

const READ_BYTES = 64 * 1024;
const LEGACY_VERSION = 1;
const START = encode("   $2014$ ");
const LINE_END = encode("\r\n");
/** The data field that C Dynomite writes in an envelope without a key. */
const NO_KEY = encode("d");

export interface EncryptionOptions {
  /** The shared RSA key. Without one, encrypted links fail. */
  readonly key: SharedKey | undefined;
  readonly mbufSize: number;
  readonly requestBytesMax: number;
  readonly replyBytesMax: number;
}

export class EncryptedConnection extends WrappedConnection {
  readonly #options: EncryptionOptions;
  readonly #key: SharedKey;
  readonly #received: Messages;
  readonly #decrypted = new ByteQueue();
  readonly #written: Messages;
  readonly #encrypted = new ByteQueue();
  /** Undefined until the peer's first message has delivered the AES key. */
  #cipher: PayloadCipher | undefined;
  /** The new AES secret, which the next outgoing message must carry. */
  #newSecret: Uint8Array | undefined;

  /**
   * `opens`: this side connected, and chooses the key. `received` holds bytes that were already read from the
   * connection.
   */
  constructor(connection: Connection, opens: boolean, options: EncryptionOptions, received?: Uint8Array) {
    super(connection);
    this.#options = options;
    if (options.key === undefined) throw new Error("this node has no pem_key_file");
    this.#key = options.key;
    this.#received = new Messages(opens ? options.replyBytesMax : options.requestBytesMax);
    this.#written = new Messages(Infinity);
    if (received !== undefined) this.#received.queue.out.copy(received);
    if (!opens) return;
    this.#newSecret = PayloadCipher.createSecret();
    this.#cipher = new PayloadCipher(this.#newSecret, options.mbufSize);
  }

  async read(into: Uint8Array): Promise<number | null> {
    const decrypted = this.#decrypted;
    while (decrypted.length === 0) {
      if (this.#received.find()) {
        this.#decryptMessage();
        continue;
      }
      // Check the key first, so that a peer without it can't make this node buffer a large payload.
      if (this.#cipher === undefined && this.#received.payload !== INCOMPLETE) this.#readKey();
      const { out } = this.#received.queue;
      out.reserve(READ_BYTES);
      const count = await this.inner.read(out.bytes.subarray(out.length));
      if (count === null) return null;
      out.length += count;
    }
    const start = decrypted.indexOf(decrypted.start);
    const count = Math.min(into.length, decrypted.length);
    copyBytes(decrypted.out.bytes, start, start + count, into, 0);
    decrypted.removeTo(decrypted.start + count);
    return count;
  }

  /** Accepts all of `bytes`. A message is sent once its last byte has been written. */
  override async write(bytes: Uint8Array): Promise<number> {
    this.#written.queue.out.copy(bytes);
    while (this.#written.find()) this.#encryptMessage();
    const encrypted = this.#encrypted;
    while (encrypted.length > 0) {
      const { out } = encrypted;
      const sent = await this.inner.write(out.bytes.subarray(encrypted.indexOf(encrypted.start), out.length));
      encrypted.removeTo(encrypted.start + sent);
    }
    return bytes.length;
  }

  /** Takes the key from the envelope that was found, if it has one. Returns the cipher of the link. */
  #readKey(): PayloadCipher {
    const { envelopes: { dataStart, dataBytes }, queue } = this.#received;
    if (dataBytes > 1) {
      const secret = this.#key.decrypt(queue.out.bytes.subarray(dataStart, dataStart + dataBytes));
      this.#cipher = new PayloadCipher(secret, this.#options.mbufSize);
    }
    if (this.#cipher === undefined) throw new Error("expected the first message to carry a key");
    return this.#cipher;
  }

  #decryptMessage(): void {
    const { envelopes: { envelope }, queue, payload, end } = this.#received;
    if (!envelope.encrypted) throw new Error("expected an encrypted message, got a plain one");
    const cipher = this.#readKey();
    // C Dynomite's gossip is skipped; it can't be decrypted anyway.
    if (envelope.kind !== PeerMessage.Other) {
      const plain = cipher.decrypt(queue.out.bytes, payload, end);
      envelope.encrypted = false;
      writeEnvelope(envelope, NO_KEY, plain.length, this.#decrypted.out);
      this.#decrypted.out.copy(plain);
    }
    this.#received.remove();
  }

  #encryptMessage(): void {
    const { envelopes: { envelope }, queue, payload, end } = this.#written;
    const cipher = this.#cipher;
    if (cipher === undefined) throw new Error("the other side has sent no key");
    const secret = this.#newSecret;
    this.#newSecret = undefined;
    envelope.encrypted = true;
    const { out } = this.#encrypted;
    const data = secret === undefined ? NO_KEY : this.#key.encrypt(secret);
    writeEnvelope(envelope, data, cipher.encryptedLength(end - payload), out);
    cipher.encrypt(queue.out.bytes, payload, end, out);
    this.#written.remove();
  }
}

/** The messages in a stream of bytes. */
class Messages {
  readonly queue = new ByteQueue();
  readonly envelopes = new DnodeEnvelopeParser();
  /** Where the payload of the message that was found is in `queue.out.bytes`. */
  payload = 0;
  end = 0;
  readonly #bytesMax: number;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Returns false if the next message isn't complete. */
  find(): boolean {
    const { queue, envelopes } = this;
    const { bytes, length } = queue.out;
    this.payload = envelopes.parse(bytes, queue.indexOf(queue.start), length);
    if (this.payload === INCOMPLETE) {
      queue.removeTo(queue.start + envelopes.skipped);
      return false;
    }
    const { payloadBytes } = envelopes.envelope;
    if (payloadBytes > this.#bytesMax) {
      throw new Error(`a message of ${payloadBytes} bytes; the maximum is ${this.#bytesMax}`);
    }
    this.end = this.payload + payloadBytes;
    return this.end <= length;
  }

  /** Removes the message that was found. */
  remove(): void {
    this.queue.removeTo(this.queue.end - this.queue.out.length + this.end);
  }
}

function writeEnvelope(envelope: Envelope, data: Uint8Array, payloadBytes: number, out: ByteWriter): void {
  const { id, kind, encrypted, legacy, sameDatacenter } = envelope;
  out.copy(START);
  out.decimal(id);
  out.ascii(` ${typeOf(kind)} ${encrypted ? 1 : 0} ${legacy ? LEGACY_VERSION : VERSION} ${sameDatacenter ? 1 : 0} *`);
  out.decimal(data.length);
  out.ascii(" ");
  out.copy(data);
  out.ascii(" *");
  out.decimal(payloadBytes);
  out.copy(LINE_END);
}
