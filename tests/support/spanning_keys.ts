/** For tests of requests whose keys are on both nodes of a simulated rack. */
import { assert } from "@std/assert";
import type { Args } from "./resp_client.ts";
import { show, type SimClient, type SimCluster } from "./sim_cluster.ts";

/** Two keys of one node of a rack, and two of the other one. */
export function keysOf(cluster: SimCluster): Record<"a" | "a2" | "b" | "b2", string> {
  const all = Array.from({ length: 64 }, (_, i) => `${i * 7919}:key`);
  const [[a, a2], [b, b2]] = [...Map.groupBy(all, (key) => cluster.ownerOf(key)).values()] as [string[], string[]];
  return { a: a!, a2: a2!, b: b!, b2: b2! };
}
/** Waits until no group of keys moves, and the former owners have deleted their copies. */
export async function untilGrouped({ nodes, clock }: SimCluster): Promise<void> {
  const findChange = () => nodes.map(({ running }) => running.node.ringChanges.notice).find(Boolean);
  for (const end = clock.now() + 120_000; findChange() !== undefined; await clock.run(100)) {
    assert(clock.now() < end, findChange()!.text);
  }
  await clock.run(2_000);
}
export async function exec(client: SimClient, ...commands: Args[]): Promise<string> {
  return show((await client.pipeline([["MULTI"], ...commands, ["EXEC"]])).at(-1)!);
}
