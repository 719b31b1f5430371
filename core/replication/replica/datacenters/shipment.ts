/** What a primary knows about the log of another datacenter, and what it has sent there (log_shipping.ts). */
import type { EntryId } from "../../../effects/effect.ts";
import { datacenterOf } from "../../cluster/epochs.ts";
import { VersionVector } from "../../log/version_vector.ts";
import type { DatacenterResync } from "./datacenter_resync.ts";

export const NOTHING: VersionVector = new VersionVector();
/** A shipment may have this much in flight on a full link, so that another shard's backlog doesn't stop it. */
const SHARE_BYTES = 2 ** 17;

/** The acknowledgements of one remote primary. */
export class Receipt {
  /** The entries that it acknowledged last. */
  received: VersionVector;
  #known = NOTHING;
  /** It becomes `#known` once this log has everything that the remote primary had logged by then. */
  #pending: VersionVector;

  constructor(readonly datacenter: number, readonly epoch: number, version: readonly EntryId[]) {
    this.received = this.#pending = new VersionVector(version);
  }
  /**
   * The entries that the remote primary had already seen when it wrote any entry that has yet to arrive in `log`. They
   * can't conflict with those future arrivals, so conflict detection no longer needs them.
   */
  knownTo(log: { has(id: EntryId): boolean }): VersionVector {
    const hasArrived = ({ ids }: VersionVector) =>
      ids.every((id) => datacenterOf(id.epoch) !== this.datacenter || log.has(id));
    if (hasArrived(this.#pending)) {
      this.#known = hasArrived(this.received) ? this.received : this.#pending;
      this.#pending = this.received;
    }
    return this.#known;
  }
}

/** Chooses between a datacenter's own acknowledgement and one that a third datacenter has passed on. */
export function laterOf(direct: Receipt, relayed: Receipt, isDirectDown: boolean): Receipt {
  if (direct.epoch !== relayed.epoch) return isDirectDown && relayed.epoch > direct.epoch ? relayed : direct;
  return relayed.received.ids.every((id) => direct.received.has(id)) ? direct : relayed;
}

export class Shipment extends Receipt {
  /** The entries that the remote log has, or has been sent. */
  readonly has: VersionVector;
  /** The entries that the remote log had when the shipment began. */
  readonly first: readonly EntryId[];
  /** True if a majority of the remote replicas has `received`. */
  isCommitted = false;
  takesParts: boolean | undefined;
  /** Entries of this datacenter were sent up to this position. */
  sent = 0;
  /** Those of other datacenters were sent up to this position, unless the remote log had them. */
  forwarded = 0;
  /** By epoch: the last entry that wasn't forwarded, because this log lacks it, its keys, or an earlier one. */
  readonly gaps = new Map<number, EntryId>();
  /** By third datacenter: when the remote log last got an entry of it from elsewhere. */
  readonly suppliedAt = new Map<number, number>();
  /** The datacenters whose entries the remote log gets only from here. */
  readonly relayed = new Set<number>();
  /** By third datacenter: its last acknowledgement that was passed on to the remote primary. */
  readonly told = new Map<number, VersionVector>();
  /** Set during a resync, while the other datacenter receives values instead of entries. */
  copy: DatacenterResync | undefined;
  /** What is left of `SHARE_BYTES`, and the unacknowledged messages that have used the rest. */
  #share = SHARE_BYTES;
  readonly #inFlight: { readonly last: EntryId; readonly bytes: number }[] = [];

  constructor(
    readonly peer: number,
    datacenter: number,
    epoch: number,
    readonly number: number,
    version: readonly EntryId[],
  ) {
    super(datacenter, epoch, version);
    this.first = version;
    this.has = new VersionVector(version);
  }
  /**
   * True if the remote log needs this entry. A datacenter is sent its own entries only if it has lost them, which can't
   * happen in its current epoch.
   */
  lacks(id: EntryId): boolean {
    return !this.has.has(id) && (datacenterOf(id.epoch) !== this.datacenter || id.epoch !== this.epoch);
  }
  /**
   * True if forwarding this epoch would pass a gap. A third datacenter takes one entry in the remote log as proof of
   * all its earlier ones (`sharedEnd`), and would never send those.
   */
  isBlocked(epoch: number): boolean {
    const origin = datacenterOf(epoch);
    if (origin === this.datacenter) return this.gaps.has(epoch);
    for (const gap of this.gaps.values()) if (datacenterOf(gap.epoch) === origin && this.lacks(gap)) return true;
    return false;
  }
  get hasShare(): boolean {
    return this.#share > 0 && this.copy === undefined;
  }
  onSent(last: EntryId, bytes: number): void {
    if (this.#share <= 0) return;
    this.#inFlight.push({ last, bytes });
    this.#share -= bytes;
  }
  onAcknowledged(version: readonly EntryId[], now: number): void {
    for (const id of version) {
      if (this.has.has(id)) continue;
      this.suppliedAt.set(datacenterOf(id.epoch), now);
      this.relayed.delete(datacenterOf(id.epoch));
    }
    this.has.addAll(version);
    this.received = new VersionVector(version);
    const arrived = this.#inFlight.findLastIndex(({ last }) => this.received.has(last));
    for (const { bytes } of this.#inFlight.splice(0, arrived + 1)) this.#share += bytes;
  }
}
