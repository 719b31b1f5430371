import { assert, assertEquals } from "@std/assert";
import { encodeLatin1 } from "../../../../../core/lib/bytes.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { DroppedKeys } from "../../../../../core/replication/log/dropped_keys.ts";

Deno.test("DroppedKeys has the last position of each key", () => {
  const random = new SeededRandom(1);
  const keys = new DroppedKeys();
  const expected = new Map<string, number>();
  const namesAfter = (after: number) => {
    const names: string[] = [];
    keys.forEach(after, (database, key) => void names.push(`${database}:${key}`));
    return names.sort();
  };
  for (let position = 1; position <= 50_000; position++) {
    // Many keys at times, then a few.
    const key = `key ${random.below(position % 20_000 < 10_000 ? 5_000 : 20)}`;
    const database = random.below(2);
    const bytes = encodeLatin1(`<${key}>`);
    keys.add(database, bytes, 1, bytes.length - 1, position);
    expected.set(`${database}:${key}`, position);
    if (random.below(100) === 0) {
      const count = random.below(200);
      const oldest = [...expected.values()].sort((a, b) => a - b).slice(0, count).at(-1) ?? 0;
      const { after } = keys;
      keys.removeOldest(count);
      assert(keys.after >= oldest, "enough names are removed");
      assert(keys.after <= Math.max(after, oldest) + (position - after) / 1000, "only the oldest names are removed");
      for (const [name, position] of expected) if (position <= keys.after) expected.delete(name);
    }
    assertEquals(keys.count, expected.size);
    if (position % 5_000 > 0) continue;
    const since = position - 3_000;
    assertEquals(namesAfter(since), [...expected].filter(([, at]) => at > since).map(([name]) => name).sort());
  }
  keys.clear(60_000);
  assertEquals([keys.count, keys.after, namesAfter(0)], [0, 60_000, []]);
});
