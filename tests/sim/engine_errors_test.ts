/** Redis servers that say that they can't serve: each is an unavailable replica for the requests that it refuses. */
import { assertEquals, assertMatch } from "@std/assert";
import { ringOf } from "../../core/admin/cluster.ts";
import { describePeers } from "../../core/admin/peers.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { type RedisCluster, startRedisCluster } from "../support/redis_cluster.ts";
import { racks } from "../support/sim_cluster.ts";
import { type Condition, refusals } from "../support/sim_redis.ts";
import { nodeOf } from "../support/state_cluster.ts";

const quorum = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };

for (const [name, conf] of [["DC_ONE", {}], ["DC_QUORUM", quorum]] as const) {
  Deno.test(`requests at ${name} succeed while the server of one rack refuses them, and missed writes are counted`, async () => {
    for (const condition of Object.keys(refusals) as Condition[]) {
      await using redis = await startRedisCluster(racks(3), { conf });
      const { cluster, engines } = redis;
      const client = await cluster.connect(0);
      const other = await cluster.connect(1);
      assertEquals(await client.call("SET", "k", "old"), "OK");
      await cluster.clock.run(50);
      engines[0]!.condition = condition;
      const replies = [await client.call("SET", "k", "new"), await other.call("SET", "l", "new")];
      await cluster.clock.run(50);
      assertEquals(replies, ["OK", "OK"], condition);
      const missed = () => cluster.nodes.map(({ running }) => running.node.metrics.stats.missed_writes);
      assertEquals(missed(), [1, 1, 0], condition);
      // It serves what it can: the old value at DC_ONE.
      const servesReads = condition !== "LOADING" && condition !== "MASTERDOWN";
      assertEquals(await client.call("GET", "k"), servesReads && name === "DC_ONE" ? "old" : "new", condition);
      assertEquals(await client.call("DEL", "k"), "1", condition);
      await cluster.clock.run(50);
      assertEquals(missed()[0], condition === "OOM" ? 1 : 2, condition);
      engines[0]!.condition = undefined;
      assertEquals(await cluster.engine(0, "EXISTS", "k"), condition === "OOM" ? "0" : "1");
      client.close();
      other.close();
    }
  });
}

Deno.test("a client gets the error of the server if no replica can serve", async () => {
  const atOne = {};
  for (const conf of [atOne, quorum, { writeConsistency: Consistency.SafeQuorum }]) {
    await using redis = await startRedisCluster(racks(3), { conf });
    const { cluster, engines } = redis;
    const client = await cluster.connect(0);
    for (const condition of Object.keys(refusals) as Condition[]) {
      for (const engine of engines) engine.condition = condition;
      assertEquals(await client.call("SET", "k", "v"), `-${refusals[condition].text}`);
      assertEquals(await client.call("MSET", "k", "v", "l", "v"), `-${refusals[condition].text}`);
    }
    assertEquals(cluster.nodes[0]!.running.node.metrics.stats.missed_writes, 0, "no replica took them");
    if (conf !== atOne) continue;
    // The error that clients know comes first.
    engines[0]!.condition = "LOADING";
    for (const index of [1, 2]) await cluster.crash(index);
    assertMatch(await client.call("SET", "k", "v"), /^-LOADING Redis is loading the dataset in memory; .*10\.0\.0\.2/);
    client.close();
  }
});

function readiness(redis: RedisCluster, index: number): string {
  return nodeOf(redis.cluster, index).insight.whyNotReady() ?? "OK";
}

Deno.test("PING and /readyz fail while the server can't serve, also without other requests", async () => {
  await using redis = await startRedisCluster(racks(1));
  const { cluster, engines: [engine] } = redis;
  const client = await cluster.connect(0);
  const check = async (ping: string | RegExp, ready: string) => {
    await cluster.clock.run(2000);
    assertMatch(await client.call("PING"), typeof ping === "string" ? new RegExp(`^${ping}$`) : ping);
    assertEquals(readiness(redis, 0).slice(0, ready.length), ready);
  };
  await check("PONG", "OK");
  for (const condition of Object.keys(refusals) as Condition[]) {
    engine!.condition = condition;
    const { text } = refusals[condition];
    // Like Redis, a node that can't write still answers: clients and load balancers keep it for reads.
    const servesReads = condition !== "LOADING" && condition !== "MASTERDOWN";
    const kinds = servesReads ? "writes" : "reads and writes";
    await check(servesReads ? "PONG" : `-${text}`, `the datastore redis can't serve ${kinds}: Storage: ${text}`);
    engine!.condition = undefined;
    await check("PONG", "OK");
  }
  engine!.stop();
  await check(/^-LOADING Storage: Datastore .* \(10\.0\.0\.1:6379\)$/, "the datastore redis is down");
  assertEquals(await client.call("ECHO", "up"), "up");
  engine!.start();
  await cluster.clock.until(() => nodeOf(cluster, 0).dataStore.up);
  await check("PONG", "OK");
  client.close();
});

