/**
 * Three racks of two nodes must reply like one Redis server, to random commands, transactions and scripts whose keys
 * have any owners. tests/support/seed.ts says how to change the seed; `DIFFERENTIAL_SEQUENCES=<count>` makes a run
 * longer.
 */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { SeededRandom } from "../../core/system/random.ts";
import { agree, commandName, comparisonOf } from "../../protocols/redis/oracle/comparisons.ts";
import { allKeys, Choose, withMistake } from "../../protocols/redis/oracle/generators/choose.ts";
import { generators } from "../../protocols/redis/oracle/generators/mod.ts";
import { isComparable } from "../support/random_replies.ts";
import { REDIS_8_8, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { type Args, RespClient, showCommand } from "../support/resp_client.ts";
import { type RespReply, showValue } from "../support/resp_value.ts";
import { seed } from "../support/seed.ts";
import { startTwoPerRack } from "../support/two_per_rack.ts";

const sequences = Number(Deno.env.get("DIFFERENTIAL_SEQUENCES") ?? 3);
const REQUESTS = 300;
/** They concern all nodes, or the form in which one stores a value. */
const OF_NODES = /^(swapdb|object|memory)/;
const CALL = "return redis.pcall(unpack(ARGV))";

/** With few keys and few owners, these need to be frequent. */
function withSeveralKeys(choose: Choose): Args {
  const [list, set, zset] = (["list", "set", "zset"] as const).map((kind) => () => choose.key(kind));
  const [side, any] = [() => choose.of(["LEFT", "RIGHT"]), () => choose.of(allKeys)];
  const stream = () => choose.of(["x", "x1", "x2", "x3", "s"]);
  return choose.of<() => Args>([
    () => ["RPUSH", list!(), "a", "b"],
    () => ["SADD", set!(), "a", "b"],
    () => ["ZADD", zset!(), 1, "a", 2, "b"],
    () => ["XADD", choose.onceIn(4) ? "x4" : stream(), `${choose.random.below(500)}-1`, "f", "v"],
    () => ["XGROUP", "CREATE", choose.onceIn(4) ? "x4" : stream(), "g", 0, "MKSTREAM"],
    () => ["LMOVE", list!(), list!(), side(), side()],
    () => ["BLMOVE", list!(), list!(), side(), side(), "0.001"],
    () => [choose.of(["BLPOP", "BRPOP"]), list!(), list!(), list!(), "0.001"],
    () => ["BLMPOP", "0.001", 2, list!(), list!(), side(), "COUNT", 2],
    () => ["BZPOPMIN", zset!(), zset!(), "0.001"],
    () => ["ZMPOP", 2, zset!(), zset!(), "MAX"],
    () => ["SMOVE", set!(), set!(), "a"],
    () => ["SINTERSTORE", set!(), set!(), set!()],
    () => ["ZUNIONSTORE", zset!(), 2, zset!(), set!()],
    () => [choose.of(["RENAME", "RENAMENX", "COPY"]), any(), any()],
    () => ["MSETNX", any(), 1, any(), 2],
    () => ["XREAD", ...choose.onceIn(2) ? ["BLOCK", 1] : [], "COUNT", 2, "STREAMS", stream(), stream(), 0, "$"],
    () => ["XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "STREAMS", stream(), "x4", ">", choose.of([">", "0"])],
  ])();
}

function mayBlock(command: Args): boolean {
  return /^(b[lrz]|xread)/.test(commandName(command));
}
function randomCommand(choose: Choose): Args {
  for (;;) {
    const generated = choose.onceIn(3) ? withSeveralKeys(choose) : choose.of(Object.values(generators))(choose);
    const name = commandName(generated);
    // A mistake could make it wait for ever.
    const command = mayBlock(generated) ? generated : withMistake(choose, generated, 25);
    const isRandom = ["random", "scan"].includes(comparisonOf(command));
    if (isComparable(command) && !OF_NODES.test(name) && !isRandom) return command;
  }
}
/** The script declares no key, one, or those of the command and keys of both nodes. */
function inScript(command: Args, choose: Choose): Args {
  const isRefused = mayBlock(command) || /^(select|move|copy|eval|fcall)/.test(commandName(command));
  const keys = choose.of([[], ["s"], ["s", "h", "l", "z1", ...command.slice(1)]]);
  return isRefused || comparisonOf(command) !== "exact" ? command : ["EVAL", CALL, keys.length, ...keys, ...command];
}

async function assertSameReplies(node: RespClient, redis: RespClient): Promise<void> {
  const choose = new Choose(new SeededRandom(seed));
  const log: string[] = [];
  let flushedAt = Date.now();
  const run = async (commands: readonly Args[], isTransaction = false) => {
    const sent = isTransaction ? [["MULTI"], ...commands, ["EXEC"]] : commands;
    log.push(sent.map(showCommand).join("; "));
    const [actual, expected] = (await Promise.all([node.pipeline(sent), redis.pipeline(sent)])).map((replies) =>
      isTransaction ? replies.at(-1)!.items as RespReply[] ?? [replies.at(-1)!] : replies
    );
    assertEquals(actual!.length, expected!.length, `${log.at(-1)}: ${actual!.map(showValue)}`);
    for (const [i, reply] of expected!.entries()) {
      assert(
        agree(comparisonOf(commands[i]!), actual![i]!, reply, Date.now() - flushedAt),
        `seed ${seed}:\n${log.slice(-6).join("\n")}\nreply ${i}: ${showValue(actual![i]!)}\nRedis: ${showValue(reply)}`,
      );
    }
  };
  for (let sequence = 0; sequence < sequences; sequence++) {
    flushedAt = Date.now();
    await run([["FLUSHALL"], ["SELECT", 0]]);
    for (let i = 0; i < REQUESTS; i++) {
      const next = () => choose.onceIn(8) ? inScript(randomCommand(choose), choose) : randomCommand(choose);
      await run(Array.from({ length: 1 + choose.random.below(5) }, next), choose.onceIn(2));
    }
    await run(allKeys.flatMap((key): Args[] => [["TYPE", key], ["PTTL", key]]));
    await run([["DBSIZE"], ["KEYS", "*"]]);
  }
}

for (const [protocol, hasServers] of [[2, false], [3, false], [2, true], [3, true]] as const) {
  const datastore = hasServers ? "in front of Redis" : "with the embedded engine";
  testWith([REFERENCE], `racks of two nodes ${datastore} reply like one Redis, RESP${protocol}`, async () => {
    await using server = await startRedis(REDIS_8_8);
    await using cluster = await startTwoPerRack(hasServers, {}, REDIS_8_8);
    using node = await RespClient.connect(cluster.ports[0]!, protocol);
    using redis = await RespClient.connect(server.port, protocol);
    await assertSameReplies(node, redis);
  });
}

for (const hasServers of [false, true]) {
  const datastore = hasServers ? "in front of Redis" : "with the embedded engine";
  testWith(["redis-server"], `no subscriber sees a script that is undone, ${datastore}`, async () => {
    await using cluster = await startTwoPerRack(hasServers, { hashTag: "{}" });
    using client = await RespClient.connect(cluster.ports[0]!);
    using subscriber = await RespClient.connect(cluster.ports[3]!);
    const { stats } = cluster.nodes[0]!.running.node.metrics;
    await client.call("CONFIG", "SET", "notify-keyspace-events", "KEA");
    const script = "redis.call('INCR', KEYS[1]) redis.call('PUBLISH', ARGV[1], ARGV[2])\nreturn redis.call(ARGV[2])";
    const { text: hash } = await client.call("SCRIPT", "LOAD", script);
    const run = async (command: string) => (await client.call("EVALSHA", hash, 1, "{t}", "to {t}", command)).text;
    await subscriber.call("PSUBSCRIBE", "*{t}");
    assertEquals([await run("DBSIZE"), stats.undone_scripts], ["1", 1]);
    assertMatch(await run("GET"), new RegExp(`^ERR Wrong number of args .* script: ${hash}, on @user_script:2`));
    await client.call("EXPIRE", "{t}", 100);
    const seen: string[] = [];
    while (!["expire", "GET", "DBSIZE"].every((text) => seen.includes(text))) {
      seen.push((await subscriber.replies(1))[0]!.items![3]!.text);
    }
    assertEquals(seen.sort(), ["DBSIZE", "GET", "expire", "incrby", "incrby"]);
  });
}

testWith(["redis-server"], "full owners reply OOM to a command and EXECABORT to EXEC, and can be flushed", async () => {
  await using cluster = await startTwoPerRack(true);
  using client = await RespClient.connect(cluster.ports[0]!);
  const write = ["MSETNX", ...allKeys.flatMap((key) => [key, 1])];
  await client.call("CONFIG", "SET", "maxmemory", 1);
  assertMatch((await client.call(...write)).text, /^OOM /);
  assertMatch((await client.pipeline([["MULTI"], write, ["EXEC"]]))[2]!.text, /^EXECABORT .*: OOM /);
  assertEquals((await client.call("FLUSHALL")).text, "OK");
});
