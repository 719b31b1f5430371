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
import type { Fault } from "../../reports/health.ts";
import type { LogTimings } from "../cluster/log_types.ts";
import type { HeartbeatPace } from "./heartbeat_pace.ts";
import type { HealthReport, Heartbeat } from "../messages/messages.ts";
import { Contacts } from "./contacts.ts";
import { LinkDelay } from "./link_delay.ts";
import { Probation } from "./probation.ts";
import { type Sample, SelfCheck } from "./self_check.ts";
import { faultsOf, type Observation } from "./verdict.ts";

// In units of `primaryTimeout`:
/** A peer that stalls twice within this time is unstable. A stall and its recovery take about three. */
const UNSTABLE_TIMEOUTS = 12;
/** By then, all nodes know of a lost link: one timeout to notice it, one for an alarm, and one to report it. */
const SETTLE_TIMEOUTS = 3;
/** The two directions of a link recover within this time of each other, which is still one outage. */
const RECOVERY_TIMEOUTS = 1 / 2;
/** Another node's answer at a peer's address counts for this long, which is the longest attempt to connect. */
const MISDIRECTED_MS = 5_000;

/** What the table needs of its node. */
export interface HealthNode {
  readonly self: number;
  readonly now: number;
  readonly timings: LogTimings;
  readonly pace: Pick<HeartbeatPace, "restsUntil" | "neighbors" | "remote">;
  /** A number for the peer that is the same on all nodes. */
  idOf(peer: number): number;
  rackOf(peer: number): string | undefined;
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
  readonly probation = new Probation();
  /** The peer's last report. */
  report: HealthReport | undefined;
  /**
   * A peer is `starting` until it first works, and again after it has closed its port. It has `stalled` if it went
   * silent with its port still open. It is `excused` if so many peers went silent at once that it isn't the cause.
   */
  state: "starting" | "working" | "stalled" | "excused" = "starting";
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
  /** True if this node is unhealthy because its links are slow, unstable or broken. */
  hasBadNetwork = false;
  readonly #node: HealthNode;
  readonly #logs: HealthLogs;
  readonly #own: SelfCheck;
  /** Indexed by peer number. */
  readonly #rows: (Row | undefined)[] = [];
  /** The other nodes of this datacenter that have replicas. */
  #members: readonly number[] = [];

