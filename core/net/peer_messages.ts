/**
 * Messages between nodes, as both ends of a link read and write them. Each has an envelope (protocols/dnode) and a
 * payload: a request or reply of the clients' protocol, or a notice, which gets no reply.
 *
 *     coordinator    PeerFraming    --- requests, notices --->    PeerRequestParser    replica
 *     (peer.ts)                     <--- replies, notices ---     PeerReplyQueue       (inbound_role.ts)
 */
import type { BlockingCodec } from "../pipeline/blocked_request.ts";
import { ByteWriter, decode, DOLLAR, NO_BYTES, SPACE } from "../lib/bytes.ts";
import {
  DEFERRAL_TEXT,
  Kinds,
  type NodeState,
  nodeStates,
  ownRefusals,
  REFUSAL_TEXT,
  refusalOf,
} from "../contracts/node_state.ts";
import type { Outage } from "../contracts/outage.ts";
import {
  type Envelope,
  type EnvelopeParser,
  HANDSHAKE_ID,
  INSIGHT_BYTES_MAX,
  LOG_NOTICE_BYTES_MAX,
  MOVES_KEYS,
  type Notice,
  NOTICE_BYTES_MAX,
  type NoticeHandler,
  type PeerCodec,
  PeerMessage,
} from "../contracts/peer_codec.ts";
import {
  type Handshake,
  INCOMPLETE,
  INVALID,
  type Parser,
  type Protocol,
  type ReplyParser,
  type RequestParser,
} from "../frontend/protocol.ts";
import { SendFlags } from "../contracts/replica.ts";
import { Failure, FailureKind, type FailureSource, Reply, ReplyKind } from "../pipeline/reply.ts";
import { type Request, Scope } from "../pipeline/request.ts";
import type { LinkFraming } from "./upstream_options.ts";

/** Reads envelopes and notices, and skips what isn't for this side. A subclass reads the other payloads. */
abstract class PeerMessageParser<Payload extends Parser> implements Parser {
  protected readonly payload: Payload;
  /** The envelope of the last message. */
  protected readonly envelope: Envelope;
  readonly #envelopes: EnvelopeParser;
  /** The kind of the last frame, if that was a notice, and its payload. */
  #notice: Notice | undefined;
  readonly #noticePayload = new Reply();
  /** Offset of the payload from the start of the frame; 0 until the envelope has arrived. */
  #payloadOffset = 0;
  /** Length of an incomplete notice, from the start of the frame. */
  #noticeBytes = 0;
  #problem = "";

  constructor(codec: PeerCodec, payload: Payload) {
    this.payload = payload;
    this.#envelopes = codec.createParser();
    this.envelope = this.#envelopes.envelope;
  }

  protected abstract accepts(kind: PeerMessage): boolean;
  /** True if a payload can't start with this byte, because an envelope does: the payload is missing. */
  protected abstract isEnvelope(firstByte: number): boolean;
  /** The whole payload has arrived. */
  protected abstract finish(bytes: Uint8Array): void;
  /** Marks `bytes[start, end)` as a frame without a message. */
  protected abstract skip(bytes: Uint8Array, start: number, end: number): void;

