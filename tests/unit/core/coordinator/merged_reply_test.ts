import { assert, assertEquals, assertMatch } from "@std/assert";
import fc from "../../../support/properties.ts";
import { MergedReply, type MergedReplyParts } from "../../../../core/coordinator/merged_reply.ts";
import { Plan } from "../../../../core/coordinator/planner.ts";
import { Pool } from "../../../../core/lib/pool.ts";
import { Failure, FailureKind } from "../../../../core/pipeline/reply.ts";
import { ReplyQueue } from "../../../../core/frontend/reply_queue.ts";
import { Merge } from "../../../../core/pipeline/request.ts";
import { InboundMeasures } from "../../../../core/stats/measures.ts";
import { CollectedOutput } from "../../../support/collected_output.ts";
import { LineProtocol, lineReply, lineRequest } from "../../../support/line_protocol.ts";
import { queueParts } from "../../../support/queue_parts.ts";
import { QueuedRequest } from "../../../support/queued_request.ts";
import { replyMemory } from "../../../support/reply_memory.ts";

class CountingPool extends Pool<MergedReply> {
  released = 0;
  override release(merged: MergedReply): void {
    this.released++;
    super.release(merged);
  }
}

const replicaSet = { id: 0, local: [], remote: [], nearest: [] };

function setUp(memory = replyMemory()) {
  const out = new CollectedOutput();
  const protocol = new LineProtocol();
  const measures = new InboundMeasures();
  const shared = queueParts(protocol, { measures });
  const queue = new ReplyQueue(out, { onSpace() {} }, shared);
  const pool: CountingPool = new CountingPool(() => new MergedReply(parts), 10);
  const parts: MergedReplyParts = { protocol, pool, memory, replyBytesMax: Infinity, retries: shared.retries };
  /** Splits a request with `partOf.length` keys: key i is in part `partOf[i]`. */
  const begin = (merge: Merge, partOf: readonly number[], quiet = 0) => {
    const merged = pool.acquire();
    const request = lineRequest("gets a b");
    request.command = { ...request.command, merge };
    const plan = new Plan();
    plan.partOf = Int32Array.from(partOf);
    plan.keys.count = partOf.length;
    for (const _ of new Set(partOf)) plan.replicaSets.push(replicaSet);
    merged.begin(queue, queue.push(quiet), request, plan);
    return merged;
  };
  return { out, queue, pool, begin, measures };
}

/** Part `part` replies with a line, in memory that is reused right after. */
function answer(merged: MergedReply, part: number, line: string): void {
  const reply = lineReply(line);
  merged.onReply(part, reply);
  reply.bytes.fill(0);
}

Deno.test("MergedReply returns values in the order of the keys, in whatever order the parts reply", async () => {
  const keys = fc.array(fc.nat(4), { minLength: 2, maxLength: 12 });
  await fc.assert(fc.property(keys, fc.array(fc.nat(), { minLength: 5, maxLength: 5 }), (owners, picks) => {
    const names = [...new Set(owners)];
    const partOf = owners.map((owner) => names.indexOf(owner));
    const { out, queue, pool, begin } = setUp();
    const merged = begin(Merge.KeyOrder, partOf);
    const left = names.map((_, part) => part);
    while (left.length > 0) {
      assertEquals([out.sent, pool.released], ["", 0]);
      const [part] = left.splice(picks[left.length - 1]! % left.length, 1) as [number];
      const values = partOf.flatMap((of, key) => of === part ? [`v${key}`] : []);
      answer(merged, part, values.join(" "));
    }
    assertEquals(out.sent, owners.map((_, key) => `v${key}`).join(" ") + "\n");
    assertEquals([pool.released, queue.count], [1, 0]);
  }));
});

Deno.test("MergedReply adds up integers", () => {
  const sum = setUp();
  const first = sum.begin(Merge.Sum, [0, 1, 0]);
  answer(first, 1, "1");
  answer(first, 0, "2");
  assertEquals(sum.out.sent, "3\n");
});

Deno.test("MergedReply counts the failure of a part once, if the client gets an error", () => {
  const { out, begin, measures } = setUp();
  const failure = new Failure(FailureKind.Disconnected, "Peer", "gone");
  const merged = begin(Merge.Sum, [0, 1, 2]);
  merged.onFailure(1, failure);
  merged.onFailure(0, failure);
  answer(merged, 2, "1");
  assertEquals([out.sent, measures.failureCount], ["!Peer: gone\n", 1]);
});

