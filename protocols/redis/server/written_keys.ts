/**
 * The names of the last keys that clients of this datacenter have changed, as a Redis server stores them. The server
 * stores no log entries, so after a restart only these names show which values are newer than those of another
 * datacenter.
 *
 * They are in a ring of pages, each a field of the journal that is written together with a record:
 *
 *     page    number | shard, entry, key | shard, entry, key | ...
 */
import { EffectKind } from "../../../core/effects/effect.ts";
import { EffectList } from "../../../core/effects/effect_list.ts";
import { addEffects, epochOf, positionOf } from "../../../core/effects/entry_codec.ts";
import { entryId, keyName } from "../../../core/effects/log_codec.ts";
import type { WrittenKey } from "../../../core/effects/replica_datastore.ts";
import { BinaryReader, integer } from "../../../core/lib/binary_codec.ts";
import { ByteWriter } from "../../../core/lib/bytes.ts";

const PAGES = 1024;
/** A page ends after the name that takes it over this size. Longer names are omitted. */
const PAGE_BYTES = 1024;

export class WrittenKeys {
  /** The pages that the server doesn't have yet, by their fields: negative numbers, which no shard has. */
  readonly changed = new Map<number, ByteWriter>();
  /** What the server had when the connection was opened, by shard, oldest first. */
  readonly stored = new Map<number, WrittenKey[]>();
  #number = 0;
  #page: ByteWriter | undefined;
  readonly #effects = new EffectList();
  readonly #entry = { replicaSet: 0, epoch: 0, position: 0 };

  /** Takes the pages out of the fields of the journal. */
  load(fields: Map<string, Uint8Array>): void {
    const pages = [...fields].filter(([field]) => Number(field) < 0).map(([field, bytes]) => {
      fields.delete(field);
      const input = new BinaryReader(bytes);
      return { number: integer.read(input), input };
    });
    this.stored.clear();
    for (const { number, input } of pages.sort((a, b) => a.number - b.number)) {
      if (number > this.#number) [this.#number, this.#page] = [number, undefined];
      while (input.offset < input.end) {
        const replicaSet = integer.read(input);
        if (!this.stored.has(replicaSet)) this.stored.set(replicaSet, []);
        this.stored.get(replicaSet)!.push({ id: entryId.read(input), ...keyName.read(input) });
      }
    }
  }

  /** Empties all pages. */
  clear(): void {
    const empty = new ByteWriter();
    integer.write(this.#number, empty);
    for (let page = 0; page < Math.min(PAGES, this.#number + 1); page++) this.changed.set(-1 - page, empty);
    this.#page = undefined;
    this.stored.clear();
  }

  /** Adds the keys of the entry at `offset`. */
  add(replicaSet: number, bytes: Uint8Array, offset: number): void {
    const effects = this.#effects;
    this.#entry.replicaSet = replicaSet;
    this.#entry.epoch = epochOf(bytes, offset);
    this.#entry.position = positionOf(bytes, offset);
    effects.borrow(bytes);
    addEffects(bytes, offset, effects);
    effects.rewind();
    while (effects.next()) if (effects.kind !== EffectKind.Exact) effects.forEachKey(this.#addKey);
  }
  readonly #addKey = (database: number, bytes: Uint8Array, start: number, end: number): void => {
    if (end - start > PAGE_BYTES) return;
    if (this.#page === undefined || this.#page.length > PAGE_BYTES) {
      this.#page = new ByteWriter(2 * PAGE_BYTES);
      integer.write(++this.#number, this.#page);
    }
    const page = this.#page;
    this.changed.set(-1 - this.#number % PAGES, page);
    integer.write(this.#entry.replicaSet, page);
    entryId.write(this.#entry, page);
    integer.write(database, page);
    integer.write(end - start, page);
    page.copy(bytes, start, end);
  };
}
