/** Commands on single members of a sorted set. */
import { formatDouble } from "../../../core/lib/format_double.ts";
import { CommandError, syntaxError, wrongArgumentCount } from "../../../core/storage/embedded/command_error.ts";
import { pickElements } from "../../../core/storage/embedded/data_types/random_picks.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { findKey, readRandomOptions } from "./arguments.ts";
import type { Call, Handler } from "./call.ts";
import { MemberForm, usualForm, writeHead, writeMember } from "./member_replies.ts";
import { scanElements } from "./scan.ts";

/** Options of ZADD. */
export const noOptions = {
  onlyNew: false,
  onlyExisting: false,
  onlyGreater: false,
  onlyLess: false,
  countChanged: false,
  increment: false,
  /** Argument with the first score. */
  firstScore: 2,
};
export type AddOptions = typeof noOptions;
const incrementOnly: AddOptions = { ...noOptions, increment: true };
const LETTER_A = 65;

/** Reads the options of ZADD. `defaults` holds the options that the command's name implies. */
function readAddOptions(call: Call, defaults: Readonly<AddOptions>): Readonly<AddOptions> {
  // Most commands have one member and no options.
  if (call.argCount === 4 && call.bytes[call.startOf(2)]! < LETTER_A) return defaults;
  const options: AddOptions = { ...defaults };
  for (; options.firstScore < call.argCount; options.firstScore++) {
    const word = call.word(options.firstScore);
    if (word === "nx") options.onlyNew = true;
    else if (word === "xx") options.onlyExisting = true;
    else if (word === "gt") options.onlyGreater = true;
    else if (word === "lt") options.onlyLess = true;
    else if (word === "ch") options.countChanged = true;
    else if (word === "incr") options.increment = true;
    else break;
  }
  checkAddOptions(options, call.argCount - options.firstScore);
  return options;
}

function checkAddOptions(options: AddOptions, argCount: number): void {
  const { onlyNew, onlyExisting, onlyGreater, onlyLess, increment } = options;
  if (argCount % 2 !== 0 || argCount === 0) throw new CommandError(syntaxError);
  if (onlyNew && onlyExisting) {
    throw new CommandError("ERR XX and NX options at the same time are not compatible");
  }
  if ((onlyGreater && onlyNew) || (onlyLess && onlyNew) || (onlyGreater && onlyLess)) {
    throw new CommandError("ERR GT, LT, and/or NX options at the same time are not compatible");
  }
  if (increment && argCount > 2) {
    throw new CommandError("ERR INCR option supports a single increment-element pair");
  }
}

export function zadd(call: Call): void {
  addMembers(call, readAddOptions(call, noOptions));
}

export function zincrby(call: Call): void {
  addMembers(call, readAddOptions(call, incrementOnly));
}

const readFloat = (call: Call, index: number): number => call.float(index);

/** Each member follows its score, which takes `width` arguments. */
export function addMembers(
  call: Call,
  options: Readonly<AddOptions>,
  width = 1,
  readScore: (call: Call, index: number) => number = readFloat,
): void {
  const { sortedSets, keyspace } = call.dataset;
  // Throws for an invalid score before anything is changed.
  const first = readScore(call, options.firstScore);
  for (let i = options.firstScore + width + 1; i < call.argCount; i += width + 1) readScore(call, i);
  const found = findKey(call, 1, KeyType.SortedSet);
  if (found === 0 && options.onlyExisting) {
    if (options.increment) call.out.nil();
    else call.out.integer(0);
    return;
  }
  const id = found !== 0 ? found : keyspace.create(call.arg(1), KeyType.SortedSet);
  let added = 0;
  let changed = 0;
  /** Undefined if the options excluded every member. */
  let lastScore: number | undefined;
  for (let i = options.firstScore; i < call.argCount; i += width + 1) {
    const member = findMember(call, id, i + width);
    const old = member === 0 ? undefined : sortedSets.scoreOf(id, member);
    const score = newScore(options, old, i === options.firstScore ? first : readScore(call, i));
    if (score === undefined) continue;
    lastScore = score;
    if (member === 0) {
      sortedSets.add(id, score, call.bytes, call.startOf(i + width), call.endOf(i + width));
      added++;
    } else if (score !== old) {
      sortedSets.setScore(id, member, score);
      changed++;
    }
  }
  if (added > 0) keyspace.setCount(id, keyspace.count + added);
  if (!options.increment) call.out.integer(options.countChanged ? added + changed : added);
  else if (lastScore === undefined) call.out.nil();
  else call.out.double(lastScore);
}

