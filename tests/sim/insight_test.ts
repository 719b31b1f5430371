/** Events, hot keys, big keys and MONITOR are the same at any node, even while others fail. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { respond } from "../../core/admin/router.ts";
import { routes } from "../../core/admin/routes.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";
import { nodeOf } from "../support/state_cluster.ts";

async function start(nodesPerRack = 1): Promise<SimCluster> {
  const conf = { hotkeysSampleEvery: 1, writeConsistency: Consistency.Quorum };
  const cluster = await SimCluster.start(racks(3, nodesPerRack), { delayMs: 1, conf });
  await cluster.ready();
  await cluster.clock.run(3000);
  return cluster;
}
const nameOf = (index: number) => `10.0.0.${index + 1}:8101`;
function eventsAt(cluster: SimCluster, index: number, wanted: string): string[] {
  const { events } = nodeOf(cluster, index).eventLog;
  return events.filter(({ type }) => type === wanted).map(({ node, text }) => `${node} ${text}`);
}
async function get(cluster: SimCluster, index: number, path: string): Promise<Response> {
  const request = { method: "GET", url: `http://localhost${path}`, headers: new Headers(), callerAddress: "127.0.0.1" };
  const rules = { guard: nodeOf(cluster, index).auth, secrets: [], hostNames: [] };
  const parts = { node: nodeOf(cluster, index), table: routes, rules, logLevel: undefined, reload: undefined };
  const response = respond(request, parts);
  await cluster.clock.run(2500);
  return await response;
}

for (const fault of ["crash", "partition"]) {
  Deno.test(`all nodes know the cause of the elections around a ${fault}`, async () => {
    await using cluster = await start();
    const primary = [0, 1, 2].find((index) => nodeOf(cluster, index).logs.report()!.replicaSetsLed > 0)!;
    const others = [0, 1, 2].filter((index) => index !== primary);
    if (fault === "crash") await cluster.crash(primary);
    else for (const other of others) cluster.cut(primary, other);
    await cluster.clock.run(4000);
    const [failover] = eventsAt(cluster, others[0]!, "primary");
    assertMatch(failover!, new RegExp(`became the primary of 1 shard: ${nameOf(primary)} (is |stopped)`));
    if (fault === "crash") await cluster.restart(primary);
    else for (const other of others) cluster.heal(primary, other);
    await cluster.clock.until(() => /handed the role over/.test(eventsAt(cluster, others[0]!, "primary")[0]!), 200_000);
    await cluster.clock.run(2000);
    for (const index of others) {
      assertEquals(eventsAt(cluster, index, "primary"), eventsAt(cluster, primary, "primary"));
    }
    assert(cluster.logger.lines.filter((line) => line.includes(failover!)).length >= 2);
  });
}

Deno.test("the elections of a move accuse no node", async () => {
  await using cluster = await start(2);
  const before = eventsAt(cluster, 0, "primary").length;
  nodeOf(cluster, 0).groupedKeys.change("q:", true);
  await cluster.clock.run(8000);
  const causes = eventsAt(cluster, 0, "primary").slice(0, -before).map((text) => text.split(": ").at(-1));
  assertEquals(new Set(causes), new Set(["a start or a ring change began a new log"]));
});

Deno.test("flushes and changes of settings name their client, and outlive their node", async () => {
  await using cluster = await start();
  await (await cluster.connect(1)).pipeline([
    ...[["CLIENT", "SETNAME", "cron"], ["SELECT", 2], ["FLUSHDB"], ["MULTI"], ["FLUSHALL"], ["DISCARD"]],
    ...[["MULTI"], ["FLUSHALL"], ["EXEC"], ["EVAL", "redis.call('FLUSHDB')", 0]],
    ...[["ACL", "SETUSER", "app", "on", "nopass"], ["AUTH", "app", "x"], ["FLUSHALL"]],
  ]);
  await get(cluster, 1, "/set_timeout_factor/2");
  await get(cluster, 1, "/set_timeout_factor/wrong");
  await cluster.crash(1);
  assertEquals(eventsAt(cluster, 2, "flush").map((text) => text.replace(/[\d.]+:\d+/g, "A")).sort(), [
    "A ran FLUSHDB for database 2 in a script",
    "A received FLUSHALL in a transaction (by A, name cron)",
    "A received FLUSHDB for database 2 (by A, name cron)",
  ]);
  assertEquals(eventsAt(cluster, 2, "settings")[0], `${nameOf(1)} applied /set_timeout_factor/2 (by 127.0.0.1)`);
});

Deno.test("/hotkeys adds up all nodes, and names those that don't answer", async () => {
  await using cluster = await start();
  for (const [index, key] of [[0, "cold"], [1, "hot"], [1, "hot"], [2, "hot"]] as const) {
    await cluster.call(index, "GET", key);
  }
  const read = async (query = "") => {
    const { keys: [first], missing_nodes } = await (await get(cluster, 0, `/hotkeys${query}`)).json();
    return [first.key, first.share_percent, missing_nodes];
  };
  assertEquals([await read(), await read("?local=true")], [["hot", 75, []], ["cold", 100, []]]);
  cluster.cut(0, 2);
  assertEquals(await read(), ["hot", 66.67, [nameOf(2)]]);
  assertEquals((await get(cluster, 0, "/slowlog")).headers.get("dynomite-missing-nodes"), nameOf(2));
});

Deno.test("/bigkeys measures each key once while a node is down, and says if some have no replica", async () => {
  await using cluster = await start(2);
  const sets = Array.from({ length: 300 }, (_, i) => ["SET", `key${i}`, "x".repeat(i < 290 ? 1 : 1000 * i)]);
  await (await cluster.connect(0)).pipeline([["SELECT", 3], ...sets]);
  const search = async () => {
    await get(cluster, 0, "/bigkeys/start");
    await cluster.clock.until(() => nodeOf(cluster, 0).bigKeys.report.state === "finished");
    return nodeOf(cluster, 0).bigKeys.report;
  };
  await cluster.crash(1);
  const { keys, scanned_keys, problem } = await search();
  assertEquals([scanned_keys, problem, keys.length, keys[0]!.database], [300, null, 50, 3]);
  assertEquals(keys.slice(0, 10).map(({ key }) => key).sort(), sets.slice(290).map(([, key]) => key));
  for (const index of [3, 5]) await cluster.crash(index);
  assertMatch((await search()).problem!, /^some keys weren't measured/);
});

Deno.test("MONITOR shows the clients of all nodes without passwords, and the copying ends with it", async () => {
  await using cluster = await start();
  await cluster.crash(2);
  const monitor = await cluster.connect(0);
  assertEquals(await monitor.call("MONITOR"), "OK");
  await cluster.call(1, "AUTH", "hush");
  await cluster.call(1, "MIGRATE", "h", 1, "k", 0, 1, "AUTH", "hush");
  await cluster.call(1, "SET", 'a" "b', "\\".repeat(100_000));
  await cluster.restart(2);
  await cluster.clock.run(15_000);
  await cluster.call(2, "GET", "$2014$");
  await cluster.clock.run(100);
  assertEquals(monitor.arrived.map(({ text }) => text.replace(/^.*?\] /, "")).filter((text) => text !== "OK"), [
    '"AUTH" "(redacted)"',
    '"MIGRATE" "h" "1" "k" "0" "1" "AUTH" "(redacted)"',
    '"SET" "a\\" \\"b" "... (200005 more bytes)"',
    '"GET" "$2014$"',
  ]);
  monitor.close();
  await cluster.clock.run(11_000);
  assertEquals([0, 1, 2].filter((index) => nodeOf(cluster, index).gate.isActive), []);
});
