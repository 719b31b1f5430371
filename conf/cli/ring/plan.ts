/** The steps of a change of one rack. Each step is one change of the ring, after which all keys have their copies. */
import type { RingNode, TopologyBody } from "../../../core/admin_bodies.ts";
import { machineOf } from "../../../core/ring/worker_tokens.ts";
import { addressOf } from "../../../core/system/transport.ts";
import { AdminError } from "../shared/admin_client.ts";
import { balance, type RackTokens, RING_SIZE } from "./tokens.ts";

/** `rack`: `name`, or `datacenter/name`. Nodes are the `host:port` of their `dyn_listen`. */
export type Change =
  | { readonly type: "add"; readonly rack: string; readonly joining: string }
  | { readonly type: "replace"; readonly leaving: string; readonly joining: string }
  | { readonly type: "remove"; readonly leaving: string }
  | { readonly type: "rebalance"; readonly rack: string };

/** With both nodes, one is stopped, and the other one started in its place. They are the same for a restart. */
export interface Step {
  readonly leaving: string | undefined;
  readonly joining: string | undefined;
  readonly before: RackTokens;
  readonly after: RackTokens;
}

export interface Plan {
  readonly datacenter: string;
  readonly rack: string;
  readonly steps: readonly Step[];
  /** The node that leaves is down. */
  readonly isDown: boolean;
  /** No other rack of the datacenter has its keys. */
  readonly isOnlyRack: boolean;
}

export interface Rack {
  readonly datacenter: string;
  readonly name: string;
  readonly nodes: readonly RingNode[];
}

/** From this number of racks on, a majority is left while one node is stopped. */
const RACKS_FOR_RESTART = 3;

/** Only the machines that own keys. */
export function racksOf({ datacenters }: TopologyBody): Rack[] {
  return datacenters.flatMap(({ name: datacenter, racks }) =>
    racks.map(({ name, nodes }) => ({ datacenter, name, nodes: machinesOf(nodes) }))
  ).filter(({ nodes }) => nodes.length > 0);
}
/** The first worker has the address and the tokens of its machine. It stands for those that aren't ready, too. */
function machinesOf(nodes: readonly RingNode[]): RingNode[] {
  return [...Map.groupBy(nodes.filter(({ tokens }) => tokens.length > 0), machineOf).values()].map((workers) => {
    const first = workers.find(({ worker }) => worker === 1) ?? workers[0]!;
    const { state } = workers.find(({ state }) => state !== "NORMAL") ?? first;
    const { replicas } = workers.find(({ replicas }) => typeof replicas?.keys_copied === "number") ?? first;
    return { ...first, state, replicas };
  });
}
export function tokensOf(nodes: readonly RingNode[]): RackTokens {
  return new Map(nodes.map((node) => [addressOf(node), node.tokens.map(Number).sort((a, b) => a - b)]));
}

/** Throws an AdminError if the change is impossible now. */
export function planChange(topology: TopologyBody, change: Change): Plan {
  const racks = racksOf(topology);
  const rackOf = (node: string) => racks.find(({ nodes }) => nodes.some((other) => addressOf(other) === node));
  if ("joining" in change && rackOf(change.joining)) throw new AdminError(`${change.joining} is already in the ring`);
  const leaving = "leaving" in change ? change.leaving : undefined;
  const rack = "rack" in change ? findRack(racks, change.rack, change.type === "add") : rackOf(change.leaving);
  if (rack === undefined) {
    throw new AdminError(`${leaving} isn't in the ring; expected an address that dynomite describe shows`);
  }
  const local = racks.filter(({ datacenter }) => datacenter === rack.datacenter);
  checkIdle(topology, local, leaving);
  const isDown = rack.nodes.some((node) => addressOf(node) === leaving && node.state === "DOWN");
  const isOnlyRack = local.every((other) => other === rack);
  if (change.type === "remove" && racks.length === 1 && rack.nodes.length === 1) {
    throw new AdminError(`${leaving} is the last node of the cluster`);
  }
  const steps = stepsOf(change, tokensOf(rack.nodes), isDown || local.length >= RACKS_FOR_RESTART);
  if (rack.nodes.some(({ worker }) => worker !== undefined) && !steps.every(keepsRanges)) {
    throw new AdminError(
      `the ranges of ${rack.name} can't change, because a machine there has several workers; add another rack, and ` +
        "remove this one",
    );
  }
  return { datacenter: rack.datacenter, rack: rack.name, steps, isDown, isOnlyRack };
}

/** The rack has the same tokens afterwards, or none. */
function keepsRanges({ before, after }: Step): boolean {
  const [old, now] = [before, after].map((rack) => [...rack.values()].flat().sort().join());
  return old === now || now === "";
}

/** `mayStop`: a node can be stopped while it is in the ring. */
function stepsOf(change: Change, start: RackTokens, mayStop: boolean): Step[] {
  const steps: Step[] = [];
  const step = (leaving: string | undefined, joining?: string, tokens: readonly number[] = []) => {
    const before = steps.at(-1)?.after ?? start;
    const after = new Map([...before].filter(([node]) => node !== leaving));
    steps.push({ leaving, joining, before, after: joining === undefined ? after : after.set(joining, tokens) });
  };
  if (change.type === "remove") step(change.leaving);
  else if (change.type === "add") {
    const { joining } = change;
    step(undefined, joining, start.size === 0 ? [0] : balance(new Map(start).set(joining, []), [joining]).get(joining));
  } else if (change.type === "replace") {
    const { leaving, joining } = change;
    if (mayStop) step(leaving, joining, start.get(leaving));
    else {
      step(undefined, joining, tokensBehind(start, leaving));
      step(leaving);
    }
  } else {
    for (const [node, tokens] of balance(start)) {
      if (tokens.length === start.get(node)!.length) continue;
      if (!mayStop) step(node);
      step(mayStop ? node : undefined, node, tokens);
    }
  }
  return steps;
}

/** The next free token behind each one of a node. Their owner gets the ranges of this node when that leaves. */
function tokensBehind(rack: RackTokens, node: string): number[] {
  const taken = new Set([...rack.values()].flat());
  return rack.get(node)!.map((token) => {
    while (taken.has(token)) token = (token + 1) % RING_SIZE;
    taken.add(token);
    return token;
  }).sort((a, b) => a - b);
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
  // A record of a seeds list can't have other names.
  if (mayBeNew && datacenters.has(datacenter) && /^[^\s:|#]+$/.test(name!)) {
    return { datacenter, name: name!, nodes: [] };
  }
  const known = racks.map((rack) => `${rack.datacenter}/${rack.name}`).join(", ");
  throw new AdminError(`--rack: expected one of ${known}, got "${text}"`);
}

/** One change at a time, and not while copies are missing. */
function checkIdle({ notices }: TopologyBody, racks: readonly Rack[], leaving: string | undefined): void {
  const changing = notices.find(({ about }) => about === "ring");
  if (changing !== undefined) throw new AdminError(`another change is in progress: ${changing.text}`);
  for (const node of racks.flatMap(({ nodes }) => nodes).filter((node) => addressOf(node) !== leaving)) {
    if (node.state !== "NORMAL") throw new AdminError(`${addressOf(node)} is ${node.state}; expected NORMAL`);
    if (typeof node.replicas?.keys_copied === "number") {
      throw new AdminError(`${addressOf(node)} is copying keys; wait for it`);
    }
  }
}
