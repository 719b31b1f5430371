/** Builds the RDB file of one moment of an archive. It reads and checks every object that the moment needs. */
import { type LocalFile, openLocal, readLocal, viewOf } from "../../../core/backup/scratch.ts";
import { writeAll } from "../../../core/backup/write_all.ts";
import { Catalog, describeLastGood, type Plan } from "../../../core/backup/archive/catalog.ts";
import { explainGap, findFlushes, type Flush, gapsOf } from "../../../core/backup/archive/events.ts";
import {
  type ArchiveRecord,
  BadObject,
  partsOf,
  type Setup,
  timeOf,
  unpack,
} from "../../../core/backup/archive/format.ts";
import { formatTime } from "../../../core/backup/archive/times.ts";
import { TransferError } from "../../../core/backup/errors.ts";
import { replaceFile } from "../../../core/backup/local_files.ts";
import type { Store } from "../../../core/backup/stores/store.ts";
import { sleep } from "../../../core/system/clock.ts";
import { BadPayload, PayloadReader } from "../../../protocols/redis/rdb/encoding.ts";
import { type Entry, HEADER_BYTES, RdbParser, versionOfFile } from "../../../protocols/redis/rdb/rdb_file.ts";
import { RdbWriter } from "../files/rdb_writer.ts";
import type { Selection } from "../keys.ts";
import type { Progress } from "../progress.ts";
import { endOf } from "../values.ts";
import { ChangeReplay } from "./change_replay.ts";

/** The number of objects that are downloaded at a time. */
const DOWNLOADS = 8;
/** The changes of a frame are from about the last 100 ms before its time. This leaves a margin. */
const FRAME_MS_MAX = 500;

/** The state at `time`, or the one just before `flush`. */
export interface Moment {
  readonly time: number;
  readonly flush?: Flush;
}

export interface RestorationParts {
  readonly store: Store;
  readonly selection: Selection;
  readonly progress: Progress;
  /** A temporary folder for the changes, which are read twice. */
  readonly folder: string;
  readonly isForValkey: boolean;
}

export interface Restored {
  /** The time at which the datacenter had this state. */
  readonly time: number;
  readonly keys: number;
  readonly setup: Setup | undefined;
}

/** Throws if the store has no archive. */
export async function readCatalog(store: Store): Promise<Catalog> {
  const catalog = new Catalog(await store.list());
  if (catalog.names.size > 0) return catalog;
  throw new TransferError(`${store.name}: expected an archive of dynomite backup --follow, but found none`);
}

/** `wanted` is Infinity for the latest moment or flush. Throws if the moment can't be restored. */
export async function findMoment(store: Store, catalog: Catalog, wanted: number, isFlush: boolean): Promise<Moment> {
  const isLatest = wanted === Infinity;
  // With objects missing, an earlier moment must not pass for the latest.
  const latest = Math.max(catalog.newest?.to ?? 0, ...catalog.missing.map(({ time }) => time));
  let moment: Moment | undefined = isFlush ? undefined : { time: isLatest ? latest : wanted };
  for await (const flush of isFlush ? readFlushes(store, catalog, isLatest ? undefined : wanted) : []) {
    // Flushes that share a time are undone together.
    if (moment !== undefined && flush.time < moment.flush!.time) break;
    moment = { time: flush.before, flush };
    if (flush.before < flush.time) break;
  }
  if (moment === undefined) {
    throw new TransferError(`${store.name} has no flush${isLatest ? "" : ` at ${formatTime(wanted)}`}; see --list`);
  }
  const lost = catalog.missing.find(({ name, time }) => name.startsWith("changes") && time > moment.time);
  if (isFlush && isLatest && lost !== undefined) {
    throw new TransferError(`${lost.name} is missing, and may have a later flush; name a flush by its time`);
  }
  if (catalog.plan(moment.time, moment.flush?.segment) !== undefined) return moment;
  const what = moment.time === 0 ? store.name : formatTime(moment.time);
  throw new TransferError(`can't restore ${what}: ${await whyNot(store, catalog, moment.time)}`);
}

async function* readFlushes(store: Store, catalog: Catalog, time: number | undefined): AsyncGenerator<Flush> {
  try {
    yield* findFlushes(store, catalog, time);
  } catch (error) {
    if (error instanceof BadObject) {
      error.message += describeLastGood(catalog.without(error.object), timeOf(error.object));
    }
    throw error;
  }
}

async function whyNot(store: Store, catalog: Catalog, time: number): Promise<string> {
  const gap = gapsOf(catalog).find(({ from, to }) => time > from && time < to);
  if (gap !== undefined) {
    const { from, to, reason } = await explainGap(store, catalog, gap);
    return `the archive has a gap from ${formatTime(from)} to ${formatTime(to)}: ${reason}`;
  }
  const { periods: [first], newest, missing } = catalog;
  const isEarly = first !== undefined && time <= newest!.to;
  const lost = missing.find((one) => isEarly ? one.time < first.from : one.time >= (newest?.to ?? 0));
  if (lost !== undefined) return `${lost.name} is missing${describeLastGood(catalog, time)}; see --list`;
  if (first === undefined) return "the archive has no complete snapshot yet";
  if (isEarly) return `the archive begins at ${formatTime(first.from)}`;
  return `the archive ends at ${formatTime(newest!.to)}. Either nothing has changed since, or the backup agent ` +
    "hasn't stored it; --at latest restores that moment";
}

