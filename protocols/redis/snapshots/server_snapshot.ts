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
import type { Connection as Stream } from "../../../core/system/transport.ts";
import { Connection } from "../client/connection.ts";
import { hasExpiringFields } from "../engine/dump/conversion.ts";
import { Truncated } from "../engine/dump/encoding.ts";
import { VERSION } from "../engine/dump/payload.ts";
import { type Entry, HEADER_BYTES, NEWEST_VALKEY, RdbParser, versionOfFile } from "../engine/dump/rdb_file.ts";
import { EntryQueue, type Snapshot } from "./snapshot.ts";

/** Keys that wait to be taken, without those of the last read. */
const QUEUED_BYTES_MAX = 2 * 1024 * 1024;

const CHECKSUM_BYTES = 8;

type Follow = (connection: Connection) => Promise<void>;

export class ServerSnapshot implements Snapshot {
  version: number = VERSION;
  problem: string | undefined;
  /** Complete when all keys have arrived. */
  readonly libraries: Uint8Array[] = [];
  /** True once a hash has arrived whose fields can expire. */
  hasExpiringFields = false;
  readonly #follow: Follow | undefined;
  readonly #queue = new EntryQueue();
  #connection: Connection | undefined;
  #hasEnded = false;
  #isClosed = false;
  #onRoom: (() => void) | undefined;

  /**
   * The keys are those of `databases` databases of the server, from `credentials.database` on. With `follow`,
   * the server also sends its changes, which that reads.
   */
  constructor(connect: () => Promise<Stream>, credentials: Credentials, databases: number, follow?: Follow) {
    this.#follow = follow;
    this.#receive(connect, credentials, databases)
      .catch((error) => {
        const reason = error instanceof Truncated ? "it has closed the connection" : messageOf(error);
        this.problem = `the datastore sends no ${this.#hasEnded ? "changes" : "snapshot"}: ${reason}`;
      })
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

  async #receive(connect: () => Promise<Stream>, credentials: Credentials, databases: number): Promise<void> {
    const connection = this.#connection = new Connection("it", await connect());
    if (this.#isClosed) return;
    const { input } = connection;
    await connection.logIn(credentials.username, credentials.password);
    await connection.call([NEWEST_VALKEY]);
    // A server accepts SYNC only when it has sent all replies.
    await connection.expect(["REPLCONF", "capa", "eof", "rdb-only", this.#follow ? "0" : "1"]);
    connection.send([["SYNC"]]);
    const line = await connection.receiveLine();
    if (line.startsWith("-")) throw new Error(`it refused SYNC: ${line.slice(1)}`);
    connection.expectsEnd = true;
    if (!await input.need(HEADER_BYTES)) throw new Truncated();
    const version = versionOfFile(input.take(HEADER_BYTES));
    if (version === undefined) throw new Error("expected an RDB file");
    const parser = new RdbParser(this.version = version);
    for await (const entries of parser.readAll(input)) {
      for (const entry of entries) {
        this.hasExpiringFields ||= hasExpiringFields(entry.type);
        const database = entry.database - (credentials.database ?? 0);
        if (database >= 0 && database < databases) this.#queue.push({ ...entry, database });
      }
      if (parser.hasEnded) continue;
      if (this.#queue.bytes >= QUEUED_BYTES_MAX && !this.#isClosed) await new Promise<void>((go) => this.#onRoom = go);
    }
    this.libraries.push(...parser.libraries);
    this.#hasEnded = true;
    if (this.#follow === undefined) return;
    connection.expectsEnd = false;
    const endBytes = CHECKSUM_BYTES + (/^\$EOF:(.*)/.exec(line)?.[1]?.length ?? 0);
    await input.need(endBytes);
    input.take(endBytes);
    await this.#follow(connection);
  }
}
