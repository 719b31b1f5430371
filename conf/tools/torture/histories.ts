/**
 * Records what clients ask and are told about registers, locks and transactions, and checks it for linearizability.
 *
 * Linearizability holds for a system if it holds for each of its objects. So a run is many short histories, each with
 * keys of its own, and memory and the time of a check don't grow with the length of the run:
 *
 *     current --- enough operations, or unknown outcomes ---> retired --- a last read ---> checked and forgotten
 *
 * Each datacenter has its own primary, so only the clients of one datacenter use the keys of a history. If the keys
 * have a home, all clients count as those of one datacenter.
 */
import { assert } from "../../../core/lib/assert.ts";
import type { Random } from "../../../core/system/random.ts";
import { attempt, type HistoryKind, redisKinds, type Send } from "./history_requests.ts";
import type { Outcome } from "./ledger.ts";
import { changedKeys, findViolation, isLinearizable, type Operation, type Value } from "./linearizability.ts";

/** Histories of each kind that the clients of a datacenter use at the same time. */
const CURRENT_PER_KIND = 2;
/** While a datacenter has this many retired histories, no new one begins. */
const RETIRED_MAX = 32;
const OPERATIONS_MAX = 200;
/** Writes with an unknown outcome stay open forever. A history has at most these and those in flight open at once. */
const UNKNOWN_MAX = 4;
const IN_FLIGHT_MAX = 6;
/** How many violations are shown; the rest are only counted. */
const EXAMPLES_MAX = 3;
const WRITE_SHARE = 0.75;

export interface RecordedOperation extends Operation {
  /** The node that the client was connected to. */
  readonly node: string;
  /** The commands and their replies. */
  readonly text: string;
}

export interface Violation {
  readonly keys: readonly string[];
  /** A minimal set of operations that proves the violation, by start time. */
  readonly operations: readonly RecordedOperation[];
}

export interface HistoryResults {
  /** The number of histories that were checked, and of the acknowledged operations in them. */
  readonly histories: number;
  readonly operations: number;
  /** The number of histories that aren't linearizable. */
  readonly violations: number;
  readonly examples: readonly Violation[];
}

export interface HistoryClient {
  readonly datacenter: string;
  readonly node: string;
  readonly onlyReads: boolean;
  readonly random: Random;
  readonly send: Send;
}

class History {
  readonly operations: RecordedOperation[] = [];
  /** Writes that did not run, according to their replies. They can explain a value that should not exist. */
  readonly refused: RecordedOperation[] = [];
  inFlight = 0;
  unknown = 0;
  /** The value of the first key in the last reply that showed it. */
  expected: Value = null;

  constructor(readonly kind: HistoryKind, readonly keys: readonly string[]) {}

  get isFull(): boolean {
    return this.operations.length + this.refused.length >= OPERATIONS_MAX || this.unknown >= UNKNOWN_MAX;
  }

  add(operation: RecordedOperation, outcome: Outcome): void {
    if (outcome === "acknowledged") {
      this.operations.push(operation);
      const value = { ...operation.reads, ...operation.writes }[this.keys[0]!];
      if (typeof value === "string" || value === null) this.expected = value;
    } else if (changedKeys(operation).length === 0) return;
    else if (outcome === "refused") this.refused.push(operation);
    else {
      this.operations.push({ ...operation, endMs: Infinity });
      this.unknown++;
    }
  }

  /** Reduces the history, which must not be linearizable, to a minimal violation. */
  explain(): Violation {
    const operations = findViolation(this.operations)!;
    const wasRead = ([key, value]: [string, Value]) =>
      value !== null && operations.some(({ reads }) => reads[key] === value);
    const refused = this.refused.filter(({ writes }) => Object.entries(writes).some(wasRead));
    return { keys: this.keys, operations: [...refused, ...operations].sort((a, b) => a.startMs - b.startMs) };
  }
}

