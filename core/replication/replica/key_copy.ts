/**
 * Copies the values of many keys to a follower, a few at a time, while the log continues. Each value is that of a point
 * in the log, and the follower applies the entries before and behind it in order.
 *
 *     all keys        their values, in a scan
 *     missing keys    their names, in a scan; the follower says which ones it lacks, and gets their values
 *     some keys       the values of these keys
 *
 * Entries applied to a key that wasn't copied yet may leave it wrong. So the keys that changed during a scan are copied
 * again, and then, until there are none left, those that an entry derived from keys that were still wrong.
 */
import type { Effect, KeyName } from "../../effects/effect.ts";
import type { KeyPage } from "../../effects/replica_datastore.ts";
import type { CopyRate } from "../../node_view.ts";
import { Copying } from "./datastore_link.ts";
import { isDerived, nameOf, toKeyName } from "../log/entry_log.ts";
import { effectBytes } from "../log/log_memory.ts";
import type { SharedReplica } from "./shared.ts";

/** Keys that are copied at once, at most. */
const KEYS_MAX = 1024;
const FIRST_KEYS = 16;
/** Names that a follower gets at once. */
const NAMES_MAX = 1024;
const RATE_MS = 5_000;

/** How many keys to copy at once, so that their values have about one portion, as far as the last ones tell. */
export class CopySize {
  count = FIRST_KEYS;
  readonly #portion: number;

  constructor(portion: number) {
    this.#portion = portion;
  }
  note(copies: readonly Effect[], bytes: number): void {
    if (copies.length === 0) return;
    const fitting = Math.floor(copies.length * this.#portion / Math.max(1, bytes));
    this.count = Math.max(1, Math.min(KEYS_MAX, 2 * this.count, fitting));
  }
}

export interface KeyCopyPlan {
  readonly scan: "values" | "names" | undefined;
  /** The keys to copy, or those to copy behind the scan. */
  readonly names: ReadonlySet<string>;
  /** Keys that changed behind this position may be wrong. */
  readonly since: number;
}

/** What a copy needs of `Followers`. */
interface CopyFollowers {
  isCopying(peer: number, copy: KeyCopy): boolean;
  hasAnswered(peer: number, round: number): boolean;
  isCurrent(peer: number): boolean;
  sendRound(): void;
  restart(peer: number): void;
}

export class KeyCopy {
  readonly #followers: CopyFollowers;
  readonly #replica: SharedReplica;
  readonly #peer: number;
  /** The number of the `join` that it answers. */
  readonly #number: number;
  readonly #size: CopySize;
  /** Keys to copy next. */
  #names: string[];
  /** How many of them the datastore is reading. */
  #reading = 0;
  /** Further keys, which are copied after the scan. */
  #later: ReadonlySet<string>;
  #scan: KeyCopyPlan["scan"];
  /** Where the scan continues. */
  #cursor: string | undefined;
  /** The follower hasn't said yet which of these it lacks. */
  #offered: readonly KeyName[] | undefined;
  #since: number;
  /** The next keys are sent when the follower has acknowledged this round. */
  #round = 0;
  /** The datastore is reading keys, or other copies go first. */
  #isBusy = false;
  isDone = false;
  /** The follower can't get the next values before it has all entries: new ones have to wait. */
  isStarved = false;
  /** Keys sent so far, each time that they were. */
  sentKeys = 0;
  sentBytes = 0;
  /** Keys of the scan that the follower had. */
  #existingKeys = 0;
  /** What was sent at earlier times. */
  #marks: readonly (CopyRate & { readonly at: number })[];

  constructor(
    replica: SharedReplica,
    followers: CopyFollowers,
    peer: number,
    number: number,
    { scan, names, since }: KeyCopyPlan,
  ) {
    this.#replica = replica;
    this.#followers = followers;
    this.#peer = peer;
    this.#number = number;
    this.#size = new CopySize(replica.node.sizes.portion);
    this.#scan = scan;
    this.#names = scan === undefined ? [...names] : [];
    this.#later = scan === undefined ? new Set() : names;
    this.#since = since;
    this.#marks = [{ at: replica.node.now, keys: 0, bytes: 0 }];
  }

