/**
 * The requests that a C Dynomite node accepts, as measured on version 0.6.21. Any other request makes it close the
 * connection, which fails all requests in flight there, so such requests aren't sent to it.
 */
import type { Request } from "../../../core/pipeline/request.ts";
import { buildRequest, findWord } from "../wire/build_request.ts";
import { hasCaller } from "../wire/caller_codec.ts";
import { numberAt } from "../wire/transaction_codec.ts";
import type { CommandTable } from "./command_table.ts";

/** Number of arguments after the name, and after the subcommand if there is one. */
type Arity = readonly [min: number, max: number];

const MANY = Number.MAX_SAFE_INTEGER;

/** GEOPOS is missing because of its nested reply: see nestedReplyOptions. */
const byArity: readonly (readonly [Arity, string])[] = [
  // C parses the argument of PING as another request, and then assigns replies to the wrong requests.
  [[0, 0], "ping script|flush script|kill"],
  [[0, 1], "info"],
  [
    [1, 1],
    "decr dump get hgetall hkeys hlen hvals incr keys llen lpop persist pfcount pttl rpop scard smembers srandmember " +
    "strlen ttl type zcard script|exists script|load",
  ],
  [
    [1, MANY],
    "bitcount del exists geoadd geodist geohash georadius georadiusbymember hdel hmget hmset hscan " +
    "json.arrappend json.arrinsert json.arrlen json.del json.get json.mget json.objkeys json.objlen json.set json.type " +
    "lpush mget pfadd rpush sadd scan sdiff sdiffstore set sinter sinterstore sort spop srem sscan sunion sunionstore " +
    "zadd zinterstore zrange zrangebylex zrangebyscore zrem zrevrange zrevrangebylex zrevrangebyscore zscan zunionstore",
  ],
  [
    [2, 2],
    "append decrby expire expireat getbit getset hexists hget incrby incrbyfloat lindex lpushx pexpire pexpireat " +
    "rpoplpush rpushx setnx sismember zrank zrevrank zscore",
  ],
  [[2, MANY], "mset"],
  [
    [3, 3],
    "getrange hincrby hincrbyfloat hset hsetnx lrange lrem lset ltrim psetex restore setbit setex setrange smove zcount " +
    "zincrby zlexcount zremrangebylex zremrangebyrank zremrangebyscore",
  ],
  [[3, MANY], "eval evalsha"],
  [[4, 4], "linsert"],
];

/**
 * Options of GEORADIUS with nested arrays in the reply. C miscounts those, and assigns later replies to the wrong
 * requests.
 */
const nestedReplyOptions = ["withcoord", "withdist", "withhash"];

/**
 * Which arguments C parses as keys. It closes the connection for an empty key, and hangs on one larger than its buffer.
 */
const KeyRule = { None: 0, First: 1, All: 2, Pairs: 3, Script: 4 } as const;
type KeyRule = typeof KeyRule[keyof typeof KeyRule];

const ruleByName: Readonly<Record<string, KeyRule>> = {
  ping: KeyRule.None,
  info: KeyRule.None,
  "script|exists": KeyRule.None,
  "script|flush": KeyRule.None,
  "script|kill": KeyRule.None,
  "script|load": KeyRule.None,
  del: KeyRule.All,
  exists: KeyRule.All,
  mget: KeyRule.All,
  mset: KeyRule.Pairs,
  eval: KeyRule.Script,
  evalsha: KeyRule.Script,
};

/** With the default `mbuf_size: 16384`, C accepts a key of 16,300 bytes and hangs at 16,320. */
const KEY_BYTES_MAX = 16_000;

interface Rule {
  readonly arity: Arity;
  readonly keys: KeyRule;
  /** 2 with a subcommand, else 1. */
  readonly nameArgs: number;
}

const rules = new Map<string, Rule>(
  byArity.flatMap(([arity, names]) =>
    names.split(" ").map((name) =>
      [name, { arity, keys: ruleByName[name] ?? KeyRule.First, nameArgs: name.includes("|") ? 2 : 1 }] as const
    )
  ),
);

/** True if a C Dynomite node handles this request correctly. */
export function isLegacy(request: Request): boolean {
  const rule = rules.get(request.command.name);
  if (rule === undefined || hasCaller(request)) return false;
  const { arity, keys, nameArgs } = rule;
  const { argCount } = request;
  const given = argCount - nameArgs;
  if (given < arity[0] || given > arity[1]) return false;
  switch (keys) {
    case KeyRule.First:
      return areKeys(request, 1, 2, 1) && !(isGeoSearch(request) && hasNestedReply(request));
    case KeyRule.All:
      return areKeys(request, 1, argCount, 1);
    case KeyRule.Pairs:
      return given % 2 === 0 && areKeys(request, 1, argCount, 2);
    case KeyRule.Script: {
      const count = numberAt(request, 2);
      return count > 0 && count <= argCount - 3 && areKeys(request, 3, 3 + count, 1);
    }
    default:
      return true;
  }
}

/** Commands that C Dynomite knows by another name only. The arguments and replies are the same. */
const olderNames: ReadonlyMap<string, string> = new Map([
  ["unlink", "del"],
  ["touch", "exists"],
  ["substr", "getrange"],
  ["sort_ro", "sort"],
  ["eval_ro", "eval"],
  ["evalsha_ro", "evalsha"],
  ["georadius_ro", "georadius"],
  ["georadiusbymember_ro", "georadiusbymember"],
]);

/** Returns the request under the command name that C Dynomite knows, or undefined if it has no older name. */
export function legacyForm(request: Request, table: CommandTable): Request | undefined {
  const name = olderNames.get(request.command.name);
  if (name === undefined || hasCaller(request)) return undefined;
  const args = Array.from({ length: request.argCount - 1 }, (_, i) => request.arg(i + 1));
  const renamed = buildRequest(table.find(name)!, name.toUpperCase(), ...args);
  renamed.copyOrigin(request);
  return renamed;
}

function isGeoSearch({ command: { name } }: Request): boolean {
  return name === "georadius" || name === "georadiusbymember";
}
function hasNestedReply(request: Request): boolean {
  return nestedReplyOptions.some((option) => findWord(request, option, 4) > 0);
}

/** True if every `step`th argument in [from, to) is a valid key. */
function areKeys(request: Request, from: number, to: number, step: number): boolean {
  for (let arg = from; arg < to; arg += step) {
    const length = request.argEnd(arg) - request.argStart(arg);
    if (length === 0 || length > KEY_BYTES_MAX) return false;
  }
  return true;
}
