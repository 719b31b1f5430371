/** The machines of a fixture, while a release writes it or a test opens it. */
import type { Version } from "../../../core/contracts/cluster_version.ts";
import type { Machine } from "../cluster/machine.ts";
import { freeClientPort, RealCluster } from "../cluster/real_cluster.ts";
import { freePort, ownCommand } from "../program.ts";
import { type RealServer, REDIS_7_0, startRedis } from "../real_servers.ts";
import { RespClient } from "../resp_client.ts";
import { HANG_MS, until } from "../until.ts";
import { checkRows, type Row, writeRows } from "./contents.ts";

export interface Machines {
  readonly count: number;
  /**
   * The files name the peers, so their ports are fixed: this one and the next 199. Those from 9,000 to 10,999 are below
   * all that `freePort` and `freeClientPort` return.
   */
  readonly firstPort: number;
  /** Each machine has a `node.yml` instead of `--host`. */
  readonly isStatic?: boolean;
  /** Each machine has a Redis server. */
  readonly hasServers?: boolean;
}

export class StoredCluster extends RealCluster {
  /** The password of the user `default`, if it has one. */
  password: string | undefined;
  readonly #machines: Machines;
  readonly #servers = new Map<Machine, RealServer>();

  /** `release` writes or wrote the files. `program` runs the nodes. */
  static async open(machines: Machines, release: Version, program = ownCommand): Promise<StoredCluster> {
    const lock = await lockPorts(machines.firstPort);
    const cluster = new StoredCluster(machines, release);
    cluster.defer(() => Promise.resolve(lock.close()));
    for (let i = 1; i <= machines.count; i++) {
      const port = freeClientPort();
      // The next free port stays unused, because a second worker takes it for cluster clients.
      freePort();
      cluster.add({ name: `node${i}`, port, peerPort: machines.firstPort + 10 * i }).program = program;
    }
    return cluster;
  }

  private constructor(machines: Machines, readonly release: Version) {
    super();
    this.#machines = machines;
  }

  /** Starts a node with only its files and `flags`, and the ports that no other node knows. */
  async start(node: Machine, ...flags: string[]): Promise<void> {
    if (this.#machines.hasServers) {
      const server = await startRedis({ ...REDIS_7_0, folder: node.disk });
      this.defer(() => server.stop());
      this.#servers.set(node, server);
      flags.push(`--servers=127.0.0.1:${server.port}`);
    }
    const files = this.#machines.isStatic ? "-c node.yml" : "--data node.db";
    node.start([files, `--port=${node.port}`, `--stats-port=${node.statsPort}`, ...flags].join(" "));
    await node.process.serving();
  }

  /** Stops a node, and then its server, which saves its keys. */
  async stop(node: Machine, signal: Deno.Signal = "SIGTERM"): Promise<void> {
    await node.stop(signal);
    const server = this.#servers.get(node);
    if (server === undefined) return;
    using client = await RespClient.connect(server.port);
    await client.call("SAVE");
    await server.stop();
  }

  async untilReady(nodes: readonly Machine[] = this.nodes): Promise<void> {
    for (const node of nodes) await until(`${node.name} is ready`, () => node.isReady());
  }

  /** Runs a command for operators at the first machine, and returns its output. */
  operate(line: string): Promise<string> {
    const node = this.node(0);
    return node.succeed(`${line} ${this.#machines.isStatic ? node.statsAddress : "--data node.db"} --timeout=30000`);
  }

  connect(node: Machine): Promise<RespClient> {
    return node.connect(this.password);
  }
  async write(node: Machine, rows: readonly Row[]): Promise<void> {
    using client = await this.connect(node);
    await writeRows(client, this.release, rows);
  }
  async check(node: Machine, rows: readonly Row[]): Promise<void> {
    using client = await this.connect(node);
    await checkRows(client, this.release, rows).catch((error) => {
      throw new Error(`at ${node.name}: ${error.message}`);
    });
  }
}

/** Waits while another run of the tests uses the ports from `port` on. They are ours until the result is closed. */
async function lockPorts(port: number): Promise<Deno.Listener> {
  let lock: Deno.Listener | undefined;
  await until(`port ${port} is free`, () => {
    try {
      lock = Deno.listen({ hostname: "127.0.0.1", port });
    } catch (error) {
      if (!(error instanceof Deno.errors.AddrInUse)) throw error;
    }
    return lock !== undefined;
  }, 5 * HANG_MS);
  return lock!;
}
