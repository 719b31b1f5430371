/**
 * The keys that an import has taken from one server. An import that has missed changes lists the server's keys again,
 * and deletes those of its own that are no longer among them. The cluster's other keys aren't touched.
 */
import { amount } from "../../../core/lib/amounts.ts";
import type { Job } from "../job.ts";
import { idOf, keyOf, type ReadKey } from "../keys.ts";
import { NameFiles } from "./name_files.ts";

const BATCH_KEYS = 1000;

type Keys = readonly { readonly database: number; readonly key: Uint8Array }[];

export class ImportedKeys {
  readonly #names: NameFiles;
  readonly #server: string;
  readonly #job: Job;

  constructor(server: string, job: Job) {
    this.#names = new NameFiles(`${job.state!.folderOf(server)}.keys`);
    this.#server = server;
    this.#job = job;
  }

  /** To be called before the keys are written. */
  add(keys: Keys): void {
    this.#names.add(keys.map(({ database, key }) => idOf(database, key)));
  }
  /** To be called after the keys have been deleted. */
  remove(keys: Keys): void {
    this.#names.remove(keys.map(({ database, key }) => idOf(database, key)));
  }
  /** Like `KeyWriter.copy`, and keeps the names up to date. */
  async copy(database: number, read: readonly ReadKey[], counter: "written" | "changes"): Promise<void> {
    this.add(read.flatMap(({ entry }) => entry ?? []));
    await this.#job.writer.copy(database, read, counter);
    this.remove(read.filter(({ entry }) => entry === undefined).map(({ key }) => ({ database, key })));
  }

  /** `addAll` must add every key of the server. The imported keys that it doesn't add are then deleted. */
  async renew(addAll: () => Promise<void>): Promise<void> {
    const hadKeys = this.#names.markAllStale();
    await addAll();
    if (hadKeys) await this.#deleteStale();
  }

  async #deleteStale(): Promise<void> {
    const { writer, progress } = this.#job;
    let [gone, remaining] = [0, 0];
    for await (const { stale, fresh } of this.#names.parts()) {
      gone += await this.#count("EXISTS", stale);
      remaining += fresh.length;
    }
    // The cluster may now have the only copy, which is also why a FLUSHALL isn't passed on.
    if (gone > remaining) {
      const reason = `${this.#server} has only ${amount(remaining, "key")} left, so it may have lost its data`;
      progress.notice(`keeping ${amount(gone, "imported key")} that the source no longer has: ${reason}`);
      return writer.fail(`the deletion of ${amount(gone, "key")}`, reason);
    }
    for await (const { stale } of this.#names.parts()) {
      const deleted = await this.#count("UNLINK", stale);
      writer.counts.changes += deleted;
      this.#names.remove(stale);
    }
    if (gone > 0) progress.notice(`deleted ${amount(gone, "imported key")} that ${this.#server} no longer has`);
  }

  /** Runs the command on each key in the cluster, and returns how many keys it found. */
  async #count(command: "EXISTS" | "UNLINK", ids: readonly string[]): Promise<number> {
    const { writer: { client }, progress } = this.#job;
    const size = Math.min(BATCH_KEYS, progress.batchLimit.keys);
    let found = 0;
    for (const [database, keys] of Map.groupBy(ids.map(keyOf), ({ database }) => database)) {
      for (let start = 0; start < keys.length; start += size) {
        const commands = keys.slice(start, start + size).map(({ key }) => [command, key]);
        await progress.throttle(commands.length, 0);
        found += (await client.expectAll(database, commands)).filter((reply) => reply === 1).length;
      }
    }
    return found;
  }
}
