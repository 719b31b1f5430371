import { assertEquals, assertLess } from "@std/assert";
import { CommandKind } from "../../../../../../core/effects/effect.ts";
import { Consistency } from "../../../../../../core/pipeline/consistency.ts";
import { LogCluster } from "../../../../../support/log_cluster.ts";

/** A round trip is shorter than `primary_timeout`, so the node doesn't count as down. */
const DELAY_MS = 3_000;

/** Returns the time for which the clock had to advance. */
function runUntil({ clock }: LogCluster, isDone: () => boolean): number {
  let ms = 0;
  for (; !isDone(); ms += 10) {
    assertLess(ms, 100_000);
    clock.advance(10);
  }
  return ms;
}
function findsSlowLink({ nodes }: LogCluster, node: number): boolean {
  return nodes[node]!.node.health.report.slowLinks.length > 0;
}
function primaryAt({ nodes, replicaSet }: LogCluster, node: number): number | undefined {
  return nodes[node]!.table.primaryOf(replicaSet.id);
}

Deno.test("Election replaces a primary with slow links without waiting for its resignation", () => {
  using cluster = new LogCluster(3);
  cluster.delays[0] = DELAY_MS;
  runUntil(cluster, () => findsSlowLink(cluster, 1) && findsSlowLink(cluster, 2));
  assertLess(runUntil(cluster, () => (primaryAt(cluster, 1) ?? 0) !== 0), DELAY_MS / 2);
});

Deno.test("Primary resigns when it is unhealthy, and holds the election only if the others are no majority", () => {
  for (const [size, holdsElection] of [[3, false], [2, true]] as const) {
    using cluster = new LogCluster(size);
    cluster.clock.advance(20_000);
    cluster.sent.length = 0;
    cluster.disks[0]!.syncMs = 6_000;
    runUntil(cluster, () => (primaryAt(cluster, 1) ?? 0) !== 0);
    assertEquals(cluster.sent.includes("0 prepare"), holdsElection, `${size} replicas`);
  }
});

Deno.test("Election keeps a primary whose links are slow only to a minority", () => {
  using cluster = new LogCluster(5);
  cluster.delays[3] = cluster.delays[4] = DELAY_MS;
  cluster.sent.length = 0;
  cluster.clock.advance(100_000);
  assertEquals([findsSlowLink(cluster, 3), cluster.sent.filter((type) => type.endsWith("prepare"))], [true, []]);
});

Deno.test("LogCoordinator doesn't wait for the refusal of a slow primary that was replaced", () => {
  using cluster = new LogCluster(3);
  cluster.delays[0] = DELAY_MS;
  runUntil(cluster, () => findsSlowLink(cluster, 1) || findsSlowLink(cluster, 2));
  const node = findsSlowLink(cluster, 1) ? 1 : 2;
  assertEquals(primaryAt(cluster, node), 0);
  assertLess(cluster.call(node, CommandKind.Write, Consistency.Quorum), DELAY_MS);
});
