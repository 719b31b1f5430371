/** The storage commands: `set`, `add`, `replace`, `append`, `prepend`, `cas` and `ms`. */
import { concatBytes } from "../../../core/lib/bytes.ts";
import { ItemMark } from "../../../core/storage/embedded/data_types/items.ts";
import { type ItemCall, tooLarge } from "./call.ts";

export const StoreMode = { Set: 0, Add: 1, Replace: 2, Append: 3, Prepend: 4, Cas: 5 } as const;
export type StoreMode = typeof StoreMode[keyof typeof StoreMode];

export const StoreResult = { Stored: 0, NotStored: 1, Exists: 2, NotFound: 3, TooLarge: 4 } as const;
export type StoreResult = typeof StoreResult[keyof typeof StoreResult];

/** The replies of the classic commands, by StoreResult. */
export const resultLines = ["STORED", "NOT_STORED", "EXISTS", "NOT_FOUND", tooLarge] as const;
/** The reply codes of `ms`, by StoreResult. */
export const resultCodes = ["HD", "NS", "EX", "NF", tooLarge] as const;

const casCounts = ["cas_hits", undefined, "cas_badval", "cas_misses", undefined] as const;

export interface Write {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly flags: number;
  /** Unix time in ms; 0 for never. */
  readonly expiresAt: number;
  /** The CAS value that the item must have; 0 if the request has none. */
  readonly cas: number;
  readonly binaryKey: boolean;
  /** Write even if the CAS value is older than the item's, and mark the item as stale (flag I of `ms`). */
  readonly allowStale: boolean;
}

/** Runs a storage command. `items` then holds the stored item. */
export function storeItem(call: ItemCall, mode: StoreMode, write: Write): StoreResult {
  const { counts } = call;
  const result = store(call, mode, write);
  if (result === StoreResult.TooLarge) counts.store_too_large++;
  else counts.cmd_set++;
  if (result === StoreResult.Stored) counts.total_items++;
  const casCount = mode === StoreMode.Cas ? casCounts[result] : undefined;
  if (casCount !== undefined) counts[casCount]++;
  return result;
}

function store({ items, itemBytesMax }: ItemCall, mode: StoreMode, write: Write): StoreResult {
  const binary = write.binaryKey ? ItemMark.BinaryKey : 0;
  const { key, value, cas } = write;
  if (key.length + value.length > itemBytesMax) {
    // Remove the old value, as memcached does, so that a cache doesn't return stale data.
    if (mode === StoreMode.Set && items.load(key) !== 0) items.remove(items.id);
    return StoreResult.TooLarge;
  }
  if (items.load(key) === 0) {
    if (mode === StoreMode.Cas) return StoreResult.NotFound;
    if (mode !== StoreMode.Set && mode !== StoreMode.Add) return StoreResult.NotStored;
    items.store(key, value, write.flags, write.expiresAt, binary);
    return StoreResult.Stored;
  }
  const casMatches = cas === items.cas;
  switch (mode) {
    case StoreMode.Add:
      items.touched();
      return StoreResult.NotStored;
    case StoreMode.Append:
    case StoreMode.Prepend: {
      if (cas !== 0 && !casMatches) return StoreResult.Exists;
      if (key.length + value.length + items.value.length > itemBytesMax) return StoreResult.TooLarge;
      const joined = mode === StoreMode.Append ? concatBytes(items.value, value) : concatBytes(value, items.value);
      items.store(key, joined, items.flags, items.expiresAt, items.marks & ItemMark.BinaryKey);
      return StoreResult.Stored;
    }
    case StoreMode.Cas:
      if (cas === 0) return StoreResult.Exists;
      if (casMatches) break;
      if (!write.allowStale || cas > items.cas) return StoreResult.Exists;
      items.store(key, value, write.flags, items.expiresAt, ItemMark.Stale | (items.marks & ItemMark.Won) | binary);
      return StoreResult.Stored;
  }
  items.store(key, value, write.flags, write.expiresAt, binary);
  return StoreResult.Stored;
}
