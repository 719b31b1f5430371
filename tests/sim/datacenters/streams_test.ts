/** Consumer groups whose producers and consumers are in different datacenters. */
import { assertEquals } from "@std/assert";
import { testOrdered } from "../../support/ordered_cluster.ts";
import { racks, show, type SimClient, SimCluster } from "../../support/sim_cluster.ts";
import { countSnapshots } from "./snapshots.ts";

const two = [...racks(1), ...racks(1, 1, "dc2")];

/** Reads up to `count` new entries, and returns their IDs and values. */
async function read(client: SimClient, count: number): Promise<{ id: string; value: string }[]> {
  const [reply] = await client.pipeline([["XREADGROUP", "GROUP", "g", "c", "COUNT", count, "STREAMS", "s", ">"]]);
  const entries = reply!.items?.[0]?.items?.[1]?.items ?? [];
  return entries.map(({ items }) => ({ id: items![0]!.text, value: items![1]!.items![1]!.text }));
}
async function assertEqualGroups(cluster: SimCluster, expected: string): Promise<void> {
  for (const groups of await cluster.engines("XINFO", "GROUPS", "s")) {
    assertEquals(groups.replace(/ last-delivered-id \S+/, ""), `[[name g consumers 1 ${expected}]]`);
  }
  assertEquals(new Set(await cluster.engines("XPENDING", "s", "g")).size, 1);
}

testOrdered("a consumer gets each entry of another datacenter once, without whole values", async (start) => {
  await using cluster = await start(two, {}, 30);
  const [producer, consumer] = [await cluster.connect(0), await cluster.connect(1)];
  await producer.call("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM");
  await cluster.clock.run(500);
  const values: string[] = [];
  for (let step = 0; step < 40; step++) {
    await producer.pipeline([0, 1, 2].map((i) => ["XADD", "s", "MAXLEN", "~", 1000, "*", "n", 3 * step + i]));
    if (step < 3) await cluster.clock.run(200);
    for (const [i, { id, value }] of (await read(consumer, step < 20 ? 10 : 2)).entries()) {
      values.push(value);
      if (step < 39 || i > 0) await consumer.call("XACK", "s", "g", id);
    }
  }
  await cluster.clock.run(5000);
  assertEquals(values, values.map((_, i) => `${i}`));
  await assertEqualGroups(cluster, `pending 1 entries-read ${values.length} lag ${120 - values.length}`);
  assertEquals(countSnapshots(cluster), 0);
});

testOrdered("a group that is created at the end of a stream gets the entries in transit", async (start) => {
  await using cluster = await start(two);
  const [producer, consumer] = [await cluster.connect(0), await cluster.connect(1)];
  await producer.call("XADD", "s", "*", "n", "old");
  await cluster.clock.run(500);
  cluster.cut(0, 1);
  await producer.call("XADD", "s", "*", "n", "new");
  await consumer.call("XGROUP", "CREATE", "s", "g", "$");
  cluster.heal(0, 1);
  await cluster.clock.run(8000);
  assertEquals((await read(consumer, 10)).map(({ value }) => value), ["new"]);
});

testOrdered("a third datacenter that gets a read before its entries has the same pending ones", async (start) => {
  await using cluster = await start([...two, ...racks(1, 1, "dc3")]);
  const [producer, consumer] = [await cluster.connect(0), await cluster.connect(1)];
  await producer.call("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM");
  await cluster.clock.run(500);
  cluster.cut(0, 2);
  await producer.pipeline([1, 2, 3, 4].map((n) => ["XADD", "s", `${n}-0`, "n", n]));
  await cluster.clock.run(50);
  await read(consumer, 3);
  await consumer.pipeline([["XACK", "s", "g", 1], ["XDEL", "s", 1]]);
  await cluster.clock.run(50);
  assertEquals(await cluster.engines("XLEN", "s"), ["3", "3", "0"]);
  cluster.heal(0, 2);
  await cluster.clock.run(8000);
  await assertEqualGroups(cluster, "pending 2 entries-read 3 lag 1");
  assertEquals(await cluster.engines("XLEN", "s"), ["3", "3", "3"]);
  assertEquals(countSnapshots(cluster), 0);
});

Deno.test("consumers skip nothing after producers in two datacenters, and whole values then stop", async () => {
  for (const readers of [[0], [1], [0, 1]]) {
    await using cluster = await SimCluster.start(two, { delayMs: 1, remoteDelayMs: 30 });
    await cluster.ready();
    const clients = [await cluster.connect(0), await cluster.connect(1)];
    await clients[0]!.call("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM");
    await cluster.clock.run(500);
    const values = new Set<string>();
    let [added, snapshots] = [0, 0];
    for (let step = 0; step < 100; step++) {
      for (const client of step < 10 ? clients : [clients[0]!]) {
        // The second datacenter refuses once it has heard of the first one's entries.
        if (!(await client.call("XADD", "s", "*", "n", added)).startsWith("-")) added++;
      }
      for (const i of readers) for (const { value } of await read(clients[i]!, 5)) values.add(value);
      await cluster.clock.run(step < 10 ? 10 : 200);
      if (step === 40) snapshots = countSnapshots(cluster);
    }
    for (const { value } of await read(clients[readers[0]!]!, 1000)) values.add(value);
    assertEquals(values.size, added, `consumers in ${readers}`);
    assertEquals(countSnapshots(cluster), snapshots, `consumers in ${readers}`);
    const entries = await Array.fromAsync(clients, (client) => client.pipeline([["XRANGE", "s", "-", "+"]]));
    assertEquals(show(entries[0]![0]!), show(entries[1]![0]!));
  }
});

testOrdered(
  "a blocked consumer is served with another datacenter's entry, which is then pending there",
  async (start) => {
    await using cluster = await start(two);
    const [producer, consumer] = [await cluster.connect(0), await cluster.connect(1)];
    await producer.call("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM");
    await consumer.call("HELLO", 3);
    await cluster.clock.run(500);
    consumer.send([["XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "s", ">"]]);
    await cluster.clock.run(500);
    await producer.call("XADD", "s", "*", "n", 1);
    await cluster.clock.run(500);
    await assertEqualGroups(cluster, "pending 1 entries-read 1 lag 0");
  },
);
