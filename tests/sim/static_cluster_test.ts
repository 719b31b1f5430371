/** A static cluster has the state, the homes, the readiness and the recovery of a standard one. */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import type { Conf } from "../../conf/options/schema.ts";
import { OWN_VERSION } from "../../core/contracts/cluster_version.ts";
import { keysOfRule } from "../../core/contracts/homes.ts";
import { decodeLatin1 } from "../../core/lib/bytes.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { completeSegments } from "../../core/storage/embedded/file/segment_names.ts";
import { MemoryConnection } from "../support/memory_transport.ts";
import { DATA_FILE, racks, show, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";

const QUORUM = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
const NODE_FILE = `${DATA_FILE}.cluster`;
const TWO_DATACENTERS = [...racks(3, 1, "eu"), ...racks(3, 1, "us")];
const libraryOf = (value: number) => `#!lua name=lib\nredis.register_function('f', function() return ${value} end)`;

async function start(locations = racks(3), options: SimClusterOptions = { hasDisks: true }): Promise<SimCluster> {
  const conf = { ...QUORUM, ...options.conf };
  const cluster = await SimCluster.start(locations, { splitsOnceIn: 0, ...options, conf });
  await settle(cluster);
  return cluster;
}
async function settle(cluster: SimCluster): Promise<void> {
  await cluster.ready();
  await cluster.clock.run(2_000);
}
const nodeOf = ({ nodes }: SimCluster, index: number) => nodes[index]!.running.node;
const isLogged = ({ logger }: SimCluster, text: string) => logger.lines.some((line) => line.includes(text));

async function restartAll(cluster: SimCluster, whileDown = () => {}): Promise<void> {
  for (const index of cluster.nodes.keys()) await cluster.crash(index);
  whileDown();
  for (const index of cluster.nodes.keys()) await cluster.restart(index);
  await settle(cluster);
}
/** Returns the reason if the change fails. */
async function setHome(cluster: SimCluster, home: string | null): Promise<string | undefined> {
  let outcome: object | undefined;
  nodeOf(cluster, 0).homeMoves.change({ keys: keysOfRule("prefix lock:"), home, isForced: false }, "a test")
    .then((ended) => outcome = ended);
  await cluster.clock.until(() => outcome !== undefined);
  return "failure" in outcome! ? String(outcome.failure) : undefined;
}
const homesOf = (cluster: SimCluster) =>
  cluster.nodes.map((_, index) => nodeOf(cluster, index).homes.rules.map(({ home }) => home).join());

/** Clients in both datacenters ask for the same new locks at once. Returns the number of holders of each. */
async function contend(cluster: SimCluster, round: number): Promise<number[]> {
  const clients = [await cluster.connect(0), await cluster.connect(3)];
  const commands = Array.from({ length: 5 }, (_, i) => ["SET", `lock:${round}:${i}`, "1", "NX"]);
  for (const client of clients) client.send(commands);
  await cluster.clock.until(() => clients.every(({ arrived }) => arrived.length === commands.length));
  for (const client of clients) client.close();
  return commands.map((_, i) => clients.filter(({ arrived }) => show(arrived[i]!) === "OK").length);
}

// ---- The state
const stores = { files: { hasDisks: true }, memory: {}, Redis: { hasRedis: true } };
for (const [store, options] of Object.entries(stores)) {
  Deno.test(`a static node that was down gets the changes of settings, users and functions (${store})`, async () => {
    await using cluster = await start(racks(3), options);
    assertEquals(await cluster.call(0, "FUNCTION", "LOAD", libraryOf(2)), "lib");
    await cluster.crash(2);
    assertEquals(await cluster.call(0, "FUNCTION", "LOAD", "REPLACE", libraryOf(1)), "lib");
    assertEquals(await cluster.call(1, "ACL", "SETUSER", "ann", "on", ">pw", "+@all"), "OK");
    assertEquals(await cluster.call(1, "CONFIG", "SET", "slowlog-max-len", "7"), "OK");
    await cluster.restart(2);
    await settle(cluster);
    assertEquals(await cluster.engines("FCALL", "f", "0"), ["1", "1", "1"]);
    assertEquals(await cluster.call(2, "AUTH", "ann", "pw"), "OK");
    assertEquals(await cluster.call(2, "CONFIG", "GET", "slowlog-max-len"), "[slowlog-max-len 7]");
  });
}

Deno.test("a static cluster changes its state only with a quorum, or at dc_one", async () => {
  await using cluster = await start();
  await cluster.crash(1);
  await cluster.crash(2);
  await cluster.clock.run(3_000);
  const client = await cluster.connect(0);
  assertStringIncludes(await client.call("ACL", "SETUSER", "ann"), "The change needs 2 of the datacenter's 3 nodes");
  await client.call("DYNO_CONFIG:CONN_CONSISTENCY", "dc_one");
  assertEquals(await client.call("ACL", "SETUSER", "ann"), "OK");
});

Deno.test("a static cluster takes a change at any moment after it has formed", async () => {
  for (const waitMs of [0, 1, 5, 20, 100, 200]) {
    await using cluster = await SimCluster.start(racks(3), { conf: QUORUM, delayMs: 1, splitsOnceIn: 0 });
    await cluster.clock.until(() => nodeOf(cluster, 0).logs.version.current === OWN_VERSION);
    await cluster.clock.run(waitMs);
    assertEquals(await cluster.call(0, "ACL", "SETUSER", "ann", "on", ">pw"), "OK", `after ${waitMs} ms`);
    assertEquals(await cluster.call(2, "AUTH", "ann", "pw"), "OK");
  }
});

Deno.test("a static node without peers keeps its settings and users as long as its data", async () => {
  await using cluster = await start(racks(1), { hasDisks: true, seedsOf: () => [] });
  await cluster.call(0, "ACL", "SETUSER", "ann", "on", ">pw");
  await cluster.call(0, "CONFIG", "SET", "slowlog-max-len", "7");
  await restartAll(cluster);
  assertEquals(await cluster.call(0, "ACL", "USERS"), "[ann default]");
  assertEquals(await cluster.call(0, "CONFIG", "GET", "slowlog-max-len"), "[slowlog-max-len 7]");
  await restartAll(cluster, () => {
    const disk = cluster.disks[0]!;
    for (const path of [...completeSegments(disk.files, DATA_FILE), DATA_FILE]) disk.putFile(path, undefined);
  });
  assertEquals(await cluster.call(0, "ACL", "USERS"), "[default]");
});

Deno.test("a node that was tried alone brings its users into a cluster only with its keys", async () => {
  for (const hasKeys of [false, true]) {
    await using cluster = await start(racks(1), { hasDisks: true, seedsOf: () => [] });
    await cluster.call(0, "ACL", "SETUSER", "ann");
    if (hasKeys) await cluster.call(0, "SET", "key", "value");
    await cluster.add(racks(2)[1]!, [0]);
    const dynSeeds = [{ ...racks(2)[1]!, name: "10.0.0.2", host: "10.0.0.2", port: 8101 }];
    await cluster.reconfigure(0, { dynSeeds });
    await settle(cluster);
    // The second node may have heard of the user while the first one was running.
    if (hasKeys) assertEquals(await cluster.call(1, "ACL", "USERS"), "[ann default]");
    else assertEquals(await cluster.call(0, "ACL", "USERS"), "[default]");
  }
});

Deno.test("a static node refuses the node file of another cluster", async () => {
  await using other = await start(racks(3), { hasDisks: true, seed: 2 });
  await using cluster = await start();
  for (const one of [other, cluster]) {
    await one.call(0, "SET", "key", "value");
    await one.clock.run(10_000);
  }
  await cluster.stop(0);
  cluster.disks[0]!.putFile(NODE_FILE, other.disks[0]!.copyFiles().get(NODE_FILE));
  await assertRejects(() => cluster.restart(0), Error, `but ${NODE_FILE} to ${nodeOf(other, 0).map.cluster}`);
  cluster.disks[0]!.putFile(NODE_FILE, undefined);
  await cluster.restart(0);
  assertEquals(await cluster.call(0, "GET", "key"), "value");
});

Deno.test("a static node that has left the ring stores no state", async () => {
  await using cluster = await start(racks(1, 2), { hasDisks: true, conf: { enableGossip: true } });
  await cluster.call(0, "ACL", "SETUSER", "ann");
  const hasUser = () => decodeLatin1(cluster.disks[1]!.copyFiles().get(NODE_FILE)!).includes("user ann");
  assert(hasUser());
  cluster.nodes[1]!.running.setState("LEAVING");
  await cluster.clock.until(() => !hasUser(), 600_000);
});

Deno.test("an option that needs a restart can be set where all nodes will find it", async () => {
  const parse = (cluster: SimCluster, name = "atomic_commands", value = "true") =>
    nodeOf(cluster, 0).settings.options!.parse(name, value)!;
  const refused: [SimClusterOptions, string][] = [
    [{}, "without --data"],
    [{ hasRedis: true }, "without --data"],
    [{ hasDisks: true, conf: { holdUpgrade: true } }, "until the cluster version is 0.8"],
    [{ hasDisks: true, conf: { replication: "leaderless" } }, "with replication: leaderless"],
  ];
  for (const [options, reason] of refused) {
    await using cluster = await start(racks(3), options);
    assertStringIncludes(String(parse(cluster)), reason);
  }
  await using cluster = await start();
  assertStringIncludes(String(parse(cluster, "copies", "5")), "the racks of a static cluster");
  const change = parse(cluster);
  assert(!(change instanceof Error));
  nodeOf(cluster, 0).settings.set([change], "a test");
  await cluster.clock.run(1_000);
  await restartAll(cluster);
  assertEquals(cluster.nodes.map(({ running }) => running.node.options.atomicCommands), [true, true, true]);
});

// ---- Passwords
for (const conf of [{}, { holdUpgrade: true }, { replication: "leaderless" }] satisfies Partial<Conf>[]) {
  Deno.test(`no password crosses the links of a static cluster (${JSON.stringify(conf)})`, async () => {
    let sent = "";
    const { write } = MemoryConnection.prototype;
    using _tap = { [Symbol.dispose]: () => void (MemoryConnection.prototype.write = write) };
    MemoryConnection.prototype.write = function (bytes) {
      if ([this.local, this.remote].some((end) => end.endsWith(":8101"))) sent += decodeLatin1(bytes);
      return write.call(this, bytes);
    };
    const credentials = { requirepass: "hush-1", adminToken: "hush-token", slowlogSlowerThanUs: 0 };
    await using cluster = await start(racks(3), { hasDisks: true, conf: { ...conf, ...credentials } });
    const [client, monitor] = [await cluster.connect(0), await cluster.connect(1)];
    await monitor.pipeline([["AUTH", "hush-1"], ["MONITOR"]]);
    await cluster.clock.run(1_000);
    const replies = await client.pipeline([
      ["AUTH", "hush-1"],
      ["ACL", "SETUSER", "ann", "on", ">hush-ann", "+@all"],
      ["CONFIG", "SET", "requirepass", "hush-2"],
      ["CONFIG", "SET", "requirepass", "hush-3", "maxmemory-samples", "7"],
    ]);
    assertEquals(replies.map(show), ["OK", "OK", "OK", "OK"]);
    assertEquals(await cluster.call(2, "AUTH", "hush-3"), "OK");
    assertStringIncludes(await cluster.call(2, "AUTH", "hush-1"), "WRONGPASS");
    if (!("replication" in conf)) {
      const queued = [["SET", "k", "v"], ["ACL", "SETUSER", "ann", ">hush-4"], [
        "CONFIG",
        "SET",
        "requirepass",
        "hush-5",
      ]];
      assertEquals(show((await client.pipeline([["MULTI"], ...queued, ["EXEC"]])).at(-1)!), "[OK OK OK]");
    }
    const reader = await cluster.connect(1);
    await reader.pipeline([["AUTH", "ann", "hush-ann"], ["SLOWLOG", "GET", "100"], ["CLIENT", "LIST"], ["ACL", "LOG"]]);
    await cluster.crash(2);
    await cluster.restart(2);
    await cluster.clock.run(6_000);
    assertStringIncludes(sent, "user ann");
    assertEquals(sent.match(/.{0,60}hush-.{0,20}/s)?.[0], undefined);
    assertEquals(
      decodeLatin1(cluster.disks[0]!.copyFiles().get(NODE_FILE) ?? new Uint8Array()).includes("hush-"),
      false,
    );
  });
}

Deno.test("a refused CONFIG SET doesn't bring the configured password back", async () => {
  await using cluster = await start(racks(3), { conf: { requirepass: "old" } });
  const [first, second] = [await cluster.connect(0), await cluster.connect(1)];
  await first.pipeline([["AUTH", "old"], ["CONFIG", "SET", "requirepass", "new"]]);
  assertEquals(await second.call("AUTH", "new"), "OK");
  assertStringIncludes(await second.call("CONFIG", "SET", "requirepass", "x", "maxclients", "many"), "-ERR");
  assertEquals(await cluster.call(1, "AUTH", "new"), "OK");
  assertStringIncludes(await cluster.call(1, "AUTH", "old"), "WRONGPASS");
});

// ---- Homes
for (const store of ["files", "Redis"] as const) {
  Deno.test(`a home in a static cluster gives each lock one holder, also after all nodes were killed (${store})`, async () => {
    await using cluster = await start(TWO_DATACENTERS, { ...stores[store], remoteDelayMs: 30 });
    assert((await contend(cluster, 0)).includes(2));
    assertEquals(await setHome(cluster, "us"), undefined);
    assertEquals(await contend(cluster, 1), [1, 1, 1, 1, 1]);
    await restartAll(cluster);
    assertEquals(homesOf(cluster), Array(6).fill("us"));
    assertEquals(await contend(cluster, 2), [1, 1, 1, 1, 1]);
  });
}

Deno.test("a home outlasts all nodes in front of Memcached, and with --data their servers too", async () => {
  for (const hasData of [false, true]) {
    const conf = { dataStore: "memcached", replication: "ordered" } as const;
    const options = { hasMemcached: true, hasBacklogFiles: hasData, conf };
    await using cluster = await start(TWO_DATACENTERS, options);
    assertEquals(await setHome(cluster, "us"), undefined);
    await restartAll(cluster, () => hasData && cluster.memcached.forEach((server) => server.restart()));
    assertEquals(homesOf(cluster), Array(6).fill("us"));
  }
});

Deno.test("homes need logs, and the cluster version 0.8", async () => {
  const cases: [Partial<Conf>, string][] = [
    [{ replication: "leaderless" }, "homes need replication: ordered"],
    [{ holdUpgrade: true }, "homes need the cluster version 0.8"],
  ];
  for (const [conf, reason] of cases) {
    await using cluster = await start([...racks(1, 1, "eu"), ...racks(1, 1, "us")], { conf });
    assertStringIncludes((await setHome(cluster, "us"))!, reason);
  }
});

for (const store of ["files", "Redis"] as const) {
  Deno.test(`a static cluster becomes leaderless only without homes, and takes changes meanwhile (${store})`, async () => {
    await using cluster = await start([...racks(2, 1, "eu"), ...racks(1, 1, "us")], stores[store]);
    assertEquals(await setHome(cluster, "us"), undefined);
    await assertRejects(() => cluster.reconfigure(1, { replication: "leaderless" }), Error, "keys have a home");
    await cluster.restart(1);
    await settle(cluster);
    assertEquals(await setHome(cluster, null), undefined);
    for (const index of [1, 2, 0]) {
      await cluster.reconfigure(index, { replication: "leaderless" });
      await cluster.clock.run(5_000);
      assertEquals(await cluster.call(0, "ACL", "SETUSER", `user${index}`, "on", ">pw"), "OK");
      assertEquals(await cluster.call(1, "AUTH", `user${index}`, "pw"), "OK");
    }
  });
}

// ---- Reads and readiness
Deno.test("a static cluster uses read leases once its version is 0.8", async () => {
  for (const [holdUpgrade, roundTrips] of [[true, 1], [false, 0]] as const) {
    await using cluster = await start(racks(3), { delayMs: 2, conf: { readLease: true, holdUpgrade } });
    const primary = cluster.nodes.findIndex(({ running }) => running.node.logs.status.replicas[0]!.isPrimary);
    const client = await cluster.connect(primary);
    const timed = async (...words: string[]) => {
      const since = cluster.clock.now();
      await client.call(...words);
      return cluster.clock.now() - since;
    };
    for (let i = 0; i < 10; i++) await timed("GET", "key");
    assertEquals(Math.round((await timed("GET", "key") - await timed("PING")) / 4), roundTrips);
  }
});

Deno.test("the nodes of a static cluster stay ready while a shard is lost for all, unless they are leaderless", async () => {
  for (const replication of ["ordered", "leaderless"] as const) {
    await using cluster = await start(racks(3, 2), { conf: { replication } });
    await cluster.clock.run(2_000);
    for (const index of [1, 3]) await cluster.crash(index);
    await cluster.clock.run(15_000);
    const { insight } = nodeOf(cluster, 0);
    assert(insight.whyNotReady() !== undefined);
    assertEquals(insight.whyBypassed(), replication === "ordered" ? undefined : insight.whyNotReady());
  }
});

// ---- Damage
const KEYS = Array.from({ length: 40 }, (_, i) => `key${i}`);
async function fill(cluster: SimCluster): Promise<void> {
  const client = await cluster.connect(0);
  await client.pipeline(KEYS.map((key) => ["SET", key, key.padEnd(1000, ".")]));
  client.close();
  await cluster.clock.run(10_000);
}
const damage = (cluster: SimCluster, index: number) => {
  const disk = cluster.disks[index]!;
  const path = [...completeSegments(disk.files, DATA_FILE), DATA_FILE]
    .reduce((a, b) => disk.files.stat(a)!.size >= disk.files.stat(b)!.size ? a : b);
  for (const share of [0.3, 0.5, 0.7]) disk.flipByte(path, Math.floor(share * disk.files.stat(path)!.size));
};

Deno.test("a static node without seeds resyncs a damaged file from the stored ring", async () => {
  const conf = { enableGossip: true, gossipIntervalMs: 1_000 };
  await using cluster = await start(racks(3), { hasDisks: true, conf, seedsOf: (index) => index === 0 ? [] : [0] });
  await cluster.clock.until(() => nodeOf(cluster, 0).topology.voters.length === 3, 600_000);
  await fill(cluster);
  await cluster.stop(0);
  damage(cluster, 0);
  await cluster.restart(0);
  // It must not answer as a new, empty cluster.
  const reply = await cluster.call(0, "EXISTS", "key0");
  assert(reply === "1" || reply.startsWith("-"), reply);
  await settle(cluster);
  assertEquals(await cluster.engine(0, "DBSIZE"), String(KEYS.length));
});

Deno.test("a static node with a damaged file waits for the other racks", async () => {
  await using cluster = await start();
  await fill(cluster);
  for (const index of [0, 1]) await cluster.stop(index);
  damage(cluster, 0);
  let isStarted = false;
  const starting = cluster.restart(0).then(() => isStarted = true);
  await cluster.sleep(10_000);
  assert(!isStarted && isLogged(cluster, "waiting for the other racks"));
  await Promise.all([cluster.restart(1), starting]);
  await settle(cluster);
  assertEquals(await cluster.engine(0, "DBSIZE"), String(KEYS.length));
});

Deno.test("a static node that can't read a value restarts by itself, and resyncs", async () => {
  await using cluster = await start(racks(3), { hasDisks: true, conf: { maxMemoryBytes: 20_000 } });
  await fill(cluster);
  const first = nodeOf(cluster, 2);
  let isFinished = false;
  cluster.nodes[2]!.running.finished.then(() => isFinished = true);
  damage(cluster, 2);
  await cluster.clock.until(() => nodeOf(cluster, 2) !== first, 600_000);
  await settle(cluster);
  assert(!isFinished && isLogged(cluster, "restarting: "));
  for (const key of KEYS) assertEquals(await cluster.engine(2, "GET", key), key.padEnd(1000, "."));
});

for (const replication of ["ordered", "leaderless"] as const) {
  Deno.test(`a static node without peers doesn't take an emptied file for a new one (${replication})`, async () => {
    await using cluster = await start(racks(1), { hasDisks: true, seedsOf: () => [], conf: { replication } });
    await cluster.call(0, "SET", "key", "value");
    await cluster.stop(0);
    cluster.disks[0]!.cutFile(DATA_FILE, 0);
    await assertRejects(() => cluster.restart(0), Error, "it is empty, but had data at the last start");
    await cluster.reconfigure(0, { loseKeys: true });
    assertEquals(await cluster.call(0, "DBSIZE"), "0");
  });
}
