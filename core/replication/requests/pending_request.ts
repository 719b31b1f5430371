/**
 * A request that is sent until it has its reply, or until its time is up. Batched requests become one when they fail.
 */
import type { Consistency } from "../../consistency.ts";
import { type ClientCommand, type EntryId, isBlocking } from "../../effects/effect.ts";
import type { RequestId } from "../../effects/log_entry.ts";
import { type Failure, Reply, ReplyKind, type ReplySink } from "../../reply.ts";
import type { LogNode } from "../log_node.ts";

export interface LogRequestSink {
  /** `entry`: what the command logged, if it logged something. */
  replied(reply: Uint8Array, entry: EntryId | undefined): void;
  /** There was no reply in time. The request may have been done, or may be done later. */
  failed(failure: Failure): void;
  /** For `CommandKind.Block`: it waits until a key has what it asks for, or until `cancel`. */
  waits?(): void;
}

/** A command of `CommandKind.Block` whose log has ended. */
export interface WaitingCommand {
  readonly id: RequestId;
  readonly command: ClientCommand;
  readonly level: Consistency;
  readonly sink: LogRequestSink;
}

export class PendingRequest {
  isRetry = false;
  /** The node that has the request; undefined while there is none to send it to. */
  target: number | undefined;
  attempt = 0;
  sentAt: number;
  /** When the first attempt was sent that may have been done. */
  openSince: number;
  deadline: number;
  /** It waits at the primary (`CommandKind.Block`). */
  isBlocked = false;
  /** Later requests mustn't overtake it: it is sent again, relayed, or waits for a primary. */
  isOrdered = false;
  /** Only if `isOrdered`: it waits until the earlier ones have replies, and is sent with the others that wait. */
  isDeferred = false;
  /** Its place among the requests of this node: the number of a batched one, or a fraction between two such numbers. */
  order = 0;
  /** When it was last sent to a relay. */
  relayedAt = -Infinity;
  /** Its part of `LogNode.requestBytes`. */
  bytes = 0;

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
    this.deadline = isBlocking(command.kind) ? Infinity : now + timings.requestTimeout;
  }

  /** A node that can run it has got it, and hasn't said that it didn't. */
  get mayBeDone(): boolean {
    return this.isRetry || this.target !== undefined;
  }
}

/** Passes the outcome of a command to a `ReplySink`. */
export class LogReply implements LogRequestSink {
  constructor(readonly errors: Pick<LogNode, "isError">, readonly sink: ReplySink, readonly target: number) {}
  replied(reply: Uint8Array): void {
    const kind = this.errors.isError(reply, 0, reply.length) ? ReplyKind.Error : ReplyKind.Value;
    this.sink.onReply(this.target, Reply.of(reply, kind));
  }
  failed(failure: Failure): void {
    this.sink.onFailure(this.target, failure);
  }
}
