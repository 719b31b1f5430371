/** Under load, a round goes only to the followers that its requests need. */
import { assert, assertEquals, assertLess } from "@std/assert";
import type { Consistency } from "../../../core/pipeline/consistency.ts";
import { ScriptedCluster } from "./scripted_cluster.ts";
import { incr, One, Quorum } from "./scripts/commands.ts";

/** Clients of A write at once, `count` times. Returns the longest and mean wait, and the rounds that B and C got. */
function load(cluster: ScriptedCluster, count: number, level: Consistency = Quorum, clients = 2) {
  const result = { waitMs: 0, meanMs: 0, B: 0, C: 0 };
  cluster.traceMessages((line) => void (/^A > [BC] {2}append/.test(line) && result[line[4] as "B" | "C"]++));
  for (let i = 0; i < count; i++) {
    const { now } = cluster;
    let replies = 0;
    for (let n = 0; n < clients; n++) cluster.submit("A", level, incr, (reply) => reply !== undefined && replies++);
    cluster.until("all have replies", () => replies === clients);
    result.waitMs = Math.max(result.waitMs, cluster.now - now);
    result.meanMs += (cluster.now - now) / count;
  }
  return { ...result };
}

Deno.test("one follower gets larger batches, and the last entries soon after the load has ended", () => {
  const cluster = new ScriptedCluster(1, {});
  const { B, C } = load(cluster, 200);
  assertLess(B + C, 300);
  cluster.wait(12);
  for (const node of "BC") assertEquals(cluster.replicaOf(node).log.end, cluster.replicaOf("A").log.end);
});

Deno.test("no follower is skipped for a lone client's small writes, or at dc_one", () => {
  const cluster = new ScriptedCluster(1, {});
  const alone = load(cluster, 20, Quorum, 1);
  assertEquals([alone.B, alone.C], [20, 20]);
  for (let i = 0; i < 10; i++) {
    load(cluster, 3);
    const { B, C } = load(cluster, 1, One);
    assert(B > 0 && C > 0);
  }
});

Deno.test("the other follower takes over within milliseconds, and then delays nothing", () => {
  for (const node of "BC") {
    const cluster = new ScriptedCluster(1, {});
    const { waitMs, meanMs } = load(cluster, 200);
    cluster.freeze(node);
    assertLess(load(cluster, 1).waitMs, waitMs + 8);
    assertLess(load(cluster, 100).meanMs, meanMs + 2);
  }
});
