/** A cluster on this machine, to try out and to break: one process per node. */
import type { DatacenterLayout } from "../../cluster/layout.ts";
import { fileNameOf } from "../../cluster/files.ts";
import { ClusterError, planCluster, type PlannedNode } from "../../cluster/plan.ts";
import type { WrittenNode } from "../../cluster/write.ts";
import { NodeProcess } from "../../cli/process/node_process.ts";
import { AdminClient, AdminError } from "../../cli/shared/admin_client.ts";
import { EventLog, type LoggedNode } from "./event_log.ts";
import { nameOf } from "./names.ts";
import { DemoNetwork } from "./network.ts";
import { demoRequest, findPort, isFree, portsOf, proxyOffsetOf } from "./ports.ts";
import { sleep } from "../../../core/system/clock.ts";

const START_MS = 120_000;
const COPIES_MAX = 7;
const POLL_MS = 200;
const START_LINES_MAX = 50;
/** A node that takes longer to answer its last requests is killed. */
const STOP_MS = 5_000;

export interface DemoNode extends LoggedNode {
  readonly process: NodeProcess;
  /** The first lines of its log. */
  readonly startLog: string[];
  readonly pid: number | undefined;
}

export class Demo {
  /** In the order of the layout. */
  readonly nodes: DemoNode[] = [];
  readonly #print: (line: string) => void;
  /** Temporary; holds the configuration and data files. */
  #folder: string | undefined;
  #network: DemoNetwork | undefined;
  /** Undefined until all nodes are ready. */
  #log: EventLog | undefined;
  #stopping: Promise<void> | undefined;

  constructor(print: (line: string) => void) {
    this.#print = print;
  }

  /**
   * Returns when all nodes are connected to each other, or after `stop`.
   *
   * @throws {ClusterError} if no ports are free or a node fails to start. Call `stop` in this case too.
   */
  async start(datacenters: readonly DatacenterLayout[], wantedPort: number): Promise<void> {
    const port = findPort(datacenters, wantedPort, isFree);
    if (port === undefined) throw new ClusterError(`no free ports found from ${wantedPort}; choose another --port`);
    if (port !== wantedPort) this.#print(`ports from ${wantedPort} are in use; using ports from ${port}`);
    this.#folder = await Deno.makeTempDir({ prefix: "dynomite_cluster_" });
    if (this.#stopping !== undefined) return;
    const [plans, secret] = [planCluster(demoRequest(datacenters, port)), crypto.randomUUID()];
    this.#print(`starting ${plans.length} nodes`);
    if (datacenters.length > 1) this.#network = new DemoNetwork(plans);
    for (const plan of plans) {
      const path = `${this.#folder}/${fileNameOf(plan)}`;
      Deno.writeTextFileSync(path, describeNode(plan, plans, path.replace(/yml$/, "db"), secret), { mode: 0o600 });
      const proxies = this.#network === undefined ? [] : ["--proxy-offset", String(proxyOffsetOf(plan, plans))];
      this.nodes.push(this.#startNode({ ...plan, path }, nameOf(plan, plans), ["-c", path, ...proxies]));
    }
    await this.#ready();
    // Print nothing during shutdown, when every node logs that the others are down.
    this.#log = new EventLog(this.nodes, (line) => this.#stopping === undefined && this.#print(line));
  }

  #startNode(plan: WrittenNode, name: string, args: readonly string[]): DemoNode {
    const process = new NodeProcess({
      onLog: (line) => {
        if (this.#log !== undefined) this.#log.add(node, line);
        else if (node.startLog.length < START_LINES_MAX) node.startLog.push(line);
      },
      onEnd: (reason) => {
        node.hasEnded = true;
        if (this.#log === undefined || this.#stopping !== undefined) return;
        this.#print(`${name} (pid ${node.pid}) ended: ${reason}`);
        this.#print(`  start it again in another terminal: npx -y deno task start ${args.join(" ")}`);
      },
    });
    process.start(args);
    const node: DemoNode = { plan, name, process, startLog: [], pid: process.pid, hasEnded: false };
    return node;
  }

  async #ready(): Promise<void> {
    const deadline = performance.now() + START_MS;
    while (this.#stopping === undefined) {
      const failed = this.nodes.find((node) => node.hasEnded);
      if (failed !== undefined) {
        throw new ClusterError([`${failed.name} failed to start:`, ...failed.startLog].join("\n"));
      }
      const { done } = await this.#problems().next();
      if (done) return;
      if (performance.now() > deadline) {
        const problems = await Array.fromAsync(this.#problems());
        throw new ClusterError([`the nodes weren't ready within ${START_MS / 1000} s`, ...problems].join("\n  "));
      }
      await sleep(POLL_MS);
    }
  }

  /** Asks one node at a time, since requests take CPU time from nodes that are starting. */
  async *#problems(): AsyncGenerator<string> {
    for (const { name, plan } of this.nodes.toReversed()) {
      const problem = await findProblem(plan, this.nodes.length - 1);
      if (problem !== undefined) yield `${name}: ${problem}`;
    }
  }

  /** Resolves when every node has ended. */
  async ended(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.process.finished));
  }

  /** Stops all nodes and removes their files. */
  stop(): Promise<void> {
    return this.#stopping ??= this.#stop();
  }
  async #stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.process.terminate(STOP_MS)));
    await this.#network?.close();
    if (this.#folder !== undefined) await Deno.remove(this.#folder, { recursive: true });
  }
}

/** The configuration file of a node. The first node of each rack in the first datacenter founds the cluster. */
function describeNode(node: PlannedNode, nodes: readonly PlannedNode[], data: string, secret: string): string {
  const addressOf = (other: PlannedNode) => `127.0.0.1:${portsOf(other).peers}`;
  const founders = nodes.filter(({ datacenter, number }) => datacenter === nodes[0]!.datacenter && number === 1);
  const { clients, stats } = portsOf(node);
  const options = {
    host: addressOf(node),
    join: founders.map(addressOf),
    secret,
    datacenter: node.datacenter,
    rack: node.rack,
    copies: Math.min(founders.length, COPIES_MAX),
    listen: `127.0.0.1:${clients}`,
    stats_listen: `127.0.0.1:${stats}`,
    servers: [`embedded:${data}`],
    redis_cluster: false,
  };
  return `dyn_o_mite:\n${
    Object.entries(options).map(([key, value]) => `  ${key}: ${JSON.stringify(value)}\n`).join("")
  }`;
}

/** Undefined if the node is ready and connected to `peers` other nodes. */
async function findProblem(plan: WrittenNode, peers: number): Promise<string | undefined> {
  const client = new AdminClient({ kind: "tcp", host: "127.0.0.1", port: portsOf(plan).stats }, { timeoutMs: 10_000 });
  try {
    await client.getText("/readyz");
    const connected = JSON.parse(await client.getText("/info")).dyn_o_mite.peer_connections;
    return connected >= peers ? undefined : `connected to ${connected} of ${peers} other nodes`;
  } catch (error) {
    if (!(error instanceof AdminError)) throw error;
    return error.message;
  }
}
