/**
 * Each owner reports its part of a write by itself. Clients that cache keys are told when all parts are there, so they
 * get one message, as from Redis. That concerns the writes of this node's clients.
 */
import type { Clock } from "../system/clock.ts";

/** A part can have failed. Then the others are told this much later, ms. */
const WAIT_MS = 20;
/** Keys whose reports are awaited. */
const KEYS_MAX = 10_000;

interface JointWrite<Change> {
  readonly missing: Set<string>;
  readonly reported: Change[];
  cancelWait?: () => void;
}

export class JointWrites<Change extends { readonly name: string }> {
  /** By their missing keys. */
  readonly #writes = new Map<string, JointWrite<Change>>();
  readonly #clock: Clock;
  readonly #tell: (changes: Change[]) => void;

  constructor(clock: Clock, tell: (changes: Change[]) => void) {
    this.#clock = clock;
    this.#tell = tell;
  }

  /** A write is sent. Of its `keys`, it changes the `certain` ones unless it fails. */
  expect(keys: readonly string[], certain: readonly string[]): void {
    if (this.#writes.size + certain.length > KEYS_MAX) this.release();
    for (const name of keys) this.#end(this.#writes.get(name));
    if (certain.length < 2 || certain.length > KEYS_MAX) return;
    const write = { missing: new Set(certain), reported: [] };
    for (const name of certain) this.#writes.set(name, write);
  }
  report(changes: readonly Change[]): void {
    const ready: Change[] = [];
    for (const change of changes) {
      const write = this.#writes.get(change.name);
      (write?.reported ?? ready).push(change);
      if (write === undefined) continue;
      this.#writes.delete(change.name);
      write.missing.delete(change.name);
      if (write.missing.size === 0) ready.push(...this.#take(write));
      else write.cancelWait ??= this.#clock.after(WAIT_MS, () => this.#end(write));
    }
    this.#tell(ready);
  }
  /** Waits for none of the writes so far. */
  release(): void {
    for (const write of this.#writes.values()) this.#end(write);
  }

  #end(write: JointWrite<Change> | undefined): void {
    if (write !== undefined) this.#tell(this.#take(write));
  }
  #take({ missing, reported, cancelWait }: JointWrite<Change>): Change[] {
    cancelWait?.();
    for (const name of missing) this.#writes.delete(name);
    return reported;
  }
}
