/** Watches the cluster of a running node with `host`, and gives gossip its seeds. */
import type { Notice } from "../../../core/reports/admin_bodies.ts";
import type { Node } from "../../../core/node/node.ts";
import { whyNotReady } from "../../../core/node/readiness.ts";
import { refusalOf } from "../../../core/node/ring_changes.ts";
import { isSamePlace, type NodeDescription, sharesToken } from "../../../core/ring/topology.ts";
import { machineOf } from "../../../core/ring/worker_tokens.ts";
import { within } from "../../../core/system/clock.ts";
import { addressOf } from "../../../core/system/transport.ts";
import { parseAddress } from "../../../gossip/node_description.ts";
import {
  type Answer,
  areOtherClusters,
  callAll,
  CallError,
  isAnswer,
  isCallable,
  type JoinParts,
  type Member,
} from "../../../gossip/join/calls.ts";
import { type ClusterState, firstWorkers, memberOf } from "../../../gossip/join/places.ts";
import type { PeerPort } from "./peer_port.ts";

const SEARCH_MS = 700;
/** After this time, a probe uses the last known addresses of a name. */
const LOOKUP_MS = 100;

type Parts = JoinParts & PeerPort;

export class PeerWatcher {
  #node!: Node;
  readonly #parts: Parts;
  /** The other members at the start, as long as they are in the ring. */
  #seeds: readonly Member[];
  /** While a member is missing: maps each probed address to the addresses of the nodes that answered there. */
  readonly #found = new Map<string, readonly string[]>();
  /** The addresses of the greetings that are under way. */
  readonly #greeting = new Set<string>();
  #downSince = new Map<string, number>();

  constructor(members: readonly Member[], parts: Parts) {
    this.#parts = parts;
    // After a move, another node may have had this address.
    this.#seeds = members.filter((member) => addressOf(member) !== parts.self.address);
  }

