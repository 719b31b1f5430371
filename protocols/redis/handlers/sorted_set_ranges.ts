/** Commands on ranges of a sorted set: by rank, by score or by member. */
import { CommandError, syntaxError } from "../../../core/storage/embedded/command_error.ts";
import type { NameRange, ScoreRange } from "../../../core/storage/embedded/data_types/sorted_sets.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { findKey } from "./arguments.ts";
import type { Call, Handler } from "./call.ts";
import { usualForm, writeSelected } from "./member_replies.ts";
import { clampRange, parseNameRange, parseScoreRange } from "./ranges.ts";

type RangeKind = "rank" | "score" | "lex";

/** What the command's name determines. Undefined: its options decide. */
interface Form {
  readonly kind?: RangeKind;
  readonly descending?: boolean;
  readonly stores?: boolean;
}

/** Reads the options from argument `first` on. */
function readRangeOptions(call: Call, first: number, form: Form) {
  const options = { kind: form.kind, descending: form.descending, withScores: false, offset: 0, limit: -1 };
  for (let i = first; i < call.argCount; i++) {
    const word = call.word(i);
    if (form.stores !== true && word === "withscores") options.withScores = true;
    else if (word === "limit" && i + 2 < call.argCount) {
      options.offset = call.count(i + 1);
      options.limit = call.count(i + 2);
      i += 2;
    } else if (options.descending === undefined && word === "rev") options.descending = true;
    else if (options.kind === undefined && word === "bylex") options.kind = "lex";
    else if (options.kind === undefined && word === "byscore") options.kind = "score";
    else throw new CommandError(syntaxError);
  }
  options.kind ??= "rank";
  if (options.limit !== -1 && options.kind === "rank") {
    throw new CommandError(
      "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX",
    );
  }
  if (options.withScores && options.kind === "lex") {
    throw new CommandError("ERR syntax error, WITHSCORES not supported in combination with BYLEX");
  }
  return options;
}

type Bounds =
  | { readonly kind: "rank"; readonly start: number; readonly stop: number }
  | { readonly kind: "score"; readonly scores: ScoreRange }
  | { readonly kind: "lex"; readonly names: NameRange };

/**
 * Reads the bounds at arguments `first` and `first + 1`. A descending range of scores or members has its maximum first.
 */
function readBounds(call: Call, first: number, kind: RangeKind, descending: boolean): Bounds {
  if (kind === "rank") return { kind, start: call.count(first), stop: call.count(first + 1) };
  const min = call.arg(descending ? first + 1 : first);
  const max = call.arg(descending ? first : first + 1);
  if (kind === "score") return { kind, scores: parseScoreRange(min, max, call.dialect.needsDecimals) };
  return { kind, names: parseNameRange(min, max) };
}

function range(form: Form): Handler {
  return (call) => {
    const { sortedSets } = call.dataset;
    const source = form.stores === true ? 2 : 1;
    const { kind, descending = false, withScores, offset, limit } = readRangeOptions(call, source + 3, form);
    const bounds = readBounds(call, source + 1, kind!, descending);
    const id = findKey(call, source, KeyType.SortedSet);
    select(call, id, bounds, descending);
    if (kind !== "rank") sortedSets.limit(offset, limit);
    if (form.stores === true) call.out.integer(sortedSets.store(call.arg(1), sortedSets.copySelected(id)));
    else writeSelected(call, id, usualForm(call.out, withScores));
  };
}

/** Selects the members in the range; none if `id` is 0. */
function select(call: Call, id: number, bounds: Bounds, descending: boolean): void {
  const { sortedSets, keyspace } = call.dataset;
  if (id === 0) sortedSets.select(0, 0, 0);
  else if (bounds.kind === "score") sortedSets.selectScores(id, bounds.scores, descending);
  else if (bounds.kind === "lex") sortedSets.selectNames(id, bounds.names, descending);
  else {
    const [from, to] = clampRange(bounds.start, bounds.stop, keyspace.count) ?? [0, -1];
    sortedSets.select(id, from, to - from + 1, descending);
  }
}

/** ZCOUNT and ZLEXCOUNT. */
function count(kind: "score" | "lex"): Handler {
  return (call) => {
    const { sortedSets } = call.dataset;
    const bounds = readBounds(call, 2, kind, false);
    select(call, findKey(call, 1, KeyType.SortedSet), bounds, false);
    call.out.integer(sortedSets.count);
  };
}

/** ZREMRANGEBYRANK, ZREMRANGEBYSCORE and ZREMRANGEBYLEX. */
function remove(kind: RangeKind): Handler {
  return (call) => {
    const { sortedSets } = call.dataset;
    const bounds = readBounds(call, 2, kind, false);
    const id = findKey(call, 1, KeyType.SortedSet);
    select(call, id, bounds, false);
    removeSelected(call, id);
    call.out.integer(sortedSets.count);
  };
}

/** Removes the members that are selected, and the key if none is left. */
export function removeSelected({ dataset: { sortedSets, keyspace } }: Call, id: number): void {
  if (sortedSets.count === 0) return;
  if (sortedSets.count === keyspace.count) return keyspace.remove(id);
  sortedSets.removeSelected(id);
  keyspace.setCount(id, keyspace.count - sortedSets.count);
}

export const zrange = range({});
export const zrevrange = range({ kind: "rank", descending: true });
export const zrangebyscore = range({ kind: "score", descending: false });
export const zrevrangebyscore = range({ kind: "score", descending: true });
export const zrangebylex = range({ kind: "lex", descending: false });
export const zrevrangebylex = range({ kind: "lex", descending: true });
export const zrangestore = range({ stores: true });
export const zcount = count("score");
export const zlexcount = count("lex");
export const zremrangebyrank = remove("rank");
export const zremrangebyscore = remove("score");
export const zremrangebylex = remove("lex");
