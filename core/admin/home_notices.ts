/** What `dynomite status` and the dashboard say about homes: the rules, the keys that fail, and those that need one. */
import type { ContestedKeys, ExclusiveKind } from "../contracts/exclusive_uses.ts";
import {
  describeKeys,
  HOLD_MS,
  homeCommand,
  type HomeKeys,
  type HomeRule,
  HomeTable,
  isDatacenter,
  MERGED,
  ruleNameOf,
} from "../contracts/homes.ts";
import { amount, duration } from "../lib/amounts.ts";
import type { Notice } from "../reports/admin_bodies.ts";
import type { NodeReport } from "../reports/node_report.ts";
import { addressOf } from "../system/transport.ts";
import type { AdminNode } from "./admin_node.ts";
import { describeRule, inOrder } from "./homes.ts";
import { adviseMerging, noticesOfRefusals } from "./merge_advice.ts";

/** The most rules in one notice, and the most notices of each kind. */
const SHOWN = 4;

export function noticesOfHomes(node: AdminNode): Notice[] {
  const rules = inOrder(node.homes.rules);
  const [table, traffic] = [new HomeTable(rules), reportedIn(node, ({ homeTraffic }) => homeTraffic && [homeTraffic])];
  const problems = rules.flatMap((rule): Notice[] => {
    const { state, reason, remedy } = findProblem(rule, node) ?? {};
    return state
      ? [{ about: "homes", name: rule.home || null, state, problem: true, text: `requests fail: ${reason}`, remedy }]
      : [];
  });
  const more = `the keys of ${amount(problems.length - SHOWN, "more rule")} fail; see dynomite home --list`;
  return [
    ...problems.slice(0, SHOWN),
    ...problems.length > SHOWN ? [{ ...problems[SHOWN]!, text: more, remedy: undefined }] : [],
    ...noticesOfRefusals(traffic, rules).slice(0, SHOWN),
    ...findOverruled(node, rules),
    ...findNeeds(reportedIn(node, ({ contested }) => contested), table).slice(0, SHOWN),
    ...[...Map.groupBy(rules.filter(({ isMoving }) => !isMoving), ({ home }) => home)].map(([home, rules]) => {
      const rest = rules.length > SHOWN ? `, and ${rules.length - SHOWN} more (dynomite home --list)` : "";
      const keys = rules.slice(0, SHOWN).map(({ keys }) => describeKeys(keys)).join(", ");
      return {
        about: "keys",
        name: home || null,
        state: home === MERGED ? "merged" : "home",
        problem: false,
        text: `${home === MERGED ? "all datacenters merge" : `${home} is the home of`} ${keys}${rest}` +
          (home === MERGED ? "" : describeDistance(home!, node)),
      };
    }),
    ...adviseMerging(traffic, table).slice(0, SHOWN),
  ];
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

interface HomeProblem {
  readonly state: "stuck" | "absent" | "unreachable";
  readonly reason: string;
  readonly remedy: string;
}

/** Why this node's requests for the keys of a rule fail; undefined if they don't. */
export function findProblem(rule: HomeRule, { logs, topology, homeMoves, clock }: AdminNode): HomeProblem | undefined {
  const { keys, home, isMoving, at } = rule;
  const own = logs.routing.datacenter;
  const problem = (state: HomeProblem["state"], reason: string, remedy: string) => ({ state, reason, remedy });
  if (isMoving) {
    const [ms, awaited] = [clock.wall() - at, homeMoves.awaitedBy(rule)];
    if (ms < HOLD_MS) return undefined;
    // A move to a datacenter that is lost can't finish.
    const target = !isDatacenter(home) || home === own || logs.stateOf(home) === "up" ? home : own;
    return problem(
      "stuck",
      `for ${duration(ms)}, ${describeRule(rule, awaited)}`,
      `The move ends when all datacenters answer. To leave out those that don't: ${homeCommand(keys, target)} --force`,
    );
  }
  if (home === MERGED) return undefined;
  const what = `${home}, the home of ${describeKeys(keys)},`;
  if (!topology.datacenters.some(({ name, racks }) => name === home && racks.some(({ ring }) => ring.size > 0))) {
    return problem("absent", `${what} isn't in the cluster`, `To give them another: ${homeCommand(keys, own)}`);
  }
  if (home === own || logs.stateOf(home!) !== "down") return undefined;
  return problem("unreachable", `${what} is unreachable`, `If ${home} is lost: ${homeCommand(keys, own)} --force`);
}

type Reported = ContestedKeys & { readonly datacenter: string };

/** Collects a part of the reports of all nodes that can be reached. */
function reportedIn<T>(
  { topology, insight, states, datacenters }: AdminNode,
  partOf: (report: NodeReport) => readonly T[] | undefined,
): (T & { readonly datacenter: string })[] {
  return topology.nodes.flatMap((node) => {
    const address = addressOf(node);
    if (states.of(address) === "DOWN" || datacenters.isCutOff(address)) return [];
    const report = insight.reportOf(address);
    return (report && partOf(report))?.map((part) => ({ ...part, datacenter: node.datacenter })) ?? [];
  });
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
