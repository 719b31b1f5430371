import { assertEquals } from "@std/assert";
import { noSink } from "../../../../../core/pipeline/reply.ts";
import { Drains } from "../../../../../core/replication/pubsub/drains.ts";
import { Outbox } from "../../../../../core/replication/pubsub/outbox.ts";
import { settled } from "../../../../support/settled.ts";
import { FakeNode, message, PROCESS, TIMEOUT_MS } from "./fake_node.ts";

/** Peer 1 is healthy, peer 2 is down, and peer 3 has left the ring. */
function create() {
  const node = new FakeNode();
  node.cluster.conditions.set(2, "down");
  node.cluster.outside.add(3);
  const outboxes = new Map([1, 2, 3].map((peer) => [peer, new Outbox(peer, node)]));
  return { node, outboxes, drains: new Drains(node, node.clock, outboxes) };
}

Deno.test("Drains.drainAll() waits for this node and the healthy members", async () => {
  const endings: Record<string, (parts: ReturnType<typeof create>) => void> = {
    "the last answer": ({ drains }) => drains.onDrained(PROCESS + 2),
    "the time limit": ({ node }) => node.clock.advance(1),
    "closing": ({ drains }) => drains.close(),
  };
  for (const [name, end] of Object.entries(endings)) {
    const parts = create();
    const { node, drains } = parts;
    let isDone = false;
    drains.drainAll().then(() => isDone = true);
    assertEquals(node.pushed, [[0, { type: "drain", id: PROCESS + 1 }], [1, { type: "drain", id: PROCESS + 2 }]]);
    drains.onDrained(PROCESS + 1);
    drains.onDrained(PROCESS + 3);
    await node.clock.run(4 * TIMEOUT_MS - 1);
    assertEquals(isDone, false, name);
    end(parts);
    await settled();
    assertEquals(isDone, true, name);
  }
});

Deno.test("Drains.onDrain() answers when the healthy peers have this node's messages", async () => {
  const { node, outboxes, drains } = create();
  for (const peer of [1, 2]) outboxes.get(peer)!.send(message("a"), noSink, 0, 0);
  drains.onDrain(3, 77);
  await settled();
  assertEquals(node.pushed, []);
  outboxes.get(1)!.onAck({ process: PROCESS, received: 1, delivered: 1, counts: [], probe: 0 }, 1);
  await settled();
  assertEquals(node.pushed, [[3, { type: "drained", id: 77 }]]);
});
