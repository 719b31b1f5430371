/** Scripts that run random commands in a loop, on collections of a chosen size. */
import { Commands } from "../../protocols/redis/oracle/commands.ts";
import { commandName, comparisonOf } from "../../protocols/redis/oracle/comparisons.ts";
import type { Choose } from "../../protocols/redis/oracle/generators/choose.ts";
import type { Args } from "./resp_client.ts";

/** The keys that `filling` writes. The generators of the oracle use them, too. */
export const FILLED_KEYS = ["l", "l1", "t", "h", "z", "z1", "x", "s"] as const;

/** Commands that give each of `FILLED_KEYS` this many elements. All members of `z1` have the same score. */
export function filling(size: number): Args[] {
  const fill = (key: string, words: string): Args => [
    "EVAL",
    `redis.call('DEL', KEYS[1]) for i = 0, ARGV[1] - 1 do redis.call(${words.replace(",", ", KEYS[1],")}) end`,
    ...[1, key, size],
  ];
  return [
    fill("l", "'RPUSH', i"),
    fill("l1", "'RPUSH', i % 7"),
    fill("t", "'SADD', i"),
    fill("h", "'HSET', i, i"),
    fill("z", "'ZADD', i - i % 2, i"),
    fill("z1", "'ZADD', 0, i"),
    fill("x", "'XADD', i .. '-1', 'f', i"),
    fill("s", "'APPEND', '0123456789'"),
    ["XGROUP", "CREATE", "x", "g", 0],
    ["XREADGROUP", "GROUP", "g", "c", "COUNT", 5, "STREAMS", "x", ">"],
    ...["l", "z", "s"].map((key) => ["PEXPIREAT", key, 4_000_000_000_000]),
  ];
}

/**
 * Commands that touch a few elements, with one line for each type. `?` stands for a small number, `$` for one near the
 * size, `#` for either or any in between, and `@` for the next ID.
 */
const NARROW = `
LPOP l, RPOP l, LPOP l ?, RPOP l ?, LPUSH l #, RPUSH l # #, RPUSHX l #, LLEN l, LINDEX l #, LINDEX l -?, RPOPLPUSH l l1,
LMOVE l1 l LEFT RIGHT, LMOVE l l LEFT RIGHT, LMOVE l l RIGHT RIGHT, LMOVE l l2 RIGHT LEFT, LREM l 1 #, LREM l1 -2 ?,
LREM l 0 #, LRANGE l1 0 ?, LRANGE l $ -1, LRANGE l -1? -2, LSET l # x, LSET l -? ?, LTRIM l ? -2, LTRIM l1 0 $, PERSIST l,
LINSERT l BEFORE # ?, LINSERT l1 AFTER ? y, LPOS l #, LPOS l1 ? RANK -2 COUNT 3, LMPOP 2 l2 l RIGHT COUNT 2
HGET h #, HSET h # # # x, HSETNX h # y, HDEL h # #, HINCRBY h # ?, HLEN h, HMGET h # #, HEXISTS h #, HSTRLEN h #, LPOP h,
HINCRBYFLOAT h # 0.5, PEXPIREAT h 400000000000?
SADD t # #, SREM t # #, SCARD t, SISMEMBER t #, SMISMEMBER t # #, SMOVE t t2 #, SMOVE t2 t ?, TYPE t, EXISTS t h, HLEN t
ZADD z # #, ZADD z XX CH # # ? #, ZADD z INCR ? #, ZINCRBY z 0.1 #, ZREM z ? #, ZSCORE z #, ZCARD z, ZPOPMIN z, ZPOPMIN z ?,
ZPOPMAX z ?, ZRANGE z 0 ? WITHSCORES, ZRANGE z -1? -1, ZREVRANGE z ? 1?, ZRANGEBYSCORE z # +inf LIMIT ? ?, ZCOUNT z (? #,
ZREVRANGEBYSCORE z # -inf WITHSCORES LIMIT 0 ?, ZREMRANGEBYSCORE z -inf ?, ZREMRANGEBYSCORE z ($ +inf, ZRANK z #,
ZREVRANK z #, ZREMRANGEBYRANK z 0 ?, ZREMRANGEBYRANK z $ -1, ZRANGE z +inf # BYSCORE REV LIMIT 1 ?, ZMPOP 1 z MAX COUNT 2
ZADD z1 0 #, ZREM z1 #, ZRANGEBYLEX z1 [# + LIMIT 0 ?, ZLEXCOUNT z1 - (#, ZREMRANGEBYLEX z1 - [10, ZRANK z1 #
XADD x @ f #, XADD x MAXLEN $ @ f v, XTRIM x MAXLEN = $, XLEN x, XADD x 1-1 f v, XREVRANGE x + - COUNT ?, XDEL x #-1,
XRANGE x # + COUNT ?, XTRIM x MINID ?, XACK x g ?-1
APPEND s #, SETRANGE s #0 abc, SETBIT s #00 1, GETRANGE s ? 2?, STRLEN s`
  .trim().split(/(?<!,)\n/).map((line) => line.split(/,\s+/));

export class ScriptLoops {
  readonly #commands: Commands;
  #id: number;

  /** `hasLater`: the datastore has the commands of Redis 8.8. */
  constructor(readonly choose: Choose, readonly size: number, hasLater: boolean) {
    this.#commands = new Commands((name) => hasLater && name === "arset");
    this.#id = size + 1000;
  }

  /** A few commands for one type, whose cost doesn't depend on the size. */
  narrow(): Args[] {
    const { choose, size } = this;
    const lines = choose.of([...NARROW, NARROW[0]!, NARROW[3]!]);
    const fill = (sign: string) => {
      const numbers = [choose.below(9), Math.max(1, size + 4 - choose.below(16)), choose.below(size)];
      return sign === "@" ? `${this.#id++}-1` : String(numbers["?$".indexOf(sign)] ?? choose.of(numbers));
    };
    return choose.some(1, 8, () => choose.of(lines).replace(/[?$#@]/g, fill).split(" "));
  }
  /** A few of all commands with keys. `isExact`: only those whose reply is the same on each server. */
  any(isExact: boolean): Args[] {
    const { choose } = this;
    const generator = choose.of(this.#commands.generators);
    return choose.some(1, 8, () => this.#commands.draw(generator, choose).args)
      .filter((args) => !/^b[lrz]/.test(commandName(args)) && (!isExact || comparisonOf(args) === "exact"));
  }
  /** Some of both kinds. */
  mixed(isExact: boolean): Args[] {
    return this.choose.some(1, 3, () => this.choose.onceIn(2) ? this.narrow() : this.any(isExact)).flat();
  }
}
