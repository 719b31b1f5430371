/** Replies and messages that wait for the fsync of the changes that they reveal. They leave in their order. */
import { Deque } from "../../lib/deque.ts";
import type { GroupSyncs } from "./file/group_syncs.ts";

type Syncs = Pick<GroupSyncs, "done" | "isPending" | "isRequired">;

export class HeldReplies {
  readonly #syncs: Syncs | undefined;
  readonly #held = new Deque<{ readonly sync: number; readonly deliver: (isSynced: boolean) => void }>();

  /** `syncs` is undefined without a file. */
  constructor(syncs: Syncs | undefined) {
    this.#syncs = syncs;
  }

  get isEmpty(): boolean {
    return this.#held.length === 0;
  }
  /** True if what depends on this fsync can't be delivered yet. */
  mustHold(sync: number): boolean {
    return this.#held.length > 0 || this.#syncs?.isPending(sync) === true;
  }
  /** `deliver` gets false if the disk has failed, so that a power failure may undo the changes. */
  add(sync: number, deliver: (isSynced: boolean) => void): void {
    this.#held.push({ sync, deliver });
  }
  /** To be called when an fsync has ended, or the disk has failed. */
  release(): void {
    const syncs = this.#syncs!;
    while (this.#held.length > 0 && !syncs.isPending(this.#held.at(0)!.sync)) {
      const { sync, deliver } = this.#held.shift()!;
      deliver(sync <= syncs.done || !syncs.isRequired);
    }
  }
}
