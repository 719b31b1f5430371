import { assertEquals } from "@std/assert";
import { ByteWriter } from "../../../../../core/lib/bytes.ts";
import { LogMemory } from "../../../../../core/replication/log/log_memory.ts";
import { StoredLog } from "../../../../../core/replication/log/stored_log.ts";
import { KeptEntries, withKeptEntries } from "../../../../../protocols/redis/server/kept_entries.ts";
import { entryAt, overwrite } from "../../../../support/log_entries.ts";
import { MemoryDatastore } from "../../../../support/memory_datastore.ts";

class KeepingEngine extends MemoryDatastore {
  kept: KeptEntries | undefined;
  readonly parts: Uint8Array[] = [];

  override saveEntry(position: number, bytes: Uint8Array, start: number, end: number): void {
    super.saveEntry(position, bytes, start, end);
    this.kept?.add(bytes, start, end);
  }
  store(): void {
    const out = new ByteWriter();
    this.kept!.write(out);
    this.parts.push(out.take());
  }
}

/** A log with 8 entries, of which the engine keeps those behind `after`, in three parts. */
function logWithParts(after = 3): { readonly log: StoredLog; readonly parts: readonly Uint8Array[] } {
  const engine = new KeepingEngine();
  const log = new StoredLog(engine, new LogMemory(1e9, 1e9));
  const append = (position: number) => log.append(entryAt(position, [overwrite(`k${position}`)]));
  for (let position = 1; position <= 5; position++) append(position);
  engine.kept = new KeptEntries(log, after);
  engine.store();
  append(6);
  engine.store();
  append(7);
  append(8);
  engine.store();
  return { log, parts: engine.parts };
}
/** What a restarted replica has, if its data is that of the log at `end`. */
function restored(log: StoredLog, parts: readonly Uint8Array[], end: number): readonly number[] {
  const state = { ...log.state, base: log.baseAt(end, log.base) };
  const stored = withKeptEntries({ state, after: end, entries: [] }, parts);
  const engine = new MemoryDatastore();
  [engine.state, engine.after, engine.entries] = [stored.state, stored.after, [...stored.entries]];
  const again = new StoredLog(engine, new LogMemory(1e9, 1e9));
  assertEquals([again.end, again.baseAtEnd], [end, log.baseAt(end, log.base)]);
  assertEquals(again.slice(again.after), log.slice(again.after, end));
  return [again.after, again.end];
}

Deno.test("withKeptEntries() restores the entries up to the position that the data has", () => {
  const { log, parts } = logWithParts();
  assertEquals([8, 7, 6, 4].map((end) => restored(log, parts, end)), [[3, 8], [3, 7], [3, 6], [3, 4]]);
});

Deno.test("withKeptEntries() restores a whole log", () => {
  const { log, parts } = logWithParts(0);
  assertEquals([8, 3].map((end) => restored(log, parts, end)), [[0, 8], [0, 3]]);
});

Deno.test("withKeptEntries() uses the last parts that follow each other, and none that may belong to another log", () => {
  const { log, parts } = logWithParts();
  assertEquals(restored(log, parts.slice(1), 8), [5, 8]);
  assertEquals(restored(log, [parts[0]!, parts[2]!], 8), [6, 8]);
  assertEquals(restored(log, [parts[0]!, new Uint8Array([1, 2, 3]), parts[2]!], 8), [6, 8]);
  // The data has more than these.
  assertEquals(restored(log, parts.slice(0, 2), 8), [8, 8]);
  const state = { ...log.state, base: { version: [{ epoch: 2, position: 8 }], timestamp: 8 } };
  assertEquals(withKeptEntries({ state, after: 8, entries: [] }, parts).entries, []);
});
