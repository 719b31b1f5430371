/** Backups keep the definitions of search indexes. The servers have a stub in place of the module. */
import { assertEquals, assertMatch } from "@std/assert";
import { fileURLToPath } from "node:url";
import { REDIS_8_8, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode, startRacks, untilReady } from "../support/test_node.ts";
import { fill, Folder, statsOf, untilStored } from "../support/transfers.ts";
import { until } from "../support/until.ts";

const DEFINITIONS = [
  "FT.CREATE docs PREFIX 1 doc: SCHEMA title TEXT",
  "FT.ALTER docs SCHEMA ADD tag TAG",
  "FT.ALIASUPDATE live docs",
];

testWith([REFERENCE, "cc"], "search indexes are saved and restored, or the command says why not", async (test) => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(new Folder());
  const module = `${folder.path}/search.so`;
  const stub = fileURLToPath(import.meta.resolve("../support/search_stub.c"));
  assertEquals((await new Deno.Command("cc", { args: ["-shared", "-fPIC", "-o", module, stub] }).output()).code, 0);
  const startCluster = async () => {
    const start = async () => stack.use(await startRedis({ ...REDIS_8_8, args: ["--loadmodule", module] }));
    const servers = await Promise.all([start(), start(), start()]);
    const nodes = await startRacks(servers.map((server) => [server]), { replication: "ordered" });
    for (const node of nodes) stack.use(node);
    await untilReady(nodes);
    const node = nodes[0]!;
    await until("the cluster agrees on its state", () => node.running.node.settings.state?.isSettled === true);
    return { servers, node, client: stack.use(await RespClient.connect(node.port)) };
  };
  const assertDefined = async ({ servers }: Awaited<ReturnType<typeof startCluster>>) => {
    for (const { port } of servers) {
      using server = await RespClient.connect(port);
      assertEquals((await server.call("STUB.COMMANDS")).items!.map(({ text }) => text), DEFINITIONS);
    }
  };
  const source = await startCluster();
  await fill(source.client, [["HSET", "doc:1", "title", "news"], ...DEFINITIONS.map((line) => line.split(" "))]);

  await test.step("a single backup", async () => {
    await folder.output("backup", "all.rdb", ...statsOf(source.node));
    const target = await startCluster();
    assertMatch(await folder.output("restore", "all.rdb", ...statsOf(target.node)), /created 1 search index\n/);
    await assertDefined(target);
  });
  await test.step("a cluster without the module", async () => {
    await using node = await startEmbeddedNode();
    const { code, stdout } = await folder.run("restore", "all.rdb", ...statsOf(node));
    assertEquals(code, 1);
    assertMatch(stdout, /the search index "docs".*--without-indexes/);
    await folder.output("restore", "all.rdb", ...statsOf(node), "--exact", "--without-indexes");
  });
  await test.step("a script can't create one", async () => {
    const { text } = await source.client.call("EVAL", "redis.call('FT.CREATE', 'late', 'SCHEMA', 'a', 'TEXT')", 0);
    assertMatch(text, /A script can't change search indexes/);
  });
  await test.step("an index that the cluster hasn't recorded", async () => {
    using server = await RespClient.connect(source.servers[0]!.port);
    await fill(server, [["FT.CREATE", "old", "SCHEMA", "a", "TEXT"]]);
    const command = ["backup", "all.rdb", ...statsOf(source.node)];
    assertMatch(await folder.error(...command), /can't save the search indexes old, .* add --without-indexes/);
    await folder.output(...command, "--without-indexes");
  });
  await test.step("a continuous backup", async () => {
    await using agent = folder.start("backup", "--follow", "archive", "--interval", "1s", ...statsOf(source.node));
    await agent.prints("is restorable");
    const moment = await untilStored(agent, source.node);
    await agent.stop("SIGTERM");
    const target = await startCluster();
    const { code, stdout } = await folder.run("restore", "archive", ...statsOf(target.node), "--at", moment);
    assertEquals(code, 1);
    assertMatch(stdout, /the search index "old".*the backup lacks its definition/);
    await assertDefined(target);
  });
});
