import { assert, assertEquals } from "@std/assert";
import {
  findViolation,
  isLinearizable,
  type Operation,
  PRESENT,
  type ReadsAndWrites,
  type Value,
} from "../../../../../conf/tools/torture/linearizability.ts";
import { type Random, SeededRandom } from "../../../../../core/system/random.ts";

const UNKNOWN = Infinity;

function at(
  startMs: number,
  endMs: number,
  reads: ReadsAndWrites["reads"],
  writes: ReadsAndWrites["writes"] = {},
): Operation {
  return { startMs, endMs, reads, writes };
}
const set = (startMs: number, endMs: number, x: Value) => at(startMs, endMs, {}, { x });
const get = (startMs: number, endMs: number, x: Value) => at(startMs, endMs, { x });
const acquire = (startMs: number, endMs: number, x: string) => at(startMs, endMs, { x: null }, { x });
const release = (startMs: number, endMs: number, x: string) => at(startMs, endMs, { x }, { x: null });
const refuse = (startMs: number, endMs: number) => at(startMs, endMs, { x: PRESENT });

const examples: readonly (readonly [name: string, isValid: boolean, history: readonly Operation[]])[] = [
  ["no operations", true, []],
  ["an old value during a write", true, [set(0, 1, "a"), set(2, 5, "b"), get(3, 4, "a")]],
  ["an old value at the instant of a reply", true, [set(0, 1, "a"), set(2, 3, "b"), get(3, 4, "a")]],
  ["an old value after a write", false, [set(0, 1, "a"), set(2, 3, "b"), get(4, 5, "a")]],
  ["an old value after a new one", false, [set(0, 1, "a"), set(2, 9, "b"), get(3, 4, "b"), get(5, 6, "a")]],
  ["a value from the future", false, [get(0, 1, "a"), set(2, UNKNOWN, "a")]],
  ["a value that was never written", false, [get(0, 1, "a")]],
  ["an unknown write that is never done", true, [set(0, UNKNOWN, "a"), get(5, 6, null)]],
  ["an unknown write that is done late", true, [set(0, UNKNOWN, "a"), set(1, 2, "b"), get(3, 4, "b"), get(5, 6, "a")]],
  ["an unknown write done twice", false, [set(0, UNKNOWN, "a"), get(1, 2, "a"), set(3, 4, "b"), get(5, 6, "a")]],
  ["two holders of a lock", false, [acquire(0, 3, "a"), acquire(1, 2, "b")]],
  ["a lock after an unknown release", true, [acquire(0, 1, "a"), release(2, UNKNOWN, "a"), acquire(3, 4, "b")]],
  ["a lock refused for an unknown holder", true, [acquire(0, UNKNOWN, "a"), refuse(1, 2)]],
  ["a free lock that is refused", false, [acquire(0, 1, "a"), release(2, 3, "a"), refuse(4, 5)]],
  ["half a transaction", false, [at(0, UNKNOWN, {}, { x: "a", y: "a" }), at(1, 2, { x: "a", y: null })]],
  ["write skew", false, [at(0, 2, { x: null }, { y: "a" }), at(1, 3, { y: null }, { x: "b" })]],
];

Deno.test("isLinearizable() judges registers, locks and transactions", () => {
  for (const [name, isValid, history] of examples) assertEquals(isLinearizable(history), isValid, name);
});

/** The definition: tries every order of the acknowledged operations and of any of the others. */
function bruteForce(rest: readonly Operation[], values: ReadsAndWrites["writes"] = {}): boolean {
  return rest.every(({ endMs }) => endMs === UNKNOWN) ||
    rest.some((next, i) =>
      rest.every(({ endMs }) => endMs >= next.startMs) &&
      Object.entries(next.reads).every(([key, read]) =>
        read === PRESENT ? typeof values[key] === "string" : read === (values[key] ?? null)
      ) && bruteForce(rest.toSpliced(i, 1), { ...values, ...next.writes })
    );
}