  get needed(): number {
    if (this.#noticeBytes > 0) return this.#noticeBytes;
    return this.#payloadOffset === 0 || this.payload.needed === 0 ? 0 : this.#payloadOffset + this.payload.needed;
  }
  /** Where the payload of an incomplete replication message begins in its frame; 0 for any other frame. */
  get logOffset(): number {
    const { kind, payloadBytes } = this.envelope;
    return this.#noticeBytes > 0 && kind === PeerMessage.Log ? this.#noticeBytes - payloadBytes : 0;
  }
  get problem(): string {
    return this.#problem || this.payload.problem;
  }

  parse(bytes: Uint8Array, frame: number, end: number): number {
    if (this.#payloadOffset === 0) {
      const payload = this.#envelopes.parse(bytes, frame, end);
      const { skipped } = this.#envelopes;
      if (payload === INCOMPLETE) return skipped > 0 ? this.#skip(bytes, frame, frame + skipped) : INCOMPLETE;
      const { kind, legacy, encrypted } = this.envelope;
      if (encrypted) {
        this.#problem = "an encrypted message, but this node has no key (secure_server_option)";
        return INVALID;
      }
      // The payload length of C Dynomite's gossip can be wrong.
      if (!legacy && isNotice(kind)) return this.#parseNotice(kind, bytes, frame, payload, end);
      if (!this.accepts(kind)) return this.#skip(bytes, frame, payload);
      this.#payloadOffset = payload - frame;
    }
    const payload = frame + this.#payloadOffset;
    if (payload === end) return INCOMPLETE;
    if (this.isEnvelope(bytes[payload]!)) return this.#skip(bytes, frame, payload);
    const next = this.payload.parse(bytes, payload, end);
    if (next < 0) return next;
    this.#payloadOffset = 0;
    this.finish(bytes);
    return next;
  }

  reset(): void {
    this.#payloadOffset = 0;
    this.#noticeBytes = 0;
    this.#problem = "";
    this.payload.reset();
  }

  /** An incomplete notice is parsed again from its envelope. */
  #parseNotice(kind: Notice, bytes: Uint8Array, frame: number, payload: number, end: number): number {
    const { payloadBytes } = this.envelope;
    const bytesMax = kind === PeerMessage.Log
      ? LOG_NOTICE_BYTES_MAX
      : kind === PeerMessage.Insight
      ? INSIGHT_BYTES_MAX
      : NOTICE_BYTES_MAX;
    if (payloadBytes > bytesMax) {
      this.#problem = `a notice of ${payloadBytes} bytes; the maximum is ${bytesMax}`;
      return INVALID;
    }
    const next = payload + payloadBytes;
    this.#noticeBytes = next > end ? next - frame : 0;
    if (next > end) return INCOMPLETE;
    this.#skip(bytes, frame, next);
    this.#notice = kind;
    this.#noticePayload.set(bytes, payload, next, ReplyKind.Push);
    return next;
  }
  /** To be called after each frame without a request or reply: gives `handler` its notice, if it is one. */
  takeNotice(handler: NoticeHandler): void {
    const kind = this.#notice;
    const { bytes, start, end } = this.#noticePayload;
    // The buffer of a large notice is freed.
    this.#noticePayload.bytes = NO_BYTES;
    if (kind !== undefined) handler(kind, bytes, start, end);
  }

  #skip(bytes: Uint8Array, start: number, end: number): number {
    this.#payloadOffset = 0;
    this.#notice = undefined;
    this.skip(bytes, start, end);
    return end;
  }
}

/** Requests of another node. */
export class PeerRequestParser extends PeerMessageParser<RequestParser> implements RequestParser {
  /** This field and the following ones describe the last request. */
  id: number | bigint = 0;
  sameDatacenter = false;
  replyFormat = 0;
  /** Sent by C Dynomite. */
  legacy = true;
  hasParsedRequest = false;

  get request(): Request {
    return this.payload.request;
  }

  shrink(): void {
    this.payload.shrink?.();
  }

  protected override accepts(kind: PeerMessage): boolean {
    return isRequest(kind);
  }
  protected override isEnvelope(firstByte: number): boolean {
    return firstByte === SPACE || firstByte === DOLLAR;
  }
  protected override finish(): void {
    const { request, envelope } = this;
    this.id = envelope.id;
    this.sameDatacenter = envelope.sameDatacenter;
    this.replyFormat = envelope.replyFormat;
    this.legacy = envelope.legacy;
    this.hasParsedRequest = true;
    // C Dynomite would mistake the error of a deferred write for a failed write.
    request.failsIfDeferred = !envelope.legacy;
    request.scope = envelope.kind === PeerMessage.Forward ? Scope.Datacenter : Scope.Node;
    request.database = envelope.database;
    request.linkDatabase = envelope.linkDatabase;
  }
  protected override skip(): void {
    this.request.argCount = 0;
  }
}

