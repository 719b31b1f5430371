/**
 * Commands and options that came after Redis 7.0, mixed with older ones to which Redis 8.8 still gives the same
 * replies.
 */
import type { Arg, Args } from "../resp_client.ts";
import type { Choose } from "./choose.ts";
import type { Generator } from "./mod.ts";

function anyOf(...commands: readonly Generator[]): Generator {
  return (choose) => choose.of(commands)(choose);
}

/** Usually one of a few values, so that conditions such as IFEQ often hold. */
const value = (choose: Choose): Arg => choose.onceIn(4) ? choose.value() : choose.of(["", "1", "7"]);
/** The digests of "" and "1", and a digest that matches no value. */
const digests = ["2d06800538d394c2", "2D06800538D394C2", "65cd25028f98f158", "0123456789abcdef"];

function comparison(choose: Choose): Args {
  return choose.onceIn(2)
    ? [choose.of(["IFEQ", "IFNE"]), value(choose)]
    : [choose.of(["IFDEQ", "IFDNE"]), choose.of(digests)];
}

function time(choose: Choose): Args {
  return choose.of([
    ["EX", choose.secondsFromNow()],
    ["PX", choose.millisecondsFromNow()],
    ["EXAT", choose.futureSeconds()],
    ["PXAT", choose.futureMilliseconds()],
  ]);
}

function increx(choose: Choose): Args {
  const isFloat = choose.onceIn(3);
  const number = () => isFloat ? choose.float() : choose.number();
  const options = choose.options(
    3,
    ["LBOUND", number()],
    ["UBOUND", number()],
    ["SATURATE"],
    choose.onceIn(8) ? ["EXAT", choose.pastSeconds()] : choose.onceIn(5) ? ["PERSIST"] : time(choose),
  );
  const increment = isFloat ? ["BYFLOAT", number()] : choose.maybe(2, "BYINT", number());
  return ["INCREX", choose.key("string"), ...increment, ...options, ...choose.maybe(6, "ENX")];
}

const strings = anyOf(
  (choose) => ["SET", choose.key("string"), value(choose)],
  (choose) => [
    "SET",
    choose.key("string"),
    value(choose),
    ...comparison(choose),
    ...choose.options(6, ["GET"], ["KEEPTTL"], time(choose), comparison(choose)),
  ],
  (choose) => [choose.of(["GET", "DIGEST", "PEXPIRETIME"]), choose.key("string")],
  (choose) => ["DELEX", choose.key("string"), ...(choose.onceIn(5) ? [] : comparison(choose))],
  (choose) => {
    const pairs = choose.some(1, 3, () => [choose.key("string"), value(choose)]);
    return ["MSETEX", pairs.length, ...pairs.flat(), ...choose.options(4, ["NX"], ["XX"], ["KEEPTTL"], time(choose))];
  },
  increx,
  increx,
  (choose) => [
    "BITOP",
    choose.word(choose.of(["DIFF", "DIFF1", "ANDOR", "ONE"])),
    ...choose.some(2, 5, () => choose.key("string")),
  ],
  (choose) => ["SADD", choose.anyKey(), "a"],
);

const sortedSets = anyOf(
  (choose) => ["ZADD", choose.key("zset"), choose.below(9), choose.member()],
  (choose) => ["SADD", choose.key("set"), choose.member()],
  (choose) => [choose.of(["ZRANK", "ZREVRANK"]), choose.key("zset"), choose.member(), choose.word("WITHSCORE")],
  (choose) => [
    ...choose.of([["ZUNION"], ["ZINTER"], ["ZUNIONSTORE", "z2"], ["ZINTERSTORE", "z2"]]),
    ...[2, choose.key("zset"), choose.key(choose.of(["zset", "set"]))],
    ...choose.maybe(2, "WEIGHTS", 1 + choose.below(5), choose.below(5)),
    ...["AGGREGATE", choose.word("COUNT")],
  ],
  (choose) => ["ZRANGE", choose.key("zset"), 0, -1, "WITHSCORES"],
);

const stream = (choose: Choose): Arg => choose.onceIn(30) ? "none" : "x";
const group = (choose: Choose): Arg => choose.of(["g", "g1"]);
const id = (choose: Choose): Arg => `0-${1 + choose.below(25)}`;
const policy = (choose: Choose): Arg => choose.word(choose.of(["KEEPREF", "DELREF", "ACKED", "ACKED"]));

function deletion(choose: Choose): Args {
  const ids = choose.some(1, 4, () => id(choose));
  return choose.options(1, ["IDS", ids.length, ...ids], ...choose.some(0, 1, () => [policy(choose)]));
}
function trimming(choose: Choose): Args {
  const limit = choose.onceIn(2) ? ["MAXLEN", choose.below(15)] : ["MINID", id(choose)];
  return choose.options(1, limit, [policy(choose)]);
}

/** As a minimum idle time, it selects only the entries that XNACK has released. */
const HOUR_MS = 3_600_000;

