/**
 * Orders the changes of the cluster's state within a datacenter. A change takes a turn, which is a round of Paxos:
 *
 *     queue      one voter lets the turns begin one after the other, so that they rarely disturb each other
 *     prepare    a majority promises to count no earlier ballot, and sends the changes that the caller lacks
 *                the command runs; its changes get the ballot as their time
 *     commit     every node merges them; a majority of those that have promised confirms that it has stored them
 *
 * So a change has seen all acknowledged ones, and wins over all earlier ones. One that fails at its commit still
 * spreads, and may take effect. Promises aren't stored: a voter confirms only the turn that it has promised last, so a
 * restart makes it refuse. The timeouts only end waits.
 */
import type { StateLinks, StateNode, Turn } from "../../contracts/cluster_state.ts";
import { Failure, FailureKind } from "../../pipeline/reply.ts";
import type { Clock } from "../../system/clock.ts";
import type { Answer, Answers, Call, Changes, StateCalls } from "./state_calls.ts";

/** A turn that lasts longer no longer holds up others, because its node may be gone. */
const HOLD_MS = 3_000;
const QUEUE_MS = 10_000;
/** A command that has no reply by then no longer keeps its node from applying other changes. */
const COMMAND_MS = 30_000;
/** The longest wait for a majority's promises, and for the rest of them. */
const [PREPARE_MS, STRAGGLER_MS] = [1_500, 100];
/** The longest wait for a majority to store a change, and for the other nodes to apply it. */
const [COMMIT_MS, APPLY_MS] = [5_000, 2_000];
/** A ballot is too low if a voter's clock is ahead, or another turn has begun. The refusal names a higher one. */
const BALLOTS_MAX = 3;
/** A bound on the waiting turns of all nodes. */
const QUEUED_MAX = 4096;

const FORCE = "To force it, use the level dc_one on this connection, or --force with dynomite config and rotate";
const busy = new Failure(FailureKind.Overloaded, "Dynomite", "Too many other changes are waiting; it was not done");
const unconfirmed = new Failure(
  FailureKind.Timeout,
  "Dynomite",
  "No majority has confirmed the change. It may still take effect; repeat it to be sure",
);

export interface TurnParts {
  readonly links: Pick<StateLinks, "nodes">;
  readonly calls: Pick<StateCalls, "ask">;
  readonly clock: Pick<Clock, "now" | "wall" | "after">;
  /** Identifies this process. */
  readonly id: string;
  readonly state: {
    readonly digest: string;
    /** The time of the latest change. */
    readonly latest: number;
    /** False while this node may lack acknowledged changes. */
    readonly isComplete: boolean;
    /** All changes, except for the definitions that are older than `from`. */
    changesFrom(from: number): Changes;
    merge(changes: Changes): void;
    /** Returns false if the changes can't be stored. */
    store(): boolean;
    /** Resolves with true when the changes that `store` has accepted survive a restart. */
    isStored(): Promise<boolean>;
    /** Resolves when the datastore has the changes, or doesn't answer. */
    applied(): Promise<unknown>;
  };
}

interface Queued {
  readonly turn: string;
  readonly peer: number | undefined;
  begin(): void;
}

export class Turns {
  /** The ballot of this node's open turn; undefined without one. */
  ballot: number | undefined;
  readonly #parts: TurnParts;
  #count = 0;
  #highest = 0;
  #promised: { readonly turn: string; readonly at: number } | undefined;
  /** The first turn is running. */
  readonly #queue: Queued[] = [];
  #cancelHold = () => {};

  constructor(parts: TurnParts) {
    this.#parts = parts;
  }

