import { assert, assertEquals } from "@std/assert";
import { Consistency, majority } from "../../../../core/pipeline/consistency.ts";
import { ResponseHandler, type ResponseHandlerParts } from "../../../../core/coordinator/response_handler.ts";
import { Pool } from "../../../../core/lib/pool.ts";
import { Failure, FailureKind, ReplyKind } from "../../../../core/pipeline/reply.ts";
import { ReplyQueue } from "../../../../core/frontend/reply_queue.ts";
import type { Replica } from "../../../../core/contracts/replica.ts";
import { NO_VOTE, type ReplicaPlan } from "../../../../core/coordinator/quorum/replica_plan.ts";
import { InboundMeasures } from "../../../../core/stats/measures.ts";
import { WritesInFlight } from "../../../../core/coordinator/quorum/writes_in_flight.ts";
import { Stats } from "../../../../core/stats/stats.ts";
import { CollectedOutput } from "../../../support/collected_output.ts";
import { lineCommand, LineProtocol, lineReply } from "../../../support/line_protocol.ts";
import { queueParts } from "../../../support/queue_parts.ts";
import { QueuedRequest } from "../../../support/queued_request.ts";
import { replicaPlan } from "../../../support/replica_plan.ts";
import { replyMemory } from "../../../support/reply_memory.ts";
import { decisionOf, type Outcome, outcomes, sequences } from "../../../support/vote_specification.ts";

const get = lineCommand("get");
const put = lineCommand("put");

/** Fails if an idle handler is returned. */
class CountingPool extends Pool<ResponseHandler> {
  readonly idle = new Set<ResponseHandler>();
  released = 0;

  override acquire(): ResponseHandler {
    const handler = super.acquire();
    this.idle.delete(handler);
    return handler;
  }
  override release(handler: ResponseHandler): void {
    assert(!this.idle.has(handler), "returned twice");
    this.idle.add(handler);
    this.released++;
    super.release(handler);
  }
}

function setUp(memory = replyMemory()) {
  const out = new CollectedOutput();
  const stats = new Stats();
  const measures = new InboundMeasures();
  const protocol = new LineProtocol();
  const queue = new ReplyQueue(out, { onSpace() {} }, queueParts(protocol, { measures }));
  const pool: CountingPool = new CountingPool(() => new ResponseHandler(parts), 100);
  const missed: string[] = [];
  const parts: ResponseHandlerParts = {
    writes: new WritesInFlight(),
    protocol,
    stats,
    pool,
    memory,
    onMissedWrite: (replica, failure) => missed.push(`${replica.name}: ${failure}`),
  };
  /** Starts the handler of a request that was sent to the replicas of `plan`. */
  const begin = (plan: ReplicaPlan, command = get, awaitsLocal = false) => {
    const handler = pool.acquire();
    handler.begin(plan, replicas, command, queue, queue.push(), awaitsLocal);
    return handler;
  };
  return { out, stats, measures, queue, pool, begin, missed };
}

const local = (level: Consistency, count: number, preferred = 0) =>
  replicaPlan(level, new Array<number>(count).fill(0), [majority(count)], preferred);

/** Replica i is called node i. */
const replicas: readonly Replica[] = Array.from({ length: 8 }, (_, i) => ({ name: `node${i}`, up: true, send() {} }));

const refused = (target: number) => new Failure(FailureKind.NotConnected, "Peer", `${target} is down`);

/** The error if these replicas of `total` failed. */
function failedAt(targets: readonly number[], total: number, needed: number, isWrite = false): string {
  if (total === 1) return `!Peer: ${targets[0]} is down`;
  const others = total - targets.length;
  const list = targets.map((target) => `node${target} is down`).join(", ");
  const end = isWrite && others > 0 ? "; it may have been done" : "";
  return `!Dynomite: ${
    isWrite ? "write" : "read"
  } needs ${needed} of ${total} racks, ${others} answered: ${list}${end}`;
}

/** Replica `target` does what `outcome` says. */
function act(handler: ResponseHandler, target: number, outcome: Outcome): void {
  if (outcome === "f") handler.onFailure(target, refused(target));
  else handler.onReply(target, lineReply(outcome === "e" ? "!e" : outcome));
}

/** All orders of the numbers below `count`. */
function* orders(count: number): Generator<number[]> {
  if (count === 0) return yield [];
  for (const rest of orders(count - 1)) for (let at = 0; at < count; at++) yield rest.toSpliced(at, 0, count - 1);
}

