/** Times the cases of the complexity check (support/complexity), as one client sees them. */
import { type Case, cases, isLinear } from "../../support/complexity/cases.ts";
import { Keys, SCALE, withReply } from "../../support/complexity/keys.ts";
import { batchOf, compare, type Group, type Row, type Side, worstOf } from "./sides.ts";

const SMALL_SIZE = 50;
/** The cases would use up smaller keys. */
const LARGE_SIZE_MIN = 10_000;
/** A case runs this often, unless its time is up. One with a target gets enough for V8 to optimize its code. */
const BRIEF = { runs: 7, ms: 60 };
const THOROUGH = { runs: 100, ms: 300 };

/** Linear commands with a target, as a multiple of Redis' time. The higher one is for Redis' vector instructions. */
const linearTargets = { KEYS: 3, SORT: 3, DUMP: 3, BITPOS: 3, BITCOUNT: 5, BITOP: 5 };

/** Returns the shortest time until the reply, in microseconds. */
async function time(side: Side, keys: Keys, tested: Case): Promise<number> {
  const { text, words } = tested;
  const select = ["SELECT", keys.database];
  await side.load([select, ...keys.fill(text)]);
  const samples: number[] = [];
  const { runs, ms } = words[0]! in linearTargets ? THOROUGH : BRIEF;
  const end = performance.now() + ms;
  // One pause of a server must not decide about a quick case.
  const isQuick = !isLinear(tested);
  while (isQuick ? samples.length < BRIEF.runs : samples.length < runs && performance.now() < end) {
    const before = keys.nextRun(text);
    const measured = before.pop()!;
    let reply: Uint8Array = new Uint8Array();
    if (measured.includes("{reply}")) reply = (await side.client.pipeline([select, ...before])).at(-1)!.raw;
    else if (before.length > 0) await side.load([select, ...before]);
    // A follower acknowledges a write before it applies it, so the next one waits until the large key exists there.
    if (tested.bulk === "drops") await side.load([["SET", "settled", 1], ["WAIT", 2, 0]]);
    const batch = batchOf([withReply(measured, reply)]);
    const start = performance.now();
    await side.batches.run(batch);
    samples.push(1000 * (performance.now() - start));
  }
  return Math.min(...samples);
}

export const large: Group = async (sides, { scale, isChosen }) => {
  const size = Math.max(LARGE_SIZE_MIN, SCALE * Math.round(SMALL_SIZE * scale));
  const small = new Keys(SMALL_SIZE, 1);
  const growth: Row[] = [];
  const linear = new Map<Case, Row>();
  const smallUs = new Map<Row, number>();
  // The other cases change the keys, so the linear ones come first.
  const keys = new Map(sides.map((side) => [side, new Keys(size, 0)]));
  for (const tested of [...cases.filter(isLinear), ...cases.filter((tested) => !isLinear(tested))]) {
    const name = `\`${tested.text.replaceAll("@", "")}\``;
    if (!isChosen(name) || tested.isOfValkey) continue;
    const before = isLinear(tested) ? 0 : await time(sides[1], small, tested);
    const row = await compare(name, sides, (side) => time(side, keys.get(side)!, tested));
    if (isLinear(tested)) linear.set(tested, row);
    else {
      growth.push(row);
      smallUs.set(row, before);
    }
  }
  const rowsOf = (command: string) => [...linear].filter(([{ words }]) => words[0] === command).map(([, row]) => row);
  const elements = `${size.toLocaleString("en")} elements`;
  const title = `time on ${elements} relative to ${SMALL_SIZE}, where Redis takes O(1) or O(log n)`;
  return {
    tables: {
      [`us on ${elements}: linear in Redis`]: [...linear.values()],
      [`us on ${elements}: O(1) or O(log n) in Redis`]: growth,
    },
    targets: [
      ...worstOf(title, growth, 3, (row) => row.ours / smallUs.get(row)!),
      ...Object.entries(linearTargets).flatMap(([command, max]) =>
        worstOf(`time of ${command}, relative to Redis`, rowsOf(command), max)
      ),
    ],
  };
};
