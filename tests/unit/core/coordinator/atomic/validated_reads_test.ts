import { assert, assertEquals, assertMatch } from "@std/assert";
import { GroupCommit } from "../../../../../core/coordinator/atomic/group_commit.ts";
import { ReadParts, ValidatedReads } from "../../../../../core/coordinator/atomic/validated_reads.ts";
import { encode } from "../../../../../core/lib/bytes.ts";
import { Failure, FailureKind } from "../../../../../core/pipeline/reply.ts";
import { conditionHashOf } from "../../../../../core/replication/replica/transactions/read_validation.ts";
import { settled } from "../../../../support/settled.ts";
import { clusterOf, FakeNode, requestOf } from "./fakes.ts";

const DOWN = new Failure(FailureKind.NotConnected, "Dynomite", "the primary is down");
const hashOf = (key: string) => conditionHashOf(encode(key), 0, key.length);

function setUp() {
  const node = new FakeNode();
  const { router, planner, merged } = node;
  const client = node.connect();
  const parts = new ReadParts(node, planner, merged, new GroupCommit(node, planner));
  const reads = new ValidatedReads(parts, client.replies);
  const add = (line: string, database = 0) => {
    const request = requestOf(line);
    request.database = database;
    reads.add(request, node.plan(request, client), client.replies.push());
    request.bytes.fill(0);
  };
  const inFlight = () => router.reads.map(({ line }) => line);
  /** Answers all parts in flight. Those of the `changed` keys are refused. */
  const round = (...changed: string[]) => {
    for (const key of inFlight().map((line) => line.split(" ")[1]!)) {
      router.answer(key, changed.includes(key) ? "changed" : "valid");
    }
    return settled();
  };
  return { node, router, client, order: client.replies.order, parts, add, inFlight, round };
}

Deno.test("ValidatedReads needs one round trip if no key has changed", async () => {
  const { node, router, client, order, add, inFlight, round } = setUp();
  add("MGET a1 b1 a2", 3);
  assertEquals(router.reads.map(({ line, database, hashes }) => [line, database, hashes]), [
    ["MGET a1 a2", 3, [hashOf("a1"), hashOf("a2")]],
    ["MGET b1", 3, [hashOf("b1")]],
  ]);
  router.answer("b1");
  assertEquals([client.take(), order.hasValidatedRead], ["", true]);
  await round();
  assertEquals([client.take(), inFlight(), node.stats.repeated_reads], ["A1 B1 A2", [], 0]);
});

Deno.test("ValidatedReads repeats all parts of a read if one key has changed", async () => {
  const { node, client, order, add, inFlight, round } = setUp();
  add("MGET a1 b1");
  await round("a1");
  assertEquals([client.take(), inFlight(), order.repeatsRead], ["", ["MGET a1", "MGET b1"], true]);
  await round();
  assertEquals([client.take(), order.repeatsRead, node.stats.repeated_reads], ["A1 B1", false, 1]);
  assertEquals(node.merged.idleCount, node.merged.created);
});

Deno.test("ValidatedReads also repeats later reads of the same keys, once the round is complete", async () => {
  const { router, client, add, inFlight, round } = setUp();
  for (const line of ["MGET a0 b0", "MGET a1 b1", "MGET a2 b2", "MGET c3 b1"]) add(line);
  for (const key of ["a0", "b0", "b1"]) router.answer(key);
  router.answer("a1", "changed");
  await settled();
  assertEquals(inFlight(), ["MGET a2", "MGET b2", "MGET c3", "MGET b1"]);
  await round();
  assertEquals([client.take(), inFlight()], ["A0 B0", ["MGET a1", "MGET b1", "MGET c3", "MGET b1"]]);
  await round();
  assertEquals(client.take(), "A1 B1 A2 B2 C3 B1");
});

Deno.test("ValidatedReads doesn't repeat a read that has failed", async () => {
  const cases: [name: string, first: "changed" | Failure, second: "changed" | Failure][] = [
    ["a failure after a change", "changed", DOWN],
    ["a change after a failure", DOWN, "changed"],
  ];
  for (const [name, first, second] of cases) {
    const { router, client, add, inFlight } = setUp();
    add("MGET a1 b1");
    router.answer("a1", first);
    router.answer("b1", second);
    await settled();
    assertEquals(inFlight(), [], name);
    assertMatch(client.take(), /^-.*the primary is down/, name);
  }
});

Deno.test("ValidatedReads takes locks after three failed rounds of one read", async () => {
  const { router, client, add, round } = setUp();
  for (const count of [0, 1]) {
    add("MGET a1 b1");
    await round("a1");
    await round("b1");
    assertEquals([client.take(), router.transactions.length], ["", count]);
    await round("a1");
    assertEquals([client.take(), router.transactions.length], ["A1 B1", count + 1]);
  }
});

Deno.test("ValidatedReads takes locks instead of repeating a read while the logs change", async () => {
  const cases: [name: string, change: (node: FakeNode) => void][] = [
    ["clients are paused", ({ router }) => router.hasPausedClients = true],
    ["the logs have ended", (node) => node.view = clusterOf({ ids: [], handsOver: true })],
  ];
  for (const [name, change] of cases) {
    const { node, router, client, add, inFlight, round } = setUp();
    add("MGET a1 b1");
    change(node);
    await round("a1");
    assertEquals(inFlight(), [], name);
    node.view = clusterOf();
    await node.resume();
    assertEquals([client.take(), router.transactions], ["A1 B1", ["a1 b1"]], name);
  }
});

Deno.test("ValidatedReads repeats nothing for a client that has disconnected", async () => {
  const { client, add, inFlight, round } = setUp();
  add("MGET a1 b1");
  client.replies.close();
  await round("a1");
  assertEquals(inFlight(), []);
});

Deno.test("ValidatedReads reuses its buffer, unless a large read has grown it", () => {
  const { parts, add } = setUp();
  const { bytes } = parts.out;
  add("MGET a1 b1");
  assert(parts.out.bytes === bytes);
  add(`MGET a1 ${"b".repeat(70_000)}`);
  assertEquals(parts.out.bytes.length, bytes.length);
});

Deno.test("ValidatedReads completes a round even if reads are refused while they are being sent", async () => {
  for (const refused of [["a1", "b1"], ["a1", "b1", "a2", "b2"]]) {
    const { node, router, client, add, inFlight, round } = setUp();
    add("MGET a1 b1");
    add("MGET a2 b2");
    const send = router.sendValidated.bind(router);
    let refusals = refused.length;
    router.sendValidated = (...args) => {
      send(...args);
      const key = inFlight().at(-1)!.split(" ")[1]!;
      if (refused.includes(key) && refusals-- > 0) router.answer(key, "changed");
    };
    await round("a1", "a2");
    if (refused.length === 2) {
      assertEquals(inFlight(), ["MGET a2", "MGET b2"]);
      await round();
    }
    await round();
    assertEquals([client.take(), node.stats.repeated_reads], ["A1 B1 A2 B2", 2 + refused.length / 2]);
  }
});
