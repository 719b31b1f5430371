// @ts-check
/** In the ring, each worker is a node. The dashboard counts machines, as `dynomite status` does. */

/** @import { RingNode } from "../../reports/admin_bodies.ts" */

/**
 * The address of the machine's first worker.
 *
 * @param {RingNode} node
 */
export function machineOf({ host, port, worker = 1, machine_port }) {
  return `${host}:${machine_port ?? port - worker + 1}`;
}

/**
 * The state of each machine that owns keys: NORMAL only if all its workers are.
 *
 * @param {readonly RingNode[]} nodes
 * @returns {string[]}
 */
export function machineStates(nodes) {
  /** @type {Map<string, string>} */
  const states = new Map();
  for (const node of nodes.filter(({ tokens }) => tokens.length > 0)) {
    if ((states.get(machineOf(node)) ?? "NORMAL") === "NORMAL") states.set(machineOf(node), node.state);
  }
  return [...states.values()];
}
