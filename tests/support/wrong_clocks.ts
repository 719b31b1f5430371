/** Jumps of the wall clocks that the cluster's time must not follow. */
import type { SeededRandom } from "../../core/system/random.ts";
import type { SimCluster } from "./sim_cluster.ts";

const YEAR_MS = 365 * 86_400_000;
/** The longest time between two answers that a node takes for simultaneous. */
const ROUND_MS = 2_000;

/** From a second to 200 years, but not to before 1970. */
export function randomJump(random: SeededRandom): number {
  const ms = Math.round(1_500 * (200 * YEAR_MS / 1_500) ** random.next());
  return random.below(2) === 0 ? ms : -Math.min(ms, 50 * YEAR_MS);
}

/**
 * Corrects all clocks, and then makes those of at most half of the nodes, or of the datacenters, jump. They often jump
 * alike, so that they agree with each other. Returns the nodes.
 */
export async function jumpClocks(cluster: SimCluster, random: SeededRandom): Promise<number[]> {
  cluster.clockOffsets.fill(0);
  await cluster.clock.run(ROUND_MS);
  const nodes = [...cluster.nodes.keys()];
  const byDatacenter = [...Map.groupBy(nodes, (node) => cluster.nodes[node]!.conf.datacenter).values()];
  const groups = byDatacenter.length > 1 && random.below(2) === 0 ? byDatacenter : nodes.map((node) => [node]);
  const count = 1 + random.below(groups.length >> 1);
  const wrong = Array.from({ length: count }, () => groups.splice(random.below(groups.length), 1).flat()).flat();
  const common = random.below(4) > 0 ? randomJump(random) : undefined;
  for (const node of wrong) cluster.clockOffsets[node] = common ?? randomJump(random);
  return wrong;
}
