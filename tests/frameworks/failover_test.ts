/**
 * The rows of "Connect your application" in docs/clients/connect.md, on three racks of two nodes: all applications use the same
 * node, which is then killed. Each prints its longest pause, which depends on the machine.
 */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import type { Machine } from "../support/cluster/machine.ts";
import type { RealCluster } from "../support/cluster/real_cluster.ts";
import { seesPreferredPrimaries } from "../support/cluster/redis_racks.ts";
import { documents, sectionsOf } from "../support/documents.ts";
import {
  type Address,
  balancedApp,
  buildGoApp,
  clusterApps,
  programApp,
  pythonApp,
  sentinelApps,
} from "../support/failover_clients.ts";
import { freePort, until } from "../support/program.ts";
import { isInstalled, LOOPBACK_ADDRESSES, startOnFreePort, testWith } from "../support/real_servers.ts";
import type { RespClient } from "../support/resp_client.ts";
import { runTool } from "../support/run_tool.ts";

/** Keeps the ports below those that the system chooses for connections. */
const PORT_OFFSET = 700;
/** Writes of each application before the node is killed, and after it. */
const WRITES = 20;
const GO_NEEDS = ["go", "golang-gopkg-redis.v5-dev"];

/**
 * Waits until all nodes have the same map, with all of them, and the first primaries have handed over to the preferred
 * ones. Returns the index of the master of the key `foo`.
 */
async function findMaster(cluster: RealCluster): Promise<number> {
  let masters: string[] = [];
  await until("all nodes have the same map", async () => {
    const arePreferred = await Promise.all(cluster.nodes.map((_, i) => seesPreferredPrimaries(cluster, i)));
    const maps = await Promise.all(cluster.nodes.map(async (_, i) => {
      using client = await cluster.node(i).connect();
      // A write waits until its key has a primary.
      await client.call("DEL", "foo", "bar");
      return (await client.call("CLUSTER", "SLOTS")).items ?? [];
    }));
    masters = maps.map((ranges) => ranges.map(({ items }) => items![2]!.items![0]!.text).join());
    const isWhole = maps.every((ranges) => ranges.length === 2 && ranges.every(({ items }) => items!.length === 5));
    return isWhole && new Set(masters).size === 1 && arePreferred.every(Boolean);
  });
  return cluster.nodes.findIndex(({ host }) => host === masters[0]!.split(",")[1]);
}

/** Starts HAProxy with the configuration that docs/clients/connect.md shows. It prefers the first node. */
function startBalancer(nodes: readonly Machine[], folder: string) {
  const { blocks } = sectionsOf(documents["docs/clients/connect.md"]!).find(({ heading }) =>
    heading === "Load balancer"
  )!;
  const lines = blocks[0]!.text.split("\n").filter((line) => !/^\s*server /.test(line));
  const shown = /^\s*server .*$/m.exec(blocks[0]!.text)![0];
  const servers = nodes.map(({ host, port, statsPort }, i) =>
    shown.replace(/server \S+ \S+/, `server node${i} ${host}:${port}`).replace("22222", String(statsPort)) +
    (i === 0 ? "" : " backup")
  );
  return startOnFreePort(freePort(), undefined, undefined, (port) => {
    const path = `${folder}/haproxy.cfg`;
    Deno.writeTextFileSync(path, `${[...lines, ...servers].join("\n").replace(/bind .*/, `bind 127.0.0.1:${port}`)}\n`);
    return { program: "haproxy", args: ["-db", "-f", path], endSignal: "SIGKILL" };
  });
}

/**
 * Pauses the Go application. go-redis 5 panics if the connection that it has just opened to resubscribe
 * is reset, which can happen while the system closes the sockets of any killed server.
 */
async function pauseGoApp(observer: RespClient): Promise<Disposable> {
  const pid = Number((await observer.call("GET", "go:pid")).text);
  assert(pid > 0, "the Go application has stored its process ID");
  Deno.kill(pid, "SIGSTOP");
  await until("the Go application is paused", () => /^State:\s+T/m.test(Deno.readTextFileSync(`/proc/${pid}/status`)));
  return { [Symbol.dispose]: () => Deno.kill(pid, "SIGCONT") };
}

