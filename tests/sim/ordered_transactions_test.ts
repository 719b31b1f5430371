/** Requests that only a primary can run (MULTI, WATCH, BLPOP), with `replication: ordered`: any node takes them. */
import { assertEquals, assertMatch } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { testOrdered } from "../support/ordered_cluster.ts";
import { racks, type SimClient, SimCluster } from "../support/sim_cluster.ts";

const quorum = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };

function connect(cluster: SimCluster): Promise<SimClient[]> {
  return Promise.all(cluster.nodes.map((_, node) => cluster.connect(node)));
}
async function agreeOn(cluster: SimCluster, expected: string, ...args: string[]): Promise<void> {
  await cluster.clock.run(500);
  assertEquals(await cluster.engines(...args), cluster.nodes.map(() => expected), String(args));
}
/** The text of the only reply that has arrived. */
function replyOf({ arrived }: SimClient): string {
  assertEquals(arrived.length, 1);
  const { items, text } = arrived.pop()!;
  return items?.map((item) => item.text).join(" ") ?? text;
}

for (const [level, conf] of [["dc_one", {}], ["dc_quorum", quorum]] as const) {
  testOrdered(`a transaction runs in one piece on all replicas, at ${level}`, async (start) => {
    await using cluster = await start(racks(3), conf);
    const clients = await connect(cluster);
    const given = await Promise.all(clients.map(async (client) => {
      const transaction = [["MULTI"], ["INCR", "n"], ["RPUSH", "list", "x"], ["LLEN", "list"], ["EXEC"]];
      const replies = await client.pipeline(Array.from({ length: 20 }, () => transaction).flat());
      return replies.filter(({ items }) => items !== undefined).map(({ items }) => items!.map(({ text }) => text));
    }));
    assertEquals(new Set(given.flat().map(([n]) => n)).size, 60);
    for (const [n, pushed, length] of given.flat()) assertEquals([n, pushed], [length, length]);
    await agreeOn(cluster, "60", "LLEN", "list");
  });

  testOrdered(`a transaction isn't run if a watched key has changed, at ${level}`, async (start) => {
    await using cluster = await start(racks(3), conf);
    const clients = await connect(cluster);
    // Each client adds what it has read. Only WATCH keeps additions of others from getting lost.
    const add = async (client: SimClient) => {
      for (let done = 0; done < 10;) {
        await client.call("WATCH", "sum");
        const sum = Number((await client.call("GET", "sum")).replace("nil", "0"));
        const replies = await client.pipeline([["MULTI"], ["SET", "sum", String(sum + 1)], ["EXEC"]]);
        if (replies[2]!.items !== undefined) done++;
      }
    };
    await Promise.all(clients.map(add));
    await agreeOn(cluster, "30", "GET", "sum");
  });

  testOrdered(
    `an element goes to the client that has waited longest, whatever node it uses, at ${level}`,
    async (start) => {
      await using cluster = await start(racks(3), conf);
      const clients = await connect(cluster);
      for (const client of clients) {
        client.send([["BLPOP", "jobs", "0"]]);
        await cluster.clock.run(50);
      }
      await cluster.call(1, "RPUSH", "jobs", "a", "b");
      await cluster.clock.run(50);
      assertEquals(clients.slice(0, 2).map(replyOf), ["jobs a", "jobs b"]);
      assertEquals(clients[2]!.arrived.length, 0);
      await cluster.call(0, "RPUSH", "jobs", "c");
      await cluster.clock.run(50);
      assertEquals(replyOf(clients[2]!), "jobs c");
      await agreeOn(cluster, "0", "EXISTS", "jobs");
    },
  );
}

testOrdered("a client waits on while the primary of its key is replaced", async (start) => {
  await using cluster = await start();
  const client = await cluster.connect(2);
  client.send([["BLPOP", "jobs", "0"]]);
  await cluster.clock.run(50);
  await cluster.crash(0);
  await cluster.clock.run(3000);
  await cluster.call(1, "RPUSH", "jobs", "a", "b");
  await cluster.clock.run(100);
  assertEquals(replyOf(client), "jobs a");
  assertEquals(await cluster.call(2, "LLEN", "jobs"), "1");
});

