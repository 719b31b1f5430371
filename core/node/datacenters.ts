/**
 * Monitors the links to the other datacenters: detects when one is unreachable, reports that to the peers and in the
 * node log, and provides the status for operators (core/reports/datacenter_status.ts).
 *
 * After an outage, two datacenters have *caught up* when all their primaries are connected, no older write is missing,
 * and conflicts are settled as they arise. They are *in sync* if no conflict is left either. Reports are samples from
 * different moments, so either state counts only once a later report of every node has confirmed it.
 */
import { amount } from "../lib/amounts.ts";
import type { Clock } from "../system/clock.ts";
import {
  type DatacenterBacklog,
  type DatacenterFigures,
  type DatacenterLink,
  type DatacenterStatus,
  datacenterStatus,
  fieldsOfFigures,
  findTrouble,
  type Settling,
  settlingOf,
  SILENCE_MS,
  sumOfBacklogs,
  sumOfUnsent,
  type Unsent,
} from "../reports/datacenter_status.ts";
import type { NodeReport } from "../reports/node_report.ts";
import type { Logger } from "../system/logger.ts";
import type { IncomingLag } from "./drain/lag.ts";
import type { RemoteOutages } from "./remote_outages.ts";
import { addressOf } from "../system/transport.ts";

/** A datacenter that has been silent for this long is probed, at this same interval. */
const PROBE_MS = 1_000;
/** The interval between reports to the peers during an outage and the recovery, and while writes lag. */
const REPORT_MS = 1_000;
/** An outage is logged after this time, when the peers have reported their view, and still within 5 s. */
const LOG_AFTER_MS = SILENCE_MS + REPORT_MS;
/** The delay before the first progress line of a recovery, and the interval to the next, which doubles each time. */
const FIRST_PROGRESS_MS = 2 * REPORT_MS;
const PROGRESS_MS = 10_000;
/** A younger write counts as in flight, and a node as idle once it has had no conflict for this long. */
const EQUAL_MS = 1_000;
/** The shortest recovery. Nodes also report for this long after it, for those that finish later. */
const EQUAL_AFTER_MS = 3 * REPORT_MS;
/** Clients can cause new conflicts all the time. A recovery then ends this long after the datacenters caught up. */
const BUSY_MS = 15_000;
/** After an outage, a node that hasn't reconnected isn't taken for lost during this time. */
const RECONNECT_MS = 10_000;
/** A longer gap between updates means that this process was paused. It then gets this long to read pending input. */
const PAUSE_MS = 1_000;

interface RingNode {
  readonly host: string;
  readonly port: number;
  readonly datacenter: string;
  readonly rack: string;
  readonly tokens: readonly number[];
}
type Report = Pick<NodeReport, "links" | "unsent" | "settling">;
interface WatchedPeer {
  readonly up: boolean;
  readonly report: Report | undefined;
  readonly pool: { readonly lastByteAt: number; probe(): void };
}

/** What the watch uses of a node. */
export interface WatchingNode<N extends RingNode = RingNode> {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly parts: { readonly remoteOutages?: RemoteOutages | undefined };
  readonly ring: {
    readonly latest: { readonly nodes: readonly N[]; readonly local: N; servedBy(datacenter: string): string };
  };
  readonly resting: { has(datacenter: string): boolean };
  readonly autoRepair: { readonly isPendingForConflicts: boolean };
  readonly peers: { find(address: string): WatchedPeer | undefined };
  readonly logs: {
    readonly status: {
      heardAt(node: N): number;
      backlogOf(datacenter: string, cutMs: number): DatacenterBacklog | undefined;
      readonly logCount: number;
      readonly settling: Omit<Settling, "awaitsRepair">;
    };
  };
  /** Sends the other nodes a report, with the links of this one. */
  tellPeers(): void;
}

/** "reached": healthy. "cut": unreachable. "recovering": reachable again, and exchanging the missed writes. */
type Phase = "reached" | "cut" | "recovering";

