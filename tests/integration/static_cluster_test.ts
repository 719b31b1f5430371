/** Static nodes as processes: their node files beside servers and workers, and their watchdogs. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { Machine } from "../support/cluster/machine.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { freePorts, until } from "../support/program.ts";
import { startMemcached, startRedis, testWith } from "../support/real_servers.ts";
import { ask, byRole, eventOf, exitCodeOf, faultyProgram, SECRET } from "../support/stalls.ts";

const QUORUM = { read_consistency: "dc_quorum", write_consistency: "dc_quorum" };

/** Starts the nodes from their files, and waits until their cluster version allows homes. */
async function startAll({ nodes }: RealCluster, flags = ""): Promise<void> {
  await Promise.all(nodes.map((node) => node.start(`-c node.yml${flags}`).process.serving()));
  for (const node of nodes) {
    await until(`${node.name} is ready`, () => node.isReady());
    await until("the version is agreed", async () => (await node.fetch("/topology")).body.includes('"0.8"'));
  }
}
/** Configures one machine in each of two datacenters. */
function twoDatacenters(optionsOf: (index: number) => Record<string, string | number>, workers = 1): RealCluster {
  const cluster = new RealCluster();
  const places = ["eu", "us"].map((datacenter) => ({ datacenter, port: freePorts(workers) }));
  const range = (port: number) => workers === 1 ? port : `${port}-${port + workers - 1}`;
  const seeds = JSON.stringify(places.map(({ datacenter, port }) => `127.0.0.1:${range(port)}:r1:${datacenter}:0`));
  for (const [i, { datacenter, port }] of places.entries()) {
    const place = { datacenter, rack: "r1", tokens: 0, dyn_listen: `127.0.0.1:${port}`, dyn_seeds: seeds, workers };
    cluster.add({ name: datacenter }).configure({ ...place, ...QUORUM, ...optionsOf(i) });
  }
  return cluster;
}
async function assertHomeOutlastsKill(cluster: RealCluster, flags: string, whileDown = async () => {}): Promise<void> {
  await startAll(cluster, flags);
  await cluster.node(0).succeed(`home lock: us -c node.yml${flags}`);
  await Promise.all(cluster.nodes.map((node) => node.crash()));
  await whileDown();
  await startAll(cluster, flags);
  for (const node of cluster.nodes) {
    assertStringIncludes(
      await node.succeed("home --list -c node.yml"),
      'us is the home of the keys that begin with "lock:"',
    );
  }
}
async function assertOneHolder({ nodes }: RealCluster): Promise<void> {
  const commands = Array.from({ length: 50 }, (_, i) => ["SET", `lock:${i}`, 1, "NX"]);
  const replies = await Promise.all(nodes.map(async (node) => {
    using client = await node.connect();
    return await client.pipeline(commands);
  }));
  assertEquals(commands.map((_, i) => replies.filter((all) => all[i]!.text === "OK").length), commands.map(() => 1));
}

testWith(["redis-server"], "without --data, both sides of an outage keep their backlog through a restart", async () => {
  await using stack = new AsyncDisposableStack();
  const servers = [stack.use(await startRedis()), stack.use(await startRedis())];
  await using cluster = twoDatacenters((i) => ({ servers: `127.0.0.1:${servers[i]!.port}:1` }));
  await cluster.explain(async () => {
    await startAll(cluster);
    for (const node of cluster.nodes) await node.stop();
    for (const node of cluster.nodes) {
      await node.startFromFile();
      await until(`${node.name} is ready`, () => node.isReady());
      using client = await node.connect();
      // More than the server retains of the log.
      for (let i = 0; i < 40; i++) assertEquals((await client.call("SET", node.name, ".".repeat(1e6))).text, "OK");
      assertEquals((await client.call("INCR", "counter")).text, "1");
      await node.stop();
    }
    await startAll(cluster);
    for (const node of cluster.nodes) {
      using client = await node.connect();
      await until(`${node.name} has both increments`, async () => (await client.call("GET", "counter")).text === "2");
    }
  });
});

for (const [program, startServer] of [["redis-server", startRedis], ["memcached", startMemcached]] as const) {
  for (const hasData of [false, true]) {
    const name = `a home outlasts all static nodes${hasData ? ", and with --data their servers" : ""} (${program})`;
    testWith([program], name, async () => {
      await using stack = new AsyncDisposableStack();
      const servers = [await startServer(), await startServer()];
      stack.defer(async () => void await Promise.all(servers.map((server) => server[Symbol.asyncDispose]())));
      const store = { data_store: program === "memcached" ? program : "redis", replication: "ordered" };
      const cluster = stack.use(twoDatacenters((i) => ({ ...store, servers: `127.0.0.1:${servers[i]!.port}:1` })));
      await cluster.explain(async () => {
        await assertHomeOutlastsKill(cluster, hasData ? " --data node" : "", async () => {
          for (const [i, server] of hasData ? servers.entries() : []) {
            await server[Symbol.asyncDispose]();
            servers[i] = await startServer({ port: server.port });
          }
        });
        if (program === "redis-server") await assertOneHolder(cluster);
        const files = [...Deno.readDirSync(cluster.node(0).disk)].map(({ name }) => name).sort();
        assertEquals(files, hasData ? ["node.cluster", "node.yml"] : ["node.yml"]);
      });
    });
  }
}

Deno.test("a home outlasts all workers of a static cluster", { ignore: Deno.build.os !== "linux" }, async () => {
  await using cluster = twoDatacenters(() => ({ servers: "embedded:node.db" }), 2);
  await cluster.explain(async () => {
    await assertHomeOutlastsKill(cluster, "");
    await assertOneHolder(cluster);
  });
});