testOrdered(
  "a request stops waiting at its timeout, by CLIENT UNBLOCK, and when its client disconnects",
  async (start) => {
    await using cluster = await start();
    const client = await cluster.connect(1);
    assertEquals(await client.call("BLPOP", "jobs", "0.1"), "nil");
    const id = await client.call("CLIENT", "ID");
    client.send([["BLPOP", "jobs", "0"]]);
    await cluster.clock.run(50);
    assertEquals(await cluster.call(1, "CLIENT", "UNBLOCK", id, "ERROR"), "1");
    await cluster.clock.run(50);
    assertMatch(replyOf(client), /^UNBLOCKED/);
    client.send([["BLPOP", "jobs", "0"]]);
    await cluster.clock.run(50);
    client.close();
    await cluster.clock.run(50);
    await cluster.call(2, "RPUSH", "jobs", "a");
    await agreeOn(cluster, "1", "LLEN", "jobs");
  },
);

testOrdered("a request whose timeout is over before it reaches a primary gets what is there", async (start) => {
  await using cluster = await start(racks(3), quorum, 5);
  await cluster.call(0, "RPUSH", "jobs", "a");
  await cluster.call(0, "XADD", "events", "1-1", "f", "v");
  const client = await cluster.connect(2);
  const read = ["XREAD", "BLOCK", "1", "STREAMS", "events", "other", "0", "$"];
  assertEquals(await client.call(...read), "[[events [[1-1 [f v]]]]]");
  await cluster.crash(0);
  await cluster.clock.run(20);
  assertEquals(await client.call("BLPOP", "jobs", "0.001"), "[jobs a]");
  assertEquals(await client.call("BLPOP", "jobs", "0.001"), "nil");
});

testOrdered("other commands that wait get what they ask for", async (start) => {
  await using cluster = await start();
  const [waiting, other] = [await cluster.connect(0), await cluster.connect(1)];
  const wait = async (command: string[], ...writes: string[][]) => {
    waiting.send([command]);
    await cluster.clock.run(50);
    assertEquals(waiting.arrived.length, 0, String(command));
    for (const write of writes) await other.call(...write);
    await cluster.clock.run(50);
    return replyOf(waiting);
  };
  assertEquals(await wait(["BLMOVE", "from", "to", "LEFT", "RIGHT", "0"], ["RPUSH", "from", "x"]), "x");
  await agreeOn(cluster, "[x]", "LRANGE", "to", "0", "-1");
  assertEquals(await wait(["BZPOPMIN", "scores", "0"], ["ZADD", "scores", "1", "one"]), "scores one 1");
  assertEquals(await waiting.call("BLPOP", "jobs", "x"), "-ERR timeout is not a float or out of range");
  assertEquals(await waiting.call("LPUSH", "jobs", "y"), "1");
  assertEquals(await waiting.call("BRPOP", "none", "jobs", "0"), "[jobs y]");
});

testOrdered("all replicas get a move that is the only change of a transaction", async (start) => {
  await using cluster = await start();
  const client = await cluster.connect(0);
  await client.call("RPUSH", "from", "a", "b");
  await client.pipeline([["MULTI"], ["LLEN", "from"], ["LMOVE", "from", "to", "LEFT", "RIGHT"], ["EXEC"]]);
  await agreeOn(cluster, "[b]", "LRANGE", "from", "0", "-1");
  await agreeOn(cluster, "[a]", "LRANGE", "to", "0", "-1");
});

