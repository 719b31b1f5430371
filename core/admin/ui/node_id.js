// @ts-check
/** Ids and display names of nodes. */
import { machineOf } from "./machines.js";

/** @import { TopologyBody } from "../../reports/admin_bodies.ts" */

/**
 * A unique id. Names aren't unique: the same can occur in two racks.
 *
 * @param {string} datacenter
 * @param {string} rack
 * @param {{ readonly name: string, readonly port: number }} node
 */
export function nodeId(datacenter, rack, node) {
  return JSON.stringify([datacenter, rack, node.name, node.port]);
}

/**
 * Returns a function that gives the name of a node. If several nodes have the same name, because they run on one host,
 * it gives the location in the cluster instead: `rack2`, `dc1 rack2 node1`.
 *
 * @param {TopologyBody} topology
 * @param {boolean} namesWorkers whether a worker also has its number
 * @returns {(node: { readonly name: string, readonly host: string, readonly port: number }) => string}
 */
export function namer({ datacenters }, namesWorkers = true) {
  const racks = datacenters.flatMap((datacenter) => datacenter.racks.map((rack) => ({ datacenter, rack })));
  const isLarge = racks.some(({ rack }) => new Set(rack.nodes.map(machineOf)).size > 1);
  /** @type {Map<string, Set<string>>} the machines with each name */
  const named = new Map();
  /** @type {Map<string, { place: string, suffix: string }>} by address */
  const labels = new Map();
  for (const { datacenter, rack } of racks) {
    const machines = [...new Set([...rack.nodes].sort((a, b) => lowestToken(a) - lowestToken(b)).map(machineOf))];
    for (const node of rack.nodes) {
      named.set(node.name, (named.get(node.name) ?? new Set()).add(machineOf(node)));
      const number = isLarge ? [`node${machines.indexOf(machineOf(node)) + 1}`] : [];
      const place = [...datacenters.length > 1 ? [datacenter.name] : [], rack.name, ...number].join(" ");
      labels.set(`${node.host}:${node.port}`, {
        place,
        suffix: namesWorkers && node.worker ? ` worker ${node.worker}` : "",
      });
    }
  }
  return ({ name, host, port }) => {
    const { place = name, suffix = "" } = labels.get(`${host}:${port}`) ?? {};
    return `${(named.get(name)?.size ?? 1) > 1 ? place : name}${suffix}`;
  };
}

/** @param {{ readonly tokens: readonly string[] }} node */
function lowestToken({ tokens }) {
  return Math.min(...tokens.map(Number));
}
