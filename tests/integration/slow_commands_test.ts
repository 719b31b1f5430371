/** Any node names the command that stalled the cluster and its client, however many requests waited for it. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import type { SlowEntryJson } from "../../core/stats/slow_log.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import type { RealCluster } from "../support/cluster/real_cluster.ts";
import { waitForReplicas } from "../support/cluster/redis_racks.ts";
import { LOOPBACK_ADDRESSES, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { showValue } from "../support/resp_value.ts";
import { startEngineNode } from "../support/test_node.ts";
import { until } from "../support/until.ts";

const CULPRIT = "local function t() local t = redis.call('TIME') return t[1]*1e6 + t[2] end " +
  "local s = t() while t() - s < 15e4 do end";
/** In Redis 7.2, TIME doesn't advance during a script. */
const SERVER_CULPRIT = "local x = 0 for i = 1, 25e6 do x = (x + i) / 3 end";
const victims = Array.from({ length: 300 }, () => ["GET", "k"]);

async function checkCulprit(cluster: RealCluster, script: string): Promise<void> {
  await waitForReplicas(cluster);
  using app = await cluster.node(1).connect();
  using operator = await cluster.node(2).connect();
  const hash = (await app.call("SCRIPT", "LOAD", script)).text;
  await app.pipeline([["CLIENT", "SETNAME", "cron"], ["EVALSHA", hash, 1, "k", "culprit"], ...victims]);
  for (const index of cluster.nodes.keys()) {
    const hasStall = async () =>
      /stalled for .* on EVAL.*name cron/.test((await cluster.node(index).fetch("/events")).body);
    await until(`node ${index} has the stall`, hasStall);
    const entries: SlowEntryJson[] = JSON.parse((await cluster.node(index).fetch("/slowlog")).body);
    const culprits = entries.filter(({ command }) => command.includes("culprit"));
    assertEquals(culprits.map(({ client_name }) => client_name), ["cron"]);
    assert(entries.filter(({ command }) => command[0] === "GET").length < 10, JSON.stringify(entries));
  }
  assertStringIncludes(showValue(await operator.call("SLOWLOG", "GET")), "culprit");
  await operator.call("SLOWLOG", "RESET");
  assert(!showValue(await app.call("SLOWLOG", "GET")).includes("culprit"));
}

testWith([LOOPBACK_ADDRESSES], "the slow log and the events have the culprit, with the embedded engine", async () => {
  await using cluster = await startConfiguredCluster(["a", "b", "c"].map((rack) => ({ rack, tokens: [0] })));
  await checkCulprit(cluster, CULPRIT);

  using client = await cluster.node(2).connect();
  await client.call("ACL", "SETUSER", "app", "on", ">hush", "~*", "+@all", "-flushall");
  await client.call("AUTH", "app", "hush");
  await client.pipeline([["CLIENT", "SETNAME", "shop"], ["MULTI"], ["INCR", "n"], ["EVAL", CULPRIT, 1, "k"], ["EXEC"]]);
  const entries: SlowEntryJson[] = JSON.parse((await cluster.node(2).fetch("/slowlog")).body);
  const { command, client_name } = entries.find(({ command }) => command[0] === "EXEC")!;
  assertEquals([command.join(" ").toLowerCase(), client_name], [
    `exec incr n eval ${CULPRIT.toLowerCase()} 1 k`,
    "shop",
  ]);

  // A full log of the largest entries crosses the link.
  await client.call("CONFIG", "SET", "slowlog-log-slower-than", 0);
  for (let i = 0; i < 128; i++) await client.call("MGET", ...Array.from({ length: 31 }, () => "k".repeat(128)));
  const all: SlowEntryJson[] = JSON.parse((await cluster.node(0).fetch("/slowlog")).body);
  assertEquals(all.filter(({ command }) => command[0] === "MGET").length, 128);
});

testWith([LOOPBACK_ADDRESSES, "redis-server"], "the slow log and the events have the culprit, with Redis", async () => {
  await using stack = new AsyncDisposableStack();
  const places = await Promise.all(
    ["a", "b", "c"].map(async (rack) => ({ rack, tokens: [0], redisPort: stack.use(await startRedis()).port })),
  );
  await checkCulprit(stack.use(await startConfiguredCluster(places)), SERVER_CULPRIT);
});

testWith(["redis-server"], "the slow log times the replies of a server that refuses SLOWLOG", async () => {
  await using server = await startRedis({ args: ["--rename-command", "SLOWLOG", "hidden"] });
  await using node = await startEngineNode(server);
  using client = await RespClient.connect(node.port);
  await client.call("SLOWLOG", "RESET");
  await client.call("EVAL", SERVER_CULPRIT, 1, "culprit");
  assertStringIncludes(showValue(await client.call("SLOWLOG", "GET")), "culprit");
});
