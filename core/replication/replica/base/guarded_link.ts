/**
 * A link to the datastore on which no exception goes unnoticed (docs/internals/stalls.md). Between a call
 * and the end of its answer, the data can be ahead of the log. The datastore handles the exceptions that it can, and
 * reports the keys that they have damaged. Any other exception here must end the process: a connection that caught it
 * would leave a write in the data that no other replica gets.
 */
import type { ClientCommand, Effect, KeyName } from "../../../effects/effect.ts";
import type { EffectList } from "../../../effects/effect_list.ts";
import type { ReplicaDatastore } from "../../../effects/replica_datastore.ts";
import type { Reply } from "../../../pipeline/reply.ts";
import { type DatastoreCall, DatastoreLink } from "./datastore_link.ts";

interface LinkOwner {
  /** Called after an answer, if these keys, or `ANY_KEY`, no longer match the log. */
  damaged(keys: readonly KeyName[]): void;
  /** Gets an exception, which is thrown on if this returns. */
  halt(error: unknown): void;
}

export class GuardedLink extends DatastoreLink {
  readonly #owner: LinkOwner;
  /** The keys that the datastore has reported for its current answer. */
  #damage: readonly KeyName[] | undefined;

  constructor(datastore: ReplicaDatastore, now: () => number, owner: LinkOwner) {
    super(datastore, now);
    this.#owner = owner;
    datastore.onDamage = (keys) => this.#damage = keys;
  }

  /** True during the answer to a call that has damaged keys. */
  get isDamaged(): boolean {
    return this.#damage !== undefined;
  }

  // ---- Once for each request, so without a closure
  override execute(command: ClientCommand, call: DatastoreCall): void {
    try {
      super.execute(command, call);
    } catch (error) {
      this.#halt(error);
    }
  }
  override read(command: ClientCommand, call: DatastoreCall, isExclusive?: boolean): void {
    try {
      super.read(command, call, isExclusive);
    } catch (error) {
      this.#halt(error);
    }
  }
  override executed(reply: Reply | undefined, effects: EffectList): void {
    try {
      super.executed(reply, effects);
    } catch (error) {
      this.#halt(error);
    }
    if (this.#damage !== undefined) this.#reportDamage();
  }

  // ---- Other calls and answers
  override apply(effects: EffectList, call: DatastoreCall, room?: number): void {
    this.#guard(() => super.apply(effects, call, room));
  }
  override applied(isRefused: boolean): void {
    this.#guard(() => super.applied(isRefused));
    this.#reportDamage();
  }
  override copied(values: readonly Effect[], cursor: string | undefined): void {
    this.#guard(() => super.copied(values, cursor));
  }
  override failed(): void {
    this.#guard(() => super.failed());
    this.#reportDamage();
  }

  #reportDamage(): void {
    const keys = this.#damage;
    this.#damage = undefined;
    if (keys !== undefined) this.#guard(() => this.#owner.damaged(keys));
  }
  #guard(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.#halt(error);
    }
  }
  #halt(error: unknown): never {
    this.#owner.halt(error);
    throw error;
  }
}