/** A linearizable history: operation `i` takes effect at time `i`, and lasts up to `spread` before and after. */
function randomHistory(random: Random, length: number, spread: number, unknownShare: number): Operation[] {
  const keys = ["x", "y", "z"].slice(random.below(3));
  const some = () => keys.filter(() => random.below(2) === 0);
  const values: Record<string, Value> = {};
  return Array.from({ length }, (_, i) => {
    const reads = Object.fromEntries(
      some().map((key) => {
        const value = values[key] ?? null;
        return [key, value !== null && random.below(4) === 0 ? PRESENT : value] as const;
      }),
    );
    const writes = Object.fromEntries(some().map((key) => [key, random.below(4) === 0 ? null : `v${i}`]));
    const isUnknown = random.next() < unknownShare;
    if (!isUnknown || random.below(2) === 0) Object.assign(values, writes);
    return at(i - random.below(spread), isUnknown ? UNKNOWN : i + random.below(spread), reads, writes);
  });
}

/** Changes a random read, which may make the history wrong. */
function falsify(random: Random, history: readonly Operation[]): Operation[] {
  const index = random.below(history.length);
  const operation = history[index]!;
  const read = ([null, PRESENT, `v${random.below(history.length)}`] as const)[random.below(3)] ?? null;
  return history.with(index, { ...operation, reads: { ...operation.reads, z: read } });
}

Deno.test("isLinearizable() agrees with a search of all orders", () => {
  let valid = 0;
  for (let seed = 0; seed < 5_000; seed++) {
    const random = new SeededRandom(seed);
    const history = falsify(random, randomHistory(random, 2 + random.below(7), 1 + random.below(5), 0.25));
    const expected = bruteForce(history);
    assertEquals(isLinearizable(history), expected, `seed ${seed}`);
    if (expected) valid++;
  }
  assert(valid > 1_500 && valid < 3_500, `both verdicts are frequent, got ${valid} valid histories`);
});

Deno.test("findViolation() returns operations that are wrong whatever the others have done", () => {
  let found = 0;
  for (let seed = 0; seed < 2_000; seed++) {
    const random = new SeededRandom(seed);
    const history = falsify(random, randomHistory(random, 2 + random.below(6), 1 + random.below(4), 0.2))
      .map((operation, id) => ({ ...operation, id }));
    const violation = findViolation(history);
    assertEquals(violation === undefined, bruteForce(history), `seed ${seed}`);
    if (violation === undefined) continue;
    found++;
    // Adding the writes of the others does not explain it.
    const others = history.filter(({ id }) => !violation.some((shown) => shown.id === id))
      .map((operation) => ({ ...operation, reads: {} }));
    assertEquals([bruteForce(violation), bruteForce([...violation, ...others])], [false, false], `seed ${seed}`);
  }
  assert(found > 500);
});

Deno.test("findViolation() names a few operations of a long history", () => {
  const startsOf = (history: readonly Operation[]) => findViolation(history)?.map(({ startMs }) => startMs);
  const times = Array.from({ length: 100 }, (_, i) => 10 * i);
  const swaps = times.map((ms) => at(ms, ms + 1, { x: ms === 0 ? null : `v${ms - 10}` }, { x: `v${ms}` }));
  assertEquals(startsOf(swaps), undefined);
  assertEquals(startsOf([...swaps, get(505, 506, "v490")]), [490, 500, 505]);
  const locks = times.flatMap((ms) => [acquire(ms, ms + 1, `v${ms}`), release(ms + 4, ms + 5, `v${ms}`)]);
  assertEquals(startsOf([...locks, acquire(502, 503, "second")]), [500, 502]);
  assertEquals(startsOf([...locks, refuse(507, 508)]), [504, 507]);
});

Deno.test("isLinearizable() decides long histories with overlapping and unknown operations", () => {
  for (let seed = 0; seed < 5; seed++) {
    const history = randomHistory(new SeededRandom(seed), 206, 6, 0.04);
    assertEquals(isLinearizable(history), true, `seed ${seed}`);
    // A wrong read at the end makes the search try everything before it.
    assertEquals(isLinearizable([...history, at(300, 301, { z: "never written" })]), false, `seed ${seed}`);
  }
});
