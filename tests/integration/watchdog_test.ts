/** Stalls with Memcached, workers, servers, JSON logs and containers. stalls_test.ts has the README's cluster. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { decode, encode } from "../../core/lib/bytes.ts";
import { NamespaceCluster } from "../support/cluster/namespaces.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { until } from "../support/program.ts";
import { NAMESPACES, startRedis, testWith } from "../support/real_servers.ts";
import { ask, byRole, connect, eventOf, exitCodeOf, faultyProgram, SECRET, startCluster } from "../support/stalls.ts";

/** The pattern backtracks for years inside one call of Lua's library, so a server never gets to reply BUSY. */
const ENDLESS = "redis.call('INCR', KEYS[1]) for i = 1, 1 do " +
  "string.find(string.rep('a', 200), string.rep('a-', 30) .. 'b') end";

Deno.test("a script that hangs the embedded engine during its announced pause isn't run by the next primary", async () => {
  await using cluster = await startCluster(() => "--set watchdog_timeout=15s");
  await cluster.explain(async () => {
    const [primary, second, third] = await byRole(cluster);
    const { client, address } = await connect(second);
    using culprit = client;
    assertMatch(await ask(culprit, "EVAL", ENDLESS, 1, "runs"), /^ERR /);
    assertMatch(
      await eventOf(third),
      RegExp(`^refuses EVAL "\\w{40}" "runs", which has stalled .* \\(by ${address}\\)`),
    );
    assertStringIncludes(await ask(culprit, "EVAL", ENDLESS, 1, "runs"), `"runs" has stalled ${primary.peerAddress}`);
    assertEquals(await ask(culprit, "INCR", "runs"), "1");
    assertEquals(await exitCodeOf(primary), 137);
  });
});

Deno.test("a Memcached request that stalls a primary is refused by the next", async () => {
  await using cluster = await startCluster(() => "--set data_store=memcached", faultyProgram);
  await cluster.explain(async () => {
    const [primary, second] = await byRole(cluster);
    using connection = await Deno.connect({ hostname: "127.0.0.1", port: second.port });
    await connection.write(encode("set bug:spin 0 0 1\r\nx\r\nset other 0 0 1\r\nx\r\n"));
    let received = "";
    for (const bytes = new Uint8Array(1024); received.split("\r\n").length < 3;) {
      received += decode(bytes.subarray(0, (await connection.read(bytes))!));
    }
    assertMatch(received, /^SERVER_ERROR Dynomite: SET "bug:spin" has stalled .*\r\nSTORED\r\n$/);
    const by = `(by 127.0.0.1:${connection.localAddr.port})`;
    assertEquals(await eventOf(second), `refuses SET "bug:spin", which has stalled ${primary.peerAddress} ${by}`);
  });
});

testWith([NAMESPACES], "a cross-shard request that stalls a worker is refused, and the worker exits", async () => {
  await using cluster = await NamespaceCluster.create();
  const machines = await Promise.all(["a", "b", "c"].map((letter) => cluster.addMachine(`${letter}.example`)));
  await cluster.explain(async () => {
    const flags = `--secret ${SECRET} --join a.example,b.example,c.example --workers 2 --set watchdog_timeout=8s`;
    await Promise.all(
      machines.map((machine) =>
        machine.start(`--host ${machine.name} --data node.db --insecure ${flags}`, faultyProgram).ready()
      ),
    );
    await until("the cluster is healthy", async () => (await machines[0]!.run("status")).code === 0, 120_000);
    const pairs = Array.from({ length: 16 }, (_, i) => [`key:${i}`, "new"]).flat();
    using culprit = await machines[0]!.connect();
    const first = ask(culprit, "MSET", "bug:spin", "1", ...pairs);
    const logs = () => machines.map(({ output }) => output).join("");
    await until("the request has an event", () => logs().includes('refuses MSET "bug:spin"'));
    await until("a worker exits", () => /error: .*stuck for 8 s in MSET "bug:spin"/.test(logs()));
    assertMatch(await first, /^$|^ERR |^TRYAGAIN /);
    assertEquals(logs().match(/stuck for/g)!.length, 1);
    assert(machines.every(({ isRunning }) => isRunning));
  });
});

testWith(["redis-server"], "a script that hangs one Redis server isn't sent to the next", async () => {
  await using stack = new AsyncDisposableStack();
  // A server that hangs handles no SIGTERM.
  const servers = await Promise.all(
    [1, 2, 3].map(async () => stack.adopt(await startRedis(), (server) => server.stop("SIGKILL"))),
  );
  await using cluster = await startCluster((index) => `--servers 127.0.0.1:${servers[index]!.port}`);
  await cluster.explain(async () => {
    const [primary, second, third] = await byRole(cluster);
    const { client, address } = await connect(second);
    using culprit = client;
    const first = ask(culprit, "EVAL", ENDLESS, 1, "runs");
    assertMatch(
      await eventOf(third),
      RegExp(`^refuses EVAL "\\w{40}" "runs", which has stalled .* \\(by ${address}\\)`),
    );
    assertMatch(await first, /^ERR /);
    using other = await third.connect();
    const hash = await ask(other, "SCRIPT", "LOAD", ENDLESS);
    assertStringIncludes(await ask(other, "EVALSHA", hash, 1, "runs"), `"runs" has stalled ${primary.peerAddress}`);
    assertEquals(await ask(other, "INCR", "runs"), "1");
  });
});

Deno.test("a stopped process isn't stuck, and one that is stuck outside any request says so", async () => {
  await using cluster = new RealCluster();
  const node = cluster.get("a");
  node.start("--host a.example --data node.db --set watchdog_timeout=2s --set log_format=json", faultyProgram);
  await node.ready();
  node.kill("SIGSTOP");
  // The pause itself is what is tested.
  await new Promise((resolve) => setTimeout(resolve, 3_000));
  node.kill("SIGCONT");
  using client = await node.connect();
  assertEquals(await ask(client, "SET", "k", "1"), "OK");
  node.kill("SIGWINCH");
  assertEquals(await exitCodeOf(node), 137);
  const { level, message } = JSON.parse(node.output.split("\n").find((line) => line.includes("stuck for"))!);
  assertEquals([level, message.split(";")[0]], ["error", "stuck for 2 s outside any request"]);
});

testWith([NAMESPACES], "a stuck node also exits as the first process of a container", async () => {
  await using cluster = new RealCluster();
  const node = cluster.get("a");
  node.program = ["unshare", "--pid", "--fork", "--kill-child", ...node.program];
  await node.start("--host a.example --data node.db --set watchdog_timeout=1s --set enable_debug_command=true").ready();
  using client = await node.connect();
  assertEquals(await ask(client, "DEBUG", "SLEEP", 600), "");
  assert(await exitCodeOf(node) !== 0);
  assertStringIncludes(node.output, 'error: stuck for 1 s in DEBUG "SLEEP"');
});
