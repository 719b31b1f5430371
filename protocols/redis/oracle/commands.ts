/**
 * Random commands for the oracle. Every command in the command table that has keys is generated, unless it is listed in
 * `EXCLUDED`. Each generated command uses only the keys that it names, and has a deterministic reply.
 */
import { createHash } from "node:crypto";
import { KeyList, type Request, Routing } from "../../../core/pipeline/request.ts";
import { laterMetadata } from "../commands/command_metadata.ts";
import { RedisProtocol } from "../protocol/mod.ts";
import { ReplyFormat } from "../wire/encode.ts";
import { comparisonOf } from "./comparisons.ts";
import type { Choose } from "./generators/choose.ts";
import { laterGenerators } from "./generators/later.ts";
import { type Generator, generators } from "./generators/mod.ts";
import { type Args, encodeCommand, joined } from "./resp_client.ts";

/** Why a command isn't generated, by its name in the command table. */
export const EXCLUDED: Readonly<Record<string, string>> = {
  "dump": "equal values can have different payloads",
  "json.*": "only a module of Redis has them",
  "move": "a session uses one database",
  "arinfo": "describes the memory of one replica",
  "memory|usage": "describes the memory of one replica",
  "object|encoding": "describes the memory of one replica",
  "object|refcount": "describes the memory of one replica",
  "object|freq": "each replica counts its own reads",
  "object|idletime": "each replica counts its own reads",
  "xinfo|stream": "describes the memory of one replica",
  "xinfo|consumers": "has idle times in milliseconds",
};

/** A script that runs the command in its arguments. */
const ANY_COMMAND = "return redis.pcall(unpack(ARGV))";
export const ANY_COMMAND_DIGEST = createHash("sha1").update(ANY_COMMAND).digest("hex");
const LIBRARY = `#!lua name=oracle
local function run(keys, args) return redis.pcall(unpack(args)) end
redis.register_function('oracle_write', run)
redis.register_function{function_name='oracle_read', callback=run, flags={'no-writes'}}`;
/** What a cluster has to run before the first session with scripts. */
export const LOAD_SCRIPTS: readonly Args[] = [["SCRIPT", "LOAD", ANY_COMMAND], ["FUNCTION", "LOAD", LIBRARY]];

/** A count that selects all elements, so that only their order is random. */
const ALL = 1000;
const BLOCK_SECONDS = "0.01";

function wholeValues(choose: Choose): Args {
  const [set, hash, zset] = [choose.key("set"), choose.key("hash"), choose.key("zset")];
  return choose.of<Args>([
    ["SADD", set, choose.member(), choose.member()],
    ["HSET", hash, choose.member(), choose.value()],
    ["ZADD", zset, choose.below(9), choose.member()],
    [...choose.of([["SPOP", set], ["SRANDMEMBER", set], ["HRANDFIELD", hash], ["ZRANDMEMBER", zset]]), ALL],
    [...choose.of([["SSCAN", set], ["HSCAN", hash], ["ZSCAN", zset]]), 0, "COUNT", ALL],
  ]);
}

function blocking(choose: Choose): Args {
  const [list, other] = [choose.of(["l", "l1"]), choose.of(["l", "l1"])];
  return choose.of<Args>([
    ["RPUSH", list, choose.value(), choose.value()],
    ["ZADD", "z", choose.below(9), choose.member()],
    [choose.of(["BLPOP", "BRPOP"]), list, ...choose.maybe(3, other), BLOCK_SECONDS],
    [...choose.of([["BRPOPLPUSH", list, other], ["BLMOVE", list, other, "LEFT", "RIGHT"]]), BLOCK_SECONDS],
    [choose.of(["BZPOPMIN", "BZPOPMAX"]), "z", BLOCK_SECONDS],
    choose.of([["BLMPOP", BLOCK_SECONDS, 1, list, "LEFT"], ["BZMPOP", BLOCK_SECONDS, 1, "z", "MIN"]]),
  ]);
}

