/** `dynomite restore`, from a single backup or from the archive of a continuous one. */
import { dirname } from "node:path";
import { amount } from "../../../core/lib/amounts.ts";
import { TransferError } from "../../../protocols/redis/client/errors.ts";
import { findMoment, readCatalog, restoreTo } from "../../../protocols/redis/transfer/archive/restoration.ts";
import { formatTime, parseTime, timeZone } from "../../../protocols/redis/transfer/archive/times.ts";
import { findFiles, importFiles, type SourceFile } from "../../../protocols/redis/transfer/files/file_import.ts";
import { temporaryFolder } from "../../../protocols/redis/transfer/files/local_files.ts";
import { isRdbFile } from "../../../protocols/redis/transfer/files/rdb_reader.ts";
import { timeOf } from "../../../protocols/redis/transfer/archive/format.ts";
import type { Job } from "../../../protocols/redis/transfer/job.ts";
import { Selection } from "../../../protocols/redis/transfer/keys.ts";
import { FolderStore } from "../../../protocols/redis/transfer/stores/folder_store.ts";
import { mismatch } from "../../options/value_types.ts";
import type { AdminClient } from "../shared/admin_client.ts";
import type { Command } from "../shared/command.ts";
import { fieldOf, FlagError, type FlagRow, refuseFlags, textArgument } from "../shared/getopt.ts";
import { Progress } from "../shared/progress.ts";
import { listArchive, printCheck } from "./archive_reports.ts";
import { EXIT_CODES, fileSource, flagsWith, type ImportFlags, runImport, type Source } from "./import_command.ts";
import { findRemoteFile, type LocationFlags, openStore, sourceFlags } from "./locations.ts";
import { restoreSettings, restoreUsers } from "./restore_setup.ts";
import { onStopSignal } from "./signals.ts";
import { isUrl } from "../../../protocols/redis/client/endpoint.ts";

interface RestoreFlags extends ImportFlags, LocationFlags {
  /** Unix ms; Infinity for the latest. */
  readonly at: number;
  readonly beforeFlush: number;
  readonly list: true;
  readonly check: true;
  readonly json: true;
  readonly output: string;
  readonly forValkey: true;
  readonly withUsers: true;
  readonly withSettings: true;
}
type Given = Partial<RestoreFlags>;

const ARCHIVE_HINT = "a continuous backup needs --at, --before-flush, --list or --check";

const expected = "a time such as '2027-01-05 14:31:07' or 2027-01-05T13:31:07Z, or latest";
function parse(text: string) {
  const time = text === "latest" ? Infinity : parseTime(text);
  return typeof time === "number" ? time : mismatch(expected, text, time);
}
const argument = { shown: "TIME", type: { expected, parse, format: String } };

const modeFlags: readonly FlagRow[] = [
  {
    long: "at",
    argument,
    doc: "restore this moment of a continuous backup, or latest; local time unless it has an offset",
  },
  {
    long: "before-flush",
    argument,
    doc: "restore the state just before the flush that --list shows at this time, or latest",
  },
  { long: "list", doc: "print the restorable periods, gaps, flushes and bursts of deletions" },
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
  { long: "with-users", doc: "also restore the moment's users, except default and --user" },
  { long: "with-settings", doc: "also restore what CONFIG SET and dynomite config had set by that moment" },
];
const archiveFlags = [...modeFlags, jsonFlag, ...outputFlags, ...setupFlags];
const importFlags = flagsWith("refuse a cluster that has keys");
const importFlagsBut = (...names: string[]) => importFlags.filter(({ long }) => !names.includes(long));

