/** What clients see of failed and frozen nodes, by kind of command, and seeds whose host names change. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { defaultConf } from "../../conf/options/mod.ts";
import type { Conf } from "../../conf/options/schema.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import {
  type Address,
  type Connection,
  formatAddress,
  type Listener,
  type Transport,
} from "../../core/system/transport.ts";
import { type RunningNode, startNode } from "../../mod.ts";
import { MemoryNetwork } from "../support/memory_transport.ts";
import { DC_ONE } from "../support/levels.ts";
import { RecordingLogger } from "../support/recording_logger.ts";
import { type StartOrdered, startRoles } from "../support/ordered_cluster.ts";
import { racks, show, SimClient, SimCluster } from "../support/sim_cluster.ts";
import { SimClock } from "../support/sim_clock.ts";

const quorum = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };

Deno.test("a RESP3 client gets RESP3 types at DC_QUORUM, also if a peer was never connected", async () => {
  await using cluster = await SimCluster.leaderless(racks(3), { conf: quorum });
  await cluster.crash(0);
  await cluster.crash(2);
  await cluster.restart(0);
  const client = await cluster.connect(0);
  const [, set, map, none] = await client.pipeline([["HELLO", "3"], ["HSET", "h", "f", "v"], ["HGETALL", "h"], [
    "GET",
    "n",
  ]]);
  assertEquals([set!.text, map!.type, none!.type], ["1", "%", "_"]);
  client.close();
});

Deno.test("MGET, DEL and MSET fail if one of their nodes is down, and the error names it", async () => {
  await using cluster = await SimCluster.leaderless(racks(1, 3));
  const keys = Array.from({ length: 30 }, (_, i) => `k${i}`);
  assertEquals(await cluster.call(0, "MSET", ...keys.flatMap((key) => [key, key])), "OK");
  await cluster.crash(1);
  const client = await cluster.connect(0);
  const refused = /^-LOADING Peer: Peer Node refused connection \(10\.0\.0\.2:8101\)$/;
  // The other nodes have done their part of a write, so clients must not send it again by themselves.
  const isPartial = /^-ERR Peer: Peer Node refused connection \(10\.0\.0\.2:8101\)$/;
  assertMatch(await client.call("MGET", ...keys), refused);
  assertMatch(await client.call("MSET", ...keys.flatMap((key) => [key, "new"])), isPartial);
  assertMatch(await client.call("EXISTS", ...keys), refused);
  assertMatch(await client.call("DBSIZE"), refused);
  // The connection is still usable, and the keys on the other nodes were written.
  const values = (await client.pipeline(keys.map((key) => ["GET", key]))).map(show);
  assert(values.every((value) => value === "new" || refused.test(value)), values.join());
  assertEquals(new Set(values).size, 2);
  assertMatch(await client.call("DEL", ...keys), isPartial);
  client.close();
});

Deno.test("a command without a key uses the nearest complete rack, and names a failed node if there is none", async () => {
  await using cluster = await SimCluster.leaderless(racks(3, 2));
  const keys = Array.from({ length: 40 }, (_, i) => `k${i}`);
  await cluster.call(0, "MSET", ...keys.flatMap((key) => [key, "v"]));
  await cluster.crash(1);
  await cluster.crash(2);
  const client = await cluster.connect(0);
  const scan = async () => {
    const found: string[] = [];
    let cursor = "0";
    do {
      const [reply] = await client.pipeline([["SCAN", cursor, "COUNT", 7]]);
      if (reply!.items === undefined) return show(reply!);
      cursor = show(reply!.items![0]!);
      found.push(...reply!.items![1]!.items!.map(show));
    } while (cursor !== "0");
    return found.sort().join();
  };
  assertEquals(await client.call("DBSIZE"), "40");
  assertEquals((await client.pipeline([["KEYS", "*"]]))[0]!.items!.length, 40);
  assertEquals(await scan(), keys.toSorted().join());
  await cluster.crash(5);
  assertMatch(
    await client.call("DBSIZE"),
    /^-LOADING Dynomite: .* dc1\/rack1 lacks the keys of 10\.0\.0\.2:8101, which is down/,
  );
  // A scan takes the part of a lost node from another rack.
  assertEquals(await scan(), keys.toSorted().join());
  assertMatch(await client.call("FLUSHALL"), /^-ERR Dynomite: .*10\.0\.0\.[236]/);
  await cluster.crash(3);
  assertMatch(await scan(), /^-LOADING Peer: .*10\.0\.0\.2/);
  client.close();
});

Deno.test("a DC_ONE write returns the reply of another rack if the local one is frozen", async () => {
  await using cluster = await SimCluster.leaderless(racks(3, 2), { conf: { timeoutMs: 1000, autoEjectHosts: false } });
  const keys = Array.from({ length: 20 }, (_, i) => `k${i}`);
  cluster.nodes[1]!.host.freeze();
  const client = await cluster.connect(0);
  const before = cluster.clock.now();
  const answers = (await client.pipeline(keys.map((key) => ["INCR", key]))).map(show);
  assertEquals(answers, keys.map(() => "1"));
  // Half of the timeout, and the interval of the checks.
  assert(cluster.clock.now() - before <= 900, `the replies took ${cluster.clock.now() - before} ms`);
  await cluster.clock.run(1000);
  const missed = cluster.nodes[0]!.running.node.metrics.stats.missed_writes;
  assert(missed > 0 && missed < 20, `${missed}`);
  // The link stays open, and the writes in flight run once.
  cluster.nodes[1]!.host.thaw();
  await cluster.clock.run(200);
  for (const key of keys) assertEquals(await client.call("INCR", key), "2");
  assertEquals(
    cluster.nodes[0]!.running.node.peers.list().map(({ pool }) => pool.stats.server_err + pool.stats.server_eof),
    [0, 0, 0, 0, 0],
  );
  await cluster.clock.run(6000);
  assert(
    cluster.logger.lines.some((line) => line.includes(`10.0.0.2:8101 (dc1/rack1) missed ${missed} writes`)),
    "the missed writes are not logged",
  );
  client.close();
});

Deno.test("no request waits for an ejected peer, which is used again after its first byte", async () => {
  await using cluster = await SimCluster.leaderless(racks(3), { conf: { timeoutMs: 20_000, ...quorum } });
  const own = cluster.nodes[0]!.running.node;
  const frozen = own.peers.list()[0]!;
  const client = await cluster.connect(0);
  cluster.nodes[1]!.host.freeze();
  await client.pipeline(Array.from({ length: 5 }, (_, i) => ["SET", `k${i}`, "v"]));
  await cluster.clock.until(() => frozen.pool.stats.server_ejects === 1);
  // The link stays open, but carries no requests.
  for (let i = 0; i < 10; i++) {
    await cluster.clock.run(3_000);
    assertEquals(frozen.up, false);
    assertEquals(await client.call("SET", "k", String(i)), "OK");

    assertEquals(frozen.pool.stats.write_requests, 5);
  }
  assertEquals(own.metrics.stats.missed_writes, 15);
  cluster.nodes[1]!.host.thaw();
  await cluster.clock.run(100);
  assertEquals(frozen.up, true);
  client.close();
});

Deno.test("reads with one key, several keys or none are retried on another replica if theirs is frozen", async () => {
  await using cluster = await SimCluster.leaderless(racks(2, 2));
  const keys = Array.from({ length: 20 }, (_, i) => `key${i}`);
  await cluster.call(0, "MSET", ...keys.flatMap((key) => [key, key]));
  const client = await cluster.connect(0);
  cluster.nodes[1]!.host.freeze();
  const startedAt = cluster.clock.now();
  const gets = keys.map((key) => ["GET", key]);
  const replies = await client.pipeline([...gets, ["EXISTS", ...keys], ["DBSIZE"], ["MGET", ...keys]]);
  assertEquals(replies.slice(0, 22).map(show), [...keys, "20", "20"]);
  assertEquals(replies[22]!.items!.map(show), keys);
  const durationMs = cluster.clock.now() - startedAt;
  assert(durationMs >= 2600 && durationMs < 2800, `the replies took ${durationMs} ms`);
  cluster.nodes[1]!.host.thaw();
  client.close();
});

Deno.test("a read that is retried late keeps its original deadline", async () => {
  await using cluster = await SimCluster.leaderless(racks(2, 2));
  const key = Array.from({ length: 100 }, (_, i) => `key${i}`).find((name) => cluster.ownerOf(name) !== 0)!;
  const client = await cluster.connect(0);
  // Both owners freeze, and the nearer one crashes shortly before the timeout.
  for (const owner of [1, 3]) cluster.nodes[owner]!.host.freeze();
  const startedAt = cluster.clock.now();
  client.send([["GET", key]]);
  await cluster.clock.run(4000);
  cluster.nodes[1]!.host.crash();
  await cluster.clock.until(() => client.arrived.length === 1);
  assertMatch(
    show(client.arrived[0]!),
    /0 answered: rack1 \(10\.0\.0\.2:8101\) closed the connection, rack2 \(10\.0\.0\.4:8101\) timed out$/,
  );
  assertEquals(Math.round(client.arrivedAt[0]! - startedAt), 5200);
  client.close();
  cluster.nodes[3]!.host.thaw();
});

Deno.test("links from an unreachable node are closed, idle ones are not", async () => {
  await using cluster = await SimCluster.leaderless(racks(3));
  const inboundLinks = () => cluster.nodes.map(({ running }) => running.node.metrics.peerStats.client_connections);
  const { connects } = cluster.network;
  await cluster.clock.run(200_000);
  assertEquals([inboundLinks(), cluster.network.connects], [[2, 2, 2], connects]);
  cluster.cut(0, 1);
  await cluster.clock.run(100_000);
  assertEquals(inboundLinks(), [1, 1, 2]);
  cluster.heal(0, 1);
  await cluster.clock.run(20_000);
  assertEquals(inboundLinks(), [2, 2, 2]);
});

Deno.test("CONFIG SET changes the consistency levels of all clients that have not set their own", async () => {
  await using cluster = await SimCluster.leaderless(racks(3));
  await cluster.crash(1);
  await cluster.crash(2);
  const [client, ownLevel] = [await cluster.connect(0), await cluster.connect(0)];
  assertEquals(await ownLevel.call("DYNO_CONFIG:CONN_CONSISTENCY", "DC_ONE"), "OK");
  const sets =
    async () => [(await client.call("SET", "k", "v")).slice(0, 9), (await ownLevel.call("SET", "k", "v")).slice(0, 9)];
  assertEquals(await sets(), ["OK", "OK"]);
  assertEquals(await client.call("CONFIG", "SET", "write_consistency", "DC_QUORUM"), "OK");
  assertEquals(await sets(), ["-ERR Dyno", "OK"]);
  assertEquals(await client.call("GET", "k"), "v");
  assertEquals(await client.call("CONFIG", "SET", "read_consistency", "dc_safe_quorum"), "OK");
  assertMatch(await client.call("GET", "k"), /^-LOADING Dynomite: .*10\.0\.0\.2.*, .*10\.0\.0\.3/);
  assertEquals(await ownLevel.call("GET", "k"), "v");
  assertEquals(await client.call("CONFIG", "SET", "write_consistency", "DC_ONE"), "OK");
  assertEquals(await sets(), ["OK", "OK"]);
  client.close();
  ownLevel.close();
});

/** A network with host names, which the test can change at any time. */
class NamedNetwork implements Transport {
  readonly names = new Map<string, string>();
  readonly #network: MemoryNetwork;
  constructor(network: MemoryNetwork) {
    this.#network = network;
  }

