import { assert, assertEquals } from "@std/assert";
import { decode } from "../../../../core/lib/bytes.ts";
import { HeavyKeys } from "../../../../core/stats/key_costs.ts";
import { SeededRandom } from "../../../../core/system/random.ts";

Deno.test("HeavyKeys keeps a key with 0.2 % of all weights, and never overstates a sum", () => {
  const random = new SeededRandom(1);
  const keys = new HeavyKeys();
  const sums = new Map<string, number>();
  for (let i = 0; i < 200_000; i++) {
    const [name, weight] = i % 400 === 0 ? ["heavy", 50] : [`key ${random.below(100_000)}`, 1 + random.below(100)];
    keys.add(name, weight);
    sums.set(name, (sums.get(name) ?? 0) + weight);
  }
  const all = keys.top(Infinity).map(([key, sum]) => [decode(key), sum] as const);
  assert(all.length <= 1024);
  assertEquals(all[0]![0], "heavy");
  for (const [name, sum] of all) assert(sum <= sums.get(name)! && sum >= sums.get(name)! - keys.total / 500, name);
  assertEquals(keys.total, [...sums.values()].reduce((total, sum) => total + sum));
});
