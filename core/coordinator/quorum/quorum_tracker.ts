/**
 * Counts the replies to one request until the quorum is reached, or can't be reached any more.
 *
 * Usually all replicas of one datacenter give the same reply. Then the first reply and a number are all there is to
 * remember. Once a reply differs, a replica fails, or several datacenters vote, `ReplyComparison` takes over.
 *
 * The difference is memory: with thousands of requests in flight, small objects stay in the processor's cache.
 */
import { Consistency } from "../../pipeline/consistency.ts";
import type { Protocol } from "../../frontend/protocol.ts";
import type { Replica } from "../../contracts/replica.ts";
import type { Failure, Reply } from "../../pipeline/reply.ts";
import type { ReplyBudget } from "../../pipeline/reply_buffer.ts";
import type { Command } from "../../pipeline/request.ts";
import { RememberedReply } from "./remembered_reply.ts";
import type { ReplicaPlan } from "./replica_plan.ts";
import { ReplyComparison } from "./reply_comparison.ts";
import { Verdict } from "./vote.ts";

export class QuorumTracker {
  verdict: Verdict = Verdict.Open;
  readonly #memory: ReplyBudget;
  #level: Consistency = Consistency.Quorum;
  #count = 0;
  /** The number of voting targets, which come first. 0 once the comparison has taken over. */
  #voters = 0;
  #required = 0;
  /** Replies so far. All are equal to `#first`. */
  #agreeing = 0;
  #first: RememberedReply;
  #comparison: ReplyComparison | undefined;

  constructor(memory: ReplyBudget) {
    this.#memory = memory;
    this.#first = new RememberedReply(memory);
  }

  begin(plan: ReplicaPlan): void {
    const { count, votes, voteCount, required, level } = plan;
    let voters = 0;
    while (voters < count && votes[voters] === 0) voters++;
    for (let i = voters; i < count; i++) if (votes[i]! >= 0) voters = 0;
    this.#agreeing = 0;
    if (voteCount !== 1 || voters < required[0]!) return this.#beginComparison(plan);
    this.#level = level;
    this.#count = count;
    this.#voters = voters;
    this.#required = required[0]!;
    this.verdict = Verdict.Open;
  }

  /** Counts a reply. Returns false if its target has no vote. */
  reply(target: number, reply: Reply, command: Command, protocol: Protocol): boolean {
    if (this.#voters > 0) {
      if (target >= this.#voters) return false;
      if (this.#agreeing === 0 && !this.#first.remember(reply, command)) {
        this.#switchToComparison();
        this.#comparison!.loseReply(target);
        this.verdict = this.#comparison!.verdict;
        return false;
      }
      if (this.#agreeing === 0 || this.#first.equals(reply, command, protocol)) {
        if (++this.#agreeing >= this.#required) this.verdict = Verdict.Agreed;
        return true;
      }
      this.#switchToComparison();
    }
    const comparison = this.#comparison!;
    const hasVote = comparison.reply(target, reply, command, protocol);
    this.verdict = comparison.verdict;
    return hasVote;
  }

  failure(target: number, failure: Failure, replica: Pick<Replica, "name" | "rack">): void {
    if (this.#voters > 0) {
      if (target >= this.#voters) return;
      this.#switchToComparison();
    }
    const comparison = this.#comparison!;
    comparison.failure(target, failure, replica);
    this.verdict = comparison.verdict;
  }

  /** The answer to the client. Undefined if the verdict allows none: `explain` says why. */
  get answer(): RememberedReply | undefined {
    return this.#voters > 0 ? this.#first : this.#comparison!.answer;
  }

  /** Returns why there is no answer, with the names of the replicas that failed. */
  explain(isWrite: boolean): Failure {
    return this.#comparison!.explain(isWrite);
  }

  clear(): void {
    if (this.#voters === 0) this.#comparison?.clear();
    this.#first.clear();
  }

  #beginComparison(plan: ReplicaPlan): void {
    const comparison = this.#comparison ??= new ReplyComparison(this.#memory);
    this.#voters = 0;
    comparison.begin(plan);
    this.verdict = comparison.verdict;
  }

  /** Hands over what was counted so far. */
  #switchToComparison(): void {
    const comparison = this.#comparison ??= new ReplyComparison(this.#memory);
    comparison.beginOne(this.#count, this.#voters, this.#required, this.#level);
    this.#voters = 0;
    if (this.#agreeing > 0) this.#first = comparison.adopt(this.#first, this.#agreeing);
  }
}
