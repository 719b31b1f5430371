import { assertEquals, assertThrows } from "@std/assert";
import fc from "../../../support/properties.ts";
import { EntryKind, InFlightQueue } from "../../../../core/net/in_flight_queue.ts";
import { Failure, FailureKind, type ReplySink } from "../../../../core/pipeline/reply.ts";
import { Request } from "../../../../core/pipeline/request.ts";
import { HopStats } from "../../../../core/stats/hop_stats.ts";
import { lineCommand } from "../../../support/line_protocol.ts";
import { RecordingSink } from "../../../support/recording_sink.ts";

const late = new Failure(FailureKind.Timeout, "Storage", "late");
const lost = new Failure(FailureKind.Disconnected, "Storage", "lost");

function requestOf(length: number, name = "get"): Request {
  const request = new Request(lineCommand(name));
  request.end = length;
  return request;
}
/** Adds a read of ten bytes, or a probe if there is no sink. */
function push(queue: InFlightQueue, sink: ReplySink | null, target: number, now: number): void {
  const end = 10 * queue.nextId;
  if (sink === null) queue.pushProbe(true, now, end);
  else queue.push(requestOf(10), sink, target, now, end);
}
/** The sink, target and time of the oldest entry. */
function takeHead(queue: InFlightQueue): [ReplySink | null, number, number] {
  return [queue.takeHead(), queue.takenTarget, queue.takenSentAt];
}

Deno.test("InFlightQueue.takeHead() returns entries in the order of push()", () => {
  const queue = new InFlightQueue(1000);
  const sinks = Array.from({ length: 5 }, () => new RecordingSink());
  sinks.forEach((sink, i) => push(queue, sink, i * 10, 100 + i));
  for (let i = 0; i < 5; i++) assertEquals(takeHead(queue), [sinks[i]!, i * 10, 100 + i]);
  assertEquals(queue.count, 0);
});

Deno.test("InFlightQueue.full counts requests that timed out", () => {
  const queue = new InFlightQueue(2);
  push(queue, new RecordingSink(), 0, 1);
  assertEquals(queue.full, false);
  push(queue, new RecordingSink(), 0, 1);
  queue.expire(5, late);
  assertEquals(queue.full, true);
  queue.takeHead();
  assertEquals(queue.full, false);
});

Deno.test("InFlightQueue.takeHead() throws if the queue is empty", () => {
  assertThrows(() => new InFlightQueue(1).takeHead(), Error, "invariant");
});

Deno.test("InFlightQueue.expire() fails late requests, and keeps their entries", () => {
  const queue = new InFlightQueue(1000);
  const sink = new RecordingSink();
  for (let i = 0; i < 4; i++) push(queue, sink, i, i * 10);
  assertEquals(queue.expire(10, late), 2);
  assertEquals(sink.calls, ["0! Storage: late", "1! Storage: late"]);
  assertEquals([queue.count, queue.headAbandoned], [4, true]);
  assertEquals(queue.expire(10, late), 0, "each only once");
  assertEquals([queue.takeHead(), queue.takeHead(), queue.headAbandoned], [null, null, false]);
  assertEquals(queue.expire(20, late), 1);
  assertEquals(sink.calls.at(-1), "2! Storage: late");
});

Deno.test("InFlightQueue.expire() skips probes", () => {
  const queue = new InFlightQueue(1000);
  const sink = new RecordingSink();
  push(queue, null, 0, 1);
  push(queue, sink, 1, 2);
  assertEquals(queue.expire(2, late), 1);
  assertEquals(sink.calls, ["1! Storage: late"]);
});

Deno.test("InFlightQueue.failAll() fails each request once, and empties the queue", () => {
  const queue = new InFlightQueue(1000);
  const sink = new RecordingSink();
  for (let i = 0; i < 3; i++) push(queue, sink, i, i);
  push(queue, null, 9, 3);
  queue.expire(0, late);
  assertEquals(queue.failAll(lost), 2);
  assertEquals(sink.calls, ["0! Storage: late", "1! Storage: lost", "2! Storage: lost"]);
  assertEquals(queue.count, 0);
});

Deno.test("InFlightQueue keeps the order when it grows across its end", () => {
  const queue = new InFlightQueue(100_000);
  const sink = new RecordingSink();
  for (let i = 0; i < 50; i++) push(queue, sink, i, i);
  for (let i = 0; i < 40; i++) queue.takeHead();
  for (let i = 50; i < 500; i++) push(queue, sink, i, i);
  for (let i = 40; i < 500; i++) {
    assertEquals(takeHead(queue).slice(1), [i, i]);
  }
});