class Watch {
  phase: Phase = "reached";
  heardAt: number;
  probedAt = -Infinity;
  /** When the datacenter was last heard before the outage, and first heard after it. */
  cutAt = 0;
  backAt = 0;
  /** The peak number of writes in the backlog since `cutAt`. */
  waited = 0;
  /** What was last logged about this outage, and when. */
  logged: "nothing" | "outage" | "full" | "exceeded log" | "recovery" = "nothing";
  loggedAt = 0;
  progressMs = PROGRESS_MS;
  /** Since when the reports have shown that the datacenters have caught up, and are in sync. Infinity if they don't. */
  caughtUpAt = Infinity;
  inSyncAt = Infinity;

  constructor(now: number) {
    this.heardAt = now;
  }
}

export class DatacenterWatches<N extends RingNode> {
  readonly #node: WatchingNode<N>;
  readonly #watches = new Map<string, Watch>();
  #updatedAt = -Infinity;
  #resumedAt = -Infinity;
  #toldAt = -Infinity;
  #tellsUntil = -Infinity;
  #lagCheckedAt = -Infinity;
  /** When this node's primaries last had a conflict to settle, and whether they were behind with that. */
  #settlingAt = -Infinity;
  #hadTrouble = false;
  /** When each report was first looked at during a recovery. */
  readonly #seenAt = new WeakMap<Report, number>();
  /** The addresses of the nodes that can't be reached. */
  #cutOff: ReadonlySet<string> = new Set();

  constructor(node: WatchingNode<N>) {
    this.#node = node;
  }

