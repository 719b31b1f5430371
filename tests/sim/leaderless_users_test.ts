/** The users of a leaderless cluster, which has no agreed state. */
import { assertEquals } from "@std/assert";
import { racks, SimCluster } from "../support/sim_cluster.ts";
import { nodeOf } from "../support/state_cluster.ts";

const storing = ({ nodes }: SimCluster, name: string) =>
  nodes.map(({ running }) => running.node.settings.users.changes.includes(name));

Deno.test("a leaderless cluster drops a deleted user once all nodes have seen that, and no old copy revives it", async () => {
  await using cluster = await SimCluster.leaderless(racks(3), { splitsOnceIn: 0 });
  for (const name of ["ann", "leaver"]) assertEquals(await cluster.call(0, "ACL", "SETUSER", name, "on"), "OK");
  const oldCopy = nodeOf(cluster, 2).settings.users.changes;
  for (const other of [0, 1]) cluster.cut(2, other);
  assertEquals(await cluster.call(0, "ACL", "DELUSER", "leaver"), "1");
  assertEquals(await cluster.call(2, "ACL", "SETUSER", "ben", "on"), "OK");
  await cluster.clock.run(20_000);
  assertEquals(storing(cluster, "leaver"), [true, true, true]);
  for (const other of [0, 1]) cluster.heal(2, other);
  await cluster.clock.run(30_000);
  assertEquals(storing(cluster, "leaver"), [false, false, false]);

  nodeOf(cluster, 1).settings.users.receive(oldCopy);
  await cluster.clock.run(11_000);
  for (const index of [0, 1, 2]) assertEquals(await cluster.call(index, "ACL", "USERS"), "[ann ben default]");
  assertEquals(await cluster.call(1, "ACL", "SETUSER", "leaver", "on"), "OK");
  assertEquals(await cluster.call(2, "ACL", "USERS"), "[ann ben default leaver]");
});
