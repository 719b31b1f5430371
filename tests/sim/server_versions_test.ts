/** A server that would break replication isn't used. */
import { assertEquals, assertMatch } from "@std/assert";
import { racks, SimCluster } from "../support/sim_cluster.ts";

Deno.test("a node doesn't use Redis 6, and says so once", async () => {
  await using cluster = await SimCluster.start(racks(3), { delayMs: 1, hasRedis: true });
  await cluster.ready();
  const server = cluster.servers[2]!;
  const restartAs = async (version: string) => {
    await cluster.stop(2);
    server.version = version;
    await cluster.restart(2);
    await cluster.clock.run(15_000);
  };
  await restartAs("6.2.14");
  assertEquals(await cluster.call(0, "SET", "k", 1), "OK");
  await cluster.clock.run(1000);
  assertEquals(await cluster.engines("GET", "k"), ["1", "1", "nil"]);
  const errors = cluster.logger.lines.filter((line) => line.includes("isn't used"));
  assertEquals(errors.length, 1);
  assertMatch(errors[0]!, /expected Valkey, or Redis 7.0 or later, got Redis 6.2.14/);
  await restartAs("7.0.15");
  assertEquals(await cluster.engines("GET", "k"), ["1", "1", "1"]);
});
