import { assertEquals } from "@std/assert";
import { encode } from "../../core/lib/bytes.ts";
import { Consistency } from "../../core/consistency.ts";
import { Access } from "../../core/request.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";

const locations = [...racks(3), ...racks(2, 1, "dc2")];

for (const replication of ["leaderless", "ordered"] as const) {
  Deno.test(`planKey() says where reads and writes go, and whether they fail (${replication})`, async () => {
    await using cluster = await SimCluster.leaderless(locations, { conf: { replication } });
    const { node } = cluster.nodes[0]!.running;
    const plan = (access: Access) => {
      const { nodes, needed, failure } = node.insight.planKey(encode("k"), access);
      return [nodes.length, needed, failure?.text];
    };
    const isOrdered = replication === "ordered";
    assertEquals(plan(Access.Read)[1], 1);
    Object.assign(node.levels, { read: Consistency.Quorum, write: Consistency.Quorum });
    await cluster.clock.until(() => plan(Access.Read)[0] !== 0);
    // No node of the other datacenter votes. With logs, the primary answers.
    assertEquals(plan(Access.Read), [isOrdered ? 1 : 3, isOrdered ? 1 : 2, undefined]);
    assertEquals(plan(Access.Write), plan(Access.Read));
    for (const down of [1, 2]) await cluster.crash(down);
    await cluster.clock.until(() => plan(Access.Read)[2] !== undefined);
    const down = "rack2 (10.0.0.2:8101) is down, rack3 (10.0.0.3:8101) is down";
    assertEquals(plan(Access.Read)[2], `read needs 2 of 3 racks, 1 can serve: ${down}`);
    assertEquals(plan(Access.Write)[2], `write needs 2 of 3 racks, 1 can serve: ${down}`);
    assertEquals((await cluster.call(0, "GET", "k")).startsWith("-LOADING Dynomite: read needs 2 of 3 racks"), true);
  });
}
