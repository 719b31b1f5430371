/** Decides whether a cluster is healthy, what is wrong, and what to do, for `dynomite status` and the dashboard. */
import { amount, duration, percent } from "../lib/amounts.ts";
import type { CapacityBody, RingNode, TopologyBody } from "../reports/admin_bodies.ts";
import { describeFailing, describeLag, type Finding, type StatusBody, statusLevels } from "../reports/status.ts";
import { isEven } from "../ring/rack_tokens.ts";
import { type Rack, racksOf } from "../ring/reported_racks.ts";
import { machineOf } from "../ring/worker_tokens.ts";
import { addressOf } from "../system/transport.ts";

/** A replica that lags by less than this is considered busy, not degraded. */
const LAG_MS = 5_000;
/** As in the alert DynomiteBackupStale. */
const BACKUP_AGE_MS_MAX = 300_000;
/** A fault of the backup degrades the status as long as DynomiteBackupFault fires, and is then mentioned for a week. */
const BACKUP_FAULT_MS = 3_600_000;
const BACKUP_FAULT_SHOWN_MS = 7 * 86_400_000;

/** `capacity` is an error if it couldn't be read. */
export function judge(topology: TopologyBody, capacity: CapacityBody | Error): StatusBody {
  const findings = examine(topology, capacity);
  const { regions, rules } = topology;
  const status = findings[0]?.level ?? "healthy";
  return { status, summary: summarize(topology), findings, ...regions && rules && { regions, rules } };
}

function copiesOf({ length }: readonly Rack[]): string {
  return length === 1 ? "1 copy" : `${length} copies`;
}

function summarize(topology: TopologyBody): string {
  return [...Map.groupBy(racksOf(topology), ({ datacenter }) => datacenter)].map(([name, racks]) =>
    `${name} has ${amount(racks.flatMap(({ nodes }) => nodes).length, "node")} and ${copiesOf(racks)} of each key`
  ).join("; ");
}

const remedies: Readonly<Record<string, string>> = {
  memory: "Delete keys, raise maxmemory, or add a node to each rack.",
  disk: "Delete keys, enlarge the disk, or add a node to each rack.",
  file: "Check the disk of that node.",
  certificate: "Renew it, and reload the node.",
};

/** What to do about a node that isn't NORMAL. */
function remedyFor(node: RingNode, { copies }: TopologyBody): string | undefined {
  if (node.state === "STANDBY") return "Request /state/normal at its stats port.";
  if (node.state !== "DOWN") return undefined;
  const ifLost = "Start it. If it is lost: dynomite";
  if (!copies) return `${ifLost} ring plan replace --new ADDRESS --node ${machineOf(node)}`;
  return `${ifLost} replace ${machineOf(node)}${node.loss ? " --lose-keys" : ""}`;
}

/** The links that are down between two other datacenters, although this node is connected to both. */
function findRemoteCuts({ regions = [], other_datacenters: others = [] }: TopologyBody): Finding[] {
  const isConnected = (name: string) => others.some((link) => link.name === name && link.state === "connected");
  return regions.filter(({ name }) => isConnected(name)).flatMap(({ name: from, links }) =>
    links.filter(({ name, state }) => state === "unreachable" && isConnected(name)).map(({ name, text }) => ({
      level: "degraded",
      text: `in ${from}, ${text}`,
      remedy: `Check the network between ${from} and ${name}.`,
    }))
  );
}

