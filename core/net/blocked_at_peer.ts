/**
 * The requests of one link that are blocked at the peer. They aren't in the InFlightQueue: it expects a reply to each
 * request within the timeout, and has a small capacity. Their ids are higher than all ids of that queue.
 */
import { type BlockedRequest, neverBlocked, type PutBackSink, type Unblock } from "../pipeline/blocked_request.ts";
import { SendFlags } from "../contracts/replica.ts";
import { type Failure, noSink, type Reply, type ReplySink } from "../pipeline/reply.ts";
import type { Output } from "../frontend/reply_queue.ts";
import type { Request } from "../pipeline/request.ts";
import { writeRequest } from "./in_flight_queue.ts";
import type { UpstreamOptions } from "./upstream_options.ts";

export const FIRST_BLOCKED_ID = 2 ** 40;
/** Unsent bytes of the link above which requests fail. */
const PENDING_BYTES_MAX = 16 * 1024 * 1024;

/** The link over which blocked requests are sent. */
interface RequestLink {
  readonly up: boolean;
  readonly pendingBytes: number;
  send(request: Request, sink: ReplySink, target: number, flags: number): void;
}

export class BlockedAtPeer {
  readonly #requests = new Map<number, RemoteRequest>();
  readonly #options: Pick<UpstreamOptions, "framing" | "settings">;
  readonly #out: Output;
  readonly #link: RequestLink;
  #nextId = FIRST_BLOCKED_ID;

  constructor(options: Pick<UpstreamOptions, "framing" | "settings">, out: Output, link: RequestLink) {
    this.#options = options;
    this.#out = out;
    this.#link = link;
  }

  send(request: Request, sink: PutBackSink, target: number): BlockedRequest {
    const { framing, settings: { failures } } = this.#options;
    if (this.#link.pendingBytes > PENDING_BYTES_MAX) {
      sink.onFailure(target, failures.overloaded);
      return neverBlocked;
    }
    const id = this.#nextId++;
    writeRequest(framing, id, request, SendFlags.None, this.#out);
    this.#out.scheduleFlush();
    const blocked = new RemoteRequest(sink, target, (reason) => {
      // The outcome arrives as the reply to the blocked request itself.
      if (this.#link.up) this.#link.send(framing.blocking!.unblockRequest(id, reason), noSink, 0, SendFlags.None);
    });
    this.#requests.set(id, blocked);
    return blocked;
  }

  /** Delivers the reply to its sink, or `failure` instead if the reply represents one. */
  deliver(id: number, reply: Reply, failure: Failure | undefined): void {
    const request = this.#requests.get(id);
    if (request === undefined) return;
    this.#requests.delete(id);
    request.isWaiting = false;
    if (failure === undefined) request.sink.onReply(request.target, reply);
    else request.sink.onFailure(request.target, failure);
  }

  /** Fails all blocked requests, because the link was lost. */
  failAll(): void {
    const { disconnected } = this.#options.settings.failures;
    const requests = [...this.#requests.values()];
    this.#requests.clear();
    for (const request of requests) {
      request.isWaiting = false;
      request.sink.onFailure(request.target, disconnected);
    }
  }
}

class RemoteRequest implements BlockedRequest {
  isWaiting = true;
  /** Assumed to be true, because only the peer knows, and a wait must not count as a slow request. */
  readonly hasWaited = true;

  constructor(
    readonly sink: PutBackSink,
    readonly target: number,
    readonly sendUnblock: (reason: Unblock) => void,
  ) {}

  get copy(): Request {
    return this.sink.copy;
  }

  unblock(reason: Unblock): void {
    if (this.isWaiting) this.sendUnblock(reason);
  }
}