function release(choose: Choose): Args {
  const ids = choose.some(1, 4, () => id(choose));
  const options = choose.options(4, ["FORCE"], ["RETRYCOUNT", choose.below(5)]);
  const mode = choose.word(choose.of(["SILENT", "FAIL"]));
  return ["XNACK", stream(choose), group(choose), mode, "IDS", ids.length, ...ids, ...options];
}

const add: Generator = (choose) => ["XADD", "x", ...(choose.onceIn(5) ? trimming(choose) : []), "0-*", "f", "v"];
const streams = anyOf(
  add,
  add,
  add,
  (choose) => choose.onceIn(6) ? ["DEL", "x"] : ["XGROUP", "CREATE", "x", group(choose), 0, "MKSTREAM"],
  (choose) => ["XREADGROUP", "GROUP", group(choose), "c", "COUNT", 1 + choose.below(5), "STREAMS", "x", ">"],
  (choose) => ["XACK", "x", group(choose), ...choose.some(3, 9, () => id(choose))],
  release,
  (choose) => ["XCLAIM", "x", group(choose), "d", HOUR_MS, ...choose.some(3, 9, () => id(choose))],
  (
    choose,
  ) => [
    "XREADGROUP",
    "GROUP",
    group(choose),
    "e",
    ...choose.options(1, ["CLAIM", HOUR_MS]),
    ...choose.options(2, ["COUNT", choose.below(4)], ["NOACK"]),
    "STREAMS",
    "x",
    choose.onceIn(5) ? 0 : ">",
  ],
  (choose) => ["XPENDING", "x", group(choose), "IDLE", HOUR_MS, "-", "+", 20],
  (choose) => ["XDELEX", stream(choose), ...deletion(choose)],
  (choose) => ["XACKDEL", stream(choose), group(choose), ...deletion(choose)],
  (choose) => choose.onceIn(2) ? ["XTRIM", stream(choose), ...trimming(choose)] : ["XRANGE", "x", "-", "+"],
  (choose) => choose.onceIn(2) ? ["XPENDING", "x", group(choose)] : ["XREAD", "STREAMS", stream(choose), "+"],
);

/** The stream's last ID is in the future, so that `*` gives the same IDs everywhere. */
const producers = anyOf(
  () => ["XADD", "p", "99999999999999-*", "f", "v"],
  (choose) => ["XIDMPRECORD", "p", choose.of(["a", "b", ""]), choose.below(5), `99999999999999-${choose.below(30)}`],
  (choose) => ["XADD", "p", "NOMKSTREAM", "IDMP", choose.of(["a", "b", ""]), choose.below(5), "*", "f", "v"],
  (choose) => [
    ...["XADD", "p", "NOMKSTREAM", ...choose.maybe(3, "MAXLEN", 2), "IDMPAUTO", choose.of(["a", "b"]), "*"],
    ...choose.some(1, 2, () => [choose.of(["f", "g"]), choose.of(["1", "2"])]).flat(),
  ],
  (choose) =>
    choose.onceIn(3)
      ? [
        "XCFGSET",
        "p",
        ...choose.options(2, ["IDMP-MAXSIZE", choose.below(4)], ["IDMP-DURATION", choose.of([100, 200])]),
      ]
      : ["XRANGE", "p", "-", "+"],
  (choose) => choose.onceIn(5) ? ["COPY", ...choose.of([["p", "q"], ["q", "p"]]), "REPLACE"] : ["XLEN", "p"],
);

function fields(choose: Choose, withValues = false): Args {
  const all = choose.some(1, 4, () => withValues ? [choose.member(), value(choose)] : [choose.member()]);
  return ["FIELDS", all.length, ...all.flat()];
}

/** Commands for fields that expire. `fieldTime` returns an option such as `EX 100`. */
export function expiringFields(fieldTime: (choose: Choose) => Args): Generator {
  const key = (choose: Choose) => choose.key("hash");
  const names: Readonly<Record<string, string>> = {
    EX: "HEXPIRE",
    PX: "HPEXPIRE",
    EXAT: "HEXPIREAT",
    PXAT: "HPEXPIREAT",
  };
  const expire: Generator = (choose) => {
    const [unit, time] = fieldTime(choose);
    const conditions = choose.some(0, 1, () => [choose.of(["NX", "XX", "GT", "LT"])]);
    return [names[String(unit)]!, key(choose), time!, ...choose.options(1, fields(choose), ...conditions)];
  };
  const set: Generator = (choose) => {
    const options = [[choose.of(["FNX", "FXX"])], ["KEEPTTL"], fieldTime(choose), fieldTime(choose)];
    return [
      "HSETEX",
      key(choose),
      ...choose.options(1, fields(choose, true), ...options.filter(() => choose.onceIn(4))),
    ];
  };
  return anyOf(
    expire,
    expire,
    set,
    set,
    (choose) => ["HGETEX", key(choose), ...choose.options(3, ["PERSIST"], fieldTime(choose)), ...fields(choose)],
    (choose) => [choose.of(["HGETDEL", "HPERSIST"]), key(choose), ...fields(choose)],
    (choose) => [choose.of(["HTTL", "HPTTL", "HEXPIRETIME", "HPEXPIRETIME"]), key(choose), ...fields(choose)],
    (
      choose,
    ) => [choose.of(["HSET", "HSETNX", "HINCRBY", "HINCRBYFLOAT"]), key(choose), choose.member(), choose.below(9)],
    (choose) => [choose.of(["HGET", "HDEL", "HEXISTS", "HSTRLEN"]), key(choose), choose.member()],
    (choose) => [choose.of(["HGETALL", "HLEN", "EXISTS", "HRANDFIELD"]), key(choose)],
    (choose) =>
      choose.of([
        ["RENAME", key(choose), key(choose)],
        ["COPY", key(choose), key(choose), "REPLACE"],
        ["MOVE", key(choose), choose.below(2)],
        ["SET", choose.anyKey(), "text"],
        ["DEL", choose.anyKey(), choose.anyKey()],
      ]),
  );
}

