/** A node learns the commands of its datastore that this program doesn't know: those of Valkey 9, and of a module. */
import { assertEquals, assertMatch } from "@std/assert";
import { until } from "../support/program.ts";
import { type RedisOptions, SEARCH_MODULE, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { showValue } from "../support/resp_value.ts";
import { startEmbeddedNode, startRacks, type TestNode } from "../support/test_node.ts";
import { assertTimeLeft } from "../support/time_left.ts";

async function connect(nodes: readonly TestNode[], command: string): Promise<RespClient[]> {
  const clients = await Promise.all([nodes[0]!, nodes.at(-1)!].map(({ port }) => RespClient.connect(port)));
  for (const client of clients) {
    await until(
      "the commands are known",
      async () => (await client.call("COMMAND", "INFO", command)).items![0]!.items !== undefined,
    );
  }
  return clients;
}

async function checkValkey(nodes: readonly TestNode[]): Promise<void> {
  const clients = await connect(nodes, "HEXPIRE");
  using first = clients[0]!;
  using second = clients[1]!;
  await first.call("HSET", "{h}a", "x", 1, "y", 2, "z", 3);
  assertEquals((await first.call("HPEXPIRE", "{h}a", "20", "FIELDS", "1", "x")).items?.map(({ text }) => text), ["1"]);
  const since = Date.now();
  assertEquals((await first.call("HSETEX", "{h}a", "EX", "100", "FIELDS", "1", "w", "4")).text, "1");
  const [timed, lasting] = (await first.call("HPTTL", "{h}a", "FIELDS", "2", "w", "y")).items!;
  assertTimeLeft(Number(timed!.text), 100_000, since);
  assertEquals(lasting!.text, "-1");
  await until("the field expires everywhere", async () => (await second.call("HLEN", "{h}a")).text === "3");
  await until("all copies have the new field", async () => (await second.call("HGET", "{h}a", "w")).text === "4");
  // The owner of the key decides, whichever node gets the command.
  assertEquals((await second.call("DELIFEQ", "{h}b", "1")).text, "0");
  await second.call("SET", "{h}b", "1");
  assertEquals((await first.call("DELIFEQ", "{h}b", "1")).text, "1");
  assertEquals((await first.call("HEXPIRE", "{h}a")).text, "ERR wrong number of arguments for 'hexpire' command");
  assertMatch((await first.call("NOSUCH")).text, /^ERR unknown command/);
  // This command is older, but not its option.
  await first.call("ZADD", "{h}z", "5", "m");
  assertEquals((await second.call("ZRANK", "{h}z", "m", "WITHSCORE")).items?.map(({ text }) => text), ["0", "5"]);
  // Clients choose features by the version.
  const hello = (await first.call("HELLO")).items!.map(({ text }) => text);
  assertMatch(hello.slice(0, 4).join(" "), /^server valkey version 9\./);
  assertMatch((await first.call("INFO", "server")).text, /^redis_version:7\.2\..*^valkey_version:9\./ms);
}

async function checkModule(nodes: readonly TestNode[]): Promise<void> {
  const clients = await connect(nodes, "FT.SEARCH");
  using first = clients[0]!;
  using second = clients[1]!;
  // A key with a type of the module.
  assertEquals((await first.call("FT.SUGADD", "words", "hello", "1")).text, "1");
  assertEquals((await second.call("FT.SUGADD", "words", "help", "1")).text, "2");
  // An index isn't a key.
  assertEquals((await first.call("FT.CREATE", "index", "SCHEMA", "title", "TEXT")).text, "OK");
  assertEquals((await second.call("FT.ADD", "index", "page", "1", "FIELDS", "title", "hello world")).text, "OK");
  for (const client of [first, second]) {
    const length = async () => (await client.call("FT.SUGGET", "words", "hel")).items?.length;
    await until("all copies have the words", async () => await length() === 2);
    const found = async () => (await client.call("FT.SEARCH", "index", "hello", "NOCONTENT")).items?.[1]?.text;
    await until("all copies have the index", async () => await found() === "page");
  }
  assertEquals((await first.call("FT.CREATE", "index", "SCHEMA", "title", "TEXT")).type, "-");
  assertEquals((await first.call("FT.DROP", "index")).text, "OK");
  const isGone = async () => (await second.call("FT.SEARCH", "index", "hello")).type === "-";
  await until("no copy has the index", isGone);
}

async function checkVectors(nodes: readonly TestNode[]): Promise<void> {
  const clients = await connect(nodes, "VADD");
  using first = clients[0]!;
  using second = clients[1]!;
  assertEquals((await first.call("VADD", "points", "VALUES", 2, 1, 0, "east")).text, "1");
  assertEquals((await second.call("VADD", "points", "VALUES", 2, 0, 1, "north")).text, "1");
  for (const client of clients) {
    assertMatch(new TextDecoder().decode((await client.call("MODULE", "LIST")).raw), /vectorset/);
    const nearest = async () => (await client.call("VSIM", "points", "VALUES", 2, 1, 9)).items?.map(({ text }) => text);
    await until("all copies have the vectors", async () => String(await nearest()) === "north,east");
  }
}

Deno.test("the embedded engine offers no modules, and says where their commands work", async () => {
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  assertEquals((await client.call("MODULE", "LIST")).items, []);
  for (const name of ["JSON.SET", "BF.ADD", "TS.ADD", "FT.SEARCH", "VADD"]) {
    assertEquals((await client.call("COMMAND", "INFO", name)).items![0]!.items, undefined);
    assertMatch((await client.call(name, "k", "$", 1)).text, /^ERR .* with Redis 8 as the datastore/);
  }
});

const engines: readonly [name: string, needs: readonly string[], options: RedisOptions, check: typeof checkValkey][] = [
  ["Valkey 9 runs commands that are new in it", ["valkey-server"], { program: "valkey-server" }, checkValkey],
  ["Redis 8 has vector sets", ["redis-server-8.8"], { program: "redis-server-8.8" }, checkVectors],
  [
    "Redis runs commands of a module",
    ["redis-server", SEARCH_MODULE],
    { args: ["--loadmodule", SEARCH_MODULE] },
    checkModule,
  ],
];
const layouts = { "one node": [1], "a rack of two nodes": [2], "three racks": [1, 1, 1] };
async function withNodes(
  racks: readonly number[],
  options: RedisOptions,
  check: (nodes: readonly TestNode[]) => Promise<void>,
): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const start = async () => stack.use(await startRedis(options));
  const servers = await Promise.all(racks.map((count) => Promise.all(Array.from({ length: count }, start))));
  const nodes = await startRacks(servers);
  for (const node of nodes) stack.use(node);
  await check(nodes);
}
for (const [does, needs, options, check] of engines) {
  for (const [name, racks] of Object.entries(layouts)) {
    testWith(needs, `${name} in front of ${does}`, () => withNodes(racks, options, check));
  }
}

