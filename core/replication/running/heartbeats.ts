/**
 * Tells the peers that this node works, and when it will be silent on purpose. Heartbeats are per node, so thousands of
 * idle shards cost only memory.
 */
import type { LogHost } from "./log_host.ts";
import type { LogTable } from "./log_table.ts";
import { ServerMeter, StallMeter } from "./meters.ts";
import type { RunningLogsOptions } from "./options.ts";

/** How long `pause` waits for its notice to be sent to the peers. */
const PAUSE_WAIT_MS = 100;
/**
 * How long peers are told to tolerate this node's silence while its datastore runs a long command, such as a script.
 * Logging the result can block this node. In units of `primaryTimeout`.
 */
const LONG_REPLY_TIMEOUTS = 7;

type Options = Pick<RunningLogsOptions, "clock" | "datastore" | "isInService">;

export class Heartbeats {
  readonly #options: Options;
  readonly #node: LogHost;
  readonly #table: LogTable;
  readonly #loop: { wake(): void };
  readonly #stalls: StallMeter;
  readonly #server: ServerMeter;
  /** At the last heartbeat, the datastore worked on a long command. */
  #worksLong = false;
  /** The calls of `pause` that have yet to end. One that has run may have begun the next. */
  #pauseCount = 0;
  /** True if an announced pause has taken place since the last heartbeat. */
  #hasPaused = false;

  constructor(options: Options, node: LogHost, table: LogTable, loop: { wake(): void }) {
    this.#options = options;
    this.#node = node;
    this.#table = table;
    this.#loop = loop;
    this.#stalls = new StallMeter(options.clock, node.after, () => this.#hasPaused);
    this.#server = new ServerMeter(options.clock, options.datastore);
  }

  get #allPeers(): number[] {
    return [...this.#node.peers, ...this.#node.remotePeers];
  }

  /** Called every heartbeat interval, `lateMs` after it was due. */
  tick(lateMs: number): void {
    const node = this.#node;
    const { patience = 0 } = this.#options.datastore;
    const { heartbeatInterval, primaryTimeout } = node.timings;
    this.#checkHealth(lateMs);
    node.pace.findLosses(node.peers, (peer) => node.isDown(peer), node.now);
    this.sendAll(false);
    // Logging the effects of a long script can block this node too, so warn the peers in advance.
    const worksLong = patience > 0 && !node.isDatastoreDown && this.#table.datastoreSilence >= heartbeatInterval;
    if (worksLong || this.#worksLong) this.#tellPause(worksLong ? LONG_REPLY_TIMEOUTS * primaryTimeout : 0);
    this.#worksLong = worksLong;
  }
  #checkHealth(lateMs: number): void {
    const { datastore: { disk }, isInService } = this.#options;
    let datastoreMs = Infinity;
    for (const { datastore } of this.#table.replicas) datastoreMs = Math.min(datastoreMs, datastore.takeFastestMs());
    const isDatastoreDown = this.#node.isDatastoreDown && isInService?.() !== false;
    const { now, peers, links, health, timings } = this.#node;
    this.#stalls.tick(timings.heartbeatInterval, lateMs, health.report.speed);
    this.#server.tick(datastoreMs);
    const [{ cpuMs, stalledMs }, serverCpu] = [this.#stalls, this.#server.share];
    const sentBytes = peers.reduce((sum, peer) => sum + links.sentBytes(peer), 0);
    health.tick({ now, sentBytes, cpuMs, stalledMs, lateMs, disk, isDatastoreDown, datastoreMs, serverCpu });
    this.#hasPaused = false;
    for (const peer of this.#node.peers) this.#checkLink(peer);
    for (const peer of this.#node.remotePeers) this.#checkLink(peer);
  }
  #checkLink(peer: number): void {
    const reason = this.#node.health.takeReset(peer);
    if (reason !== undefined) this.#node.links.reset?.(peer, reason);
  }
  /** Sends the heartbeats that are due, or all of them if `isUrgent`. */
  sendAll(isUrgent: boolean): void {
    for (const peer of this.#node.peers) this.send(peer, isUrgent);
    for (const peer of this.#node.remotePeers) this.send(peer, isUrgent);
  }
  send(peer: number, isUrgent: boolean): void {
    const { now, peers, timestamps, health, links, isDatastoreDown } = this.#node;
    const pace = this.#node.pace.next(peer, peers.length, now, isUrgent);
    if (pace === undefined) return;
    const clock = { wall: timestamps.wall, receiverAheadMs: 0 };
    const echo = health.contacts.echoFor(peer, now);
    links.sendHeartbeat(peer, { type: "heartbeat", isDatastoreDown, clock, pace, echo, report: health.report });
  }

  /** Tells the other nodes that this one may be silent for `ms`, and then calls `run` as an event of its own. */
  pause(ms: number, run: () => void): void {
    const peers = this.#allPeers;
    this.#pauseCount++;
    this.#tellPause(ms);
    const deadline = this.#node.now + PAUSE_WAIT_MS;
    const runWhenSent = () => {
      const { health, links, self } = this.#node;
      // A congested or failing link would make each pause wait until the deadline.
      const isSent = peers.every((peer) =>
        this.#node.isDown(peer) || health.isOnProbation(peer) || health.reportsBadLink(self, peer) ||
        links.unsentBytes(peer) === 0
      );
      if (!isSent && this.#node.now < deadline) return this.#node.after(1, runWhenSent);
      const { now } = this.#node;
      this.#hasPaused = true;
      run();
      this.#loop.wake();
      // The pause doesn't count toward the timeouts of this node's own requests and locks.
      if (this.#node.now - now > this.#node.timings.heartbeatInterval) {
        for (const coordinator of this.#table.withRemote()) coordinator.onBusy();
        for (const { primary } of this.#table.replicas) primary.transactions.prolong();
      }
      this.#tellPause(--this.#pauseCount === 0 ? 0 : ms);
    };
    this.#node.after(0, runWhenSent);
  }
  #tellPause(ms: number): void {
    for (const peer of this.#allPeers) this.#node.links.sendPause(peer, ms);
  }
}
