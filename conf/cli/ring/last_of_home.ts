/** Keeps an operator from removing a datacenter that is still the home of keys. */
import type { TopologyBody } from "../../../core/reports/admin_bodies.ts";
import { racksOf } from "../../../core/ring/reported_racks.ts";
import { addressOf } from "../../../core/system/transport.ts";
import { AdminError } from "../shared/admin_client.ts";

/**
 * Returns a warning for each home whose last machines are `leaving`, and down. Its keys already fail.
 *
 * @throws {AdminError} if one of those machines runs, because the keys can still move without an outage.
 */
export function checkHomes(topology: TopologyBody, leaving: readonly string[]): string[] {
  return (topology.homes ?? []).flatMap((home) => {
    const nodes = racksOf(topology).flatMap(({ datacenter, nodes }) => datacenter === home ? nodes : []);
    if (nodes.length === 0 || !nodes.every((node) => leaving.includes(addressOf(node)))) return [];
    const problem = `${home} is the home of keys (dynomite home --list), which fail without it`;
    if (nodes.every(({ state }) => state === "DOWN")) return `${problem}, until dynomite home gives them another.`;
    throw new AdminError(`${problem}; first give them another with dynomite home`);
  });
}
