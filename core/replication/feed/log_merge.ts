/**
 * Merges the logs of a datacenter into one sequence, by time. It does no I/O.
 *
 *     log A   a1 ---------- commit T ----- a2
 *     log B   -- prepare T ----------- b1 ---- finish T          a1, (commit T, finish T), b1, a2
 *
 * A transaction takes effect at its commit. Its keys are locked until the other shards finish it, so their entries can
 * overtake those in between.
 *
 * Invariants:
 * - The lanes cover each key once.
 * - Two changes that share a key keep the order of their log.
 * - At a consistent point, each transaction and each flush has been passed on entirely, or not at all.
 */
import { type ChangeSink, type FeedCodec, FeedGap } from "../../contracts/change_feed.ts";
import { EffectKind } from "../../effects/effect.ts";
import type { EffectList } from "../../effects/effect_list.ts";
import { EntryFlags, hasFlag } from "../../effects/entry_codec.ts";
import { LOCKS_DATABASE } from "../../effects/locks.ts";
import { assert } from "../../lib/assert.ts";
import { type Change, type LanePosition, LogLane } from "./log_lane.ts";

/** Consistent points are at most this far apart. */
const POINT_MS = 100;
/** After this many bytes, the next millisecond begins with a point. After the maximum, the next change does. */
const POINT_BYTES = 256 * 1024;
const POINT_BYTES_MAX = 4 * 2 ** 20;
/** The parts of a flush without a transaction count as one flush if they are at most this far apart. */
const FLUSH_MS_MAX = 1_000;

/**
 * Why the merge has stopped.
 * - `point`: it is at a consistent point. `current`: that point is the horizon.
 * - `starved`: an empty lane has unread entries.
 * - `incomplete`: a part of a transaction or flush hasn't been read.
 * - `replaced`: it has switched to the logs `successors`.
 */
export type MergeStop = "point" | "current" | "starved" | "incomplete" | "replaced";

export class LogMerge {
  lanes: readonly LogLane[];
  /** The time of the last change or point, in Unix ms. */
  time: number;
  /** The lanes' ends include all entries from before this time. The entries up to their `dueEnd` precede `dueBy`. */
  horizon = 0;
  dueBy = 0;
  /** The logs after the next ring change. It must be set if a lane has ended. */
  successors: readonly number[] | undefined;
  readonly #codec: FeedCodec;
  /** The time of the first change since the last point; Infinity if there is none. */
  #firstTime = Infinity;
  /**
   * The finishes that can't overtake, because an eviction or another datacenter has changed a locked key. All changes
   * up to them join their transactions.
   */
  readonly #owed = new Set<Change>();

  constructor(positions: readonly LanePosition[], time: number, codec: FeedCodec) {
    this.lanes = positions.map((position) => new LogLane(position));
    this.time = time;
    this.#codec = codec;
  }

