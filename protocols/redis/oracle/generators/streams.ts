/** Commands for streams and consumer groups, HyperLogLogs, geo indexes and scripts: those that need a real Redis. */
import type { Arg, Args } from "../resp_client.ts";
import type { Choose } from "./choose.ts";

const stream = (choose: Choose): Arg => choose.of(["x", "x", "x1"]);
const group = (choose: Choose): string => choose.of(["g", "g", "g1"]);
const consumer = (choose: Choose): string => choose.of(["c", "d", "e"]);
/** One of a few stream IDs, so that it often matches an entry. */
const id = (choose: Choose): string => `0-${1 + choose.below(40)}`;
const nextId = (choose: Choose): string => choose.onceIn(40) ? "*" : choose.onceIn(10) ? id(choose) : "0-*";

function trimming(choose: Choose): Arg[] {
  const [strategy, threshold] = choose.onceIn(3) ? ["MINID", id(choose)] : ["MAXLEN", choose.below(12)];
  return choose.onceIn(2)
    ? [strategy!, "~", threshold!, ...choose.maybe(3, "LIMIT", choose.below(20))]
    : [strategy!, ...choose.maybe(2, "="), threshold!];
}

const commands: readonly ((choose: Choose) => Args)[] = [
  ...Array<(choose: Choose) => Args>(4).fill((choose) => [
    "XADD",
    stream(choose),
    ...choose.maybe(6, "NOMKSTREAM"),
    ...(choose.onceIn(4) ? trimming(choose) : []),
    nextId(choose),
    "f",
    choose.value(),
  ]),
  (choose) => ["XADD", stream(choose), nextId(choose), "f", "v", "g", "w"],
  (choose) => ["XTRIM", stream(choose), ...trimming(choose)],
  (choose) => ["XDEL", stream(choose), ...choose.some(1, 3, () => id(choose))],
  (choose) => [
    "XGROUP",
    "CREATE",
    stream(choose),
    group(choose),
    choose.of(["$", "0", id(choose)]),
    ...choose.options(3, ["MKSTREAM"], ["ENTRIESREAD", choose.below(5)]),
  ],
  (choose) => ["XGROUP", "SETID", stream(choose), group(choose), choose.of(["$", "0", id(choose)])],
  (choose) => ["XGROUP", choose.of(["CREATECONSUMER", "DELCONSUMER"]), stream(choose), group(choose), consumer(choose)],
  (choose) => choose.onceIn(3) ? ["XGROUP", "DESTROY", stream(choose), group(choose)] : ["XLEN", stream(choose)],
  ...Array<(choose: Choose) => Args>(3).fill((choose) => [
    "XREADGROUP",
    "GROUP",
    group(choose),
    consumer(choose),
    ...choose.options(3, ["COUNT", 1 + choose.below(4)], ["NOACK"]),
    "STREAMS",
    ...(choose.onceIn(4) ? ["x", "x1", ">", choose.of([">", "0"])] : [stream(choose), choose.of([">", ">", "0"])]),
  ]),
  (choose) => ["XACK", stream(choose), group(choose), ...choose.some(1, 3, () => id(choose))],
  (choose) => [
    "XCLAIM",
    stream(choose),
    group(choose),
    consumer(choose),
    choose.of([0, 0, 1_000_000]),
    ...choose.some(1, 4, () => id(choose)),
    ...choose.options(4, ["IDLE", 100_000], ["RETRYCOUNT", choose.below(9)], ["FORCE"], ["JUSTID"], [
      "LASTID",
      id(choose),
    ]),
  ],
  (choose) => [
    "XAUTOCLAIM",
    stream(choose),
    group(choose),
    consumer(choose),
    choose.of([0, 0, 1_000_000]),
    choose.of(["0", id(choose)]),
    ...choose.options(3, ["COUNT", 1 + choose.below(4)], ["JUSTID"]),
  ],
  (choose) => choose.onceIn(4) ? ["XSETID", stream(choose), `0-${40 + choose.below(9)}`] : ["DEL", stream(choose)],
  (choose) => ["PFADD", choose.of(["p", "p1"]), ...choose.some(0, 4, () => choose.member())],
  (choose) => ["PFMERGE", choose.of(["p", "p1"]), choose.of(["p", "p1"])],
  (choose) => ["GEOADD", "geo", choose.below(180), choose.below(80), choose.of(["a", "b", "c", "d"])],
  (choose) => [
    "GEORADIUS",
    "geo",
    choose.below(180),
    choose.below(80),
    choose.below(9000),
    "km",
    ...choose.options(2, ["COUNT", 2], ["ASC"], [choose.of(["STORE", "STOREDIST"]), "geo1"]),
  ],
  (
    choose,
  ) => [
    "RESTORE",
    choose.anyKey(),
    choose.of([0, choose.millisecondsFromNow()]),
    restored,
    ...choose.maybe(2, "REPLACE"),
  ],
  script,
  script,
];

/** The payload of DUMP for the string "10". */
const restored = new Uint8Array([0, 0xc0, 10, 10, 0, 0x6e, 0x9f, 0x57, 0x45, 0x0e, 0xae, 0x63, 0xbb]);

const scripts: readonly string[] = [
  "return redis.call('SET', KEYS[1], ARGV[1])",
  "return redis.call('SET', KEYS[1], ARGV[1], 'EX', 1000)",
  "return redis.call('SET', KEYS[1], redis.call('TIME')[2])",
  "redis.call('SADD', KEYS[1], 1, 2, 3) return redis.call('SPOP', KEYS[1])",
  "redis.call('SET', KEYS[1], 1) return redis.call('LPUSH', KEYS[1], 1)",
  "local name = 'INCR' return redis.call(name, KEYS[1])",
  "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) else return 0 end",
  "redis.call('EXPIRE', KEYS[1], 500) return redis.call('XADD', KEYS[2], '*', 'f', 'v')",
  "return redis.call('GET', KEYS[1])",
];

function script(choose: Choose): Args {
  return ["EVAL", choose.of(scripts), 2, choose.anyKey(), stream(choose), choose.number()];
}

export function streams(choose: Choose): Args {
  return choose.of(commands)(choose);
}
