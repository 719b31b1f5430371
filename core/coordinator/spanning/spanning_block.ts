/**
 * A blocking request, such as BLPOP, whose keys are in several shards:
 *
 *     try it without waiting -> nothing -> wait at each primary until a key has elements -> try it again
 *
 * Waiting pops no element, so it can be cancelled at any time. A primary wakes the clients of a key one after the
 * other.
 */
import { type BlockedRequest, putBack, Unblock } from "../../pipeline/blocked_request.ts";
import type { Consistency } from "../../pipeline/consistency.ts";
import { StepKind } from "../../effects/effect.ts";
import { ByteWriter } from "../../lib/bytes.ts";
import { stepCommand } from "../../replication/replica/transactions/steps.ts";
import { Failure, Reply, ReplyKind, type ReplySink } from "../../pipeline/reply.ts";
import type { Request } from "../../pipeline/request.ts";
import { sleep } from "../../system/clock.ts";
import { isUnready } from "../cluster_view.ts";
import { followingHome } from "../following_home.ts";
import { nameTransaction } from "./attempt.ts";
import { Ranges, type SpanParts } from "./ranges.ts";
import { pass, runSpanning } from "./spanning_request.ts";
import { untilReady } from "./until_ready.ts";

/** Delay between tries, in ms, while an awaited key has the wrong type and makes each try fail. */
const WRONG_TYPE_PAUSE_MS = 100;
/** How often a waiting request renews the cluster's readiness for cross-shard requests. */
const ASK_MS = 60_000;

export class SpanningBlock implements BlockedRequest {
  isWaiting = true;
  hasWaited = false;
  copy: Request | undefined;
  readonly #parts: SpanParts;
  readonly #level: Consistency;
  #reason: Unblock | undefined;
  /** Ends the current wait at the primaries. */
  #wake: (() => void) | undefined;

  constructor(parts: SpanParts, level: Consistency) {
    this.#parts = parts;
    this.#level = level;
  }

  /** The request is borrowed. */
  async run(request: Request, sink: ReplySink, target: number): Promise<void> {
    const { clock, logger, protocol: { blocking } } = this.#parts;
    const timeoutMs = blocking!.timeoutMsOf(request);
    if (timeoutMs === undefined) this.#reason = Unblock.Timeout;
    const cancel = timeoutMs ? clock.after(timeoutMs, () => this.unblock(Unblock.Timeout)) : undefined;
    const copy = this.copy = blocking!.copy(request);
    const outcome = await this.#pop(copy) ?? this.#unblockedReply(copy.replyFormat);
    this.isWaiting = false;
    cancel?.();
    const isUsed = this.#reason !== Unblock.Disconnected && pass(outcome, sink, target);
    if (isUsed || outcome instanceof Failure) return;
    const send = (undo: Request, sink: ReplySink, target: number) =>
      void this.#run(undo).then((outcome) => pass(outcome, sink, target));
    const primary = followingHome({ send }, this.#parts, (key) => new Ranges(this.#parts).rangeOf(key));
    putBack(blocking!, copy, outcome, primary, logger);
  }
  unblock(reason: Unblock): void {
    if (reason !== Unblock.Moved) this.#reason ??= reason;
    this.#wake?.();
  }

  /** Tries and waits until the request is served. Returns undefined if it was unblocked first. */
  async #pop(received: Request): Promise<Reply | Failure | undefined> {
    const { clock, protocol } = this.#parts;
    const codec = protocol.blocking!;
    const copy = await this.#withStart(received);
    if (copy instanceof Reply || copy instanceof Failure) return copy;
    const request = codec.commandOf(this.copy = copy);
    const pollMs = codec.pollMsOf(request.bytes, request.start, request.end);
    let name: string | undefined;
    do {
      const observer = await this.#withStart(codec.copy(protocol.spanning!.observerOf(request)));
      if (observer instanceof Reply || observer instanceof Failure) return observer;
      const outcome = await this.#run(copy, name);
      if (outcome instanceof Failure) return outcome;
      const reply = new Reply();
      if (codec.readReply(request.command, outcome, this.hasWaited, reply)) return reply;
      if (reply.kind === ReplyKind.Error) await sleep(WRONG_TYPE_PAUSE_MS, clock);
      name = nameTransaction(this.#parts);
      if (this.#reason === undefined) await this.#wait(codec.commandOf(observer), name, pollMs);
    } while (this.#reason === undefined);
    return undefined;
  }
  async #run(request: Request, name?: string): Promise<Reply | Failure> {
    const parts = this.#parts;
    const failure = isUnready(parts.cluster()) ? await untilReady(parts) : undefined;
    return failure ?? await runSpanning(parts, request, this.#level, undefined, name);
  }
  /** Resolves a stream reader's `$` to the current last ID. Returns an error if a key isn't a stream. */
  async #withStart(copy: Request): Promise<Request | Reply | Failure> {
    const codec = this.#parts.protocol.blocking!;
    const query = codec.findStart(copy);
    const outcome = query && await this.#run(query);
    if (!(outcome instanceof Reply)) return outcome ?? copy;
    const error = new Reply();
    return codec.setStart(copy, outcome, error) ?? error;
  }
  /**
   * Waits until a key has elements, or for `pollMs`. It also returns if a primary fails or the ring changes, which the
   * next try handles.
   */
  async #wait(observer: Request, transaction: string, pollMs: number | undefined): Promise<void> {
    const { router, protocol, clock } = this.#parts;
    const ranges = new Ranges(this.#parts);
    if (ranges.refusal !== undefined) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#wake = resolve;
    this.hasWaited = true;
    const waits = [...protocol.spanning!.wakeReads(observer, ranges)].map(([range, read]) => {
      const command = stepCommand({ kind: StepKind.Wake, transaction }, read);
      const sink = { replied: () => resolve(), failed: () => resolve() };
      return { range, id: router.submit(range, command, this.#level, sink) };
    });
    const stopAsking = clock.every(ASK_MS, () => router.noteSpanning());
    const cancelPoll = pollMs === undefined ? undefined : clock.after(pollMs, resolve);
    await promise;
    cancelPoll?.();
    stopAsking();
    this.#wake = undefined;
    for (const { range, id } of waits) if (id !== undefined) router.cancel(range, id);
  }
  #unblockedReply(replyFormat: number): Reply {
    const out = new ByteWriter(64);
    const reason = this.#reason === Unblock.Error ? Unblock.Error : Unblock.Timeout;
    return Reply.of(out, this.#parts.protocol.blocking!.writeUnblocked(reason, replyFormat, out));
  }
}
