/** The receiving end of one process's stream: takes each record once and in order, and acknowledges it. */
import { Lane, type Lanes } from "./lanes.ts";
import { type Ack, type Batch, type Cause, OVERHEAD_BYTES, type StreamRecord } from "./packets.ts";
import type { StreamNode } from "./stream_node.ts";

export interface InboxNode extends StreamNode {
  readonly lanes: Lanes;
  /** For how long this node has had subscribers; -Infinity if it has none. */
  readonly listenedMs: number;
  acknowledge(peer: number, route: number, ack: Ack): void;
  /** Handles the records that aren't part of the sender's own messages. */
  dispatch(peer: number, record: StreamRecord): void;
  /** Called when records were dropped. `hasMessages`: subscribers may have wanted some of them. */
  onGap(peer: number, hasMessages: boolean): void;
}

const NO_CAUSES: readonly Cause[] = [];

export class Inbox extends Lane {
  readonly peer: number;
  heardAt = -Infinity;
  readonly #process: number;
  readonly #node: InboxNode;
  #received = 0;
  /** While steps wait: the last record that has passed. */
  #passed = 0;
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

  get received(): number {
    return this.#received;
  }
  get delivered(): number {
    return this.steps.length === 0 ? this.#received : this.#passed;
  }

  receive({ base, lost, after, records, probe }: Batch, route: number): void {
    const node = this.#node;
    this.heardAt = node.clock.now();
    if (base > this.#received) {
      node.onGap(this.peer, lost !== undefined && lost.number > this.#received && lost.ageMs <= node.listenedMs);
      this.#received = base;
    }
    if (probe > 0) return this.#acknowledge(route, probe);
    // An earlier batch was lost. The sender notices that the acknowledgements have stopped.
    if (after > this.#received) return;
    this.#route = route;
    for (let i = this.#received - after; i < records.length; i++) this.take(records[i]!);
    this.#schedule();
  }
  take(record: StreamRecord): void {
    const node = this.#node;
    if (this.steps.length === 0) this.#passed = this.#received;
    const number = ++this.#received;
    if (record.type === "barrier") {
      node.lanes.add(this, { causes: record.causes, bytes: OVERHEAD_BYTES, run: () => this.#pass(number, 1) });
    } else if (record.type !== "message") node.dispatch(this.peer, record);
    // It is older than all subscriptions, and an earlier process may have delivered it.
    else if (record.ageMs > node.listenedMs) this.#add(number, undefined);
    else this.#add(number, record.frame);
  }
  #add(number: number, frame: Uint8Array | undefined): void {
    if (this.steps.length === 0) return this.#deliver(number, frame);
    const bytes = Math.min(frame?.length ?? 0, this.#node.bytesMax / 4) + OVERHEAD_BYTES;
    this.#node.lanes.add(this, { causes: NO_CAUSES, bytes, run: () => this.#deliver(number, frame) });
  }
  #deliver(number: number, frame: Uint8Array | undefined): void {
    const message = frame && this.#node.codec.read(frame);
    this.#pass(number, message === undefined ? 0 : this.#node.subscribers.deliver(message));
  }
  #pass(number: number, receivers: number): void {
    this.#passed = number;
    if (this.#process === this.#node.process) return;
    if (receivers !== 1) this.#counts.push(number, receivers);
    this.#schedule();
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
