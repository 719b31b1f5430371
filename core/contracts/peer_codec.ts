/**
 * The envelope around every message between nodes, as the core sees it. protocols/dnode reads and writes its bytes. The
 * payload is a request or reply of the clients' protocol, or a notice: a message of this program that gets no reply.
 */
import type { ByteWriter } from "../lib/bytes.ts";
import type { Connection } from "../system/transport.ts";

export const PeerMessage = {
  /** A kind that this node skips, such as the gossip of C Dynomite. */
  Other: 0,
  /** To be executed by the receiver's datastore. */
  Request: 1,
  /** To be executed in every rack of the receiver's datacenter. */
  Forward: 2,
  Reply: 3,
  /**
   * This kind and the following are sent only to nodes that aren't legacy; C Dynomite would skip them.
   */
  Gossip: 4,
  /** What clients subscribe to (pubsub/announcer.ts). */
  Interest: 5,
  /** A request to be answered for the receiver's own clients: publish/subscribe. */
  Publish: 6,
  /** A replication message (replication/messages/message_codec.ts). */
  Log: 7,
  /** What a node reports about itself (node_report.ts). */
  Report: 8,
  /** Slow logs, hot keys, monitored requests, events and the time (node/insight/messages.ts). */
  Insight: 9,
} as const;
export type PeerMessage = typeof PeerMessage[keyof typeof PeerMessage];

/** A message of this program that gets no reply. */
export type Notice =
  | typeof PeerMessage.Gossip
  | typeof PeerMessage.Interest
  | typeof PeerMessage.Log
  | typeof PeerMessage.Insight
  | typeof PeerMessage.Report;
/** The maximum size of a notice. */
export const NOTICE_BYTES_MAX = 64 * 1024;
/** Limit of a notice with `PeerMessage.Insight`. */
export const INSIGHT_BYTES_MAX = 4 * 1024 * 1024;
/** Limit of a notice with `PeerMessage.Log`, which carries the values of keys. */
export const LOG_NOTICE_BYTES_MAX: number = 2 ** 31 - 1;
/** Receives the notices of one connection: `bytes[start, end)`, borrowed for the call. Must not block or throw. */
export type NoticeHandler = (kind: Notice, bytes: Uint8Array, start: number, end: number) => void;

export interface Envelope {
  kind: PeerMessage;
  /** Chosen by the node that sends a request, and copied to its reply. A bigint from 2^53 on. */
  id: number | bigint;
  /** Sender and receiver are in one datacenter. */
  sameDatacenter: boolean;
  /** Written by C Dynomite. */
  legacy: boolean;
  /** The reply format that a request asks for; 0 from a legacy node. In the reply to a handshake, see `MOVES_KEYS`. */
  replyFormat: number;
  /** `Request.database` and `Request.linkDatabase`; 0 from and to a legacy node. */
  database: number;
  linkDatabase: number;
  /** The length that C Dynomite announces can be wrong. Only notices rely on it. */
  payloadBytes: number;
  encrypted: boolean;
}

/** The id of the first request on a link. */
export const HANDSHAKE_ID = 0;
/** Set in `Envelope.replyFormat` of the handshake reply by a node that takes part in ring changes. */
export const MOVES_KEYS = 1;

/** Finds envelopes, and skips bytes that belong to none, as C Dynomite does. */
export interface EnvelopeParser {
  /** The last envelope. */
  readonly envelope: Envelope;
  /** Returns the offset of the payload after the next envelope, or INCOMPLETE. */
  parse(bytes: Uint8Array, start: number, end: number): number;
  /** After INCOMPLETE: how many bytes from `start` on can't be part of an envelope. */
  readonly skipped: number;
}

export interface PeerCodec {
  createParser(): EnvelopeParser;
  /** Writes an envelope. The caller writes the payload of `payloadBytes` after it. */
  write(envelope: Envelope, out: ByteWriter): void;
}

/** The encryption of C Dynomite. Messages are plaintext on the connections that it returns. */
export interface LegacyEncryption {
  /** `received` is what the other side sent first. Throws if it isn't encrypted, unless that is allowed. */
  accept(connection: Connection, received: Uint8Array, allowsPlain: boolean): Promise<Connection>;
  /** Begins an encrypted link. Returns undefined if the other side is a node of this program. */
  connect(connection: Connection): Promise<Connection | undefined>;
}
