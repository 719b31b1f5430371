/**
 * Lets WATCH and feeds outlast a ring change. Both hold positions in logs, and a change replaces logs. So each replica
 * keeps the last entries of the logs that have ended, and the next primary follows a watched key back through them:
 *
 *     log A  ....WATCH......|    log B  |..........|    log C  |......EXEC
 *
 * A key is unchanged only if this node has every entry from the WATCH on. Whatever is missing counts as a change.
 */
import type { Effect, KeyName, LogWatch } from "../../effects/effect.ts";
import { endOfEntry } from "../../effects/entry_codec.ts";
import { encodeLatin1 } from "../../lib/bytes.ts";
import type { KeySelection } from "../../ring/key_selection.ts";
import { EntryLog } from "./entry_log.ts";
import { LogMemory } from "./log_memory.ts";
import type { StoredLog } from "./stored_log.ts";
import { changesBetween } from "../cluster/log_replica_sets.ts";

/** Limits the entries that are kept of one change, the number of changes, and how long each is kept. */
const CHANGE_BYTES_MAX = 4 * 2 ** 20;
const CHANGES_MAX = 4;
export const ENDED_LOGS_MS = 300_000;
/** A feed lags further behind than a watch. */
const READ_CHANGE_BYTES_MAX = 16 * 2 ** 20;

/** A log whose end all its voters have agreed on. */
export interface EndedLog {
  readonly id: number;
  readonly log: StoredLog;
  readonly keys: KeySelection;
}
type History = Pick<StoredLog, "epoch" | "hasChanged">;
export type ReadableLog = Pick<StoredLog, "epoch" | "epochs" | "intactAfter" | "end" | "rangeAfter" | "headAt">;

/** The ids of all logs before and after a ring change. */
interface Succession {
  readonly from: readonly number[];
  readonly to: readonly number[];
}
interface RingChange extends Succession {
  readonly number: number;
  readonly restarts: number;
  readonly tails: readonly Tail[];
}

/** A copy of a log's last entries. */
class Tail extends EntryLog implements History {
  readonly id: number;
  readonly keys: KeySelection;
  readonly epoch: StoredLog["epoch"];
  readonly epochs: StoredLog["epochs"];

  constructor({ id, log, keys }: EndedLog, bytesMax: number) {
    super(new LogMemory(Infinity, 0));
    this.id = id;
    this.keys = keys;
    this.epoch = log.epoch;
    this.epochs = log.epochs;
    this.clear(log.startOf(log.end, bytesMax), { version: [], timestamp: 0 });
    while (this.end < log.end) {
      const { bytes, start, end } = log.rangeAfter(this.end, Infinity);
      const out = this.next(end - start);
      let offset = out.length;
      out.copy(bytes, start, end);
      for (; offset < out.length; offset = endOfEntry(out.bytes, offset)) this.added(out.bytes, offset);
    }
  }
}

export class EndedLogs {
  /** True once a feed has read from this node. */
  hasReaders = false;
  #changes: readonly RingChange[] = [];

  /** `restarts` counts those of the datastore, in which keys can vanish without an entry. */
  constructor(readonly restarts: () => number) {}

  /** Copies the last entries of the logs that the configuration `number` has replaced. */
  add(number: number, logs: readonly EndedLog[], ids: Succession): void {
    const bytesMax = this.hasReaders ? READ_CHANGE_BYTES_MAX : CHANGE_BYTES_MAX;
    const bytes = logs.reduce((sum, { log }) => sum + log.bytes, 1);
    const tails = logs.map((ended) => new Tail(ended, bytesMax * ended.log.bytes / bytes));
    this.#changes = [...this.#changes, { ...ids, number, restarts: this.restarts(), tails }].slice(-CHANGES_MAX);
  }
  forget(number: number): void {
    this.#changes = this.#changes.filter((change) => change.number !== number);
  }

  find(id: number): ReadableLog | undefined {
    return this.#changes.flatMap(({ tails }) => tails).find((tail) => tail.id === id);
  }
  /** The ids of all logs after the change that replaced some of `ids`. */
  successorsOf(ids: readonly number[]): readonly number[] | undefined {
    const areSame = (others: readonly number[]) => new Set(others).symmetricDifference(new Set(ids)).size === 0;
    const change = this.#changes.find(({ from, to }) => areSame(from) && !areSame(to));
    return change && [...new Set(change.to)];
  }

  /** True if a key may have changed since it was watched in `log`, whose id is `id`, or in an earlier log. */
  hasChanged(watch: LogWatch, id: number, log: History, isIgnored?: (effect: Effect) => boolean): boolean {
    const { keys, since } = watch;
    if (id === watch.log) return since.epoch !== log.epoch.epoch || log.hasChanged(keys, since.position, isIgnored);
    // The entries of an earlier epoch may be placeholders for lost writes.
    if (log.epoch.start > 0 || log.hasChanged(keys, 0, isIgnored)) return true;
    const change = this.#changes.findLast(({ number }) => changesBetween(number, id) === 0);
    if (change?.restarts !== this.restarts()) return true;
    const tailOf = ({ key, database }: KeyName) =>
      change.tails.find((tail) => tail.keys.has(encodeLatin1(key), 0, key.length, database));
    return [...Map.groupBy(keys, tailOf)].some(([tail, keys]) =>
      tail === undefined || this.hasChanged({ ...watch, keys }, tail.id, tail, isIgnored)
    );
  }
}
