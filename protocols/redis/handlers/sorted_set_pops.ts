/** Commands that remove the members with the lowest or highest scores. */
import { CommandError, syntaxError } from "../../../core/storage/embedded/command_error.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { beginPop, checkTimeout, findKey, readCount, readKeyCount, readPopCount } from "./arguments.ts";
import type { Call, Handler } from "./call.ts";
import { MemberForm, usualForm, writeMember, writeSelected } from "./member_replies.ts";
import { removeSelected } from "./sorted_set_ranges.ts";

/** Pops up to `count` members of the sorted set that was found last, beginning with the highest score if `max`. */
function popFound(call: Call, count: number, max: boolean, form: MemberForm): void {
  const { sortedSets, keyspace: { id, count: size } } = call.dataset;
  sortedSets.select(id, 0, Math.min(count, size), max);
  writeSelected(call, id, form);
  removeSelected(call, id);
}

/** ZPOPMIN and ZPOPMAX. */
function pop(max: boolean): Handler {
  return (call) => {
    if (call.argCount > 3) throw new CommandError(syntaxError);
    const hasCount = call.argCount === 3;
    const count = hasCount ? readCount(call, 2, 0) : 1;
    findKey(call, 1, KeyType.SortedSet);
    // Without a count, RESP3 has a flat array too.
    popFound(call, count, max, hasCount ? usualForm(call.out, true) : MemberForm.Flat);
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
  if (beginPop(call, countArg + 1, endArg, KeyType.SortedSet, 2)) {
    popFound(call, count, end === "max", MemberForm.Pairs);
  }
}

/** BZPOPMIN and BZPOPMAX. As in a Redis transaction, blocking commands don't wait here: see blocking_store.ts. */
function blockingPop(max: boolean): Handler {
  return (call) => {
    const { sortedSets, keyspace } = call.dataset;
    const timeoutArg = call.argCount - 1;
    checkTimeout(call, timeoutArg);
    if (!beginPop(call, 1, timeoutArg, KeyType.SortedSet, 3)) return;
    sortedSets.select(keyspace.id, 0, 1, max);
    writeMember(call, keyspace.id, sortedSets.at(keyspace.id, sortedSets.from), MemberForm.Flat);
    removeSelected(call, keyspace.id);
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
