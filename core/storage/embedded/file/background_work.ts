/** The file operations that run on other threads. The files must stay locked until these have ended. */
export class BackgroundWork {
  readonly #running = new Set<Promise<void>>();

  /** `work` must not reject. */
  add(work: Promise<void> | undefined): void {
    if (work === undefined) return;
    this.#running.add(work);
    void work.then(() => this.#running.delete(work));
  }
  /** Calls `action` when all current work has ended; synchronously if there is none. */
  async finishWith(action: () => void): Promise<void> {
    if (this.#running.size > 0) await Promise.all(this.#running);
    action();
  }
}
