/**
 * Any nodes in front of Redis servers are killed under load, and restart in any order. The servers keep their data, so
 * no acknowledged write is lost, and none is done twice. `DYNOMITE_SIM_SEEDS=200` runs 200 seeds.
 */
import { assertEquals, assertGreater } from "@std/assert";
import { Consistency } from "../../core/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import type { Args } from "../support/resp_client.ts";
import { racks, type SimClient, SimCluster } from "../support/sim_cluster.ts";
import { simSeeds } from "../support/sim_seeds.ts";

const ROUNDS = 3;
const NODES = [0, 1, 2];
/** After these, a journal can't name the changed keys: that of the primary, and those of all replicas. */
const UNNAMED: readonly (readonly Args[])[] = [
  [],
  [["MOVE", "missing", 1]],
  [["SWAPDB", 1, 2]],
];

/** A write was done twice in these, by another datacenter or by a later primary. */
const FAILED_BEFORE = [28, 154];

for (const seed of new Set([...simSeeds(10), ...FAILED_BEFORE])) {
  Deno.test(`servers keep each acknowledged write of killed nodes once: seed ${seed}`, async () => {
    const random = new SeededRandom(seed * 17 + 3);
    const conf = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
    const locations = [...racks(3), ...seed % 4 === 0 ? racks(1, 1, "dc2") : []];
    await using cluster = await SimCluster.start(locations, { seed, hasRedis: true, delayMs: 1, jitterMs: 1, conf });
    /** Each client increments a key of its own, once. */
    const clients: SimClient[] = [];
    const write = async (nodes: readonly number[], others: readonly Args[] = []) => {
      const client = await cluster.connect(nodes[random.below(nodes.length)]!);
      client.send([["INCR", `key${clients.length}`], ...others]);
      clients.push(client);
      await cluster.clock.run(random.below(3) === 0 ? 0 : random.next() * 15);
    };
    const shuffled = () => NODES.map((node) => [random.next(), node] as const).sort().map(([, node]) => node);

    for (let round = 0; round < ROUNDS; round++) {
      await cluster.ready();
      for (let i = 0; i < 4; i++) await write([...cluster.nodes.keys()]);
      const [behind, ...others] = shuffled() as [number, number, number];
      for (const node of others) cluster.cut(node, behind);
      if (random.below(3) === 0) await cluster.clock.run(3_000);
      for (let i = random.below(3); i >= 0; i--) await write(others, UNNAMED[random.below(UNNAMED.length)]);
      const killed = shuffled().slice(random.below(3));
      await Promise.all(killed.map((node) => cluster.crash(node)));
      for (const node of others) cluster.heal(node, behind);
      if (random.below(2) === 0) await Promise.all(killed.map((node) => cluster.restart(node)));
      else {
        for (const node of killed) {
          await cluster.restart(node);
          await cluster.clock.run(random.below(2_500));
        }
      }
    }
    await cluster.ready();
    await cluster.clock.run(8_000);

    const isAcknowledged = clients.map(({ arrived }) => arrived[0]?.type === ":");
    const copies = await cluster.engines("MGET", ...clients.map((_, i) => `key${i}`));
    const values = copies[0]!.slice(1, -1).split(" ");
    assertEquals(values, values.map((value, i) => value === "nil" && !isAcknowledged[i] ? "nil" : "1"));
    assertEquals(copies, copies.map(() => copies[0]));
    assertGreater(isAcknowledged.filter(Boolean).length, ROUNDS);
  });
}
