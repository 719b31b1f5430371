/**
 * A snapshot of a Redis server. The server forks, and sends it as to a replica that wants no changes:
 *
 *     REPLCONF capa eof rdb-only 1, SYNC  -->
 *                                         <--  empty lines while it waits
 *                                         <--  $EOF:mark or $length, an RDB file, and the end of the connection
 *
 * The connection is read only as fast as the keys are taken.
 */
import { decode, LF, MINUS, NO_BYTES } from "../../../core/lib/bytes.ts";
import type { Credentials } from "../../../core/protocol.ts";
import { messageOf } from "../../../core/system/logger.ts";
import type { Connection } from "../../../core/system/transport.ts";
import { PayloadReader } from "../engine/dump/encoding.ts";
import { VERSION } from "../engine/dump/payload.ts";
import { type Entry, HEADER_BYTES, RdbParser, versionOfFile } from "../engine/dump/rdb_file.ts";
import { commandOf } from "../wire/build_request.ts";
import { EntryQueue, type Snapshot } from "./snapshot.ts";

const READ_BYTES = 256 * 1024;
/** Keys that wait to be taken, without those of the last read. */
const QUEUED_BYTES_MAX = 2 * 1024 * 1024;
/** No datastore takes a larger value. */
const RECORD_BYTES_MAX = 1024 * 1024 * 1024;

export class ServerSnapshot implements Snapshot {
  version: number = VERSION;
  problem: string | undefined;
  readonly #queue = new EntryQueue();
  #connection: Connection | undefined;
  #unread: Uint8Array = NO_BYTES;
  #hasEnded = false;
  #isClosed = false;
  #onRoom: (() => void) | undefined;

  /** The keys are those of `databases` databases of the server, from `credentials.database` on. */
  constructor(connect: () => Promise<Connection>, credentials: Credentials, databases: number) {
    this.#receive(connect, credentials, databases)
      .catch((error) => this.problem = `the datastore sends no snapshot: ${messageOf(error)}`)
      .finally(() => this.close());
  }

  get isDone(): boolean {
    return this.#hasEnded && this.#queue.isEmpty;
  }
  next(): Entry | undefined {
    const entry = this.#queue.shift();
    if (this.#queue.bytes < QUEUED_BYTES_MAX) this.#wake();
    return entry;
  }
  close(): void {
    this.#isClosed = true;
    this.#connection?.close();
    this.#wake();
  }
  #wake(): void {
    this.#onRoom?.();
    this.#onRoom = undefined;
  }

  async #receive(connect: () => Promise<Connection>, credentials: Credentials, databases: number): Promise<void> {
    this.#connection = await connect();
    await this.#request(credentials);
    await this.#need(HEADER_BYTES);
    const version = versionOfFile(this.#unread);
    if (version === undefined) throw new Error("expected an RDB file");
    const parser = new RdbParser(this.version = version);
    for (this.#unread = this.#unread.subarray(HEADER_BYTES);;) {
      const reader = new PayloadReader(this.#unread);
      for (const entry of parser.readWhole(reader)) {
        const database = entry.database - (credentials.database ?? 0);
        if (database >= 0 && database < databases) this.#queue.push({ ...entry, database });
      }
      if (parser.hasEnded) return void (this.#hasEnded = true);
      const { length } = this.#unread = this.#unread.subarray(reader.offset);
      if (length >= RECORD_BYTES_MAX) throw new Error("it has a value of more than 1 GB");
      if (this.#queue.bytes >= QUEUED_BYTES_MAX && !this.#isClosed) await new Promise<void>((go) => this.#onRoom = go);
      // A large value is parsed again whenever twice as much of it is there.
      await this.#need(length + 1, 2 * length);
    }
  }
  /** Returns when the file begins. */
  async #request({ username, password }: Credentials): Promise<void> {
    const login = password === undefined ? [] : [["AUTH", ...username === undefined ? [] : [username], password]];
    // A server takes SYNC only when it has sent all replies.
    for (const words of [...login, ["REPLCONF", "capa", "eof", "rdb-only", "1"], ["SYNC"]]) {
      const reply = await this.#call(words);
      if (reply[0] === MINUS) throw new Error(`it refused ${words[0]}: ${decode(reply, 1).trim()}`);
    }
  }
  /** Returns the first line of the reply. */
  async #call(words: readonly string[]): Promise<Uint8Array> {
    const command = commandOf(...words);
    for (let sent = 0; sent < command.length;) sent += await this.#connection!.write(command.subarray(sent));
    for (;;) {
      const length = this.#unread.indexOf(LF) + 1;
      const line = this.#unread.subarray(0, length);
      this.#unread = this.#unread.subarray(length);
      if (length > 1) return line;
      if (this.#unread.length > READ_BYTES && length === 0) throw new Error(`invalid reply to ${words[0]}`);
      if (length === 0) await this.#need(this.#unread.length + 1);
    }
  }
  /**
   * Reads until `min` bytes are unread, and on to `wanted` while the connection is open. Earlier keys keep their memory.
   */
  async #need(min: number, wanted = min): Promise<void> {
    let { length } = this.#unread;
    if (length >= min) return;
    const bytes = new Uint8Array(Math.max(min, wanted) + READ_BYTES);
    bytes.set(this.#unread);
    while (length < Math.max(min, wanted)) {
      const count = this.#isClosed ? null : await this.#connection!.read(bytes.subarray(length));
      if (count === null) break;
      length += count;
    }
    if (length < min) throw new Error("it has closed the connection");
    this.#unread = bytes.subarray(0, length);
  }
}
