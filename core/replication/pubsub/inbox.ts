/** The receiving end of one process's outbox: takes each record once and in order, and acknowledges it. */
import { assert } from "../../lib/assert.ts";
import { Deque } from "../../lib/deque.ts";
import { Lane, type Lanes } from "./lanes.ts";
import { type Ack, type Batch, type DeliveryRecord, type Dependency, OVERHEAD_BYTES } from "../messages/packets.ts";
import type { DeliveryNode } from "./delivery_node.ts";
import { awaitedOf } from "./write_causes.ts";

export interface InboxNode extends DeliveryNode {
  readonly lanes: Lanes;
  /** For how long this node has had subscribers; -Infinity if it has none. */
  readonly listenedMs: number;
  acknowledge(peer: number, route: number, ack: Ack): void;
  /** Handles the records that aren't part of the sender's own messages. */
  dispatch(peer: number, record: DeliveryRecord): void;
  /** Called when records were dropped. `hasMessages`: subscribers may have wanted some of them. */
  onGap(peer: number, hasMessages: boolean): void;
}

const NO_DEPENDENCIES: readonly Dependency[] = [];

export class Inbox extends Lane {
  readonly peer: number;
  heardAt = -Infinity;
  readonly #process: number;
  readonly #node: InboxNode;
  #received = 0;
  /** When the last wanted message arrived. */
  #acceptedAt = -Infinity;
  /** The numbers of the records in `steps`. */
  readonly #waiting = new Deque<number>();
  #counts: number[] = [];
  /** The route of the last batch. */
  #route: number;
  #isScheduled = false;

  constructor(peer: number, process: number, node: InboxNode) {
    super();
    this.peer = this.#route = peer;
    this.#process = process;
    this.#node = node;
  }

  get isRemote(): boolean {
    return this.#process !== this.#node.process && this.#node.cluster.isRemote(this.peer);
  }
  get received(): number {
    return this.#received;
  }
  get delivered(): number {
    return (this.#waiting.at(0) ?? this.#received + 1) - 1;
  }

  receive({ base, lost, after, records, probe }: Batch, route: number): void {
    const node = this.#node;
    this.heardAt = node.clock.now();
    if (base > this.#received) {
      node.onGap(this.peer, lost !== undefined && lost.number > this.#received && this.#isWanted(lost.ageMs));
      this.#received = base;
    }
    if (probe > 0) return this.#acknowledge(route, probe);
    // An earlier batch was lost. The sender notices that the acknowledgements have stopped.
    if (after > this.#received) return;
    this.#route = route;
    for (let i = this.#received - after; i < records.length; i++) this.take(records[i]!);
    this.#schedule();
  }
  take(record: DeliveryRecord): void {
    const node = this.#node;
    const number = ++this.#received;
    if (record.type === "barrier") {
      this.#waiting.push(number);
      node.lanes.add(this, {
        dependencies: awaitedOf(record.dependencies, node.cluster, this.isRemote),
        bytes: OVERHEAD_BYTES,
        run: () => this.#endWait(number),
      });
    } else if (record.type === "message") {
      const receivers = this.#isWanted(record.ageMs) ? this.#accept(number, record.frame) : 0;
      if (receivers !== 1 && this.#process !== node.process) this.#counts.push(number, receivers);
    } else node.dispatch(this.peer, record);
  }
  /**
   * A message that is older than all subscriptions isn't wanted: an earlier process may have delivered it. But an age
   * omits the time in transit, so one can slip through. All later ones must then follow, or there would be a gap.
   */
  #isWanted(ageMs: number): boolean {
    const node = this.#node;
    return ageMs <= node.listenedMs || node.clock.now() - this.#acceptedAt <= node.listenedMs;
  }
  /** Delivers a message now, or after those that wait. Returns the number of its receivers. */
  #accept(number: number, frame: Uint8Array): number {
    const { codec, subscribers, lanes, bytesMax } = this.#node;
    const message = codec.read(frame);
    if (message === undefined) return 0;
    this.#acceptedAt = this.heardAt;
    if (this.steps.length === 0) return subscribers.deliver(message);
    this.#waiting.push(number);
    const run = () => {
      this.#endWait(number);
      subscribers.deliver(codec.read(frame)!);
    };
    lanes.add(this, {
      dependencies: NO_DEPENDENCIES,
      bytes: Math.min(frame.length, bytesMax / 4) + OVERHEAD_BYTES,
      run,
    });
    return subscribers.count(message);
  }
  #endWait(number: number): void {
    const first = this.#waiting.shift();
    assert(first === number, "the records of an outbox are delivered in order");
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#node.cluster.schedule(this);
  }
  flush(): void {
    this.#isScheduled = false;
    this.#acknowledge(this.#route, 0);
  }
  #acknowledge(route: number, probe: number): void {
    const { received, delivered } = this;
    this.#node.acknowledge(this.peer, route, {
      process: this.#process,
      received,
      delivered,
      counts: this.#counts,
      probe,
    });
    this.#counts = [];
  }
}
