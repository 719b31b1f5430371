/** The limit on replies, at every node of clusters with one shard and with two. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import type { Conf } from "../../conf/options/conf.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import type { Args } from "../support/resp_client.ts";
import { racks, show, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../support/sim_memcached.ts";

const LIMIT = 2 ** 20;
const TOO_LARGE = `The reply is larger than ${LIMIT} bytes, the limit set by buffer_budget`;
/** Ten of them fit in a reply. */
const VALUE = "x".repeat(100_000);

async function start(shards: number, conf: Partial<Conf> = {}, options: SimClusterOptions = {}): Promise<SimCluster> {
  const cluster = await SimCluster.start(racks(3, shards), {
    ...options,
    conf: {
      replication: "ordered",
      readConsistency: Consistency.Quorum,
      writeConsistency: Consistency.Quorum,
      atomicCommands: true,
      bufferBudgetBytes: LIMIT,
      maxRequestBytes: LIMIT / 4,
      ...conf,
    },
    splitsOnceIn: 0,
  });
  await cluster.ready();
  return cluster;
}
const times = <T>(count: number, item: T): T[] => Array(count).fill(item);
function keysOfTwoShards(cluster: SimCluster): [string, string] {
  return ["a", [..."bcdefghij"].find((key) => cluster.ownerOf(key) !== cluster.ownerOf("a"))!];
}
/** Runs a transaction, and returns its replies, with "value" for `VALUE`. */
async function exec(cluster: SimCluster, node: number, commands: readonly Args[]): Promise<string[]> {
  const client = await cluster.connect(node);
  const reply = (await client.pipeline([["MULTI"], ...commands, ["EXEC"]])).at(-1)!;
  client.close();
  return (reply.items ?? [reply]).map((item) => show(item).replaceAll(VALUE, "value"));
}
async function assertTooLarge(cluster: SimCluster, node: number, ...args: Args): Promise<void> {
  assertStringIncludes((await cluster.call(node, ...args)).slice(0, 200), TOO_LARGE, `${args[0]} at node ${node}`);
}

for (const readConsistency of [Consistency.Quorum, Consistency.One]) {
  const level = readConsistency === Consistency.One ? "dc_one" : "dc_quorum";
  Deno.test(`reply limit: a read at ${level} fails at every node, and a smaller one doesn't`, async () => {
    await using cluster = await start(1, { readConsistency });
    await cluster.call(0, "SET", "k", VALUE);
    await cluster.clock.run(500);
    for (const node of cluster.nodes.keys()) {
      await assertTooLarge(cluster, node, "MGET", ...times(11, "k"));
      await assertTooLarge(cluster, node, "EVAL_RO", "return redis.call('MGET', unpack(KEYS))", 11, ...times(11, "k"));
      assert(await cluster.call(node, "MGET", ...times(10, "k")) === `[${times(10, VALUE).join(" ")}]`);
    }
  });
}

Deno.test("reply limit: a write that would return too much changes nothing on any replica", async () => {
  await using cluster = await start(1);
  await cluster.call(0, "SET", "k", VALUE);
  await cluster.call(0, "HSET", "hash", "f", VALUE);
  await cluster.call(0, "RPUSH", "jobs", ...times(11, "k"));
  const take = "redis.call('LPOP', KEYS[1]) return redis.call('MGET', unpack(KEYS, 2))";
  for (const node of cluster.nodes.keys()) {
    await assertTooLarge(cluster, node, "HGETEX", "hash", "EX", 100, "FIELDS", 11, ...times(11, "f"));
    await assertTooLarge(cluster, node, "SORT", "jobs", "BY", "nosort", "GET", "*");
    const stopped = await cluster.call(node, "EVAL", take, 12, "jobs", ...times(11, "k"));
    assertEquals(stopped.slice(0, 200), `-ERR Script stopped: ${TOO_LARGE}; it has changed nothing`);
  }
  await cluster.clock.run(500);
  assertEquals(await cluster.engines("HTTL", "hash", "FIELDS", "1", "f"), times(3, "[-1]"));
  assertEquals(await cluster.engines("LLEN", "jobs"), times(3, "11"));
});

Deno.test("reply limit: in a transaction, only the commands without room fail, and remove nothing", async () => {
  await using cluster = await start(1);
  await cluster.call(0, "SET", "k", VALUE);
  await cluster.call(0, "RPUSH", "jobs", VALUE);
  const error = `-ERR Storage: ${TOO_LARGE}`;
  for (const node of cluster.nodes.keys()) {
    const reads = [...times(11, ["GET", "k"]), ["GETEX", "k", "EX", 100]];
    const replies = await exec(cluster, node, [["INCR", "n"], ...reads, ["LPOP", "jobs"], ["INCR", "n"]]);
    assertEquals(replies, [`${2 * node + 1}`, ...times(10, "value"), error, error, error, `${2 * node + 2}`]);
  }
  await cluster.clock.run(500);
  assertEquals(await cluster.engines("GET", "n"), times(3, "6"));
  assertEquals(await cluster.engines("LLEN", "jobs"), times(3, "1"));
  assertEquals(await cluster.engines("TTL", "k"), times(3, "-1"));
});

