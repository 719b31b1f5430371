/**
 * A datacenter that starts may have been replaced by force while it was down. So a node serves no keys with a home until
 * a majority of another datacenter has answered it, or a node of its own has had such an answer. The rules precede both.
 */
import { type Clock, sleep } from "../../system/clock.ts";
import type { ClusterState } from "../settings/cluster_state.ts";
import { type Fences, type FencingNode, SPREAD_MS } from "./fences.ts";
import type { Homes } from "./homes.ts";

const PAUSE_MS = 20;
const PAUSE_MS_MAX = 200;
/** After the first answer, further datacenters have this long. That one may have been down, too. */
const OTHERS_MS = 1_000;

export interface StartingNode extends FencingNode {
  readonly clock: Clock;
  readonly settings: { readonly state: Pick<ClusterState, "isComplete" | "nodes" | "ask"> | undefined };
  readonly homes: Pick<Homes, "hasAsked" | "needsAnswer" | "onAnswered">;
}

export class StartCheck {
  readonly #node: StartingNode;
  readonly #fences: Fences;
  /** When each datacenter has answered. Infinity while it is being asked. */
  readonly #answeredAt = new Map<string, number>();
  #state: "idle" | "asking" | "closed" = "idle";

  constructor(node: StartingNode, fences: Fences) {
    this.#node = node;
    this.#fences = fences;
  }

  /** To be called a few times per second, and when the rules have changed. */
  update(): void {
    const { homes, logs: { routing }, settings: { state } } = this.#node;
    if (homes.hasAsked || this.#state !== "idle" || state === undefined) return;
    if (homes.needsAnswer) void this.#ask();
    else if (state.isComplete && routing.isAgreed) homes.onAnswered();
  }
  close(): void {
    this.#state = "closed";
  }
  async #ask(): Promise<void> {
    const { clock, homes } = this.#node;
    this.#state = "asking";
    for (let pauseMs = PAUSE_MS;; pauseMs = Math.min(pauseMs + 5, PAUSE_MS_MAX)) {
      await sleep(pauseMs, clock);
      if (homes.hasAsked || this.#state !== "asking") return;
      if (this.#hasAnswers() || await this.#hasPeerAsked()) return homes.onAnswered();
    }
  }
  /** Also asks the datacenters that have yet to answer. */
  #hasAnswers(): boolean {
    const { clock, logs: { routing } } = this.#node;
    if (!routing.isAgreed) return false;
    const others = this.#fences.datacenters.filter((name) => name !== routing.datacenter);
    for (const name of routing.ids.length === 0 ? [] : others) {
      if (this.#answeredAt.has(name) || this.#fences.seemsLost(name)) continue;
      this.#answeredAt.set(name, Infinity);
      void this.#fences.fenceAll(name).then((reports) =>
        reports === undefined ? this.#answeredAt.delete(name) : this.#answeredAt.set(name, clock.now())
      );
    }
    const times = others.map((name) => this.#answeredAt.get(name) ?? Infinity);
    return times.every((time) => time < Infinity) || clock.now() - Math.min(...times) > OTHERS_MS;
  }
  async #hasPeerAsked(): Promise<boolean> {
    const { logs: { routing }, settings: { state } } = this.#node;
    const peers = state!.nodes.filter(({ datacenter, peer }) =>
      datacenter === routing.datacenter && peer !== undefined
    );
    return (await state!.ask(peers, { type: "asked" }, SPREAD_MS)).values().some(({ agrees }) => agrees);
  }
}
