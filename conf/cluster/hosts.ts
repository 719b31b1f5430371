/** The hosts of a cluster's nodes. */
import { mismatch, Problem } from "../options/value_types.ts";
import { fillPlaceholders, hasPlaceholder, type PlaceholderValues } from "./placeholders.ts";

export const expectedHosts = "a pattern such as 10.0.{dc}.{n}, one host for all nodes, or a comma list with one host " +
  "per node, racks in order";

/**
 * Returns one host per node. `hosts` is a pattern, a single host, or a list; `nodes` has the placeholder values of each
 * node.
 */
export function assignHosts(hosts: string, nodes: readonly PlaceholderValues[]): readonly string[] | Problem {
  if (hasPlaceholder(hosts)) {
    const filled: string[] = [];
    for (const node of nodes) {
      const host = fillPlaceholders(hosts, node);
      if (host instanceof Problem) return host;
      filled.push(host);
    }
    return validated(filled);
  }
  const list = hosts.split(/[\s,]+/).filter((host) => host !== "");
  if (list.length === 1) return validated(nodes.map(() => list[0]!));
  if (list.length === nodes.length) return validated(list);
  return mismatch(expectedHosts, hosts, `${list.length} hosts for ${nodes.length} nodes`);
}

function validated(hosts: readonly string[]): readonly string[] | Problem {
  const invalid = hosts.find((host) =>
    !/^(?:[\w.-]+|[0-9a-fA-F:.]*:[0-9a-fA-F:.]*)$/.test(host) || (/^[0-9.]+$/.test(host) && !isIpv4(host))
  );
  return invalid === undefined ? hosts : mismatch(expectedHosts, invalid, "invalid host");
}

function isIpv4(host: string): boolean {
  const parts = host.split(".");
  return parts.length === 4 && parts.every((part) => /^[0-9]{1,3}$/.test(part) && Number(part) <= 255);
}

/** True for an IPv4 or IPv6 address, false for a host name. */
export function isIpAddress(host: string): boolean {
  return host.includes(":") || isIpv4(host);
}
