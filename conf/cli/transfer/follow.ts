/** `dynomite backup --follow`: connects the backup agent to its store, its cluster and the signals. */
import { createHash } from "node:crypto";
import { Outbox } from "../../../core/backup/archive/outbox.ts";
import { TransferError, Unavailable } from "../../../core/backup/errors.ts";
import { topologyBody } from "../../../core/reports/admin_bodies.ts";
import { Connection } from "../../../protocols/redis/wire/client/connection.ts";
import { ConfError } from "../../options/conf_error.ts";
import { byteSize, duration, mismatch, Problem } from "../../options/value_types.ts";
import { BackupAgent, SILENCE_MS } from "../../transfer/archive/backup_agent.ts";
import { AdminError, StatusError } from "../shared/admin_client.ts";
import { connect } from "../shared/arguments.ts";
import { FlagError, type FlagRow } from "../shared/getopt.ts";
import { printable } from "../shared/text_table.ts";
import { findClientPorts } from "./cluster.ts";
import { type LocationFlags, openStore } from "./locations.ts";
import { readAccess } from "./session.ts";
import { onStopSignal } from "./signals.ts";

const DAY_MS = 86_400_000;
/** The agent itself retries after this time, and reports the outage. */
const STORE_RETRY_SECONDS = 5;
/** A message isn't repeated within this time. */
const REPEAT_MS = 60_000;

export interface FollowFlags extends LocationFlags {
  readonly intervalMs: number;
  readonly retainMs: number;
  readonly recheckMs: number;
  readonly spoolSize: number;
  /** Internal: stop when stdin ends, so that the agent doesn't outlive the program that started it. */
  readonly stopWithStdin: true;
}

/** The unit is required: `--retain 3600` must not be taken for milliseconds. */
function timeArgument(min: number, max: number, range: string): FlagRow["argument"] {
  const expected = `a time with its unit, from ${range}`;
  const parse = (text: string) => {
    const ms = duration(min, max).parse(text);
    return ms instanceof Problem || /\d$/.test(text) ? mismatch(expected, text) : ms;
  };
  return { shown: "TIME", type: { expected, parse, format: String } };
}

export const followFlags: readonly FlagRow[] = [
  {
    long: "interval",
    field: "intervalMs",
    argument: timeArgument(100, 120_000, "100ms to 2m"),
    doc: "with --follow: how often changes are stored (default: 10s)",
  },
  {
    long: "retain",
    field: "retainMs",
    argument: timeArgument(1000, 3650 * DAY_MS, "1s to 3650d"),
    doc: "with --follow: how long each moment stays restorable (default: 7d)",
  },
  {
    long: "recheck",
    field: "recheckMs",
    argument: timeArgument(1000, 3650 * DAY_MS, "1s to 3650d"),
    doc: "with --follow: how often the objects of the newest moment are read again (default: 1d)",
  },
  {
    long: "spool-size",
    argument: { shown: "SIZE", type: byteSize(2 ** 20, 2 ** 40) },
    doc: "with --follow: the space in --state-dir for what isn't stored yet (default: 4gb)",
  },
  { long: "stop-with-stdin", doc: "", hidden: true },
];

export async function follow(given: Partial<FollowFlags>): Promise<number> {
  const { intervalMs = 10_000, retainMs = 7 * DAY_MS, recheckMs = DAY_MS, spoolSize = 4 * 2 ** 30, stateDir = "." } =
    given;
  const [notice, stop] = [createLog(), new AbortController()];
  using _signals = onStopSignal((code) => stop.signal.aborted ? Deno.exit(code) : stop.abort());
  if (given.stopWithStdin) void Deno.stdin.readable.pipeTo(new WritableStream()).then(() => stop.abort());
  const { store, identity } = await openStore({ ...given, retrySeconds: STORE_RETRY_SECONDS }, {
    isForAgent: true,
    onRetry: notice,
  });
  const folder = `${stateDir}/dynomite-backup-${createHash("sha256").update(identity).digest("hex").slice(0, 12)}`;
  using outbox = await Outbox.open(folder, {
    bytesMax: spoolSize,
    recipients: store.recipients,
    notice,
    signal: stop.signal,
  });
  if (outbox === undefined) return 0;
  await new BackupAgent({
    ...{ store, outbox, intervalMs, retainMs, recheckMs, notice, stop },
    hasOtherKeys: (name) => store.hasOtherKeys(name),
    learnsNodes: given.clients === undefined,
    discover: () => discover(given).catch(asTransferError),
    // The files are read each time, because passwords and certificates are rotated.
    connect: async (address) =>
      Connection.open({ ...await readAccess(given).catch(asTransferError), ...address }, SILENCE_MS),
  }).run();
  notice("stopped: all received changes are stored");
  return 0;
}

async function discover(given: Partial<FollowFlags>) {
  const [admin, access] = [await connect(given), await readAccess(given)];
  const topology = await admin.getObject("/topology", topologyBody).catch((error) => {
    if (access.addresses === undefined || error instanceof StatusError) throw error;
  });
  if (topology === undefined) return access.addresses!;
  const addresses = await findClientPorts(admin, topology, access);
  if (topology.backup_age_ms === undefined) {
    throw new TransferError(`${admin.name} runs a release without continuous backups; upgrade all nodes`);
  }
  return addresses;
}

function asTransferError(error: unknown): never {
  if (error instanceof FlagError || error instanceof ConfError) throw new TransferError(error.message);
  if (!(error instanceof AdminError)) throw error;
  throw new (error instanceof StatusError && error.status < 500 ? TransferError : Unavailable)(error.message);
}

function createLog(): (text: string) => void {
  const printedAt = new Map<string, number>();
  return (text) => {
    const now = performance.now();
    for (const [earlier, time] of printedAt) if (now - time > REPEAT_MS) printedAt.delete(earlier);
    if (printedAt.has(text)) return;
    printedAt.set(text, now);
    console.error(`${new Date().toISOString()} ${printable(text)}`);
  };
}
