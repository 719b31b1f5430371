/**
 * What a node with `host` does before it starts: it founds a cluster, gets a place in one, or checks the place that it
 * remembers. A node that it can't reach may have a cluster, so it founds none until all of `join` have answered.
 */
import { sharesToken } from "../../../core/ring/topology.ts";
import { type Clock, sleep } from "../../../core/system/clock.ts";
import type { Logger } from "../../../core/system/logger.ts";
import { addressOf } from "../../../core/system/transport.ts";
import type { Member, NodeFile } from "../../node_file.ts";
import type { Settings } from "../../settings.ts";
import { type Answer, type Call, type Caller, CallError, type Wish } from "./calls.ts";
import { isFounder, type Place } from "./places.ts";

export interface JoinParts {
  readonly self: Pick<Answer, "id" | "address">;
  /** The addresses of the option `join`. */
  readonly listed: readonly string[];
  readonly call: Caller;
  readonly clock: Pick<Clock, "now" | "after">;
  readonly logger: Logger;
}

export interface Arrival {
  readonly how: "founded" | "admitted" | "returned";
  readonly place: Place;
  /** Without this node. */
  readonly members: readonly Member[];
  /** The address at which the cluster had this place. */
  readonly predecessor?: string | undefined;
  /** What the cluster passes on. */
  readonly options?: Settings;
}

const RETRY_MS = 500;
/** Members that miss a node call it more often than this. */
const SEARCH_MS = 2_500;
const EARLIER_MS = 30_000;
const CALLERS_MAX = 8;

export class Newcomer {
  readonly #parts: JoinParts;
  readonly #remembered: NodeFile;
  /** What the operator has chosen. */
  readonly #wish: Partial<Wish>;
  /** Members that have looked for a node at this address. */
  readonly #callers = new Set<string>();
  /** The nodes that join before this one, and until when it waits for each without a further answer. */
  readonly #earlier = new Map<string, number>();
  #founders: string[] | undefined;
  #place: Place | undefined;

  constructor(remembered: NodeFile, wish: Partial<Wish>, parts: JoinParts) {
    this.#parts = parts;
    this.#remembered = remembered;
    this.#wish = wish;
    this.#place = remembered.place;
  }