for (const level of [Consistency.Quorum, Consistency.SafeQuorum]) {
  for (let count = 1; count <= 5; count++) {
    const name = level === Consistency.Quorum ? "DC_QUORUM" : "DC_SAFE_QUORUM";
    Deno.test(`ResponseHandler answers ${name} of ${count} once, as early as it can`, () => {
      for (const sequence of sequences(outcomes, count)) {
        const what = sequence.join("");
        const { out, pool, queue, stats, begin } = setUp();
        const handler = begin(local(level, count), put);
        const { verdict, after } = decisionOf(sequence, majority(count));
        const seen = sequence.slice(0, after);
        const failed = seen.flatMap((outcome, target) => outcome === "f" ? [target] : []);
        let expected: string;
        if (verdict.startsWith("agreed")) expected = verdict.endsWith("e") ? "!e" : verdict.at(-1)!;
        else if (verdict === "differing" && level === Consistency.Quorum) {
          expected = seen.find((o) => "ab".includes(o))!;
        } else if (verdict === "impossible" && seen.includes("e")) expected = "!e";
        else if (verdict === "impossible" && failed.length > 0) {
          expected = failedAt(failed, count, majority(count), true);
        } else expected = "!Dynomite: Failed to achieve Quorum";
        sequence.forEach((outcome, target) => {
          assertEquals(pool.released, 0, `${what}: back before its last reply`);
          act(handler, target, outcome);
          assertEquals(out.sent, target + 1 >= after ? `${expected}\n` : "", `${what} after ${target + 1}`);
        });
        assertEquals([pool.released, queue.count], [1, 0], what);
        assertEquals(stats.client_non_quorum_w_responses, verdict.startsWith("agreed") ? 0 : 1, what);
        assertEquals(stats.client_non_quorum_r_responses, 0);
      }
    });
  }
}

Deno.test("ResponseHandler gives the same answer while memory is low, or fails if replicas differ", () => {
  const text = (outcome: Outcome) => outcome === "e" ? `!${"e".repeat(3000)}` : outcome.repeat(3000);
  for (const level of [Consistency.Quorum, Consistency.SafeQuorum]) {
    for (const sequence of [2, 3, 4].flatMap((count) => [...sequences(outcomes, count)])) {
      const answers = [0, 100_000].map((used) => {
        const memory = replyMemory(1_000_000);
        memory.acquire(used, {});
        const { out, pool, begin } = setUp(memory);
        const handler = begin(local(level, sequence.length));
        sequence.forEach((outcome, target) => {
          if (outcome === "f") handler.onFailure(target, refused(target));
          else handler.onReply(target, lineReply(text(outcome)));
        });
        assertEquals([pool.released, memory.usedBytes], [1, used]);
        return out.sent;
      });
      if (answers[1]!.startsWith("!Dynomite: No memory")) {
        const { verdict } = decisionOf(sequence, majority(sequence.length));
        assert(!verdict.startsWith("agreed"), sequence.join(""));
      } else assertEquals(answers[1], answers[0], sequence.join(""));
    }
  }
});

for (let count = 1; count <= 4; count++) {
  Deno.test(`ResponseHandler answers DC_ONE of ${count} with the reply of the preferred replica, or else the first other one`, () => {
    for (const order of orders(count)) {
      for (const sequence of sequences(["a", "e", "f"] as const, count)) {
        for (let preferred = 0; preferred < count; preferred++) {
          const what = `${sequence.join("")} in order ${order}, preferred ${preferred}`;
          const { out, pool, begin, measures } = setUp();
          const handler = begin(local(Consistency.One, count, preferred));
          // Each reply is the number of its target.
          const says = (target: number) => sequence[target] === "e" ? `!${target}` : String(target);
          const replied = order.filter((target) => sequence[target] !== "f");
          let expected: string;
          let after: number;
          if (sequence[preferred] !== "f") {
            expected = says(preferred);
            after = order.indexOf(preferred) + 1;
          } else if (replied.length > 0) {
            expected = says(replied[0]!);
            after = Math.max(order.indexOf(preferred), order.indexOf(replied[0]!)) + 1;
          } else {
            expected = failedAt(order, count, 1);
            after = count;
          }
          order.forEach((target, i) => {
            assertEquals(pool.released, 0, what);
            if (sequence[target] === "f") handler.onFailure(target, refused(target));
            else handler.onReply(target, lineReply(says(target)));
            assertEquals(out.sent, i + 1 >= after ? `${expected}\n` : "", `${what}, after ${i + 1}`);
          });
          assertEquals(pool.released, 1, what);
          assertEquals(measures.failureCount, replied.length === 0 ? 1 : 0, what);
        }
      }
    }
  });
}