  /** True while a turn may have changed this node's datastore, but not yet its state. */
  get isOpen(): boolean {
    return this.ballot !== undefined || this.#parts.clock.now() - (this.#promised?.at ?? -Infinity) < HOLD_MS;
  }
  close(): void {
    this.#cancelHold();
    for (const { begin } of this.#queue.splice(0)) begin();
  }

  // ---- The caller
  /** A forced turn takes the same steps, but goes on with any number of votes. */
  async begin(isForced: boolean): Promise<Turn | Failure> {
    const { links, calls, clock, state } = this.#parts;
    const turn = `${this.#parts.id}/${++this.#count}`;
    const abort = () => void calls.ask(this.#local, () => ({ type: "abort", turn }), () => 0);
    const fail = (failure: Failure) => (abort(), failure);
    const up = this.#voters.filter(({ isUp }) => isUp);
    if (!isForced && up.length < this.#majority) return this.#lacksQuorum(up.length);
    if (!await this.#awaitQueue(turn) && !isForced) return fail(busy);

    let [ballot, digest, answers]: [number, string, Answers] = [0, "", new Map()];
    const hasMajority = (answers: Answers) => this.#votesIn(answers).length >= this.#majority;
    const isOutbid = () => answers.values().some(({ highest = 0 }) => highest > ballot);
    for (let i = 0; i === 0 || (i < BALLOTS_MAX && !hasMajority(answers) && isOutbid()); i++) {
      ballot = Math.max(Math.floor(clock.wall()), this.#highestBallot + 1);
      digest = state.digest;
      const limitMs = (answers: Answers) => hasMajority(answers) ? STRAGGLER_MS : PREPARE_MS;
      answers = await calls.ask(this.#local, () => ({ type: "prepare", turn, ballot, digest }), limitMs);
      for (const answer of answers.values()) this.#learn(answer);
    }
    const promisers = new Set(this.#votesIn(answers));
    if (!isForced && promisers.size < this.#majority) return fail(this.#lacksQuorum(promisers.size));

    this.ballot = ballot;
    const end = () => {
      cancel();
      if (this.ballot === ballot) this.ballot = undefined;
    };
    const cancel = clock.after(COMMAND_MS, end);
    const isStored = (stored: Answers) =>
      isForced || this.#votesIn(stored).filter((name) => promisers.has(name)).length >= this.#majority;
    // Definitions can be large. A voter that had this node's state needs only the new ones.
    const lacksOlder = ({ name }: StateNode) => promisers.has(name) && answers.get(name)!.changes !== undefined;
    return {
      abort: () => (end(), abort()),
      commit: async () => {
        end();
        const callOf = (node: StateNode): Call => ({
          type: "commit",
          turn,
          changes: state.changesFrom(lacksOlder(node) ? 0 : ballot),
        });
        const stored = await calls.ask(links.nodes(), callOf, (stored) => isStored(stored) ? APPLY_MS : COMMIT_MS);
        return isStored(stored) ? undefined : unconfirmed;
      },
    };
  }
  /** Returns false if the turn's time hasn't come. */
  async #awaitQueue(turn: string): Promise<boolean> {
    const { calls, clock } = this.#parts;
    const deadline = clock.now() + QUEUE_MS;
    for (const voter of this.#voters.toSorted((a, b) => a.name < b.name ? -1 : 1)) {
      const leftMs = deadline - clock.now();
      const [answer] = (await calls.ask([voter], () => ({ type: "queue", turn }), () => leftMs)).values();
      if (answer === undefined) continue;
      this.#learn(answer);
      return answer.agrees === true;
    }
    return clock.now() < deadline;
  }
  #learn({ highest = 0, changes }: Answer): void {
    this.#highest = Math.max(this.#highest, highest);
    if (changes !== undefined) this.#parts.state.merge(changes);
  }
  get #voters(): readonly StateNode[] {
    return this.#parts.links.nodes().filter(({ isVoter }) => isVoter);
  }
  /** The voters, and this node. */
  get #local(): readonly StateNode[] {
    return this.#parts.links.nodes().filter(({ isVoter, peer }) => isVoter || peer === undefined);
  }
  get #majority(): number {
    return Math.floor(this.#voters.length / 2) + 1;
  }
  get #highestBallot(): number {
    return Math.max(this.#highest, this.#parts.state.latest);
  }
  #votesIn(answers: Answers): readonly string[] {
    return this.#voters.map(({ name }) => name).filter((name) => answers.get(name)?.agrees === true);
  }
  #lacksQuorum(votes: number): Failure {
    const counts = `${this.#majority} of the datacenter's ${this.#voters.length} nodes, but only ${votes} can vote`;
    return new Failure(FailureKind.State, "Dynomite", `The change needs ${counts}; it was not done. ${FORCE}`);
  }

  // ---- The voter
  async answer(
    call: Call & { type: "queue" | "prepare" | "commit" | "abort" },
    peer: number | undefined,
  ): Promise<Answer> {
    const { state, clock } = this.#parts;
    const { turn } = call;
    if (call.type === "queue") return { agrees: await this.#enqueue(turn, peer), highest: this.#highestBallot };
    if (call.type === "prepare") {
      const isHighest = call.ballot > this.#highestBallot;
      if (isHighest) [this.#highest, this.#promised] = [call.ballot, { turn, at: clock.now() }];
      const changes = call.digest === state.digest ? undefined : state.changesFrom(0);
      // A refusal names a higher ballot, even if the caller's is only equal to one.
      return { agrees: isHighest && state.isComplete, highest: this.#highestBallot + (isHighest ? 0 : 1), changes };
    }
    const isPromised = this.#promised?.turn === turn;
    if (isPromised) this.#promised = undefined;
    if (call.type === "commit") state.merge(call.changes);
    const agrees = call.type === "commit" && state.store() && isPromised;
    this.#dequeue(turn);
    if (call.type === "commit") await state.applied();
    return { agrees: agrees && await state.isStored() };
  }
  #enqueue(turn: string, peer: number | undefined): Promise<boolean> | boolean {
    if (this.#queue.length >= QUEUED_MAX) return false;
    return new Promise((resolve) => {
      if (this.#queue.push({ turn, peer, begin: () => resolve(true) }) === 1) this.#beginFirst();
    });
  }
  #dequeue(turn: string): void {
    const index = this.#queue.findIndex((queued) => queued.turn === turn);
    if (index >= 0) this.#queue.splice(index, 1)[0]!.begin();
    if (index === 0) this.#beginFirst();
  }
  #beginFirst(): void {
    this.#cancelHold();
    const first = this.#queue[0];
    if (first === undefined) return;
    this.#cancelHold = this.#parts.clock.after(HOLD_MS, () => this.#dequeue(first.turn));
    first.begin();
  }
  /** Lets no turn wait for those of nodes that are down. To be called a few times per second. */
  update(): void {
    if (this.#queue.length === 0) return;
    const up = new Set(this.#parts.links.nodes().filter(({ isUp }) => isUp).map(({ peer }) => peer));
    for (const { turn, peer } of this.#queue.toReversed()) if (!up.has(peer)) this.#dequeue(turn);
  }
}
