/**
 * What operators are advised to do when a home is lost. The advice depends only on the ring and the rule, never on the
 * node that gives it: operators who followed different advice in two datacenters would give the keys two homes.
 */
import { shellWord } from "../lib/shell_word.ts";
import { homeCommand, type HomeRule, successorsOf } from "./homes.ts";
import { includes, onlyOf } from "./residency.ts";

/**
 * The datacenter that should get the keys of `lost`: the rule's first successor that can take over, or else the first
 * by name. `datacenters` are all that have replicas, reachable or not. Undefined if no other stores the keys.
 */
export function advisedSuccessor(lost: string, datacenters: readonly string[], rule?: HomeRule): string | undefined {
  const [successors, stale] = [successorsOf(rule), staleOf(rule)];
  const preferred = [...successors.filter((name) => !stale.includes(name)), ...successors, ...datacenters.toSorted()];
  return preferred.find((name) => name !== lost && datacenters.includes(name) && includes(onlyOf(rule), name));
}

/** What to do if the home is lost, and no other datacenter stores its keys. Undefined if one does. */
export function soleHomeRemedy(rule: HomeRule, datacenters: readonly string[]): string | undefined {
  if (onlyOf(rule) === null || advisedSuccessor(rule.home!, datacenters, rule) !== undefined) return undefined;
  const command = `${homeCommand(rule.keys, "DATACENTER")} --only`;
  return `No other datacenter stores these keys. If ${rule.home} is lost, remove its nodes, run ${command}, and restore a backup`;
}

/** The datacenters that can't take over until they have returned and caught up. */
export function staleOf(rule: HomeRule | undefined): readonly string[] {
  return rule?.failover?.stale ?? [];
}

/** The command that forces all rules of a lost home to its successor, for a shell. `rule` is one of them. */
export function takeOverCommand(lost: string, successor: string, rule?: HomeRule): string {
  const then = successorsOf(rule).length > 0 ? " --then none" : "";
  return `dynomite home --from ${shellWord(lost)} ${shellWord(successor)}${then} --force`;
}