/** If an object is damaged, an earlier snapshot or another agent's copy is used where there is one. */
export async function restoreTo(
  path: string,
  catalog: Catalog,
  moment: Moment,
  parts: RestorationParts,
): Promise<Restored> {
  for (let plan = catalog.plan(moment.time, moment.flush?.segment);;) {
    try {
      return await replaceFile(path, (file) => writeState(viewOf(path, file), plan!, moment, parts));
    } catch (error) {
      if (!(error instanceof BadObject)) throw error;
      catalog = catalog.without(error.object);
      plan = catalog.plan(moment.time, moment.flush?.segment);
      if (plan === undefined) throw new TransferError(error.message + describeLastGood(catalog, moment.time));
      parts.progress.notice(`${error.message}; restoring from other objects`);
    }
  }
}

async function writeState(file: LocalFile, plan: Plan, moment: Moment, parts: RestorationParts): Promise<Restored> {
  const { store, selection, progress, folder } = parts;
  const replay = new ChangeReplay(selection);
  const names = plan.segments.map(({ name }) => name);
  let [time, commands] = [plan.snapshot.from, 0];
  let setup: Setup | undefined;
  /** Returns the changes of a segment up to the moment. */
  const changesOf = (name: string, bytes: Uint8Array | undefined) => {
    const changes: { body: Uint8Array; since: number }[] = [];
    let since = 0;
    for (const record of unpack(name, bytes).slice(0, name === names.at(-1) ? moment.flush?.index : undefined)) {
      if (record.type === "setup") setup = record;
      if (record.type === "tip") since = record.time;
      if (record.type !== "changes") continue;
      if (record.time > moment.time) {
        // The state has lasted until the first change of this frame, if it has any.
        time = Math.max(time, Math.min(moment.time, record.time - (record.body.length > 0 ? FRAME_MS_MAX : 0)));
        break;
      }
      time = Math.max(time, record.time);
      changes.push({ body: record.body, since });
      since = record.time;
    }
    return changes;
  };
  progress.begin("reading changes");
  for await (const [name, bytes] of download(store, names)) {
    for (const { body } of changesOf(name, bytes)) {
      const count = replay.survey(body);
      commands += count;
      progress.add(count, body.length);
    }
    using copy = openLocal(`${folder}/${name}`, "create");
    writeAll(copy, bytes!);
  }

  const writer = new RdbWriter(file, parts.isForValkey, time);
  const write = (entries: readonly Entry[]) => writer.write(entries.filter((entry) => endOf(entry) > time));
  progress.begin("reading the snapshot");
  for await (const [name, bytes] of download(store, partsOf(plan.snapshot))) {
    for (const record of unpack(name, bytes)) {
      const { entries, libraries } = readKeys(name, record);
      write(replay.load(entries, libraries));
      progress.add(entries.length, record.body.length);
    }
  }
  progress.begin("replaying changes", commands);
  for (const name of names) {
    const bytes = readLocal(`${folder}/${name}`);
    for (const { body, since } of changesOf(name, bytes)) progress.add(replay.apply(body, since), body.length);
    await Deno.remove(`${folder}/${name}`);
  }
  progress.begin("saving changed keys");
  let chunks = 0;
  for (const entries of replay.entries()) {
    progress.add(entries.length, write(entries));
    // Progress reports and signals need the event loop.
    if (++chunks % 100 === 0) await sleep(0);
  }
  writer.writeRules(setup?.rules ?? []);
  if (selection.isAll) writer.writeSearch(setup?.search);
  if (selection.isAll) writer.writeLibraries(replay.libraries);
  await writer.finish();
  return { time, keys: writer.keys, setup };
}

/** Parses a record of a snapshot's part. Throws `BadObject`. */
export function readKeys(name: string, { body }: ArchiveRecord): { entries: Entry[]; libraries: Uint8Array[] } {
  const reader = new PayloadReader(body.subarray(HEADER_BYTES));
  try {
    const parser = new RdbParser(versionOfFile(body)!);
    const entries = [...parser.readWhole(reader)];
    if (reader.offset === reader.bytes.length) return { entries, libraries: parser.libraries };
  } catch (error) {
    throw error instanceof BadPayload ? new BadObject(name, `unreadable: it has ${error.message}`) : error;
  }
  throw new BadObject(name, "damaged: a key is incomplete");
}

/** Yields the objects in order, while the next ones are downloaded. */
export async function* download(
  store: Store,
  names: readonly string[],
): AsyncGenerator<[string, Uint8Array | undefined]> {
  const pending: Promise<Uint8Array | undefined>[] = [];
  try {
    for (const [i, name] of names.entries()) {
      for (const next of names.slice(i + pending.length, i + DOWNLOADS)) {
        pending.push(store.get(next));
        // The error is handled when the promise is awaited.
        pending.at(-1)!.catch(() => {});
      }
      yield [name, await pending.shift()];
    }
  } finally {
    await Promise.allSettled(pending);
  }
}