Deno.test("PING succeeds within a second after the server can serve again, also under load", async () => {
  await using redis = await startRedisCluster(racks(1));
  const { cluster, engines: [engine] } = redis;
  const client = await cluster.connect(0);
  for (let phase = 0; phase < 1000; phase += 90) {
    engine!.condition = "LOADING";
    await cluster.clock.run(2000 + phase);
    assertMatch(await client.call("PING"), /^-LOADING/);
    assertMatch(await client.call("GET", "k"), /^-LOADING/);
    engine!.condition = undefined;
    await cluster.clock.run(900);
    assertEquals(await client.call("PING"), "PONG", `after ${phase} ms`);
  }
  client.close();
});

Deno.test("operators see at every node which one can't serve, and how many writes it has missed", async () => {
  await using redis = await startRedisCluster(racks(3));
  const { cluster, engines } = redis;
  const client = await cluster.connect(0);
  const check = async (state: string, problem: RegExp) => {
    await client.call("SET", "k", "v");
    // A node without requests for it asks every 15 s.
    await cluster.clock.run(20_000);
    for (const index of [0, 1, 2]) {
      const node = nodeOf(cluster, index);
      const { topology, stateOf, problemOf } = ringOf(node);
      const states = topology.nodes.map((one) => [one.host, stateOf(one)]).sort();
      assertEquals(states, [["10.0.0.1", "NORMAL"], ["10.0.0.2", state], ["10.0.0.3", "NORMAL"]], `node ${index}`);
      assertMatch(problemOf(topology.nodes.find(({ host }) => host === "10.0.0.2")!) ?? "", problem);
      const peers = describePeers(node) as { host: string; state: string }[];
      assertEquals(peers.find(({ host }) => host === "10.0.0.2")?.state, index === 1 ? undefined : state);
    }
  };
  await check("NORMAL", /^$/);
  engines[1]!.condition = "READONLY";
  await check("READ_ONLY", /^can't serve writes: .*READONLY/);
  engines[1]!.condition = "LOADING";
  await check("UNAVAILABLE", /^can't serve reads and writes: .*LOADING/);
  const { topology, missedWritesOf } = ringOf(nodeOf(cluster, 0));
  assertEquals(topology.nodes.map((one) => missedWritesOf(one)), [0, 2, 0]);
  engines[1]!.condition = undefined;
  await check("NORMAL", /^$/);
  engines[1]!.stop();
  await check("UNAVAILABLE", /^can't serve reads and writes: |refused/);
  client.close();
});

Deno.test("PING succeeds while other replicas answer for the server, and fails when a quorum is missing", async () => {
  for (const [conf, tolerated] of [[{}, 2], [quorum, 1]] as const) {
    await using redis = await startRedisCluster(racks(3), { conf });
    const { cluster, engines } = redis;
    const client = await cluster.connect(0);
    for (let stopped = 1; stopped <= 3; stopped++) {
      engines[stopped - 1]!.stop();
      await cluster.clock.run(20_000);
      const reply = await client.call("PING");
      const read = await client.call("GET", "k");
      if (stopped <= tolerated) assertEquals([reply, read], ["PONG", "nil"]);
      else assertMatch(`${reply} ${read}`, /^-LOADING Dynomite: read needs .* -LOADING Dynomite: read needs /);
    }
    client.close();
  }
});

Deno.test("a node that can't reach a quorum isn't ready", async () => {
  await using redis = await startRedisCluster(racks(3), { conf: quorum });
  const { cluster } = redis;
  assertEquals(readiness(redis, 0), "OK");
  for (const other of [1, 2]) cluster.cut(0, other);
  await cluster.clock.run(60_000);
  assertMatch(
    readiness(redis, 0),
    /^this node can't serve reads and writes: Dynomite: read needs 2 .*10\.0\.0\.2.*10\.0\.0\.3/,
  );
  assertEquals(readiness(redis, 1), "OK");
  for (const other of [1, 2]) cluster.heal(0, other);
  await cluster.clock.run(20_000);
  assertEquals(readiness(redis, 0), "OK");
});
