/**
 * Memcached's meta commands (doc/protocol.txt of memcached 1.6). Flags are processed in the order of the request, which
 * matters: `mg k T30 t` returns the new time to live, `mg k t T30` the old one.
 */
import { encode, NO_BYTES } from "../../../core/lib/bytes.ts";
import { ItemMark } from "../../../core/storage/embedded/data_types/items.ts";
import { addDelta, nonNumeric, parseItemNumber, writeNumber } from "./arithmetic.ts";
import type { ItemCall, ItemHandler } from "./call.ts";
import { countArithmetic } from "./counts.ts";
import { resultCodes, storeItem, StoreMode, StoreResult } from "./store_item.ts";

/** The flags of a request. */
class Flags {
  readonly #call: ItemCall;
  readonly #first: number;
  readonly #end: number;

  constructor(call: ItemCall, first: number, end: number) {
    this.#call = call;
    this.#first = first;
    this.#end = end;
  }

  /** Returns the flag's argument index; 0 if the request doesn't have it. */
  find(letter: string): number {
    for (let arg = this.#first; arg < this.#end; arg++) if (this.letter(arg) === letter) return arg;
    return 0;
  }
  has(letter: string): boolean {
    return this.find(letter) > 0;
  }
  letter(arg: number): string {
    const { request } = this.#call;
    return String.fromCharCode(request.bytes[request.argStart(arg)]!);
  }
  /** The flag's number, or the default if the request doesn't have the flag. */
  number(letter: string, defaultValue: number): number {
    const arg = this.find(letter);
    return arg > 0 ? this.#call.number(arg, 1) : defaultValue;
  }
  unsigned(letter: string, defaultValue: bigint): bigint {
    const arg = this.find(letter);
    return arg > 0 ? this.#call.unsigned(arg, 1) : defaultValue;
  }
  mode(): string {
    const arg = this.find("M");
    return arg > 0 ? String.fromCharCode(this.#call.arg(arg)[1]!) : "";
  }
  each(visit: (letter: string, arg: number) => void): void {
    for (let arg = this.#first; arg < this.#end; arg++) visit(this.letter(arg), arg);
  }

  /** Writes the flags that every reply returns: opaque and key. */
  echo(letter: string, arg: number, binaryKey: boolean): void {
    const { out } = this.#call;
    if (letter === "O") out.echo(this.#call.arg(arg));
    else if (letter === "k") out.key(this.#call.arg(1), binaryKey);
  }
  /** Writes a reply without other flags. */
  reply(code: string): void {
    const { out } = this.#call;
    out.meta(code);
    const binary = this.has("b");
    this.each((letter, arg) => this.echo(letter, arg, binary));
    out.metaEnd();
  }
}

/** Returns the remaining time in seconds; -1 for never. */
function timeToLive({ items, now }: ItemCall): number {
  if (items.expiresAt === 0) return -1;
  return Math.max(0, Math.ceil((items.expiresAt - now) / 1000));
}

function metaGet(call: ItemCall): void {
  const { items, out, arg, number } = call;
  const flags = new Flags(call, 2, call.request.argCount);
  const key = arg(1);
  const created = items.load(key) === 0 && flags.has("N");
  if (created) items.store(key, NO_BYTES, 0, 0, flags.has("b") ? ItemMark.BinaryKey : 0);
  if (flags.has("T")) call.counts[items.id === 0 ? "touch_misses" : "touch_hits"]++;
  if (items.id === 0) return flags.reply("EN");
  // A client that names the item's CAS value has the value already.
  const withValue = flags.has("v") && flags.number("C", -1) !== items.cas;
  out.meta(withValue ? `VA ${items.value.length}` : "HD");
  let won = created;
  flags.each((letter, index) => {
    switch (letter) {
      case "T":
        return items.expireAt(items.expiryOf(number(index, 1)));
      case "N":
        return created ? items.expireAt(items.expiryOf(number(index, 1))) : undefined;
      case "R":
        won ||= (items.marks & ItemMark.Won) === 0 && items.expiresAt !== 0 &&
          items.expiresAt < items.expiryOf(number(index, 1));
        return;
      case "s":
        return out.flag("s", items.value.length);
      case "t":
        return out.flag("t", timeToLive(call));
      case "c":
        return out.flag("c", items.cas);
      case "f":
        return out.flag("f", items.flags);
      case "l":
        return out.flag("l", items.idleSeconds);
      case "h":
        return out.flag("h", items.wasFetched ? 1 : 0);
      default:
        return flags.echo(letter, index, (items.marks & ItemMark.BinaryKey) !== 0);
    }
  });
  const alreadyWon = (items.marks & ItemMark.Won) !== 0;
  if (alreadyWon) out.flag("Z");
  if ((items.marks & ItemMark.Stale) !== 0) {
    out.flag("X");
    won ||= !alreadyWon;
  }
  if (won) {
    out.flag("W");
    if (!alreadyWon) items.mark(items.marks | ItemMark.Won);
  }
  out.metaEnd(withValue ? items.value : undefined);
  if (!flags.has("u")) items.fetched();
}

const storeModes: Readonly<Record<string, StoreMode>> = {
  "": StoreMode.Set,
  S: StoreMode.Set,
  E: StoreMode.Add,
  A: StoreMode.Append,
  P: StoreMode.Prepend,
  R: StoreMode.Replace,
};

function metaSet(call: ItemCall): void {
  const { items, out, request, arg } = call;
  const flags = new Flags(call, 3, request.argCount - 1);
  let mode = storeModes[flags.mode()]!;
  if (flags.has("C") && (mode === StoreMode.Set || mode === StoreMode.Replace)) mode = StoreMode.Cas;
  const creates = (mode === StoreMode.Append || mode === StoreMode.Prepend) && flags.has("N") &&
    items.load(arg(1)) === 0;
  const value = arg(request.argCount - 1);
  const result = storeItem(call, creates ? StoreMode.Add : mode, {
    key: arg(1),
    value,
    flags: flags.number("F", 0),
    expiresAt: items.expiryOf(flags.number(creates ? "N" : "T", 0)),
    cas: flags.number("C", 0),
    binaryKey: flags.has("b"),
    allowStale: flags.has("I"),
  });
  if (result === StoreResult.TooLarge) return out.line(resultCodes[result]);
  out.meta(resultCodes[result]);
  flags.each((letter, index) => {
    if (letter === "c") out.flag("c", result === StoreResult.Stored ? items.cas : 0);
    else if (letter === "s") out.flag("s", (result === StoreResult.Stored ? items.value : value).length);
    else flags.echo(letter, index, flags.has("b"));
  });
  out.metaEnd();
}

function metaDelete(call: ItemCall): void {
  const { items, arg } = call;
  const flags = new Flags(call, 2, call.request.argCount);
  const id = items.load(arg(1));
  call.counts[id === 0 ? "delete_misses" : "delete_hits"]++;
  if (id === 0) return flags.reply("NF");
  if (flags.has("C") && flags.number("C", 0) !== items.cas) return flags.reply("EX");
  const marks = items.marks & ItemMark.BinaryKey | (flags.has("I") ? ItemMark.Stale : 0);
  const expiresAt = items.expiryOf(flags.number("T", 0));
  if (flags.has("x")) items.store(arg(1), NO_BYTES, flags.number("F", 0), expiresAt, marks);
  else if (flags.has("I")) {
    if (flags.has("T")) items.expireAt(expiresAt);
    items.mark(marks, true);
  } else items.remove(id);
  flags.reply("HD");
}

function metaArithmetic(call: ItemCall): void {
  const { items, out, arg, number } = call;
  const flags = new Flags(call, 2, call.request.argCount);
  const key = arg(1);
  const binary = flags.has("b") ? ItemMark.BinaryKey : 0;
  let result: bigint;
  const created = items.load(key) === 0;
  const increments = flags.mode() !== "D" && flags.mode() !== "-";
  countArithmetic(call.counts, increments, !created);
  if (created) {
    if (!flags.has("N")) return flags.reply("NF");
    result = flags.unsigned("J", 0n);
    items.store(key, encode(result.toString()), 0, 0, binary);
  } else {
    const cas = flags.number("C", 0);
    const value = parseItemNumber(items.value);
    if (value === undefined && (items.value.length === 0 || cas === 0 || cas === items.cas)) {
      return out.line(nonNumeric);
    }
    if (cas !== 0 && cas !== items.cas) return flags.reply("EX");
    result = addDelta(value!, flags.unsigned("D", 1n), increments);
    writeNumber(items, key, result, ItemMark.BinaryKey);
  }
  const text = result.toString();
  const withValue = flags.has("v");
  out.meta(withValue ? `VA ${text.length}` : "HD");
  flags.each((letter, index) => {
    if (letter === "c") out.flag("c", items.cas);
    else if (letter === "t") out.flag("t", timeToLive(call));
    else if (letter === "T" || (letter === "N" && created)) items.expireAt(items.expiryOf(number(index, 1)));
    else flags.echo(letter, index, binary !== 0);
  });
  out.metaEnd(withValue ? encode(text) : undefined);
}

function metaDebug(call: ItemCall): void {
  const { items, out, arg } = call;
  const key = arg(1);
  if (items.load(key) === 0) return out.line("EN");
  out.debug(key, (items.marks & ItemMark.BinaryKey) !== 0, [
    ["exp", timeToLive(call)],
    ["la", items.idleSeconds],
    ["cas", items.cas],
    ["fetch", items.wasFetched ? "yes" : "no"],
    ["cls", 0],
    ["size", key.length + items.value.length],
  ]);
}

/** Refuses flag E, a CAS value chosen by the client: it could collide with a generated one. */
function refuseExplicitCas(handler: ItemHandler, firstFlag: number, dataArgs: number): ItemHandler {
  return (call) => {
    const flags = new Flags(call, firstFlag, call.request.argCount - dataArgs);
    if (flags.has("E")) return call.out.line("CLIENT_ERROR the embedded engine does not support flag E");
    handler(call);
  };
}

export const metaCommands: Readonly<Record<string, ItemHandler>> = {
  mg: refuseExplicitCas(metaGet, 2, 0),
  ms: refuseExplicitCas(metaSet, 3, 1),
  md: refuseExplicitCas(metaDelete, 2, 0),
  ma: refuseExplicitCas(metaArithmetic, 2, 0),
  me: metaDebug,
};
