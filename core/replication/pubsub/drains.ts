/** Waits for the messages that no dependency names (coordinator/unlogged_messages.ts). */
import { type Clock, within } from "../../system/clock.ts";
import type { Outbox } from "./outbox.ts";
import type { DeliveryNode } from "./delivery_node.ts";

/** In units of `primary_timeout`. A node that takes longer has failed, since it waits for others only half as long. */
const ANSWER_TIMEOUTS = 4;

export class Drains {
  readonly #node: DeliveryNode;
  readonly #clock: Pick<Clock, "after">;
  readonly #outboxes: ReadonlyMap<number, Outbox>;
  readonly #asked = new Map<number, () => void>();
  #count = 0;

  constructor(node: DeliveryNode, clock: Pick<Clock, "after">, outboxes: ReadonlyMap<number, Outbox>) {
    this.#node = node;
    this.#clock = clock;
    this.#outboxes = outboxes;
  }

  async drainAll(): Promise<void> {
    const { cluster, process, timeoutMs } = this.#node;
    const peers = [...this.#outboxes].filter(([peer, { isAwaited }]) => isAwaited && cluster.isMember(peer));
    const ids = [cluster.self, ...peers.map(([peer]) => peer)].map((peer) => {
      const id = process + ++this.#count;
      this.#node.push(peer, { type: "drain", id });
      return id;
    });
    const answers = ids.map((id) => new Promise<void>((resolve) => this.#asked.set(id, resolve)));
    await within(Promise.all(answers), ANSWER_TIMEOUTS * timeoutMs, this.#clock);
    for (const id of ids) this.#asked.delete(id);
  }
  async onDrain(peer: number, id: number): Promise<void> {
    await Promise.all(this.#outboxes.values().map((outbox) => outbox.whenDelivered()));
    this.#node.push(peer, { type: "drained", id });
  }
  onDrained(id: number): void {
    this.#asked.get(id)?.();
  }
  close(): void {
    for (const resolve of this.#asked.values()) resolve();
  }
}
