import { assertEquals, assertStrictEquals } from "@std/assert";
import { AtomicCommands, atomicSupportOf } from "../../../../../core/coordinator/atomic/atomic_commands.ts";
import { Consistency } from "../../../../../core/pipeline/consistency.ts";
import { settled } from "../../../../support/settled.ts";
import { clusterOf, FakeNode, FakeRouter, requestOf } from "./fakes.ts";

function setUp(isStrict = false) {
  const node = new FakeNode(isStrict);
  const atomic = new AtomicCommands({ span: node, planner: node.planner, send() {} }, node.merged);
  const client = node.connect();
  const argsOf = (line: string) => [requestOf(line), client, node.plan(requestOf(line), client)] as const;
  return { node, router: node.router, atomic, client, argsOf };
}

Deno.test("atomicSupportOf() offers what all nodes of the datacenter can do", () => {
  const usual = { hasLogs: true, handsOver: false, canHandOver: true, haveLocks: true };
  const cases: [name: string, changes: Partial<typeof usual>, support: string][] = [
    ["logs", {}, "validation"],
    ["no logs", { hasLogs: false }, "nothing"],
    ["logs on demand", { hasLogs: false, handsOver: true }, "locks"],
    ["logs on demand that can't start", { hasLogs: false, handsOver: true, canHandOver: false }, "nothing"],
    ["a node without locks", { haveLocks: false }, "nothing"],
  ];
  for (const [name, changes, support] of cases) {
    const { hasLogs, handsOver, canHandOver, haveLocks } = { ...usual, ...changes };
    const cluster = clusterOf(hasLogs ? {} : { ids: [], handsOver });
    const router = new FakeRouter();
    router.canHandOver = canHandOver;
    if (!haveLocks) router.nodeWithoutLocks = cluster.topology.nodes[1];
    assertEquals(atomicSupportOf(router)(cluster), support, name);
  }
});

Deno.test("AtomicCommands validates a client's reads together, and records no replies", async () => {
  const { node, router, atomic, client, argsOf } = setUp();
  const first = argsOf("MGET a1 b1");
  first[0].isRecorded = true;
  assertEquals([atomic.validate(...first), atomic.validate(...argsOf("MGET c1 b1"))], [0, 1]);
  assertEquals([first[0].isRecorded, node.stats.fragments], [false, 4]);
  router.answer("a1", "changed");
  for (const key of ["b1", "c1", "b1"]) router.answer(key);
  await settled();
  for (const key of ["a1", "b1", "c1", "b1"]) router.answer(key);
  assertEquals(client.take(), "A1 B1 C1 B1");
});

Deno.test("AtomicCommands runs a write in a transaction, and keeps the cluster ready only if it must", async () => {
  const cases: [name: string, isStrict: boolean, handsOver: boolean, spanningCount: number][] = [
    ["permanent logs", false, false, 0],
    ["strict order", true, false, 1],
    ["logs on demand", false, true, 1],
  ];
  for (const [name, isStrict, handsOver, spanningCount] of cases) {
    const { node, router, atomic, client, argsOf } = setUp(isStrict);
    node.view = clusterOf({ handsOver });
    atomic.lock(...argsOf("DEL a1 b1 c1"));
    await settled();
    assertEquals([client.take(), router.transactions, node.stats.fragments], [":3", ["a1 b1 c1"], 3], name);
    assertEquals(router.spanningCount, spanningCount, name);
  }
});

Deno.test("AtomicCommands defers only the writes with one key, at a quorum level", () => {
  const cases: [write: string, level: Consistency, isDeferred: boolean][] = [
    ["SET a1 1", Consistency.Quorum, true],
    ["SET a1 1", Consistency.One, false],
    ["RPOPLPUSH a1 a2", Consistency.Quorum, false],
  ];
  for (const [write, level, isDeferred] of cases) {
    const { atomic, client, client: { session, replies, replies: { order } }, argsOf } = setUp();
    session.writeConsistency = level;
    replies.push();
    atomic.deferWrites(argsOf(write)[0], client);
    const { deferred } = order.current;
    assertEquals(deferred !== undefined, isDeferred, write);
    atomic.deferWrites(argsOf(write)[0], client);
    assertStrictEquals(order.current.deferred, deferred, write);
  }
});
