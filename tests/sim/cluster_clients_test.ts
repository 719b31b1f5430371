/** The shares of the keys that clients of Redis Cluster get (option redis_cluster). */
import { assertEquals } from "@std/assert";
import { Consistency } from "../../core/consistency.ts";
import { testOrdered } from "../support/ordered_cluster.ts";
import { racks, show } from "../support/sim_cluster.ts";

const CLUSTER_PORT = 18102;
const conf = {
  redisCluster: true,
  hash: "redis_slots",
  readConsistency: Consistency.Quorum,
  writeConsistency: Consistency.Quorum,
} as const;

for (const perRack of [1, 2]) {
  testOrdered(
    `the shares of racks of ${perRack} have each write that was acknowledged or sent before`,
    async (start) => {
      const cluster = await start(racks(3, perRack), conf, 10);
      await cluster.ready();
      await cluster.clock.run(2_000);
      const clients = await Promise.all(cluster.nodes.map((_, node) => cluster.connect(node, CLUSTER_PORT)));
      for (let count = 1; count <= 30; count++) {
        // A client with an old map takes any owner for a master.
        const [first, ...others] = clients.slice(count % 3 * perRack).slice(0, perRack);
        const [, size] = await first!.pipeline([["SET", `k${count}`, 1], ["DBSIZE"]]);
        let sum = Number(show(size!));
        for (const other of others) sum += Number(await other.call("DBSIZE"));
        assertEquals(sum, count);
      }
    },
  );
}
