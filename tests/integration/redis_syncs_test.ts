/** `data_store_sync: full` in front of real servers. tests/sim/server_syncs_test.ts cuts the power. */
import { assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { until } from "../support/program.ts";
import { type RealServer, type RedisOptions, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { startRacks } from "../support/test_node.ts";

/** Three racks whose servers never fsync. `rules` restrict the user of the nodes. */
async function start(stack: AsyncDisposableStack, options: RedisOptions, ...rules: string[]) {
  const servers: RealServer[] = [];
  const admins: RespClient[] = [];
  for (let i = 0; i < 3; i++) {
    const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
    const args = ["--appendonly", "yes", "--appendfsync", "no", "--no-appendfsync-on-rewrite", "yes"];
    servers.push(stack.use(await startRedis({ ...options, folder, args })));
    admins.push(stack.use(await RespClient.connect(servers[i]!.port)));
    await admins[i]!.call("ACL", "SETUSER", "node", "on", ">secret", "~*", "&*", "+@all", ...rules);
  }
  const nodes = await startRacks(servers.map((server) => [server]), {
    datastoreUser: "node",
    datastorePassword: "secret",
    writeConsistency: Consistency.Quorum,
    timeoutMs: 60_000,
  });
  for (const node of nodes) stack.use(node);
  const onAll = (...args: string[]) => Promise.all(admins.map((admin) => admin.call(...args)));
  const settingOf = async (name: string) => (await onAll("CONFIG", "GET", name)).map(({ items }) => items![1]!.text);
  const status = async () => await (await fetch(`${nodes[0]!.statsUrl}/status`)).text();
  return { client: stack.use(await RespClient.connect(nodes[0]!.port)), admins, onAll, settingOf, status };
}

for (const program of [REFERENCE, "valkey-server"]) {
  testWith(
    [program],
    `a write isn't acknowledged before a majority of the servers has fsynced it (${program})`,
    async () => {
      await using stack = new AsyncDisposableStack();
      const { client, admins, onAll, status } = await start(stack, { program }, "-config");
      await onAll("CONFIG", "SET", "appendfsync", "always");
      await until("the cluster serves", async () => (await client.call("SET", "key", "old")).text === "OK");
      await onAll("CONFIG", "SET", "appendfsync", "no");
      await admins[0]!.call("CONFIG", "SET", "appendfsync", "always");

      let isAnswered = false;
      const reply = client.call("SET", "key", "new").finally(() => isAnswered = true);
      await until("all servers have it", async () => (await onAll("GET", "key")).every(({ text }) => text === "new"));
      await until(
        "status names the servers",
        async () => /servers of [^"]* have slow or rare fsyncs/.test(await status()),
      );
      assertEquals(isAnswered, false);
      await admins[1]!.call("CONFIG", "SET", "appendfsync", "always");
      assertEquals((await reply).text, "OK");
    },
  );
}

testWith(["redis-server"], "nodes make their servers fsync, and status names those without a file", async () => {
  await using stack = new AsyncDisposableStack();
  const { client, admins, settingOf, status } = await start(stack, {});
  await until("the cluster serves", async () => (await client.call("SET", "key", 1)).text === "OK");
  await until("all servers fsync", async () => (await settingOf("appendfsync")).every((value) => value === "always"));
  assertEquals(await settingOf("no-appendfsync-on-rewrite"), ["no", "no", "no"]);

  await admins[2]!.call("CONFIG", "SET", "appendonly", "no");
  assertEquals((await client.call("SET", "key", 2)).text, "OK");
  await until(
    "status is healthy, and names the server",
    async () => /"status":\s*"healthy".*server of \S+ has no append-only file/s.test(await status()),
  );

  assertEquals((await client.call("CONFIG", "SET", "data_store_sync", "normal")).text, "OK");
  await until("status accepts that", async () => !(await status()).includes("append-only"));
  await until("the servers have it", async () => (await settingOf("appendfsync")).every((one) => one === "everysec"));
});
