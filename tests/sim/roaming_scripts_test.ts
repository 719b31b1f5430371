/** Scripts that use keys which they don't declare (docs/internals/scripts.md). */
import { assert, assertEquals, assertLess, assertMatch } from "@std/assert";
import { createHash } from "node:crypto";
import { testOrdered } from "../support/ordered_cluster.ts";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";
import { exec, keysOf } from "../support/spanning_keys.ts";

const CALL = "return redis.call(unpack(ARGV))";
const INCR = "return redis.call('INCR', ARGV[1])";
const NAMES = Array.from({ length: 1500 }, (_, i) => `${i * 7919}:item`);

for (const count of [1, 3]) {
  Deno.test(`a script sees the keys of all nodes, in ${count} racks`, async () => {
    await using cluster = await SimCluster.start(racks(count, 2), { delayMs: 1 });
    await cluster.ready();
    const { a, b } = keysOf(cluster);
    const client = await cluster.connect(0);
    const replies = await client.pipeline([["SET", b, 5], ["EVAL", INCR, 1, a, b], ["GET", b], ["DBSIZE"]]);
    assertEquals(replies.map(show), ["OK", "6", "6", "1"]);
    await client.call("WATCH", a);
    assertEquals(await exec(client, ["SET", a, 1], ["EVAL", INCR, 1, a, b], ["DBSIZE"]), "[OK 7 2]");
    await client.call("FUNCTION", "LOAD", `#!lua name=l\nredis.register_function('up', function(_, ARGV) ${INCR} end)`);
    assertEquals(await cluster.call(1, "FCALL", "up", 1, a, b), "8");
    assertEquals(await exec(client, ["EVAL", CALL, 0, "FLUSHDB"], ["INCR", b], ["RANDOMKEY"]), `[OK 1 ${b}]`);
    assertEquals(await cluster.call(1, "MGET", a, b), "[nil 1]");
    assertEquals([await client.call("EVAL", CALL, 0, "SWAPDB", 0, 1), await client.call("GET", b)], ["OK", "nil"]);
  });
}

testOrdered("scripts that delete what they scan find each key, with the cursor of the one before", async (start) => {
  await using cluster = await start(racks(3, 2));
  await cluster.call(0, "MSET", "kept", 1, ...NAMES.flatMap((name) => [name, 1, `x${name}`, 1]));
  const script = "local page = redis.call('SCAN', ARGV[1], 'MATCH', '*:item') " +
    "redis.call('DEL', 'none', unpack(page[2])) return page[1]";
  let [cursor, calls] = ["0", 0];
  do cursor = await cluster.call(calls++ % 6, "EVAL", script, 0, cursor); while (cursor !== "0");
  assert(calls > 1);
  assertEquals(await cluster.call(3, "KEYS", "*"), "[kept]");
});

testOrdered(
  "scripts that meet the same keys in opposite orders all run, and none sees a part of another",
  async (start) => {
    await using cluster = await start(racks(3, 2));
    const { a, b } = keysOf(cluster);
    await cluster.call(0, "SET", a, "coin");
    const move =
      "if redis.call('EXISTS', KEYS[1]) == 1 then redis.call('RENAME', KEYS[1], ARGV[1]) end return redis.call('EXISTS', KEYS[1], ARGV[1])";
    const requests = [["EVAL", move, 1, a, b], ["EVAL", move, 1, b, a], ["EVAL", CALL, 0, "DBSIZE"]];
    await Promise.all([0, 1, 2, 3, 4, 5].map(async (node) => {
      const replies = await (await cluster.connect(node)).pipeline(Array(6).fill(requests[node % 3]));
      assertEquals(replies.map(show), Array(6).fill("1"));
    }));
  },
);

Deno.test("a script can name its keys by the time and by chance, but can't follow them for ever", async () => {
  await using cluster = await SimCluster.start(racks(1, 2), { delayMs: 1 });
  await cluster.ready();
  const random = "local key = redis.call('TIME')[2] .. math.random() redis.call('SET', key, 1) return key";
  assertEquals(await cluster.call(1, "GET", await cluster.call(0, "EVAL", random, 0)), "1");
  await cluster.call(0, "MSET", ...NAMES.slice(0, 510).flatMap((name, i) => [name, NAMES[i + 1]!]));
  const follow = "local key = ARGV[1] repeat key = redis.call('GETDEL', key) until not key";
  assertMatch(await cluster.call(0, "EVAL", follow, 0, NAMES[0]!), /more than 500 rounds of dependent/);
  assertEquals(await cluster.call(0, "DBSIZE"), "511");
});

