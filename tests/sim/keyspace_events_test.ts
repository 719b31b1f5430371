/** The keyspace notifications about hash fields and misses, in a cluster. */
import { assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";

/** Runs `act`, and returns the messages that a subscriber at each node gets, which must be the same. */
async function eventsOf(cluster: SimCluster, classes: string, act: () => Promise<unknown>): Promise<string[]> {
  await cluster.ready();
  await cluster.clock.run(3000);
  assertEquals(await cluster.call(0, "CONFIG", "SET", "notify-keyspace-events", classes), "OK");
  const subscribers = await Promise.all(cluster.nodes.map((_, node) => cluster.connect(node)));
  for (const subscriber of subscribers) await subscriber.call("PSUBSCRIBE", "__*");
  await cluster.clock.run(500);
  await act();
  await cluster.clock.run(1500);
  const [first, ...others] = subscribers.map(({ arrived }) =>
    arrived.map(({ items }) => `${items![2]!.text} ${items![3]!.text}`).sort()
  );
  for (const other of others) assertEquals(other, first);
  return first!;
}

for (const locations of [racks(1, 2), racks(3), racks(3, 2)]) {
  Deno.test(`events that name fields reach each subscriber once, with ${locations.length} nodes`, async () => {
    await using cluster = await SimCluster.start(locations, { delayMs: 1 });
    const events = await eventsOf(cluster, "hSTIV", async () => {
      await cluster.call(1, "HSETEX", "k", "PX", 100, "FIELDS", 1, "a", 1);
    });
    const expected = ["hset", "hexpire", "hexpired"].flatMap((event) => [
      `__subkeyspace@0__:k ${event}|1:a`,
      `__subkeyevent@0__:${event} 1:k|1:a`,
      `__subkeyspaceitem@0__:k\na ${event}`,
      `__subkeyspaceevent@0__:${event}|k 1:a`,
    ]);
    assertEquals(events, expected.sort());
  });
}

Deno.test("the fields of a large hash that expires at once are all named", async () => {
  await using cluster = await SimCluster.start(racks(3), { delayMs: 1 });
  const fields = Array.from({ length: 3000 }, (_, i) => [`f${i}`, 1]).flat();
  const events = await eventsOf(
    cluster,
    "hT",
    () => cluster.call(1, "HSETEX", "k", "PX", 100, "FIELDS", 3000, ...fields),
  );
  assertEquals(events.filter((event) => event.includes("hexpired")).join().match(/:f/g)!.length, 3000);
  assertEquals(await cluster.engines("DBSIZE"), ["0", "0", "0"]);
});

for (const locations of [racks(1, 2), racks(3), racks(3, 2)]) {
  for (const level of [Consistency.One, Consistency.Quorum]) {
    Deno.test(`each miss of a client is reported once, with ${locations.length} nodes at level ${level}`, async () => {
      const conf = { readConsistency: level, writeConsistency: level, hashTag: "{}" };
      await using cluster = await SimCluster.start(locations, { delayMs: 1, conf });
      const expected: string[] = [];
      const events = await eventsOf(cluster, "Em", async () => {
        for (const node of locations.keys()) {
          const client = await cluster.connect(node);
          const [a, b, c, d, e] = [..."abcde"].map((name) => `{${node}}${name}`) as [string, ...string[]];
          await client.call("GET", a);
          await client.pipeline([["WATCH", b!], ["MULTI"], ["HGET", c!, "f"], ["SADD", b!, 1], ["EXEC"]]);
          await client.call("SUNIONSTORE", e!, b!, d!);
          await client.call("SCARD", b!);
          await client.call("MGET", `x${node}`, `y${node}`, `z${node}`);
          await client.pipeline([["DUMP", `d${node}`], ["PEXPIRETIME", `p${node}`], ["OBJECT", "ENCODING", a]]);
          await client.call("EVAL", "return redis.call('dump', KEYS[1])", 1, `s${node}`);
          expected.push(`d${node}`, `p${node}`, `s${node}`);
          expected.push(a, c!, d!, `x${node}`, `y${node}`, `z${node}`);
        }
      });
      assertEquals(events, expected.map((key) => `__keyevent@0__:keymiss ${key}`).sort());
    });
  }
}

Deno.test("RESTORE reports one overwrite, and HSETEX reports fields that expire at once", async () => {
  await using cluster = await SimCluster.start(racks(3), { delayMs: 1 });
  const events = await eventsOf(cluster, "Eghoc", async () => {
    await cluster.call(1, "SADD", "a", 1);
    await cluster.call(1, "SET", "b", 1);
    await cluster.call(1, "EVAL", "redis.call('restore', 'a', 0, redis.call('dump', 'b'), 'replace')", 2, "a", "b");
    await cluster.call(1, "HSETEX", "h", "PXAT", 1, "FIELDS", 1, "f", 1);
  });
  assertEquals(
    events.map((event) => event.split(":")[1]),
    ["del h", "hdel h", "hset h", "overwritten a", "restore a", "type_changed a"],
  );
});

Deno.test("subscribers of events are disconnected when the primary may have missed those of its server", async () => {
  await using cluster = await SimCluster.start(racks(3), { delayMs: 1, hasRedis: true });
  await cluster.ready();
  await cluster.clock.run(3000);
  const subscribe = (pattern: string) =>
    Promise.all(cluster.nodes.map(async (_, node) => {
      const client = await cluster.connect(node);
      await client.call("PSUBSCRIBE", pattern);
      return client;
    }));
  const [ofEvents, others] = [await subscribe("__keyevent@*"), await subscribe("news.*")];
  await cluster.clock.run(500);
  const primary = cluster.nodes.findIndex(({ running }) => running.node.logs.status.replicas[0]!.isPrimary);
  for (const [node, isClosed] of [[(primary + 1) % 3, false], [primary, true]] as const) {
    cluster.servers[node]!.dropSubscribers();
    await cluster.clock.run(2000);
    assertEquals(ofEvents.map((client) => client.ended), [isClosed, isClosed, isClosed]);
  }
  assertEquals(others.map((client) => client.ended), [false, false, false]);
});
