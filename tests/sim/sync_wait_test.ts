/** WAITAOF, SAVE and BGSAVE on disks that lose everything that wasn't fsynced. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { encode } from "../../core/lib/bytes.ts";
import { Engine } from "../../core/storage/embedded/mod.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { DATA_FILE, racks, show, SimCluster } from "../support/sim_cluster.ts";
import type { SimDisk } from "../support/sim_disk.ts";

async function start(rackCount: number, nodes: number): Promise<SimCluster> {
  const conf = { replication: "ordered", dataStoreSync: "off", writeConsistency: Consistency.One } as const;
  const cluster = await SimCluster.start(racks(rackCount, nodes), { hasDisks: true, delayMs: 1, conf });
  await cluster.clock.run(5000);
  return cluster;
}

/** The number of disks that would have the key after a power failure now. */
function countDurable({ disks, clock }: SimCluster, key: string): number {
  return disks.filter((disk) => {
    const engine = new Engine({
      path: DATA_FILE,
      files: disk.afterPowerFailure(0).files,
      clock,
      random: new SeededRandom(1),
    });
    const exists = engine.dataset(0).keyspace.peek(encode(key)) !== 0;
    void engine.close();
    return exists;
  }).length;
}

function failNextFlush(disk: SimDisk): void {
  disk.onStep = (step) => {
    if (!step.startsWith("flush ")) return;
    disk.onStep = undefined;
    throw new Error("Input/output error");
  };
}

for (const [copies, nodes] of [[1, 1], [1, 2], [3, 1], [3, 2]] as const) {
  Deno.test(`WAITAOF and SAVE make a pipeline's writes durable: ${copies} racks of ${nodes}`, async () => {
    await using cluster = await start(copies, nodes);
    const client = await cluster.connect(copies * nodes - 1);
    await client.call("SET", "plain", 1);
    assertEquals(countDurable(cluster, "plain"), 0);
    for (const [wait, reply] of [[["WAITAOF", 1, copies - 1, 0], `[1 ${copies - 1}]`], [["SAVE"], "OK"]] as const) {
      for (const key of ["a", "b", "c"].map((name) => name + wait[0])) {
        assertEquals(show((await client.pipeline([["SET", key, 1], wait]))[1]!), reply);
        assertEquals(countDurable(cluster, key), copies);
      }
    }
  });
}

Deno.test("WAITAOF and SAVE count neither a node that is down nor a failed fsync", async () => {
  await using cluster = await start(3, 1);
  await cluster.crash(2);
  await cluster.clock.run(5000);
  await cluster.call(0, "SET", "a", 1);
  assertEquals([await cluster.call(0, "WAITAOF", 1, 2, 500), await cluster.call(0, "SAVE")], ["[1 1]", "OK"]);
  await cluster.call(0, "SET", "b", 1);
  failNextFlush(cluster.disks[1]!);
  assertMatch(await cluster.call(0, "SAVE"), /^-ERR SAVE: 1 of 3 replicas/);
});

Deno.test("LASTSAVE changes only when a save has succeeded", async () => {
  await using cluster = await start(1, 1);
  const startedAt = await cluster.call(0, "LASTSAVE");
  await cluster.call(0, "SET", "a", 1);
  failNextFlush(cluster.disks[0]!);
  await cluster.call(0, "BGSAVE");
  await cluster.clock.run(3000);
  assertEquals(await cluster.call(0, "LASTSAVE"), startedAt);
  assertMatch(await cluster.call(0, "INFO", "persistence"), /rdb_last_bgsave_status:err/);
  await cluster.call(0, "SET", "b", 1);
  await cluster.call(0, "BGSAVE");
  await cluster.clock.run(100);
  assert(await cluster.call(0, "LASTSAVE") > startedAt);
  assertEquals(countDurable(cluster, "b"), 1);
});
