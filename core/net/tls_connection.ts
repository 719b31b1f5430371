/**
 * TLS over a connection, by node:tls.
 *
 *     Connection  <->  ConnectionStream  <->  TLSSocket, or TlsRecords after the handshake  <->  TlsConnection
 *
 * `Deno.listenTls` is no alternative. It can't ask for client certificates or turn off Nagle's algorithm, so the second
 * of two replies would wait 40 ms for the client's delayed acknowledgement.
 */
import { Buffer } from "node:buffer";
import { Duplex } from "node:stream";
import type { TLSSocket } from "node:tls";
import type { Connection } from "../system/transport.ts";
import { TlsRecords } from "./tls_records.ts";

/** The read buffer grows by this factor when a read fills it, and shrinks after a series of small reads. */
const READ_GROWTH = 8;
const READ_BYTES_MIN = 4 * 1024;
const READ_BYTES_MAX = 128 * 1024;
const SMALL_READS_MAX = 64;
/** One write encrypts at most this much. */
const WRITE_BYTES_MAX = 192 * 1024;

/** Adapts a connection to a Node.js stream. */
export class ConnectionStream extends Duplex {
  /** If set, it gets the borrowed bytes of each read, and the stream reads only when `receive` is called. */
  onReceived: ((bytes: Uint8Array) => void) | undefined;
  readonly connection: Connection;
  /** Bytes that were read from the connection before the stream was created. */
  #received: Uint8Array | undefined;
  #bytes = new Uint8Array(READ_BYTES_MIN);
  #smallReads = 0;
  #state: "idle" | "reading" | "ended" = "idle";

  constructor(connection: Connection, received?: Uint8Array) {
    super();
    this.connection = connection;
    this.#received = received;
  }

  override _read(): void {
    const received = this.#received;
    this.#received = undefined;
    if (received !== undefined) this.push(received);
    else if (this.onReceived === undefined) this.receive();
  }
  /** Starts a read, unless one is pending. */
  receive(): void {
    if (this.#state !== "idle") return;
    this.#state = "reading";
    this.connection.read(this.#bytes).then(this.#onRead, this.#onError);
  }
  readonly #onRead = (count: number | null): void => {
    this.#state = count === null ? "ended" : "idle";
    if (count === null) return void this.push(null);
    const bytes = this.#bytes.subarray(0, count);
    this.#resize(count);
    if (this.onReceived === undefined) this.push(Buffer.from(bytes));
    else this.onReceived(bytes);
  };
  readonly #onError = (error: Error): void => void this.destroy(error);
  #resize(count: number): void {
    const { length } = this.#bytes;
    this.#smallReads = count < READ_BYTES_MIN ? this.#smallReads + 1 : 0;
    if (count === length && length < READ_BYTES_MAX) {
      this.#bytes = new Uint8Array(Math.min(READ_GROWTH * length, READ_BYTES_MAX));
    } else if (this.#smallReads > SMALL_READS_MAX && length > READ_BYTES_MIN) {
      this.#bytes = new Uint8Array(READ_BYTES_MIN);
    }
  }

  override _write(bytes: Uint8Array, encoding: string, onWritten: (error?: Error) => void): void {
    this.connection.write(bytes).then((count) => {
      if (count === bytes.length) onWritten();
      else this._write(bytes.subarray(count), encoding, onWritten);
    }, onWritten);
  }
  override _final(onEnded: (error?: Error) => void): void {
    this.connection.closeWrite().then(() => onEnded(), () => onEnded());
  }
  override _destroy(error: Error | null, onDestroyed: (error: Error | null) => void): void {
    this.connection.close();
    onDestroyed(error);
  }
}

/** What encrypts after the handshake: `TlsRecords`, or the slower streams of node:tls. */
export type TlsPath = "records" | "streams";

interface PendingRead {
  readonly into: Uint8Array;
  resolve(count: number | null): void;
  reject(error: Error): void;
}