/** What the links to a peer know about that peer. */
export interface PeerIdentity {
  /** The peer's address, such as `127.0.0.2:8101`. */
  readonly name: string;
  /** True if the peer speaks C Dynomite's protocol. Assumed until the first reply. */
  legacy: boolean;
  /** True if the peer's handshake reply announced that it takes part in ring changes (`MOVES_KEYS`). */
  movesKeys?: boolean;
}

/**
 * Requests to another node, and its replies.
 *
 * The handshake is a request that changes nothing. Its reply shows if the other side is C Dynomite, which closes a link
 * when it receives an unknown request, so nothing else is sent until then.
 */
export class PeerFraming extends PeerMessageParser<ReplyParser> implements LinkFraming, ReplyParser {
  readonly parser = this;
  readonly handshake: Handshake;
  readonly reply = new Reply();
  readonly numbered = true;
  readonly blocking: BlockingCodec | undefined;
  readonly onPush: () => void;
  replyId = 0;
  readonly #codec: PeerCodec;
  readonly #protocol: Protocol;
  readonly #identity: PeerIdentity;
  readonly #out: Envelope;

  constructor(
    codec: PeerCodec,
    protocol: Protocol,
    replyBytesMax: number,
    sameDatacenter: boolean,
    identity: PeerIdentity,
    onNotice: NoticeHandler = () => {},
  ) {
    super(codec, protocol.createReplyParser(replyBytesMax));
    this.onPush = () => this.takeNotice(onNotice);
    this.blocking = protocol.blocking;
    this.#codec = codec;
    this.#protocol = protocol;
    this.#identity = identity;
    this.#out = newEnvelope(PeerMessage.Request, sameDatacenter);
    const probe = new ByteWriter();
    this.writeProbe(HANDSHAKE_ID, probe);
    this.handshake = { bytes: probe.take(), replies: 1, mustSucceed: false };
  }

  writeHead(request: Request, flags: number, id: number, payloadBytes: number, out: ByteWriter): void {
    const envelope = this.#out;
    envelope.kind = kindOf(flags);
    envelope.id = id;
    const { legacy } = this.#identity;
    const usesFirstFormat = legacy || (flags & SendFlags.FirstReplyFormat) !== 0;
    envelope.replyFormat = usesFirstFormat ? 0 : request.replyFormat;
    envelope.database = legacy ? 0 : request.database;
    envelope.linkDatabase = legacy ? 0 : request.linkDatabase;
    envelope.payloadBytes = payloadBytes;
    this.#codec.write(envelope, out);
  }

  writeProbe(id: number, out: ByteWriter): number {
    const envelope = this.#out;
    envelope.kind = PeerMessage.Request;
    envelope.id = id;
    envelope.replyFormat = envelope.database = envelope.linkDatabase = 0;
    const { peers } = this.#protocol;
    const probe = this.#identity.legacy ? peers.legacyProbe : peers.probe;
    envelope.payloadBytes = probe.length;
    this.#codec.write(envelope, out);
    out.copy(probe);
    return 1;
  }

