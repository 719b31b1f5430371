/**
 * Makes freed memory usable for values of any size. A few blocks that stay in use keep their pages and segments from
 * being reused (memory/arena.ts). So a pass visits all keys in steps, and moves what it finds in the emptiest segments:
 *
 *     before    [a . . .] [b c . d] [. . e .] [f . g h]
 *     after               [b c a d]           [f e g h]
 *
 * It moves the records of keys too, so their ids change. An id or a handle is therefore valid only until the end of a
 * command, unless its key has a reader (large/value_readers.ts) or it is in one of `idSets`. A block that a pass
 * misses, for example because its key was renamed, stays valid.
 */
import { assert } from "../../lib/assert.ts";
import type { Clock } from "../../system/clock.ts";
import { SLICE_MS } from "../../system/slices.ts";
import type { Dataset } from "./dataset.ts";
import type { Keyspace } from "./keyspace.ts";
import type { Arena } from "./memory/arena.ts";
import type { IdSet } from "./memory/id_set.ts";
import type { EngineSettings } from "./settings.ts";

/** A pass begins when the free space exceeds both this fraction of the data and this size. */
const FREE_PART = 1 / 16;
export const FREE_BYTES_MIN = 8 << 20;
const SLICE_MS_MAX = 40;
const STEP_KEYS = 16;
const STEP_ELEMENTS = 256;
/** The pause after a pass that has emptied less than half of its segments. */
const FUTILE_PAUSE_MS = 10_000;

interface Parts {
  readonly arena: Arena;
  readonly clock: Clock;
  readonly settings: EngineSettings;
  readonly storedDatasets: readonly Dataset[];
}

export class Defragmentation {
  /** Sets of the ids of keys, which are kept up to date. */
  readonly idSets = new Set<IdSet>();
  readonly #parts: Parts;
  #pass: Generator<void> | undefined;
  #notBefore = -Infinity;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  get isRunning(): boolean {
    return this.#pass !== undefined;
  }
  /** True if `step` has work. */
  get isDue(): boolean {
    const { arena, clock } = this.#parts;
    if (this.isRunning) return true;
    return arena.freeBytes > this.#toleratedBytes && clock.now() >= this.#notBefore;
  }
  /** The length of the next slice. It grows with the memory beyond `maxmemory`, so that writers can't outrun a pass. */
  get sliceMs(): number {
    const { arena, settings: { values: { maxmemory } } } = this.#parts;
    const excess = maxmemory === 0
      ? 0
      : Math.min(arena.freeBytes, arena.reservedBytes - maxmemory) / this.#toleratedBytes;
    return Math.min(SLICE_MS_MAX, SLICE_MS * Math.max(1, excess) ** 3);
  }
  get #toleratedBytes(): number {
    return Math.max(FREE_BYTES_MIN, FREE_PART * this.#parts.arena.usedBytes);
  }
  /** Begins a pass that empties segments of this total size. */
  start(bytes: number): void {
    assert(!this.isRunning, "one pass runs at a time");
    this.#pass = this.#run(bytes);
  }
  /** Must be called between commands. Returns false at the end of a pass, or if none is due. */
  step(): boolean {
    if (!this.isDue) return false;
    // The other segments have room for the content of this many.
    if (!this.isRunning) this.start(this.#parts.arena.freeBytes);
    if (this.#pass!.next().done) this.#pass = undefined;
    return this.isRunning;
  }

  *#run(bytes: number): Generator<void> {
    const { arena, clock, storedDatasets } = this.#parts;
    arena.beginEvacuation(bytes);
    try {
      for (const dataset of storedDatasets) yield* this.#visit(dataset);
    } finally {
      if (arena.endEvacuation() > bytes / 2) this.#notBefore = clock.now() + FUTILE_PAUSE_MS;
    }
  }
  *#visit({ keyspace, moves, index }: Dataset): Generator<void> {
    let cursor = 0;
    do {
      assert(!keyspace.undo.isActive, "the undo log needs stable ids");
      const unfinished: [name: Uint8Array, cursor: number][] = [];
      cursor = moves.relocateKeys(cursor, STEP_KEYS, (id, moved) => {
        if (moved !== id) { for (const ids of this.idSets) ids.replace(id, moved); }
        const next = this.#moveValue(keyspace, moved, 0);
        if (next !== 0) unfinished.push([keyspace.records.nameOf(moved), next]);
      });
      yield;
      for (const [name, start] of unfinished) {
        for (let next = start; (next = this.#moveValue(keyspace, index.idOf(name), next)) !== 0;) yield;
      }
    } while (cursor !== 0);
    while ((cursor = index.relocateExpiringHashes(cursor, STEP_ELEMENTS)) !== 0) yield;
  }
  /** Returns the next cursor; 0 at the end. */
  #moveValue({ records, readers, types }: Keyspace, id: number, cursor: number): number {
    if (id === 0 || readers.of(id) !== undefined) return 0;
    const type = records.isCold(id) ? undefined : types[records.typeOf(id)];
    if (type !== undefined) return type.relocate(id, cursor, STEP_ELEMENTS);
    records.relocateValue(id);
    return 0;
  }
}
