/** Nodes with `--host` in regions that are 60 ms apart, on the processes and proxies of `dynomite torture`. */
import { Cluster, type ClusterNode } from "../../../conf/tools/torture/cluster.ts";
import { type RegionKind, regionsLayout } from "../../../conf/tools/torture/region_layouts.ts";
import { Consistency } from "../../../core/pipeline/consistency.ts";

export const TWO_DATACENTERS = ["eu", "eu", "eu", "us", "us", "us"];
export const THREE_DATACENTERS = ["eu", "eu", "eu", "us", "us", "us", "ap"];
export const THREE_RACKS = ["eu", "us", "ap"];

export class Regions implements AsyncDisposable {
  readonly cluster: Cluster;
  readonly #folder = Deno.makeTempDirSync({ prefix: "dynomite_regions_" });
  readonly #crashes: string[] = [];

  private constructor(kind: RegionKind, readonly regions: readonly string[]) {
    const layout = regionsLayout({ level: Consistency.Quorum, nodesPerRack: 1 }, kind, regions);
    this.cluster = new Cluster(layout, this.#folder, ({ name }, reason) => this.#crashes.push(`${name}: ${reason}`));
  }

  /** `regions` has the region of each node. */
  static async start(kind: RegionKind, regions: readonly string[]): Promise<Regions> {
    const started = new Regions(kind, regions);
    try {
      await started.cluster.form();
    } catch (error) {
      await started.cluster.stop();
      throw error;
    }
    return started;
  }

  nodesIn(region: string): readonly ClusterNode[] {
    return this.cluster.nodes.filter(({ index }) => this.regions[index] === region);
  }
  /** Runs `dynomite home PREFIX REGION` in that region. */
  setHome(prefix: string, region: string, ...flags: readonly string[]): Promise<void> {
    return this.cluster.runCommand(this.nodesIn(region)[0]!, ["home", prefix, region, ...flags]);
  }
  /**
   * Freezes the nodes, and drops everything that is in flight from them. Returns the time of that, and a function that
   * restarts them.
   */
  lose(nodes: readonly ClusterNode[]): { readonly lostAt: number; restore(): Promise<void> } {
    const { cluster } = this;
    const from = nodes.map(({ index }) => index);
    const to = cluster.nodes.map(({ index }) => index).filter((index) => !from.includes(index));
    // A lost region closes no connection.
    const cuts = [{ from, to }, { from: to, to: from }].map((sides) => cluster.links.add({ ...sides, effect: "cut" }));
    for (const { process } of nodes) process.freeze();
    const lostAt = performance.now();
    const restore = async () => {
      await cluster.kill(nodes);
      cluster.links.add({ from, to, effect: "refuse" })();
      for (const end of cuts) end();
      await cluster.start(nodes);
      await cluster.awaitReplicas();
    };
    return { lostAt, restore };
  }

  /** Throws if a node has crashed, and then keeps the logs. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.cluster.stop();
    if (this.#crashes.length > 0) throw new Error(`${this.#crashes.join("; ")}; see ${this.#folder}`);
    await Deno.remove(this.#folder, { recursive: true });
  }
}
