/** `data_store_sync: full` in front of Redis servers: protocols/redis/server/server_syncs.ts. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import type { Conf } from "../../conf/options/schema.ts";
import { findDisagreements } from "../../core/admin/disagreements.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import type { Keep, SimAof } from "../support/sim_aof.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";
import type { SimRedis } from "../support/sim_redis.ts";

/** Longer than the interval at which nodes check their servers. */
const CHECK_MS = 6000;
const NO_CONFIG = ["config|get", "config|set"];
const WHOLE_FILE_LOST: Keep = () => -Infinity;

interface Setup {
  readonly settings?: Readonly<Record<string, string>>;
  readonly denied?: readonly string[];
  readonly conf?: Partial<Conf>;
  readonly seed?: number;
  readonly perRack?: number;
}

async function start({ settings, denied = [], conf, seed = 1, perRack = 1 }: Setup = {}): Promise<SimCluster> {
  const cluster = await SimCluster.start(racks(3, perRack), {
    seed,
    delayMs: 1,
    jitterMs: 2,
    splitsOnceIn: 0,
    hasRedis: true,
    prepareRedis({ aof }) {
      for (const [name, value] of Object.entries({ appendonly: "yes", ...settings })) aof.settings.set(name, value);
      for (const name of denied) aof.denied.add(name);
    },
    conf: { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum, ...conf },
  });
  await cluster.ready();
  await cluster.clock.run(3000);
  return cluster;
}
const filesOf = (cluster: SimCluster): SimAof[] => cluster.servers.map(({ aof }) => aof);
const settingOf = (cluster: SimCluster, name: string) => filesOf(cluster).map(({ settings }) => settings.get(name));

function noticesOf(cluster: SimCluster): string {
  const reports = cluster.nodes.map(({ running }, i) =>
    [`n${i}`, { summary: running.node.settings.options!.summary }] as const
  );
  const notices = findDisagreements(reports).filter(({ text }) => text.includes("Redis"));
  assert(notices.every(({ problem, remedy }) => !problem && remedy));
  return notices.map(({ text }) => text).join("\n");
}

/** Sends a write while these servers finish no fsync. Returns true if it is acknowledged only afterwards. */
async function waitsFor(cluster: SimCluster, stalled: readonly SimAof[], ms: number): Promise<boolean> {
  const client = await cluster.connect(0);
  for (const file of stalled) file.isStalled = true;
  let resumedAt = Infinity;
  cluster.clock.after(ms, () => {
    for (const file of stalled) file.isStalled = false;
    resumedAt = cluster.clock.now();
  });
  const [reply] = await client.pipeline([["SET", "key", "value"]]);
  const repliedAt = cluster.clock.now();
  client.close();
  assertEquals(reply!.text, "OK");
  await cluster.clock.run(ms + 2000);
  return repliedAt >= resumedAt;
}

for (const [how, denied, ms] of [["replies", [], 100], ["WAITAOF", NO_CONFIG, 2500]] as const) {
  Deno.test(`a write waits until a majority of the servers has fsynced it (${how})`, async () => {
    await using cluster = await start({ denied });
    const files = filesOf(cluster);
    for (const spared of files) assert(await waitsFor(cluster, files.filter((file) => file !== spared), ms));
  });

  for (const crashesNodes of [true, false]) {
    const what = crashesNodes ? "machines" : "servers";
    Deno.test(`no acknowledged write is lost when all ${what} lose power (${how})`, async () => {
      for (let seed = 1; seed <= 4; seed++) {
        await using cluster = await start({ denied, seed, perRack: seed % 4 === 0 ? 2 : 1 });
        await losePowerUnderLoad(cluster, new SeededRandom(seed), crashesNodes, denied.length > 0 ? 2500 : 40, seed);
      }
    });
  }
}

for (const crashesNodes of [true, false]) {
  Deno.test(`a replica doesn't offer a write whose record alone is in its file (nodes crash: ${crashesNodes})`, async () => {
    for (const torn of [0, 1, 2]) {
      await using cluster = await start({ denied: NO_CONFIG });
      assertEquals(await cluster.call(0, "SET", "key", "old"), "OK");
      await cluster.clock.run(3000);
      filesOf(cluster)[torn]!.isStalled = true;
      const client = await cluster.connect((torn + 1) % 3);
      // The record also announces writes that change nothing.
      const deletions = crashesNodes ? [["DEL", "a"], ["DEL", "b"]] : [];
      const [reply] = await client.pipeline([["SET", "key", "value"], ...deletions]);
      assertEquals(reply!.text, "OK");
      client.close();
      await losePower(cluster, crashesNodes, (names) => Math.max(0, names.indexOf("set")));
      assertEquals(await cluster.call(0, "GET", "key"), "value", `node ${torn}`);
    }
  });
}

