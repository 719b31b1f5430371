/** Which restarts let a replica keep its vote. One of three nodes is down, so quorum requests need the other two. */
import { assertEquals, assertMatch } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { Engine } from "../../core/storage/embedded/mod.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { DATA_FILE, racks, SimCluster } from "../support/sim_cluster.ts";

async function start(datastore: "full" | "normal" | "off" | "Redis"): Promise<SimCluster> {
  const conf = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
  const options = datastore === "Redis"
    ? { hasRedis: true, conf }
    : { hasDisks: true, conf: { ...conf, dataStoreSync: datastore } };
  const cluster = await SimCluster.start(racks(3), { delayMs: 1, ...options });
  await cluster.ready();
  assertEquals(await cluster.call(0, "INCR", "n"), "1");
  await cluster.clock.run(500);
  await cluster.stop(2);
  await cluster.clock.run(2000);
  return cluster;
}

/** Starts these nodes, and returns the reply to a write. */
async function writeWith(cluster: SimCluster, ...nodes: number[]): Promise<string> {
  for (const node of nodes) await cluster.restart(node);
  await cluster.clock.run(6000);
  return await cluster.call(1, "INCR", "n");
}

/** Opens and closes the files of the second node, as a start does that is refused. */
function isMapDurable({ disks, clock }: SimCluster): boolean {
  const engine = new Engine({ files: disks[1]!.files, path: DATA_FILE, clock, random: new SeededRandom(1) });
  engine.close();
  return engine.file!.logs.isMapDurable;
}

for (const level of ["normal", "off"] as const) {
  Deno.test(`killed nodes keep their votes and all writes (${level})`, async () => {
    await using cluster = await start(level);
    for (const [i, nodes] of [[0], [1], [0, 1]].entries()) {
      await Promise.all(nodes.map((node) => cluster.crash(node)));
      assertEquals(await writeWith(cluster, ...nodes), String(2 + i));
    }
    await Promise.all([cluster.crash(0), cluster.crash(1)]);
    assertEquals(isMapDurable(cluster), true);
    assertEquals(await writeWith(cluster, 1, 2), "5");
  });
}

Deno.test("further restarts don't return a vote that a power failure has taken", async () => {
  await using cluster = await start("off");
  cluster.disks[1]!.losePower(0);
  for (const end of ["crash", "crash", "stop"] as const) {
    await cluster[end](1);
    assertMatch(await writeWith(cluster, 1), /^-.*rack3/);
  }
});

Deno.test("a node that is killed after a failed flush has no vote", async () => {
  await using cluster = await start("normal");
  const disk = cluster.disks[1]!;
  disk.onStep = (step) => {
    if (!/^flush .*\.db(\.next)?$/.test(step)) return;
    disk.onStep = undefined;
    throw new Error("Input/output error");
  };
  assertEquals(await writeWith(cluster), "2");
  await cluster.clock.run(2000);
  await cluster.crash(1);
  assertMatch(await writeWith(cluster, 1), /^-.*rack3/);
});

for (const [level, end] of [["normal", "stop"], ["normal", "crash"], ["full", "crash"]] as const) {
  for (const how of ["replace", "overwrite"] as const) {
    for (const hasSeal of [true, false]) {
      Deno.test(`an older copy completes no majority (${level}, ${end}, ${how}, seal: ${hasSeal})`, async () => {
        await using cluster = await start(level);
        const disk = cluster.disks[1]!;
        await cluster[end](1);
        const copies = new Map([...disk.copyFiles()].filter(([path]) => hasSeal || !path.endsWith("-seal")));
        assertEquals(await writeWith(cluster, 1), "2");
        await Promise.all([cluster.crash(0), cluster[end](1)]);
        // A start refuses segments that don't belong together.
        for (const path of disk.copyFiles().keys()) if (/\d$/.test(path)) disk.files.remove(path);
        disk.restoreFiles(copies, how);
        assertEquals([isMapDurable(cluster), isMapDurable(cluster)], [false, false]);
        assertMatch(await writeWith(cluster, 1, 2), /^-.*rack1/);
        await cluster[end](1);
        assertMatch(await writeWith(cluster, 1), /^-.*rack1/);
        assertEquals(await writeWith(cluster, 0), "3");
        await cluster[end](1);
        assertEquals(isMapDurable(cluster), true);
      });
    }
  }
}

Deno.test("nodes that stop in order in front of running Redis servers keep their votes and all writes", async () => {
  await using cluster = await start("Redis");
  for (const [i, nodes] of [[0], [1], [0, 1]].entries()) {
    await Promise.all(nodes.map((node) => cluster.stop(node)));
    assertEquals(await writeWith(cluster, ...nodes), String(2 + i));
  }
  assertEquals(hasRingVote(cluster), true);
  await cluster.stop(0);
  assertEquals(await writeWith(cluster, 2), "5");
});

function hasRingVote({ nodes }: SimCluster): boolean {
  return nodes[1]!.running.node.parts.dataStore.logDatastore!.mapStore!.isDurable;
}

for (const event of ["a kill of the node", "a restart of the server"]) {
  Deno.test(`after an orderly stop in front of Redis, ${event} takes the vote`, async () => {
    await using cluster = await start("Redis");
    await cluster.stop(1);
    if (event === "a kill of the node") {
      assertEquals(await writeWith(cluster, 1), "2");
      await cluster.crash(1);
    } else {
      cluster.servers[1]!.stop();
      cluster.servers[1]!.start();
    }
    assertMatch(await writeWith(cluster, 1), /^-/);
    assertEquals(hasRingVote(cluster), false);
    await cluster.stop(1);
    assertMatch(await writeWith(cluster, 1), /^-/);
  });
}
