/**
 * Commands that a client sends without waiting run once and in their order, whenever the primary fails: some are then
 * refused, some relayed, and some wait for the election.
 */
import { assertEquals } from "@std/assert";
import { Consistency } from "../../core/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { Faults } from "../support/cluster_faults.ts";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";
import { simSeeds } from "../support/sim_seeds.ts";

for (const seed of simSeeds(20)) {
  Deno.test(`a pipeline runs in its order while a node freezes, crashes or is cut off: seed ${seed}`, async () => {
    const random = new SeededRandom(seed * 7919);
    const conf = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
    const options = { seed, conf, delayMs: random.below(3), jitterMs: random.below(2) * random.below(15) };
    await using cluster = await SimCluster.start(racks(3), options);
    const failing = seed % 3;
    const faults = new Faults(cluster, [failing], random);
    const clients = [await cluster.connect((failing + 1) % 3), await cluster.connect((failing + 2) % 3)];
    const expected: string[] = [];
    let count = 0;
    const sendFor = async (ms: number) => {
      for (let time = 0; time < ms; time += 10) {
        const isTransaction = random.below(4) === 0;
        for (const [i, client] of clients.entries()) {
          client.send(isTransaction ? [["MULTI"], ["INCR", i], ["EXEC"]] : [["INCR", i]]);
        }
        count++;
        expected.push(...isTransaction ? ["OK", "QUEUED", `[${count}]`] : [`${count}`]);
        await cluster.clock.run(10);
      }
    };
    for (let round = 0; round < 6; round++) {
      await sendFor(random.below(50));
      await faults.inject();
      await sendFor(random.below(400));
      await cluster.clock.run(random.below(2_000));
    }
    await faults.repairAll();
    await cluster.clock.until(() => clients.every(({ arrived }) => arrived.length === expected.length));
    for (const { arrived } of clients) assertEquals(arrived.map(show), expected);
  });
}
