/** A write to a merged key reaches the other datacenters as a change, or is refused. It never erases their changes. */
import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { commandsFor, forms } from "../support/examples/later_streams.ts";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";
import { callAll, testInRegions } from "./homes/regions.ts";

const REMEDY = "dynomite home PREFIX DATACENTER";
const LATER = Date.UTC(2100, 0);
const OTHER_SHARDS = [..."abcdefgh"].map((letter, i) => `${i * 7919}:${letter}`);

/** The first nodes are dc1, and the last one is dc2. */
async function start(hasRedis: boolean, shards = 1): Promise<SimCluster> {
  const locations = [...racks(1, shards), ...racks(1, 1, "dc2")];
  const cluster = await SimCluster.start(locations, { delayMs: 1, splitsOnceIn: 0, hasRedis });
  await cluster.ready();
  await cluster.clock.run(3000);
  return cluster;
}
/** Runs `write` while the datacenters are cut off, and waits until they have merged. */
async function apart(cluster: SimCluster, write: () => Promise<unknown>): Promise<void> {
  const last = cluster.nodes.length - 1;
  await cluster.clock.run(300);
  for (let node = 0; node < last; node++) cluster.cut(node, last);
  await write();
  for (let node = 0; node < last; node++) cluster.heal(node, last);
  await cluster.clock.run(6000);
}

const CALL = "redis.call(unpack(ARGV))";
const allForms: typeof forms = {
  ...forms,
  "in a script over several nodes": (commands) =>
    commands.map((words) => ["EVAL", `return ${CALL}`, 9, words[1]!, ...OTHER_SHARDS, ...words]),
};
/** What both have, what dc2 writes, what dc1 then writes, and a read with its result. */
const races = [
  ["SET % 1", "INCRBY % 10", "INCREX % BYINT 100", "GET %", "111"],
  ["SET % 1", "INCRBY % 10", "INCRBYFLOAT % 0.5", "GET %", "11.5"],
  ["SET % a", `PEXPIREAT % ${LATER}`, "MSETEX 1 % b KEEPTTL", "PEXPIRETIME %", `${LATER}`],
  ["XGROUP CREATE % g 0 MKSTREAM", "XADD % 5-0 n a", "XTRIM % MINID ~ 3 LIMIT 100", "XLEN %", "1"],
  ["XGROUP CREATE % g 0 MKSTREAM", "XADD % 5-0 n a", "XADD % MINID ~ 3 6-0 n b", "XLEN %", "2"],
  ["XGROUP CREATE % g 0 MKSTREAM", "XADD % 5-0 n a", "XADD % DELREF MINID ~ 3 6-0 n b", "XLEN %", "2"],
] as const;