/** Returns the findings, worst first. Each remedy must work if it is followed literally. */
export function examine(topology: TopologyBody, capacity: CapacityBody | Error): Finding[] {
  const { client_problems: problems = [], notices, copies } = topology;
  const racks = racksOf(topology);
  const findings: Finding[] = [];
  const add = (text: string, remedy?: string, level: Finding["level"] = "degraded") =>
    findings.push({ level, text, ...remedy && { remedy } });
  for (const { about, state, problem, text, remedy } of notices) {
    const isInTable = topology.rules !== undefined && about === "keys" && ["home", "merged"].includes(state);
    if (isInTable) continue;
    const isAdvice = !problem && ["keys", "members", "settings"].includes(about);
    add(text, remedy, about === "homes" ? "failing" : isAdvice ? "healthy" : "degraded");
  }
  for (const { datacenter, name: rack, nodes, workers } of racks) {
    const isLinkDown = topology.other_datacenters?.some(({ name, link_down }) => name === datacenter && link_down);
    // A machine whose workers are all down is one finding.
    const named = [...Map.groupBy(workers, machineOf).values()].flatMap((all) =>
      all.every(({ state }) => state === "DOWN") ? nodes.filter((node) => machineOf(node) === machineOf(all[0]!)) : all
    );
    for (const node of named) {
      const { state, problem, replicas, missed_writes: missed } = node;
      const name = `${addressOf(node)} (${datacenter}/${rack})`;
      const remedy = remedyFor(node, topology);
      // This node is running, so it mustn't be advised to start or replace it.
      if (notices.some((notice) => notice.state === "broken-link" && notice.name === addressOf(node))) continue;
      // The notice of its datacenter says all that is known.
      if (isLinkDown && state !== "NORMAL") continue;
      if (state !== "NORMAL") add(`${name} is ${state}${problem ? `: ${problem}` : ""}`, remedy);
      else if (problem !== null) add(`${name}: ${problem}`);
      else if (replicas === null) {
        if (missed > 0) {
          add(`${name} has missed ${amount(missed, "write")}`, "Run dynomite verify --repair.", "healthy");
        }
      } else if (replicas.complete === false || replicas.lag_ms > LAG_MS) {
        add(`${name}: ${describeLag(replicas)}`, "Stop no other node until it has caught up.");
      }
    }
    const shares = workers.map(({ ownership_percent }) => ownership_percent);
    if (nodes.length === 1 || shares.every((share) => isEven(share * shares.length / 100))) continue;
    const text = `the nodes of ${datacenter}/${rack} own ${shares.map(percent).join(", ")} of its keys`;
    add(text, copies ? undefined : `Run dynomite ring plan rebalance --rack ${datacenter}/${rack}.`, "healthy");
  }
  for (const { state, lag_ms, behind = (lag_ms ?? 0) > LAG_MS, text } of topology.other_datacenters ?? []) {
    if (state !== "connected") continue;
    if (behind) add(text);
    else if (topology.regions === undefined) add(text, undefined, "healthy");
  }
  findings.push(...findRemoteCuts(topology));
  if (typeof topology.backup_age_ms === "number") {
    const text = `the newest restorable moment of the continuous backup is ${duration(topology.backup_age_ms)} old`;
    if (topology.backup_age_ms <= BACKUP_AGE_MS_MAX) add(text, undefined, "healthy");
    else add(text, "Check the log of dynomite backup --follow. If it is no longer needed: dynomite backup --forget");
  }
  for (const [kind, ageMs = Infinity] of Object.entries(topology.backup_fault_ages_ms ?? {})) {
    if (ageMs > BACKUP_FAULT_SHOWN_MS) continue;
    add(
      `the continuous backup ${kind === "gap" ? "has a gap that ended" : "has damage that was found"} ${
        duration(ageMs)
      } ago`,
      "dynomite restore ARCHIVE --list shows what can't be restored. To dismiss this: dynomite backup --forget",
      ageMs < BACKUP_FAULT_MS ? "degraded" : "healthy",
    );
  }
  for (const problem of problems) add(describeFailing(problem), problem.remedy, "failing");
  const own = racks.find(({ workers }) => workers.some(({ self }) => self))?.datacenter;
  const local = racks.filter(({ datacenter }) => datacenter === own);
  if (own !== undefined && local.length < (copies ?? 0)) {
    const text = `${own} has ${local.length} of ${copies} copies`;
    const { rules = [] } = topology;
    // A successor may be a single node.
    const onlySucceeds = rules.some(({ successors }) => successors.includes(own)) &&
      !rules.some(({ home }) => home === own);
    if (onlySucceeds) add(text, undefined, "healthy");
    else add(text, `Add ${amount(copies! - local.length, "node")} with --join.`);
  }
  if (capacity instanceof Error) add(`the capacity isn't known: ${capacity.message}`);
  for (const { node, problems } of capacity instanceof Error ? [] : capacity) {
    for (const one of problems) add(`${node}: ${one.text}`, remedies[one.about], one.failing ? "failing" : "degraded");
  }
  return findings.sort((a, b) => statusLevels.indexOf(b.level) - statusLevels.indexOf(a.level));
}
