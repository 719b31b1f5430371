/** Whole nodes whose fsyncs don't end until the test says so: what waits for them, and what doesn't. */
import { assertEquals, assertMatch } from "@std/assert";
import type { Conf } from "../../conf/options/schema.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { DATA_FILE, racks, type SimClient, SimCluster } from "../support/sim_cluster.ts";

const LAYOUTS = [
  { name: "a lone node", racks: 1, level: Consistency.One },
  { name: "a cluster at dc_quorum", racks: 3, level: Consistency.Quorum },
  { name: "a cluster at dc_one", racks: 3, level: Consistency.One },
] as const;
type Layout = typeof LAYOUTS[number];

async function start({ racks: count, level }: Layout, conf: Partial<Conf> = {}): Promise<SimCluster> {
  const levels = { readConsistency: level, writeConsistency: level };
  const cluster = await SimCluster.start(racks(count), { hasDisks: true, delayMs: 1, conf: { ...levels, ...conf } });
  await cluster.ready();
  // A request at another node would make that the first primary, and cause a handover.
  if (count > 1) await cluster.clock.run(3000);
  await cluster.call(0, "SET", "cold", "old");
  await cluster.call(0, "SET", "hot", "old");
  await cluster.call(0, "RPUSH", "list", "a");
  await cluster.clock.run(2000);
  return cluster;
}

/** Returns the function that lets the fsyncs end. */
function stallDisks({ disks, clock }: SimCluster): () => Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  for (const disk of disks) disk.delay = () => promise;
  return () => {
    resolve();
    return clock.run(20);
  };
}

/** Sends a pipeline over a new connection, and waits for a few round trips. */
async function send(cluster: SimCluster, node: number, ...commands: string[]): Promise<SimClient> {
  const client = await cluster.connect(node);
  client.send(commands.map((command) => command.split(" ")));
  await cluster.clock.run(15);
  return client;
}
const repliesOf = (client: SimClient) =>
  client.arrived.map(({ text, items }) => items?.map(({ text }) => text) ?? text);

for (const layout of LAYOUTS) {
  const nodes = layout.racks === 1 ? [0] : [0, 1];

  for (const node of nodes) {
    Deno.test(`in ${layout.name}, a read at node ${node} waits only for the fsyncs of its keys`, async () => {
      await using cluster = await start(layout);
      const release = stallDisks(cluster);
      const writer = await send(cluster, node, "SET hot new", "RENAME list renamed");
      const waiting = [writer];
      for (const read of ["GET hot", "MGET cold hot", "EXISTS list", "LLEN renamed", "DBSIZE"]) {
        waiting.push(await send(cluster, node, read));
      }
      const other = await send(cluster, node, "GET cold");
      assertEquals([repliesOf(other), waiting.flatMap(repliesOf)], [["old"], []]);
      await release();
      assertEquals(waiting.flatMap(repliesOf), ["OK", "OK", "new", ["old", "new"], "0", "1", "3"]);
    });

    Deno.test(`in ${layout.name}, a pipeline of reads at node ${node} passes the writes of others`, async () => {
      await using cluster = await start(layout);
      const release = stallDisks(cluster);
      await send(cluster, node, "SET hot new");
      const reader = await send(cluster, node, "GET cold", "LRANGE list 0 -1", "MGET cold missing", "GET hot");
      assertEquals(repliesOf(reader).slice(0, 2), ["old", ["a"]]);
      assertEquals(reader.arrived.length, 3);
      await release();
      assertEquals(repliesOf(reader).at(-1), "new");
    });
  }

  Deno.test(`in ${layout.name}, a script's message waits for the fsync of its writes`, async () => {
    await using cluster = await start(layout);
    const subscriber = await send(cluster, nodes.at(-1)!, "SUBSCRIBE news");
    await cluster.clock.run(1000);
    const release = stallDisks(cluster);
    await send(cluster, 0, "EVAL redis.call('SET',KEYS[1],'new');redis.call('PUBLISH','news','set') 1 hot");
    assertEquals(subscriber.arrived.length, 1);
    await release();
    assertEquals(repliesOf(subscriber).at(-1), ["message", "news", "set"]);
  });
}

Deno.test("a write fails if its fsync does, and the next one that succeeds has stored both", async () => {
  await using cluster = await start(LAYOUTS[0]);
  cluster.disks[0]!.failNextFlush(DATA_FILE);
  assertMatch(await cluster.call(0, "SET", "hot", "new"), /^-.*Input\/output error/);
  assertEquals(await cluster.call(0, "GET", "cold"), "old");
  await cluster.clock.run(2000);
  assertEquals(await cluster.call(0, "SET", "cold", "new"), "OK");
  cluster.disks[0]!.losePower(0);
  await cluster.crash(0);
  await cluster.restart(0);
  assertEquals([await cluster.call(0, "GET", "hot"), await cluster.call(0, "GET", "cold")], ["new", "new"]);
});

Deno.test("replies that wait for an fsync are sent before a node stops", async () => {
  await using cluster = await start(LAYOUTS[0]);
  cluster.disks[0]!.delay = () => new Promise((resolve) => cluster.clock.after(200, resolve));
  const writer = await send(cluster, 0, "SET hot new");
  await cluster.stop(0);
  await cluster.clock.run(20);
  assertEquals(repliesOf(writer), ["OK"]);
});
