/** SIGHUP and `POST /reload`, a second node on one machine, and SIGUSR1. */
import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { freePort, Program, until } from "../support/program.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { startEmbeddedCluster, startEmbeddedNode, startEngineNode } from "../support/test_node.ts";

const isLinux = Deno.build.os === "linux";

/** A node whose files the test changes. */
async function startProgram(stack: AsyncDisposableStack, ...lines: string[]) {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_reload_" });
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const [port, statsPort] = [freePort(), freePort()];
  const fixed = [`listen: 127.0.0.1:${port}`, `stats_listen: 127.0.0.1:${statsPort}`, "servers: embedded", ...lines];
  const write = (...more: string[]) =>
    Deno.writeTextFile(`${folder}/node.yml`, `dyn_o_mite:\n  ${[...fixed, ...more].join("\n  ")}\n`);
  await write();
  await Deno.writeTextFile(`${folder}/users.acl`, "user ann on >a +@all ~*\n");
  const node = stack.use(await Program.start(["-c", "node.yml", "-o", "node.log"], folder));
  const client = stack.use(await RespClient.connect(port));
  return {
    folder,
    port,
    node,
    client,
    write,
    get: async (name: string, from = client) => (await from.call("CONFIG", "GET", name)).items![1]!.text,
    log: () => Deno.readTextFile(`${folder}/node.log`),
    async reload(headers: HeadersInit = {}) {
      const response = await fetch(`http://127.0.0.1:${statsPort}/reload`, { method: "POST", headers });
      return `${response.status} ${await response.text()}`;
    },
  };
}

for (const workers of [1, 2]) {
  Deno.test(`with ${workers} workers, a reload applies what can change, and names the rest`, {
    ignore: workers > 1 && !isLinux,
  }, async () => {
    await using stack = new AsyncDisposableStack();
    const { port, node, client, write, get, log, reload } = await startProgram(stack, `workers: ${workers}`);
    await client.call("CONFIG", "SET", "slowlog_max_len", "7");
    await write("write_consistency: dc_one", "timeout: 9s", "data_store_maxmemory: 64mb", "backlog: 99");
    assertEquals(
      await reload(),
      "200 changed: data_store_maxmemory, write_consistency, timeout; a restart is needed for: backlog\n",
    );
    // They reach every worker.
    for (let i = 0; i < 8; i++) {
      using other = await RespClient.connect(port);
      const values = [];
      for (const name of ["write_consistency", "slowlog_max_len", "backlog"]) values.push(await get(name, other));
      assertEquals(values, ["dc_one", "7", "512"]);
    }
    assertEquals(await get("maxmemory"), String(64 << 20));

    await write("read_consistency: dc_one", "timeout: soon");
    assertMatch(await reload(), /^422 no option has changed: node\.yml:\d+: timeout: expected an integer/);
    assertEquals([await get("read_consistency"), await get("write_consistency")], ["dc_quorum", "dc_one"]);

    await write("log_format: json", "admin_token: secret");
    node.kill("SIGHUP");
    await until("the log is JSON", async () => (await log()).includes('"message":"configuration reloaded: changed'));
    assertMatch(await reload(), /^401 /);
    assertEquals(await reload({ authorization: "Bearer secret" }), "200 no option has changed\n");
  });
}

Deno.test("a reload loads the ACL file if it has changed, and nothing if it has an error", async () => {
  await using stack = new AsyncDisposableStack();
  const { folder, port, write, get, reload } = await startProgram(stack, "aclfile: users.acl");
  using ann = await RespClient.connect(port);
  await ann.call("AUTH", "ann", "a");
  assertEquals(await reload(), "200 no option has changed\n");
  await write("client_connections: 50");
  await Deno.writeTextFile(`${folder}/users.acl`, "user bob on +nonsense\n");
  assertMatch(await reload(), /^422 .*aclfile users\.acl: line 1/);
  assertEquals([await get("maxclients"), (await ann.call("ACL", "WHOAMI")).text], ["10000", "ann"]);

  await Deno.writeTextFile(`${folder}/users.acl`, "user bob on >b +@all\n");
  assertEquals(await reload(), "200 changed: client_connections, aclfile\n");
  await assertRejects(() => ann.call("PING"));
  using bob = await RespClient.connect(port);
  assertEquals((await bob.call("AUTH", "bob", "b")).text, "OK");
});

