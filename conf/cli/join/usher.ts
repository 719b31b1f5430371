/**
 * Answers the calls to a running member. The member with the lowest address among those that are up is the *usher*: it
 * hands out one place at a time, so that each is chosen for the ring that the one before has led to.
 */
import { isSamePlace } from "../../../core/ring/topology.ts";
import type { Random } from "../../../core/system/random.ts";
import { addressOf } from "../../../core/system/transport.ts";
import type { Settings } from "../../settings.ts";
import { type Answer, type Call, CallError } from "./calls.ts";
import type { JoinParts } from "./newcomer.ts";
import { choosePlace, type ClusterState, findRisk, grownPlace, type Place } from "./places.ts";

/** A node that hasn't appeared in its place by then no longer holds up the others. */
const RESERVED_MS = 30_000;
/** `dynomite replace` repeats its request more often. */
const REPLACE_MS = 10_000;
const SALT_MAX = 65_536;

export interface UsherParts extends JoinParts {
  readonly datacenter: string;
  readonly random: Random;
  readState(): Omit<ClusterState, "replaced">;
  /** What new nodes inherit. */
  readOptions(): Settings;
}

export class Usher {
  readonly #parts: UsherParts;
  #reserved: { readonly address: string; readonly place: Place; readonly until: number } | undefined;
  #replaced: { readonly node: string; readonly until: number } | undefined;

  constructor(parts: UsherParts) {
    this.#parts = parts;
  }

  get state(): ClusterState {
    const { node, until = 0 } = this.#replaced ?? {};
    return { ...this.#parts.readState(), replaced: this.#parts.clock.now() < until ? node : undefined };
  }
  get address(): string {
    const { members, downMs } = this.state;
    return members.map(addressOf).filter((node) => !downMs.has(node)).sort()[0] ?? this.#parts.self.address;
  }

  async answer(call: Call): Promise<Answer> {
    const { self, datacenter } = this.#parts;
    const outcome = await this.#decide(call);
    const cluster = { members: [...this.state.members], usher: this.address, options: this.#parts.readOptions() };
    return {
      ...self,
      datacenter,
      cluster,
      ...typeof outcome === "string" ? { obstacle: outcome } : { place: outcome },
    };
  }

  async #decide(call: Call): Promise<Place | string | undefined> {
    if (call.type === "hello" || call.type === "search") return undefined;
    if (call.type === "replace") return this.#replace(call.node);
    const { self, clock, random, logger } = this.#parts;
    const { address } = call;
    const reached = await this.#parts.call(address, { type: "hello", ...self });
    const hint = "expected a --host under which the other nodes reach this one";
    if (reached instanceof CallError) return `${self.address} says: ${reached.message}; ${hint}`;
    if (reached.id !== call.id) return `${self.address} reaches another node at ${address}; ${hint}`;
    const { state } = this;
    const isMember = call.type === "place" && state.members.some((node) => addressOf(node) === address);
    const obstacle = isMember ? undefined : this.#findTurn(state, address);
    if (obstacle !== undefined) return obstacle;
    const place = call.type === "grow"
      ? grownPlace(state, address)
      : choosePlace(state, address, call.wish, random.below(SALT_MAX));
    if (typeof place !== "object" || isMember) return place;
    this.#reserved = { address, place, until: clock.now() + RESERVED_MS };
    logger.notice("{address} gets a place in {datacenter}/{rack}", { address, ...place, tokens: `${place.tokens}` });
    return place;
  }

  /** Why it isn't the turn of this node. */
  #findTurn({ members }: ClusterState, address: string): string | undefined {
    const { self, clock } = this.#parts;
    if (this.address !== self.address) return `${this.address} hands out the places now`;
    const reserved = this.#reserved;
    if (reserved === undefined || reserved.address === address || clock.now() >= reserved.until) return undefined;
    const isThere = members.some((node) => addressOf(node) === reserved.address && isSamePlace(node, reserved.place));
    return isThere ? undefined : `${reserved.address} is joining first`;
  }

  #replace(node: string): string | undefined {
    const { state } = this;
    const member = state.members.find((member) => addressOf(member) === node);
    // Its successor may have just arrived.
    if (member === undefined) return undefined;
    this.#replaced = { node, until: this.#parts.clock.now() + REPLACE_MS };
    return state.downMs.has(node) ? findRisk(state, member) : undefined;
  }
}
