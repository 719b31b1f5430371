/**
 * Keeps a shard working when disks are full.
 *
 * An entry that no majority can store blocks all later entries, including the deletions that would free space. So
 * replicas report their free space (*room*) in their status, and the primary refuses a write that adds data unless it
 * fits on a majority. A full replica that isn't needed for the majority falls behind, as if it were down.
 */
import type { ReplicaDisk } from "../../../effects/replica_datastore.ts";
import { Accepted } from "../../log/backlog_pressure.ts";
import type { Followers } from "./followers.ts";
import type { SharedReplica } from "../base/shared.ts";

/** Free space above this isn't reported, because it exceeds everything that can be in flight. */
const REPORTED_BYTES_MAX = 2 ** 30;
/** Free space is reported again when it has changed by this fraction. */
const CHANGED_PART = 1 / 8;
/**
 * A full replica that has fallen behind asks for a full resync once the primary's data is smaller than its own by this
 * fraction.
 */
const FREED_PART = 1 / 16;

interface Owner extends SharedReplica {
  readonly primary: { readonly followers: Pick<Followers, "progressOf" | "replicated"> };
}

export class DiskRoom {
  /** The free bytes last reported to the other replicas; undefined if there is plenty of space. */
  reported: number | undefined;
  /** The writes to merged keys for which the backlogs of this replica and of a majority have room. */
  accepted: Accepted = Accepted.All;
  #reportedAccepted: Accepted = Accepted.All;
  readonly #replica: Owner;
  readonly #disk: ReplicaDisk | undefined;
  /** The size of the log at which a majority is out of room; NaN until it is needed in this tick. */
  #logBytesMax = NaN;
  /** The size of the primary's data when an unfinished full resync began. */
  #triedBytes = Infinity;

  constructor(replica: Owner, disk: ReplicaDisk | undefined) {
    this.#replica = replica;
    this.#disk = disk;
    this.reported = this.#room;
  }

  get #room(): number | undefined {
    const room = this.#disk?.room ?? Infinity;
    return room < REPORTED_BYTES_MAX ? room : undefined;
  }
  get isFull(): boolean {
    return this.reported === 0;
  }
  get dataBytes(): number | undefined {
    return this.#disk?.dataBytes;
  }

  /** To be called when the node's `accepted` may have changed. */
  updateAccepted(): void {
    const { peers, majority, node, coordinator: { statuses } } = this.#replica;
    const others = peers.filter((peer) => !node.isDown(peer)).map((peer) => statuses.acceptedBy(peer)).sort();
    this.accepted = Math.max(node.accepted, others[majority - 2] ?? Accepted.All) as Accepted;
    if (this.#reportedAccepted !== node.accepted) this.#replica.votesChanged();
    this.#reportedAccepted = node.accepted;
  }
  /** To be called at the end of each tick, and every heartbeat interval. */
  update(): void {
    this.#logBytesMax = NaN;
    const room = this.#room;
    const { reported } = this;
    if (room !== undefined) this.#trimLog();
    if (room === reported) return;
    if (room !== undefined && reported !== undefined && Math.abs(room - reported) < reported * CHANGED_PART) return;
    this.reported = room;
    this.#replica.votesChanged();
  }
  /**
   * Frees disk space by trimming the log, which still holds the values of deleted keys. Entries that others need are
   * kept.
   */
  #trimLog(): void {
    const { log, isPrimary, primary, coordinator } = this.#replica;
    const { logBytesMax } = this.#disk!;
    if (log.bytes <= logBytesMax || coordinator.isFrozen) return;
    const needed = Math.min(
      log.neededAfter,
      log.sharedWithOthers(),
      isPrimary ? primary.followers.replicated : Infinity,
    );
    const after = Math.min(needed, log.startOf(log.end, logBytesMax));
    if (after > log.after) log.drop(after - log.after);
  }

  /** On the primary: the bytes of new entries that still fit on enough followers to form a majority. */
  get ofMajority(): number {
    const { log, coordinator: { statuses } } = this.#replica;
    if (!statuses.isRoomLimited) return Infinity;
    if (Number.isNaN(this.#logBytesMax)) this.#logBytesMax = log.bytes + this.#findRoom();
    return this.#logBytesMax - log.bytes;
  }
  /**
   * On the primary: the bytes available for writes from other datacenters. This is the same as `ofMajority`, but 0 if
   * the primary's own disk is full, so that those writes don't use up the space that it keeps in reserve.
   */
  get forDatacenters(): number {
    return this.isFull ? 0 : this.ofMajority;
  }
  #findRoom(): number {
    const { peers, majority, node, log, primary: { followers }, coordinator: { statuses } } = this.#replica;
    const up = peers.filter((peer) => !node.isDown(peer));
    const voters = up.filter((peer) => statuses.canVote(peer));
    const rooms = (voters.length + 1 >= majority ? voters : up).map((peer) =>
      statuses.roomOf(peer) - log.bytesBetween(Math.max(log.after, followers.progressOf(peer).end), log.end)
    );
    return rooms.sort((a, b) => b - a)[majority - 2] ?? Infinity;
  }

  /**
   * Call when the datastore has no space to catch up: the deletions that would free space may come after writes that
   * don't fit. Returns true if the replica should delete its keys and do a full resync. `dataBytes` is the size of the
   * primary's data.
   */
  shouldStartOver(dataBytes = Infinity): boolean {
    return dataBytes < Math.min(this.dataBytes ?? 0, this.#triedBytes) * (1 - FREED_PART);
  }
  copyBegan(dataBytes = Infinity): void {
    this.#triedBytes = dataBytes;
  }
  copyEnded(): void {
    this.#triedBytes = Infinity;
  }
}
