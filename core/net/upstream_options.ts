/** The contracts of the links to a datastore or peer: what the pool sets, what a link needs, and what it reports. */
import type { BlockingCodec } from "../pipeline/blocked_request.ts";
import type { ByteWriter } from "../lib/bytes.ts";
import type { Clock, Tick } from "../system/clock.ts";
import type { Logger } from "../system/logger.ts";
import { Kinds } from "../contracts/node_state.ts";
import type { Outage } from "../contracts/outage.ts";
import type { Handshake, ReplyParser, TransactionCodec } from "../frontend/protocol.ts";
import type { Random } from "../system/random.ts";
import { Failure, FailureKind, type FailureSource, type Reply } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import type { HopStats } from "../stats/hop_stats.ts";
import type { UpstreamStats } from "../stats/upstream_stats.ts";
import type { Address, Transport } from "../system/transport.ts";
import type { Backpressure, Throttled } from "./backpressure.ts";

/**
 * The `UpstreamOptions.probeAfterMs` of datastore links. A server can close idle connections (Redis does after
 * `timeout` seconds), so each connection is probed before that.
 */
export const DATASTORE_IDLE_MS = 2_000;

export interface UpstreamOptions {
  /** Called if a sink throws, so that its request will never be answered. The connection then ends. */
  readonly onSinkError?: (error: unknown) => void;
  readonly address: Address;
  /** Index in `Protocol.replyFormats`. */
  readonly replyFormat: number;
  /** `Request.linkDatabase` of the link's requests; 0 for a peer, which gets the number with each request. */
  readonly database: number;
  readonly framing: LinkFraming;
  readonly settings: LinkSettings;
  /**
   * Reads are hedged to another replica after this time without any reply, ms. Default and maximum: half of the
   * timeout.
   */
  readonly slowMsMax?: number;
  /** The requests that wait while the link has too many unsent bytes. */
  readonly throttles: Throttled;
  /** Requests wait for the outcome of the first connection attempt; else they fail until the link is up. */
  readonly queuesUntilConnected: boolean;
  /**
   * Small requests may wait for the replies to earlier ones, to be sent in one write. For a datastore on this machine.
   */
  readonly coalesces: boolean;
  /** Size of the read buffer while it is idle; by default that of a busy link. */
  readonly readBytes?: number;
  /** A link without requests is probed after this time, ms. Default: 15,000. */
  readonly probeAfterMs?: number | undefined;
  /** Longest pause between two connection attempts. */
  readonly retryMsMax: number;
  /** The maximum number of requests in flight. */
  readonly pendingMax: number;
  /** Requests per second; more are delayed. 0 for no limit. */
  readonly ratePerSecond: number;
  /** Called with what the other side sends without a request, borrowed. */
  readonly onPush?: (push: Reply) => void;
  /** Counters that are shared with other links. */
  readonly stats: UpstreamStats;
  readonly hop: HopStats;
}

/** Shared by all links of a pool, which may change it while requests are in flight. */
export interface LinkSettings {
  /** Time limit for one reply; 0 for none. */
  timeoutMs: number;
  failures: LinkFailures;
}

export interface UpstreamParts {
  readonly transport: Transport;
  readonly clock: Clock;
  readonly random: Random;
  readonly tick: Tick;
  readonly backpressure: Backpressure;
  readonly logger: Logger;
}

/** How requests and replies look on a link: the protocol itself to a datastore, the same inside envelopes to a peer. */
export interface LinkFraming {
  /** Called after each frame that answers no request. */
  onPush?(): void;
  readonly parser: ReplyParser;
  /** Replies carry the number of their request; else they arrive in the order of the requests. */
  readonly numbered: boolean;
  /** Number of the request that the last reply answers. */
  readonly replyId: number;
  /** Returns the outage that this error reply reports; undefined for an ordinary error. */
  readOutage(error: Reply): Outage | undefined;
  /** Sent first on every connection. */
  readonly handshake: Handshake | undefined;
  /** Writes the header of a request of `payloadBytes`. `flags` are `SendFlags`. */
  writeHead?(request: Request, flags: number, id: number, payloadBytes: number, out: ByteWriter): void;
  /** The other side gets a transaction as single commands, and replies to each. */
  readonly transactions?: TransactionCodec | undefined;
  /** Database of the link, if the other side has several. */
  readonly database?: number;
  /** Set for a peer whose protocol has blocking commands. */
  readonly blocking?: BlockingCodec | undefined;
  /**
   * Writes requests that change nothing, to find out if the other side is alive and can serve. Returns how many; the
   * first has the number `id`.
   */
  writeProbe(id: number, out: ByteWriter): number;
}

