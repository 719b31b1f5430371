/** Tools see the nodes of a datacenter as one server. */
import { assertEquals, assertMatch } from "@std/assert";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";

const CLUSTER_PORT = 18102;

Deno.test("CLIENT LIST, UNBLOCK and KILL reach the clients of all nodes in the datacenter", async () => {
  await using cluster = await SimCluster.start([...racks(3), ...racks(1, 1, "dc2")], { conf: { redisCluster: true } });
  await cluster.ready();
  const workers = await Array.fromAsync(cluster.nodes.keys(), (node) => cluster.connect(node));
  const ids: string[] = [];
  for (const worker of workers) {
    ids.push((await worker.pipeline([["CLIENT", "ID"], ["CLIENT", "SETNAME", "worker"]]))[0]!.text);
  }
  assertEquals(new Set(ids).size, 4);
  const listed = async (port?: number) => {
    const [reply] = await (await cluster.connect(0, port)).pipeline([["CLIENT", "LIST"]]);
    return [...reply!.text.matchAll(/^id=(\d+) .* name=worker /gm)].map(([, id]) => id);
  };
  assertEquals(await listed(), ids.slice(0, 3));
  assertEquals(await listed(CLUSTER_PORT), [ids[0]]);

  const blocked = workers[1]!.pipeline([["BLPOP", "jobs", 0]]);
  await cluster.clock.run(100);
  assertEquals(await cluster.call(0, "CLIENT", "UNBLOCK", ids[1]!), "1");
  assertEquals((await blocked).map(show), ["nil"]);

  assertEquals(await cluster.call(0, "CLIENT", "KILL", "ID", ids[1]!), "1");
  assertEquals(await listed(), [ids[0], ids[2]]);
  assertEquals(await cluster.call(0, "CLIENT", "KILL", "10.9.9.9:1"), "-ERR No such client");
  await cluster.crash(2);
  assertEquals(await listed(), [ids[0]]);
});

Deno.test("with standalone_port, only the cluster port calls itself a cluster", async () => {
  await using cluster = await SimCluster.start(racks(3), { conf: { redisCluster: true, standalonePort: true } });
  await cluster.ready();
  const ask = async (port?: number) => {
    const requests = [["INFO"], ["HELLO"], ["CLUSTER", "SLOTS"], ["CLUSTER", "COUNTKEYSINSLOT", 1]];
    return (await (await cluster.connect(0, port)).pipeline(requests)).map(show).join("|");
  };
  assertMatch(await ask(), /redis_mode:standalone.*cluster_enabled:0.*mode standalone.*(\|-ERR [\w ]+ disabled){2}$/s);
  assertMatch(await ask(CLUSTER_PORT), /redis_mode:cluster.*cluster_enabled:1.*mode cluster.* 18102 .*\|0$/s);
});

Deno.test("CLIENT INFO counts the watched keys, and CLIENT KILL refuses an age that all clients have", async () => {
  await using cluster = await SimCluster.start(racks(3));
  await cluster.ready();
  const client = await cluster.connect(1);
  await client.call("WATCH", "a", "b");
  assertMatch((await client.pipeline([["CLIENT", "INFO"]]))[0]!.text, / watch=2 /);
  await client.call("UNWATCH");
  assertMatch((await client.pipeline([["CLIENT", "INFO"]]))[0]!.text, / watch=0 /);
  for (const age of [0, -5]) {
    assertEquals(await cluster.call(0, "CLIENT", "KILL", "MAXAGE", age), "-ERR maxage should be greater than 0");
  }
  assertMatch(await cluster.call(0, "CLIENT", "KILL", "MAXAGE", "1".repeat(20)), /not an integer or out of range/);
});

Deno.test("no write at any node takes effect after the reply to CLIENT PAUSE", async () => {
  await using cluster = await SimCluster.start([...racks(3), ...racks(1, 1, "dc2")], { delayMs: 10 });
  await cluster.ready();
  const writers = await Array.fromAsync(cluster.nodes.keys(), (node) => cluster.connect(node));
  const operators = [await cluster.connect(0), await cluster.connect(3)];
  const answered = () => writers.reduce((sum, { arrived }) => sum + arrived.length, 0);
  let sent = 0;
  for (let step = 0; operators.some(({ arrived }) => arrived.length === 0); step++, sent += writers.length) {
    for (const writer of writers) writer.send([["INCR", "n"]]);
    for (const operator of step === 20 ? operators : []) operator.send([["CLIENT", "PAUSE", 60_000, "WRITE"]]);
    await cluster.clock.run(3);
  }
  assertEquals(operators.map(({ arrived }) => show(arrived[0]!)), ["OK", "OK"]);
  const paused = answered();
  await cluster.clock.run(2000);
  assertEquals([await cluster.call(2, "GET", "n"), answered()], [`${paused}`, paused]);
  assertEquals(await cluster.call(1, "CLIENT", "UNPAUSE"), "OK");
  await cluster.clock.until(() => answered() === sent);

  const queued = await (await cluster.connect(0)).pipeline([["MULTI"], ["CLIENT", "PAUSE", 10], ["EXEC"]]);
  assertMatch(queued.map(show).join(), /not allowed inside a transaction, because it concerns all nodes/);
  await cluster.crash(2);
  assertMatch(
    await cluster.call(0, "CLIENT", "PAUSE", 10),
    /^-ERR Dynomite: No confirmation from \S+, so writes may go on/,
  );
});
