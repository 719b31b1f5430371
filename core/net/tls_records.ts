/**
 * Encrypts and decrypts with the native session of a `TLSSocket`, bypassing the three Node.js streams around it, which
 * cost more than the encryption. Handshakes, certificate checks, alerts and errors stay with node:tls.
 *
 * These methods aren't a public API of Deno (see its `ext/node/ops/tls_wrap.rs`), so any version but the pinned one
 * must first pass a test (tls_runtime.ts).
 */
import type { TLSSocket } from "node:tls";

/** `writeBuffer` encrypts at most 48 KB at once, and its next call would drop the rest. */
const PART_BYTES = 48 * 1024;

interface NativeSession {
  /** Decrypts all complete records, and passes their content to the socket before it returns. */
  readBuffer(encrypted: Uint8Array): void;
  /** Decrypts into this buffer from now on. */
  useUserBuffer(buffer: Uint8Array): void;
  /** Adds records to those that `drainEncOut` returns. */
  writeBuffer(request: object, bytes: Uint8Array): number;
  drainEncOut(): Uint8Array;
}
const METHODS = ["readBuffer", "useUserBuffer", "writeBuffer", "drainEncOut"] as const;

const writeRequest = { oncomplete() {} };
/** All sessions share this buffer: its content is copied before `decrypt` returns. */
const decrypted = new Uint8Array(256 * 1024);

export class TlsRecords {
  readonly #session: NativeSession;
  /** The session's own `writeBuffer` is a wrapper that starts the streams. */
  readonly #writeBuffer: NativeSession["writeBuffer"];

  /**
   * Takes over a socket whose handshake is done. It then calls `onData` with borrowed bytes instead of emitting `data`.
   * Returns undefined if the runtime doesn't allow that.
   */
  static of(socket: TLSSocket, onData: (bytes: Uint8Array) => void): TlsRecords | undefined {
    if (socket.readableLength > 0) return undefined;
    const session: NativeSession | null = Reflect.get(socket, "_handle");
    if (!session || METHODS.some((name) => typeof Object.getPrototypeOf(session)[name] !== "function")) {
      return undefined;
    }
    // These fields hold the option `onread`, which node:tls ignores for a socket that it hasn't opened itself.
    const [buffer, callback] = ["kBuffer", "kBufferCb"].map((name) =>
      Object.getOwnPropertySymbols(socket).find(({ description }) => description === name)
    );
    if (buffer === undefined || callback === undefined) return undefined;
    Reflect.set(socket, buffer, decrypted);
    Reflect.set(socket, callback, (count: number) => void onData(decrypted.subarray(0, count)));
    session.useUserBuffer(decrypted);
    return new TlsRecords(session);
  }

  private constructor(session: NativeSession) {
    this.#session = session;
    this.#writeBuffer = Object.getPrototypeOf(session).writeBuffer.bind(session);
  }

  /** The bytes are borrowed, and may end within a record. */
  decrypt(encrypted: Uint8Array): void {
    this.#session.readBuffer(encrypted);
  }
  /** Returns the records, which must be sent before anything else that the socket writes. */
  encrypt(bytes: Uint8Array): Uint8Array {
    for (let start = 0; start < bytes.length; start += PART_BYTES) {
      this.#writeBuffer(writeRequest, bytes.length <= PART_BYTES ? bytes : bytes.subarray(start, start + PART_BYTES));
    }
    const records = this.#session.drainEncOut();
    if (records.length < bytes.length) throw new Error("the TLS session has ended");
    return records;
  }
}
