/** Commands about the datastore itself, such as CONFIG, reach it through the node. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { until } from "../support/program.ts";
import { type RealServer, startRedis, testWith } from "../support/real_servers.ts";
import { type Arg, RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode, startEngineNode, startRacks } from "../support/test_node.ts";

const textOf = async (client: RespClient, ...args: Arg[]) => {
  const { text, items } = await client.call(...args);
  return items === undefined ? text : items.map((item) => item.text).join(" ");
};

testWith(
  ["redis-server"],
  "CONFIG reads and changes the Redis server's settings, but not those that concern access",
  async () => {
    await using server = await startRedis({ args: ["--enable-debug-command", "yes"] });
    await using node = await startEngineNode(server, { enableDebugCommand: true });
    for (const protocol of [2, 3] as const) {
      using client = await RespClient.connect(node.port, protocol);
      assertEquals(
        await textOf(client, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "hash-max-listpack-entries", 1),
        "OK",
      );
      assertEquals(await textOf(client, "CONFIG", "GET", "maxmemory-p*"), "maxmemory-policy allkeys-lru");
      assertMatch(await textOf(client, "CONFIG", "SET", "maxmemory", "x"), /argument must be a memory value/);
      assertMatch(await textOf(client, "CONFIG", "SET", "dir", "/tmp"), /^ERR Unknown option/);
      assertEquals(await textOf(client, "CONFIG", "SET", "notify-keyspace-events", "KA"), "OK");
      assertMatch(await textOf(client, "MEMORY", "STATS"), /peak\.allocated/);
      assertEquals(await textOf(client, "CONFIG", "SET", "latency-monitor-threshold", 1), "OK");
      await client.call("DEBUG", "SLEEP", "0.01");
      assertEquals(await textOf(client, "LATENCY", "RESET"), "1");
      await client.call("HSET", "h", "a", "1", "b", "2");
      assertEquals(await textOf(client, "OBJECT", "ENCODING", "h"), "hashtable");
      assertMatch(await textOf(client, "DEBUG", "OBJECT", "h"), /encoding:hashtable/);
    }
  },
);

testWith(["redis-server"], "CONFIG SET changes the settings of the datastores of all nodes", async () => {
  await using stack = new AsyncDisposableStack();
  const racks = [[stack.use(await startRedis())], [stack.use(await startRedis())]];
  const nodes = await startRacks(racks);
  for (const node of nodes) stack.use(node);
  using client = await RespClient.connect(nodes[0]!.port);
  using other = await RespClient.connect(nodes[1]!.port);
  const replies = await client.pipeline([["CONFIG", "SET", "maxmemory", "200mb", "hz", "20"], ["PING"]]);
  assertEquals(replies.map(({ text }) => text), ["OK", "PONG"]);
  assertEquals(await textOf(other, "CONFIG", "GET", "maxmemory"), `maxmemory ${200 * 1024 ** 2}`);
  assertEquals(await textOf(other, "CONFIG", "GET", "hz"), "hz 20");
});

testWith(
  ["redis-server"],
  "BGSAVE saves the data of all nodes of a rack, and LASTSAVE tells when that was",
  async () => {
    const folder = await Deno.makeTempDir();
    await using stack = new AsyncDisposableStack();
    stack.defer(() => Deno.remove(folder, { recursive: true }));
    const servers: RealServer[] = [];
    for (const name of ["a", "b"]) {
      await Deno.mkdir(`${folder}/${name}`);
      servers.push(stack.use(await startRedis({ folder: `${folder}/${name}` })));
    }
    const nodes = await startRacks([servers]);
    for (const node of nodes) stack.use(node);
    using client = await RespClient.connect(nodes[0]!.port);
    const before = Math.floor(Date.now() / 1000);
    assertEquals(await textOf(client, "BGSAVE"), "Background saving started");
    for (const name of ["a", "b"]) {
      await until(
        "the data is saved",
        async () => (await Array.fromAsync(Deno.readDir(`${folder}/${name}`))).some((file) => file.name === "dump.rdb"),
      );
    }
    const lastSave = async () => Number(await textOf(client, "LASTSAVE"));
    await until("LASTSAVE has the time of this save", async () => await lastSave() >= before);
    assert(await lastSave() <= Date.now() / 1000);
  },
);

Deno.test("CONFIG describes the embedded engine, and changes its limits", async () => {
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  assertEquals(await textOf(client, "CONFIG", "GET", "maxmemory-policy"), "maxmemory-policy noeviction");
  assertEquals(await textOf(client, "CONFIG", "GET", "maxmemory", "save"), "save  maxmemory 0");
  assertMatch(await textOf(client, "MEMORY", "STATS"), /^used_memory/);
  assertEquals(await textOf(client, "CONFIG", "SET", "save", "", "appendonly", "no"), "OK");
  assertEquals(await textOf(client, "CONFIG", "SET", "maxmemory", "1gb", "maxmemory-policy", "allkeys-lfu"), "OK");
  assertMatch(await textOf(client, "INFO", "memory"), /^maxmemory:1073741824\r\nmaxmemory_policy:allkeys-lfu\r$/m);
  assertMatch(await textOf(client, "CONFIG", "SET", "maxmemory", "1tb"), /argument must be a memory value/);
  assertMatch(await textOf(client, "CONFIG", "SET", "maxmemory-policy", "lru"), /must be one of the following: vol/);
  assertMatch(await textOf(client, "CONFIG", "SET", "save", "900 1"), /^ERR CONFIG SET failed.*it is always ""/);
  assertMatch(await textOf(client, "CONFIG", "SET", "lfu-x", "1"), /Unknown option/);
  assertMatch(await textOf(client, "BGSAVE"), /^ERR the data is in memory only/);
});

Deno.test("CONFIG RESETSTAT resets the counters of the embedded engine, but not its unsaved changes", async () => {
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  const figures = async () => {
    const info = await textOf(client, "INFO");
    return ["keyspace_hits", "keyspace_misses"].map((name) => new RegExp(`^${name}:(\\d+)`, "m").exec(info)![1]);
  };
  await client.pipeline([["SET", "k", 1], ["GET", "k"], ["GET", "k"], ["GET", "missing"]]);
  assertEquals(await figures(), ["2", "1"]);
  await client.call("CONFIG", "RESETSTAT");
  assertEquals(await figures(), ["0", "0"]);
  assertMatch(await textOf(client, "INFO", "persistence"), /^rdb_changes_since_last_save:[1-9]/m);
});

Deno.test("BGSAVE and BGREWRITEAOF succeed if the embedded engine has a file, which has every write", async () => {
  const folder = await Deno.makeTempDir();
  await using stack = new AsyncDisposableStack();
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const node = stack.use(
    await startEmbeddedNode({ server: { kind: "embedded", path: `${folder}/node.db`, name: "file" } }),
  );
  using client = await RespClient.connect(node.port);
  assertEquals(await textOf(client, "BGSAVE"), "Background saving started");
  assertEquals(await textOf(client, "BGREWRITEAOF"), "Background append only file rewriting started");
  assertEquals(await textOf(client, "CONFIG", "GET", "appendonly"), "appendonly yes");
  assertEquals(await textOf(client, "CONFIG", "GET", "appendfsync"), "appendfsync always");
  for (const value of ["everysec", "no", "always"]) {
    assertEquals(await textOf(client, "CONFIG", "SET", "appendfsync", value), "OK");
    assertEquals(await textOf(client, "CONFIG", "GET", "appendfsync"), `appendfsync ${value}`);
  }
  assertMatch(await textOf(client, "CONFIG", "SET", "appendfsync", "never"), /must be one of the following: everysec/);
});