Deno.test("ResponseHandler answers a write at DC_ONE with any reply if the preferred replica is slow", () => {
  for (const [early, atOnce] of [["1", "1\n"], ["!e", ""]] as const) {
    const { out, pool, begin, missed } = setUp();
    const handler = begin(local(Consistency.One, 3), put);
    handler.onReply(1, lineReply(early));
    handler.onSlow(2);
    assertEquals(out.sent, "", "the preferred one may yet answer");
    handler.onSlow(0);
    assertEquals(out.sent, atOnce);
    handler.onReply(2, lineReply("2"));
    assertEquals(out.sent, atOnce || "2\n", "an error is no answer while there may be a better one");
    handler.onFailure(0, refused(0));
    assertEquals([pool.released, missed.at(-1)], [1, "node0: Peer: 0 is down"]);
  }
});

Deno.test("ResponseHandler gives an early reply to the queue, which keeps it", () => {
  for (const firstRepliesAfter of [1, 2, 3]) {
    const { out, pool, queue, begin } = setUp();
    const first = new QueuedRequest(queue);
    const second = begin(local(Consistency.One, 3), put);
    for (let target = 0; target < 3; target++) {
      second.onReply(target, lineReply(`second from ${target}`));
      if (target + 1 === firstRepliesAfter) {
        assertEquals([out.sent, pool.released], ["", target === 2 ? 1 : 0]);
        first.reply("first\n");
      }
    }
    assertEquals([out.sent, pool.released], ["first\nsecond from 0\n", 1]);
  }
});

Deno.test("ResponseHandler can be used again", () => {
  const { out, pool, begin } = setUp();
  const used = new Set<ResponseHandler>();
  const use = (plan: ReplicaPlan, said: readonly Outcome[], answer: string) => {
    const handler = begin(plan);
    used.add(handler);
    out.clear();
    said.forEach((outcome, target) => act(handler, target, outcome));
    assertEquals(out.sent, answer);
  };
  const one = local(Consistency.One, 2);
  const quorum = local(Consistency.SafeQuorum, 3);
  for (let round = 0; round < 3; round++) {
    use(one, ["f", "a"], "a\n");
    use(quorum, ["a", "b", "f"], "!Dynomite: Failed to achieve Quorum\n");
    use(quorum, ["b", "f", "b"], "b\n");
    use(one, ["f", "f"], `${failedAt([0, 1], 2, 1)}\n`);
    use(quorum, ["f", "f", "a"], `${failedAt([0, 1], 3, 2)}\n`);
    use(quorum, ["a", "e", "a"], "a\n");
  }
  assertEquals([used.size, pool.released], [1, 18]);
});

Deno.test("ResponseHandler compares replies as sets if the command is unordered", () => {
  const answers = (name: string) => {
    const { out, begin } = setUp();
    const handler = begin(local(Consistency.SafeQuorum, 3), lineCommand(name));
    ["x y z", "z x y", "y z x"].forEach((text, target) => handler.onReply(target, lineReply(text)));
    return out.sent;
  };
  assertEquals(answers("members"), "x y z\n");
  assertEquals(answers("get"), "!Dynomite: Failed to achieve Quorum\n");
});

Deno.test("ResponseHandler tells an error from a value with the same bytes", () => {
  const { out, begin } = setUp();
  const handler = begin(local(Consistency.SafeQuorum, 2));
  const reply = lineReply("same");
  handler.onReply(0, reply);
  reply.kind = ReplyKind.Error;
  handler.onReply(1, reply);
  assertEquals(out.sent, "same\n"); // the first error answers what became impossible
});

Deno.test("ResponseHandler answers DC_EACH_SAFE_QUORUM when every datacenter agrees, with the local reply", () => {
  const { out, pool, begin } = setUp();
  const handler = begin(replicaPlan(Consistency.EachSafeQuorum, [0, 0, 0, 1, 1, 1], [2, 2]), put);
  for (const target of [3, 4, 5]) handler.onReply(target, lineReply("remote"));
  handler.onReply(0, lineReply("local"));
  assertEquals(out.sent, "");
  handler.onReply(2, lineReply("local"));
  assertEquals([out.sent, pool.released], ["local\n", 0]);
  act(handler, 1, "f");
  assertEquals([out.sent, pool.released], ["local\n", 1]);
});

