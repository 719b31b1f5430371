/**
 * Reads the committed entries of all logs for one feed. A quorum read tells how far each log is committed, and any
 * replica then provides the entries, preferably that of this node.
 */
import { integer, minValue, number, parse, pipe, tupleWithRest } from "valibot";
import {
  type ChangeSink,
  type CommittedChanges,
  type FeedCodec,
  FeedGap,
  type LogPrefix,
  type SnapshotCut,
} from "../../contracts/change_feed.ts";
import { type Clock, sleep } from "../../system/clock.ts";
import type { LanePosition, LogLane } from "./log_lane.ts";
import { LogMerge } from "./log_merge.ts";
import type { LogAnswer, LogQuestion } from "./log_queries.ts";
import { REPORT_MS } from "./spooled_log.ts";

export interface LogAccess {
  readonly clock: Clock;
  /** Limits the entries that are read ahead to find the rest of a transaction. */
  readonly aheadBytesMax: number;
  /** The committed ends of the current logs; undefined if they aren't available now. Throws if this node is cut off. */
  readEnds(): Promise<readonly LogPrefix[] | undefined>;
  /** Asks the nodes that are up one by one, the most promising first. */
  ask(query: LogQuestion): AsyncIterable<LogAnswer>;
  /** Tells all nodes to keep the entries that follow. Undefined if this reader can start over. */
  readonly keep?: ((prefixes: readonly LogPrefix[]) => void) | undefined;
}

const PAUSE_MS_MAX = 100;
/** How long the logs may be unavailable before `next` fails. */
const UNAVAILABLE_MS_MAX = 5_000;
/** How long entries may be missing while all logs are available. */
const MISSING_MS_MAX = 10_000;
/** A feed's times never decrease, so it can't continue after a clock was far ahead. */
const AHEAD_MS_MAX = 60_000;

/** A cursor is JSON: the time, and each log's id, epoch, position and taken positions. Archives store it. */
const count = pipe(number(), integer(), minValue(0));
const cursorSchema = tupleWithRest([count], tupleWithRest([count, count, count], count));

function parseCursor(text: string): [LanePosition[], number] {
  try {
    const [time, ...lanes] = parse(cursorSchema, JSON.parse(text));
    return [lanes.map(([log, epoch, position, ...taken]) => ({ log, epoch, position, taken })), time];
  } catch {
    throw new FeedGap("the cursor is invalid");
  }
}

export class LogReader implements CommittedChanges {
  isCurrent = true;
  readonly #access: LogAccess;
  readonly #codec: FeedCodec;
  readonly #merge: LogMerge;
  #ends: readonly LogPrefix[] = [];
  /** The size of the entries that were read since the last consistent point. */
  #readBytes = 0;
  #isClosed = false;
  /** The position at the last report. */
  #reported: { readonly at: number; readonly prefixes: readonly LogPrefix[] } | undefined;

  constructor(start: string | SnapshotCut, access: LogAccess, codec: FeedCodec) {
    this.#access = access;
    this.#codec = codec;
    this.#merge = typeof start === "string"
      ? new LogMerge(...parseCursor(start), codec)
      : new LogMerge(start.prefixes.map((prefix) => ({ ...prefix, taken: [] })), start.to, codec);
  }

  get time(): number {
    return this.#merge.time;
  }
  get cursor(): string {
    const lanes = this.#merge.lanes.map(({ position }) => position);
    return JSON.stringify([
      this.time,
      ...lanes.map(({ log, epoch, position, taken }) => [log, epoch, position, ...taken]),
    ]);
  }
  close(): void {
    this.#isClosed = true;
  }

