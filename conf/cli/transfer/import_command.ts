/** `dynomite import`, and the part of it that `dynomite restore` shares. */
import { TransferError, Unfollowable } from "../../../core/backup/errors.ts";
import { addressOf } from "../../../core/system/transport.ts";
import { isUrl, parseUrl, type ServerUrl } from "../../../protocols/redis/wire/client/endpoint.ts";
import { integer, oneOf, tcpAddress } from "../../options/value_types.ts";
import { onSignal } from "../../setup/process/early_signals.ts";
import { Comparison, withRest } from "../../transfer/comparison.ts";
import { findFiles, importFiles, type SourceFile } from "../../transfer/files/file_import.ts";
import type { Job } from "../../transfer/job.ts";
import { KeyWriter } from "../../transfer/key_writer.ts";
import { countKeys, Selection, sum } from "../../transfer/keys.ts";
import type { CutOver } from "../../transfer/live/cut_over.ts";
import { importLive } from "../../transfer/live/live_import.ts";
import { findServers } from "../../transfer/live/servers.ts";
import { ImportState, nothingSaved } from "../../transfer/state.ts";
import type { AdminClient, TcpAddress } from "../shared/admin_client.ts";
import { readFlagFile } from "../shared/arguments.ts";
import type { Command } from "../shared/command.ts";
import { amount, count } from "../shared/format.ts";
import { FlagError, type FlagRow, numberArgument, refuseFlags, textArgument } from "../shared/getopt.ts";
import { openSession, readAccess, type SessionFlags, sessionFlags } from "./session.ts";

export interface ImportFlags extends SessionFlags {
  readonly match: string;
  readonly databases: readonly number[];
  readonly onConflict: "keep" | "replace";
  readonly dryRun: true;
  readonly verify: true;
  readonly withoutIndexes: true;
  readonly stateDir: string;
  readonly once: true;
  readonly scan: true;
  readonly cutOver: true;
  readonly followAt: TcpAddress;
  readonly sourcePasswordFile: string;
  readonly sourceCaFile: string;
  readonly sourceCertFile: string;
  readonly sourceKeyFile: string;
}

export const EXIT_CODES =
  "Exits with 1 if a key can't be written, or differs, and with 2 if a part of the source was skipped.";

const fileArgument = textArgument("a file name");
export const flagsWith = (conflictDefault: string): readonly FlagRow[] => [
  {
    long: "match",
    field: "match",
    argument: { ...textArgument("a pattern"), shown: "PATTERN" },
    doc: "only the keys that match, as in SCAN",
  },
  {
    long: "db",
    field: "databases",
    argument: numberArgument(integer(0, 2 ** 31 - 1)),
    repeated: true,
    doc: "only the keys of this database; can be repeated",
  },
  {
    long: "on-conflict",
    field: "onConflict",
    argument: { shown: "WHAT", type: oneOf(["keep", "replace"]) },
    doc: `keep or replace keys that already exist in the cluster (default: ${conflictDefault})`,
  },
  { long: "dry-run", field: "dryRun", doc: "read and count the keys, and write nothing" },
  { long: "verify", field: "verify", doc: "compare both sides at the end, and print the keys that differ" },
  { long: "without-indexes", field: "withoutIndexes", doc: "accept that search indexes aren't copied" },
  {
    long: "state-dir",
    field: "stateDir",
    argument: textArgument("a folder"),
    doc: "folder for temporary files, and for the state that is needed to resume (default: the current folder)",
  },
  ...sessionFlags,
];
const liveFlags: readonly FlagRow[] = [
  { long: "once", field: "once", doc: "exit when the cluster has caught up with the server" },
  { long: "scan", field: "scan", doc: "use SCAN and keyspace notifications, for a server that refuses replicas" },
  {
    long: "cut-over",
    field: "cutOver",
    doc: "at the end, pause the server, copy its last writes, and make it refuse more",
  },
  {
    long: "follow-at",
    field: "followAt",
    argument: { shown: "ADDRESS", type: tcpAddress },
    doc: "with --cut-over: host:port of a node's client port, which the server then replicates without a resync",
  },
  {
    long: "source-password-file",
    field: "sourcePasswordFile",
    argument: fileArgument,
    doc: "a file with the server's password",
  },
  {
    long: "source-ca-file",
    field: "sourceCaFile",
    argument: fileArgument,
    doc: "CA certificates to trust for rediss://",
  },
  {
    long: "source-cert-file",
    field: "sourceCertFile",
    argument: fileArgument,
    doc: "a client certificate for rediss://",
  },
  {
    long: "source-key-file",
    field: "sourceKeyFile",
    argument: fileArgument,
    doc: "the private key of that certificate",
  },
];