for (const hasRedis of [false, true]) {
  const store = hasRedis ? "Redis" : "embedded";

  Deno.test(`writes keep the concurrent changes of another datacenter (${store})`, async () => {
    await using cluster = await start(hasRedis, 2);
    const [here, there] = [await cluster.connect(0), await cluster.connect(2)];
    const cases = Object.entries(allForms).flatMap(([name, form]) =>
      // The simulated server has the commands of Redis 7.0.
      races.filter((race) => !hasRedis || !/INCREX|MSETEX|DELREF/.test(race[2])).map((race) => ({
        race,
        form,
        key: `${race[2]} ${name}`,
      }))
    );
    for (const { key, race } of cases) await here.pipeline(commandsFor(key, race[0]));
    await apart(cluster, async () => {
      for (const { key, race } of cases) await there.pipeline(commandsFor(key, race[1]));
      for (const { key, race, form } of cases) await here.pipeline(form(commandsFor(key, race[2])));
    });
    const wrong = [];
    for (const { key, race: [, , , read, expected] } of cases) {
      for (const client of [here, there]) {
        const found = await client.call(...commandsFor(key, read)[0]!);
        if (found !== expected) wrong.push(`${key}: ${found}`);
      }
    }
    assertEquals(wrong, []);
  });

  Deno.test(`a cross-shard transaction keeps another datacenter's expiry times (${store})`, async () => {
    await using cluster = await start(hasRedis, 2);
    const here = await cluster.connect(0);
    const keys = OTHER_SHARDS.flatMap((key) => [key, `${key} renewed`, `${key} set`]);
    const timeOf = (key: string) => LATER + (key.endsWith("renewed") ? 1 : key.endsWith("set") ? 2 : 0);
    for (const key of keys) await here.call("SET", key, 0, "PXAT", LATER);
    await apart(cluster, async () => {
      for (const key of OTHER_SHARDS) await cluster.call(2, "PEXPIREAT", `${key} renewed`, LATER + 1);
      const renewals = OTHER_SHARDS.map((key) => ["PEXPIREAT", `${key} set`, LATER + 2]);
      await here.pipeline([["MULTI"], ...keys.map((key) => ["INCR", key]), ...renewals, ["EXEC"]]);
    });
    for (const client of [here, await cluster.connect(2)]) {
      const times = await client.pipeline(keys.map((key) => ["PEXPIRETIME", key]));
      assertEquals(times.map(({ text }) => Number(text)), keys.map(timeOf));
    }
  });

  Deno.test(`datacenters agree on an expiry time that changes while its key is prepared (${store})`, async () => {
    await using cluster = await start(hasRedis, 2);
    const [here, there] = [await cluster.connect(0), await cluster.connect(2)];
    const keysAt = (ms: number) => OTHER_SHARDS.map((key) => `${key} ${ms}`);
    const delays = [...Array(12).keys()];
    for (const key of delays.flatMap(keysAt)) await here.call("SET", key, 0, "PXAT", LATER);
    for (const ms of delays) {
      await cluster.clock.run(100);
      here.send([["MULTI"], ...keysAt(ms).map((key) => ["INCR", key]), ["EXEC"]]);
      await cluster.clock.run(ms);
      there.send(keysAt(ms).map((key, i) => i % 2 === 0 ? ["PEXPIREAT", key, LATER + 1] : ["SET", key, 5]));
    }
    await cluster.clock.run(6000);
    const timesAt = async (node: number) =>
      (await (await cluster.connect(node)).pipeline(delays.flatMap(keysAt).map((key) => ["PEXPIRETIME", key]))).map(
        show,
      );
    assertEquals(await timesAt(0), await timesAt(2));
  });

  Deno.test(`a stream takes entries from one datacenter at a time (${store})`, async () => {
    await using cluster = await start(hasRedis, 2);
    const [here, there] = [await cluster.connect(0), await cluster.connect(2)];
    const add = ["XADD", "s", "*", "n", "1"];
    assertMatch(await there.call(...add), /^\d+-0$/);
    await cluster.clock.run(100);
    for (const [name, form] of Object.entries(allForms)) {
      assertStringIncludes(show((await here.pipeline(form([add]))).at(-1)!), REMEDY, name);
    }
    const others = OTHER_SHARDS.map((key) => ["INCR", key]);
    await here.pipeline([["MULTI"], ...others, add, ["EXEC"]]);
    assertEquals(await here.call("EXISTS", ...OTHER_SHARDS), "0");
    const replies = (await here.pipeline([...others, add, ...others])).map(show);
    assertStringIncludes(replies.splice(others.length, 1)[0]!, REMEDY);
    assertEquals(replies.join(""), "1111111122222222");
    assertEquals(await here.call("XLEN", "s"), "1");

    // The producers move.
    await cluster.clock.run(10_000);
    assertMatch(await here.call(...add), /^\d+-0$/);
    await cluster.clock.run(100);
    assertStringIncludes(await there.call(...add), REMEDY);
    await there.call("DEL", "s");
    assertMatch(await there.call(...add), /^\d+-0$/);
  });

  Deno.test(`of two datacenters that begin a stream at once, one continues (${store})`, async () => {
    await using cluster = await start(hasRedis);
    const add = (node: number) => cluster.call(node, "XADD", "s", "*", "n", node);
    await apart(cluster, async () => [await add(0), await add(1)]);
    assertMatch(await add(0), /^\d+-0$/);
    assertStringIncludes(await add(1), REMEDY);
  });
}

