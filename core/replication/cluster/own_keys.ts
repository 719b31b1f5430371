/** Whether a node that isn't in the ring yet has keys that only it may have (held_ring.ts). */
import type { LogDatastore } from "../../effects/replica_datastore.ts";
import type { Clock } from "../../system/clock.ts";
import { LogMemory } from "../log/log_memory.ts";
import { StoredLog } from "../log/stored_log.ts";

/**
 * The id of an empty log that a node stores while it joins: its keys are copies, and incomplete. So a restart of the
 * whole cluster doesn't make it their owner.
 */
export const JOINING_LOG = 1;
const INTERVAL_MS = 200;

export function markAsJoining(datastore: LogDatastore): void {
  const replica = datastore.openReplica({ replicaSet: JOINING_LOG, isWhole: false, owns: () => false });
  new StoredLog(replica, new LogMemory(0, 0, undefined)).update({ isCopying: true });
}

export class OwnKeys {
  /** Undefined until the datastore has said it. */
  exist: boolean | undefined;
  /** The keys that it may have are copies of those of other nodes. */
  areCopies = false;
  /** The datastore was asked at least once, with or without an answer. */
  wasAsked = false;
  readonly #datastore: LogDatastore | undefined;
  readonly #clock: Pick<Clock, "now">;
  readonly #onAnswer: (areNew: boolean) => void;
  #notBefore = -Infinity;
  /** Counts the calls of `forget`. */
  #round = 0;

  /** `onAnswer`: `areNew` is true if it had none at the last time. */
  constructor(datastore: LogDatastore | undefined, clock: Pick<Clock, "now">, onAnswer: (areNew: boolean) => void) {
    this.#datastore = datastore;
    this.#clock = clock;
    this.#onAnswer = onAnswer;
  }

  /** Asks the datastore, unless that was done a moment ago. */
  check(): void {
    if (this.areCopies) return void (this.exist = false);
    if (this.#clock.now() < this.#notBefore) return;
    this.#notBefore = Infinity;
    const round = this.#round;
    this.#datastore!.inspect(JOINING_LOG).then((content) => {
      if (round !== this.#round) return;
      this.#notBefore = this.#clock.now() + INTERVAL_MS;
      this.wasAsked = true;
      const before = this.exist;
      this.areCopies ||= content?.hasLog === true;
      if (content !== undefined) this.exist = content.hasKeys && !this.areCopies;
      this.#onAnswer(before === false && this.exist === true);
    });
  }
  /** Writes may have arrived since the last answer. */
  forget(): void {
    this.exist = undefined;
    this.#notBefore = -Infinity;
    this.#round++;
  }
}
