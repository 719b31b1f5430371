import { assertEquals, assertMatch } from "@std/assert";
import fc from "../../../support/properties.ts";
import { encode } from "../../../../core/lib/bytes.ts";
import { Pool } from "../../../../core/lib/pool.ts";
import { Failure, FailureKind, Reply, type ReplySink } from "../../../../core/pipeline/reply.ts";
import { ReplyBuffer } from "../../../../core/pipeline/reply_buffer.ts";
import { ReplyQueue, type Retries } from "../../../../core/frontend/reply_queue.ts";
import { InboundMeasures } from "../../../../core/stats/measures.ts";
import { CollectedOutput } from "../../../support/collected_output.ts";
import { LineProtocol, lineReply } from "../../../support/line_protocol.ts";
import { queueParts } from "../../../support/queue_parts.ts";
import { QueuedRequest } from "../../../support/queued_request.ts";
import { replyMemory } from "../../../support/reply_memory.ts";

/** Can retry `left` times, and records its calls. */
class TestRetries implements Retries {
  readonly calls: string[] = [];
  left = 0;

  retry(retry: number, failure: Failure, _sink: ReplySink, target: number): boolean {
    if (this.left-- <= 0) return false;
    this.calls.push(`retry ${retry} for ${target}: ${failure}`);
    return true;
  }
  hedge(retry: number, sink: ReplySink, target: number): ReplySink | undefined {
    this.calls.push(`hedge ${retry} for ${target}`);
    return this.left-- > 0 ? sink : undefined;
  }
  release(retry: number): void {
    this.calls.push(`release ${retry}`);
  }
}

function setUp() {
  const out = new CollectedOutput();
  const seen = { spaces: 0 };
  const measures = new InboundMeasures();
  const time = { now: 0, begunAt: 0 };
  const retries = new TestRetries();
  const parts = queueParts(new LineProtocol(), { measures, time, retries });
  const queue = new ReplyQueue(out, { onSpace: () => void seen.spaces++ }, parts);
  const push = (quiet?: number) => new QueuedRequest(queue, quiet);
  const pushRead = (retry: number) => {
    const number = queue.push();
    queue.setRetry(number, retry);
    return number;
  };
  return {
    out,
    seen,
    latencyUs: measures.latencyUs,
    measures,
    time,
    queue,
    push,
    pushRead,
    retries,
    early: parts.early,
  };
}

const disconnected = new Failure(FailureKind.Disconnected, "Peer", "gone");
const timedOut = new Failure(FailureKind.Timeout, "Peer", "late");

Deno.test("ReplyQueue writes replies in the order of the requests, however they arrive", async () => {
  await fc.assert(fc.property(
    fc.array(fc.nat(), { minLength: 1, maxLength: 150 }),
    fc.nat(30),
    (choices, inFlightMax) => {
      const { out, queue, push, latencyUs, early } = setUp();
      const waiting: { request: QueuedRequest; text: string }[] = [];
      const replyToOne = (choice: number) => {
        const [{ request, text }] = waiting.splice(choice % waiting.length, 1) as [typeof waiting[number]];
        request.reply(text);
      };
      choices.forEach((choice, i) => {
        waiting.push({ request: push(), text: `${i}\n` });
        if (waiting.length > inFlightMax) replyToOne(choice);
      });
      while (waiting.length > 0) replyToOne(choices[waiting.length % choices.length]!);
      assertEquals(out.sent, choices.map((_, i) => `${i}\n`).join(""));
      assertEquals([queue.count, latencyUs.count], [0, choices.length]);
      assertEquals(early.idleCount, Math.min(early.created, 8), "all buffers are back in their pool");
    },
  ));
});

Deno.test("ReplyQueue flushes once when a reply lets early ones go", () => {
  const { out, queue, push } = setUp();
  const [first, second, third] = [push(), push(), push()];
  third.reply("3");
  second.reply("2");
  assertEquals([out.sent, out.marks, queue.count], ["", 0, 3]);
  first.reply("1");
  assertEquals([out.sent, out.marks, queue.count], ["123", 1, 0]);
});

