/** List commands. */
import { compareBytes } from "../../../core/lib/bytes.ts";
import { CommandError, syntaxError, wrongArgumentCount } from "../../../core/storage/embedded/command_error.ts";
import { End } from "../../../core/storage/embedded/data_types/lists.ts";
import { clampToSafe, INT64_MIN } from "../../../core/storage/embedded/numbers.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import {
  beginPop,
  checkTimeout,
  findExistingKey,
  findKey,
  findOrCreateKey,
  readCount,
  readKeyCount,
  readPopCount,
  readSignedCount,
} from "./arguments.ts";
import type { Call, Handler } from "./call.ts";
import { clampRange } from "./ranges.ts";

function push(end: End): Handler {
  return (call) => pushAll(call, findOrCreateKey(call, 1, KeyType.List), end);
}

/** LPUSHX and RPUSHX. */
function pushExisting(end: End): Handler {
  return (call) => {
    const id = findKey(call, 1, KeyType.List);
    if (id === 0) call.out.integer(0);
    else pushAll(call, id, end);
  };
}

function pushAll(call: Call, id: number, end: End): void {
  const { lists, keyspace } = call.dataset;
  for (let i = 2; i < call.argCount; i++) lists.push(id, end, call.bytes, call.startOf(i), call.endOf(i));
  keyspace.setCount(id, keyspace.count + call.argCount - 2);
  call.out.integer(keyspace.count);
}

function pop(end: End, name: string): Handler {
  return (call) => {
    if (call.argCount > 3) throw wrongArgumentCount(name);
    const count = call.argCount === 3 ? readCount(call, 2, 0) : undefined;
    const id = findKey(call, 1, KeyType.List);
    if (count !== undefined) {
      if (id === 0) call.out.nilArray();
      else popMany(call, id, count, end);
    } else if (id === 0) call.out.nil();
    else popOne(call, id, end);
  };
}

/** Pops an element of the list that `find` has just returned. */
function popOne(call: Call, id: number, end: End): void {
  const { lists, keyspace } = call.dataset;
  lists.pop(id, 1, end, call.out);
  keyspace.setCount(id, keyspace.count - 1);
}
/** Pops up to `count` elements. */
function popMany(call: Call, id: number, count: number, end: End): void {
  const { lists, keyspace } = call.dataset;
  const popped = Math.min(count, keyspace.count);
  call.out.array(popped);
  if (popped === 0) return;
  lists.pop(id, popped, end, call.out);
  keyspace.setCount(id, keyspace.count - popped);
}

export function lrange(call: Call): void {
  const { lists, keyspace } = call.dataset;
  const start = call.count(2);
  const stop = call.count(3);
  const id = findKey(call, 1, KeyType.List);
  const range = clampRange(start, stop, keyspace.count);
  if (range === undefined) return call.out.array(0);
  const [from, to] = range;
  call.out.array(to - from + 1);
  lists.write(id, keyspace.count, from, to, call.out);
}

/** Resolves a negative index. Returns undefined if the list has no such element. */
function readIndex(call: Call, arg: number, size: number): number | undefined {
  const value = call.count(arg);
  const index = value < 0 ? value + size : value;
  return index >= 0 && index < size ? index : undefined;
}

export function lindex(call: Call): void {
  const { lists, keyspace } = call.dataset;
  const id = findKey(call, 1, KeyType.List);
  if (id === 0) return call.out.nil();
  const index = readIndex(call, 2, keyspace.count);
  if (index === undefined) call.out.nil();
  else lists.write(id, keyspace.count, index, index, call.out);
}

export function lset(call: Call): void {
  const { lists, keyspace } = call.dataset;
  const id = findExistingKey(call, 1, KeyType.List);
  const index = readIndex(call, 2, keyspace.count);
  if (index === undefined) throw new CommandError("ERR index out of range");
  lists.set(id, keyspace.count, index, call.arg(3));
  call.out.status("OK");
}

export function linsert(call: Call): void {
  const { lists, keyspace } = call.dataset;
  const word = call.word(2);
  if (word !== "before" && word !== "after") throw new CommandError(syntaxError);
  const id = findKey(call, 1, KeyType.List);
  if (id === 0) return call.out.integer(0);
  if (!lists.insert(id, keyspace.count, call.arg(3), word === "before", call.arg(4))) return call.out.integer(-1);
  keyspace.setCount(id, keyspace.count + 1);
  call.out.integer(keyspace.count);
}

export function lrem(call: Call): void {
  const { lists, keyspace } = call.dataset;
  const count = call.dialect.checksRemovalCount ? readSignedCount(call, 2) : call.count(2);
  const id = findKey(call, 1, KeyType.List);
  if (id === 0) return call.out.integer(0);
  const limit = count === 0 ? keyspace.count : Math.abs(count);
  const removed = lists.remove(id, keyspace.count, call.arg(3), limit, count < 0 ? End.Right : End.Left);
  if (removed > 0) keyspace.setCount(id, keyspace.count - removed);
  call.out.integer(removed);
}

export function ltrim(call: Call): void {
  const { lists, keyspace } = call.dataset;
  const start = call.count(2);
  const stop = call.count(3);
  const id = findKey(call, 1, KeyType.List);
  call.out.status("OK");
  if (id === 0) return;
  const range = clampRange(start, stop, keyspace.count);
  if (range === undefined) return keyspace.remove(id);
  const [from, to] = range;
  lists.trim(id, keyspace.count, from, to);
  keyspace.setCount(id, to - from + 1);
}