  listen(address: Address): Promise<Listener> {
    return Promise.resolve(this.#network.listen(address));
  }
  async connect(address: Address, timeoutMs: number): Promise<Connection> {
    if (address.kind !== "tcp" || /^\d/.test(address.host)) return await this.#network.connect(address, timeoutMs);
    const host = this.names.get(address.host);
    if (host === undefined) throw new Error(`failed to lookup address information: ${formatAddress(address)}`);
    return await this.#network.connect({ ...address, host }, timeoutMs);
  }
}

Deno.test("a node starts if the host name of a seed is unknown, and follows later changes of its address", async () => {
  const clock = new SimClock();
  const network = new MemoryNetwork({ clock });
  const transport = new NamedNetwork(network);
  const logger = new RecordingLogger();
  const start = async (host: string, rack: string, seeds: Conf["dynSeeds"]): Promise<RunningNode> => {
    const conf: Conf = {
      ...defaultConf(),
      ...DC_ONE,
      replication: "leaderless",
      insecure: true,
      listen: { kind: "tcp", host, port: 8102 },
      dynListen: { kind: "tcp", host, port: 8101 },
      datacenter: "dc1",
      rack,
      tokens: [0],
      dynSeeds: seeds,
    };
    let running: RunningNode | undefined;
    startNode(conf, { transport, clock, random: new SeededRandom(1), logger, servesStats: false }).then((node) =>
      running = node
    );
    await clock.until(() => running !== undefined);
    return running!;
  };
  const stop = async (node: RunningNode) => {
    let stopped = false;
    node.stop().then(() => stopped = true);
    await clock.until(() => stopped);
  };
  const other = { name: "other", host: "other.example", port: 8101, datacenter: "dc1", rack: "r2", tokens: [0] };
  const first = await start("10.0.0.1", "r1", [other]);
  const client = new SimClient(await network.connect({ kind: "tcp", host: "10.0.0.1", port: 8102 }, 1000), clock);
  assertEquals(await client.call("SET", "k", "1"), "OK");
  assert(logger.lines.some((line) => line.includes("failed to lookup")), logger.lines.join("\n"));
  const [peer] = first.node.peers.list();
  for (const host of ["10.0.0.2", "10.0.0.3"]) {
    await clock.run(30_000);
    assertEquals(peer!.up, false);
    const second = await start(host, "r2", []);
    transport.names.set("other.example", host);
    await clock.until(() => peer!.up, 10_000);
    assertEquals(await client.call("SET", "k", host), "OK");
    await clock.run(50);
    const secondClient = new SimClient(await network.connect({ kind: "tcp", host, port: 8102 }, 1000), clock);
    assertEquals(await secondClient.call("GET", "k"), host);
    secondClient.close();
    await stop(second);
  }
  client.close();
  await stop(first);
});

Deno.test("a restarted node misses no write from then on, and says that it has lost its data", async () => {
  await using cluster = await SimCluster.leaderless(racks(3));
  assertEquals(await cluster.call(0, "SET", "old", "v"), "OK");
  await cluster.crash(1);
  // The others have ejected it, and try to connect every ten seconds.
  await cluster.clock.run(60_000);
  await cluster.restart(1);
  assertEquals(await cluster.call(0, "SET", "new", "v"), "OK");
  assertEquals([await cluster.engine(1, "GET", "new"), await cluster.engine(1, "GET", "old")], ["v", "nil"]);
  const lines = cluster.logger.lines.filter((line) => line.includes("has no keys"));
  assertEquals(lines.length, 3, lines.join("\n"));
  assertMatch(lines.join("\n"), /peer 10\.0\.0\.2:8101 \(dc1\/rack2\) has no keys, unlike this node/);
  for (const line of lines) assertMatch(line, /until `dynomite verify --repair` copies them$/);
});

Deno.test("a node with another hash than its peers doesn't start", async () => {
  await using cluster = await SimCluster.leaderless(racks(2));
  await assertRejects(
    () => cluster.reconfigure(1, { hash: "md5" }),
    Error,
    "expected hash: murmur, hash_tag: none, as on 10.0.0.1:8101, got hash: md5, hash_tag: none",
  );
  assertEquals(await cluster.call(0, "SET", "k", "v"), "OK");
});

for (const write of ["MOVE k 1", "COPY k k DB 1"]) {
  Deno.test(`a former primary's discarded write doesn't reach another database through ${write}`, async () => {
    const { cluster, primary, followers } = await startRoles(startCluster, Consistency.Quorum, true);
    await using _ = cluster;
    const client = await cluster.connect(primary);
    for (const node of followers) cluster.cut(primary, node);
    client.send([["RPUSH", "k", "discarded"]]);
    await cluster.clock.run(20_000);
    await cluster.call(followers[0]!, "RPUSH", "k", "kept");
    await cluster.call(followers[0]!, ...write.split(" "));
    for (const node of followers) cluster.heal(primary, node);
    await cluster.clock.run(15_000);
    await cluster.call(followers[0]!, "SWAPDB", 0, 1);
    await cluster.clock.run(500);
    assertEquals(await cluster.engines("LRANGE", "k", "0", "-1"), ["[kept]", "[kept]", "[kept]"]);
  });
}
async function startCluster(...[locations, conf]: Parameters<StartOrdered>): Promise<SimCluster> {
  const cluster = await SimCluster.start(locations!, { delayMs: 1, conf: { replication: "ordered", ...conf } });
  await cluster.clock.run(3000);
  return cluster;
}