Deno.test("a replica counts after a full resync only when its record is fsynced", async () => {
  await using cluster = await start({ denied: NO_CONFIG, settings: { appendfsync: "always" } });
  const primary = cluster.nodes.findIndex(({ running }) => running.node.logs.status.replicas[0]!.isPrimary);
  const [resynced, lagging] = [1, 2].map((i) => cluster.servers[(primary + i) % 3]!) as [SimRedis, SimRedis];
  assertEquals(await cluster.call(primary, "SET", "key", "old"), "OK");
  await cluster.clock.run(1000);
  lagging.aof.settings.set("appendfsync", "no");
  resynced.losePower(WHOLE_FILE_LOST);
  resynced.aof.fsyncMs = 20;
  cluster.clock.after(50, () => resynced.start());
  const client = await cluster.connect(primary);
  assertEquals((await client.pipeline([["SET", "key", "new"]]))[0]!.text, "OK");
  client.close();

  // What a majority has fsynced survives the loss of one disk.
  cluster.servers[primary]!.losePower(WHOLE_FILE_LOST);
  lagging.aof.settings.set("appendfsync", "always");
  await losePower(cluster, false, () => 0);
  assertEquals(await cluster.call(0, "GET", "key"), "new");
});

/** Restarts all servers with a part of what they haven't fsynced, and waits until the cluster is ready. */
async function losePower(cluster: SimCluster, crashesNodes: boolean, keep: Keep): Promise<void> {
  for (const server of cluster.servers) server.losePower(keep);
  if (crashesNodes) await Promise.all(cluster.nodes.map((_, i) => cluster.crash(i)));
  for (const file of filesOf(cluster)) Object.assign(file, { fsyncMs: 1, isStalled: false });
  for (const server of cluster.servers) server.start();
  for (const i of crashesNodes ? cluster.nodes.keys() : []) await cluster.restart(i);
  await cluster.clock.run(5000);
  await cluster.ready();
}

async function losePowerUnderLoad(
  cluster: SimCluster,
  random: SeededRandom,
  crashesNodes: boolean,
  ms: number,
  seed: number,
) {
  const acknowledged: string[] = [];
  for (const file of filesOf(cluster)) file.fsyncMs = 1 + random.below(10);
  const clients = await Promise.all([0, 1, 2, 0, 1, 2].map((node) => cluster.connect(node)));
  const counts = clients.map(() => 0);
  const send = (i: number) => clients[i]!.send([["SET", `${i}:${counts[i]}`, `${i}:${counts[i]}`]]);
  clients.forEach((_, i) => send(i));
  const stop = cluster.clock.every(1, () =>
    clients.forEach(({ arrived }, i) => {
      if (arrived.length === 0) return;
      if (arrived.pop()!.text === "OK") acknowledged.push(`${i}:${counts[i]}`);
      counts[i]!++;
      send(i);
    }));
  await cluster.clock.until(() => acknowledged.length > 6);
  await cluster.clock.run(random.below(ms));
  stop();
  await losePower(cluster, crashesNodes, ({ length }) => random.below(length + 1));
  for (const client of clients) client.close();
  for (const key of acknowledged) assertEquals(await cluster.call(0, "GET", key), key, `seed ${seed}`);
}

Deno.test("reads need no write after all nodes have restarted", async () => {
  await using cluster = await start();
  assertEquals(await cluster.call(0, "SET", "key", "value"), "OK");
  await cluster.clock.run(1000);
  for (const i of cluster.nodes.keys()) await cluster.stop(i);
  for (const i of cluster.nodes.keys()) await cluster.restart(i);
  await cluster.ready();
  for (const i of cluster.nodes.keys()) assertEquals(await cluster.call(i, "GET", "key"), "value");
});