  constructor(node: HealthNode, logs: HealthLogs) {
    this.#node = node;
    this.#logs = logs;
    this.contacts = new Contacts(node.timings, node.pace);
    this.#own = new SelfCheck(node.timings);
    this.report = this.#makeReport();
  }
  #row(peer: number): Row {
    return this.#rows[peer] ??= new Row();
  }
  useMembers(members: Iterable<number>): void {
    this.#members = [...new Set(members)].filter((peer) => peer !== this.#node.self);
  }

  // ---- Queries
  /** True if this node is much slower than its peers, or its disk or datastore has failed. */
  get isUnhealthy(): boolean {
    return this.report.fault !== undefined || this.hasBadNetwork;
  }
  isReachable(peer: number): boolean {
    return peer === this.#node.self || !this.contacts.isUnreachable(peer, this.#node.now);
  }
  /** False if either node reports that it has no contact with the other. */
  areConnected(a: number, b: number): boolean {
    return !this.#reports(a, "unreachable", b) && !this.#reports(b, "unreachable", a);
  }
  /** True if the peer reports contact with a node that this node hasn't reached for a while. */
  bridges(peer: number, other: number): boolean {
    const { now, timings } = this.#node;
    return now - this.#row(other).reachedAt > SETTLE_TIMEOUTS * timings.primaryTimeout &&
      this.#reportOf(peer) !== undefined && this.areConnected(peer, other);
  }
  /** True if the reporter finds its link to the peer broken or slow. This node knows of its own links sooner. */
  reportsBadLink(reporter: number, peer: number): boolean {
    return this.#reports(reporter, "unreachable", peer) || this.#reports(reporter, "slowLinks", peer) ||
      (reporter === this.#node.self && this.contacts.isUnheard(peer));
  }
  #reports(reporter: number, list: "unreachable" | "slowLinks", peer: number): boolean {
    const node = this.#node;
    if (reporter === node.self && list === "unreachable") return !this.isReachable(peer);
    return this.#reportOf(reporter)?.[list].includes(node.idOf(peer)) === true;
  }
  /** Undefined if the peer is silent, because its last report is then out of date. */
  #reportOf(peer: number): HealthReport | undefined {
    if (peer === this.#node.self) return this.report;
    return this.contacts.isSilent(peer, this.#node.now) ? undefined : this.#rows[peer]?.report;
  }
  isOnProbation(peer: number): boolean {
    const row = this.#rows[peer];
    // To a node with a bad network, all others seem to have outages.
    if (row === undefined || (this.hasBadNetwork && row.report?.fault === undefined)) return false;
    return row.state === "stalled" || row.probation.isActive(this.#node.now);
  }
  /** True if the link to a peer on probation has just been replaced or blamed, and may well fail again. */
  isShaky(peer: number): boolean {
    const { now, timings } = this.#node;
    const failedAt = Math.max(this.contacts.resetAt(peer), this.#row(peer).blamedAt);
    return now - failedAt < SETTLE_TIMEOUTS * timings.primaryTimeout && this.isOnProbation(peer);
  }
  /** Returns a reason if the outbound link to the peer must be replaced now. */
  takeReset(peer: number): string | undefined {
    const { now, pace } = this.#node;
    // If a third node has lost one of the two, a quick reset would only delay the election.
    const isAlike = (other: number) => other === peer || this.areConnected(other, peer) === this.isReachable(other);
    const isEarly = this.contacts.isUnheard(peer) && !pace.remote.has(peer) && this.#members.every(isAlike);
    return this.contacts.takeReset(peer, now, isEarly);
  }
  /** True if another node answers at the peer's address. */
  isMisdirected(peer: number): boolean {
    return this.#node.now - this.#row(peer).misdirectedAt < MISDIRECTED_MS;
  }
  /** The faults of this datacenter's members, and of the nodes elsewhere that share a log with this one, by peer. */
  findFaults(nameOf: (peer: number) => string): Map<number, Fault> {
    const { self, now, pace } = this.#node;
    const observe = (peer: number): Observation => ({
      id: this.#node.idOf(peer),
      name: nameOf(peer),
      rack: this.#node.rackOf(peer),
      isSilent: peer !== self && this.contacts.isSilent(peer, now),
      report: peer === self ? this.#makeReport() : this.#row(peer).report,
      isMisdirected: this.isMisdirected(peer),
      isSuspect: peer === self ? this.isUnhealthy : this.isOnProbation(peer),
      isUnstable: pace.remote.has(peer) && this.#isUnstable(peer),
    });
    const groups = [[self, ...this.#members], [...pace.remote]];
    const faults = groups.flatMap((peers) => faultsOf(peers.map(observe)));
    return new Map(groups.flat().flatMap((peer, i) => faults[i] === undefined ? [] : [[peer, faults[i]]]));
  }
  #isUnstable(peer: number): boolean {
    const { now, timings } = this.#node;
    return this.#row(peer).probation.hasRelapsed(now - UNSTABLE_TIMEOUTS * timings.primaryTimeout);
  }
  #makeReport(): HealthReport {
    const { speed, rate, fault, isBusy, periods } = this.#own;
    const idsOf = (test: (peer: number) => boolean) => this.#members.filter(test).map((peer) => this.#node.idOf(peer));
    const links = {
      unreachable: idsOf((peer) => !this.isReachable(peer)),
      slowLinks: idsOf((peer) => this.#row(peer).delay.isPresent(periods(this.#node.now))),
      unstableLinks: idsOf((peer) => this.#isUnstable(peer)),
      leftBehind: idsOf((peer) => this.#logs.leavesBehind(peer)),
    };
    return { speed, rate, fault, isBusy, isPrimary: this.#logs.isPrimary, ...links };
  }

  // ---- Events
  onHeartbeat(peer: number, { isDatastoreDown, echo, report: sent }: Heartbeat): void {
    const { now } = this.#node;
    const row = this.#row(peer);
    const ms = this.contacts.receive(peer, !isDatastoreDown, echo, now);
    const report = row.report = sent ?? row.report;
    if (report !== undefined && ms !== undefined) {
      row.delay.addRoundTrip(ms, this.report, report, this.#own.periods(now));
      if (now - ms - echo.silentMs > row.misdirectedAt) row.misdirectedAt = -Infinity;
    }
    // A datastore is down for a moment whenever its node starts.
    if (row.state === "starting") row.state = this.contacts.isDown(peer, now) ? "starting" : "working";
    else if (report?.fault !== undefined || this.#hasBadLinks(report)) row.probation.extend(now);
  }
  /** Most replicas of a log have a bad link to the peer, which may take long to say so itself. */
  blame(peer: number): void {
    const row = this.#row(peer);
    row.probation.extend(row.blamedAt = this.#node.now);
  }
  onMisdirected(peer: number): void {
    this.#row(peer).misdirectedAt = this.#node.now;
  }
  /** Called every heartbeat interval. */
  tick(sample: Sample): void {
    const { now, pace } = this.#node;
    const successors = this.#members.filter((peer) => pace.neighbors.has(peer) && !this.contacts.isDown(peer, now));
    this.#own.add(sample, successors.flatMap((peer) => this.#row(peer).report?.speed ?? []));
    this.report = this.#makeReport();
    const lostOf = (peers: readonly number[]) => peers.filter((peer) => !this.isReachable(peer));
    const lost = lostOf(this.#members);
    // Of two nodes, neither can tell which one has failed, so each blames the other.
    const isIsolated = lost.length > Math.max(1, this.#members.length / 2);
    for (const peer of this.#members) this.#noteOutage(peer, isIsolated);
    // An outage of the link between datacenters isn't the fault of each node there.
    const isRemoteCut = 2 * lostOf([...pace.remote]).length >= pace.remote.size;
    for (const peer of pace.remote) this.#noteOutage(peer, isIsolated || isRemoteCut);
    const isCutOff = isIsolated && lost.every((other) => this.#members.some((peer) => this.bridges(peer, other)));
    this.hasBadNetwork = isCutOff || this.#hasBadLinks(this.report);
  }
  #noteOutage(peer: number, isExcused: boolean): void {
    const { now, timings } = this.#node;
    const row = this.#row(peer);
    if (this.isReachable(peer)) row.reachedAt = now;
    else row.lostAt = now;
    if (row.state === "working" && row.lostAt === now) {
      row.state = this.contacts.hasStopped(peer) ? "starting" : "stalled";
      if (row.state === "starting") row.probation.noteRestart(now);
    }
    if (row.state === "stalled" && isExcused) row.state = "excused";
    if (row.state === "starting" || now - row.lostAt <= RECOVERY_TIMEOUTS * timings.primaryTimeout) return;
    if (row.state === "stalled") row.probation.noteStall(now);
    row.state = "working";
  }
  /** True if the reporter has slow or unstable links to most of its neighbors, and those have fewer of them. */
  #hasBadLinks(report: HealthReport | undefined): boolean {
    const endsOf = (one: HealthReport | undefined) => new Set(one?.slowLinks.concat(one.unstableLinks));
    // Of one bad link, either end may be the cause.
    if (report === undefined || report.slowLinks.length + report.unstableLinks.length < 2) return false;
    const [node, ends] = [this.#node, endsOf(report)];
    // The workers of one machine fail together, but only one of them shares each log.
    const all = [...node.pace.neighbors.difference(node.pace.remote)];
    const isBetter = (peer: number) => ends.has(node.idOf(peer)) && endsOf(this.#reportOf(peer)).size < ends.size;
    // Two unhealthy followers of five don't make their primary unhealthy.
    return 2 * all.filter(isBetter).length > Math.max(2, all.length - 1);
  }
}
