/** Plans a change to one rack as a series of ring changes. After each step, all keys are fully replicated. */
import type { RingNode, TopologyBody } from "../../../core/reports/admin_bodies.ts";
import { machineOf, peerPortOf } from "../../../core/ring/worker_tokens.ts";
import { addressOf } from "../../../core/system/transport.ts";
import { AdminError } from "../shared/admin_client.ts";
import { balance, type RackTokens, tokensAfter } from "../../../core/ring/rack_tokens.ts";
import { type Rack, racksOf } from "../../../core/ring/reported_racks.ts";

export { type Rack, racksOf };

/** A requested change. `rack` is `name` or `datacenter/name`. Machines are named by their `dyn_listen` address. */
export type Change =
  /** `datacenter` names a new datacenter for this rack. `workers` defaults to that of the rack's first machine. */
  | {
    readonly type: "add";
    readonly rack: string;
    readonly joining: string;
    readonly datacenter?: string;
    readonly workers?: number;
  }
  | { readonly type: "workers"; readonly node: string; readonly workers: number }
  | { readonly type: "replace"; readonly leaving: string; readonly joining: string }
  | { readonly type: "remove"; readonly leaving: string }
  | { readonly type: "rebalance"; readonly rack: string };

/** One ring change. If both machines are set, `joining` takes the place of `leaving`; if equal, it is a restart. */
export interface RingStep {
  readonly leaving: string | undefined;
  readonly joining: string | undefined;
  /** Workers that leave without their machine. */
  readonly retired?: readonly string[];
  /** The rack's tokens before the step. Each worker counts as a node. */
  readonly before: RackTokens;
  readonly after: RackTokens;
}

export interface Plan {
  readonly datacenter: string;
  readonly rack: string;
  readonly steps: readonly RingStep[];
  /** The nodes of each machine, before or after the steps. */
  readonly machines: Machines;
  /** The node that leaves is down. */
  readonly isDown: boolean;
  /** The data that would be lost with the leaving node, as the cluster reports it; undefined if none. */
  readonly loss: string | undefined;
  /** True if the datacenter has no other rack, and so no other replica of these keys. */
  readonly isOnlyRack: boolean;
  readonly hasOtherDatacenters: boolean;
}

type Machines = ReadonlyMap<string, readonly string[]>;

/** The tokens of each worker that a machine has in this rack. */
export function workerTokensOf({ machines }: Pick<Plan, "machines">, rack: RackTokens, machine: string) {
  return machines.get(machine)!.flatMap((node) => rack.has(node) ? [rack.get(node)!] : []);
}

export function hasWorkers({ machines }: Plan): boolean {
  return machines.values().some(({ length }) => length > 1);
}
/** True if the node that leaves may have something that no other node has. */
export function losesKeys({ loss }: Plan): boolean {
  return loss !== undefined;
}

/** With at least this many racks, a quorum remains while one node is stopped. */
const RACKS_FOR_RESTART = 3;

export function tokensOf(nodes: readonly RingNode[]): RackTokens {
  return new Map(nodes.map((node) => [addressOf(node), node.tokens.map(Number).sort((a, b) => a - b)]));
}

/** Throws an AdminError if the change is impossible now. */
export function planChange(topology: TopologyBody, change: Change): Plan {
  const racks = racksOf(topology);
  const rackOf = (node: string) => racks.find(({ nodes }) => nodes.some((other) => addressOf(other) === node));
  if ("joining" in change && rackOf(change.joining)) throw new AdminError(`${change.joining} is already in the ring`);
  const leaving = "leaving" in change ? change.leaving : undefined;
  const named = change.type === "workers" ? change.node : leaving;
  const rack = change.type === "add" && change.datacenter !== undefined
    ? newDatacenter(racks, change.datacenter, change.rack)
    : "rack" in change
    ? findRack(racks, change.rack, change.type === "add")
    : rackOf(named!);
  if (rack === undefined) {
    throw new AdminError(`${named} isn't in the ring; expected an address that dynomite describe shows`);
  }
  const local = racks.filter(({ datacenter }) => datacenter === rack.datacenter);
  const { state, loss } = rack.nodes.find((node) => addressOf(node) === leaving) ?? {};
  const isDown = state === "DOWN" || loss !== undefined;
  // Skip the check for a node that is down: the ring change in progress may be blocked by that node.
  if (!isDown) checkNoChange(topology);
  // The successor of a lost node changes no range, so it needs only the replicas of its own keys.
  if (!isDown || change.type !== "replace" || loss !== undefined) checkNodes(local.length > 0 ? local : racks, leaving);
  const isOnlyRack = local.every((other) => other === rack);
  if (change.type === "remove" && racks.length === 1 && rack.nodes.length === 1) {
    throw new AdminError(`${leaving} is the last node of the cluster`);
  }
  const machines = machinesFor(change, rack);
  const added = [...machines.values()].flat().filter((node) => !rack.workers.some((one) => addressOf(one) === node));
  const taken = racks.flatMap(({ workers }) => workers.map(addressOf)).find((node) => added.includes(node));
  if (taken !== undefined) throw new AdminError(`a worker needs the address ${taken}, which is already in the ring`);
  const steps = stepsOf(change, machines, tokensOf(rack.workers), isDown || local.length >= RACKS_FOR_RESTART);
  const hasOtherDatacenters = local.length < racks.length;
  return {
    datacenter: rack.datacenter,
    rack: rack.name,
    steps,
    machines,
    isDown,
    loss,
    isOnlyRack,
    hasOtherDatacenters,
  };
}

