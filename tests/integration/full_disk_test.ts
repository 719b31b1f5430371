/**
 * A node whose data file is on a full disk: commands that add data are refused with errors that clients know, all
 * others work, and freed space is returned to the disk.
 */
import { assert, assertEquals, assertGreater, assertMatch } from "@std/assert";
import { MemcachedClient } from "../support/memcached_client.ts";
import { until } from "../support/program.ts";
import { Folder, statsOf } from "../support/transfers.ts";
import { RecordingLogger } from "../support/recording_logger.ts";
import { RespClient } from "../support/resp_client.ts";
import { SmallDisk, smallDiskProblem } from "../support/small_disk.ts";
import { startEmbeddedNode, type TestNode } from "../support/test_node.ts";

const DISK_MB = 40;
const VALUE = "x".repeat(10_000);
const outOfSpace = /^OOM command not allowed: the disk of this node is full/;

function testOnSmallDisk(name: string, fn: (disk: SmallDisk) => Promise<void>): void {
  Deno.test({
    name: `${name}${smallDiskProblem === undefined ? "" : ` (skipped: ${smallDiskProblem})`}`,
    ignore: smallDiskProblem !== undefined,
    async fn() {
      await using disk = SmallDisk.mount(DISK_MB);
      await fn(disk);
    },
  });
}

function start(
  disk: SmallDisk,
  logger = new RecordingLogger(),
  dataStore: "redis" | "memcached" = "redis",
): Promise<TestNode> {
  const server = { kind: "embedded", path: `${disk.path}/node.db`, name: "embedded" } as const;
  return startEmbeddedNode({ server, dataStore, dataStoreSync: "off" }, { logger });
}

/** Sets keys `PREFIX:0`, `PREFIX:1`, ... until one is refused. Returns the number of those that were accepted. */
async function fillWithKeys(client: RespClient, prefix: string): Promise<number> {
  for (let i = 0;; i++) {
    const { type, text } = await client.call("SET", `${prefix}:${i}`, VALUE);
    if (type !== "-") continue;
    assertMatch(text, outOfSpace);
    return i;
  }
}

const ready = async (node: TestNode) => {
  const response = await fetch(`${node.statsUrl}/readyz`);
  return `${response.status} ${(await response.text()).trim()}`;
};
/** A single node passes `/readyz` despite its problem, as long as it serves reads. */
const problemOf = (node: TestNode) => node.running.node.insight.whyNotReady();
const diskFullMetric = async (node: TestNode) =>
  /^dynomite_server_disk_full (\d)$/m.exec(await (await fetch(`${node.statsUrl}/metrics`)).text())?.[1];

