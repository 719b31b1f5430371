/**
 * What happens to an expired key or hash field. With ordered replication (core/replication), only the primary decides
 * that, and logs the deletion: clocks differ, so each replica would remove the key at a different position in the
 * replication log.
 *
 *     Remove    the first lookup that finds it removes it, and calls `onRemoved`
 *     Hide      lookups don't find it, but it stays
 *     Ignore    it hasn't expired yet: a follower applies what the primary did before the deletion
 */
import type { KeyRange } from "../../effects/replica_datastore.ts";
import type { Clock } from "../../system/clock.ts";

export const ExpiryMode = { Remove: 0, Hide: 1, Ignore: 2 } as const;
export type ExpiryMode = typeof ExpiryMode[keyof typeof ExpiryMode];

/** The clock by which keys expire. */
export class Expiry {
  mode: ExpiryMode = ExpiryMode.Remove;
  /** Number of keys removed because they had expired. */
  expired = 0;
  /** Number of hash fields removed because they had expired. */
  expiredFields = 0;
  /** Number of lookups that have found something expired, and left it in place. */
  hidden = 0;
  /** Expired keys are removed even if no command looks them up. */
  isSweeping = true;
  /** During CLIENT PAUSE the data stays as it is. */
  isPaused = false;
  /** Called with each key that a lookup has removed. `key` is borrowed. */
  onRemoved: ((database: number, key: Uint8Array, isEvicted?: boolean) => void) | undefined;
  /** Called with every expired key when it is removed. `key` is borrowed. */
  onExpired: ((database: number, key: Uint8Array) => void) | undefined;
  /** Called with the fields of a hash that a lookup has removed, in batches. `key` is borrowed. */
  onFieldsRemoved: ((database: number, key: Uint8Array, fields: readonly Uint8Array[]) => void) | undefined;
  /**
   * Called with every hash whose expired fields were removed. `isEmpty`: the key was removed too. `key` is borrowed.
   * `fields` is empty unless `namesFields` returns true.
   */
  onFieldsExpired:
    | ((database: number, key: Uint8Array, isEmpty: boolean, fields: readonly Uint8Array[]) => void)
    | undefined;
  namesFields: () => boolean = () => false;
  /** Called with all keys and fields that expire or are evicted, by a lookup or a sweep. They are borrowed. */
  onDropped: ((database: number, key: Uint8Array, fields?: readonly Uint8Array[]) => void) | undefined;
  /** The only fields of a hash that the running write can see; undefined if it may see all of them. */
  visibleFields: () => readonly Uint8Array[] | undefined = () => undefined;
  /** Set while the engine has replicas. Only the home of a key expires it. */
  homes: Pick<KeyRange, "away" | "evictsAway"> | undefined;
  readonly #clock: Clock;
  /** The time at which the clock is frozen; undefined while it runs. */
  #stoppedAt: number | undefined;
  /** While a command runs: its time, or 0 until it asks for that. */
  #commandTime: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** True while reads only hide what has expired, and there is no sweep. */
  get isHeld(): boolean {
    return this.isPaused || this.#clock.isUnconfirmed === true;
  }
  /** The current Unix time in ms for expiry checks. In mode `Ignore` it is 0, so that nothing expires. */
  wall(): number {
    return this.mode === ExpiryMode.Ignore ? 0 : this.#time;
  }
  /** True if `expiresAt` has passed, even in mode `Ignore`. 0 means no expiry. */
  hasPassed(expiresAt: number): boolean {
    return expiresAt !== 0 && expiresAt <= this.#time;
  }
  get #time(): number {
    if (this.#stoppedAt !== undefined) return this.#stoppedAt;
    return this.#commandTime === undefined ? this.#clock.wall() : this.#commandTime ||= this.#clock.wall();
  }
  /** Runs a command that sees one time for all its keys. Unlike `stopDuring`, it reads the clock only if it is needed. */
  runCommand<T>(handler: (call: T) => void, call: T): void {
    if (this.#commandTime !== undefined) return handler(call);
    this.#commandTime = 0;
    try {
      handler(call);
    } finally {
      this.#commandTime = undefined;
    }
  }
  /** Stops the clock at this time. Undefined lets it run again. */
  stopAt(wallMs: number | undefined): void {
    this.#stoppedAt = wallMs;
  }
  /** No key expires while `run` runs. */
  stopDuring<T>(run: () => T): T {
    const before = this.#stoppedAt;
    this.#stoppedAt = this.#time;
    try {
      return run();
    } finally {
      this.#stoppedAt = before;
    }
  }
  /** `run` finds expired keys, too. */
  ignoreDuring<T>(run: () => T): T {
    const { mode } = this;
    this.mode = ExpiryMode.Ignore;
    try {
      return run();
    } finally {
      this.mode = mode;
    }
  }
}
