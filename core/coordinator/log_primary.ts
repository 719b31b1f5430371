/**
 * The primary of a shard with a log, for requests that only a primary can run (`Command.byPrimary`). This node
 * needn't know which replica it is: the `LogRouter` finds it, even when it changes.
 *
 *     WATCH      see log_watches.ts
 *     BLPOP      waits at the primary. This node cancels it at its timeout or when the client disconnects
 */
import { type BlockedRequest, putBack, Unblock } from "../pipeline/blocked_request.ts";
import { ByteWriter } from "../lib/bytes.ts";
import type { Consistency } from "../pipeline/consistency.ts";
import { CommandKind } from "../effects/effect.ts";
import type { RequestId } from "../effects/log_entry.ts";
import type { DedicatedLink, Replica } from "../contracts/replica.ts";
import { type Failure, Reply, type ReplySink } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import { commandOf } from "../replication/messages/batched_request.ts";
import { LogReply } from "../replication/requests/pending_request.ts";
import { followingHome } from "./following_home.ts";
import { type LogParts, nameAtHome } from "./log_router.ts";
import { keysOf, LogWatches } from "./log_watches.ts";
import type { SpanParts } from "./spanning/ranges.ts";

/** A replica that forwards non-blocking reads and writes to the primary of a replication log. */
export class LogReceiver<Parts extends LogParts = LogParts> implements Replica {
  readonly up = true;

  constructor(readonly parts: Parts, readonly log: number, readonly level: Consistency) {}

  get name(): string {
    return nameAtHome("the primary of the key", this.parts.router);
  }
  send(request: Request, sink: ReplySink, target: number): void {
    this.parts.router.send(this.log, request, this.level, sink, target);
  }
}

export class LogPrimary extends LogReceiver<SpanParts> {
  openLink(): DedicatedLink {
    return new LogWatches(this.parts, this.level);
  }
  block(request: Request, sink: ReplySink, target: number): BlockedRequest {
    const blocked = new Blocked(this, request, sink, target);
    blocked.begin(request);
    return blocked;
  }
}

class Blocked implements BlockedRequest, ReplySink {
  isWaiting = true;
  hasWaited = false;
  readonly #primary: LogPrimary;
  readonly #sink: ReplySink;
  readonly #target: number;
  /** A copy of the request. It also determines how to put back an element that can't be delivered. */
  copy: Request;
  #id: RequestId | undefined;
  #reason: Unblock | undefined;
  #cancelTimeout: (() => void) | undefined;
  /**
   * True once the command's own timeout has expired. Unless the current primary has found its keys empty, it is still
   * tried once without blocking.
   */
  #isLate = false;
  #wasEmpty = false;

  constructor(primary: LogPrimary, request: Request, sink: ReplySink, target: number) {
    this.#primary = primary;
    this.#sink = sink;
    this.#target = target;
    this.copy = primary.parts.protocol.blocking!.copy(request);
  }

  begin(request: Request): void {
    const { clock, protocol } = this.#primary.parts;
    const codec = protocol.blocking!;
    const timeoutMs = codec.timeoutMsOf(request);
    const start = timeoutMs === undefined ? undefined : codec.findStart(this.copy);
    if (start === undefined) this.#submit(request, timeoutMs !== undefined);
    else this.#findStart(start);
    if (!this.isWaiting || timeoutMs === undefined || timeoutMs === 0) return;
    this.#cancelTimeout = clock.after(timeoutMs, () => {
      this.#isLate = this.#reason === undefined;
      this.unblock(Unblock.Timeout);
    });
  }
  #submit(request: Request, canWait: boolean): void {
    const { log, level, parts: { router, protocol } } = this.#primary;
    const awaited = keysOf(request, (keys) => protocol.blocking!.findAwaitedKeys(request, keys));
    const kind = canWait ? CommandKind.Block : CommandKind.Write;
    const command = { ...commandOf(request), kind, awaited };
    const sink = new LogReply(protocol, this, 0);
    this.#id = router.submit(log, command, level, {
      waits: () => void (this.hasWaited = true),
      replied: (reply, entry) => {
        // A primary logs a cancellation unless it is sure that the request was waiting there.
        this.#wasEmpty = this.hasWaited && entry === undefined;
        sink.replied(reply);
      },
      failed: (failure) => sink.failed(failure),
    });
  }
  /** Resolves a stream reader's `$` to the current last ID, so that a later retry waits for the same entries. */
  #findStart(request: Request): void {
    const { log, level, parts: { router, protocol } } = this.#primary;
    const codec = protocol.blocking!;
    const onReply = (_: number, reply: Reply) => {
      if (this.#reason !== undefined && !this.#isLate) return this.#answerUnblocked();
      const error = new Reply();
      const copy = codec.setStart(this.copy, reply, error);
      if (copy === undefined) return this.onReply(0, error);
      this.copy = copy;
      this.#submit(codec.commandOf(copy), this.#reason === undefined);
      return true;
    };
    const onFailure = (_: number, failure: Failure) => this.onFailure(0, failure);
    router.submit(log, commandOf(request), level, new LogReply(protocol, { onReply, onFailure }, 0));
  }

  unblock(reason: Unblock): void {
    if (!this.isWaiting || this.#reason !== undefined) return;
    this.#reason = reason;
    const { log, parts: { router } } = this.#primary;
    if (this.#id !== undefined) router.cancel(log, this.#id);
  }

  /** The reply is empty if the request was cancelled before it was served. */
  onReply(_: number, reply: Reply): boolean {
    const { protocol, logger } = this.#primary.parts;
    if (reply.start === reply.end) {
      if (!this.#isLate || this.#wasEmpty) return this.#answerUnblocked();
      this.#submit(protocol.blocking!.commandOf(this.copy), false);
      return true;
    }
    if (this.#isLate && protocol.blocking!.hasTimedOut(reply)) return this.#answerUnblocked();
    this.#finish();
    const isUsed = this.#reason !== Unblock.Disconnected && this.#sink.onReply(this.#target, reply);
    if (isUsed) return true;
    const { parts, log, level } = this.#primary;
    const send = (undo: Request, sink: ReplySink, target: number) =>
      void parts.router.submit(log, commandOf(undo), level, new LogReply(protocol, sink, target));
    putBack(protocol.blocking!, this.copy, reply, followingHome({ send }, parts, () => log), logger);
    return false;
  }
  onFailure(_: number, failure: Failure): void {
    this.#finish();
    this.#sink.onFailure(this.#target, failure);
  }
  #answerUnblocked(): boolean {
    this.#finish();
    const reason = this.#reason ?? Unblock.Timeout;
    if (reason === Unblock.Disconnected) return false;
    const out = new ByteWriter(64);
    const kind = this.#primary.parts.protocol.blocking!.writeUnblocked(reason, this.copy.replyFormat, out);
    return this.#sink.onReply(this.#target, Reply.of(out, kind));
  }
  #finish(): void {
    this.isWaiting = false;
    this.#cancelTimeout?.();
  }
}
