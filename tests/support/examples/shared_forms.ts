/** Writes whose effects depend on whether there are other datacenters (protocols/redis/effects/shared.ts). */
import { assertEquals } from "@std/assert";
import type { Effect } from "../../../core/effects/effect.ts";
import { effectsForOthers } from "../../../core/replication/log/merge.ts";
import type { Args } from "../resp_client.ts";

interface Replica {
  execute(args: Args): { effects: readonly Effect[] } | Promise<{ effects: readonly Effect[] }>;
  apply(effects: readonly Effect[]): unknown;
  read(...args: Args): string | Promise<string>;
}

const many = (count: number) => Array.from({ length: count }, (_, i) => `${i} m${i}`).join(" ");
const SETUP = [
  "DEL a b z w y s t",
  "SADD a m n",
  "ZADD z 1 a 2 b 3 c 4 d",
  "ZADD w 0 a 0 b 0 c",
  `ZADD y ${many(1100)}`,
  ...["s", "t"].flatMap((key) => [
    ...[1, 2, 3].map((id) => `XADD ${key} ${id}-0 f v`),
    `XGROUP CREATE ${key} f 0`,
    `XGROUP CREATE ${key} g 0`,
    `XREADGROUP GROUP g old COUNT 1 STREAMS ${key} >`,
  ]),
];
const READS = [
  ...["a", "b"].map((key) => `SMISMEMBER ${key} m n`),
  ...["z", "w", "y"].map((key) => `ZRANGE ${key} 0 -1`),
  ...["s", "t"].map((key) => `XINFO STREAM ${key} FULL`),
];
const claim = (key: string, ids: string) => `XCLAIM ${key} g c 0 ${ids} RETRYCOUNT 1 FORCE JUSTID`;

/** A write, and what other datacenters get: without polls and times, and without a query if that differs. */
const cases: readonly (readonly [string, string, string?])[] = [
  ["SMOVE a b m", "SREM a m; SADD b m"],
  ["SMOVE a a m", "SADD a m"],
  ["SMOVE a b x", ""],
  ["SMOVE a z m", ""],
  ["ZREMRANGEBYSCORE z (1 3", "ZREM z b c"],
  ["ZREMRANGEBYSCORE z 9 +inf", ""],
  ["ZREMRANGEBYSCORE z x y", ""],
  ["ZREMRANGEBYSCORE y -inf +inf", "ZREMRANGEBYSCORE y -inf +inf"],
  ["ZREMRANGEBYLEX w - [b", "ZREM w a b"],
  ["ZREMRANGEBYRANK z 1 2", "ZREM z b c"],
  ["ZREMRANGEBYRANK z 0 -4", "ZREM z a"],
  ["ZREMRANGEBYRANK z -2 -1", "ZREM z c d"],
  ["ZREMRANGEBYRANK z -9 1", "ZREM z a b"],
  ["ZREMRANGEBYRANK z 3 9223372036854775807", "ZREM z d"],
  ["ZREMRANGEBYRANK z x 1", ""],
  ["ZREMRANGEBYRANK a 0 1", ""],
  ["ZREMRANGEBYRANK y 0 -101", "ZREMRANGEBYRANK y 0 -101"],
  [
    "XREADGROUP GROUP g c COUNT 9 STREAMS s >",
    `${claim("s", "2-0 3-0")}; XGROUP SETID s g 3-0 ENTRIESREAD 3`,
    `${claim("s", "2-0 3-0")}; XCLAIM s g c 0 LASTID 3-0`,
  ],
  [
    "XREADGROUP GROUP g c COUNT 1 NOACK STREAMS s t > >",
    "XGROUP SETID s g 2-0 ENTRIESREAD 2; XGROUP SETID t g 2-0 ENTRIESREAD 2",
    "XCLAIM s g c 0 LASTID 2-0; XCLAIM t g c 0 LASTID 2-0",
  ],
  ["XREADGROUP GROUP g old STREAMS s 0", "XCLAIM s g old 0 1-0"],
  ["XREADGROUP GROUP g new STREAMS s 0", ""],
  ["XREADGROUP GROUP none c STREAMS s >", ""],
  ["XGROUP CREATE s h $", "XGROUP CREATE s h 3-0", "XGROUP CREATE s h $"],
  ["XGROUP SETID s g $", "XGROUP SETID s g 3-0", "XGROUP SETID s g $"],
];

export const forms = {
  alone: (args: Args): Args => args,
  transaction: (args: Args): Args => ["MULTI", 3, 2, "EXISTS", "a", args.length, ...args, 2, "EXISTS", "b"],
  script: (args: Args): Args => ["EVAL", "return redis.pcall(unpack(ARGV))", 0, ...args],
};

function show(effects: readonly Effect[]): string {
  const lines = effects.map(({ bytes }) =>
    new TextDecoder().decode(bytes).split("\r\n").filter((_, i) => i > 0 && i % 2 === 0).join(" ")
  );
  return lines.filter((line) => !line.endsWith("551614")).join("; ").replaceAll(/ TIME \d+/g, "");
}

/** `primary` must have other datacenters. With `lacksGroups`, it can't query consumer groups. */
export async function checkSharedForms(
  primary: Replica,
  follower: Replica,
  form: (args: Args) => Args,
  lacksGroups = false,
): Promise<void> {
  for (const [write, expected, withoutQuery = expected] of cases) {
    for (const line of SETUP) await follower.apply((await primary.execute(line.split(" "))).effects);
    const { effects } = await primary.execute(form(write.split(" ")));
    assertEquals(show(effectsForOthers(effects)), lacksGroups ? withoutQuery : expected, write);
    if (effects.length > 0) await follower.apply(effects);
    for (const read of READS) {
      const replies = await Array.fromAsync([primary, follower], (replica) => replica.read(...read.split(" ")));
      const [here, there] = replies.map((reply) => reply.replaceAll(/:\d{13}\r/g, ""));
      assertEquals(there, here, `${write}, ${read}`);
    }
  }
}
