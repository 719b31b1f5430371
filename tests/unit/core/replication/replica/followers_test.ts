import { assertEquals, assertLess } from "@std/assert";
import { CommandKind } from "../../../../../core/effects/effect.ts";
import { Consistency } from "../../../../../core/pipeline/consistency.ts";
import { LogCluster } from "../../../../support/log_cluster.ts";

for (const level of ["Quorum", "One"] as const) {
  Deno.test(`Followers lets clients write while a replica catches up: ${level}`, () => {
    using cluster = new LogCluster(3);
    const { nodes, delays, clock } = cluster;
    const write = (count: number) => cluster.call(0, CommandKind.Write, Consistency[level], count);
    const wait = (ms: number) => Array.from({ length: ms / 10 }, () => clock.advance(10));
    delays[2] = Infinity;
    for (const peer of [0, 1]) nodes[peer]!.input.closed(2);
    for (let i = 0; i < 10; i++) write(1000);
    delays[2] = 20;
    for (const peer of [0, 1]) {
      nodes[peer]!.input.opened(2);
      nodes[2]!.input.opened(peer);
    }
    const endOf = (node: number) => nodes[node]!.table.replicas[0]!.log.end;
    while (endOf(2) === 0) clock.advance(1);
    for (let i = 0; i < 3; i++) assertLess(write(1), delays[2] / 4);
    assertLess(endOf(2), 10_000);
    wait(1000);
    assertEquals(endOf(2), endOf(0));
  });
}

Deno.test("Followers.flush() sends no further rounds for a follower whose window is full", () => {
  using cluster = new LogCluster(3);
  cluster.delays[2] = Infinity;
  for (let i = 0; i < 20; i++) cluster.call(0, CommandKind.Write, Consistency.One, 500);
  cluster.sent.length = 0;
  cluster.nodes[0]!.table.replicas[0]!.primary.followers.flush(0, true);
  assertEquals(cluster.sent, []);
});

Deno.test("Followers stops holding replies at dc_one for a silent follower whose window is full", () => {
  using cluster = new LogCluster(3);
  cluster.delays[2] = Infinity;
  for (let i = 0; i < 20; i++) cluster.call(0, CommandKind.Write, Consistency.One, 500);
  assertLess(cluster.call(0, CommandKind.Write, Consistency.One), 5);
});
