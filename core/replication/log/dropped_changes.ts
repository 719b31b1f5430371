import type { Effect } from "../../effects/effect.ts";
import type { Entry } from "../../effects/log_entry.ts";
import { changesAllKeys, namesOf } from "./merge.ts";
import type { StoredLog } from "./stored_log.ts";

/** Names that are kept for one replica set. */
const NAMES_MAX = 200_000;

/**
 * The keys that a datacenter changed with entries that have left its log. If another datacenter lacks these entries, it
 * gets the values of these keys.
 */
export class DroppedChanges {
  /** For each key the position of the last such entry, oldest first. */
  readonly #names = new Map<string, number>();
  /** Changes up to this position are unknown. */
  #after = 0;
  /** The last position that was dropped. */
  #end = 0;
  readonly #log: Pick<StoredLog, "oldest">;

  /** `effectsOf`: the effects of an entry that count. */
  constructor(log: Pick<StoredLog, "oldest">, readonly effectsOf: (entry: Entry) => readonly Effect[]) {
    this.#log = log;
  }
  /** False if this replica got its log from another one, which had dropped the entries. */
  get #isKnown(): boolean {
    return this.#end === this.#log.oldest;
  }

  add(entry: Entry, position: number, isFromHere: boolean): void {
    if (position !== this.#end + 1) this.#forget(position - 1);
    this.#end = position;
    if (!isFromHere) return;
    for (const effect of this.effectsOf(entry)) {
      if (changesAllKeys(effect)) this.#forget(position);
      for (const name of namesOf(effect)) {
        this.#names.delete(name);
        this.#names.set(name, position);
      }
    }
    while (this.#names.size > NAMES_MAX) {
      const [name, changedAt] = this.#names.entries().next().value!;
      this.#names.delete(name);
      this.#after = changedAt;
    }
  }
  #forget(after: number): void {
    this.#names.clear();
    this.#after = after;
  }

  /** The keys that changed behind a position; undefined if they aren't known. */
  since(position: number): readonly string[] | undefined {
    if (!this.#isKnown || position < this.#after) return undefined;
    return [...this.#names].filter(([, changedAt]) => changedAt > position).map(([name]) => name);
  }
  /** True if the key changed behind a position; undefined if that isn't known. */
  hasChanged(name: string, position: number): boolean | undefined {
    if ((this.#names.get(name) ?? 0) > position) return true;
    return this.#isKnown && position >= this.#after ? false : undefined;
  }
}
