/**
 * Pure functions that choose a node's place in the ring. The result is only a proposal: the members must agree on the
 * ring change, as they do for tokens from a configuration file (core/replication/membership/).
 */
import { amount } from "../../core/lib/amounts.ts";
import { majority } from "../../core/pipeline/consistency.ts";
import { describeAbsence } from "../../core/reports/datacenter_status.ts";
import { addressOf } from "../../core/system/transport.ts";
import { balance, isEven, type RackTokens, RING_SIZE, sizeOf, tokensAfter } from "../../core/ring/rack_tokens.ts";
import { type NodeDescription, sharesToken } from "../../core/ring/topology.ts";
import { machineOf } from "../../core/ring/worker_tokens.ts";
import { type Answer, type Grant, JoinBlocked, type JoinRequest, type Member, type Place } from "./calls.ts";
import { describeFewerWorkers, divideMachine, findWorkers, workersAt } from "./workers.ts";

/** What a member knows of its cluster. */
export interface ClusterState {
  readonly members: readonly Member[];
  /** By address: for how long a member has been down. */
  readonly downMs: ReadonlyMap<string, number>;
  /** The absent datacenters without which the ring can change. */
  readonly leftOut?: readonly string[] | undefined;
  /** Describes the operation in progress, which must finish before the next ring change. */
  readonly activity: string | undefined;
  /** Describes the data that would be lost by removing a member that is down; undefined if none would be. */
  lossOf(member: Member): string | undefined;
  /** The member that an operator wants replaced, and whether the operator accepts a loss. */
  readonly replaced: { readonly node: string; readonly losesKeys: boolean } | undefined;
}

export function placeOf({ datacenter, rack, tokens }: Place): Place {
  return { datacenter, rack, tokens };
}
export function memberOf({ host, port, datacenter, rack, tokens, worker, machinePort }: NodeDescription): Member {
  return { host, port, datacenter, rack, tokens: [...tokens], ...worker !== undefined && { worker, machinePort } };
}
export function rackOf(members: readonly Member[], { datacenter, rack }: Omit<Place, "tokens">): RackTokens {
  const nodes = members.filter((node) => node.datacenter === datacenter && node.rack === rack);
  // Sort by token, so that racks with the same layout are assigned the same tokens and share their shards.
  return new Map(nodes.sort((a, b) => a.tokens[0]! - b.tokens[0]!).map((node) => [addressOf(node), node.tokens]));
}
/** One member for each machine: its first worker. */
export function firstWorkers(members: readonly Member[]): Member[] {
  return members.filter(({ worker = 1 }) => worker === 1);
}
/** The machines of each rack. */
function racksIn(members: readonly Member[], datacenter: string): Map<string, Member[]> {
  const machines = [...Map.groupBy(members, machineOf).values()].map(([node]) => node!);
  return Map.groupBy(machines.filter((node) => node.datacenter === datacenter), ({ rack }) => rack);
}

/**
 * Chooses the place of a node without data, or returns why it must wait. `salt` is a small random offset that keeps
 * tokens distinct: in a single rack, two in-memory nodes, which have no member ids, would lose keys if they had the
 * same token.
 */
