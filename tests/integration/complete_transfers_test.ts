/** Backups and imports keep all of a stream's state, and leave no search index behind without saying so. */
import { assertEquals, assertMatch } from "@std/assert";
import { Buffer } from "node:buffer";
import { REDIS_7_0, REDIS_8_8, startRedis, testWith } from "../support/real_servers.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode, startEngineNode } from "../support/test_node.ts";
import { fill, Folder, statsOf, untilStored } from "../support/transfers.ts";

const KEYS = ["small", "large"];

/** Each has a producer, and a released message. The large one is imported in parts. */
const streams: readonly Args[] = KEYS.flatMap((key): Args[] => [
  ...Array.from({ length: key === "large" ? 700 : 1 }, (_, i) => [
    ...["XADD", key, `1-${i + 1}`, "f", crypto.getRandomValues(new Uint8Array(500)).toHex()],
  ]),
  ["XADD", key, "IDMP", "shop", "order1", "*", "f", 1],
  ["XGROUP", "CREATE", key, "group", 0],
  ["XREADGROUP", "GROUP", "group", "worker", "COUNT", 1, "STREAMS", key, ">"],
  ["XNACK", key, "group", "FAIL", "IDS", 1, "1-1"],
]);

async function assertState(port: number, keys = KEYS): Promise<void> {
  using client = await RespClient.connect(port);
  for (const key of keys) {
    const { text: length } = await client.call("XLEN", key);
    await fill(client, [["XADD", key, "IDMP", "shop", "order1", "*", "f", 1]]);
    assertEquals((await client.call("XLEN", key)).text, length, `${key} knows the order`);
    const [released] = (await client.call("XPENDING", key, "group", "-", "+", 1)).items!;
    assertEquals(released!.items!.slice(0, 2).map(({ text }) => text), ["1-1", ""], key);
  }
}

testWith(["redis-server-8.8", "redis-server"], "a backup keeps producers and released messages", async (test) => {
  await using folder = new Folder();
  await using source = await startEmbeddedNode();
  using client = await RespClient.connect(source.port);
  await fill(client, streams);
  await folder.output("backup", "all.rdb", ...statsOf(source));

  await test.step("in the embedded engine", async () => {
    await using node = await startEmbeddedNode();
    await folder.output("restore", "all.rdb", ...statsOf(node), "--verify");
    await assertState(node.port);
  });
  await test.step("in Redis 8.8", async () => {
    await using redis = await startRedis(REDIS_8_8);
    await using node = await startEngineNode(redis);
    await folder.output("restore", "all.rdb", ...statsOf(node), "--verify");
    await assertState(node.port);
  });
  await test.step("an older server gets the entries, and the restore says what is missing", async () => {
    await using redis = await startRedis(REDIS_7_0);
    await using node = await startEngineNode(redis);
    const { code, stdout } = await folder.run("restore", "all.rdb", ...statsOf(node));
    assertEquals(code, 2);
    assertMatch(stdout, /\nrestored 2 keys\n.*XADD IDMP or XNACK is missing in 2 streams\n$/);
  });
});

Deno.test("a continuous backup keeps the state of a stream that is logged as a whole", async () => {
  await using folder = new Folder();
  await using source = await startEmbeddedNode({
    server: { kind: "embedded", path: `${folder.path}/node.db`, name: "file" },
  });
  using client = await RespClient.connect(source.port);
  await fill(client, streams);
  await using agent = folder.start("backup", "--follow", "archive", "--interval", "1s", ...statsOf(source));
  await agent.prints("is restorable");
  await fill(client, [["RESTORE", "copy", 0, Buffer.from((await client.call("DUMP", "small")).text, "latin1")]]);
  const moment = await untilStored(agent, source);
  await agent.stop("SIGTERM");
  await using node = await startEmbeddedNode();
  await folder.output("restore", "archive", ...statsOf(node), "--at", moment);
  await assertState(node.port, [...KEYS, "copy"]);
});

Deno.test("a file with data of a module outside of keys needs --without-indexes", async () => {
  await using folder = new Folder();
  await using node = await startEmbeddedNode();
  const module = `\xf7\x81${"\0".repeat(8)}\x02\x01\x00`;
  const file = `REDIS0009${module}\x00\x03key\x05value\xff${"\0".repeat(8)}`;
  await Deno.writeFile(`${folder.path}/dump.rdb`, Buffer.from(file, "latin1"));
  const command = ["import", "dump.rdb", ...statsOf(node)];
  assertMatch(await folder.error(...command), /dump.rdb has search indexes .* add --without-indexes/);
  assertEquals(await folder.output(...command, "--without-indexes"), "imported 1 key\n");
});

testWith(["redis-server"], "a server with search indexes needs --without-indexes", async () => {
  await using folder = new Folder();
  // Like the module's command, this one replies with a list.
  await using redis = await startRedis({ args: ["--rename-command", "HELLO", "FT._LIST"] });
  await using node = await startEmbeddedNode();
  const command = ["import", `redis://127.0.0.1:${redis.port}`, ...statsOf(node), "--once", "--scan"];
  assertMatch(await folder.error(...command), /has search indexes \(server, .* add --without-indexes/);
  assertMatch(await folder.output(...command, "--without-indexes"), /imported 0 keys/);
});
