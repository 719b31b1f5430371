import { assertEquals } from "@std/assert";
import { Consistency } from "../../../../../../core/pipeline/consistency.ts";
import { CommandKind } from "../../../../../../core/effects/effect.ts";
import { LogCluster } from "../../../../../support/log_cluster.ts";

Deno.test("a primary sends what it has run before it asks for another epoch", () => {
  using cluster = new LogCluster(2);
  const { clock, primary, nodes, replicaSet, sent } = cluster;
  sent.length = 0;
  // Between the answer of the datastore and the end of the tick.
  clock.after(
    0,
    () => clock.after(1, () => nodes[primary]!.table.coordinatorOf(replicaSet.id)!.replica!.election.start()),
  );
  cluster.call(primary, CommandKind.Write, Consistency.One);
  const order = sent.filter((message) => [`${primary} append`, `${primary} prepare`].includes(message));
  assertEquals(order.slice(0, 2), [`${primary} append`, `${primary} prepare`]);
});

Deno.test("a primary whose datastore is full hands over, also while its followers lack the last entry", () => {
  using cluster = new LogCluster(3);
  const { primary } = cluster;
  cluster.room[primary] = 1;
  cluster.call(primary, CommandKind.Write, Consistency.Quorum, 2);
  assertEquals([cluster.replies.includes("full"), cluster.primary === primary], [false, false]);
});

Deno.test("clients get no error while a datastore has room, whenever the others fill up during an election", () => {
  for (let delay = 0; delay < 12; delay++) {
    for (const full of [[0], [0, 1], [0, 2]]) {
      using cluster = new LogCluster(3);
      const { clock, primary, nodes, replicaSet } = cluster;
      nodes[primary]!.table.coordinatorOf(replicaSet.id)!.replica!.election.start();
      for (let ms = 0; ms < delay; ms++) clock.advance(1);
      for (const node of full) cluster.room[node] = 0;
      cluster.call(primary, CommandKind.Write, Consistency.Quorum, 3);
      assertEquals(cluster.replies, ["+OK\r\n", "+OK\r\n", "+OK\r\n"], `after ${delay} ms, full: ${full}`);
    }
  }
});

Deno.test("clients get the error if no datastore has room", () => {
  using cluster = new LogCluster(3);
  cluster.room.fill(0);
  const ms = cluster.call(cluster.primary, CommandKind.Write, Consistency.Quorum, 2);
  assertEquals([cluster.replies, ms < 1000], [["full", "full"], true]);
});

Deno.test("the preferred replica takes over only after a change of the ring", () => {
  using cluster = new LogCluster(3);
  const { clock, primary, nodes, replicaSet } = cluster;
  const preferred = (primary + 1) % 3;
  nodes[primary]!.table.coordinatorOf(replicaSet.id)!.replica!.sources.begin(clock.now(), preferred);
  const primaries = [true, false].map((isChangingRing) => {
    nodes[primary]!.node.isChangingRing = isChangingRing;
    for (let ms = 0; ms < 1000; ms++) clock.advance(1);
    return cluster.primary;
  });
  assertEquals(primaries, [primary, preferred]);
});

Deno.test("a follower that is too busy to hear the others doesn't take over", () => {
  using cluster = new LogCluster(3);
  const { clock, primary, nodes, replicaSet, sent } = cluster;
  const follower = nodes[(primary + 1) % 3]!;
  const { primaryTimeout } = follower.node.timings;
  sent.length = 0;
  // Requests follow each other closely, so no node seems to have paused.
  for (let i = 0; i < 30; i++) {
    clock.spend(primaryTimeout / 10);
    for (const node of nodes) node.wake();
    assertEquals(follower.table.primaryOf(replicaSet.id), primary);
  }
  clock.advance(primaryTimeout);
  assertEquals(sent.filter((message) => message.endsWith("prepare")), []);
});

Deno.test("a primary that is too busy to hear its datastore doesn't step down", () => {
  using cluster = new LogCluster(3);
  const { clock, primary, nodes, sent } = cluster;
  const { primaryTimeout } = nodes[primary]!.node.timings;
  sent.length = 0;
  // The answer is read behind the next timer.
  cluster.executeMs = primaryTimeout / 5;
  clock.after(0, () => {
    for (let i = 0; i < 30; i++) {
      clock.spend(primaryTimeout / 10);
      for (const node of nodes) node.wake();
    }
  });
  cluster.call(primary, CommandKind.Write, Consistency.One);
  assertEquals(sent.filter((message) => /prepare|status/.test(message)), []);
});
