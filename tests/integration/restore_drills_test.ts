/** The drills of docs/operate/restore.md on real clusters. Its commands have to print what it shows. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { sleep } from "../../core/system/clock.ts";
import { type NodeLocation, startConfiguredCluster } from "../support/cluster/configured.ts";
import { withoutTimes } from "../support/documented_commands.ts";
import { documents, examplesOf, programArguments, sectionsOf } from "../support/documents.ts";
import { until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, startRedis, testWith } from "../support/real_servers.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { findDifferences, readState } from "../support/restore/state.ts";
import { startEmbeddedNode, startEngineNode } from "../support/test_node.ts";
import { fill, Folder, LIBRARY, statsOf, untilStored } from "../support/transfers.ts";

const carts = (value: string, length = 1000): Args[] => Array.from({ length }, (_, i) => ["SET", `cart:${i}`, value]);
const sharded = [{ rack: "r1", tokens: [0] }, { rack: "r1", tokens: [2 ** 31] }, { rack: "r2", tokens: [0] }];
const single = [{ rack: "r1", tokens: [0] }];

class Drill extends AsyncDisposableStack {
  readonly folder = this.use(new Folder());

  async startCluster(locations: readonly NodeLocation[], lines: readonly string[] = []) {
    const levels = ["write_consistency: dc_quorum", "read_consistency: dc_quorum", "atomic_commands: true"];
    const cluster = this.use(await startConfiguredCluster(locations, [...levels, ...lines]));
    const node = cluster.node(0);
    await until("the cluster is ready", async () => (await node.fetch("/readyz")).status === 200);
    return { node, client: this.use(await node.connect()), statsUrl: `http://${node.host}:${node.statsPort}` };
  }
  async startAgent(node: { readonly statsUrl: string }) {
    const agent = this.use(this.folder.start("backup", "--follow", "archive", "--interval=100ms", ...statsOf(node)));
    await agent.prints("is restorable");
    return agent;
  }
  /** Runs the commands of a section. They must print what it shows. */
  async run(heading: string, node: { readonly statsUrl: string }, time = ""): Promise<void> {
    const { blocks } = sectionsOf(documents["docs/operate/restore.md"]!).find((one) => one.heading === heading)!;
    const own: Record<string, string[]> = { "127.0.0.1:22222": statsOf(node), "14:31:07": [time] };
    const examples = examplesOf(blocks.map((block) => ({ ...block, language: "console" })));
    assert(examples.length > 0);
    for (const { command, output } of examples) {
      const args = programArguments(command)!.flatMap((word) => own[word] ?? word.replaceAll("'", ""));
      const [shown, printed] = [output, await this.folder.output(...args)].map((text) =>
        withoutTimes(text).trimEnd().split("\n")
      );
      assertEquals(printed, shown);
    }
  }
}

testWith(
  [LOOPBACK_ADDRESSES],
  "the drill for a flush waits for the last flush, and names the keys it keeps",
  async () => {
    await using drill = new Drill();
    const { folder } = drill;
    const cluster = await drill.startCluster(sharded);
    const { client } = cluster;
    const agent = await drill.startAgent(cluster);
    await fill(client, [...carts("outdated"), ["SELECT", 3], ["SET", "scratch", 1], ["FLUSHDB"], ["SELECT", 0]]);
    await fill(client, carts("current"));
    const list = () => folder.output("restore", "archive", "--list");
    await until("the keys are counted", async () => (await list()).includes("(about 1,000 keys then)"));

    // The store is down.
    await Deno.rename(`${folder.path}/archive`, `${folder.path}/stale`);
    await fill(client, [["FLUSHALL"], ...carts("newer", 30), ["SET", "cart:30", "current"]]);
    const undo = [...statsOf(cluster), "--before-flush", "latest", "--on-conflict", "keep"];
    assertMatch(await folder.error("restore", "stale", ...undo), /the archive ends at .* received FLUSHALL/);
    assertEquals((await client.call("DBSIZE")).text, "31");

    await Deno.rename(`${folder.path}/stale`, `${folder.path}/archive`);
    await untilStored(agent, cluster);
    assertStringIncludes(await list(), "FLUSHALL (about 1,000 keys before)");
    const output = await folder.output("restore", "archive", ...undo);
    assertStringIncludes(output, "in the cluster: 30 changed, 969 missing, 0 extra\n");
    assertMatch(output, /"cart:\d+": different value\n {2}and 10 more\nrestored 969 keys\nkept 31 keys/);
    const kept = await Deno.readTextFile(`${folder.path}/${/all are in (\S+)\)/.exec(output)![1]}`);
    assertEquals(kept.trimEnd().split("\n").sort(), carts("", 30).map(([, key]) => `"${key}"`).sort());
    const values = await client.pipeline(carts("").map(([, key]) => ["GET", key!]));
    assertEquals(values.map(({ text }) => text), values.map((_, i) => i < 30 ? "newer" : "current"));
  },
);

