import type { ApplyTask } from "../../../core/effects/replica_datastore.ts";

/** Effects that the server needs long for: its silence is no failure. */
export class SlowApply implements ApplyTask {
  readonly #link: { slowCalls: number };
  readonly #task: ApplyTask;

  constructor(link: { slowCalls: number }, task: ApplyTask) {
    this.#link = link;
    this.#task = task;
    link.slowCalls++;
  }
  applied(isRefused: boolean): void {
    this.#link.slowCalls--;
    this.#task.applied(isRefused);
  }
  failed(): void {
    this.#link.slowCalls--;
    this.#task.failed();
  }
}
