/**
 * Delivers what a node receives in causal order. Each source has a *lane*: a queue whose first step waits until the
 * other lanes have delivered its dependencies. Dependencies only name earlier messages, so lanes never wait in a
 * circle.
 */
import { Deque } from "../../lib/deque.ts";
import { datacenterOf } from "../cluster/epochs.ts";
import { isAfter, keyOf } from "../messages/dependencies.ts";
import { ALL_NODES, type Dependency, WRITE } from "../messages/packets.ts";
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
  readonly #onMissing: (dependency: Dependency) => void;
  readonly #blocked = new Set<Lane>();
  /** By `keyOf`: the last dependency that precedes all subscriptions. Undefined without them, when nothing waits. */
  #excused: ReadonlyMap<string, Dependency> | undefined;
  /** The dependencies that were missing at the last tick, at most one per source, and for how long. */
  readonly #missing = new Map<string, { readonly dependency: Dependency; ms: number }>();
  #isRunning = false;

  /** `onMissing` is called, often repeatedly, with each dependency that is waited for. */
  constructor(
    process: number,
    isDelivered: (dependency: Dependency) => boolean,
    onMissing: (dependency: Dependency) => void = () => {},
  ) {
    this.#onMissing = onMissing;
    this.#process = process;
    this.#isDelivered = isDelivered;
  }

  /** Keeps the order of the messages that follow `known`. */
  start(known: readonly Dependency[]): void {
    this.#excused = new Map(
      known.filter((dependency) => this.#concerns(dependency)).map((dependency) => [keyOf(dependency), dependency]),
    );
  }
  /** The last message that a datacenter had written to a log before all subscriptions. */
  excusedOf(log: number, datacenter: number): Dependency | undefined {
    return this.#excused?.values().find(({ source, epoch }) => source === log && datacenterOf(epoch) === datacenter);
  }
  /** Runs all waiting steps. */
  stop(): void {
    this.#excused = undefined;
    this.#missing.clear();
    this.advance();
  }

  #concerns({ receiver }: Dependency): boolean {
    return receiver === ALL_NODES || receiver === WRITE || receiver === this.#process;
  }
  readonly isMissing = (dependency: Dependency): boolean => {
    if (this.#excused === undefined || !this.#concerns(dependency) || this.#isDelivered(dependency)) return false;
    const excused = this.#excused.get(keyOf(dependency));
    return excused === undefined || isAfter(dependency, excused);
  };

  add(lane: Lane, step: LaneTask): void {
    if (lane.steps.length === 0 && !step.dependencies.some(this.isMissing)) return step.run();
    lane.steps.push(step);
    this.bytes += step.bytes;
    this.#blocked.add(lane);
    if (lane.steps.length === 1) this.#reportMissing(lane);
  }
  #reportMissing({ steps }: Lane): void {
    for (const dependency of steps.at(0)!.dependencies) if (this.isMissing(dependency)) this.#onMissing(dependency);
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
    for (const lane of this.#blocked) this.#reportMissing(lane);
  }

  /** Returns the longest time for which a dependency has been missing: one of `known`, or one that a lane waits for. */
  tick(known: readonly Dependency[]): number {
    for (const [key, { dependency }] of this.#missing) if (!this.isMissing(dependency)) this.#missing.delete(key);
    for (const dependency of [...this.#blocked].flatMap(({ steps }) => steps.at(0)!.dependencies).concat(known)) {
      if (!this.isMissing(dependency)) continue;
      if (!this.#missing.has(keyOf(dependency))) this.#missing.set(keyOf(dependency), { dependency, ms: 0 });
      this.#onMissing(dependency);
    }
    return this.#missing.values().reduce((max, missing) => Math.max(max, missing.ms += TICK_MS), 0);
  }
  /** The dependencies that had been missing for more than `ms` at the last tick. */
  missingFor(ms: number): Dependency[] {
    return [...this.#missing.values()].filter((missing) => missing.ms > ms).map(({ dependency }) => dependency);
  }
}