export const importCommand: Command<ImportFlags> = {
  operands: ["SOURCE"],
  flags: [...liveFlags, ...flagsWith("replace")],
  details: "SOURCE is an RDB file, an append-only file or folder, a file for redis-cli --pipe, - for standard " +
    "input, redis://host:port, " +
    "rediss://host:port or redis+sentinel://host:port/master. A server is followed until Ctrl-C. After an " +
    "interruption, the same command resumes. " + EXIT_CODES,
  async run(given, admin) {
    const source = await (isUrl(given.operands![0]!) ? liveSource(given, admin) : fileSource(given));
    return await runImport(given, admin, source, "imported");
  },
};

export interface Source {
  /** Identifies the source. It changes when the source files are modified. */
  readonly identity: unknown;
  readonly databases: readonly number[] | undefined;
  /** The advice with which a cluster that has keys is refused. */
  readonly ifNotEmpty?: string | undefined;
  /** The source is encrypted, so no file may have the names of its keys. */
  readonly isEncrypted?: boolean;
  /** `untilInterrupt` settles at the next Ctrl-C, which then doesn't end the process. */
  run(job: Job, untilInterrupt: () => Promise<void>): Promise<void>;
}

export async function fileSource(
  given: Partial<ImportFlags>,
): Promise<Source & { readonly files: readonly SourceFile[] }> {
  refuseFlags(given, liveFlags, "is for a server, not for a file");
  const files = await findFiles(given.operands![0]!, given.stateDir ?? ".");
  const identity = files.map(({ name, size, modifiedAt }) => ({ path: name, size, modifiedAt }));
  return { files, identity, databases: given.databases, run: (job) => importFiles(files, job) };
}

async function readCutOver(
  given: Partial<ImportFlags>,
  url: ServerUrl,
  admin: AdminClient,
): Promise<CutOver | undefined> {
  const { cutOver, followAt, scan, dryRun, onConflict, match, databases = url.database } = given;
  if (!cutOver && followAt !== undefined) throw new FlagError("--follow-at needs --cut-over");
  if (!cutOver) return undefined;
  if (scan || dryRun || onConflict === "keep" || match !== undefined || databases !== undefined) {
    throw new FlagError(
      "--cut-over moves the whole server, so it excludes --match, --db, --scan, --dry-run and --on-conflict keep",
    );
  }
  if (followAt === undefined) return { node: undefined };
  if (url.master !== undefined) {
    throw new FlagError("--follow-at: the sentinels would undo it; stop them, and name the master");
  }
  return { node: { ...await readAccess(given, admin.password), host: followAt.host, port: followAt.port } };
}

async function liveSource(given: Partial<ImportFlags>, admin: AdminClient): Promise<Source> {
  const { once, dryRun, scan, onConflict } = given;
  const url = parseUrl(given.operands![0]!);
  const keeps = onConflict === "keep";
  if (keeps && !once && !dryRun) throw new FlagError("--on-conflict keep can't follow changes; add --once");
  if (url.database !== undefined && given.databases !== undefined) {
    throw new FlagError("expected --db or a database in the URL, got both");
  }
  const [password, ca] = [await readFlagFile(given.sourcePasswordFile), await readFlagFile(given.sourceCaFile)];
  const [cert, key] = [await readFlagFile(given.sourceCertFile), await readFlagFile(given.sourceKeyFile)];
  if ((cert === undefined) !== (key === undefined)) {
    throw new FlagError("expected --source-cert-file and --source-key-file together");
  }
  if ((ca ?? cert) !== undefined && !url.endpoints[0]!.usesTls) {
    throw new FlagError(`--source-${ca === undefined ? "cert" : "ca"}-file needs a URL with rediss://`);
  }
  const identity = cert === undefined ? undefined : { cert, key: key! };
  const endpoints = url.endpoints.map((endpoint) => ({
    ...endpoint,
    ca,
    identity,
    password: password ?? endpoint.password,
  }));
  const cutOver = await readCutOver(given, url, admin);
  const servers = await findServers({ ...url, endpoints });
  const scanReason = dryRun ? "--dry-run" : keeps ? "--on-conflict keep" : scan ? "--scan" : undefined;
  return {
    identity: [endpoints.map(addressOf), servers.map(({ name }) => name), scanReason],
    databases: url.database === undefined ? given.databases : [url.database],
    ifNotEmpty: cutOver?.node && "the server would lack them, so empty it, or omit --follow-at",
    run: (job, untilInterrupt) =>
      importLive(servers, job, {
        cutOver,
        scanReason: scanReason && `because of ${scanReason}`,
        followsChanges: !dryRun && !keeps,
        untilEnd: once || dryRun ? undefined : () => {
          const end = untilInterrupt();
          const next = cutOver ? "Press Ctrl-C to cut over" : "Stop the clients of the source, then press Ctrl-C";
          job.progress.notice(`caught up; following changes. ${next}`);
          return end;
        },
      }),
  };
}