testWith(
  [LOOPBACK_ADDRESSES],
  "the drill for a bad deploy puts only the matching keys back, while clients write",
  async () => {
    await using drill = new Drill();
    const cluster = await drill.startCluster(sharded);
    const { client } = cluster;
    const agent = await drill.startAgent(cluster);
    await fill(client, carts("apples"));
    const before = await readState(client, 0);
    const moment = await untilStored(agent, cluster);
    await fill(client, [["SELECT", 0], ["SET", "cart:7", "junk"], ["DEL", "cart:8"], ["SET", "cart:junk", 1]]);
    await untilStored(agent, cluster);

    let [orders, isDone] = [0, false];
    const writing = (async () => {
      for (; !isDone; await sleep(5)) assertEquals((await client.call("INCR", "orders")).text, `${++orders}`);
    })();
    await drill.run("Undo a bad deploy", cluster, moment.slice(11)).finally(() => isDone = true);
    await writing;
    assertEquals((await client.call("GETDEL", "orders")).text, `${orders}`);
    assertEquals(findDifferences(before, await readState(client, 0)), []);
  },
);

testWith([LOOPBACK_ADDRESSES], "the drill for a total loss restores the options and users, or names them", async () => {
  await using drill = new Drill();
  const lost = await drill.startCluster(sharded, ["databases: 32", "data_store_maxmemory: 300mb"]);
  await drill.folder.output("keep-together", "job:", ...statsOf(lost));
  const agent = await drill.startAgent(lost);
  const users = ["ACL SETUSER default -flushall", "ACL SETUSER app on >word +get ~cart:*"];
  await fill(lost.client, [...carts("apples"), ...users.map((line) => line.split(" "))]);
  const queries = [["ACL", "GETUSER", "app"], ["CONFIG", "GET", "maxmemory"]];
  const [state, setup] = [await readState(lost.client, 0), await lost.client.pipeline(queries)];
  await untilStored(agent, lost);
  await until("the users are stored", async () => {
    const { stdout } = await drill.folder.run("restore", "archive", ...statsOf(lost), "--at=latest", "--dry-run");
    return stdout.includes("0 changed") && !stdout.includes("setup differs");
  });
  await Promise.all([agent.stop("SIGKILL"), lost.node.crash()]);

  const cluster = await drill.startCluster(sharded);
  await drill.run("Rebuild a lost cluster", cluster);
  assertEquals(findDifferences(state, await readState(cluster.client, 0)), []);
  assertEquals(await cluster.client.pipeline(queries), setup);
  assertMatch(
    await drill.folder.output("keep-together", "--list", ...statsOf(cluster)),
    /"job:" are (on|moving to) one/,
  );
});

