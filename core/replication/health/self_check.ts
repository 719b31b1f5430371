/**
 * Finds out whether this node waits too long for its machine, disk or server. Each limit grows with the best peer's
 * measurement, because another primary doesn't help if all machines are slow.
 */
import type { DiskHealth } from "../../effects/replica_datastore.ts";
import { assert } from "../../lib/assert.ts";
import type { Fault } from "../../reports/health.ts";
import type { Speed } from "../messages/messages.ts";
import { Average, CPU_STRETCH, Symptom, unexplainedMs } from "./symptom.ts";

/** On equal machines, a primary can wait a few times as long as its followers, which have less to do. */
const PEER_FACTOR = 4;
/** A wait that healthy machines stay below: a spinning disk's fsync, or a few turns of other processes on a core. */
export const WAIT_MS_MAX = 25;
/** Stalls for this share of the time cost clients more than a handover does. */
const STALLED_PERCENT_MAX = 20;
/** The age at which an unfinished fsync hangs. One begins every second, and may take a few after a burst of writes. */
const SYNC_MS_MAX = 5_000;

/** What the node measures at each heartbeat interval. */
export interface Sample {
  /** The CPU time that the process has used since its start, and the time for which it has been stalled. */
  readonly cpuMs: number;
  readonly stalledMs: number;
  /** The delay of the heartbeat's timer. */
  readonly lateMs: number;
  readonly disk: DiskHealth | undefined;
  readonly isDatastoreDown: boolean;
  /** The time of the datastore's fastest answer since the last sample, or Infinity. */
  readonly datastoreMs: number;
  /** The share of a core that the server has used lately; undefined if it is unknown. */
  readonly serverCpu: number | undefined;
}

export class SelfCheck {
  /** The measurements of the last period. */
  speed: Speed = { lagMs: 0, cpuPercent: 0, stalledPercent: 0, diskMs: 0, datastoreMs: 0 };
  fault: Fault | undefined;
  /** True if the event loop has had more to do since the last sample than `speed` says. */
  isBusy = false;
  readonly #slowDisk = new Symptom();
  readonly #slowProcess = new Symptom();
  readonly #slowDatastore = new Symptom();
  readonly #lag = new Average();
  #datastoreMs = Infinity;
  #peers: readonly Speed[] = [];
  /** The first sample of the period, and the latest one. */
  #first: Sample | undefined;
  #last: Sample | undefined;

  /** Takes the sample of a timer of `intervalMs`. A fault is severe if it takes most of the time for `severeMs`. */
  add(sample: Sample, now: number, intervalMs: number, severeMs: number): void {
    const before = this.#last ?? sample;
    assert(sample.stalledMs >= before.stalledMs && sample.lateMs >= 0, "time doesn't run backwards");
    const usualMs = intervalMs * this.speed.cpuPercent / 100 + this.speed.lagMs;
    this.isBusy = sample.cpuMs - before.cpuMs + sample.lateMs > usualMs + WAIT_MS_MAX;
    const { diskMs, diskPercent, stalledPercent } = waitsBetween(before, sample, intervalMs + sample.lateMs);
    const isSevere = (name: keyof Speed, value: number) =>
      diskPercent + stalledPercent > 50 && this.#exceeds(name, value);
    this.#slowDisk.noteSample(diskMs, isSevere("diskMs", diskMs), now, severeMs);
    this.#slowProcess.noteSample(stalledPercent, isSevere("stalledPercent", stalledPercent), now, severeMs);
    this.#lag.add(sample.lateMs);
    this.#datastoreMs = Math.min(this.#datastoreMs, sample.datastoreMs);
    this.#first ??= sample;
    this.#last = sample;
    this.fault = this.#findFault(sample);
  }
  /** Ends a period of `ms`. `peers` has the speeds of the nodes that could take over. */
  endPeriod(ms: number, peers: readonly Speed[]): void {
    const [first, last] = [this.#first, this.#last];
    assert(first !== undefined && last !== undefined && ms > 0, "a period has a sample and a length");
    const { writes, diskMs, stalledPercent } = waitsBetween(first, last, ms);
    const hasAnswered = this.#datastoreMs < Infinity;
    const speed = this.speed = {
      lagMs: Math.round(this.#lag.take()),
      cpuPercent: Math.max(0, Math.round(100 * (last.cpuMs - first.cpuMs) / ms)),
      stalledPercent: Math.round(stalledPercent),
      // An idle disk isn't a fast one.
      diskMs: writes > 0 ? Math.round(diskMs) : this.speed.diskMs,
      datastoreMs: hasAnswered ? Math.round(this.#datastoreMs) : this.speed.datastoreMs,
    };
    this.#peers = peers;
    const serverMs = hasAnswered ? unexplainedMs(speed.datastoreMs, [speed], CPU_STRETCH * (last.serverCpu ?? 1)) : 0;
    this.#slowDisk.note(diskMs, this.#exceeds("diskMs", diskMs));
    this.#slowProcess.note(stalledPercent, this.#exceeds("stalledPercent", stalledPercent));
    this.#slowDatastore.note(speed.datastoreMs, this.#exceeds("datastoreMs", serverMs));
    this.#datastoreMs = Infinity;
    this.#first = last;
  }

  #exceeds(name: keyof Speed, value: number): boolean {
    const best = Math.min(...this.#peers.map((peer) => peer[name]));
    return value > (name === "stalledPercent" ? STALLED_PERCENT_MAX : WAIT_MS_MAX) + PEER_FACTOR * best;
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

/** The waits between two samples that are `ms` apart. A write stalls the process, too, but counts for the disk. */
function waitsBetween(first: Sample, last: Sample, ms: number) {
  const writes = (last.disk?.writes ?? 0) - (first.disk?.writes ?? 0);
  const waitedMs = writes > 0 ? last.disk!.waitedMs - first.disk!.waitedMs : 0;
  const stalledPercent = 100 * Math.max(0, last.stalledMs - first.stalledMs - waitedMs) / ms;
  return { writes, diskMs: waitedMs / (writes || 1), diskPercent: 100 * waitedMs / ms, stalledPercent };
}
