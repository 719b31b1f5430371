// @ts-check
/** In the ring, each worker is a node. The dashboard counts machines, as `dynomite status` does. */

/** @import { NodeReplicas, RingNode } from "../../reports/admin_bodies.ts" */

/**
 * The address of the machine's first worker.
 *
 * @param {RingNode} node
 */
export function machineOf({ host, port, worker = 1, machine_port }) {
  return `${host}:${machine_port ?? port - worker + 1}`;
}

/**
 * The workers of each machine, in their order.
 *
 * @param {readonly RingNode[]} nodes
 */
export function byMachine(nodes) {
  /** @type {Map<string, RingNode[]>} */
  const machines = new Map();
  for (const node of nodes) machines.set(machineOf(node), [...machines.get(machineOf(node)) ?? [], node]);
  return [...machines.values()].map((workers) => workers.sort((a, b) => (a.worker ?? 1) - (b.worker ?? 1)));
}

/**
 * The state of each machine that owns keys: NORMAL only if all its workers are.
 *
 * @param {readonly RingNode[]} nodes
 * @returns {string[]}
 */
export function machineStates(nodes) {
  return byMachine(nodes.filter(({ tokens }) => tokens.length > 0)).map((workers) => mergeWorkers(workers).state);
}

/**
 * The workers of a machine as one node: with the sums of their counts, and the worst state, lag and latency.
 *
 * @param {readonly RingNode[]} workers
 * @returns {RingNode}
 */
export function mergeWorkers(workers) {
  return workers.reduce((a, b) => ({
    ...a,
    state: a.state === "NORMAL" ? b.state : a.state,
    problem: a.problem ?? b.problem,
    self: a.self || b.self,
    ownership_percent: a.ownership_percent + b.ownership_percent,
    missed_writes: a.missed_writes + b.missed_writes,
    keys: sum(a.keys, b.keys),
    requests_per_second: sum(a.requests_per_second, b.requests_per_second),
    errors_per_second: sum(a.errors_per_second, b.errors_per_second),
    latency_99th: ((b.latency_99th ?? 0) > (a.latency_99th ?? 0) ? b : a).latency_99th ?? null,
    replicas: a.replicas && b.replicas ? mergeReplicas(a.replicas, b.replicas) : a.replicas ?? b.replicas,
  }));
}

/**
 * @param {NodeReplicas} a
 * @param {NodeReplicas} b
 * @returns {NodeReplicas}
 */
function mergeReplicas(a, b) {
  return {
    ...b.lag_ms > a.lag_ms ? b : a,
    placements: a.placements + b.placements,
    primaries: a.primaries + b.primaries,
    keys_copied: sum(a.keys_copied, b.keys_copied),
    keys_left: sum(a.keys_left, b.keys_left),
    lag_known: a.lag_known !== false && b.lag_known !== false,
    complete: a.complete !== false && b.complete !== false,
  };
}

/**
 * The sum of the known values; null if there is none.
 *
 * @param {(number | null | undefined)[]} values
 */
export function sum(...values) {
  const known = values.filter((value) => typeof value === "number");
  return known.length === 0 ? null : known.reduce((a, b) => a + b);
}
