/** The conditions that a server's writes to merged keys are logged with. */
import { assertEquals } from "@std/assert";
import { conditionOf, isNote } from "../../core/effects/conditions.ts";
import type { Effect } from "../../core/effects/effect.ts";
import { decode } from "../../core/lib/bytes.ts";
import { effectsForOthers } from "../../core/replication/log/merge.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { TestRedisReplica } from "../support/redis_replica.ts";
import type { Args } from "../support/resp_client.ts";

const REDIS = "redis-server-8.8";
const T = 4_000_000_000_000;
const FIELD = "FIELDS 1 f";
const alone = (words: string[]): Args => words;
const inScript = (words: string[]): Args => ["EVAL", "return redis.call(unpack(ARGV))", 1, "k", ...words];

function textOf(effect: Effect): string {
  if (!isNote(effect)) return decode(effect.bytes).split("\r\n").filter((_, i) => i > 0 && i % 2 === 0).join(" ");
  const { test, parts } = conditionOf(effect);
  return ["if", test, ...parts].join(" ");
}

testWith([REDIS], "a server's writes keep their conditions, also in scripts", async () => {
  await using stack = new AsyncDisposableStack();
  const replica = stack.use(await TestRedisReplica.open(stack.use(await startRedis({ program: REDIS }))));
  replica.engine.allowLaterCommands(true);
  const logsConditionsOf = ({ key }: { key: string }) => key !== "home";
  replica.effects.logFor({ replicaSet: 77, isWhole: true, owns: () => true, isShared: true, logsConditionsOf });
  const cases: (readonly [before: string, write: string, effects: string, effectsInScript?: string])[] = [
    ["DEL k", "SET k v NX EX 100", "if nx; SET k v PXAT time"],
    ["DEL home", "SET home v NX", "SET home v"],
    [`SET k 0 PXAT ${T}`, "SET k v NX EX 100", ""],
    [`SET k 0 PXAT ${T}`, "SET k v XX KEEPTTL", "if xx; SET k v KEEPTTL"],
    ["SET k EX", "SET k v IFEQ EX PX 90000", "if eq; SET k v PXAT time"],
    ["SET k 0", "DELEX k IFEQ 0", "if eq; DEL k"],
    ["SET k 0", "EXPIRE k 100 NX", "if at; PEXPIREAT k time"],
    ["SET k 0", "EXPIRE k -1 LT", "if at; DEL k"],
    ["HSET k f 1", `HEXPIRE k 100 ${FIELD}`, `if xx f; HSETNX k f 1; HPEXPIREAT k time ${FIELD}`],
    [`HSETEX k PXAT ${T} ${FIELD} 1`, "HPERSIST k FIELDS 2 f g", `if xx f; HSETNX k f 1; HPERSIST k ${FIELD}`],
    [`HSETEX k PXAT ${T} ${FIELD} 1`, "HINCRBY k f 1", `HINCRBY k f 1; if at f; HPEXPIREAT k time ${FIELD}`],
    ["HSET k f 1", `HGETEX k PXAT 1 ${FIELD}`, "if xx f; HDEL k f"],
    ["ZADD k 1 m", "ZADD k NX 2 m 3 n", "if nx n; ZADD k 3 n", "ZADD k NX 2 m 3 n"],
  ];
  for (const form of [alone, inScript]) {
    for (const [before, write, expected, expectedInScript = expected] of cases) {
      for (const command of ["DEL k", before]) await replica.execute(command.split(" "));
      const { effects } = await replica.execute(form(write.split(" ")));
      const sent = effectsForOthers(effects).map(textOf).join("; ").replace(/\d{13}/, "time");
      assertEquals(sent, form === alone ? expected : expectedInScript, write);
    }
  }
});
