/**
 * Requests with several keys: finds the keys, splits a request into one part per owner, and merges the replies of the
 * parts.
 *
 * Keys are found by Redis' key specifications (https://redis.io/docs/latest/develop/reference/key-specs/).
 */
import { type ByteWriter, decode, decodeLatin1, MINUS, STAR, ZERO } from "../../../core/lib/bytes.ts";
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { Access, KeyList, Merge, Request, Routing } from "../../../core/pipeline/request.ts";
import { writeBulk, writeLine } from "../wire/build_request.ts";
import { elementsOf, integerAt, integerOf, ReplyCursor } from "../wire/reply_cursor.ts";
import { FIRST_COMMAND, numberAt, readCommand } from "../wire/transaction_codec.ts";
import { ARRAY, INTEGER, MAP, NULL } from "../wire/type_bytes.ts";
import type { KeySpec } from "./command_metadata.ts";
import type { CommandTable, RedisCommand } from "./command_table.ts";
import { mergeKeyspace } from "./keyspace.ts";

/**
 * Adds the argument indexes of all keys to `keys`, in order. Invalid arguments add none, and the datastore replies with
 * the error.
 */
export function findKeys(request: Request, keys: KeyList): void {
  const { metadata, isLearned, routing } = request.command as RedisCommand;
  // If MSET is missing a value, none of its parts may run.
  if (routing === Routing.Split && (request.argCount - 1) % metadata.keys.step !== 0) return keys.add(1);
  for (const spec of metadata.key_specs ?? []) findKeysOf(spec, request, keys);
  if (keys.count === 0 && metadata.keys.first > 0) {
    const last = metadata.keys.last < 0 ? request.argCount + metadata.keys.last : metadata.keys.last;
    for (let arg = metadata.keys.first; arg <= last && arg < request.argCount; arg += metadata.keys.step) keys.add(arg);
  }
  keys.hasScript = request.command.scripts === "run";
  keys.complete = !hasKeyPattern(request) && !(isLearned && keys.count === 0);
}

/** Adds the keys that a request may change. */
export function findWrittenKeys(request: Request, keys: KeyList): void {
  const { name, metadata, isOfModule, access } = request.command as RedisCommand;
  if (isOfModule && metadata.key_specs === undefined && access === Access.Write) return keys.add(metadata.keys.first);
  for (const spec of metadata.key_specs ?? []) {
    // Redis calls the keys of XREADGROUP read-only, although it changes their consumer groups.
    if (!spec.flags.includes("RO") || name === "xreadgroup") findKeysOf(spec, request, keys);
  }
}

/** Finds the keys of all commands in a transaction. */
export class TransactionKeys {
  readonly #table: CommandTable;
  readonly #request: Request;
  readonly #found = new KeyList();

  constructor(table: CommandTable) {
    this.#table = table;
    this.#request = new Request(table.unknown);
  }

