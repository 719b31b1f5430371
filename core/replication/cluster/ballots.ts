/**
 * Single-decree Paxos (Lamport, "Paxos Made Simple"), by which the members agree on the next cluster configuration. It
 * has no messages of its own. Each node stores its vote, announces it to all peers, and reacts to their votes:
 *
 *     a proposer promises a new ballot   all others promise it too, and accept no lower ballot from then on
 *     a quorum has promised it           the proposer accepts the latest value that a voter accepted, or else its own
 *     the others see the accepted value  they accept the same value
 *     a quorum has accepted one ballot   that ballot's value is decided
 *
 * Unlike in the paper, a node may lose its vote in a restart. Its vote is then not *durable*. So a quorum is either a
 * majority of durable votes, or all voters except those that an operator has force-removed. A voter that abstains
 * counts only toward "all voters".
 */
import { assert } from "../../lib/assert.ts";
import { majority } from "../../pipeline/consistency.ts";

export interface Vote<T> {
  /** The node accepts no ballot below this one. */
  readonly promised: number;
  readonly accepted?: { readonly ballot: number; readonly value: T } | undefined;
  /** False if the node may have lost an earlier vote that still matters. */
  readonly isDurable: boolean;
}

export interface Voter<T> {
  /** Undefined if the node isn't connected. */
  readonly vote: Vote<T> | undefined;
  readonly isSelf: boolean;
  readonly isForceRemoved: boolean;
  /** The voter doesn't count toward a majority. All nodes agree on this flag until the decision. */
  readonly abstains: boolean;
}

/** True if the voters whose votes satisfy `has` form a quorum. */
export function isQuorum<T>(voters: readonly Voter<T>[], has: (vote: Vote<T>) => boolean): boolean {
  const counted = voters.filter(({ abstains }) => !abstains);
  const durable = counted.filter(({ vote }) => vote?.isDurable === true && has(vote));
  return durable.length >= majority(counted.length) || haveAll(voters, has);
}
function haveAll<T>(voters: readonly Voter<T>[], has: (vote: Vote<T>) => boolean): boolean {
  return voters.every(({ vote, isForceRemoved }) => vote === undefined ? isForceRemoved : has(vote));
}

/** The acceptor's step: returns this node's vote after seeing the votes `heard`, which may include non-voters. */
export function updateVote<T>(own: Vote<T>, heard: readonly Vote<T>[], voters: readonly Voter<T>[]): Vote<T> {
  const promised = Math.max(own.promised, ...heard.map((vote) => vote.promised));
  const accepted = [own, ...heard].find((vote) => vote.accepted?.ballot === promised)?.accepted ?? own.accepted;
  const isDurable = own.isDurable || areLostVotesHarmless(promised, voters);
  const isSame = promised === own.promised && accepted === own.accepted && isDurable === own.isDurable;
  return isSame ? own : checkVote(own, { promised, accepted, isDurable });
}
/** Asserts the rules of a Paxos acceptor for a change of this node's vote. Returns `next`. */
function checkVote<T>(last: Vote<T>, next: Vote<T>): Vote<T> {
  assert(next.promised >= last.promised, "a promise is never withdrawn");
  assert(next.isDurable || !last.isDurable, "a vote stays durable until a restart");
  if (next.accepted !== last.accepted) {
    assert(next.accepted?.ballot === next.promised, "a node accepts only the ballot that it has promised");
    assert(next.accepted.ballot !== last.accepted?.ballot, "a node accepts one value per ballot");
  }
  return next;
}
/**
 * True if no vote that this node may have lost can be part of a decision: every quorum contains another voter that has
 * accepted nothing, and can no longer accept an older ballot. This relies on a node without a durable vote restarting
 * with a promise above all its earlier ones.
 */
function areLostVotesHarmless<T>(promised: number, voters: readonly Voter<T>[]): boolean {
  const others = voters.filter(({ isSelf }) => !isSelf);
  const isClear = (vote: Vote<T>) => vote.promised >= promised && vote.accepted === undefined;
  const counted = voters.filter(({ abstains }) => !abstains);
  const durable = counted.filter(({ vote, isSelf }) => !isSelf && vote?.isDurable === true && isClear(vote));
  return durable.length > counted.length - majority(counted.length) || haveAll(others, isClear);
}

/** The proposer's step: accepts a value once a quorum has promised its ballot. Until then, returns `own`. */
export function propose<T>(own: Vote<T>, voters: readonly Voter<T>[], value: T): Vote<T> {
  const ballot = own.promised;
  if (own.accepted?.ballot === ballot || !isQuorum(voters, ({ promised }) => promised === ballot)) return own;
  const earlier = voters.flatMap(({ vote }) => vote?.accepted ?? []).sort((a, b) => b.ballot - a.ballot);
  return checkVote(own, { ...own, accepted: { ballot, value: earlier[0]?.value ?? value } });
}

/** The learner's step: returns the value that a quorum has accepted in one ballot, if there is one. */
export function findDecision<T>(votes: readonly Vote<T>[], voters: readonly Voter<T>[]): T | undefined {
  const ballots = new Map(votes.flatMap(({ accepted }) => accepted ? [[accepted.ballot, accepted.value]] : []));
  return [...ballots].find(([ballot]) => isQuorum(voters, ({ accepted }) => accepted?.ballot === ballot))?.[1];
}
