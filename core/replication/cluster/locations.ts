/** Names for nodes and rings that all nodes of a cluster have in common, whatever their own view of it is. */
import { encode } from "../../lib/bytes.ts";
import type { Place } from "../../ring/topology.ts";

/** Where a node is in the ring, in latin-1. No other node has the same place. */
export function locationOf({ datacenter, rack, tokens }: Place): string {
  const ordered = [...tokens].sort((a, b) => a - b);
  return String.fromCharCode(...encode(`${datacenter}/${rack}/`)) + ordered.join(",");
}

/** 48 bits of FNV-1a, never 0. */
export function hash48(text: string): number {
  let hash = 0xcbf29ce484222325n;
  for (let i = 0; i < text.length; i++) {
    hash = ((hash ^ BigInt(text.charCodeAt(i))) * 0x100000001b3n) & 0xffffffffffffffffn;
  }
  return Number(hash >> 16n) || 1;
}