Deno.test("MergedReply waits for all parts before it returns the error of one", () => {
  const { out, begin, pool } = setUp();
  const merged = begin(Merge.Sum, [0, 1]);
  answer(merged, 0, "!Storage: is down");
  assertEquals([out.sent, pool.released], ["", 0]);
  answer(merged, 1, "2");
  assertEquals([out.sent, pool.released], ["!Storage: is down\n", 1]);
});

Deno.test("MergedReply leaves an early reply to the queue", () => {
  const { out, queue, begin, pool } = setUp();
  const first = new QueuedRequest(queue);
  const merged = begin(Merge.Sum, [0, 1]);
  new QueuedRequest(queue).reply("last\n");
  answer(merged, 0, "1");
  answer(merged, 1, "2");
  assertEquals([out.sent, pool.released], ["", 1]);
  first.reply("first\n");
  assertEquals(out.sent, "first\n3\nlast\n");
});

Deno.test("MergedReply isn't sent for a quiet request", () => {
  for (const early of [false, true]) {
    const { out, queue, begin, pool } = setUp();
    const first = early ? new QueuedRequest(queue) : undefined;
    const merged = begin(Merge.Sum, [0, 1], 1);
    answer(merged, 0, "1");
    answer(merged, 1, "2");
    first?.reply("first\n");
    assertEquals([out.sent, pool.released, queue.count], [early ? "first\n" : "", 1, 0]);
  }
});

Deno.test("MergedReply is sent for a quiet request if it is an error", () => {
  const { out, begin } = setUp();
  const merged = begin(Merge.Sum, [0, 1], 1);
  answer(merged, 0, "1");
  answer(merged, 1, "!Storage: is down");
  assertEquals(out.sent, "!Storage: is down\n");
});

Deno.test("MergedReply returns to its pool whenever its client disconnects", () => {
  for (const first of [true, false]) {
    for (let closeAfter = 0; closeAfter <= 3; closeAfter++) {
      const { out, queue, begin, pool } = setUp();
      if (!first) queue.push();
      const merged = begin(Merge.Sum, [0, 1, 2]);
      let sent = "";
      for (let part = 0; part <= 3; part++) {
        if (part === closeAfter) {
          queue.close();
          sent = out.sent;
        }
        if (part < 3) answer(merged, part, "1");
      }
      assertEquals([out.sent, pool.released], [sent, 1], `after ${closeAfter}, first: ${first}`);
    }
  }
});

Deno.test("MergedReply can be used again", () => {
  const { out, begin, pool } = setUp();
  const used = new Set<MergedReply>();
  for (let round = 0; round < 3; round++) {
    out.clear();
    const large = begin(Merge.KeyOrder, [0, 1, 2]);
    used.add(large);
    for (const part of [2, 1, 0]) answer(large, part, `value${part}`);
    const small = begin(Merge.Sum, [0, 1]);
    used.add(small);
    for (const part of [0, 1]) answer(small, part, "5");
    assertEquals(out.sent, "value0 value1 value2\n10\n");
  }
  assertEquals([used.size, pool.released], [1, 6]);
});

Deno.test("MergedReply can be large", () => {
  const { out, begin } = setUp();
  const merged = begin(Merge.KeyOrder, [0, 1]);
  answer(merged, 0, "a".repeat(100_000));
  answer(merged, 1, "b".repeat(100_000));
  assertEquals(out.length, 200_002);
  assert(out.sent.endsWith("b\n") && out.sent.startsWith("a"));
});

Deno.test("MergedReply can exceed the memory budget, one at a time; another one fails", () => {
  const memory = replyMemory(10_000);
  const { out, queue, pool, begin } = setUp(memory);
  const [large, other, small] = [[0, 1, 2], [0, 1], [0, 1]].map((owners) => begin(Merge.KeyOrder, owners));
  const value = "x".repeat(8000);
  answer(large!, 0, value);
  answer(large!, 1, value);
  answer(other!, 0, value);
  answer(large!, 2, value);
  answer(other!, 1, "y");
  answer(small!, 0, "a");
  answer(small!, 1, "b");
  const lines = out.sent.split("\n");
  assertEquals([lines[0], lines[2]], [`${value} ${value} ${value}`, "a b"]);
  assertMatch(lines[1]!, /^!Dynomite: No memory/);
  assertEquals([queue.count, pool.released, memory.usedBytes], [0, 3, 0]);
});