export function choosePlace(
  state: ClusterState,
  address: string,
  request: JoinRequest,
  salt: number,
): Grant | JoinBlocked {
  const { members, downMs, activity } = state;
  const { workers: count = 1 } = request;
  const addresses = workersAt(address, count).map(addressOf);
  const taken = members.find((node) => addresses.includes(addressOf(node)) && machineOf(node) !== address);
  if (taken !== undefined) return new JoinBlocked(`this node needs ${addressOf(taken)}, which another member has`);
  const former = findWorkers(members, address);
  if (former.length > count) return new JoinBlocked(describeFewerWorkers(address, former.length, count));
  if (former.length > 0) {
    const others = rackOf(members.filter((node) => !former.includes(node)), former.at(-1)!);
    return grantOf(former.at(-1)!, divideMachine(others, former.map((node) => node?.tokens), count));
  }
  const workersOf = (node: Member) => findWorkers(members, addressOf(node)).filter((one) => one !== undefined);
  // A machine is down if all its workers are.
  const downMsOf = (node: Member) => Math.min(...workersOf(node).map((one) => downMs.get(addressOf(one)) ?? -1));
  const isAsked = (node: Member) => addressOf(node) === state.replaced?.node;
  // Otherwise the spares on both sides of a partition could each replace the other side.
  const hasMajority = members.length - downMs.size >= majority(members.length);
  const isOverdue = (node: Member) => hasMajority && downMsOf(node) >= (request.replaceAfterMs || Infinity);
  const machines = firstWorkers(members);
  const wanted = [...machines.filter(isAsked), ...machines.filter(isOverdue)].filter((node) =>
    findSuccessor(rackOf(members, node), addressOf(node)) === undefined &&
    node.datacenter === request.datacenter && node.rack === (request.rack ?? node.rack)
  );
  const replaced = wanted.find((node) => workersOf(node).length === count);
  if (replaced === undefined && wanted[0] !== undefined) {
    return new JoinBlocked(`to replace ${addressOf(wanted[0])}, start with --workers ${workersOf(wanted[0]).length}`);
  }
  const tokensOf = (node: Member) => workersOf(node).map(({ tokens }) => tokens);
  if (replaced !== undefined && downMsOf(replaced) >= 0) {
    const loss = isAsked(replaced) && state.replaced!.losesKeys ? undefined : lossAt(state, addressOf(replaced));
    return loss === undefined ? grantOf(replaced, tokensOf(replaced)) : new JoinBlocked(loss);
  }
  if (replaced === undefined && request.replaceAfterMs !== undefined) {
    return new JoinBlocked("this node is a spare, and none is needed");
  }
  const obstacle = findDown(state, request.datacenter) ?? activity;
  if (obstacle !== undefined) return new JoinBlocked(obstacle);
  if (replaced !== undefined) return grantOf(replaced, tokensAfter(rackOf(members, replaced), tokensOf(replaced)));
  if (canReturn(members, request)) return grantOf(request.former![0]!, request.former!.map(({ tokens }) => tokens));
  const racks = racksIn(members, request.datacenter);
  const location = { datacenter: request.datacenter, rack: request.rack ?? chooseRack(racks, request.copies) };
  if (!racks.has(location.rack)) return grantOf(location, divideMachine(new Map(), [[0]], count));
  const rack = balance(
    new Map([...rackOf(members, location), ...addresses.map((one) => [one, []] as const)]),
    addresses,
  );
  const salted = (token: number) => racks.size === 1 && token > salt ? token - salt : token;
  return grantOf(location, addresses.map((one) => rack.get(one)!.map(salted)));
}
/**
 * True if a removed node gets its former place, which is the only one that its data fits. It also leaves the places of
 * the nodes that were removed with it free. A single rack has no other replica to replace that data.
 */
function canReturn(members: readonly Member[], { former = [], datacenter, rack, workers = 1 }: JoinRequest): boolean {
  const [place] = former;
  if (former.length !== workers || place?.datacenter !== datacenter || place.rack !== (rack ?? place.rack)) {
    return false;
  }
  return members.some((node) => node.datacenter !== datacenter || node.rack !== place.rack) &&
    !members.some((node) => former.some((own) => sharesToken(node, own)));
}
function grantOf({ datacenter, rack }: Omit<Place, "tokens">, workerTokens: number[][]): Grant {
  return { datacenter, rack, tokens: workerTokens[0]!, ...workerTokens.length > 1 && { workerTokens } };
}

/** Describes the data that would be lost with those workers of a machine that are down; undefined if none would be. */
export function lossAt({ members, downMs, lossOf }: ClusterState, machine: string): string | undefined {
  const down = members.filter((node) => machineOf(node) === machine && downMs.has(addressOf(node)));
  return down.map(lossOf).find((loss) => loss !== undefined);
}

/**
 * Finds the node that has joined to replace the running `node`. Its tokens directly follow those of `node`, so each of
 * its ranges is one token wide.
 */
export function findSuccessor(rack: RackTokens, node: string): string | undefined {
  const first = (rack.get(node)![0]! + 1) % RING_SIZE;
  return [...rack].find(([other, tokens]) => tokens.includes(first) && sizeOf(rack, other) === tokens.length)?.[0];
}