Deno.test("a single machine keeps its users with any number of workers", {
  ignore: Deno.build.os !== "linux",
}, async () => {
  await using machine = new Machine();
  for (const [i, workers] of [1, 2, 1].entries()) {
    await machine.startWith({ servers: "embedded:node.db", workers });
    using client = await machine.connect();
    // A worker without keys would have to join the other one's ring first.
    const replies = await client.pipeline(Array.from({ length: 40 }, (_, key) => ["INCR", key]));
    assertEquals(replies.map(({ text }) => text), replies.map(() => `${i + 1}`));
    assertEquals(await ask(client, "ACL", "SETUSER", `user${i}`), "OK");
    assertEquals((await client.call("ACL", "USERS")).items!.length, i + 2);
    assertEquals(await machine.stop(), 0);
  }
  assertEquals(
    [...Deno.readDirSync(machine.disk)].map(({ name }) => name).filter((name) => name.endsWith(".cluster")),
    [
      "node.db.cluster",
    ],
  );
});

Deno.test("--data in front of a server refuses a data file, and a path that can't be written", async () => {
  await using machine = new Machine();
  await machine.startWith({ servers: "embedded:node.db" });
  await machine.stop();
  const refusalOf = async (data: string) => {
    const { code, stderr } = await machine.runWith({ servers: "127.0.0.1:1:1" }, "--data", data);
    assertEquals(code, 1);
    return stderr;
  };
  assertStringIncludes(await refusalOf("node.db"), "has the data of the embedded engine. To use that data, add --set");
  assertStringIncludes(await refusalOf("missing/node"), "cannot use the file missing/node.cluster");
});

Deno.test("ACL LOAD brings a replaced password back on no static node", async () => {
  await using cluster = twoDatacenters(() => ({ requirepass: "old", aclfile: "users.acl", allow_c_peers: "true" }));
  for (const node of cluster.nodes) {
    Deno.writeTextFileSync(`${node.disk}/users.acl`, "user ann on >pw +@all\n");
    node.password = "old";
  }
  await cluster.explain(async () => {
    await startAll(cluster);
    using first = await cluster.node(0).connect("old");
    assertEquals(await ask(first, "CONFIG", "SET", "requirepass", "new"), "OK");
    using second = await cluster.node(1).connect("new");
    assertEquals(await ask(second, "ACL", "LOAD"), "OK");
    for (const node of cluster.nodes) {
      using client = await node.connect();
      assertStringIncludes(await ask(client, "AUTH", "old"), "WRONGPASS");
      assertEquals(await ask(client, "AUTH", "new"), "OK");
    }
  });
});

Deno.test("a static node with a damaged file reports that it waits, and resyncs when the other rack is up", async () => {
  await using cluster = new RealCluster();
  const [first, second] = [cluster.add(), cluster.add()];
  const seeds = JSON.stringify(cluster.nodes.map(({ peerAddress }, i) => `${peerAddress}:r${i}:dc1:0`));
  for (const [i, node] of cluster.nodes.entries()) {
    const place = { datacenter: "dc1", rack: `r${i}`, tokens: 0, dyn_listen: node.peerAddress, dyn_seeds: seeds };
    node.configure({ ...place, ...QUORUM, servers: "embedded:node.db" });
  }
  await cluster.explain(async () => {
    await startAll(cluster);
    using writer = await first.connect();
    assertEquals(await ask(writer, "SET", "key", "marked-value"), "OK");
    await Promise.all([first.stop(), second.stop()]);
    const bytes = Deno.readFileSync(`${first.disk}/node.db`);
    bytes[new TextDecoder("latin1").decode(bytes).lastIndexOf("marked-value")]! ^= 1;
    Deno.writeFileSync(`${first.disk}/node.db`, bytes);

    await first.start("-c node.yml").says("waiting for the other racks");
    const bodyOf = () => first.fetch("/readyz").then(({ body }) => body, () => "");
    await until("the stats port has the reason", async () => (await bodyOf()).includes("its damaged data file"));
    second.start("-c node.yml");
    await until("the node is ready", () => first.isReady());
    using reader = await first.connect();
    assertEquals(await ask(reader, "GET", "key"), "marked-value");
  });
});

for (const hasSecret of [false, true]) {
  Deno.test(`a stalled static node exits${hasSecret ? ", and with a secret warns the next primary" : ""}`, async () => {
    await using cluster = new RealCluster();
    const nodes = [cluster.add(), cluster.add(), cluster.add()];
    const seeds = JSON.stringify(nodes.map(({ peerAddress }, i) => `${peerAddress}:r${i}:dc1:0`));
    for (const [i, node] of nodes.entries()) {
      const place = { datacenter: "dc1", rack: `r${i}`, tokens: 0, dyn_listen: node.peerAddress, dyn_seeds: seeds };
      node.configure({ ...place, ...QUORUM, watchdog_timeout: "5s", ...hasSecret && { secret: SECRET } });
      node.program = faultyProgram;
    }
    await cluster.explain(async () => {
      await startAll(cluster);
      const [primary, second, third] = await byRole(cluster);
      using culprit = await primary.connect();
      const lost = ask(culprit, "SET", "bug:spin", "1");
      if (hasSecret) {
        assertStringIncludes(await eventOf(third), `refuses SET "bug:spin", which has stalled ${primary.peerAddress}`);
        using other = await second.connect();
        assertStringIncludes(await ask(other, "SET", "bug:spin", "2"), "is refused until that node is back");
      }
      assertEquals([await exitCodeOf(primary), await lost], [137, ""]);
      assertMatch(primary.output, /stuck for 5 s in SET "bug:spin" .*exiting, because watchdog_timeout/);
      assert(second.isRunning && third.isRunning);
    });
  });
}
