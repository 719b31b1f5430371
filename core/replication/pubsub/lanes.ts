/**
 * Delivers what a node receives in causal order. Each source has a *lane*: a queue whose first step waits until the
 * other lanes have delivered its causes. Causes only name earlier messages, so lanes never wait in a circle.
 */
import { Deque } from "../../lib/deque.ts";
import { isAfter } from "../messages/causes.ts";
import { ALL_NODES, type Cause } from "../messages/packets.ts";
import { TICK_MS } from "./stream_node.ts";

export interface LaneTask {
  readonly causes: readonly Cause[];
  readonly bytes: number;
  run(): void;
}

export class Lane {
  readonly steps: Deque<LaneTask> = new Deque();
}

export class Lanes {
  /** The size of all waiting steps. */
  bytes = 0;
  readonly #process: number;
  readonly #isDelivered: (cause: Cause) => boolean;
  readonly #blocked = new Set<Lane>();
  /** By source: the last cause that precedes all subscriptions. Undefined without subscribers, when nothing waits. */
  #excused: ReadonlyMap<number, Cause> | undefined;
  /** The causes that were missing at the last tick, at most one per source, and for how long. */
  readonly #missing = new Map<number, { readonly cause: Cause; ms: number }>();
  #isRunning = false;

  constructor(process: number, isDelivered: (cause: Cause) => boolean) {
    this.#process = process;
    this.#isDelivered = isDelivered;
  }

  /** Keeps the order of the messages that follow `known`. */
  start(known: readonly Cause[]): void {
    this.#excused = new Map(known.filter((cause) => this.#concerns(cause)).map((cause) => [cause.source, cause]));
  }
  /** The last message of a source from before all subscriptions. */
  excusedOf(source: number): Cause | undefined {
    return this.#excused?.get(source);
  }
  /** Runs all waiting steps. */
  stop(): void {
    this.#excused = undefined;
    this.#missing.clear();
    this.advance();
  }

  #concerns({ receiver }: Cause): boolean {
    return receiver === ALL_NODES || receiver === this.#process;
  }
  readonly isMissing = (cause: Cause): boolean => {
    if (this.#excused === undefined || !this.#concerns(cause) || this.#isDelivered(cause)) return false;
    const excused = this.#excused.get(cause.source);
    return excused === undefined || isAfter(cause, excused);
  };

  add(lane: Lane, step: LaneTask): void {
    if (lane.steps.length === 0 && !step.causes.some(this.isMissing)) return step.run();
    lane.steps.push(step);
    this.bytes += step.bytes;
    this.#blocked.add(lane);
  }
  /** To be called when something has been delivered. */
  advance(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    for (let hasMoved = this.#blocked.size > 0; hasMoved;) {
      hasMoved = false;
      for (const lane of this.#blocked) {
        while (lane.steps.at(0)?.causes.some(this.isMissing) === false) {
          const step = lane.steps.shift()!;
          this.bytes -= step.bytes;
          step.run();
          hasMoved = true;
        }
        if (lane.steps.length === 0) this.#blocked.delete(lane);
      }
    }
    this.#isRunning = false;
  }

  /** Returns the longest time for which a cause has been missing: one of `known`, or one that a lane waits for. */
  tick(known: readonly Cause[]): number {
    for (const [source, { cause }] of this.#missing) if (!this.isMissing(cause)) this.#missing.delete(source);
    for (const cause of [...this.#blocked].flatMap(({ steps }) => steps.at(0)!.causes).concat(known)) {
      if (!this.#missing.has(cause.source) && this.isMissing(cause)) this.#missing.set(cause.source, { cause, ms: 0 });
    }
    return this.#missing.values().reduce((max, missing) => Math.max(max, missing.ms += TICK_MS), 0);
  }
}
