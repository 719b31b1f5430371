/** A failover with more waiting requests than a node sends at once. */
import { assert, assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { startRoles, testOrdered } from "../support/ordered_cluster.ts";
import { show } from "../support/sim_cluster.ts";

const COUNT = 4_000;

testOrdered("a failover retries only a part of a backlog, and runs all of it in order", async (start) => {
  const roles = await startRoles(start, Consistency.Quorum, true);
  await using cluster = roles.cluster;
  const { primary, followers } = roles;
  const clients = await Promise.all(followers.map((node) => cluster.connect(node)));
  for (const node of followers) cluster.cut(primary, node);
  const commandsOf = (i: number) => Array.from({ length: COUNT }, () => ["INCR", `{k}${i}`]);
  for (const [i, client] of clients.entries()) client.send(commandsOf(i));
  await cluster.clock.until(() => clients.every(({ arrived }) => arrived.length === COUNT), 10_000);
  const expected = Array.from({ length: COUNT }, (_, i) => `${i + 1}`);
  for (const { arrived } of clients) assertEquals(arrived.map(show), expected);
  const retried = followers.reduce(
    (sum, node) => sum + cluster.nodes[node]!.running.node.logs.report()!.requestsRetried,
    0,
  );
  assert(retried > 0 && retried <= 2 * 2048, `${retried} retries`);
});