/** Tells an operator what a node that joins `members` brings. The smallest rack limits what a datacenter can store. */
export function describeGain(members: readonly Member[], ...workers: readonly Member[]): string {
  const joining = workers[0]!;
  const { datacenter, rack } = joining;
  const all = [...members, ...workers];
  const tokens = rackOf(all, joining);
  const replaced = [...tokens.keys()].find((node) => findSuccessor(tokens, node) === addressOf(joining));
  if (replaced !== undefined) return `this node replaces ${replaced}`;
  const racks = [...racksIn(all, datacenter).values()];
  if (tokens.size === workers.length) {
    return `this node adds a copy of all keys, so ${datacenter} has ${racks.length}; it adds no room`;
  }
  const parts = tokens.size / workers.length;
  const takes = `this node takes ${
    Number.isInteger(parts) ? `1/${parts}` : `${workers.length}/${tokens.size}`
  } of the keys of ${rack}`;
  const sizeMin = Math.min(...racks.map(({ length }) => length));
  if (sizeMin === racksIn(all, datacenter).get(rack)!.length) {
    return `${takes}; ${datacenter} then has room for ${sizeMin} times the keys of one node`;
  }
  const smallest = racks.filter(({ length }) => length === sizeMin).map(([node]) => node!.rack).sort();
  const holders = smallest.length * sizeMin;
  const share = sizeMin === 1 ? "all keys" : `1/${sizeMin} of the keys each`;
  return `${takes}, but ${amount(holders, "node")} still ${holders === 1 ? "holds" : "hold"} ${share}; ` +
    `for more room, add a node to ${smallest.length > 1 ? "each of " : ""}${smallest.join(", ")}`;
}

function chooseRack(racks: ReadonlyMap<string, readonly Member[]>, copies: number): string {
  if (racks.size >= copies) {
    return [...racks.keys()].sort().sort((a, b) => racks.get(a)!.length - racks.get(b)!.length)[0]!;
  }
  for (let number = 1;; number++) if (!racks.has(`rack${number}`)) return `rack${number}`;
}

/** Describes a member that keeps the ring of `datacenter` from changing. */
function findDown(
  { members, downMs, leftOut = [] }: Pick<ClusterState, "members" | "downMs" | "leftOut">,
  datacenter: string,
): string | undefined {
  const isDown = (node: Member) => downMs.has(addressOf(node));
  const isNeeded = (node: Member) => node.datacenter === datacenter || !leftOut.includes(node.datacenter);
  const down = members.find((node) => isDown(node) && isNeeded(node));
  if (down === undefined) return undefined;
  const node = machineOf(down);
  const isAbsent = members.filter((other) => other.datacenter === down.datacenter).every(isDown);
  if (isAbsent && down.datacenter !== datacenter) return `${node} ${describeAbsence(down.datacenter)}`;
  return members.some((other) => machineOf(other) === node && !downMs.has(addressOf(other)))
    ? `a worker of ${node} isn't running; if it can't start, stop that node, and replace it`
    : `${node} is down; start it, or use dynomite replace ${node} or dynomite remove ${node}`;
}

/** A member's place with additional tokens, if its rack is unbalanced and the member has the smallest share. */
export function grownPlace(state: Omit<ClusterState, "lossOf">, address: string): Place | undefined {
  const { members, replaced } = state;
  const own = members.find((node) => addressOf(node) === address);
  if (own === undefined || (findDown(state, own.datacenter) ?? replaced) !== undefined) return undefined;
  const rack = rackOf(members, own);
  if (rack.size === 1) return undefined;
  const shares = [...rack.keys()].map((node) => sizeOf(rack, node) * rack.size / RING_SIZE);
  const share = sizeOf(rack, address) * rack.size / RING_SIZE;
  // The successor of a running node owns almost nothing until its predecessor has left.
  if (share > Math.min(...shares) || sizeOf(rack, address) === own.tokens.length || shares.every(isEven)) {
    return undefined;
  }
  if (state.activity !== undefined) return undefined;
  const tokens = [...balance(rack, [address]).get(address)!];
  return tokens.length > own.tokens.length ? { ...placeOf(own), tokens } : undefined;
}

/**
 * True if the node at `address` should found the cluster. `founders` has its address and those of the nodes that
 * answered. All must report the same list, so a node that the others don't list never founds a cluster.
 */
export function isFounder(address: string, founders: readonly string[], answers: readonly Answer[]): boolean {
  return founders[0] === address && answers.every((answer) => answer.founders?.join() === founders.join());
}
