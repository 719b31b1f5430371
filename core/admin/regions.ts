/** The datacenters, their links and the table of rules, for `dynomite status`, the dashboard and the metrics. */
import { type HomeKeys, type HomeRule, MERGED, successorsOf, textOfPrefix } from "../contracts/homes.ts";
import { majority } from "../pipeline/consistency.ts";
import type { ReplicaSetReport } from "../frontend/node_view.ts";
import type { Region, RegionLink, RuleRow } from "../reports/admin_bodies.ts";
import { datacenterStatus, SILENCE_MS, sumOfUnsent } from "../reports/datacenter_status.ts";
import type { NodeReport } from "../reports/node_report.ts";
import { machineOf } from "../ring/worker_tokens.ts";
import { addressOf } from "../system/transport.ts";
import type { AdminNode, RingNode } from "./admin_node.ts";
import { describeLink } from "./cluster.ts";
import { inOrder } from "./homes.ts";
import { type Condition, judgeRule, type RegionView } from "./rule_state.ts";

function isUp({ topology, states, datacenters }: AdminNode, one: RingNode): boolean {
  return one === topology.local || (states.of(addressOf(one)) !== "DOWN" && !datacenters.isCutOff(addressOf(one)));
}

/** The latest reports of the nodes that can be reached. */
export function reportsOf(node: AdminNode): (readonly [RingNode, NodeReport])[] {
  return node.topology.nodes.flatMap((one) => {
    const report = isUp(node, one) ? node.insight.reportOf(addressOf(one)) : undefined;
    return report === undefined ? [] : [[one, report] as const];
  });
}

/** With `shard`, a `ReplicaSet.id`, the view ignores the other shards. */
export function regionViewOf(node: AdminNode, shard?: number): RegionView {
  const { topology, logs, levels, clock, homeMoves } = node;
  const own = logs.routing.datacenter;
  const shards = Map.groupBy(
    logs.report()?.replicaSets.filter(({ replicaSet }) => replicaSet === (shard ?? replicaSet)) ?? [],
    ({ replicas }) => topology.nodes[replicas[0]?.node ?? -1]?.datacenter,
  );
  const isUpAt = (index: number) => isUp(node, topology.nodes[index]!);
  const conditionOf = (name: string): Condition => {
    if (name !== own && logs.stateOf(name) === "down") return "unreachable";
    // The logs reach that datacenter through other nodes, or are about to notice the loss.
    const isHidden = !topology.nodes.some((one) => one.datacenter === name && isUp(node, one));
    return isHidden ? "up" : conditionOfShards(shards.get(name) ?? [], isUpAt);
  };
  const names = topology.datacenters.filter(({ racks }) => racks.some(({ ring }) => ring.size > 0));
  const reports = Map.groupBy(reportsOf(node), ([{ datacenter }]) => datacenter);
  return {
    own,
    levels,
    now: clock.wall(),
    conditions: new Map(names.map(({ name }) => [name, conditionOf(name)])),
    isCut: (from, to) =>
      reports.get(from)?.every(([, { links }]) =>
        links.some(({ datacenter, silentMs }) => datacenter === to && silentMs >= SILENCE_MS)
      ) ?? false,
    frozenAt: node.homes.freeze?.at,
    isUnasked: node.homes.needsAnswer,
    awaitedBy: (rule) => homeMoves.awaitedBy(rule),
  };
}

/** The condition of the worst shard. A primary that is up knows better than this node whether it has a majority. */
export function conditionOfShards(shards: readonly ReplicaSetReport[], isUp: (node: number) => boolean): Condition {
  const countUp = ({ replicas }: ReplicaSetReport) => replicas.filter(({ node }) => isUp(node)).length;
  if (shards.some((shard) => countUp(shard) === 0)) return "no-replica";
  const lacksQuorum = (shard: ReplicaSetReport) =>
    shard.primary !== undefined && isUp(shard.primary)
      ? shard.isDegraded
      : countUp(shard) < majority(shard.replicas.length);
  return shards.some(lacksQuorum) ? "no-quorum" : "up";
}

/** This node's datacenter comes first. `ownLinks` are its links. */
export function describeRegions(node: AdminNode, view: RegionView, ownLinks: readonly RegionLink[]): Region[] {
  const { topology: { nodes, local }, time } = node;
  const names = [local.datacenter, ...ownLinks.map(({ name }) => name)];
  const reports = reportsOf(node);
  return names.map((name) => {
    const members = nodes.filter(({ datacenter, tokens }) => datacenter === name && tokens.length > 0);
    const machines = [...Map.groupBy(members, machineOf).values()];
    const there = reports.filter(([{ datacenter }]) => datacenter === name);
    const others = there.length === 0 ? [] : names.filter((other) => other !== name);
    const [link, condition = "up"] = [ownLinks.find((link) => link.name === name), view.conditions.get(name)];
    return {
      name,
      self: link === undefined,
      state: link === undefined || link.state === "connected" ? condition : link.state,
      nodes: machines.length,
      nodes_up: machines.filter((workers) => workers.every((one) => isUp(node, one))).length,
      round_trip_ms: link === undefined || there.length === 0 ? null : time.roundTripMsTo(name) ?? null,
      links: link === undefined
        ? [...ownLinks]
        : others.map((to) => describeRemoteLink(there, to, node.resting.has(to))),
    };
  });
}

/** The link from another datacenter, as its nodes report it. Its conflicts are known only at its two ends. */
function describeRemoteLink(reports: ReturnType<typeof reportsOf>, name: string, isResting: boolean): RegionLink {
  const parts = reports.map(([, report]) => report.unsent?.[name]);
  const unsent = parts.every((part) => part !== undefined) ? sumOfUnsent(parts) : undefined;
  const here = reports.map(([one, { links }]) => ({
    node: addressOf(one),
    link: links.find(({ datacenter }) => datacenter === name),
  }));
  const status = datacenterStatus({ name, here, there: [], outageMs: undefined, lagMs: unsent?.ms, isResting });
  return describeLink({ name, unsent, settling: undefined }, status);
}

/** The keys that no rule names are merged, so the table always ends with a row for all keys. */
export function describeRules(rules: readonly HomeRule[], view: RegionView): RuleRow[] {
  const rest: HomeRule = { keys: { type: "all" }, home: MERGED, isMoving: false, skipped: [], at: 0 };
  const all = inOrder(rules.some(({ keys }) => keys.type === "all") ? rules : [...rules, rest]);
  return all.map((rule) => {
    const { state, fails, predicate } = judgeRule(rule, view);
    return {
      type: rule.keys.type,
      keys: labelOf(rule.keys, all.length > 1),
      home: rule.home || null,
      successors: [...successorsOf(rule)],
      ...rule.storage?.only && { only: [...rule.storage.only] },
      state,
      failing: [...fails],
      text: predicate === undefined ? null : `${rule.isMoving ? "the move" : rule.home} ${predicate}`,
    };
  });
}

function labelOf(keys: HomeKeys, hasOthers: boolean): string {
  if (keys.type === "prefix") return `prefix ${JSON.stringify(textOfPrefix(keys.prefix))}`;
  if (keys.type === "database") return `database ${keys.database}`;
  return hasOthers ? "all other keys" : "all keys";
}
