/**
 * The replies to OBJECT ENCODING and MEMORY USAGE. The engine's forms are its own, so the encoding is the one
 * that Redis 8.8 would use for the same content and settings.
 */
import type { KeyRecords } from "../memory/key_records.ts";
import { parseInteger } from "../numbers.ts";
import { KeyType } from "../schema.ts";
import type { EngineSettings } from "../settings.ts";
import type { Arrays } from "./arrays.ts";
import type { Hashes } from "./hashes.ts";
import type { Lists } from "./lists.ts";
import type { Sets } from "./sets.ts";
import type { SortedSets } from "./sorted_sets.ts";
import type { Streams } from "./streams.ts";
import { StringForm, type Strings } from "./strings.ts";

/** A string has the encoding `embstr` up to this size, together with its key. */
const EMBEDDED_STRING_BYTES_MAX = 41;
/** The size of a list's listpack if `list-max-listpack-size` is -1, and the limit if that setting counts elements. */
const [LISTPACK_BYTES_MIN, COUNTED_LISTPACK_BYTES] = [4096, 8192];
const INTEGER_BYTES_MAX = 20;

/** What packing typically saves of a name or value, and of the id of a stream's entry. */
const [SAVED_BYTES, SAVED_ID_BYTES] = [4, 16];

/** The data types of a database. */
interface Types {
  readonly strings: Strings;
  readonly lists: Lists;
  readonly sets: Sets;
  readonly sortedSets: SortedSets;
  readonly hashes: Hashes;
  readonly streams: Streams;
  readonly arrays: Arrays;
}

export class Encodings {
  readonly #types: Types;
  readonly #records: KeyRecords;
  readonly #settings: EngineSettings["values"];

  constructor(types: Types, records: KeyRecords, settings: EngineSettings) {
    this.#types = types;
    this.#records = records;
    this.#settings = settings.values;
  }

  /** `count`: the key's number of elements. */
  nameOf(id: number, type: KeyType, count: number): string {
    switch (type) {
      case KeyType.String:
        return this.#stringEncoding(id);
      case KeyType.List:
        return this.#isSmallList(id, count) ? "listpack" : "quicklist";
      case KeyType.Set:
        if (this.#isIntegerSet(id, count)) return "intset";
        return this.#fitsListpack("set", count, () => this.#types.sets.longestOf(id)) ? "listpack" : "hashtable";
      case KeyType.SortedSet:
        return this.#fitsListpack("zset", count, () => this.#types.sortedSets.longestOf(id)) ? "listpack" : "skiplist";
      case KeyType.Hash:
        if (!this.#fitsListpack("hash", count, () => this.#types.hashes.longestOf(id))) return "hashtable";
        return this.#records.hasExpiringFields(id) ? "listpackex" : "listpack";
      case KeyType.Item:
        return "raw";
      case KeyType.Stream:
        return "stream";
      case KeyType.Array:
        return "sliced-array";
    }
  }

  /** The value of a string with the encoding `int`, else undefined. */
  integerOf(id: number): number | bigint | undefined {
    if (this.#records.formOf(id) !== StringForm.Written || this.#records.sizeOf(id) > INTEGER_BYTES_MAX) {
      return undefined;
    }
    return parseInteger(this.#types.strings.copy(id));
  }

  /** Estimates the size of a key in memory from the average size of its first `samples` elements (0 for all). */
  bytesOf(id: number, type: KeyType, samples: number): number {
    const bytes = this.#records.bytesOf(id);
    if (this.#records.isCold(id)) return bytes;
    const { lists, sets, sortedSets, hashes, streams, arrays } = this.#types;
    if (type === KeyType.Array) return bytes + arrays.bytesOf(id, samples);
    if (type === KeyType.List) return bytes + lists.bytesOf(id, samples);
    if (type === KeyType.Set) return bytes + sets.bytesOf(id, samples);
    if (type === KeyType.SortedSet) return bytes + sortedSets.bytesOf(id, samples);
    if (type === KeyType.Hash) return bytes + hashes.bytesOf(id, samples);
    return type === KeyType.Stream ? bytes + streams.bytesOf(id, samples) : bytes;
  }

  /** Estimates how much smaller packing makes a key in memory than in the file, where numbers are text. */
  savedBytesOf(id: number): number {
    const records = this.#records;
    if (records.isString(id) || records.isCold(id)) return 0;
    const { sets, streams } = this.#types;
    const [type, count] = [records.typeOf(id), records.sizeOf(id)];
    if (type === KeyType.Stream) {
      const last = count === 0 ? [] : streams.read(streams.slice(id, count - 1, 1))[0]!.fields;
      const names = last.filter((_, i) => i % 2 === 0);
      return count * names.reduce((sum, { length }) => sum + length + SAVED_BYTES, SAVED_ID_BYTES);
    }
    if (type === KeyType.List) return count * SAVED_BYTES;
    if (type === KeyType.Array || !sets.elements.isPacked(sets.keyspace.valueOf(id))) return 0;
    return count * SAVED_BYTES * (type === KeyType.Set ? 1 : 2);
  }

  #stringEncoding(id: number): string {
    if (this.#records.formOf(id) === StringForm.Changed) return "raw";
    if (this.integerOf(id) !== undefined) return "int";
    return this.#records.nameOf(id).length + this.#records.sizeOf(id) <= EMBEDDED_STRING_BYTES_MAX ? "embstr" : "raw";
  }

  #isSmallList(id: number, count: number): boolean {
    const limit = this.#settings["list-max-listpack-size"];
    const bytesMax = limit < 0 ? LISTPACK_BYTES_MIN << (-limit - 1) : COUNTED_LISTPACK_BYTES;
    if (count > (limit < 0 ? bytesMax / 2 : Math.max(1, limit))) return false;
    // A listpack has 7 bytes of its own, and about 2 or 4 for each element.
    let bytes = 7;
    const bulk = (element: Uint8Array, start = 0, end = element.length) =>
      void (bytes += end - start + (end - start < 64 ? 2 : 4));
    this.#types.lists.write(id, count, 0, count - 1, { bulk });
    return bytes <= bytesMax;
  }
  #isIntegerSet(id: number, count: number): boolean {
    if (count > this.#settings["set-max-intset-entries"]) return false;
    const { sets } = this.#types;
    return sets.elementsOf(id).every((member) => parseInteger(sets.nameOf(id, member)) !== undefined);
  }
  /** `longest` returns the size of the longest element. */
  #fitsListpack(type: "hash" | "set" | "zset", count: number, longest: () => number): boolean {
    return count <= this.#settings[`${type}-max-listpack-entries`] &&
      longest() <= this.#settings[`${type}-max-listpack-value`];
  }
}
