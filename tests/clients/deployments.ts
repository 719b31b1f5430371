/** What the libraries run against: clusters with `--host`, and Redis for comparison. */
import { assertEquals } from "@std/assert";
import type { Machine } from "../support/cluster/machine.ts";
import { freeClientPort, RealCluster } from "../support/cluster/real_cluster.ts";
import { freePort, until } from "../support/program.ts";
import { startProcess, startRedis } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";

export const REDIS = "redis-server-8.8";

export interface Deployment {
  /** For the test programs. Lists have the form `HOST:PORT,HOST:PORT`. */
  readonly env: {
    readonly NODES: string;
    readonly CLUSTER_NODES: string;
    readonly SENTINELS: string;
    /** For Lettuce, which needs dedicated ports. */
    readonly SENTINEL_PORTS: string;
    /** Dyno's token map and location. With these, it needs neither Eureka nor a cloud's metadata. */
    readonly TOKEN_MAP: string;
    readonly LOCAL_DATACENTER: string;
    readonly LOCAL_RACK: string;
  };
  /** Kills what the clients are connected to. */
  kill(): Promise<void>;
  /** Adds the nodes' logs to an error. */
  explain(test: () => Promise<void>): Promise<void>;
}

function temporaryFolder(stack: AsyncDisposableStack): string {
  return stack.adopt(Deno.makeTempDirSync(), (path) => Deno.remove(path, { recursive: true }));
}

/** Three racks, with the README's flags and a sentinel port. Each node has its own address, as Dyno requires. */
export async function startNodes(stack: AsyncDisposableStack, count: number): Promise<Deployment> {
  const [port, peerPort, statsPort, sentinelPort] = [freeClientPort(), freePort(), freePort(), freePort()];
  const clusterPort = port + 10_000;
  const cluster = stack.use(new RealCluster());
  const machines = Array.from(
    { length: count },
    (_, i) => cluster.add({ host: `127.0.0.${i + 2}`, port, peerPort, statsPort }),
  );
  const first = machines[0]!;
  const rackOf = (machine: Machine) => `dc1${"abc"[machines.indexOf(machine) % 3]}`;
  const listOf = (port: number) => machines.map(({ host }) => `${host}:${port}`).join();
  const machineAt = (host: string) => machines.find((machine) => machine.host === host)!;
  const ask = async (port: number, ...args: string[]) => {
    using client = await RespClient.connect(port, 2, first.host);
    return (await client.call(...args)).items!;
  };
  const findMaster = async () =>
    machineAt((await ask(port, "SENTINEL", "get-master-addr-by-name", "mymaster"))[0]!.text);
  await cluster.explain(async () => {
    for (const machine of machines) {
      await machine.start(
        `--host ${machine.peerAddress} --data node.db --rack ${rackOf(machine)} --port ${port} ` +
          `--stats-port ${statsPort} --secret ${"5e".repeat(20)} --standalone-port ` +
          `--set sentinel_port_offset=${sentinelPort - port}` +
          (machine === first ? "" : ` --join ${first.peerAddress}`),
      ).ready();
    }
    await first.reports(`healthy: dc1 has ${count} nodes and 3 copies of each key`);
  });
  return {
    env: {
      NODES: listOf(port),
      CLUSTER_NODES: listOf(clusterPort),
      SENTINELS: listOf(port),
      SENTINEL_PORTS: listOf(sentinelPort),
      TOKEN_MAP: `http://{hostname}:${statsPort}/REST/v1/admin/cluster_describe`,
      LOCAL_DATACENTER: "dc1",
      LOCAL_RACK: rackOf(await findMaster()),
    },
    async kill() {
      const master = await findMaster();
      const shards = (await ask(clusterPort, "CLUSTER", "SLOTS"))
        .map(({ items }) => items!.slice(2).map(({ items }) => machineAt(items![0]!.text)));
      // If the sentinels' master is no primary, cluster clients lose the primary of another shard.
      const isPrimary = shards.some(([primary]) => primary === master);
      const other = isPrimary ? undefined : shards.find((replicas) => !replicas.includes(master))?.[0];
      await Promise.all([master.stop("SIGKILL"), other?.stop("SIGKILL")]);
    },
    explain: (test) => cluster.explain(test),
  };
}

/** A server with a sentinel, and one in cluster mode. Killed servers restart from their append-only files. */
export async function startPlainRedis(stack: AsyncDisposableStack): Promise<Deployment> {
  const host = "127.0.0.1";
  const clusterArgs = ["--cluster-enabled", "yes", "--cluster-port", `${freePort()}`, "--cluster-announce-ip", host];
  const options = [[], clusterArgs].map((args) => ({
    program: REDIS,
    port: freePort(),
    folder: temporaryFolder(stack),
    args: [...args, "--appendonly", "yes", "--appendfsync", "no"],
  }));
  const start = () => Promise.all(options.map(async (one) => stack.use(await startRedis(one))));
  const servers = await start();
  const [port, clusterPort, sentinelPort] = [options[0]!.port, options[1]!.port, freePort()];

  const file = `${temporaryFolder(stack)}/sentinel.conf`;
  await Deno.writeTextFile(file, `bind ${host}\nport ${sentinelPort}\nsentinel monitor mymaster ${host} ${port} 1\n`);
  stack.use(await startProcess({ program: REDIS, args: [file, "--sentinel"], endSignal: "SIGKILL" }, "+monitor"));
  using client = await RespClient.connect(clusterPort);
  assertEquals((await client.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)).text, "OK");
  await until("the cluster is up", async () => (await client.call("CLUSTER", "INFO")).text.includes("state:ok"));

  const tokens = [{ token: "0", hostname: host, ip: host, zone: "dc1a", dc: "dc1", port: `${port}` }];
  const map = stack.use(Deno.serve({ hostname: host, port: freePort(), onListen() {} }, () => Response.json(tokens)));
  return {
    env: {
      NODES: `${host}:${port}`,
      CLUSTER_NODES: `${host}:${clusterPort}`,
      SENTINELS: `${host}:${sentinelPort}`,
      SENTINEL_PORTS: `${host}:${sentinelPort}`,
      TOKEN_MAP: `http://{hostname}:${map.addr.port}/`,
      LOCAL_DATACENTER: "dc1",
      LOCAL_RACK: "dc1a",
    },
    async kill() {
      await Promise.all(servers.map((server) => server.stop("SIGKILL")));
      await start();
    },
    explain: (test) => test(),
  };
}
