/**
 * The fsyncs of a data file. They run in the background, one at a time, and each covers all that was written before it
 * began. They are numbered, so whatever depends on a change only has to remember the number of its fsync:
 *
 *     changes    a b | c d e | f
 *     fsyncs         |-- 1 --|-- 2 --|-- 3 --|        while 2 runs, `done` is 1 and `next` is 3
 */
import type { SyncProgress } from "../../../effects/replica_datastore.ts";
import { assert } from "../../../lib/assert.ts";
import type { ChangeBuffer } from "./change_buffer.ts";

const AVERAGED_SYNCS = 8;

interface SyncedFile {
  /** True if replies wait for the fsyncs of their changes. */
  readonly isDurable: boolean;
  /** True while writes or fsyncs fail. */
  readonly isFailing: boolean;
  readonly hasChanges: boolean;
  /** Resolves to false if anything that was written may not be on the disk. */
  syncWritten(): Promise<boolean>;
}

export class GroupSyncs implements SyncProgress {
  done = 0;
  typicalMs = 0;
  /** When the running fsync began, in monotonic ms. */
  runningSince: number | undefined;
  /** The number of fsyncs that replies have waited for, and their total time. */
  readonly awaited = { count: 0, ms: 0 };
  /** Called when an fsync has ended, even with an error. Without it, each commit waits for a required fsync. */
  onEnd: (() => void) | undefined;
  readonly #file: SyncedFile;
  readonly #buffer: ChangeBuffer;
  readonly #now: () => number;
  /** The fsync that covers the last write. */
  #written = 0;
  #requested: PromiseWithResolvers<boolean> | undefined;

  constructor(file: SyncedFile, buffer: ChangeBuffer, now: () => number) {
    this.#file = file;
    this.#buffer = buffer;
    this.#now = now;
  }

  get isRequired(): boolean {
    return this.#file.isDurable;
  }
  get next(): number {
    return this.#buffer.keys.nextSync;
  }
  /** The fsync that covers all changes so far. */
  get latest(): number {
    return this.#buffer.isEmpty ? this.#written : this.next;
  }
  /** True if a reply that depends on this fsync must still wait. While the disk fails, writes fail instead. */
  isPending(number: number): boolean {
    return number > this.done && this.#file.isDurable && !this.#file.isFailing;
  }

  /** Resolves to true when all changes so far are on the disk, including those of the current tick. */
  request(): Promise<boolean> {
    const { promise } = this.#requested ??= Promise.withResolvers();
    this.resume();
    return promise;
  }
  /** To be called after each write. `isSynced`: the write has ended with an fsync of its own. */
  wrote(isSynced: boolean): void {
    this.#written = this.next;
    if (!isSynced) return;
    this.done = this.#buffer.keys.nextSync++;
    if (this.#file.isDurable && this.onEnd !== undefined) queueMicrotask(this.onEnd);
  }
  /** Begins an fsync if one is needed. To be called after each commit, even a failed one, and every now and then. */
  resume(): void {
    const requested = this.#requested;
    if (this.runningSince !== undefined || this.#file.hasChanges) return;
    if (requested === undefined && !this.isPending(this.#written)) return;
    this.#requested = undefined;
    const [number, since] = [this.#buffer.keys.nextSync++, this.runningSince = this.#now()];
    void this.#file.syncWritten().then((isSynced) => {
      assert(number < this.next, "no change joins an fsync that has begun");
      this.runningSince = undefined;
      if (isSynced) this.done = Math.max(this.done, number);
      const ms = this.#now() - since;
      this.typicalMs += (ms - this.typicalMs) / AVERAGED_SYNCS;
      if (this.#file.isDurable) {
        this.awaited.count++;
        this.awaited.ms += ms;
      }
      requested?.resolve(isSynced);
      // After a failure, the next attempt waits for a commit or a check of the file.
      if (isSynced || this.#requested !== undefined) this.resume();
      this.onEnd?.();
    });
  }
}
