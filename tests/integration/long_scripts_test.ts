/** Scripts that take longer than `primary_timeout`, on three racks. The node that runs one isn't replaced meanwhile. */
import { assert, assertEquals } from "@std/assert";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { waitForReplicas } from "../support/cluster/redis_racks.ts";
import { until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, startRedis, testWith } from "../support/real_servers.ts";

/** Counts its runs, and then to a number. */
const SCRIPT = "local runs = redis.call('INCR', KEYS[1]) for i = 1, tonumber(ARGV[1]) do end return runs";
/** The last script takes at least this long, ms: more than primary_timeout. */
const DURATION = 1_500;

for (const engine of ["Redis servers", "the embedded engine"]) {
  testWith(
    [LOOPBACK_ADDRESSES, ...(engine === "Redis servers" ? ["redis-server"] : [])],
    `a long script runs once, and its primary stays, with ${engine}`,
    async () => {
      await using stack = new AsyncDisposableStack();
      const nodes = await Promise.all([1, 2, 3].map(async (rack) => ({
        rack: `r${rack}`,
        tokens: [0],
        redisPort: engine === "Redis servers" ? stack.use(await startRedis()).port : undefined,
      })));
      const lines = [
        "replication: ordered",
        "read_consistency: dc_quorum",
        "write_consistency: dc_quorum",
        "timeout: 20000",
      ];
      await using cluster = await startConfiguredCluster(nodes, lines);
      const primary = await waitForReplicas(cluster);
      const countEpochs = () => Promise.all(nodes.map(async (_, node) => (await cluster.node(node).stats()).epochs));
      using first = await cluster.node(0).connect();
      // If the load of the machine rises, the last script takes several times `DURATION`.
      assertEquals((await first.call("CONFIG", "SET", "lua-time-limit", 15_000)).text, "OK");
      await first.call("EVAL", SCRIPT, 1, "first", 50_000_000);
      const epochs = await countEpochs();
      assert(Number(epochs[primary]) > 0);
      using client = await cluster.node((primary + 1) % 3).connect();
      using writer = await cluster.node((primary + 2) % 3).connect();
      // How long a script takes depends on the load of the machine, so each counts twice as far as the last one.
      let rounds = 0;
      for (let duration = 0; duration < DURATION;) {
        // After quick runs, the embedded engine doesn't expect a long one.
        if (engine !== "Redis servers") await first.pipeline(Array(50).fill(["EVAL", SCRIPT, 1, "first", 1]));
        const begunAt = performance.now();
        const running = client.call("EVAL", SCRIPT, 1, "runs", 25_000_000 * 2 ** rounds++);
        const writes = writer.pipeline(Array.from({ length: 100 }, () => ["INCR", "n"]));
        const [runs, written] = await Promise.all([running, writes]);
        duration = performance.now() - begunAt;
        assertEquals([runs.text, written.at(-1)!.text], [`${rounds}`, `${100 * rounds}`]);
        assertEquals(await countEpochs(), epochs);
      }
      for (const [node] of nodes.entries()) {
        using reader = await cluster.node(node).connect();
        await until("all replicas have it", async () => (await reader.call("GET", "runs")).text === `${rounds}`);
      }
    },
  );
}
