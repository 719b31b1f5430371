/** For tests of requests whose keys are on both nodes of a simulated rack. */
import { assert } from "@std/assert";
import { type AutomaticGroup, automaticText } from "../../core/contracts/automatic_groups.ts";
import { automaticOf } from "../../core/contracts/key_groups.ts";
import type { Node } from "../../core/node/node.ts";
import type { Random } from "../../core/system/random.ts";
import type { Args } from "./resp_client.ts";
import { show, type SimClient, type SimCluster } from "./sim_cluster.ts";

/** Two keys of one node of a rack, and two of the other one. */
export function keysOf(cluster: SimCluster): Record<"a" | "a2" | "b" | "b2", string> {
  const all = Array.from({ length: 64 }, (_, i) => `${i * 7919}:key`);
  const [[a, a2], [b, b2]] = [...Map.groupBy(all, (key) => cluster.ownerOf(key)).values()] as [string[], string[]];
  return { a: a!, a2: a2!, b: b!, b2: b2! };
}
export function findMove({ ringChanges, logs }: Node): string | undefined {
  return ringChanges.notice?.text ?? (logs.ring.isRegrouping ? "the automatic groups are changing" : undefined);
}
/** Asks for random automatic groups of all kinds. They can overlap, and replace any number of the current ones. */
export function regroupAtRandom({ topology, logs, map }: Node, prefixes: readonly string[], random: Random): void {
  const current = automaticOf(topology.groups);
  const groups: AutomaticGroup[] = prefixes.flatMap((prefix) => {
    const place = [random.below(2 ** 32), random.below(2 ** 32), ":", undefined][random.below(4)];
    if (random.below(2) === 0) return current.filter(({ prefixes }) => prefixes.includes(prefix));
    return place === undefined ? [] : { names: [], prefixes: [prefix], place };
  });
  if (random.below(3) === 0) {
    groups.push({ names: [], prefixes: [], place: random.below(2 ** 32), database: random.below(2) });
  }
  if (topology.replicaSets.sole !== undefined) {
    map.useLearned({ version: (map.map?.learned?.version ?? 0) + 1, groups });
  } else if (automaticText(groups) !== automaticText(current)) logs.ring.requestRegrouping(groups);
}
/** How many different automatic groups have formed and dissolved so far. */
export function countGroups({ logger }: SimCluster) {
  const count = (text: string) => new Set(logger.lines.filter((line) => line.includes(text))).size;
  return { "groups formed": count("requests use them together"), "groups dissolved": count("the automatic group ") };
}
/** Waits until no group of keys moves, and the former owners have deleted their copies. */
export async function untilGrouped({ nodes, clock }: SimCluster): Promise<void> {
  const findChange = () => nodes.map(({ running }) => findMove(running.node)).find(Boolean);
  for (const end = clock.now() + 120_000; findChange() !== undefined; await clock.run(100)) {
    assert(clock.now() < end, findChange());
  }
  await clock.run(2_000);
}
export async function exec(client: SimClient, ...commands: Args[]): Promise<string> {
  return show((await client.pipeline([["MULTI"], ...commands, ["EXEC"]])).at(-1)!);
}
