/** Converts between nodes and the records of a seed list. */
import { Problem, seedAddress } from "../../conf/options/value_types.ts";
import type { NodeDescription } from "../../core/ring/topology.ts";

/** Parses a record as nodes do. */
export function parseSeed(record: string): NodeDescription | SyntaxError {
  const seed = seedAddress.parse(record);
  return seed instanceof Problem ? new SyntaxError(seed.text) : seed;
}

/** The node of a valid record. */
export function node(record: string): NodeDescription {
  const seed = parseSeed(record);
  if (seed instanceof SyntaxError) throw new Error(`${record} ${seed.message}`);
  return seed;
}

/** The records of these nodes. */
export function recordsOf(nodes: readonly NodeDescription[]): string[] {
  return nodes.map(({ host, port, rack, datacenter, tokens, name }) =>
    seedAddress.format({ host, port, rack, datacenter, tokens, name })
  );
}
