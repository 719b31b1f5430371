/**
 * The reply to a command of a script, as a Lua value for the script, and in the wire format for the replication log:
 * the effect of a command such as SPOP depends on it.
 */
import type { ReusableValueWriter } from "../../../../core/pipeline/reply_writer.ts";
import { ReplyWriter } from "../../../../core/storage/embedded/reply_batch.ts";
import { RespWriter } from "../../wire/encode.ts";
import { MESSAGE_BYTES_MAX } from "./values.ts";

export class RecordedReply implements ReusableValueWriter {
  /** The reply in the wire format. */
  readonly out = new ReplyWriter(MESSAGE_BYTES_MAX);
  replyFormat = 0;
  readonly #wire = new RespWriter(this.out, 0);
  #lua: ReusableValueWriter = this.#wire;

  /** The next reply also goes to `lua`. */
  begin(lua: ReusableValueWriter): this {
    this.#lua = lua;
    this.out.reset();
    this.out.beginReply();
    this.#wire.replyFormat = this.replyFormat = lua.replyFormat;
    return this;
  }

  status(text: string): void {
    this.#lua.status(text);
    this.#wire.status(text);
  }
  error(text: string): void {
    this.#lua.error(text);
    this.#wire.error(text);
  }
  integer(value: number | bigint): void {
    this.#lua.integer(value);
    this.#wire.integer(value);
  }
  double(value: number, text?: string): void {
    this.#lua.double(value, text);
    this.#wire.double(value, text);
  }
  boolean(value: boolean): void {
    this.#lua.boolean(value);
    this.#wire.boolean(value);
  }
  bigNumber(text: string): void {
    this.#lua.bigNumber(text);
    this.#wire.bigNumber(text);
  }
  verbatim(text: string | Uint8Array, format?: string): void {
    this.#lua.verbatim(text, format);
    this.#wire.verbatim(text, format);
  }
  bulk(bytes: Uint8Array, start?: number, end?: number): void {
    this.#lua.bulk(bytes, start, end);
    this.#wire.bulk(bytes, start, end);
  }
  bulkText(text: string): void {
    this.#lua.bulkText(text);
    this.#wire.bulkText(text);
  }
  nil(): void {
    this.#lua.nil();
    this.#wire.nil();
  }
  nilArray(): void {
    this.#lua.nilArray();
    this.#wire.nilArray();
  }
  array(count: number): void {
    this.#lua.array(count);
    this.#wire.array(count);
  }
  map(pairs: number): void {
    this.#lua.map(pairs);
    this.#wire.map(pairs);
  }
  set(count: number): void {
    this.#lua.set(count);
    this.#wire.set(count);
  }
}
