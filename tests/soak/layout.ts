/** The cluster of a soak, and the faults that it goes through. */
import type { Cluster, ClusterNode } from "../../conf/tools/torture/cluster.ts";
import type { Layout } from "../../conf/tools/torture/layout.ts";
import { productionLayout } from "../../conf/tools/torture/production_layout.ts";
import { regionsLayout } from "../../conf/tools/torture/region_layouts.ts";
import { sicken, sicknesses, symptomsFor } from "../../conf/tools/torture/sickness.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";

export const DATACENTERS = ["eu", "us"] as const;

/** The production checklist's cluster in each of the first `datacenters`, which are 60 ms apart. */
export async function soakLayout(datacenters: number, nodesPerRack: number): Promise<Layout> {
  const options = { level: Consistency.Quorum, nodesPerRack };
  const layout = await productionLayout(options);
  if (datacenters === 1) return layout;
  const names = DATACENTERS.flatMap((name) => Array<string>(layout.copies * nodesPerRack).fill(name));
  const { nodes, distances, copies, startOrder } = regionsLayout(options, "datacenter", names);
  return {
    ...layout,
    nodes,
    distances: distances!,
    copies,
    startOrder: [layout.startOrder[0]!, ...startOrder.slice(layout.copies)],
    configure: (
      node,
      members,
    ) => [...layout.configure(node, members), "--datacenter", names[node.index]!, "--set=merge=--all"],
  };
}

export interface SoakFault {
  describe(node: ClusterNode): string;
  /** Lasts until `ended` resolves. */
  inject(cluster: Cluster, node: ClusterNode, ended: Promise<void>): Promise<void>;
}

const cut: SoakFault = {
  describe: ({ datacenter }) => `cut off ${datacenter}`,
  async inject({ nodes, links }, { datacenter }, ended) {
    const [here, there] = [true, false].map((isOwn) =>
      nodes.filter((node) => (node.datacenter === datacenter) === isOwn).map(({ index }) => index)
    );
    using rules = new DisposableStack();
    rules.defer(links.add({ from: here!, to: there!, effect: "cut" }));
    rules.defer(links.add({ from: there!, to: here!, effect: "cut" }));
    await ended;
  },
};

export function soakFaults(datacenters: number): readonly SoakFault[] {
  const symptoms = symptomsFor(true).map((symptom): SoakFault => ({
    describe: ({ name }) => sicknesses[symptom].describe(name),
    inject: (cluster, node, ended) => sicken(cluster, node, symptom, ended),
  }));
  return datacenters === 1 ? symptoms : [cut, ...symptoms];
}
