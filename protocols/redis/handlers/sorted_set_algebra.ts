/** Commands that combine several sorted sets or sets. */
import { CommandError, syntaxError, wrongType } from "../../../core/storage/embedded/command_error.ts";
import type { Aggregate, Source } from "../../../core/storage/embedded/data_types/sorted_set_algebra.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { readCount } from "./arguments.ts";
import type { Call, Handler } from "./call.ts";
import { usualForm, writeHead, writeMemberOf } from "./member_replies.ts";

type Operation = "union" | "intersection" | "difference";
/** What the command does with the result. */
type Purpose = "reply" | "store" | "count";

interface Combination {
  readonly sources: Source[];
  aggregate: Aggregate;
  withScores: boolean;
  /** Option of ZINTERCARD; 0 for none. */
  limit: number;
}

/** Reads the arguments from `numkeys` on. `command` is named in an error. */
function read(call: Call, command: string, operation: Operation, purpose: Purpose, numkeysArg: number): Combination {
  const keys = call.count(numkeysArg);
  if (keys < 1) throw new CommandError(`ERR at least 1 input key is needed for '${command}' command`);
  const firstKey = numkeysArg + 1;
  if (keys > call.argCount - firstKey) throw new CommandError(syntaxError);
  const sources = readSources(call, firstKey, firstKey + keys);
  return readOptions(call, firstKey + keys, sources, operation, purpose);
}

function readSources(call: Call, first: number, end: number): Source[] {
  const { keyspace } = call.dataset;
  const sources: Source[] = [];
  for (let i = first; i < end; i++) {
    const id = keyspace.find(call.arg(i));
    const { type } = keyspace;
    if (id !== 0 && type !== KeyType.SortedSet && type !== KeyType.Set) throw new CommandError(wrongType);
    sources.push({ id, type, size: keyspace.count, weight: 1 });
  }
  return sources;
}

/** Reads the options from argument `first` on. */
function readOptions(
  call: Call,
  first: number,
  sources: Source[],
  operation: Operation,
  purpose: Purpose,
): Combination {
  const combination: Combination = { sources, aggregate: "sum", withScores: false, limit: 0 };
  const aggregates = operation !== "difference" && purpose !== "count";
  for (let i = first; i < call.argCount; i++) {
    const word = call.word(i);
    const left = call.argCount - i - 1;
    if (aggregates && word === "weights" && left >= sources.length) {
      for (const source of sources) source.weight = call.float(++i, "ERR weight value is not a float");
    } else if (aggregates && word === "aggregate" && left >= 1) combination.aggregate = readAggregate(call, ++i);
    else if (purpose === "reply" && word === "withscores") combination.withScores = true;
    else if (purpose === "count" && word === "limit" && left >= 1) {
      combination.limit = readCount(call, ++i, 0, "ERR LIMIT can't be negative");
    } else throw new CommandError(syntaxError);
  }
  return combination;
}

function readAggregate(call: Call, index: number): Aggregate {
  const word = call.word(index);
  if (word !== "sum" && word !== "min" && word !== "max" && word !== "count") throw new CommandError(syntaxError);
  return word;
}

/** Returns a set that belongs to no key. */
function combine(call: Call, operation: Operation, { sources, aggregate }: Combination): number {
  const { sortedSetAlgebra } = call.dataset;
  if (operation === "difference") return sortedSetAlgebra.difference(sources);
  return sortedSetAlgebra[operation](sources, aggregate);
}

function reply(command: string, operation: Operation): Handler {
  return (call) => {
    const sets = call.dataset.sortedSets.elements.large;
    const combination = read(call, command, operation, "reply", 1);
    const result = combine(call, operation, combination);
    sets.sort(result, true);
    const form = usualForm(call.out, combination.withScores);
    writeHead(call.out, sets.size(result), form);
    sets.read(result, 0);
    for (let member = sets.next(); member !== 0; member = sets.next()) writeMemberOf(call, result, member, form);
    sets.free(result, Infinity);
  };
}

function store(command: string, operation: Operation): Handler {
  return (call) => {
    const { sortedSets } = call.dataset;
    const result = combine(call, operation, read(call, command, operation, "store", 2));
    sortedSets.elements.large.sort(result, false);
    call.out.integer(sortedSets.store(call.arg(1), result));
  };
}

export function zintercard(call: Call): void {
  const { sources, limit } = read(call, "zintercard", "intersection", "count", 1);
  call.out.integer(call.dataset.sortedSetAlgebra.countCommon(sources, limit === 0 ? Infinity : limit));
}

export const zunion = reply("zunion", "union");
export const zinter = reply("zinter", "intersection");
export const zdiff = reply("zdiff", "difference");
export const zunionstore = store("zunionstore", "union");
export const zinterstore = store("zinterstore", "intersection");
export const zdiffstore = store("zdiffstore", "difference");
