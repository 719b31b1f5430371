import type { ApplyTask, ExecuteTask } from "../../../core/effects/replica_datastore.ts";

/** Marks a call as slow, so that the server's silence doesn't count as a failure. */
export class SlowCall<Task extends ApplyTask | ExecuteTask> {
  readonly #link: { slowCalls: number };
  readonly #task: Task;

  constructor(link: { slowCalls: number }, task: Task) {
    this.#link = link;
    this.#task = task;
    link.slowCalls++;
  }
  executed(this: SlowCall<ExecuteTask>, ...result: Parameters<ExecuteTask["executed"]>): void {
    this.#link.slowCalls--;
    this.#task.executed(...result);
  }
  applied(this: SlowCall<ApplyTask>, isRefused: boolean): void {
    this.#link.slowCalls--;
    this.#task.applied(isRefused);
  }
  failed(): void {
    this.#link.slowCalls--;
    this.#task.failed();
  }
}
