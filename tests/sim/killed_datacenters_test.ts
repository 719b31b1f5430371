/** All nodes of two datacenters are killed while writes are on their way between them. The datastores keep their data. */
import { assert, assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";
import type { SimRedis } from "../support/sim_redis.ts";
import { simSeeds } from "../support/sim_seeds.ts";

const conf = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };

/** Increments the counters of one datacenter, and creates keys and deletes them again. */
async function write(cluster: SimCluster, node: number, counters: number, random: SeededRandom) {
  const [client, sent] = [await cluster.connect(node), [] as string[][]];
  const prefix = `brief:${node}:${cluster.clock.now()}`;
  let round = 0;
  const stop = cluster.clock.every(5 + random.below(5), () => {
    sent.push(["INCR", `counter:${node}:${random.below(counters)}`]);
    sent.push(["SET", `${prefix}:${round + 30}`, ""], ["DEL", `${prefix}:${round++}`]);
    client.send(sent.slice(-3));
  });
  return { client, sent, stop };
}

for (const seed of simSeeds(3)) {
  Deno.test(`no acknowledged write is lost if all datacenters are killed at once (seed ${seed})`, async () => {
    const random = new SeededRandom(seed);
    const [count, counters] = [1 + random.below(2), 3 + random.below(20)];
    const options = { conf, seed, hasRedis: true, delayMs: 1, remoteDelayMs: 40 };
    await using cluster = await SimCluster.start([...racks(count), ...racks(count, 1, "dc2")], options);
    const { clock } = cluster;
    const load = async () => {
      const writers = [await write(cluster, 0, counters, random), await write(cluster, count, counters, random)];
      await clock.run(400 + random.below(100));
      for (const { stop } of writers) stop();
      return writers;
    };
    await cluster.ready();
    await clock.run(1000);
    const writers = await load();
    for (const { host } of cluster.nodes) host.crash();
    for (const node of cluster.nodes.keys()) await cluster.crash(node);
    const first = random.below(2 * count);
    for (const node of cluster.nodes.keys()) await cluster.restart((first + node) % (2 * count));
    if (seed % 2 === 0) writers.push(...await load());
    await cluster.ready();
    await clock.run(5000);

    for (const { client } of writers) client.close();
    const sent = writers.flatMap(({ sent }) => sent);
    const done = writers.flatMap(({ client, sent }) => sent.filter((_, i) => client.arrived[i]?.type === ":"));
    const wrong: string[] = [];
    for (const [key, commands] of Map.groupBy(done, ([, key]) => key!)) {
      const values = await cluster.engines("GET", key);
      const [min, max] = [commands.length, sent.filter(([, other]) => other === key).length];
      const isRight = commands[0]![0] === "DEL" ? values[0] === "nil" : +values[0]! >= min && +values[0]! <= max;
      if (!isRight || new Set(values).size > 1) wrong.push(`${key} is ${values} after ${min} to ${max} commands`);
    }
    assertEquals(wrong, []);
    assert(done.length > 100, `only ${done.length} commands were acknowledged`);
  });
}

for (const count of [1, 3]) {
  Deno.test(`a shared counter keeps all increments if two datacenters of ${count} are killed early in a cut`, async () => {
    const prepareRedis = ({ aof }: SimRedis) => void aof.settings.set("appendonly", "yes");
    const options = { conf, hasRedis: true, prepareRedis, hasBacklogFiles: true, delayMs: 1, remoteDelayMs: 40 };
    await using cluster = await SimCluster.start([...racks(count), ...racks(count, 1, "dc2")], options);
    await cluster.ready();
    await cluster.call(0, "SET", "n", 0);
    await cluster.clock.run(1000);
    const pairs = [...cluster.nodes.keys()].flatMap((a) => [...cluster.nodes.keys()].map((b) => [a, b] as const))
      .filter(([a, b]) => a < count && b >= count);
    for (const [a, b] of pairs) cluster.cut(a, b);
    for (let i = 0; i < 10; i++) await cluster.call(i % 2 * count, "INCR", "n");
    for (const { host } of cluster.nodes) host.crash();
    for (const node of cluster.nodes.keys()) await cluster.crash(node);
    for (const [a, b] of pairs) cluster.heal(a, b);
    for (const node of cluster.nodes.keys()) await cluster.restart(node);
    await cluster.ready();
    await cluster.clock.run(5000);
    assertEquals(await cluster.engines("GET", "n"), Array(2 * count).fill("10"));
  });
}