Deno.test("a loop that fails at a missing key needs few round trips", async () => {
  await using cluster = await SimCluster.start(racks(1, 2), { delayMs: 1 });
  await cluster.ready();
  await cluster.call(0, "MSETNX", ...NAMES.slice(0, 600).flatMap((name) => [name, '{"n":2}']));
  const loops = [
    "for i = 0, 599 do sum = sum + cjson.decode(redis.call('GET', i * 7919 .. ':item')).n end",
    "while redis.call('GET', sum / 2 * 7919 .. ':item') do sum = sum + 2 end",
    "redis.call('RENAME', '0:item', 'new') for _, key in ipairs(redis.call('SCAN', 0)[2]) do " +
    "sum = sum + math.min(2, redis.call('MEMORY', 'USAGE', key)) end",
  ];
  for (const loop of loops) {
    const since = cluster.clock.now();
    assertEquals(await cluster.call(0, "EVAL", `local sum = 0 ${loop} return sum`, 0), "1200");
    assertLess(cluster.clock.now() - since, 100);
  }
});

Deno.test("a script takes a job from a large queue without a copy of the queue", async () => {
  await using cluster = await SimCluster.start(racks(1, 2), { delayMs: 1 });
  await cluster.ready();
  await cluster.call(0, "RPUSH", "queue", ...NAMES);
  await cluster.call(0, "HSET", "jobs", ...NAMES.flatMap((name, i) => [name, i]));
  const read = () =>
    cluster.nodes.reduce(
      (sum, { running }) =>
        sum + running.node.dataStore.stats.read_response_bytes + running.node.dataStore.stats.write_response_bytes,
      0,
    );
  const before = read();
  const take =
    "local id = redis.call('RPOP', 'queue') return {redis.call('HGET', 'jobs', id), redis.call('HDEL', 'jobs', id), redis.call('LLEN', 'queue')}";
  assertEquals(await cluster.call(0, "EVAL", take, 0), "[1499 1 1499]");
  assertLess(read() - before, 1000);
  assertEquals(await cluster.call(1, "HLEN", "jobs"), "1499");
});

for (const [count, hasRedis] of [[1, false], [3, false], [1, true], [3, true]] as const) {
  const name = `in ${count} racks${hasRedis ? " of servers" : ""}`;
  const start = async () => {
    const conf = { hashTag: "{}", hashTagPrefixes: ["p:"] };
    const cluster = await SimCluster.start(racks(count, 2), { delayMs: 1, hasRedis, conf });
    await cluster.ready();
    return cluster;
  };

  Deno.test(`a script runs at its owner unless it meets a key of another one, ${name}`, async () => {
    await using cluster = await start();
    const { a, b, b2 } = keysOf(cluster);
    const { stats } = cluster.nodes[0]!.running.node.metrics;
    const client = await cluster.connect(0);
    const hash = await client.call("SCRIPT", "LOAD", `if ARGV[2] then redis.call('KEYS', '*') end ${INCR}`);
    for (const [declared, used] of [["{t}a", "{t}b"], ["{t}a", "x{t}"], ["{t}a", "t"], ["p:a", "p:b"]] as const) {
      assertEquals(await client.call("EVALSHA", hash, 1, declared, used), "1");
    }
    await client.call("WATCH", "{t}a");
    assertEquals(
      await exec(client, ["INCR", "t"], ["EVALSHA", hash, 1, "t", "t"], ["EVAL", CALL, 0, "GET", "{t}"]),
      "[2 3 nil]",
    );
    assertEquals(stats.undone_scripts, 0);
    for (const args of [[1, b, b2], [0, a], [0, b]]) assertEquals(await client.call("EVALSHA", hash, ...args), "1");
    assertEquals(stats.spanning_requests, 0);
    const commands = [
      "MSET @ 1 % 2",
      "ZUNION 2 @y %",
      "XREAD COUNT 1 STREAMS @y % 0 0",
      "OBJECT ENCODING %",
      "SORT @y STORE %",
    ];
    for (const [i, line] of commands.entries()) {
      for (const [spans, tag] of [a, b].entries()) {
        const words = line.replace("@", `{${a}}`).replace("%", `{${tag}}${i}`).split(" ");
        assertMatch(await client.call("EVAL", CALL, 1, a, ...words), /^[^-]/);
        assertEquals(stats.spanning_requests, i + spans, line);
      }
    }
  });

  Deno.test(`a script that is undone runs once, in its place in a pipeline or transaction, ${name}`, async () => {
    await using cluster = await start();
    const { a, b } = keysOf(cluster);
    const client = await cluster.connect(0);
    const script =
      "local n = redis.call('INCR', KEYS[1]) KEYS[1] = ARGV[1] pcall(redis.call, 'INCR', KEYS[1]) return n";
    const [near, far, plain] = [["EVAL", script, 1, a, `{${a}}`], ["EVAL", script, 1, a, b], ["INCR", a]];
    const replies = await client.pipeline([near, plain, far, near, plain, far, far, plain, ["GET", b]]);
    assertEquals(replies.map(show).join(" "), "1 2 3 4 5 6 7 8 3");
    for (const [watched, reply] of [[a, "[9 10 11]"], [b, "[12 13 14]"]] as const) {
      await client.call("WATCH", watched);
      assertEquals(await exec(client, plain, near, far), reply);
    }
    await client.call("WATCH", a);
    await cluster.call(1, ...plain);
    assertEquals(await exec(client, far), "nil");
    assertEquals(await cluster.call(1, "MGET", a, b), "[15 5]");

    const { stats } = cluster.nodes[0]!.running.node.metrics;
    for (let i = 0; i < 30; i++) await client.call(...far);
    assertLess(stats.undone_scripts, 20, "a script that is mostly undone is seldom tried");
    for (let i = 0; i < 16; i++) await client.call(...near);
    const before = stats.spanning_requests;
    await client.call(...near);
    assertEquals(stats.spanning_requests, before);
  });
}