  /** Looks for missing members while the node serves. Returns a function that stops the timer. */
  start(node: Node): () => void {
    this.#node = node;
    const search = () => void (node.ports.serving && this.#search());
    search();
    return this.#parts.clock.every(SEARCH_MS, search);
  }

  /** The nodes that have stopped while they were joining. Until they are back or removed, the ring can't change. */
  get notices(): Notice[] {
    const owners = this.#node.topology.owners.map(addressOf);
    const { members, downMs } = this.readState();
    const stopped = members.filter((node) => downMs.has(addressOf(node)) && !owners.includes(addressOf(node)));
    return [...new Set(stopped.map(machineOf))].map((name) => ({
      about: "members",
      name,
      state: "abandoned",
      problem: true,
      text: `${name} has stopped while it was joining`,
      remedy: `Start it. If it is lost: dynomite remove ${name}`,
    }));
  }

  get seeds(): NodeDescription[] {
    const contacts = [...new Set([...this.#found.values()].flat())].flatMap((address) => parseAddress(address) ?? [])
      .map((address) => ({ ...address, datacenter: "", rack: "", tokens: [] }));
    return [...this.#seeds, ...contacts].map((seed) => ({ ...seed, name: seed.host }));
  }

  /** The members are the nodes that own keys, and those that are about to. */
  readState(): Omit<ClusterState, "replaced"> {
    const node = this.#node;
    const { topology, logs } = node;
    const { self, clock } = this.#parts;
    const wanted = (logs.ring.change?.ring ?? topology).owners;
    const members = [
      ...wanted,
      ...topology.owners.filter((owner) => !wanted.some((other) => sharesToken(owner, other))),
    ].map(memberOf);
    const isDown = (address: string) =>
      address !== self.address && (node.states.of(address) === "DOWN" || node.datacenters.isCutOff(address));
    const now = clock.now();
    this.#downSince = new Map(
      members.map(addressOf).filter(isDown).map((one) => [one, this.#downSince.get(one) ?? now]),
    );
    const lossOf = (member: Member) => {
      const loss = logs.members.describeLoss(member);
      return loss && refusalOf(addressOf(member), loss);
    };
    const downMs = new Map([...this.#downSince].map(([one, since]) => [one, now - since]));
    const findActivity = () => this.#findActivity(members);
    return {
      members,
      downMs,
      leftOut: logs.ring.leftOut,
      lossOf,
      // An idle node reads the state often, and doesn't need this.
      get activity() {
        return findActivity();
      },
    };
  }
  #findActivity(members: readonly Member[]): string | undefined {
    const [node, { self }] = [this.#node, this.#parts];
    const { topology, logs, ringChanges } = node;
    const isAgreed = members.length === 1 || node.map.map?.members.length === members.length;
    const behind = topology.owners.find((owner) => logs.status.hasAllKeysAt(owner) === false);
    // A full or slow node and missing founders must not block joins, because more nodes are the remedy.
    const lacksRoom = node.dataStore.diskIsFull || node.insight.findClientProblems().some(({ lacksRoom }) => lacksRoom);
    const needsNodes = lacksRoom || logs.status.ownFault !== undefined || logs.formation.founders.length > 0;
    const unready = needsNodes && logs.status.hasCaughtUp ? undefined : whyNotReady(node);
    return ringChanges.notice?.text ?? (isAgreed ? undefined : "the ring is changing") ??
      (behind && `${addressOf(behind)} is copying keys`) ?? (unready && `${self.address} isn't ready: ${unready}`);
  }

  /** Probes members that are down, which may have restarted empty, and the `join` list, to find their new addresses. */
  #search(): void {
    const { listed } = this.#parts;
    const { members, downMs } = this.readState();
    const ring = [...this.#node.topology.owners, ...this.#node.map.map?.members ?? []];
    const isIn = (nodes: readonly (Member | NodeDescription)[], seed: Member) =>
      nodes.some((node) => addressOf(node) === addressOf(seed) && isSamePlace(node, seed));
    if (this.#node.map.map?.members.length) {
      this.#seeds = this.#seeds.filter((seed) => isIn(members, seed) && isIn(ring, seed));
    }
    const unknown = listed.filter((address) => !members.some((member) => addressOf(member) === address));
    const addresses = downMs.size === 0 && !this.#node.map.isLocked
      ? []
      : [...downMs.keys(), ...unknown].filter(isCallable);
    for (const address of this.#found.keys()) if (!addresses.includes(address)) this.#found.delete(address);
    for (const address of addresses) {
      if (downMs.has(address) || !this.#greeting.has(address)) void this.#call(address, downMs.has(address));
    }
  }
  async #call(address: string, isMember: boolean): Promise<void> {
    const { self } = this.#parts;
    const clusterId = this.#node.map.cluster || undefined;
    const answers = await (isMember ? probe(this.#parts, address, clusterId) : this.#greet(address));
    const found = answers.filter((node) => node.id !== self.id && hasPlace(node, clusterId));
    this.#found.set(address, found.map((node) => node.address));
  }
  async #greet(address: string): Promise<Answer[]> {
    this.#greeting.add(address);
    const results = await callAll(this.#parts, address, { type: "hello", ...this.#parts.self });
    this.#greeting.delete(address);
    return results.filter(isAnswer);
  }
}

/**
 * Probes the stored members while a node starts, each until it answers with its place. When a whole cluster restarts,
 * a founder that has lost its disk is ready sooner than the members.
 */
export function probeAtStart(members: readonly Member[], clusterId: string | undefined, parts: Parts): Disposable {
  const missing = new Set(firstWorkers(members).map(addressOf).filter(isCallable));
  const probeAll = () =>
    missing.forEach(async (address) => {
      if ((await probe(parts, address, clusterId)).some((node) => hasPlace(node, clusterId))) missing.delete(address);
    });
  probeAll();
  return { [Symbol.dispose]: parts.clock.every(SEARCH_MS, probeAll) };
}

/**
 * Tells the node at a member's address that this cluster expects it, so that it founds no other. A new node listens for
 * only a few probes. So a probe waits neither for the previous one, which may hang at an outdated IP address, nor for a
 * slow name server.
 */
async function probe(parts: Parts, address: string, clusterId: string | undefined): Promise<Answer[]> {
  const { self, call, clock, reportMissing } = parts;
  const resolve = async (host: string) => {
    let found: readonly string[] = [];
    await within(parts.resolve(host).then((addresses) => found = addresses), LOOKUP_MS, clock);
    return found;
  };
  const results = await callAll({ call, resolve }, address, { type: "search", ...self, clusterId });
  if (results.some((result) => result instanceof CallError && result.hasOtherSecret)) await reportMissing(address);
  return results.filter(isAnswer);
}

function hasPlace({ datacenter, clusterId }: Answer, ownCluster: string | undefined): boolean {
  return datacenter !== undefined && !areOtherClusters(clusterId, ownCluster);
}
