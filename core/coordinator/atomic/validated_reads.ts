/**
 * Runs a client's reads with keys of several shards, such as MGET, atomically and without locks.
 *
 * Each part names a position of its log that this node had already heard of when it sent the parts. The primary answers
 * only if the keys haven't changed since. Then all values were current at the moment of sending. Otherwise the read is
 * repeated with the positions that came with the refusals, and in the end runs under locks.
 */
import { ByteWriter } from "../../lib/bytes.ts";
import { Deque } from "../../lib/deque.ts";
import type { Pool } from "../../lib/pool.ts";
import type { Consistency } from "../../pipeline/consistency.ts";
import type { Failure, Reply, ReplySink } from "../../pipeline/reply.ts";
import type { ReplyQueue } from "../../frontend/reply_queue.ts";
import { Request } from "../../pipeline/request.ts";
import { conditionHashOf, isChanged } from "../../replication/replica/transactions/read_validation.ts";
import type { MergedReply } from "../merged_reply.ts";
import { Plan, type Planner } from "../planner.ts";
import type { SpanParts } from "../spanning/ranges.ts";
import type { GroupCommit } from "./group_commit.ts";

/** The first round often fails only because its positions are old. */
const ROUNDS_MAX = 3;
const SCRATCH_BYTES_MAX = 64 * 1024;

/** What the clients of a node share. */
export class ReadParts {
  readonly plan = new Plan();
  readonly part: Request;
  readonly out = new ByteWriter(1024);

  constructor(
    readonly span: SpanParts,
    readonly planner: Planner,
    readonly merged: Pool<MergedReply>,
    readonly locked: GroupCommit,
  ) {
    this.part = new Request(span.protocol.commands[0]!);
  }
}

/** One round of a read. */
class Read implements ReplySink {
  /** The hashes of the keys, by part. */
  readonly hashes: number[][] = [];
  outstanding = 0;
  outcome: "valid" | "changed" | "failed" = "valid";

  constructor(
    readonly request: Request,
    readonly number: number,
    readonly level: Consistency,
    readonly merged: MergedReply,
    readonly onDone: () => void,
  ) {}

  onReply(part: number, reply: Reply): boolean {
    if (this.outcome === "valid" && isChanged(reply)) this.outcome = "changed";
    this.merged.onReply(part, reply);
    if (--this.outstanding === 0) this.onDone();
    return true;
  }
  onFailure(part: number, failure: Failure): void {
    this.outcome = "failed";
    this.merged.onFailure(part, failure);
    if (--this.outstanding === 0) this.onDone();
  }
}

export class ValidatedReads {
  readonly #parts: ReadParts;
  readonly #replies: ReplyQueue;
  /** The reads of this round, oldest first. The client's limit of pending requests bounds them. */
  readonly #sent = new Deque<Read>();
  /** The reads for the next round, and their keys. A later read of such a key must not return an older value. */
  readonly #repeated: Read[] = [];
  readonly #repeatedKeys = new Set<number>();
  #round = 1;

  constructor(parts: ReadParts, replies: ReplyQueue) {
    this.#parts = parts;
    this.#replies = replies;
  }

  /** Sends a read, which is borrowed. No earlier one may be in a later round (`PendingOrder.repeatsRead`). */
  add(request: Request, plan: Plan, number: number): void {
    this.#round = 1;
    this.#replies.order.addValidatedRead(number);
    this.#send(request.copy(), number, plan.level, plan);
  }
  #send(request: Request, number: number, level: Consistency, plan: Plan): void {
    const { span: { protocol, router, cluster }, part, out, merged } = this.#parts;
    const { keys, partOf, replicaSets } = plan;
    const read = new Read(request, number, level, merged.acquire(), this.#finishOldest);
    read.merged.begin(this.#replies, number, request, plan);
    read.merged.hold();
    read.outstanding = replicaSets.length;
    this.#sent.push(read);
    const { logs } = cluster();
    for (let i = 0; i < replicaSets.length; i++) {
      const hashes: number[] = read.hashes[i] = [];
      for (let key = 0; key < keys.count; key++) {
        const arg = keys.args[key]!;
        if (partOf[key] === i) hashes.push(conditionHashOf(request.bytes, request.argStart(arg), request.argEnd(arg)));
      }
      out.clear();
      protocol.split.writePart(request, keys, partOf, i, part, out);
      part.bytes = out.bytes;
      part.copyOrigin(request);
      router.sendValidated(logs[replicaSets[i]!.id]!, part, hashes, level, read, i);
    }
    if (out.bytes.length > SCRATCH_BYTES_MAX) out.bytes = new Uint8Array(1024);
  }

  readonly #finishOldest = (): void => {
    while (this.#sent.length > 0 && this.#sent.at(0)!.outstanding === 0) {
      const read = this.#sent.shift()!;
      if (read.outcome === "changed" || (read.outcome === "valid" && this.#followsRepeated(read))) {
        read.merged.discard();
        this.#repeated.push(read);
        for (const hash of read.hashes.flat()) this.#repeatedKeys.add(hash);
        this.#replies.order.repeatRead();
      } else read.merged.release();
    }
    // The log that has called this is still reading its replies.
    if (this.#sent.length === 0 && this.#repeated.length > 0) queueMicrotask(this.#repeat);
  };
  #followsRepeated({ hashes }: Read): boolean {
    return this.#repeatedKeys.size > 0 && hashes.some((part) => part.some((hash) => this.#repeatedKeys.has(hash)));
  }
  readonly #repeat = (): void => {
    // If a read is refused while it is being sent, this is queued before the round has all its reads.
    if (this.#sent.length > 0 || this.#repeated.length === 0) return;
    const { span: { router, cluster, stats }, planner, plan, locked } = this.#parts;
    const reads = this.#repeated.splice(0);
    this.#repeatedKeys.clear();
    if (this.#replies.closed) return;
    stats.repeated_reads += reads.length;
    if (++this.#round > ROUNDS_MAX || router.hasPausedClients || cluster().logs.length === 0) {
      return locked.add(this.#replies, reads, reads[0]!.level);
    }
    for (const { request, number, level } of reads) {
      planner.split(request, cluster(), plan);
      this.#send(request, number, level, plan);
    }
  };
}
