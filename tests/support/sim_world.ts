/**
 * The world of every simulation with whole nodes: a clock, random numbers, a network, machines, and the violations that
 * were found. The same seed gives the same run. Each of these faults works in each simulation:
 *
 *     machine.kill()                    SIGKILL
 *     machine.process.block(ms)         SIGSTOP, or a slow CPU
 *     machine.process.host              freezes, cuts and resets the connections of one process
 *     machine.process.store             a failing disk or a sick Redis server
 *     world.partition(separates)        cuts that outlast restarts
 *     world.network.delayBetween        distant datacenters
 *     world.network.packets             dropped and delayed packets, limited bandwidth
 *     world.names                       wrong records, hanging lookups
 *     world.clockOffsets                skewed clocks
 */
import { assertEquals } from "@std/assert";
import { sleep } from "../../core/system/clock.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { catchUncaught } from "./catch_uncaught.ts";
import { MemoryNetwork } from "./memory_transport.ts";
import { settled } from "./settled.ts";
import { SimClock } from "./sim_clock.ts";
import { ProcessEnded } from "./sim_disk.ts";
import type { SimMachine } from "./sim_machine.ts";
import { SimNames } from "./sim_names.ts";

export interface SimWorldOptions {
  readonly seed: number;
  /** Gets the steps, the logs of the nodes, and the violations. */
  readonly print?: ((line: string) => void) | undefined;
  /** The monotonic time at the start. Default: 1000. */
  readonly startMs?: number;
  /** How often `until` checks its condition. Default: 250. */
  readonly pollMs?: number;
  /** Network delay. Default: none. */
  readonly delayMs?: number | undefined;
  /** Maximum of the random delay that is added. */
  readonly jitterMs?: number | undefined;
  /**
   * One in this many links to peers and servers has partial reads and writes, which take ten times as many events. The
   * connections of clients then always have them. Default: no connection has them.
   */
  readonly splitsOnceIn?: number;
}

export interface Violation<Kind extends string = string> {
  readonly kind: Kind | "crash";
  /** Virtual time since the start of the run. */
  readonly atMs: number;
  readonly text: string;
}

/** `invariants`: what each kind of violation breaks. */
export function describeViolation<Kind extends string>(
  { kind, atMs, text }: Violation<NoInfer<Kind>>,
  invariants: Readonly<Record<Kind | "crash", string>>,
): string {
  return `${kind} at ${(atMs / 1000).toFixed(1)} s: ${text}\n  invariant: ${invariants[kind]}`;
}

export const PEER_PORT = 8101;
export const CLIENT_PORT = 8102;

export class SimWorld<Machine extends SimMachine = SimMachine, Kind extends string = string> {
  readonly clock: SimClock;
  readonly random: SeededRandom;
  readonly network: MemoryNetwork;
  readonly names = new SimNames();
  /** In the order in which they were added. */
  readonly machines: Machine[] = [];
  /** By machine: how far its wall clock is ahead, ms. */
  readonly clockOffsets: number[] = [];
  /** The first one of each kind, in the order in which they were found. */
  readonly violations: Violation<Kind>[] = [];
  /** What new processes take as the size of their heap. Default: the real one. */
  heapLimitBytes: number | undefined;
  readonly #options: SimWorldOptions;
  readonly #startMs: number;
  /** Rejects when a background task fails, which is a bug of the simulator. */
  readonly #failure = Promise.withResolvers<never>();
  #separates: ((a: SimMachine, b: SimMachine) => boolean) | undefined;
  #isRunning = false;