const compiler = "cc";

testWith(["redis-server", compiler], "a module replies to each client in the form of its protocol", async (test) => {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_module_" });
  const module = `${folder}/typed.so`;
  const source = new URL("../fixtures/typed_module.c", import.meta.url).pathname;
  try {
    const args = ["-shared", "-fPIC", "-o", module, source];
    assertEquals((await new Deno.Command(compiler, { args }).output()).success, true);
    for (const [name, racks] of Object.entries(layouts)) {
      await test.step(name, () => withNodes(racks, { args: ["--loadmodule", module] }, checkForms));
    }
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

async function checkForms(nodes: readonly TestNode[]): Promise<void> {
  for (const client of await connect(nodes, "TYPED.TYPE")) client.close();
  for (const { port } of [nodes[0]!, nodes.at(-1)!]) {
    using resp2 = await RespClient.connect(port);
    using resp3 = await RespClient.connect(port, 3);
    await resp2.call("SET", "{n}", "1");
    const forms = async (client: RespClient) => {
      const replies = await client.pipeline([
        ["TYPED.INCRBY", "{n}", 2],
        ["TYPED.TYPE", "{n}"],
        ["TYPED.INCRBY", "{n}", "x"],
        ["MULTI"],
        ["TYPED.INCRBY", "{n}", 3],
        ["GET", "{n}"],
        ["TYPED.TYPE", "{n}"],
        ["EXEC"],
      ]);
      return [0, 1, 2, 7].map((index) => showValue(replies[index]!));
    };
    const error = "-ERR expected a number";
    assertEquals(await forms(resp2), ['$"[3]"', '*[$"integer"]', error, '*[$"[6]" $"6" *[$"integer"]]']);
    assertEquals(await forms(resp3), ["*[:8]", '*[*[$"integer"]]', error, '*[*[:11] $"11" *[*[$"integer"]]]']);
  }
  // All copies have what the module has written.
  for (const { port } of nodes) {
    using client = await RespClient.connect(port);
    await until("the copies are equal", async () => (await client.call("GET", "{n}")).text === "11");
  }
}
