/** WATCH in a simulated cluster, compared with a real Redis 8.8. */
import { assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { Commands } from "../../protocols/redis/oracle/commands.ts";
import { Choose } from "../../protocols/redis/oracle/generators/choose.ts";
import { drawWatches, findWatchViolation } from "../../protocols/redis/oracle/watches.ts";
import { REDIS_8_8, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { seed } from "../support/seed.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";

const PIPELINES = 300;
const layouts = {
  "one shard": racks(3),
  "two shards": racks(2, 2),
  "two datacenters": [...racks(2), ...racks(1, 1, "dc2")],
};

for (const [name, locations] of Object.entries(layouts)) {
  testWith([REFERENCE], `a transaction commits exactly if that of Redis does, with ${name}: seed ${seed}`, async () => {
    await using server = await startRedis(REDIS_8_8);
    using reference = await RespClient.connect(server.port);
    const conf = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
    await using cluster = await SimCluster.start(locations, {
      delayMs: 0,
      splitsOnceIn: 0,
      conf: { replication: "ordered", ...conf },
    });
    await cluster.ready();
    await cluster.clock.run(3000);
    const [client, commands, choose] = [
      await cluster.connect(0),
      new Commands((name) => name !== "delifeq"),
      new Choose(new SeededRandom(seed)),
    ];
    const violations = [];
    for (let i = 0; i < PIPELINES; i++) {
      violations.push(await findWatchViolation(drawWatches(commands, choose), client, reference) ?? []);
    }
    assertEquals(violations.flat(), []);
  });
}
