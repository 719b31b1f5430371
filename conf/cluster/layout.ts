/** The layout of a cluster as operators write it: `dc1:3x2,dc2:3x2` is two datacenters of 3 racks with 2 nodes each. */
import { mismatch, type ValueType } from "../options/value_types.ts";

export interface DatacenterLayout {
  readonly name: string;
  readonly racks: number;
  /** The number of nodes in each rack. */
  readonly nodes: number;
}

export function countNodes(datacenters: readonly DatacenterLayout[]): number {
  return datacenters.reduce((sum, { racks, nodes }) => sum + racks * nodes, 0);
}

/** Every node's file lists all nodes, so the total size grows with the square of this. */
const MAX_NODES = 500;

const expected = "datacenter:RACKSxNODES, separated by commas, such as dc1:3x2,dc2:3x2 " +
  `(2 datacenters of 3 racks with 2 nodes each), at most ${MAX_NODES} nodes`;

/** Stricter than datacenter names in a configuration, because the name becomes part of a file name. */
const pattern = /^([A-Za-z0-9_][A-Za-z0-9._-]*):([0-9]+)x([0-9]+)$/;

export const clusterLayout: ValueType<readonly DatacenterLayout[]> = {
  expected,
  parse(text) {
    const refuse = (reason: string) => mismatch(expected, text, reason);
    const datacenters: DatacenterLayout[] = [];
    for (const part of text.split(",")) {
      const match = pattern.exec(part);
      if (match === null) return refuse(`"${part}" isn't a datacenter`);
      const [, name = "", ...numbers] = match;
      const [racks = 0, nodes = 0] = numbers.map(Number);
      if (racks < 1 || nodes < 1) return refuse(`${name} has no ${racks < 1 ? "racks" : "nodes"}`);
      if (datacenters.some((other) => other.name === name)) return refuse(`${name} is repeated`);
      datacenters.push({ name, racks, nodes });
      if (countNodes(datacenters) > MAX_NODES) return refuse("too many nodes");
    }
    return datacenters;
  },
  format: (datacenters) => datacenters.map(({ name, racks, nodes }) => `${name}:${racks}x${nodes}`).join(","),
};