Deno.test("a cross-shard command can't add to a merged key", async () => {
  await using cluster = await start(false, 2);
  for (const key of OTHER_SHARDS) await cluster.call(0, "PFADD", key, key);
  assertStringIncludes(await cluster.call(0, "PFMERGE", "all", ...OTHER_SHARDS), REMEDY);
  assertStringIncludes(await cluster.call(0, "BITOP", "OR", "all", "all", ...OTHER_SHARDS), REMEDY);
  assertEquals(await cluster.call(0, "EXISTS", "all"), "0");
  assertMatch(await cluster.call(0, "BITOP", "OR", "all", ...OTHER_SHARDS), /^\d+$/);
});

const library = (top: string, code: string) =>
  `#!lua name=l\n${top}\nredis.register_function('f', function(KEYS) ${code} end)`;
const ADD_FIELD = "return redis.call('HSET', KEYS[1], 'here', 1)";

Deno.test("a server's functions with loops, and transactions with scripts, are sent as changes", async () => {
  await using cluster = await start(true);
  const here = await cluster.connect(0);
  await here.call("FUNCTION", "LOAD", library("", `for _ = 1, 2 do end ${ADD_FIELD}`));
  await apart(cluster, async () => {
    for (const key of ["a", "b"]) await cluster.call(1, "HSET", key, "there", 1);
    assertEquals(await here.call("FCALL", "f", 1, "a"), "1");
    const others = commandsFor("", "XADD s MAXLEN ~ 9 1-0 n a; ZREMRANGEBYSCORE z 0 1; HINCRBYFLOAT h f 0.5");
    const replies = await here.pipeline([["MULTI"], ["EVAL", ADD_FIELD, 1, "b"], ...others, ["EXEC"]]);
    assertEquals(show(replies.at(-1)!), "[1 1-0 0 0.5]");
  });
  for (const key of ["a", "b"]) assertEquals(await cluster.engines("HLEN", key), ["2", "2"]);
  assertEquals(await cluster.engines("XLEN", "s"), ["1", "1"]);
});

Deno.test("a server refuses the writes to merged keys that it could only send as whole values", async () => {
  await using cluster = await start(true);
  const call = (...words: (string | number)[]) => cluster.call(0, ...words);
  await call("FUNCTION", "LOAD", library("local calls = {}", ADD_FIELD));
  assertStringIncludes(await call("FCALL", "f", 1, "k"), REMEDY);
  assertStringIncludes(await call("EVAL", `local _ = _G ${ADD_FIELD}`, 1, "k"), REMEDY);
  assertStringIncludes(await call("XTRIM", "k", "MAXLEN", 1, "NEWOPTION"), REMEDY);
  assertEquals(await call("EXISTS", "k"), "0");
  // Clients act on these errors.
  assertMatch(await call("FCALL", "missing", 1, "k"), /^-ERR Function not found/);
  assertMatch(await call("EVALSHA", "0".repeat(40), 1, "k"), /^-NOSCRIPT/);
  assertMatch(await call("EVAL", "return (", 1, "k"), /^-ERR Error compiling/);
});

testInRegions(
  "keys with a home refuse none of these writes",
  { nodes: { eu: 2, us: 1 }, flags: { copies: "1" } },
  async (world) => {
    const [eu, us] = [world.in("eu")[0]!, world.in("us")[0]!];
    await world.mustHome(eu, "all", "eu");
    assertEquals(await callAll(us, "XADD s 1-0 n a", "XADD s MINID ~ 2 2-0 n b", "XLEN s"), ["1-0", "2-0", "2"]);
    await world.mustHome(eu, "all", "us");
    assertEquals(await callAll(us, "XADD s 3-0 n c", ["PFMERGE", "all", ...OTHER_SHARDS]), ["3-0", "OK"]);
  },
);
