/** What transactions over several nodes need of real servers: deadlines, and room beyond the memory limit. */
import { assertEquals, assertMatch } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { sleep } from "../../core/system/clock.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { startRacks, untilReady } from "../support/test_node.ts";

const LIMIT = String(8 * 2 ** 20);
const settings = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum, primaryTimeoutMs: 5000 };
/** They are in both ranges. */
const COUNTERS = Array.from({ length: 16 }, (_, i) => `${i * 7919}:count`);

/** Two racks of two nodes, so that a quorum needs the follower. */
async function start(stack: AsyncDisposableStack, program: string) {
  const options = { program, args: ["--maxmemory", LIMIT] };
  const servers = (await Promise.all([0, 1, 2, 3].map(() => startRedis(options)))).map((one) => stack.use(one));
  const nodes = (await startRacks([servers.slice(0, 2), servers.slice(2)], settings)).map((one) => stack.use(one));
  await untilReady(nodes);
  const connect = async ({ port }: { port: number }) => stack.use(await RespClient.connect(port));
  const [client, direct] = [await connect(nodes[0]!), await Promise.all(servers.map(connect))];
  const exec = async (...commands: Args[]) => (await client.pipeline([["MULTI"], ...commands, ["EXEC"]])).at(-1)!;
  return { client, direct, exec };
}

for (const program of ["redis-server", "redis-server-8.8"]) {
  testWith([program], `the transaction that fills ${program} is completed, and FLUSHALL empties it`, async () => {
    await using stack = new AsyncDisposableStack();
    const { client, direct, exec } = await start(stack, program);
    // In one of the turns, the large values are in the range that is prepared.
    for (const server of direct.slice(0, 2)) {
      await exec(...COUNTERS.map((key) => ["SET", key, 0]));
      const large = (await server.call("RANDOMKEY")).text;
      const counters = COUNTERS.filter((key) => key !== large);
      await client.call("DEL", large);
      let [count, reply] = [-1, { type: "*", text: "" }];
      for (; reply.type === "*"; count++) {
        reply = await exec(["RPUSH", large, "x".repeat(500_000)], ...counters.map((key) => ["INCR", key]));
      }
      assertMatch(reply.text, /OOM/);
      const found = await client.pipeline([["LLEN", large], ...counters.map((key) => ["GET", key])]);
      assertEquals(new Set(found.map(({ text }) => text)), new Set([String(count)]));
      assertEquals((await client.pipeline([["FLUSHALL"], ["DBSIZE"]])).map(({ text }) => text), ["OK", "0"]);
    }
    for (const server of direct) assertEquals((await server.call("CONFIG", "GET", "maxmemory")).items![1]!.text, LIMIT);
  });

  testWith(
    [program],
    `${program} replicates a consumer group's change beside a script that it has to watch`,
    async () => {
      await using stack = new AsyncDisposableStack();
      const { client, direct, exec } = await start(stack, program);
      for (const one of [client, ...direct]) await one.call("SELECT", 2);
      await client.call("XADD", "jobs", 1, "f", "v");
      const script = ["EVAL", "return redis.call('XGROUP', 'CREATE', KEYS[1], 'of script', 0)", 1, "jobs"];
      // The effect of an approximate trim depends on more than its reply.
      await exec(script, ["XGROUP", "CREATE", "jobs", "own", 0], ["XTRIM", "jobs", "MAXLEN", "~", 9]);
      const groups = await Promise.all(direct.map((server) => server.call("XINFO", "GROUPS", "jobs")));
      assertEquals(groups.flatMap(({ items }) => items?.length ?? []), [2, 2]);
    },
  );

  testWith([program], `${program} discards a transaction that it gets after a watched key has expired`, async () => {
    await using stack = new AsyncDisposableStack();
    const { client, direct, exec } = await start(stack, program);
    for (const [lifeMs, expected] of [[60_000, "90"], [500, undefined]] as const) {
      await client.pipeline([["SET", "balance", 100, "PX", lifeMs], ["WATCH", "balance"]]);
      if ((await client.call("EXISTS", "balance")).text === "0") await client.call("SET", "balance", 100);
      for (const server of direct) await server.call("CLIENT", "PAUSE", 10_000, "WRITE");
      const reply = exec(["DECRBY", "balance", 10]);
      await sleep(510);
      for (const server of direct) await server.call("CLIENT", "UNPAUSE");
      assertEquals((await reply).items?.[0]?.text, expected);
    }
  });
}

testWith(["valkey-server"], "a script's large value reaches the followers of Valkey", async () => {
  await using stack = new AsyncDisposableStack();
  const { client, direct } = await start(stack, "valkey-server");
  const script = ["EVAL", "return redis.call('APPEND', KEYS[1], string.rep('x', 20000))", 1, "large"];
  assertEquals((await client.pipeline([script, script])).map(({ text }) => text), ["20000", "40000"]);
  const lengths = await Promise.all(direct.map((server) => server.call("STRLEN", "large")));
  assertEquals(lengths.map(({ text }) => text).sort(), ["0", "0", "40000", "40000"]);
});
