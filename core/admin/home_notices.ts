/** What `dynomite status` and the dashboard say about homes: the rules, the keys that fail, and those that need one. */
import type { ContestedKeys, ExclusiveKind } from "../contracts/exclusive_uses.ts";
import {
  describeKeys,
  homeCommand,
  type HomeKeys,
  type HomeRule,
  HomeTable,
  isDatacenter,
  MERGED,
  ruleNameOf,
} from "../contracts/homes.ts";
import { amount } from "../lib/amounts.ts";
import type { Notice } from "../reports/admin_bodies.ts";
import type { NodeReport } from "../reports/node_report.ts";
import type { AdminNode } from "./admin_node.ts";
import { inOrder } from "./homes.ts";
import { adviseMerging, noticesOfRefusals } from "./merge_advice.ts";
import { reportsOf } from "./regions.ts";
import { judgeRule, type RegionView, type RuleVerdict } from "./rule_state.ts";

/** The most rules in one notice, and the most notices of each kind. */
const SHOWN = 4;

export function noticesOfHomes(node: AdminNode, view: RegionView): Notice[] {
  const rules = inOrder(node.homes.rules);
  const [table, traffic] = [new HomeTable(rules), reportedIn(node, ({ homeTraffic }) => homeTraffic && [homeTraffic])];
  return [
    ...noticesOfRules(rules, view),
    ...noticesOfRefusals(traffic, rules).slice(0, SHOWN),
    ...findOverruled(node, rules),
    ...findNeeds(reportedIn(node, ({ contested }) => contested), table).slice(0, SHOWN),
    ...[...Map.groupBy(rules.filter(({ isMoving }) => !isMoving), ({ home }) => home)].map(([home, rules]) => {
      return {
        about: "keys",
        name: home || null,
        state: home === MERGED ? "merged" : "home",
        problem: false,
        text: `${home === MERGED ? "all datacenters merge" : `${home} is the home of`} ${listKeys(rules)}` +
          (home === MERGED ? "" : describeDistance(home!, node)),
      };
    }),
    ...adviseMerging(traffic, table).slice(0, SHOWN),
  ];
}

/** The rules whose keys fail, and then those that are at risk. Rules with the same problem and remedy share a notice. */
export function noticesOfRules(rules: readonly HomeRule[], view: RegionView): Notice[] {
  const judged = rules.map((rule) => ({ rule, verdict: judgeRule(rule, view) })).filter(({ rule, verdict }) => {
    // The problems of this node's clients already say why its own datacenter can't serve.
    const isOwnOutage = rule.home === view.own && verdict.state === view.conditions.get(view.own);
    return verdict.remedy !== undefined && !isOwnOutage;
  });
  const groups = Map.groupBy(judged, ({ rule, verdict }) => JSON.stringify([rule.home, verdict]));
  const notices = [...groups.values()].map((group): Notice => {
    const { rule: { home }, verdict } = group[0]!;
    const { state, fails, remedy } = verdict;
    const reason = describeProblem(group.map(({ rule }) => rule), verdict);
    const text = fails.length === 0 ? reason : `${fails.length === 1 ? fails[0] : "requests"} fail: ${reason}`;
    return { about: fails.length > 0 ? "homes" : "home-risk", name: home || null, state, problem: true, text, remedy };
  }).sort((a, b) => Number(b.about === "homes") - Number(a.about === "homes"));
  if (notices.length <= SHOWN + 1) return notices;
  const text = `the rules have ${amount(notices.length - SHOWN, "more problem")}; see dynomite home --list`;
  return [...notices.slice(0, SHOWN), { ...notices[SHOWN]!, text, remedy: undefined }];
}

/** `eu, the home of all keys, is unreachable`, for rules with the same home and verdict. */
export function describeProblem(rules: readonly HomeRule[], { predicate }: RuleVerdict): string {
  const [{ home, isMoving }, keys] = [rules[0]!, listKeys(rules)];
  if (!isMoving) return `${home}, the home of ${keys}, ${predicate}`;
  return `${isDatacenter(home) ? `the move to ${home} of` : "the removal of the home of"} ${keys} ${predicate}`;
}

function listKeys(rules: readonly HomeRule[]): string {
  const items = rules.slice(0, SHOWN).map(({ keys }) => describeKeys(keys));
  if (rules.length > SHOWN) items.push(`${rules.length - SHOWN} more (dynomite home --list)`);
  return items.length === 1 ? items[0]! : `${items.slice(0, -1).join(", ")} and ${items.at(-1)}`;
}

