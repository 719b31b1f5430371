/**
 * A snapshot of a Redis server. The server forks, and sends an RDB file as it would to a replica that wants no changes:
 *
 *     REPLCONF capa eof rdb-only 1, SYNC  -->
 *                                         <--  empty lines while it waits
 *                                         <--  $EOF:mark or $length, an RDB file, and the end of the connection
 *
 * The connection is read only as fast as the keys are taken.
 */
import type { Credentials } from "../../../../core/frontend/protocol.ts";
import { messageOf } from "../../../../core/system/logger.ts";
import type { Connection as Stream } from "../../../../core/system/transport.ts";
import { EntryQueue, type Snapshot } from "../../engine/snapshot.ts";
import { hasExpiringFields } from "../../rdb/conversion.ts";
import { Truncated } from "../../rdb/encoding.ts";
import { VERSION } from "../../rdb/payload.ts";
import { type Entry, HEADER_BYTES, NEWEST_VALKEY, RdbParser, versionOfFile } from "../../rdb/rdb_file.ts";
import { Connection, isTemporary } from "../../wire/client/connection.ts";
import { elementsOf, ErrorReply, textOf } from "../../wire/client/resp.ts";

/** Maximum size of the queued keys, not counting the last read. */
const QUEUED_BYTES_MAX = 2 * 1024 * 1024;

const CHECKSUM_BYTES = 8;

/** With these settings, a server forks as soon as it gets SYNC, and sends its first line right after that. */
const AT_ONCE = [["repl-diskless-sync", "yes"], ["repl-diskless-sync-delay", "0"]] as const;

interface SnapshotOptions {
  /** If set, the server also streams its changes, which this function reads. */
  readonly follow?: (connection: Connection) => Promise<void>;
  /** The server mustn't wait for other replicas before it forks. */
  readonly atOnce?: boolean;
}

/** Changes the settings of the server while `sync` runs. */
async function withoutDelay(control: Connection, sync: () => Promise<string>): Promise<string> {
  const before: string[] = [];
  for (const [name, wanted] of AT_ONCE) {
    const value = textOf(elementsOf(await control.expect(["CONFIG", "GET", name]))[1]);
    if (value !== wanted) before.push(name, value);
  }
  if (before.length === 0) return sync();
  await control.expect(["CONFIG", "SET", ...AT_ONCE.flat()]);
  return sync().finally(() => control.expect(["CONFIG", "SET", ...before]));
}

/** Whether a server would fork at once. It is `busy` while it has a child process, and may have `denied` CONFIG. */
export type Readiness = "ready" | "busy" | "denied";

export async function checkReadiness(connect: () => Promise<Stream>, credentials: Credentials): Promise<Readiness> {
  using control = new Connection("its datastore", await connect());
  await control.logIn(credentials.username, credentials.password);
  const [info, setting] = await control.call([["INFO", "persistence"], ["CONFIG", "GET", AT_ONCE[0][0]]]);
  const [change] = setting instanceof ErrorReply
    ? [setting]
    : await control.call([["CONFIG", "SET", ...elementsOf(setting).map(textOf)]]);
  if (change instanceof ErrorReply) return isTemporary(change) ? "busy" : "denied";
  return info instanceof Uint8Array && /_in_progress:1/.test(textOf(info)) ? "busy" : "ready";
}

export class ServerSnapshot implements Snapshot {
  version: number = VERSION;
  problem: string | undefined;
  /** The function libraries. The list is complete once all keys have arrived. */
  readonly libraries: Uint8Array[] = [];
  /** True once a hash has arrived whose fields can expire. */
  hasExpiringFields = false;
  isFixed = false;
  readonly #options: SnapshotOptions;
  readonly #queue = new EntryQueue();
  #connection: Connection | undefined;
  #hasEnded = false;
  #isClosed = false;
  #onRoom: (() => void) | undefined;

  /** The keys are those of `databases` databases of the server, from `credentials.database` on. */
  constructor(
    connect: () => Promise<Stream>,
    credentials: Credentials,
    databases: number,
    options: SnapshotOptions = {},
  ) {
    this.#options = options;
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
    const { follow, atOnce } = this.#options;
    await connection.logIn(credentials.username, credentials.password);
    await connection.call([NEWEST_VALKEY]);
    // A server accepts SYNC only when it has sent all replies.
    await connection.expect(["REPLCONF", "capa", "eof", "rdb-only", follow ? "0" : "1"]);
    const sync = () => {
      connection.send([["SYNC"]]);
      return connection.receiveLine();
    };
    const syncAtOnce = async () => {
      using control = new Connection("it", await connect());
      await control.logIn(credentials.username, credentials.password);
      return await withoutDelay(control, sync);
    };
    const line = await (atOnce ? syncAtOnce() : sync());
    if (line.startsWith("-")) throw new Error(`it refused SYNC: ${line.slice(1)}`);
    this.isFixed = connection.expectsEnd = true;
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
    if (follow === undefined) return;
    connection.expectsEnd = false;
    const endBytes = CHECKSUM_BYTES + (/^\$EOF:(.*)/.exec(line)?.[1]?.length ?? 0);
    await input.need(endBytes);
    input.take(endBytes);
    await follow(connection);
  }
}