  answer({ type, address }: Call): Answer {
    if (type === "search" && this.#callers.size < CALLERS_MAX) this.#callers.add(address);
    const { self } = this.#parts;
    return this.#place
      ? { ...self, datacenter: this.#place.datacenter }
      : { ...self, founders: this.#founders, isListed: this.#isListed || undefined };
  }
  get #isListed(): boolean {
    const { self, listed } = this.#parts;
    return listed.includes(self.address) && this.#wish.replaceAfterMs === undefined;
  }

  /** Waits as long as it takes. Throws if waiting can't help. `isSecretNew`: no cluster can exist. */
  async arrive(isSecretNew: boolean): Promise<Arrival> {
    const { clock, logger } = this.#parts;
    // A node that has lost its disk gives its cluster the time to find it.
    const foundsAt = clock.now() + (isSecretNew ? 0 : SEARCH_MS);
    for (let logged = "";; await sleep(RETRY_MS, clock)) {
      const outcome = await (this.#place ? this.#return(this.#place) : this.#enter(clock.now() >= foundsAt));
      if (typeof outcome !== "string") {
        this.#place = outcome.place;
        return outcome;
      }
      if (outcome !== logged) logger.notice("waiting to join: {reason}", { reason: logged = outcome });
    }
  }

  async #greetAll(): Promise<{ answers: Answer[]; errors: CallError[] }> {
    const { self, listed, call } = this.#parts;
    const addresses = new Set([...listed, ...this.#callers, ...this.#remembered.members.map(addressOf)]);
    addresses.delete(self.address);
    const results = await Promise.all([...addresses].map((address) => call(address, { type: "hello", ...self })));
    const answers = results.filter((result): result is Answer =>
      !(result instanceof CallError) && result.id !== self.id
    );
    if (answers.some(({ address }) => address === self.address)) {
      throw new Error(`host: another node is running as ${self.address}; expected a name of its own for each node`);
    }
    return { answers, errors: results.filter((result) => result instanceof CallError) };
  }

  async #enter(mayFound: boolean): Promise<Arrival | string> {
    const { self, clock } = this.#parts;
    const { answers, errors } = await this.#greetAll();
    this.#founders = undefined;
    const member = answers.find(({ cluster }) => cluster !== undefined);
    for (const { address, isListed, cluster } of answers) {
      if (isListed && !this.#isListed) this.#earlier.set(address, clock.now() + EARLIER_MS);
      else if (cluster !== undefined) this.#earlier.delete(address);
    }
    if (member !== undefined) {
      const members = member.cluster!.members.map(addressOf);
      const [first] = [...this.#earlier].find(([node, until]) => clock.now() < until && !members.includes(node)) ?? [];
      return first && !members.includes(self.address) ? `${first} is joining first` : await this.#ask(member);
    }
    if (errors.length > 0) {
      const reason = errors.map(({ message }) => message).join("; ");
      if (answers.length === 0 && errors.every(({ hasOtherSecret }) => hasOtherSecret)) throw new Error(reason);
      return reason;
    }
    const starting = answers.find(({ datacenter }) => datacenter !== undefined);
    if (starting !== undefined) return `${starting.address} is starting`;
    if (this.#remembered.members.length > 0 || this.#callers.size > 0) return "no node of the cluster is running";
    const founders = this.#founders = [...new Set([self, ...answers].map(({ address }) => address))].sort();
    if (!mayFound) return "looking for a cluster that has this secret";
    if (!isFounder(self.address, founders, answers)) {
      return `none of ${founders.join(", ")} has a cluster yet; nodes found one when they all list each other`;
    }
    const { datacenter = "dc1", rack = "rack1" } = this.#wish;
    return { how: "founded", place: { datacenter, rack, tokens: [0] }, members: [] };
  }

  async #ask({ datacenter, cluster }: Answer): Promise<Arrival | string> {
    const { self, call } = this.#parts;
    const { usher, options } = cluster!;
    const wish = { datacenter: datacenter!, copies: Number(options.copies), ...this.#wish };
    const answer = await call(usher, { type: "place", ...self, wish });
    if (answer instanceof CallError) return answer.message;
    if (answer.place === undefined) return answer.obstacle ?? `${usher} is starting`;
    return { ...arrivalAt(answer.place, answer.cluster!.members), how: "admitted", options };
  }

  /** It doesn't wait for the others, because they may be waiting for it. */
  async #return(place: Place): Promise<Arrival | string> {
    const { self, call } = this.#parts;
    const remembered = this.#remembered;
    const running = (await this.#greetAll()).answers.filter(({ cluster }) => cluster !== undefined);
    const rings = running.length > 0 ? running.map(({ cluster }) => cluster!.members) : [remembered.members];
    const holders = new Set(rings.flat().filter((node) => sharesToken(node, place)).map(addressOf));
    const advice = "To join as a new node, start it without its data and the file *.cluster";
    if (running.length > 0 && remembered.members.length === 0 && !holders.has(self.address)) {
      throw new Error(`this node has founded a cluster, and ${running[0]!.address} belongs to another one. ${advice}`);
    }
    // It was removed, or its cluster has stopped waiting for it to join.
    if (running.length > 0 && holders.size === 0) return await this.#ask(running[0]!);
    for (const holder of holders.difference(new Set([self.address]))) {
      if (!remembered.addresses.includes(holder)) throw new Error(`${holder} has replaced this node. ${advice}`);
      const other = await call(holder, { type: "hello", ...self });
      if (other instanceof CallError || other.id === self.id) continue;
      if (other.cluster?.members.some((node) => sharesToken(node, place) && addressOf(node) === other.address)) {
        throw new Error(`this is a copy of the data of ${holder}, which is running. ${advice}`);
      }
    }
    return { ...arrivalAt(place, rings[0]!), how: "returned" };
  }
}

function arrivalAt(place: Place, ring: readonly Member[]): Omit<Arrival, "how"> {
  const holder = ring.find((node) => sharesToken(node, place));
  return { place, members: ring.filter((node) => node !== holder), predecessor: holder && addressOf(holder) };
}