testOrdered("a command that names no valid database fails alone in its transaction", async (start) => {
  const failing = [["MOVE", "k", "99"], ["COPY", "k", "l", "DB", "99"], ["SELECT", "-1"], ["SELECT", "first"]];
  await using cluster = await start(racks(3), quorum);
  const client = await cluster.connect(0);
  await client.call("SET", "k", "v");
  for (const [index, command] of failing.entries()) {
    const replies = await client.pipeline([["MULTI"], ["INCR", "before"], command, ["INCR", "after"], ["EXEC"]]);
    const [before, error, after] = replies.at(-1)!.items!.map(({ text }) => text);
    const count = String(index + 1);
    assertEquals([before, after], [count, count], String(command));
    assertMatch(error!, /^ERR (DB index is|value is not an integer or) out of range$/);
    await agreeOn(cluster, `[v ${count} ${count}]`, "MGET", "k", "before", "after");
  }
});

testOrdered("a cross-shard transaction refuses a database number with a leading zero", async (start) => {
  await using cluster = await start(racks(3, 2), quorum);
  const keys = [..."abcdefgh"];
  const client = await cluster.connect(0);
  const replies = await client.pipeline([["MULTI"], ["SELECT", "01"], ...keys.map((key) => ["INCR", key]), ["EXEC"]]);
  assertEquals(replies.at(-1)!.items![0]!.text, "ERR value is not an integer or out of range");
  assertEquals(await client.call("EXISTS", ...keys), String(keys.length));
});

Deno.test("a library that fails to load doesn't decide where the loaded one runs", async () => {
  await using cluster = await SimCluster.start(racks(3, 2), { delayMs: 1, conf: quorum });
  await cluster.ready();
  const keys = [..."abcdefgh"];
  const library = (body: string) => `#!lua name=l\nredis.register_function('f', function(keys, args) ${body} end)`;
  const loaded = library("for _, key in ipairs(args) do redis.call('INCR', key) end");
  assertEquals(await cluster.call(0, "FUNCTION", "LOAD", loaded), "l");
  const [loader, caller] = [await cluster.connect(0), await cluster.connect(0)];
  const call = ["FCALL", "f", 1, "a", ...keys];
  loader.send([["FUNCTION", "LOAD", "REPLACE", `${library("return redis.call('GET', keys[1])")} local sum = nil + 1`]]);
  await caller.pipeline([call]);
  await cluster.clock.until(() => loader.arrived.length > 0);
  assertMatch(loader.arrived[0]!.text, /^ERR Error registering functions/);
  for (const node of cluster.nodes.keys()) await cluster.call(node, ...call);
  assertEquals(await caller.call("MGET", ...keys), "[7 7 7 7 7 7 7 7]");
});

testOrdered("transactions run over several replica sets, without a key, and over all keys", async (start) => {
  await using cluster = await start(racks(3, 2));
  const client = await cluster.connect(3);
  const run = async (...commands: string[][]) => (await client.pipeline([["MULTI"], ...commands, ["EXEC"]])).at(-1)!;
  const keys = Array.from({ length: 8 }, (_, i) => ["SET", `key${i}`, "x"]);
  assertEquals((await run(...keys)).items!.map(({ text }) => text), keys.map(() => "OK"));
  assertEquals((await run(["SET", "{a}1", "x"], ["SET", "{a}2", "x"])).items!.map(({ text }) => text), ["OK", "OK"]);
  assertEquals((await run(["PING"])).items!.map(({ text }) => text), ["PONG"]);
  assertEquals((await run(["DBSIZE"], ["FLUSHALL"])).items!.map(({ text }) => text), ["10", "OK"]);
  assertEquals(await client.call("DBSIZE"), "0");
});

testOrdered("SWAPDB swaps the keys of all nodes, whatever their tokens", async (start) => {
  const swap = async (cluster: SimCluster) => {
    for (const key of ["a", "b", "c", "d"]) await cluster.call(0, "SET", key, "0");
    const reply = await cluster.call(1, "SWAPDB", "0", "1");
    await cluster.clock.run(100);
    return { reply, size: await cluster.call(2, "DBSIZE") };
  };
  await using equal = await start(racks(3, 2), { databases: 2 });
  assertEquals(await swap(equal), { reply: "OK", size: "0" });
  await using unequal = await start([...racks(1, 2), { ...racks(2)[1]!, tokens: [5] }], { databases: 2 });
  assertEquals(await swap(unequal), { reply: "OK", size: "0" });
});

