/**
 * Lets WATCH outlast a ring change. A watch is a position in a log, and a change replaces logs. So each replica keeps
 * the last entries of the logs that have ended, and the next primary follows a key back through them:
 *
 *     log A  ....WATCH......|    log B  |..........|    log C  |......EXEC
 *
 * A key is unchanged only if this node has every entry from the WATCH on. Whatever is missing counts as a change.
 */
import type { Effect, KeyName, LogWatch } from "../../effects/effect.ts";
import { endOfEntry } from "../../effects/entry_codec.ts";
import { encodeLatin1 } from "../../lib/bytes.ts";
import type { KeySelection } from "../../ring/key_selection.ts";
import { EntryLog } from "../log/entry_log.ts";
import { LogMemory } from "../log/log_memory.ts";
import type { StoredLog } from "../log/stored_log.ts";
import { changesBetween } from "./log_replica_sets.ts";

/** Limits the entries that are kept of one change, the number of changes, and how long each is kept. */
const CHANGE_BYTES_MAX = 4 * 2 ** 20;
const CHANGES_MAX = 4;
export const ENDED_LOGS_MS = 300_000;

/** A log whose end all its voters have agreed on. */
export interface EndedLog {
  readonly id: number;
  readonly log: StoredLog;
  readonly keys: KeySelection;
}
type History = Pick<StoredLog, "epoch" | "hasChanged">;

/** A copy of a log's last entries. */
class Tail extends EntryLog implements History {
  readonly id: number;
  readonly keys: KeySelection;
  readonly epoch: StoredLog["epoch"];

  constructor({ id, log, keys }: EndedLog, bytesMax: number) {
    super(new LogMemory(Infinity, 0));
    this.id = id;
    this.keys = keys;
    this.epoch = log.epoch;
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
  #changes: readonly { readonly number: number; readonly restarts: number; readonly tails: readonly Tail[] }[] = [];

  /** `restarts` counts those of the datastore, in which keys can vanish without an entry. */
  constructor(readonly restarts: () => number) {}

  /** Copies the last entries of the logs that the configuration `number` has replaced. */
  add(number: number, logs: readonly EndedLog[]): void {
    const bytes = logs.reduce((sum, { log }) => sum + log.bytes, 1);
    const tails = logs.map((ended) => new Tail(ended, CHANGE_BYTES_MAX * ended.log.bytes / bytes));
    this.#changes = [...this.#changes, { number, restarts: this.restarts(), tails }].slice(-CHANGES_MAX);
  }
  forget(number: number): void {
    this.#changes = this.#changes.filter((change) => change.number !== number);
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
