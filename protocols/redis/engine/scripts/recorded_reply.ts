/**
 * The reply to a command of a script, as a Lua value for the script, and in the wire format for the log: the effect of
 * a command such as SPOP depends on it.
 */
import { ByteWriter } from "../../../../core/lib/bytes.ts";
import type { ReusableValueWriter } from "../../../../core/reply_writer.ts";

export class RecordedReply implements ReusableValueWriter {
  /** Has the reply in the wire format. */
  out = new ByteWriter(64);
  replyFormat = 0;
  /** Writes the wire format. The command that runs the script uses it before and after that. */
  readonly #wire: ReusableValueWriter;
  #before: ByteWriter;
  #formatBefore = 0;
  #lua: ReusableValueWriter;

  constructor(wire: ReusableValueWriter) {
    this.#wire = this.#lua = wire;
    this.#before = wire.out;
  }

  /** The next reply goes to `lua`, too. `end` must follow. */
  begin(lua: ReusableValueWriter): this {
    const wire = this.#wire;
    this.#lua = lua;
    this.#before = wire.out;
    this.#formatBefore = wire.replyFormat;
    this.out.clear();
    wire.out = this.out;
    wire.replyFormat = this.replyFormat = lua.replyFormat;
    return this;
  }
  end(): void {
    this.#wire.out = this.#before;
    this.#wire.replyFormat = this.#formatBefore;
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
