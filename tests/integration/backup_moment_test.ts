/** `dynomite backup` while clients write: all keys are those of one moment. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { RdbFile } from "../../conf/transfer/files/rdb_reader.ts";
import { Selection } from "../../conf/transfer/keys.ts";
import { liveValueOf } from "../../conf/transfer/values.ts";
import { decode } from "../../core/lib/bytes.ts";
import { Machine } from "../support/cluster/machine.ts";
import { redisPackages } from "../support/conda_packages.ts";
import { type RealServer, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import {
  startCluster,
  startEmbeddedNode,
  startEngineNode,
  startRacks,
  type TestNode,
  untilReady,
} from "../support/test_node.ts";
import { fill, Folder, statsOf } from "../support/transfers.ts";

const BANKS = ["a", "b", "c", "d"];
const ACCOUNTS = 500;
const AT_ONCE = ["--repl-diskless-sync-delay", "0"];
const settings = { hashTag: "{}" };

/** The values of the strings in a backup, by database and key. */
async function stringsOf(path: string): Promise<Map<string, string>> {
  const strings = new Map<string, string>();
  for await (const entries of (await RdbFile.check(path, new Selection())).entries()) {
    for (const entry of entries) {
      const name = `${entry.database} ${decode(entry.key)}`;
      assert(!strings.has(name), `${name} is saved twice`);
      strings.set(name, decode(liveValueOf(entry, 0).elements[0]!));
    }
  }
  return strings;
}

/** Transactions move money between the accounts of a bank, which have different owners, and rename its ticket. */
async function assertOneMoment(node: Pick<TestNode, "port" | "statsUrl">): Promise<void> {
  await using folder = new Folder();
  using client = await RespClient.connect(node.port);
  for (const bank of BANKS) {
    await fill(client, Array.from({ length: ACCOUNTS }, (_, i) => ["SET", `${bank}:account${i}`, 100]));
    await fill(client, [["SET", `${bank}:ticket0`, 0]]);
  }
  const transfer = (n: number) =>
    fill(
      client,
      BANKS.flatMap((bank) => [
        ["MULTI"],
        ["DECRBY", `${bank}:account${n * 7 % ACCOUNTS}`, n],
        ["INCRBY", `${bank}:account${n * 13 % ACCOUNTS}`, n],
        ["RENAME", `${bank}:ticket${n - 1}`, `${bank}:ticket${n}`],
        ["EXEC"],
      ]),
    );
  await transfer(1);
  let isRunning = true;
  const writing = (async () => {
    for (let n = 2; isRunning; n++) await transfer(n);
  })();
  const { code, stderr } = await folder.run("backup", "dump.rdb", ...statsOf(node), "--max-rate=2000");
  isRunning = false;
  await writing;
  assertEquals([code, stderr.includes("moment")], [0, false], stderr);
  const strings = [...await stringsOf(`${folder.path}/dump.rdb`)];
  assertEquals(strings.length, BANKS.length * (ACCOUNTS + 1));
  for (const bank of BANKS) {
    const values = strings.filter(([name]) => name.startsWith(`0 ${bank}:`)).map(([, value]) => Number(value));
    assertEquals(values.reduce((sum, value) => sum + value), 100 * ACCOUNTS, `the accounts of ${bank}`);
    assert(values.some((value) => value < 0 || value > 100), "clients have written before the snapshot");
  }
}

async function startServers(stack: AsyncDisposableStack, count: number, program?: string): Promise<RealServer[]> {
  const options = { ...program && { program } };
  return (await Promise.all(Array.from({ length: count }, () => startRedis(options)))).map((one) => stack.use(one));
}

Deno.test("a backup of the embedded engine has one moment", async () => {
  await using node = await startEmbeddedNode();
  await assertOneMoment(node);
});

/** The first rack has two nodes. */
async function startThreeRacks(stack: AsyncDisposableStack): Promise<TestNode[]> {
  const places = [["r1", 2 ** 30], ["r1", 3 * 2 ** 30], ["r2", 0], ["r3", 0]] as const;
  const nodes = await startCluster(places.map(([rack, token]) => ({ rack, tokens: [token], settings })));
  return nodes.map((node) => stack.use(node));
}

Deno.test("a backup of three racks with the embedded engine has one moment", async () => {
  await using stack = new AsyncDisposableStack();
  await assertOneMoment((await startThreeRacks(stack))[0]!);
});

Deno.test("a backup begins again in another rack if a node of its own stops", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(new Folder());
  const [first, second] = await startThreeRacks(stack) as [TestNode, TestNode];
  using client = await RespClient.connect(first.port);
  await fill(client, Array.from({ length: 1000 }, (_, i) => ["SET", `key${i}`, i]));
  await using backup = folder.start("backup", "dump.rdb", ...statsOf(first), "--max-rate=400");
  const partial = `${folder.path}/dump.rdb.partial`;
  await backup.until("it has written keys", () => folder.names.length > 0 && Deno.statSync(partial).size > 100);
  await second.running.stop();
  assertEquals(await backup.ended, 0, backup.output);
  assert(backup.output.includes("retrying") && !backup.output.includes("one by one"), backup.output);
  assertEquals((await stringsOf(`${folder.path}/dump.rdb`)).size, 1000);
});

if (Deno.build.os === "linux") {
  Deno.test("a backup of a machine with two workers has one moment", async () => {
    await using machine = new Machine();
    await machine.startWith({ workers: 2, hash_tag: '"{}"' });
    await assertOneMoment({ port: machine.port, statsUrl: `127.0.0.1:${machine.statsPort}` });
  });
}