Deno.test("InFlightQueue.expire() fails no request twice when the queue has grown", () => {
  const queue = new InFlightQueue(100_000);
  const sink = new RecordingSink();
  for (let i = 0; i < 60; i++) push(queue, sink, i, i);
  for (let i = 0; i < 20; i++) queue.takeHead();
  assertEquals(queue.expire(29, late), 10);
  for (let i = 60; i < 300; i++) push(queue, sink, i, i);
  assertEquals(queue.expire(29, late), 0);
  assertEquals(queue.expire(39, late), 10);
  assertEquals(sink.calls.length, 20);
});

Deno.test("InFlightQueue.notifySlow() calls onSlow() once, and replaces the sink", () => {
  const queue = new InFlightQueue(1000);
  const second = new RecordingSink();
  const slow: number[] = [];
  const first = Object.assign(new RecordingSink(), {
    onSlow(target: number) {
      slow.push(target);
      return target === 1 ? second : undefined;
    },
  });
  for (let i = 0; i < 4; i++) push(queue, i === 3 ? second : first, i, i);
  queue.expire(0, late);
  queue.notifySlow(1);
  queue.notifySlow(1);
  assertEquals(slow, [1]);
  assertEquals([takeHead(queue)[0], takeHead(queue)[0]], [null, second]);
  queue.notifySlow(5);
  assertEquals(slow, [1, 2]);
  assertEquals([takeHead(queue)[0], takeHead(queue)[0]], [first, second]);
});

/** The model: an array. */
class ArrayQueue {
  readonly entries: { sink: ReplySink | null; target: number; at: number }[] = [];
  expire(deadline: number, failure: Failure): number {
    const lateOnes = this.entries.filter((entry) => entry.sink !== null && entry.at <= deadline);
    for (const entry of lateOnes) {
      const { sink } = entry;
      entry.sink = null;
      sink!.onFailure(entry.target, failure);
    }
    return lateOnes.length;
  }
  failAll(failure: Failure): number {
    const failed = this.entries.splice(0).filter((entry) => entry.sink !== null);
    for (const { sink, target } of failed) sink!.onFailure(target, failure);
    return failed.length;
  }
}

Deno.test("InFlightQueue behaves like an array", async () => {
  const step = fc.oneof(
    { weight: 8, arbitrary: fc.record({ do: fc.constant("push" as const), count: fc.integer({ min: 1, max: 40 }) }) },
    { weight: 6, arbitrary: fc.record({ do: fc.constant("pop" as const), count: fc.integer({ min: 1, max: 40 }) }) },
    { weight: 3, arbitrary: fc.record({ do: fc.constant("expire" as const), count: fc.nat(60) }) },
    { weight: 1, arbitrary: fc.record({ do: fc.constant("failAll" as const), count: fc.constant(0) }) },
  );
  await fc.assert(fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
    const queue = new InFlightQueue(1000);
    const model = new ArrayQueue();
    const [actual, expected] = [new RecordingSink(), new RecordingSink()];
    let now = 0;
    for (const { do: what, count } of steps) {
      if (what === "push") {
        for (let i = 0; i < count; i++) {
          const isProbe = ++now % 7 === 0;
          push(queue, isProbe ? null : actual, isProbe ? 0 : now, now);
          model.entries.push({ sink: isProbe ? null : expected, target: isProbe ? 0 : now, at: now });
        }
      } else if (what === "pop") {
        for (let i = 0; i < count && model.entries.length > 0; i++) {
          const { sink, target, at } = model.entries.shift()!;
          assertEquals(queue.headAbandoned, sink === null);
          assertEquals(takeHead(queue), [sink === null ? null : actual, target, at]);
        }
      } else if (what === "expire") {
        assertEquals(queue.expire(now - count, late), model.expire(now - count, late));
      } else {
        assertEquals(queue.failAll(lost), model.failAll(lost));
      }
      assertEquals(queue.count, model.entries.length);
      assertEquals(actual.calls, expected.calls);
    }
  }));
});

/** [in_queue, in_queue_bytes, out_queue, out_queue_bytes] */
function queuesOf(queue: InFlightQueue): number[] {
  const gauges = queue.queues();
  return [gauges.in_queue, gauges.in_queue_bytes, gauges.out_queue, gauges.out_queue_bytes];
}

