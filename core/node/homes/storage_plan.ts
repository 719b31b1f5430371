/** Decides which datacenters store the keys of a rule after an operator's change (docs/internals/residency.md). */
import { failsOver, groupOf } from "../../contracts/failover.ts";
import {
  describeKeys,
  type HomeChange,
  homeCommand,
  type HomeRule,
  isDatacenter,
  type KeyStorage,
  ruleNameOf,
} from "../../contracts/homes.ts";
import { areSameLists, describeOnly, includes, onlyOf } from "../../contracts/residency.ts";
import { listOf } from "../../lib/amounts.ts";
import { governing } from "./successors.ts";

export interface StorageFacts {
  readonly rules: readonly HomeRule[];
  /** Those that the rule will have. */
  readonly successors: readonly string[];
  readonly datacenters: readonly string[];
  readonly skipped: readonly string[];
  /** The time of the change. */
  readonly at: number;
}
export interface StoragePlan {
  readonly storage: KeyStorage | undefined;
  /** The datacenters that have to fetch the keys. */
  readonly lacking: readonly string[];
}
type List = readonly string[] | null;
type Refusal = { readonly failure: string };

export function planStorage(change: HomeChange, facts: StorageFacts): StoragePlan | Refusal {
  const { rules, successors, datacenters, skipped, at } = facts;
  const governors = governing(change.keys, rules);
  const only = chooseList(change, successors, governors, rules);
  if (only !== null && "failure" in only) return only;
  const former = governors.map(holdersOf).reduce(intersect);
  if (former?.length === 0) return { failure: `no datacenter stores all of ${describeKeys(change.keys)}` };
  const lacking = datacenters.filter((name) => includes(only, name) && !includes(former, name));
  if (lacking.length > 0 && skipped.length > 0) {
    return { failure: `${listOf(lacking)} would have to fetch the keys, but ${listOf(skipped)} can't be reached` };
  }
  const own = rules.find((rule) => isRuleOf(change, rule));
  if (lacking.length > 0 && successors.length > 0 && own !== undefined && failsOver(own)) {
    return { failure: `keys with successors can't be copied; first: ${homeCommand(own.keys, own.home)} --then none` };
  }
  const overlap = whyOverlapping(change, only, successors, rules.filter((rule) => rule !== own));
  if (overlap !== undefined) return { failure: overlap };
  const isKept = governors.every((rule) => areSameLists(onlyOf(rule), only) && rule?.storage?.former === undefined);
  if (!isKept) return { storage: { only, former, since: at }, lacking };
  return { storage: only === null ? undefined : governors[0]!.storage, lacking };
}

/** Without `--only` and `--everywhere`, the keys stay in the datacenters that store them now. */
function chooseList(
  { keys, home, only }: HomeChange,
  successors: readonly string[],
  governors: readonly (HomeRule | undefined)[],
  rules: readonly HomeRule[],
): List | Refusal {
  if (only !== undefined) return only && [...new Set([home!, ...successors, ...only])].sort();
  const parents = home === null ? governing(keys, rules.filter((rule) => !governors.includes(rule))) : [];
  const all = [...governors, ...parents];
  const confined = all.find((rule) => onlyOf(rule) !== null);
  if (confined === undefined) return null;
  const [list, state] = [onlyOf(confined)!, describeOnly(confined)];
  if (!all.every((rule) => areSameLists(onlyOf(rule), list))) {
    return {
      failure: home === null
        ? `${state}. A rule can be removed only if its keys stay where they are; first use --only or --everywhere`
        : `${state}, unlike other keys of the new rule; add --only or --everywhere`,
    };
  }
  if (home === null) return list;
  if (!isDatacenter(home)) return { failure: `${state}, so they can't be merged. To give that up, add --everywhere` };
  const outsider = [home, ...successors].find((name) => !list.includes(name));
  if (outsider === undefined) return list;
  const role = outsider === home ? "their home" : "a successor";
  return { failure: `${state}, so ${outsider} can't be ${role}. To store them there, add --only or --everywhere` };
}

/** The datacenters that are sure to have all keys of the rule. Some may know that its move has ended. */
function holdersOf(rule: HomeRule | undefined): List {
  const { only = null, former = only } = rule?.storage ?? {};
  const both = intersect(only, former);
  return both?.length === 0 ? former : both;
}
function intersect(a: List, b: List): List {
  return a === null ? b : a.filter((name) => includes(b, name));
}
function isRuleOf({ keys }: HomeChange, rule: HomeRule): boolean {
  return ruleNameOf(rule.keys) === ruleNameOf(keys);
}

/**
 * A datacenter can't pass on the entries of a list that it isn't in. So one that is in two different lists could recover
 * from neither, and a successor outside a list couldn't complete the log of one inside.
 */
function whyOverlapping(
  { keys, home }: HomeChange,
  only: List,
  successors: readonly string[],
  others: readonly HomeRule[],
): string | undefined {
  const lists = [{ keys, list: only }, ...others.map((rule) => ({ keys: rule.keys, list: onlyOf(rule) }))]
    .flatMap(({ keys, list }) => list !== null && list.length > 1 ? [{ what: describeKeys(keys), list }] : []);
  const group = successors.length > 0 ? [home!, ...successors] : others.filter(failsOver).map(groupOf)[0] ?? [];
  for (const { what, list } of lists) {
    const other = lists.find((one) => !areSameLists(one.list, list) && intersect(one.list, list)!.length > 0);
    if (other !== undefined) {
      return `lists of several datacenters must be equal or have none in common, but --only has ${
        listOf(list)
      } for ${what}, and ${listOf(other.list)} for ${other.what}`;
    }
    if (intersect(list, group)!.length === 2) {
      return `--only must have one or all of ${listOf(group.toSorted())}, which succeed each other, but it has ${
        listOf(list)
      } for ${what}`;
    }
  }
  return undefined;
}