export async function runImport(
  given: Partial<ImportFlags>,
  admin: AdminClient,
  source: Source,
  verb: string,
): Promise<number> {
  const { match, onConflict, dryRun: isDryRun = false, verify, stateDir = "." } = given;
  using session = await openSession(given, admin);
  const { client, progress, retries } = session;
  const identity = [source.identity, session.identity, match, source.databases, onConflict];
  using state = isDryRun ? undefined : new ImportState(stateDir, identity, source.isEncrypted);
  const existing = sum((await countKeys(client)).values());
  // An empty cluster has lost any earlier progress, so start over.
  if (state !== undefined && existing === 0) state.saved = nothingSaved();
  if (source.ifNotEmpty !== undefined && existing > 0 && state?.saved.hasBegun === false) {
    throw new TransferError(`the cluster has ${amount(existing, "key")}; ${source.ifNotEmpty}`);
  }
  const failures = state?.saved.failures ?? {};
  const writer = await KeyWriter.of(client, { keepsExisting: onConflict === "keep", isDryRun, progress, failures });
  const comparison = verify ? new Comparison() : undefined;
  const selection = new Selection(match, source.databases);
  const omitsIndexes = given.withoutIndexes === true || !selection.isAll;
  const job = { writer, selection, omitsIndexes, progress, retries, state, comparison };

  let onInterrupt: (() => void) | undefined;
  const exit = (code: number) => {
    state?.[Symbol.dispose]();
    progress.notice(`interrupted${state?.saved.hasBegun ? "; the same command resumes" : ""}`);
    Deno.exit(code);
  };
  onSignal("SIGINT", () => {
    (onInterrupt ?? (() => exit(130)))();
    onInterrupt = undefined;
  });
  onSignal("SIGTERM", () => exit(143));
  try {
    await source.run(job, () => new Promise((resolve) => onInterrupt = resolve));
  } catch (error) {
    if (error instanceof Unfollowable) state?.remove();
    throw error;
  }
  state?.remove();
  const lines = describeResult(isDryRun ? `would have ${verb}` : verb, writer.counts, failures);
  for (const line of [...lines, ...comparison?.describe() ?? []]) progress.print(line);
  if (Object.keys(failures).length + (comparison?.different ?? 0) > 0) return 1;
  const { skippedBytes, withoutFieldExpiry, withoutStreamState } = writer.counts;
  return skippedBytes + withoutFieldExpiry + withoutStreamState > 0 ? 2 : 0;
}

function describeResult(verb: string, counts: KeyWriter["counts"], failures: Record<string, string>): string[] {
  const { written, deleted, changes, libraries, kept, expired, withoutFieldExpiry, withoutStreamState } = counts;
  const failed = Object.entries(failures).map(([name, reason]) => `  ${name}: ${reason}`);
  const ifAny = (number: number, text: string) => number > 0 ? [text] : [];
  return [
    [
      `${verb} ${amount(written, "key")}`,
      ...ifAny(changes, amount(changes, "change")),
      ...ifAny(libraries, `${count(libraries)} ${libraries === 1 ? "library" : "libraries"}`),
    ].join(", "),
    ...ifAny(deleted, `${verb.replace(/\w+$/, "deleted")} ${amount(deleted, "extra key")}`),
    ...ifAny(kept, `kept ${amount(kept, "key")} of the cluster`),
    ...ifAny(expired, `skipped ${amount(expired, "expired key")}`),
    ...ifAny(
      withoutFieldExpiry,
      `this datastore has no hash field expiry: the fields of ${amount(withoutFieldExpiry, "key")} won't expire`,
    ),
    ...ifAny(
      withoutStreamState,
      `this datastore is older than Redis 8.8: the state of XADD IDMP or XNACK is missing in ${
        amount(withoutStreamState, "stream")
      }`,
    ),
    ...ifAny(failed.length, `not ${verb.split(" ").at(-1)}: ${count(failed.length)}`),
    ...withRest(failed, failed.length),
  ];
}
