import { assert, assertEquals, assertStrictEquals } from "@std/assert";
import { TIMESTAMPS_PER_MS } from "../../../../../../core/replication/log/hybrid_clock.ts";
import { KeyChanges } from "../../../../../../core/replication/log/key_changes.ts";
import { LogMemory } from "../../../../../../core/replication/log/log_memory.ts";
import { StoredLog } from "../../../../../../core/replication/log/stored_log.ts";
import { PartHistories } from "../../../../../../core/replication/replica/datacenters/part_histories.ts";
import { entryAt, increment } from "../../../../../support/log_entries.ts";
import { MemoryDatastore } from "../../../../../support/memory_datastore.ts";

function emptyHistories(): PartHistories {
  return new PartHistories(new StoredLog(new MemoryDatastore(), new LogMemory(1e9, 1e9)), undefined, () => 0);
}

/** Builds a history from second 0 on, and returns true if a later call replaces it. All times are in seconds. */
function isReplaced(times: { firstChange: number; neededFrom: number; lastChange: number }): boolean {
  const timestampOf = (seconds: number) => (10 + seconds) * 1000 * TIMESTAMPS_PER_MS;
  const histories = emptyHistories();
  const changes = new KeyChanges();
  changes.changed = { timestamp: timestampOf(times.lastChange), epoch: 1 };
  const first = entryAt(1, [increment("k")], { timestamp: timestampOf(times.firstChange) });
  const history = histories.of("0:k", changes, timestampOf(0), [first]);
  return histories.of("0:k", changes, timestampOf(times.neededFrom)) !== history;
}

Deno.test("PartHistories.of() replaces a history once most of it is older than needed", () => {
  assertEquals(isReplaced({ firstChange: 0, neededFrom: 5, lastChange: 10 }), false);
  assertEquals(isReplaced({ firstChange: 0, neededFrom: 7, lastChange: 10 }), true);
});

Deno.test("PartHistories.of() doesn't count the time before a key's first change", () => {
  assertEquals(isReplaced({ firstChange: 1000, neededFrom: 1001, lastChange: 1005 }), false);
});

Deno.test("PartHistories.of() keeps the history of a backlog until little of it is needed", () => {
  assertEquals(isReplaced({ firstChange: 0, neededFrom: 900, lastChange: 1000 }), false);
  assertEquals(isReplaced({ firstChange: 0, neededFrom: 980, lastChange: 1000 }), true);
});

Deno.test("PartHistories.of() drops the least recently used histories when there are many", () => {
  const histories = emptyHistories();
  const changes = new KeyChanges();
  changes.changed = { timestamp: 1, epoch: 1 };
  const of = (key: string) => histories.of(`0:${key}`, changes, 1);
  const [busy, idle] = [of("busy"), of("idle")];
  for (let i = 0; i < 33_000; i++) {
    of(String(i));
    if (i % 10_000 === 0) of("busy");
  }
  assertStrictEquals(of("busy"), busy);
  assert(of("idle") !== idle);
});
