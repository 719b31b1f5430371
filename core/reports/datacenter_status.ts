/**
 * What operators should know about the link to another datacenter. It is decided here, once; the node log,
 * `dynomite top`, `dynomite describe`, the dashboard and the metrics show it.
 *
 *     undefined -- nothing heard for 3 s --> unreachable -- heard again --> recovering -- equal again --> undefined
 *     undefined -- the lag or the conflicts are too much --> behind -- no longer --> undefined
 *
 * A drained datacenter is `resting` instead of `unreachable`, until its backlog is full.
 */
import { amount, bytes, count, duration } from "../lib/amounts.ts";

/** The writes of one datacenter that another datacenter hasn't received yet. */
export interface DatacenterBacklog {
  readonly writes: number;
  /** The age of the oldest of these writes, in ms. */
  readonly ms: number;
  /** Their size, and its limit. Of several nodes, those of the fullest. */
  readonly bytes?: number | undefined;
  readonly bytesMax?: number | undefined;
  /** The number of shards whose primaries are connected. */
  readonly streams?: number | undefined;
  /** True if the replication log no longer has all of the writes, so the datacenter needs a resync. */
  readonly exceedsLog: boolean;
  /** True if a primary refuses writes to merged keys, because it has no room for them. */
  readonly isFull?: boolean | undefined;
  /** During the resync: how many keys were sent, and how many are left, if known. */
  readonly keysCopied?: number | undefined;
  readonly keysLeft?: number | undefined;
}

/** The part of a backlog that nodes always report. */
export type Unsent = Pick<DatacenterBacklog, "writes" | "ms" | "bytes" | "bytesMax" | "streams">;

/** The conflicts at the primaries of one or more nodes. A key that has one may differ until it is *settled*. */
export interface Settling {
  /** The unsettled keys, and the age of the oldest conflict among them. */
  readonly keys: number;
  readonly ms: number;
  /** The number of conflicts since the nodes started. */
  readonly conflicts: number;
  /** True while a new primary looks for the unsettled keys of its predecessor. */
  readonly isSearching: boolean;
  readonly awaitsRepair: boolean;
  /** True if there has been nothing to do for a moment. */
  readonly isIdle: boolean;
}

/** The exchange with another datacenter. The figures are undefined if they aren't known. */
export interface DatacenterFigures {
  readonly name: string;
  /** What that datacenter is missing. */
  readonly unsent: Unsent | undefined;
  /** Of both sides. They mostly list the same keys, so the figures are the higher ones. */
  readonly settling: Settling | undefined;
}

const sumOf = (values: readonly number[]) => values.reduce((sum, value) => sum + value, 0);

export function sumOfUnsent(all: readonly Unsent[]): Unsent {
  const shareOf = ({ bytes = -1, bytesMax = Number.MAX_SAFE_INTEGER }: Unsent) => bytes / bytesMax;
  const { bytes, bytesMax } = all.toSorted((a, b) => shareOf(b) - shareOf(a))[0] ?? {};
  return {
    writes: sumOf(all.map(({ writes }) => writes)),
    ms: Math.max(0, ...all.map(({ ms }) => ms)),
    bytes,
    bytesMax,
    streams: all.every(({ streams }) => streams !== undefined) ? sumOf(all.map(({ streams }) => streams!)) : undefined,
  };
}

/** Combines the nodes of two datacenters. */
export function settlingOf(here: readonly Settling[], there: readonly Settling[]): Settling {
  const all = [...here, ...there];
  const higher = (field: "keys" | "conflicts") =>
    Math.max(...[here, there].map((side) => sumOf(side.map((node) => node[field]))));
  return {
    keys: higher("keys"),
    ms: Math.max(0, ...all.map(({ ms }) => ms)),
    conflicts: higher("conflicts"),
    isSearching: all.some(({ isSearching }) => isSearching),
    awaitsRepair: all.some(({ awaitsRepair }) => awaitsRepair),
    isIdle: all.every(({ isIdle }) => isIdle),
  };
}

