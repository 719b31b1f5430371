import { assertEquals } from "@std/assert";
import {
  canDefer,
  DeferredPushes,
  mayStoreJob,
  type PushParts,
} from "../../../../../core/coordinator/atomic/deferred_pushes.ts";
import { encode } from "../../../../../core/lib/bytes.ts";
import { Reply } from "../../../../../core/pipeline/reply.ts";
import { settled } from "../../../../support/settled.ts";
import { clusterOf, FakeNode, lineOf, requestOf } from "./fakes.ts";

/** Request 0 is in flight, and request 1, a push to the queue a1, is deferred. */
function setUp() {
  const node = new FakeNode();
  const client = node.connect();
  const { replies, replies: { order } } = client;
  const sent: string[] = [];
  const parts: PushParts = {
    span: node,
    planner: node.planner,
    send: (request, _, number) => sent.push(`${number} ${lineOf(request)}`),
  };
  replies.push();
  const pushes = order.pushes = new DeferredPushes(parts, client, requestOf("RPUSH a1 1"));
  /** Returns true if the request is deferred. */
  const submit = (line: string) => {
    const request = requestOf(line);
    const isDeferred = pushes.defers(request, node.plan(request, client).owner, replies.push());
    request.bytes.fill(0);
    return isDeferred;
  };
  /** Returns the requests that are sent as a result. */
  const answer = async (number: number) => {
    replies.onReply(number, Reply.of(encode("+OK\r\n")));
    await settled();
    return sent.splice(0);
  };
  assertEquals(submit("RPUSH a1 1"), true);
  return { node, order, pushes, sent, submit, answer };
}

Deno.test("canDefer() and mayStoreJob() classify commands", () => {
  const cases: [line: string, canDefer: boolean, mayStoreJob: boolean][] = [
    ["HSET k f v", true, true],
    ["RPUSH k 1", true, false],
    ["EXPIRE k 1", true, false],
    ["GET k", true, false],
    ["MSET k v l v", false, true],
    ["BLPOP k 0", false, false],
    ["MOVE k 1", false, false],
    ["EVAL script 1 k", false, true],
  ];
  for (const [line, ...expected] of cases) {
    assertEquals([canDefer(requestOf(line)), mayStoreJob(requestOf(line))], expected, line);
  }
});

Deno.test("DeferredPushes sends the requests for the queue's owner in order, after all other replies", async () => {
  const { order, submit, answer } = setUp();
  assertEquals(["HSET a2 f v", "HSET b3 f v", "RPUSH a1 2"].map(submit), [true, false, true]);
  assertEquals(await answer(0), []);
  assertEquals(await answer(3), ["1 RPUSH a1 1", "2 HSET a2 f v", "4 RPUSH a1 2"]);
  assertEquals(order.pushes, undefined);
});

Deno.test("DeferredPushes accepts only requests that it can keep in order", () => {
  type Event = (test: ReturnType<typeof setUp>) => void;
  const reads = (count: number): Event => ({ pushes }) => {
    const request = requestOf("GET b1");
    for (let i = 0; i < count; i++) pushes.defers(request, -1, 2 + i);
  };
  const cases: [name: string, line: string, isAccepted: boolean, event?: Event][] = [
    ["a write at another owner", "HSET b1 f v", true],
    ["a push at the same owner", "RPUSH a2 1", true],
    ["a push at another owner", "RPUSH b1 1", false],
    ["several keys", "DEL a1 b1", false],
    ["after 1023 requests", "GET a1", true, reads(1022)],
    ["after 1024 requests", "GET a1", false, reads(1023)],
    ["after 256 KiB", "GET a1", false, ({ submit }) => submit(`SET a2 ${"v".repeat(256 * 1024)}`)],
    ["after a ring change", "GET a1", false, ({ node }) => node.view = clusterOf()],
    ["after the last reply", "GET a1", false, ({ pushes }) => pushes.onAnswered(0)],
  ];
  for (const [name, line, isAccepted, event] of cases) {
    const test = setUp();
    event?.(test);
    assertEquals(test.pushes.accepts(requestOf(line)), isAccepted, name);
  }
});

Deno.test("DeferredPushes waits for the end of a ring change", async () => {
  const { node, order, sent, answer } = setUp();
  node.router.hasPausedClients = true;
  assertEquals([await answer(0), order.awaitsCluster], [[], true]);
  await node.resume();
  assertEquals([sent, order.awaitsCluster], [["1 RPUSH a1 1"], false]);
});

Deno.test("DeferredPushes sends to one owner at a time if a ring change has divided its keys", async () => {
  const { node, order, submit, answer } = setUp();
  // Keys above the last token belong to the first node.
  for (const line of ["HSET a2 f v", "HSET d3 f v", "RPUSH a1 2"]) assertEquals(submit(line), true);
  node.view = clusterOf({}, "abcd");
  assertEquals(await answer(0), ["1 RPUSH a1 1", "2 HSET a2 f v"]);
  assertEquals([await answer(1), await answer(2)], [[], ["3 HSET d3 f v"]]);
  assertEquals([await answer(3), order.pushes], [["4 RPUSH a1 2"], undefined]);
});
