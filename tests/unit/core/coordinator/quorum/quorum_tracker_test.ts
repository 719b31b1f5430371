import { assertEquals } from "@std/assert";
import fc from "../../../../support/properties.ts";
import { decode } from "../../../../../core/lib/bytes.ts";
import { Consistency, majority } from "../../../../../core/pipeline/consistency.ts";
import { QuorumTracker } from "../../../../../core/coordinator/quorum/quorum_tracker.ts";
import { ReplyComparison } from "../../../../../core/coordinator/quorum/reply_comparison.ts";
import type { ReplicaPlan } from "../../../../../core/coordinator/quorum/replica_plan.ts";
import { Verdict } from "../../../../../core/coordinator/quorum/vote.ts";
import { Failure, FailureKind } from "../../../../../core/pipeline/reply.ts";
import { lineCommand, LineProtocol, lineReply } from "../../../../support/line_protocol.ts";
import { replicaPlan } from "../../../../support/replica_plan.ts";
import { replyMemory } from "../../../../support/reply_memory.ts";

const protocol = new LineProtocol();
const command = lineCommand("get");

/** `voters` in this datacenter, `others` in a second one that votes too, and `copies` whose replies aren't awaited. */
function planOf(voters: number, copies: number, others: number, level: Consistency): ReplicaPlan {
  const votes = [...Array(voters).fill(0), ...Array(others).fill(1), ...Array(copies).fill(-1)] as number[];
  return replicaPlan(level, votes, others > 0 ? [majority(voters), majority(others)] : [majority(voters)]);
}

function conclusion(tracker: Pick<QuorumTracker, "verdict" | "answer" | "explain">): string {
  if (tracker.verdict === Verdict.Open) return "open";
  const { answer } = tracker;
  const text = answer === undefined
    ? tracker.explain(false).toString()
    : decode(answer.bytes, answer.start, answer.end);
  return `${tracker.verdict} ${text}`;
}

Deno.test("QuorumTracker agrees with ReplyComparison after each reply and failure", async () => {
  const tracker = new QuorumTracker(replyMemory());
  const full = new ReplyComparison(replyMemory());
  const outcome = fc.oneof(
    { weight: 4, arbitrary: fc.constant("a") },
    fc.constantFrom("b", "!e", "lost", "x".repeat(2000)),
  );
  await fc.assert(
    fc.property(
      fc.tuple(fc.integer({ min: 1, max: 5 }), fc.nat(2), fc.nat(3)),
      fc.constantFrom(Consistency.Quorum, Consistency.SafeQuorum, Consistency.EachSafeQuorum),
      fc.array(outcome, { minLength: 10, maxLength: 10 }),
      fc.shuffledSubarray([0, 1, 2, 3, 4, 5, 6, 7, 8, 9], { minLength: 10 }),
      ([voters, copies, others], level, outcomes, order) => {
        const plan = planOf(voters, copies, others, level);
        tracker.begin(plan);
        full.begin(plan);
        for (const target of order.filter((target) => target < plan.count)) {
          assertEquals(conclusion(tracker), conclusion(full));
          if (tracker.verdict !== Verdict.Open) break;
          const says = outcomes[target]!;
          if (says === "lost") {
            const failure = new Failure(FailureKind.Disconnected, "Peer", `${target} is gone`);
            const replica = { name: `node${target}`, rack: "rack" };
            tracker.failure(target, failure, replica);
            full.failure(target, failure, replica);
          } else {
            const reply = lineReply(says);
            const counted = tracker.reply(target, reply, command, protocol);
            assertEquals(counted, full.reply(target, reply, command, protocol));
            reply.bytes.fill(0);
          }
        }
        assertEquals(conclusion(tracker), conclusion(full));
        tracker.clear();
        full.clear();
      },
    ),
    { numRuns: 2000 },
  );
});

Deno.test("QuorumTracker compares replies as sets if the command is unordered", () => {
  const tracker = new QuorumTracker(replyMemory());
  tracker.begin(planOf(3, 0, 0, Consistency.SafeQuorum));
  const members = lineCommand("members");
  tracker.reply(0, lineReply("a b"), members, protocol);
  tracker.reply(2, lineReply("b a"), members, protocol);
  assertEquals([members.unordered, conclusion(tracker)], [true, `${Verdict.Agreed} a b\n`]);
});
