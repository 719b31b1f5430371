import type { ApplyTask, ExecuteTask } from "../../../core/effects/replica_datastore.ts";
import type { CopyCalls, ServerWork } from "../../../core/storage/server_work.ts";

/** Marks a call as slow, so that the server's silence doesn't count as a failure. */
export class SlowCall<Task extends ApplyTask | ExecuteTask> {
  readonly #link: ServerWork;
  readonly #task: Task;

  constructor(link: ServerWork, task: Task, readonly kind: keyof ServerWork = "slowCalls") {
    this.#link = link;
    this.#task = task;
    link[kind]++;
  }
  executed(this: SlowCall<ExecuteTask>, ...result: Parameters<ExecuteTask["executed"]>): void {
    this.#link[this.kind]--;
    this.#task.executed(...result);
  }
  applied(this: SlowCall<ApplyTask>, isRefused: boolean): void {
    this.#link[this.kind]--;
    this.#task.applied(isRefused);
  }
  failed(): void {
    this.#link[this.kind]--;
    this.#task.failed();
  }
}

/** Calls `onEnd` before the task (`RequestGuard.follow`). */
export function followed(task: ExecuteTask, onEnd: (isAnswered: boolean) => void): ExecuteTask {
  return {
    executed(reply, effects) {
      onEnd(true);
      task.executed(reply, effects);
    },
    failed() {
      onEnd(false);
      task.failed();
    },
  };
}

/** Counts the task among the calls that store whole values. */
export function asCopy(calls: CopyCalls, task: ApplyTask): ApplyTask {
  const end = calls.begin();
  return {
    applied(isRefused) {
      end();
      task.applied(isRefused);
    },
    failed() {
      end();
      task.failed();
    },
  };
}
