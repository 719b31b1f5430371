import { assert, assertStrictEquals } from "@std/assert";
import { KeyChanges } from "../../../../../../core/replication/log/key_changes.ts";
import { LogMemory } from "../../../../../../core/replication/log/log_memory.ts";
import { StoredLog } from "../../../../../../core/replication/log/stored_log.ts";
import { PartHistories } from "../../../../../../core/replication/replica/datacenters/part_histories.ts";
import { MemoryDatastore } from "../../../../../support/memory_datastore.ts";

Deno.test("PartHistories.of() drops the least recently used histories when there are many", () => {
  const histories = new PartHistories(
    new StoredLog(new MemoryDatastore(), new LogMemory(1e9, 1e9)),
    undefined,
    () => 0,
  );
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
