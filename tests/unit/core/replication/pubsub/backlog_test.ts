import { assertEquals, assertThrows } from "@std/assert";
import type { EntryId } from "../../../../../core/effects/effect.ts";
import { InvariantError } from "../../../../../core/lib/assert.ts";
import { VersionVector } from "../../../../../core/replication/log/version_vector.ts";
import { Backlog } from "../../../../../core/replication/pubsub/backlog.ts";
import { id, NEW, OLD } from "./fake_node.ts";

/** A backlog with an item of `bytes` for each id. They were published at 500 ms, and added at 1 s. */
function create(ids: readonly EntryId[], bytes = 10) {
  const memory = { bytes: 0, bytesMax: 100 };
  const backlog = new Backlog(memory);
  for (const [index, id] of ids.entries()) {
    backlog.add({
      position: index + 1,
      id,
      isRepliedEarly: false,
      dependencies: [],
      frames: [],
      bytes,
      publishedAt: 500,
      addedAt: 1000,
    });
  }
  return { backlog, memory };
}
const IDS = [id(OLD, 1), id(OLD, 2), id(NEW, 3), id(NEW, 4)];

Deno.test("Backlog.trim() drops the oldest items by age and memory, and the others keep their index", () => {
  const cases = [
    { name: "within both limits", bytes: 25, ageMs: 29_999, start: 0 },
    { name: "too old", bytes: 25, ageMs: 30_000, start: 4 },
    { name: "a burst of four times the memory", bytes: 100, ageMs: 2999, start: 0 },
    { name: "after the burst", bytes: 100, ageMs: 3000, start: 3 },
    { name: "a larger burst", bytes: 101, ageMs: undefined, start: 1 },
  ];
  for (const { name, bytes, ageMs, start } of cases) {
    const { backlog, memory } = create(IDS, bytes);
    if (ageMs !== undefined) backlog.trim(1000 + ageMs);
    assertEquals([backlog.start, backlog.end, memory.bytes], [start, 4, (4 - start) * bytes], name);
    assertEquals([backlog.at(start - 1), backlog.at(start)?.id], [undefined, IDS[start]], name);
  }
});

Deno.test("Backlog.hold() keeps the last items, up to a quarter of the memory, whatever other logs use", () => {
  const { backlog, memory } = create(IDS);
  backlog.hold(50_000);
  memory.bytes += 1000;
  backlog.trim(50_000);
  assertEquals([backlog.start, backlog.lastDropped], [2, { position: 2, id: IDS[1]! }]);
});

Deno.test("Backlog.reaches() is false if a dropped message is still needed", () => {
  const { backlog } = create(IDS, 50);
  backlog.trim(5000);
  backlog.addUnknown([], 9000);
  const cases: { name: string; log?: EntryId[]; cursor?: EntryId[]; since?: number; reaches: boolean }[] = [
    { name: "the cursor has the dropped ones", cursor: [id(OLD, 2)], reaches: true },
    { name: "the cursor lacks one", cursor: [id(OLD, 1)], reaches: false },
    { name: "a failover has discarded that one", log: [id(OLD, 1)], cursor: [id(OLD, 1)], reaches: true },
    { name: "a failover has discarded their epoch", log: [id(NEW, 4)], cursor: [], reaches: true },
    { name: "subscribed after them", since: 501, reaches: true },
    { name: "subscribed when they were published", since: 500, reaches: false },
  ];
  for (const { name, log = IDS, cursor, since = 0, reaches } of cases) {
    assertEquals(backlog.reaches(new VersionVector(log), cursor && new VersionVector(cursor), since), reaches, name);
  }
});

Deno.test("Backlog.indexAfter() starts at the first item unless it has the id", () => {
  const { backlog } = create(IDS, 101);
  const ids = [undefined, id(OLD, 1), id(OLD, 2), id(NEW, 3), id(NEW, 4), id(NEW, 2)];
  assertEquals(ids.map((each) => backlog.indexAfter(each)), [1, 1, 2, 3, 4, 1]);
});

Deno.test("Backlog.versionBefore() excludes the items from the index on", () => {
  const { backlog } = create(IDS);
  const version = [id(OLD, 2), id(NEW, 9)];
  assertEquals(backlog.versionBefore(4, version), version);
  assertEquals(backlog.versionBefore(3, version), [id(OLD, 2), id(NEW, 3)]);
  assertEquals(backlog.versionBefore(1, version), [id(OLD, 1), id(NEW, 2)]);
});

Deno.test("Backlog.truncate() frees the items after a position, which don't count as unknown", () => {
  const { backlog, memory } = create(IDS);
  backlog.truncate(2);
  assertEquals([backlog.end, memory.bytes], [2, 20]);
  backlog.truncate(0);
  assertEquals([backlog.end, memory.bytes, backlog.unknownOf(new VersionVector(IDS))], [0, 0, []]);
});

Deno.test("Backlog asserts that the shared memory is released once", () => {
  const { backlog, memory } = create(IDS);
  memory.bytes = 0;
  assertThrows(() => backlog.truncate(0), InvariantError);
});
