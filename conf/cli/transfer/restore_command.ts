/** `dynomite restore`, from a single backup or from the archive of a continuous one. */
import { dirname } from "node:path";
import { CHANGE_MS } from "../../../core/admin/homes.ts";
import { scratchFolder, sizeOfLocal } from "../../../core/backup/scratch.ts";
import { parseName } from "../../../core/backup/archive/encrypted_store.ts";
import type { Flush } from "../../../core/backup/archive/events.ts";
import { timeOf } from "../../../core/backup/archive/format.ts";
import { formatTime, parseTime, timeZone } from "../../../core/backup/archive/times.ts";
import { TransferError } from "../../../core/backup/errors.ts";
import { temporaryFolder } from "../../../core/backup/local_files.ts";
import { FolderStore } from "../../../core/backup/stores/folder_store.ts";
import { amount, duration } from "../../../core/lib/amounts.ts";
import { type TopologyBody, topologyBody } from "../../../core/reports/admin_bodies.ts";
import { isUrl } from "../../../protocols/redis/wire/client/endpoint.ts";
import { mismatch, oneOf } from "../../options/value_types.ts";
import { findMoment, readCatalog, restoreTo } from "../../transfer/archive/restoration.ts";
import { type Content, findFiles, readContent, type SourceFile } from "../../transfer/files/file_import.ts";
import { restoreContent } from "../../transfer/files/file_restore.ts";
import { isRdbFile, RdbFile } from "../../transfer/files/rdb_reader.ts";
import type { Job } from "../../transfer/job.ts";
import { Selection } from "../../transfer/keys.ts";
import type { AdminClient } from "../shared/admin_client.ts";
import type { Command } from "../shared/command.ts";
import { fieldOf, FlagError, type FlagRow, refuseFlags, textArgument } from "../shared/getopt.ts";
import { notice, Progress } from "../shared/progress.ts";
import { listArchive, printCheck } from "./archive_reports.ts";
import { EXIT_CODES, fileSource, flagsWith, type ImportFlags, runImport, type Source } from "./import_command.ts";
import { awaitLastFlush } from "./last_flush.ts";
import { decrypted, findRemoteFile, type LocationFlags, openStore, sourceFlags } from "./locations.ts";
import { restoreItems } from "./memcached/restore.ts";
import { prepareRules, type RulesChoice, ruleSources } from "./restore_rules.ts";
import { SetupPlan } from "./restore_setup.ts";
import { NOT_FOR_MEMCACHED, openSession } from "./session.ts";
import { onStopSignal } from "./signals.ts";

interface RestoreFlags extends ImportFlags, LocationFlags {
  /** Unix ms; Infinity for the latest. */
  readonly at: number;
  readonly beforeFlush: number;
  readonly exact: true;
  readonly list: true;
  readonly check: true;
  readonly json: true;
  readonly output: string;
  readonly forValkey: true;
  readonly withUsers: true;
  readonly withoutUsers: true;
  readonly withSettings: true;
  readonly rules: typeof ruleSources[number];
}
type Given = Partial<RestoreFlags>;

const ARCHIVE_HINT = "a continuous backup needs --at, --before-flush, --list or --check";

const expected = "a time such as -10m, 14:31:07, '2027-01-05 14:31:07', 2027-01-05T13:31:07Z or 1799155867, or latest";
function parse(text: string) {
  const time = text === "latest" ? Infinity : parseTime(text);
  return typeof time === "number" ? time : mismatch(expected, text, time);
}
const argument = { shown: "TIME", type: { expected, parse, format: String } };

const modeFlags: readonly FlagRow[] = [
  {
    long: "at",
    argument,
    doc: "restore this moment of a continuous backup: latest, an age such as -10m, Unix time, or a time with or " +
      "without a date, which is local unless it has an offset",
  },
  {
    long: "before-flush",
    argument,
    doc: "restore the state just before the flush that --list shows at this time, or latest",
  },
  {
    long: "list",
    doc: "print the restorable periods, gaps, flushes and bursts of deletions, with their numbers of keys",
  },
  { long: "check", doc: "read a continuous backup through, and report missing and damaged objects" },
];
const jsonFlag: FlagRow = { long: "json", doc: "print the result of --list or --check as JSON" };
const outputFlags: readonly FlagRow[] = [
  {
    long: "output",
    argument: textArgument("a file name"),
    doc: "write the moment to this RDB file, and not to a cluster",
  },
  { long: "for-valkey", doc: "with --output: write the expiry times of hash fields in Valkey's format" },
];
const setupFlags: readonly FlagRow[] = [
  { long: "with-users", doc: "also restore the moment's users, except default and --user (default in a new cluster)" },
  { long: "without-users", doc: "don't restore the users, even in a new cluster" },
  { long: "with-settings", doc: "also restore the options that commands, flags and files had set by that moment" },
];
const exactFlag: FlagRow = {
  long: "exact",
  wholeName: true,
  doc: "replace the selected keys, and delete those that the backup lacks",
};
const rulesFlag: FlagRow = {
  long: "rules",
  wholeName: true,
  argument: { shown: "SOURCE", type: oneOf(ruleSources) },
  doc: "backup or cluster: whose rules of home and merge win (default: add the backup's, and refuse to replace any; " +
    "cluster with --match or --db)",
};
const archiveFlags = [...modeFlags, jsonFlag, ...outputFlags, ...setupFlags];
const importFlags = flagsWith("refuse a cluster that has keys");
const importFlagsBut = (...names: string[]) => importFlags.filter(({ long }) => !names.includes(long));

