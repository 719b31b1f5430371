/**
 * Writes a request of one or several commands, argument by argument:
 *
 *     writer.clear();
 *     writer.beginWith("SREM", request, 1);
 *     writer.text("member");
 *     writer.finish(request);     // SREM key member
 *
 * Several commands become a transaction (transaction_codec.ts).
 */
import { type ByteRange, ByteWriter, digitsOf, ZERO } from "../../../core/lib/bytes.ts";
import { Request } from "../../../core/pipeline/request.ts";
import { type CommandResolver, writeLine } from "./build_request.ts";
import type { Dialect } from "./dialect.ts";
import { FIRST_COMMAND } from "./transaction_codec.ts";
import { ARRAY, BULK } from "./type_bytes.ts";

/** Room for `*1048576 CR LF $5 CR LF MULTI CR LF $7 CR LF 1048576 CR LF`. */
const HEAD_BYTES_MAX = 64;
/** A placeholder for a command's argument count, which is known only at its end. */
const COUNT = "0000000";

export type WriterTable = CommandResolver & { readonly dialect: Dialect };

export class CommandWriter {
  /** The number of commands so far. */
  count = 0;
  readonly #table: WriterTable;
  readonly #request: Request;
  readonly #out = new ByteWriter();
  /** Where each argument begins and ends. The number of a command's arguments comes first, as in a transaction. */
  #args = new Int32Array(64);
  #argCount = 0;
  /** Index in `#args` of the current command's argument count. */
  #command = 0;

  constructor(table: WriterTable) {
    this.#table = table;
    this.#request = new Request(table.unknown);
  }

  /** The dialect of the node's datastore. */
  get dialect(): Dialect {
    return this.#table.dialect;
  }

  clear(): this {
    const out = this.#out;
    out.reset();
    out.reserve(HEAD_BYTES_MAX);
    out.length = HEAD_BYTES_MAX;
    this.count = 0;
    this.#argCount = 0;
    return this;
  }

  /** Begins a command. `name` is ASCII, like all strings passed to this class. */
  begin(name: string): void {
    this.#beginCommand();
    this.text(name);
  }
  /** Begins a command with the arguments of `request` from index `from` to before index `to`: by default, one. */
  beginWith(name: string, request: Request, from: number, to: number = from + 1): void {
    this.begin(name);
    this.copyArgs(request, from, to);
  }
  select(database: number): void {
    this.begin("SELECT");
    this.number(database);
  }
  text(text: string): void {
    this.#beginArg(text.length);
    this.#out.ascii(text);
    this.#endArg();
  }
  /** Adds a non-negative integer argument. */
  number(value: number): void {
    this.#beginArg(digitsOf(value));
    this.#out.decimal(value);
    this.#endArg();
  }
  bytes(bytes: Uint8Array, start = 0, end: number = bytes.length): void {
    this.#beginArg(end - start);
    this.#out.copy(bytes, start, end);
    this.#endArg();
  }
  range({ bytes, start, end }: ByteRange): void {
    this.bytes(bytes, start, end);
  }
  copyArg(request: Request, arg: number): void {
    this.bytes(request.bytes, request.argStart(arg), request.argEnd(arg));
  }
  /** Copies the arguments from index `from` to before index `to`. */
  copyArgs(request: Request, from: number, to: number = request.argCount): void {
    for (let arg = from; arg < to; arg++) this.copyArg(request, arg);
  }
  /** Copies a whole command. */
  copy(request: Request): void {
    this.#beginCommand();
    this.copyArgs(request, 0);
  }

  #beginCommand(): void {
    this.#endCommand();
    this.count++;
    this.#command = this.#argCount;
    this.text(COUNT);
  }
  #endCommand(): void {
    if (this.count === 0) return;
    const { bytes } = this.#out;
    let count = this.#argCount - this.#command - 1;
    for (let offset = this.#args[2 * this.#command + 1]!; count > 0; count = (count / 10) | 0) {
      bytes[--offset] = ZERO + count % 10;
    }
  }
  #beginArg(length: number): void {
    const out = this.#out;
    writeLine(BULK, length, out);
    if (2 * this.#argCount === this.#args.length) {
      const larger = new Int32Array(2 * this.#args.length);
      larger.set(this.#args);
      this.#args = larger;
    }
    this.#args[2 * this.#argCount] = out.length;
  }
  #endArg(): void {
    this.#args[2 * this.#argCount++ + 1] = this.#out.length;
    this.#out.ascii("\r\n");
  }

  /**
   * Returns all commands as one request, for the same client as `like`. It is valid until `clear`. A single command can
   * be a transaction, too.
   */
  finish(like: Request, isTransaction: boolean = this.count !== 1): Request {
    this.#endCommand();
    const request = this.#request;
    const out = this.#out;
    // A single command omits the leading argument count.
    const from = isTransaction ? 0 : 1;
    const shift = isTransaction ? FIRST_COMMAND : -1;
    request.argCount = this.#argCount + shift;
    const end = out.length;
    const body = isTransaction ? HEAD_BYTES_MAX : this.#args[1]! + 2;
    out.length = 0;
    writeLine(ARRAY, request.argCount, out);
    if (isTransaction) {
      out.ascii("$5\r\nMULTI\r\n$");
      out.decimal(String(this.count).length);
      out.ascii("\r\n");
      out.decimal(this.count);
      out.ascii("\r\n");
    }
    const head = out.length;
    const start = body - head;
    out.bytes.copyWithin(start, 0, head);
    out.length = end;
    for (let arg = from; arg < this.#argCount; arg++) {
      request.setArg(arg + shift, this.#args[2 * arg]! - start, this.#args[2 * arg + 1]! - start);
    }
    if (isTransaction) {
      const line = `*${request.argCount}\r\n$5\r\n`.length;
      request.setArg(0, line, line + 5);
      request.setArg(1, head - 2 - String(this.count).length, head - 2);
    }
    request.bytes = out.bytes;
    request.start = start;
    request.end = end;
    request.copyOrigin(like);
    if (isTransaction) {
      request.command = this.#table.transaction;
      request.keyArg = 0;
    } else this.#table.resolveOwn(request);
    return request;
  }
}