export function sumOfBacklogs(backlogs: readonly DatacenterBacklog[]): DatacenterBacklog {
  const copies = backlogs.filter(({ keysCopied }) => keysCopied !== undefined);
  return {
    ...sumOfUnsent(backlogs),
    exceedsLog: backlogs.some(({ exceedsLog }) => exceedsLog),
    isFull: backlogs.some(({ isFull }) => isFull),
    keysCopied: copies.length === 0 ? undefined : copies.reduce((sum, { keysCopied }) => sum + keysCopied!, 0),
    keysLeft: copies.length === 0 || copies.some(({ keysLeft }) => keysLeft === undefined)
      ? undefined
      : copies.reduce((sum, { keysLeft }) => sum + keysLeft!, 0),
  };
}

/** How one node is connected to another datacenter. Each node reports this to its peers (node_report.ts). */
export interface DatacenterLink {
  readonly datacenter: string;
  /** Time since the node last heard from the datacenter, in ms. */
  readonly silentMs: number;
  /** The backlog of the keys whose primary is this node. Undefined if replicas share no logs. */
  readonly backlog?: DatacenterBacklog | undefined;
  /** The peak number of writes in the backlog since the datacenter became unreachable. */
  readonly waited: number;
}

export interface DatacenterMetadata {
  readonly name: string;
  /** The live nodes of this datacenter, with their links to the remote one. An undefined link is healthy. */
  readonly here: readonly { readonly node: string; readonly link: DatacenterLink | undefined }[];
  /** The links from the remote datacenter's nodes to this datacenter. */
  readonly there: readonly DatacenterLink[];
  /** The duration of the last outage, in ms. Undefined if the datacenters have converged since. */
  readonly outageMs: number | undefined;
  /** The age of the oldest write that either datacenter is missing, in ms. */
  readonly lagMs?: number | undefined;
  readonly settling?: Settling | undefined;
  readonly isResting?: boolean | undefined;
}

export interface DatacenterStatus {
  readonly name: string;
  readonly state: "unreachable" | "resting" | "recovering" | "behind";
  /** The duration of the current or last outage; 0 without one. */
  readonly ms: number;
  /** The number of writes that either datacenter is missing, as far as the local one knows. */
  readonly writes: number;
  /** True if only some of the local nodes can't reach it. */
  readonly isPartial?: boolean;
  /** The whole message, without a full stop. */
  readonly text: string;
}

export const FULL_BACKLOG_REMEDY =
  "Reconnect or remove that datacenter, or add disk space, backlog_size or backlog_memory";

const STILL_FULL =
  "a backlog is still full, so writes to merged keys are refused. If it doesn't shrink, add disk space";

/** A datacenter is unreachable when nothing was heard from any of its nodes for this time, ms. */
export const SILENCE_MS = 3_000;
/**
 * Busy datacenters always have some writes in flight, and some unsettled keys. Beyond these limits, they are behind.
 */
const LAG_MS_MAX = 5_000;
const UNSETTLED_MS_MAX = 10_000;
const UNSETTLED_KEYS_MAX = 1_000;

/** Returns the status of a remote datacenter; undefined if it is healthy. */
export function datacenterStatus(metadata: DatacenterMetadata): DatacenterStatus | undefined {
  const { name, here, there, outageMs, lagMs = 0, settling, isResting } = metadata;
  const links = here.flatMap(({ link }) => link ?? []);
  const backlogs = links.flatMap(({ backlog }) => backlog ?? []);
  const cut = here.filter(({ link }) => link !== undefined && link.silentMs >= SILENCE_MS);
  if (cut.length > 0) {
    const ms = Math.max(...cut.map(({ link }) => link!.silentMs));
    const from = cut.length === here.length
      ? ""
      : ` from ${cut.length === 1 ? cut[0]!.node : `${count(cut.length)} of ${count(here.length)} nodes`}`;
    const backlog = backlogs.length === 0 ? undefined : sumOfBacklogs(backlogs);
    if (isResting && !backlog?.isFull) {
      const text = `${name} is resting, and is offline; ${describeBacklog(backlog)} (${duration(ms)})`;
      return { name, state: "resting", ms, writes: backlog?.writes ?? 0, text };
    }
    const text = `${name} can't be reached${from}; ${describeBacklog(backlog)} (${duration(ms)})`;
    return { name, state: "unreachable", ms, writes: backlog?.writes ?? 0, isPartial: from !== "", text };
  }
  const trouble = settling && findTrouble(settling);
  if (outageMs === undefined) {
    const reason = lagMs > LAG_MS_MAX ? `writes take ${duration(lagMs)} to be exchanged` : trouble;
    if (reason === undefined) return undefined;
    return { name, state: "behind", ms: 0, writes: 0, text: `${name} is connected, but ${reason}` };
  }
  const left = sumOfBacklogs([...backlogs, ...there.flatMap(({ backlog }) => backlog ?? [])]);
  const waited = [...links, ...there].reduce((sum, { waited }) => sum + waited, 0);
  const text = `${name} is reachable again after ${duration(outageMs)}${describeProgress(left, waited)}` +
    (trouble === undefined ? "" : `; ${trouble}`) + (left.isFull ? `; ${STILL_FULL}` : "");
  return { name, state: "recovering", ms: outageMs, writes: left.writes, text };
}

