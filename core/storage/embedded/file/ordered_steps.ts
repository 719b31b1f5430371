/**
 * Changes of files that must reach the disk in order, with fsyncs between them. The same steps can run in the
 * background or at once, so a write that needs them to be complete can take over at any point.
 */
import type { FileSystem } from "../../../system/file_system.ts";

export interface Syncable {
  sync(): void;
  syncInBackground(): Promise<void>;
}
/** A change, or an fsync. A step that has failed is repeated. */
export type FileStep = (() => void) | Syncable;

export function folderOf(files: FileSystem, path: string): Syncable {
  return { sync: () => files.flushFolder(path), syncInBackground: () => files.flushFolderInBackground(path) };
}
export function runStep(step: FileStep): void {
  if (typeof step === "function") step();
  else step.sync();
}

export class OrderedSteps {
  #steps: FileStep[] = [];
  /** The fsync of the first step, while it runs in the background and its result is wanted. */
  #running: Promise<void> | undefined;
  /** The number of steps at the end that `whenDone` doesn't wait for. */
  #trailing = 0;

  get isEmpty(): boolean {
    return this.#steps.length === 0;
  }
  add(...steps: readonly FileStep[]): void {
    this.#steps.push(...steps);
    this.#trailing = 0;
  }
  /** Adds steps that the durability of a write doesn't depend on. */
  addTrailing(...steps: readonly FileStep[]): void {
    this.#steps.push(...steps);
    this.#trailing += steps.length;
  }
  /** Runs all steps now. Throws if one fails. */
  finish(): void {
    this.#running = undefined;
    for (; this.#steps.length > 0; this.#steps.shift()) runStep(this.#steps[0]!);
  }
  /** Runs the steps without blocking, unless that is under way. Rejects if one fails. */
  async runInBackground(): Promise<void> {
    for (; this.#steps.length > 0 && this.#running === undefined; this.#steps.shift()) {
      const step = this.#steps[0]!;
      if (typeof step === "function") {
        step();
        continue;
      }
      const running = this.#running = step.syncInBackground();
      try {
        await running;
        if (this.#running !== running) return;
      } finally {
        if (this.#running === running) this.#running = undefined;
      }
    }
  }
  /** Resolves when at most trailing steps are left. Rejects if one fails. */
  async whenDone(): Promise<void> {
    while (this.#steps.length > this.#trailing) await (this.#running ?? this.runInBackground());
  }
  cancel(): void {
    this.#running = undefined;
    this.#steps = [];
  }
}
