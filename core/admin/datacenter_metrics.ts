/** The metrics of `/metrics` about each other datacenter, and the rules. A figure that isn't known is left out. */
import { restricts } from "../contracts/homes.ts";
import type { RuleRow } from "../reports/admin_bodies.ts";
import type { DatacenterFigures, DatacenterStatus } from "../reports/datacenter_status.ts";
import type { AdminNode } from "./admin_node.ts";
import type { MetricsText } from "./metrics_text.ts";

type Gauge = readonly [
  name: string,
  help: string,
  valueOf: (link: Partial<DatacenterFigures> & { readonly status: DatacenterStatus | undefined }) => number | undefined,
];

/** They cover this node's whole datacenter, so its nodes have the same values. */
const gauges: readonly Gauge[] = [
  [
    "up",
    "1 if all nodes of this datacenter can reach the other one, else 0.",
    ({ status }) => status?.state === "unreachable" ? 0 : 1,
  ],
  ["behind", "1 while a datacenter is unreachable, recovering or behind, else 0.", ({ status }) => status ? 1 : 0],
  ["waiting_writes", "Writes to exchange with a datacenter that was cut off.", ({ status }) => status?.writes ?? 0],
  [
    "backlog_age_seconds",
    "Age of the oldest write that a datacenter lacks.",
    ({ unsent }) => unsent && unsent.ms / 1000,
  ],
  ["backlog_writes", "Writes of this datacenter that the other one lacks.", ({ unsent }) => unsent?.writes],
  ["backlog_bytes", "Size of a datacenter's backlog at the node where it is fullest.", ({ unsent }) => unsent?.bytes],
  ["backlog_limit_bytes", "Size limit of that backlog.", ({ unsent }) => unsent?.bytesMax],
  ["unsettled_keys", "Keys that may differ from a datacenter because of conflicts.", ({ settling }) => settling?.keys],
];

export function writeDatacenters(
  { topology, datacenters, resting, homes: { rules } }: AdminNode,
  out: MetricsText,
): void {
  const { statuses, figures, settling } = datacenters;
  const others = topology.datacenters.filter(({ name }) => name !== topology.local.datacenter).map(({ name }) => ({
    name,
    ...figures.find((one) => one.name === name),
    status: statuses.find((one) => one.name === name),
  }));
  for (const [name, help, valueOf] of gauges) {
    out.family(`dynomite_datacenter_${name}`, "gauge", help);
    for (const other of others) {
      const value = valueOf(other);
      if (value !== undefined) out.add(value, { datacenter: other.name });
    }
  }
  out.family("dynomite_datacenter_resting", "gauge", "1 if the other datacenter is drained, else 0.");
  for (const { name } of others) out.add(Number(resting.has(name)), { datacenter: name });
  out.family("dynomite_node_resting", "gauge", "1 if this node's datacenter is drained, else 0.")
    .add(Number(resting.has(topology.local.datacenter)));
  out.family(
    "dynomite_datacenter_conflicts_total",
    "counter",
    "Conflicts between datacenters at this node's primaries.",
  )
    .add(settling?.conflicts ?? 0);
  out.family("dynomite_home_rules", "gauge", "Rules that give keys a home.").add(rules.filter(restricts).length);
  out.family("dynomite_home_rules_moving", "gauge", "Rules whose home is changing, so that their keys aren't served.")
    .add(rules.filter(({ isMoving }) => isMoving).length);
}

/** A prefix is a part of the keys' names, so only operators see it. For others, the rules for prefixes are counted. */
export function writeRules(rules: readonly RuleRow[], showsPrefixes: boolean, out: MetricsText): void {
  out.family("dynomite_rules", "gauge", "Rules by their keys, home, successors and state, as in dynomite status.");
  const rows = rules.map(({ type, keys, home, successors, state }) => ({
    keys: type === "prefix" && !showsPrefixes ? "prefixes" : keys,
    home: home ?? "",
    successors: successors.join(", "),
    state,
  }));
  for (const same of Map.groupBy(rows, (row) => JSON.stringify(row)).values()) out.add(same.length, same[0]);
}
