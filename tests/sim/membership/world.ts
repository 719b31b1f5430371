/** The world of one run: its machines, the settings that the operator has chosen, and the cuts. */
import { fileStore, memoryStore, redisStore, type Store } from "../../support/sim_stores.ts";
import { SimWorld } from "../../support/sim_world.ts";
import { Machine } from "./machine.ts";
import type { Layout, Place } from "./plan.ts";
import type { ViolationKind } from "./violations.ts";

interface Cut {
  readonly nodes: readonly number[];
  /** Undefined for all others. */
  readonly from?: readonly number[];
}

export class World extends SimWorld<Machine, ViolationKind> {
  /** The `requirepass` of all configuration files. */
  password = "password0";
  readonly revokedPasswords: string[] = [];
  /** The `copy_rate` of all configuration files; undefined for the default. */
  copyRate: number | undefined;
  /** The value of `notify-keyspace-events` that a client has set. */
  keyspaceEvents: string | undefined;
  #cuts: Cut[] = [];
  #faultEndedAt = 0;
  #stores = 0;

  constructor(readonly layout: Layout, seed: number, print?: (line: string) => void) {
    // Reads and writes aren't split at random: that is slow, and other tests cover it.
    super({ seed, print, delayMs: layout.delayMs ?? 1 });
  }

  createStore(): Store {
    const { store } = this.layout;
    if (store === "redis") return redisStore(this.network, this.clock, this.#stores++);
    return store === "file" ? fileStore(this.random) : memoryStore();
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
    this.#applyCuts();
  }
  heal(): void {
    if (this.#cuts.length > 0) this.noteFaultEnded();
    this.#cuts = [];
    this.#applyCuts();
  }
  #applyCuts(): void {
    this.partition((a, b) =>
      this.#cuts.some(({ nodes, from }) =>
        nodes.includes(a.number) && (from?.includes(b.number) ?? !nodes.includes(b.number))
      )
    );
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
}
