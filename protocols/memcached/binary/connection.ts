/**
 * Wraps the connection of a binary-protocol client, so that the rest of the node sees only the text protocol.
 *
 *     client   -- SET k -->   translateRequest   -- ms k 1 ... -->   ClientConnection
 *              <-- 0 ------   translateReply     <-- HD ----------
 *
 * The first byte shows which protocol a client uses. Text-protocol connections aren't translated.
 */
import { assert } from "../../../core/lib/assert.ts";
import { ByteWriter } from "../../../core/lib/bytes.ts";
import { INCOMPLETE, INVALID } from "../../../core/frontend/protocol.ts";
import { type Connection, WrappedConnection } from "../../../core/system/transport.ts";
import { MemcachedReplyParser } from "../reply_parser.ts";
import { HEADER_BYTES, REQUEST } from "./packets.ts";
import { translateReply } from "./replies.ts";
import { lengthOf, type Pending, translateRequest } from "./requests.ts";

/** Buffer size of an idle connection. */
const READ_BYTES = 4 * 1024;
/** Maximum size of a request without its value: header, extras and key. */
const HEAD_BYTES = HEADER_BYTES + 255 + 250;

export interface BinaryOptions {
  /** Maximum size of a value. */
  readonly maxRequestBytes: number;
  /** True if clients need a password. */
  needsLogin(): boolean;
}

/** Detects the client's protocol from its first byte. */
export class DetectingConnection extends WrappedConnection {
  readonly #options: BinaryOptions;
  #isKnown = false;

  constructor(connection: Connection, options: BinaryOptions) {
    super(connection);
    this.#options = options;
  }

  read(into: Uint8Array): Promise<number | null> {
    return this.#isKnown ? this.inner.read(into) : this.#detect(into);
  }
  async #detect(into: Uint8Array): Promise<number | null> {
    const count = await this.inner.read(into);
    this.#isKnown = true;
    if (count === null || into[0] !== REQUEST) return count;
    this.inner = new BinaryConnection(this.inner, this.#options, into.slice(0, count));
    return this.inner.read(into);
  }
}

class BinaryConnection extends WrappedConnection {
  readonly #options: BinaryOptions;
  /** What the client has sent: `#input[#start, #end)` isn't translated yet. */
  #input: Uint8Array;
  #start = 0;
  #end: number;
  /** Bytes of an oversized request that remain to be skipped. */
  #skipped = 0;
  /** The translated text commands. The first `#textStart` bytes have been read. */
  readonly #text = new ByteWriter();
  #textStart = 0;
  /** The requests that await a reply, in order. */
  readonly #pending: Pending[] = [];
  readonly #parser = new MemcachedReplyParser(Infinity);
  /** An incomplete reply. */
  readonly #reply = new ByteWriter();

  /** `first` holds the bytes that were already read from the client. */
  constructor(connection: Connection, options: BinaryOptions, first: Uint8Array) {
    super(connection);
    this.#options = options;
    this.#input = first;
    this.#end = first.length;
  }

  async read(into: Uint8Array): Promise<number | null> {
    const text = this.#text;
    while (this.#textStart === text.length) {
      text.clear();
      this.#textStart = 0;
      if (text.bytes.length > READ_BYTES) text.bytes = new Uint8Array(0);
      this.#translate();
      if (text.length > 0) break;
      this.#makeRoom();
      const count = await this.inner.read(this.#input.subarray(this.#end));
      if (count === null) return null;
      this.#end += count;
    }
    const count = Math.min(into.length, text.length - this.#textStart);
    into.set(text.bytes.subarray(this.#textStart, this.#textStart + count));
    this.#textStart += count;
    return count;
  }

  /** Translates the requests that have arrived. */
  #translate(): void {
    const { maxRequestBytes, needsLogin } = this.#options;
    while (this.#start < this.#end) {
      if (this.#skipped > 0) {
        const count = Math.min(this.#skipped, this.#end - this.#start);
        this.#skipped -= count;
        this.#start += count;
        continue;
      }
      // Invalid magic byte: the rest of the input can't be framed, so close the connection.
      if (this.#input[this.#start] !== REQUEST) return this.#text.ascii("quit\r\n");
      const arrived = this.#end - this.#start;
      if (arrived < HEADER_BYTES) return;
      const length = lengthOf(this.#input, this.#start);
      const isTooLarge = length > maxRequestBytes + HEAD_BYTES;
      if (arrived < (isTooLarge ? HEAD_BYTES : length)) return;
      const end = this.#start + (isTooLarge ? HEAD_BYTES : length);
      this.#pending.push(translateRequest(this.#input, this.#start, end, needsLogin(), isTooLarge, this.#text));
      this.#start = end;
      this.#skipped = isTooLarge ? length - HEAD_BYTES : 0;
    }
  }

  /** Makes room for the rest of the request at `#start`. */
  #makeRoom(): void {
    const arrived = this.#end - this.#start;
    const lengthMax = this.#options.maxRequestBytes + HEAD_BYTES;
    const length = arrived < HEADER_BYTES ? HEADER_BYTES : Math.min(lengthMax, lengthOf(this.#input, this.#start));
    // Grow the buffer only as data arrives, or a client could exhaust memory by announcing a large length.
    const size = Math.max(READ_BYTES, Math.min(length, arrived * 4));
    const before = this.#input;
    if (before.length < size || (arrived === 0 && before.length > READ_BYTES)) this.#input = new Uint8Array(size);
    this.#input.set(before.subarray(this.#start, this.#end));
    this.#start = 0;
    this.#end = arrived;
  }

  override async write(bytes: Uint8Array): Promise<number> {
    const reply = this.#reply;
    reply.copy(bytes);
    const out = new ByteWriter();
    let start = 0;
    for (;;) {
      const next = start === reply.length ? INCOMPLETE : this.#parser.parse(reply.bytes, start, reply.length);
      assert(next !== INVALID, "this node writes valid replies");
      if (next === INCOMPLETE) break;
      translateReply(this.#pending.shift()!, this.#parser.reply, out);
      start = next;
    }
    const rest = reply.bytes.slice(start, reply.length);
    reply.clear();
    reply.copy(rest);
    for (let sent = 0; sent < out.length;) {
      sent += await this.inner.write(out.bytes.subarray(sent, out.length));
    }
    return bytes.length;
  }
}
