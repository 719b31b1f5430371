/** Faults in plain words. */
import { formatSeconds } from "./format_time.ts";
import type { Fault } from "./schedule.ts";

/** `killed dc1 rack2; it restarts in 3 s`. `names`: those of the nodes, by index. */
export function describeFault(fault: Fault, names: readonly string[], durationMs: number): string {
  const time = formatSeconds(durationMs);
  if (fault.kind === "kill") {
    const [who, it, its] = fault.nodes.length === 1
      ? [names[fault.nodes[0]!], "it restarts", "its"]
      : [`all nodes of ${groupOf(fault.nodes, names)}`, "they restart", "their"];
    return `killed ${who}${fault.deletesData ? ` and deleted ${its} data` : ""}; ${it} in ${time}`;
  }
  if (fault.kind === "power") {
    const [machine, behind, killed] = fault.nodes.map((node) => names[node]);
    return behind === undefined
      ? `cut the power of ${machine}; it restarts in ${time}`
      : `cut the power of ${machine} and killed ${killed} while ${behind} was behind; they restart in ${time}`;
  }
  if (fault.kind === "restart") {
    const how = fault.deletesData ? "each without its data" : "with their data";
    return `restarting the nodes of ${groupOf(fault.nodes, names)} one after the other, ${how}`;
  }
  if (fault.kind === "blackout") return `killed all nodes; they restart in ${time}, ${names[fault.nodes[0]!]} first`;
  if (fault.kind === "ring") {
    const [leaving, killed] = fault.nodes.map((node) => names[node]);
    return `${leaving} leaves the ring and joins it again; ${killed} is killed during both changes`;
  }
  if (fault.kind === "freeze") return `froze ${groupOf(fault.nodes, names)} for ${time}`;
  const [from, to] = [groupOf(fault.from, names), groupOf(fault.to, names)];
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

/** `dc1 rack2`, `dc1`, or `all other nodes`. */
function groupOf(nodes: readonly number[], names: readonly string[]): string {
  if (nodes.length === 1) return names[nodes[0]!]!;
  const datacenters = new Set(nodes.map((node) => names[node]!.split(" ")[0]!));
  return datacenters.size === 1 ? [...datacenters][0]! : "all other nodes";
}