Deno.test("the script of a limited user keeps its rights, wherever it runs", async () => {
  await using cluster = await SimCluster.start(racks(1, 2), { delayMs: 1, conf: { hashTag: "{}" } });
  await cluster.ready();
  const { a, b } = keysOf(cluster);
  const client = await cluster.connect(0);
  await client.pipeline([["ACL", "SETUSER", "app", "on", ">secret", "+@all", "~*:key"], ["AUTH", "app", "secret"]]);
  assertEquals(await client.call("EVAL", "return redis.call('INCR', KEYS[1])", 1, b), "1");
  for (const [declared, used] of [[`{${b}}:key`, b], [a, b]] as const) {
    assertEquals(cluster.nodes[0]!.running.node.metrics.stats.spanning_requests, 0);
    await client.call("EVAL", INCR, 1, declared, used);
    await exec(client, ["EVAL", INCR, 1, declared, used]);
    assertMatch(await client.call("EVAL", INCR, 1, declared, `{${b}}`), /^-ERR ACL failure in script/);
  }
  assertEquals(await client.call("GET", b), "5");
});

for (const count of [1, 3]) {
  Deno.test(`a script fails instead of making a private copy, in ${count} leaderless racks`, async () => {
    await using cluster = await SimCluster.leaderless(racks(count, 2), { delayMs: 1, conf: { hashTag: "{}" } });
    const { a, b } = keysOf(cluster);
    const client = await cluster.connect(0);
    const [stopped, refused] = [
      new RegExp(`CROSSSLOT .* undone at the key "${b}"`),
      /^-CROSSSLOT .*script_private_copies/,
    ];
    assertMatch(await client.call("EVAL", INCR, 1, a, b), stopped);
    assertMatch(await client.call("EVALSHA", await client.call("SCRIPT", "LOAD", INCR), 1, a, b), stopped);
    assertMatch(await client.call("EVAL", "return redis.call('KEYS', '*')", 0), /^-CROSSSLOT .* undone at KEYS/);
    assertMatch(
      await client.call("EVAL", `redis.call('SET', KEYS[1], 1) pcall(function() ${INCR} end)`, 1, a, b),
      stopped,
    );
    await client.call("FUNCTION", "LOAD", `#!lua name=l\nredis.register_function('up', function(_, ARGV) ${INCR} end)`);
    assertMatch(await client.call("FCALL", "up", 1, a, b), refused);
    if (count === 1) assertMatch(await exec(client, ["EVAL", INCR, 1, a, b]), stopped);
    assertEquals(new Set(await cluster.engines("DBSIZE")), new Set(["0"]));

    assertEquals(await client.call("EVAL", INCR, 1, a, a), "1");
    assertEquals(await client.call("EVAL", INCR, 1, "{t}a", "{t}b"), "1");
    assertEquals(await client.call("FCALL", "up", 1, "{t}a", "{t}b"), "2");
    assertEquals(await client.call("EVAL", "return redis.call('KEYS', '{t}*')", 1, "{t}a"), "[{t}b]");
  });
}

