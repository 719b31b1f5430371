import { assert, assertEquals } from "@std/assert";
import fc from "../../../support/properties.ts";
import { FrequentItems } from "../../../../core/stats/frequent_items.ts";

Deno.test("FrequentItems counts are never too high, and too low by at most the documented bound", async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 12 }), fc.array(fc.nat(30), { maxLength: 600 }), (capacity, stream) => {
      const table = new FrequentItems(capacity);
      const counts = new Map<string, number>();
      for (const item of stream) {
        const name = String(item);
        table.add(name, false);
        counts.set(name, (counts.get(name) ?? 0) + 1);
        assert(table.items.size <= capacity);
      }
      for (const [name, count] of counts) {
        const found = table.items.get(name)?.count ?? 0;
        assert(found <= count && found >= count - stream.length / (capacity + 1), `${name}: ${found} of ${count}`);
      }
    }),
  );
});

Deno.test("FrequentItems finds an item above 1 / (capacity + 1) among any number of others", () => {
  const table = new FrequentItems(9);
  for (let i = 0; i < 10_000; i++) table.add(i % 8 === 0 ? "hot" : `cold${i}`, false);
  assert(table.items.has("hot"));
});

Deno.test("FrequentItems counts reads", () => {
  const table = new FrequentItems(4);
  for (let i = 0; i < 8; i++) table.add("a", i % 4 === 0);
  assertEquals(table.items.get("a"), { count: 8, seen: 8, reads: 2 });
});