for (const program of ["redis-server", ...Object.keys(redisPackages)]) {
  testWith([program], `a backup of racks with ${program} has one moment, and no journal`, async () => {
    await using stack = new AsyncDisposableStack();
    const servers = await startServers(stack, 3, program);
    const nodes = await startRacks([servers.slice(0, 2), servers.slice(2)], settings);
    for (const node of nodes) stack.use(node);
    await assertOneMoment(nodes[0]!);
    using direct = await RespClient.connect(servers[0]!.port);
    assertEquals((await direct.call("CONFIG", "GET", "repl-diskless-sync-delay")).items![1]!.text, "5");
  });
}

testWith(["redis-server"], "a backup of several nodes needs --scan if a server refuses CONFIG", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(new Folder());
  const start = async () => stack.use(await startRedis({ args: [...AT_ONCE, "--rename-command", "CONFIG", "hidden"] }));
  const nodes = (await startRacks([[await start(), await start()]])).map((node) => stack.use(node));
  using client = await RespClient.connect(nodes[0]!.port);
  await fill(client, Array.from({ length: 20 }, (_, i) => ["SET", `key${i}`, i]));
  assertMatch(await folder.error("backup", "dump.rdb", ...statsOf(nodes[0]!)), /refused CONFIG.*; --scan/);
  assertEquals(folder.names, []);
  await folder.output("backup", "dump.rdb", ...statsOf(nodes[0]!), "--scan");
  assertEquals((await stringsOf(`${folder.path}/dump.rdb`)).size, 20);
});

Deno.test("a backup fails if its snapshots break off, and leaves no file", async () => {
  await using node = await startEmbeddedNode();
  await using folder = new Folder();
  using client = await RespClient.connect(node.port);
  await fill(client, Array.from({ length: 2000 }, (_, i) => ["SET", `key${i}`, i]));
  await fill(client, [["SELECT", 1]]);
  await using backup = folder.start("backup", "dump.rdb", ...statsOf(node), "--max-rate=100");
  const size = () => folder.names.length === 0 ? 0 : Deno.statSync(`${folder.path}/dump.rdb.partial`).size;
  await backup.until("it has written keys", () => size() > 1000);
  await fill(client, [["FLUSHDB"]]);
  await backup.until("it has begun again", () => size() < 1000);
  await backup.until("it has written keys again", () => size() > 1000);
  await fill(client, [["FLUSHDB"]]);
  assertEquals([await backup.ended, folder.names], [1, []], backup.output);
  assertMatch(backup.output, /a database was emptied.*--scan/);
});

testWith(["redis-server"], "a backup leaves out keys that a server has for another node", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(new Folder());
  const servers = await startServers(stack, 2);
  const nodes = await startRacks([servers]);
  for (const node of nodes) stack.use(node);
  const keys = Array.from({ length: 20 }, (_, i) => `key${i}`);
  await untilReady(nodes);
  for (const { port } of servers) {
    using direct = await RespClient.connect(port);
    await fill(direct, keys.map((key) => ["SET", key, "stray"]));
  }
  using client = await RespClient.connect(nodes[0]!.port);
  await fill(client, [...keys.map((key) => ["SET", key, "own"]), ["DEL", keys.pop()!]]);
  await folder.output("backup", "dump.rdb", ...statsOf(nodes[0]!));
  assertEquals(await stringsOf(`${folder.path}/dump.rdb`), new Map(keys.map((key) => [`0 ${key}`, "own"])));
});

testWith(
  ["redis-server"],
  "a backup of a server with a password has the node's database, with large values",
  async () => {
    await using folder = new Folder();
    await using server = await startRedis({ password: "secret", args: [...AT_ONCE, "--rdbcompression", "no"] });
    await using node = await startEngineNode(server, { datastorePassword: "secret", datastoreDatabase: 2 });
    using direct = await RespClient.connect(server.port);
    const large = "x".repeat(9_000_000);
    await fill(direct, [["AUTH", "secret"], ["SET", "other", 1], ["SELECT", 2], [
      "MSET",
      "a",
      large,
      "b",
      large,
      "c",
      "",
    ]]);
    const expected = new Map([["0 a", large], ["0 b", large], ["0 c", ""]]);
    const backUp = async (...flags: readonly string[]) => {
      const { code, stderr } = await folder.run("backup", "dump.rdb", ...statsOf(node), ...flags);
      assertEquals(code, 0, stderr);
      const strings = await stringsOf(`${folder.path}/dump.rdb`);
      assert(strings.size === 3 && [...expected].every(([name, value]) => strings.get(name) === value));
      return stderr;
    };
    assertEquals((await backUp()).includes("one by one"), false);
    await fill(direct, [["ACL", "SETUSER", "default", "-sync"]]);
    assertMatch(await folder.error("backup", "dump.rdb", ...statsOf(node)), /it refused SYNC: NOPERM.*; --scan/);
    assertMatch(await backUp("--scan"), /reading the keys one by one, so the backup isn't a point-in-time snapshot/);
  },
);

Deno.test("only a user that may read all keys can take a snapshot", async () => {
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  const replyFor = async (...rules: readonly string[]) => {
    await fill(client, [["AUTH", "default", "any"], ["ACL", "SETUSER", "app", "reset", "on", "nopass", ...rules]]);
    await fill(client, [["AUTH", "app", "any"]]);
    return (await client.call("DYNO_SNAPSHOT", 0, 1)).type;
  };
  await fill(client, [["ACL", "SETUSER", "default", ">any"]]);
  assertEquals(await replyFor("+@all", "~app:*"), "-");
  assertEquals(await replyFor("+@read", "~*"), "-");
  assertEquals(await replyFor("+dyno_snapshot", "%R~*"), "*");
});