  /** Keys still to be sent, as far as it is known. */
  get left(): number | undefined {
    if (this.#scan === undefined) return this.#names.length;
    const { keyCount } = this.#replica.datastore;
    return keyCount === undefined ? undefined : Math.max(0, keyCount - this.sentKeys - this.#existingKeys);
  }

  /** Per second, during the last 5 to 10 seconds in which this was asked. Undefined in the first one. */
  get rate(): CopyRate | undefined {
    const { sentKeys: keys, sentBytes: bytes } = this;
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

  /** Copies the next keys, if the follower has everything that was sent before. */
  continue(): void {
    const isDue = !this.isDone && !this.#isBusy && this.#offered === undefined && this.#isActive &&
      this.#followers.hasAnswered(this.#peer, this.#round);
    if (isDue) this.#copyNext();
  }
  #copyNext(): void {
    this.#isBusy = true;
    const { datastore, node: { keys }, replicaSet } = this.#replica;
    const { count } = this.#size;
    const call = new Copying((values, cursor) => this.#copied(values, cursor));
    if (this.#names.length > 0 || this.#scan === undefined) {
      const names = this.#names.slice(0, count);
      this.#reading = names.length;
      datastore.copyKeys(names.map(toKeyName), call);
    } else if (this.#scan === "values") datastore.copyNext(this.#cursor, count, call);
    else {
      const page = keys.scan(replicaSet.id, this.#cursor, NAMES_MAX);
      if (page instanceof Promise) page.then((page) => this.#offer(page));
      else this.#offer(page);
    }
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
  /** The follower needs these keys of the last offer. */
  onWanted(number: number, indexes: readonly number[]): void {
    const offered = this.#offered;
    if (number !== this.#number || offered === undefined) return;
    this.#offered = undefined;
    for (const index of indexes) {
      const key = offered[index];
      if (key !== undefined) this.#names.push(nameOf(key.database, key.key));
    }
    this.#existingKeys += offered.length - this.#names.length;
    // Without any, there is still the end of the scan.
    if (this.#names.length === 0 && this.#cursor === undefined) this.#copied([], undefined);
    else this.continue();
  }

  // ---- Values
  #copied(copies: readonly Effect[], cursor: string | undefined): void {
    this.#isBusy = false;
    if (!this.#isActive) return;
    const { log } = this.#replica;
    const followers = this.#followers;
    // The values belong behind the last entry. If the follower can't get all entries now, the keys are copied again.
    followers.sendRound();
    this.isStarved = !followers.isCurrent(this.#peer);
    if (this.isStarved) return;
    if (this.#names.length > 0) this.#names.splice(0, this.#reading);
    else if (this.#scan === "values") this.#cursor = cursor;
    const isPassDone = this.#names.length === 0 && (this.#scan === undefined || this.#cursor === undefined);
    if (!isPassDone) return this.#send(copies, false);
    const wrong = log.changedKeys(this.#since, this.#scan === undefined ? isDerived : undefined);
    // The log no longer knows which keys changed.
    if (wrong === undefined) return followers.restart(this.#peer);
    for (const name of this.#later) wrong.add(name);
    this.#later = new Set();
    this.#scan = undefined;
    this.#names = [...wrong];
    this.#since = log.end;
    this.#send(copies, wrong.size === 0);
    // Without a pause there is nothing new to copy after these.
    if (wrong.size > 0 && wrong.size <= this.#size.count) this.#copyNext();
  }
  #send(copies: readonly Effect[], isLast: boolean): void {
    const { log, node, round } = this.#replica;
    const bytes = effectBytes(copies);
    this.#size.note(copies, bytes);
    this.#round = round;
    this.isDone = isLast;
    this.sentKeys += copies.length;
    this.sentBytes += bytes;
    const part = { number: this.#number, epoch: log.epoch.epoch, after: log.end, copies, isLast, round };
    this.#replica.send(this.#peer, { type: "copy", ...part });
    node.counters.keysCopied += copies.length;
    const delay = node.copyPace.delayAfter(bytes, node.now);
    if (delay < 1) return;
    this.#isBusy = true;
    node.after(delay, () => {
      this.#isBusy = false;
      this.continue();
    });
  }
}