Deno.test("reply limit: a pop or a delivery of too much changes nothing on any replica", async () => {
  await using cluster = await start(1);
  const ids = times(12, "").map((_, i) => `1-${i}`);
  const client = await cluster.connect(0);
  await client.pipeline(ids.flatMap((id) => [
    ["RPUSH", "list", VALUE],
    ["SADD", "set", id + VALUE],
    ["ZADD", "zset", 0, id + VALUE],
    ["HSET", "hash", id, VALUE],
    ["XADD", "stream", id, "f", VALUE],
  ]));
  await client.pipeline([["XGROUP", "CREATE", "stream", "old", 0], ["XGROUP", "CREATE", "stream", "new", 0]]);
  await client.pipeline(times(2, ["XREADGROUP", "GROUP", "old", "ann", "COUNT", 6, "STREAMS", "stream", ">"]));
  const dump = async () => {
    await cluster.clock.run(500);
    const dumps = [];
    for (const key of ["list", "set", "zset", "hash", "stream"]) dumps.push(await cluster.engines("DUMP", key));
    return dumps.join();
  };
  const before = await dump();
  const writes: Args[] = [
    ["LPOP", "list", 11],
    ["LMPOP", 1, "list", "RIGHT", "COUNT", 11],
    ["BLMPOP", 0, 1, "list", "LEFT", "COUNT", 12],
    ["SPOP", "set", 11],
    ["SPOP", "set", 12],
    ["ZPOPMAX", "zset", 11],
    ["ZMPOP", 1, "zset", "MIN", "COUNT", 11],
    ["HGETDEL", "hash", "FIELDS", 12, ...ids],
    ["XCLAIM", "stream", "old", "ben", 0, ...times(11, "1-0"), "LASTID", "2-0"],
    ["XAUTOCLAIM", "stream", "old", "ben", 0, 0],
    ["XREADGROUP", "GROUP", "new", "ben", "STREAMS", "stream", ">"],
    ["XREADGROUP", "GROUP", "old", "ben", "CLAIM", 0, "STREAMS", "stream", ">"],
    ["XREADGROUP", "GROUP", "old", "ann", "COUNT", 6, "STREAMS", "stream", "stream", 0, 0],
  ];
  for (const [i, write] of writes.entries()) await assertTooLarge(cluster, i % 3, ...write);
  assert(await dump() === before);
  assertEquals((await client.pipeline([["SPOP", "set", 10]]))[0]!.items!.length, 10);
  assertEquals(await client.call("SCARD", "set"), "2");
});

Deno.test("reply limit: a transaction can't repeat a write that returns a value", async () => {
  await using cluster = await start(1);
  await cluster.call(0, "SET", "k", VALUE);
  await cluster.call(0, "RPUSH", "ring", VALUE);
  const copy = ["COPY", "k", "copy", "REPLACE"];
  const steps: Args[][] = [
    [["LMOVE", "ring", "ring", "LEFT", "RIGHT"]],
    [["RPOPLPUSH", "ring", "other"], ["RPOPLPUSH", "other", "ring"]],
    [["SET", "k", "new", "NX", "GET"]],
    [copy, ["GETSET", "copy", ""]],
    [copy, ["GETDEL", "copy"]],
  ];
  for (const [i, step] of steps.entries()) {
    const replies = await exec(cluster, i % 3, times(30, step).flat());
    assertEquals(replies.filter((reply) => reply === "value").length, 10, `${step}`);
  }
  await cluster.clock.run(500);
  assertEquals(await cluster.engines("LLEN", "ring"), times(3, "1"));
  assertEquals(await cluster.engines("STRLEN", "copy"), times(3, `${VALUE.length}`));
});

