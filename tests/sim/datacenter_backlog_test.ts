/** A long outage between two datacenters, during which the nodes of one are restarted. */
import { assertEquals, assertMatch } from "@std/assert";
import { BACKLOG_FOLDER, racks, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";
import { callMemcached, connectMemcached } from "../support/sim_memcached.ts";

/** The node 0 is in `other`, and the rest are in the datacenter "m". The logs hold about 150 entries. */
async function startOutage(other: string, count: number, options: SimClusterOptions, filled = [0, 1]) {
  const cluster = await SimCluster.start([...racks(1, 1, other), ...racks(count, 1, "m")], {
    delayMs: 1,
    splitsOnceIn: 1000,
    heapLimitBytes: 80_000,
    conf: { replication: "ordered" },
    ...options,
  });
  const nodes = [1, 2, 3].slice(0, count);
  const cut = () => nodes.forEach((node) => cluster.cut(0, node));
  await cluster.ready();
  await cluster.call(0, "MSET", "set", 0, "deleted", 0, "theirs", 0, "old", 0);
  await cluster.clock.run(1000);
  cut();
  await cluster.clock.run(2000);
  await cluster.call(0, "MSET", "set", "old", "deleted", "old");
  await cluster.call(0, "INCR", "counter");
  await cluster.clock.run(100);
  await cluster.call(1, "MSET", "set", "new", "theirs", "old");
  await cluster.call(1, "DEL", "deleted");
  await cluster.call(1, "INCR", "counter");
  await cluster.clock.run(100);
  await cluster.call(0, "SET", "theirs", "new");
  const fill = async (nodes = filled) => {
    for (const node of nodes) for (let i = 0; i < 40; i++) await cluster.call(node, "SET", "filler", "x".repeat(500));
  };
  await fill();
  return {
    cluster,
    fill,
    async restart(how: "stop" | "crash") {
      for (const node of nodes) {
        await cluster[how](node);
        await cluster.restart(node);
        cut();
        await cluster.clock.run(3000);
      }
    },
    async heal() {
      for (const node of nodes) cluster.heal(0, node);
      await cluster.clock.run(10_000);
    },
  };
}

/** The values in each datacenter. */
function valuesOf(cluster: SimCluster, ...keys: string[]): Promise<string[]> {
  return Array.fromAsync([0, 1], (node) => cluster.call(node, "MGET", ...keys));
}

for (const how of ["stop", "crash"] as const) {
  Deno.test(`no write is lost if the nodes with a backlog ${how} one after another`, async () => {
    const { cluster, restart, heal } = await startOutage("a", 3, { hasDisks: true, hasBacklogFiles: true });
    await using _ = cluster;
    await restart(how);
    await heal();
    const values = await cluster.engines("MGET", "set", "deleted", "theirs", "counter");
    assertEquals(values, Array(4).fill("[new nil new 2]"));
    assertEquals(cluster.disks[0]!.files.list(BACKLOG_FOLDER), []);
  });
}

for (const isRestarted of [false, true]) {
  Deno.test(`after an overflow${isRestarted ? " and a restart" : ""}, a cache has no outdated value`, async () => {
    const conf = { replication: "ordered", maxMemoryBytes: 2 ** 30, maxMemoryPolicy: "allkeys-lru" } as const;
    const options = { hasDisks: true, hasBacklogFiles: true, archiveBytes: 0, conf };
    for (const [other, filled] of [["a", [0, 1]], ["z", [0, 1]], ["a", [0]], ["a", [1]]] as const) {
      const { cluster, restart, heal } = await startOutage(other, 1, options, [...filled]);
      await using _ = cluster;
      await cluster.call(1, "SET", "ours", "new");
      if (isRestarted) await restart("crash");
      await heal();
      const [here, there] = await valuesOf(cluster, "set", "deleted", "theirs", "counter", "old", "ours");
      assertEquals(here, there);
      assertMatch(here!, /^\[(new|nil) nil (new|nil) (2|nil) 0 new\]$/, `${here} with ${other} and ${filled}`);
    }
  });
}

for (const other of ["a", "z"]) {
  Deno.test(`a resync of "${other}" that has lost the names of the keys deletes those that were deleted`, async () => {
    const { cluster, restart, heal } = await startOutage(other, 1, { hasDisks: true, archiveBytes: 0 }, []);
    await using _ = cluster;
    await cluster.call(1, "DEL", "old");
    await cluster.call(0, "SET", "created", "there");
    for (let i = 0; i < 40; i++) await cluster.call(1, "SET", "filler", "x".repeat(500));
    await restart("crash");
    await heal();
    assertEquals(await valuesOf(cluster, "old", "theirs", "counter", "created"), Array(2).fill("[nil new 2 there]"));
  });
}

const losses = {
  "lose their data": {},
  "keep only their data files": { hasDisks: true },
  "keep only their Redis servers": { hasRedis: true },
} as const;
for (const [loss, options] of Object.entries(losses)) {
  Deno.test(`no write is lost if the nodes with a backlog ${loss} one after another`, async () => {
    const { cluster, restart, heal } = await startOutage("a", 3, options);
    await using _ = cluster;
    await restart("crash");
    await heal();
    assertEquals(await valuesOf(cluster, "set", "deleted", "theirs", "counter"), Array(2).fill("[new nil new 2]"));
  });
}

for (const [store, options] of Object.entries({ embedded: {}, "in Redis": { hasRedis: true } })) {
  for (const [lost, nodes] of Object.entries({ "there": [0], "here": [1], "on both sides": [0, 1] })) {
    Deno.test(`a flush reaches another datacenter, ${store}, with entries lost ${lost}`, async () => {
      for (const other of store === "embedded" ? ["a", "z"] : ["a"]) {
        const { cluster, fill, heal } = await startOutage(other, 1, { ...options, archiveBytes: 0 }, []);
        await using _ = cluster;
        await cluster.clock.run(100);
        await cluster.call(1, "FLUSHALL");
        await cluster.call(1, "SET", "ours", "later");
        await cluster.clock.run(100);
        await cluster.call(0, "SET", "set", "later");
        await cluster.call(0, "INCR", "created");
        await fill(nodes);
        await heal();
        const values = await valuesOf(cluster, "old", "theirs", "counter", "set", "ours", "created");
        assertEquals(values[0], values[1], other);
        // The order of a flush and a lost write isn't known.
        if (lost === "here") assertEquals(values[0], "[nil nil nil later later 1]", other);
        else assertMatch(values[0]!, /^\[nil (nil|new) (nil|1) (nil|later) later (nil|1)\]$/);
      }
    });
  }
}

Deno.test("a flush_all that the backlog has lost leaves no earlier item in another datacenter", async () => {
  await using cluster = await SimCluster.start([...racks(1, 1, "a"), ...racks(1, 1, "b")], {
    splitsOnceIn: 1000,
    heapLimitBytes: 80_000,
    archiveBytes: 0,
    conf: { replication: "ordered", dataStore: "memcached" },
  });
  await cluster.ready();
  const clients = await Array.fromAsync([0, 1], (node) => connectMemcached(cluster, node));
  const call = async (node: number, request: string, ms = 100) => {
    const lines = await callMemcached(cluster, clients[node]!, `${request}\r\n`);
    await cluster.clock.run(ms);
    return lines;
  };
  await call(0, "set old 0 0 1\r\n1", 1000);
  cluster.cut(0, 1);
  await call(0, "set earlier 0 0 1\r\n2", 2000);
  await call(1, "flush_all");
  for (const node of [0, 1]) {
    for (let i = 0; i < 40; i++) await call(node, `set filler 0 0 500\r\n${"x".repeat(500)}`, 0);
  }
  cluster.heal(0, 1);
  await cluster.clock.run(10_000);
  for (const node of [0, 1]) {
    const values = await Array.fromAsync(["old", "earlier"], (key) => call(node, `mg ${key} v`));
    assertEquals(values, [["EN"], ["EN"]]);
  }
});

Deno.test("a cluster with one datacenter has no backlog", async () => {
  const options = { hasDisks: true, hasBacklogFiles: true, heapLimitBytes: 80_000, splitsOnceIn: 1000 };
  await using cluster = await SimCluster.start(racks(2), { ...options, conf: { replication: "ordered" } });
  await cluster.ready();
  await cluster.crash(1);
  for (let i = 0; i < 40; i++) await cluster.call(0, "SET", "filler", "x".repeat(500));
  assertEquals(cluster.disks.map(({ files }) => files.stat(BACKLOG_FOLDER)), [undefined, undefined]);
});

Deno.test("a full backlog refuses the writes that it can't keep, also in scripts and across shards", async () => {
  await using cluster = await SimCluster.start([...racks(1, 1, "a"), ...racks(1, 2, "m")], {
    delayMs: 1,
    splitsOnceIn: 1000,
    heapLimitBytes: 80_000,
    hasDisks: true,
    hasBacklogFiles: true,
    conf: { replication: "ordered", atomicCommands: true, backlogBytes: 60_000 },
  });
  await cluster.ready();
  const keys = Array.from({ length: 8 }, (_, i) => `key${i}`);
  const incrementAll = ["EVAL", "for _, k in ipairs(KEYS) do redis.call('INCR', k) end return 1", 8, ...keys] as const;
  assertEquals(await cluster.call(1, ...incrementAll), "1");
  for (const node of [1, 2]) cluster.cut(0, node);
  const lists = keys.map((key) => `list-${key}`);
  const lengths = lists.map(() => 0);
  for (let round = 0; round < 40; round++, await cluster.clock.run(100)) {
    for (const [i, list] of lists.entries()) {
      if (/^\d+$/.test(await cluster.call(1, "RPUSH", list, "x".repeat(300)))) lengths[i]!++;
    }
  }
  const full = /backlog .* is full; the request was not executed. Reconnect or remove/;
  for (const key of keys) assertMatch(await cluster.call(1, "INCR", key), full);
  assertMatch(await cluster.call(1, ...incrementAll), full);
  assertEquals(await cluster.call(1, "MSET", ...keys.slice(4).flatMap((key) => [key, 5])), "OK");
  assertEquals(await cluster.call(1, "DEL", keys[0]!), "1");
  for (const node of [1, 2]) cluster.heal(0, node);
  await cluster.clock.run(10_000);
  assertEquals(await cluster.call(1, ...incrementAll), "1");
  await cluster.clock.run(1000);
  assertEquals(await valuesOf(cluster, ...keys), Array(2).fill("[1 2 2 2 6 6 6 6]"));
  assertEquals(await Array.fromAsync(lists, (list) => cluster.call(0, "LLEN", list)), lengths.map(String));
});

for (const restarted of [undefined, 0, 1]) {
  const fault = restarted === undefined ? "" : `, and node ${restarted} restarts`;
  Deno.test(`the later write wins if both backlogs don't fit during the catch-up${fault}`, async () => {
    await using cluster = await SimCluster.start([...racks(1, 1, "a"), ...racks(1, 1, "m")], {
      delayMs: 1,
      remoteDelayMs: 10,
      splitsOnceIn: 1000,
      heapLimitBytes: 80_000,
      hasDisks: true,
      hasBacklogFiles: true,
      conf: { replication: "ordered", backlogBytes: 100_000 },
    });
    await cluster.ready();
    cluster.cut(0, 1);
    const keys = Array.from({ length: 150 }, (_, i) => `key${i}`);
    const valueOf = (text: string) => text.padEnd(350, ".");
    for (const value of ["earlier", "later"]) {
      for (const [i, key] of keys.entries()) {
        assertEquals(await cluster.call((i + Number(value === "later")) % 2, "SET", key, valueOf(value)), "OK");
      }
    }
    cluster.heal(0, 1);
    const logOf = (node: number) => cluster.nodes[node]!.running.node.logs.status.replicas[0]!.log;
    await cluster.clock.until(() => logOf(restarted ?? 0).oldest > logOf(restarted ?? 0).sharedWithOthers() + 20);
    if (restarted !== undefined) {
      await cluster.crash(restarted);
      await cluster.restart(restarted);
    }
    await cluster.clock.run(20_000);
    const wrong = [];
    for (const key of keys) {
      if ((await cluster.engines("GET", key)).some((value) => value !== valueOf("later"))) wrong.push(key);
    }
    assertEquals(wrong, []);
  });
}