  constructor(options: SimWorldOptions) {
    const { seed, startMs = 1000, delayMs, jitterMs, splitsOnceIn } = this.#options = options;
    const clock = this.clock = new SimClock(this.#startMs = startMs, Date.UTC(2026, 0, 1));
    const random = this.random = new SeededRandom(seed);
    this.network = new MemoryNetwork({
      clock,
      random,
      delayMs,
      jitterMs,
      splits: (to) =>
        splitsOnceIn !== undefined &&
        (splitsOnceIn === 1 || (to.kind === "tcp" && to.port === CLIENT_PORT) || random.below(splitsOnceIn) === 0),
    });
  }

  get elapsedMs(): number {
    return this.clock.now() - this.#startMs;
  }
  get isTraced(): boolean {
    return this.#options.print !== undefined;
  }
  trace(line: string): void {
    this.#options.print?.(`${(this.elapsedMs / 1000).toFixed(3).padStart(8)} ${line}`);
  }
  has(kind: Kind | "crash" | undefined): boolean {
    return this.violations.some((other) => other.kind === kind);
  }
  report(kind: Kind | "crash", text: string): void {
    if (this.has(kind)) return;
    this.violations.push({ kind, atMs: this.elapsedMs, text });
    this.trace(`VIOLATION ${kind}: ${text}`);
  }
  reportCrash(error: unknown): void {
    this.report("crash", error instanceof Error ? error.stack! : String(error));
  }
  /** A timer of this machine has thrown. Outside of `run`, the error goes to the code that advances the clock. */
  onTimerError(machine: SimMachine, error: unknown): void {
    if (!this.#isRunning) throw error;
    this.report("crash", `${machine}: ${(error as Error).stack}`);
    machine.kill();
  }

  pick<T>(items: readonly T[]): T {
    return items[this.random.below(items.length)]!;
  }
  chance(probability: number): boolean {
    return this.random.next() < probability;
  }

  /** Cuts the links between the machines that `separates` is true of, in either order, and heals all others. */
  partition(separates: (a: Machine, b: Machine) => boolean): void {
    this.#separates = (a, b) => separates(a as Machine, b as Machine) || separates(b as Machine, a as Machine);
    this.applyPartition();
  }
  /** To be called for each new process. */
  applyPartition(): void {
    if (this.#separates === undefined) return;
    for (const a of this.machines) {
      for (const b of this.machines) a.process?.host[this.#separates(a, b) ? "cut" : "heal"](b.host);
    }
  }
  /** False if a fault keeps `a` from opening a connection to `b` and getting an answer. */
  areLinked(a: SimMachine, b: SimMachine): boolean {
    const passes = (from: string, to: string) =>
      this.network.packets.delayOf({ from, to, opener: a.host, connection: Infinity }, 1) < Infinity;
    return !this.#separates?.(a, b) && passes(a.host, b.host) && passes(b.host, a.host) &&
      !(b.isUp && b.process!.isStopped);
  }

  sleep(ms: number): Promise<void> {
    return sleep(ms, this.clock);
  }
  /** Returns false if `condition` doesn't hold within `limitMs`. It doesn't advance the clock. */
  async until(
    condition: () => boolean | Promise<boolean>,
    limitMs: number,
    pollMs = this.#options.pollMs ?? 250,
  ): Promise<boolean> {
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
   * Advances the clock until `main` has ended or `isOver` holds, and then kills all nodes. Uncaught errors are reported
   * as crashes, so only one run at a time is possible. Throws what `main` throws, and after `limitMs`.
   */
  async run(main: Promise<unknown>, limitMs: number, isOver = () => false): Promise<void> {
    using _errors = catchUncaught((error) => error instanceof ProcessEnded || this.reportCrash(error));
    let hasEnded = false;
    const ending = Promise.race([main, this.#failure.promise]);
    ending.catch(() => {}).then(() => hasEnded = true);
    this.#isRunning = true;
    try {
      await this.clock.until(() => hasEnded || isOver(), limitMs);
      if (hasEnded) await ending;
    } finally {
      this.#isRunning = false;
      for (const machine of this.machines) machine.kill();
      await settled();
    }
  }
  /** `run` for a test: throws at the first violation. Returns the result of `main`. */
  async check<T>(main: Promise<T>, limitMs: number): Promise<T> {
    await this.run(main, limitMs, () => this.violations.length > 0).finally(() => assertEquals(this.violations, []));
    return await main;
  }
}
