/** The functions of the library `redis` that don't depend on the running script. */
import { createHash } from "node:crypto";
import { decode } from "../../../../core/lib/bytes.ts";
import type { ReusableValueWriter } from "../../../../core/pipeline/reply_writer.ts";
import { type Command, Request } from "../../../../core/pipeline/request.ts";
import type { UndoLog } from "../../../../core/storage/embedded/undo_log.ts";
import type { Clock } from "../../../../core/system/clock.ts";
import type { Logger } from "../../../../core/system/logger.ts";
import type { Callers } from "../../acl/callers.ts";
import type { ScriptDenial } from "../../acl/script_denials.ts";
import type { Dialect } from "../../wire/dialect.ts";
import { type HostFunction, type Lua, LuaType } from "../lua/interpreter.ts";
import { pushError, raise } from "./values.ts";

/** What scripts need of the engine. */
export interface ScriptHost {
  readonly clock: Pick<Clock, "now">;
  readonly dialect: Dialect;
  /** Formats a score, or a number that a script passes to a command. */
  readonly formatNumber: Dialect["formatNumber"];
  readonly undo: Pick<UndoLog, "open" | "rollBack" | "close"> & { canRollBack(): boolean };
  /** True if the whole request is going to be undone (attempt.ts). `now`: the latest reading of the clock. */
  readonly isStopped: (now: number) => boolean;
  /** `lua-time-limit` in ms, after which a script is stopped and undone. */
  readonly timeMax: () => number;
  /** `maxmemory` is reached. */
  readonly isMemoryFull: () => boolean;
  /** The error for commands that add data, if a disk has no room for them. */
  readonly diskRefusal: () => string | undefined;
  /** Scripts may call commands that Redis denies them. */
  readonly allowsDenied: () => boolean;
  /** The seed of `math.random` for the next script; undefined to continue the current sequence. */
  readonly nextSeed: () => number | undefined;
  readonly logger: Logger | undefined;
  /** The command table of the protocol. `resolve` finds the command of a request. */
  readonly table: {
    readonly unknown: Command;
    readonly wrongArity: Command;
    resolve(request: Request): void;
    commandNamedBy(request: Request): Command | undefined;
  };
  readonly callers: Pick<Callers, "of">;
  onCaughtDenial(denial: ScriptDenial): void;
  /** Runs a command, and writes its reply to `out`. */
  execute(request: Request, out: ReusableValueWriter): void;
}

export const logLevels = {
  LOG_DEBUG: 0,
  LOG_VERBOSE: 1,
  LOG_NOTICE: 2,
  LOG_WARNING: 3,
};
const REPLICATION_MAX = 3;
/** A message of `redis.log` is cut to this length, as in Redis. */
const LOG_LENGTH_MAX = 1024;

function sha1hex(lua: Lua): number {
  const bytes = lua.top === 1 ? lua.toBytes(1) : undefined;
  if (bytes === undefined) return raise(lua, "wrong number of arguments");
  lua.pushText(createHash("sha1").update(bytes).digest("hex"));
  return 1;
}

/** A function that takes one string, and returns a reply as a table. */
function replyOf(push: (lua: Lua) => void): HostFunction {
  return (lua) => {
    if (lua.top === 1 && lua.typeOf(1) === LuaType.String) push(lua);
    else pushError(lua, "ERR wrong number or type of arguments");
    return 1;
  };
}
/** `redis.error_reply("CODE text")` adds the code ERR to a text of one word, and to one that begins with `-`. */
const errorReply = replyOf((lua) => {
  const text = lua.toText(1).replace(/^-/, "").replace(/^[\r\n]+|[\r\n]+$/g, "");
  pushError(lua, text.includes(" ") ? text : `ERR ${text}`);
});
const statusReply = replyOf((lua) => {
  lua.pushTable(0, 1);
  lua.copy(1);
  lua.setField(-2, "ok");
});

/** `redis.set_repl` only validates its argument: unlike in Redis, a script's writes are always replicated. */
function setReplication(lua: Lua): number {
  if (lua.top !== 1) return raise(lua, "redis.set_repl() requires one argument.");
  if ((lua.toNumber(1) & ~REPLICATION_MAX) !== 0) {
    return raise(lua, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
  }
  return 0;
}
const answer = (value: boolean): HostFunction => (lua) => {
  lua.pushBoolean(value);
  return 1;
};

export function logFunction({ logger, dialect }: ScriptHost): HostFunction {
  return (lua) => {
    const count = lua.top;
    if (count < 2) return raise(lua, "redis.log() requires two arguments or more.");
    if (!lua.isNumber(1)) return raise(lua, "First argument must be a number (log level).");
    const level = lua.toNumber(1);
    if (level < logLevels.LOG_DEBUG || level > logLevels.LOG_WARNING) {
      return raise(lua, `Invalid ${dialect.namesLogLevel ? "log" : "debug"} level.`);
    }
    if (level < logLevels.LOG_NOTICE) return 0;
    const words = Array.from(
      { length: count - 1 },
      (_, i) => decode(lua.toBytes(i + 2)?.subarray(0, LOG_LENGTH_MAX) ?? new Uint8Array(0)),
    );
    logger?.notice("script log: {text}", { text: words.join(" ").slice(0, LOG_LENGTH_MAX) });
    return 0;
  };
}

export const redisLibrary = {
  sha1hex,
  error_reply: errorReply,
  status_reply: statusReply,
  set_repl: setReplication,
  replicate_commands: answer(true),
  breakpoint: answer(false),
  debug: () => 0,
  REPL_NONE: 0,
  REPL_AOF: 1,
  REPL_SLAVE: 2,
  REPL_REPLICA: 2,
  REPL_ALL: REPLICATION_MAX,
};
