/** The differences between the connections of clients and of peers. `ClientConnection` serves both. */
import type { Tick } from "../system/clock.ts";
import type { GossipReceiver } from "../contracts/gossip_port.ts";
import type { DataStore } from "../contracts/datastore.ts";
import type { NodeView } from "../frontend/node_view.ts";
import { type Notice, type NoticeHandler, type PeerCodec, PeerMessage } from "../contracts/peer_codec.ts";
import type { ParserLimits, Protocol, RequestParser } from "../frontend/protocol.ts";
import type { Announcer, Watcher } from "../pubsub/announcer.ts";
import type { Output, ReplyQueue, ReplyQueueParts } from "../frontend/reply_queue.ts";
import type { RequestSink } from "../frontend/request_sink.ts";
import type { Session } from "../pipeline/session.ts";
import type { Stats } from "../stats/stats.ts";
import type { QueueGauges } from "../stats/upstream_stats.ts";
import type { Backpressure } from "./backpressure.ts";
import { type ClientQueueOwner, ClientReplyQueue, type RequestStats } from "./client_reply_queue.ts";
import type { PrepareLarge } from "./large_frames.ts";
import { countRequests, PeerRequestParser, writeNotice } from "./peer_messages.ts";
import { PeerReplyQueue } from "./peer_reply_queue.ts";
import type { Ends } from "../contracts/client_view.ts";
import { wholeReport } from "../reports/report_changes.ts";
import type { RequestCoalescer } from "./request_coalescer.ts";

/** Unsent bytes above which a peer is too slow to be told what clients subscribe to. */
const WATCHER_BYTES_MAX = 4 * 1024 * 1024;

/** Unsent bytes above which a peer gets no diagnostics. It is lower, so that they can't cost the peer its link. */
const INSIGHT_BACKLOG_MAX = 2 * 1024 * 1024;

/** Receives the notices with `PeerMessage.Insight`. `send` responds, at any time; it returns false if the peer is slow. */
export interface InsightInput {
  receive(bytes: Uint8Array, start: number, end: number, send: (payload: Uint8Array) => boolean): void;
}

/** The connection, as its role sees it. */
export interface RoleOwner extends ClientQueueOwner {
  /** Bytes that the other side hasn't read. */
  readonly outputBytes: number;
  /** Closes the connection and logs the reason. */
  evict(reason: string): void;
}

/** Receives the replication messages of one inbound peer connection. */
export interface LogInput {
  /** Handles `bytes[start, end)`, borrowed for the call. Returns why the connection has to be closed, or undefined. */
  receive(bytes: Uint8Array, start: number, end: number): string | undefined;
  /** More bytes have arrived, but not the end of a message. */
  receivePart(): void;
  /** True if the large payload that begins with `bytes[start, end)` has replies instead of data to store. */
  hasLargeReply(bytes: Uint8Array, start: number, end: number): boolean;
  /** Called after each read. The next read waits for the returned promise, if there is one. */
  pause(): Promise<void> | undefined;
  readonly readBytesMax: number;
  /** The connection has ended. */
  close(): void;
}

export interface InboundRole {
  readonly kind: "client" | "peer";
  readonly session: Session;
  readonly parser: RequestParser;
  /** True if the other side sends probes while idle, so that silence means it is gone. */
  readonly sendsProbes: boolean;
  /** True for a client that has authenticated, and for a peer that has sent a request or a replication message. */
  readonly isIdentified: boolean;
  /** True if the connection is served even while others wait for memory: replicas consider a silent node down. */
  readonly isUrgent: boolean;
  createReplies(out: Output, owner: RoleOwner, parts: ReplyQueueParts): ReplyQueue;
  /** Requests that wait: those in the read buffer, `input[start, end)`, and those without a reply. */
  queues?(input: Uint8Array, start: number, end: number): QueueGauges;
  /** The parser has read a frame without a request. */
  receiveNotice?(): void;
  /** Bytes have arrived that don't end a message. */
  receivePart?(): void;
  /** Like `LogInput.hasLargeReply`, for the incomplete frame that the parser has seen. */
  hasLargeReply?(input: Uint8Array, start: number, end: number): boolean;
  /** Called after each read. The next one waits for the promise, if there is one. */
  pause?(): Promise<void> | undefined;
  /** Called after a pause. Returns the limit of the next reads, beyond the rest of a message. */
  readBytesMax?(): number;
  /** The connection has ended. */
  close?(): void;
}

/** What the connections of one port share. */
export interface ClientParts {
  readonly protocol: Protocol;
  /** Called for each connection. */
  createRole(ends: Ends): InboundRole;
  readonly sink: RequestSink;
  /** Receives clients' pipelines in advance, for prefetching. */
  readonly dataStore?: Pick<DataStore, "lookAhead"> | undefined;
  /** For the connections of clients. */
  readonly prepareLarge?: PrepareLarge | undefined;
  /** For the connections of peers: called with the size of each part of a large frame. */
  readonly expectWrite?: ((bytes: number) => void) | undefined;
  readonly coalescer?: RequestCoalescer | undefined;
  readonly node: NodeView;
  readonly tick: Tick;
  readonly backpressure: Backpressure;
  readonly stats: Stats;
  readonly replies: ReplyQueueParts;
}

