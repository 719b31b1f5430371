import { assertEquals } from "@std/assert";
import { RecentChanges } from "../../../gossip/recent_changes.ts";

Deno.test("RecentChanges keeps a change for O(log n) rounds", () => {
  for (const [nodeCount, rounds] of [[1, 4], [8, 10], [1000, 24]] as const) {
    const changes = new RecentChanges();
    changes.add("a", nodeCount);
    for (let i = 1; i < rounds; i++) changes.endRound();
    assertEquals(changes.latestFirst(), ["a"]);
    changes.endRound();
    assertEquals(changes.latestFirst(), []);
  }
});

Deno.test("RecentChanges.latestFirst() sorts by the last change of each node", () => {
  const changes = new RecentChanges();
  for (const address of ["a", "b", "c", "a"]) changes.add(address, 8);
  assertEquals(changes.latestFirst(), ["a", "c", "b"]);
  changes.delete("c");
  assertEquals(changes.latestFirst(), ["a", "b"]);
});
