import { assertEquals } from "@std/assert";
import { ReplyQueue } from "../../../../core/frontend/reply_queue.ts";
import { hashKey } from "../../../../core/pipeline/pending_order.ts";
import { Reply } from "../../../../core/pipeline/reply.ts";
import { RedisProtocol } from "../../../../protocols/redis/protocol/mod.ts";
import { CollectedOutput } from "../../../support/collected_output.ts";
import { queueParts } from "../../../support/queue_parts.ts";

class Pipeline {
  wakes = 0;
  readonly replies = new ReplyQueue(
    new CollectedOutput(),
    { onSpace: () => void this.wakes++ },
    queueParts(new RedisProtocol()),
  );
  readonly order = this.replies.order;
  readonly sent: number[] = [];

  write(route?: string): number {
    this.order.route = route;
    this.order.beginWrite();
    return this.replies.push();
  }
  hold(bytes = 10): number {
    this.order.beginMessage();
    const number = this.replies.push();
    this.order.hold(number, bytes, () => this.sent.push(number));
    return number;
  }
  /** Returns the messages that are sent as a result. */
  answer(number: number): number[] {
    this.replies.onReply(number, new Reply());
    return this.sent.splice(0);
  }
}

Deno.test("PendingOrder.hold() sends a message when the writes before it are answered, in any order", () => {
  const pipeline = new Pipeline();
  const [far, near, first] = [pipeline.write("us"), pipeline.write(), pipeline.hold()];
  // The queue grows meanwhile.
  const writes = Array.from({ length: 20 }, () => pipeline.write());
  const [second, third, later] = [pipeline.hold(), pipeline.hold(), pipeline.write()];
  assertEquals([near, ...writes.slice(1)].flatMap((write) => pipeline.answer(write)), []);
  assertEquals(pipeline.answer(far), [first]);
  assertEquals(pipeline.answer(writes[0]!), [second, third]);
  assertEquals([pipeline.order.hasHeld, pipeline.answer(later)], [false, []]);
});

Deno.test("PendingOrder.hold() sends the message of a client that has left", () => {
  const pipeline = new Pipeline();
  const [write, message] = [pipeline.write(), pipeline.hold()];
  pipeline.replies.close();
  assertEquals(pipeline.answer(write), [message]);
});

Deno.test("PendingOrder.canHold() counts a message until it has its reply", () => {
  const pipeline = new Pipeline();
  const [write, message] = [pipeline.write(), pipeline.hold(2 ** 22)];
  pipeline.answer(write);
  assertEquals(pipeline.order.canHold(1), false);
  pipeline.answer(message);
  assertEquals(pipeline.order.canHold(2 ** 22), true);
});

Deno.test("PendingOrder forgets the requests whose replies only wait for a distant one", () => {
  const pipeline = new Pipeline();
  const { order, replies } = pipeline;
  pipeline.write("us");
  const write = pipeline.write();
  order.addRead(write, 7);
  replies.wantProgress();
  assertEquals([order.reads(7), order.writesBesides("us"), order.current.writesElsewhere(1)], [true, true, true]);
  pipeline.answer(write);
  assertEquals([order.reads(7), order.writesBesides("us"), order.current.writesElsewhere(1)], [false, false, false]);
  assertEquals([pipeline.wakes, order.hasWrite], [1, true]);
});

Deno.test("hashKey() tells apart long keys that differ in any one byte", () => {
  const key = new Uint8Array(200);
  const hashes = Array.from(key, (_, i) => hashKey(key.with(i, 1), 0, key.length));
  assertEquals(new Set(hashes).size, key.length);
});

Deno.test("PendingOrder.markAll() waits for a request unless it's held for a move", () => {
  const pipeline = new Pipeline();
  const { order } = pipeline;
  const write = pipeline.write();
  const isDone = order.markAll();
  order.awaitsCluster = true;
  assertEquals(isDone(), false);
  order.awaitsMove = true;
  assertEquals(isDone(), true);
  order.awaitsMove = false;
  pipeline.answer(write);
  assertEquals(isDone(), true);
});
