/** Makes a Redis server rewrite its files, so that they no longer have the keys that it has deleted. */
import type { Rewrite } from "../../../core/effects/replica_datastore.ts";
import { decode } from "../../../core/lib/bytes.ts";
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { commandOf } from "../wire/build_request.ts";

const BUSY = /^(?:loading|rdb_bgsave_in_progress|aof_rewrite_in_progress|aof_rewrite_scheduled):1/m;
const files = [
  { command: "BGREWRITEAOF", exists: /^aof_enabled:1/m, hasFailed: /^aof_last_bgrewrite_status:err/m },
  {
    command: "BGSAVE",
    exists: /^rdb_(?:saves|last_load_keys_loaded):[1-9]/m,
    hasFailed: /^rdb_last_bgsave_status:err/m,
  },
] as const;
const WRITING = "its server is rewriting its files";

export class ServerRewrite implements Rewrite {
  readonly #ask: (command: Uint8Array) => Promise<Reply>;
  /** The number of `files` that the server has been told to write, or doesn't have. */
  #begunCount = 0;

  /** `ask` rejects if the connection ends. */
  constructor(ask: (command: Uint8Array) => Promise<Reply>) {
    this.#ask = ask;
  }

  advance(): Promise<string | undefined> {
    return this.#advance().catch((error) => {
      this.#begunCount = 0;
      return `its server can't rewrite its files: ${error.message}`;
    });
  }
  async #advance(): Promise<string | undefined> {
    const info = await this.#run("INFO", "persistence");
    if (BUSY.test(info)) return WRITING;
    const [last, next] = [files[this.#begunCount - 1], files[this.#begunCount]];
    if (last?.exists.test(info) && last.hasFailed.test(info)) throw new Error(`${last.command} has failed`);
    if (next === undefined) {
      const slowEntries = await this.#ask(commandOf("SLOWLOG", "LEN"));
      if (slowEntries.kind !== ReplyKind.Error) await this.#run("SLOWLOG", "RESET");
      return undefined;
    }
    if (next.exists.test(info)) await this.#run(next.command);
    this.#begunCount++;
    return WRITING;
  }
  async #run(...words: string[]): Promise<string> {
    const { kind, bytes, start, end } = await this.#ask(commandOf(...words));
    const text = decode(bytes, start, end);
    if (kind === ReplyKind.Error) throw new Error(`${words[0]}: ${text.slice(1).trim()}`);
    return text;
  }
}