export const restoreCommand: Command<RestoreFlags> = {
  operands: ["FILE"],
  flags: [
    ...archiveFlags.map((row) => ({ ...row, wholeName: true } as const)),
    ...sourceFlags,
    exactFlag,
    rulesFlag,
    ...importFlags,
  ],
  details:
    "FILE is an RDB file, - for standard input, or the folder of a continuous backup; files and folders can be " +
    "at s3://bucket/path. It checks the backup before it writes. After an interruption, the same command resumes. " +
    EXIT_CODES,
  timeoutMs: CHANGE_MS + 7_000,
  async run(given, admin) {
    if (given.exact && given.onConflict === "keep") {
      throw new FlagError("option --exact can't be combined with --on-conflict keep");
    }
    const [mode, ...others] = modeFlags.filter((row) => fieldOf(row) in given);
    if (mode === undefined) {
      refuseFlags(given, archiveFlags, `isn't for a single backup; ${ARCHIVE_HINT}`);
      const { identity, fetch } = await findBackup(given);
      const topology = await admin.getObject("/topology", topologyBody);
      if (topology.protocol === "memcached") return await restoreMemcached(given, admin, topology, fetch);
      return await restore(given, admin, {
        identity,
        async open(job) {
          const content = await readContent([await fetch(job.progress)], job);
          if (content.time !== undefined) job.progress.print(describeMoment(content.time));
          return { content };
        },
      });
    }
    const isReport = given.list ?? given.check;
    const unused = isReport
      ? [exactFlag, rulesFlag, ...outputFlags, ...setupFlags, ...importFlagsBut("retry")]
      : [jsonFlag];
    refuseFlags(given, [...others, ...unused], `can't be combined with --${mode.long}`);
    if (!isReport) return await restoreMoment(given, admin);
    const { store } = await openStore(given);
    return await (given.list ? listArchive : printCheck)(store, await readCatalog(store), given.json === true);
  },
};

/** The file to restore, and what to do around the writing of its keys. */
interface Backup extends Pick<Source, "identity"> {
  open(job: Job): Promise<{
    readonly content: Content;
    restoreSettings?(): Promise<void>;
    afterWriting?(): Promise<void>;
  }>;
}

function restore(given: Given, admin: AdminClient, { identity, open }: Backup): Promise<number> {
  const { exact: isExact = false, dryRun: isDryRun = false, stateDir = ".", databases } = given;
  const onConflict = isExact ? "replace" : given.onConflict;
  const isEncrypted = given.identityFile !== undefined;
  return runImport({ ...given, ...onConflict && { onConflict } }, admin, {
    identity,
    databases,
    ifNotEmpty: onConflict === undefined ? "add --on-conflict replace or --on-conflict keep, or --exact" : undefined,
    isEncrypted,
    async run(job) {
      const { content, restoreSettings, afterWriting } = await open(job);
      const restoreRules = await prepareRules(content.rules ?? [], rulesChoiceOf(given), admin, job.progress);
      const beforeWriting = async () => {
        await restoreSettings?.();
        await restoreRules();
      };
      await restoreContent(content, job, { isExact, isDryRun, isEncrypted, stateDir, beforeWriting });
      if (!isDryRun) await afterWriting?.();
    },
  }, "restored");
}

function rulesChoiceOf({ rules, match, databases, onConflict, exact }: Given): RulesChoice {
  const isPartial = match !== undefined || databases !== undefined;
  return { winner: rules ?? (isPartial ? "cluster" : undefined), isInUse: onConflict !== undefined || exact === true };
}

/** Returns a single backup as a plain local file. */
type Fetch = (progress: Job["progress"]) => Promise<SourceFile>;

async function restoreMemcached(
  given: Given,
  admin: AdminClient,
  topology: TopologyBody,
  fetch: Fetch,
): Promise<number> {
  refuseFlags(given, [exactFlag], `${NOT_FOR_MEMCACHED}; send flush_all first`);
  refuseFlags(given, importFlags.filter(({ long }) => long === "db" || long === "level"), NOT_FOR_MEMCACHED);
  using _signals = onStopSignal();
  using session = await openSession(given, admin, { allowsMemcached: true });
  const { path, name } = await fetch(session.progress);
  const file = await RdbFile.check(path, new Selection(given.match), name);
  if (!file.isOfMemcached) throw new TransferError(`${name} is a backup of Redis, and this cluster is for Memcached`);
  session.progress.print(describeMoment(1000 * Number(file.records.facts.get("ctime"))));
  const restoreRules = await prepareRules(file.rules, rulesChoiceOf(given), admin, session.progress);
  return await restoreItems(file, given, session, topology, restoreRules);
}