  protected override accepts(kind: PeerMessage): boolean {
    return kind === PeerMessage.Reply;
  }
  protected override isEnvelope(): boolean {
    return false; // A reply may start with `$`.
  }
  protected override finish(bytes: Uint8Array): void {
    const { start, end, kind } = this.payload.reply;
    this.replyId = Number(this.envelope.id);
    this.#identity.legacy = this.envelope.legacy;
    if (this.replyId === HANDSHAKE_ID) this.#identity.movesKeys = this.envelope.replyFormat === MOVES_KEYS;
    this.reply.set(bytes, start, end, kind);
  }
  protected override skip(bytes: Uint8Array, start: number, end: number): void {
    this.reply.set(bytes, start, end, ReplyKind.Push);
  }
  readOutage(error: Reply): Outage | undefined {
    const { retryCode } = this.#protocol;
    return readNodeError(error, this.#identity.name, retryCode) ?? this.#protocol.readOutage(error);
  }
}

/** An error of a node itself, in every protocol: `-ERR Storage: ...`, `SERVER_ERROR Storage: ...`. */
const NODE_ERROR = /^-?(\S+) (Storage|Peer|Dynomite): (.*)/;
const NODE_ERROR_BYTES_MAX = 1024;

/**
 * Interprets a peer's own error as an outage; undefined if it is an error of the datastore. Another replica may
 * succeed. Between nodes only the text says what happened, as in C Dynomite. It is interpreted here and nowhere else.
 */
function readNodeError({ bytes, start, end }: Reply, node: string, retryCode: string | undefined): Outage | undefined {
  const match = NODE_ERROR.exec(decode(bytes, start, Math.min(end, start + NODE_ERROR_BYTES_MAX)).trimEnd());
  if (match === null) return undefined;
  const [, code, source, text] = match as unknown as [string, string, FailureSource, string];
  if (text.startsWith(REFUSAL_TEXT)) return readRefusal(text, source, node);
  // C Dynomite doesn't say whether the request has run.
  let kind: FailureKind = code === retryCode ? FailureKind.NotConnected : FailureKind.Disconnected;
  if (text.startsWith(DEFERRAL_TEXT)) kind = FailureKind.Deferred;
  else if (text.includes("did not answer within")) kind = FailureKind.Timeout;
  const failure = new Failure(kind, source, `${text} (at ${node})`, `replied ${JSON.stringify(`${source}: ${text}`)}`);
  return { kinds: Kinds.None, failure };
}

function readRefusal(text: string, source: FailureSource, node: string): Outage {
  for (const [name, { text: own }] of Object.entries(ownRefusals)) {
    const state = name as NodeState;
    if (text === own) return { kinds: nodeStates[state].avoid, failure: refusalOf(node, state), state };
  }
  // C Dynomite doesn't say which state it is in; all but NORMAL refuse reads. A longer text is about a third node.
  const kinds = text === REFUSAL_TEXT ? Kinds.Reads : Kinds.None;
  return { kinds, failure: new Failure(FailureKind.State, source, `${text} (at ${node})`) };
}

function isNotice(kind: PeerMessage): kind is Notice {
  return kind === PeerMessage.Gossip || kind === PeerMessage.Interest || kind === PeerMessage.Log ||
    kind === PeerMessage.Report || kind === PeerMessage.Insight;
}
function isRequest(kind: PeerMessage): boolean {
  return kind === PeerMessage.Request || kind === PeerMessage.Forward || kind === PeerMessage.Publish;
}

/** `flags` are `SendFlags`. */
function kindOf(flags: number): PeerMessage {
  if ((flags & (SendFlags.Forward | SendFlags.Subscribers)) === 0) return PeerMessage.Request;
  return (flags & SendFlags.Forward) === 0 ? PeerMessage.Publish : PeerMessage.Forward;
}

export function writeNotice(codec: PeerCodec, kind: Notice, payload: Uint8Array, out: ByteWriter): void {
  const envelope = newEnvelope(kind, true);
  envelope.payloadBytes = payload.length;
  codec.write(envelope, out);
  out.copy(payload);
}

/** The envelope of a message from this node, to be filled again for each message. */
export function newEnvelope(kind: PeerMessage, sameDatacenter: boolean): Envelope {
  return {
    kind,
    id: 0,
    sameDatacenter,
    legacy: false,
    replyFormat: 0,
    database: 0,
    linkDatabase: 0,
    payloadBytes: 0,
    encrypted: false,
  };
}

/** Counts the complete requests in `bytes[start, end)`, for statistics. Relies on the announced lengths. */
export function countRequests(codec: PeerCodec, bytes: Uint8Array, start: number, end: number): number {
  const envelopes = codec.createParser();
  const { envelope } = envelopes;
  let count = 0;
  for (let at = start; at < end;) {
    at = envelopes.parse(bytes, at, end);
    if (at === INCOMPLETE) break;
    at += envelope.payloadBytes;
    if (isRequest(envelope.kind) && at <= end) count++;
  }
  return count;
}
