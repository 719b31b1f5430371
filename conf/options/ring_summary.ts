/** The ring that a configuration describes, as `-t` prints it, and what is probably a mistake in it. */
import { buildTopology, type Topology } from "../../core/ring/topology.ts";
import { addressOf } from "../../core/system/transport.ts";
import { describeSelf } from "./own_node.ts";
import type { Conf } from "./schema.ts";

export interface RingSummary {
  /** `dc1  rack1  50.00% 10.0.0.1:8101 (this node), 50.00% 10.0.0.2:8101` */
  readonly racks: readonly string[];
  /** Probable mistakes, one sentence for each. */
  readonly mistakes: readonly string[];
}

/** How many nodes of a rack are listed. */
const NODES_SHOWN = 4;

export function summarizeRing(conf: Conf): RingSummary {
  if (conf.dynSeeds.length === 0) return { racks: [], mistakes: [] };
  const topology = buildTopology(1, describeSelf(conf), conf.dynSeeds);
  // With gossip or a provider, the configuration has only some of the nodes.
  const isWhole = !conf.enableGossip && conf.dynSeedProvider === "simple_provider";
  return { racks: describeRacks(topology), mistakes: isWhole ? findMistakes(topology) : [] };
}

function describeRacks({ datacenters, local }: Topology): string[] {
  return datacenters.flatMap(({ name, racks }) =>
    racks.map((rack) => {
      const nodes = rack.nodes.slice(0, NODES_SHOWN).map((node) =>
        `${percentOf(rack.ring.ownership(node.index))} ${addressOf(node)}${node === local ? " (this node)" : ""}`
      );
      const others = rack.nodes.length - nodes.length;
      return `${name}  ${rack.name}  ${nodes.join(", ")}${others > 0 ? ` and ${others} more` : ""}`;
    })
  );
}

function findMistakes({ datacenters, nodes }: Topology): string[] {
  const datacenterNames = new Set(datacenters.map(({ name }) => name));
  const mistakes: string[] = [];
  for (const { name, racks } of datacenters) {
    const members = racks.flatMap((rack) => rack.nodes);
    if (members.length === 1 && nodes.length > 2) {
      mistakes.push(`datacenter ${name} has a single node; a seed is host:port:rack:datacenter:tokens`);
    }
    for (const rack of racks) {
      if (datacenterNames.has(rack.name) && rack.name !== name) {
        mistakes.push(`${rack.name} is a datacenter, and also a rack of ${name}: are the two swapped?`);
      }
      const least = rack.nodes.reduce((a, b) => rack.ring.ownership(a.index) < rack.ring.ownership(b.index) ? a : b);
      const share = rack.ring.ownership(least.index);
      if (share * rack.nodes.length < 0.5) {
        mistakes.push(
          `${addressOf(least)} owns ${
            percentOf(share)
          } of the keys of ${rack.name}, which has ${rack.nodes.length} nodes; ` +
            `--generate-tokens ${rack.nodes.length} prints tokens for equal shares`,
        );
      }
    }
  }
  return [...new Set(mistakes)];
}

function percentOf(share: number): string {
  return `${(share * 100).toFixed(2)}%`;
}
