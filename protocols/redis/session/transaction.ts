/**
 * The commands that a client has queued since MULTI. They are checked and copied one by one, and executed by EXEC.
 * Instances are reused (TransactionPool): clients send thousands of short transactions per second.
 */
import type { Transaction } from "../../../core/frontend/protocol.ts";
import { assert } from "../../../core/lib/assert.ts";
import { ByteWriter, digitsOf, LF } from "../../../core/lib/bytes.ts";
import { Pool } from "../../../core/lib/pool.ts";
import { Access, type Command, Request, Routing } from "../../../core/pipeline/request.ts";
import type { CommandTable, RedisCommand } from "../commands/command_table.ts";
import { carrierOf } from "../commands/message_codec.ts";
import { buildRequest, writeLine } from "../wire/build_request.ts";
import { endOfName } from "../wire/caller_codec.ts";
import { ARGUMENTS_MAX, FIRST_COMMAND, numberAt } from "../wire/transaction_codec.ts";
import { BULK } from "../wire/type_bytes.ts";

/** The number of pooled transactions, and the memory that each may keep. */
const IDLE_MAX = 8 * 1024;
const IDLE_BYTES_MAX = 2 * 1024;

export class QueuedTransaction implements Transaction {
  /** A command was refused, so EXEC executes none. */
  isAborted = false;
  /** MULTI itself was refused, and so is every command. */
  isRefused = false;
  /** The queued commands in their order. */
  readonly commands: RedisCommand[] = [];
  /** The databases that its commands select, by the index of the command. */
  readonly selected = new Map<number, number>();
  /** The arguments of each CONFIG SET that the datastore executes, by the index of the command. */
  settings: Map<number, readonly string[]> | undefined;
  /** The errors of commands that aren't executed, because the user may not send them, by the index of the command. */
  readonly refused = new Map<number, string>();
  /** The user's `selectors` at MULTI, to detect a change of permissions before EXEC. */
  rights: unknown;
  /** The hashes of the scripts whose text it contains. */
  scripts: Set<string> | undefined;
  /** The commands by which the client has called scripts, by their index. An EVALSHA may be queued as EVAL. */
  readonly scriptCalls = new Map<number, Command>();
  hasRestrictedScripts = false;
  /** True if a command has `changesState`. */
  mayChangeState = false;
  readonly messages: Request[] = [];
  bytesMax = 0;
  #databases = 0;
  readonly #forDatastore: CommandList;
  #forNode: CommandList | undefined;

  constructor(table: CommandTable) {
    this.#forDatastore = new CommandList(table.transaction);
  }

  /** `bytesMax` limits the size of all commands together. `databases` is the number of databases. */
  begin(bytesMax: number, databases: number): this {
    this.bytesMax = bytesMax;
    this.#databases = databases;
    return this;
  }
  /** Removes all commands. */
  clear(): void {
    this.isAborted =
      this.isRefused =
      this.hasRestrictedScripts =
      this.mayChangeState =
        false;
    if (this.scriptCalls.size > 0) this.scriptCalls.clear();
    this.commands.length = 0;
    if (this.messages.length > 0) this.messages.length = 0;
    if (this.selected.size > 0) this.selected.clear();
    this.settings = undefined;
    if (this.refused.size > 0) this.refused.clear();
    this.rights = this.scripts = undefined;
    this.#forDatastore.clear();
    this.#forNode = undefined;
  }

  get request(): Request {
    return this.#forDatastore.request;
  }
  get isLocal(): boolean {
    return this.#forDatastore.count === 0;
  }
  get isReadOnly(): boolean {
    const has = (access: Access) => this.commands.some((command) => command.access === access);
    return !this.isAborted && has(Access.Read) && !has(Access.Write);
  }
  get hasOwnReplies(): boolean {
    return this.#forNode !== undefined || this.refused.size + this.messages.length > 0;
  }
  get onlyCounts(): boolean {
    return this.#forNode === undefined && this.refused.size + this.selected.size === 0 && this.messages.length > 0;
  }
  get text(): Request {
    return this.#forDatastore.text;
  }
  /** The commands that the node answers, in the same form as `request`; undefined if there are none. */
  get localRequest(): Request | undefined {
    return this.#forNode?.request;
  }
  /** Bytes of memory for the commands. */
  get memoryBytes(): number {
    return this.#forDatastore.memoryBytes + (this.#forNode?.memoryBytes ?? 0);
  }

  /** True if the node answers the command. A datastore with several databases has to run SELECT itself. */
  isForNode({ name, routing }: Command): boolean {
    if (routing === Routing.Subscribers) return true;
    return routing === Routing.Local && (name !== "select" || this.#databases === 1);
  }

  /** Adds a message that is executed with the writes. The node only writes its reply. */
  carry(message: Request, table: CommandTable): void {
    const { command } = message;
    this.messages.push(buildRequest(command, command.name, message.arg(1), ""));
    this.add(buildRequest(table.find("ping")!, ...carrierOf(message)), undefined, table.transaction);
    this.commands[this.commands.length - 1] = command as RedisCommand;
  }

  /** Adds a command that gets an error when the others are executed. */
  refuse(command: Command, error: string): void {
    this.refused.set(this.commands.length, error);
    this.commands.push(command as RedisCommand);
  }

  /**
   * Copies a command, which selects `database`. Returns false, and aborts, if that exceeds a limit. `command` is the
   * row that decides who executes it.
   */
  add(request: Request, database?: number, command = request.command): boolean {
    if (this.isAborted) return true;
    const list = this.isForNode(command)
      ? this.#forNode ??= new CommandList(this.#forDatastore.command)
      : this.#forDatastore;
    const bytes = this.#forDatastore.length + (this.#forNode?.length ?? 0) + request.end - request.start;
    if (bytes > this.bytesMax || list.argCount + request.argCount >= ARGUMENTS_MAX) {
      this.isAborted = true;
      return false;
    }
    list.add(request);
    if (request.command.changesState) this.mayChangeState = true;
    if (database !== undefined) this.selected.set(this.commands.length, database);
    this.commands.push(command as RedisCommand);
    return true;
  }
}

/** Transactions for the clients of a node. */
export class TransactionPool {
  readonly #pool: Pool<QueuedTransaction>;

