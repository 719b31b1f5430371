/** The calls of a replica that its Redis server hasn't answered. Each is the sink of its replies. */
import type { CommandKind, Effect } from "../../../core/effects/effect.ts";
import type { EffectList } from "../../../core/effects/effect_list.ts";
import type { ApplyTask, ExecuteTask } from "../../../core/effects/replica_datastore.ts";
import { type Failure, Reply, ReplyKind, type ReplySink } from "../../../core/pipeline/reply.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import type { QueriedTransaction } from "../effects/queried_transaction.ts";

/** A sink for a call with one reply, which is borrowed. */
export function sinkOf(onReply: (reply: Reply) => void, onFailure: (failure: Failure) => void): ReplySink {
  return {
    onReply(_target, reply) {
      onReply(reply);
      return true;
    },
    onFailure: (_target, failure) => onFailure(failure),
  };
}

export function copyReply(reply: Reply): Reply {
  return new Reply().set(reply.copyBytes(), 0, reply.length, reply.kind);
}

/** Holds back the outcome of a write until the server has answered the query that directly follows it. */
export abstract class HeldWrite implements ExecuteTask {
  #state: "passing" | "waiting" | "failed" | { readonly reply: Reply | undefined; readonly effects: Effect[] } =
    "passing";

  constructor(readonly task: ExecuteTask) {}

  abstract readonly query: Uint8Array;
  /** Until this is called, the outcome is passed on at once. */
  hold(): void {
    this.#state = "waiting";
  }
  executed(reply: Reply | undefined, effects: EffectList): void {
    if (this.#state === "passing") this.task.executed(reply, effects);
    else this.#state = { reply: reply && copyReply(reply), effects: [...effects.decode()] };
  }
  failed(): void {
    if (this.#state === "passing") this.task.failed();
    else this.#state = "failed";
  }
  /** Completes the write. `answer` is undefined if the query has failed. */
  finish(answer: Reply | undefined): void {
    if (typeof this.#state === "string") return this.task.failed();
    this.task.executed(this.#state.reply, this.effectsOf(this.#state.effects, answer));
  }
  protected abstract effectsOf(effects: Effect[], answer: Reply | undefined): EffectList;
}

/** What calls need of their replica. */
export interface CallOwner {
  executed(execution: UnbatchedWrite, reply: Reply, state: Reply | undefined): void;
  wasRead(reading: Reading, reply: Reply): void;
  /** Called when the server has answered all effects. `reply` is the last reply. */
  applied(isRefused: boolean, reply: Reply, applying: Applying): void;
  failed(task: { failed(): void }): void;
  /** True for an error which means that the server rejects all commands, or all writes. */
  refuses(error: Reply): boolean;
  /** True for an error which means that an effect failed here, although it succeeded on the primary. */
  rejectsEffect(error: Reply, isOfScript: boolean): boolean;
}

/** A write that isn't batched: a transaction, a command that may have to wait, or one whose effects need a query. */
export class UnbatchedWrite implements ReplySink {
  /** The first of the replies to the command and to its state query. */
  #reply: Reply | undefined;
  #hasFailed = false;

  /** `write` owns its bytes. It ran at about `now`, in wall clock ms. */
  constructor(
    readonly owner: CallOwner,
    readonly write: Request,
    readonly now: number,
    readonly kind: CommandKind,
    /** A single command is followed or preceded by its query, and a transaction contains its queries. */
    readonly query: "follows" | "precedes" | QueriedTransaction | undefined,
    readonly task: ExecuteTask,
  ) {}

  onReply(_target: number, reply: Reply): boolean {
    if (typeof this.query === "string" && this.#reply === undefined) this.#reply = copyReply(reply);
    else if (this.query === "follows") this.owner.executed(this, this.#reply!, reply);
    else if (this.query === "precedes") this.owner.executed(this, reply, this.#reply);
    else this.owner.executed(this, reply, undefined);
    return true;
  }
  onFailure(): void {
    if (!this.#hasFailed) this.owner.failed(this.task);
    this.#hasFailed = true;
  }
}

/** A transaction that only reads. */
export class Reading implements ReplySink {
  /** `transaction` owns its bytes. `isAtPrimary`: deletions by the server are logged with it. */
  constructor(
    readonly owner: CallOwner,
    readonly transaction: Request,
    readonly task: ExecuteTask,
    readonly isAtPrimary: boolean,
  ) {}

  onReply(_target: number, reply: Reply): boolean {
    this.owner.wasRead(this, reply);
    return true;
  }
  onFailure(): void {
    this.task.failed();
  }
}

/**
 * A call that applies one effect, or several as a transaction. The server replies to each command, and the last reply
 * shows whether the transaction ran.
 */
export class Applying implements ReplySink {
  /** The result of `RedisReplicaCodec.writesUncheckedValues` for these effects. */
  hasUncheckedValues = false;
  /** True for a single script, which can fail with any error. Its keys are then resynced (`findMissed`). */
  isScript = false;
  #left: number;
  readonly #isSingle: boolean;
  #isRefused = false;
  #hasFailed = false;

  constructor(readonly owner: CallOwner, replyCount: number, readonly task: ApplyTask) {
    this.#left = replyCount;
    this.#isSingle = replyCount === 1;
  }

  onReply(_target: number, reply: Reply): boolean {
    const isLast = --this.#left === 0;
    if (this.#hasFailed) return false;
    if (reply.kind === ReplyKind.Error) {
      this.#hasFailed = this.owner.refuses(reply);
      if (this.#hasFailed) this.owner.failed(this.task);
      // Any other error of a single effect also occurred on the primary.
      else if (this.owner.rejectsEffect(reply, this.isScript) || !this.#isSingle) this.#isRefused = true;
    }
    if (isLast && !this.#hasFailed) this.owner.applied(this.#isRefused, reply, this);
    return true;
  }
  onFailure(_target: number, _failure: Failure): void {
    if (!this.#hasFailed) this.owner.failed(this.task);
    this.#hasFailed = true;
  }
}
