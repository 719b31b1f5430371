/**
 * Begins a snapshot of this node's datastore at known positions of its logs. The replicas are suspended until the
 * snapshot's moment is fixed, which for a server takes a fork.
 *
 *     busy <--> checking --> ready --> fixing --> fixed          any state --> failed
 *                   '------> denied
 */
import type { FeedLogs, LogPrefix } from "../../../core/contracts/change_feed.ts";
import { assert } from "../../../core/lib/assert.ts";
import { type Clock, sleep } from "../../../core/system/clock.ts";
import { messageOf } from "../../../core/system/logger.ts";
import type { Snapshot } from "../engine/snapshot.ts";
import type { ChangeQueue } from "./change_queue.ts";
import type { Readiness } from "./snapshots/server_snapshot.ts";

export interface Tap {
  readonly snapshot: Snapshot;
  /** The function libraries. The list is complete once the snapshot is done. */
  readonly libraries: readonly Uint8Array[];
  close(): void;
}

export interface FeedDatastore {
  /** Begins a snapshot, and adds all later changes to the queue. Without a queue, a server forks at once. */
  tap(queue?: ChangeQueue): Tap;
  /** For a server: whether it can fork at once. */
  check?(): Promise<Readiness>;
}

export type ExactState =
  | { readonly name: Readiness | "checking" | "fixing" }
  | { readonly name: "fixed"; readonly prefixes: readonly LogPrefix[] }
  | { readonly name: "failed"; readonly reason: string };

/** The longest time for which the replicas are suspended. */
const FIX_MS_MAX = 1_000;

export class ExactSnapshot {
  state: ExactState = { name: "busy" };
  tap: Tap | undefined;
  readonly #datastore: FeedDatastore;
  readonly #clock: Clock;

  constructor(datastore: FeedDatastore, clock: Clock) {
    this.#datastore = datastore;
    this.#clock = clock;
  }

  prepare(): void {
    if (this.state.name !== "busy") return;
    const checking = this.#datastore.check?.();
    const state = this.state = { name: checking === undefined ? "ready" : "checking" };
    checking?.then((name) => void (this.state === state && (this.state = { name })), (error) => this.close(error));
  }
  /** A server has one child process at a time, so it has to be checked again. */
  onFork(): void {
    const { name } = this.state;
    if (this.#datastore.check !== undefined && (name === "ready" || name === "checking")) this.state = { name: "busy" };
  }
  /** Calls `onSlow` if the clients have waited in vain. */
  async fix(logs: FeedLogs, onSlow: () => void): Promise<void> {
    if (this.state.name !== "ready") return;
    assert(this.tap === undefined, "an exact snapshot begins once");
    const state = this.state = { name: "fixing" } as ExactState;
    const suspension = logs.suspend();
    const cancel = this.#clock.after(FIX_MS_MAX, () => {
      this.close(new Error(`its datastore hasn't begun a snapshot within ${FIX_MS_MAX} ms`));
      suspension.resume();
      onSlow();
    });
    try {
      const prefixes = await suspension.prefixes;
      if (this.state !== state) return;
      const { snapshot } = this.tap = this.#datastore.tap();
      while (this.state === state && snapshot.isFixed === false) {
        if (snapshot.problem !== undefined) throw new Error(snapshot.problem);
        await sleep(1, this.#clock);
      }
      if (this.state === state) this.state = { name: "fixed", prefixes };
    } catch (error) {
      this.close(error);
    } finally {
      cancel();
      suspension.resume();
    }
  }
  close(cause: unknown = new Error("closed")): void {
    if (this.state.name !== "failed") this.state = { name: "failed", reason: messageOf(cause) };
    this.tap?.close();
  }
}
