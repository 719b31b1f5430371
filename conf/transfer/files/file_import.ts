/**
 * Imports a file or a folder. All of it is read and checked before the first key is written.
 *
 *     RDB file or base ---- keys that no command uses ----------------------> cluster
 *                      '--- the other keys ---> Replay <--- commands         ^
 *                                                 '------- resulting keys ---'
 */
import { describeKey, TransferError } from "../../../core/backup/errors.ts";
import type { SavedRule } from "../../../core/backup/saved_rules.ts";
import type { SavedSearch } from "../../../core/backup/saved_search.ts";
import { amount } from "../../../core/lib/amounts.ts";
import { decode } from "../../../core/lib/bytes.ts";
import { describeReadError } from "../../../core/system/read_error.ts";
import type { Entry } from "../../../protocols/redis/rdb/rdb_file.ts";
import { compareKeys, type Comparison } from "../comparison.ts";
import type { Job } from "../job.ts";
import { sizeOf, type Skipped } from "../key_writer.ts";
import { idOf, Selection, sum } from "../keys.ts";
import { restoreSearch } from "../search_indexes.ts";
import { type CommandFile, describePosition, readCommands, readManifest } from "./command_reader.ts";
import { isPlain, writePlainCopy } from "./plain_copy.ts";
import { isRdbFile, RdbFile } from "./rdb_reader.ts";
import { Replay } from "./replay.ts";

/** If commands use more keys, all keys of the base are loaded for them. */
const USED_KEYS_MAX = 4_000_000;

const STANDARD_INPUT = "-";

export interface SourceFile {
  /** The name that the operator gave, for messages. */
  readonly name: string;
  /** The file, or its plain copy. */
  readonly path: string;
  readonly size: number;
  /** The modification time. For a pipe it is the time of reading, so that no other import resumes this one. */
  readonly modifiedAt: number | undefined;
}

/** The files that `path` stands for, in the order in which they are read. `copies`: the folder for plain copies. */
export async function findFiles(path: string, copies: string): Promise<SourceFile[]> {
  if (path !== STANDARD_INPUT && (await stat(path)).isDirectory) {
    return await findFiles(`${path}/${await chooseIn(path)}`, copies);
  }
  const folder = path.replace(/[^/\\]*$/, "");
  const paths = path.endsWith(".manifest")
    ? readManifest(path, await Deno.readFile(path)).map((name) => folder + name)
    : [path];
  if (paths.length === 0) throw new TransferError(`${path} lists no file`);
  return await Promise.all(paths.map((path) => prepare(path, copies)));
}

async function prepare(given: string, copies: string): Promise<SourceFile> {
  const info = given === STANDARD_INPUT ? undefined : await stat(given);
  const name = info === undefined ? "standard input" : given;
  const path = info?.isFile && await isPlain(given)
    ? given
    : await writePlainCopy(name, (info === undefined ? Deno.stdin : await Deno.open(given)).readable, copies);
  return { name, path, size: (await stat(path)).size, modifiedAt: info?.isFile ? info.mtime?.getTime() : Date.now() };
}

function stat(path: string): Promise<Deno.FileInfo> {
  return Deno.stat(path).catch((error) => {
    throw new TransferError(`can't read ${path}: ${describeReadError(error)}`);
  });
}

async function chooseIn(folder: string): Promise<string> {
  const names = (await Array.fromAsync(Deno.readDir(folder))).map(({ name }) => name).sort();
  const found = [/\.manifest$/, /\.(rdb|aof)$|^appendonlydir$/, /\.(rdb|aof)\.gz$/]
    .map((form) => names.filter((name) => form.test(name))).find(({ length }) => length > 0) ?? [];
  if (found.length === 1) return found[0]!;
  throw new TransferError(
    found.length === 0
      ? `${folder}: expected a manifest, an appendonlydir, or a file named *.rdb or *.aof`
      : `${folder} has several sources: ${found.join(", ")}; name one of them`,
  );
}

/** The keys of the files. */
export interface Content {
  /** When the file was saved, in Unix ms, if it says so. */
  readonly time?: number | undefined;
  readonly keys: number;
  readonly libraries: readonly Uint8Array[];
  /** The rules of `home` and `merge`, if the file is a backup. */
  readonly rules?: readonly SavedRule[];
  readonly search?: SavedSearch | undefined;
  /** False if the order of the keys can differ in another run. */
  readonly isResumable: boolean;
  entries(skipped: number): AsyncIterable<readonly Entry[]>;
}

export async function importFiles(files: readonly SourceFile[], job: Job): Promise<void> {
  const content = await readContent(files, job);
  await writeContent(content, job);
  if (job.comparison !== undefined) await compareContent(content, job.comparison, job);
}

export async function writeContent(
  content: Content,
  job: Job,
  onSkipped?: (skipped: Skipped) => Promise<void>,
): Promise<void> {
  const { writer, progress, state, selection, omitsIndexes } = job;
  const skipped = content.isResumable ? state?.saved.fileKeys ?? 0 : 0;
  if (skipped > 0) progress.notice(`resuming after ${amount(skipped, "key")}`);
  progress.begin("writing", content.keys);
  progress.skipped = skipped;
  state?.begin();
  if (selection.isAll) await writer.writeLibraries(content.libraries);
  await writer.writeAll(content.entries(skipped), (keys) => {
    if (state !== undefined && content.isResumable) state.saved.fileKeys += keys;
  }, onSkipped);
  if (content.search !== undefined && !omitsIndexes && state !== undefined) await restoreSearch(content.search, job);
}

