/** Which node SENTINEL names as the master. */
import { assertEquals, assertMatch, assertNotEquals } from "@std/assert";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";
import { nodeOf } from "../support/state_cluster.ts";

const addressOf = (index: number) => `[10.0.0.${index + 1} 8102]`;

async function namedBy(cluster: SimCluster, indexes: Iterable<number>): Promise<string[]> {
  await cluster.clock.run(1_500);
  const named: string[] = [];
  for (const index of indexes) named.push(await cluster.call(index, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any"));
  return [...new Set(named)];
}
function primaryAmong(cluster: SimCluster, indexes: readonly number[]): number {
  return indexes.find((index) => nodeOf(cluster, index).logs.report()!.replicaSetsLed > 0)!;
}

Deno.test("all nodes name the primary, and its successor when it is lost", async () => {
  await using cluster = await SimCluster.start(racks(3), { delayMs: 1 });
  await cluster.ready();
  const named = await namedBy(cluster, [0, 1, 2]);
  const first = primaryAmong(cluster, [0, 1, 2]);
  assertEquals(named, [addressOf(first)]);
  await cluster.crash(first);
  const others = [0, 1, 2].filter((index) => index !== first);
  assertEquals(await namedBy(cluster, others), [addressOf(primaryAmong(cluster, others))]);
});

for (const replication of ["ordered", "leaderless"] as const) {
  Deno.test(`racks of two nodes name the same node, in each datacenter one of its own: ${replication}`, async () => {
    const locations = [...racks(2, 2), ...racks(2, 1, "dc2")];
    await using cluster = await SimCluster.start(locations, { delayMs: 1, conf: { replication } });
    await cluster.ready();
    assertEquals(await namedBy(cluster, [0, 1, 2, 3]), [addressOf(0)]);
    assertEquals(await namedBy(cluster, [4, 5]), [addressOf(4)]);
    await cluster.crash(0);
    const named = await namedBy(cluster, [1, 2, 3]);
    assertEquals(named.length, 1);
    assertNotEquals(named[0], addressOf(0));
  });
}

Deno.test("with sentinel_spread, each node names itself", async () => {
  await using cluster = await SimCluster.start(racks(3), { delayMs: 1, conf: { sentinelSpread: true } });
  await cluster.ready();
  assertEquals(await namedBy(cluster, [0, 1, 2]), [0, 1, 2].map(addressOf));
});

Deno.test("SENTINEL FAILOVER makes another node the primary, and loses no write", async () => {
  await using cluster = await SimCluster.start(racks(3), { delayMs: 1 });
  await cluster.ready();
  await cluster.clock.run(3000);
  const client = await cluster.connect(0);
  let count = 0;
  for (const node of [0, 0, 1]) {
    const before = primaryAmong(cluster, [0, 1, 2]);
    assertEquals(await cluster.call(node, "SENTINEL", "FAILOVER", "any"), "OK");
    for (const end = cluster.clock.now() + 500; cluster.clock.now() < end; await cluster.clock.run(5)) {
      assertEquals(await client.call("INCR", "n"), String(++count));
    }
    await cluster.clock.run(10_000);
    const after = primaryAmong(cluster, [0, 1, 2]);
    assertNotEquals(after, before);
    assertEquals(await namedBy(cluster, [0, 1, 2]), [addressOf(after)]);
  }
});

Deno.test("SENTINEL FAILOVER moves the primary of each shard", async () => {
  await using cluster = await SimCluster.start(racks(3, 2), { delayMs: 1 });
  await cluster.ready();
  await cluster.clock.run(3000);
  const leaders = () => [0, 1, 2, 3, 4, 5].filter((index) => nodeOf(cluster, index).logs.report()!.replicaSetsLed > 0);
  const before = leaders();
  assertEquals(await cluster.call(0, "SENTINEL", "FAILOVER", "any"), "OK");
  await cluster.clock.run(3000);
  assertEquals(leaders().map((index) => before.includes(index)), [false, false]);
});

for (const shards of [1, 2]) {
  const name = `every node announces each new master once: ${3 * shards} nodes`;
  Deno.test(name, async () => {
    await using cluster = await SimCluster.start(racks(3, shards), { delayMs: 1 });
    await cluster.ready();
    await cluster.clock.run(3000);
    const subscribers = new Map<number, Awaited<ReturnType<SimCluster["connect"]>>>();
    for (let node = 0; node < 3 * shards; node++) {
      subscribers.set(node, await cluster.connect(node));
      await subscribers.get(node)!.call("PSUBSCRIBE", "*");
    }
    const master = async () => {
      const named = await namedBy(cluster, subscribers.keys());
      assertEquals(named.length, 1);
      return named[0]!.slice(1, -1);
    };
    const assertMessages = (...expected: string[]) => {
      for (const { arrived } of subscribers.values()) {
        assertEquals(arrived.splice(0).map(({ items }) => items!.slice(2).map(show).join(" ")), expected);
      }
    };
    let former = await master();
    for (const node of [0, 2]) {
      assertEquals(await cluster.call(node, "SENTINEL", "FAILOVER", "mymaster"), "OK");
      const next = await master();
      assertNotEquals(next, former);
      await cluster.clock.run(10_000);
      assertMessages(
        `+switch-master mymaster ${former} ${next}`,
        `+slave slave ${former.replace(" ", ":")} ${former} @ mymaster ${next}`,
      );
      former = next;
    }
    const lost = subscribers.keys().find((node) => addressOf(node) === `[${former}]`)!;
    subscribers.delete(lost);
    await cluster.crash(lost);
    await cluster.clock.run(5000);
    assertMessages(`+sdown master mymaster ${former}`, `+switch-master mymaster ${former} ${await master()}`);
  });
}

Deno.test("SENTINEL FAILOVER is refused without a fit replica", async () => {
  await using cluster = await SimCluster.start(racks(3), { delayMs: 1 });
  await cluster.ready();
  const primary = primaryAmong(cluster, [0, 1, 2]);
  for (const node of [0, 1, 2]) if (node !== primary) await cluster.crash(node);
  await cluster.clock.run(5000);
  assertMatch(await cluster.call(primary, "SENTINEL", "FAILOVER", "any"), /^-NOGOODSLAVE/);
});
