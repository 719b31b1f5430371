/**
 * Finds out whether this node waits too long for its machine, disk or server. Each limit grows with the best peer's
 * measurement, because another primary doesn't help if all machines are slow.
 */
import type { DiskHealth } from "../../effects/replica_datastore.ts";
import { assert } from "../../lib/assert.ts";
import type { Fault } from "../../reports/health.ts";
import type { LogTimings } from "../cluster/log_types.ts";
import type { Speed } from "../messages/messages.ts";
import { CPU_STRETCH, Symptom, unexplainedMs, WAIT_MS_MAX } from "./symptom.ts";

/** On equal machines, a primary can wait a few times as long as its followers, which have less to do. */
const PEER_FACTOR = 4;
/** Stalls for this share of the time cost clients more than a handover does. */
const STALLED_PERCENT_MAX = 20;
/** The age at which an unfinished fsync hangs. One begins every second, and may take a few after a burst of writes. */
const SYNC_MS_MAX = 5_000;
/** Slowness is measured over `primaryTimeout`, but a shorter period than this has too few samples. */
const PERIOD_MS_MIN = 1_000;

/** What the node measures at each heartbeat interval. */
export interface Sample {
  readonly now: number;
  /** The totals since the start of the process: bytes sent within the datacenter, CPU time, and stalls. */
  readonly sentBytes: number;
  readonly cpuMs: number;
  readonly stalledMs: number;
  /** The delay of the heartbeat's timer. */
  readonly lateMs: number;
  readonly disk: DiskHealth | undefined;
  readonly isDatastoreDown: boolean;
  /** The time of the datastore's fastest answer since the last sample, or Infinity. */
  readonly datastoreMs: number;
  /** The share of a core that the server has used lately; 1 if it is unknown. */
  readonly serverCpu: number;
}

export class SelfCheck {
  /** The measurements of the last period. */
  speed: Speed = { lagMs: 0, cpuPercent: 0, stalledPercent: 0, diskMs: 0, datastoreMs: 0 };
  rate = 0;
  fault: Fault | undefined;
  /** True if the event loop has had more to do since the last sample than `speed` says. */
  isBusy = false;
  readonly #slowDisk = new Symptom();
  readonly #slowProcess = new Symptom();
  readonly #slowDatastore = new Symptom();
  /** The samples of this period, after the last one of the previous period. */
  #samples: Sample[] = [];

  constructor(readonly timings: Pick<LogTimings, "primaryTimeout" | "heartbeatInterval">) {}

  /** Converts ms to periods. */
  readonly periods = (ms: number): number => ms / Math.max(this.timings.primaryTimeout, PERIOD_MS_MIN);

  /** `peers` has the speeds of the nodes that could take over. Without any, no wait is too long. */
  add(sample: Sample, peers: readonly Speed[]): void {
    const [first = sample, before = sample, now] = [this.#samples[0], this.#samples.at(-1), this.periods(sample.now)];
    assert(sample.stalledMs >= before.stalledMs && sample.lateMs >= 0, "time doesn't run backwards");
    this.#samples.push(sample);
    const usualMs = this.timings.heartbeatInterval * this.speed.cpuPercent / 100 + this.speed.lagMs;
    this.isBusy = sample.cpuMs - before.cpuMs + sample.lateMs > usualMs + WAIT_MS_MAX;
    const allowance = (name: keyof Speed) => PEER_FACTOR * Math.min(...peers.map((peer) => peer[name]));
    const { diskMs, stalledPercent } = waitsBetween(before, sample);
    if (diskMs !== undefined) this.#slowDisk.add(diskMs, WAIT_MS_MAX + allowance("diskMs"), now);
    this.#slowProcess.add(stalledPercent, STALLED_PERCENT_MAX + allowance("stalledPercent"), now);
    // The server's load is known only for a whole period.
    if (this.periods(sample.now - first.now) >= 1 && this.#endPeriod(first, sample)) {
      const serverMs = unexplainedMs(this.speed.datastoreMs, [this.speed], CPU_STRETCH * sample.serverCpu);
      this.#slowDatastore.add(serverMs, WAIT_MS_MAX + allowance("datastoreMs"), now);
    }
    this.fault = this.#findFault(sample, now);
  }
  /** Returns true if the datastore has answered in this period. */
  #endPeriod(first: Sample, last: Sample): boolean {
    const [samples, ms] = [this.#samples.slice(1), last.now - first.now];
    const datastoreMs = Math.min(...samples.map((sample) => sample.datastoreMs));
    // An idle disk or datastore isn't a fast one.
    const { diskMs = this.speed.diskMs, stalledPercent } = waitsBetween(first, last);
    this.speed = {
      lagMs: Math.round(samples.reduce((sum, { lateMs }) => sum + lateMs, 0) / samples.length),
      cpuPercent: Math.max(0, Math.round(100 * (last.cpuMs - first.cpuMs) / ms)),
      stalledPercent: Math.round(stalledPercent),
      diskMs: Math.round(diskMs),
      datastoreMs: datastoreMs < Infinity ? Math.round(datastoreMs) : this.speed.datastoreMs,
    };
    this.rate = Math.max(0, Math.round((last.sentBytes - first.sentBytes) / ms));
    this.#samples = [last];
    return datastoreMs < Infinity;
  }
  #findFault({ disk, isDatastoreDown }: Sample, now: number): Fault | undefined {
    if (disk?.failure !== undefined) {
      return { kind: "failed-disk", text: `can't store writes, because its disk has failed: ${disk.failure}` };
    }
    if (isDatastoreDown) return { kind: "datastore-down", text: "serves no keys, because its datastore is down" };
    if (disk !== undefined && disk.syncMs > SYNC_MS_MAX) {
      const seconds = Math.round(disk.syncMs / 1000);
      return { kind: "slow-disk", text: `reports that its disk is slow: an fsync has been running for ${seconds} s` };
    }
    if (this.#slowDisk.isPresent(now)) {
      return { kind: "slow-disk", text: `reports that its disk is slow: a write takes ${this.#slowDisk.value} ms` };
    }
    if (this.#slowProcess.isPresent(now)) {
      const text = `is slow: its process is stalled for ${this.#slowProcess.value} % of the time`;
      return { kind: "slow-process", text };
    }
    if (!this.#slowDatastore.isPresent(now)) return undefined;
    return { kind: "slow-datastore", text: `is slow: its datastore answers after ${this.speed.datastoreMs} ms` };
  }
}

/** The waits between two samples. A write stalls the process, too, but counts for the disk. */
function waitsBetween(first: Sample, last: Sample) {
  const writes = (last.disk?.writes ?? 0) - (first.disk?.writes ?? 0);
  const waitedMs = writes > 0 ? last.disk!.waitedMs - first.disk!.waitedMs : 0;
  const stalledPercent = 100 * Math.max(0, last.stalledMs - first.stalledMs - waitedMs) /
    Math.max(1, last.now - first.now);
  const syncMs = syncMsBetween(first, last);
  return { diskMs: writes > 0 ? waitedMs / writes + (syncMs ?? 0) : syncMs, stalledPercent };
}
/** The time of an fsync in the background. The process notices its end only when it runs, and has nothing else to do. */
function syncMsBetween(first: Sample, last: Sample): number | undefined {
  const [from, to] = [first.disk?.awaitedSyncs, last.disk?.awaitedSyncs];
  if (from === undefined || to === undefined || from.count === to.count) return undefined;
  const busyMs = last.cpuMs - first.cpuMs + last.stalledMs - first.stalledMs;
  return Math.max(0, to.ms - from.ms - busyMs) / (to.count - from.count);
}
