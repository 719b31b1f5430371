import { assertEquals } from "@std/assert";
import { compareBytes, decode, encode } from "../../../../../../core/lib/bytes.ts";
import { SeededRandom } from "../../../../../../core/system/random.ts";
import { Arena } from "../../../../../../core/storage/embedded/memory/arena.ts";
import { ScoredTables } from "../../../../../../core/storage/embedded/memory/scored_tables.ts";

type Pair = readonly [name: string, score: number];

function setUp(pairs: readonly Pair[] = []) {
  const arena = new Arena();
  const sets = new ScoredTables(arena);
  const set = sets.create();
  for (const [name, score] of pairs) sets.add(set, score, encode(name));
  return { arena, sets, set };
}
function contentOf(sets: ScoredTables, set: number): Pair[] {
  sets.read(set, 0);
  return Array.from({ length: sets.size(set) }, () => {
    const member = sets.next();
    return [decode(sets.members.nameOf(member)), sets.scoreOf(member)];
  });
}
const inOrder = ([name, score]: Pair, [otherName, otherScore]: Pair) =>
  score === otherScore ? compareBytes(encode(name), encode(otherName)) : score < otherScore ? -1 : 1;

const scores = [-Infinity, -1e300, -2, -1.5, -1, -5e-324, 0, 5e-324, 0.1, 1, 1 + 2 ** -52, 2, 4096, 1e300, Infinity];

Deno.test("ScoredTables keeps members in the order of their scores and names", () => {
  const random = new SeededRandom(1);
  const { arena, sets, set } = setUp();
  const expected = new Map<string, number>();
  for (let step = 0; step < 20_000; step++) {
    const name = `member ${random.below(step < 15_000 ? 3000 : 300)}`;
    const score = scores[random.below(scores.length)]!;
    const member = sets.find(set, encode(name));
    assertEquals(member === 0 ? undefined : sets.scoreOf(member), expected.get(name));
    if (member === 0) sets.add(set, score, encode(name));
    else if (random.below(3) > 0) sets.setScore(set, member, score);
    else {
      sets.remove(set, member);
      expected.delete(name);
      continue;
    }
    expected.set(name, score);
  }
  const sorted = [...expected].sort(inOrder);
  assertEquals(contentOf(sets, set), sorted);
  for (const [rank, [name]] of sorted.entries()) {
    const member = sets.find(set, encode(name));
    assertEquals([sets.rankOf(set, member), sets.at(set, rank)], [rank, member]);
  }
  sets.removeRange(set, 1, sorted.length - 2);
  assertEquals(contentOf(sets, set), [sorted[0]!, sorted.at(-1)!]);
  assertEquals([sets.free(set, 1), sets.free(set, 1)], [1, 0]);
  assertEquals(arena.usedBytes, 0);
});

Deno.test("ScoredTables.rankOfScore() and rankOfName() count the members before a bound", () => {
  const { sets, set } = setUp(
    scores.flatMap((score) => [["a", score], ["b", score]] as Pair[]).map((
      [name, score],
    ) => [`${name}${score}`, score]),
  );
  for (const [i, score] of scores.entries()) {
    assertEquals([sets.rankOfScore(set, score, false), sets.rankOfScore(set, score, true)], [2 * i, 2 * i + 2]);
  }
  assertEquals(sets.rankOfScore(set, 3, false), sets.rankOfScore(set, 3, true));

  const equal = setUp(["a", "b", "ba", "c"].map((name) => [name, -1.5]));
  const ranks = ["", "a", "b", "b\0", "ba", "d"].map((name) =>
    [false, true].map((isBehind) => equal.sets.rankOfName(equal.set, encode(name), isBehind))
  );
  assertEquals(ranks, [[0, 0], [0, 1], [1, 2], [2, 2], [2, 3], [4, 4]]);
});

Deno.test("ScoredTables.sort() orders members that were added without an order", () => {
  const { sets, set } = setUp();
  const pairs: Pair[] = [["c", 0], ["b", -0], ["a", 0], ["z", -1], ["y", Infinity]];
  for (const [name, score] of pairs) sets.append(set, score, encode(name), 0, name.length);
  sets.sort(set, true);
  assertEquals(contentOf(sets, set), [["z", -1], ["a", 0], ["b", -0], ["c", 0], ["y", Infinity]]);
});
