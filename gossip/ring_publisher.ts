/**
 * Builds the ring from gossip and the seeds, and publishes it when it changes. If several nodes claim a token, the
 * member in the roster owns it as long as that member is up. Otherwise the node that started last wins, which is how a
 * replacement claims the place of a dead node. All nodes reach the same result from the same endpoint states.
 */
import { isRival } from "../core/contracts/gossip_port.ts";
import type { Logger } from "../core/system/logger.ts";
import { isContact, type NodeDescription } from "../core/ring/topology.ts";
import { addressOf } from "../core/system/transport.ts";
import { findContradictions, type RackClaim } from "./rack_workers.ts";
import { describeMissingData, describeNodeChanges } from "./ring_changes.ts";

export interface RingObserver {
  /** True if a range's data is moved to its new owner automatically. */
  movesData(): boolean;
  /**
   * The ring changed. `contacts` are seeds outside of it whose links are needed to find the nodes there. Must not
   * throw.
   */
  onRing(self: NodeDescription, others: readonly NodeDescription[], contacts: readonly NodeDescription[]): void;
}

export class RingPublisher {
  /** False while this node is still learning the ring: then a difference isn't a change of the cluster. */
  logsMissingData = false;
  /** The addresses of the nodes that are excluded because they disagree with their rack about its workers. */
  leftOut: ReadonlySet<string> = new Set();
  /** Why this node is left out of the ring (rack_workers.ts); undefined if it isn't. */
  contradiction: string | undefined;
  readonly #self: NodeDescription;
  readonly #address: string;
  readonly #logger: Logger;
  readonly #observer: RingObserver;
  /** The published ring, with this node first. */
  #nodes: readonly NodeDescription[];
  #contacts: readonly NodeDescription[] = [];

  constructor(self: NodeDescription, logger: Logger, observer: RingObserver) {
    this.#self = self;
    this.#address = addressOf(self);
    this.#logger = logger;
    this.#observer = observer;
    this.#nodes = [self];
  }

  /** Sets the ring that the node starts with, without publishing it. */
  reset(seeds: readonly NodeDescription[]): void {
    this.#nodes = [this.#self, ...seeds.filter((seed) => !isContact(seed)).sort(byAddress)];
    this.#contacts = seeds.filter(isContact);
  }

  /** Computes the ring from all claims, this node's included, and publishes it if it changed. */
  update(candidates: readonly RackClaim[], seeds: readonly NodeDescription[]): void {
    const contradictions = findContradictions(candidates);
    this.leftOut = new Set(contradictions.keys().map(({ node }) => addressOf(node)));
    this.#noteContradiction([...contradictions].find(([{ node }]) => addressOf(node) === this.#address)?.[1]);
    const { members, replacedBy } = resolveTokenOwners(candidates.filter((one) => !contradictions.has(one)));
    const self = members.find((node) => addressOf(node) === this.#address) ?? { ...this.#self, tokens: [] };
    const others = members.filter((node) => addressOf(node) !== this.#address).sort(byAddress);
    const nodes = [self, ...others];
    const present = new Set(nodes.map(addressOf));
    const contacts = seeds.filter((seed) => !present.has(addressOf(seed)));
    const changes = describeNodeChanges(this.#nodes, nodes);
    const isSame = changes === undefined && haveSameAddresses(nodes, this.#nodes) &&
      nodes.every(({ worker }, i) => worker === this.#nodes[i]!.worker);
    if (isSame && haveSameAddresses(contacts, this.#contacts)) return;
    if (changes !== undefined) {
      this.#logger.notice("ring changed: {changes}; {count} nodes", { changes, count: nodes.length });
      this.#logConsequences(nodes, replacedBy.get(this.#address));
    }
    this.#nodes = nodes;
    this.#contacts = contacts;
    this.#observer.onRing(self, others, contacts);
  }

  #noteContradiction(other: RackClaim | undefined): void {
    const wasLeftOut = this.contradiction !== undefined;
    this.contradiction = other &&
      `workers and dyn_seeds: ${addressOf(other.node)} expects other workers in ${other.node.rack}; list the same ` +
        "machines of this rack on both, set the worker_tokens that dynomite ring plan prints, or wait until the " +
        "cluster sees all former nodes of the rack as down";
    if (other === undefined || wasLeftOut || !this.logsMissingData) return;
    this.#logger.error("this node is excluded from the ring: {reason}", { reason: this.contradiction });
  }

  #logConsequences(nodes: readonly NodeDescription[], successor: string | undefined): void {
    if (this.logsMissingData && !this.#observer.movesData()) {
      for (const consequence of describeMissingData(this.#nodes, nodes)) {
        this.#logger.notice("{consequence}", { consequence });
      }
    }
    if (successor !== undefined) {
      this.#logger.error("{peer} was started later with tokens of this node and owns them now; stop one of the two", {
        peer: successor,
      });
    }
  }
}

export interface TokenOwners {
  /** Each node with the tokens it owns; nodes without any are left out. */
  readonly members: readonly NodeDescription[];
  /** For each node that lost a token: the address of the new owner. */
  readonly replacedBy: ReadonlyMap<string, string>;
}

/** Gives each token of a rack to the claim with the highest rank, and among those, the highest generation. */
export function resolveTokenOwners(candidates: readonly RackClaim[]): TokenOwners {
  const owners = new Map<string, RackClaim>();
  for (const candidate of candidates) {
    for (const key of tokenKeys(candidate.node)) {
      const owner = owners.get(key);
      if (owner === undefined || isNewer(candidate, owner)) owners.set(key, candidate);
    }
  }
  const replacedBy = new Map<string, string>();
  const members: NodeDescription[] = [];
  for (const candidate of candidates) {
    const { node } = candidate;
    const keys = tokenKeys(node);
    const tokens = node.tokens.filter((_, i) => owners.get(keys[i]!) === candidate);
    if (tokens.length > 0) members.push(tokens.length === node.tokens.length ? node : { ...node, tokens });
    const lost = keys.find((key) => owners.get(key) !== candidate);
    if (lost !== undefined) replacedBy.set(addressOf(node), addressOf(owners.get(lost)!.node));
  }
  return { members, replacedBy };
}

function tokenKeys({ datacenter, rack, tokens }: NodeDescription): string[] {
  return tokens.map((token) => `${datacenter}:${rack}:${token}`);
}

function rankOf({ standing, isDown, isRunning }: RackClaim): number {
  if (standing === "replaced") return 0;
  if (isRival(standing)) return isDown || isRunning ? 1 : 3;
  return 2;
}
function isNewer(a: RackClaim, b: RackClaim): boolean {
  if (rankOf(a) !== rankOf(b)) return rankOf(a) > rankOf(b);
  if (a.generation !== b.generation) return a.generation > b.generation;
  return addressOf(a.node) > addressOf(b.node);
}

function haveSameAddresses(a: readonly NodeDescription[], b: readonly NodeDescription[]): boolean {
  return a.length === b.length && a.every((node, i) => addressOf(node) === addressOf(b[i]!));
}

function byAddress(a: NodeDescription, b: NodeDescription): number {
  return addressOf(a) < addressOf(b) ? -1 : 1;
}
