/** Reads at `dc_each_safe_quorum` see the writes that any datacenter has acknowledged. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { racks, show, type SimClient, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../support/sim_memcached.ts";

const ROUND_TRIP_MS = 200;
/** Two shards in dc1, whose nodes are 0 to 3. */
const SHARDED = [...racks(2, 2), ...racks(1, 1, "dc2")];
const FAR = 4;
const KEYS = Array.from({ length: 8 }, (_, i) => `key${i}`);

async function start(locations = SHARDED, { conf, ...options }: SimClusterOptions = {}): Promise<SimCluster> {
  const levels = { readConsistency: Consistency.EachSafeQuorum, writeConsistency: Consistency.Quorum };
  const cluster = await SimCluster.start(locations, {
    delayMs: 1,
    remoteDelayMs: ROUND_TRIP_MS / 2,
    ...options,
    conf: { replication: "ordered", ...levels, ...conf },
  });
  await cluster.ready();
  await cluster.clock.run(3000);
  return cluster;
}
async function pipeline(client: SimClient, ...commands: string[]): Promise<string[]> {
  return (await client.pipeline(commands.map((command) => command.split(" ")))).map(show);
}
const gets = KEYS.map((key) => `GET ${key}`);
const setAll = (client: SimClient, value: number) => pipeline(client, ...KEYS.map((key) => `SET ${key} ${value}`));

for (const hasRedis of [false, true]) {
  Deno.test(`all kinds of read see another datacenter's last write (${hasRedis ? "Redis" : "embedded"})`, async () => {
    await using cluster = await start(SHARDED, { hasRedis });
    const [writer, reader] = [await cluster.connect(FAR), await cluster.connect(1)];
    const reads = [
      gets.slice(0, 1),
      gets,
      [`MGET ${KEYS.join(" ")}`],
      ["MULTI", "GET key0", "EXEC"],
      ["MULTI", ...gets, "EXEC"],
      ...hasRedis ? [] : [["EVAL_RO return(redis.call('get',KEYS[1])) 1 key3"]],
    ];
    for (const [i, commands] of reads.entries()) {
      await setAll(writer, 100 + i);
      const values = (await pipeline(reader, ...commands)).join().match(/\d+|nil/g);
      assertEquals(new Set(values), new Set([`${100 + i}`]), commands.join());
    }
    await writer.call("SET", "another", "x");
    assertEquals(await reader.call("DBSIZE"), `${KEYS.length + 1}`);
  });
}

Deno.test("a Memcached get sees another datacenter's last set", async () => {
  await using cluster = await start(SHARDED, { conf: { dataStore: "memcached" } });
  const [writer, reader] = [await connectMemcached(cluster, FAR), await connectMemcached(cluster, 1)];
  for (const [i, read] of [`get ${KEYS.join(" ")}\r\n`, KEYS.map((key) => `mg ${key} v q\r\n`).join("")].entries()) {
    await callMemcached(cluster, writer, KEYS.map((key) => `set ${key} 0 0 1\r\n${i}\r\n`).join(""));
    const values = (await callMemcached(cluster, reader, read)).filter((line) => /^\d$/.test(line));
    assertEquals(values, KEYS.map(() => `${i}`));
  }
  for (const client of [writer, reader]) client.connection.close();
});

Deno.test("a pipeline waits for one round trip and keeps its order, while other levels don't wait", async () => {
  // The part of a pipeline that arrives after its barrier has begun needs another one.
  await using cluster = await start(undefined, { splitsOnceIn: 0 });
  const [reader, other] = [await cluster.connect(1), await cluster.connect(1)];
  await other.call("DYNO_CONFIG:CONN_CONSISTENCY", "dc_quorum");
  await setAll(other, 1);
  const sentAt = cluster.clock.now();
  reader.send([...gets, "SET key0 2", ...gets].map((command) => command.split(" ")));
  // These writes are still on their way to dc2 when the reads run.
  while (reader.arrived.length < 2 * KEYS.length + 1) {
    const since = cluster.clock.now();
    await pipeline(other, ...KEYS.slice(1).map((key) => `SET ${key} 1`), ...gets);
    assert(cluster.clock.now() - since < ROUND_TRIP_MS / 4, `dc_quorum took ${cluster.clock.now() - since} ms`);
  }
  assertEquals(reader.arrived.map(show).join(""), "11111111OK21111111");
  const ms = reader.arrivedAt.at(-1)! - sentAt;
  assert(ms >= ROUND_TRIP_MS && ms < 1.25 * ROUND_TRIP_MS, `the pipeline took ${ms} ms`);
});

