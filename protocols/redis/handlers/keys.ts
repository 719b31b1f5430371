/** Commands on keys of any type. */
import { compareBytes } from "../../../core/lib/bytes.ts";
import { CommandError, syntaxError } from "../../../core/storage/embedded/command_error.ts";
import { KeyType, typeNames } from "../../../core/storage/embedded/schema.ts";
import { findExistingKey, findKey } from "./arguments.ts";
import type { Call, Handler } from "./call.ts";
import { readDatabase, sameObject } from "./databases.ts";

/** In Redis smaller integers are shared objects, with a fixed reference count. */
const SHARED_INTEGERS = 10000;
const SHARED_REFCOUNT = 2147483647;

export function del(call: Call): void {
  let removed = 0;
  for (let i = 1; i < call.argCount; i++) if (call.dataset.keyspace.delete(call.arg(i))) removed++;
  call.out.integer(removed);
}

/** A key that is given twice counts twice. */
export function exists(call: Call): void {
  let found = 0;
  for (let i = 1; i < call.argCount; i++) if (call.dataset.keyspace.peek(call.arg(i)) !== 0) found++;
  call.out.integer(found);
}
export function touch(call: Call): void {
  let found = 0;
  for (let i = 1; i < call.argCount; i++) if (call.dataset.keyspace.find(call.arg(i)) !== 0) found++;
  call.out.integer(found);
}

/** STRLEN, LLEN, SCARD and the like: the number of bytes or elements of a key of this type. */
export function size(type: KeyType): Handler {
  return (call) => {
    findKey(call, 1, type);
    call.out.integer(call.dataset.keyspace.count);
  };
}

export function type(call: Call): void {
  const { keyspace } = call.dataset;
  keyspace.peek(call.arg(1));
  call.out.status(typeNames[keyspace.type]);
}

export function rename(call: Call): void {
  call.dataset.moves.rename(findExistingKey(call, 1), call.arg(2));
  call.out.status("OK");
}

export function renamenx(call: Call): void {
  const { keyspace, moves } = call.dataset;
  const id = findExistingKey(call, 1);
  if (keyspace.find(call.arg(2)) !== 0) return call.out.integer(0);
  moves.rename(id, call.arg(2));
  call.out.integer(1);
}

export function copy(call: Call): void {
  const { dataset: { keyspace }, engine } = call;
  let target = call.dataset;
  let replace = false;
  for (let i = 3; i < call.argCount; i++) {
    const word = call.word(i);
    if (word === "replace") replace = true;
    else if (word === "db" && i + 1 < call.argCount) {
      target = engine.dataset(readDatabase(call, ++i));
    } else throw new CommandError(syntaxError);
  }
  if (target === call.dataset && compareBytes(call.arg(1), call.arg(2)) === 0) throw new CommandError(sameObject);
  if (keyspace.find(call.arg(1)) === 0) return call.out.integer(0);
  keyspace.load(keyspace.id);
  if (target.keyspace.find(call.arg(2)) !== 0) {
    if (!replace) return call.out.integer(0);
    target.keyspace.remove(target.keyspace.id);
  }
  const id = keyspace.find(call.arg(1));
  target.moves.copy(keyspace, id, call.arg(2));
  call.out.integer(1);
}

export function randomkey(call: Call): void {
  call.bulkOrNil(call.dataset.listing.randomKey());
}

/** A subcommand of OBJECT: replies null if the key doesn't exist. */
function object(reply: (call: Call, id: number, type: KeyType) => void): Handler {
  return (call) => {
    const { keyspace } = call.dataset;
    if (keyspace.peek(call.arg(2)) === 0) call.out.nil();
    else reply(call, keyspace.id, keyspace.type as KeyType);
  };
}

export const objectEncoding = object((call, id, keyType) => {
  call.out.bulkText(call.dataset.encodings.nameOf(id, keyType, call.dataset.keyspace.count));
});

export const objectRefcount = object((call, id, keyType) => {
  const { encodings } = call.dataset;
  const value = keyType === KeyType.String ? encodings.integerOf(id) : undefined;
  const shared = value !== undefined && value >= 0 && value < SHARED_INTEGERS;
  call.out.integer(shared ? SHARED_REFCOUNT : 1);
});

export const objectIdletime = object(({ dataset: { keyspace }, engine: { usage }, out }, id) => {
  if (usage.countsUses) throw new CommandError(`ERR An LFU maxmemory policy is selected, idle time not ${tracked}`);
  out.integer(usage.idleSecondsOf(keyspace.records.usageOf(id)));
});

export const objectFreq = object(({ dataset: { keyspace }, engine: { usage }, out }, id) => {
  if (!usage.countsUses) {
    throw new CommandError(`ERR An LFU maxmemory policy is not selected, access frequency not ${tracked}`);
  }
  out.integer(usage.frequencyOf(keyspace.records.usageOf(id)));
});
const tracked = "tracked. Please note that when switching between policies at runtime LRU and LFU data will take " +
  "some time to adjust.";

export function memoryUsage(call: Call): void {
  const { keyspace, encodings } = call.dataset;
  let samples = 5;
  for (let i = 3; i < call.argCount; i++) {
    if (call.word(i) !== "samples" || i + 1 >= call.argCount) throw new CommandError(syntaxError);
    samples = call.count(++i);
    if (samples < 0) throw new CommandError(syntaxError);
  }
  // As in Redis, it is neither a hit nor a miss.
  const { hits, misses } = call.engine.usage;
  const id = keyspace.peek(call.arg(2));
  Object.assign(call.engine.usage, { hits, misses });
  if (id === 0) call.out.nil();
  else call.out.integer(encodings.bytesOf(id, keyspace.type as KeyType, samples));
}
