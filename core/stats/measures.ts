/**
 * The histograms of one node. Each has a window, which `/info` shows, and totals for monitoring systems (histogram.ts).
 */
import { type Clock, everyTogether } from "../system/clock.ts";
import { FailureKind } from "../pipeline/reply.ts";
import { Histogram } from "./histogram.ts";
import { type Activity, History } from "./history.ts";
import { HopStats } from "./hop_stats.ts";

/** Length of a window; C Dynomite's. */
const WINDOW_MS = 5 * 60 * 1000;
const LAG_PERIOD_MS = 100;

/** Requests from clients, or from peers. */
export class InboundMeasures {
  /** Microseconds from request read to reply written. */
  readonly latencyUs: Histogram = new Histogram();
  /** Unanswered requests of one connection, sampled after each read. */
  readonly outQueue: Histogram = new Histogram();
  /** Bytes of write requests. */
  readonly writeBytes: Histogram = new Histogram();
  /** Error replies that come from this node, not from a datastore, by `FailureKind`. */
  readonly failures: Float64Array<ArrayBuffer> = new Float64Array(Object.keys(FailureKind).length);

  get failureCount(): number {
    return this.failures.reduce((sum, count) => sum + count, 0);
  }
  get histograms(): readonly Histogram[] {
    return [this.latencyUs, this.outQueue, this.writeBytes];
  }
}

export class Measures {
  readonly clients = new InboundMeasures();
  readonly inboundPeers = new InboundMeasures();
  /** Requests to the local datastore, to peers of this datacenter, and to peers of others. */
  readonly datastore: HopStats;
  readonly peers: HopStats = new HopStats();
  readonly remotePeers: HopStats = new HopStats();
  /**
   * Microseconds by which timers fire late, because the event loop was busy. Every request that arrived then waited as
   * long.
   */
  readonly loopLagUs: Histogram = new Histogram();
  readonly history: History = new History(this.clients.latencyUs);

  /** `datastore` is the datastore's own set of histograms. */
  constructor(datastore: HopStats) {
    this.datastore = datastore;
  }

  /**
   * Starts measuring the event loop, a new window every five minutes, and the history of what `read` returns. Returns a
   * function that stops all of them.
   */
  start(clock: Clock, read: () => Activity): () => void {
    const stopHistory = this.history.start(clock, read);
    const stopWindows = clock.every(WINDOW_MS, () => this.resetWindows());
    let before = clock.now();
    const stopLag = everyTogether(clock, LAG_PERIOD_MS, () => {
      const now = clock.now();
      this.loopLagUs.record((now - before - LAG_PERIOD_MS) * 1000);
      before = now;
    });
    return () => {
      stopWindows();
      stopLag();
      stopHistory();
    };
  }

  resetWindows(): void {
    for (const histogram of this.#all()) histogram.resetWindow();
  }

  /** Sets everything to zero, totals included. */
  clear(): void {
    for (const histogram of this.#all()) histogram.clear();
    this.clients.failures.fill(0);
    this.inboundPeers.failures.fill(0);
    this.history.onReset();
  }

  #all(): readonly Histogram[] {
    const parts = [this.clients, this.inboundPeers, this.datastore, this.peers, this.remotePeers];
    return [...parts.flatMap(({ histograms }) => histograms), this.loopLagUs];
  }
}
