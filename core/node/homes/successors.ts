/** Decides what an operator's change of a home means among the other rules. */
import { after, groupOf, writerOf } from "../../contracts/failover.ts";
import {
  describeKeys,
  type HomeChange,
  homeCommand,
  type HomeKeys,
  type HomeRule,
  isDatacenter,
  ruleNameOf,
  successorsOf,
} from "../../contracts/homes.ts";

/** The successors that the rule will have. Without `--then`, its keys keep the three datacenters that they have. */
export function chooseSuccessors(
  { keys, home, successors, only }: HomeChange,
  rules: readonly HomeRule[],
): readonly string[] | { readonly failure: string } {
  if (!isDatacenter(home) || successors?.length === 0) return [];
  const hasSuccessors = (rule: HomeRule | undefined) => successorsOf(rule).length > 0;
  if (successors === undefined) {
    const rule = governing(keys, rules).find(hasSuccessors);
    if (rule === undefined) return [];
    // The successors would store the keys, too.
    if (only && !groupOf(rule).every((name) => name === home || only.includes(name))) {
      if (ruleNameOf(rule.keys) !== ruleNameOf(keys)) return [];
      const then = after(home, groupOf(rule)).join(",");
      return { failure: `${describeKeys(keys)} fail over among ${listOf(rule)}; add --then none or --then ${then}` };
    }
    if (groupOf(rule).includes(home)) return after(home, groupOf(rule));
    return {
      failure: `${describeKeys(keys)} fail over among ${listOf(rule)}, but not ${home}. To give that up: ${
        homeCommand(keys, home)
      } --then none`,
    };
  }
  const group = new Set([home, ...successors]);
  if (successors.length !== 2 || group.size !== 3) {
    return {
      failure: `--then: expected two datacenters other than ${home}, or none, got ${
        JSON.stringify(successors.join(","))
      }`,
    };
  }
  const other = rules.filter(hasSuccessors).find((rule) => !groupOf(rule).every((name) => group.has(name)));
  if (other === undefined) return successors;
  const remedy = `${homeCommand(other.keys, other.home)} --then none`;
  return {
    failure: `all rules with successors share three datacenters, and ${describeKeys(other.keys)} have ${
      listOf(other)
    }. To choose others, first: ${remedy}`,
  };
}

/** The one datacenter that has been serving these keys; undefined if several may have. */
export function onlyHomeOf(keys: HomeKeys, rules: readonly HomeRule[]): string | undefined {
  const homes = new Set(
    governing(keys, rules).map((rule) => rule && (writerOf(rule) ?? (rule.isMoving ? undefined : rule.home))),
  );
  const [home] = homes;
  return homes.size === 1 && isDatacenter(home) ? home : undefined;
}

/** True if the other datacenters have all writes to these keys, once they have those of their home. */
export function canLeaveOut(skipped: readonly string[], keys: HomeKeys, rules: readonly HomeRule[]): boolean {
  const home = onlyHomeOf(keys, rules);
  if (home === undefined || skipped.includes(home)) return false;
  // One that has missed an earlier move may lack the writes of an earlier home.
  const behind = governing(keys, rules).flatMap((rule) => [...rule!.skipped, ...rule!.failover?.stale ?? []]);
  return behind.every((name) => skipped.includes(name));
}

/** The rules that now apply to the keys for which a rule of this name would. Undefined stands for none. */
export function governing(keys: HomeKeys, rules: readonly HomeRule[]): readonly (HomeRule | undefined)[] {
  const own = rules.find((rule) => ruleNameOf(rule.keys) === ruleNameOf(keys));
  const all = rules.find((rule) => rule.keys.type === "all");
  if (own !== undefined || keys.type !== "prefix") return [own ?? all];
  const lengthOf = ({ keys: other }: HomeRule) =>
    other.type === "prefix" && keys.prefix.startsWith(other.prefix) ? other.prefix.length : 0;
  const [longest] = rules.filter(lengthOf).sort((a, b) => lengthOf(b) - lengthOf(a));
  return longest === undefined ? [all, ...rules.filter((rule) => rule.keys.type === "database")] : [longest];
}

function listOf(rule: HomeRule): string {
  return groupOf(rule).toSorted().join(", ");
}