testWith([LOOPBACK_ADDRESSES, "redis-server"], "a file and an archive bring back the rules", async () => {
  await using drill = new Drill();
  const { folder } = drill;
  const start = async (...datacenters: string[]) => {
    const cluster = await drill.startCluster(datacenters.map((datacenter) => ({ ...single[0]!, datacenter })));
    const canChange = async () => (await cluster.node.fetch("/homes/remove?db=9")).body.startsWith("there is no rule");
    await until("the cluster accepts rules", canChange);
    return cluster;
  };
  const lost = await start("eu", "us");
  const agent = await drill.startAgent(lost);
  await folder.output("home", "löck:", "us", ...statsOf(lost));
  await folder.output("merge", "--db", "1", ...statsOf(lost));
  await fill(lost.client, [["SET", "löck:1", "held"]]);
  await folder.output("backup", "dump.rdb", ...statsOf(lost));
  await until("the rules are stored", async () => {
    const { stdout } = await folder.run("restore", "archive", ...statsOf(lost), "--at=latest", "--dry-run", "--exact");
    return stdout.includes("has 1 key") && !stdout.includes("differ");
  });
  await Promise.all([agent.stop("SIGKILL"), lost.node.crash()]);
  await using redis = await startRedis({ folder: folder.path });
  using direct = await RespClient.connect(redis.port);
  assertEquals((await direct.call("GET", "löck:1")).text, "held");

  const cluster = await start("north", "south");
  const list = () => folder.output("home", "--list", ...statsOf(cluster));
  const expected = 'north is the home of the keys that begin with "löck:"\nall datacenters merge database 1\n';
  const output = await folder.output("restore", "dump.rdb", ...statsOf(cluster));
  assertStringIncludes(output, "restored with north, as there is no us");
  assertEquals([await list(), (await cluster.client.call("GET", "löck:1")).text], [expected, "held"]);

  await folder.output("merge", "löck:", ...statsOf(cluster));
  const again = ["restore", "archive", ...statsOf(cluster), "--at=latest", "--exact"];
  assertStringIncludes(await folder.error(...again), "home us in the backup, merged in the cluster\nadd --rules");
  await folder.output(...again, "--rules", "backup");
  assertEquals(await list(), expected);
});

Deno.test("restore --exact deletes what a backup lacks in all databases, and --verify alone names it", async () => {
  await using folder = new Folder();
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  await fill(client, [...carts("apples", 3), ["FUNCTION", "LOAD", LIBRARY]]);
  const before = await readState(client, 0);
  const expiresAt = Date.now() + 3000;
  await fill(client, [["SET", "lock", 1, "PXAT", expiresAt]]);
  await folder.output("backup", "dump.rdb", ...statsOf(node));
  const other = LIBRARY.replace("sample", "other").replace("answer", "question");
  await fill(client, [["SET", "lock", "forever"], ["SELECT", 1], ["SET", "junk", 1], ["FUNCTION", "LOAD", other]]);
  await until("the saved lock has expired", () => Date.now() > expiresAt);
  const restore = ["restore", "dump.rdb", ...statsOf(node), "--verify"];

  const partial = await folder.output(...restore, "--on-conflict=replace", "--db=1");
  assertStringIncludes(partial, 'all equal\nonly in the cluster: 1 key\n  "junk" (database 1)');
  assertMatch(await folder.error(...restore, "--exact", "--on-conflict=keep"), /can't be combined/);
  assertStringIncludes(await folder.output(...restore, "--exact"), "0 changed, 0 missing, 2 extra");
  assertEquals(findDifferences(before, await readState(client, 0)), []);
  assertEquals(folder.names, ["dump.rdb"]);
});

testWith(["redis-server"], "a stream keeps its released entries, unless the datastore has none", async () => {
  await using drill = new Drill();
  const [source, copy] = [drill.use(await startEmbeddedNode()), drill.use(await startEmbeddedNode())];
  const older = drill.use(await startEngineNode(drill.use(await startRedis({ program: "redis-server" }))));
  const lines = ["XADD s 1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >", "XNACK s g FAIL IDS 1 1"];
  await fill(drill.use(await RespClient.connect(source.port)), lines.map((line) => line.split(" ")));
  await drill.startAgent(source);
  for (const [node, owner] of [[copy, ""], [older, "c"]] as const) {
    await drill.folder.output("restore", "archive", ...statsOf(node), "--at=latest");
    const { items } = await drill.use(await RespClient.connect(node.port)).call("XPENDING", "s", "g", "-", "+", 9);
    assertEquals(items![0]!.items![1]!.text, owner);
  }
});
