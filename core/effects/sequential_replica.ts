/**
 * The base of a `ReplicaDatastore` whose answers must keep the order of the calls, although some calls take several
 * steps. Such a call invokes `deferCalls`. Later calls then wait until `resumeCalls`, and so do those that are made
 * while an earlier one is answered.
 */
import { assert } from "../lib/assert.ts";
import { Deque } from "../lib/deque.ts";
import { type ClientCommand, copyCommand, type KeyName } from "./effect.ts";
import { EffectList } from "./effect_list.ts";
import type { ApplyTask, CopyTask, ExecuteTask, ReplicaDatastore } from "./replica_datastore.ts";

export abstract class SequentialReplica {
  /** `blocked`: a slow call has no answer yet. `resuming`: it is answered, or the deferred calls run. */
  #state: "idle" | "blocked" | "resuming" = "idle";
  onDamage: ReplicaDatastore["onDamage"];
  readonly #deferred = new Deque<() => void>();

  // A subclass does the work in these methods. Each is called when that call's turn comes.
  protected abstract executeNow(command: ClientCommand, task: ExecuteTask): void;
  protected abstract readNow(command: ClientCommand, task: ExecuteTask): void;
  protected abstract applyNow(effects: EffectList, task: ApplyTask): void;
  protected abstract copyKeysNow(keys: readonly KeyName[], task: CopyTask): void;
  protected abstract copyNextNow(cursor: string | undefined, count: number, task: CopyTask): void;
  protected abstract clearNow(task: ApplyTask): void;

  execute(command: ClientCommand, task: ExecuteTask): void {
    if (this.#state === "idle") this.executeNow(command, task);
    else this.#deferred.push(this.executeNow.bind(this, copyCommand(command), task));
  }
  read(command: ClientCommand, task: ExecuteTask): void {
    if (this.#state === "idle") this.readNow(command, task);
    else this.#deferred.push(this.readNow.bind(this, copyCommand(command), task));
  }
  apply(effects: EffectList, task: ApplyTask): void {
    if (this.#state === "idle") this.applyNow(effects, task);
    else this.#deferred.push(this.applyNow.bind(this, EffectList.of(effects.decode()), task));
  }
  copyKeys(keys: readonly KeyName[], task: CopyTask): void {
    this.#inTurn(() => this.copyKeysNow(keys, task));
  }
  copyNext(cursor: string | undefined, count: number, task: CopyTask): void {
    this.#inTurn(() => this.copyNextNow(cursor, count, task));
  }
  clear(task: ApplyTask): void {
    this.#inTurn(() => this.clearNow(task));
  }
  #inTurn(call: () => void): void {
    if (this.#state === "idle") call();
    else this.#deferred.push(call);
  }

  get isIdle(): boolean {
    return this.#state === "idle";
  }
  protected get isBlocked(): boolean {
    return this.#state === "blocked";
  }
  /** Answers a call that has damaged these keys. Calls that the answer causes wait until the replica has reacted. */
  protected answerDamaged(keys: readonly KeyName[], answer: () => void): void {
    this.onDamage?.(keys);
    if (this.#state !== "idle") return answer();
    this.deferCalls();
    this.resumeCalls(answer);
  }
  protected deferCalls(): void {
    assert(this.#state !== "blocked", "a call ran while a slow one had no answer");
    this.#state = "blocked";
  }
  /** `finish` answers the slow call. One of the deferred calls can be slow itself; then the others wait for it. */
  protected resumeCalls(finish: () => void): void {
    assert(this.#state === "blocked", "no slow call is running");
    this.#state = "resuming";
    finish();
    while (this.#state === "resuming") {
      const call = this.#deferred.shift();
      if (call === undefined) this.#state = "idle";
      else call();
    }
  }
}
