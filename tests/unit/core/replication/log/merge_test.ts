import { assertEquals } from "@std/assert";
import type { Effect } from "../../../../../core/effects/effect.ts";
import { LogMemory } from "../../../../../core/replication/log/log_memory.ts";
import { ChangeIndex } from "../../../../../core/replication/log/merge.ts";
import { StoredLog } from "../../../../../core/replication/log/stored_log.ts";
import { entryAt, increment, overwrite, push, remove } from "../../../../support/log_entries.ts";
import { MemoryDatastore } from "../../../../support/memory_datastore.ts";

/** Merges an entry with the timestamp 50 into a log with these effects, each with its timestamp. */
function merge(effects: readonly Effect[], logged: readonly [timestamp: number, effect: Effect][]): readonly Effect[] {
  const log = new StoredLog(new MemoryDatastore(), new LogMemory(1e9, 1e9));
  for (const [i, [timestamp, effect]] of logged.entries()) log.append(entryAt(i + 1, [effect], { timestamp }));
  const entry = entryAt(1, effects, { id: { epoch: 2, position: 1 }, timestamp: 50 });
  return new ChangeIndex(log, [entry]).merge(entry);
}

Deno.test("merge() applies an entry that no newer change affects", () => {
  const [set, older] = [overwrite("k"), overwrite("k")];
  assertEquals(merge([set], [[40, older], [60, overwrite("other")]]), [set]);
});

Deno.test("merge() applies nothing to a key with a newer overwrite", () => {
  assertEquals(merge([increment("k")], [[60, overwrite("k")]]), []);
  // The effects of an entry are merged one by one.
  const other = overwrite("b");
  assertEquals(merge([overwrite("a"), other], [[60, overwrite("a")]]), [other]);
});

Deno.test("merge() repeats newer changes after an older overwrite, in the order of their timestamps", () => {
  const [set, first, second] = [overwrite("k"), increment("k"), push("k", "x")];
  assertEquals(merge([set], [[70, second], [60, first], [40, increment("k")]]), [set, first, second]);
});

Deno.test("merge() adds no element whose removal arrived first", () => {
  assertEquals(merge([push("q", "x")], [[60, remove("q", "x")]]), []);
  const [pushed, removed] = [push("q", "x", "y"), remove("q", "x")];
  assertEquals(merge([pushed], [[60, removed], [61, remove("q", "z")]]), [pushed, removed]);
});

Deno.test("merge() treats FLUSHALL, which names no keys, as a newer overwrite of all", () => {
  assertEquals(merge([increment("k")], [[60, { ...overwrite(""), keys: [] }]]), []);
});
