/**
 * KEYS, SCAN, HSCAN, SSCAN and ZSCAN.
 *
 * A cursor is a position in the order of a hash table (memory/hash_table.ts), which depends only on the names. So no
 * state is kept between calls, an element that exists from the first call to the last is returned exactly once, and a
 * scan can continue on another replica.
 */
import { CURSOR_LIMIT, CURSOR_STEP } from "../../../core/frontend/cursors.ts";
import { decodeLatin1 } from "../../../core/lib/bytes.ts";
import { Glob } from "../../../core/lib/glob.ts";
import { CommandError, syntaxError } from "../../../core/storage/embedded/command_error.ts";
import type { Collection } from "../../../core/storage/embedded/data_types/collection.ts";
import { KeyType, typeNames } from "../../../core/storage/embedded/schema.ts";
import { findKey } from "./arguments.ts";
import type { Call } from "./call.ts";
import { writeData } from "./reply_data.ts";

class ScanOptions {
  /** Undefined if everything matches. */
  glob: Glob | undefined;
  /** How many elements to examine in one call, at least 1. */
  count = 10;
  /** Only keys of this type, named as in the reply to TYPE. */
  type: string | undefined;
  /** NOVALUES of HSCAN, NOSCORES of ZSCAN. */
  isNamesOnly = false;
}

const UINT64_MAX = 18446744073709551615n;

/** SCAN's cursors are multiples of this. Any other is a coordinator's or a server's (server/server_cursors.ts). */
const KEYS_STEP = 2 * CURSOR_STEP;
/** The same for the other scans. It makes pages larger only beyond 8 million elements. */
const ELEMENTS_STEP = 2 ** 8;

/** Reads a cursor as C's strtoul does. A cursor that this engine can't have issued restarts the scan. */
function readCursor(call: Call, index: number, step: number): number {
  // strtoul stops at a zero byte, and skips spaces.
  const text = decodeLatin1(call.arg(index)).split("\0", 1)[0]!.replace(/^[ \t-\r]+/, "");
  if (!/^(\+?\d+|-0+)$/.test(text)) throw new CommandError("ERR invalid cursor");
  const value = BigInt(text.replace(/^[+-]/, ""));
  if (value > UINT64_MAX) throw new CommandError("ERR invalid cursor");
  return value >= CURSOR_LIMIT || Number(value) % step !== 0 ? 0 : Number(value);
}

/** Reads the options from argument `first` on. `scanned`: the type of the key; undefined for SCAN. */
function readOptions(call: Call, first: number, scanned?: KeyType): ScanOptions {
  const options = new ScanOptions();
  for (let i = first; i < call.argCount; i++) {
    const word = call.word(i);
    if (word === "novalues") {
      if (scanned !== KeyType.Hash) throw new CommandError("ERR NOVALUES option can only be used in HSCAN");
      options.isNamesOnly = true;
    } else if (word === "noscores" && scanned === KeyType.SortedSet) options.isNamesOnly = true;
    else if (i + 1 >= call.argCount) throw new CommandError(syntaxError);
    else if (word === "count") {
      options.count = call.count(++i);
      if (options.count < 1) throw new CommandError(syntaxError);
    } else if (word === "match") {
      const glob = new Glob(call.arg(++i));
      options.glob = glob.matchesAll ? undefined : glob;
    } else if (word === "type" && scanned === undefined) options.type = call.word(++i);
    else throw new CommandError(syntaxError);
  }
  return options;
}

export function keys(call: Call): void {
  const glob = new Glob(call.arg(1));
  const { listing } = call.dataset;
  if (glob.literal) return writeData(call.out, findKey(call, 1) === 0 ? [] : [call.arg(1)]);
  const names = listing.matching(glob);
  call.out.array(names.length);
  for (let i = 0; i < names.length; i++) names.write(i, call.out);
}

export function scan(call: Call): void {
  const { listing } = call.dataset;
  const cursor = readCursor(call, 1, KEYS_STEP);
  const { glob, count, type } = readOptions(call, 2);
  const found: Uint8Array[] = [];
  const next = listing.scan(cursor, count, (key, keyType) => {
    if (type !== undefined && typeNames[keyType] !== type) return;
    if (glob === undefined || glob.matches(key)) found.push(key);
  }, KEYS_STEP);
  call.out.array(2);
  call.out.bulkText(String(next));
  writeData(call.out, found);
}

/**
 * Redis keeps a collection up to this size in compact form: it has an order of its own, and a scan returns it in one
 * reply.
 */
const SMALL_MAX = 512;

/** Runs HSCAN, SSCAN or ZSCAN. `write` writes the `width` values of an element. */
export function scanElements(
  call: Call,
  type: KeyType,
  source: Collection,
  width: number,
  write: (id: number, element: number) => void,
): void {
  const { keyspace } = call.dataset;
  const { out } = call;
  const cursor = readCursor(call, 2, ELEMENTS_STEP);
  const id = keyspace.find(call.arg(1), type);
  out.array(2);
  if (id === 0) {
    // Redis doesn't check the options of a missing key.
    out.bulkText("0");
    return out.array(0);
  }
  const { glob, count, isNamesOnly } = readOptions(call, 3, type);
  let found: number[] = [];
  let next = 0;
  if (keyspace.count <= SMALL_MAX) found = source.elementsOf(id);
  else {next = source.elements.scan(keyspace.valueOf(id), cursor, count, (element) =>
      void found.push(element), ELEMENTS_STEP);}
  if (type === KeyType.Hash) found = found.filter((element) => !call.dataset.hashes.isHidden(id, element));
  if (glob !== undefined) found = found.filter((element) => glob.matches(source.nameOf(id, element)));
  out.bulkText(String(next));
  out.array(isNamesOnly ? found.length : found.length * width);
  for (const element of found) {
    if (isNamesOnly) source.writeName(id, element, out);
    else write(id, element);
  }
}
