/**
 * Polls whether the datastore of a node outside an agreed ring has keys. Those keys may exist nowhere else, so they
 * determine the first ring, and keep the node from joining an existing cluster.
 */
import type { LogDatastore } from "../../effects/replica_datastore.ts";
import type { Clock } from "../../system/clock.ts";

/**
 * Data of 0.3 has an empty log with this id if its node was joining. Its keys are then left over from the unfinished
 * join, and don't count as the node's own.
 */
const JOINING_LOG = 1;
const INTERVAL_MS = 200;

export class OwnKeys {
  /** Whether the datastore has keys; undefined until it has answered. */
  exist: boolean | undefined;
  /** The number of keys at the last check, if the datastore can count them. */
  count: number | undefined;
  /** Whether the datastore had keys at the first successful check. */
  existedAtStart: boolean | undefined;
  /** The round of the last successful check, to compare with the result of `refresh`. */
  answered = 0;
  /** At least one check has finished, successfully or not. */
  wasChecked = false;
  readonly #datastore: Pick<LogDatastore, "inspect"> | undefined;
  readonly #clock: Pick<Clock, "now">;
  readonly #onAnswer: () => void;
  #notBefore = -Infinity;
  /** Counts the calls of `forget` and `refresh`. */
  #round = 0;

  constructor(datastore: Pick<LogDatastore, "inspect"> | undefined, clock: Pick<Clock, "now">, onAnswer: () => void) {
    this.#datastore = datastore;
    this.#clock = clock;
    this.#onAnswer = onAnswer;
  }

  /** Starts a check, unless one is running or has just finished. */
  check(): void {
    if (this.#clock.now() < this.#notBefore) return;
    this.#notBefore = Infinity;
    const round = this.#round;
    this.#datastore?.inspect(JOINING_LOG).then((content) => {
      if (round !== this.#round) return;
      this.#notBefore = this.#clock.now() + INTERVAL_MS;
      this.wasChecked = true;
      if (content !== undefined) {
        this.exist = content.hasKeys && !content.hasLog;
        this.count = content.keyCount;
        this.existedAtStart ??= this.exist;
        this.answered = round;
      }
      this.#onAnswer();
    });
  }
  /** Starts a check now, and returns its round. Once `answered` reaches it, `exist` reflects all earlier writes. */
  refresh(): number {
    this.#notBefore = -Infinity;
    this.#round++;
    this.check();
    return this.#round;
  }
  /** Discards the result, and that of any running check. */
  forget(): void {
    if (this.#notBefore === -Infinity) return;
    this.exist = undefined;
    this.#notBefore = -Infinity;
    this.#round++;
  }
}
