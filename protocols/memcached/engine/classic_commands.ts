/** The classic Memcached commands (doc/protocol.txt of memcached 1.6). */
import { ItemMark } from "../../../core/storage/embedded/data_types/items.ts";
import { addDelta, nonNumeric, parseItemNumber, writeNumber } from "./arithmetic.ts";
import type { ItemCall, ItemHandler } from "./call.ts";
import { countArithmetic } from "./counts.ts";
import { resultLines, storeItem, StoreMode } from "./store_item.ts";

function get({ items, out, request, arg }: ItemCall, withCas: boolean): void {
  for (let i = request.keyArg; i < request.argCount; i++) {
    const key = arg(i);
    if (items.load(key) === 0) continue;
    items.fetched();
    out.value(key, items.flags, items.value, withCas ? items.cas : undefined);
  }
  out.end();
}

/** Returns the value even if the new expiry is in the past. */
function getAndTouch({ items, counts, out, limited, request, arg, number }: ItemCall, withCas: boolean): void {
  // A reply that is too large must fail before the first item is touched. A single item always fits.
  const hasSeveralKeys = request.argCount > request.keyArg + 1;
  for (let i = request.keyArg, bytes = 0; hasSeveralKeys && i < request.argCount; i++) {
    if (items.load(arg(i)) !== 0) limited?.checkRoom(bytes += items.value.length);
  }
  const expiresAt = items.expiryOf(number(1));
  for (let i = request.keyArg; i < request.argCount; i++) {
    const key = arg(i);
    const isFound = items.load(key) !== 0;
    counts[isFound ? "touch_hits" : "touch_misses"]++;
    if (!isFound) continue;
    items.fetched();
    items.expireAt(expiresAt);
    out.value(key, items.flags, items.value, withCas ? items.cas : undefined);
  }
  out.end();
}

function store(mode: StoreMode): ItemHandler {
  return (call) => {
    const { items, out, request, arg, number } = call;
    const result = storeItem(call, mode, {
      key: arg(1),
      value: arg(request.argCount - 1),
      flags: number(2),
      expiresAt: items.expiryOf(number(3)),
      cas: mode === StoreMode.Cas ? number(5) : 0,
      binaryKey: false,
      allowStale: false,
    });
    out.line(resultLines[result]);
  };
}

function arithmetic(increments: boolean): ItemHandler {
  return ({ items, counts, out, arg, unsigned }) => {
    const key = arg(1);
    const isFound = items.load(key) !== 0;
    countArithmetic(counts, increments, isFound);
    if (!isFound) return out.line("NOT_FOUND");
    const value = parseItemNumber(items.value);
    if (value === undefined) return out.line(nonNumeric);
    const number = addDelta(value, unsigned(2), increments);
    writeNumber(items, key, number, ItemMark.BinaryKey);
    out.line(number.toString());
  };
}

export const classicCommands: Readonly<Record<string, ItemHandler>> = {
  get: (call) => get(call, false),
  bget: (call) => get(call, false),
  gets: (call) => get(call, true),
  gat: (call) => getAndTouch(call, false),
  gats: (call) => getAndTouch(call, true),
  set: store(StoreMode.Set),
  add: store(StoreMode.Add),
  replace: store(StoreMode.Replace),
  append: store(StoreMode.Append),
  prepend: store(StoreMode.Prepend),
  cas: store(StoreMode.Cas),
  incr: arithmetic(true),
  decr: arithmetic(false),
  touch({ items, counts, out, arg, number }) {
    const isFound = items.load(arg(1)) !== 0;
    counts[isFound ? "touch_hits" : "touch_misses"]++;
    if (!isFound) return out.line("NOT_FOUND");
    items.fetched();
    items.expireAt(items.expiryOf(number(2)));
    out.line("TOUCHED");
  },
  delete({ items, counts, out, arg }) {
    const id = items.load(arg(1));
    counts[id === 0 ? "delete_misses" : "delete_hits"]++;
    if (id === 0) return out.line("NOT_FOUND");
    items.remove(id);
    out.line("DELETED");
  },
  flush_all({ items, out, request, now, number }) {
    const time = request.argCount > 1 ? items.expiryOf(number(1)) : 0;
    items.flush(time > now ? time : 0);
    out.line("OK");
  },
  // The engine has no log level.
  verbosity: ({ out }) => out.line("OK"),
};