for (const [count, hasRedis] of [[1, false], [3, false], [1, true]] as const) {
  Deno.test(`private copies move to their owners when ${count} racks ${hasRedis ? "of servers " : ""}get a ring`, async () => {
    await using cluster = await SimCluster.leaderless(racks(count, 2), {
      delayMs: 1,
      hasRedis,
      hasDisks: !hasRedis,
      conf: { scriptPrivateCopies: true },
    });
    const { a, b, b2 } = keysOf(cluster);
    await cluster.call(0, "EVAL", CALL, 1, a, "SET", b, 5, "EX", 1000);
    await cluster.call(0, "EVAL", CALL, 1, a, "SET", b2, "private");
    await cluster.call(0, "SET", b2, "owned");
    assertEquals(await cluster.call(0, "GET", b), "nil");
    for (const node of cluster.nodes.keys()) await cluster.reconfigure(node, { replication: "ordered" });
    await cluster.clock.until(() => cluster.nodes[0]!.running.node.logs.routing.keyspace !== "private");
    assertEquals(await cluster.call(0, "EVAL", INCR, 1, a, b), "6");
    assertMatch(await cluster.call(0, "TTL", b), /^9\d\d$|^1000$/);
    const duplicate = (await cluster.call(0, "KEYS", "dynomite:duplicate:*")).slice(1, -1);
    assertEquals(await cluster.call(0, "MGET", b, b2, duplicate), "[6 owned private]");
    assertEquals((await cluster.engines("DBSIZE")).map(Number).reduce((sum, size) => sum + size), 3 * count);
    assert(JSON.stringify(cluster.logger).includes(duplicate));
    // A node remembers it, also while the others are down.
    for (const node of cluster.nodes.keys()) await cluster.stop(node);
    await cluster.restart(0);
    assertEquals(cluster.nodes[0]!.running.node.logs.routing.keyspace, "whole");
  });
}

for (
  const [count, perRack, expected] of [[1, 1, "[4 2 0]"], [3, 1, "[2 1 0]"], [1, 2, "[4 2 0]"], [
    3,
    2,
    "[4 2 0]",
  ]] as const
) {
  Deno.test(`PUBLISH in a script counts its receivers, in ${count} racks of ${perRack}`, async () => {
    await using cluster = await SimCluster.start(racks(count, perRack), { delayMs: 1 });
    await cluster.ready();
    const last = cluster.nodes.length - 1;
    const subscriptions = [[0, "SUBSCRIBE", "news"], [last, "PSUBSCRIBE", "n*"], [last, "SSUBSCRIBE", "news"]] as const;
    const clients = [];
    // In racks of one node, the subscribers of another node count as one.
    for (
      const [node, ...command] of count === 3 && perRack === 1 ? subscriptions : [...subscriptions, ...subscriptions]
    ) {
      clients.push(await cluster.connect(node));
      await clients.at(-1)!.call(...command);
    }
    const script =
      "local c = 'ne' .. 'ws' return {redis.call('PUBLISH', c, 1), redis.call('SPUBLISH', c, 2), redis.call('PUBLISH', 'x', 3)}";
    assertEquals(await cluster.call(0, "EVAL", script, 1, "key"), expected);
    await cluster.clock.run(100);
    assertEquals(clients.map(({ arrived }) => arrived.length), clients.map(() => 1));
  });
}

Deno.test("a script whose constant keys are declared runs at their owner, and exists for all nodes", async () => {
  await using cluster = await SimCluster.start(racks(1, 2), { delayMs: 1 });
  await cluster.ready();
  const { a, b } = keysOf(cluster);
  const { stats } = cluster.nodes[0]!.running.node.metrics;
  const script = `return redis.call('INCR', '${b}')`;
  assertEquals([await cluster.call(0, "EVAL", script, 1, a), stats.spanning_requests], ["1", 1]);
  assertEquals([await cluster.call(0, "EVAL", script, 1, b), stats.spanning_requests], ["2", 1]);
  const hash = createHash("sha1").update(script).digest("hex");
  for (const node of [0, 1]) assertEquals(await cluster.call(node, "SCRIPT", "EXISTS", hash, "1".repeat(40)), "[1 0]");
  await cluster.call(1, "SCRIPT", "FLUSH");
  assertEquals(await cluster.call(0, "SCRIPT", "EXISTS", hash), "[0]");
});
