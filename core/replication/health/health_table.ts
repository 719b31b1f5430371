/**
 * The table of health: the one place that knows whether a node works. Elections, link resets, messages to subscribers,
 * Sentinel's announcements, readiness and `status` all read it.
 *
 *     contacts.ts     do messages arrive in both directions?   --+
 *     link_delay.ts   are they delayed?                        --+--> this node's report --> heartbeats
 *     self_check.ts   is this node's machine slow?             --+            |                  |
 *     probation.ts    has the peer failed recently?  ---------------------> verdict.ts <-- the peers' reports
 *
 * Health decides which replica leads, and never what is committed: only acknowledgements do.
 */
import { assert } from "../../lib/assert.ts";
import type { Fault } from "../../reports/health.ts";
import type { LogTimings } from "../cluster/log_types.ts";
import type { HeartbeatPace } from "./heartbeat_pace.ts";
import type { HealthReport, Heartbeat } from "../messages/messages.ts";
import { Contacts, REPORT_TICKS } from "./contacts.ts";
import { LinkDelay } from "./link_delay.ts";
import { Probation } from "./probation.ts";
import { type Sample, SelfCheck } from "./self_check.ts";
import { faultOf, type Observation } from "./verdict.ts";

// In units of `primaryTimeout`:
/** A peer that stalls twice within this time is unstable. A stall and its recovery take about three. */
const UNSTABLE_TIMEOUTS = 12;
/** By then, all nodes know of a lost link: one timeout to notice it, one for an alarm, and one to report it. */
const SETTLE_TIMEOUTS = 3;
/** A lost peer is blamed only after this time, in which a node that is cut off itself loses its other peers, too. */
const BLAME_TIMEOUTS = 1 / 2;
/** Another node's answer at a peer's address counts for this long, which is the longest attempt to connect. */
const MISDIRECTED_MS = 5_000;
/** Slowness is measured over `primaryTimeout`, but a shorter period than this has too few samples. */
const PERIOD_MS_MIN = 1_000;

/** What the table needs of its node. */
export interface HealthNode {
  readonly self: number;
  readonly now: number;
  readonly timings: LogTimings;
  readonly pace: Pick<HeartbeatPace, "restsUntil" | "neighbors">;
  /** A number for the peer that is the same on all nodes. */
  idOf(peer: number): number;
  readonly links: { sentBytes(peer: number): number };
}

/** What the table needs of the node's logs. */
interface HealthLogs {
  /** True if a majority has elected this node as the primary of a log. */
  readonly isPrimary: boolean;
  /** True if a primary on this node has stopped waiting for the peer. */
  leavesBehind(peer: number): boolean;
}

class Row {
  readonly delay = new LinkDelay();
  /** The probation for outages that this node has seen, and that for faults which the peer has reported itself. */
  readonly probation = new Probation();
  readonly sickness = new Probation();
  /** The peer's last report. */
  report: HealthReport | undefined;
  /** The last report of this node that the peer was sent on the current connection. */
  sent: HealthReport | undefined;
  /** A peer is `new` until its first heartbeat, and has `stalled` if contact has ended although its port was open. */
  state: "new" | "working" | "stopped" | "stalled" = "new";
  /** The start of a stall that may yet turn out to be this node's fault; Infinity if there is none. */
  stalledAt = Infinity;
  /** When the peer was last unreachable, and last reachable. */
  lostAt = -Infinity;
  reachedAt = Infinity;
  misdirectedAt = -Infinity;
  blamedAt = -Infinity;
}

export class HealthTable {
  readonly contacts: Contacts;
  /** What this node's heartbeats report. */
  report: HealthReport;
  /** True if this node is sick because its links are slow or unstable. */
  hasBadNetwork = false;
  readonly #node: HealthNode;
  readonly #logs: HealthLogs;
  readonly #own = new SelfCheck();
  /** Indexed by peer number. */
  readonly #rows: (Row | undefined)[] = [];
  /** The other nodes of this datacenter that have replicas. */
  #members: readonly number[] = [];
  /** The nodes of other datacenters that share a log with this one. */
  #remote: readonly number[] = [];
  /** When this node last had no contact with most members. */
  #isolatedAt = -Infinity;
  #cutOffTicks = 0;
  #sickSince = Infinity;
  #period: { readonly startedAt: number; readonly sentBytes: number };