Deno.test("InFlightQueue.markSent() moves requests from the in-queue to the out-queue, and records their waits", () => {
  const queue = new InFlightQueue(1000);
  const hop = new HopStats();
  const sink = new RecordingSink();
  for (const at of [1, 1, 4]) push(queue, sink, 0, at);
  assertEquals(queuesOf(queue), [3, 30, 0, 0]);
  queue.markSent(9, 5, hop);
  assertEquals([queuesOf(queue), hop.queueWaitUs.count], [[3, 30, 0, 0], 0], "no request is sent completely");
  queue.markSent(25, 6, hop);
  assertEquals(queuesOf(queue), [1, 10, 2, 20]);
  assertEquals([hop.queueWaitUs.count, hop.queueWaitUs.max, hop.queueWaitUs.sum], [2, 5000, 10_000]);
  assertEquals([hop.inQueue.max, hop.outQueue.max], [3, 2]);
  queue.markSent(30, 9, hop);
  assertEquals(queuesOf(queue), [0, 0, 3, 30]);
  assertEquals([hop.queueWaitUs.count, hop.queueWaitUs.sum, hop.outQueue.max], [3, 15_000, 3]);
  assertEquals(
    [takeHead(queue)[2], takeHead(queue)[2], takeHead(queue)[2]],
    [6, 6, 9],
    "the times at which they were sent",
  );
  assertEquals(queuesOf(queue), [0, 0, 0, 0]);
});

Deno.test("InFlightQueue.shiftEnds() moves queued requests behind other bytes", () => {
  const queue = new InFlightQueue(1000);
  const hop = new HopStats();
  for (let i = 0; i < 2; i++) push(queue, new RecordingSink(), i, 0);
  queue.shiftEnds(100);
  queue.markSent(100, 1, hop);
  assertEquals(queue.sentCount, 0);
  queue.markSent(110, 1, hop);
  assertEquals(queue.sentCount, 1);
});

Deno.test("InFlightQueue.take() finds an entry by its number, once", () => {
  const queue = new InFlightQueue(1000, true);
  const sinks = Array.from({ length: 3 }, () => new RecordingSink());
  const names = ["get", "put", "get"];
  sinks.forEach((sink, i) => queue.push(requestOf(10, names[i]), sink, i, i, 10 * (i + 1)));
  queue.markSent(30, 7, new HopStats());
  assertEquals([queue.take(2) === sinks[1], queue.takenTarget, queue.takenKind, queue.takenSentAt], [
    true,
    1,
    EntryKind.Write,
    7,
  ]);
  assertEquals([queuesOf(queue), queue.take(2), queue.takenKind], [[0, 0, 3, 20], null, EntryKind.Gone]);
  assertEquals([queue.take(1) === sinks[0], queue.takenKind, queuesOf(queue)], [true, EntryKind.Read, [0, 0, 1, 10]]);
  assertEquals([queue.take(9), queue.takenKind], [null, EntryKind.Gone]);
});

Deno.test("InFlightQueue.queues() counts requests and bytes of both queues", async () => {
  const step = fc.oneof(
    fc.record({ do: fc.constant("push" as const), count: fc.integer({ min: 1, max: 50 }) }),
    fc.record({ do: fc.constant("send" as const), count: fc.nat(50) }),
    fc.record({ do: fc.constant("take" as const), count: fc.nat(50) }),
    fc.record({ do: fc.constant("failAll" as const), count: fc.constant(0) }),
  );
  await fc.assert(fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
    const queue = new InFlightQueue(1000);
    const hop = new HopStats();
    const sink = new RecordingSink();
    const waiting: { length: number; end: number }[] = [];
    let [written, sent, now] = [0, 0, 0];
    for (const { do: what, count } of steps) {
      now++;
      for (let i = 0; what === "push" && i < count; i++) {
        const length = 1 + ((now * 7 + i) % 5);
        written += length;
        queue.push(requestOf(length), sink, 0, now, written);
        waiting.push({ length, end: written });
      }
      if (what === "send") queue.markSent(sent = Math.min(written, sent + count), now, hop);
      for (let i = 0; what === "take" && i < count && waiting.length > 0 && waiting[0]!.end <= sent; i++) {
        queue.takeHead();
        waiting.shift();
      }
      if (what === "failAll") {
        queue.failAll(lost);
        waiting.length = 0;
      }
      const out = waiting.filter(({ end }) => end <= sent);
      const waits = waiting.slice(out.length);
      const bytes = (entries: readonly { length: number }[]) => entries.reduce((sum, { length }) => sum + length, 0);
      assertEquals(queuesOf(queue), [waits.length, bytes(waits), out.length, bytes(out)]);
    }
  }));
});
