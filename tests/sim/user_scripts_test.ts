/** A restricted user's rules reach the datastore that runs its script. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { OWN_VERSION } from "../../core/contracts/cluster_version.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { usersOf } from "../../protocols/redis/acl/users.ts";
import { racks, show, type SimClient, SimCluster } from "../support/sim_cluster.ts";
import { SimRedis } from "../support/sim_redis.ts";

const DENIED = /^-ERR ACL failure in script: [^{]*$/;
const RUN = "return redis.call(unpack(ARGV))";
const LIBRARY = `#!lua name=l
local function run(_, args) return redis.call(unpack(args)) end
redis.register_function('run', run)
redis.register_function{function_name='read', callback=run, flags={'no-writes'}}`;
const NAMES = ["a", "bb", "ccc", "dddd"];
const options = { delayMs: 1, splitsOnceIn: 100 };

async function logIn(cluster: SimCluster, index: number): Promise<SimClient> {
  await cluster.call(index, "ACL", "SETUSER", "app", "on", ">pw", "~*:own", "+@all", "-del");
  const client = await cluster.connect(index);
  assertEquals(await client.call("AUTH", "app", "pw"), "OK");
  return client;
}
async function untilUpgraded(cluster: SimCluster): Promise<void> {
  await cluster.ready();
  await cluster.clock.until(() =>
    cluster.nodes.every(({ running }) => running.node.logs.version.current === OWN_VERSION)
  );
}
const hasPrelude = async (client: SimClient) => await client.call("EVAL", "return type(_G)", 1, "a:own") === "nil";

async function checkAllForms(client: SimClient, hasTransactions = true): Promise<void> {
  const hash = await client.call("SCRIPT", "LOAD", RUN);
  await client.call("FUNCTION", "LOAD", LIBRARY);
  const forms = Object.entries({
    EVAL: RUN,
    EVAL_RO: RUN,
    EVALSHA: hash,
    EVALSHA_RO: hash,
    FCALL: "run",
    FCALL_RO: "read",
  });
  for (const name of NAMES) {
    await client.call("SET", `${name}:own`, name);
    for (const form of forms) {
      const calls = ["own", "other"].map((kind) => [...form, 2, "a:own", `${name}:own`, "GET", `${name}:${kind}`]);
      const results: Parameters<typeof show>[0][][] = [await client.pipeline(calls)];
      if (hasTransactions) results.push([...(await client.pipeline([["MULTI"], ...calls, ["EXEC"]])).at(-1)!.items!]);
      for (const [allowed, denied] of results) {
        assertEquals(show(allowed!), name, form[0]);
        assertMatch(show(denied!), DENIED, form[0]);
      }
    }
  }
}

const layouts = { "three racks of two nodes": racks(3, 2), "two datacenters": [...racks(2), ...racks(1, 1, "dc2")] };
for (const [layout, locations] of Object.entries(layouts)) {
  Deno.test(`the engines check a user's scripts in ${layout}`, async () => {
    await using cluster = await SimCluster.start(locations, options);
    await untilUpgraded(cluster);
    const client = await logIn(cluster, 1);
    assert(!await hasPrelude(client));
    await checkAllForms(client);
    // Some of these are undone, and run again on copies.
    const catching = "redis.pcall('DEL', KEYS[1]) return redis.call('GET', ARGV[1])";
    for (const name of NAMES) assertEquals(await client.call("EVAL", catching, 1, "a:own", `${name}:own`), name);
    let count = 0;
    for (const i of locations.keys()) {
      count += Number(
        /count (\d+) reason command context lua object del username app/.exec(await cluster.call(i, "ACL", "LOG"))
          ?.[1] ?? 0,
      );
    }
    assertEquals(count, NAMES.length);
    assertEquals(cluster.nodes[1]!.running.node.metrics.stats.undone_scripts > 0, locations.length === 6);
  });
}

Deno.test("a script has the rules of its client's node, through a relay and after a failover", async () => {
  const conf = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
  await using cluster = await SimCluster.start(racks(3), { ...options, conf });
  await untilUpgraded(cluster);
  const primary = cluster.nodes.findIndex(({ running }) => running.node.logs.report()!.replicaSetsLed > 0);
  const own = (primary + 1) % 3;
  const client = await logIn(cluster, own);
  const check = async (count: string) => {
    const replies = await client.pipeline(["INCR", "DECR"].map((name) => ["EVAL", RUN, 1, "n:own", name, "n:own"]));
    assertEquals(show(replies[0]!), count);
    assertMatch(show(replies[1]!), DENIED);
  };
  // No other node hears of this change.
  usersOf(cluster.nodes[own]!.running.node).set("app", ["-decr"]);
  await check("1");
  usersOf(cluster.nodes[primary]!.running.node).delete("app");
  cluster.cut(own, primary);
  await check("2");
  await cluster.crash(primary);
  await check("3");
  assert(!await hasPrelude(client));
});

Deno.test("scripts get the prelude in a leaderless cluster", async () => {
  await using cluster = await SimCluster.start(racks(2), { ...options, conf: { replication: "leaderless" } });
  await cluster.ready();
  const client = await logIn(cluster, 1);
  await checkAllForms(client, false);
  assert(await hasPrelude(client));
});

Deno.test("scripts get the prelude once a node with a server has joined", async () => {
  await using cluster = await SimCluster.start(racks(2), options);
  await untilUpgraded(cluster);
  const client = await logIn(cluster, 0);
  assert(!await hasPrelude(client));
  const server = { kind: "tcp", host: "127.0.0.2", port: 6379, name: "redis" } as const;
  cluster.servers.push(new SimRedis(cluster.network, cluster.clock, server));
  await cluster.reconfigure(1, { server });
  await untilUpgraded(cluster);
  assertEquals(await client.call("EVAL_RO", "return type(_G)", 0), "nil");
});

Deno.test("EXEC checks the command that the client has sent, and runs all scripts or none", async () => {
  await using cluster = await SimCluster.start(racks(2), { ...options, conf: { maxRequestBytes: 4096 } });
  await untilUpgraded(cluster);
  const client = await logIn(cluster, 0);
  const call = ["EVALSHA", await client.call("SCRIPT", "LOAD", RUN), 1, "n:own", "INCR", "n:own"];
  const execAfter = async (rules: readonly string[], count = 1) => {
    await client.pipeline([["MULTI"], ...Array(count).fill(call)]);
    await cluster.call(0, "ACL", "SETUSER", "app", ...rules);
    return await client.call("EXEC");
  };
  assertEquals(await execAfter(["-eval"]), "[1]");
  assertMatch(await execAfter([`~${"x".repeat(500)}`], 20), /^-EXECABORT .* too large/);
  assertMatch(await execAfter(["-incr"]), /^\[-ERR ACL failure in script/);
  assertMatch(await execAfter(["+@all", "-evalsha"]), /^\[-NOPERM/);
  assertEquals(await client.call("GET", "n:own"), "1");
  await client.pipeline([["MULTI"], ["EVAL", RUN, ...call.slice(2)]]);
  await cluster.call(1, "ACL", "DELUSER", "app");
  client.send([["EXEC"]]);
  await cluster.clock.until(() => client.ended);
  assertEquals(await cluster.call(0, "GET", "n:own"), "1");
});
