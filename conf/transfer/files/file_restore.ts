/**
 * Restores an RDB file. Unlike an import, it first shows how the cluster differs, and it can delete the _extra_ keys:
 * the selected keys of the cluster that the file lacks, or has only with an expiry time that has passed.
 */
import { describeKey, isSystemError, TransferError } from "../../../core/backup/errors.ts";
import { scratchFolder } from "../../../core/backup/scratch.ts";
import { writeAll } from "../../../core/backup/write_all.ts";
import { amount, count } from "../../../core/lib/amounts.ts";
import { decodeLatin1, encode } from "../../../core/lib/bytes.ts";
import type { Entry } from "../../../protocols/redis/rdb/rdb_file.ts";
import { elementsOf, textOf } from "../../../protocols/redis/wire/client/resp.ts";
import { type Comparison, EXAMPLES_MAX, withRest } from "../comparison.ts";
import type { Job } from "../job.ts";
import { sizeOf, type Skipped } from "../key_writer.ts";
import { countKeys, idOf, keyOf, scanKeys } from "../keys.ts";
import { NameFiles } from "../live/name_files.ts";
import { endOf, MISSING } from "../values.ts";
import { compareContent, type Content, findDifferences, writeContent } from "./file_import.ts";

const BATCH_KEYS = 1000;

export interface RestoreOptions {
  /** The extra keys are deleted, and so are the extra libraries if all keys are selected. */
  readonly isExact: boolean;
  readonly isDryRun: boolean;
  /** The backup is encrypted, so no file may have the names of its keys. */
  readonly isEncrypted: boolean;
  /** For temporary files, and for a long list of kept keys. */
  readonly stateDir: string;
  /** Called after the preview, unless this is a dry run. */
  readonly beforeWriting: (() => Promise<void>) | undefined;
}

type Key = Pick<Entry, "database" | "key">;

/** A number of keys, and the first of them. */
class Tally {
  count = 0;
  readonly examples: string[] = [];

  add({ database, key }: Key, remark = ""): void {
    if (this.count++ < EXAMPLES_MAX) this.examples.push(`  ${describeKey(database, key)}${remark && `: ${remark}`}`);
  }
  describe(title: string): string[] {
    return this.count === 0 ? [] : [title, ...withRest(this.examples, this.count)];
  }
}

/** The selected keys of the cluster, less those that `drop` gets. They are on disk, since they may not fit in memory. */
class ExtraKeys {
  /** Undefined if the cluster has no such keys. */
  #names: NameFiles | undefined;

  static async scan({ writer: { client }, selection, progress }: Job, stateDir: string): Promise<ExtraKeys> {
    const extra = new ExtraKeys();
    progress.begin("listing the cluster's keys");
    for (const database of (await countKeys(client)).keys()) {
      if (!selection.hasDatabase(database)) continue;
      for await (const keys of scanKeys(client, database, selection.pattern)) {
        if (keys.length === 0) continue;
        extra.#names ??= new NameFiles(await scratchFolder(stateDir));
        extra.#names.add(keys.map((key) => idOf(database, key)));
        progress.add(keys.length, 0);
      }
    }
    return extra;
  }

