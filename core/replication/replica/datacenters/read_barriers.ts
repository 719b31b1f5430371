/**
 * Lets a primary wait until its log has every write that another datacenter has acknowledged, for reads at
 * `dc_each_safe_quorum`. It is Raft's read index, across datacenters:
 *
 *     primary in dc1                              primary in dc2
 *       |  -- barrier 5 ------------------------->  |   notes its version vector
 *       |                                           |   a majority confirms the primary, and has those entries
 *       |  <------- pulled: the entries ----------  |
 *       |  <------- barrierEnd 5: the version ----  |
 *       |  passes once the log has that version
 *
 * The barriers of one tick share a number, and an answer counts for all lower numbers too.
 *
 * Invariant: a barrier passes only on answers to messages that were sent after it began. So any primary that a
 * majority has confirmed may answer, and a lost message is made up for by the next.
 */
import { assert } from "../../../lib/assert.ts";
import { Deque } from "../../../lib/deque.ts";
import type { EntryId } from "../../../effects/effect.ts";
import { datacenterOf } from "../../cluster/epochs.ts";
import type { Message } from "../../messages/messages.ts";
import type { SharedReplica } from "../base/shared.ts";
import type { Followers } from "../primary/followers.ts";

interface BarrierReplica extends SharedReplica {
  readonly primary: { readonly followers: Pick<Followers, "requestRound" | "hasMajority"> };
}
/** The primary of another datacenter. A new connection or epoch makes a new object. */
interface Source {
  readonly peer: number;
}
type BarrierEnd = Message & { type: "barrierEnd" };

/** Beyond this many unfinished answers for one datacenter, the newest replaces the one before it. */
const ANSWERS_MAX = 256;

interface Barrier {
  readonly number: number;
  readonly since: number;
  readonly done: (hasPassed: boolean) => void;
}
class Progress {
  /** The last barrier that was sent to `source`. */
  sent = 0;
  source: Source | undefined;
  /** The answers whose entries have yet to arrive. */
  readonly answers: BarrierEnd[] = [];
  passed = 0;
  /** The last barrier that has an answer, whether or not its entries have arrived. */
  answered = 0;
}
interface Confirmation {
  readonly answer: BarrierEnd;
  readonly position: number;
  readonly round: number;
}

export class ReadBarriers {
  readonly #replica: BarrierReplica;
  readonly #sources: ReadonlyMap<number, Source>;
  readonly #waiting = new Deque<Barrier>();
  /** The number of the newest barrier, and whether it has been sent to any datacenter. */
  #number = 0;
  #isSent = true;
  /** The newest barrier of `begin` that may be unanswered, and the datacenters that get it. */
  #asked: { readonly number: number; readonly datacenters: readonly number[] } | undefined;
  /** By datacenter. */
  readonly #progress = new Map<number, Progress>();
  /** By peer: the answers that wait for a majority of this datacenter. */
  readonly #confirmations = new Map<number, Confirmation[]>();

  /** `sources` are by datacenter. */
  constructor(replica: BarrierReplica, sources: ReadonlyMap<number, Source>) {
    this.#replica = replica;
    this.#sources = sources;
    for (const { datacenter } of replica.replicaSet.remote) this.#progress.set(datacenter, new Progress());
  }

