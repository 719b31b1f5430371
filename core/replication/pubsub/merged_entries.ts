/**
 * The entries of other datacenters in a log that a node follows. Each datacenter's have a lane of their own. In the
 * order in which this one has merged them, an entry could wait for a later one, and would hold up local messages.
 */
import type { EntryId } from "../../effects/effect.ts";
import { Deque } from "../../lib/deque.ts";
import { datacenterOf } from "../cluster/epochs.ts";
import { VersionVector } from "../log/version_vector.ts";
import { isAfter } from "../messages/dependencies.ts";
import { Lane } from "./lanes.ts";

/** The entries of one datacenter. */
export class EntryLane extends Lane {
  /** The entries among the steps. */
  readonly waiting: Deque<EntryId> = new Deque();
}

export class MergedEntries {
  /** The entries that this datacenter has committed, and whose messages have reached this node. */
  readonly #arrived = new VersionVector();
  /** By datacenter. */
  readonly #lastEpochs = new Map<number, number>();
  readonly #lanes = new Map<number, EntryLane>();

  get isIdle(): boolean {
    return this.#lanes.values().every(({ steps }) => steps.length === 0);
  }
  add(id: EntryId): void {
    const datacenter = datacenterOf(id.epoch);
    this.#arrived.add(id);
    this.#lastEpochs.set(datacenter, Math.max(id.epoch, this.#lastEpochs.get(datacenter) ?? 0));
  }
  laneOf({ epoch }: EntryId): EntryLane {
    let lane = this.#lanes.get(datacenterOf(epoch));
    if (lane === undefined) this.#lanes.set(datacenterOf(epoch), lane = new EntryLane());
    return lane;
  }
  /** Also true if the entries of a later primary have arrived without it, because a failover has discarded it. */
  hasArrived(id: EntryId): boolean {
    return this.#arrived.has(id) || id.epoch < (this.#lastEpochs.get(datacenterOf(id.epoch)) ?? 0);
  }
  /** True if messages of the entry, or of an earlier one of its datacenter, wait in their lane. */
  holds(id: EntryId): boolean {
    const first = this.#lanes.get(datacenterOf(id.epoch))?.waiting.at(0);
    return first !== undefined && !isAfter(first, id);
  }
}
