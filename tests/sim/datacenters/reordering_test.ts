/** Conflicts at the ends of a list or stream cost their size, not that of the value. */
import { assert, assertEquals } from "@std/assert";
import { isSnapshot } from "../../../core/effects/effect.ts";
import { PRODUCER_MS } from "../../../core/replication/replica/datacenters/append_orders.ts";
import { isRequest } from "../../../core/replication/log/ranks.ts";
import { testOrdered } from "../../support/ordered_cluster.ts";
import { racks, SimCluster } from "../../support/sim_cluster.ts";

const locations = [...racks(1), ...racks(1, 1, "dc2"), ...racks(1, 1, "dc3")];

function countValues({ nodes }: SimCluster): number {
  const { log } = nodes[0]!.running.node.logs.status.replicas[0]!;
  return log.slice(log.oldest).filter(({ effects }) => effects.some((one) => isSnapshot(one) && !isRequest(one)))
    .length;
}

testOrdered(
  "a list to which three datacenters keep pushing ends in timestamp order, without snapshots",
  async (start) => {
    await using cluster = await start(locations, {}, 30);
    const clients = await Array.fromAsync([0, 1, 2], (node) => cluster.connect(node));
    const expected = Array.from({ length: 50 }, (_, i) => `old${i}`);
    await clients[0]!.call("RPUSH", "feed", ...expected);
    await clients[0]!.call("EXPIREAT", "feed", 4_000_000_000);
    await cluster.clock.run(500);
    for (let step = 0; step < 500; step++, await cluster.clock.run(10)) {
      if (step === 200) [1, 2].forEach((node) => cluster.cut(0, node));
      if (step === 300) [1, 2].forEach((node) => cluster.heal(0, node));
      const [client, element] = [clients[step % 3]!, `new${step}`];
      if (step % 20 === 0) {
        client.send([[
          "LREM",
          "feed",
          1,
          ...expected.splice(expected.indexOf(`old${step / 20}`), 1),
        ]]);
      }
      client.send([[step % 5 === 0 ? "LPUSH" : "RPUSH", "feed", element]]);
      expected[step % 5 === 0 ? "unshift" : "push"](element);
    }
    await cluster.clock.run(8000);
    assertEquals(await cluster.engines("LRANGE", "feed", "0", "-1"), Array(3).fill(`[${expected.join(" ")}]`));
    assertEquals(await cluster.engines("EXPIRETIME", "feed"), Array(3).fill("4000000000"));
    assertEquals(countValues(cluster), 0);
  },
);

testOrdered("snapshots of a list end although datacenters keep pushing to it", async (start) => {
  await using cluster = await start(locations.slice(0, 2), {}, 30);
  const clients = await Array.fromAsync([0, 1], (node) => cluster.connect(node));
  await clients[0]!.call("RPUSH", "feed", "a", "b");
  await cluster.clock.run(500);
  for (let step = 0; step < 800; step++, await cluster.clock.run(10)) {
    clients[step % 2]!.send([step === 10 ? ["LSET", "feed", 0, "c"] : ["RPUSH", "feed", step]]);
  }
  await cluster.clock.run(8000);
  const [here, there] = await cluster.engines("LRANGE", "feed", "0", "-1");
  assertEquals([here, here!.split(" ").length], [there, 801]);
  assert([1, 2, 3].includes(countValues(cluster)), `${countValues(cluster)} snapshots`);
});

Deno.test("the entries that two datacenters have added to a stream keep their IDs, without a snapshot", async () => {
  await using cluster = await SimCluster.start(locations.slice(0, 2), { delayMs: 1, conf: { replication: "ordered" } });
  await cluster.ready();
  const ids = [await cluster.call(0, "XADD", "orders", "*", "n", 0)];
  await cluster.clock.run(PRODUCER_MS + 1000);
  cluster.cut(0, 1);
  for (const node of [0, 1, 0, 1, 1]) {
    ids.push(await cluster.call(node, "XADD", "orders", "*", "n", ids.length));
    await cluster.clock.run(10);
  }
  cluster.heal(0, 1);
  await cluster.clock.run(8000);
  const expected = `[${ids.map((id, i) => `[${id} [n ${i}]]`).join(" ")}]`;
  assertEquals(await cluster.engines("XRANGE", "orders", "-", "+"), [expected, expected]);
  for (const info of await cluster.engines("XINFO", "STREAM", "orders")) assert(info.includes("entries-added 6"), info);
  assertEquals(countValues(cluster), 0);
});
