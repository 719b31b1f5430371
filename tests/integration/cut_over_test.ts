/** `dynomite import --cut-over` while a client counts its writes. */
import { assertEquals, assertMatch } from "@std/assert";
import { until } from "../support/program.ts";
import { type RedisOptions, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { startCluster, startEmbeddedNode, type TestNode } from "../support/test_node.ts";
import { assertData, dataOf, fill, Folder, samples, statsOf } from "../support/transfers.ts";

const SOURCE = ["--repl-diskless-sync-delay", "0", "--repl-ping-replica-period", "1"];

/** Increments a counter at the server until that refuses, and then 200 times at the node. Returns the refusal. */
async function count(server: RespClient, node: RespClient): Promise<string> {
  let expected = 1;
  let reply;
  while (/^\d+$/.test(reply = (await server.call("INCR", "counted")).text)) assertEquals(reply, String(expected++));
  for (const end = expected + 200; expected < end; expected++) {
    assertEquals((await node.call("INCR", "counted")).text, String(expected));
  }
  return reply;
}

async function moveAndFollow(nodes: readonly TestNode[], options: RedisOptions): Promise<void> {
  await using folder = new Folder();
  await using redis = await startRedis({ ...options, args: SOURCE });
  using source = await RespClient.connect(redis.port);
  using writer = await RespClient.connect(redis.port);
  using client = await RespClient.connect(nodes.at(-1)!.port);
  await fill(source, samples);
  const flags = [...statsOf(nodes[0]!), "--cut-over", `--follow-at=127.0.0.1:${nodes[0]!.port}`];
  await using command = folder.start("import", `redis://127.0.0.1:${redis.port}`, ...flags);
  const counting = count(writer, client);
  await command.prints("Press Ctrl-C to cut over");
  assertEquals(await command.stop("SIGINT"), 0, command.output);
  assertMatch(command.output, /^cut over in .*\n.* follows the cluster$/m);
  assertMatch(await counting, /READONLY/);
  const { text } = await client.call("GET", "counted");
  await until("the server has caught up", async () => (await source.call("GET", "counted")).text === text);
  await assertData(client, await dataOf(source));
  using master = await RespClient.connect(nodes[0]!.port);
  assertMatch((await master.call("INFO", "stats")).text, /^sync_full:0\r\nsync_partial_ok:1\r$/m);
  await fill(source, [["REPLICAOF", "NO", "ONE"], ["INCR", "counted"]]);
}

testWith(["redis-server"], "after a cut-over to two shards, Redis follows without a resync", async () => {
  await using stack = new AsyncDisposableStack();
  const nodes = await startCluster(
    ["a", "b"].flatMap((rack) => [0, 2 ** 31].map((token) => ({ rack, tokens: [token], settings: {} }))),
  );
  for (const node of nodes) stack.use(node);
  await moveAndFollow(nodes, {});
});

testWith(["valkey-server"], "after a cut-over to a lone node, Valkey follows without a resync", async () => {
  await using node = await startEmbeddedNode();
  await moveAndFollow([node], { program: "valkey-server" });
});

testWith(["redis-server"], "a cut-over that fails leaves the server open, and one that works closes it", async () => {
  await using folder = new Folder();
  await using redis = await startRedis({ args: SOURCE });
  await using node = await startEmbeddedNode();
  await using stranger = await startEmbeddedNode();
  using source = await RespClient.connect(redis.port);
  using client = await RespClient.connect(node.port);
  await fill(source, samples);
  const args = ["import", `redis://127.0.0.1:${redis.port}`, ...statsOf(node), "--once", "--cut-over"];
  assertMatch(await folder.error(...args, "--db=1"), /moves the whole server/);
  assertMatch(await folder.error(...args, `--follow-at=127.0.0.1:${stranger.port}`), /belongs to another cluster/);
  await fill(source, [["SET", "still", "open"]]);
  const counting = count(source, client);
  assertMatch(await folder.output(...args), /refuses writes until/);
  assertMatch(await counting, /NOREPLICAS/);
});
