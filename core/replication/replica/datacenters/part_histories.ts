/**
 * The histories (log/part_history.ts) of the keys that have recently had late changes. They are only a cache of the log:
 * a history is dropped when it is no longer used, and is built again if it is needed after all. Together, they
 * have at most `PARTS_MAX` parts.
 */
import type { Entry } from "../../../effects/log_entry.ts";
import type { PartCodec } from "../../../effects/parts.ts";
import { TIMESTAMPS_PER_MS } from "../../log/hybrid_clock.ts";
import type { KeyChanges } from "../../log/key_changes.ts";
import { PartHistory, PARTS_MAX } from "../../log/part_history.ts";
import type { StoredLog } from "../../log/stored_log.ts";

/** A history reaches this much further back than needed, because a third datacenter's changes may be older still. */
const MARGIN = 1000 * TIMESTAMPS_PER_MS;
/** A history that is needed for a longer span than this belongs to a backlog, and takes long to build. */
const BACKLOG_SPAN = 10 * MARGIN;
const BACKLOG_EXCESS = 32;
const UNUSED_MS = 2000;
/** A history takes over 1 KB even without parts. At this number, the half that was used least recently is dropped. */
const HISTORIES_MAX = 32_768;

interface Cached {
  readonly history: PartHistory;
  /** It has the key's changes from this timestamp on, as far as they are logged up to `end`. */
  readonly since: number;
  end: number;
  usedAt: number;
  /** The size of the history that `#size` includes. */
  size: number;
}

export class PartHistories {
  readonly #log: StoredLog;
  readonly #codec: PartCodec | undefined;
  readonly #now: () => number;
  /** In the order of their last use. */
  readonly #cached = new Map<string, Cached>();
  #size = 0;

  constructor(log: StoredLog, codec: PartCodec | undefined, now: () => number) {
    this.#log = log;
    this.#codec = codec;
    this.#now = now;
  }

  has(name: string): boolean {
    return this.#cached.has(name);
  }
  clear(): void {
    this.#cached.clear();
    this.#size = 0;
  }
  dropUnused(): void {
    this.#dropUnused(Infinity);
  }
  /** Also drops used histories, until at most `count` are left. */
  #dropUnused(count: number): void {
    for (const [name, { usedAt }] of this.#cached) {
      if (this.#cached.size <= count && this.#now() - usedAt < UNUSED_MS) break;
      this.#take(name);
    }
  }
  #take(name: string): Cached | undefined {
    const cached = this.#cached.get(name);
    this.#cached.delete(name);
    this.#size -= cached?.size ?? 0;
    return cached;
  }

  /** Adds an entry that isn't logged yet to the key's history, if it has one. */
  add(name: string, entry: Entry): void {
    this.#cached.get(name)?.history.add(entry, 0);
  }

  /** Continues the key's history up to the position `end`. If it has none, the new one begins at `timestamp`. */
  keep(name: string, changes: KeyChanges, timestamp: number, end: number): PartHistory {
    const since = this.#cached.get(name)?.since;
    const history = this.of(name, changes, since === undefined ? timestamp : since + MARGIN);
    this.#cached.get(name)!.end = end;
    return history;
  }
  /** Returns the history of a key's changes since `timestamp`, including those of the entries `unlogged`. */
  of(name: string, changes: KeyChanges, timestamp: number, unlogged: readonly Entry[] = []): PartHistory {
    let cached = this.#take(name);
    if (cached === undefined || timestamp < cached.since || isMostlyOlder(cached, timestamp, changes)) {
      cached = { history: new PartHistory(name, this.#codec), since: timestamp - MARGIN, end: 0, usedAt: 0, size: 0 };
      for (const entry of unlogged) cached.history.add(entry, 0);
    }
    for (const positions of [changes.sums, changes.ordered]) this.#addLogged(cached, positions);
    Object.assign(cached, { end: this.#log.end, usedAt: this.#now(), size: cached.history.size });
    if (this.#size + cached.size > PARTS_MAX) this.clear();
    if (this.#cached.size >= HISTORIES_MAX) this.#dropUnused(HISTORIES_MAX / 2);
    this.#cached.set(name, cached);
    this.#size += cached.size;
    return cached.history;
  }
  #addLogged({ history, since, end }: Cached, positions: readonly number[]): void {
    const log = this.#log;
    const after = Math.max(end, log.oldest);
    const found: number[] = [];
    for (let i = positions.length - 1; i >= 0 && positions[i]! > after; i--) {
      const position = positions[i]!;
      const { id, timestamp } = log.headAt(position);
      if (timestamp >= since && position !== found.at(-1)) found.push(position);
      // An entry that was first logged here is newer than all entries before it.
      else if (timestamp < since && log.isFirstAt(id, position) && !log.isBackdated(position)) break;
    }
    for (const position of found.reverse()) history.add(log.at(position), position);
  }
}

/** True if so much of a history is older than `timestamp` that a shorter one should replace it. */
function isMostlyOlder({ history, since }: Cached, timestamp: number, { changed }: KeyChanges): boolean {
  const excess = timestamp - Math.max(since, history.oldest - MARGIN);
  const needed = changed.timestamp - timestamp;
  return excess > 2 * MARGIN + (needed > BACKLOG_SPAN ? BACKLOG_EXCESS * needed : needed);
}