Deno.test("RunningNode.reload() changes the ring to new seeds", async () => {
  await using stack = new AsyncDisposableStack();
  const { running } = (await startEmbeddedCluster(2, { replication: "leaderless" })).map((node) => stack.use(node))[0]!;
  const seed = { name: "new", host: "127.0.0.1", port: freePort(), rack: "new", datacenter: "dc1", tokens: [0] };
  const dynSeeds = [...running.conf.dynSeeds.filter(({ rack }) => rack !== running.conf.rack), seed];
  assertEquals(await running.reload({ ...running.conf, dynSeeds }), { applied: ["dyn_seeds"], needsRestart: [] });
  assertEquals(running.node.topology.nodes.map(({ rack }) => rack).sort(), ["new", "rack0", "rack1"]);
});

testWith(["redis-server"], "RunningNode.reload() changes the timeout of requests", async () => {
  await using server = await startRedis();
  await using node = await startEngineNode(server, { timeoutMs: 600_000 });
  using client = await RespClient.connect(node.port);
  await client.call("SET", "city", "Lisbon");
  await node.running.reload({ ...node.running.conf, timeoutMs: 300 });
  server.kill("SIGSTOP");
  const { text } = await client.call("GET", "city").finally(() => server.kill("SIGCONT"));
  assertStringIncludes(text, "did not answer within 300 ms");
});

Deno.test("/reload says that an embedded node has no file", async () => {
  await using node = await startEmbeddedNode();
  const response = await fetch(`${node.statsUrl}/reload`, { method: "POST" });
  assertEquals([response.status, (await response.text()).includes("a program embeds it")], [409, true]);
});

Deno.test("--port starts a second node with the default configuration, which says its other ports", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir({ prefix: "dynomite_second_" });
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const [port, dynPort, statsPort, secondPort] = [freePort(), freePort(), freePort(), freePort()];
  await Deno.mkdir(`${folder}/conf`);
  const addresses =
    `listen: '127.0.0.1:${port}', dyn_listen: '127.0.0.1:${dynPort}', stats_listen: '127.0.0.1:${statsPort}'`;
  await Deno.writeTextFile(`${folder}/conf/dynomite.yml`, `dyn_o_mite: { ${addresses}, servers: embedded }`);
  stack.use(await Program.start([], folder));
  await using second = await Program.start(["--port", String(secondPort)], folder);
  using client = await RespClient.connect(secondPort);
  assertEquals((await client.call("SET", "city", "Lisbon")).text, "OK");
  second.kill("SIGTERM");
  const { stderr } = await second.ended();
  assertStringIncludes(stderr, `dyn_listen: port ${dynPort} is in use; using`);
  const chosen = new RegExp(`stats_listen: port ${statsPort} is in use; using (\\d+)`).exec(stderr)![1];
  assertStringIncludes(second.banner, `127.0.0.1:${chosen}`);
});

testWith(["ss"], "SIGUSR1 leaves no port open for a debugger", async () => {
  await using stack = new AsyncDisposableStack();
  const { node, client, log } = await startProgram(stack);
  const ports = async () => {
    const { stdout } = await new Deno.Command("ss", { args: ["-Hltnp"] }).output();
    return new TextDecoder().decode(stdout).split("\n").filter((line) => line.includes(`pid=${node.pid},`)).length;
  };
  assertEquals(await ports(), 2);
  // The runtime heeds the signal from half a second after its start on.
  await until(
    "the node has run for a while",
    async () => !/uptime_in_seconds:0/.test((await client.call("INFO")).text),
  );
  node.kill("SIGUSR1");
  await until("the signal is logged", async () => (await log()).includes("SIGUSR1"));
  assert((await client.call("PING")).text === "PONG");
  await until("it listens on its own ports only", async () => await ports() === 2);
});
