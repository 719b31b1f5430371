import { assertEquals } from "@std/assert";
import { ColdestKeys } from "../../../../../../core/replication/replica/eviction/apportion.ts";

/** Each sampled key stands for `scale` keys of 100 bytes. */
function sampleOf(ranks: readonly number[], scale = 10) {
  return { keys: ranks.map((rank) => ({ rank, bytes: 100 })), keyCount: scale * ranks.length };
}

Deno.test("apportion() spares a shard without cold keys", () => {
  const coldest = new ColdestKeys([sampleOf([9, 8, 7, 6]), sampleOf([9, 1, 2, 9]), sampleOf([])]);
  assertEquals(coldest.apportion(500), { rankMax: 1, bytes: [0, 500, 0] });
  assertEquals(coldest.apportion(3_000), { rankMax: 6, bytes: [1_000, 2_000, 0] });
});

Deno.test("apportion() divides among equally cold shards by their sizes", () => {
  const coldest = new ColdestKeys([sampleOf([0, 0], 10), sampleOf([0, 0], 30)]);
  assertEquals(coldest.apportion(1_000).bytes, [250, 750]);
});

Deno.test("apportion() leaves the warmer half for the next samples", () => {
  assertEquals(new ColdestKeys([sampleOf([1, 2, 3, 4])]).apportion(1e9), { rankMax: 2, bytes: [2_000] });
  assertEquals(new ColdestKeys([sampleOf([])]).apportion(1).bytes, [0]);
});
