/** The single datastore whose replies a cluster has to give. */
import { ByteWriter } from "../../../core/lib/bytes.ts";
import { Routing } from "../../../core/pipeline/request.ts";
import { Engine } from "../../../core/storage/embedded/mod.ts";
import { SeededRandom } from "../../../core/system/random.ts";
import type { RedisCommand } from "../commands/command_table.ts";
import { RedisExecutor } from "../engine/executor.ts";
import { ReplyFormat } from "../wire/encode.ts";
import { type Commands, LOAD_SCRIPTS } from "./commands.ts";
import type { Args, RespClient } from "./resp_client.ts";
import { parseReply, type RespValue } from "./resp_value.ts";

/** Stands for an error whose text the reference doesn't know. */
export const ANY_ERROR: RespValue = { type: "-", text: "(any error)" };

export interface TimedCommand {
  readonly command: Args;
  /** Unix time. */
  readonly wallMs: number;
}

export interface Reference {
  /** Deletes all keys, runs the steps, and returns their replies. Calls must not overlap. */
  replay(steps: readonly TimedCommand[]): Iterable<RespValue> | Promise<Iterable<RespValue>>;
  /** The current Unix time, if the steps run at that time instead of their own. */
  wall?(): number;
}

/** The embedded engine, with a clock that shows the time of each step. */
export class EngineReference implements Reference, Disposable {
  readonly #commands: Commands;
  readonly #engine: Engine;
  readonly #executor: RedisExecutor;
  #wallMs = 0;
  #database = 0;

  constructor(commands: Commands, databases = 16) {
    const never = () => () => {};
    const clock = { now: () => 0, wall: () => this.#wallMs, after: never, every: never };
    this.#commands = commands;
    this.#engine = new Engine({
      path: ":memory:",
      clock,
      random: new SeededRandom(1),
      synchronous: "off",
      databases,
    });
    this.#executor = new RedisExecutor(this.#engine, commands.protocol);
    for (const command of LOAD_SCRIPTS) this.execute(command);
  }

  *replay(steps: readonly TimedCommand[]): Iterable<RespValue> {
    this.execute(["FLUSHALL"]);
    this.#database = 0;
    for (const { command, wallMs } of steps) {
      this.#wallMs = wallMs;
      yield this.execute(command);
    }
  }

  execute(command: Args): RespValue {
    const request = this.#commands.parse(command);
    const { name, routing, row } = request.command as RedisCommand;
    // Sessions send the commands that only a node can answer with wrong arguments.
    if (routing === Routing.Local && (row.run === undefined || name === "config|set")) return ANY_ERROR;
    request.database = this.#database;
    // Nothing can wake a blocking command, so it runs in a transaction, where it doesn't wait.
    const blocks = request.command.byPrimary === "block";
    const out = new ByteWriter(64);
    this.#executor.execute(blocks ? this.#commands.protocol.blocking.copy(request) : request, ReplyFormat.Resp2, out);
    this.#engine.commit();
    const reply = parseReply(out.bytes, blocks ? "*1\r\n".length : 0, out.length)!;
    if (name === "select" && reply.type === "+") this.#database = Number(command[1]);
    return reply;
  }

  [Symbol.dispose](): void {
    this.#engine.close();
  }
}

/** A server that has run `LOAD_SCRIPTS`. It uses its own clock, so no key may expire during the steps. */
export function serverReference(client: RespClient): Reference {
  return {
    wall: Date.now,
    async replay(steps) {
      const commands = steps.map(({ command }) => command);
      const replies = await client.pipeline([["FLUSHALL"], ["SELECT", 0], ["MULTI"], ...commands, ["EXEC"]]);
      const { items } = replies.at(-1)!;
      if (items !== undefined) return items;
      throw new Error(`the oracle's server refused a command: ${replies.find(({ type }) => type === "-")?.text}`);
    },
  };
}
