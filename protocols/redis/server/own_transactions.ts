/**
 * Sends the transactions with which a node copies and deletes keys. They must work when the server is out of memory,
 * because they are how memory is freed. Before 7.4, Redis then queues no command after MULTI, but still runs a script.
 */
import { LOCKS_DATABASE } from "../../../core/effects/locks.ts";
import { decode } from "../../../core/lib/bytes.ts";
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { wordsOf } from "../commands/parsed_commands.ts";
import { resolvedRequest } from "../wire/build_request.ts";
import { FIRST_COMMAND } from "../wire/transaction_codec.ts";
import { sinkOf } from "./datastore_calls.ts";
import type { WriteLink } from "./write_link.ts";

/**
 * Takes the server's number of `LOCKS_DATABASE`, and the commands as in transaction_codec.ts. Lua rounds an expiry time
 * that is over 285,000 years away, by up to a second; the rounding must not make it overflow.
 */
const SCRIPT = `local replies, i = {}, 2
while i <= #ARGV do
  if ARGV[i + 1] == 'SELECT' and ARGV[i + 2] == '${LOCKS_DATABASE}' then ARGV[i + 2] = ARGV[1] end
  local reply = redis.call(unpack(ARGV, i + 1, i + ARGV[i]))
  if type(reply) == 'number' then reply = math.min(reply, 2^63 - 1024) end
  replies[#replies + 1], i = reply, i + ARGV[i] + 1
end
return replies`;
const READ = "redis.setresp(3) redis.call('SELECT', ARGV[1]) return redis.call(unpack(ARGV, 2))";

/** True if a transaction was discarded because the server is out of memory. */
export function wasNotQueued({ bytes, start, end }: Reply): boolean {
  return /^-EXECABORT [^:]*: OOM /.test(decode(bytes, start, end));
}

export class OwnTransactions {
  readonly #link: WriteLink;
  readonly #table: CommandTable;
  readonly #locksDatabase: string;
  /** True once a transaction has been discarded for lack of memory. */
  #usesScript = false;

  constructor(link: WriteLink, table: CommandTable, locksDatabase: number) {
    this.#link = link;
    this.#table = table;
    this.#locksDatabase = String(locksDatabase);
  }

  /** Sends in order, like `WriteLink.send`. There is no retry, so the first request to hit the memory limit fails. */
  send(request: Request, onReply: (reply: Reply) => void, onFailure: () => void): void {
    this.#link.send(this.formOf(request), sinkOf((reply) => onReply(this.learn(reply)), onFailure), 0);
  }
  /** Like `WriteLink.run`, for a request that later commands may overtake. */
  async run(request: Request): Promise<Reply> {
    const kept = request.copy();
    const attempt = async () => this.learn(await this.#link.run(this.formOf(kept)));
    const reply = await attempt();
    return reply.kind === ReplyKind.Error && wasNotQueued(reply) ? attempt() : reply;
  }
  /** Wraps a read of `LOCKS_DATABASE` in a script instead of a transaction. A new primary can't serve without it. */
  readOfLocks(request: Request): Request {
    return resolvedRequest(this.#table, ["EVAL", READ, "0", this.#locksDatabase, ...wordsOf(request)]);
  }
  /** Runs a write of a record even if the server is out of memory: a script may add data after any other write. */
  writeRecord(write: Request): Promise<Reply> {
    const first = ["2", "SELECT", String(LOCKS_DATABASE), "3", "HDEL", write.arg(1), ""];
    const words = ["EVAL", SCRIPT, "0", this.#locksDatabase, ...first, String(write.argCount), ...wordsOf(write)];
    return this.#link.run(resolvedRequest(this.#table, words));
  }

  /** The transaction, or a script that does the same once `learn` has seen a lack of memory. */
  formOf(request: Request): Request {
    if (!this.#usesScript || request.command !== this.#table.transaction) return request;
    const words = ["EVAL", SCRIPT, "0", this.#locksDatabase, ...wordsOf(request, FIRST_COMMAND)];
    return Object.assign(resolvedRequest(this.#table, words), { database: request.database });
  }
  learn(reply: Reply): Reply {
    this.#usesScript ||= reply.kind === ReplyKind.Error && wasNotQueued(reply);
    return reply;
  }
}
