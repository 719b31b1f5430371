/** Watches the cluster of a running node with `host`, and gives gossip its seeds. */
import type { Node } from "../../../core/node/node.ts";
import { whyNotReady } from "../../../core/node/readiness.ts";
import { isSamePlace, type NodeDescription, sharesToken } from "../../../core/ring/topology.ts";
import { addressOf } from "../../../core/system/transport.ts";
import { parseAddress } from "../../../gossip/node_description.ts";
import type { Member } from "../../node_file.ts";
import { CallError } from "./calls.ts";
import type { JoinParts } from "./newcomer.ts";
import type { ClusterState } from "./places.ts";

export class Lookout {
  /** Set when the node has started. */
  node: Node | undefined;
  readonly #parts: JoinParts;
  /** The other members at the start, as long as they are in the ring. */
  #seeds: readonly Member[];
  /** The addresses of nodes that have answered a search, while a member is missing. */
  #found: readonly string[] = [];
  #downSince = new Map<string, number>();

  constructor(members: readonly Member[], parts: JoinParts) {
    this.#parts = parts;
    // After a move, another node may have had this address.
    this.#seeds = members.filter((member) => addressOf(member) !== parts.self.address);
  }

  get seeds(): NodeDescription[] {
    const contacts = this.#found.flatMap((address) => parseAddress(address) ?? [])
      .map((address) => ({ ...address, datacenter: "", rack: "", tokens: [] }));
    return [...this.#seeds, ...contacts].map((seed) => ({ ...seed, name: seed.host }));
  }

  /** The members are the nodes that own keys, and those that are about to. */
  readState(): Omit<ClusterState, "replaced"> {
    const node = this.node!;
    const { topology, latestTopology, logs, ringChanges } = node;
    const { self, clock } = this.#parts;
    const wanted = (logs.change?.ring ?? latestTopology).owners;
    const members = [
      ...wanted,
      ...topology.owners.filter((owner) => !wanted.some((other) => sharesToken(owner, other))),
    ]
      .map(({ host, port, datacenter, rack, tokens }) => ({ host, port, datacenter, rack, tokens: [...tokens] }));
    const isDown = (address: string) =>
      address !== self.address && (node.stateOf(address) === "DOWN" || node.datacenters.isCutOff(address));
    const now = clock.now();
    this.#downSince = new Map(
      members.map(addressOf).filter(isDown).map((one) => [one, this.#downSince.get(one) ?? now]),
    );
    const isAgreed = members.length === 1 || node.map.map?.members.length === members.length;
    const behind = topology.owners.find((owner) => logs.hasAllKeysAt(owner) === false);
    const unready = whyNotReady(node);
    const activity = ringChanges.notice?.text ?? (isAgreed ? undefined : "the ring is changing") ??
      (behind && `${addressOf(behind)} is copying keys`) ?? (unready && `${self.address} isn't ready: ${unready}`);
    return { members, downMs: new Map([...this.#downSince].map(([one, since]) => [one, now - since])), activity };
  }

  /** Calls the members that are down, which may be empty now, and `join`, which may lead to their new addresses. */
  async search(): Promise<void> {
    const { self, listed, call } = this.#parts;
    const { members, downMs } = this.readState();
    const ring = [...this.node!.topology.owners, ...this.node!.map.map?.members ?? []];
    const isIn = (nodes: readonly (Member | NodeDescription)[], seed: Member) =>
      nodes.some((node) => addressOf(node) === addressOf(seed) && isSamePlace(node, seed));
    if (this.node!.map.map?.members.length) {
      this.#seeds = this.#seeds.filter((seed) => isIn(members, seed) && isIn(ring, seed));
    }
    const unknown = listed.filter((address) => !members.some((member) => addressOf(member) === address));
    const addresses = downMs.size === 0
      ? []
      : [...downMs.keys(), ...unknown].filter((one) => !one.includes(".invalid:"));
    const answers = await Promise.all(addresses.map((address) => call(address, { type: "search", ...self })));
    this.#found = answers.flatMap((answer) =>
      answer instanceof CallError || answer.id === self.id || answer.datacenter === undefined ? [] : answer.address
    );
  }
}
