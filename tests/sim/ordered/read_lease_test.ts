/** Which requests use the read lease, and what it costs. Its safety is checked by scripts/read_leases.ts. */
import { assert, assertEquals, assertGreater, assertLess } from "@std/assert";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import type { Command } from "./data.ts";
import { ScriptedCluster } from "./scripted_cluster.ts";
import { get, incr, pop, Quorum } from "./scripts/commands.ts";

/** Messages take 0.6 ms. */
const ROUND_TRIP_MS = 1.2;

/** Returns how long A needs for the request. */
function timeOf(cluster: ScriptedCluster, command: Command, level: Consistency = Quorum, node = "A"): number {
  const { now } = cluster;
  let isDone = false;
  cluster.submit(node, level, command, (reply) => isDone = reply !== undefined);
  cluster.until("the request has its reply", () => isDone);
  return cluster.now - now;
}
function withLease(hasReadLeases = true): ScriptedCluster {
  const cluster = new ScriptedCluster(1, { hasReadLeases, hasFixedDelays: true });
  for (let i = 0; i < 4; i++) timeOf(cluster, get);
  return cluster;
}
/** A cluster whose primary no longer changes. */
function settled(rackDistanceMs: number) {
  const cluster = new ScriptedCluster(1, { hasReadLeases: true, hasFixedDelays: true, rackDistanceMs });
  cluster.wait(5000);
  return { cluster, primary: [..."ABC"].find((node) => cluster.replicaOf(node).isPrimary)! };
}
function countLeaseMessages(cluster: ScriptedCluster, during: () => void): number {
  let count = 0;
  cluster.traceMessages((line) => void (/ {2}leased? /.test(line) && count++));
  during();
  return count;
}

Deno.test("a client that keeps reading never waits for a follower", () => {
  const cluster = withLease();
  for (let i = 0; i < 500; i++) {
    assertLess(timeOf(cluster, get), ROUND_TRIP_MS / 10);
    cluster.wait(1);
  }
});

Deno.test("a single client gets a lease even if distant followers first keep its reads apart", () => {
  const { cluster, primary } = settled(5);
  const times = Array.from({ length: 100 }, () => (cluster.wait(20), timeOf(cluster, get, Quorum, primary)));
  assertLess(Math.max(...times.slice(10)), 1);
});

Deno.test("reads that only a distant primary's lease would cover cause two requests in ten seconds", () => {
  const { cluster } = settled(0.1);
  const count = countLeaseMessages(cluster, () => {
    for (let i = 0; i < 150; i++) {
      timeOf(cluster, get);
      cluster.wait(45);
    }
  });
  assertEquals(count, 2 * 4);
});

Deno.test("without the option, at dc_safe_quorum and for a write that changes nothing, a majority is asked", () => {
  assertGreater(timeOf(withLease(false), get), ROUND_TRIP_MS);
  assertGreater(timeOf(withLease(), get, Consistency.SafeQuorum), ROUND_TRIP_MS);
  assertGreater(timeOf(withLease(), pop), ROUND_TRIP_MS);
});

Deno.test("a read waits for the uncommitted write that it has seen", () => {
  const cluster = withLease();
  cluster.hold("BC", "A");
  let reply: unknown;
  cluster.submit("A", Quorum, incr, () => {});
  cluster.wait(0.5);
  cluster.submit("A", Quorum, get, (value) => reply = value);
  cluster.wait(10);
  assertEquals(reply, undefined);
  cluster.release("BC", "A");
  cluster.wait(2 * ROUND_TRIP_MS);
  assertEquals(Number(reply), 1);
});

Deno.test("an idle cluster, rare reads and writes cause no messages about leases", () => {
  const cluster = withLease();
  cluster.wait(100);
  const count = countLeaseMessages(cluster, () => {
    for (let i = 0; i < 20; i++) {
      timeOf(cluster, get);
      for (let n = 0; n < 10; n++) timeOf(cluster, incr);
      cluster.wait(100);
    }
  });
  assertEquals(count, 0);
});

Deno.test("the successor of a primary that has crashed waits for its lease, and no longer", () => {
  const [leased, plain] = [true, false].map((hasReadLeases) => {
    const cluster = withLease(hasReadLeases);
    cluster.kill("A");
    return timeOf(cluster, incr, Quorum, "B");
  });
  assert(leased! > 30 && leased! < plain! + 45, `${leased} ms, and ${plain} ms without a lease`);
});

Deno.test("a primary that holds an election gives its lease up", () => {
  const cluster = withLease();
  cluster.kill("C");
  cluster.wait(1);
  cluster.replicaOf("A").election.start();
  assertLess(timeOf(cluster, incr), 10 * ROUND_TRIP_MS);
});