  advance(sink: ChangeSink): MergeStop {
    while (true) {
      if (this.successors !== undefined && this.#replaceLanes(this.successors)) return "replaced";
      let oldest: Change | undefined;
      for (const lane of this.lanes) {
        const { head } = lane;
        if (head === undefined) {
          if (lane.hasUnread) return "starved";
        } else if (head.time < this.horizon || head.position <= lane.dueEnd) {
          if (oldest === undefined || head.time < oldest.time) oldest = head;
        }
      }
      const isWhole = this.#owed.size === 0;
      if (!isWhole) oldest = this.#owed.values().next().value!.lane.head;
      const time = Math.max(this.time, oldest === undefined ? this.horizon - 1 : Math.min(oldest.time, this.dueBy));
      const next = oldest && (this.#resolve(oldest) ?? this.#nextOfEnded());
      if (isWhole && this.#needsPoint(time, next ?? oldest, sink.byteCount)) return this.#stop("point");
      if (oldest !== undefined && next === undefined) return "incomplete";
      this.time = time;
      if (next === undefined) return this.#stop("current");
      if (time < this.#firstTime) this.#firstTime = time;
      this.#pass(next, sink);
      if (this.#owed.size === 0) sink.commit();
    }
  }
  #needsPoint(time: number, next: Change | undefined, byteCount: number): boolean {
    if (this.#firstTime === Infinity) return false;
    if (next?.flushes !== undefined || byteCount >= POINT_BYTES_MAX) return true;
    // A point has all changes up to its millisecond, because the order of different logs within one is unknown.
    return time > this.time && (time - this.#firstTime > POINT_MS || byteCount >= POINT_BYTES);
  }
  #stop(stop: "point" | "current"): MergeStop {
    assert(this.#owed.size === 0, "a consistent point has whole transactions");
    this.#firstTime = Infinity;
    return stop;
  }

  // ---- Ring changes
  #replaceLanes(logs: readonly number[]): boolean {
    if (this.lanes.some(({ log, head, hasUnread }) => !logs.includes(log) && (head || hasUnread))) return false;
    this.lanes = logs.map((log) =>
      this.lanes.find((lane) => lane.log === log) ?? new LogLane({ log, epoch: 0, position: 0, taken: [] })
    );
    this.successors = undefined;
    return true;
  }
  /** A missing part may be in a log that begins only after these changes. */
  #nextOfEnded(): Change | undefined {
    const head = this.lanes.find(({ log, head }) => head && this.successors?.includes(log) === false)?.head;
    return head && this.#resolve(head);
  }

  // ---- The order
  /** The head that has to be passed on first for this one. Undefined if that needs more entries. */
  #resolve(head: Change): Change | undefined {
    if (head.step === undefined && head.flushes === undefined) return head;
    for (let hops = 0; hops < this.lanes.length; hops++) {
      const lane = head.flushes === undefined ? this.#firstForStep(head) : this.#firstForFlush(head);
      if (lane === undefined || lane === head.lane) return lane?.head;
      head = lane.head!;
    }
    throw new FeedGap("the shards disagree on the order of a flush and a transaction");
  }
  /** The lane that must advance next, which is the head's own if that is ready. */
  #firstForStep(head: Change): LogLane | undefined {
    const { step, lane } = head;
    if (step === undefined || step.type === "prepare" || this.#owed.has(head)) return lane;
    const others = this.#otherParts(head);
    if (step.type !== "commit") return others.find((other) => other.step!.type === "commit")?.lane;
    if (others.length < step.finishes) return undefined;
    return others.find((other) => other.lane.prepares.has(step.transaction))?.lane ?? lane;
  }
  #otherParts({ lane, step }: Change): Change[] {
    return this.lanes.flatMap((other) => other === lane ? [] : other.outcomes.get(step!.transaction) ?? []);
  }
  /** A reader can only flush all keys, so all lanes must arrive at the flush. */
  #firstForFlush({ lane, flushes, step, time }: Change): LogLane | undefined {
    const parts = this.lanes.map((other) => other.flushes.at(0));
    if (!parts.every((part) => part !== undefined)) return undefined;
    const isSame = (part: Change) =>
      part.flushes === flushes && part.step?.transaction === step?.transaction &&
      (step !== undefined || Math.abs(part.time - time) <= FLUSH_MS_MAX);
    if (!parts.every(isSame)) throw new FeedGap(`${flushes} didn't run in all shards at the same time`);
    return parts.find((part) => part !== part.lane.head)?.lane ?? lane;
  }

  // ---- Output
  #pass(head: Change, sink: ChangeSink): void {
    if (head.flushes !== undefined) return this.#passFlushes(sink);
    this.#passEntry(head, sink);
    if (head.step?.type === "finish") this.#owed.delete(head);
    if (head.step?.type !== "commit") return;
    for (const finish of this.#otherParts(head)) {
      if (finish.lane.canOvertake(finish, this.#codec)) this.#passEntry(finish, sink);
      else this.#owed.add(finish);
    }
  }
  #passEntry(change: Change, sink: ChangeSink): void {
    const hasFlush = this.#passUntilFlush(change, change.read(change.lane.effects), sink);
    if (hasFlush) throw new FeedGap(`${change.flushes} didn't run in all shards`);
    change.lane.take(change);
  }
  /** Passes on the heads of all lanes, with each of their flushes once. */
  #passFlushes(sink: ChangeSink): void {
    assert(this.lanes.every(({ head }) => head?.flushes !== undefined), "all lanes have arrived at a flush");
    const parts = this.lanes.map(({ head, effects }) => [head!, head!.read(effects)] as const);
    while (parts.map(([part, effects]) => this.#passUntilFlush(part, effects, sink))[0]) {
      sink.add(parts[0]![1], true, parts[0]![0].time);
    }
    for (const [part] of parts) part.lane.take(part);
  }
  /** Returns true if it has stopped at a flush. */
  #passUntilFlush({ bytes, offset, step, time }: Change, effects: EffectList, sink: ChangeSink): boolean {
    const isOfClient = hasFlag(bytes, offset, EntryFlags.Request);
    while (effects.next()) {
      if (effects.database === LOCKS_DATABASE || effects.start === effects.end) continue;
      // A prepared shard suspends expiry times, which no client can see.
      if (step?.type === "prepare" && effects.kind === EffectKind.Expiry) continue;
      if (!effects.hasKeys && this.#codec.describeFlush(effects) !== undefined) return true;
      sink.add(effects, isOfClient, time);
    }
    return false;
  }
}