/** An array index: usually small, sometimes near the limits of 32, 53, 63 or 64 bits. */
function position(choose: Choose): Arg {
  if (!choose.onceIn(12)) return choose.below(12);
  return String(choose.of([2n ** 32n, 2n ** 53n, 2n ** 63n, 2n ** 64n - 2n]) + BigInt(choose.below(4) - 2));
}
/** An array element. It never contains a NUL byte, at which `$` matches in Redis. */
function element(choose: Choose): Arg {
  return choose.onceIn(2)
    ? choose.of(["", "a", "b a", "x".repeat(70), "inf", "-inf", "0x10", " 1", choose.number()])
    : choose.of([choose.below(99), choose.below(999) / 100, choose.float(), "Ab"]);
}
function search(choose: Choose): Args {
  const bound = () => choose.onceIn(2) ? choose.of(["-", "+"]) : position(choose);
  const predicates = choose.some(1, 3, () =>
    choose.of([
      [choose.of(["EXACT", "MATCH"]), choose.of(["", "1", "ab", "A", "."])],
      ["GLOB", choose.of(["*", "?", "[A-C]*", "*.?", "*b"])],
      ["RE", choose.of(["^[0-9]+$", "a|B", "\\.[[:digit:]]{2}", "^$", "[^1-5]", "^.{,2}$", "(", "\\<a"])],
    ]));
  const options = choose.options(3, ["AND"], ["OR"], ["NOCASE"], ["WITHVALUES"], ["LIMIT", choose.below(4)]);
  return [bound(), bound(), ...predicates.flat(), ...options];
}

const array = (choose: Choose): Arg => choose.onceIn(30) ? "s1" : choose.of(["r1", "r2"]);
const elements = (choose: Choose): Args => choose.some(1, 5, () => element(choose));
const positions = (choose: Choose): Args => [position(choose), position(choose)];

export const arrays: Generator = anyOf(
  (choose) => ["ARSET", array(choose), position(choose), ...elements(choose)],
  (choose) => ["ARMSET", array(choose), ...choose.some(1, 3, () => [position(choose), element(choose)]).flat()],
  (choose) => ["ARINSERT", array(choose), ...elements(choose)],
  (choose) => ["ARRING", array(choose), 4 + choose.below(5), ...elements(choose)],
  (choose) => ["ARSEEK", array(choose), position(choose)],
  (choose) => [choose.of(["ARDEL", "ARDELRANGE"]), array(choose), ...choose.some(1, 2, () => positions(choose)).flat()],
  (choose) => [choose.of(["ARLEN", "ARCOUNT", "ARNEXT", "TYPE"]), array(choose)],
  (choose) => ["ARGET", array(choose), position(choose)],
  (choose) => [choose.of(["ARMGET", "ARGETRANGE"]), array(choose), ...positions(choose)],
  (choose) => ["ARSCAN", array(choose), ...positions(choose), ...choose.maybe(3, "LIMIT", choose.below(4))],
  (choose) => ["ARLASTITEMS", array(choose), choose.below(12), ...choose.maybe(2, "REV")],
  (choose) => ["ARGREP", array(choose), ...search(choose)],
  (choose) => [
    "AROP",
    array(choose),
    ...positions(choose),
    ...choose.of([["SUM"], ["SUM"], ["MIN"], ["MAX"], ["AND"], ["OR"], ["XOR"], ["USED"], ["MATCH", element(choose)]]),
  ],
  (choose) =>
    choose.of([
      ["COPY", array(choose), array(choose), "REPLACE"],
      ["RENAME", array(choose), array(choose)],
      ["SET", "s1", "text"],
      ["SORT", array(choose)],
    ]),
);

export const laterGenerators: Readonly<Record<string, Generator>> = {
  arrays,
  "later strings": strings,
  "later sorted sets": sortedSets,
  "later streams": streams,
  producers,
  "later hashes": expiringFields((choose) => choose.onceIn(10) ? ["EXAT", choose.pastSeconds()] : time(choose)),
};
