import { assertEquals, assertMatch } from "@std/assert";
import { GroupCommit } from "../../../../../core/coordinator/atomic/group_commit.ts";
import { Consistency } from "../../../../../core/pipeline/consistency.ts";
import { Failure, FailureKind } from "../../../../../core/pipeline/reply.ts";
import { LOCKED_ACTION } from "../../../../../core/replication/requests/request_failures.ts";
import { settled } from "../../../../support/settled.ts";
import { clusterOf, FakeNode, requestOf, type TestClient } from "./fakes.ts";

const OOM = "-OOM no room\r\n";
const valueOf = (kib: number) => "v".repeat(kib * 1024);

interface Options {
  readonly level?: Consistency;
  readonly database?: number;
  readonly isFollowed?: boolean;
}

function setUp() {
  const node = new FakeNode();
  const commit = new GroupCommit(node, node.planner);
  /** A new client sends a request. */
  const begin = (line: string, { level = Consistency.Quorum, database = 0, isFollowed = false }: Options = {}) => {
    const [client, request] = [node.connect(), requestOf(line)];
    request.database = database;
    client.replies.order.isFollowed = isFollowed;
    commit.begin(request, level, client.replies);
    request.bytes.fill(0);
    return client;
  };
  const pipeline = (...lines: string[]) => {
    const { replies } = node.connect();
    const requests = lines.map((line) => ({ request: requestOf(line), number: replies.push() }));
    commit.addPipeline({ replies, requests, onRefused() {} }, new Set([0, 1]), Consistency.Quorum);
  };
  return { node, router: node.router, begin, pipeline };
}
/** Adds the next request of a pipeline, as the coordinator does. Returns false if it has to wait. */
function follow({ replies, replies: { order } }: TestClient, line: string): boolean {
  const request = requestOf(line);
  if (order.tries?.accepts(request) !== true) return false;
  order.isExclusive = false;
  order.tries.add(request, replies, replies.push());
  request.bytes.fill(0);
  return true;
}

Deno.test("GroupCommit gives each client of a shared transaction its own reply", async () => {
  const { node, router, begin } = setUp();
  const clients = [begin("DEL a1 b1"), begin("MSET a2 v b2 v"), begin("DEL a3 a4 b3")];
  assertEquals([clients[0]!.replies.order.isExclusive, clients[0]!.replies.order.tries], [true, undefined]);
  await settled();
  assertEquals(clients.map((client) => client.take()), [":2", "+OK", ":3"]);
  assertEquals([router.transactions.length, node.stats.locked_commands, node.clock.timerCount], [1, 3, 0]);
  const later = begin("DEL a5 b5");
  await settled();
  assertEquals(later.take(), ":2");
});

Deno.test("GroupCommit shares a transaction only among similar commands", async () => {
  const cases: [name: string, line: string, options: Options, isShared: boolean][] = [
    ["the same ranges in another order", "DEL b2 a2 a3", {}, true],
    ["another range", "DEL a2 c2", {}, false],
    ["an additional range", "DEL a2 b2 c2", {}, false],
    ["a read", "MGET a2 b2", {}, false],
    ["another level", "DEL a2 b2", { level: Consistency.SafeQuorum }, false],
    ["another database", "DEL a2 b2", { database: 1 }, false],
    ["below 64 KiB together", `MSET a2 v b2 ${valueOf(30)}`, {}, true],
    ["above 64 KiB together", `MSET a2 v b2 ${valueOf(35)}`, {}, false],
  ];
  for (const [name, line, options, isShared] of cases) {
    const { router, begin } = setUp();
    begin(`MSET a1 v b1 ${valueOf(30)}`);
    begin(line, options);
    await settled();
    assertEquals(router.transactions.length, isShared ? 1 : 2, name);
  }
});

Deno.test("GroupCommit gathers commands while a transaction runs, for at most 50 ms", async () => {
  const { node: { clock }, router, begin } = setUp();
  const resume = router.delay();
  const clients = [begin("DEL a1 b1")];
  await clock.run(10);
  clients.push(begin("DEL a2 b2"), begin("DEL a3 b3"));
  await clock.run(39);
  assertEquals(router.transactions.length, 1);
  await clock.run(1);
  assertEquals(router.transactions.length, 2);
  resume();
  await settled();
  assertEquals(router.transactions, ["a1 b1", "a2 a3 b2 b3"]);
  assertEquals(clients.map((client) => client.take()), [":2", ":2", ":2"]);
});

