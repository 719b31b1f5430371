import { assertEquals, assertLess, assertThrows } from "@std/assert";
import { CommandKind } from "../../../../../../core/effects/effect.ts";
import { BinaryError } from "../../../../../../core/lib/binary_codec.ts";
import { Consistency } from "../../../../../../core/pipeline/consistency.ts";
import type { LogReplica } from "../../../../../../core/replication/replica/log_replica.ts";
import { SeededRandom } from "../../../../../../core/system/random.ts";
import { LogCluster } from "../../../../../support/log_cluster.ts";
import { RandomMessages } from "../../../../../support/random_messages.ts";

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

Deno.test("OwnVote waits for a datastore that lags, instead of retrying", () => {
  using cluster = new LogCluster(3);
  cluster.applyMs[1] = 4 * cluster.nodes[1]!.node.timings.readWait;
  // This entry keeps the datastore busy.
  cluster.call(0, CommandKind.Write, Consistency.Quorum);
  cluster.clock.advance(1);
  cluster.sent.length = 0;
  cluster.call(1, CommandKind.Write, Consistency.Quorum);
  assertEquals(cluster.sent.filter((message) => /^1 (request|retry)/.test(message)), ["1 request"]);
});

Deno.test("LogReplica.receive() rejects positions that its log doesn't have as malformed", () => {
  using cluster = new LogCluster(3);
  const [primary, follower] = cluster.nodes.map(({ table }) => table.replicas[0]!) as [LogReplica, LogReplica];
  const { epoch: { epoch }, end } = primary.log;
  const messages = new RandomMessages(new SeededRandom(1));
  const samples = Array.from({ length: 300 }, () => messages.message());
  const ack = { ...samples.find((message) => message.type === "ack")!, epoch, end: end + 1 };
  const join = { ...samples.find((message) => message.type === "join")!, epoch, shared: end + 1 };
  const catchup = { ...samples.find((message) => message.type === "catchup")!, epoch, epochs: [] };
  assertThrows(() => primary.receive(1, ack), BinaryError);
  assertThrows(() => primary.receive(1, join), BinaryError);
  assertThrows(() => follower.receive(0, catchup), BinaryError);
  assertLess(cluster.call(0, CommandKind.Write, Consistency.Quorum), 10);
});