export async function compareContent(content: Content, comparison: Comparison, job: Job): Promise<void> {
  job.progress.begin("comparing", content.keys);
  for await (const chunk of content.entries(0)) {
    for (const [{ database, key }, difference] of await findDifferences(chunk, job)) {
      comparison.addDifference(database, key, difference);
    }
    comparison.compared += chunk.length;
    await job.progress.pace(chunk.length, sizeOf(chunk));
  }
}

/** Returns the entries that differ in the cluster, and how. */
export async function findDifferences(chunk: readonly Entry[], { writer }: Job): Promise<[Entry, string][]> {
  const found: [Entry, string][] = [];
  for (const [database, entries] of Map.groupBy(chunk, ({ database }) => database)) {
    const keys = entries.map((entry) => ({ key: entry.key, entry }));
    for (const [i, difference] of (await compareKeys(writer.limits.reader, database, keys, true)).entries()) {
      if (difference !== undefined) found.push([entries[i]!, difference]);
    }
  }
  return found;
}

export async function readContent(files: readonly SourceFile[], job: Job): Promise<Content> {
  const { selection, writer, progress } = job;
  progress.begin("reading");
  const first = files[0]!;
  const base = await isRdbFile(first.path) ? await RdbFile.check(first.path, selection, first.name) : undefined;
  if (base?.isOfMemcached) {
    throw new TransferError(`${first.name} is a backup of Memcached, and this cluster is for Redis`);
  }
  const parts = files.map((file, i) => ({ ...file, start: i === 0 ? base?.end ?? 0 : 0 }))
    .filter(({ size, start }) => start < size);
  if (base !== undefined && parts.length === 0) {
    base.announce(job);
    const { libraries, facts } = base.records;
    const [keys, time] = [sum(base.keys.values()), 1000 * Number(facts.get("ctime")) || undefined];
    const { rules, search } = base;
    return { keys, time, libraries, rules, search, isResumable: true, entries: (skipped) => base.entries(skipped) };
  }
  const replay = new Replay();
  const isUsed = base === undefined ? () => true : await findUsedKeys(parts, replay);
  const keys = new Map<number, number>();
  if (base !== undefined) {
    base.checkModules(job);
    // A command can read a key that isn't selected, and write one that is.
    for await (const entries of base.entries(0, new Selection())) {
      for (const entry of entries) {
        if (isUsed(entry)) load(entry, replay, base.name);
        else if (selection.has(entry.database, entry.key)) {
          keys.set(entry.database, (keys.get(entry.database) ?? 0) + 1);
        }
      }
    }
    for (const code of base.records.libraries) {
      const error = replay.addLibrary(code);
      if (error !== undefined) throw new TransferError(`${base.name}: can't load a library: ${error}`);
    }
  }
  for (const part of parts) await runCommands(part, part === parts.at(-1), replay, job);
  const replayed = replay.count(selection);
  for (const database of [...keys.keys(), ...replayed.keys()]) writer.checkDatabase(database);
  return {
    keys: sum(keys.values()) + sum(replayed.values()),
    libraries: replay.libraries,
    isResumable: false,
    async *entries() {
      for await (const entries of base?.entries() ?? []) yield entries.filter((entry) => !isUsed(entry));
      yield* replay.entries(selection);
    },
  };
}

type Part = SourceFile & CommandFile;

const LIVE_HINT = "import from a running server, or from its RDB file";

async function findUsedKeys(parts: readonly Part[], replay: Replay): Promise<(entry: Entry) => boolean> {
  const used = new Set<string>();
  for (const part of parts) {
    let database = 0;
    for await (const commands of readCommands(part, () => {})) {
      for (const command of commands) {
        if (command.name === "select") database = Number(decode(command.args.at(-1)!));
        const keys = replay.keysOf(command);
        if (keys === undefined || used.size > USED_KEYS_MAX) return () => true;
        for (const key of keys) used.add(idOf(database, key));
      }
    }
  }
  return ({ database, key }) => used.has(idOf(database, key));
}

function load(entry: Entry, replay: Replay, path: string): void {
  const error = replay.add(entry);
  if (error === undefined) return;
  const key = describeKey(entry.database, entry.key);
  throw new TransferError(`${path}: can't run later commands with ${key}: ${error}; ${LIVE_HINT}`);
}

async function runCommands(part: Part, isLast: boolean, replay: Replay, { progress, writer }: Job): Promise<void> {
  const { name, size } = part;
  const onIncomplete = (position: number) => {
    const what = `${name} ends within the command or transaction at byte ${position}`;
    if (!isLast || position === 0) {
      throw new TransferError(isLast ? `${what}, its first` : `${what}, and other files follow`);
    }
    writer.counts.skippedBytes += size - position;
    progress.notice(`${what}; skipped its ${amount(size - position, "byte")}`);
  };
  replay.database = 0;
  for await (const commands of readCommands(part, onIncomplete)) {
    for (const command of commands) {
      const error = replay.run(command);
      if (error === undefined) continue;
      throw new TransferError(
        `${await describePosition(part, command.position)}: ${describeKey(0, command.args[0]!)} failed: ${error}`,
      );
    }
    progress.add(commands.length, sum(commands.flatMap(({ args }) => args.map(({ length }) => length))));
  }
}
