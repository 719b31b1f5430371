/** `dynomite backup --follow` and `dynomite restore --at` with real processes. */
import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { startEmbeddedCluster, startEmbeddedNode, startEngineNode } from "../support/test_node.ts";
import { assertData, dataOf, fill, Folder, LIBRARY, samples, statsOf, untilStored } from "../support/transfers.ts";

const FOLLOW = ["backup", "--follow", "archive", "--interval=100ms"];

testWith(
  [LOOPBACK_ADDRESSES],
  "a continuous backup survives its own crash, its node's, and an outage of its store",
  async () => {
    await using folder = new Folder();
    const racks = ["r1", "r2", "r3"].map((rack) => ({ rack, tokens: [0], isDurable: true }));
    await using cluster = await startConfiguredCluster(racks, [
      "write_consistency: dc_quorum",
      "read_consistency: dc_quorum",
      "atomic_commands: true",
    ]);
    const [first, second] = cluster.nodes.map(({ host, statsPort }) => ({ statsUrl: `http://${host}:${statsPort}` }));
    await until("the cluster is ready", async () => (await cluster.node(1).fetch("/readyz")).status === 200);
    using client = await cluster.node(1).connect();
    await fill(client, [...samples, ["FUNCTION", "LOAD", LIBRARY]]);
    await using follower = folder.start(...FOLLOW, ...statsOf(first!));
    await follower.prints("is restorable");
    await using standby = folder.start(...FOLLOW, ...statsOf(first!));
    await standby.prints("waiting until it stops");

    await Deno.rename(`${folder.path}/archive`, `${folder.path}/unmounted`);
    await fill(client, [
      ["INCR", "number"],
      ["SPOP", "large set", 5],
      ["ACL", "SETUSER", "app", "on", ">word", "+get", "~a*", "(~b* +set)"],
      ["CONFIG", "SET", "timeout", 500, "notify-keyspace-events", "Ex"],
    ]);
    await follower.prints("keeping the changes in");
    await cluster.node(0).crash();
    await follower.until("it follows another node", () => /following 127\.0\.0\.[23]/.test(follower.output));
    await follower.stop("SIGKILL");
    await standby.prints("following");
    await fill(client, [["INCR", "number"], ["XADD", "stream", "*", "d", 4], ["RENAME", "hash", "renamed"]]);
    await Deno.rename(`${folder.path}/unmounted`, `${folder.path}/archive`);
    const data = await dataOf(client);
    const moment = await untilStored(standby, second!);
    await fill(client, [["DEL", "list"], ["ACL", "SETUSER", "later"]]);
    assertEquals(await standby.stop("SIGTERM"), 0, standby.output);
    assertEquals(folder.names, ["archive"]);
    assertEquals(JSON.parse(await folder.output("restore", "archive", "--list", "--json")).periods.length, 1);
    assertStringIncludes(await folder.output("restore", "archive", "--check"), "no problem");

    await using target = await startEmbeddedNode();
    using copy = await RespClient.connect(target.port);
    await folder.output("restore", "archive", ...statsOf(target), "--at", moment, "--with-users", "--with-settings");
    await assertData(copy, data);
    for (const args of [["FCALL", "answer", 0], ["ACL", "GETUSER", "app"], ["CONFIG", "GET", "timeout", "notify-*"]]) {
      assertEquals(await copy.call(...args), await client.call(...args));
    }
    assertEquals((await copy.call("ACL", "USERS")).items!.length, 2);
    assertMatch(await folder.error(...FOLLOW, ...statsOf(target)), /the archive belongs to dc1 of the cluster/);
    assertEquals(folder.names, ["archive"]);

    await Promise.all([1, 2].map((index) => cluster.node(index).stop()));
    await cluster.node(1).startFromFile();
    assertMatch((await cluster.node(1).fetch("/metrics")).body, /^dynomite_backup_age_seconds [1-9]/m);
    await folder.output("backup", "--forget", ...statsOf(second!));
    assertEquals((await cluster.node(1).fetch("/status")).body.includes("backup"), false);
  },
);

testWith(
  ["redis-server"],
  "a restricted user backs up a node in front of Redis, and Redis loads the state before a flush",
  async () => {
    await using folder = new Folder();
    await using redis = await startRedis();
    await using node = await startEngineNode(redis);
    using client = await RespClient.connect(node.port);
    await fill(client, [
      ["SET", "old", 1],
      "ACL SETUSER saver on >one +dyno_backup +psync +replconf +acl|list ~*".split(" "),
    ]);
    await Deno.writeTextFile(`${folder.path}/password`, "one");
    await using follower = folder.start(...FOLLOW, ...statsOf(node), "--user=saver", "--password-file=password");
    await follower.prints("is restorable");
    await fill(client, [["ACL", "SETUSER", "saver", "<one", ">two"], ["CLIENT", "KILL", "USER", "saver"], ...samples]);
    await follower.prints("WRONGPASS");
    await Deno.writeTextFile(`${folder.path}/password`, "two");
    await fill(client, [["EVAL", "redis.call('INCRBYFLOAT', KEYS[1], 0.1)", 1, "old"], ["EXPIRE", "set", 1000]]);
    const data = await dataOf(client);
    await fill(client, [["FLUSHALL"]]);
    await untilStored(follower, node);
    await folder.output("restore", "archive", "--before-flush=latest", "--output=dump.rdb");
    await using loaded = await startRedis({ folder: folder.path });
    using copy = await RespClient.connect(loaded.port);
    await assertData(copy, data);
  },
);

Deno.test("backup --follow refuses Memcached and leaderless clusters", async () => {
  await using folder = new Folder();
  await using nodes = new AsyncDisposableStack();
  const memcached = nodes.use(await startEmbeddedNode({ dataStore: "memcached" }));
  assertMatch(await folder.error(...FOLLOW, ...statsOf(memcached)), /continuous backups work only with Redis/);
  const [leaderless] = (await startEmbeddedCluster(2, { replication: "leaderless" })).map((node) => nodes.use(node));
  assertMatch(await folder.error(...FOLLOW, ...statsOf(leaderless!)), /leaderless|ordered/);
});

Deno.test("status is degraded by a backup that is over five minutes old", async () => {
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  for (const [ageMs, level] of [[400_000, "degraded"], [200_000, "healthy"]] as const) {
    await fill(client, [["DYNO_BACKUP", "STORED", Date.now() - ageMs]]);
    const { status, findings } = await (await fetch(`${node.statsUrl}/status`)).json();
    assertEquals(status, level);
    assertMatch(findings[0].text, /continuous backup is [36] m/);
  }
  assertMatch((await client.call("DYNO_BACKUP", "STORED", "soon")).text, /^ERR expected/);
});

Deno.test("status is degraded for an hour by a gap or damage, and mentions it for a week", async () => {
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  for (const [hours, levels] of [[200, []], [2, ["healthy"]], [0.9, ["degraded"]]] as const) {
    await fill(client, [["DYNO_BACKUP", "GAP", Date.now() - hours * 3_600_000, "a reason"]]);
    const { findings } = await (await fetch(`${node.statsUrl}/status`)).json();
    assertEquals(findings.map(({ level }: { level: string }) => level), levels);
  }
  assertMatch((await client.call("DYNO_BACKUP", "GAP", 1)).text, /^ERR expected/);
  assertMatch((await client.call("DYNO_BACKUP", "SNAPSHOT")).text, /no continuous backup/);
});