  /** To be called a few times per second. */
  update(): void {
    const { clock, ring: { latest: { nodes, local } } } = this.#node;
    const now = clock.now();
    if (now - this.#updatedAt > PAUSE_MS) this.#resumedAt = now;
    this.#updatedAt = now;
    const datacenters = Map.groupBy(nodes.filter(({ datacenter }) => datacenter !== local.datacenter), datacenterOf);
    for (const name of this.#watches.keys()) if (!datacenters.has(name)) this.#watches.delete(name);
    for (const [name, members] of datacenters) {
      let watch = this.#watches.get(name);
      if (watch === undefined) this.#watches.set(name, watch = new Watch(now));
      this.#listen(name, members, watch, now);
    }
    const cutOff = [...datacenters].flatMap(([name, members]) =>
      this.#watches.get(name)!.phase === "cut" ? members : []
    );
    this.#cutOff = new Set(cutOff.map(addressOf));
    const { settling } = this;
    const hasTrouble = settling !== undefined && findTrouble(settling) !== undefined;
    // The other datacenters learn their lag from these reports.
    const checksLag = this.#watches.size > 0 && now - this.#lagCheckedAt >= REPORT_MS;
    if (checksLag) this.#lagCheckedAt = now;
    const hasLag = checksLag && Object.values(this.unsent ?? {}).some(({ ms }) => ms > EQUAL_MS);
    if (hasTrouble || hasLag || this.#watches.values().some(({ phase }) => phase !== "reached")) {
      this.#tellsUntil = now + EQUAL_AFTER_MS;
    }
    const isDue = now < this.#tellsUntil && now - this.#toldAt >= REPORT_MS;
    if (isDue || hasTrouble !== this.#hadTrouble) this.#tell(now);
    this.#hadTrouble = hasTrouble;
    for (const [name, watch] of this.#watches) this.#log(name, watch, now);
  }
  #tell(now: number): void {
    this.#toldAt = now;
    this.#node.tellPeers();
  }
  #peerOf(node: N): WatchedPeer | undefined {
    return this.#node.peers.find(addressOf(node));
  }

  #listen(name: string, members: readonly N[], watch: Watch, now: number): void {
    const { logs, peers, parts: { remoteOutages } } = this.#node;
    for (const member of members) {
      watch.heardAt = Math.max(
        watch.heardAt,
        this.#peerOf(member)?.pool.lastByteAt ?? -Infinity,
        logs.status.heardAt(member),
      );
      // Hearing from one node is enough.
      if (now - watch.heardAt < PROBE_MS / 2) break;
    }
    remoteOutages?.heard(name, watch.heardAt);
    const silentMs = now - this.#resumedAt < PAUSE_MS ? 0 : now - watch.heardAt;
    if (silentMs >= PROBE_MS && now - watch.probedAt >= PROBE_MS) {
      watch.probedAt = now;
      for (const member of members) this.#peerOf(member)?.pool.probe();
    }
    if (watch.phase !== "cut" && silentMs >= SILENCE_MS) {
      // A second outage counts as part of the first, unless the datacenters were in sync in between.
      if (watch.phase === "reached") {
        watch.cutAt = watch.heardAt;
        watch.waited = 0;
      }
      watch.phase = "cut";
      watch.logged = "nothing";
      watch.progressMs = PROGRESS_MS;
      remoteOutages?.cut(name);
      this.#tell(now);
    } else if (watch.phase === "cut" && now - watch.heardAt < SILENCE_MS) {
      watch.phase = "recovering";
      watch.backAt = now;
      watch.caughtUpAt = watch.inSyncAt = Infinity;
      remoteOutages?.reached(name, (peer) => peers.find(peer)?.up === true);
      this.#tell(now);
    }
  }

  /** The links of this node, for its report. Those without an outage are left out. */
  get links(): readonly DatacenterLink[] {
    return [...this.#watches].flatMap(([name, watch]) => this.#linkOf(name, watch) ?? []);
  }
  #linkOf(datacenter: string, watch: Watch): DatacenterLink | undefined {
    const { phase, heardAt, cutAt } = watch;
    if (phase === "reached") return undefined;
    const now = this.#node.clock.now();
    const backlog = this.#node.logs.status.backlogOf(datacenter, now - cutAt);
    watch.waited = Math.max(watch.waited, backlog?.writes ?? 0);
    return { datacenter, silentMs: phase === "cut" ? Math.round(now - heardAt) : 0, backlog, waited: watch.waited };
  }
  /** The backlog of each datacenter, for the shards that this node is the primary of. */
  get unsent(): NodeReport["unsent"] {
    const { clock, logs } = this.#node;
    const entries = [...this.#watches].flatMap(([name, { phase, cutAt }]) => {
      const backlog = logs.status.backlogOf(name, phase === "reached" ? 0 : clock.now() - cutAt);
      return backlog ? [[name, sumOfUnsent([backlog])] as const] : [];
    });
    return entries.length > 0 ? Object.fromEntries(entries) : undefined;
  }
  /** The conflicts at this node's primaries; undefined if there is no other datacenter. */
  get settling(): Settling | undefined {
    const { clock, logs: { status }, autoRepair: { isPendingForConflicts: awaitsRepair } } = this.#node;
    if (this.#watches.size === 0 || status.logCount === 0) return undefined;
    const { settling } = status;
    if (!settling.isIdle || awaitsRepair) this.#settlingAt = clock.now();
    return { ...settling, awaitsRepair, isIdle: clock.now() - this.#settlingAt > EQUAL_MS };
  }
  /** The latest reports of a datacenter's live nodes. */
  #reportsOf(datacenter: string): readonly (Report | undefined)[] {
    const { nodes, local } = this.#node.ring.latest;
    return nodes.filter((node) => node.datacenter === datacenter && (node === local || this.#peerOf(node)?.up))
      .map((node) => node === local ? this : this.#peerOf(node)!.report);
  }
  /**
   * The figures of each other datacenter, from the live nodes. A backlog is known only if all of them report theirs.
   */
  get figures(): readonly DatacenterFigures[] {
    return [...this.#watches.keys()].map((name) => this.#figuresOf(name));
  }
  #figuresOf(name: string): DatacenterFigures {
    const here = this.#reportsOf(this.#node.ring.latest.local.datacenter);
    const there = this.#watches.get(name)!.phase === "cut" ? [] : this.#reportsOf(name);
    const unsent = here.map((report) => report?.unsent?.[name]);
    const [ours, theirs] = [here, there].map((side) => side.flatMap((report) => report?.settling ?? []));
    return {
      name,
      unsent: unsent.every((one) => one !== undefined) ? sumOfUnsent(unsent) : undefined,
      settling: ours!.length > 0 ? settlingOf(ours!, theirs!) : undefined,
    };
  }
  /** What `from` has yet to send to `to`, as far as its nodes report it. */
  #unsentBetween(from: string, to: string): readonly Unsent[] {
    return this.#reportsOf(from).flatMap((report) => report?.unsent?.[to] ?? []);
  }
  #lagMsWith(name: string): number {
    const { datacenter } = this.#node.ring.latest.local;
    return sumOfUnsent([...this.#unsentBetween(datacenter, name), ...this.#unsentBetween(name, datacenter)]).ms;
  }
  /** How far this datacenter is behind each other one. */
  get incoming(): readonly IncomingLag[] {
    const { clock, resting, ring: { latest: { local } } } = this.#node;
    return [...this.#watches].map(([name, { phase, heardAt }]) => ({
      name,
      isCut: phase === "cut",
      isResting: resting.has(name),
      ms: phase === "cut" ? clock.now() - heardAt : sumOfUnsent(this.#unsentBetween(name, local.datacenter)).ms,
    }));
  }
  /** For `INFO` and `stats`: the fields of each other datacenter. */
  get fields(): readonly (readonly [datacenter: string, fields: ReturnType<typeof fieldsOfFigures>])[] {
    return [...this.#watches].map(([name, watch]) => [
      name,
      fieldsOfFigures(this.#figuresOf(name), this.#statusOf(name, watch)),
    ]);
  }
  /** True if the link to a datacenter, or its rest, explains why its nodes seem to be down. */
  isLinkDown(datacenter: string): boolean {
    const watch = this.#watches.get(datacenter);
    if (watch !== undefined && this.#node.resting.has(datacenter)) return true;
    return watch?.phase === "cut" ||
      (watch?.phase === "recovering" && this.#node.clock.now() - watch.backAt < RECONNECT_MS);
  }
  /** The node is in a datacenter that this one can't reach. */
  isCutOff(address: string): boolean {
    return this.#cutOff.has(address);
  }

  /** The status of each datacenter that is unreachable, recovering or behind. */
  get statuses(): readonly DatacenterStatus[] {
    return [...this.#watches].flatMap(([name, watch]) => this.#statusOf(name, watch) ?? []);
  }
  #statusOf(name: string, watch: Watch): DatacenterStatus | undefined {
    const { here, there } = this.#linksWith(name, watch);
    const { settling } = this.#figuresOf(name);
    const outageMs = watch.phase === "recovering" ? watch.backAt - watch.cutAt : undefined;
    const isResting = this.#node.resting.has(name);
    return datacenterStatus({ name, here, there, outageMs, lagMs: this.#lagMsWith(name), settling, isResting });
  }
  #linksWith(name: string, watch: Watch) {
    const { nodes, local } = this.#node.ring.latest;
    const linkTo = (node: N, datacenter: string) =>
      this.#peerOf(node)?.report?.links.find((link) => link.datacenter === datacenter);
    const others = nodes.filter((node) => node !== local && this.#peerOf(node)?.up);
    const here = others.filter(({ datacenter }) => datacenter === local.datacenter)
      .map((node) => ({ node: addressOf(node), link: linkTo(node, name) }));
    return {
      here: [{ node: addressOf(local), link: this.#linkOf(name, watch) }, ...here],
      there: others.filter(({ datacenter }) => datacenter === name)
        .flatMap((node) => linkTo(node, local.datacenter) ?? []),
    };
  }

  #log(name: string, watch: Watch, now: number): void {
    if (watch.phase === "cut") this.#logOutage(name, watch, now);
    else if (watch.phase === "recovering") this.#logRecovery(name, watch, now);
  }
  #logOutage(name: string, watch: Watch, now: number): void {
    if (now - watch.heardAt < LOG_AFTER_MS || watch.logged === "exceeded log") return;
    const { exceedsLog, isFull } = this.#linkOf(name, watch)?.backlog ?? {};
    const wasFull = isFull || watch.logged === "full";
    const next = exceedsLog ? "exceeded log" : wasFull ? "full" : "outage";
    if (watch.logged === next) return;
    watch.logged = next;
    const status = this.#statusOf(name, watch)!;
    this.#node.logger[status.state === "resting" ? "notice" : "warn"]("{status}", fieldsOf(status));
  }
  #logRecovery(name: string, watch: Watch, now: number): void {
    const { here, there } = this.#linksWith(name, watch);
    const backlogs = [...here.map(({ link }) => link), ...there].flatMap((link) => link?.backlog ?? []);
    const left = sumOfBacklogs(backlogs);
    const status = this.#statusOf(name, watch)!;
    // Other nodes of this datacenter may need a few more seconds.
    const isReached = status.state === "recovering";
    const { settling } = this.#figuresOf(name);
    const hasWrites = isReached && Math.max(left.ms, this.#lagMsWith(name)) < EQUAL_MS &&
      left.keysCopied === undefined && this.#areConnected(name);
    const hasCaughtUp = hasWrites && (settling === undefined || findTrouble(settling) === undefined);
    watch.caughtUpAt = hasCaughtUp ? Math.min(watch.caughtUpAt, now) : Infinity;
    watch.inSyncAt = hasCaughtUp && settling?.isIdle !== false ? Math.min(watch.inSyncAt, now) : Infinity;
    const waitMs = watch.logged === "recovery" || !isReached ? watch.progressMs : FIRST_PROGRESS_MS;
    if (watch.logged !== "nothing" && now - Math.max(watch.loggedAt, watch.backAt) >= waitMs) {
      if (watch.logged === "recovery") watch.progressMs *= 2;
      watch.logged = "recovery";
      watch.loggedAt = now;
      this.#node.logger.notice("{status}", fieldsOf(status));
    }
    const reportedAt = this.#oldestReportAt(name, now);
    const isInSync = reportedAt >= watch.inSyncAt + EQUAL_MS;
    const isBusy = reportedAt >= watch.caughtUpAt + BUSY_MS && watch.inSyncAt === Infinity;
    if (!(isInSync || isBusy) || now - watch.backAt < EQUAL_AFTER_MS) return;
    watch.phase = "reached";
    this.#tell(now);
    // Without replication logs, nothing brings the datacenters back in sync.
    if (watch.logged === "nothing" || backlogs.length === 0) return;
    const [first, second] = [this.#node.ring.latest.local.datacenter, name].sort();
    const fields = { category: "peers", datacenter: name, first, second };
    if (isInSync) return this.#node.logger.notice("{first} and {second} are in sync again", fields);
    this.#node.logger.notice("{first} and {second} have caught up; new conflicts leave {keys} unsettled", {
      ...fields,
      keys: amount(settling!.keys, "key"),
    });
  }
  /** False if a primary of either datacenter is missing from the reports, or has no shipment to the other one. */
  #areConnected(name: string): boolean {
    const { ring: { latest: ring }, logs: { status } } = this.#node;
    const { datacenter } = ring.local;
    // A datacenter without replicas of its own has no primaries.
    if (ring.servedBy(name) !== name || ring.servedBy(datacenter) !== datacenter) return true;
    return [[datacenter, name], [name, datacenter]].every(([from, to]) =>
      (sumOfUnsent(this.#unsentBetween(from!, to!)).streams ?? Infinity) >= status.logCount
    );
  }
  /** When the oldest of both datacenters' latest reports arrived. Nodes without conflicts to report don't count. */
  #oldestReportAt(name: string, now: number): number {
    const reports = [this.#node.ring.latest.local.datacenter, name].flatMap((one) => this.#reportsOf(one));
    let oldest = now;
    for (const report of reports) {
      if (report === this || report?.settling === undefined) continue;
      if (!this.#seenAt.has(report)) this.#seenAt.set(report, now);
      oldest = Math.min(oldest, this.#seenAt.get(report)!);
    }
    return oldest;
  }
}

function fieldsOf({ name, state, writes, text }: DatacenterStatus) {
  return { category: "peers", datacenter: name, state, writes, status: text };
}
function datacenterOf({ datacenter }: RingNode): string {
  return datacenter;
}
