/** The entries that a feed has read from one log, and not yet passed on. */
import { type FeedCodec, FeedGap, type LogPrefix } from "../../contracts/change_feed.ts";
import { EffectList, isStaged } from "../../effects/effect_list.ts";
import { addOperations, endOfEntry, epochOf, timestampOf } from "../../effects/entry_codec.ts";
import { isBegunIn, isSharedRecord, LOCKS_DATABASE } from "../../effects/locks.ts";
import { Deque } from "../../lib/deque.ts";
import { EffectKind } from "../../effects/effect.ts";
import { datacenterOf } from "../cluster/epochs.ts";
import { nameOf } from "../log/entry_log.ts";
import { wallTimeOf } from "../log/hybrid_clock.ts";
import { readRecord } from "../replica/transactions/part.ts";
import { assert } from "../../lib/assert.ts";

/** A lane's part of a cursor. `taken` has the later positions that were passed on out of order. */
export interface LanePosition extends LogPrefix {
  readonly taken: readonly number[];
}

/** An entry's part in a cross-shard transaction. The commit knows how many shards finish it. */
export type TransactionMark =
  | { readonly type: "prepare" | "finish"; readonly transaction: string }
  | { readonly type: "commit"; readonly transaction: string; readonly finishes: number };

export class Change {
  step: TransactionMark | undefined;
  /** Describes its effects on whole databases. */
  flushes: string | undefined;
  #names: ReadonlySet<string> | undefined;

  constructor(
    readonly lane: LogLane,
    readonly position: number,
    /** Unix time in ms. */
    readonly time: number,
    readonly bytes: Uint8Array,
    readonly offset: number,
  ) {}

  /** Points the list at the entry's operations. */
  read(list: EffectList): EffectList {
    list.borrow(this.bytes);
    addOperations(this.bytes, this.offset, list);
    list.rewind();
    return list;
  }
  /** True if the result can depend on which of the two comes first. */
  conflictsWith(other: Change, codec: FeedCodec): boolean {
    return (this.flushes ?? other.flushes) !== undefined || !this.#namesOf(codec).isDisjointFrom(other.#namesOf(codec));
  }
  #namesOf(codec: FeedCodec): ReadonlySet<string> {
    return this.#names ??= new Set(
      this.read(this.lane.effects).decode().filter(({ database }) => database !== LOCKS_DATABASE)
        .flatMap((effect) => codec.keysOf(effect)).map(({ database, key }) => nameOf(database, key)),
    );
  }
}

export class LogLane {
  readonly log: number;
  /** The log has been read up to here. */
  read: LogPrefix;
  /** The log is committed up to here. Undefined if it has ended at a position that isn't known yet. */
  end: LogPrefix | undefined;
  /** True if a ring change has ended the log. */
  hasEnded = false;
  /** The entries up to this position are passed on even if their primary's clock is ahead. */
  dueEnd = 0;
  readonly effects = new EffectList();
  /** The waiting commits and finishes by transaction, and the waiting prepares. */
  readonly outcomes = new Map<string, Change>();
  readonly prepares = new Set<string>();
  readonly flushes = new Deque<Change>();
  readonly #changes = new Deque<Change>();
  readonly #taken: Set<number>;
  /** The epoch of the primary whose entries are being added. */
  #epoch = 0;

  constructor({ taken, ...prefix }: LanePosition) {
    this.log = prefix.log;
    this.read = prefix;
    this.#taken = new Set(taken);
  }

  get head(): Change | undefined {
    return this.#changes.at(0);
  }
  /** The time of the last waiting change. */
  get readTime(): number {
    return this.#changes.at(Math.max(0, this.#changes.length - 1))?.time ?? 0;
  }
  /** A log whose epoch has changed is read even without new entries, to check that it still has the earlier ones. */
  get hasUnread(): boolean {
    return this.read.position !== this.end?.position || this.read.epoch !== this.end.epoch;
  }
  get position(): LanePosition {
    return { ...this.read, position: this.read.position - this.#changes.length, taken: [...this.#taken] };
  }

  /** Adds the next entries. The lane keeps `bytes`. */
  append(bytes: Uint8Array, epoch: number, codec: FeedCodec): void {
    let { position } = this.read;
    this.#epoch = epoch;
    for (let offset = 0; offset < bytes.length; offset = endOfEntry(bytes, offset)) {
      const change = new Change(this, ++position, Math.floor(wallTimeOf(timestampOf(bytes, offset))), bytes, offset);
      if (this.#taken.size === 0 || !this.#taken.has(position)) this.#classify(change, codec);
      this.#changes.push(change);
    }
    this.read = { log: this.log, epoch, position };
    this.#skipTaken();
  }
  #classify(change: Change, codec: FeedCodec): void {
    for (const effects = change.read(this.effects); effects.next();) {
      if (effects.database === LOCKS_DATABASE) change.step ??= this.#stepIn(change, effects, codec);
      else if (isStaged(effects)) throw new FeedGap("a large collection has taken the value of another datacenter");
      else if (!effects.hasKeys) {
        const flush = codec.describeFlush(effects);
        if (flush !== undefined) change.flushes = change.flushes === undefined ? flush : `${change.flushes}, ${flush}`;
      }
    }
    const { step, flushes } = change;
    if (flushes !== undefined) this.flushes.push(change);
    if (step?.type === "prepare") this.prepares.add(step.transaction);
    else if (step !== undefined) this.outcomes.set(step.transaction, change);
  }
  /** Only the datacenter in which a transaction has begun is sure to log all its steps. */
  #stepIn({ bytes, offset }: Change, effects: EffectList, codec: FeedCodec): Change["step"] {
    const step = stepOf(codec.readRecord(effects));
    if (!isSharedRecord(effects.current)) return step;
    if (effects.kind === EffectKind.Overwrite) {
      throw new FeedGap("a failover has ended transactions in another datacenter");
    }
    const [own, origin] = [datacenterOf(this.#epoch), datacenterOf(epochOf(bytes, offset))];
    return step !== undefined && origin === own && isBegunIn(step.transaction, own) ? step : undefined;
  }

  /** True if the change can be passed on before the entries that precede it. */
  canOvertake(change: Change, codec: FeedCodec): boolean {
    for (let i = 0, other; (other = this.#changes.at(i)!) !== change; i++) {
      if (!this.#taken.has(other.position) && change.conflictsWith(other, codec)) return false;
    }
    return true;
  }
  /** Removes a change that has been passed on. */
  take(change: Change): void {
    const { step, flushes, position } = change;
    if (flushes !== undefined) assert(this.flushes.shift() === change, "flushes keep their order");
    if (step !== undefined) (step.type === "prepare" ? this.prepares : this.outcomes).delete(step.transaction);
    if (change === this.head) this.#changes.shift();
    else this.#taken.add(position);
    this.#skipTaken();
  }
  #skipTaken(): void {
    while (this.#taken.size > 0 && this.head !== undefined && this.#taken.delete(this.head.position)) {
      this.#changes.shift();
    }
  }
}

function stepOf(change: ReturnType<FeedCodec["readRecord"]>): TransactionMark | undefined {
  if (change === undefined) return undefined;
  const { name: transaction, value } = change;
  if (value === "finished") return { type: "finish", transaction };
  const record = readRecord(value);
  return record.type === "prepared"
    ? { type: "prepare", transaction }
    : { type: "commit", transaction, finishes: record.others.length };
}
