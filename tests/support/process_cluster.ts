/**
 * A cluster with one process per node, on the addresses 127.0.0.1, 127.0.0.2, ... The configuration files list all
 * nodes as seeds, and differ only in the addresses, rack, datacenter and tokens of the node.
 *
 *     await using cluster = await ProcessCluster.start([{ rack: "r1", tokens: [0] }, { rack: "r2", tokens: [0] }]);
 *     using client = await cluster.connect(1);
 */
import { freePort, type Launch, Program, until } from "./program.ts";
import { RespClient } from "./resp_client.ts";

export interface ProcessLocation {
  readonly datacenter?: string;
  readonly rack: string;
  readonly tokens: readonly number[];
  /** Port of the node's Redis server. Default: the embedded engine. */
  readonly redisPort?: number;
  /** The embedded engine stores its data in a file. */
  readonly isDurable?: boolean;
  /** The host of `dyn_listen`. Default: the node's address. */
  readonly dynListenHost?: string;
  /** Added to its configuration file. */
  readonly lines?: readonly string[];
}

interface ProcessNode {
  readonly host: string;
  readonly port: number;
  readonly statsPort: number;
  readonly confPath: string;
  program: Program;
}

export class ProcessCluster implements AsyncDisposable {
  readonly nodes: ProcessNode[] = [];
  readonly #folder: string;

  private constructor(folder: string) {
    this.#folder = folder;
  }

  /** Starts the nodes and waits until they are connected. `lines` are added to every configuration file. */
  static async start(
    locations: readonly ProcessLocation[],
    lines: readonly string[] = [],
    launch?: Launch,
  ): Promise<ProcessCluster> {
    const cluster = new ProcessCluster(await Deno.makeTempDir({ prefix: "dynomite_cluster_" }));
    const hosts = locations.map((_, i) => `127.0.0.${i + 1}`);
    const peerPorts = locations.map(() => freePort());
    const seeds = locations.map(({ datacenter = "dc1", rack, tokens }, i) =>
      `${hosts[i]}:${peerPorts[i]}:${rack}:${datacenter}:${tokens.join(",")}`
    );
    try {
      const nodes = await Promise.all(locations.map(async (location, i): Promise<ProcessNode> => {
        const host = hosts[i]!;
        const port = freePort();
        const statsPort = freePort();
        const confPath = `${cluster.#folder}/node${i + 1}.yml`;
        const embedded = location.isDurable ? `embedded:${cluster.#folder}/node${i + 1}.db` : "embedded";
        const text = [
          "dyn_o_mite:",
          `  listen: ${host}:${port}`,
          `  dyn_listen: ${location.dynListenHost ?? host}:${peerPorts[i]}`,
          `  stats_listen: ${host}:${statsPort}`,
          `  servers: [${location.redisPort === undefined ? embedded : `127.0.0.1:${location.redisPort}:1`}]`,
          `  datacenter: ${location.datacenter ?? "dc1"}`,
          `  rack: ${location.rack}`,
          `  tokens: "${location.tokens.join(",")}"`,
          "  dyn_seeds:",
          ...seeds.map((seed) => `    - "${seed}"`),
          ...[...lines, ...location.lines ?? []].map((line) => `  ${line}`),
          "",
        ].join("\n");
        await Deno.writeTextFile(confPath, text);
        const program = await Program.start(["-c", confPath], cluster.#folder, [], launch);
        return { host, port, statsPort, confPath, program };
      }));
      cluster.nodes.push(...nodes);
      for (const [i, { host }] of nodes.entries()) {
        const isLinked = async () => (await cluster.stats(i)).peer_connections === nodes.length - 1;
        await until(`${host} is connected to all other nodes`, isLinked);
      }
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return cluster;
  }

  connect(index: number): Promise<RespClient> {
    const { host, port } = this.nodes[index]!;
    return RespClient.connect(port, 2, host);
  }

  /** Sends a request to a node's stats port. */
  async fetch(
    index: number,
    path: string,
    method = "GET",
  ): Promise<{ readonly status: number; readonly body: string }> {
    const { host, statsPort } = this.nodes[index]!;
    const response = await fetch(`http://${host}:${statsPort}${path}`, { method });
    return { status: response.status, body: await response.text() };
  }
  /** The counters of a node, from its stats port. */
  async stats(index: number): Promise<Readonly<Record<string, number>>> {
    return JSON.parse((await this.fetch(index, "/info")).body).dyn_o_mite;
  }

  /** Ends a node with SIGKILL. */
  async crash(index: number): Promise<void> {
    await this.nodes[index]!.program[Symbol.asyncDispose]();
  }
  /** Ends a node with SIGTERM. */
  async stop(index: number): Promise<void> {
    const { program } = this.nodes[index]!;
    program.kill("SIGTERM");
    await program.ended();
  }
  /** Starts a node again that has ended, with the same configuration file. */
  async restart(index: number, launch?: Launch): Promise<void> {
    const node = this.nodes[index]!;
    node.program = await Program.start(["-c", node.confPath], this.#folder, [], launch);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map(({ program }) => program[Symbol.asyncDispose]()));
    await Deno.remove(this.#folder, { recursive: true });
  }
}
