import { assertEquals } from "@std/assert";
import {
  canDefer,
  DeferredWrites,
  type DeferringParts,
} from "../../../../../core/coordinator/atomic/deferred_writes.ts";
import { encode } from "../../../../../core/lib/bytes.ts";
import { Consistency } from "../../../../../core/pipeline/consistency.ts";
import { Reply } from "../../../../../core/pipeline/reply.ts";
import { settled } from "../../../../support/settled.ts";
import { clusterOf, FakeNode, lineOf, requestOf } from "./fakes.ts";

/** Request 0 is in flight, and these requests are deferred. A key's first letter names its owner. */
function setUp(...lines: string[]) {
  const node = new FakeNode();
  const client = node.connect();
  const { replies, replies: { order } } = client;
  const sent: string[] = [];
  let refuse = () => {};
  const parts: DeferringParts = {
    span: node,
    planner: node.planner,
    locked: {
      addPipeline({ requests, onRefused }) {
        sent.push(`transaction ${requests.map(({ number }) => number).join(" ")}`);
        refuse = onRefused;
      },
    },
    send: (request, _, number) => sent.push(`${number} ${lineOf(request)}`),
  };
  replies.push();
  const deferred = order.current.deferred = new DeferredWrites(parts, client, Consistency.Quorum);
  const submit = (line: string) => {
    const request = requestOf(line);
    deferred.add(request, node.plan(request, client).owner, replies.push());
    request.bytes.fill(0);
  };
  /** Returns the requests that are sent as a result. */
  const answer = async (...numbers: number[]) => {
    for (const number of numbers) replies.onReply(number, Reply.of(encode("+OK\r\n")));
    await settled();
    return sent.splice(0);
  };
  lines.forEach(submit);
  return { node, order, deferred, sent, submit, answer, refuse: () => refuse() };
}
const alternating = ["INCR a1", "INCR b1", "INCR a2", "INCR b2"];

Deno.test("canDefer() accepts the commands that need nothing but the owner of one key", () => {
  for (const line of ["HSET k f v", "EXPIRE k 1", "GET k", "DEL k"]) {
    assertEquals(canDefer(requestOf(line)), true, line);
  }
  for (const line of ["MSET k v l v", "DEL k l", "BLPOP k 0", "MOVE k 1", "EVAL script 1 k", "PING"]) {
    assertEquals(canDefer(requestOf(line)), false, line);
  }
});

Deno.test("DeferredWrites sends a few runs one after the other", async () => {
  const { order, submit, answer } = setUp("SET a1 1", "GET b1", "SET a2 1", "SET b2 1");
  assertEquals(await answer(0), ["1 SET a1 1", "2 GET b1", "3 SET a2 1"]);
  submit("DEL b3");
  assertEquals(await answer(1, 3), []);
  assertEquals([await answer(2), order.current.deferred], [["4 SET b2 1", "5 DEL b3"], undefined]);
});

Deno.test("DeferredWrites turns many runs into a transaction, which ends with their last write", async () => {
  const { order, answer } = setUp("GET b1", ...alternating, "GET a1");
  assertEquals(await answer(0), ["transaction 1 2 3 4 5"]);
  assertEquals([await answer(1, 2, 3, 4, 5), order.current.deferred], [["6 GET a1"], undefined]);
});

Deno.test("DeferredWrites defers later requests until its transaction is answered", async () => {
  const { order, deferred, answer } = setUp(...alternating);
  assertEquals([await answer(0), order.current.deferred], [["transaction 1 2 3 4"], deferred]);
  assertEquals([await answer(1, 2, 3, 4), order.current.deferred], [[], undefined]);
});

Deno.test("DeferredWrites ends a transaction before a cursor, a large value and too many reads", async () => {
  const ends = [["HSCAN a3 0"], [`SET a3 ${"v".repeat(256 * 1024)}`], Array<string>(129).fill("GET a3")];
  for (const end of ends) {
    assertEquals(await setUp(...alternating, ...end, ...alternating).answer(0), ["transaction 1 2 3 4"]);
  }
});

Deno.test("DeferredWrites sends the runs of a transaction that was refused", async () => {
  const { submit, answer, refuse } = setUp(...alternating);
  await answer(0);
  submit("INCR b3");
  refuse();
  assertEquals([await answer(), await answer(1), await answer(2)], [["1 INCR a1"], ["2 INCR b1"], ["3 INCR a2"]]);
  assertEquals(await answer(3), ["4 INCR b2", "5 INCR b3"]);
});

Deno.test("DeferredWrites accepts a limited number of requests and bytes", () => {
  const cases: [name: string, lines: string[], isAccepted: boolean][] = [
    ["after 1023 requests", Array(1023).fill("GET b1"), true],
    ["after 1024 requests", Array(1024).fill("GET b1"), false],
    ["after 256 KiB", [`SET a2 ${"v".repeat(256 * 1024)}`], false],
  ];
  for (const [name, lines, isAccepted] of cases) {
    assertEquals(setUp(...lines).deferred.accepts(requestOf("GET a1")), isAccepted, name);
  }
});

Deno.test("DeferredWrites waits for the end of a ring change", async () => {
  const { node, order, sent, answer } = setUp("RPUSH a1 1");
  node.router.hasPausedClients = true;
  assertEquals([await answer(0), order.awaitsCluster], [[], true]);
  await node.resume();
  assertEquals([sent, order.awaitsCluster], [["1 RPUSH a1 1"], false]);
});

Deno.test("DeferredWrites finds its runs again after a ring change", async () => {
  // Keys above the last token belong to the first node.
  const { node, order, answer } = setUp("RPUSH a1 1", "HSET a2 f v", "HSET d3 f v", "RPUSH a1 2");
  node.view = clusterOf({}, "abcd");
  assertEquals(await answer(0), ["1 RPUSH a1 1", "2 HSET a2 f v"]);
  assertEquals([await answer(1), await answer(2)], [[], ["3 HSET d3 f v"]]);
  assertEquals([await answer(3), order.current.deferred], [["4 RPUSH a1 2"], undefined]);
});
