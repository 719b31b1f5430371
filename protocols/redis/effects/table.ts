/**
 * How each write of Redis 7.0 is logged, and some later ones, as data: see core/effects/effect_codec.ts. The order of the command table is that of
 * Redis; here commands with the same effect stand together. Subcommands are `container|subcommand`.
 */

/** For commands that have the same result on equal copies. The reply may say that nothing has changed. */
export type AsIsRule = "as is" | "as is, unless 0" | "as is, unless empty";

/** Rules that have a function of their own (writers.ts). */
export type WrittenRule =
  | "set"
  | "getset"
  | "setnx"
  | "hsetnx"
  | "msetnx"
  | "getdel"
  | "conditional deletion"
  | "getex"
  | "expire"
  | "restore"
  | "spop"
  | "incrbyfloat"
  | "hincrbyfloat"
  | "blocking pop"
  | "blocking multi-pop"
  | "blocking move"
  | "bitfield"
  | "store"
  | "xadd"
  | "xtrim"
  | "xreadgroup"
  | "xclaim"
  | "xautoclaim"
  | "deletion of messages";

/**
 * - `values`: its effect isn't known. Replicas get the values of its keys.
 * - `fields`: they get the fields of a hash that it names (fields.ts).
 */
export type EffectRule = AsIsRule | WrittenRule | "script" | "transaction" | "values" | "fields";

const commands: readonly (readonly [rule: EffectRule, names: string])[] = [
  [
    "as is",
    `append bitop decr decrby geoadd geosearchstore hincrby hmset hset incr incrby lpush lset ltrim mset pfmerge rename rpush
     sdiffstore setbit setrange sinterstore sunionstore xgroup|create xgroup|delconsumer xgroup|setid xsetid zdiffstore
     zincrby zinterstore zrangestore zunionstore json.arrappend json.arrinsert`,
  ],
  [
    "as is, unless 0",
    `copy del hdel linsert lpushx lrem move persist pfadd renamenx rpushx sadd smove srem unlink xack xdel
     xgroup|createconsumer xgroup|destroy zrem zremrangebylex zremrangebyrank zremrangebyscore json.del`,
  ],
  ["as is, unless empty", "lmove lmpop lpop rpop rpoplpush zadd zmpop zpopmax zpopmin json.set"],
  // At every node: they have no key.
  ["as is", "flushall flushdb swapdb script|flush script|kill script|load"],
  ["as is", "function|delete function|flush function|kill function|load function|restore"],
  ["set", "set setex psetex"],
  ["getset", "getset"],
  ["setnx", "setnx"],
  ["hsetnx", "hsetnx"],
  ["msetnx", "msetnx"],
  ["getdel", "getdel"],
  ["getex", "getex"],
  ["expire", "expire expireat pexpire pexpireat"],
  ["restore", "restore"],
  ["spop", "spop"],
  ["incrbyfloat", "incrbyfloat"],
  ["hincrbyfloat", "hincrbyfloat"],
  ["blocking pop", "blpop brpop bzpopmax bzpopmin"],
  ["blocking multi-pop", "blmpop bzmpop"],
  ["blocking move", "blmove brpoplpush"],
  ["bitfield", "bitfield"],
  ["store", "georadius georadiusbymember sort"],
  ["xadd", "xadd"],
  ["xtrim", "xtrim"],
  ["xreadgroup", "xreadgroup"],
  ["xclaim", "xclaim"],
  ["xautoclaim", "xautoclaim"],
  ["script", "eval evalsha fcall"],
  // Of later versions.
  ["conditional deletion", "delex delifeq"],
  ["deletion of messages", "xackdel xdelex"],
  ["fields", "hexpire hpexpire hexpireat hpexpireat hpersist hsetex hgetex hgetdel"],
];

export const effectRules: ReadonlyMap<string, EffectRule> = new Map(
  commands.flatMap(([rule, names]) => names.trim().split(/\s+/).map((name) => [name, rule] as const)),
);

/** Writes that can have a relative expiry time, with the number of arguments that this takes. */
export const expiringCommands: ReadonlyMap<string, number> = new Map([
  ["set", 5],
  ["setex", 4],
  ["psetex", 4],
  ["getex", 4],
  ["expire", 3],
  ["pexpire", 3],
  ["restore", 4],
]);
