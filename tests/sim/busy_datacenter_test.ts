/** Another datacenter sends its writes more often than this one's Redis server answers. */
import { assert, assertEquals } from "@std/assert";
import { timeOf } from "../support/ordered_cluster.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";

const SERVER_MS = 10;

Deno.test("local clients don't wait behind a growing queue of another datacenter's writes", async () => {
  // The server takes its time for each read, so partial reads would decide the result.
  const options = { hasRedis: true, delayMs: 1, splitsOnceIn: 1e9 };
  await using cluster = await SimCluster.start([...racks(1), ...racks(1, 1, "dc2")], options);
  await cluster.clock.run(5000);
  cluster.servers[0]!.delayMs = SERVER_MS;
  const [local, remote] = [await cluster.connect(0), await cluster.connect(1)];
  let count = 0;
  const stop = cluster.clock.every(2, () => remote.send([["RPUSH", "jobs", count++]]));
  await cluster.clock.run(600);
  const ms = await timeOf(cluster, () => local.call("INCR", "n")).finally(stop);
  assert(ms <= 5 * SERVER_MS, `the write took ${ms} ms`);
  await cluster.clock.run(15 * SERVER_MS);
  assertEquals(await cluster.call(0, "LRANGE", "jobs", 0, -1), `[${[...Array(count).keys()].join(" ")}]`);
});
