import { assertEquals, assertMatch } from "@std/assert";
import { decode } from "../../../../../core/lib/bytes.ts";
import { FEEDS_MAX, Part, type SourceQuery, Sources } from "../../../../../protocols/redis/feed/sources.ts";
import { redisRequest } from "../../../../support/redis_request.ts";
import { settled } from "../../../../support/settled.ts";
import { SimClock } from "../../../../support/sim_clock.ts";
import { contentsOf, FakeDatastore, FakeRackData, stringEntry, textOf } from "./fakes.ts";

function describe(answer: Uint8Array): string {
  const [type, rest] = [answer[0], answer.subarray(1)];
  if (type === Part.Problem) return `problem: ${decode(rest)}`;
  if (type === Part.State) return JSON.parse(decode(rest)).name;
  if (type === Part.Changes) return `changes: ${textOf(rest)}`;
  return `${type === Part.Keys ? "keys" : "last keys"}: ${contentsOf(rest)}`;
}

function setUp(isExact = false) {
  const [clock, datastore, rack] = [new SimClock(), new FakeDatastore(), new FakeRackData()];
  const sources = new Sources(datastore, clock);
  const base = { id: "feed", part: 0, layout: rack.layout, isFirst: true, isForValkey: false, isExact };
  const ask = (action: SourceQuery["action"], rest: Partial<SourceQuery> = {}) =>
    describe(sources.answer({ ...base, action, ...rest }, rack));
  return { clock, datastore, rack, sources, ask };
}
const UNKNOWN = "problem: it has restarted, or the feed has timed out";

Deno.test("Sources sends its own keys, the libraries and then changes, and can repeat the last part", () => {
  const { datastore, ask } = setUp();
  datastore.entries = [stringEntry("foreign"), stringEntry("a", 300_000), stringEntry("b")];
  assertEquals([ask("read"), ask("read"), ask("keep", { part: 1 })], ["keys: a", "keys: a", "changes: "]);
  const queue = datastore.taps[0]!.queue!;
  for (const key of ["foreign", "a"]) queue.add(0, redisRequest("INCR", key));
  queue.commit();
  assertEquals([1, 2, 2, 3].map((part) => ask("read", { part })), [
    "last keys: b,library",
    "changes: SELECT 0; INCR a",
    "changes: SELECT 0; INCR a",
    "changes: ",
  ]);
});

Deno.test("Sources leaves the libraries to the first node, and sends keys even if it is cut off", () => {
  const { ask, rack } = setUp();
  rack.isCutOff = true;
  assertEquals(ask("read", { isFirst: false }), "last keys: a");
});

const failures: readonly (readonly [string, (parts: ReturnType<typeof setUp>) => void, RegExp, part?: number])[] = [
  ["its data is incomplete", ({ rack }) => rack.isComplete = false, /incomplete/],
  ["keys have moved", ({ rack }) => rack.layout = "other", /have moved/],
  ["it is cut off", ({ rack }) => rack.isCutOff = true, /cut off/],
  ["its queue has failed", ({ datastore }) => datastore.taps[0]!.queue!.fail("full"), /problem: full/],
  ["its snapshot has failed", ({ datastore }) => datastore.taps[0]!.snapshot.problem = "lost", /problem: lost/],
  ["a part is skipped", () => {}, /got one for part 2/, 2],
  ["the reader has closed it", ({ ask }) => ask("close"), /has restarted/],
  ["the node stops", ({ sources }) => sources.close(), /has restarted/],
];
for (const [name, cause, problem, part = 1] of failures) {
  Deno.test(`Sources ends a feed if ${name}`, () => {
    const parts = setUp();
    parts.ask("read");
    cause(parts);
    assertMatch(parts.ask("read", { part }), problem);
    assertEquals([parts.datastore.taps[0]!.snapshot.isClosed, parts.clock.timerCount], [true, 0]);
  });
}

Deno.test("Sources drops a feed 15 s after its last query", () => {
  const { clock, ask } = setUp();
  ask("read");
  const keepAfter = (ms: number) => (clock.advance(ms), ask("keep", { part: 1 }));
  assertEquals([14_999, 14_999, 15_000].map(keepAfter), ["changes: ", "changes: ", UNKNOWN]);
});

Deno.test("Sources limits the number of feeds", () => {
  const { ask } = setUp();
  for (let id = 0; id < FEEDS_MAX; id++) assertMatch(ask("read", { id: String(id) }), /^last keys/);
  assertEquals(ask("read"), "problem: it serves 4 replicas already");
  ask("close", { id: "0" });
  assertMatch(ask("read"), /^last keys/);
});

Deno.test("Sources prepares, fixes and sends an exact snapshot", async () => {
  const { ask, datastore } = setUp(true);
  assertEquals([ask("fix"), ask("prepare"), ask("keep"), ask("fix")], [UNKNOWN, "ready", "ready", "fixing"]);
  await settled();
  assertEquals([ask("fix"), ask("read"), datastore.taps[0]!.queue], ["fixed", "last keys: a,library", undefined]);
});

Deno.test("Sources sends no keys before an exact snapshot is fixed", () => {
  const { ask } = setUp(true);
  assertEquals([ask("prepare"), ask("read")], ["ready", "problem: its datastore is busy with another snapshot"]);
});

Deno.test("Sources lets a server fork for one snapshot at a time", async () => {
  const { ask, datastore } = setUp(true);
  datastore.check = () => Promise.resolve("ready");
  for (const id of ["a", "b"]) ask("prepare", { id });
  await settled();
  assertEquals(ask("fix", { id: "a" }), "fixing");
  assertEquals(ask("fix", { id: "b" }), "problem: its datastore is busy with another snapshot");
});

Deno.test("Sources prepares no snapshot for 30 s after a slow one", async () => {
  const { ask, clock, rack } = setUp(true);
  rack.logs.prefixes = new Promise(() => {});
  ask("prepare");
  ask("fix");
  await clock.run(1_000);
  assertMatch(ask("fix"), /hasn't begun a snapshot within 1000 ms/);
  const prepareAfter = (ms: number) => (clock.advance(ms), ask("prepare"));
  assertEquals([29_999, 1].map(prepareAfter), ["busy", "ready"]);
});
