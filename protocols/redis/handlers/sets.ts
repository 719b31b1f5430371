/** Commands on a single set. Those that combine several sets are in set_algebra.ts. */
import { CommandError, syntaxError } from "../../../core/storage/embedded/command_error.ts";
import { pickElements } from "../../../core/storage/embedded/data_types/random_picks.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { findKey, findOrCreateKey, readCount, readSignedCount } from "./arguments.ts";
import type { Call } from "./call.ts";
import { scanElements } from "./scan.ts";

export function sadd(call: Call): void {
  const { sets, keyspace } = call.dataset;
  const id = findOrCreateKey(call, 1, KeyType.Set);
  let added = 0;
  for (let i = 2; i < call.argCount; i++) if (sets.add(id, call.bytes, call.startOf(i), call.endOf(i))) added++;
  if (added > 0) keyspace.setCount(id, keyspace.count + added);
  call.out.integer(added);
}

export function srem(call: Call): void {
  const { sets, keyspace } = call.dataset;
  const id = findKey(call, 1, KeyType.Set);
  let removed = 0;
  if (id !== 0) { for (let i = 2; i < call.argCount; i++) if (sets.delete(id, call.arg(i))) removed++; }
  if (removed > 0) keyspace.setCount(id, keyspace.count - removed);
  call.out.integer(removed);
}

export function sismember(call: Call): void {
  call.out.integer(hasMember(call, findKey(call, 1, KeyType.Set), 2) ? 1 : 0);
}

export function smismember(call: Call): void {
  const id = findKey(call, 1, KeyType.Set);
  call.out.array(call.argCount - 2);
  for (let i = 2; i < call.argCount; i++) call.out.integer(hasMember(call, id, i) ? 1 : 0);
}

/** Whether the set `id` has the member in argument `index`. */
function hasMember(call: Call, id: number, index: number): boolean {
  return call.dataset.sets.has(id, call.bytes, call.startOf(index), call.endOf(index));
}

export function smembers(call: Call): void {
  const { keyspace } = call.dataset;
  const id = findKey(call, 1, KeyType.Set);
  if (id === 0) call.out.set(0);
  else writeSet(call, keyspace.valueOf(id));
}

/** Replies with all members of a value. */
export function writeSet({ dataset: { sets: { elements } }, out }: Call, set: number): void {
  out.set(elements.size(set));
  elements.visit(set, (member) => {
    const { bytes, start, end } = elements.name(set, member);
    out.bulk(bytes, start, end);
  });
}

export function smove(call: Call): void {
  const { sets, keyspace } = call.dataset;
  const member = call.arg(3);
  const source = findKey(call, 1, KeyType.Set);
  if (source === 0) return call.out.integer(0);
  const size = keyspace.count;
  const destination = findKey(call, 2, KeyType.Set);
  const destinationSize = keyspace.count;
  if (source === destination) return call.out.integer(sets.has(source, member) ? 1 : 0);
  keyspace.load(destination);
  if (!sets.delete(source, member)) return call.out.integer(0);
  keyspace.setCount(source, size - 1);
  const id = destination !== 0 ? destination : keyspace.create(call.arg(2), KeyType.Set);
  if (sets.add(id, member)) keyspace.setCount(id, destinationSize + 1);
  call.out.integer(1);
}

export function spop(call: Call): void {
  const { sets, keyspace, random } = call.dataset;
  if (call.argCount > 3) throw new CommandError(syntaxError);
  const hasCount = call.argCount === 3;
  const wanted = hasCount ? readCount(call, 2, 0) : 1;
  const id = findKey(call, 1, KeyType.Set);
  const size = keyspace.count;
  const count = Math.min(wanted, size);
  if (count === 0) return hasCount ? call.out.set(0) : call.out.nil();
  keyspace.load(id);
  if (hasCount && count === size) writeSet(call, keyspace.valueOf(id));
  else if (hasCount) {
    call.out.set(count);
    const members = pickElements(sets, id, count, random);
    for (const member of members) sets.writeName(id, member, call.out);
    // A removal can move the other members.
    for (const name of members.map((member) => sets.nameOf(id, member).slice())) sets.delete(id, name);
  } else {
    const member = sets.elements.random(keyspace.valueOf(id), random);
    sets.writeName(id, member, call.out);
    sets.remove(id, member);
  }
  keyspace.setCount(id, size - count);
}

export function srandmember(call: Call): void {
  const { sets, keyspace, random } = call.dataset;
  if (call.argCount > 3) throw new CommandError(syntaxError);
  const hasCount = call.argCount === 3;
  const count = hasCount ? readSignedCount(call, 2) : 1;
  const id = findKey(call, 1, KeyType.Set);
  if (hasCount) {
    const elements = id === 0 || count === 0 ? [] : pickElements(sets, id, count, random);
    call.out.array(elements.length);
    for (const element of elements) sets.writeName(id, element, call.out);
  } else if (id === 0) call.out.nil();
  else sets.writeName(id, sets.elements.random(keyspace.valueOf(id), random), call.out);
}

export function sscan(call: Call): void {
  const { sets } = call.dataset;
  scanElements(call, KeyType.Set, sets, 1, (id, element) => sets.writeName(id, element, call.out));
}
