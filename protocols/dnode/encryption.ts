/** Sets up links with C Dynomite, which may be encrypted (encrypted_connection.ts). */
import { ByteWriter, concatBytes, copyBytes } from "../../core/lib/bytes.ts";
import { type LegacyEncryption, PeerMessage } from "../../core/contracts/peer_codec.ts";
import { INCOMPLETE } from "../../core/frontend/protocol.ts";
import { type Connection, WrappedConnection } from "../../core/system/transport.ts";
import { EncryptedConnection, type EncryptionOptions } from "./encrypted_connection.ts";
import { DnodeEnvelopeParser, LINE_BYTES_MAX } from "./envelope_parser.ts";
import { DnodeCodec } from "./mod.ts";

const READ_BYTES = 4 * 1024;

export class DnodeEncryption implements LegacyEncryption {
  readonly #options: EncryptionOptions;
  readonly #probe: Uint8Array;

  /** `probe` is a request that C Dynomite answers, and that changes nothing. */
  constructor(options: EncryptionOptions, probe: Uint8Array) {
    this.#options = options;
    const out = new ByteWriter();
    const { envelope } = new DnodeEnvelopeParser();
    new DnodeCodec().write({ ...envelope, kind: PeerMessage.Request, payloadBytes: probe.length }, out);
    out.copy(probe);
    this.#probe = out.take();
  }

  async accept(connection: Connection, received: Uint8Array, allowsPlain: boolean): Promise<Connection> {
    const envelopes = new DnodeEnvelopeParser();
    let bytes = received;
    while (envelopes.parse(bytes, 0, bytes.length) === INCOMPLETE && bytes.length < LINE_BYTES_MAX) {
      const more = new Uint8Array(READ_BYTES);
      const count = await connection.read(more);
      if (count === null) break;
      bytes = concatBytes(bytes, more.subarray(0, count));
    }
    if (envelopes.envelope.encrypted) return new EncryptedConnection(connection, false, this.#options, bytes);
    if (!allowsPlain) throw new Error("it doesn't encrypt its messages, which secure_server_option: all requires");
    return new ReceivedConnection(connection, bytes);
  }

  async connect(connection: Connection): Promise<Connection | undefined> {
    const link = new EncryptedConnection(connection, true, this.#options);
    await link.write(this.#probe);
    const reply = new Uint8Array(READ_BYTES);
    const envelopes = new DnodeEnvelopeParser();
    // A message is decrypted as a whole, and this one is short.
    const count = await link.read(reply);
    if (count === null) throw new Error("closed by the other side; is its pem_key_file the same?");
    if (envelopes.parse(reply, 0, count) === INCOMPLETE) throw new Error("expected a reply to the first message");
    return envelopes.envelope.legacy ? link : undefined;
  }
}

/** A connection that first replays the bytes that were already read from it. */
class ReceivedConnection extends WrappedConnection {
  #received: Uint8Array;

  constructor(connection: Connection, received: Uint8Array) {
    super(connection);
    this.#received = received;
  }

  read(into: Uint8Array): Promise<number | null> {
    if (this.#received.length === 0) return this.inner.read(into);
    const count = Math.min(into.length, this.#received.length);
    copyBytes(this.#received, 0, count, into, 0);
    this.#received = this.#received.subarray(count);
    return Promise.resolve(count);
  }
}
