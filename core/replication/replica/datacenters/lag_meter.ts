/** The figures for what other datacenters are missing of a primary's log, whichever datacenter has written it. */
import type { EntryId } from "../../../effects/effect.ts";
import type { DatacenterBacklog } from "../../../reports/datacenter_status.ts";
import { datacenterOf } from "../../cluster/epochs.ts";
import { sharedEnd } from "../../log/version_vector.ts";
import type { SharedReplica } from "../base/shared.ts";
import { BacklogCounter } from "./datacenter_backlog.ts";
import { NOTHING, type Receipt } from "./shipment.ts";

export interface Receipts {
  receiptOf(datacenter: number): Receipt | undefined;
  /** A position up to which the datacenter has the entries of all third ones. */
  thirdEnd(receipt: Receipt): number;
}

/** The counters for one receiver. They are valid for one series of acknowledgements. */
interface Counters {
  readonly receipt: Receipt | undefined;
  /** Without a receipt: the position that is assumed to be acknowledged. */
  readonly assumed: number;
  readonly byOrigin: Map<number, BacklogCounter>;
}

export class LagMeter {
  readonly #replica: Pick<SharedReplica, "log" | "node" | "replicaSet">;
  readonly #receipts: Receipts;
  readonly #counters = new Map<number, Counters>();

  constructor(replica: Pick<SharedReplica, "log" | "node" | "replicaSet">, receipts: Receipts) {
    this.#replica = replica;
    this.#receipts = receipts;
  }

  clear(): void {
    this.#counters.clear();
  }
  /** The age of the oldest entry that another datacenter is missing, in ms. */
  get lagMs(): number {
    const { log, replicaSet: { remote } } = this.#replica;
    const lagOf = (datacenter: number) =>
      this.#ageAt(
        this.#receipts.receiptOf(datacenter) === undefined ? log.epoch.start : this.#endOf(this.#advance(datacenter)),
      );
    return Math.max(0, ...[...new Set(remote.map(({ datacenter }) => datacenter))].map(lagOf));
  }
  /** The position up to which all other datacenters have the log. */
  get receivedEnd(): number {
    const endOf = (datacenter: number) =>
      this.#receipts.receiptOf(datacenter) === undefined ? 0 : this.#endOf(this.#advance(datacenter));
    return Math.min(...[...new Set(this.#replica.replicaSet.remote.map(({ datacenter }) => datacenter))].map(endOf));
  }
  /** The writes that a datacenter is missing. Until it has acknowledged any, all entries younger than `cutMs` count. */
  backlogOf(datacenter: number, cutMs: number): Omit<DatacenterBacklog, "streams"> {
    const { log, replicaSet: { datacenter: own }, node: { timestamps } } = this.#replica;
    const receipt = this.#receipts.receiptOf(datacenter);
    const counters = this.#advance(datacenter, receipt === undefined ? this.#endBefore(cutMs) : 0);
    const amounts = counters.map((counter) => counter.count());
    const writes = amounts.reduce((sum, { writes }) => sum + writes, 0);
    const position = this.#endOf(counters);
    const isLacked = (id: EntryId) => datacenterOf(id.epoch) === own && !receipt!.received.has(id);
    const hasLost = receipt === undefined
      ? log.oldest > 0 && timestamps.ageOf(log.archiveBase.timestamp) < cutMs
      : log.archiveBase.version.some(isLacked);
    return {
      writes,
      ms: writes === 0 ? 0 : this.#ageAt(position),
      bytes: amounts.reduce((sum, { bytes }) => sum + bytes, 0),
      exceedsLog: writes > 0 && hasLost,
    };
  }

  /** Brings the counters of a receiver up to date, and returns them. */
  #advance(datacenter: number, assumed = 0): BacklogCounter[] {
    const { log, replicaSet: { datacenter: own, remote } } = this.#replica;
    const receipt = this.#receipts.receiptOf(datacenter);
    const last = this.#counters.get(datacenter);
    const isContinued = last !== undefined && last.receipt === receipt && last.assumed <= assumed;
    const byOrigin = isContinued ? last.byOrigin : new Map<number, BacklogCounter>();
    this.#counters.set(datacenter, { receipt, assumed, byOrigin });
    const received = receipt?.received ?? NOTHING;
    const floorOf = (origin: number) => {
      const isLacked = (id: EntryId) => datacenterOf(id.epoch) === origin && !received.has(id);
      if (!log.version.ids.some(isLacked)) return log.end;
      if (receipt === undefined) return assumed;
      const known = origin === own ? sharedEnd(log, received) : this.#receipts.thirdEnd(receipt);
      return log.archiveBase.version.some(isLacked) ? known : Math.max(known, log.oldest);
    };
    for (const origin of new Set([own, ...remote.map(({ datacenter }) => datacenter)])) {
      if (origin === datacenter) continue;
      if (!byOrigin.has(origin)) byOrigin.set(origin, new BacklogCounter(log, origin, origin === own));
      byOrigin.get(origin)!.advance(floorOf(origin), (id) => received.has(id));
    }
    return [...byOrigin.values()];
  }
  #endOf(counters: readonly BacklogCounter[]): number {
    return Math.min(...counters.map(({ after }) => after));
  }
  /** The end of the entries that are older than `ms`. A compacted backlog counts whole: it may be older than the node. */
  #endBefore(ms: number): number {
    const { log, node: { timestamps } } = this.#replica;
    if (log.intactAfter > log.oldest) return log.oldest;
    let [first, last] = [log.oldest, log.end];
    while (first < last) {
      const middle = Math.ceil((first + last) / 2);
      if (timestamps.ageOf(log.headAt(middle).timestamp) > ms) first = middle;
      else last = middle - 1;
    }
    return first;
  }
  /** The age of the first entry after `position`, in ms. */
  #ageAt(position: number): number {
    const { log, node: { timestamps } } = this.#replica;
    const first = Math.max(position, log.oldest) + 1;
    return first > log.end ? 0 : Math.max(0, Math.round(timestamps.ageOf(log.headAt(first).timestamp)));
  }
}
