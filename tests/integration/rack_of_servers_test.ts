/** A rack of two nodes in front of Redis, where the servers do things by themselves. */
import { assertEquals, assertMatch } from "@std/assert";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { assertNoPrivateCopies } from "../support/private_copies.ts";
import { until } from "../support/program.ts";
import { type RealServer, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";

const KEYS = Array.from({ length: 16 }, (_, i) => `${i * 7919}:key`);
const rackOf = (...servers: RealServer[]) =>
  servers.map(({ port }, i) => ({ rack: "r1", tokens: [i * 2 ** 31], redisPort: port }));

testWith(["redis-server"], "a rack of two servers", async (t) => {
  const args = ["--enable-debug-command", "yes"];
  await using first = await startRedis({ args });
  await using second = await startRedis({ args });
  await using cluster = await startConfiguredCluster(
    rackOf(first, second),
    ["enable_debug_command: true"],
  );
  using client = await cluster.node(0).connect();
  using server = await RespClient.connect(second.port);
  // From now on the rack has logs.
  assertEquals((await client.call("MSETNX", ...KEYS.flatMap((key) => [key, 1]))).text, "1");

  await t.step("the removal of a key that had expired before WATCH discards no transaction", async () => {
    const exec = async () => (await client.pipeline([["MULTI"], ["PING"], ["EXEC"]]))[2]!.type;
    await client.pipeline([["DEBUG", "SET-ACTIVE-EXPIRE", 0], ["SET", "stale", 1, "PX", 1]]);
    const setAt = Date.now();
    await until("the key has expired", () => Date.now() > setAt + 2);
    await client.call("WATCH", "stale");
    await client.call("DEL", "stale");
    assertEquals(await exec(), "*");
    await client.pipeline([["WATCH", "stale"], ["SET", "stale", 1], ["DEL", "stale"]]);
    assertEquals(await exec(), "*-1");
  });
  await t.step("a script can't replace the library redis", async () => {
    assertMatch((await client.call("EVAL", "redis = 1", 1, "key")).text, /Attempt to modify a readonly table/);
  });
  await t.step("INFO says that a file is being saved while any server does that", async () => {
    const saving = async () => /rdb_bgsave_in_progress:(\d)/.exec((await client.call("INFO", "persistence")).text)![1];
    assertEquals(await saving(), "0");
    await server.pipeline([["CONFIG", "SET", "rdb-key-save-delay", 10_000_000], ["BGSAVE"]]);
    assertEquals(await saving(), "1");
  });
});

testWith(["redis-server"], "with datastore_database, a script fails instead of making a private copy", async () => {
  await using server = await startRedis();
  await using other = await startRedis();
  await using cluster = await startConfiguredCluster(rackOf(server, other), ["datastore_database: 1"]);
  await assertNoPrivateCopies(cluster.node(0).port);
});