  get hasFoundKeys(): boolean {
    return this.#names !== undefined;
  }
  drop(keys: readonly Key[]): void {
    this.#names?.remove(keys.map(({ database, key }) => idOf(database, key)));
  }
  async *parts(): AsyncGenerator<Key[]> {
    for await (const { fresh } of this.#names?.parts() ?? []) yield fresh.map(keyOf);
  }
}

export async function restoreContent(content: Content, job: Job, options: RestoreOptions): Promise<void> {
  const { writer, progress, state, selection, comparison } = job;
  const { isExact, isDryRun, isEncrypted, stateDir } = options;
  const extra = await preview(content, job, options).catch((error) => {
    // A user who may only write can still restore.
    if (isExact || isDryRun || !(error instanceof TransferError || isSystemError(error))) throw error;
    progress.notice(`can't compare with the cluster: ${error.message}`);
  });
  state?.begin();
  if (!isDryRun) await options.beforeWriting?.();
  // Deleting comes first, because it makes room.
  if (isExact) {
    progress.begin("deleting extra keys");
    for await (const keys of extra!.parts()) {
      const deleted = isDryRun ? keys.length : await deleteKeys(keys, job);
      writer.counts.deleted += deleted;
    }
    if (selection.isAll) await deleteExtraLibraries(content, job, isDryRun);
  }
  using kept = new KeptKeys(stateDir);
  await writeContent(content, job, async ({ kept: entries, expired }: Skipped) => {
    for (const [entry, difference] of await findDifferences(entries, job)) {
      if (isEncrypted) progress.print(`kept ${describeKey(entry.database, entry.key, Infinity)}: ${difference}`);
      else kept.add(entry, difference);
    }
    // A key can expire after the preview.
    const deleted = isExact && !isDryRun ? await deleteKeys(expired, job) : 0;
    writer.counts.deleted += deleted;
  });
  for (const line of kept.describe()) progress.print(line);
  if (comparison !== undefined) await verify(content, comparison, job, options);
}

/** Prints how the cluster differs. A dry run also names some of the keys. */
async function preview(content: Content, job: Job, { isDryRun, stateDir }: RestoreOptions): Promise<ExtraKeys> {
  const { progress } = job;
  const extra = await ExtraKeys.scan(job, stateDir);
  const tallies = { changed: new Tally(), missing: new Tally(), extra: new Tally() };
  let total = 0;
  progress.begin("comparing", content.keys);
  for await (const chunk of content.entries(0)) {
    const now = Date.now();
    const live = chunk.filter((entry) => endOf(entry) > now);
    total += live.length;
    extra.drop(live);
    if (extra.hasFoundKeys) {
      for (const [entry, difference] of await findDifferences(live, job)) {
        if (difference === MISSING) tallies.missing.add(entry);
        else tallies.changed.add(entry, difference);
      }
      await progress.throttle(live.length, sizeOf(live));
    } else for (const entry of live) tallies.missing.add(entry);
    progress.add(chunk.length, sizeOf(chunk));
  }
  for await (const keys of extra.parts()) for (const key of keys) tallies.extra.add(key);
  const numbers = Object.entries(tallies).map(([name, tally]) => `${count(tally.count)} ${name}`);
  progress.print(`the backup has ${amount(total, "key")}; in the cluster: ${numbers.join(", ")}`);
  for (const [name, tally] of isDryRun ? Object.entries(tallies) : []) {
    for (const line of tally.describe(`${name}:`)) progress.print(line);
  }
  return extra;
}

/** Returns how many of the keys existed. */
async function deleteKeys(keys: readonly Key[], { writer: { client }, progress }: Job): Promise<number> {
  const size = Math.min(BATCH_KEYS, progress.batchLimit.keys);
  let deleted = 0;
  for (const [database, own] of Map.groupBy(keys, ({ database }) => database)) {
    for (let start = 0; start < own.length; start += size) {
      const commands = own.slice(start, start + size).map(({ key }) => ["UNLINK", key]);
      await progress.throttle(commands.length, 0);
      deleted += (await client.expectAll(database, commands)).filter((reply) => reply === 1).length;
    }
  }
  return deleted;
}

async function deleteExtraLibraries({ libraries }: Content, { writer, progress }: Job, isDryRun: boolean) {
  const nameIn = (code: Uint8Array) => /\sname=["']?(\w+)/i.exec(decodeLatin1(code).split("\n", 1)[0]!)?.[1];
  const names = new Set(libraries.map(nameIn));
  for (const library of elementsOf(await writer.client.expect(0, ["FUNCTION", "LIST"]))) {
    const name = textOf(elementsOf(library)[1]);
    if (names.has(name)) continue;
    if (!isDryRun) await writer.client.expect(0, ["FUNCTION", "DELETE", name]);
    progress.print(`${isDryRun ? "would have deleted" : "deleted"} the library ${name}`);
  }
}

async function verify(content: Content, comparison: Comparison, job: Job, options: RestoreOptions): Promise<void> {
  await compareContent(content, comparison, job);
  const extra = await ExtraKeys.scan(job, options.stateDir);
  for await (const chunk of content.entries(0)) extra.drop(chunk);
  for await (const keys of extra.parts()) {
    for (const { database, key } of keys) {
      if (options.isExact) comparison.addDifference(database, key, "only in the cluster");
      else comparison.addExtra(database, key);
    }
  }
}

/** The keys that `--on-conflict keep` has left different. If they are too many to print, a file has all of them. */
class KeptKeys implements Disposable {
  readonly #tally = new Tally();
  readonly #path: string;
  /** The lines that aren't in the file yet. */
  readonly #lines: string[] = [];
  #file: Deno.FsFile | undefined;

  constructor(folder: string) {
    this.#path = `${folder}/dynomite-kept-${Date.now()}.txt`;
  }

  add(entry: Entry, difference: string): void {
    this.#tally.add(entry, difference);
    this.#lines.push(`${describeKey(entry.database, entry.key, Infinity)}\n`);
    if (this.#tally.count <= EXAMPLES_MAX) return;
    this.#file ??= Deno.openSync(this.#path, { createNew: true, write: true, mode: 0o600 });
    writeAll(this.#file, encode(this.#lines.splice(0).join("")));
  }
  describe(): string[] {
    return this.#tally.describe(
      `kept, and different from the backup${this.#file ? ` (all are in ${this.#path})` : ""}:`,
    );
  }
  [Symbol.dispose](): void {
    this.#file?.close();
  }
}
