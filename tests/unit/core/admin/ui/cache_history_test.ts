import { assertEquals } from "@std/assert";
import { CacheHistory } from "../../../../../core/admin/ui/cache_history.js";
import type { CapacityBody } from "../../../../../core/reports/admin_bodies.ts";

Deno.test("CacheHistory.add() covers the last minute, across restarts and new nodes", () => {
  const history = new CacheHistory();
  const add = (seconds: number, counters: Record<string, [number, number, number]>) => {
    const nodes = Object.entries(counters).map(([node, [hits, misses, evicted]]) => ({
      node,
      cache: { hits, misses, evicted },
    }));
    return Object.values(history.add(nodes as unknown as CapacityBody, 1000 * seconds));
  };
  assertEquals(add(0, { a: [1000, 1000, 1000] }), [NaN, NaN]);
  assertEquals(add(10, { a: [1030, 1010, 1100], b: [500, 0, 500] }), [75, 10]);
  assertEquals(add(20, { a: [10, 30, 100], b: [500, 0, 500] }), [50, 10]);
  assertEquals(add(80, { a: [20, 30, 100], b: [500, 0, 500] }), [100, 0]);
});