  async next(sink: ChangeSink): Promise<void> {
    const merge = this.#merge;
    this.#report();
    if (this.isCurrent) {
      merge.horizon = merge.dueBy = await this.#readEnds();
      if (merge.time > merge.horizon + AHEAD_MS_MAX) throw new FeedGap("the clock has been set back");
      for (const lane of merge.lanes) lane.dueEnd = lane.read.position;
      this.isCurrent = false;
    }
    for (let waitedMs = 0;;) {
      const stop = await this.#findSuccessors() ? merge.advance(sink) : undefined;
      if (stop === "point" || stop === "current") {
        this.#readBytes = 0;
        return void (this.isCurrent = stop === "current");
      }
      if (stop === "replaced") this.#useEnds();
      else if (stop === undefined || !await this.#readLanes(stop === "incomplete")) {
        if (waitedMs > MISSING_MS_MAX) {
          throw new FeedGap(
            stop === "incomplete" ? "a flush or transaction hasn't reached all shards" : "no node has the next changes",
          );
        }
        const pauseMs = Math.min(PAUSE_MS_MAX, 1 + waitedMs);
        waitedMs += pauseMs;
        await sleep(pauseMs, this.#access.clock);
        await this.#readEnds();
      }
    }
  }

  /** Reports the position of the report before, because the reader may not have stored the latest changes. */
  #report(): void {
    const { clock, keep } = this.#access;
    if (keep === undefined || clock.now() - (this.#reported?.at ?? -Infinity) < REPORT_MS) return;
    const prefixes = this.#merge.lanes.map(({ position }) => position);
    keep(this.#reported?.prefixes ?? prefixes);
    this.#reported = { at: clock.now(), prefixes };
  }

  async aimAt({ prefixes, from, to }: SnapshotCut): Promise<void> {
    const merge = this.#merge;
    await this.#readEnds();
    const targets = merge.lanes.map(({ log }) => prefixes.find((prefix) => prefix.log === log));
    const fits = ({ read, end }: LogLane, target: LogPrefix | undefined) =>
      target !== undefined && target.epoch === end?.epoch && target.position <= end.position &&
      target.position >= read.position;
    if (!this.#hasCurrentLogs || !merge.lanes.every((lane, i) => fits(lane, targets[i]))) {
      throw new Error("a primary or the ring changed while the snapshot began");
    }
    for (const [i, lane] of merge.lanes.entries()) lane.dueEnd = (lane.end = targets[i]!).position;
    [merge.horizon, merge.dueBy, this.isCurrent] = [from, to, false];
  }
  isAt({ prefixes }: SnapshotCut): boolean {
    return this.#merge.lanes.every(({ position: { log, position, taken } }) =>
      taken.length === 0 && prefixes.some((prefix) => prefix.log === log && prefix.position === position)
    );
  }

  /** Returns a time before which all acknowledged writes are within the new ends. */
  async #readEnds(): Promise<number> {
    const { clock } = this.#access;
    for (const since = clock.now(); !this.#isClosed && clock.now() - since < UNAVAILABLE_MS_MAX;) {
      const time = Math.floor(clock.wall());
      const ends = await this.#access.readEnds();
      if (ends !== undefined) {
        this.#ends = ends;
        this.#useEnds();
        return time;
      }
      await sleep(Math.min(PAUSE_MS_MAX, 5 + (clock.now() - since) / 4), clock);
    }
    throw new Error("some keys have no quorum");
  }
  #useEnds(): void {
    for (const lane of this.#merge.lanes) {
      if (lane.hasEnded) continue;
      lane.end = this.#ends.find(({ log }) => log === lane.log);
      lane.hasEnded = lane.end === undefined;
    }
  }
  get #hasCurrentLogs(): boolean {
    const { lanes } = this.#merge;
    return lanes.length === this.#ends.length && !lanes.some(({ hasEnded }) => hasEnded);
  }
  /** Returns false if the ring has changed, and it isn't known yet how. */
  async #findSuccessors(): Promise<boolean> {
    const merge = this.#merge;
    if (this.#hasCurrentLogs) return true;
    merge.successors ??= (await this.#ask({ type: "successors", logs: merge.lanes.map(({ log }) => log) }))?.logs;
    return merge.successors !== undefined;
  }

  /** Returns false if nothing could be read. */
  async #readLanes(readsAhead: boolean): Promise<boolean> {
    if (readsAhead && this.#readBytes > this.#access.aheadBytesMax) {
      throw new FeedGap("too many writes have followed a flush or transaction that hasn't reached all shards");
    }
    const lanes = this.#merge.lanes.filter(({ hasUnread, head }) => hasUnread && (readsAhead || head === undefined));
    // A lane that is already ahead would otherwise grow with each transaction.
    const behind = Math.min(...lanes.map(({ readTime }) => readTime));
    const wanted = readsAhead ? lanes.filter(({ readTime }) => readTime === behind) : lanes;
    return (await Promise.all(wanted.map((lane) => this.#readLane(lane)))).includes(true);
  }
  async #readLane(lane: LogLane): Promise<boolean> {
    const answer = await this.#ask({ type: "entries", after: lane.read, end: lane.end });
    if (answer === undefined) return false;
    lane.end = answer.end;
    lane.append(answer.bytes, answer.end.epoch, this.#codec);
    this.#readBytes += answer.bytes.length;
    return true;
  }
  /** Returns undefined if a node may have the answer later. */
  async #ask<T extends LogQuestion["type"]>(
    query: LogQuestion & { type: T },
  ): Promise<LogAnswer & { type: T } | undefined> {
    let [isFinal, reason] = [true, ""];
    for await (const answer of this.#access.ask(query)) {
      if (answer.type !== "none") return answer as LogAnswer & { type: T };
      isFinal &&= answer.isFinal;
      reason ||= answer.reason;
    }
    if (isFinal) throw new FeedGap(reason || "the logs from before a ring change or restart are gone");
  }
}