  constructor(node: HealthNode, logs: HealthLogs) {
    this.#node = node;
    this.#logs = logs;
    this.contacts = new Contacts(node.timings, node.pace);
    this.#period = { startedAt: node.now, sentBytes: 0 };
    this.report = {
      speed: this.#own.speed,
      rate: 0,
      fault: undefined,
      unreachable: [],
      slowLinks: [],
      unstableLinks: [],
      leftBehind: [],
      isPrimary: false,
      isBusy: false,
    };
  }
  #row(peer: number): Row {
    return this.#rows[peer] ??= new Row();
  }
  useMembers(members: Iterable<number>, remote: readonly number[]): void {
    this.#remote = remote;
    this.#members = [...new Set(members)].filter((peer) => peer !== this.#node.self);
  }

  // ---- Queries
  /** True if this node is much slower than its peers, or its disk or datastore has failed. */
  get isSick(): boolean {
    return this.#sickSince < Infinity;
  }
  get sickMs(): number {
    return Math.max(0, this.#node.now - this.#sickSince);
  }
  isReachable(peer: number): boolean {
    return peer === this.#node.self || !this.contacts.isUnreachable(peer, this.#node.now);
  }
  /** False if either node reports that it has no contact with the other. */
  areConnected(a: number, b: number): boolean {
    return !this.#reportsLoss(a, b) && !this.#reportsLoss(b, a);
  }
  /** True if the peer reports contact with a node that this node hasn't reached for a while. */
  bridges(peer: number, other: number): boolean {
    const { now, timings } = this.#node;
    return now - this.#row(other).reachedAt > SETTLE_TIMEOUTS * timings.primaryTimeout &&
      this.#rows[peer]?.report !== undefined && this.areConnected(peer, other);
  }
  /** True if the reporter finds its link to the peer broken or slow. */
  reportsBadLink(reporter: number, peer: number): boolean {
    return this.#reportsLoss(reporter, peer) ||
      this.#reportOf(reporter)?.slowLinks.includes(this.#node.idOf(peer)) === true;
  }
  #reportOf(peer: number): HealthReport | undefined {
    return peer === this.#node.self ? this.report : this.#rows[peer]?.report;
  }
  #reportsLoss(reporter: number, peer: number): boolean {
    const node = this.#node;
    if (reporter === node.self) return !this.isReachable(peer);
    return !this.contacts.isSilent(reporter, node.now) &&
      this.#rows[reporter]?.report?.unreachable.includes(node.idOf(peer)) === true;
  }
  isOnProbation(peer: number): boolean {
    const row = this.#rows[peer];
    if (row === undefined) return false;
    const { now } = this.#node;
    // To a node with a bad network, all others seem to have outages.
    return row.sickness.isActive(now) ||
      ((row.stalledAt < Infinity || row.probation.isActive(now)) && !this.hasBadNetwork);
  }
  /** True if the link to a peer on probation has just been replaced or blamed, and may well fail again. */
  isShaky(peer: number): boolean {
    const { now, timings } = this.#node;
    const failedAt = Math.max(this.contacts.resetAt(peer), this.#row(peer).blamedAt);
    return now - failedAt < SETTLE_TIMEOUTS * timings.primaryTimeout && this.isOnProbation(peer);
  }
  /** Returns a reason if the outbound link to the peer must be replaced now. */
  takeReset(peer: number): string | undefined {
    // If either node has lost others, too, a quick reset would only delay the election.
    const isPatient = this.#remote.includes(peer) ||
      (this.#rows[peer]?.report ?? this.report).unreachable.length !== this.report.unreachable.length;
    return this.contacts.takeReset(peer, this.#node.now, isPatient);
  }
  /** True if another node answers at the peer's address. */
  isMisdirected(peer: number): boolean {
    return this.#node.now - (this.#rows[peer]?.misdirectedAt ?? -Infinity) < MISDIRECTED_MS;
  }
  /** The faults of this datacenter's members, and of the nodes elsewhere that share a log with this one, by peer. */
  findFaults(nameOf: (peer: number) => string): Map<number, Fault> {
    const { self } = this.#node;
    const observe = (peer: number) => [peer, this.#observe(peer, nameOf(peer))] as const;
    const local = new Map([self, ...this.#members].map(observe));
    const remote = this.#remote.map(observe);
    const nodes = [...local.values()];
    const faults = new Map<number, Fault>();
    for (const [peer, node] of [...local, ...remote]) {
      const fault = faultOf(node, local.has(peer) ? nodes : remote.map(([, other]) => other));
      if (fault !== undefined) faults.set(peer, fault);
    }
    return faults;
  }
  #observe(peer: number, name: string): Observation {
    const { self, now } = this.#node;
    const { report } = this.#row(peer);
    return {
      id: this.#node.idOf(peer),
      name,
      isSilent: peer !== self && this.contacts.isSilent(peer, now),
      report: peer === self ? { ...this.report, unreachable: this.#unreachable } : report,
      isMisdirected: this.isMisdirected(peer),
      isOnProbation: this.isOnProbation(peer),
      isUnstable: this.#remote.includes(peer) && this.#isUnstable(peer),
    };
  }
  #isUnstable(peer: number): boolean {
    const { now, timings } = this.#node;
    return this.#row(peer).probation.hasRelapsed(now - UNSTABLE_TIMEOUTS * timings.primaryTimeout);
  }
  get #unreachable(): number[] {
    return this.#idsOf((peer) => !this.isReachable(peer));
  }
  get #periodMs(): number {
    return Math.max(this.#node.timings.primaryTimeout, PERIOD_MS_MIN);
  }
  #idsOf(isIncluded: (peer: number) => boolean): number[] {
    return this.#members.filter(isIncluded).map((peer) => this.#node.idOf(peer));
  }

  // ---- Events
  opened(peer: number, isInbound: boolean): void {
    this.contacts.opened(peer, this.#node.now, isInbound);
    this.#row(peer).sent = undefined;
  }
  /** The report for the next heartbeat to the peer; undefined if the peer has it. */
  takeReportFor(peer: number): HealthReport | undefined {
    const row = this.#row(peer);
    return row.sent === this.report ? undefined : row.sent = this.report;
  }
  onHeartbeat(peer: number, { isDatastoreDown, echo, report: changed }: Heartbeat): void {
    const { now } = this.#node;
    const row = this.#row(peer);
    const ms = this.contacts.receive(peer, !isDatastoreDown, echo, now);
    const report = row.report = echo && (changed ?? row.report);
    if (ms !== undefined) {
      assert(echo !== undefined, "only an echo shows a round trip");
      if (report !== undefined) row.delay.addRoundTrip(ms, this.report, report, now / this.#periodMs);
      if (now - ms - echo.silentMs > row.misdirectedAt) row.misdirectedAt = -Infinity;
    }
    // A datastore is down for a moment whenever its node starts.
    if (
      row.state === "working" && report !== undefined && (report.fault !== undefined || this.#hasBadNetwork(report))
    ) row.sickness.extend(now);
    if (row.state !== "stalled" && !this.contacts.isDown(peer, now)) row.state = "working";
  }
  /** Most replicas of a log have a bad link to the peer, which may take long to say so itself. */
  blame(peer: number): void {
    const row = this.#row(peer);
    row.sickness.extend(row.blamedAt = this.#node.now);
  }
  onMisdirected(peer: number): void {
    this.#row(peer).misdirectedAt = this.#node.now;
  }
  /** Called every heartbeat interval. */
  tick(sample: Sample): void {
    const { now, timings } = this.#node;
    this.#own.add(sample, now / this.#periodMs, timings.heartbeatInterval);
    if (now - this.#period.startedAt >= this.#periodMs) this.#endPeriod();
    const [unreachable, { fault, isBusy }] = [this.#unreachable, this.#own];
    const slowLinks = this.#idsOf((peer) => this.#row(peer).delay.isPresent(now / this.#periodMs));
    const { report } = this;
    const hasBadLinks = [unreachable, slowLinks, report.unreachable, report.slowLinks].some(({ length }) => length > 0);
    if (hasBadLinks || fault !== report.fault || isBusy !== report.isBusy) {
      this.report = { ...report, fault, unreachable, slowLinks, isBusy };
    }
    // Of two nodes, neither can tell which one has failed, so each blames the other.
    if (unreachable.length > Math.max(1, this.#members.length / 2)) this.#isolatedAt = now;
    for (const peer of this.#members) this.#noteOutage(peer);
    // An outage of the link between datacenters isn't the fault of each node there.
    const isRemoteCut = 2 * this.#remote.filter((peer) => !this.isReachable(peer)).length >= this.#remote.length;
    for (const peer of this.#remote) this.#noteOutage(peer, isRemoteCut);
    const isCutOff = this.#isolatedAt === now && unreachable.every((id) => this.#isReachedByOthers(id));
    this.#cutOffTicks = isCutOff ? this.#cutOffTicks + 1 : 0;
    this.hasBadNetwork = this.#cutOffTicks >= REPORT_TICKS || this.#hasBadNetwork(this.report);
    this.#sickSince = fault !== undefined || this.hasBadNetwork ? Math.min(this.#sickSince, now) : Infinity;
  }
  #noteOutage(peer: number, isExcused = false): void {
    const { now, timings: { primaryTimeout } } = this.#node;
    const row = this.#row(peer);
    if (this.isReachable(peer)) row.reachedAt = now;
    else row.lostAt = now;
    // The two directions may recover at different times, which is still one outage.
    if (row.state === "stalled" && now - row.lostAt > BLAME_TIMEOUTS * primaryTimeout) row.state = "working";
    if (row.state === "working" && !this.isReachable(peer)) {
      row.state = this.contacts.hasStopped(peer) ? "stopped" : "stalled";
      if (row.state === "stopped") row.probation.noteRestart(now);
      else row.stalledAt = now;
    }
    if (isExcused || now - this.#isolatedAt < primaryTimeout) row.stalledAt = Infinity;
    if (now - row.stalledAt > BLAME_TIMEOUTS * primaryTimeout) {
      assert(row.state !== "new", "only a peer that has worked can stall");
      row.probation.noteStall(row.stalledAt);
      row.stalledAt = Infinity;
    }
    if (row.state === "stalled" && row.probation.isActive(now)) row.probation.extend(now);
  }
  #endPeriod(): void {
    const node = this.#node;
    const ms = node.now - this.#period.startedAt;
    const sentBytes = this.#members.reduce((sum, peer) => sum + node.links.sentBytes(peer), 0);
    const rate = Math.max(0, Math.round((sentBytes - this.#period.sentBytes) / ms));
    this.#period = { startedAt: node.now, sentBytes };
    const others = this.#members.filter((peer) =>
      node.pace.neighbors.has(peer) && !this.contacts.isDown(peer, node.now)
    );
    this.#own.endPeriod(ms, others.flatMap((peer) => this.#row(peer).report?.speed ?? []), node.now / this.#periodMs);
    this.report = {
      ...this.report,
      speed: this.#own.speed,
      rate,
      unstableLinks: this.#idsOf((peer) => this.#isUnstable(peer)),
      leftBehind: this.#idsOf((peer) => this.#logs.leavesBehind(peer)),
      isPrimary: this.#logs.isPrimary,
    };
  }
  #isReachedByOthers(id: number): boolean {
    const isReaching = (peer: number) =>
      this.isReachable(peer) && this.#rows[peer]?.report?.unreachable.includes(id) === false;
    return this.#members.some(isReaching);
  }
  /** True if the reporter has slow or unstable links to most of its neighbors, and those have fewer of them. */
  #hasBadNetwork(report: HealthReport): boolean {
    if (report.slowLinks.length + report.unstableLinks.length < 2) return false;
    const node = this.#node;
    const endsOf = (one: HealthReport | undefined) => new Set(one?.slowLinks.concat(one.unstableLinks));
    // A lossy link may be silent rather than slow.
    const ends = new Set([...endsOf(report), ...report.unreachable.filter((id) => this.#isReachedByOthers(id))]);
    // The workers of one machine fail together, but only one of them shares each log.
    const all = [node.self, ...this.#members.filter((peer) => node.pace.neighbors.has(peer))];
    const isBetter = (peer: number) => ends.has(node.idOf(peer)) && endsOf(this.#reportOf(peer)).size < ends.size;
    // Two sick followers of five don't make their primary sick.
    return 2 * all.filter(isBetter).length > Math.max(2, node.pace.neighbors.size - this.#remote.length - 1);
  }
}
