import { assertEquals, assertRejects } from "@std/assert";
import { concatBytes, decode, encode } from "../../../../../core/lib/bytes.ts";
import type { Request } from "../../../../../core/pipeline/request.ts";
import type { ExactState } from "../../../../../protocols/redis/feed/exact_snapshot.ts";
import { RackReader } from "../../../../../protocols/redis/feed/rack_reader.ts";
import { Part, type SourceQuery } from "../../../../../protocols/redis/feed/sources.ts";
import { table } from "../../../../support/redis_requests.ts";
import { SimClock } from "../../../../support/sim_clock.ts";
import { bulkReply, contentsOf, FakeRackData, partOf, stringEntry } from "./fakes.ts";

type Answer = Uint8Array | Error;
const answerOf = (type: number, text: string) => concatBytes(Uint8Array.of(type), encode(text));
const state = (value: ExactState) => answerOf(Part.State, JSON.stringify(value));
const keys = (type: number, ...names: string[]) =>
  concatBytes(Uint8Array.of(type), partOf(names.map((name) => stringEntry(name))));
const DOWN = new Error("link is down");

/** A rack of this node and a peer. Each gives its answers in order, and then repeats the last. */
function setUp(local: Answer[], peer: Answer[]) {
  const [clock, rackData] = [new SimClock(), new FakeRackData()];
  const queries: SourceQuery[] = [];
  const answer = (answers: Answer[], query: SourceQuery) => {
    if (queries.push(query) > 200) return answerOf(Part.Problem, "too many queries");
    const next = answers.length > 1 ? answers.shift()! : answers[0]!;
    if (next instanceof Error) throw next;
    return next;
  };
  const ask = (request: Request) => Promise.try(() => bulkReply(answer(peer, JSON.parse(decode(request.arg(2))))));
  const reader = new RackReader(
    { name: "rack", layout: "layout", nodes: [{ name: "local", ask: undefined }, { name: "peer", ask }] },
    { id: "id", isForValkey: true, rackData, table, clock, sources: { answer: (query) => answer(local, query) } },
  );
  const asked = () => queries.splice(0).map(({ action, isFirst, part }) => `${action} ${isFirst ? "L" : "P"}${part}`);
  const finish = async <T>(work: Promise<T>) => {
    let isDone = false;
    return (await Promise.all([work.finally(() => isDone = true), clock.until(() => isDone)]))[0];
  };
  return { clock, rackData, reader, queries, asked, finish };
}

for (
  const [local, peer, result] of [
    ["ready", "ready", "ready"],
    ["ready", "checking", "busy"],
    ["busy", "denied", "denied"],
  ] as const
) {
  Deno.test(`RackReader.prepare() is ${result} if the nodes are ${local} and ${peer}`, async () => {
    const { reader, queries } = setUp([state({ name: local })], [state({ name: peer })]);
    assertEquals(await reader.prepare(), result);
    const query = { id: "id", part: 0, layout: "layout", isFirst: false, isForValkey: true, isExact: true };
    assertEquals(queries[1], { action: "prepare", ...query });
  });
}

Deno.test("RackReader.fix() asks until all nodes have their positions", async () => {
  const prefixes = [1, 2].map((log) => ({ log, epoch: 1, position: 5 }));
  const [first, second] = prefixes.map((prefix) => state({ name: "fixed", prefixes: [prefix] }));
  const { reader, finish, rackData } = setUp([first!], [state({ name: "fixing" }), second!]);
  assertEquals([(await finish(reader.fix())).prefixes, rackData.logs.cutNodes], [prefixes, ["local", "peer"]]);
});

Deno.test("RackReader.fix() doesn't retry, because clients wait", async () => {
  const { reader, finish, asked } = setUp([state({ name: "fixing" })], [DOWN]);
  await assertRejects(() => finish(reader.fix()), Error, "peer: link is down");
  assertEquals(asked(), ["fix L0", "fix P0"]);
});

Deno.test("RackReader reads keys from the nodes that have more, and then changes from all", async () => {
  const { reader, asked } = setUp(
    [keys(Part.LastKeys, "a"), answerOf(Part.Changes, "one")],
    [keys(Part.Keys), keys(Part.LastKeys, "b"), answerOf(Part.Changes, "two")],
  );
  assertEquals([(await reader.readKeys()).map(contentsOf), reader.hasKeys], [[["a"]], true]);
  assertEquals([(await reader.readKeys()).map(contentsOf), reader.hasKeys], [[["b"]], false]);
  assertEquals(await reader.readChanges(), [encode("one"), encode("two")]);
  assertEquals(asked(), ["read L0", "read P0", "read P1", "read L1", "read P2"]);
});

Deno.test("RackReader repeats a query while a link is down, for up to 3 s", async () => {
  const { reader, finish, asked, clock } = setUp([keys(Part.Keys, "a")], [DOWN, keys(Part.Keys, "b"), DOWN]);
  assertEquals((await finish(reader.readKeys())).map(contentsOf), [["a"], ["b"]]);
  assertEquals(asked(), ["read L0", "read P0", "read L0", "read P0"]);
  const since = clock.now();
  await assertRejects(() => finish(reader.readKeys()), Error, "peer: link is down");
  assertEquals(clock.now() - since, 3_100);
});

Deno.test("RackReader fails with the problem of a node", async () => {
  const { reader } = setUp([keys(Part.Keys)], [answerOf(Part.Problem, "keys have moved")]);
  await assertRejects(() => reader.readKeys(), Error, "peer: keys have moved");
});

Deno.test("RackReader.keepAlive() asks at most once a second", async () => {
  const { reader, clock, asked } = setUp([keys(Part.Changes)], [keys(Part.Changes)]);
  for (const [ms, queries] of [[999, []], [1, ["keep L0", "keep P0"]], [999, []]] as const) {
    clock.advance(ms);
    await reader.keepAlive();
    assertEquals(asked(), [...queries]);
  }
});

Deno.test("RackReader closes the snapshots once, and asks nothing afterwards", async () => {
  const { reader, clock, asked } = setUp([keys(Part.Keys, "a")], [keys(Part.Keys, "b"), DOWN]);
  const reading = reader.readKeys();
  reader[Symbol.dispose]();
  reader[Symbol.dispose]();
  await assertRejects(() => reading, Error, "it has ended");
  clock.advance(1_000);
  await reader.keepAlive();
  assertEquals(asked(), ["read L0", "read P0", "close L0", "close P0"]);
});