Deno.test("GroupCommit waits for the next pipelines of busy clients, but only while they arrive", async () => {
  const { node: { clock }, router, pipeline } = setUp();
  const resume = router.delay();
  pipeline("DEL a1", "DEL b1");
  await settled();
  pipeline("DEL a2", "DEL b2");
  resume();
  await settled();
  pipeline("DEL a3", "DEL b3");
  await clock.run(1);
  assertEquals(router.transactions, ["a1 b1", "a2 a3 b2 b3"]);
  pipeline("DEL a4", "DEL b4");
  await clock.run(2);
  assertEquals(router.transactions.slice(2), ["a4 b4"]);
});

Deno.test("GroupCommit doesn't make a large command wait for a running transaction", async () => {
  const { router, begin } = setUp();
  router.delay();
  begin("DEL a1 b1");
  await settled();
  begin(`MSET a2 v b2 ${valueOf(64)}`);
  await settled();
  assertEquals(router.transactions.length, 2);
});

Deno.test("GroupCommit takes the similar commands that follow in a pipeline", async () => {
  const { router, begin } = setUp();
  const client = begin("DEL a1 b1", { isFollowed: true });
  const cases: [name: string, line: string, isTaken: boolean][] = [
    ["a write of several keys", `MSET a2 v b2 ${valueOf(40)}`, true],
    ["too many bytes in all", `MSET a3 v b3 ${valueOf(40)}`, false],
    ["one key", "DEL a3", false],
    ["a read", "MGET a3 b3", false],
    ["a command that can't be split", "RENAME a3 b3", false],
    ["other ranges", "DEL a4 c4 c5", true],
  ];
  for (const [name, line, isTaken] of cases) assertEquals(follow(client, line), isTaken, name);
  assertEquals(client.replies.order.isExclusive, true);
  await settled();
  assertEquals([router.transactions, client.take()], [["a1 a2 a4 b1 b2 c4 c5"], ":2 +OK :3"]);
  assertEquals(follow(client, "DEL a6 b6"), false);
});

Deno.test("GroupCommit retries each command alone if an error may concern only one", async () => {
  const failureOf = (action?: string) => new Failure(FailureKind.State, "Dynomite", "refused", action);
  const cases: [name: string, refusal: string | Failure, first: RegExp, second: RegExp][] = [
    ["a full datastore", OOM, /^-OOM/, /^:2$/],
    ["a locked key", failureOf(LOCKED_ACTION), /^-.*refused/, /^:2$/],
    ["an unavailable range", failureOf(), /^-.*refused/, /^-.*refused/],
  ];
  for (const [name, refusal, first, second] of cases) {
    const { router, begin } = setUp();
    router.refuse = (line) => line.includes("b1") ? refusal : undefined;
    const clients = [begin("MSET a1 v b1 v"), begin("DEL a2 b2")];
    await settled();
    assertMatch(clients[0]!.take(), first, name);
    assertMatch(clients[1]!.take(), second, name);
  }
});

Deno.test("GroupCommit runs no part of a deletion whose transaction is refused", async () => {
  const { router, begin } = setUp();
  router.refuse = (_, isStep) => isStep ? OOM : undefined;
  const client = begin("DEL a1 b1 b2");
  await settled();
  assertEquals([client.take(), router.unlocked], ["-OOM no room", []]);
});

Deno.test("GroupCommit waits for a ring change, and for the logs of a single rack", async () => {
  const cases: [name: string, prepare: (node: FakeNode) => void][] = [
    ["a ring change", ({ router }) => router.hasPausedClients = true],
    ["no logs yet", (node) => node.view = clusterOf({ ids: [], handsOver: true })],
  ];
  for (const [name, prepare] of cases) {
    const { node, router, begin } = setUp();
    prepare(node);
    const { replies: { order }, take } = begin("DEL a1 b1");
    await node.clock.run(5);
    assertEquals([order.awaitsCluster, router.transactions, take()], [true, [], ""], name);
    node.view = clusterOf();
    await node.resume();
    assertEquals([order.awaitsCluster, take()], [false, ":2"], name);
  }
});