function machinesFor(change: Change, { workers }: Rack): Machines {
  const counts = new Map<string, number>();
  for (const node of workers) counts.set(machineOf(node), Math.max(counts.get(machineOf(node)) ?? 0, node.worker ?? 1));
  if (change.type === "add") counts.set(change.joining, change.workers ?? [...counts.values()][0] ?? 1);
  else if (change.type === "replace") counts.set(change.joining, counts.get(change.leaving)!);
  else if (change.type === "workers") counts.set(change.node, Math.max(counts.get(change.node)!, change.workers));
  const hasGap = workers.some((node) => node.machine_port !== undefined);
  const portOf = (first: number, index: number) => hasGap ? peerPortOf(first, index + 1) : first + index;
  const workersAt = (machine: string, length: number) =>
    Array.from({ length }, (_, i) => machine.replace(/\d+$/, (port) => `${portOf(Number(port), i)}`));
  return new Map([...counts].map(([machine, count]) => [machine, workersAt(machine, count)]));
}

/** Computes the steps of a change. `mayStop` is true if a machine can be stopped while it is in the ring. */
function stepsOf(change: Change, machines: Machines, start: RackTokens, mayStop: boolean): RingStep[] {
  const steps: RingStep[] = [];
  const without = (rack: RackTokens, nodes: readonly string[]) =>
    new Map([...rack].filter(([one]) => !nodes.includes(one)));
  const last = () => steps.at(-1)?.after ?? start;
  const step = (leaving: string | undefined, joining?: string, tokens: readonly (readonly number[])[] = []) => {
    const after = without(last(), leaving === undefined ? [] : machines.get(leaving)!);
    tokens.forEach((own, i) => after.set(machines.get(joining!)![i]!, own));
    steps.push({ leaving, joining, before: last(), after });
  };
  /** The tokens with which these nodes have even shares. */
  const balanced = (nodes: readonly string[]) => {
    const rack = new Map([...nodes.map((node) => [node, []] as const), ...last()]);
    if (last().size === 0) rack.set(nodes[0]!, [0]);
    const result = balance(rack, nodes);
    return nodes.map((node) => result.get(node)!);
  };
  const tokensIn = (rack: RackTokens, machine: string) => workerTokensOf({ machines }, rack, machine);
  if (change.type === "remove") step(change.leaving);
  else if (change.type === "add") step(undefined, change.joining, balanced(machines.get(change.joining)!));
  else if (change.type === "replace") {
    const { leaving, joining } = change;
    if (mayStop) step(leaving, joining, tokensIn(start, leaving));
    else {
      step(undefined, joining, tokensAfter(start, tokensIn(start, leaving)));
      step(leaving);
    }
  } else if (change.type === "workers") {
    const { node, workers } = change;
    if (tokensIn(start, node).length === workers) return [];
    const retired = machines.get(node)!.slice(workers);
    const after = without(start, retired);
    if (retired.length > 0) steps.push({ leaving: undefined, joining: undefined, retired, before: start, after });
    step(node, node, balanced(machines.get(node)!.slice(0, workers)));
  } else {
    const result = balance(start);
    for (const machine of machines.keys()) {
      const tokens = tokensIn(result, machine);
      if (tokens.flat().length === tokensIn(start, machine).flat().length) continue;
      if (!mayStop) step(machine);
      step(mayStop ? machine : undefined, machine, tokens);
    }
  }
  return steps;
}

/** The names that are valid in a record of a seed list. */
const NAME = /^[^\s:|#]+$/;

function newDatacenter(racks: readonly Rack[], datacenter: string, name: string): Rack {
  if (racks.some((rack) => rack.datacenter === datacenter)) {
    throw new AdminError(`--datacenter: ${datacenter} exists; add a node to it with --rack ${datacenter}/NAME`);
  }
  const invalid = [datacenter, name].find((text) => !NAME.test(text) || text.includes("/"));
  if (invalid !== undefined) {
    throw new AdminError(`expected a name without spaces and without : | # /, got "${invalid}"`);
  }
  return { datacenter, name, nodes: [], workers: [] };
}

function findRack(racks: readonly Rack[], text: string, mayBeNew: boolean): Rack {
  const [, named, name] = /^(?:(.*)\/)?(.*)$/s.exec(text)!;
  const datacenters = new Set(racks.map(({ datacenter }) => datacenter));
  if (named === undefined && datacenters.size > 1) {
    throw new AdminError(`--rack: expected DATACENTER/NAME, got "${text}"`);
  }
  const datacenter = named ?? racks[0]!.datacenter;
  const found = racks.find((rack) => rack.datacenter === datacenter && rack.name === name);
  if (found !== undefined) return found;
  if (mayBeNew && datacenters.has(datacenter) && NAME.test(name!)) {
    return { datacenter, name: name!, nodes: [], workers: [] };
  }
  const known = racks.map((rack) => `${rack.datacenter}/${rack.name}`).join(", ");
  throw new AdminError(`--rack: expected one of ${known}, got "${text}"`);
}

function checkNoChange({ notices }: TopologyBody): void {
  const changing = notices.find(({ about }) => about === "ring");
  if (changing !== undefined) throw new AdminError(`another change is in progress: ${changing.text}`);
}
/** Throws unless all nodes other than `leaving` are NORMAL and none is resyncing. */
function checkNodes(racks: readonly Rack[], leaving: string | undefined): void {
  for (const node of racks.flatMap(({ nodes }) => nodes).filter((node) => addressOf(node) !== leaving)) {
    const hint = node.state === "DOWN" && leaving !== undefined
      ? " (dynomite ring plan remove --down removes all nodes that are down)"
      : "";
    if (node.state !== "NORMAL") throw new AdminError(`${addressOf(node)} is ${node.state}; expected NORMAL${hint}`);
    if (typeof node.replicas?.keys_copied === "number") {
      throw new AdminError(`${addressOf(node)} is copying keys; wait for it`);
    }
  }
}
