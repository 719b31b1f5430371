/**
 * Answers join calls on a running member. The live member with the lowest address is the join coordinator. It assigns
 * one place at a time, so that each place is chosen for a ring that includes the previous one.
 */
import { BASE_VERSION, describeOutdated, type Version } from "../../core/contracts/cluster_version.ts";
import type { Notice } from "../../core/reports/admin_bodies.ts";
import { isSamePlace } from "../../core/ring/topology.ts";
import type { Random } from "../../core/system/random.ts";
import { addressOf } from "../../core/system/transport.ts";
import { type Answer, type Call, CallError, type Grant, JoinBlocked, type JoinParts, type Place } from "./calls.ts";
import { choosePlace, type ClusterState, findSuccessor, firstWorkers, grownPlace, lossAt, rackOf } from "./places.ts";

/** How long a place stays reserved. After that, a node that hasn't taken its place no longer blocks other joins. */
const RESERVED_MS = 30_000;
/** How long a replacement request stays valid. `dynomite replace` renews it sooner. */
const REPLACE_MS = 10_000;
/** How long a node is listed as waiting after its last call. It calls again sooner, even if other calls time out. */
const WAITING_MS = 8_000;
const WAITING_MAX = 256;
const SALT_MAX = 65_536;
const LACKS_DATABASE = new JoinBlocked(
  "the cluster has 16 databases, and this node 15. With a Redis server, give it 17 " +
    "databases and add --set databases=16. Or, if database 15 is empty, restart each member with --set databases=15",
);

export interface CoordinatorParts extends JoinParts {
  readonly datacenter: string;
  readonly random: Random;
  /** The cluster has database 15 by default, so an operator may not know that each node needs it. */
  readonly hasDatabase15?: boolean;
  readState(): Omit<ClusterState, "replaced">;
  /** Returns the options that new nodes inherit. */
  readOptions(): Readonly<Record<string, string>>;
  clusterId(): string | undefined;
  /** The earliest release that can join. */
  requiredVersion(): Version;
  /** The nodes that found the cluster together, while it is forming. */
  readFounders?(): string[] | undefined;
  /** Resolves when a cluster whose members are all in `first` can admit another datacenter, or with the obstacle. */
  prepareSecondDatacenter?(first: string): Promise<string | undefined>;
  /** Checks the claim of a restarting node against the roster. */
  judge(place: Place, address: string, memberId: string): Answer["verdict"];
}

export class JoinCoordinator {
  readonly #parts: CoordinatorParts;
  /** The nodes that wait for a place, by address. */
  readonly #waiting = new Map<string, { readonly reason: string; readonly isSpare: boolean; readonly until: number }>();
  #reserved: { readonly address: string; readonly place: Place; readonly until: number } | undefined;
  #replaced: (ClusterState["replaced"] & { readonly until: number }) | undefined;

  constructor(parts: CoordinatorParts) {
    this.#parts = parts;
  }

