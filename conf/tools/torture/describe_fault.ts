/** Faults in plain words. */
import { formatSeconds } from "./format_time.ts";
import { type Fault, isMemberChange, type MemberChange, victimsOf } from "./fault.ts";
import type { NodeName } from "./layout.ts";
import { sicknesses } from "./sickness.ts";

/** `killed dc1 rack2; it restarts in 3 s`. `all`: the nodes of the layout. */
export function describeFault(fault: Fault, all: readonly NodeName[], durationMs: number): string {
  const names = all.map(({ name }) => name);
  if (isMemberChange(fault)) return describeChange(fault, names);
  if (fault.kind === "move") return `moving the home of ${fault.prefix} to ${fault.datacenter}`;
  const groupOf = (nodes: readonly number[]) =>
    nodes.length === 1
      ? names[nodes[0]!]!
      : [...new Set(nodes.map((node) => all[node]!.rack ?? all[node]!.datacenter))].join(" and ");
  const time = formatSeconds(durationMs);
  if (fault.kind === "kill") {
    const [who, it, its] = fault.nodes.length === 1
      ? [names[fault.nodes[0]!], "it restarts", "its"]
      : [`all nodes of ${groupOf(fault.nodes)}`, "they restart", "their"];
    return `killed ${who}${fault.deletesData ? ` and deleted ${its} data` : ""}; ${it} in ${time}`;
  }
  if (fault.kind === "power") {
    const [name, behind, killed] = fault.nodes.map((node) => names[node]);
    const machine = fault.rollsBack ? `${name}, rolled its volume back,` : name;
    return behind === undefined
      ? `cut the power of ${machine}; it restarts in ${time}`
      : `cut the power of ${machine} and killed ${killed} while ${behind} was behind; they restart in ${time}`;
  }
  if (fault.kind === "restart") {
    const how = fault.deletesData ? "each without its data" : "with their data";
    return `restarting the nodes of ${groupOf(fault.nodes)} one after the other, ${how}`;
  }
  if (fault.kind === "blackout") {
    const { nodes, unpowered = [] } = fault;
    const some = `cut the power of ${unpowered.map((node) => names[node]).join(", ")}, and killed all other nodes`;
    const what = unpowered.length === nodes.length ? "cut the power of all nodes" : some;
    return `${unpowered.length === 0 ? "killed all nodes" : what}; they restart in ${time}, ${names[nodes[0]!]} first`;
  }
  if (fault.kind === "ring") {
    const [leaving, killed] = fault.nodes.map((node) => names[node]);
    return `${leaving} leaves the ring and joins it again; ${killed} is killed during both changes`;
  }
  if (fault.kind === "sick") return `${sicknesses[fault.symptom].describe(groupOf(fault.nodes))} for ${time}`;
  if (fault.kind === "freeze") return `froze ${groupOf(fault.nodes)} for ${time}`;
  const sides = [fault.from, fault.to];
  const isolatesOne = sides.some((side) => side.length === 1);
  const [from, to] = sides.map((side) => isolatesOne && side.length > 1 ? "all other nodes" : groupOf(side));
  switch (fault.kind) {
    case "cut":
      return fault.isOneWay
        ? `cut the link from ${from} to ${to} in that direction only for ${time}`
        : `cut ${from} from ${to} for ${time}`;
    case "refuse":
      return `closed all connections between ${from} and ${to} for ${time}`;
    case "slow":
      return `delayed everything between ${from} and ${to} by ${fault.delayMs} ms for ${time}`;
  }
}

/** A short name for a table: `deaf node2`. */
export function labelFault(fault: Fault, all: readonly NodeName[]): string {
  const victims = victimsOf(fault).map((index) => all[index]!.name);
  const target = victims.length > 2 ? `${victims.length} nodes` : victims.join(", ") || "between datacenters";
  return `${fault.kind === "sick" ? fault.symptom : fault.kind} ${target}`;
}

function describeChange(change: MemberChange, names: readonly string[]): string {
  const [node, successor] = change.nodes.map((node) => names[node]);
  if (change.kind === "join") return `adding ${node} with --join`;
  if (change.kind === "spare") {
    if (change.wakesUp) return `freezing ${node} until the spare ${successor} has taken over with --replace-after`;
    return `killing ${node} for good; the spare ${successor} takes over with --replace-after`;
  }
  const [first, it] = change.isDown ? [`killing ${node} for good, and `, "it"] : ["", node];
  return change.kind === "remove"
    ? `${first}removing ${it} with dynomite remove`
    : `${first}replacing ${it} by ${successor} with dynomite replace`;
}