Deno.test("a node makes its server fsync before it replies, until the operator opts out", async () => {
  await using cluster = await start({ settings: { appendfsync: "no", "no-appendfsync-on-rewrite": "yes" } });
  assertEquals(settingOf(cluster, "appendfsync"), ["always", "always", "always"]);
  assertEquals(settingOf(cluster, "no-appendfsync-on-rewrite"), ["no", "no", "no"]);
  assertEquals(noticesOf(cluster), "");
  assertEquals(await cluster.call(0, "CONFIG", "SET", "data_store_sync", "normal"), "OK");
  await cluster.clock.run(CHECK_MS);
  assertEquals(settingOf(cluster, "appendfsync"), ["everysec", "everysec", "everysec"]);
  assertEquals(await waitsFor(cluster, filesOf(cluster), 100), false);
  assertEquals(await cluster.call(0, "CONFIG", "SET", "data_store_sync", "full"), "OK");
  await cluster.clock.run(100);
  assertEquals(await waitsFor(cluster, filesOf(cluster), 100), true);
});

Deno.test("a node that starts with data_store_sync: normal leaves its server alone", async () => {
  await using cluster = await start({ settings: { appendfsync: "no" }, conf: { dataStoreSync: "normal" } });
  assertEquals(settingOf(cluster, "appendfsync"), ["no", "no", "no"]);
  assertEquals([await waitsFor(cluster, filesOf(cluster), 100), noticesOf(cluster)], [false, ""]);
});

Deno.test("a reply proves nothing once appendfsync has been changed in the server", async () => {
  await using cluster = await start();
  for (const { settings } of filesOf(cluster)) settings.set("appendfsync", "no");
  assertEquals(await waitsFor(cluster, filesOf(cluster), 100), true);
});

Deno.test("status names the servers without a file until they have written one", async () => {
  await using cluster = await start({ settings: { appendonly: "no" } });
  assertMatch(noticesOf(cluster), /^the Redis servers of n0, n1, n2 have no append-only file[^\n]*$/);
  assertEquals(settingOf(cluster, "appendfsync"), ["everysec", "everysec", "everysec"]);
  for (const { settings } of filesOf(cluster)) settings.set("appendonly", "yes");
  filesOf(cluster)[1]!.isRewriting = true;
  await cluster.clock.run(CHECK_MS);
  assertMatch(noticesOf(cluster), /^the Redis server of n1 has no append-only file/);
  // A later rewrite doesn't matter.
  for (const [i, file] of filesOf(cluster).entries()) file.isRewriting = i !== 1;
  await cluster.clock.run(CHECK_MS);
  assertEquals([noticesOf(cluster), await waitsFor(cluster, filesOf(cluster), 100)], ["", true]);
});

for (const denied of [[], NO_CONFIG]) {
  Deno.test(`writes go on when the files are turned off (denied: ${denied})`, async () => {
    await using cluster = await start({ denied });
    for (const { settings } of filesOf(cluster)) settings.set("appendonly", "no");
    assertEquals(await cluster.call(0, "SET", "key", "value"), "OK");
    await cluster.clock.run(100);
    assertMatch(noticesOf(cluster), /n0, n1, n2 have no append-only file/);
  });
}

Deno.test("status names the servers that can't confirm fsyncs, and writes don't wait for them", async () => {
  const setups: Setup[] = [
    { denied: [...NO_CONFIG, "waitaof"] },
    { denied: [...NO_CONFIG, "info"] },
    { denied: ["config|set"], settings: { appendfsync: "no" } },
  ];
  for (const setup of setups) {
    await using cluster = await start(setup);
    assertMatch(noticesOf(cluster), /^the Redis servers of n0, n1, n2 have no way to confirm fsyncs[^\n]*$/);
    assertEquals(await waitsFor(cluster, filesOf(cluster), 100), false);
  }
});

Deno.test("no write is acknowledged while WAITAOF doesn't return, and status says why", async () => {
  await using cluster = await start({ denied: NO_CONFIG });
  for (const { settings } of filesOf(cluster)) settings.set("appendfsync", "no");
  assertMatch(await cluster.call(0, "SET", "key", "value"), /^-/);
  assertMatch(noticesOf(cluster), /^the Redis servers of n0, n1, n2 have slow or rare fsyncs/);
  for (const { settings } of filesOf(cluster)) settings.set("appendfsync", "always");
  await cluster.clock.run(2000);
  assertEquals(await cluster.call(0, "SET", "key", "value"), "OK");
  await cluster.clock.run(2000);
  assertEquals(noticesOf(cluster), "");
});
