/** The machines of one run, their network and clock, and the violations that were found. */
import { sleep } from "../../../core/system/clock.ts";
import { SeededRandom } from "../../../core/system/random.ts";
import { MemoryNetwork } from "../../support/memory_transport.ts";
import { SimClock } from "../../support/sim_clock.ts";
import { Machine } from "./machine.ts";
import type { Layout, Place } from "./plan.ts";
import { fileStore, memoryStore, redisStore, type Store } from "./stores.ts";
import type { Violation, ViolationKind } from "./violations.ts";

const START_MS = 1000;

interface Cut {
  readonly nodes: readonly number[];
  /** Undefined for all others. */
  readonly from?: readonly number[];
}

export class World {
  readonly clock = new SimClock(START_MS, Date.UTC(2026, 0, 1));
  readonly network: MemoryNetwork;
  readonly random: SeededRandom;
  /** In the order in which they were added. */
  readonly machines: Machine[] = [];
  /** The first one of each kind. */
  readonly violations: Violation[] = [];
  /** The `requirepass` of all configuration files. */
  password = "password0";
  readonly revokedPasswords: string[] = [];
  /** The `copy_rate` of all configuration files; undefined for the default. */
  copyRate: number | undefined;
  /** The value of `notify-keyspace-events` that a client has set. */
  keyspaceEvents: string | undefined;
  /** Rejects when a background task fails, which is a bug of the simulator. */
  readonly #failure = Promise.withResolvers<never>();
  readonly #print: ((line: string) => void) | undefined;
  #cuts: Cut[] = [];
  #faultEndedAt = 0;
  #stores = 0;

  constructor(readonly layout: Layout, seed: number, print?: (line: string) => void) {
    this.random = new SeededRandom(seed);
    this.#print = print;
    // Reads and writes aren't split at random: that is slow, and other tests cover it.
    this.network = new MemoryNetwork({ clock: this.clock, delayMs: layout.delayMs ?? 1 });
  }

  get elapsedMs(): number {
    return this.clock.now() - START_MS;
  }
  get isTraced(): boolean {
    return this.#print !== undefined;
  }
  trace(line: string): void {
    this.#print?.(`${(this.elapsedMs / 1000).toFixed(3).padStart(8)} ${line}`);
  }
  #has(kind: ViolationKind | undefined): boolean {
    return this.violations.some((other) => other.kind === kind);
  }
  report(kind: ViolationKind, text: string): void {
    if (this.#has(kind)) return;
    this.violations.push({ kind, atMs: this.elapsedMs, text });
    this.trace(`VIOLATION ${kind}: ${text}`);
  }

  createStore(): Store {
    const { store } = this.layout;
    if (store === "redis") return redisStore(this.network, this.clock, this.#stores++);
    return store === "file" ? fileStore(this.random, this.clock) : memoryStore();
  }
  add(number: number, place: Place): Machine {
    if (this.machines.some((other) => other.number === number)) throw new Error(`node ${number} exists`);
    const machine = new Machine(number, place, this);
    this.machines.push(machine);
    return machine;
  }
  machine(number: number): Machine {
    const machine = this.machines.find((other) => other.number === number);
    if (machine === undefined) throw new Error(`node ${number} doesn't exist`);
    return machine;
  }
  get members(): Machine[] {
    return this.machines.filter(({ role }) => role === "member");
  }
  /** The nodes that should run, and be in the seeds lists. */
  get listed(): Machine[] {
    return this.machines.filter(({ role }) => role === "member" || role === "leaving");
  }

  cut(cut: Cut): void {
    this.#cuts.push(cut);
    this.applyCuts();
  }
  heal(): void {
    if (this.#cuts.length > 0) this.noteFaultEnded();
    this.#cuts = [];
    this.applyCuts();
  }
  /** Also to be called for each new process. */
  applyCuts(): void {
    const separates = ({ nodes, from }: Cut, a: Machine, b: Machine) =>
      nodes.includes(a.number) && (from?.includes(b.number) ?? !nodes.includes(b.number));
    for (const a of this.machines) {
      for (const b of this.machines) {
        const isCut = this.#cuts.some((cut) => separates(cut, a, b) || separates(cut, b, a));
        a.process?.host[isCut ? "cut" : "heal"](b.host);
      }
    }
  }

  noteFaultEnded(): void {
    this.#faultEndedAt = this.clock.now();
  }
  /** For how long no link has been cut, and all nodes have been running. 0 during a fault. */
  get calmMs(): number {
    const { listed, machines } = this;
    if (this.#cuts.length > 0 || machines.some(({ role }) => role === "lost")) return 0;
    if (!listed.every(({ isServing }) => isServing)) return 0;
    return this.clock.now() - Math.max(this.#faultEndedAt, ...listed.map(({ process }) => process!.runningSince!));
  }

  sleep(ms: number): Promise<void> {
    return sleep(ms, this.clock);
  }
  /** Returns false if `condition` doesn't hold within `limitMs`. */
  async until(condition: () => boolean | Promise<boolean>, limitMs: number, pollMs = 250): Promise<boolean> {
    for (const end = this.clock.now() + limitMs; !await condition(); await this.sleep(pollMs)) {
      if (this.clock.now() >= end) return false;
    }
    return true;
  }
  /** Lets a task run beside the others. If it throws, so does `run`. */
  spawn(task: Promise<void>): void {
    task.catch(this.#failure.reject);
  }
  /**
   * Advances the clock until `main` has ended or `stopAt` is reported, and then kills all nodes. Only this method
   * advances the clock.
   */
  async run(main: Promise<void>, limitMs: number, stopAt?: ViolationKind): Promise<void> {
    let hasEnded = false;
    const ending = Promise.race([main, this.#failure.promise]);
    ending.catch(() => {}).then(() => hasEnded = true);
    try {
      await this.clock.until(() => hasEnded || this.#has(stopAt), limitMs);
      if (hasEnded) await ending;
    } finally {
      for (const machine of this.machines) machine.kill();
    }
  }
}
