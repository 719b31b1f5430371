/**
 * Parses the envelopes of messages between nodes. An envelope is one line of text before the payload (`_` is a space):
 *
 *     ___$2014$_ID_TYPE_FLAGS_VERSION_SAMEDC_*DATALEN_DATA_*PAYLOADLEN\r\n
 *
 * Bytes that aren't part of an envelope are skipped up to the next `$2014$`, as in C Dynomite. An incomplete line is
 * parsed again from its start. Its length is bounded, so that a peer can't make this node buffer more.
 */
import { CR, DOLLAR, DOT, equalBytes, LF, NINE, SPACE, STAR, ZERO } from "../../core/lib/bytes.ts";
import { type Envelope, type EnvelopeParser, PeerMessage } from "../../core/contracts/peer_codec.ts";
import { INCOMPLETE, INVALID } from "../../core/frontend/protocol.ts";

const LETTER_D = 100;
/** `$2014$` */
const MAGIC = Uint8Array.of(36, 50, 48, 49, 52, 36);
/** Maximum envelope length, from the magic on. The first message on an encrypted link has the longest data field. */
export const LINE_BYTES_MAX = 2048;
/** Integers from this value on lose precision as doubles. */
const EXACT_MAX = 2 ** 53;
/** The envelope version that this program writes. C Dynomite writes 1, and ignores what it reads. */
export const VERSION = 2;
export const REPLY_FORMATS_MAX = 10;

/**
 * The types on the wire. Append only. C Dynomite sends only 3, 4, 5 and 7 (its own gossip), and skips types that it
 * doesn't know.
 */
const kindByType: readonly PeerMessage[] = Object.assign(new Array<PeerMessage>(20).fill(PeerMessage.Other), {
  3: PeerMessage.Request,
  4: PeerMessage.Forward,
  5: PeerMessage.Reply,
  14: PeerMessage.Gossip,
  15: PeerMessage.Log,
  16: PeerMessage.Interest,
  17: PeerMessage.Publish,
  18: PeerMessage.Report,
  19: PeerMessage.Insight,
});
export function typeOf(kind: PeerMessage): number {
  return kindByType.indexOf(kind);
}

export class DnodeEnvelopeParser implements EnvelopeParser {
  readonly envelope: Envelope = {
    kind: PeerMessage.Other,
    id: 0,
    sameDatacenter: false,
    legacy: true,
    replyFormat: 0,
    database: 0,
    linkDatabase: 0,
    payloadBytes: 0,
    encrypted: false,
  };
  skipped = 0;
  /** The offset of the last envelope's data field. */
  dataStart = 0;
  dataBytes = 0;
  /** The number that `#parseNumber` found. */
  #value = 0;

  parse(bytes: Uint8Array, start: number, end: number): number {
    let offset = start;
    for (;;) {
      const magic = findMagic(bytes, offset, end);
      this.skipped = magic - start;
      if (magic + MAGIC.length >= end) return INCOMPLETE;
      const lineEndMax = magic + LINE_BYTES_MAX;
      const payload = this.#parseLine(bytes, magic + MAGIC.length, Math.min(end, lineEndMax));
      if (payload >= 0) return payload;
      if (payload === INCOMPLETE && end < lineEndMax) return INCOMPLETE;
      offset = magic + MAGIC.length;
    }
  }

