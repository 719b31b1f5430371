/** Three copies of the data, as `deno task bench replicas` compares them. */
import { CertificateFolder, TestAuthority } from "../support/certificates.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { freePort, until } from "../support/program.ts";
import { pathOf, startMemcached, startRedis } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import {
  baselineLauncher,
  type Launcher,
  ORIGINAL,
  originalLauncher,
  ownLauncher,
  startFloor,
  startNode,
} from "./contenders.ts";
import type { WaitCommand } from "./waiting_writers.ts";

export interface Deployment {
  /** Where clients connect. With several, each gets an equal share. */
  readonly ports: readonly number[];
  /** The client ports of all nodes, if each of them accepts writes. */
  readonly allPorts?: readonly number[];
  readonly statsPort?: number;
  /** All its servers. */
  readonly pids: readonly number[];
  /** The command that clients send behind their writes. */
  readonly waits?: WaitCommand;
  readonly isWriteOnly?: boolean;
  /** True if it has all commands that BullMQ needs. */
  readonly runsJobs?: boolean;
  /** True if it only does the work of a server, and its replies may be wrong. */
  readonly isModel?: boolean;
  readonly speaksMemcached?: boolean;
}

type Start = (folder: string, stack: AsyncDisposableStack) => Promise<Deployment>;

export const AOF = ["--appendonly", "yes"];

/** `usesTls`: between the servers. */
export function replicatedRedis(options: readonly string[] = [], usesTls = false, program?: string): Start {
  return async (folder, stack) => {
    const args = ["--repl-diskless-sync-delay", "0", "--client-output-buffer-limit", "replica 0 0 0", ...options];
    if (usesTls) {
      const files = stack.use(new CertificateFolder()).write("redis", await (await TestAuthority.create()).issue());
      args.push("--tls-cert-file", files.tlsCertFile, "--tls-key-file", files.tlsKeyFile);
      args.push("--tls-ca-cert-file", files.authorities, "--tls-replication", "yes");
    }
    const start = async (...more: string[]) =>
      stack.use(
        await startRedis({ program, folder: await Deno.makeTempDir({ dir: folder }), args: [...args, ...more] }),
      );
    const tlsPort = freePort();
    const master = await start(...usesTls ? ["--tls-port", String(tlsPort)] : []);
    const follow = ["--replicaof", "127.0.0.1", String(usesTls ? tlsPort : master.port)];
    const servers = [master, await start(...follow), await start(...follow)];
    using client = await RespClient.connect(master.port);
    await until("both replicas follow", async () => {
      return (await client.call("INFO", "replication")).text.match(/state=online/g)?.length === 2;
    });
    return { ports: [master.port], pids: servers.map(({ pid }) => pid), runsJobs: true };
  };
}
function withWait(start: Start, waits: WaitCommand = "WAIT 1 0"): Start {
  return async (...args) => ({ ...await start(...args), waits, isWriteOnly: true });
}

/** Three racks of one node. `isSpread`: clients use all nodes, and not only the first. */
function racks(launcher: Launcher, datastore: "embedded" | "Redis", level = "DC_ONE", isSpread = false): Start {
  return async (folder, stack) => {
    const peers = [1, 2, 3].map((rack) => ({ address: `127.0.0.1:${freePort()}`, rack }));
    const pids: number[] = [];
    const ports = await Promise.all(peers.map(async ({ address, rack }) => {
      const server = datastore === "Redis" ? stack.use(await startRedis()) : undefined;
      const seeds = peers.filter((peer) => peer.rack !== rack).map((peer) => `${peer.address}:r${peer.rack}:dc:100`);
      const options = (port: number) =>
        `  datacenter: dc
  rack: r${rack}
  tokens: '100'
  listen: 127.0.0.1:${port}
  dyn_listen: ${address}
  stats_listen: 127.0.0.1:${freePort()}
  dyn_seed_provider: simple_provider
  dyn_seeds:
${seeds.map((seed) => `  - ${seed}\n`).join("")}  data_store: 0
  servers:
  - ${server === undefined ? "embedded" : `127.0.0.1:${server.port}:1`}
  read_consistency: ${level}
  write_consistency: ${level}
`;
      const node = stack.use(await startNode(launcher, folder, options));
      pids.push(node.pid, ...server === undefined ? [] : [server.pid]);
      return node.port;
    }));
    await untilReplicated(ports);
    const runsJobs = !isSpread && launcher !== originalLauncher;
    return { ports: isSpread ? ports : ports.slice(0, 1), allPorts: ports, pids, runsJobs };
  };
}