async function findBackup(given: Given): Promise<Pick<Backup, "identity"> & { readonly fetch: Fetch }> {
  const name = given.operands![0]!;
  const notRdb = new TransferError(`${name}: expected an RDB file; dynomite import reads other sources`);
  const remote = await findRemoteFile(given);
  if (remote === undefined) {
    const names = await new FolderStore(name).list().catch(() => []);
    if (names.some((stored) => timeOf(parseName(stored).name))) throw new FlagError(`${name}: ${ARCHIVE_HINT}`);
    const { files, identity } = await fileSource(given);
    const first = await decrypted(files[0]!, given);
    if ((first.name !== name && name !== "-") || !await isRdbFile(first.path)) throw notRdb;
    return { identity, fetch: () => Promise.resolve(first) };
  }
  const stat = await remote.stat();
  if (stat === undefined) throw new TransferError(`${name}: no such object; ${ARCHIVE_HINT}`);
  return {
    identity: [name, stat],
    async fetch(progress) {
      const path = `${await temporaryFolder(given.stateDir ?? ".")}/backup.rdb`;
      await remote.download(path, progress);
      const [found] = await findFiles(path, given.stateDir ?? ".") as [SourceFile];
      const file = await decrypted({ ...found, name }, given);
      if (!await isRdbFile(file.path)) throw notRdb;
      return file;
    },
  };
}

function describeMoment(time: number, flush?: Flush): string {
  const before = flush === undefined ? "" : `, before the ${flush.command} at ${formatTime(flush.time)}`;
  const age = duration(Math.max(0, Date.now() - time));
  return `moment: ${formatTime(time)}${before} (${age} ago; time zone: ${timeZone()})`;
}

async function restoreMoment(given: Given, admin: AdminClient): Promise<number> {
  const { at, beforeFlush, output, databases, stateDir = dirname(output ?? ".") } = given;
  if (given.withUsers && given.withoutUsers) throw new FlagError("expected --with-users or --without-users, got both");
  if (output === undefined) refuseFlags(given, outputFlags, "needs --output");
  else {
    const unused = [exactFlag, rulesFlag, ...setupFlags, ...importFlagsBut("match", "db", "state-dir", "retry")];
    refuseFlags(given, unused, "is for a cluster, and can't be combined with --output");
    if (output === "-" || isUrl(output)) throw new FlagError("option --output: expected a local file");
  }
  const { store, identity } = await openStore(given);
  const isLatestFlush = beforeFlush === Infinity;
  const catalog = isLatestFlush && output === undefined
    ? await awaitLastFlush(store, given, admin)
    : await readCatalog(store);
  const moment = await findMoment(store, catalog, at ?? beforeFlush!, at === undefined);
  if (isLatestFlush && output !== undefined) {
    notice(`the archive ends at ${formatTime(catalog.newest!.to)}; --output doesn't ask the cluster for later flushes`);
  }
  const folder = await scratchFolder(stateDir);
  const path = output ?? `${folder}/moment.rdb`;
  const build = async (progress: Job["progress"]) => {
    const parts = { store, folder, progress, isForValkey: given.forValkey === true };
    const restored = await restoreTo(path, catalog, moment, {
      ...parts,
      selection: new Selection(given.match, databases),
    });
    progress.print(describeMoment(restored.time, moment.flush));
    return restored;
  };
  if (output !== undefined) {
    using _signals = onStopSignal();
    using progress = new Progress();
    progress.print(`saved ${amount((await build(progress)).keys, "key")} to ${output}`);
    return 0;
  }
  return await restore(given, admin, {
    identity: [identity, moment],
    async open(job) {
      const { setup = { settings: {} } } = await build(job.progress);
      const isWhole = [given.match, databases, given.onConflict, given.exact].every((flag) => flag === undefined);
      const plan = await SetupPlan.of(setup, { ...given, isWhole }, admin, job);
      for (const line of plan.describe()) job.progress.print(line);
      // The order of the keys can differ from that of an interrupted run.
      if (job.state !== undefined) job.state.saved.fileKeys = 0;
      return {
        content: await readContent([{ name: path, path, size: sizeOfLocal(path), modifiedAt: undefined }], job),
        // The keys may need a setting, such as maxmemory.
        restoreSettings: () => plan.restoreSettings().then(() => plan.restoreGroups()),
        afterWriting: () => plan.restoreUsers(),
      };
    },
  });
}
