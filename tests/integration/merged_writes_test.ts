/** What a server's writes to merged keys send to other datacenters, and which of them are refused. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { decode } from "../../core/lib/bytes.ts";
import { effectsForOthers } from "../../core/replication/log/merge.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { TestRedisReplica } from "../support/redis_replica.ts";
import type { Args } from "../support/resp_client.ts";

const REDIS = "redis-server-8.8";
const REMEDY = "dynomite home PREFIX DATACENTER";
const alone = (words: string[]): Args => words;
const inScript = (words: string[]): Args => ["EVAL", "return redis.pcall(unpack(ARGV))", 2, "k", "home", ...words];

async function open(stack: AsyncDisposableStack): Promise<TestRedisReplica> {
  const replica = stack.use(await TestRedisReplica.open(stack.use(await startRedis({ program: REDIS }))));
  replica.engine.allowLaterCommands(true);
  const merged = { has: ({ key }: { key: string }) => key !== "home", hasOtherProducer: () => false };
  replica.effects.logFor({ replicaSet: 77, isWhole: true, owns: () => true, isShared: true, merged });
  return replica;
}

testWith([REDIS], "the later writes of a server reach other datacenters as changes", async () => {
  await using stack = new AsyncDisposableStack();
  const replica = await open(stack);
  const cases = [
    ["INCREX k BYINT 5", "INCRBY k 5"],
    ["MSETEX 2 k a home b KEEPTTL", "SET k a KEEPTTL; SET home b KEEPTTL"],
    ["XADD k LIMIT 9 MINID ~ 3 6-0 n ~", "XADD k MINID 3 6-0 n ~"],
    ["XADD k DELREF MINID ~ 3 6-0 n b", "XADD k 6-0 n b; XTRIM k MINID 3 delref"],
  ] as const;
  for (const form of [alone, inScript]) {
    for (const [write, expected] of cases) {
      await replica.execute(["DEL", "k"]);
      const { effects } = await replica.execute(form(write.split(" ")));
      const sent = effectsForOthers(effects)
        .map(({ bytes }) => decode(bytes).split("\r\n").filter((_, i) => i > 0 && i % 2 === 0).join(" ")).join("; ");
      assertEquals(sent.replace("MINID = ", "MINID "), expected);
    }
  }
});

testWith([REDIS], "a server refuses whole values only for merged keys", async () => {
  await using stack = new AsyncDisposableStack();
  const replica = await open(stack);
  const replyTo = async (args: Args) => (await replica.execute(args)).reply!;
  for (const form of [alone, inScript]) {
    assertStringIncludes(await replyTo(form("XTRIM k MAXLEN 1 NEWOPTION".split(" "))), REMEDY);
    assertStringIncludes(await replyTo(form("XTRIM home MAXLEN 1 NEWOPTION".split(" "))), "syntax error");
  }
  const hidden = "local _ = _G return redis.call('INCR', KEYS[1])";
  assertStringIncludes(await replyTo(["EVAL", hidden, 1, "k"]), REMEDY);
  assertEquals(await replyTo(["EVAL", hidden, 1, "home"]), ":1\r\n");
  assertStringIncludes(await replyTo(["FCALL", "missing", 1, "k"]), "Function not found");
});
