/** A cluster on this machine, to try out and to break: one process per node. */
import type { DatacenterLayout } from "../../cluster/layout.ts";
import { ClusterError } from "../../cluster/plan.ts";
import { writeCluster } from "../../cluster/write.ts";
import { DemoNode } from "./demo_node.ts";
import { EventLog } from "./event_log.ts";
import { nameOf } from "./names.ts";
import { demoRequest, findPort, isFree } from "./ports.ts";
import { sleep } from "../../../core/system/clock.ts";

const START_MS = 60_000;
const POLL_MS = 50;

export class Demo {
  /** In the order of the layout. */
  readonly nodes: DemoNode[] = [];
  readonly #print: (line: string) => void;
  /** Temporary; holds the configuration files. */
  #folder: string | undefined;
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
    const plans = await writeCluster(demoRequest(datacenters, port), this.#folder);
    if (this.#stopping !== undefined) return;
    this.#print(`starting ${plans.length} nodes`);
    for (const plan of plans) this.nodes.push(new DemoNode(plan, nameOf(plan, plans)));
    await this.#ready();
    // While the cluster stops, every node logs the end of the others.
    const log = new EventLog(this.nodes, (line) => this.#stopping === undefined && this.#print(line));
    for (const node of this.nodes) {
      node.onLog = (line) => log.add(node, line);
      void this.#reportEnd(node);
    }
  }

  async #ready(): Promise<void> {
    const deadline = performance.now() + START_MS;
    while (this.#stopping === undefined) {
      const failed = this.nodes.find((node) => node.hasEnded);
      if (failed !== undefined) {
        throw new ClusterError([`${failed.name} failed to start:`, ...failed.startLog].join("\n"));
      }
      const areReady = await Promise.all(this.nodes.map((node) => node.isReady(this.nodes.length - 1)));
      if (areReady.every((isReady) => isReady)) return;
      if (performance.now() > deadline) {
        throw new ClusterError(`the nodes weren't ready within ${START_MS / 1000} s`);
      }
      await sleep(POLL_MS);
    }
  }

  async #reportEnd(node: DemoNode): Promise<void> {
    const { code, signal } = await node.ended;
    if (this.#stopping !== undefined) return;
    this.#print(`${node.name} (pid ${node.pid}) ended: ${signal ?? `exit code ${code}`}`);
    this.#print(`  start it again in another terminal: npx -y deno task start -c ${node.plan.path}`);
  }

  /** Resolves when every node has ended. */
  async ended(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.ended));
  }

  /** Stops all nodes and removes their files. */
  stop(): Promise<void> {
    return this.#stopping ??= this.#stop();
  }
  async #stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop()));
    if (this.#folder !== undefined) await Deno.remove(this.#folder, { recursive: true });
  }
}
