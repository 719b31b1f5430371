/**
 * Pure functions that check whether the command line, the node file and the data of a node with `host` belong together.
 * An operator can lose, copy or mix up any of them.
 */
import { type ClusterMap, isMember, placeOf } from "../../../core/replication/cluster/cluster_map.ts";
import { describeMissingClusterFile } from "../../../core/replication/membership/cluster_map_manager.ts";
import { dataOf } from "../../../core/replication/cluster/roster.ts";
import { isSamePlace, sharesToken } from "../../../core/ring/topology.ts";
import { addressOf, formatAddress } from "../../../core/system/transport.ts";
import { areOtherClusters } from "../../../gossip/join/calls.ts";
import { type Arrival, describeSwapped } from "../../../gossip/join/joiner.ts";
import { memberOf } from "../../../gossip/join/places.ts";
import type { NodeFile } from "../../options/node_file.ts";
import type { Conf } from "../../options/schema.ts";
import { withDatabases } from "./inheritance.ts";

const NO_IDS = { cluster: undefined, memberId: undefined };

/** True if the node's address has changed since its last start, so that its files may be a copy. */
export function isRenamed({ place, addresses: [former] }: NodeFile, { host }: Conf): boolean {
  return place !== undefined && former !== formatAddress(host!);
}
/** Erases member addresses, so that a clone can't contact the original cluster. Throws if `host` is another member. */
export function withoutAddresses({ members, ...file }: NodeFile, { host, adoptData }: Conf): NodeFile {
  const address = formatAddress(host!);
  if (adoptData.length === 0 && members.some((node) => addressOf(node) === address)) {
    throw new Error(describeSwapped(file.addresses[0]!, address));
  }
  const flags = Object.fromEntries(
    Object.entries(file.flags).filter(([key]) => !["join", "spare", "replace_after"].includes(key)),
  );
  return { ...file, flags, members: members.map((node, i) => ({ ...node, host: `unknown-${i + 1}.invalid` })) };
}

/** The usable part of the node file. Throws if the operator must first state whether the node was moved or cloned. */
export function usableFile(file: NodeFile, conf: Conf): NodeFile {
  const { place, members, memberId, addresses: [former] } = file;
  const isCopy = isRenamed(file, conf);
  const isAdopted = memberId ? conf.adoptData.includes(dataOf(memberId)) : isCopy && conf.adoptData.length > 0;
  if (isAdopted) {
    const hasAllKeys = file.workers === undefined &&
      !members.some(({ datacenter, rack }) => datacenter === place?.datacenter && rack === place.rack);
    const isAlone = isCopy && hasAllKeys && conf.join === undefined;
    return { ...file, ...NO_IDS, ...isAlone && { place: undefined, members: [] } };
  }
  if (!isCopy || members.length === 0 || conf.join !== undefined) return file;
  const adopt = `add --set adopt_data=${memberId ? dataOf(memberId) : "DATA_ID"}`;
  throw new Error(
    `these files belong to the member ${former}. If that node has a new name, add --join with a node of its cluster. ` +
      `To make a clone that is a new cluster, ${file.workers === undefined ? adopt : "restore a backup"}`,
  );
}

/** The file of a node that has lost its data, and has to join again. */
export function withoutPlace(file: NodeFile): NodeFile {
  return { ...file, ...NO_IDS, place: undefined };
}

export type DataCheck =
  | { readonly type: "fits" }
  | { readonly type: "refused"; readonly reason: string }
  /** The node must rejoin with this corrected node file. */
  | { readonly type: "outdated"; readonly file: NodeFile };

/** Compares the cluster map in the data with the outcome of the join. `conf` is the operator's configuration. */
export function checkData(
  map: ClusterMap | undefined,
  file: NodeFile,
  { how, cluster, place }: Arrival,
  conf: Conf,
): DataCheck {
  if (map !== undefined && conf.adoptData.includes(map.node.id)) return { type: "fits" };
  if (map !== undefined && isMember(map)) {
    // The last member of a cluster that has shrunk may have another place than a founder gets.
    const isOfCluster = map.members.length > 1 || (map.node.hasHost && !isSamePlace(map.node, place));
    if (how === "founded" && isOfCluster) return recover(map, file, conf);
    if (!areOtherClusters(map.cluster, cluster)) return { type: "fits" };
    const reason =
      `it belongs to the cluster ${map.cluster}, not to ${cluster}. To join as a new node, start it without ` +
      `its data files; to let the cluster replace these keys, add --set adopt_data=${map.node.id}`;
    return { type: "refused", reason };
  }
  // A server may have restarted without its keys, as a node in memory does.
  const isLost = how === "returned" && conf.server.kind === "embedded" && !conf.loseKeys &&
    file.memberId !== undefined && dataOf(file.memberId) !== map?.node.id;
  if (!isLost) return { type: "fits" };
  if (file.members.length > 0) return { type: "outdated", file: withoutPlace(file) };
  const reason = "it isn't the data that this node had at its last start, and no other node has a replica. " +
    "Restore its data files, or add --lose-keys";
  return { type: "refused", reason };
}

/** Rebuilds a lost node file from the cluster map. The operator must supply the secret, which isn't in the map. */
function recover(map: ClusterMap, file: NodeFile, { host, secret }: Conf): DataCheck {
  const { node, cluster } = map;
  if (secret === undefined || node.address !== formatAddress(host!)) {
    return { type: "refused", reason: describeMissingClusterFile(map) };
  }
  const members = map.members.filter((other) => !sharesToken(other, node)).map(memberOf);
  const place = { ...placeOf(node), tokens: [...node.tokens] };
  // The node has just taken itself for a founder, but its cluster isn't new.
  const { data_store_maxmemory_policy: _policy, ...earlier } = file.inherited;
  const inherited = withDatabases(earlier, node.hasDatabase15);
  return { type: "outdated", file: { ...file, inherited, place, members, cluster, addresses: [node.address] } };
}