/** Why the nodes of a drained datacenter get no clients. */
export function describeResting(name: string): string {
  return `${name} is resting. To bring it back: dynomite drain ${name} --undo`;
}

/** Why keys can't move while a datacenter is absent, as a phrase to follow the name of one of its nodes. */
export function describeAbsence(name: string): string {
  return `is down, like all of ${name}; start it, or remove ${name}, which loses the writes that it hasn't sent: ` +
    `dynomite ring plan remove --datacenter ${name} --apply --lose-keys`;
}

/** Why conflicts aren't settled as fast as they arise; undefined if they are. */
export function findTrouble({ keys, ms, isSearching, awaitsRepair }: Settling): string | undefined {
  if (awaitsRepair) return "keys may differ until a repair has finished";
  if (isSearching) return "keys may differ until a new primary has searched its log for conflicts";
  if (keys <= UNSETTLED_KEYS_MAX && ms <= UNSETTLED_MS_MAX) return undefined;
  return `${amount(keys, "key")} may differ because of conflicts, the oldest for ${duration(ms)}`;
}

/** `; lag: 0.1 s; backlog: 12 writes, 1.20 KB of 1.00 GB; unsettled keys: 3; conflicts: 120`, as far as known. */
export function describeFigures({ unsent, settling }: DatacenterFigures): string {
  const limit = unsent?.bytesMax === undefined ? "" : ` of ${bytes(unsent.bytesMax)}`;
  const size = unsent?.bytes === undefined ? "" : `, ${bytes(unsent.bytes)}${limit}`;
  return (unsent ? `; lag: ${duration(unsent.ms)}; backlog: ${amount(unsent.writes, "write")}${size}` : "") +
    (settling ? `; unsettled keys: ${count(settling.keys)}; conflicts: ${count(settling.conflicts)}` : "");
}

/** The figures as fields of `INFO` or `stats`. Those that aren't known are left out. */
export function fieldsOfFigures(
  { unsent, settling }: DatacenterFigures,
  status: DatacenterStatus | undefined,
): (readonly [name: string, value: string | number])[] {
  return Object.entries({
    state: status?.state ?? "connected",
    lag_seconds: unsent && (unsent.ms / 1000).toFixed(3),
    backlog_writes: unsent?.writes,
    backlog_bytes: unsent?.bytes,
    backlog_limit_bytes: unsent?.bytesMax,
    unsettled_keys: settling?.keys,
    conflicts: settling?.conflicts,
  }).flatMap(([name, value]) => value === undefined ? [] : [[name, value] as const]);
}

function describeBacklog(backlog: DatacenterBacklog | undefined): string {
  if (backlog === undefined) return "its replicas miss all writes";
  const { writes, exceedsLog, isFull } = backlog;
  const waiting = `${amount(writes, "write")} ${writes === 1 ? "waits" : "wait"}`;
  if (isFull) return `${waiting}, which fills the backlog: writes to merged keys are refused. ${FULL_BACKLOG_REMEDY}`;
  if (!exceedsLog) return waiting;
  return `${waiting}, more than the replication log holds: it will need a resync`;
}

function describeProgress({ writes, keysCopied, keysLeft }: DatacenterBacklog, waited: number): string {
  if (keysCopied !== undefined) {
    const left = keysLeft === undefined ? "" : `, ${count(keysLeft)} left`;
    return `; resyncing the changed keys: ${count(keysCopied)} done${left}`;
  }
  return waited === 0 ? "" : `; ${count(Math.max(0, waited - writes))} of ${amount(waited, "write")} exchanged`;
}
