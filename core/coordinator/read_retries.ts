/**
 * Copies of reads in flight. If the replica fails or is slow, the read is sent to the next one. Writes aren't retried:
 * every replica was sent its copy anyway.
 *
 *     records   [ candidate, affinity, ..., time | the request, up to 100 bytes ] [ ... ] [ ... ]
 *
 * There are thousands of copies, and hardly any is used. So they are records in one array: an object for each read
 * would cost several cache misses. A copy is parsed again when it is used.
 */
import { assert } from "../lib/assert.ts";
import { copyBytes } from "../lib/bytes.ts";
import type { Clock } from "../system/clock.ts";
import { Kinds } from "../contracts/node_state.ts";
import type { Protocol, RequestParser } from "../frontend/protocol.ts";
import type { Replica } from "../contracts/replica.ts";
import type { Failure, ReplySink } from "../pipeline/reply.ts";
import { firstUp } from "./quorum/replica_plan.ts";
import { NO_RETRY, type Retries } from "../frontend/reply_queue.ts";
import type { Request } from "../pipeline/request.ts";
import type { Stats } from "../stats/stats.ts";
import { HedgedRead, type ReadCopies } from "./hedged_read.ts";

const RECORD_BYTES = 128;
const RECORD_INTS = RECORD_BYTES / 4;
/** The integers at the start of a record. CANDIDATE is the index of the last candidate that was sent the read. */
const CANDIDATE = 0;
const AFFINITY = 1;
const REPLY_FORMAT = 2;
const LENGTH = 3;
const SENT_AT = 4;
const DATABASE = 5;
const LINK_DATABASE = 6;
const HEAD_BYTES = 28;
/** A longer request has an array of its own. */
const SHORT_BYTES_MAX = RECORD_BYTES - HEAD_BYTES;
const RECORDS_FIRST = 64;
/** Reads in flight beyond this number aren't retried. */
const RECORDS_MAX = 64 * 1024;
const NO_CANDIDATES: readonly number[] = [];
const NO_REPLICAS: readonly Replica[] = [];

export interface RetryTimes {
  /** `now` is in monotonic ms, as of this tick. */
  readonly tick: { readonly now: number };
  readonly clock: Pick<Clock, "now" | "after">;
  /** Time limit of a read with all its retries, ms. 0 for none. */
  limitMs(): number;
}

const noLimit: RetryTimes = { tick: { now: 0 }, clock: { now: () => 0, after: () => () => {} }, limitMs: () => 0 };

export class ReadRetries implements Retries, ReadCopies {
  readonly #stats: Stats;
  readonly #parser: RequestParser;
  readonly #times: RetryTimes;
  #bytes = new Uint8Array(RECORDS_FIRST * RECORD_BYTES);
  #ints = new Int32Array(this.#bytes.buffer);
  /** By record: the nodes that can serve the read, and the replicas that those numbers are indexes of. */
  readonly #candidates: (readonly number[])[] = [];
  readonly #replicas: (readonly Replica[])[] = [];
  readonly #freeRecords: number[] = [];
  readonly #longRequests = new Map<number, Uint8Array<ArrayBuffer>>();
  /** Reads that were sent to more than one replica. */
  readonly #hedgedReads = new Map<number, HedgedRead>();

  constructor(protocol: Protocol, stats: Stats, times: RetryTimes = noLimit) {
    this.#stats = stats;
    this.#times = times;
    // The request was within its client's limits.
    this.#parser = protocol.createRequestParser({ maxRequestBytes: Infinity });
  }

  /** Reads that can be retried now. */
  get count(): number {
    return this.#candidates.length - this.#freeRecords.length;
  }

