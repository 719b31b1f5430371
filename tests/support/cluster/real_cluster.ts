/**
 * The launcher of every cluster of real processes. It owns the machines, their folders and their servers. The other
 * files of this folder build the kinds of cluster on it.
 *
 *     await using cluster = await startReadmeCluster();                        // documented.ts: `--host`
 *     await using cluster = await startChecklistCluster();                     // checklist.ts: with TLS and users
 *     await using cluster = await startConfiguredCluster([{ rack, tokens }]);  // configured.ts: configuration files
 *
 *     await using cluster = new RealCluster();                                 // any other
 *     await cluster.get("a").start("--host a.example --data node.db").ready();
 */
import { isFree } from "../../../conf/tools/demo/ports.ts";
import { caFileIn, type Checklist, HOST_NAME } from "../../../conf/tools/torture/checklist.ts";
import { freePort } from "../program.ts";
import { Machine, type Site } from "./machine.ts";

/** A node also listens at this distance from its client port, for clients of Redis Cluster. */
const CLUSTER_PORT_OFFSET = 10_000;

export function freeClientPort(): number {
  const port = freePort() - CLUSTER_PORT_OFFSET;
  return isFree(port) ? port : freeClientPort();
}

export class RealCluster implements AsyncDisposable {
  readonly folder = Deno.makeTempDirSync({ prefix: "dynomite_cluster_" });
  /** In the order in which they were added. */
  readonly nodes: Machine[] = [];
  readonly #resources = new AsyncDisposableStack();
  /** `HOST:PORT` for other nodes, by the name of the machine. */
  readonly #hosts = new Map<string, string>();

  /** With a `checklist`, the nodes of `get` have its host name, files and flags, and clients log in as its user. */
  constructor(readonly checklist?: Checklist) {}

  /** Adds a machine, without starting its node. */
  add(site: Site = {}): Machine {
    this.nodes.push(new Machine({ disk: `${this.folder}/node${this.nodes.length + 1}`, ...site }));
    return this.nodes.at(-1)!;
  }

  node(index: number): this["nodes"][number] {
    const node = this.nodes[index];
    if (node === undefined) throw new Error(`expected an index below ${this.nodes.length}, got ${index}`);
    return node;
  }

  /**
   * The machine `LETTER.example` for a node with `--host`, which is added at its first use. Its commands are written as
   * on a real machine; only the names and ports are replaced.
   */
  get(letter: string): Machine {
    const name = `${letter}.example`;
    return this.nodes.find((machine) => machine.name === name) ?? this.#addNamed(name);
  }

  #addNamed(name: string): Machine {
    const { checklist } = this;
    const argumentsOf = (line: string) => {
      const words = line.replaceAll(/\b([a-z])\.example\b/g, (_, letter) => this.#hosts.get(this.get(letter).name)!)
        .split(" ");
      if (words.includes("--host")) return [...words, ...flags, `--stats-port=${statsPort}`];
      if (checklist && !line.startsWith("-")) words.push("--ca-file", caFileIn(disk));
      // A command finds the ports of its node through the node's data.
      return words.includes("--data") ? words : [...words, "--data", "node.db"];
    };
    const disk = `${this.folder}/${name}`;
    const machine = this.add({ name, disk, port: freeClientPort(), login: checklist?.login, argumentsOf });
    const { port, peerPort, statsPort } = machine;
    const flags: readonly string[] = checklist?.install(disk, { clients: port, peers: peerPort }) ?? [`--port=${port}`];
    this.#hosts.set(name, `${checklist ? HOST_NAME : "127.0.0.1"}:${peerPort}`);
    return machine;
  }

  /** The output of a command, with the names that it would have on real machines. */
  toShown(output: string): string {
    for (const [name, host] of this.#hosts) {
      output = output.replaceAll(`--join ${host}`, `--join ${name}`).replaceAll(host, `${name}:8101`);
    }
    return output;
  }

  /** Runs `test`, and adds the end of all logs to its error. */
  async explain<T>(test: () => Promise<T>): Promise<T> {
    return await test().catch((error) => {
      const logs = this.nodes.map(({ name, output }) => `---- ${name}\n${output.split("\n").slice(-25).join("\n")}`);
      throw new Error(`${error.stack}\n${logs.join("")}`);
    });
  }

  /** Runs `start`, and returns the cluster. If `start` fails, the cluster is disposed of. */
  async setUp(start: (cluster: this) => Promise<unknown>): Promise<this> {
    await using onFailure = new AsyncDisposableStack();
    onFailure.use(this);
    await this.explain(() => start(this));
    onFailure.move();
    return this;
  }

  /** Calls `cleanUp` after the nodes have ended, for example to stop their servers. */
  defer(cleanUp: () => Promise<void>): void {
    this.#resources.defer(cleanUp);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map((machine) => machine[Symbol.asyncDispose]()));
    await this.#resources.disposeAsync();
    await Deno.remove(this.folder, { recursive: true });
  }
}
