/**
 * The primary's side of a resync: sends the values of many keys to a follower, in batches, while writes continue. Each
 * value belongs to a position in the replication log, and the follower applies values and entries in that order.
 *
 *     full resync       scans all values
 *     resumed resync    scans all names; the follower reports which keys it is missing, and receives their values
 *     partial resync    sends the values of the keys that the log names as changed
 *     given keys        sends the values of these keys
 *
 * An entry that is applied to a key before the key has been copied may leave a wrong value. So the keys that changed
 * during a scan are copied again. Then the keys that an entry derived from possibly wrong keys are copied, until none
 * are left. Large collections are sent in parts (large_copies.ts).
 */
import type { Effect, KeyName } from "../../../effects/effect.ts";
import type { KeyPage, LargeValues } from "../../../effects/replica_datastore.ts";
import { assert } from "../../../lib/assert.ts";
import type { CopyRate } from "../../../frontend/node_view.ts";
import { isDerived, nameOf } from "../../log/entry_log.ts";
import { KeyWalk } from "../base/key_walk.ts";
import { LargeCopies } from "./large_copies.ts";
import type { SharedReplica } from "../base/shared.ts";

/** Number of key names per `offer`. */
const NAMES_MAX = 1024;
const RATE_MS = 5_000;
/**
 * Time budget for reading one batch, during which clients wait. Above the tolerance of `ResyncThrottle`, a resync would
 * throttle itself.
 */
const READ_MS = 3;
/** Maximum number of batches of a scan in flight. Their total size is limited too. */
const PARTS_MAX = 16;

export interface ResyncPlan {
  readonly scan: "values" | "names" | "log" | undefined;
  /** The keys to copy, or those to copy after the scan. */
  readonly names: ReadonlySet<string>;
  /** Keys that changed after this position may be wrong. */
  readonly since: number;
}

/** The part of `Followers` that a resync needs. */
interface CopyFollowers {
  isCopying(peer: number, copy: Resync): boolean;
  hasAnswered(peer: number, round: number): boolean;
  isCurrent(peer: number): boolean;
  sendRound(): void;
  restart(peer: number): void;
}

export class Resync {
  readonly #followers: CopyFollowers;
  readonly #replica: SharedReplica;
  readonly #peer: number;
  /** The number of the `join` that started this resync. */
  readonly #number: number;
  readonly #walk: KeyWalk;
  /** Undefined if one of the two datastores handles values only in one piece. */
  readonly #large: LargeCopies | undefined;
  /** Additional keys, which are copied after the scan. */
  #later: ReadonlySet<string>;
  #scan: ResyncPlan["scan"];
  /** Where the scan of names continues. */
  #cursor: string | undefined;
  /** The keys of the last `offer`, until the follower reports which of them it is missing. */
  #offered: readonly KeyName[] | undefined;
  #since: number;
  /**
   * The running search of the log for keys that must be copied again. A long search is spread over several turns of the
   * event loop, so that it doesn't block clients.
   */
  #search: Iterator<void, Set<string> | undefined> | undefined;
  /** The unacknowledged batches. The initial element makes the resync wait for the follower's first acknowledgement. */
  #unanswered = [{ round: 0, bytes: Infinity }];
  /** True while the datastore is reading keys, or the rate limit delays the next batch. */
  #isBusy = false;
  isDone = false;
  /** True if the next values can't be sent until the follower has been sent all entries. Bulk loads must then wait. */
  isStarved = false;
  /** The number of offered keys that the follower already had. */
  #existingKeys = 0;
  /** Earlier samples of the totals sent, from which `rate` is computed. */
  #marks: readonly (CopyRate & { readonly at: number })[];

  constructor(
    replica: SharedReplica,
    followers: CopyFollowers,
    peer: number,
    number: number,
    { scan, names, since }: ResyncPlan,
    largeValues?: LargeValues,
  ) {
    this.#large = largeValues && new LargeCopies(largeValues);
    this.#replica = replica;
    this.#followers = followers;
    this.#peer = peer;
    this.#number = number;
    this.#walk = new KeyWalk(replica, READ_MS);
    this.#walk.isScanning = scan === "values";
    this.#scan = scan;
    if (scan === undefined) this.#walk.add(names);
    this.#later = scan === undefined ? new Set() : names;
    this.#since = since;
    this.#marks = [{ at: replica.node.now, keys: 0, bytes: 0 }];
  }