  constructor(readonly table: CommandTable) {
    this.#pool = new Pool(() => new QueuedTransaction(table), IDLE_MAX);
  }

  /** Returns an empty transaction: see `QueuedTransaction.begin`. */
  begin(bytesMax: number, databases: number): QueuedTransaction {
    return this.#pool.acquire().begin(bytesMax, databases);
  }
  /** Returns a transaction to the pool. Nothing may refer to it afterwards. */
  release(transaction: QueuedTransaction): void {
    if (transaction.memoryBytes > IDLE_BYTES_MAX) return;
    transaction.clear();
    this.#pool.release(transaction);
  }
}

const NAME = "EXEC";
/** Room for `EXEC`, and for `*1048576 CR LF $5 CR LF MULTI CR LF $7 CR LF 1048576 CR LF`. */
const HEAD_BYTES_MAX = 64;
/** The size of the head without the numbers of arguments and of commands. */
const HEAD_BYTES = "*\r\n$5\r\nMULTI\r\n$1\r\n\r\n".length;
/** The maximum number of arguments that the slow log shows. */
const TEXT_ARGS_MAX = 32;

/** Writes commands in the form of transaction_codec.ts. */
class CommandList {
  count = 0;
  readonly #request: Request;
  readonly #text: Request;
  readonly #out = new ByteWriter(256);
  #isFinished = false;

  constructor(command: Command) {
    this.#request = new Request(command);
    this.#text = new Request(command);
    this.#out.ascii(NAME);
    this.clear();
  }

  clear(): void {
    this.count = 0;
    this.#isFinished = false;
    this.#request.argCount = FIRST_COMMAND;
    this.#out.length = HEAD_BYTES_MAX;
  }

  get command(): Command {
    return this.#request.command;
  }
  get length(): number {
    return this.#out.length;
  }
  get memoryBytes(): number {
    return this.#out.bytes.length + this.#request.offsets.byteLength;
  }
  get argCount(): number {
    return this.#request.argCount;
  }

  add({ bytes, start, end, argCount, offsets }: Request): void {
    const out = this.#out;
    this.count++;
    this.#addNumber(argCount);
    // Skip the array header.
    let from = start;
    while (bytes[from++] !== LF);
    const shift = out.length - (from - start);
    out.copy(bytes, from, end);
    const request = this.#request;
    for (let i = 0; i < argCount; i++) {
      request.setArg(request.argCount++, offsets[2 * i]! + shift, offsets[2 * i + 1]! + shift);
    }
  }

  #addNumber(value: number): void {
    const out = this.#out;
    const digits = digitsOf(value);
    writeLine(BULK, digits, out);
    out.decimal(value);
    this.#request.setArg(this.#request.argCount++, out.length - digits, out.length);
    out.ascii("\r\n");
  }

  /** All commands as one request. Nothing can be added afterwards. */
  get request(): Request {
    if (!this.#isFinished) this.#writeHead();
    return this.#request;
  }

  #writeHead(): void {
    this.#isFinished = true;
    const out = this.#out;
    const request = this.#request;
    const digits = digitsOf(this.count);
    const end = out.length;
    const start = out.length = HEAD_BYTES_MAX - HEAD_BYTES - digitsOf(request.argCount) - digits;
    out.ascii("*");
    out.decimal(request.argCount);
    out.ascii("\r\n$5\r\n");
    const name = out.length - start;
    out.ascii("MULTI\r\n$");
    out.decimal(digits);
    out.ascii("\r\n");
    const count = out.length - start;
    out.decimal(this.count);
    out.ascii("\r\n");
    assert(out.length === HEAD_BYTES_MAX, "the commands follow the head of a transaction");
    out.length = end;
    request.bytes = out.bytes;
    request.start = start;
    request.end = end;
    const { offsets } = request;
    for (let i = 2 * FIRST_COMMAND; i < 2 * request.argCount; i++) offsets[i]! -= start;
    request.setArg(0, name, name + "MULTI".length);
    request.setArg(1, count, count + digits);
  }

  /** The form for the slow log: `EXEC SET k v INCR n`, or just the command if there is only one. */
  get text(): Request {
    const { request } = this;
    const text = this.#text;
    text.bytes = request.bytes;
    text.end = request.end;
    const first = this.count === 1 ? 0 : 1;
    if (first === 1) text.setArg(0, 0, NAME.length);
    text.argCount = first + request.argCount - FIRST_COMMAND - this.count;
    let next = FIRST_COMMAND;
    let left = 0;
    for (let arg = first; arg < Math.min(text.argCount, TEXT_ARGS_MAX); arg++) {
      const isName = left === 0;
      if (isName) left = numberAt(request, next++);
      text.setArg(arg, request.argStart(next), isName ? endOfName(request, next) : request.argEnd(next));
      next++;
      left--;
    }
    return text;
  }
}

/** Returns a transaction for the client of `request`. */
export function transactionOf(table: CommandTable, request: Request, commands: readonly Request[]): Request {
  const queued = new QueuedTransaction(table).begin(Infinity, 1);
  for (const command of commands) queued.add(command);
  const transaction = queued.request;
  transaction.replyFormat = request.replyFormat;
  transaction.affinity = request.affinity;
  transaction.database = request.database;
  transaction.linkDatabase = request.linkDatabase;
  return transaction;
}
