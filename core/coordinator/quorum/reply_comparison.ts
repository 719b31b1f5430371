/**
 * Compares the replies of replicas that differ or fail, or that are in several datacenters, and concludes from the
 * votes what the answer is. Reused, with the buffers of its replies.
 */
import { Consistency } from "../../pipeline/consistency.ts";
import type { Protocol } from "../../frontend/protocol.ts";
import type { Replica } from "../../contracts/replica.ts";
import { Failure, FailureKind, type Reply, ReplyKind } from "../../pipeline/reply.ts";
import { noMemory, type ReplyBudget } from "../../pipeline/reply_buffer.ts";
import type { Command } from "../../pipeline/request.ts";
import { RememberedReply } from "./remembered_reply.ts";
import { ReplicaFailures } from "../../replication/requests/replica_failures.ts";
import { NO_VOTE, type ReplicaPlan } from "./replica_plan.ts";
import { Verdict, Vote } from "./vote.ts";

export class ReplyComparison {
  verdict: Verdict = Verdict.Open;
  readonly #memory: ReplyBudget;
  #level: Consistency = Consistency.Quorum;
  /** The vote of each target, or NO_VOTE. */
  #voteOf = new Int32Array(8);
  /** One for each datacenter that votes, with its distinct replies. The index of a reply is its class. */
  readonly #votes: Vote[] = [];
  readonly #replies: DistinctReplies[] = [];
  readonly #failures: ReplicaFailures[] = [];
  #voteCount = 0;
  /** True if a reply was discarded for lack of memory. */
  #lacksMemory = false;
  #firstError: RememberedReply | undefined;

  constructor(memory: ReplyBudget) {
    this.#memory = memory;
  }

  begin({ count, votes, voteCount, required, level }: ReplicaPlan): void {
    this.#reset(count, voteCount, level);
    for (let i = 0; i < count; i++) this.#voteOf[i] = votes[i]!;
    for (let vote = 0; vote < voteCount; vote++) {
      let expected = 0;
      for (let i = 0; i < count; i++) if (votes[i] === vote) expected++;
      this.#beginVote(vote, expected, required[vote]!);
    }
    this.#conclude();
  }

  /** Begins with a single vote, which the first `voters` of `count` targets have. */
  beginOne(count: number, voters: number, required: number, level: Consistency): void {
    this.#reset(count, 1, level);
    for (let i = 0; i < count; i++) this.#voteOf[i] = i < voters ? 0 : NO_VOTE;
    this.#beginVote(0, voters, required);
    this.#conclude();
  }

  #reset(count: number, voteCount: number, level: Consistency): void {
    this.#level = level;
    this.#voteCount = voteCount;
    this.verdict = Verdict.Open;
    if (this.#voteOf.length < count) this.#voteOf = new Int32Array(count * 2);
  }

