/** For tests of requests whose keys are on both nodes of a simulated rack. */
import type { Args } from "./resp_client.ts";
import { show, type SimClient, type SimCluster } from "./sim_cluster.ts";

/** Two keys of one node of a rack, and two of the other one. */
export function keysOf(cluster: SimCluster): Record<"a" | "a2" | "b" | "b2", string> {
  const all = Array.from({ length: 64 }, (_, i) => `${i * 7919}:key`);
  const [[a, a2], [b, b2]] = [...Map.groupBy(all, (key) => cluster.ownerOf(key)).values()] as [string[], string[]];
  return { a: a!, a2: a2!, b: b!, b2: b2! };
}
export async function exec(client: SimClient, ...commands: Args[]): Promise<string> {
  return show((await client.pipeline([["MULTI"], ...commands, ["EXEC"]])).at(-1)!);
}
