/** `dynomite status`: reports whether the cluster is healthy, what is wrong, and what to do. */
import {
  type CapacityBody,
  capacityBody,
  type RingNode,
  type TopologyBody,
  topologyBody,
} from "../../../core/reports/admin_bodies.ts";
import { machineOf } from "../../../core/ring/worker_tokens.ts";
import { addressOf } from "../../../core/system/transport.ts";
import { isEven } from "../../../gossip/join/places.ts";
import { say } from "../ring/apply.ts";
import { type Rack, racksOf } from "../ring/plan.ts";
import { AdminError } from "../shared/admin_client.ts";
import type { Command } from "../shared/command.ts";
import { amount, describeFailing, percent } from "../shared/format.ts";
import { describeLag } from "../shared/replicas.ts";

/** The index is the exit code, as for the checks of Nagios. */
const levels = ["healthy", "degraded", "failing", "unknown"] as const;

export interface Finding {
  readonly level: typeof levels[number];
  readonly text: string;
  readonly remedy?: string;
}

/** A replica that lags by less than this is considered busy, not degraded. */
const LAG_MS = 5_000;

export const status: Command<{ json: true }> = {
  flags: [{ long: "json", doc: "print the result as JSON" }],
  details: "It exits with 0 if the cluster is healthy, 1 if it is degraded, 2 if requests fail, and 3 if the node " +
    "doesn't answer.",
  async run({ json }, client) {
    let [summary, findings]: [string, Finding[]] = ["no answer", []];
    try {
      const topology = await client.getObject("/topology", topologyBody);
      const capacity = await client.getObject("/capacity", capacityBody).catch(({ message }) => {
        findings.push({ level: "degraded", text: `the capacity isn't known: ${message}` });
        return [];
      });
      [summary, findings] = [summarize(topology), [...examine(topology, capacity), ...findings]];
    } catch (error) {
      if (!(error instanceof AdminError)) throw error;
      findings = [{ level: "unknown", text: error.message }];
    }
    const code = Math.max(0, ...findings.map(({ level }) => levels.indexOf(level)));
    if (json) console.log(JSON.stringify({ status: levels[code], summary, findings }));
    else {
      const lines = findings.flatMap(({ text, remedy }) => [`- ${text}`, ...remedy ? [`  ${remedy}`] : []]);
      say([`${levels[code]}: ${summary}`, ...lines]);
    }
    return code;
  },
};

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

/** Returns the findings, worst first. Each remedy must work if it is followed literally. */
export function examine(topology: TopologyBody, capacity: CapacityBody): Finding[] {
  const { client_problems: problems = [], notices, copies } = topology;
  const racks = racksOf(topology);
  const findings: Finding[] = [];
  const add = (text: string, remedy?: string, level: Finding["level"] = "degraded") =>
    findings.push({ level, text, ...remedy && { remedy } });
  for (const { about, problem, text, remedy } of notices) {
    add(text, remedy, problem || !["keys", "members"].includes(about) ? "degraded" : "healthy");
  }
  for (const { datacenter, name: rack, nodes, workers } of racks) {
    for (const node of workers) {
      const { state, problem, replicas, missed_writes: missed } = node;
      const name = `${addressOf(node)} (${datacenter}/${rack})`;
      const remedy = remedyFor(node, topology);
      // This node is running, so it mustn't be advised to start or replace it.
      if (notices.some((notice) => notice.state === "broken-link" && notice.name === addressOf(node))) continue;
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
  for (const { state, lag_ms, text } of topology.other_datacenters ?? []) {
    if (state === "connected") add(text, undefined, (lag_ms ?? 0) > LAG_MS ? "degraded" : "healthy");
  }
  for (const problem of problems) add(describeFailing(problem), problem.remedy, "failing");
  const own = racks.find(({ workers }) => workers.some(({ self }) => self))?.datacenter;
  const local = racks.filter(({ datacenter }) => datacenter === own);
  if (own !== undefined && local.length < (copies ?? 0)) {
    add(`${own} has ${local.length} of ${copies} copies`, `Add ${amount(copies! - local.length, "node")} with --join.`);
  }
  for (const { node, problems } of capacity) {
    for (const one of problems) add(`${node}: ${one.text}`, remedies[one.about], one.failing ? "failing" : "degraded");
  }
  return findings.sort((a, b) => levels.indexOf(b.level) - levels.indexOf(a.level));
}
