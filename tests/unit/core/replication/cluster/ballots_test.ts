import { assert, assertEquals } from "@std/assert";
import {
  findDecision,
  isQuorum,
  propose,
  updateVote,
  type Vote,
  type Voter,
} from "../../../../../core/replication/cluster/ballots.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";

type KnownVote = Vote<string> | undefined;

const votersOf = (
  votes: readonly KnownVote[],
  self = -1,
  forcedRemovals: readonly number[] = [],
  counted = Infinity,
): Voter<string>[] =>
  votes.map((vote, i) => ({
    vote,
    isSelf: i === self,
    isForceRemoved: forcedRemovals.includes(i),
    abstains: i >= counted,
  }));
const [durable, volatile] = [{ promised: 1, isDurable: true }, { promised: 1, isDurable: false }];

Deno.test("isQuorum() needs a majority that is sure, or all voters that aren't given up", () => {
  const is = (votes: readonly KnownVote[], forcedRemovals?: number[]) =>
    isQuorum(votersOf(votes, -1, forcedRemovals), () => true);
  assertEquals(is([durable, durable, undefined]), true);
  assertEquals(is([durable, volatile, undefined]), false);
  assertEquals(is([volatile, volatile, volatile]), true);
  assertEquals(is([durable, undefined]), false);
  assertEquals(is([volatile, undefined, undefined], [1]), false);
  assertEquals(is([volatile, undefined, undefined], [1, 2]), true);
});

/**
 * Nodes begin ballots, hear old and new votes of others, and lose their memory, one at a time. Returns the values that
 * any of them has taken for decided. `isCareless`: a node is sure after a restart.
 */
function run(seed: number, isCareless = false): Set<string> {
  const random = new SeededRandom(seed);
  const counted = 2 + random.below(4);
  const count = counted + (counted === 3 ? random.below(3) : 0);
  const votes: Vote<string>[] = Array.from({ length: count }, () => ({ promised: 0, isDurable: true }));
  const heard: KnownVote[][] = votes.map(() => votes.map(() => undefined));
  /** From each node to each other one, the votes that are on their way. */
  const links: Vote<string>[][][] = votes.map(() => votes.map(() => []));
  const leads = votes.map(() => 0);
  const decided = new Set<string>();
  for (let time = 1; time <= 600; time++) {
    const [node, other, action] = [random.below(count), random.below(count), random.below(40)];
    let vote = votes[node]!;
    if (action === 0) vote = { ...vote, promised: leads[node] = time };
    else if (action === 1 && votes.every(({ isDurable }) => isDurable)) {
      vote = { promised: time, isDurable: isCareless };
      heard[node]!.fill(undefined);
      for (const link of links) link[node]!.splice(0, link[node]!.length - 1);
      leads[node] = 0;
    } else if (other !== node) heard[node]![other] = links[other]![node]!.shift() ?? heard[node]![other];
    const voters = () => votersOf(heard[node]!.with(node, vote), node, [], counted);
    const known = () => voters().flatMap(({ vote }) => vote ?? []);
    vote = updateVote(vote, known(), voters());
    if (leads[node] === vote.promised && vote.promised > 0) vote = propose(vote, voters(), `value ${vote.promised}`);
    const decision = findDecision(known(), voters());
    if (decision !== undefined) decided.add(decision);
    if (vote !== votes[node]) { for (const link of links[node]!) link.push(vote); }
    votes[node] = vote;
  }
  return decided;
}

const SEEDS = Array.from({ length: 1000 }, (_, i) => i + 1);

Deno.test("ballots decide on at most one value, also if nodes forget their votes", () => {
  const counts = SEEDS.map((seed) => run(seed).size);
  assertEquals(SEEDS.filter((_, i) => counts[i]! > 1), []);
  assert(counts.filter((count) => count === 1).length > SEEDS.length / 2, "most runs come to a decision");
});

Deno.test("ballots would decide on two values if a node that has forgotten its vote were sure", () => {
  assert(SEEDS.some((seed) => run(seed, true).size > 1));
});