  get state(): ClusterState {
    if (this.#replaced !== undefined && this.#parts.clock.now() >= this.#replaced.until) this.#replaced = undefined;
    return Object.assign(this.#parts.readState(), { replaced: this.#replaced });
  }
  get address(): string {
    const { members, downMs } = this.state;
    return members.map(addressOf).filter((node) => !downMs.has(node)).sort()[0] ?? this.#parts.self.address;
  }
  /** Status notices about nodes that are waiting for a place, and about unfinished replacements of running nodes. */
  get notices(): Notice[] {
    const { members } = this.state;
    const notices: Notice[] = [];
    for (const [name, { reason, isSpare, until }] of this.#waiting) {
      if (this.#parts.clock.now() >= until || members.some((node) => addressOf(node) === name)) continue;
      const text = isSpare ? `${name} is a spare` : `${name} waits to join: ${reason}`;
      notices.push({ about: "members", name, state: isSpare ? "spare" : "waiting", problem: false, text });
    }
    for (const member of firstWorkers(members)) {
      const name = addressOf(member);
      const successor = findSuccessor(rackOf(members, member), name);
      if (successor === undefined) continue;
      const text = `${successor} has joined to replace ${name}, which is still a member`;
      const remedy = `If the command was interrupted, repeat it: dynomite replace ${name}`;
      notices.push({ about: "members", name, state: "replacing", problem: true, text, remedy, successor });
    }
    return notices;
  }

  async answer(call: Call): Promise<Answer> {
    const { self, datacenter, clusterId, readOptions, readFounders, judge } = this.#parts;
    const outcome = await this.#decide(call);
    const claim = call.type === "hello" ? call.claim : undefined;
    return {
      ...self,
      knowsWorkers: true,
      datacenter,
      clusterId: clusterId(),
      cluster: {
        members: [...this.state.members],
        usher: this.address,
        options: readOptions(),
        founders: readFounders?.(),
      },
      verdict: claim && judge(claim.place, call.address, claim.memberId),
      ...outcome instanceof JoinBlocked ? { obstacle: outcome.reason } : { place: outcome },
    };
  }

  async #decide(call: Call): Promise<Grant | JoinBlocked | undefined> {
    if (call.type === "hello") return void this.#noteWaiting(call);
    if (call.type === "search" || call.type === "stall") return undefined;
    if (call.type === "replace") return this.#replace(call.node, call.losesKeys === true);
    const required = this.#parts.requiredVersion();
    if (call.type === "place" && (call.wish.version ?? BASE_VERSION) < required) {
      return new JoinBlocked(`this node ${describeOutdated(required)}; upgrade it`);
    }
    if (call.type === "place" && this.#parts.hasDatabase15 && !call.wish.acceptsDatabase15) return LACKS_DATABASE;
    const { self, clock, logger } = this.#parts;
    const { address } = call;
    const hint = "expected a --host at which other nodes can reach this node";
    const reached = await this.#parts.call(address, { type: "hello", ...self });
    if (reached instanceof CallError) return new JoinBlocked(`${self.address} says: ${reached.message}; ${hint}`);
    if (reached.id !== call.id) return new JoinBlocked(`${self.address} reaches another node at ${address}; ${hint}`);
    const unprepared = call.type === "place" ? await this.#prepareFor(call.wish.datacenter) : undefined;
    if (unprepared !== undefined) return new JoinBlocked(unprepared);
    const { state } = this;
    const isMember = call.type === "place" && state.members.some((node) => addressOf(node) === address);
    const obstacle = isMember ? undefined : this.#findTurn(state, address);
    if (obstacle !== undefined) return new JoinBlocked(obstacle);
    const place = call.type === "grow"
      ? grownPlace(state, address)
      : choosePlace(state, address, call.wish, this.#parts.random.below(SALT_MAX));
    if (place === undefined || place instanceof JoinBlocked || isMember) return place;
    this.#reserved = { address, place, until: clock.now() + RESERVED_MS };
    logger.notice("{address} was assigned a place in {datacenter}/{rack}", {
      address,
      datacenter: place.datacenter,
      rack: place.rack,
      tokens: `${place.tokens}`,
    });
    return place;
  }

  async #prepareFor(datacenter: string): Promise<string | undefined> {
    const { datacenter: own, prepareSecondDatacenter } = this.#parts;
    const isSecond = datacenter !== own && this.state.members.every((member) => member.datacenter === own);
    return isSecond ? await prepareSecondDatacenter?.(own) : undefined;
  }

  #noteWaiting({ address, waiting }: Call & { type: "hello" }): void {
    this.#waiting.delete(address);
    if (waiting !== undefined) this.#waiting.set(address, { ...waiting, until: this.#parts.clock.now() + WAITING_MS });
    if (this.#waiting.size > WAITING_MAX) this.#waiting.delete(this.#waiting.keys().next().value!);
  }

  /** Why the node at `address` must wait for its turn; undefined if it can be placed now. */
  #findTurn({ members }: ClusterState, address: string): string | undefined {
    const { self, clock } = this.#parts;
    if (this.address !== self.address) return `${this.address} coordinates joins now`;
    const reserved = this.#reserved;
    if (reserved === undefined || reserved.address === address || clock.now() >= reserved.until) return undefined;
    const isThere = members.some((node) => addressOf(node) === reserved.address && isSamePlace(node, reserved.place));
    return isThere ? undefined : `${reserved.address} is joining first`;
  }

  /** Records a request to replace `node`, or refuses it if data would be lost. A refusal cancels earlier requests. */
  #replace(node: string, losesKeys: boolean): JoinBlocked | undefined {
    const { state } = this;
    const member = state.members.find((member) => addressOf(member) === node);
    // The node may have just been replaced.
    if (member === undefined) return undefined;
    const loss = losesKeys ? undefined : lossAt(state, node);
    this.#replaced = loss === undefined ? { node, losesKeys, until: this.#parts.clock.now() + REPLACE_MS } : undefined;
    return loss === undefined ? undefined : new JoinBlocked(loss);
  }
}