interface PositionOptions {
  rank: number;
  /** Undefined: the reply is a single index, not an array. */
  count: number | undefined;
  /** 0 for the whole list. */
  maxLength: number;
}

function readPositionOptions(call: Call): PositionOptions {
  const options: PositionOptions = { rank: 1, count: undefined, maxLength: 0 };
  for (let i = 3; i < call.argCount; i += 2) {
    const word = call.word(i);
    if (i + 1 >= call.argCount) throw new CommandError(syntaxError);
    if (word === "rank") options.rank = readRank(call, i + 1);
    else if (word === "count") options.count = readCount(call, i + 1, 0, "ERR COUNT can't be negative");
    else if (word === "maxlen") options.maxLength = readCount(call, i + 1, 0, "ERR MAXLEN can't be negative");
    else throw new CommandError(syntaxError);
  }
  return options;
}

function readRank(call: Call, index: number): number {
  const rank = call.dialect.checksBounds ? readSignedCount(call, index) : call.number(index);
  if (rank === 0) {
    throw new CommandError(
      "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list",
    );
  }
  // Redis 7.0 negates it, which overflows. The result is the first match from the end.
  return rank === INT64_MIN ? -1 : clampToSafe(rank);
}

export function lpos(call: Call): void {
  const { lists, keyspace } = call.dataset;
  const { out } = call;
  const { rank, count, maxLength } = readPositionOptions(call);
  const id = findKey(call, 1, KeyType.List);
  const size = keyspace.count;
  const found = id === 0 ? [] : lists.indexesOf(id, size, call.arg(2), {
    end: rank < 0 ? End.Right : End.Left,
    skip: Math.abs(rank) - 1,
    limit: count === undefined ? 1 : count === 0 ? size : count,
    within: maxLength === 0 ? size : maxLength,
  });
  if (count !== undefined) {
    out.array(found.length);
    for (const index of found) out.integer(index);
  } else if (found.length === 0) out.nil();
  else out.integer(found[0]!);
}

function readEnd(call: Call, index: number): End {
  const word = call.word(index);
  if (word !== "left" && word !== "right") throw new CommandError(syntaxError);
  return word === "left" ? End.Left : End.Right;
}

export function lmove(call: Call): void {
  move(call, readEnd(call, 3), readEnd(call, 4));
}

export function rpoplpush(call: Call): void {
  move(call, End.Right, End.Left);
}

function move(call: Call, from: End, to: End): void {
  const { lists, keyspace } = call.dataset;
  const source = call.arg(1);
  const destination = call.arg(2);
  const sourceId = findKey(call, 1, KeyType.List);
  if (sourceId === 0) return call.out.nil();
  const sourceCount = keyspace.count;
  const isRotation = compareBytes(source, destination) === 0;
  // The destination's type is checked before the reply, and the reply's size before any change.
  if (!isRotation) findKey(call, 2, KeyType.List);
  keyspace.load(sourceId);
  const index = from === End.Left ? 0 : sourceCount - 1;
  lists.write(sourceId, sourceCount, index, index, call.out);
  // Setting the count to 0 in between would remove the key, and with it the expiry.
  if (isRotation) return lists.push(sourceId, to, lists.take(sourceId, from));
  const destinationId = findOrCreateKey(call, 2, KeyType.List);
  const destinationCount = keyspace.count;
  keyspace.load(destinationId);
  const value = lists.take(sourceId, from);
  lists.push(destinationId, to, value);
  keyspace.setCount(destinationId, destinationCount + 1);
  keyspace.setCount(sourceId, sourceCount - 1);
}

export function lmpop(call: Call): void {
  popFromFirst(call, 1);
}

/** `countArg` is the index of the number of keys. */
function popFromFirst(call: Call, countArg: number): void {
  const endArg = readKeyCount(call, countArg) + countArg + 1;
  if (endArg >= call.argCount) throw new CommandError(syntaxError);
  const end = readEnd(call, endArg);
  const count = readPopCount(call, endArg + 1);
  if (beginPop(call, countArg + 1, endArg, KeyType.List, 2)) popMany(call, call.dataset.keyspace.id, count, end);
}

/** BLPOP and BRPOP. As in a Redis transaction, blocking commands don't wait here: see blocking_store.ts. */
function blockingPop(end: End): Handler {
  return (call) => {
    const timeoutArg = call.argCount - 1;
    checkTimeout(call, timeoutArg);
    if (beginPop(call, 1, timeoutArg, KeyType.List, 2)) popOne(call, call.dataset.keyspace.id, end);
  };
}

export function blmove(call: Call): void {
  const [from, to] = [readEnd(call, 3), readEnd(call, 4)];
  checkTimeout(call, 5);
  move(call, from, to);
}

export function brpoplpush(call: Call): void {
  checkTimeout(call, 3);
  move(call, End.Right, End.Left);
}

export function blmpop(call: Call): void {
  checkTimeout(call, 1);
  popFromFirst(call, 2);
}

export const lpush = push(End.Left);
export const rpush = push(End.Right);
export const lpushx = pushExisting(End.Left);
export const rpushx = pushExisting(End.Right);
export const lpop = pop(End.Left, "lpop");
export const rpop = pop(End.Right, "rpop");
export const blpop = blockingPop(End.Left);
export const brpop = blockingPop(End.Right);