  /**
   * Copies a read that is sent to `candidates[index]`, and can be sent to the later candidates. Returns the retry's
   * number, or NO_RETRY if there is no room.
   */
  add(request: Request, candidates: readonly number[], index: number, replicas: readonly Replica[]): number {
    const retry = this.#freeRecords.pop() ?? this.#addRecord();
    if (retry === NO_RETRY) return retry;
    this.#candidates[retry] = candidates;
    this.#replicas[retry] = replicas;
    const { bytes, start, end } = request;
    const length = end - start;
    const head = retry * RECORD_INTS;
    const ints = this.#ints;
    ints[head + CANDIDATE] = index;
    ints[head + AFFINITY] = request.affinity;
    ints[head + REPLY_FORMAT] = request.replyFormat;
    ints[head + DATABASE] = request.database;
    ints[head + LINK_DATABASE] = request.linkDatabase;
    ints[head + LENGTH] = length;
    // Wraps after some weeks, which doesn't affect differences.
    ints[head + SENT_AT] = this.#times.tick.now;
    if (length <= SHORT_BYTES_MAX) copyBytes(bytes, start, end, this.#bytes, retry * RECORD_BYTES + HEAD_BYTES);
    else this.#longRequests.set(retry, bytes.slice(start, end));
    return retry;
  }

  retry(retry: number, failure: Failure, sink: ReplySink, target: number): boolean {
    const first = this.#lastReplicaOf(retry);
    return this.#startHedge(retry, sink, target, (read) => {
      read.startAfterFailure(first, failure);
      return true;
    }) !== undefined;
  }

  hedge(retry: number, sink: ReplySink, target: number): ReplySink | undefined {
    const first = this.#lastReplicaOf(retry);
    return this.#startHedge(retry, sink, target, (read) => read.startWhileSlow(first));
  }

  #lastReplicaOf(retry: number): Replica {
    return this.replicasOf(retry)[this.#ints[retry * RECORD_INTS + CANDIDATE]!]!;
  }
  replicasOf(retry: number): readonly Replica[] {
    return this.#candidates[retry]!.map((node) => this.#replicas[retry]![node]!);
  }

  /**
   * Returns undefined if there is no other replica, or if the read was hedged before. `start` sends it to the next
   * replica.
   */
  #startHedge(
    retry: number,
    sink: ReplySink,
    target: number,
    start: (read: HedgedRead) => boolean,
  ): HedgedRead | undefined {
    if (this.#hedgedReads.has(retry)) return undefined;
    const { clock, limitMs } = this.#times;
    const now = clock.now();
    const elapsedMs = (now | 0) - this.#ints[retry * RECORD_INTS + SENT_AT]! | 0;
    const deadline = now + (limitMs() || Infinity) - elapsedMs;
    const read = new HedgedRead({ copies: this, retry, sink, target, clock, deadline });
    this.#hedgedReads.set(retry, read);
    if (start(read)) return read;
    this.#hedgedReads.delete(retry);
    return undefined;
  }

  nextReplica(retry: number): Replica | undefined {
    const candidates = this.#candidates[retry]!;
    const replicas = this.#replicas[retry]!;
    const field = retry * RECORD_INTS + CANDIDATE;
    const last = this.#ints[field]!;
    const index = firstUp(candidates, replicas, Kinds.Reads, last + 1);
    if (index <= last) return undefined;
    this.#ints[field] = index;
    this.#stats.retried_reads++;
    return replicas[candidates[index]!]!;
  }

  release(retry: number): void {
    assert(this.#candidates[retry] !== NO_CANDIDATES, "a retry is released once");
    this.#candidates[retry] = NO_CANDIDATES;
    this.#replicas[retry] = NO_REPLICAS;
    if (this.#longRequests.size > 0) this.#longRequests.delete(retry);
    if (this.#hedgedReads.size > 0) {
      this.#hedgedReads.get(retry)?.cancel();
      this.#hedgedReads.delete(retry);
    }
    this.#freeRecords.push(retry);
  }

  requestOf(retry: number): Request {
    const head = retry * RECORD_INTS;
    const length = this.#ints[head + LENGTH]!;
    const start = retry * RECORD_BYTES + HEAD_BYTES;
    const bytes = this.#longRequests.get(retry) ?? this.#bytes.slice(start, start + length);
    const parser = this.#parser;
    parser.reset();
    const end = parser.parse(bytes, 0, length);
    assert(end === length, "the copy of a request is a whole request");
    const { request } = parser;
    request.affinity = this.#ints[head + AFFINITY]!;
    request.replyFormat = this.#ints[head + REPLY_FORMAT]!;
    request.database = this.#ints[head + DATABASE]!;
    request.linkDatabase = this.#ints[head + LINK_DATABASE]!;
    return request;
  }

  /** Returns the number of a new record, or NO_RETRY. */
  #addRecord(): number {
    const retry = this.#candidates.length;
    if (retry === RECORDS_MAX) return NO_RETRY;
    if ((retry + 1) * RECORD_BYTES > this.#bytes.length) {
      const larger = new Uint8Array(this.#bytes.length * 2);
      larger.set(this.#bytes);
      this.#bytes = larger;
      this.#ints = new Int32Array(larger.buffer);
    }
    this.#candidates.push(NO_CANDIDATES);
    this.#replicas.push(NO_REPLICAS);
    return retry;
  }
}
