/**
 * Reads the data file of 0.1, which is an SQLite database. Its tables:
 *
 *     keys, keys_1, ...                one row per key of a database; the value of a string or Memcached item
 *     list_items, set_members, ...     one row per element of a collection, bound to its key by `key_id`
 *     functions, item_facts            libraries, and facts about Memcached items
 *     replicas, log_entries            the logs of replicas
 */
import { DatabaseSync, type SQLInputValue, type StatementSync } from "node:sqlite";
import { idOfBytes } from "../embedded/data_types/stream_id.ts";
import type { StringForm } from "../embedded/data_types/strings.ts";
import type { Dataset } from "../embedded/dataset.ts";
import { type DumpedStream, writeValue } from "../embedded/values.ts";
import type { Contents } from "../embedded/file/contents.ts";
import { NodeChanges } from "../embedded/file/node_changes.ts";
import { KeyType } from "../embedded/schema.ts";

/** `PRAGMA application_id`: "DynD". */
const APPLICATION_ID = 0x44796e44;
/** `PRAGMA user_version`. 1 had only database 0. */
const SCHEMA_VERSION = 2;

type KeyRow = [
  id: number,
  key: Uint8Array,
  type: KeyType,
  expiresAt: number | null,
  count: number,
  value: Uint8Array | null,
];

/** Missing in the types that Deno ships for node:sqlite. */
interface StatementModes {
  setReturnArrays(enabled: boolean): void;
}

export class SqliteReader implements Disposable {
  readonly #connection: DatabaseSync;
  /** The prepared statements by their SQL. */
  readonly #statements = new Map<string, StatementSync & StatementModes>();

