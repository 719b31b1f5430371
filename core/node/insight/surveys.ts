/** Asks the other nodes of the datacenter a question, and collects the answers that arrive in time. */
import type { Peer } from "../../net/peer.ts";
import type { Extent } from "../../reports/insight.ts";
import type { Topology } from "../../ring/topology.ts";
import { type Clock, within } from "../../system/clock.ts";
import { addressOf } from "../../system/transport.ts";
import { type Answer, type Message, type Question, writeMessage } from "./messages.ts";

export const ANSWER_MS = 2_000;
/** With more questions in flight, further ones aren't sent. */
const OPEN_MAX = 16 * 1024;

export interface SurveyingNode {
  readonly clock: Clock;
  readonly topology: Topology;
  readonly peers: { find(address: string): Peer | undefined };
  readonly workers: { has(address: string): boolean } | undefined;
}

export interface Survey {
  /** By `host:port`. */
  readonly answers: ReadonlyMap<string, Answer>;
  readonly missing: readonly string[];
}

export class Surveys {
  readonly #node: SurveyingNode;
  readonly #open = new Map<number, (answer?: Answer) => void>();
  #nextId = 0;

  constructor(node: SurveyingNode) {
    this.#node = node;
  }

  ask(extent: Extent, question: Question): Promise<Survey> {
    return this.askNodes(this.#others(extent), question);
  }
  /** Asks the peers with these addresses, in any datacenter. */
  async askNodes(asked: readonly string[], question: Question): Promise<Survey> {
    const { peers, clock } = this.#node;
    const answers = new Map<string, Answer>();
    await Promise.all(asked.map(async (address) => {
      const id = this.#nextId++;
      const payload = writeMessage({ type: "question", id, question });
      if (this.#open.size >= OPEN_MAX || !peers.find(address)?.sendInsight(payload)) return;
      const { promise, resolve } = Promise.withResolvers<Answer | undefined>();
      this.#open.set(id, resolve);
      await within(promise.then((answer) => answer && answers.set(address, answer)), ANSWER_MS, clock);
      this.#open.delete(id);
    }));
    return { answers, missing: asked.filter((address) => !answers.has(address)) };
  }
  onAnswer(id: number, answer: Answer): void {
    this.#open.get(id)?.(answer);
  }

  /** Sends a message that has no answer to the other nodes of the datacenter. */
  tell(message: Message): void {
    const payload = writeMessage(message);
    for (const address of this.#others("datacenter")) this.#node.peers.find(address)?.sendInsight(payload);
  }

  close(): void {
    for (const resolve of this.#open.values()) resolve();
  }

  #others(extent: Extent): string[] {
    if (extent === "node") return [];
    const { topology: { nodes, local }, workers } = this.#node;
    return nodes.filter((node) => node !== local && node.datacenter === local.datacenter).map(addressOf)
      .filter((address) => extent === "datacenter" || workers?.has(address));
  }
}
