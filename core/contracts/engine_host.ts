/** What the commands of the embedded engine need to know about their node. */
import type { ChannelKind, Request } from "../pipeline/request.ts";
import type { Spool } from "./rack_data.ts";
import type { RequestGuard } from "./request_guard.ts";

export interface ExecutionTimer {
  /** Called after each request that may be slow, which is borrowed. */
  executed(request: Request, durationUs: number): void;
}

export interface EngineHost {
  readonly timer?: ExecutionTimer | undefined;
  readonly guard?: RequestGuard | undefined;
  /** Opens a temporary file beside the node's data. */
  openSpool?(): Spool;
  /** True while a leaderless replica runs 0.7, whose engine follows Redis 7.0 there. */
  hasBaseForms(): boolean;
  /** True if each replica runs the clients' requests itself, so that all must come to the same results. */
  isLeaderless(): boolean;
  /** The subscribers of a channel. Undefined if other nodes may have some, because commands can't wait for them. */
  countSubscribers(kind: ChannelKind, name: Uint8Array): number | undefined;
  /** The names that clients are subscribed to, borrowed. Undefined if other nodes may have more. */
  listSubscriptions(kind: ChannelKind): readonly Uint8Array[] | undefined;
}
