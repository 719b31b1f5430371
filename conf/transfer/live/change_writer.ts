/**
 * Writes a server's changes to the cluster, so that each is applied exactly once.
 *
 * A command is replayed on the cluster if its key is known to have the value that it had on the server. Otherwise the
 * key is copied instead: after a failure, after a restart of the import, and for commands that combine keys. The key is
 * read together with the server's replication offset, and its commands up to that offset are skipped.
 */
import { Unavailable } from "../../../core/backup/errors.ts";
import { decode } from "../../../core/lib/bytes.ts";
import { sleep } from "../../../core/system/clock.ts";
import type { Client } from "../../../protocols/redis/wire/client/client.ts";
import { type Command, elementsOf, ErrorReply } from "../../../protocols/redis/wire/client/resp.ts";
import type { Job } from "../job.ts";
import { idOf, type KeyReader, librariesOf, sum } from "../keys.ts";
import { type Change, changesOf } from "./changes.ts";
import type { ImportedKeys } from "./imported_keys.ts";

/** Maximum number of tracked keys that were copied ahead of the stream. Beyond it, all keys are treated that way. */
const COPIED_KEYS_MAX = 1_000_000;
/** Time for unanswered commands to finish between the nodes. They must not run after their key has been copied. */
const SETTLE_MS = 1000;

export interface StreamCommand {
  readonly args: readonly Uint8Array[];
  /** The replication offset after the command. */
  readonly offset: number;
}

export class ChangeWriter {
  /** The database that the replication stream has selected. */
  database: number;
  readonly #job: Job;
  readonly #source: KeyReader;
  readonly #imported: ImportedKeys;
  /** Commands up to this offset aren't replayed; their keys are copied instead. */
  #uncertainUntil = 0;
  /** The offset at which each key was copied, and the highest of them. */
  readonly #copiedAt = new Map<string, number>();
  #lastCopy = 0;

  constructor(job: Job, source: KeyReader, imported: ImportedKeys, database: number) {
    this.#job = job;
    this.#source = source;
    this.#imported = imported;
    this.database = database;
  }

  /** Disables replay up to `offset`: the cluster may already have those changes, or their keys may have expired. */
  markUncertainUntil(offset: number): void {
    this.#uncertainUntil = Math.max(this.#uncertainUntil, offset);
  }
  /** Forgets the offsets of copied keys, as after a failover, when the new master's history may differ. */
  forgetCopies(): void {
    this.markUncertainUntil(this.#lastCopy);
    this.#copiedAt.clear();
  }

  /** Applies the commands to the cluster. */
  async write(commands: readonly StreamCommand[]): Promise<void> {
    const { selection, writer } = this.#job;
    const [repeated, stale] = [[] as Change[], new Map<string, Change>()];
    const lastChanges = new Map<string, Change>();
    for (const { changes, offset } of await this.#interpret(commands)) {
      for (const change of changes) {
        if (!selection.has(change.database, change.key)) continue;
        writer.checkDatabase(change.database);
        const id = idOf(change.database, change.key);
        if (offset <= (this.#copiedAt.get(id) ?? -1)) continue;
        const isCertain = offset > this.#uncertainUntil && !stale.has(id);
        if (isCertain && change.command !== undefined && sizeOf(change.command) <= writer.limits.valueBytes) {
          repeated.push(change);
          lastChanges.set(id, change);
        } else stale.set(id, change);
      }
    }
    this.#imported.add([...lastChanges.values()]);
    for (const [database, changes] of Map.groupBy(repeated, ({ database }) => database)) {
      for (const change of await this.#repeat(database, changes)) stale.set(idOf(database, change.key), change);
    }
    for (const id of stale.keys()) lastChanges.delete(id);
    this.#imported.remove([...lastChanges.values()].filter(({ isDeletion }) => isDeletion));
    if (commands.at(-1)!.offset >= this.#lastCopy) this.#copiedAt.clear();
    else if (this.#copiedAt.size > COPIED_KEYS_MAX) this.forgetCopies();
    for (const [database, changes] of Map.groupBy(stale.values(), ({ database }) => database)) {
      for await (const read of this.#source.read(database, changes.map(({ key }) => key), true)) {
        await this.#imported.copy(database, read, "changes");
        for (const { key, offset } of read) this.#copiedAt.set(idOf(database, key), offset);
        this.#lastCopy = Math.max(this.#lastCopy, read.at(-1)!.offset);
      }
    }
  }

  async #interpret(commands: readonly StreamCommand[]): Promise<{ changes: readonly Change[]; offset: number }[]> {
    const { client } = this.#source;
    const result: { changes: readonly Change[]; offset: number }[] = [];
    const unknown: { args: Command; database: number; index: number }[] = [];
    for (const { args, offset } of commands) {
      const name = decode(args[0]!).toLowerCase();
      if (name === "select") this.database = Number(decode(args[1]!));
      else if (name === "function") await this.#writeLibraries(client, args);
      else {
        const changes = changesOf(name, args, this.database);
        if (changes === undefined) unknown.push({ args, database: this.database, index: result.length });
        result.push({ changes: changes ?? [], offset });
      }
    }
    if (unknown.length === 0) return result;
    const replies = await client.run(0, unknown.map(({ args }) => ["COMMAND", "GETKEYS", ...args]));
    for (const [i, { args, database, index }] of unknown.entries()) {
      const keys = elementsOf(replies[i]) as Uint8Array[];
      if (keys.length === 0) this.#job.writer.fail(`the command ${decode(args[0] as Uint8Array)}`, "it names no key");
      result[index]!.changes = keys.map((key) => ({ database, key }));
    }
    return result;
  }

  async #writeLibraries(source: Client, args: readonly Uint8Array[]): Promise<void> {
    const { selection, writer } = this.#job;
    if (!selection.isAll) return;
    if (decode(args[1]!).toLowerCase() === "delete") await writer.client.run(0, [args]);
    await writer.writeLibraries(await librariesOf(source));
  }

  /** Replays the changes. Returns the changes that may have failed. */
  async #repeat(database: number, changes: readonly Change[]): Promise<readonly Change[]> {
    const { writer, progress } = this.#job;
    const commands = changes.map(({ command }) => command!);
    await progress.throttle(commands.length, sum(commands.map(sizeOf)));
    try {
      const replies = await writer.client.send(database, commands);
      writer.counts.changes += commands.length;
      return changes.filter(({ mustChange }, i) =>
        replies[i] instanceof ErrorReply || (mustChange && replies[i] === 0)
      );
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      progress.notice(`${error.message}; copying the keys of the last changes again`);
      await sleep(SETTLE_MS);
      return changes;
    }
  }
}

function sizeOf(command: Command): number {
  return command.reduce((bytes, { length }) => bytes + length, 0);
}