export const restoreCommand: Command<RestoreFlags> = {
  operands: ["FILE"],
  flags: [...archiveFlags.map((row) => ({ ...row, wholeName: true } as const)), ...sourceFlags, ...importFlags],
  details:
    "FILE is an RDB file, - for standard input, or the folder of a continuous backup; files and folders can be " +
    "at s3://bucket/path. All that is needed is checked first. After an interruption, the same command resumes. " +
    EXIT_CODES,
  async run(given, admin) {
    const [mode, ...others] = modeFlags.filter((row) => fieldOf(row) in given);
    if (mode === undefined) {
      refuseFlags(given, archiveFlags, `isn't for a single backup; ${ARCHIVE_HINT}`);
      return await restore(given, admin, await findBackup(given));
    }
    const isReport = given.list ?? given.check;
    const unused = isReport ? [...outputFlags, ...setupFlags, ...importFlagsBut("retry")] : [jsonFlag];
    refuseFlags(given, [...others, ...unused], `can't be combined with --${mode.long}`);
    if (!isReport) return await restoreMoment(given, admin);
    const { store } = await openStore(given);
    return await (given.list ? listArchive : printCheck)(store, await readCatalog(store), given.json === true);
  },
};

function restore(given: Given, admin: AdminClient, source: Source): Promise<number> {
  return runImport(given, admin, { ...source, needsEmptyCluster: given.onConflict === undefined }, "restored");
}

async function findBackup(given: Given): Promise<Source> {
  const name = given.operands![0]!;
  const notRdb = new TransferError(`${name}: expected an RDB file; dynomite import reads other sources`);
  const remote = await findRemoteFile(given);
  if (remote === undefined) {
    const names = await new FolderStore(name).list().catch(() => []);
    if (names.some(timeOf)) throw new FlagError(`${name}: ${ARCHIVE_HINT}`);
    const source = await fileSource(given);
    const [first] = source.files as [SourceFile];
    if ((first.name !== name && name !== "-") || !await isRdbFile(first.path)) throw notRdb;
    return source;
  }
  const stat = await remote.stat();
  if (stat === undefined) throw new TransferError(`${name}: no such object; ${ARCHIVE_HINT}`);
  return {
    identity: [name, stat],
    databases: given.databases,
    async run(job) {
      const path = `${await temporaryFolder(given.stateDir ?? ".")}/backup.rdb`;
      await remote.download(path, job.progress);
      const [file] = await findFiles(path, given.stateDir ?? ".") as [SourceFile];
      if (!await isRdbFile(file.path)) throw notRdb;
      await importFiles([{ ...file, name }], job);
    },
  };
}

async function restoreMoment(given: Given, admin: AdminClient): Promise<number> {
  const { at, beforeFlush, output, databases, stateDir = dirname(output ?? ".") } = given;
  if (output === undefined) refuseFlags(given, outputFlags, "needs --output");
  else {
    const unused = [...setupFlags, ...importFlagsBut("match", "db", "state-dir", "retry")];
    refuseFlags(given, unused, "is for a cluster, and can't be combined with --output");
    if (output === "-" || isUrl(output)) throw new FlagError("option --output: expected a local file");
  }
  if (given.dryRun) refuseFlags(given, setupFlags, "can't be combined with --dry-run");
  const { store, identity } = await openStore(given);
  const catalog = await readCatalog(store);
  const moment = await findMoment(store, catalog, at ?? beforeFlush!, at === undefined);
  const folder = await temporaryFolder(stateDir);
  const path = output ?? `${folder}/moment.rdb`;
  const build = async (progress: Job["progress"]) => {
    const parts = { store, folder, progress, isForValkey: given.forValkey === true };
    const restored = await restoreTo(path, catalog, moment, {
      ...parts,
      selection: new Selection(given.match, databases),
    });
    const { flush } = moment;
    const before = flush === undefined ? "" : `, before the ${flush.command} at ${formatTime(flush.time)}`;
    progress.print(`moment: ${formatTime(restored.time)}${before} (time zone: ${timeZone()})`);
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
    databases,
    async run(job) {
      const { users, settings = {} } = (await build(job.progress)).setup ?? {};
      if (given.withUsers && users === undefined) {
        throw new TransferError("the archive has no users, because the follower wasn't allowed to run ACL LIST");
      }
      // The keys may need a setting, such as maxmemory.
      if (given.withSettings) await restoreSettings(settings, admin, job);
      // The order of the keys can differ from that of an interrupted run.
      if (job.state !== undefined) job.state.saved.fileKeys = 0;
      await importFiles(await findFiles(path, folder), job);
      if (given.withUsers) await restoreUsers(users!, given.user, job);
    },
  });
}
