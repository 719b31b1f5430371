/** Values as text for a terminal. */
import { count, threeDigits } from "../../../core/lib/amounts.ts";
import type { NodeDescription } from "../../../core/ring/topology.ts";
import { addressOf } from "../../../core/system/transport.ts";
import { printable } from "./text_table.ts";

export { amount, bytes, count, duration, percent } from "../../../core/lib/amounts.ts";
export { describeFailing } from "../../../core/reports/status.ts";

/** A count per second, with a decimal below ten. */
export function rate(value: number): string {
  return value > 0 && value < 9.95 ? value.toFixed(1) : count(value);
}

/** Formats a latency: `870 us`, `1.23 ms`, `45.6 ms`, `2.50 s`. */
export function microseconds(value: number): string {
  if (value < 1000) return `${Math.round(value)} us`;
  if (value < 1_000_000) return `${threeDigits(value / 1000)} ms`;
  return `${threeDigits(value / 1_000_000)} s`;
}

/** Counts nodes by state: `5 NORMAL, 1 DOWN`. */
export function countStates(
  nodes: readonly { readonly state: string; readonly replicas?: { readonly complete?: boolean | undefined } | null }[],
): string {
  const groups = Map.groupBy(
    nodes,
    ({ state, replicas }) => state === "NORMAL" && replicas?.complete === false ? "incomplete" : state,
  );
  const normalFirst = (state: string) => state === "NORMAL" ? -1 : 0;
  return [...groups].sort(([a, n], [b, m]) => normalFirst(a) - normalFirst(b) || m.length - n.length)
    .map(([state, nodes]) => `${count(nodes.length)} ${printable(state)}`).join(", ");
}

/** `host:port`, after the name if that is neither the host nor the address. Port 0: other nodes can't connect to it. */
export function nodeName({ name, host, port }: Pick<NodeDescription, "name" | "host" | "port">): string {
  if (port === 0) return name;
  const address = addressOf({ host, port });
  return name === host || name === address ? address : `${name} ${address}`;
}