  #beginVote(vote: number, expected: number, required: number): void {
    this.#votes[vote] ??= new Vote();
    this.#replies[vote] ??= new DistinctReplies(this.#memory);
    this.#failures[vote] ??= new ReplicaFailures();
    this.#votes[vote]!.begin(expected, required);
  }

  /** Counts a reply. Returns false if its target has no vote. */
  reply(target: number, reply: Reply, command: Command, protocol: Protocol): boolean {
    const vote = this.#voteOf[target]!;
    if (vote === NO_VOTE) return false;
    const replies = this.#replies[vote]!;
    let index = 0;
    while (index < replies.count && !replies.at(index).equals(reply, command, protocol)) index++;
    if (index === replies.count && !replies.add(reply, command)) {
      this.loseReply(target);
      return false;
    }
    this.#count(vote, index);
    return true;
  }

  /**
   * Counts `count` replies to the first vote that were equal to `reply`, and takes it over. Returns an empty one in
   * exchange.
   */
  adopt(reply: RememberedReply, count: number): RememberedReply {
    const empty = this.#replies[0]!.adopt(reply);
    for (; count > 0; count--) this.#count(0, 0);
    return empty;
  }

  #count(vote: number, index: number): void {
    const reply = this.#replies[vote]!.at(index);
    const isGood = reply.kind !== ReplyKind.Error;
    if (!isGood) this.#firstError ??= reply;
    this.#votes[vote]!.reply(index, isGood);
    this.#conclude();
  }

  failure(target: number, failure: Failure, replica: Pick<Replica, "name" | "rack">): void {
    const vote = this.#voteOf[target]!;
    if (vote === NO_VOTE) return;
    this.#failures[vote]!.add(replica, failure);
    this.#votes[vote]!.failure();
    this.#conclude();
  }
  /** There is no memory for a reply. */
  loseReply(target: number): void {
    this.#lacksMemory = true;
    this.#votes[this.#voteOf[target]!]!.failure();
    this.#conclude();
  }

  /** The answer to the client. Undefined if the verdict allows none: `explain` says why. */
  get answer(): RememberedReply | undefined {
    if (this.verdict === Verdict.Agreed) return this.#replies[0]!.at(this.#votes[0]!.winner);
    if (this.verdict === Verdict.Impossible) return this.#firstError;
    return this.#level === Consistency.Quorum ? this.#replies[0]!.firstGood : undefined;
  }

  /** Returns why there is no answer, with the names of the replicas that failed. */
  explain(isWrite: boolean): Failure {
    if (this.#lacksMemory) return noMemory;
    const lost = this.#votes.findIndex(({ verdict }, vote) => vote < this.#voteCount && verdict === Verdict.Impossible);
    if (lost < 0 || this.#failures[lost]!.count === 0) return noQuorum;
    const { required, expected, good } = this.#votes[lost]!;
    return this.#failures[lost]!.explain({ isWrite, needed: required, total: expected, accepted: good });
  }

  clear(): void {
    for (let i = 0; i < this.#voteCount; i++) {
      this.#replies[i]!.clear();
      this.#failures[i]!.clear();
    }
    this.#lacksMemory = false;
    this.#firstError = undefined;
  }

  /** Combines the datacenters' votes. The first lost vote decides; otherwise all must have agreed. */
  #conclude(): void {
    let isOpen = false;
    for (let i = 0; i < this.#voteCount; i++) {
      const { verdict } = this.#votes[i]!;
      if (verdict === Verdict.Impossible || verdict === Verdict.Differing) {
        this.verdict = verdict;
        return;
      }
      isOpen ||= verdict === Verdict.Open;
    }
    this.verdict = isOpen ? Verdict.Open : Verdict.Agreed;
  }
}

/** The distinct replies to one vote. */
class DistinctReplies {
  count = 0;
  readonly #memory: ReplyBudget;
  /** The elements from `count` on are empty, and kept for reuse. */
  readonly #replies: RememberedReply[] = [];

  constructor(memory: ReplyBudget) {
    this.#memory = memory;
  }

  at(index: number): RememberedReply {
    return this.#replies[index]!;
  }
  get firstGood(): RememberedReply | undefined {
    for (let i = 0; i < this.count; i++) if (this.at(i).kind !== ReplyKind.Error) return this.at(i);
    return undefined;
  }

  /** Returns false if there is no memory for the reply. */
  add(reply: Reply, command: Command): boolean {
    const remembered = this.#replies[this.count] ??= new RememberedReply(this.#memory);
    if (!remembered.remember(reply, command)) return false;
    this.count++;
    return true;
  }
  /** Makes `reply` the first. Returns an empty one in exchange. */
  adopt(reply: RememberedReply): RememberedReply {
    const empty = this.#replies[0] ?? new RememberedReply(this.#memory);
    this.#replies[0] = reply;
    this.count = 1;
    return empty;
  }

  clear(): void {
    for (let i = 0; i < this.count; i++) this.at(i).clear();
    this.count = 0;
  }
}

export const noQuorum = new Failure(FailureKind.NoQuorum, "Dynomite", "Failed to achieve Quorum");