  /** Calls `done` once, in a later flush. It gets false if the barrier was given up. */
  wait(done: Barrier["done"]): void {
    assert(this.#replica.isPrimary && this.#progress.size > 0, "a primary waits for other datacenters");
    this.#waiting.push({ number: this.#next(), since: this.#replica.node.now, done });
  }
  /** Begins a barrier that only needs an answer, and returns its number. */
  begin(datacenters: readonly number[]): number {
    if (this.#isSent || this.#asked?.number !== this.#number) this.#asked = { number: this.#next(), datacenters };
    return this.#number;
  }
  answeredBy(datacenter: number): number {
    return this.#progress.get(datacenter)!.answered;
  }
  #next(): number {
    if (this.#isSent) this.#number++;
    this.#isSent = false;
    this.#replica.scheduleFlush();
    return this.#number;
  }
  /** Gives up the barriers that began more than `ms` ago. */
  giveUp(ms: number): void {
    const { now } = this.#replica.node;
    for (let count = this.#waiting.length; count > 0 && now - this.#waiting.at(0)!.since > ms; count--) {
      this.#waiting.shift()!.done(false);
    }
  }
  /** Called when this replica becomes the primary or steps down. */
  clear(): void {
    this.#confirmations.clear();
    this.#asked = undefined;
    for (const datacenter of this.#progress.keys()) this.#progress.set(datacenter, new Progress());
    this.giveUp(-Infinity);
  }

  onBarrier(from: number, { epoch, number }: Message & { type: "barrier" }): void {
    const { log, round, primary } = this.#replica;
    const answer = { type: "barrierEnd", epoch, number, version: log.version.ids } as const;
    const confirmations = this.#confirmations.get(from) ?? [];
    this.#confirmations.set(from, confirmations);
    addBounded(confirmations, { answer, position: log.end, round: round + 1 });
    primary.followers.requestRound();
  }
  onEnd(from: number, answer: BarrierEnd): void {
    const { log, replicaSet } = this.#replica;
    if (answer.epoch !== log.epoch.epoch || answer.number > this.#number) return;
    const { datacenter } = replicaSet.remote.find(({ peer }) => peer === from)!;
    const progress = this.#progress.get(datacenter)!;
    progress.answered = Math.max(progress.answered, answer.number);
    const isAwaited = this.#asked?.datacenters.includes(datacenter) && answer.number >= this.#asked.number;
    if (isAwaited) this.#asked = undefined;
    if (this.#waiting.length > 0) addBounded(progress.answers, answer);
    this.#replica.scheduleFlush();
  }

  /** To be called at the end of each tick on the primary, after the entries for other datacenters were sent. */
  flush(): void {
    if (this.#confirmations.size > 0) this.#answer();
    for (const datacenter of this.#asked?.datacenters ?? []) {
      this.#send(this.#sources.get(datacenter), this.#progress.get(datacenter)!);
    }
    if (this.#waiting.length === 0) return;
    let passed = Infinity;
    for (const [datacenter, progress] of this.#progress) {
      this.#send(this.#sources.get(datacenter), progress);
      const { answers } = progress;
      while (answers.length > 0 && (answers[0]!.number <= progress.passed || this.#has(answers[0]!.version))) {
        progress.passed = Math.max(progress.passed, answers.shift()!.number);
      }
      passed = Math.min(passed, progress.passed);
    }
    while (this.#waiting.length > 0 && this.#waiting.at(0)!.number <= passed) this.#waiting.shift()!.done(true);
  }
  #send(source: Source | undefined, progress: Progress): void {
    const number = this.#number;
    if (source === undefined || (source === progress.source && progress.sent === number)) return;
    // The former primary may have named entries that nothing will send any more.
    if (source !== progress.source) progress.answers.length = 0;
    progress.source = source;
    progress.sent = number;
    this.#isSent = true;
    this.#replica.send(source.peer, { type: "barrier", epoch: this.#replica.log.epoch.epoch, number });
  }
  #has(version: readonly EntryId[]): boolean {
    const { log, replicaSet: { datacenter } } = this.#replica;
    return version.every((id) => datacenterOf(id.epoch) === datacenter || log.has(id));
  }
  #answer(): void {
    const { primary: { followers }, round: sentRound } = this.#replica;
    for (const [peer, confirmations] of this.#confirmations) {
      // A deposed primary lacks the writes of its successor.
      const last = confirmations.findLastIndex(({ position, round }) =>
        round <= sentRound && followers.hasMajority(position, round)
      );
      if (last >= 0) this.#replica.send(peer, confirmations.splice(0, last + 1)[last]!.answer);
      if (confirmations.length === 0) this.#confirmations.delete(peer);
    }
  }
}

function addBounded<T>(list: T[], item: T): void {
  list[Math.min(list.length, ANSWERS_MAX - 1)] = item;
}
