/**
 * What the clients of a stopped cluster wrote, and what they must read afterwards. The fixtures already hold these
 * writes, so never change a row: add one, with the release that first writes it.
 */
import { assertEquals } from "@std/assert";
import type { Version } from "../../../core/contracts/cluster_version.ts";
import type { Args, RespClient } from "../resp_client.ts";
import type { RespValue } from "../resp_value.ts";

/** A text stands for its words. */
type Command = string | Args;

export interface Row {
  /** The first release whose fixtures have the row. */
  readonly since: Version;
  readonly writes: readonly Command[];
  /** Each reply as its strings and numbers, separated by spaces. */
  readonly reads: readonly (readonly [Command, reply: string])[];
}

const YEAR_2100 = Date.UTC(2100, 0);
const PIPELINE = 100;

const range = (length: number) => [...Array(length).keys()];
/** Integers, and texts that look like them, because packed collections store integers in another form. */
const elementOf = (i: number) => [`${i}`, `-${i}`, `0${i}`, `${2n ** 63n - 9n + BigInt(i)}`][i % 4]!;

/** A key of each type, with names that begin with `p`. */
export function dataTypes(p: string): Row[] {
  const binary = new Uint8Array([0, 13, 10, 128, 255]);
  return [
    {
      since: 1,
      writes: [
        `SET ${p}string old`,
        `SET ${p}string new`,
        `APPEND ${p}string er`,
        ["SET", `${p}binary`, binary],
        ["SET", `${p}empty`, ""],
        `INCRBY ${p}counter 40`,
        `INCRBY ${p}counter 2`,
        `SETBIT ${p}bitmap 100000 1`,
        `SET ${p}deleted x`,
        `DEL ${p}deleted`,
        `SET ${p}expiring x`,
        `PEXPIREAT ${p}expiring ${YEAR_2100}`,
        `RPUSH ${p}list a b c d`,
        `LPOP ${p}list`,
        `PEXPIREAT ${p}list ${YEAR_2100 + 1}`,
        `HSET ${p}hash a 1 b 2 c 3`,
        `HDEL ${p}hash b`,
        `SADD ${p}set a b c`,
        `SREM ${p}set b`,
        `ZADD ${p}zset 1.5 a -inf b 3 c`,
        `ZINCRBY ${p}zset 1 c`,
      ],
      reads: [
        [`GET ${p}string`, "newer"],
        [`GET ${p}binary`, String.fromCharCode(...binary)],
        [`EXISTS ${p}empty`, "1"],
        [`GET ${p}counter`, "42"],
        [`BITPOS ${p}bitmap 1`, "100000"],
        [`EXISTS ${p}deleted`, "0"],
        [`PTTL ${p}string`, "-1"],
        [`PEXPIRETIME ${p}expiring`, `${YEAR_2100}`],
        [`LRANGE ${p}list 0 -1`, "b c d"],
        [`PEXPIRETIME ${p}list`, `${YEAR_2100 + 1}`],
        [`HGETALL ${p}hash`, "a 1 c 3"],
        [`SMISMEMBER ${p}set a b c`, "1 0 1"],
        [`ZRANGE ${p}zset 0 -1 WITHSCORES`, "b -inf a 1.5 c 4"],
      ],
    },
    {
      since: 2,
      writes: [
        `PFADD ${p}hyperloglog a b c`,
        `GEOADD ${p}geo 13.361389 38.115556 Palermo`,
        ...[1, 2, 3, 4].map((i) => `XADD ${p}stream ${i}-1 field ${i}`),
        `XDEL ${p}stream 4-1`,
        `XGROUP CREATE ${p}stream group 0`,
        `XREADGROUP GROUP group alice COUNT 2 STREAMS ${p}stream >`,
        `XACK ${p}stream group 1-1`,
        ["EVAL", "return redis.call('INCRBY', KEYS[1], 7)", 1, `${p}scripted`],
        ...["SELECT 3", `SET ${p}string three`, "SELECT 14", `SADD ${p}string fourteen`, "SELECT 0"],
      ],
      reads: [
        [`PFCOUNT ${p}hyperloglog`, "3"],
        [`GEOHASH ${p}geo Palermo`, "sqc8b49rny0"],
        [`XRANGE ${p}stream - +`, "1-1 field 1 2-1 field 2 3-1 field 3"],
        [`XPENDING ${p}stream group`, "1 2-1 2-1 alice 1"],
        [`GET ${p}scripted`, "7"],
        ["SELECT 3", "OK"],
        [`GET ${p}string`, "three"],
        ["SELECT 14", "OK"],
        [`SMEMBERS ${p}string`, "fourteen"],
        ["SELECT 0", "OK"],
      ],
    },
  ];
}

/** What the embedded engine can store, but Redis 7.0 can't. */
export function laterDataTypes(p: string): Row[] {
  return [
    {
      since: 3,
      writes: [`HSET ${p}fields a 1 b 2`, `HPEXPIREAT ${p}fields ${YEAR_2100} FIELDS 1 b`],
      reads: [[`HGETALL ${p}fields`, "a 1 b 2"], [`HPEXPIRETIME ${p}fields FIELDS 2 a b`, `-1 ${YEAR_2100}`]],
    },
    { since: 4, writes: [`ARSET ${p}array 5 a b`], reads: [[`ARGETRANGE ${p}array 5 6`, "a b"]] },
  ];
}