testOnSmallDisk("a full disk can be emptied with every command that frees space", async (disk) => {
  const logger = new RecordingLogger();
  await using node = await start(disk, logger);
  using client = await RespClient.connect(node.port);
  const elements = Array.from({ length: 100 }, (_, i) => `e${i}`);
  await client.call("RPUSH", "list", ...elements);
  await client.call("SADD", "set", ...elements);
  await client.call("ZADD", "zset", ...elements.flatMap((element, i) => [i, element]));
  await client.call("HSET", "hash", ...elements.flatMap((element) => [element, VALUE.slice(0, 100)]));
  assertEquals([await ready(node), await diskFullMetric(node)], ["200 OK", "0"]);

  const count = await fillWithKeys(client, "k");
  assertGreater(count, 100);
  assertMatch(problemOf(node)!, /^the datastore embedded can't serve writes: .*the disk of this node is full/);
  assertEquals(await ready(node), "200 OK");
  assertEquals(await diskFullMetric(node), "1");
  for (
    const [command, expected] of [
      ["SET k:0 x", outOfSpace],
      ["RPUSH list x", outOfSpace],
      ["INCR n", outOfSpace],
      ["STRLEN k:0", /^10000$/],
      ["DEL k:0", /^1$/],
      ["UNLINK k:1 k:2", /^2$/],
      ["GETDEL k:3", /^x+$/],
      ["EXPIRE k:4 100", /^1$/],
      ["PEXPIRE k:5 1", /^1$/],
      ["PERSIST k:4", /^1$/],
      ["GETEX k:4 PX 1", /^x+$/],
      ["LPOP list", /^e0$/],
      ["LTRIM list 0 50", /^OK$/],
      ["LREM list 0 e5", /^1$/],
      ["SREM set e1", /^1$/],
      ["SPOP set", /^e/],
      ["ZREM zset e1", /^1$/],
      ["ZREMRANGEBYRANK zset 0 9", /^10$/],
      ["HDEL hash e1", /^1$/],
      ["RENAME k:6 k:7", /^OK$/],
      // A transaction is refused as a whole.
      ["MULTI", /^OK$/],
      ["DEL k:8", /^QUEUED$/],
      ["SET k:8 x", /^QUEUED$/],
      ["EXEC", outOfSpace],
      ["MULTI", /^OK$/],
      ["EXPIRE k:8 100", /^QUEUED$/],
      ["EXEC", /^1$/],
      ["PERSIST k:8", /^1$/],
    ] as const
  ) {
    const { text } = await client.call(...command.split(" "));
    assertMatch(text, expected, command);
  }
  await until("expired keys are removed", async () => Number((await client.call("DBSIZE")).text) === count - 3);

  assertEquals((await client.call("FLUSHALL")).text, "OK");
  assertEquals((await client.call("SET", "k", VALUE)).text, "OK");
  await until("the space is returned to the disk", () => Deno.statSync(`${disk.path}/node.db`).size < 1_000_000);
  await until("the problem is gone", () => problemOf(node) === undefined);
  assertEquals(await diskFullMetric(node), "0");
  const lines = logger.lines.filter((line) => line.includes("disk"));
  assertEquals(lines.length, 2, lines.join("\n"));
  assertMatch(lines[0]!, /^error: the disk with .*node\.db is full: commands that add data are refused/);
  assertMatch(lines[1]!, /^notice: the disk with .*node\.db has room again/);
});

testOnSmallDisk("a node accepts all commands again when another program frees the disk", async (disk) => {
  await using node = await start(disk);
  using client = await RespClient.connect(node.port);
  for (let i = 0; i < 500; i++) await client.call("SET", `before:${i}`, VALUE);
  disk.fill();
  const count = await fillWithKeys(client, "k");
  disk.empty();
  await until("writes are accepted", async () => (await client.call("SET", "again", "1")).type === "+");
  const kept = await client.pipeline(Array.from({ length: count }, (_, i) => ["STRLEN", `k:${i}`]));
  assert(kept.every(({ text }) => text === "10000"));
});

testOnSmallDisk("a collection that takes most of a full disk can be deleted", async (disk) => {
  await using node = await start(disk);
  using client = await RespClient.connect(node.port);
  const value = VALUE.slice(0, 800);
  let fields = 0;
  for (let type = ""; type !== "-"; fields += 100) {
    const pairs = Array.from({ length: 100 }, (_, i) => [`field:${fields + i}`, value]);
    type = (await client.call("HSET", "hash", ...pairs.flat())).type;
  }
  assertGreater(fields, 5000);
  assertEquals((await client.call("DEL", "hash")).text, "1");
  assertEquals((await client.call("EXISTS", "hash")).text, "0");
  await until(
    "the space is returned to the disk",
    () => Deno.statSync(`${disk.path}/node.db`).size < 6_000_000,
    30_000,
  );
  assertEquals((await client.call("HSET", "hash", "field:1", "new")).text, "1");
  assertEquals((await client.call("HLEN", "hash")).text, "1");
});

testOnSmallDisk("a node starts on a full disk, and can empty it", async (disk) => {
  let count = 0;
  {
    await using node = await start(disk);
    using client = await RespClient.connect(node.port);
    count = await fillWithKeys(client, "k");
  }
  disk.fill();
  await using node = await start(disk);
  using client = await RespClient.connect(node.port);
  assertEquals((await client.call("DBSIZE")).text, String(count));
  assertMatch((await client.call("SET", "k:0", "x")).text, outOfSpace);
  const deleted = await client.pipeline(Array.from({ length: count }, (_, i) => ["DEL", `k:${i}`]));
  assert(deleted.every(({ text }) => text === "1"));
  assertEquals((await client.call("SET", "k:0", "x")).text, "OK");
});

testOnSmallDisk(
  "a Memcached client can empty a full disk, and reads no value that a refused set was to replace",
  async (disk) => {
    await using node = await start(disk, undefined, "memcached");
    using client = await MemcachedClient.connect(node.port);
    for (const key of ["number", "other", "k0", "k1"]) await client.call(`set ${key} 0 0 1\r\n5\r\n`);
    disk.fill();
    const refusal = "SERVER_ERROR out of memory storing object\r\n";
    await until("the node refuses to store a value", async () => {
      return (await client.call(`set big 0 0 ${VALUE.length}\r\n${VALUE}\r\n`))[0] === refusal;
    });
    for (
      const [request, expected] of [
        ["add new 0 0 1\r\nx\r\n", refusal],
        ["append number 0 0 1\r\nx\r\n", refusal],
        ["ms other 1\r\nx\r\n", refusal],
        ["get other\r\n", "END\r\n"],
        ["get number\r\n", "VALUE number 0 1\r\n5\r\nEND\r\n"],
        ["incr number 1\r\n", "6\r\n"],
        ["touch number 100\r\n", "TOUCHED\r\n"],
        ["gat 100 number\r\n", "VALUE number 0 1\r\n6\r\nEND\r\n"],
        ["set number 0 0 1\r\n7\r\n", refusal],
        ["get number\r\n", "END\r\n"],
        ["delete k0\r\n", "DELETED\r\n"],
        ["md k1\r\n", "HD\r\n"],
        ["flush_all\r\n", "OK\r\n"],
      ] as const
    ) assertEquals(await client.call(request), [expected], request);
    disk.empty();
    await until("values are stored", async () => {
      return (await client.call("set number 0 0 1\r\n7\r\n"))[0] === "STORED\r\n";
    });
  },
);

Deno.test("a node whose data file is deleted refuses writes until BGREWRITEAOF has written it again", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_deleted_" });
  try {
    const path = `${folder}/node.db`;
    const server = { kind: "embedded", path, name: "embedded" } as const;
    {
      await using node = await startEmbeddedNode({ server });
      using client = await RespClient.connect(node.port);
      for (let i = 0; i < 100; i++) await client.call("SET", `k${i}`, i);
      await until("the node is ready", async () => await ready(node) === "200 OK");
      await Deno.remove(path);
      await until("the node has a problem", () => problemOf(node) !== undefined);
      assertMatch((await client.call("SET", "k0", "new")).text, /^MISCONF .*node\.db was deleted or replaced/);
      assertEquals((await client.call("GET", "k0")).text, "0");
      assertMatch((await client.call("BGREWRITEAOF")).text, /started/);
      await until("the problem is gone", () => problemOf(node) === undefined);
      assertEquals((await client.call("SET", "k0", "new")).text, "OK");
    }
    await using node = await startEmbeddedNode({ server });
    using client = await RespClient.connect(node.port);
    assertEquals((await client.call("MGET", "k0", "k99")).items!.map(({ text }) => text), ["new", "99"]);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

testOnSmallDisk("status warns while writes still work, and says when the disk is full", async (disk) => {
  await using folder = new Folder();
  await using node = await start(disk);
  using client = await RespClient.connect(node.port);
  const status = async () => (await folder.run("status", ...statsOf(node))).stdout;
  const share = ({ usedBytes, limitBytes } = node.running.node.parts.readCapacity!()!.disk!) => usedBytes / limitBytes;
  for (let i = 0; share() < 0.92; i++) assertEquals((await client.call("SET", i, VALUE)).text, "OK");
  assertMatch(await status(), /its disk is 9\d% full/);
  assertGreater(await fillWithKeys(client, "k"), 100);
  disk.fill();
  assertMatch(await status(), /disk (of this node )?is full/);
});