testOrdered("deleting all keys changes a watched key only if it existed", async (start) => {
  await using cluster = await start();
  const clients = await connect(cluster);
  const isRun = async (before: string[][], watched: string[], between: string[][]) => {
    const [client, other] = [clients[0]!, clients[1]!];
    await client.pipeline([["FLUSHALL"], ...before]);
    await cluster.clock.run(100);
    await client.call("WATCH", ...watched);
    await other.pipeline(between);
    const replies = await client.pipeline([["MULTI"], ["PING"], ["EXEC"]]);
    return replies[2]!.items !== undefined;
  };
  const other = ["SET", "other", "1"];
  assertEquals(await isRun([other], ["k"], [["FLUSHALL"]]), true);
  assertEquals(await isRun([other], ["k", "l"], [["FLUSHDB"]]), true);
  // It has expired, and the engine may still have it.
  assertEquals(await isRun([other, ["SET", "k", "1", "PX", "50"]], ["k"], [["FLUSHALL"]]), true);
  assertEquals(await isRun([["SET", "k", "1"]], ["k"], [["FLUSHALL"]]), false);
  assertEquals(await isRun([["SET", "k", "1"]], ["l", "k"], [["FLUSHALL"]]), false);
  assertEquals(await isRun([other], ["k"], [["SET", "k", "1"], ["FLUSHALL"]]), false);
  assertEquals(await isRun([other], ["k"], [["SELECT", "1"], ["SET", "k", "1"], ["SWAPDB", "0", "1"]]), false);
});

testOrdered("a transaction isn't run if a watched key has expired, also before that is logged", async (start) => {
  await using cluster = await start();
  const client = await cluster.connect(1);
  const results = [];
  // The sweep for expired keys has a period; each attempt is at another point of it.
  for (const waitMs of [10, 42, 43, 44, 45, 46, 47]) {
    await client.pipeline([["SET", "k", "1", "PX", "40"], ["SET", "other", "1"]]);
    await client.call("WATCH", "missing", "k", "other");
    await cluster.clock.run(waitMs);
    results.push((await client.pipeline([["MULTI"], ["INCR", "k"], ["EXEC"]]))[2]!.items?.[0]?.text);
  }
  assertEquals(results, ["2", ...Array(6).fill(undefined)]);
});

testOrdered("SWAPDB serves a client that waits for a key of the other database", async (start) => {
  await using cluster = await start(racks(3), { databases: 2 });
  const [waiting, other] = await connect(cluster);
  waiting!.send([["BLPOP", "list", "0"]]);
  await cluster.clock.run(50);
  await other!.pipeline([["SELECT", "1"], ["RPUSH", "list", "a"], ["SWAPDB", "0", "1"]]);
  await cluster.clock.run(50);
  assertEquals(replyOf(waiting!), "list a");
});

Deno.test("a lower maxmemory evicts keys of all replicas without a write", async () => {
  await using cluster = await SimCluster.start(racks(3), { seed: 5, conf: { replication: "ordered" } });
  await cluster.clock.run(3000);
  for (let i = 0; i < 100; i++) await cluster.call(0, "SET", `key${i}`, "x".repeat(10_000));
  assertEquals(await cluster.call(0, "CONFIG", "SET", "maxmemory", "500kb", "maxmemory-policy", "allkeys-lru"), "OK");
  await cluster.clock.run(3000);
  const sizes = [];
  for (const node of [0, 1, 2]) sizes.push(Number(await cluster.call(node, "DBSIZE")));
  assertEquals(sizes.map((size) => size > 20 && size <= 51), [true, true, true], `${sizes} keys are left`);
});
