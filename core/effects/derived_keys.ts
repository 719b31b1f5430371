/**
 * Remembers for a moment which keys the log has derived from others (`SUNIONSTORE d s`). If it turns out a little later
 * that `s` wasn't the same everywhere at that time, `d` can differ too.
 */
import type { Effect, KeyName } from "./effect.ts";

/** Maximum number of source keys. `KEYS_MAX` limits the derived keys per source. */
const SOURCES_MAX = 1_000;
const KEYS_MAX = 16;

interface Derived {
  /** When the last key was derived, ms. */
  readonly at: number;
  readonly keys: readonly KeyName[];
}

export class DerivedKeys {
  /** The derived keys by the name of their source, the oldest first. */
  readonly #derived = new Map<string, Derived>();
  readonly #keysReadBy: (effect: Effect) => readonly KeyName[];
  readonly #now: () => number;
  readonly #keptMs: number;

  /** `keysReadBy` is called for effects with `readsOtherKeys`. */
  constructor(keysReadBy: (effect: Effect) => readonly KeyName[], now: () => number, keptMs: number) {
    this.#keptMs = keptMs;
    this.#keysReadBy = keysReadBy;
    this.#now = now;
  }

  /** Ignores effects that don't read other keys. */
  add(effects: readonly Effect[]): void {
    const at = this.#now();
    for (const [i, effect] of effects.entries()) {
      if (!effect.readsOtherKeys) continue;
      // An effect has the keys of one database. If MOVE or COPY has changed another one, the next effect has that key.
      const next = effects[i + 1];
      const changed = (next?.readsOtherKeys && next.database !== effect.database ? [effect, next] : [effect])
        .flatMap(({ database, keys }) => keys.map((key) => ({ database, key })));
      for (const source of this.#keysReadBy(effect).map(nameOf)) {
        const before = this.#derived.get(source)?.keys ?? [];
        const added = changed.filter((key) => nameOf(key) !== source);
        if (added.length === 0) continue;
        const others = before.filter((key) => !added.some((other) => nameOf(other) === nameOf(key)));
        this.#derived.delete(source);
        this.#derived.set(source, { at, keys: [...added, ...others].slice(0, KEYS_MAX) });
      }
    }
    for (const source of this.#derived.keys()) {
      if (this.#derived.size <= SOURCES_MAX) return;
      this.#derived.delete(source);
    }
  }

  /** Returns and forgets the keys that were derived from `source`. */
  take(source: KeyName): readonly KeyName[] {
    if (this.#derived.size === 0) return [];
    const derived = this.#derived.get(nameOf(source));
    if (derived === undefined) return [];
    this.#derived.delete(nameOf(source));
    return this.#now() - derived.at < this.#keptMs ? derived.keys : [];
  }
}

function nameOf({ database, key }: KeyName): string {
  return `${database} ${key}`;
}
