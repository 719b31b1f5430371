/**
 * The writes of Redis 8's modules that replicas repeat, as Redis' own replicas do. Any other write of a module is
 * logged as the values of its keys. That includes these, whose result would differ between replicas:
 *
 *     TOPK.ADD, TOPK.INCRBY   decay counters at random
 *     TDIGEST.*               reads and DUMP merge the buffered values, which changes the result of later writes
 *     CMS.MERGE               reads keys that it doesn't declare
 *     JSON.NUMPOWBY           depends on the machine's math library
 *
 * VADD links an element into a graph at random, but stores the same vector everywhere. So digests ignore the graph.
 */
import { decodeLatin1, LF } from "../../../../core/lib/bytes.ts";
import { findWord } from "../../wire/build_request.ts";
import { type EffectWriter, Outcome } from "./outcome.ts";

const DOT = 46;
const LETTER_V = 118;

/** No reply proves that nothing has changed: VADD returns 0 when it replaces a vector. */
const asIs: EffectWriter = () => Outcome.AsIs;

/** TS.ADD key timestamp value [option ...]. The timestamp `*` reads the clock, and the reply has the result. */
const addSample: EffectWriter = (write, reply, _nowMs, out) => {
  if (!write.isWord(2, "*")) return Outcome.AsIs;
  out.beginWith("TS.ADD", write, 1);
  out.range(reply);
  out.copyArgs(write, 3);
  return Outcome.Written;
};

/** TS.MADD key timestamp value [key timestamp value ...], with a timestamp or an error for each sample. */
const addSamples: EffectWriter = (write, reply, _nowMs, out) => {
  const { count } = out;
  for (let arg = 1; arg < write.argCount; arg += 3) {
    if (reply.next().isError) continue;
    out.beginWith("TS.MADD", write, arg);
    if (write.isWord(arg + 1, "*")) out.range(reply);
    else out.copyArg(write, arg + 1);
    out.copyArg(write, arg + 2);
  }
  return out.count === count ? Outcome.Unchanged : Outcome.Written;
};

/** TS.INCRBY key value [TIMESTAMP timestamp] [option ...]. The module finds TIMESTAMP anywhere, even among labels. */
const incrementSample: EffectWriter = (write, reply, _nowMs, out) => {
  const option = findWord(write, "timestamp", 1);
  if (option > 0 && !write.isWord(option + 1, "*")) return Outcome.AsIs;
  out.beginWith(write.command.name.toUpperCase(), write, 1, option > 0 ? option + 1 : 3);
  if (option < 0) out.text("TIMESTAMP");
  out.range(reply);
  out.copyArgs(write, option > 0 ? option + 2 : 3);
  return Outcome.Written;
};

const table: readonly (readonly [prefix: string, names: string, EffectWriter])[] = [
  ["v", "add rem setattr", asIs],
  ["bf.", "reserve add madd insert loadchunk", asIs],
  ["cf.", "reserve add addnx insert insertnx del loadchunk", asIs],
  ["cms.", "initbydim initbyprob incrby", asIs],
  ["topk.", "reserve", asIs],
  // The JSON commands that C Dynomite supports have rows of their own.
  ["json.", "mset merge forget clear toggle numincrby nummultby strappend arrpop arrtrim", asIs],
  ["ts.", "create alter del createrule deleterule", asIs],
  ["ts.", "add", addSample],
  ["ts.", "madd", addSamples],
  ["ts.", "incrby decrby", incrementSample],
];

export const moduleWriters: ReadonlyMap<string, EffectWriter> = new Map(
  table.flatMap(([prefix, names, writer]) => names.split(" ").map((name) => [prefix + name, writer] as const)),
);

/** Returns the name of the effect at `start` if it is a module's command. No other has a dot, or begins with V. */
export function moduleCommandAt(bytes: Uint8Array, start: number): string | undefined {
  while (bytes[start++] !== LF);
  while (bytes[start++] !== LF);
  let isOfModule = (bytes[start]! | 32) === LETTER_V;
  let end = start;
  for (; bytes[end + 1] !== LF; end++) isOfModule ||= bytes[end] === DOT;
  return isOfModule ? decodeLatin1(bytes, start, end).toLowerCase() : undefined;
}
