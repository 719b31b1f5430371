import { assert, assertEquals } from "@std/assert";
import { LogMemory } from "../../../../../../core/replication/log/log_memory.ts";
import { StoredLog } from "../../../../../../core/replication/log/stored_log.ts";
import { ConflictSearch } from "../../../../../../core/replication/replica/datacenters/conflict_search.ts";
import { entryAt, overwrite } from "../../../../../support/log_entries.ts";
import { MemoryDatastore } from "../../../../../support/memory_datastore.ts";
import { A } from "./test_replica.ts";

Deno.test("ConflictSearch.step() stops when its time is up, and the next step continues there", () => {
  const log = new StoredLog(new MemoryDatastore(), new LogMemory(1e9, 1e9));
  const keys = ["a", "b", "c", "d", "e"];
  for (const [i, key] of keys.entries()) {
    // The search finds every key that another datacenter computed from other keys.
    const derived = { ...overwrite(key), readsOtherKeys: true };
    log.append(entryAt(i + 1, [derived], { id: { epoch: 64, position: i + 1 } }));
  }
  const found: string[] = [];
  const search = new ConflictSearch(log, A, {
    add: (name) => void found.push(name),
    expiredEarly() {},
    requested() {},
    missed() {},
    settledBy() {},
  });
  const slowClock = { now: () => 30 * found.length };

  search.begin();
  search.step(slowClock);
  assertEquals(found, ["0:e", "0:d"]);
  assert(!search.isDone);

  search.step(slowClock);
  search.step(slowClock);
  assertEquals(found, keys.toReversed().map((key) => `0:${key}`));
  assert(search.isDone);
});