Deno.test("ReplyQueue skips empty replies", () => {
  const { out, queue, push } = setUp();
  const [first, second, third] = [push(), push(), push()];
  third.reply("3");
  second.reply("");
  first.reply("");
  assertEquals([out.sent, queue.count], ["3", 0]);
});

Deno.test("ReplyQueue drops the replies that a quiet request doesn't want", () => {
  for (const isEarly of [false, true]) {
    const { out, queue, push } = setUp();
    const first = isEarly ? push() : undefined;
    const [good, bad, failed] = [push(1), push(1), queue.push(1)];
    good.reply("value\n");
    bad.reply("!error\n");
    queue.onFailure(failed, timedOut);
    first?.reply("first\n");
    assertEquals([out.sent, queue.count], [`${isEarly ? "first\n" : ""}!error\n!Peer: late\n`, 0]);
  }
});

Deno.test("ReplyQueue.onFailure() writes the protocol's error, and counts failures by kind", () => {
  const { out, queue, measures } = setUp();
  const [first, second] = [queue.push(), queue.push()];
  queue.onFailure(second, timedOut);
  assertEquals(out.sent, "");
  queue.onFailure(first, disconnected);
  assertEquals(out.sent, "!Peer: gone\n!Peer: late\n");
  assertEquals([measures.failures[FailureKind.Disconnected], measures.failures[FailureKind.Timeout]], [1, 1]);
});

Deno.test("ReplyQueue.onFailure() retries a read as long as there is another replica", () => {
  const { out, queue, pushRead, retries } = setUp();
  const [first, second, third] = [pushRead(30), pushRead(31), pushRead(32)];
  retries.left = 2;
  queue.onFailure(first, disconnected);
  queue.onFailure(second, disconnected);
  const calls = [`retry 30 for ${first}: Peer: gone`, `retry 31 for ${second}: Peer: gone`];
  assertEquals([retries.calls, out.sent], [calls, ""]);
  queue.onReply(first, lineReply("one"));
  queue.onFailure(second, disconnected);
  queue.onFailure(third, timedOut);
  assertEquals(out.sent, "one\n!Peer: gone\n!Peer: late\n");
  assertEquals(retries.calls.slice(2), ["release 30", "release 31", "release 32"]);
});

Deno.test("ReplyQueue.onSlow() hedges a read that can be retried, until its client disconnects", () => {
  const { queue, pushRead, retries } = setUp();
  const [read, other] = [pushRead(7), queue.push()];
  assertEquals([queue.onSlow(read), queue.onSlow(other)], [undefined, undefined]);
  retries.left = 1;
  assertEquals(queue.onSlow(read), queue);
  queue.close();
  assertEquals(queue.onSlow(read), undefined);
  assertEquals(retries.calls, [`hedge 7 for ${read}`, `hedge 7 for ${read}`, "release 7"]);
});

Deno.test("ReplyQueue.close() releases retries and early replies, and ignores later ones", () => {
  const { out, queue, pushRead, retries, measures, early } = setUp();
  const [first, second] = [pushRead(5), pushRead(6), queue.push()];
  queue.onReply(second!, lineReply("two"));
  queue.close();
  assertEquals([retries.calls, early.idleCount, queue.count], [["release 6", "release 5"], 1, 0]);
  retries.left = 9;
  assertEquals(queue.onReply(first!, lineReply("one")), false);
  queue.onFailure(second! + 1, disconnected);
  assertEquals([out.sent, retries.calls.length, measures.failureCount], ["", 2, 0]);
  queue.close();
});

Deno.test("ReplyQueue.wantSpace() calls onSpace once, when the queue is short enough", () => {
  const { queue, push, seen } = setUp();
  const requests = Array.from({ length: 5 }, () => push());
  queue.wantSpace(2);
  requests[0]!.reply("");
  requests[1]!.reply("");
  assertEquals(seen.spaces, 0);
  requests[2]!.reply("");
  assertEquals(seen.spaces, 1);
  requests[3]!.reply("");
  requests[4]!.reply("");
  assertEquals(seen.spaces, 1);
});

