/**
 * One log as a node with subscribers follows it. The node polls the replicas until the primary offers a tail, and
 * presents its cursor. So any later primary continues exactly where the last one stopped (log_source.ts).
 */
import type { EntryId } from "../../effects/effect.ts";
import { assert } from "../../lib/assert.ts";
import { datacenterOf } from "../cluster/epochs.ts";
import { VersionVector } from "../log/version_vector.ts";
import { isAfter } from "../messages/dependencies.ts";
import type { Lanes } from "./lanes.ts";
import { EntryLane, MergedEntries } from "./merged_entries.ts";
import { awaitedOf } from "./write_causes.ts";
import { bytesOf, Loss, OVERHEAD_BYTES, type RecordOf } from "../messages/packets.ts";
import { type DeliveryNode, TICK_MS } from "./delivery_node.ts";

const POLL_MS = 100;

export interface FollowingNode extends DeliveryNode {
  readonly lanes: Lanes;
  readonly listenedMs: number;
  /** For how long the messages of logs have been expected from their primaries. */
  readonly followedMs: number;
  nextSession(): number;
  /** True if records have come from the process, and it runs in another datacenter. */
  isRemoteProcess(process: number): boolean;
  lose(loss: Loss, reason: string): void;
}

interface Sender {
  readonly peer: number;
  readonly epoch: number;
  readonly isDegraded: boolean;
  readonly session: number;
  state: "asked" | "recalling" | "catchingUp" | "current" | "final";
  /** The time since it was last known to work. */
  doubtedMs: number;
  /** True while it owes a `merged` record. */
  isAwaited?: boolean;
}

function isSending({ state }: Sender): boolean {
  return state === "catchingUp" || state === "current";
}

export class FollowedLog extends EntryLane {
  /** The time since the ring stopped using the log. */
  endedMs = 0;
  readonly #id: number;
  readonly #node: FollowingNode;
  #replicas: readonly number[] = [];
  #datacenter = 0;
  readonly #merged = new MergedEntries();
  #sender: Sender | undefined;
  #unpolledMs = Infinity;
  /** The replicas that were asked in vain since the last progress. */
  readonly #asked = new Set<number>();
  /** The entries whose messages have arrived. Undefined until the first tail has begun. */
  #cursor: VersionVector | undefined;
  readonly #delivered = new VersionVector();
  /** The entries of earlier epochs have been delivered, or were discarded. */
  #settledEpoch = 0;
  /** What `#settledEpoch` will be when the waiting steps have run. */
  #arrivedEpoch = 0;
  /** The last epoch without a majority whose own messages have arrived; 0 once a later tail has caught up. */
  #minorityEpoch = 0;

  /** `isNew` is true if a ring change has begun the log while the node was listening, so that it needs all messages. */
  constructor(id: number, node: FollowingNode, readonly isNew = false) {
    super();
    this.#id = id;
    this.#node = node;
  }