/** A node knows only its own round trips. */
function describeDistance(home: string, { topology: { datacenters, local }, time }: AdminNode): string {
  const others = local.datacenter === home ? datacenters.map(({ name }) => name) : [local.datacenter];
  const trips = others.filter((name) => name !== home).flatMap((name) => {
    const ms = time.roundTripMsTo(name === local.datacenter ? home : name);
    return ms === undefined ? [] : `${ms} ms from ${name}`;
  });
  return trips.length === 0 ? "" : `; requests run there, with a round trip of ${trips.join(" and ")}`;
}

/** The entries of the option `merge` whose keys have a home. */
function findOverruled({ options: { merged = [] } }: AdminNode, rules: readonly HomeRule[]): Notice[] {
  const names = new Set(merged.map(ruleNameOf));
  return rules.filter(({ keys, home }) => isDatacenter(home) && names.has(ruleNameOf(keys))).map(({ keys, home }) => ({
    about: "keys",
    name: home,
    state: "overruled",
    problem: false,
    text: `the option merge names ${describeKeys(keys)}, but a rule makes ${home} their home`,
    remedy: `To merge them: ${homeCommand(keys, MERGED)}`,
  }));
}

type Reported = ContestedKeys & { readonly datacenter: string };

/** Collects a part of the reports of all nodes that can be reached. */
function reportedIn<T>(
  node: AdminNode,
  partOf: (report: NodeReport) => readonly T[] | undefined,
): (T & { readonly datacenter: string })[] {
  return reportsOf(node).flatMap(([{ datacenter }, report]) =>
    partOf(report)?.map((part) => ({ ...part, datacenter })) ?? []
  );
}

const dangers: Readonly<Record<ExclusiveKind, readonly [use: string, danger: string]>> = {
  lock: ["taken as locks", "a lock can have two holders"],
  cas: ["changed with cas", "two clients can both succeed"],
  pop: ["popped", "a job can be taken twice"],
  drain: ["filled and emptied in batches", "jobs can be lost"],
  append: ["appended to as streams", "entries can change their IDs"],
};

/** The keys without a home that two datacenters use in the same way, the busiest first. */
function findNeeds(reported: readonly Reported[], table: HomeTable): Notice[] {
  const homeless = reported.filter((keys) => table.ofName(keys) === undefined);
  const needs = [...Map.groupBy(homeless, ({ kind, database, key }) => `${kind} ${database} ${key}`).values()]
    .filter((all) => all[0]!.kind === "drain" || all.some((a) => all.some((b) => areRivals(a, b)))).flat();
  const prefixes = needs.map(({ key }) => key).filter((key) => key !== "").sort();
  const groups = Map.groupBy(needs, ({ key }) => prefixes.find((prefix) => key.startsWith(prefix)) ?? "");
  return [...groups].sort(busiestFirst).map(([prefix, all]) => {
    const keys: HomeKeys = prefix === "" ? { type: "all" } : { type: "prefix", prefix };
    const users = [...new Set(all.map(({ datacenter }) => datacenter))];
    const kinds = Object.entries(dangers).filter(([kind]) => all.some((one) => one.kind === kind));
    const [uses, risks] = [0, 1].map((column) => kinds.map(([, words]) => words[column]).join(" and "));
    const where = users.length > 1 ? users.toSorted().join(" and ") : "several datacenters";
    return {
      about: "keys",
      name: null,
      state: "homeless",
      problem: false,
      text: `${prefix === "" ? "binary keys" : describeKeys(keys)} are ${uses} in ${where}, so ${risks}`,
      remedy: `To make them exact: ${homeCommand(keys, homeFor(all, needs, table))}`,
    };
  });
}
/** Keys that share requests need the same home: one that some of them have, or else where most of them are used. */
function homeFor(some: readonly Reported[], needs: readonly Reported[], table: HomeTable): string {
  const shares = (a: Reported, b: Reported) => [a.key, ...a.partners ?? []].some((key) => key.startsWith(b.key));
  const linked = new Set(some);
  for (const one of linked) for (const other of needs) if (shares(one, other) || shares(other, one)) linked.add(other);
  const homes = [...linked].flatMap(({ partners = [], database }) =>
    partners.map((key) => table.ofName({ key, database })?.home)
  );
  return homes.find(isDatacenter) ?? [...Map.groupBy(linked, ({ datacenter }) => datacenter)].sort(busiestFirst)[0]![0];
}
function areRivals(a: Reported, b: Reported): boolean {
  return a.datacenter !== b.datacenter && a.digests.some((digest) => b.digests.includes(digest));
}
function busiestFirst([a, ofA]: [string, Reported[]], [b, ofB]: [string, Reported[]]): number {
  const usesOf = (all: readonly Reported[]) => all.reduce((sum, { uses }) => sum + uses, 0);
  return usesOf(ofB) - usesOf(ofA) || (a < b ? -1 : 1);
}
