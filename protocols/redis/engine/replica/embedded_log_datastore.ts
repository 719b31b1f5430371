/**
 * What the replicas of all replica sets of a node share: the embedded engine and its file, which gets the changes of
 * the data and those of the logs together.
 *
 * While the file can't be written, the changes wait. `commit` says so, and then nothing leaves the node: for the
 * others, it is down. It goes on when the file has all changes.
 */
import { encode, encodeLatin1 } from "../../../../core/lib/bytes.ts";
import { type ClientCommand, CommandKind, type KeyName } from "../../../../core/effects/effect.ts";
import type {
  DatastoreContent,
  KeyPage,
  KeyRange,
  ReplicaDatastore,
} from "../../../../core/effects/replica_datastore.ts";
import type { EmbeddedReplicas, ReplicaHost } from "../../../../core/storage/embedded/embedded_datastore.ts";
import { ExpiryMode } from "../../../../core/storage/embedded/expiry.ts";
import { asciiText } from "../../../../core/storage/embedded/numbers.ts";
import { EmbeddedReplica, type ReplicaParts, scanKeys } from "./embedded_replica.ts";
import { KeyCopies } from "./key_copies.ts";

type LogDatastoreParts = ReplicaHost & Pick<ReplicaParts, "effects" | "writer">;

export class EmbeddedLogDatastore implements EmbeddedReplicas {
  onPause: ((ms: number, run: () => void) => void) | undefined;
  /** It never refuses everything: a full disk refuses only commands that add data. */
  readonly isServing = true;
  readonly restarts = 0;
  storedLogs: readonly number[];
  readonly #parts: LogDatastoreParts;
  readonly #copies: KeyCopies;
  /** Replicas are open, so only their logs may change the data. */
  #hasReplicas = false;

  constructor(parts: LogDatastoreParts) {
    this.#parts = parts;
    const { engine, writer } = parts;
    this.#copies = new KeyCopies(writer);
    this.storedLogs = engine.file?.logs.replicaSets ?? [];
  }

  /** The stored log no longer belongs to the data. */
  onOtherWrite(): void {
    if (this.storedLogs.length > 0 && !this.#hasReplicas) this.deleteLogs();
  }

  get isEmpty(): boolean {
    return this.#parts.engine.keyCount === 0;
  }

  inspect(replicaSet: number): Promise<DatastoreContent> {
    return Promise.resolve({ hasKeys: !this.isEmpty, hasLog: this.storedLogs.includes(replicaSet) });
  }

  openReplica(range: KeyRange): ReplicaDatastore {
    const { engine, effects } = this.#parts;
    if (range.isShared !== undefined) effects.logsAbsent = range.isShared;
    this.#hasReplicas = true;
    if (engine.file !== undefined) this.storedLogs = [...new Set([...this.storedLogs, range.replicaSet])];
    engine.expiry.mode = ExpiryMode.Hide;
    const pause = (ms: number, run: () => void) => this.onPause === undefined ? run() : this.onPause(ms, run);
    return new EmbeddedReplica({ ...this.#parts, pause }, range);
  }

  commit(): boolean {
    this.#parts.commit();
    return this.#parts.engine.file?.isBehind !== true;
  }

  deleteLogs(except?: ReadonlySet<number>): void {
    const { file, expiry } = this.#parts.engine;
    for (const replicaSet of this.storedLogs) if (!except?.has(replicaSet)) file!.logs.delete(replicaSet);
    this.storedLogs = this.storedLogs.filter((replicaSet) => except?.has(replicaSet));
    if (except !== undefined) return;
    this.#hasReplicas = false;
    expiry.mode = ExpiryMode.Remove;
  }

  findExpired(limit: number): readonly KeyName[] {
    const found: KeyName[] = [];
    const { datasets, expiry } = this.#parts.engine;
    if (!expiry.isSweeping) return found;
    for (const { keyspace, number: database } of datasets) {
      for (const key of keyspace.expiredKeys(limit - found.length)) found.push({ database, key: asciiText(key) });
    }
    return found;
  }

  scanKeys(cursor: string | undefined, count: number): KeyPage {
    const page = scanKeys(this.#parts.engine, cursor, count);
    const keys = page.keys.map(({ dataset: { number: database }, key }) => ({ database, key: asciiText(key) }));
    return { keys, cursor: page.cursor };
  }
  existsCommand({ database, key }: KeyName): ClientCommand {
    return toCommand(CommandKind.Write, database, this.#copies.command(EXISTS, encodeLatin1(key)));
  }
  createCommand({ database, key }: KeyName): ClientCommand | undefined {
    const dataset = this.#parts.engine.dataset(database);
    const bytes = encodeLatin1(key);
    if (dataset.keyspace.find(bytes) === 0) return undefined;
    return toCommand(CommandKind.Write, database, this.#copies.creationOf(dataset, bytes));
  }
}

const EXISTS = encode("EXISTS");

function toCommand(kind: CommandKind, database: number, bytes: Uint8Array): ClientCommand {
  return { kind, bytes, start: 0, end: bytes.length, database, replyFormat: 0, awaited: [], watched: undefined };
}
