/**
 * Redis servers that fail while their nodes live. Clients don't notice, and all servers have the same data afterwards.
 */
import { assert, assertEquals } from "@std/assert";
import { areEqual, type RedisRacks, withRedisRacks } from "../support/cluster/redis_racks.ts";
import { until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, testWith } from "../support/real_servers.ts";

const WRITES = 500;
const keys = Array.from({ length: WRITES }, (_, i) => `key ${i}`);

/** Increments all keys. */
async function write({ client }: RedisRacks): Promise<void> {
  const replies = await client.pipeline(keys.map((key) => ["INCR", key]));
  assertEquals(replies.filter(({ type }) => type === "-").map(({ text }) => text), []);
}
const haveAll = ({ engines }: RedisRacks) => areEqual(engines, keys, WRITES);

testWith(
  [LOOPBACK_ADDRESSES, "redis-server"],
  "a follower without free memory catches up when it has some",
  () =>
    withRedisRacks(async (racks) => {
      await write(racks);
      const full = racks.engines[racks.primary === 0 ? 1 : 0]!;
      await full.call("CONFIG", "SET", "maxmemory", 1);
      await write(racks);
      await full.call("CONFIG", "SET", "maxmemory", 0);
      await write(racks);
      await until("all have the same data", () => haveAll(racks));
    }),
);

testWith(
  [LOOPBACK_ADDRESSES, "redis-server"],
  "a primary without free memory hands over; if no server has any, data is refused, and keys can be deleted",
  () =>
    withRedisRacks(async (racks) => {
      const { engines, client, primary } = racks;
      await write(racks);
      await engines[primary]!.call("CONFIG", "SET", "maxmemory", 1);
      await write(racks);
      const others = engines.filter((_, i) => i !== primary);
      const haveWrites = async () => {
        const values = await Promise.all(others.map((engine) => engine.pipeline(keys.map((key) => ["GET", key]))));
        return values.flat().every(({ text }) => text === "2");
      };
      await until("the other servers have the writes", haveWrites);
      for (const engine of others) await engine.call("CONFIG", "SET", "maxmemory", 1);
      const refused = await client.call("SET", "key 0", "x");
      assert(refused.text.startsWith("OOM"), refused.text);
      assertEquals((await client.call("DEL", "key 1")).text, "1");
      assertEquals((await client.call("GET", "key 0")).text, "2");
      for (const engine of engines) await engine.call("CONFIG", "SET", "maxmemory", 0);
      await until("all have the same data", () => areEqual(engines, keys, WRITES - 1));
    }),
);

for (const fault of ["SIGSTOP", "SIGKILL"] as const) {
  testWith(
    [LOOPBACK_ADDRESSES, "redis-server"],
    `others take over when the primary's server gets ${fault}`,
    () =>
      withRedisRacks(async (racks) => {
        const { servers, primary, cluster } = racks;
        await write(racks);
        servers[primary]!.kill(fault);
        await write(racks);
        using client = await cluster.node(primary).connect();
        assertEquals((await client.call("INCR", "key 0")).text, "3");
        if (fault === "SIGKILL") return;
        servers[primary]!.kill("SIGCONT");
        await until("all have the same data", () => haveAll(racks));
      }),
  );
}

testWith(
  [LOOPBACK_ADDRESSES, "redis-server"],
  "servers without free memory give their keys to an empty one, and can be flushed",
  () =>
    withRedisRacks(async (racks) => {
      const { engines, client } = racks;
      await write(racks);
      await client.pipeline([["SELECT", 3], ["SET", "other", 1, "PXAT", 2 ** 42], ["SELECT", 0]]);
      await until("all have the same data", () => haveAll(racks));
      const emptied = racks.primary === 0 ? 1 : 0;
      for (const engine of engines.toSpliced(emptied, 1)) await engine.call("CONFIG", "SET", "maxmemory", 1);
      await engines[emptied]!.pipeline([["FLUSHALL"], ["CLIENT", "KILL", "USER", "default"]]);
      const expireAt = async (time: number) => {
        const commands = [["SELECT", 3], ["PEXPIRETIME", "other"], ["SELECT", 0]];
        const replies = await Promise.all(engines.map((engine) => engine.pipeline(commands)));
        return replies.every((reply) => reply[1]!.text === String(time));
      };
      await until("the keys are copied", async () => await haveAll(racks) && await expireAt(2 ** 42));
      await engines[emptied]!.call("CONFIG", "SET", "maxmemory", 1);
      assertEquals((await client.call("FLUSHALL")).text, "OK");
      await until("all are empty", async () => await areEqual(engines, keys, 0) && await expireAt(-2));
    }),
);

testWith(
  [LOOPBACK_ADDRESSES, "redis-server"],
  "a function that fills the primary's server is replicated",
  () =>
    withRedisRacks(async ({ engines, client, primary }) => {
      const fill = "function(keys) for _, key in ipairs(keys) do redis.call('SETRANGE', key, 8e6, 'x') end end";
      await client.call("FUNCTION", "LOAD", `#!lua name=lib\nredis.register_function('fill', ${fill})`);
      const used = Number(/used_memory:(\d+)/.exec((await engines[primary]!.call("INFO", "memory")).text)![1]);
      await engines[primary]!.call("CONFIG", "SET", "maxmemory", used + 4e6);
      assertEquals((await client.call("FCALL", "fill", 1, "large")).type, "$-1");
      for (const engine of engines) {
        await until("it has the key", async () => (await engine.call("STRLEN", "large")).text === "8000001");
      }
    }),
);

testWith(
  [LOOPBACK_ADDRESSES, "redis-server"],
  "a new primary without free memory serves reads and deletions",
  () =>
    withRedisRacks(async (racks) => {
      const { engines, cluster, primary } = racks;
      await write(racks);
      await until("all have the same data", () => haveAll(racks));
      for (const engine of engines) await engine.call("CONFIG", "SET", "maxmemory", 1);
      await cluster.node(primary).stop();
      using client = await cluster.node(primary === 0 ? 1 : 0).connect();
      const replies = await client.pipeline([["GET", "key 0"], ["DEL", "key 1", "key 2"], ["FLUSHALL"]]);
      assertEquals(replies.map(({ text }) => text), ["1", "2", "OK"]);
    }),
);