  /** Throws if the database is in use, or wasn't written by this program. */
  constructor(path: string) {
    this.#connection = new DatabaseSync(path, { enableForeignKeyConstraints: false });
    try {
      this.#connection.exec("PRAGMA locking_mode = EXCLUSIVE; BEGIN IMMEDIATE; COMMIT");
      const [[id], [version]] = [this.#all("PRAGMA application_id")[0]!, this.#all("PRAGMA user_version")[0]!];
      if (id !== APPLICATION_ID) throw new Error("it is not a data file of this program");
      if (Number(version) > SCHEMA_VERSION) {
        throw new Error(`expected schema version ${SCHEMA_VERSION} or lower, got ${version}`);
      }
      // After a kill, the last writes are only in the WAL. Checkpoint it, so that the backup is self-contained.
      this.#connection.exec("PRAGMA wal_checkpoint(TRUNCATE)");
    } catch (error) {
      this.#connection.close();
      throw error;
    }
  }

  /** Creates everything in `engine`, which records it as changes. Calls `onKey` after each key. */
  copyTo(engine: Contents, onKey: () => void): void {
    const tables = this.#all<[string]>("SELECT name FROM sqlite_schema WHERE type = 'table'").map(([name]) => name);
    for (const name of tables) {
      const number = /^keys(?:_(\d+))?$/.exec(name);
      if (number === null) continue;
      const dataset = engine.dataset(Number(number[1] ?? 0));
      for (const row of this.#iterate<KeyRow>(`SELECT id, key, type, expires_at, count, value FROM ${name}`)) {
        this.#copyKey(engine, dataset, row);
        onKey();
      }
    }
    const metadata = new Map(this.#all<[string, number]>("SELECT name, value FROM item_facts"));
    engine.items.restoreMetadata(metadata.get("cas_limit") ?? 0, metadata.get("flush_at") ?? 0);
    engine.items.record();
    // Only builds between 0.1 and 0.2 wrote these tables.
    if (tables.includes("functions")) this.#copyLibraries(engine);
    if (tables.includes("replicas")) this.#copyLogs(new NodeChanges(engine.changes));
  }
  #copyLibraries({ libraries }: Contents): void {
    const rows = this.#all<[string, Uint8Array]>("SELECT library, code FROM functions");
    for (const [name, code] of rows) libraries.put(name, code);
  }

  #copyKey(engine: Contents, dataset: Dataset, [id, key, type, expiresAt, count, value]: KeyRow): void {
    if (type === KeyType.String) dataset.strings.create(key, value!, count as StringForm);
    else if (type === KeyType.Item) {
      const [flags, marks, cas] = this.#all<[number, number, number]>(
        "SELECT flags, marks, cas FROM items WHERE key_id = ?",
        id,
      )[0]!;
      engine.items.restore(key, value!, flags, marks, cas);
    } else {
      const stream = type === KeyType.Stream ? this.#readStream(id) : undefined;
      const rows = type === KeyType.Stream ? [] : this.#elementsOf(id, type);
      const elements = rows.flatMap(([element, second]) => second instanceof Uint8Array ? [element, second] : element);
      const scores = type === KeyType.SortedSet ? rows.map(([, score]) => score as number) : [];
      writeValue(dataset, key, { type, elements, scores, ...(stream && { stream }) }, expiresAt ?? 0);
      return;
    }
    if (expiresAt !== null) dataset.keyspace.setExpiry(dataset.keyspace.find(key), expiresAt);
  }
  /** The elements of a collection, each with its value or score. */
  #elementsOf(id: number, type: KeyType): [element: Uint8Array, second?: Uint8Array | number][] {
    const columns = type === KeyType.List
      ? "value FROM list_items WHERE key_id = ? ORDER BY position"
      : type === KeyType.Set
      ? "member FROM set_members WHERE key_id = ?"
      : type === KeyType.Hash
      ? "field, value FROM hash_fields WHERE key_id = ? ORDER BY added"
      : "member, score FROM sorted_set_members WHERE key_id = ?";
    return this.#all(`SELECT ${columns}`, id);
  }

  #readStream(id: number): DumpedStream {
    const [lastId, deletedId, added] = this.#all<[Uint8Array, Uint8Array, number]>(
      "SELECT last_id, deleted_id, added FROM stream_facts WHERE key_id = ?",
      id,
    )[0]!;
    const entries = this.#all<[Uint8Array, Uint8Array]>(
      "SELECT id, fields FROM stream_entries WHERE key_id = ? ORDER BY id",
      id,
    ).map(([entryId, fields]) => ({ id: idOfBytes(entryId), fields: decodeFields(fields) }));
    const groups = this.#all<[Uint8Array, Uint8Array, number | null]>(
      "SELECT name, last_id, read_count FROM consumer_groups WHERE key_id = ?",
      id,
    ).map(([name, groupLastId, readCount]) => ({
      name,
      lastId: idOfBytes(groupLastId),
      readCount: readCount ?? undefined,
      consumers: this.#all<[Uint8Array, number]>(
        "SELECT name, seen_at FROM consumers WHERE key_id = ? AND group_name = ?",
        id,
        name,
      ).map(([consumer, seenAt]) => ({ name: consumer, seenAt, activeAt: seenAt })),
      pending: this.#all<[Uint8Array, Uint8Array, number, number]>(
        `SELECT id, consumer, delivered_at, deliveries FROM pending_entries WHERE key_id = ? AND group_name = ?
         ORDER BY id`,
        id,
        name,
      ).map(([entryId, consumer, deliveredAt, deliveries]) => ({
        id: idOfBytes(entryId),
        consumer,
        deliveredAt,
        deliveries,
      })),
    }));
    return { lastId: idOfBytes(lastId), deletedId: idOfBytes(deletedId), added, entries, groups };
  }

  #copyLogs(changes: NodeChanges): void {
    const replicas = this.#all<[number, Uint8Array, number]>("SELECT placement, state, after FROM replicas");
    for (const [replicaSet, state, after] of replicas) {
      changes.logState(replicaSet, after, state);
      const entries = this.#iterate<[number, Uint8Array]>(
        "SELECT position, entry FROM log_entries WHERE placement = ? ORDER BY position",
        replicaSet,
      );
      for (const [position, entry] of entries) changes.logEntry(replicaSet, position, entry, 0, entry.length);
    }
  }

  #all<Row extends unknown[]>(sql: string, ...parameters: SQLInputValue[]): Row[] {
    return [...this.#iterate<Row>(sql, ...parameters)];
  }
  #iterate<Row extends unknown[]>(sql: string, ...parameters: SQLInputValue[]): IterableIterator<Row> {
    let statement = this.#statements.get(sql);
    if (statement === undefined) {
      statement = this.#connection.prepare(sql) as StatementSync & StatementModes;
      statement.setReturnArrays(true);
      this.#statements.set(sql, statement);
    }
    return statement.iterate(...parameters) as unknown as IterableIterator<Row>;
  }

  [Symbol.dispose](): void {
    this.#connection.close();
  }
}

/** The fields and values of a stream's entry: each has its length in front, in 4 bytes. */
function decodeFields(bytes: Uint8Array): Uint8Array[] {
  const fields: Uint8Array[] = [];
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  for (let offset = 0; offset < bytes.length;) {
    const start = offset + 4;
    offset = start + view.getUint32(offset);
    fields.push(bytes.subarray(start, offset));
  }
  return fields;
}