Deno.test("ResponseHandler answers DC_EACH_SAFE_QUORUM as soon as one datacenter can't agree", () => {
  const each = replicaPlan(Consistency.EachSafeQuorum, [0, 0, 0, 1, 1, 1], [2, 2]);
  const differing = setUp();
  const first = differing.begin(each, put);
  for (const [target, text] of [[3, "x"], [4, "y"], [5, "z"]] as const) first.onReply(target, lineReply(text));
  assertEquals(differing.out.sent, "!Dynomite: Failed to achieve Quorum\n");
  assertEquals(differing.stats.client_non_quorum_w_responses, 1);
  const down = setUp();
  const second = down.begin(each, put);
  act(second, 5, "f");
  assertEquals(down.out.sent, "");
  act(second, 3, "f");
  assertEquals(down.out.sent, `${failedAt([5, 3], 3, 2, true)}\n`);
});

Deno.test("ResponseHandler answers without the targets that have no vote, and waits for them before it is reused", () => {
  const { out, pool, begin } = setUp();
  const handler = begin(replicaPlan(Consistency.Quorum, [0, -1, 0, 0], [2]), put);
  handler.onReply(1, lineReply("no vote"));
  handler.onReply(0, lineReply("v"));
  handler.onReply(2, lineReply("v"));
  assertEquals([out.sent, pool.released], ["v\n", 0]);
  handler.onReply(3, lineReply("v"));
  assertEquals(pool.released, 1);
});

Deno.test("ResponseHandler reports replicas that refused or lost a write that succeeded", () => {
  for (const order of orders(3)) {
    for (const level of [Consistency.One, Consistency.Quorum]) {
      const { missed, begin } = setUp();
      const handler = begin(local(level, 3), put);
      for (const target of order) act(handler, target, target === 1 ? "e" : "a");
      assertEquals(missed, ["node1: Storage: !e"], `level ${level}, order ${order}`);
      const again = begin(local(level, 3), put);
      for (const target of order) act(again, target, target === 2 ? "f" : "a");
      assertEquals(missed.slice(1), ["node2: Peer: 2 is down"]);
      // What all refuse was not done, and a read misses nothing.
      const refusedByAll = begin(local(level, 3), put);
      for (const target of order) act(refusedByAll, target, "e");
      const read = begin(local(level, 3));
      for (const target of order) act(read, target, "aef"[target] as Outcome);
      assertEquals(missed.length, 2);
    }
  }
});

Deno.test("ResponseHandler counts failed quorums of reads and writes separately", () => {
  const { stats, measures, begin } = setUp();
  for (const isWrite of [true, false, false]) {
    const handler = begin(local(Consistency.SafeQuorum, 2), isWrite ? put : get);
    act(handler, 0, "a");
    act(handler, 1, "b");
  }
  assertEquals([stats.client_non_quorum_w_responses, stats.client_non_quorum_r_responses], [1, 2]);
  assertEquals([measures.failures[FailureKind.NoQuorum], measures.failureCount], [3, 3]);
});

for (const level of [Consistency.One, Consistency.SafeQuorum]) {
  Deno.test(`ResponseHandler returns to its pool whenever its client disconnects (level ${level})`, () => {
    for (const sequence of sequences(outcomes, 3)) {
      for (let closeAfter = 0; closeAfter <= 3; closeAfter++) {
        for (const first of [true, false]) {
          const what = `${sequence.join("")}, closed after ${closeAfter}, ${first ? "first" : "second"} in the queue`;
          const { out, pool, queue, begin } = setUp();
          if (!first) queue.push();
          const handler = begin(local(level, 3));
          let sent = "";
          for (let target = 0; target <= 3; target++) {
            if (target === closeAfter) {
              queue.close();
              sent = out.sent;
            }
            if (target < 3) act(handler, target, sequence[target]!);
          }
          assertEquals([out.sent, pool.released], [sent, 1], what);
        }
      }
    }
  });
}

Deno.test("ResponseHandler with awaitsLocal answers when all replicas of this datacenter have replied or failed", () => {
  for (const level of [Consistency.One, Consistency.Quorum]) {
    for (const order of orders(3)) {
      const { out, pool, begin } = setUp();
      // Replica 3 is in another datacenter.
      const handler = begin(replicaPlan(level, [0, 0, 0, NO_VOTE], [2]), put, true);
      for (const target of order) {
        assertEquals(out.sent, "", `${level}: ${order}`);
        act(handler, target, target === 2 ? "f" : "a");
      }
      assertEquals(out.sent, "a\n", `${level}: ${order}`);
      act(handler, 3, "a");
      assertEquals([out.sent, pool.released], ["a\n", 1]);
    }
  }
});