Deno.test("ReplyQueue.wantSpace(0) calls onSpace when several requests leave at once", () => {
  const { queue, push, seen } = setUp();
  const [first, second, third] = [push(), push(), push()];
  queue.wantSpace(0);
  second.reply("");
  third.reply("");
  assertEquals(seen.spaces, 0);
  first.reply("");
  assertEquals(seen.spaces, 1);
});

Deno.test("ReplyQueue.pushMessage() writes a message behind the replies to earlier requests", () => {
  const { out, queue, push, latencyUs } = setUp();
  const message = (text: string) => {
    const bytes = encode(`${text}...`);
    assertEquals(queue.pushMessage(bytes, text.length), true);
    bytes.fill(0);
  };
  message("m0 ");
  const [first, second] = [push(), push()];
  message("m1 ");
  const third = push();
  message("m2 ");
  message("m3 ");
  assertEquals([out.sent, queue.messageBytes], ["m0 ", 9]);
  third.reply("r3 ");
  second.reply("r2 ");
  assertEquals([out.sent, queue.messageBytes], ["m0 ", 9]);
  first.reply("r1 ");
  assertEquals([out.sent, queue.messageBytes], ["m0 r1 r2 m1 r3 m2 m3 ", 0]);
  assertEquals([queue.count, latencyUs.count], [0, 3], "messages aren't counted as requests");
});

Deno.test("ReplyQueue.pushMessage() returns false if there is no memory to keep a message", () => {
  const memory = replyMemory(10_000);
  memory.acquire(20_000, {});
  const early = new Pool(() => new ReplyBuffer(memory), 8);
  const out = new CollectedOutput();
  const queue = new ReplyQueue(out, { onSpace() {} }, queueParts(new LineProtocol(), { early }));
  const request = new QueuedRequest(queue);
  assertEquals(queue.pushMessage(new Uint8Array(5000), 5000), false);
  request.reply("reply");
  assertEquals([out.sent, queue.count, queue.messageBytes], ["reply", 0, 0]);
});

Deno.test("ReplyQueue.pushBarrier() holds later replies until it is lifted", () => {
  const { out, queue, push, latencyUs } = setUp();
  const before = push();
  const barrier = queue.pushBarrier();
  const after = push();
  after.reply("after");
  before.reply("before ");
  assertEquals(out.sent, "before ");
  queue.onReply(barrier, new Reply());
  assertEquals([out.sent, queue.count, latencyUs.count], ["before after", 0, 2]);
});

Deno.test("ReplyQueue measures the time from request to reply in microseconds", () => {
  const { push, time, latencyUs } = setUp();
  const first = push();
  time.now = 2;
  const second = push();
  time.now = 5;
  second.reply("2");
  assertEquals(latencyUs.count, 0);
  first.reply("1");
  assertEquals([latencyUs.count, latencyUs.sum, latencyUs.max], [2, 8000, 5000]);
});

Deno.test("ReplyQueue fails an early reply that there is no memory for", () => {
  const memory = replyMemory(10_000);
  memory.acquire(20_000, {});
  const early = new Pool(() => new ReplyBuffer(memory), 8);
  const out = new CollectedOutput();
  const measures = new InboundMeasures();
  const queue = new ReplyQueue(out, { onSpace() {} }, queueParts(new LineProtocol(), { measures, early }));
  const [first, second, third] = [queue.push(), queue.push(), queue.push()];
  queue.onReply(third, lineReply("short"));
  queue.onReply(second, lineReply("x".repeat(5000)));
  assertEquals(out.sent, "");
  queue.onReply(first, lineReply("first"));
  assertMatch(out.sent, /^first\n!Dynomite: No memory for a reply that has to wait [^\n]*\nshort\n$/);
  assertEquals(measures.failures[FailureKind.Overloaded], 1);
});
