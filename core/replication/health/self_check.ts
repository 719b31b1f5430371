/**
 * Finds out whether this node waits too long for its machine, disk or server. Each limit grows with the best peer's
 * measurement, because another primary doesn't help if all machines are slow.
 */
import type { DiskHealth } from "../../effects/replica_datastore.ts";
import { assert } from "../../lib/assert.ts";
import type { Fault } from "../../reports/health.ts";
import type { Speed } from "../messages/messages.ts";
import { CPU_STRETCH, Symptom, unexplainedMs, WAIT_MS_MAX } from "./symptom.ts";

/** On equal machines, a primary can wait a few times as long as its followers, which have less to do. */
const PEER_FACTOR = 4;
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
  /** The share of a core that the server has used lately; 1 if it is unknown. */
  readonly serverCpu: number;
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
  #period = { samples: 0, lateMs: 0, datastoreMs: Infinity };
  #peers: readonly Speed[] = [];
  /** The first sample of the period, and the latest one. */
  #first: Sample | undefined;
  #last: Sample | undefined;

  /** Takes the sample of a timer of `intervalMs`. `now` counts in periods. */
  add(sample: Sample, now: number, intervalMs: number): void {
    const before = this.#last ?? sample;
    assert(sample.stalledMs >= before.stalledMs && sample.lateMs >= 0, "time doesn't run backwards");
    const usualMs = intervalMs * this.speed.cpuPercent / 100 + this.speed.lagMs;
    this.isBusy = sample.cpuMs - before.cpuMs + sample.lateMs > usualMs + WAIT_MS_MAX;
    const { diskMs, stalledPercent } = waitsBetween(before, sample, intervalMs + sample.lateMs);
    if (diskMs !== undefined) this.#slowDisk.add(diskMs, WAIT_MS_MAX + this.#allowance("diskMs"), now);
    this.#slowProcess.add(stalledPercent, STALLED_PERCENT_MAX + this.#allowance("stalledPercent"), now);
    this.#period.samples++;
    this.#period.lateMs += sample.lateMs;
    this.#period.datastoreMs = Math.min(this.#period.datastoreMs, sample.datastoreMs);
    this.#first ??= sample;
    this.#last = sample;
    this.fault = this.#findFault(sample, now);
  }
  /** Ends a period of `ms`. `peers` has the speeds of the nodes that could take over. */
  endPeriod(ms: number, peers: readonly Speed[], now: number): void {
    const [first, last, { samples, lateMs, datastoreMs }] = [this.#first, this.#last, this.#period];
    assert(first !== undefined && last !== undefined && samples > 0, "a period has a sample");
    // An idle disk or datastore isn't a fast one.
    const { diskMs = this.speed.diskMs, stalledPercent } = waitsBetween(first, last, ms);
    this.speed = {
      lagMs: Math.round(lateMs / samples),
      cpuPercent: Math.max(0, Math.round(100 * (last.cpuMs - first.cpuMs) / ms)),
      stalledPercent: Math.round(stalledPercent),
      diskMs: Math.round(diskMs),
      datastoreMs: datastoreMs < Infinity ? Math.round(datastoreMs) : this.speed.datastoreMs,
    };
    this.#peers = peers;
    this.#period = { samples: 0, lateMs: 0, datastoreMs: Infinity };
    this.#first = last;
    if (datastoreMs === Infinity) return;
    // The server's load is known only for a whole period.
    const serverMs = unexplainedMs(datastoreMs, [this.speed], CPU_STRETCH * last.serverCpu);
    this.#slowDatastore.add(serverMs, WAIT_MS_MAX + this.#allowance("datastoreMs"), now);
  }

  /** What the peers add to a limit; Infinity if there is none. */
  #allowance(name: keyof Speed): number {
    return PEER_FACTOR * Math.min(...this.#peers.map((peer) => peer[name]));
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

/** The waits between two samples that are `ms` apart. A write stalls the process, too, but counts for the disk. */
function waitsBetween(first: Sample, last: Sample, ms: number) {
  const writes = (last.disk?.writes ?? 0) - (first.disk?.writes ?? 0);
  const waitedMs = writes > 0 ? last.disk!.waitedMs - first.disk!.waitedMs : 0;
  const stalledPercent = 100 * Math.max(0, last.stalledMs - first.stalledMs - waitedMs) / ms;
  return { diskMs: writes > 0 ? waitedMs / writes : undefined, stalledPercent };
}