async function checkTools({ host, port }: Address): Promise<void> {
  const target = ["-h", host, "-p", String(port)];
  const check = await runTool("redis-cli", ["--cluster", "check", `${host}:${port}`]);
  assertEquals(check.code, 0, check.stdout);
  assertEquals(check.stdout.match(/8192 slots \| 2 slaves/g)?.length, 2, check.stdout);
  assertStringIncludes(check.stdout, "All nodes agree about slots configuration");
  assertStringIncludes(check.stdout, "All 16384 slots covered");
  // The keys have different masters. Without -c, redis-cli shows the error.
  const atClusterPort = ["-h", host, "-p", String(port + PORT_OFFSET)];
  const commands = "SET foo 1\nSET bar 2\nGET foo\nGET bar\n";
  await until("a key is moved", async () => /MOVED/.test((await runTool("redis-cli", atClusterPort, commands)).stdout));
  for (const address of [target, atClusterPort]) {
    const { stdout } = await runTool("redis-cli", ["-c", ...address], commands);
    assertEquals(stdout.replace(/^-> Redirected .*\n/gm, ""), "OK\nOK\n1\n2\n");
  }
  const bench = await runTool("redis-benchmark", [
    ...target,
    "--cluster",
    "-n",
    "500",
    "-c",
    "4",
    "-t",
    "set,get",
    "-q",
  ]);
  assertEquals(bench.code, 0, bench.stderr);
  assertMatch(
    bench.stdout,
    /Cluster has 2 master nodes[^]*SET: \S+ requests per second[^]*GET: \S+ requests per second/,
  );
}

testWith(
  [LOOPBACK_ADDRESSES, "redis-cli", "redis-benchmark", "python3-redis", "haproxy"],
  "applications go on without a lost write when their node is killed",
  async (test) => {
    await using stack = new AsyncDisposableStack();
    const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
    if (GO_NEEDS.every(isInstalled)) await buildGoApp(`${folder}/app`);
    const locations = ["r1", "r2", "r3"].flatMap((rack) => [0, 2 ** 31].map((token) => ({ rack, tokens: [token] })));
    const cluster = stack.use(
      await startConfiguredCluster(locations, [
        "redis_cluster: true",
        `redis_cluster_port_offset: ${PORT_OFFSET}`,
        "hash: redis_slots",
        // Sentinel clients use the first node of their list, which is the one that is killed.
        "sentinel_spread: true",
        // A busy machine must not cause a takeover. That of a killed node doesn't wait for it.
        "primary_timeout: 10000",
        "read_consistency: dc_quorum",
        "write_consistency: dc_quorum",
      ]),
    );
    await findMaster(cluster);
    await test.step("redis-cli and redis-benchmark work in cluster mode", () => checkTools(cluster.node(0)));

    const victim = await findMaster(cluster);
    const nodes = [0, 1, 2].map((i) => cluster.node((victim + i) % cluster.nodes.length));
    const balancer = stack.use(await startBalancer(nodes, folder));
    const goApp = programApp("go-redis 5 sentinel", GO_NEEDS, `${folder}/app`);
    const apps = [
      ...clusterApps,
      ...sentinelApps,
      goApp,
      pythonApp("redis-py 4 with DNS", "dns"),
      balancedApp,
    ];
    const running = new Set(apps.filter(({ needs }) => needs.every(isInstalled)));
    const outcomes = new Map([...running].map((app) => {
      const outcome = app.run((app === balancedApp ? [balancer] : nodes).map(({ host, port }) => ({ host, port })));
      // Its step shows the error.
      outcome.catch(() => running.delete(app));
      return [app, outcome];
    }));

    using observer = await cluster.node((victim + 1) % cluster.nodes.length).connect();
    const countOf = async (name: string) => Number((await observer.call("SCARD", `{foo}${name}`)).text);
    const untilAllHaveWritten = async () => {
      for (const app of running) {
        let first = NaN;
        await until(`${app.name} writes`, async () => {
          const count = await countOf(app.name);
          if (Number.isNaN(first)) first = count;
          return count >= first + WRITES || !running.has(app);
        });
      }
    };
    await untilAllHaveWritten();
    {
      using _paused = running.has(goApp) ? await pauseGoApp(observer) : undefined;
      await cluster.node(victim).crash();
    }
    await untilAllHaveWritten();
    assertEquals((await observer.call("SET", "{foo}stop", 1)).text, "OK");
    for (const app of apps) {
      const fn = async () => {
        const { written, pauseMs } = await outcomes.get(app)!;
        assert(written >= 2 * WRITES);
        assertEquals(await countOf(app.name), written);
        console.log(`${app.name}: longest pause ${Math.round(pauseMs)} ms`);
      };
      await test.step({ name: app.name, ignore: !outcomes.has(app), fn });
    }
  },
  { sanitizeOps: false, sanitizeResources: false },
);
