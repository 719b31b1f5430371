// @ts-check
/** Describes the replicas of ordered replication (`replication: ordered`) as text. */
import { count, plural, span } from "./format.js";
import { machineOf } from "./machines.js";
import { serves } from "./node_states.js";

/** @import { NodeReplicas, RingNode, TopologyBody } from "../../reports/admin_bodies.ts" */

/** A lag below this is normal: under load, some entries are always in flight. */
const NORMAL_LAG_MS = 100;
/** A lag above this is highlighted, as `dynomite status` reports it. */
const BEHIND_MS = 5_000;

/**
 * True if the node is up, and has all of its keys.
 *
 * @param {RingNode} node
 */
export function isCopy({ state, replicas }) {
  return serves(state) && replicas?.complete !== false;
}

/**
 * True if the node is missing writes that others have.
 *
 * @param {RingNode} node
 */
export function isBehind({ replicas }) {
  return replicas !== null && replicas !== undefined &&
    (replicas.complete === false || replicas.keys_copied !== null || replicas.lag_ms > BEHIND_MS);
}

/**
 * What the node is missing: `nothing`, `unknown`, `1,234 entries (12 s)`, `12,000 keys`.
 *
 * @param {NodeReplicas} replicas
 */
export function lagText({ lag_entries, lag_ms, keys_copied, keys_left, lag_known = true, complete }) {
  if (keys_copied !== null) {
    return keys_left === null ? `keys; received ${count(keys_copied)}` : `${count(keys_left)} keys`;
  }
  if (complete === false) return "its keys";
  if (lag_ms < NORMAL_LAG_MS) return lag_known ? "nothing" : "unknown";
  const entries = lag_entries === 1 ? "1 entry" : `${count(lag_entries)} entries`;
  return `${entries} (${lag_ms < 1000 ? `${lag_ms} ms` : span(lag_ms / 1000)})`;
}

/**
 * The progress of a resync, 0 to 1; undefined if there is no resync, or if the number of keys is unknown.
 *
 * @param {NodeReplicas} replicas
 */
export function copiedShare({ keys_copied, keys_left }) {
  if (keys_copied === null || keys_left === null) return undefined;
  return keys_copied / Math.max(1, keys_copied + keys_left);
}

/**
 * What is wrong with the replication logs of the cluster; "" if nothing is.
 *
 * @param {TopologyBody} topology
 */
export function logProblem({ placements, datacenters }) {
  const nodes = datacenters.flatMap(({ racks }) => racks).flatMap(({ nodes }) => nodes);
  const without = placements?.filter(({ primary, cut_off }) => primary === null && !cut_off).length ?? 0;
  const behind = new Set(nodes.filter(isBehind).map(machineOf)).size;
  if (without > 0) return `${plural(without, "shard")} without a primary`;
  return behind > 0 ? `${plural(behind, "node")} ${behind === 1 ? "is" : "are"} missing writes` : "";
}
