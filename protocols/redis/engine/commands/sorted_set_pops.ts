/** Commands that remove the members with the lowest or highest scores. */
import { CommandError, syntaxError } from "../../../../core/storage/embedded/command_error.ts";
import { KeyType } from "../../../../core/storage/embedded/schema.ts";
import { checkTimeout, findKey, readCount, readKeyCount, readPopCount } from "../arguments.ts";
import type { Call, Handler } from "../call.ts";
import { MemberForm, usualForm, writeMember, writeSelected } from "../member_replies.ts";
import { removeSelected } from "./sorted_set_ranges.ts";

/**
 * Selects up to `count` members of the sorted set that `find` has just returned, beginning with the highest score if
 * `max`.
 */
function selectEnd({ dataset: { sortedSets, keyspace } }: Call, id: number, count: number, max: boolean): void {
  sortedSets.select(id, 0, Math.min(count, keyspace.count), max);
}

/** ZPOPMIN and ZPOPMAX. */
function pop(max: boolean): Handler {
  return (call) => {
    if (call.argCount > 3) throw new CommandError(syntaxError);
    const hasCount = call.argCount === 3;
    const count = hasCount ? readCount(call, 2, 0) : 1;
    const id = findKey(call, 1, KeyType.SortedSet);
    selectEnd(call, id, count, max);
    // Without a count, RESP3 has a flat array too.
    writeSelected(call, id, hasCount ? usualForm(call.out, true) : MemberForm.Flat);
    removeSelected(call, id);
  };
}

export function zmpop(call: Call): void {
  popFromFirst(call, 1);
}

/** `countArg` is the index of the number of keys. */
function popFromFirst(call: Call, countArg: number): void {
  const endArg = readKeyCount(call, countArg) + countArg + 1;
  const end = endArg < call.argCount ? call.word(endArg) : "";
  if (end !== "min" && end !== "max") throw new CommandError(syntaxError);
  const count = readPopCount(call, endArg + 1);
  for (let i = countArg + 1; i < endArg; i++) {
    const id = findKey(call, i, KeyType.SortedSet);
    if (id === 0) continue;
    selectEnd(call, id, count, end === "max");
    call.out.array(2);
    call.out.bulk(call.arg(i));
    writeSelected(call, id, MemberForm.Pairs);
    return removeSelected(call, id);
  }
  call.out.nilArray();
}

/** BZPOPMIN and BZPOPMAX. As in a transaction of Redis, blocking commands don't wait here: see blocking_store.ts. */
function blockingPop(max: boolean): Handler {
  return (call) => {
    const { sortedSets } = call.dataset;
    const timeoutArg = call.argCount - 1;
    checkTimeout(call, timeoutArg);
    for (let i = 1; i < timeoutArg; i++) {
      const id = findKey(call, i, KeyType.SortedSet);
      if (id === 0) continue;
      selectEnd(call, id, 1, max);
      call.out.array(3);
      call.out.bulk(call.arg(i));
      writeMember(call, sortedSets.at(id, sortedSets.from), MemberForm.Flat);
      return removeSelected(call, id);
    }
    call.out.nilArray();
  };
}

export function bzmpop(call: Call): void {
  checkTimeout(call, 1);
  popFromFirst(call, 2);
}

export const zpopmin = pop(false);
export const zpopmax = pop(true);
export const bzpopmin = blockingPop(false);
export const bzpopmax = blockingPop(true);
