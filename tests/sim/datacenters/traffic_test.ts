/** What the replication links between datacenters carry. */
import { assertEquals, assertLess } from "@std/assert";
import { LogLane } from "../../../core/net/log_link.ts";
import { racks, show, SimCluster } from "../../support/sim_cluster.ts";

const order = (id: number) =>
  JSON.stringify({
    id,
    email: `user${id * 7919 % 1000}@example.com`,
    items: [1, 2, 3].map((i) => ({ sku: `article-${id * i % 97}`, quantity: i, currency: "EUR" })),
  });

/** Two datacenters of one node each, so that every link is between datacenters. */
async function start(splitsOnceIn: number): Promise<SimCluster> {
  const cluster = await SimCluster.start([...racks(1), ...racks(1, 1, "dc2")], { delayMs: 1, splitsOnceIn });
  await cluster.ready();
  await cluster.clock.run(8_000);
  return cluster;
}
async function measure(run: () => Promise<void>): Promise<{ bytes: number; writes: number }> {
  const { onSent } = LogLane.prototype;
  const sent = { bytes: 0, writes: 0 };
  LogLane.prototype.onSent = function (count) {
    sent.bytes += count;
    sent.writes++;
    onSent.call(this, count);
  };
  try {
    await run();
  } finally {
    LogLane.prototype.onSent = onSent;
  }
  return sent;
}

Deno.test("JSON values reach another datacenter in a quarter of their bytes, also after a cut", async () => {
  await using cluster = await start(1);
  const client = await cluster.connect(0);
  for (const first of [0, 1000]) {
    const ids = Array.from({ length: 1000 }, (_, i) => first + i);
    const { bytes } = await measure(async () => {
      await client.pipeline(ids.map((id) => ["SET", `order:${id}`, order(id)]));
      await cluster.clock.run(500);
    });
    assertLess(bytes, ids.map(order).join("").length / 4);
    const replies = await (await cluster.connect(1)).pipeline(ids.map((id) => ["GET", `order:${id}`]));
    assertEquals(ids.filter((id, i) => show(replies[i]!) !== order(id)), []);
    cluster.cut(0, 1);
    await cluster.clock.run(5_000);
    cluster.heal(0, 1);
    await cluster.clock.run(8_000);
  }
});

Deno.test("idle nodes send another datacenter a heartbeat a second", async () => {
  await using cluster = await start(0);
  const { writes } = await measure(() => cluster.clock.run(10_000));
  assertEquals(Math.round(writes / 10 / cluster.nodes.length), 1);
});