/** The decrypted side of a TLS socket whose handshake is done. It reads from the network only while a read waits. */
export class TlsConnection implements Connection {
  readonly remote: string;
  readonly local: string;
  readonly #socket: TLSSocket;
  readonly #stream: ConnectionStream;
  readonly #records: TlsRecords | undefined;
  /** Decrypted bytes that didn't fit into the last read. */
  readonly #chunks: Uint8Array[] = [];
  #reading: PendingRead | undefined;
  #hasEnded = false;
  #isClosed = false;
  #error: Error | undefined;

  constructor(socket: TLSSocket, stream: ConnectionStream, path: TlsPath) {
    this.remote = stream.connection.remote;
    this.local = stream.connection.local;
    this.#socket = socket;
    this.#stream = stream;
    this.#records = path === "records" ? TlsRecords.of(socket, (bytes) => this.#onData(bytes)) : undefined;
    stream.onReceived = (bytes) => this.#onEncrypted(bytes);
    socket.on("data", (bytes: Uint8Array) => this.#onData(bytes));
    socket.on("end", () => this.#onEnd());
    socket.on("error", (error) => this.#onEnd(error));
    socket.on("close", () => this.#onEnd());
  }

  get path(): TlsPath {
    return this.#records === undefined ? "streams" : "records";
  }

  read(into: Uint8Array): Promise<number | null> {
    return new Promise((resolve, reject) => {
      this.#reading = { into, resolve, reject };
      this.#deliver();
    });
  }

  write(bytes: Uint8Array): Promise<number> {
    return new Promise((resolve, reject) => {
      if (this.#error !== undefined) return reject(this.#error);
      const part = bytes.length > WRITE_BYTES_MAX ? bytes.subarray(0, WRITE_BYTES_MAX) : bytes;
      const onWritten = (error?: Error | null) => error ? reject(error) : resolve(part.length);
      if (this.#records === undefined || !this.#socket.writable) this.#socket.write(part, onWritten);
      else this.#stream.write(this.#records.encrypt(part), onWritten);
    });
  }

  closeWrite(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#isClosed) resolve();
      else this.#socket.end(() => resolve());
    });
  }
  close(): void {
    this.#isClosed = true;
    this.#socket.destroy();
  }

  #onEncrypted(bytes: Uint8Array): void {
    if (this.#socket.destroyed) return;
    // The stream may still hold bytes that it has read ahead during the handshake.
    if (this.#records === undefined || this.#stream.readableLength > 0) this.#stream.push(Buffer.from(bytes));
    else this.#records.decrypt(bytes);
    if (this.#reading !== undefined) this.#stream.receive();
  }
  /** The bytes are borrowed. */
  #onData(bytes: Uint8Array): void {
    const reading = this.#reading;
    const count = Math.min(bytes.length, reading?.into.length ?? 0);
    if (count < bytes.length) this.#chunks.push(new Uint8Array(bytes.subarray(count)));
    this.#reading = undefined;
    reading?.into.set(count === bytes.length ? bytes : bytes.subarray(0, count));
    reading?.resolve(count);
  }
  #onEnd(error?: Error): void {
    this.#hasEnded = true;
    this.#error ??= error;
    if (this.#reading !== undefined) this.#deliver();
  }

  /** Completes the pending read, or asks the network for more. */
  #deliver(): void {
    if (this.#chunks.length === 0 && !this.#hasEnded && !this.#isClosed) return this.#stream.receive();
    const { into, resolve, reject } = this.#reading!;
    this.#reading = undefined;
    if (this.#isClosed) return reject(new Error("the connection is closed"));
    const [chunk] = this.#chunks;
    if (chunk === undefined) return this.#error === undefined ? resolve(null) : reject(this.#error);
    const count = Math.min(chunk.length, into.length);
    into.set(chunk.subarray(0, count));
    if (count === chunk.length) this.#chunks.shift();
    else this.#chunks[0] = chunk.subarray(count);
    resolve(count);
  }
}
