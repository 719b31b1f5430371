/**
 * Delivers what a node receives in causal order. Each source has a *lane*: a queue whose first step waits until the
 * other lanes have delivered its dependencies. Dependencies only name earlier messages, so lanes never wait in a
 * circle.
 */
import { Deque } from "../../lib/deque.ts";
import { isAfter } from "../messages/dependencies.ts";
import { ALL_NODES, type Dependency } from "../messages/packets.ts";
import { TICK_MS } from "./delivery_node.ts";

export interface LaneTask {
  readonly dependencies: readonly Dependency[];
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
  readonly #isDelivered: (dependency: Dependency) => boolean;
  readonly #blocked = new Set<Lane>();
  /**
   * By source: the last dependency that precedes all subscriptions. Undefined without subscribers, when nothing waits.
   */
  #excused: ReadonlyMap<number, Dependency> | undefined;
  /** The dependencies that were missing at the last tick, at most one per source, and for how long. */
  readonly #missing = new Map<number, { readonly dependency: Dependency; ms: number }>();
  #isRunning = false;

  constructor(process: number, isDelivered: (dependency: Dependency) => boolean) {
    this.#process = process;
    this.#isDelivered = isDelivered;
  }

  /** Keeps the order of the messages that follow `known`. */
  start(known: readonly Dependency[]): void {
    this.#excused = new Map(
      known.filter((dependency) => this.#concerns(dependency)).map((dependency) => [dependency.source, dependency]),
    );
  }
  /** The last message of a source from before all subscriptions. */
  excusedOf(source: number): Dependency | undefined {
    return this.#excused?.get(source);
  }
  /** Runs all waiting steps. */
  stop(): void {
    this.#excused = undefined;
    this.#missing.clear();
    this.advance();
  }

  #concerns({ receiver }: Dependency): boolean {
    return receiver === ALL_NODES || receiver === this.#process;
  }
  readonly isMissing = (dependency: Dependency): boolean => {
    if (this.#excused === undefined || !this.#concerns(dependency) || this.#isDelivered(dependency)) return false;
    const excused = this.#excused.get(dependency.source);
    return excused === undefined || isAfter(dependency, excused);
  };

  add(lane: Lane, step: LaneTask): void {
    if (lane.steps.length === 0 && !step.dependencies.some(this.isMissing)) return step.run();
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
        while (lane.steps.at(0)?.dependencies.some(this.isMissing) === false) {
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

  /** Returns the longest time for which a dependency has been missing: one of `known`, or one that a lane waits for. */
  tick(known: readonly Dependency[]): number {
    for (const [source, { dependency }] of this.#missing) if (!this.isMissing(dependency)) this.#missing.delete(source);
    for (const dependency of [...this.#blocked].flatMap(({ steps }) => steps.at(0)!.dependencies).concat(known)) {
      if (!this.#missing.has(dependency.source) && this.isMissing(dependency)) {
        this.#missing.set(dependency.source, { dependency, ms: 0 });
      }
    }
    return this.#missing.values().reduce((max, missing) => Math.max(max, missing.ms += TICK_MS), 0);
  }
}