  get sentKeys(): number {
    return this.#walk.sentKeys;
  }
  /** The estimated number of keys still to be sent; undefined if unknown. */
  get left(): number | undefined {
    if (this.#search !== undefined || this.#scan === "log") return undefined;
    if (this.#scan === undefined) return this.#walk.namesLeft;
    const { keyCount } = this.#replica.datastore;
    return keyCount === undefined ? undefined : Math.max(0, keyCount - this.sentKeys - this.#existingKeys);
  }

  /**
   * Keys and bytes per second over the last 5 to 10 seconds, if polled regularly. Undefined during the first second.
   */
  get rate(): CopyRate | undefined {
    const { sentKeys: keys, sentBytes: bytes } = this.#walk;
    const at = this.#replica.node.now;
    if (at - this.#marks.at(-1)!.at >= RATE_MS) this.#marks = [this.#marks.at(-1)!, { at, keys, bytes }];
    const since = this.#marks[0]!;
    const seconds = (at - since.at) / 1000;
    if (seconds < 1) return undefined;
    return { keys: Math.round((keys - since.keys) / seconds), bytes: Math.round((bytes - since.bytes) / seconds) };
  }

  get #isActive(): boolean {
    return this.#replica.isPrimary && this.#followers.isCopying(this.#peer, this);
  }

  /** To be called when the follower is removed. */
  close(): void {
    this.#large?.close();
  }

  /** Copies the next keys, if the follower can take them. */
  continue(): void {
    if (this.isDone || this.#isBusy || this.#offered !== undefined || !this.#isActive) return;
    // Values that are read now would have to be read again.
    if (this.isStarved && !this.#sendEntries()) return;
    this.#unanswered = this.#unanswered.filter(({ round }) => !this.#followers.hasAnswered(this.#peer, round));
    if (this.#unanswered.length === 0 || this.#maySendAhead) this.#copyNext();
  }
  get #maySendAhead(): boolean {
    const bytes = this.#unanswered.reduce((sum, part) => sum + part.bytes, 0);
    if (this.#large?.isBusy) return this.#unanswered.length < 2;
    return this.#walk.isScanning && this.#unanswered.length < PARTS_MAX && bytes < this.#replica.node.sizes.portion / 2;
  }
  #copyNext(): void {
    if (this.#search !== undefined) return this.#continueSearch();
    if (this.#large?.isBusy) return void (this.#sendEntries() && this.#send([], false));
    if (this.#scan !== "names" && this.#walk.isDone) return this.#copied([]);
    this.#isBusy = true;
    if (this.#scan !== "names" || !this.#walk.isDone) return this.#walk.read(this.#copied, this.#large?.add);
    const { node, replicaSet } = this.#replica;
    const page = node.keys.scan(replicaSet.id, this.#cursor, NAMES_MAX);
    if (page instanceof Promise) page.then((page) => this.#offer(page));
    else this.#offer(page);
  }

  // ---- Missing keys
  #offer({ keys, cursor }: KeyPage): void {
    this.#isBusy = false;
    if (!this.#isActive) return;
    this.#cursor = cursor;
    this.#offered = keys;
    const { log } = this.#replica;
    this.#replica.send(this.#peer, { type: "offer", number: this.#number, epoch: log.epoch.epoch, keys });
  }
  /** Handles the answer to the last `offer`: the indexes of the keys that the follower is missing. */
  onWanted(number: number, indexes: readonly number[]): void {
    const offered = this.#offered;
    if (number !== this.#number || offered === undefined) return;
    this.#offered = undefined;
    const wanted = indexes.flatMap((index) => offered[index] ?? []);
    this.#walk.add(wanted.map(({ database, key }) => nameOf(database, key)));
    this.#existingKeys += offered.length - wanted.length;
    // Even if no key is wanted, the end of the scan must be handled.
    if (wanted.length === 0 && this.#cursor === undefined) this.#copied([]);
    else this.continue();
  }

  // ---- Values
  readonly #copied = (copies: readonly Effect[], advance?: () => void): void => {
    this.#isBusy = false;
    if (!this.#isActive) return;
    const { log } = this.#replica;
    if (!this.#sendEntries()) return;
    advance?.();
    if (!this.#walk.isDone || this.#cursor !== undefined) return this.#send(copies, false);
    this.#search = log.changedKeysInSteps(this.#since, this.#scan === undefined ? isDerived : undefined);
    this.#scan = undefined;
    this.#since = log.end;
    if (!this.#searchSlice()) return;
    const { namesLeft } = this.#walk;
    this.#send(copies, this.#search === undefined && namesLeft === 0 && !this.#large?.isBusy);
    // Copy the last few keys immediately, so that no new write can add to them.
    if (namesLeft > 0 && namesLeft <= this.#walk.count) this.#copyNext();
  };
  /**
   * Values must follow the last entry. Returns false if the follower can't be sent all entries now; the keys are then
   * read again later.
   */
  #sendEntries(): boolean {
    this.#followers.sendRound();
    this.isStarved = !this.#followers.isCurrent(this.#peer);
    return !this.isStarved;
  }
  /**
   * Continues `#search` for one time slice. Returns false if the log can no longer name the changed keys, so that the
   * resync has to start over.
   */
  #searchSlice(): boolean {
    let step!: IteratorResult<void, Set<string> | undefined>;
    this.#replica.node.runSlice(() => !(step = this.#search!.next()).done);
    if (!step.done) return true;
    this.#search = undefined;
    // The log no longer knows which keys changed.
    if (step.value === undefined) {
      this.#followers.restart(this.#peer);
      return false;
    }
    this.#walk.adopt(step.value);
    this.#walk.add(this.#later);
    this.#walk.add(this.#large?.endPass() ?? []);
    this.#later = new Set();
    return true;
  }
  #continueSearch(): void {
    if (!this.#searchSlice()) return;
    if (this.#search === undefined) this.#copyNext();
    else this.#continueAfter(0);
  }
  #send(copies: readonly Effect[], isLast: boolean): void {
    const { log, round } = this.#replica;
    assert(this.#followers.isCurrent(this.#peer), "values are sent after the entries that they include");
    const parts = isLast ? this.#large?.finish() : this.#large?.read();
    const { sentBytes } = this.#walk;
    const delay = this.#walk.sent(copies, parts);
    this.#unanswered.push({ round, bytes: this.#walk.sentBytes - sentBytes });
    this.isDone = isLast;
    const batch = { number: this.#number, epoch: log.epoch.epoch, after: log.end, copies, isLast, round, parts };
    this.#replica.send(this.#peer, { type: "copy", ...batch });
    if (delay >= 1 || this.#maySendAhead) this.#continueAfter(delay);
  }
  #continueAfter(ms: number): void {
    this.#isBusy = true;
    this.#replica.node.after(ms, () => {
      this.#isBusy = false;
      this.continue();
    });
  }
}