/** Creates the role of a client's connection. `requestStats` record its requests. */
export function clientRole(requestStats: RequestStats, node: NodeView, limits: ParserLimits, ends?: Ends): InboundRole {
  const { protocol } = requestStats;
  const isOpen = node.auth.users?.isOpen ?? node.auth.password === undefined;
  const session = protocol.createSession(isOpen && !(ends && node.auth.deniesAnonymous?.(ends)), node.auth.users);
  const parser = protocol.createRequestParser(limits, session);
  return {
    kind: "client",
    sendsProbes: false,
    isUrgent: false,
    get isIdentified() {
      return session.authenticated;
    },
    session,
    parser,
    createReplies: (out, owner, parts) =>
      new ClientReplyQueue(requestStats, parser.request, session, out, owner, parts),
  };
}

/**
 * Creates the role of a peer's connection. A peer needs no password, and names the reply format in each request.
 * `receiveReport` returns a report if the sender is rejected: that report is sent back, and the sender's other messages
 * have no effect.
 */
export function peerRole(
  protocol: Protocol,
  codec: PeerCodec,
  limits: ParserLimits,
  announcer: Announcer,
  gossip?: GossipReceiver,
  openLogInput?: () => LogInput,
  receiveReport?: (bytes: Uint8Array, start: number, end: number) => Uint8Array | undefined,
  movesKeys = false,
  insight?: InsightInput,
): InboundRole {
  let out: Output | undefined;
  let owner: RoleOwner | undefined;
  let replies: PeerReplyQueue | undefined;
  let logInput: LogInput | undefined;
  let report: Uint8Array = new Uint8Array(0);
  const send = (kind: Notice, payload: Uint8Array) => {
    if (out === undefined) return;
    writeNotice(codec, kind, payload, out);
    out.scheduleFlush();
  };
  const answer = (payload: Uint8Array) => send(PeerMessage.Gossip, payload);
  const sendInsight = (payload: Uint8Array) => {
    if (owner!.outputBytes > INSIGHT_BACKLOG_MAX) return false;
    send(PeerMessage.Insight, payload);
    return true;
  };
  const watcher: Watcher = {
    announce(message) {
      if (owner!.outputBytes <= WATCHER_BYTES_MAX) send(PeerMessage.Interest, message);
      // The peer reconnects, and then receives a summary.
      else owner!.evict("it did not read the subscription announcements");
    },
  };
  const onNotice: NoticeHandler = (kind, bytes, start, end) => {
    if (kind === PeerMessage.Report) {
      report = wholeReport(report, bytes.subarray(start, end));
      const own = receiveReport?.(report, 0, report.length);
      if (own === undefined) return;
      session.authenticated = false;
      send(PeerMessage.Report, own);
    } else if (!session.authenticated) return;
    else if (kind === PeerMessage.Interest) announcer.receive(watcher, bytes, start, end);
    else if (kind === PeerMessage.Insight) insight?.receive(bytes, start, end, sendInsight);
    else if (kind === PeerMessage.Gossip) gossip?.receive(bytes, start, end, answer);
    else {
      const problem = (logInput ??= openLogInput?.())?.receive(bytes, start, end);
      if (problem !== undefined) owner!.evict(problem);
    }
  };
  const parser = new PeerRequestParser(codec, protocol.createRequestParser(limits));
  const session = protocol.createSession(true);
  Object.defineProperty(session, "replyFormat", { get: () => parser.replyFormat, set: () => {} });
  return {
    kind: "peer",
    get sendsProbes() {
      return !parser.legacy;
    },
    get isIdentified() {
      return parser.hasParsedRequest || logInput !== undefined;
    },
    get isUrgent() {
      return logInput !== undefined;
    },
    session,
    parser,
    createReplies: (output, connection, parts) => {
      out = output;
      owner = connection;
      replies = new PeerReplyQueue(codec, parser, output, connection, parts);
      replies.movesKeys = movesKeys;
      return replies;
    },
    receiveNotice: () => parser.takeNotice(onNotice),
    receivePart: () => logInput?.receivePart(),
    hasLargeReply: (input, start, end) =>
      parser.logOffset > 0 && logInput?.hasLargeReply(input, start + parser.logOffset, end) === true,
    pause: () => logInput?.pause(),
    readBytesMax: () => logInput!.readBytesMax,
    close: () => {
      out = undefined;
      announcer.forget(watcher);
      logInput?.close();
    },
    queues: (input, start, end) => ({
      in_queue: countRequests(codec, input, start, end),
      in_queue_bytes: end - start,
      out_queue: replies?.count ?? 0,
      out_queue_bytes: replies?.requestBytes ?? 0,
    }),
  };
}