/** The failures of one kind of link, made once. */
export interface LinkFailures {
  readonly notConnected: Failure;
  readonly disconnected: Failure;
  readonly overloaded: Failure;
  /** The failure of a request for a database that the datastore doesn't have. */
  readonly noDatabase: Failure;
  readonly timeout: Failure;
}

/** The texts are those of C Dynomite: `Storage: Datastore ...` and `Peer: Peer Node ...`. */
export function linkFailures(source: FailureSource, name: string, timeoutMs: number): LinkFailures {
  const noun = source === "Storage" ? "Datastore" : "Peer Node";
  return {
    notConnected: new Failure(FailureKind.NotConnected, source, `${noun} is not connected (${name})`),
    disconnected: new Failure(FailureKind.Disconnected, source, `${noun} closed the connection (${name})`),
    overloaded: new Failure(FailureKind.Overloaded, source, `${noun} has too many requests waiting (${name})`),
    noDatabase: new Failure(
      FailureKind.Storage,
      source,
      `${noun} has fewer databases than the option databases says (${name})`,
    ),
    timeout: new Failure(FailureKind.Timeout, source, `${noun} did not answer within ${timeoutMs} ms (${name})`),
  };
}

/** Returns an outage of all requests. `problem` is a phrase such as "refused connection". */
export function unreachable(source: FailureSource, name: string, problem: string): Outage {
  const noun = source === "Storage" ? "Datastore" : "Peer Node";
  return { kinds: Kinds.All, failure: new Failure(FailureKind.NotConnected, source, `${noun} ${problem} (${name})`) };
}

/** Why a connection ended, or could not be opened. */
export interface SessionEnd {
  /** The attempt to connect was refused. */
  readonly isRefused?: boolean;
  readonly kind:
    | "eof"
    | "error"
    | "timeout"
    /** The datastore doesn't support the link's reply format. The link isn't opened again. */
    | "unsupported"
    /** The datastore doesn't have the link's database. The link isn't opened again. */
    | "missing"
    /** Closed by this node. */
    | "closed"
    /** Closed by an operator, to be opened again. */
    | "reset";
  readonly reason: string;
}

/** A link, as its pool sees it. */
export interface Link {
  readonly replyFormat: number;
  readonly database: number;
  /** Sends a request that changes nothing. The reply shows that the other side is alive. */
  probe(now: number): void;
  /** Writes a notice. Returns false if the link can't send it soon. */
  sendNotice(write: (out: ByteWriter) => void): boolean;
}

/** What links report to their pool. No call may throw. */
export interface UpstreamObserver {
  /** Bytes arrived: the other side is alive. */
  onAlive(): void;
  onUp(link: Link): void;
  /** A connection attempt failed, or a connection ended; not called for "closed". */
  onDown(link: Link, end: SessionEnd): void;
  /** `count` requests timed out. `silent`: no byte arrived for as long. */
  onTimeouts(count: number, silent: boolean): void;
  /** A request failed with an outage of these kinds of request. */
  onOutage(outage: Outage): void;
  /** The reply to a probe: an error if the other side can't serve. */
  onProbeReply(outage: Outage | undefined): void;
  /** The other side has sent nothing for one request timeout, although a reply is due. */
  onSilence(): void;
  /** `count` requests were lost with the connection. */
  onDropped(count: number): void;
}

/** What differs between the links to a datastore and to a peer. */
export interface LinkKind
  extends Pick<UpstreamOptions, "throttles" | "queuesUntilConnected" | "coalesces" | "probeAfterMs"> {
  readonly source: FailureSource;
  /** Names of the reply formats that have links of their own. */
  readonly replyFormats: readonly string[];
  /** The number of reply formats whose links are opened at the start (`Protocol.usualFormats`). */
  readonly usualFormats: number;
  /** How many databases have links of their own. */
  readonly databaseCount: number;
  createFraming(replyFormat: number, database: number): LinkFraming;
  /** A request that makes the other side forget the keys that a client watches. */
  readonly unwatch?: Request | undefined;
  /** Called when a link is up, and when its connection has ended. */
  onUp?(link: Link): void;
  onDown?(link: Link): void;
  /** How often the other side is asked if it can serve. Infinity: only after it has refused a request. */
  readonly probeMs: number;
}

export interface UpstreamPoolOptions
  extends Pick<UpstreamOptions, "address" | "retryMsMax" | "pendingMax" | "ratePerSecond" | "slowMsMax"> {
  readonly kind: LinkKind;
  /** Time limit for one reply; 0 for none. */
  readonly timeoutMs: number;
  /** Open the links at the start; else each with its first request. */
  readonly preconnect: boolean;
  /** Links for each reply format and database. */
  readonly size: number;
  readonly autoEject: boolean;
  readonly failureMax: number;
  readonly retryAfterMs: number;
}
