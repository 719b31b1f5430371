/** The paths that describe the whole cluster or datacenter: `/status`, `/topology`, `/slowlog` and `/hotkeys`. */
import { formatVersion } from "../contracts/cluster_version.ts";
import type { TopologyBody } from "../reports/admin_bodies.ts";
import { noticesOfClocks } from "../reports/clocks.ts";
import type { Extent } from "../reports/insight.ts";
import { slowEntryJson } from "../stats/slow_log.ts";
import { describeTopology, ringOf } from "./cluster.ts";
import { isDatacenter } from "../contracts/homes.ts";
import { noticesOfHomes } from "./home_notices.ts";
import { describeRegions, describeRules, regionViewOf } from "./regions.ts";
import { json } from "./responses.ts";
import { findCapacity } from "./ring.ts";
import type { AdminCall } from "./router.ts";
import { judge } from "./verdict.ts";

export function topologyOf({ node, joined }: AdminCall): TopologyBody {
  const homes = new Set(node.homes.rules.map(({ home }) => home).filter(isDatacenter));
  const view = regionViewOf(node);
  const notices = [...joined?.notices() ?? [], ...noticesOfHomes(node, view), ...noticesOfClocks(node.time.status)];
  const ring = describeTopology(ringOf(node, notices), node.options.hash, node.options.hashTag);
  const links = ring.other_datacenters;
  return {
    protocol: node.parts.protocol.name,
    copies: joined?.copies,
    cluster_version: formatVersion(node.logs.version.current),
    backup_age_ms: node.settings.backup.ageMs ?? null,
    backup_fault_ages_ms: node.settings.backup.faultAgesMs,
    ...homes.size > 0 && { homes: [...homes].sort() },
    ...ring,
    ...links && { regions: describeRegions(node, view, links), rules: describeRules(node.homes.rules, view) },
  };
}

export async function showStatus(call: AdminCall): Promise<Response> {
  const capacity = await findCapacity(call.node);
  return json(judge(topologyOf(call), capacity));
}

export async function showSlowLog({ node, query }: AdminCall): Promise<Response> {
  const { entries, missing } = await node.datacenterView.readSlowLog(extentOf(query), Infinity);
  const response = json(entries.map((entry) => ({ ...slowEntryJson(entry), node: entry.node })));
  if (missing.length > 0) response.headers.set("dynomite-missing-nodes", missing.join(", "));
  return response;
}

export async function showHotKeys({ node, query }: AdminCall): Promise<Response> {
  return json(await node.datacenterView.readHotKeys(extentOf(query)));
}

function extentOf(query: URLSearchParams): Extent {
  return query.has("worker") ? "node" : query.get("local") === "true" ? "machine" : "datacenter";
}