  /** Adds the argument indexes of the transaction's keys to `keys`. */
  find(transaction: Request, keys: KeyList): void {
    const request = this.#request;
    for (let arg = FIRST_COMMAND; arg < transaction.argCount;) {
      const next = readCommand(this.#table, transaction, arg, request);
      const { routing } = request.command;
      if (routing === Routing.Owner && request.keyArg > 0) keys.add(arg + 1 + request.keyArg);
      else this.#addKeys(arg, keys);
      // FLUSHALL and KEYS concern the keys of all nodes.
      if (routing === Routing.AllNodes) keys.complete = false;
      arg = next;
    }
  }
  #addKeys(arg: number, keys: KeyList): void {
    const found = this.#found;
    found.clear();
    findKeys(this.#request, found);
    for (let i = 0; i < found.count; i++) keys.add(arg + 1 + found.args[i]!);
    if (!found.complete) keys.complete = false;
    if (found.hasScript) keys.hasScript = true;
  }
}

/** Adds the keys of one key specification. */
export function findKeysOf(spec: KeySpec, request: Request, keys: KeyList): void {
  const { begin_search: begin, find_keys: find } = spec;
  // Only SORT has unknown specifications: for the patterns of BY and GET, and for STORE, which is flagged OW
  // (overwrite).
  if (begin.type === "unknown" && spec.flags.includes("OW")) {
    const { store } = sortArguments(request);
    return store > 0 ? keys.add(store) : undefined;
  }
  let first = -1;
  if (begin.type === "index") first = begin.spec.index;
  else if (begin.type === "keyword") {
    first = findKeyword(request, begin.spec.keyword.toLowerCase(), begin.spec.startfrom);
  }
  if (first < 1 || first >= request.argCount) return;
  if (find.type === "range") {
    const { lastkey, keystep, limit } = find.spec;
    let last = lastkey >= 0 ? first + lastkey : request.argCount + lastkey;
    // A limit of 2 is the first half of the arguments: XREAD has as many IDs after its keys.
    if (limit > 1) last = first + Math.floor((request.argCount - first) / limit) - 1;
    for (let arg = first; arg <= last && arg < request.argCount; arg += keystep) keys.add(arg);
  } else if (find.type === "keynum") {
    const { keynumidx, firstkey, keystep } = find.spec;
    const countArg = first + keynumidx;
    if (countArg >= request.argCount) return;
    let left = numberAt(request, countArg);
    for (let arg = first + firstkey; left > 0 && arg < request.argCount; left--, arg += keystep) {
      keys.add(arg);
    }
  }
}

/**
 * True for SORT with a pattern after BY or GET: it reads keys that aren't arguments. `BY nosort` and `GET #` read none.
 */
export function hasKeyPattern(request: Request): boolean {
  const { name } = request.command;
  if (name !== "sort" && name !== "sort_ro") return false;
  return sortArguments(request).patterns.length > 0;
}

/**
 * Index of the argument after `keyword`, searched from index `from`, or backwards if it is negative; -1 if there is
 * none.
 */
function findKeyword(request: Request, keyword: string, from: number): number {
  const step = from < 0 ? -1 : 1;
  for (let arg = from < 0 ? request.argCount + from : from; arg > 0 && arg < request.argCount; arg += step) {
    if (request.isWord(arg, keyword)) return arg + 1;
  }
  return -1;
}

/** The indexes of SORT's patterns, and of its destination or 0. If STORE is repeated, Redis uses the last one. */
export function sortArguments(request: Request): { store: number; patterns: number[] } {
  const found = { store: 0, patterns: [] as number[] };
  for (let arg = 2; arg + 1 < request.argCount; arg++) {
    if (request.isWord(arg, "limit")) arg += 2;
    else if (request.isWord(arg, "store")) found.store = ++arg;
    else if (request.isWord(arg, "by") || request.isWord(arg, "get")) {
      if (request.arg(++arg).includes(STAR)) found.patterns.push(arg);
    }
  }
  return found;
}

/** Writes the part with the keys whose `partOf` is `part`, each with its other arguments (the values of MSET). */
export function writePart(
  request: Request,
  keys: KeyList,
  partOf: Int32Array,
  part: number,
  target: Request,
  out: ByteWriter,
): void {
  const argsPerKey = (request.command as RedisCommand).metadata.keys.step;
  let count = 0;
  for (let i = 0; i < keys.count; i++) if (partOf[i] === part) count++;
  writeLine(ARRAY, 1 + count * argsPerKey, out);
  let index = 0;
  const copyArg = (arg: number) => {
    const start = request.argStart(arg);
    const end = request.argEnd(arg);
    const offset = writeBulk(request.bytes, start, end, out);
    target.setArg(index++, offset, offset + end - start);
  };
  copyArg(0);
  for (let i = 0; i < keys.count; i++) {
    if (partOf[i] !== part) continue;
    for (let j = 0; j < argsPerKey; j++) copyArg(keys.args[i]! + j);
  }
  target.command = request.command;
  target.start = 0;
  target.end = out.length;
  target.argCount = index;
  target.keyArg = 1;
  target.cutStart = target.cutEnd = 0;
  target.quiet = 0;
}

/** Merges the replies of the parts into one. */
export function mergeReplies(
  merge: Merge,
  parts: readonly Reply[],
  partOf: Int32Array,
  keyCount: number,
  out: ByteWriter,
): void {
  if (merge === Merge.AnySucceeded) return copyReply(replyOfBusyServer(parts), out);
  const failed = parts.find((part) => part.kind === ReplyKind.Error);
  if (failed !== undefined) return copyReply(failed, out);
  switch (merge) {
    case Merge.Sum:
      return writeLine(INTEGER, parts.reduce((sum, part) => sum + integerOf(part), 0), out);
    case Merge.Min:
      return writeLine(INTEGER, Math.min(...parts.map(integerOf)), out);
    case Merge.KeyOrder:
      return mergeInKeyOrder(parts, partOf, keyCount, out);
    case Merge.Concat:
      return concatenate(parts, out);
    case Merge.Keyspace:
      return mergeKeyspace(parts, out);
    case Merge.And:
      return mergeAnd(parts, out);
    case Merge.AnyValue:
      return copyReply(parts.find((part) => !isNil(part)) ?? parts[0]!, out);
    case Merge.Union:
      return mergeUnion(parts, out);
    case Merge.UnionSize:
      return writeLine(INTEGER, unionOf(parts).size, out);
    case Merge.SumByName:
      return sumByName(parts, out);
    default:
      return copyReply(parts[0]!, out);
  }
}

/** Chooses the reply of a server that runs, or ran, a script, if there is one: the others say that they run none. */
function replyOfBusyServer(parts: readonly Reply[]): Reply {
  const succeeded = parts.filter((part) => part.kind !== ReplyKind.Error);
  if (succeeded.length === 0) return parts.find((part) => !isNotBusy(part)) ?? parts[0]!;
  return succeeded.find(namesScript) ?? succeeded[0]!;
}

function isNotBusy({ bytes, start, end }: Reply): boolean {
  return decode(bytes.subarray(start, end)).startsWith("-NOTBUSY");
}

/** Whether this is a reply to FUNCTION STATS with a script: `running_script` is its first field. */
function namesScript(reply: Reply): boolean {
  const { bytes, start } = reply;
  if (bytes[start] !== ARRAY && bytes[start] !== MAP) return false;
  return !new ReplyCursor().begin(reply).next().next().isNull;
}

function copyReply(reply: Reply, out: ByteWriter): void {
  out.copy(reply.bytes, reply.start, reply.end);
}

export function isNil({ bytes, start }: Reply): boolean {
  // `_`, `$-1` or `*-1`
  return bytes[start] === NULL || bytes[start + 1] === MINUS;
}

function mergeInKeyOrder(parts: readonly Reply[], partOf: Int32Array, keyCount: number, out: ByteWriter): void {
  const elements = parts.map(elementsOf);
  const next = parts.map(() => 0);
  writeLine(ARRAY, keyCount, out);
  for (let i = 0; i < keyCount; i++) {
    const part = partOf[i]!;
    const element = next[part]!++;
    out.copy(parts[part]!.bytes, elements[part]![element]!, elements[part]![element + 1]!);
  }
}

function concatenate(parts: readonly Reply[], out: ByteWriter): void {
  const elements = parts.map(elementsOf);
  const type = parts[0]!.bytes[parts[0]!.start]!;
  const values = elements.reduce((sum, offsets) => sum + offsets.length - 1, 0);
  writeLine(type, type === MAP ? values / 2 : values, out);
  parts.forEach((part, index) => {
    const offsets = elements[index]!;
    out.copy(part.bytes, offsets[0]!, offsets[offsets.length - 1]!);
  });
}

/** Returns the locations of the distinct elements of all arrays, indexed by their bytes in latin-1. */
function unionOf(parts: readonly Reply[]): Map<string, readonly [bytes: Uint8Array, start: number, end: number]> {
  const union = new Map<string, readonly [Uint8Array, number, number]>();
  for (const part of parts) {
    const offsets = elementsOf(part);
    for (let i = 0; i + 1 < offsets.length; i++) {
      const [start, end] = [offsets[i]!, offsets[i + 1]!];
      union.set(decodeLatin1(part.bytes, start, end), [part.bytes, start, end]);
    }
  }
  return union;
}

function mergeUnion(parts: readonly Reply[], out: ByteWriter): void {
  const union = unionOf(parts);
  writeLine(ARRAY, union.size, out);
  for (const [bytes, start, end] of union.values()) out.copy(bytes, start, end);
}

/** Merges arrays of names and integers. All have the names in the same order. */
function sumByName(parts: readonly Reply[], out: ByteWriter): void {
  const elements = parts.map(elementsOf);
  const [first, offsets] = [parts[0]!, elements[0]!];
  out.copy(first.bytes, first.start, offsets[0]);
  for (let i = 0; i + 2 < offsets.length; i += 2) {
    out.copy(first.bytes, offsets[i]!, offsets[i + 1]!);
    writeLine(
      INTEGER,
      parts.reduce((sum, { bytes }, part) => sum + integerAt(bytes, elements[part]![i + 1]! + 1), 0),
      out,
    );
  }
}

/** Merges arrays of 0 and 1 with a logical and for each element. */
function mergeAnd(parts: readonly Reply[], out: ByteWriter): void {
  const elements = parts.map(elementsOf);
  const count = elements[0]!.length - 1;
  writeLine(ARRAY, count, out);
  for (let i = 0; i < count; i++) {
    const all = parts.every((part, index) => part.bytes[elements[index]![i]! + 1] === ZERO + 1);
    writeLine(INTEGER, all ? 1 : 0, out);
  }
}

/**
 * Compares two aggregates of equal length as sets. `isMap`: an array of alternating fields and values (HGETALL in
 * RESP2).
 */
export function equalUnordered(a: Reply, b: Reply, isMap: boolean): boolean {
  const step = isMap || a.bytes[a.start] === MAP ? 2 : 1;
  const [first, second] = [a, b].map((reply) => {
    const offsets = elementsOf(reply);
    const length = Math.floor((offsets.length - 1) / step);
    return Array.from({ length }, (_, i) => decodeLatin1(reply.bytes, offsets[i * step]!, offsets[(i + 1) * step]!))
      .sort();
  }) as [string[], string[]];
  return first.length === second.length && first.every((element, i) => element === second[i]);
}
