/**
 * Whether a data file can be written. While the disk is full (disk_space.ts) or fails, the engine refuses commands that
 * add data (`Command.denyOom`).
 */
import { rethrowIfBug } from "../../../lib/assert.ts";
import { messageOf } from "../../../system/logger.ts";
import { isNoSpace } from "./allocated_file.ts";
import { FileDamage } from "./damage.ts";
import type { DiskSpace } from "./disk_space.ts";

export class FileCondition {
  /** The error, if `isFull` is true because the disk fails and not because it is full. */
  problem: string | undefined;
  /** Called when damage has destroyed something that can't be written again. `isFatal`: the engine can't continue. */
  onLoss: ((damage: FileDamage, isFatal: boolean) => void) | undefined;
  /** Length of the buffer when it couldn't be written; 0 if nothing waits. */
  failedLength = 0;
  isClosed = false;
  abandonedFor: FileDamage | undefined;
  readonly #space: DiskSpace;

  constructor(space: DiskSpace) {
    this.#space = space;
  }

  /** Commands that add data must be refused: the disk is full, or fails. */
  get isFull(): boolean {
    return this.#space.isFull || this.problem !== undefined;
  }
  /** Changes of an earlier tick wait to be written. */
  get isBehind(): boolean {
    return this.failedLength > 0 || this.isAbandoned;
  }
  get isAbandoned(): boolean {
    return this.abandonedFor !== undefined;
  }

  /** To be called with the error of a write or an fsync. */
  fail(error: unknown): void {
    rethrowIfBug(error);
    if (isNoSpace(error)) this.#space.noteNoSpace(this.failedLength);
    this.problem = isNoSpace(error) ? undefined : messageOf(error);
    if (!(error instanceof FileDamage)) return;
    this.onLoss?.(error, false);
    if (!this.isAbandoned) this.problem += "; back up the keys, and restart the node";
  }
  /** All writes fail from now on: the data in memory may no longer be what the replication log has produced. */
  abandon(damage: FileDamage): void {
    this.abandonedFor = damage;
    this.problem = damage.message;
  }
  /** Resizes the reserve, which also shows whether the disk has room, and works. */
  maintainSpace(): void {
    this.#space.maintain();
    this.problem = this.#space.problem;
  }
}
