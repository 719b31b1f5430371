/**
 * Commands of modules on a RESP3 connection, for clients that speak RESP2. A module's RESP2 reply can differ in
 * structure, not only in types: JSON.NUMINCRBY returns a string instead of an array. Scripts speak RESP2, so the server
 * runs such a command in a script:
 *
 *     JSON.NUMINCRBY k $ 1   ->   EVAL "return redis.pcall(unpack(ARGV))" 0 JSON.NUMINCRBY k $ 1
 */
import { Request } from "../../../core/pipeline/request.ts";
import type { CommandTable, RedisCommand } from "../commands/command_table.ts";
import { commandOf } from "../wire/build_request.ts";
import { CommandWriter } from "../wire/command_writer.ts";
import { FIRST_COMMAND, numberAt, readCommand } from "../wire/transaction_codec.ts";

const CALL = "return redis.pcall(unpack(ARGV))";
/** A probe that fails if the node's user may not run scripts. */
export const callQuery = commandOf("EVAL", CALL, "0", "PING");
/** `unpack` returns fewer than 8,000 values. A longer command runs as it is. */
const ARGS_MAX = 7_900;

export class ModuleCalls {
  /** The node's user may run scripts. */
  isAllowed = true;
  readonly #table: CommandTable;
  readonly #out: CommandWriter;
  readonly #part: Request;

  constructor(table: CommandTable) {
    this.#table = table;
    this.#out = new CommandWriter(table);
    this.#part = new Request(table.unknown);
  }

  /** Wraps module commands in scripts, or returns the request if it has none. Valid until the next call. */
  forResp2(request: Request): Request {
    const { command } = request;
    if (!this.#table.hasModules || !this.isAllowed) return request;
    const out = this.#out;
    if (command !== this.#table.transaction) {
      if (!isCallable(request)) return request;
      out.clear();
      this.#writeCall(request);
      return out.finish(request);
    }
    if (!this.#hasCall(request)) return request;
    const part = this.#part;
    out.clear();
    for (let arg = FIRST_COMMAND; arg < request.argCount;) {
      arg = readCommand(this.#table, request, arg, part);
      if (isCallable(part)) this.#writeCall(part);
      else out.copy(part);
    }
    return out.finish(request, true);
  }
  /** True if the transaction has a module command. Checks only the names, because nearly all have none. */
  #hasCall(transaction: Request): boolean {
    for (let arg = FIRST_COMMAND; arg < transaction.argCount; arg += 1 + numberAt(transaction, arg)) {
      if (this.#table.isOfModule(transaction, arg + 1)) return true;
    }
    return false;
  }
  #writeCall(request: Request): void {
    const out = this.#out;
    out.begin("EVAL");
    out.text(CALL);
    out.number(0);
    out.copyArgs(request, 0);
  }
}

function isCallable({ command, argCount }: Request): boolean {
  return (command as RedisCommand).isOfModule && argCount <= ARGS_MAX;
}
