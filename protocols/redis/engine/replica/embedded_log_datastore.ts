/** The embedded engine as the datastore of Redis' replicas. */
import { encode, encodeLatin1 } from "../../../../core/lib/bytes.ts";
import { type ClientCommand, CommandKind, type KeyName } from "../../../../core/effects/effect.ts";
import type { KeyRange, ReplicaDatastore } from "../../../../core/effects/replica_datastore.ts";
import type { ReplicaHost } from "../../../../core/storage/embedded/embedded_datastore.ts";
import { EngineLogs } from "../../../../core/storage/embedded/replica/engine_logs.ts";
import { EmbeddedReplica, type ReplicaParts } from "./embedded_replica.ts";
import { KeyCopies } from "./key_copies.ts";

type LogDatastoreParts = ReplicaHost & Pick<ReplicaParts, "effects" | "writer">;

export class EmbeddedLogDatastore extends EngineLogs {
  readonly #parts: LogDatastoreParts;
  readonly #copies: KeyCopies;

  constructor(parts: LogDatastoreParts) {
    super(parts);
    this.#parts = parts;
    this.#copies = new KeyCopies(parts.writer);
  }

  protected createReplica(range: KeyRange): ReplicaDatastore {
    if (range.isShared !== undefined) this.#parts.effects.logsAbsent = range.isShared;
    const pause = (ms: number, run: () => void) => this.onPause === undefined ? run() : this.onPause(ms, run);
    return new EmbeddedReplica({ ...this.#parts, pause }, range);
  }
  refuseLaterWrites(isRefusing: boolean): void {
    this.#parts.executor.refusesLaterWrites = isRefusing;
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
