/**
 * Finds out whether this node is slow for reasons of its own. Work is no such reason: only time in which the process
 * waits for its machine, disk or datastore counts. Each limit grows with the best peer's measurement, because another
 * primary doesn't help if all machines are slow.
 */
import type { DiskHealth } from "../../effects/replica_datastore.ts";
import { assert } from "../../lib/assert.ts";
import type { Fault } from "../../reports/health.ts";
import type { Speed } from "../messages/messages.ts";
import { Average, Symptom } from "./symptom.ts";

const PERIODS_MIN = 3;
const PEER_FACTOR = 4;
const DISK_MS_MAX = 25;
const DATASTORE_MS_MAX = 40;
const STALLED_PERCENT_MAX = 20;
/** A timer that is less late than this shows no stall. */
const STALL_MS_MIN = 50;
/** A process is busy rather than stalled while it gets at least this share of a core. */
const BUSY_SHARE = 1 / 4;
/** The CPU time and delay per heartbeat interval above which the event loop is busy. */
const BUSY_MS = 15;
/** The age at which an unfinished fsync counts as hanging. One begins every second. */
const SYNC_MS_MAX = 5_000;
/** With more calls per second, or more replicated bytes per ms, a datastore's latency is probably time in its queue. */
const BUSY_CALLS = 1_000;
const BUSY_RATE = 500;

/** What the node measures at each heartbeat interval. */
export interface Sample {
  /** The CPU time that the process has used since its start. */
  readonly cpuMs: number;
  readonly disk: DiskHealth | undefined;
  readonly isDatastoreDown: boolean;
  /** The time of the datastore's fastest answer since the last sample, or Infinity. 0 during a slow command. */
  readonly datastoreMs: number;
  /** The number of calls to the datastore so far. */
  readonly calls: number;
}

export class SelfCheck {
  /** The measurements of the last period. */
  speed: Speed = { lagMs: 0, cpuPercent: 0, stalledPercent: 0, diskMs: 0, datastoreMs: 0 };
  fault: Fault | undefined;
  /** True if the event loop has had much to do since the last sample, so that messages may have waited for it. */
  isBusy = false;
  readonly #slowDisk = new Symptom(PERIODS_MIN);
  readonly #slowProcess = new Symptom(PERIODS_MIN);
  readonly #slowDatastore = new Symptom(PERIODS_MIN);
  readonly #lag = new Average();
  #datastoreMs = Infinity;
  #stalledMs = 0;
  /** The first sample of the period, and the latest one. */
  #first: Sample | undefined;
  #last: Sample | undefined;

  /** `lateMs` is the delay of the timer. If `isAnnounced`, a slow command has caused it. */
  add(sample: Sample, lateMs: number, isAnnounced: boolean): void {
    const cpuMs = sample.cpuMs - (this.#last?.cpuMs ?? 0);
    this.isBusy = lateMs + cpuMs > BUSY_MS;
    const stalledMs = lateMs - cpuMs / BUSY_SHARE;
    if (stalledMs > STALL_MS_MIN && !isAnnounced) this.#stalledMs += stalledMs;
    this.#lag.add(lateMs);
    this.#datastoreMs = Math.min(this.#datastoreMs, isAnnounced ? 0 : sample.datastoreMs);
    this.#first ??= sample;
    this.#last = sample;
    this.fault = this.#findFault(sample);
  }
  /** Ends a period of `ms`. `peers` has the speeds of the nodes that could take over, `rate` is in bytes per ms. */
  endPeriod(ms: number, peers: readonly Speed[], rate: number): void {
    const [first, last] = [this.#first, this.#last];
    assert(first !== undefined && last !== undefined && ms > 0, "a period has a sample and a length");
    const writes = (last.disk?.writes ?? 0) - (first.disk?.writes ?? 0);
    const diskMs = writes > 0 ? (last.disk!.waitedMs - first.disk!.waitedMs) / writes : 0;
    const hasAnswered = this.#datastoreMs < Infinity;
    const speed = this.speed = {
      lagMs: Math.round(this.#lag.take()),
      cpuPercent: Math.max(0, Math.round(100 * (last.cpuMs - first.cpuMs) / ms)),
      stalledPercent: Math.round(100 * this.#stalledMs / ms),
      // An idle disk isn't a fast one.
      diskMs: writes > 0 ? Math.round(diskMs) : this.speed.diskMs,
      datastoreMs: hasAnswered ? Math.round(this.#datastoreMs) : this.speed.datastoreMs,
    };
    const usual = (name: keyof Speed) => PEER_FACTOR * Math.min(...peers.map((peer) => peer[name]));
    const isBusy = (last.calls - first.calls) * 1000 / ms > BUSY_CALLS || rate > BUSY_RATE;
    this.#slowDisk.note(diskMs, DISK_MS_MAX + usual("diskMs"));
    this.#slowProcess.note(speed.stalledPercent, STALLED_PERCENT_MAX + usual("stalledPercent"));
    this.#slowDatastore.note(
      isBusy || !hasAnswered ? 0 : speed.datastoreMs,
      DATASTORE_MS_MAX + usual("datastoreMs") + PEER_FACTOR * speed.lagMs,
    );
    this.#stalledMs = 0;
    this.#datastoreMs = Infinity;
    this.#first = last;
  }

  #findFault({ disk, isDatastoreDown }: Sample): Fault | undefined {
    if (disk?.failure !== undefined) {
      return { kind: "failed-disk", text: `can't store writes, because its disk has failed: ${disk.failure}` };
    }
    if (isDatastoreDown) return { kind: "datastore-down", text: "serves no keys, because its datastore is down" };
    if (disk !== undefined && disk.syncMs > SYNC_MS_MAX) {
      const seconds = Math.round(disk.syncMs / 1000);
      return { kind: "slow-disk", text: `reports that its disk is slow: an fsync has been running for ${seconds} s` };
    }
    if (this.#slowDisk.isPresent) {
      return { kind: "slow-disk", text: `reports that its disk is slow: a write takes ${this.#slowDisk.value} ms` };
    }
    if (this.#slowProcess.isPresent) {
      const text = `is slow: its process is stalled for ${this.#slowProcess.value} % of the time`;
      return { kind: "slow-process", text };
    }
    if (!this.#slowDatastore.isPresent) return undefined;
    return { kind: "slow-datastore", text: `is slow: its datastore answers after ${this.#slowDatastore.value} ms` };
  }
}