/** The README's cluster: three nodes with data files, quorum reads and writes, and TLS between them. */
export function joined({ program, args, env = {} }: Launcher, ...more: string[]): Start {
  return async (_folder, stack) => {
    const machines = stack.use(new RealCluster());
    const nodes = [..."abc"].map((letter) => Object.assign(machines.get(letter), { env }));
    const flags = ["--data node.db --join a.example,b.example,c.example --secret", crypto.randomUUID(), ...more].join(
      " ",
    );
    await Promise.all(nodes.map((node) => node.start(`--host ${node.name} ${flags}`, [program, ...args]).ready()));
    await nodes[0]!.reports("healthy: dc1 has 3 nodes and 3 copies of each key");
    return {
      ports: [nodes[0]!.port],
      allPorts: nodes.map(({ port }) => port),
      statsPort: nodes[0]!.statsPort,
      pids: nodes.map(({ pid }) => pid!),
      runsJobs: true,
    };
  };
}

const joinedMemcached: Start = async (...args) => ({
  ...await joined(ownLauncher, "--set data_store=memcached")(...args),
  runsJobs: false,
  speaksMemcached: true,
});
/** Memcached doesn't replicate, so this is one copy. */
const memcachedServer: Start = async (_folder, stack) => {
  const { port, pid } = stack.use(await startMemcached({ args: ["-m", "512"] }));
  return { ports: [port], pids: [pid], speaksMemcached: true };
};

/** Three of floor_server.ts. */
function floor(datastore: "embedded" | "Redis", ...options: string[]): Start {
  return async (_folder, stack) => {
    const pids: number[] = [];
    const start = async (...more: string[]) => {
      const server = datastore === "Redis" ? stack.use(await startRedis()) : undefined;
      const process = stack.use(await startFloor(...options, ...more, ...server ? [`--server=${server.port}`] : []));
      pids.push(process.pid, ...server ? [server.pid] : []);
      return process.port;
    };
    const port = await start(`--follower=${await start("--silent")}`, `--follower=${await start("--silent")}`);
    return { ports: [port], pids, isWriteOnly: datastore === "Redis", isModel: true };
  };
}

async function untilReplicated([first, ...others]: readonly number[]): Promise<void> {
  using writer = await RespClient.connect(first!);
  for (const port of others) {
    using reader = await RespClient.connect(port);
    await until("a write reaches all racks", async () => {
      await writer.call("SET", "joined", "1");
      return (await reader.call("GET", "joined")).text === "1";
    });
  }
}

/** By their names. Those that are compared with each other are neighbours. */
export function deployments(baseline: string | undefined): Readonly<Record<string, Start>> {
  const before = baseline === undefined ? undefined : baselineLauncher(baseline);
  return {
    "standard cluster": joined(ownLauncher),
    ...before && { "baseline, standard cluster": joined(before) },
    "Redis, AOF, TLS, WAITAOF": withWait(replicatedRedis([...AOF, "--appendfsync", "always"], true), "WAITAOF 1 1 0"),
    "standard, faster options": joined(ownLauncher, "--set data_store_sync=normal --set read_lease=true"),
    "Redis, AOF": replicatedRedis(AOF),
    "Redis, AOF, TLS, WAIT 1": withWait(replicatedRedis(AOF, true)),
    "Redis, 2 replicas": replicatedRedis(),
    floor: floor("embedded"),
    "floor with log": floor("embedded", "--log"),
    "floor with log and engine": floor("embedded", "--log", "--engine"),
    embedded: racks(ownLauncher, "embedded"),
    ...before && { "baseline, embedded": racks(before, "embedded") },
    "embedded, clients at all nodes": racks(ownLauncher, "embedded", "DC_ONE", true),
    ...before && { "baseline, embedded, clients at all nodes": racks(before, "embedded", "DC_ONE", true) },
    "Redis, 2 replicas, WAIT 1": withWait(replicatedRedis()),
    "embedded, dc_quorum": racks(ownLauncher, "embedded", "DC_QUORUM"),
    ...before && { "baseline, embedded, dc_quorum": racks(before, "embedded", "DC_QUORUM") },
    "floor with Redis": floor("Redis"),
    "floor with log and Redis": floor("Redis", "--log"),
    "in front of Redis": racks(ownLauncher, "Redis"),
    ...before && { "baseline, in front of Redis": racks(before, "Redis") },
    ...originalLauncher && { [ORIGINAL]: racks(originalLauncher, "Redis") },
    "Memcached cluster": joinedMemcached,
    ...pathOf("memcached") !== undefined && { "Memcached, one copy": memcachedServer },
  };
}
