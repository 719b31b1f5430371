/** The lines of the node log about the cluster's members. */
import type { Logger } from "../../system/logger.ts";
import { addressOf } from "../../system/transport.ts";
import { locationOf } from "../cluster/locations.ts";
import type { ClusterConfig } from "../cluster/cluster_config.ts";
import { dataOf, memberAt } from "../cluster/roster.ts";

/** Logs the members that were replaced between two configurations. */
export function reportRoster({ ring, roster }: ClusterConfig, last: ClusterConfig, logger: Logger): void {
  if (roster === undefined || roster.replaced[0] === last.roster?.replaced[0]) return;
  for (const node of ring) {
    const former = memberAt(last.roster, locationOf(node));
    if (former === undefined || !roster.replaced.includes(dataOf(former))) continue;
    logger.notice("{peer} has replaced the member {former}", { peer: addressOf(node), former });
  }
}

export function warnOfLeaderless(logger: Logger): void {
  logger.warn("ring changes won't move keys: a node runs C Dynomite, or has replication: leaderless", {});
}