  get hasBegun(): boolean {
    return this.#cursor !== undefined;
  }
  get isFinished(): boolean {
    return this.#settledEpoch === Infinity && this.#merged.isIdle;
  }
  get isPaused(): boolean {
    return this.#sender !== undefined && this.#node.cluster.isPaused(this.#sender.peer);
  }
  isOfOtherDatacenter({ epoch }: EntryId): boolean {
    return datacenterOf(epoch) !== this.#datacenter;
  }
  /** True if quorum reads in this datacenter see the entry. A log ends only when it has those of all datacenters. */
  hasWrite(id: EntryId): boolean {
    return !this.isOfOtherDatacenter(id) || this.#arrivedEpoch === Infinity || this.#merged.hasArrived(id);
  }
  /** Only entries with messages are sent unasked. */
  askFor(id: EntryId): void {
    const sender = this.#sender;
    if (this.hasWrite(id) || sender === undefined || !isSending(sender) || sender.isAwaited) return;
    sender.isAwaited = true;
    this.#node.push(sender.peer, { type: "await", log: this.#id, session: sender.session });
  }
  hasDelivered(id: EntryId): boolean {
    if (this.isOfOtherDatacenter(id)) return this.hasWrite(id) && !this.#merged.holds(id);
    return id.epoch < this.#settledEpoch || this.#delivered.has(id) || this.#hasPassedDiscarded(id);
  }
  /**
   * True if a failover has discarded the entry, and all before it have been delivered. Waiting for the next primary's
   * entries too could close a circle: their dependencies may be the messages that wait for the discarded one.
   */
  #hasPassedDiscarded(id: EntryId): boolean {
    const next = this.waiting.at(0);
    return id.epoch < this.#arrivedEpoch && next !== undefined && !this.#cursor!.has(id) && isAfter(next, id);
  }

  tick(): void {
    const [node, sender] = [this.#node, this.#sender];
    const known = node.cluster.findLog(this.#id);
    if (known === undefined) this.endedMs += TICK_MS;
    else [this.#replicas, this.#datacenter] = [known.replicas, known.datacenter];
    this.#unpolledMs += TICK_MS;
    if (sender !== undefined) {
      const isPrimary = sender.peer === known?.primary && sender.epoch === known.epoch && !sender.isDegraded;
      if (sender.state === "final" || (isPrimary && isSending(sender))) return void (sender.doubtedMs = 0);
      sender.doubtedMs += TICK_MS;
    }
    if (this.#unpolledMs < POLL_MS) return;
    this.#unpolledMs = 0;
    for (const peer of this.#replicas) if (node.hasRoom(peer)) node.push(peer, { type: "poll", log: this.#id });
  }
  onOffer(peer: number, { at, epoch, isDegraded }: RecordOf<"offer">): void {
    const [node, last] = [this.#node, this.#sender];
    if (last !== undefined) {
      if (last.state === "final") return;
      if (last.peer === peer && last.epoch === epoch && isSending(last)) return void (last.doubtedMs = 0);
      const isBetter = last.peer === peer || isDegraded === last.isDegraded ? epoch > last.epoch : last.isDegraded;
      if (!isBetter && last.doubtedMs < node.timeoutMs) return;
    }
    const session = node.nextSession();
    this.#sender = { peer, epoch, isDegraded, session, state: "asked", doubtedMs: 0 };
    // A delay of the offer makes this earlier, so nothing is missed.
    const since = Math.max(0, Math.floor(at - node.followedMs));
    node.push(peer, {
      type: "follow",
      log: this.#id,
      session,
      epoch,
      cursor: this.#cursor?.ids,
      since,
      known: node.lanes.excusedOf(this.#id, this.#datacenter),
    });
  }
  /** To be called when records of the peer were dropped. */
  onGap(peer: number): void {
    if (this.#sender?.peer === peer && this.#sender.state !== "final") this.#sender = undefined;
  }

  /** Returns false if the record belongs to an abandoned tail. */
  receive(record: RecordOf<"entry" | "progress" | "lacking" | "merged">): boolean {
    const sender = this.#sender;
    if (sender?.session !== record.session) return false;
    sender.doubtedMs = 0;
    if (record.type === "entry") this.#onEntry(record, sender);
    else if (record.type === "lacking") this.#recall(record.version, sender);
    else if (record.type === "merged") this.#onMerged(record, sender);
    else this.#onProgress(record, sender);
    return true;
  }
  #onMerged({ version, end }: RecordOf<"merged">, sender: Sender): void {
    sender.isAwaited = false;
    for (const id of version) this.#merged.add(id);
    this.#node.cluster.readAfter(this.#id, end);
  }
  /** Turns to another replica for the messages that the primary lacks. */
  #recall(version: readonly EntryId[], last: Sender): void {
    const node = this.#node;
    this.#asked.add(last.peer);
    const peer = this.#replicas.find((peer) => !this.#asked.has(peer));
    if (peer === undefined || (this.#cursor === undefined && !this.isNew)) {
      return node.lose(Loss.Any, "no replica has the messages that this node missed");
    }
    this.#asked.add(peer);
    const { session } = this.#sender = { ...last, peer, session: node.nextSession(), state: "recalling" };
    node.push(peer, { type: "recall", log: this.#id, session, cursor: this.#cursor?.ids ?? [], version });
  }
  #onEntry({ id, dependencies, frames }: RecordOf<"entry">, { epoch, isDegraded }: Sender): void {
    const { lanes, codec, subscribers, cluster, bytesMax } = this.#node;
    if (frames.length > 0) {
      const isConcurrent = this.#minorityEpoch !== 0 && ![epoch, id.epoch].includes(this.#minorityEpoch);
      if (isConcurrent) return this.#node.lose(Loss.Any, "two primaries have published during a partition");
      if (isDegraded && id.epoch === epoch) this.#minorityEpoch = epoch;
    }
    (this.#cursor ??= new VersionVector()).add(id);
    const isMerged = this.isOfOtherDatacenter(id);
    if (isMerged) this.#merged.add(id);
    const lane = isMerged ? this.#merged.laneOf(id) : this;
    lane.waiting.push(id);
    const run = () => {
      const first = lane.waiting.shift();
      assert(first === id, "the entries of a log are delivered in order");
      this.#delivered.add(id);
      if (frames.length > 0) cluster.readAfter(this.#id, id);
      for (const frame of frames) {
        const message = codec.read(frame);
        if (message !== undefined) subscribers.deliver(message);
      }
    };
    const bytes = Math.min(bytesOf(frames), Math.floor(bytesMax / 4));
    lanes.add(lane, { dependencies: awaitedOf(dependencies, cluster, true), bytes, run });
  }
  #onProgress({ version, isCaughtUp, isFinal, lacksEvents }: RecordOf<"progress">, sender: Sender): void {
    this.#asked.clear();
    if (sender.state === "recalling") this.#sender = undefined;
    if (lacksEvents) this.#node.lose(Loss.KeyspaceEvents, "a former primary may not have sent its last events");
    (this.#cursor ??= new VersionVector()).addAll(version);
    sender.state = isFinal ? "final" : isCaughtUp ? "current" : "catchingUp";
    if (isCaughtUp && sender.epoch !== this.#minorityEpoch) this.#minorityEpoch = 0;
    // A primary without a majority may lack committed entries.
    const settles = isCaughtUp && !(sender.isDegraded && this.#node.cluster.needsQuorum);
    const epoch = this.#arrivedEpoch = isFinal
      ? Infinity
      : settles
      ? sender.epoch
      : Math.min(this.#arrivedEpoch, sender.epoch);
    const run = () => {
      this.#delivered.addAll(version);
      this.#settledEpoch = epoch;
    };
    this.#node.lanes.add(this, { dependencies: [], bytes: OVERHEAD_BYTES, run });
  }
}
