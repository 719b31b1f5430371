/**
 * A request that the coordinator tracks individually, and retries until it is answered or times out. A batched request
 * becomes a `PendingRequest` when its first attempt fails.
 *
 * A *batched* request is the first attempt of a non-blocking command. Such requests share one message to the primary.
 */
import type { Consistency } from "../../pipeline/consistency.ts";
import { type ClientCommand, type EntryId, isBlocking } from "../../effects/effect.ts";
import { extraMsOf } from "../../effects/locks.ts";
import type { RequestId } from "../../effects/log_entry.ts";
import { type Failure, Reply, ReplyKind, type ReplySink } from "../../pipeline/reply.ts";
import type { LogNode, LogProtocol } from "../replica/base/log_node.ts";

export interface LogRequestSink {
  /** Delivers the reply. `entry` is the log entry of the command, if it has one. */
  replied(reply: Uint8Array, entry: EntryId | undefined): void;
  /** Called if the request failed or timed out. It may have been executed, or may still be. */
  failed(failure: Failure): void;
  /** Called when a blocking command starts to wait at the primary. It waits until it is served or cancelled. */
  waits?(): void;
}

/** A blocked command whose replication log has ended, and which moves to the next log. */
export interface WaitingCommand {
  readonly id: RequestId;
  readonly command: ClientCommand;
  readonly level: Consistency;
  readonly sink: LogRequestSink;
  /** See `LogCoordinator.home`. */
  readonly home?: string | undefined;
}

export class PendingRequest {
  isRetry = false;
  /** The node that the current attempt was sent to; undefined if no attempt is in flight. */
  target: number | undefined;
  attempt = 0;
  sentAt: number;
  /** The send time of the earliest attempt that may have been executed. */
  openSince: number;
  deadline: number;
  /** How much longer than usual an attempt may take before the next one is sent, in ms. */
  extraMs: number;
  /** True while the request is blocked at the primary, like a BLPOP on an empty list. */
  isBlocked = false;
  /**
   * True if later requests must be kept from overtaking this one, because it is retried, relayed or waiting for a
   * primary.
   */
  isOrdered = false;
  /**
   * True while an ordered request waits for the replies to earlier ones. All deferred requests are then sent together.
   */
  isDeferred = false;
  /**
   * Sort key among this node's requests: the sequence number of a batched request, or a fraction between two such
   * numbers.
   */
  order = 0;
  /** When the request was last sent to a relay. */
  relayedAt = -Infinity;
  /** The bytes that this request contributes to `LogNode.requestBytes`. */
  bytes = 0;
  /** The entry that a local read must see, in place of the node's last write. */
  after: EntryId | undefined = undefined;

  constructor(
    readonly id: RequestId,
    public command: ClientCommand,
    readonly level: Consistency,
    readonly sink: LogRequestSink,
    /** A read that any replica can answer. */
    public isLocalRead: boolean,
    { now, timings }: LogNode,
    /** The replica that must answer a local read; undefined for any. */
    readonly reader?: number,
  ) {
    this.sentAt = this.openSince = now;
    this.extraMs = command.step === undefined ? 0 : extraMsOf(command.end - command.start);
    this.deadline = isBlocking(command.kind) ? Infinity : now + timings.requestTimeout + this.extraMs;
  }

  /** True if an attempt has been sent that may have been executed. */
  get mayHaveRun(): boolean {
    return this.isRetry || this.target !== undefined;
  }
}

/** Passes the outcome of a command to a `ReplySink`. */
export class LogReply implements LogRequestSink {
  constructor(readonly errors: Pick<LogProtocol, "isError">, readonly sink: ReplySink, readonly target: number) {}
  replied(reply: Uint8Array): void {
    const kind = this.errors.isError(reply, 0, reply.length) ? ReplyKind.Error : ReplyKind.Value;
    this.sink.onReply(this.target, Reply.of(reply, kind));
  }
  failed(failure: Failure): void {
    this.sink.onFailure(this.target, failure);
  }
}
