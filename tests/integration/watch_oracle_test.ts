/** WATCH in a simulated cluster and in front of real servers, compared with a single Redis. */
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
import { startRacks, untilReady } from "../support/test_node.ts";
import { until } from "../support/until.ts";

const PIPELINES = 300;
const conf = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
const layouts = {
  "one shard": racks(3),
  "two shards": racks(2, 2),
  "two datacenters": [...racks(2), ...racks(1, 1, "dc2")],
};

for (const [name, locations] of Object.entries(layouts)) {
  testWith([REFERENCE], `a transaction commits exactly if that of Redis does, with ${name}: seed ${seed}`, async () => {
    await using server = await startRedis(REDIS_8_8);
    using reference = await RespClient.connect(server.port);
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

/** The data, a write that leaves the key `k` as it is, and one that changes it. Their replies don't tell which. */
const silentWrites = [
  ["ZADD k 1 a", "ZADD k 1 a", "ZADD k 2 a"],
  ["ZADD k 1 a", "ZINCRBY k 0 a", "ZINCRBY k 1 a"],
  ["GEOADD k 13 52 a", "GEOADD k 13 52 a", "GEOADD k 14 52 a"],
  ["SETBIT k 3 1", "SETBIT k 3 1", "SETBIT k 100 0"],
  ["SETBIT k 3 1", "BITFIELD k SET u1 3 1", "BITFIELD k SET u1 3 0"],
  ["SADD k a; SADD j a b", "SMOVE j k a", "SMOVE j k b"],
  ["SADD k a; SADD j a", "SMOVE k j b", "SMOVE k j a"],
];

for (const program of ["redis-server", REFERENCE, "valkey-server"]) {
  testWith([program], `in front of ${program}, only a write that changes a watched key aborts`, async () => {
    await using stack = new AsyncDisposableStack();
    const servers = (await Promise.all([0, 1, 2].map(() => startRedis({ program })))).map((one) => stack.use(one));
    const nodes = await startRacks(servers.slice(1).map((server) => [server]), { ...conf, primaryTimeoutMs: 5000 });
    await untilReady(nodes.map((node) => stack.use(node)));
    // A handover aborts the transactions that watch keys.
    await until("the preferred replica is the primary", async () => {
      const [{ primary, replicas }] = (await (await fetch(`${nodes[0]!.statsUrl}/topology`)).json()).placements;
      return primary === replicas[0].node;
    });
    const connect = async ({ port }: { port: number }) => stack.use(await RespClient.connect(port));
    const [client, reference] = [await connect(nodes[0]!), await connect(servers[0]!)];
    for (const database of [0, 1]) {
      for (const [data, ...writes] of silentWrites) {
        for (const write of writes) {
          const text = `SELECT ${database}; DEL j k; ${data}; WATCH k; ${write}; MULTI; PING; EXEC`;
          const pipeline = text.split("; ").map((command) => command.split(" "));
          assertEquals(await findWatchViolation(pipeline, client, reference), undefined);
        }
      }
    }
  });
}
