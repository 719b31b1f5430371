/** Nodes with `--host` in regions that are 60 ms apart, on the processes and proxies of `dynomite torture`. */
import { Cluster, type ClusterNode } from "../../../conf/tools/torture/cluster.ts";
import { type RegionKind, regionsLayout } from "../../../conf/tools/torture/region_layouts.ts";
import { Consistency } from "../../../core/pipeline/consistency.ts";

export const TWO_DATACENTERS = ["eu", "eu", "eu", "us", "us", "us"];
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

  /** Throws if a node has crashed, and then keeps the logs. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.cluster.stop();
    if (this.#crashes.length > 0) throw new Error(`${this.#crashes.join("; ")}; see ${this.#folder}`);
    await Deno.remove(this.#folder, { recursive: true });
  }
}