interface Datacenter {
  readonly current: History[];
  readonly retired: Set<History>;
}

export class Histories {
  readonly #now: () => number;
  readonly #kinds: readonly HistoryKind[];
  readonly #datacenters = new Map<string, Datacenter>();
  readonly #counts = { histories: 0, operations: 0, violations: 0 };
  /** Histories with violations. They are minimised at the end, because that is slow enough to disturb the run. */
  readonly #examples: History[] = [];
  #lastHistory = 0;
  #lastValue = 0;

  /** `now` is a monotonic clock in ms, shared by all clients. */
  constructor(now: () => number, kinds: readonly HistoryKind[] = redisKinds) {
    this.#now = now;
    this.#kinds = kinds;
  }

  /**
   * Runs and records one operation. Returns undefined, and sends nothing, if the history that it chose is too busy.
   * After any outcome but `acknowledged`, the connection may be within a transaction, and must be closed.
   */
  async run({ datacenter: name, node, onlyReads, random, send }: HistoryClient): Promise<Outcome | undefined> {
    const datacenter = this.#datacenter(name);
    const retired = [...datacenter.retired].find(({ inFlight }) => inFlight === 0);
    const history = retired ?? this.#choose(name, datacenter, random);
    if (history === undefined) return undefined;
    const isWrite = retired === undefined && !onlyReads && random.next() < WRITE_SHARE;
    const { kind, keys, expected } = history;
    const serial = ++this.#lastValue;
    const context = { keys, value: `v${serial}`, serial, expected, random };
    history.inFlight++;
    const startMs = this.#now();
    const { outcome, ...step } = await attempt(kind, isWrite, context, send);
    history.add({ ...step, node, startMs, endMs: this.#now() }, outcome);
    history.inFlight--;
    if (retired !== undefined && outcome === "acknowledged") {
      datacenter.retired.delete(retired);
      this.#check(retired);
    }
    return outcome;
  }

  /** Checks the remaining histories. No operation may be in flight. */
  finish(): HistoryResults {
    for (const { current, retired } of this.#datacenters.values()) {
      for (const history of [...retired, ...current]) this.#check(history);
    }
    this.#datacenters.clear();
    return { ...this.#counts, examples: this.#examples.map((history) => history.explain()) };
  }

  #datacenter(name: string): Datacenter {
    let datacenter = this.#datacenters.get(name);
    if (datacenter === undefined) {
      const kinds = this.#kinds.flatMap((kind) => Array.from({ length: CURRENT_PER_KIND }, () => kind));
      datacenter = { current: kinds.map((kind) => this.#begin(kind, name)), retired: new Set() };
      this.#datacenters.set(name, datacenter);
    }
    return datacenter;
  }
  #begin(kind: HistoryKind, datacenter: string): History {
    return new History(kind, kind.keysOf(`${datacenter}.${++this.#lastHistory}`));
  }
  #choose(name: string, { current, retired }: Datacenter, random: Random): History | undefined {
    const index = random.below(current.length);
    const history = current[index]!;
    if (!history.isFull) return history.inFlight < IN_FLIGHT_MAX ? history : undefined;
    if (retired.size >= RETIRED_MAX) return undefined;
    retired.add(history);
    return current[index] = this.#begin(history.kind, name);
  }

  #check(history: History): void {
    const { operations, inFlight, unknown } = history;
    assert(inFlight === 0, "a history is checked when all its operations have ended");
    assert(operations.length <= OPERATIONS_MAX + IN_FLIGHT_MAX, "a history has a limited length");
    assert(unknown < UNKNOWN_MAX + IN_FLIGHT_MAX, "a history has a limited number of unknown outcomes");
    if (operations.length === 0) return;
    this.#counts.histories++;
    this.#counts.operations += operations.length - unknown;
    if (isLinearizable(operations)) return;
    if (++this.#counts.violations <= EXAMPLES_MAX) this.#examples.push(history);
  }
}
