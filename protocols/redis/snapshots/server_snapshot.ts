/**
 * A snapshot of a Redis server. The server forks, and sends it as to a replica that wants no changes:
 *
 *     REPLCONF capa eof rdb-only 1, SYNC  -->
 *                                         <--  empty lines while it waits
 *                                         <--  $EOF:mark or $length, an RDB file, and the end of the connection
 *
 * The connection is read only as fast as the keys are taken.
 */
import type { Credentials } from "../../../core/protocol.ts";
import { messageOf } from "../../../core/system/logger.ts";
import type { Connection } from "../../../core/system/transport.ts";
import { Truncated } from "../engine/dump/encoding.ts";
import { VERSION } from "../engine/dump/payload.ts";
import { type Entry, HEADER_BYTES, RdbParser, versionOfFile } from "../engine/dump/rdb_file.ts";
import { commandOf } from "../wire/build_request.ts";
import { EntryQueue, type Snapshot } from "./snapshot.ts";
import { Input } from "../wire/input.ts";

/** Keys that wait to be taken, without those of the last read. */
const QUEUED_BYTES_MAX = 2 * 1024 * 1024;

export class ServerSnapshot implements Snapshot {
  version: number = VERSION;
  problem: string | undefined;
  readonly #queue = new EntryQueue();
  #connection: Connection | undefined;
  #hasEnded = false;
  #isClosed = false;
  #onRoom: (() => void) | undefined;

  /** The keys are those of `databases` databases of the server, from `credentials.database` on. */
  constructor(connect: () => Promise<Connection>, credentials: Credentials, databases: number) {
    this.#receive(connect, credentials, databases)
      .catch((error) => error instanceof Truncated ? "it has closed the connection" : messageOf(error))
      .then((reason) => this.problem = reason === undefined ? undefined : `the datastore sends no snapshot: ${reason}`)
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
    const connection = this.#connection = await connect();
    const read = (bytes: Uint8Array) => this.#isClosed ? Promise.resolve(null) : connection.read(bytes);
    const input = new Input({ read });
    await requestSnapshot(connection, input, credentials);
    if (!await input.need(HEADER_BYTES)) throw new Truncated();
    const version = versionOfFile(input.take(HEADER_BYTES));
    if (version === undefined) throw new Error("expected an RDB file");
    const parser = new RdbParser(this.version = version);
    for await (const entries of parser.readAll(input)) {
      for (const entry of entries) {
        const database = entry.database - (credentials.database ?? 0);
        if (database >= 0 && database < databases) this.#queue.push({ ...entry, database });
      }
      if (parser.hasEnded) return void (this.#hasEnded = true);
      if (this.#queue.bytes >= QUEUED_BYTES_MAX && !this.#isClosed) await new Promise<void>((go) => this.#onRoom = go);
    }
  }
}

/** Returns when the file begins. */
async function requestSnapshot(
  connection: Connection,
  input: Input,
  { username, password }: Credentials,
): Promise<void> {
  const login = password === undefined ? [] : [["AUTH", ...username === undefined ? [] : [username], password]];
  // A server accepts SYNC only when it has sent all replies.
  for (const words of [...login, ["REPLCONF", "capa", "eof", "rdb-only", "1"], ["SYNC"]]) {
    const command = commandOf(...words);
    for (let sent = 0; sent < command.length;) sent += await connection.write(command.subarray(sent));
    const reply = await input.line();
    if (reply === undefined) {
      throw input.unread.length > 0 ? new Error(`invalid reply to ${words[0]}`) : new Truncated();
    }
    if (reply.startsWith("-")) throw new Error(`it refused ${words[0]}: ${reply.slice(1)}`);
  }
}