/** Returns undefined if the options exclude the member. Throws if the score would be NaN. */
function newScore(options: AddOptions, old: number | undefined, argument: number): number | undefined {
  if (old === undefined) return options.onlyExisting ? undefined : argument;
  if (options.onlyNew) return undefined;
  const score = options.increment ? old + argument : argument;
  if (Number.isNaN(score)) throw new CommandError("ERR resulting score is not a number (NaN)");
  if ((options.onlyLess && score >= old) || (options.onlyGreater && score <= old)) return undefined;
  return score;
}

/** The member in argument `index`; 0 if it doesn't exist or `id` is 0. */
function findMember(call: Call, id: number, index: number): number {
  return call.dataset.sortedSets.member(id, call.bytes, call.startOf(index), call.endOf(index));
}

export function zrem(call: Call): void {
  const { sortedSets, keyspace } = call.dataset;
  const id = findKey(call, 1, KeyType.SortedSet);
  let removed = 0;
  for (let i = 2; i < call.argCount; i++) {
    const member = findMember(call, id, i);
    if (member === 0) continue;
    sortedSets.remove(id, member);
    removed++;
  }
  if (removed > 0) keyspace.setCount(id, keyspace.count - removed);
  call.out.integer(removed);
}

export function zscore(call: Call): void {
  writeScore(call, findKey(call, 1, KeyType.SortedSet), 2);
}

export function zmscore(call: Call): void {
  const id = findKey(call, 1, KeyType.SortedSet);
  call.out.array(call.argCount - 2);
  for (let i = 2; i < call.argCount; i++) writeScore(call, id, i);
}

function writeScore(call: Call, id: number, index: number): void {
  const member = findMember(call, id, index);
  if (member === 0) call.out.nil();
  else call.out.double(call.dataset.sortedSets.scoreOf(id, member));
}

function rank(command: string, fromEnd: boolean): Handler {
  return (call) => {
    const { sortedSets, keyspace } = call.dataset;
    if (call.argCount > 4) throw wrongArgumentCount(command);
    const withScore = call.argCount === 4;
    if (withScore && call.word(3) !== "withscore") throw new CommandError(syntaxError);
    const id = findKey(call, 1, KeyType.SortedSet);
    const member = findMember(call, id, 2);
    if (member === 0) return withScore ? call.out.nilArray() : call.out.nil();
    const before = sortedSets.rank(id, member);
    if (withScore) call.out.array(2);
    call.out.integer(fromEnd ? keyspace.count - 1 - before : before);
    if (withScore) call.out.double(sortedSets.scoreOf(id, member));
  };
}

export function zrandmember(call: Call): void {
  const { sortedSets, random } = call.dataset;
  if (call.argCount === 2) {
    const id = findKey(call, 1, KeyType.SortedSet);
    if (id === 0) call.out.nil();
    else writeMember(call, id, pickElements(sortedSets, id, 1, random)[0]!, MemberForm.Names);
    return;
  }
  const { count, paired: withScores } = readRandomOptions(call, "withscores");
  const id = findKey(call, 1, KeyType.SortedSet);
  const members = id === 0 ? [] : pickElements(sortedSets, id, count, random);
  const form = usualForm(call.out, withScores);
  writeHead(call.out, members.length, form);
  for (const member of members) writeMember(call, id, member, form);
}

export function zscan(call: Call): void {
  const { sortedSets, encodings, keyspace } = call.dataset;
  let isListpack: boolean | undefined;
  scanElements(call, KeyType.SortedSet, sortedSets, 2, (id, member) => {
    writeMember(call, id, member, MemberForm.Names);
    isListpack ??= encodings.nameOf(id, KeyType.SortedSet, keyspace.count) === "listpack";
    // A string, in RESP3 too.
    call.out.bulkText(formatScanned(call, sortedSets.scoreOf(id, member), isListpack));
  });
}

/** A larger integer is stored in a listpack as text. */
const LISTPACK_INTEGER_MAX = 2 ** 62;

/** Formats a score for ZSCAN. Redis returns what a listpack stores, and otherwise 17 digits. */
function formatScanned({ dialect }: Call, score: number, isListpack: boolean): string {
  if (!isListpack) return formatDouble(score);
  const isInteger = Number.isInteger(score) && Math.abs(score) <= LISTPACK_INTEGER_MAX;
  return isInteger ? BigInt(score).toString() : dialect.formatNumber(score);
}

export const zrank = rank("zrank", false);
export const zrevrank = rank("zrevrank", true);