for (const fault of ["its link to the primary is cut", "the primary crashes"]) {
  Deno.test(`kept replies: if ${fault}, a client's writes run once, and it loses nothing that they removed`, async () => {
    // The log has 4 MB, and keeps the first megabyte of other large replies.
    await using cluster = await start(1, {}, { heapLimitBytes: 32 * 2 ** 20, delayMs: 2 });
    // No reply is dropped until the cluster version has risen.
    await cluster.clock.run(2_000);
    for (const key of ["k", "a", "b"]) await cluster.call(0, "SET", key, VALUE);
    await cluster.call(0, "RPUSH", "jobs", VALUE);
    const primary = cluster.nodes.findIndex(({ running }) => running.node.logs.report()!.replicaSetsLed > 0);
    const node = (primary + 1) % 3;
    const client = await cluster.connect(node);
    const renewals = await client.pipeline(times(50, ["GETEX", "k", "EX", 1000]));
    assert(renewals.every(({ text }) => text === VALUE));

    const count = [["MULTI"], ["INCR", "n"], ["GET", "k"], ["EXEC"]];
    const take = [["MULTI"], ["GET", "b"], ["DEL", "b"], ["EXEC"]];
    const requests = [count, count, count, take, [["GETDEL", "a"]], [["LPOP", "jobs"]]];
    const clients = await Promise.all(requests.map(() => cluster.connect(node)));
    for (const [i, request] of requests.entries()) clients[i]!.send(request);
    await cluster.clock.until(() => cluster.nodes[primary]!.running.node.parts.dataStore.keyCount!() === 2);
    cluster.cut(primary, node);
    if (fault === "the primary crashes") {
      await cluster.clock.run(50);
      await cluster.crash(primary);
    }
    await cluster.clock.until(() => clients.every(({ arrived }, i) => arrived.length === requests[i]!.length));
    const replies = clients.map(({ arrived }) => show(arrived.at(-1)!).replaceAll(VALUE, "value"));
    assertEquals(replies.slice(3), ["[value 1]", "value", "value"]);
    const lost = replies.filter((reply) => reply.startsWith("-ERR Dynomite: The reply was lost"));
    assert(lost.length > 0, `${replies}`);
    assertEquals(replies.filter((reply) => /^\[\d value\]$/.test(reply)).length, 3 - lost.length);
    assertEquals(await client.call("GET", "n"), "3");
  });
}

for (const atomicCommands of [true, false]) {
  Deno.test(`reply limit: the parts of an MGET count together, atomic: ${atomicCommands}`, async () => {
    await using cluster = await start(2, { atomicCommands });
    const [a, b] = keysOfTwoShards(cluster);
    for (const key of [a, b]) await cluster.call(0, "SET", key, VALUE);
    const read = (as: number, bs: number) => ["MGET", ...times(as, a), ...times(bs, b)];
    for (const node of [0, 3]) {
      await assertTooLarge(cluster, node, ...read(6, 6));
      await assertTooLarge(cluster, node, ...read(11, 1));
      // Requests that share a cross-shard transaction don't share the limit.
      const client = await cluster.connect(node);
      const replies = await client.pipeline([read(11, 1), read(1, 1)]);
      assertEquals(replies.map(({ type }) => type), ["-", "*"]);
      client.close();
      assert(await cluster.call(node, ...read(5, 5)) === `[${times(10, VALUE).join(" ")}]`);
    }
  });
}

Deno.test("reply limit: a cross-shard script or transaction is whole, or changes nothing", async () => {
  await using cluster = await start(2);
  const [a, b] = keysOfTwoShards(cluster);
  await cluster.call(0, "SET", a, VALUE);
  const script = "redis.call('INCR', KEYS[1]) return redis.call('MGET', unpack(KEYS, 2))";
  await assertTooLarge(cluster, 0, "EVAL", script, 12, b, ...times(11, a));
  assertEquals(await cluster.call(0, "GET", b), "nil");
  const replies = await exec(cluster, 0, [["INCR", b], ["MGET", ...times(11, a)], ["APPEND", a, "!"]]);
  assertEquals(replies, ["1", `-ERR Storage: ${TOO_LARGE}`, "100001"]);
  assertEquals(await cluster.call(1, "INCR", b), "2");
});

for (const shards of [1, 2]) {
  Deno.test(`reply limit: Memcached's get and gat fail, with ${shards} shards`, async () => {
    await using cluster = await start(shards, { dataStore: "memcached" });
    const [a, b] = shards === 1 ? ["a", "b"] : keysOfTwoShards(cluster);
    for (const node of [0, 1, 2]) {
      const client = await connectMemcached(cluster, node);
      const call = async (text: string) => (await callMemcached(cluster, client, text)).map((l) => l.slice(0, 200));
      for (const key of [a, b]) await call(`set ${key} 0 0 ${VALUE.length}\r\n${VALUE}\r\n`);
      const error = [`SERVER_ERROR Storage: ${TOO_LARGE}`];
      assertEquals(await call(`get${` ${a} ${b}`.repeat(6)}\r\n`), error);
      assertEquals(await call(`gat 100${` ${a}`.repeat(11)}\r\n`), error);
      assertEquals(await call(`mg ${a} t\r\n`), ["HD t-1"]);
      assertEquals((await call(`get${` ${a} ${b}`.repeat(5)}\r\n`)).length, 21);
      client.connection.close();
    }
  });
}