  /** Parses the line after the magic. Returns the offset of the payload, INCOMPLETE or INVALID. */
  #parseLine(bytes: Uint8Array, start: number, end: number): number {
    const { envelope } = this;
    let offset = this.#parseField(bytes, start, end);
    if (offset < 0) return offset;
    envelope.id = this.#value < EXACT_MAX ? this.#value : exactId(bytes, start + 1, offset);
    if ((offset = this.#parseField(bytes, offset, end)) < 0) return offset;
    envelope.kind = kindByType[this.#value] ?? PeerMessage.Other;
    if ((offset = this.#parseField(bytes, offset, end)) < 0) return offset;
    envelope.encrypted = this.#value % 16 === 1;
    if ((offset = this.#parseField(bytes, offset, end)) < 0) return offset;
    envelope.legacy = this.#value !== VERSION;
    if ((offset = this.#parseField(bytes, offset, end)) < 0) return offset;
    envelope.sameDatacenter = this.#value % 10 !== 0;

    if (offset >= end) return INCOMPLETE;
    if (bytes[offset] !== SPACE) return INVALID;
    offset++;
    while (offset < end && bytes[offset] === STAR) offset++;
    if ((offset = this.#parseNumber(bytes, offset, end)) < 0) return offset;
    const dataBytes = this.#value;
    if (dataBytes > LINE_BYTES_MAX) return INVALID;
    const data = this.dataStart = offset + 1;
    this.dataBytes = dataBytes;
    offset = data + dataBytes;
    while (offset < end && bytes[offset] !== STAR) offset++;
    if (offset >= end) return INCOMPLETE;
    envelope.replyFormat = envelope.database = envelope.linkDatabase = 0;
    const isOurs = !envelope.legacy && !envelope.encrypted && bytes[data] !== LETTER_D;
    // An unknown data field may change what the message means, so the message is skipped.
    if (isOurs && !this.#parseData(bytes, data, data + dataBytes)) envelope.kind = PeerMessage.Other;

    offset++;
    this.#value = 0;
    // C Dynomite also accepts a length without digits.
    if (bytes[offset] !== CR && (offset = this.#parseNumber(bytes, offset, end)) < 0) return offset;
    envelope.payloadBytes = this.#value;
    if (offset >= end) return INCOMPLETE;
    if (bytes[offset] !== CR) return INVALID;
    if (offset + 1 >= end) return INCOMPLETE;
    return bytes[offset + 1] === LF ? offset + 2 : INVALID;
  }

  /** Parses the data field of a version 2 envelope (mod.ts has the format). A `*` follows the field. */
  #parseData(bytes: Uint8Array, start: number, end: number): boolean {
    const { envelope } = this;
    let offset = this.#parseNumber(bytes, start, end + 1);
    envelope.replyFormat = this.#value;
    if (offset === end) return this.#value < REPLY_FORMATS_MAX;
    if (offset < 0 || bytes[offset] !== DOT || (offset = this.#parseNumber(bytes, offset + 1, end + 1)) < 0) {
      return false;
    }
    envelope.database = this.#value;
    if (bytes[offset] !== DOT || (offset = this.#parseNumber(bytes, offset + 1, end + 1)) < 0) return false;
    envelope.linkDatabase = this.#value;
    return offset === end && envelope.replyFormat < REPLY_FORMATS_MAX;
  }

  /** Parses a space and a number. */
  #parseField(bytes: Uint8Array, offset: number, end: number): number {
    if (offset >= end) return INCOMPLETE;
    return bytes[offset] === SPACE ? this.#parseNumber(bytes, offset + 1, end) : INVALID;
  }

  /** Parses a decimal number into `#value`. Returns the offset after the last digit. */
  #parseNumber(bytes: Uint8Array, start: number, end: number): number {
    let value = 0;
    let offset = start;
    for (; offset < end; offset++) {
      const byte = bytes[offset]!;
      if (byte < ZERO || byte > NINE) break;
      value = value * 10 + byte - ZERO;
    }
    if (offset === end) return INCOMPLETE;
    this.#value = value;
    return offset === start ? INVALID : offset;
  }
}

/** Returns the offset of the next magic, even if its end is missing; `end` if there is none. */
function findMagic(bytes: Uint8Array, start: number, end: number): number {
  for (let offset = start;; offset++) {
    while (offset < end && bytes[offset] !== DOLLAR) offset++;
    if (offset >= end) return end;
    const length = Math.min(MAGIC.length, end - offset);
    if (equalBytes(bytes, offset, offset + length, MAGIC, 0, length)) return offset;
  }
}

/** Parses an id of 2^53 or more, truncated to 64 bits as in C. */
function exactId(bytes: Uint8Array, start: number, end: number): bigint {
  let id = 0n;
  for (let i = start; i < end; i++) id = (id * 10n + BigInt(bytes[i]! - ZERO)) & 0xffffffffffffffffn;
  return id;
}