function geo(choose: Choose): Args {
  const member = () => choose.of(["a", "b", "c"]);
  const position = () => [choose.below(180), choose.below(80)];
  const radius = [choose.below(9000), "km", "ASC"];
  if (choose.onceIn(3)) return ["GEOADD", "geo", ...position(), member()];
  return choose.of<Args>([
    [choose.of(["GEODIST", "GEOHASH", "GEOPOS"]), "geo", member(), member()],
    ["GEORADIUS_RO", "geo", ...position(), ...radius],
    [choose.of(["GEORADIUSBYMEMBER", "GEORADIUSBYMEMBER_RO"]), "geo", member(), ...radius],
    [...choose.of([["GEOSEARCH"], ["GEOSEARCHSTORE", "geo1"]]), "geo", "FROMMEMBER", member(), "BYRADIUS", ...radius],
  ]);
}

function streams(choose: Choose): Args {
  if (!choose.onceIn(6)) return generators.streams!(choose);
  return choose.of([["XREVRANGE", "x", "+", "-"], ["XINFO", "GROUPS", "x"], ["PFCOUNT", "p", "p1"]]);
}

function valkey(choose: Choose): Args {
  return [choose.of(["SET", "DELIFEQ"]), "s", choose.below(2)];
}

export interface DrawnCommand {
  readonly args: Args;
  /** The indexes of the keys in `args`. */
  readonly keyIndexes: readonly number[];
  readonly command: Request["command"];
}

export class Commands {
  readonly protocol = new RedisProtocol();
  /** The commands of one generator use the same few keys. */
  readonly generators: readonly Generator[];

  /** `has` returns whether the datastore supports a command. Redis 7.0 commands are always generated. */
  constructor(has: (name: string) => boolean = () => true) {
    this.protocol.table.learn(laterMetadata);
    const { databases: _, ...common } = generators;
    this.generators = Object.values({
      ...common,
      streams,
      wholeValues,
      blocking,
      geo,
      // These need Redis 8.8, the first version with arrays.
      ...has("arset") && laterGenerators,
      ...has("delifeq") && { valkey },
    });
  }

  parse(args: Args): Request {
    const bytes = joined(encodeCommand(args));
    const parser = this.protocol.createRequestParser({ maxRequestBytes: 1 << 30 });
    const end = parser.parse(bytes, 0, bytes.length);
    return Object.assign(parser.request, { bytes, start: 0, end, replyFormat: ReplyFormat.Resp2 });
  }

  draw(generator: Generator, choose: Choose): DrawnCommand {
    for (const keys = new KeyList();; keys.clear()) {
      const args = generator(choose);
      const request = this.parse(args);
      const { command } = request;
      if (!namesKeys(command) || command.scripts !== undefined || !isPredictable(command.name, args)) continue;
      this.protocol.findKeys(request, keys);
      if (keys.count > 0 && keys.complete) return { args, keyIndexes: [...keys.args.subarray(0, keys.count)], command };
    }
  }

  /** The first two arguments of each way to run a command in a script. */
  scriptCalls(isRead: boolean): readonly Args[] {
    const calls = [["EVAL", ANY_COMMAND], ["EVALSHA", ANY_COMMAND_DIGEST], ["FCALL", "oracle_write"]];
    const reads = [["EVAL_RO", ANY_COMMAND], ["EVALSHA_RO", ANY_COMMAND_DIGEST], ["FCALL_RO", "oracle_read"]];
    return isRead ? [...calls, ...reads] : calls;
  }
}

export function namesKeys({ routing }: Request["command"]): boolean {
  return routing === Routing.Owner || routing === Routing.SameOwner || routing === Routing.Split;
}

function isPredictable(name: string, args: Args): boolean {
  const has = (pattern: RegExp) => args.some((arg) => typeof arg === "string" && pattern.test(arg));
  if (["random", "scan"].includes(comparisonOf(args))) return args.at(-1) === ALL;
  // Patterns stand for other keys.
  if (name.startsWith("sort")) return !has(/^(by|get)$/i);
  // An ID from the clock, or a reply with idle times.
  if (name === "xadd") return !has(/^\*$/);
  if (name === "xreadgroup" || name === "xpending") return !has(/^(claim|idle)$/i);
  return !Object.hasOwn(EXCLUDED, name);
}