Deno.test("a read after a blocking command waits again", async () => {
  await using cluster = await start();
  const reader = await cluster.connect(1);
  reader.send([["GET", "key"], ["BLPOP", "queue", "0"], ["GET", "key"]]);
  await cluster.clock.run(1000);
  await cluster.call(FAR, "SET", "key", "new");
  await cluster.call(0, "RPUSH", "queue", "go");
  await cluster.clock.until(() => reader.arrived.length === 3);
  assertEquals(show(reader.arrived[2]!), "new");
});

Deno.test("reads fail while a datacenter is cut off, and the connection stays usable", async () => {
  await using cluster = await start();
  const reader = await cluster.connect(1);
  for (const node of [0, 1, 2, 3]) cluster.cut(node, FAR);
  await cluster.call(FAR, "SET", "key0", "new");
  const replies = await pipeline(reader, ...gets, "MULTI", "GET key0", "EXEC", "SET local 1");
  assertEquals(replies.splice(-4).map((reply) => reply.length > 6 ? "error" : reply), ["OK", "QUEUED", "error", "OK"]);
  for (const reply of replies) assertMatch(reply, /can't get the latest writes of all datacenters: .* is down/);
  for (const node of [0, 1, 2, 3]) cluster.heal(node, FAR);
  await cluster.clock.run(3000);
  assertEquals(await reader.call("GET", "key0"), "new");
});

Deno.test("a read times out if the writes of the other datacenter can't be applied", async () => {
  await using cluster = await start([...racks(1), ...racks(1, 1, "dc2")]);
  const { datastore } = cluster.nodes[0]!.running.node.logs.status.replicas[0]!;
  datastore.apply = () => {};
  await cluster.call(1, "SET", "key", "new");
  assertMatch(await cluster.call(0, "GET", "key"), /can't get the latest writes of all datacenters: timed out/);
});

for (const seed of [1, 2]) {
  Deno.test(`no read is stale in three datacenters whose primaries fail, seed ${seed}`, async () => {
    const names = ["asia", "eu", "us"];
    await using cluster = await start(names.flatMap((name) => racks(3, 1, name)), { seed, hasDisks: true });
    const random = new SeededRandom(seed);
    const nodesOf = (datacenter: number) => [0, 1, 2].map((rack) => 3 * datacenter + rack);
    const leads = (node: number) => cluster.nodes[node]!.running.node.logs.status.replicas[0]!.isPrimary;
    const acknowledged = names.map(() => 0);
    for (let round = 0; round < 6; round++) {
      const near = nodesOf(round % 3);
      const primary = near.find(leads)!;
      const through = (datacenter: number) => cluster.connect(nodesOf(datacenter).findLast((one) => one !== primary)!);
      const writers = await Promise.all(names.map((_, i) => through(i)));
      const reads: { client: SimClient; min: number[] }[] = [];
      const faultAt = 1 + random.below(4);
      for (let step = 0; step < 10; step++) {
        // A primary that is cut off only from its own datacenter still talks to the others.
        if (step === faultAt && round < 3) await cluster.crash(primary);
        else if (step === faultAt) { for (const node of near) if (node !== primary) cluster.cut(primary, node); }
        const datacenter = random.below(3);
        const count = Number(await writers[datacenter]!.call("INCR", names[datacenter]!));
        if (count > 0) acknowledged[datacenter] = count;
        for (const other of names.keys()) {
          const client = await through(other);
          client.send([["MGET", ...names]]);
          reads.push({ client, min: [...acknowledged] });
        }
        await cluster.clock.run(random.below(100));
      }
      await cluster.clock.until(() => reads.every(({ client }) => client.arrived.length > 0));
      for (const { client, min } of reads) {
        const reply = client.arrived[0]!;
        client.close();
        assert(reply.items !== undefined, show(reply));
        const values = reply.items.map((item) => Number(item.text) || 0);
        assert(values.every((value, i) => value >= min[i]!), `round ${round}: read ${values}, expected ${min} or more`);
      }
      if (round < 3) await cluster.restart(primary);
      else for (const node of near) if (node !== primary) cluster.heal(primary, node);
      await cluster.ready();
      await cluster.clock.run(2000);
    }
  });
}

Deno.test("reads stay current, and don't fail, while a node joins", async () => {
  await using cluster = await start([...racks(2), ...racks(1, 1, "dc2")], { conf: { enableGossip: true } });
  const [writer, reader] = [await cluster.connect(2), await cluster.connect(0)];
  const adding = cluster.add({ datacenter: "dc1", rack: "rack1", tokens: [2 ** 31] }, [0, 1, 2]);
  const hasJoined = () => cluster.nodes[0]!.running.node.topology.owners.length === 4;
  for (let value = 0, after = 0; after < 3; value++, after += hasJoined() ? 1 : 0) {
    assert(value < 200, "the node hasn't joined");
    await setAll(writer, value);
    assertEquals(await pipeline(reader, ...gets), KEYS.map(() => `${value}`));
  }
  await adding;
});
