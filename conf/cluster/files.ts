/** The configuration files of a planned cluster, as text. */
import { describeSample, type Sample } from "../options/sample.ts";
import { parseConf } from "../options/parse.ts";
import { seedAddress } from "../options/value_types.ts";
import { baseNameOf, type PlannedNode } from "./plan.ts";

export interface ClusterFile {
  readonly name: string;
  readonly node: PlannedNode;
  readonly text: string;
}

/** The name of a node's configuration file, such as `dc1-rack2-node1.yml`. */
export function fileNameOf(node: PlannedNode): string {
  return `${baseNameOf(node)}.yml`;
}

/** The options of one node's file. `dyn_seeds` lists all nodes; a node ignores its own line. */
export function describeNode(
  node: PlannedNode,
  nodes: readonly PlannedNode[],
  purpose = purposeOf(node, nodes),
): Sample {
  const { datacenter, rack, tokens, values } = node;
  const seeds = nodes.map((other) =>
    seedAddress.format({ ...other, port: other.peerPort, name: other.host, workers: Number(other.values.workers ?? 1) })
  );
  return { purpose, values: { ...values, datacenter, rack, tokens: tokens.join(","), dyn_seeds: seeds } };
}

function purposeOf(node: PlannedNode, nodes: readonly PlannedNode[]): string {
  const { datacenter, rack, number, host, tokens } = node;
  const inRack = nodes.filter((other) => other.datacenter === datacenter && other.rack === rack).length;
  const severalTokens = tokens.length > 1 ? " C Dynomite can't join this ring: it supports one token per node." : "";
  return `Node ${number} of ${inRack} in ${rack} of ${datacenter}, on ${host}. Start it there with: dynomite -c ` +
    `${fileNameOf(node)}. hash, hash_tag and data_store must be the same on all nodes.${severalTokens}`;
}

/**
 * Generates the files one by one, so that those of a large cluster are never in memory together.
 *
 * @throws {ConfError} if a node couldn't start with its file.
 */
export function* clusterFiles(nodes: readonly PlannedNode[]): Generator<ClusterFile> {
  for (const node of nodes) {
    const name = fileNameOf(node);
    const text = describeSample(describeNode(node, nodes));
    parseConf(text, name);
    yield { name, node, text };
  }
}
