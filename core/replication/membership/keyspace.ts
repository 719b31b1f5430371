/**
 * The one-time migration after which scripts see the whole cluster's keyspace. In older versions, and with leaderless
 * replication, a script that writes a key which its node doesn't own creates a *private copy* on that node. These keys
 * must move to their owners before scripts look for them there. Each member announces its stage:
 *
 *     Private -> Draining -> Closed -> Moved -> Whole
 *
 * No consensus is needed: once all members have reached `Moved`, no private copy reappears, so one node that announces
 * `Whole` is proof enough. During the migration, scripts that may use undeclared keys wait, and so do ring changes.
 */
import { KeyspaceStage } from "../cluster/announcement.ts";

export interface KeyspaceView {
  /** The members have agreed on a ring, and all support cross-shard requests. */
  readonly isPossible: boolean;
  /** The stage of each other member; undefined for a member that is down. */
  readonly others: readonly (KeyspaceStage | undefined)[];
  /** The datastore has keys that are about to be deleted. */
  readonly hasOrphanedKeys: boolean;
}

export interface KeyspaceParts {
  /** Returns a predicate that becomes true when all client writes sent so far have been answered. */
  markWrites(): () => boolean;
  /** Copies this node's private copies to their owners. Resolves to their number, or to the error. */
  movePrivateCopies(): Promise<number | Error>;
  /** Called when the owners have this node's private copies, which can then be deleted. */
  onMoved(count: number): void;
}

type State =
  | { readonly name: "private" | "closed" | "moving" | "deleting" | "moved" | "whole" }
  | { readonly name: "draining"; readonly isDone: () => boolean };

const stages: Readonly<Record<State["name"], KeyspaceStage>> = {
  private: KeyspaceStage.Private,
  draining: KeyspaceStage.Draining,
  closed: KeyspaceStage.Closed,
  moving: KeyspaceStage.Closed,
  deleting: KeyspaceStage.Closed,
  moved: KeyspaceStage.Moved,
  whole: KeyspaceStage.Whole,
};

export class Keyspace {
  /** Why the last attempt to move the private copies has failed. */
  problem: string | undefined;
  readonly #parts: KeyspaceParts;
  #state: State = { name: "private" };

  constructor(parts: KeyspaceParts) {
    this.#parts = parts;
  }

  get stage(): KeyspaceStage {
    return stages[this.#state.name];
  }
  /** Restores the stage from the cluster map, or starts over because the ring is no longer agreed. */
  reset(isWhole: boolean): void {
    this.#state = { name: isWhole ? "whole" : "private" };
  }

  update(view: KeyspaceView): void {
    for (let next = this.#next(view); next !== undefined; next = this.#next(view)) {
      this.#state = next;
      if (next.name === "moving") void this.#move(next);
    }
  }
  #next({ isPossible, others, hasOrphanedKeys }: KeyspaceView): State | undefined {
    const state = this.#state;
    const to = (name: Exclude<State["name"], "draining">, isDue: boolean) => isDue ? { name } : undefined;
    if (state.name === "whole") return undefined;
    if (others.includes(KeyspaceStage.Whole)) return { name: "whole" };
    if (!isPossible) return to("private", state.name !== "private");
    switch (state.name) {
      case "private":
        return { name: "draining", isDone: this.#parts.markWrites() };
      case "draining":
        return to("closed", state.isDone());
      case "closed":
        return to(
          "moving",
          !hasOrphanedKeys && others.every((stage) => stage === undefined || stage >= KeyspaceStage.Closed),
        );
      case "moving":
        return undefined;
      case "deleting":
        return to("moved", !hasOrphanedKeys);
      case "moved":
        return to("whole", others.every((stage) => stage === KeyspaceStage.Moved));
    }
  }
  async #move(state: State): Promise<void> {
    const result = await this.#parts.movePrivateCopies();
    if (this.#state !== state) return;
    this.problem = result instanceof Error ? result.message : undefined;
    this.#state = { name: this.problem === undefined ? "deleting" : "closed" };
    if (typeof result === "number") this.#parts.onMoved(result);
  }
}

/** True if the migration is running, and a member at `stage` hasn't finished. `own` is this node's stage. */
export function hasToMove(stage: KeyspaceStage | undefined, own: KeyspaceStage | undefined): boolean {
  return own !== KeyspaceStage.Private && own !== KeyspaceStage.Whole && stage !== undefined &&
    stage < KeyspaceStage.Moved;
}