/** Collections on both sides of the sizes at which their form in memory changes. */
export const collections: readonly Row[] = [128, 129, 513].map((size) => {
  const [numbers, elements] = [range(size), range(size).map(elementOf)];
  const pairs = elements.flatMap((element, i) => [element, i]);
  return {
    since: 2,
    writes: [
      ["HSET", `hash${size}`, ...pairs],
      ["SADD", `integers${size}`, ...numbers],
      ["SADD", `set${size}`, ...elements],
      ["ZADD", `zset${size}`, ...pairs.toReversed()],
      ["RPUSH", `list${size}`, ...elements],
      ...size > 129 ? [] : elements.map((element, i) => `XADD stream${size} ${i}-1 a ${element}`),
    ],
    reads: [
      [`HLEN hash${size}`, `${size}`],
      [["HMGET", `hash${size}`, ...elements], numbers.join(" ")],
      [`SORT integers${size}`, numbers.join(" ")],
      [`SORT set${size} ALPHA`, elements.toSorted().join(" ")],
      [`ZRANGE zset${size} 0 -1 WITHSCORES`, pairs.join(" ")],
      [`LRANGE list${size} 0 -1`, elements.join(" ")],
      [`XRANGE stream${size} - +`, size > 129 ? "" : elements.map((element, i) => `${i}-1 a ${element}`).join(" ")],
    ],
  };
});

/** A list that is compacted in parts, and a value that takes another path into the file, and fills a segment. */
export const largeValues: readonly Row[] = [{
  since: 2,
  writes: [["RPUSH", "large list", ...range(6_000).map((i) => i % 7)], ["SET", "large string", "v".repeat(5e6)]],
  reads: [
    [["LRANGE", "large list", 0, -1], range(6_000).map((i) => i % 7).join(" ")],
    [["GET", "large string"], "v".repeat(5e6)],
  ],
}];

/** In a sharded cluster, it spans shards. */
export const transaction: readonly Row[] = [{
  since: 4,
  writes: ["MULTI", ...range(8).map((i) => `INCRBY part${i} ${i}`), "EXEC"],
  reads: [[["MGET", ...range(8).map((i) => `part${i}`)], range(8).join(" ")]],
}];

/** Deletions of many keys at once have records of their own. */
export const flushedDatabase: readonly Row[] = [{
  since: 2,
  writes: ["SELECT 1", ["MSET", ...range(20).flatMap((i) => [i, i])], "FLUSHDB", "SET kept 1", "SELECT 0"],
  reads: [["SELECT 1", "OK"], ["KEYS *", "kept"], ["SELECT 0", "OK"]],
}];

const libraryOf = (name: string, result: number) =>
  `#!lua name=${name}\nredis.register_function('${name}', function() return ${result} end)`;

export const functions: readonly Row[] = [
  {
    since: 2,
    writes: [
      ["FUNCTION", "LOAD", libraryOf("answer", 41)],
      ["FUNCTION", "LOAD", "REPLACE", libraryOf("answer", 42)],
      ["FUNCTION", "LOAD", libraryOf("deleted", 0)],
      "FUNCTION DELETE deleted",
    ],
    reads: [["FCALL answer 0", "42"], ["FCALL deleted 0", "ERR Function not found"]],
  },
];

/** Functions, users and settings. */
export const definitions: readonly Row[] = [
  ...functions,
  {
    since: 4,
    writes: [
      "ACL SETUSER reader on >reader-password ~early:* +get",
      "ACL SETUSER deleted on nopass",
      "ACL DELUSER deleted",
      "CONFIG SET notify-keyspace-events Exe",
      "CONFIG SET maxmemory-policy volatile-ttl",
    ],
    reads: [
      ["ACL USERS", "default reader"],
      ["ACL DRYRUN reader GET early:string", "OK"],
      ["CONFIG GET notify-keyspace-events", "notify-keyspace-events xeE"],
      ["CONFIG GET maxmemory-policy", "maxmemory-policy volatile-ttl"],
    ],
  },
  {
    since: 6,
    writes: ["CONFIG SET slowlog-max-len 77"],
    reads: [["CONFIG GET slowlog-max-len", "slowlog-max-len 77"]],
  },
];

const argsOf = (command: Command) => typeof command === "string" ? command.split(" ") : command;
const flatten = (reply: RespValue): string[] => reply.items?.flatMap(flatten) ?? [reply.text];

/** Sends the writes of those `rows` that `release` has. Throws if one fails. */
export async function writeRows(client: RespClient, release: Version, rows: readonly Row[]): Promise<void> {
  const commands = rows.flatMap(({ since, writes }) => since <= release ? writes.map(argsOf) : []);
  for (let start = 0; start < commands.length; start += PIPELINE) {
    const replies = await client.pipeline(commands.slice(start, start + PIPELINE));
    for (const [i, { type, text }] of replies.entries()) {
      if (type === "-") throw new Error(`${commands[start + i]!.slice(0, 3).join(" ")} failed: ${text}`);
    }
  }
}

/** Throws unless the reads of those `rows` that `release` has get their replies. */
export async function checkRows(client: RespClient, release: Version, rows: readonly Row[]): Promise<void> {
  const reads = rows.flatMap(({ since, reads }) => since <= release ? reads : []);
  const replies = await client.pipeline(reads.map(([command]) => argsOf(command)));
  for (const [i, [command, expected]] of reads.entries()) {
    const actual = flatten(replies[i]!).join(" ");
    if (actual === expected) continue;
    const name = argsOf(command).slice(0, 3).join(" ");
    // A diff of megabytes takes too long.
    assertEquals(actual.slice(0, 1_000), expected.slice(0, 1_000), name);
    throw new Error(`${name}: the reply differs after its first 1,000 bytes`);
  }
}
