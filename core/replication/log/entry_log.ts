/**
 * The in-memory entries of a replication log, and what is still known about dropped entries. Positions start at 1.
 *
 *                 names of changed keys            entries
 *     |........|==========================|###################|
 *     0              oldest             after                end
 *                      |---- archived ----|
 *
 * When memory is full, the oldest entries are *dropped*. The names of their keys are kept for partial resyncs, and
 * entries that another datacenter still needs move to the *archive*. A *base* summarizes dropped entries by the last
 * position of each epoch and the newest timestamp.
 *
 * With `BacklogFiles`, the archive survives a restart. Compaction removes entries from it, and leaves *gaps*
 * (compaction.ts). If it overflows nonetheless, its oldest entries are *lost*.
 *
 * An entry's *effects* are the deterministic commands that describe what a write did on its original primary. Its
 * *operations* are the commands that this log's replicas apply. They differ if the entry was merged into newer data.
 */
import { BinaryReader } from "../../lib/binary_codec.ts";
import { ByteWriter, decodeLatin1 } from "../../lib/bytes.ts";
import { type Effect, EffectKind, type KeyName } from "../../effects/effect.ts";
import { EffectList, isShipped } from "../../effects/effect_list.ts";
import {
  addEffects,
  addOperations,
  endOfEntry,
  entry as entryCodec,
  EntryFlags,
  type EntryRange,
  epochOf,
  hasFlag,
  numberOf,
  originOf,
  positionOf,
  replyOf,
  timestampOf,
  writeGap,
} from "../../effects/entry_codec.ts";
import type { Entry, EntryHead, LogBase, RequestId } from "../../effects/log_entry.ts";
import type { ArchivedBytes } from "../../system/log_archive.ts";
import type { BacklogFiles, LogPoint } from "./backlog_files.ts";
import { type Compacted, Compaction, type CompactionRules } from "./compaction.ts";
import { Author, DroppedKeys } from "./dropped_keys.ts";
import { DroppedRequests, type LoggedRequest } from "./dropped_requests.ts";
import { type Archiver, type EntrySegment, EntryStore } from "./entry_store.ts";
import type { LogMemory } from "./log_memory.ts";
import { RequestIndex } from "./request_index.ts";
import { RequestRanges } from "./request_ranges.ts";
import { VersionVector } from "./version_vector.ts";
import { LOCKS_DATABASE } from "../../effects/locks.ts";

/**
 * If more entries than this stay in the log, the requests of dropped entries aren't saved in `DroppedRequests`. The log
 * itself can then deduplicate far more retries than that small cache could add.
 */
const FEW_ENTRIES = 50_000;
const READ_AHEAD_ENTRIES = 64;
const READ_AHEAD_BYTES_MAX = 32 * 1024;
const CACHE_LINE_BYTES = 64;
/** Entries in one step of `changedKeysInSteps`. */
const STEP_ENTRIES = 16;
/** A log that is restored without entries in memory takes those of this many files. */
const RELOADED_FILES = 2;
/** This share of the entries in memory is in the files already, so that it is fsynced when the datastore drops it. */
const SAVED_AHEAD = 1 / 4;
/** Segments that one call of `releaseUpTo` frees. */
const RELEASED_AT_ONCE = 32;

type KeyTest = (database: number, bytes: Uint8Array, start: number, end: number) => boolean;
type EntryVisitor = (bytes: Uint8Array, offset: number, position: number) => void;

export class EntryLog {
  readonly #entries: EntryStore;
  readonly #files: BacklogFiles | undefined;
  /** True while new entries go to `#files` at once, because the datastore doesn't store them. */
  /**
   * For a datastore that stores no entries: why the files get all of them. As a `precaution`, they aren't a backlog yet.
   */
  #savesAll: "backlog" | "precaution" | undefined;
  /** True after a write to `#files` has failed. The next drop tries again. */
  #hasFailed = false;
  /** True if entries of the backlog are missing here, for lack of room or through damage. */
  #lacksEntries = false;
  /** The last position of a gap that this log has been sent, and of any gap. */
  #receivedGapsEnd = 0;
  #gapsEnd = 0;
  readonly #memory: LogMemory;
  /** Size of the entries in memory. */
  bytes = 0;
  /** Summary of the entries that precede the archive. */
  #archiveBase: LogBase = { version: [], timestamp: 0 };
  /** The position up to which the other datacenters have the log. Later entries are archived when they are dropped. */
  sharedWithOthers: () => number = () => Infinity;
  /**
   * The latest value of `sharedWithOthers` that a primary has known, and that no election can undo; 0 after a restart.
   * A primary tells its followers.
   */
  lastShared = 0;
  /**
   * Likewise, while there is a backlog: the position up to which the other datacenters have the entries. Merging still
   * needs them until their concurrent entries have arrived.
   */
  lastReceived = 0;
  /** The datastore has stored that the entries up to this position are dropped, so a restart won't bring them back. */
  protected storedAfter = 0;
  /** Tests whether an epoch belongs to this datacenter. Undefined if there is only one datacenter. */
  isOwn: ((epoch: number) => boolean) | undefined;
  /** False if no replica will ask which keys have changed up to this position. */
  needsNames: (position: number) => boolean = () => true;
  /** Called before entries are dropped. */
  onDrop: (() => void) | undefined;
  /** The primary's index of watched keys, which reads entries before they are dropped. */
  watches: { catchUp(): void } | undefined;
  readonly #dropped = new DroppedKeys();
  /** The position of the entry that is being dropped. */
  #droppedPosition = 0;
  #author: Author = Author.Other;
  readonly #operations = new EffectList();
  /** Never read. It stops V8 from optimizing away the prefetching reads. */
  #lastRead = 0;

  /** The entries from this position on have the epoch `#runEpoch`, and ascending timestamps. */
  #runStart = 0;
  #runEpoch = NaN;

  newestTimestamp = 0;
  /** The entries that the log has, or had. */
  readonly version: VersionVector = new VersionVector();
  /** The requests up to the position `#indexedEnd`. Only a lookup adds more, so this costs nothing without retries. */
  readonly #requests = new RequestRanges();
  #indexedEnd = 0;
  readonly #retried = new RequestIndex();
  readonly #droppedRequests = new DroppedRequests();

  constructor(memory: LogMemory, files?: BacklogFiles) {
    this.#entries = new EntryStore(files?.unitBytes);
    this.#files = files;
    this.#memory = memory;
  }

  /** Memory allocated for entries and key names. */
  get allocatedBytes(): number {
    return this.#entries.allocatedBytes + this.#dropped.allocatedBytes;
  }
  /** The entries up to this position were dropped. */
  get after(): number {
    return this.#entries.after;
  }
  get end(): number {
    return this.#entries.end;
  }
  /** The entries after this position can be read. Those up to `after` come from the archive. */
  get oldest(): number {
    return this.#entries.oldest;
  }
  /** The entries after this position are as they were logged, so they can be applied. */
  get intactAfter(): number {
    return Math.max(this.oldest, this.#gapsEnd);
  }
  /** The position of the `count`th entry after `position`, or `end`. Gaps in the archive don't count. */
  forward(position: number, count = 1): number {
    return this.#entries.forward(position, count);
  }
  /** Likewise, the position of the entry before `position`, or `oldest`. */
  previous(position: number): number {
    return this.#entries.previous(position);
  }
  /** Summary of the entries up to `oldest`. `base` is the summary of the entries up to `after`. */
  protected oldestBase(base: LogBase): LogBase {
    return this.oldest === this.after ? base : this.#archiveBase;
  }
  at(position: number): Entry {
    const segment = this.#entries.segmentOf(position);
    const { bytes, start, end } = segment.has(position)
      ? { bytes: segment.out.bytes, start: segment.offsetOf(position), end: segment.out.length }
      : withGaps(segment, position - 1, 0);
    return entryCodec.read(new BinaryReader(bytes, start, end));
  }
  /** The id and timestamp of an entry. Unlike `at`, it doesn't decode the effects, which can be large. */
  headAt(position: number): EntryHead {
    const segment = this.#entries.segmentOf(position);
    if (!segment.has(position)) return this.at(position);
    const { out: { bytes } } = segment;
    const offset = segment.offsetOf(position);
    return {
      id: { epoch: epochOf(bytes, offset), position: positionOf(bytes, offset) },
      timestamp: timestampOf(bytes, offset),
    };
  }
  isBackdated(position: number): boolean {
    const segment = this.#entries.segmentOf(position);
    return hasFlag(segment.out.bytes, segment.offsetOf(position), EntryFlags.Backdated);
  }
  /** Decodes the entries in `(after, end]`, without the gaps in the archive. */
  slice(after: number, end: number = this.end): Entry[] {
    const entries: Entry[] = [];
    this.#forEach(after, end, (bytes, offset) => entries.push(entryCodec.read(new BinaryReader(bytes, offset))));
    return entries;
  }
  /** Memory used by the entries in `(after, end]`. */
  bytesBetween(after: number, end: number): number {
    return this.#entries.bytesBetween(after, end);
  }
  /** Returns a position such that the entries in `(position, end]` use at most `bytesMax`. */
  startOf(end: number, bytesMax: number): number {
    let { after } = this;
    while (this.bytesBetween(after, end) > bytesMax) after = Math.ceil((after + end) / 2);
    return after;
  }
  /** The number and size of the entries in `(after, end]` whose epoch passes `isCounted`. */
  amountOf(after: number, end: number, isCounted: (epoch: number) => boolean): { writes: number; bytes: number } {
    const amount = { writes: 0, bytes: 0 };
    this.#forEach(after, end, (bytes, offset) => {
      if (!isCounted(epochOf(bytes, offset))) return;
      amount.writes++;
      amount.bytes += endOfEntry(bytes, offset) - offset;
    });
    return amount;
  }
  /** The encoded entries that follow `after` and are contiguous in memory. The last one may cross `bytesMax`. */
  rangeAfter(after: number, bytesMax: number): EntryRange {
    const segment = this.#entries.segmentOf(after + 1);
    if (segment.positions !== undefined) return withGaps(segment, after, bytesMax);
    const { out: { bytes, length } } = segment;
    const start = segment.offsetOf(after + 1);
    let last = segment.end;
    if (length - start > bytesMax) {
      last = after + 1;
      while (last < segment.end && segment.offsetOf(last + 1) - start < bytesMax) last++;
    }
    return { bytes, start, end: segment.offsetOf(last + 1), count: last - after, loans: segment.loans };
  }

  // ---- Changes
  /** Returns the buffer for about `byteCount` bytes of new entries. Call `added` for each entry written to it. */
  protected next(byteCount: number): ByteWriter {
    return this.#entries.next(byteCount).out;
  }
  /** Bytes that can still be written contiguously with the last entry. */
  protected get room(): number {
    return this.#entries.room;
  }
  /** Registers the entry that has just been written at `offset`. */
  protected added(bytes: Uint8Array, offset: number): void {
    this.#entries.added(offset);
    const timestamp = timestampOf(bytes, offset);
    const epoch = epochOf(bytes, offset);
    if (epoch !== this.#runEpoch || timestamp <= this.newestTimestamp) {
      this.#runStart = this.end;
      this.#runEpoch = epoch;
    }
    if (timestamp > this.newestTimestamp) this.newestTimestamp = timestamp;
    this.#addBytes(endOfEntry(bytes, offset) - offset);
    this.version.addEntry(epoch, positionOf(bytes, offset));
    if (hasFlag(bytes, offset, EntryFlags.Gap)) this.#gapsEnd = this.#receivedGapsEnd = this.end;
    if (isRetry(bytes, offset)) this.#retried.set(originOf(bytes, offset), numberOf(bytes, offset), this.end);
  }
  #addBytes(count: number): void {
    this.bytes += count;
    this.#memory.bytes += count;
  }
  /** Updates the size and the index of retries for an entry that is about to be removed. */
  #remove(bytes: Uint8Array, offset: number): void {
    this.#addBytes(offset - endOfEntry(bytes, offset));
    if (isRetry(bytes, offset)) this.#retried.delete(originOf(bytes, offset), numberOf(bytes, offset));
  }
  #clearRequests(): void {
    this.#requests.drop(Infinity);
    this.#indexedEnd = 0;
  }

  /** Removes the entries after `end`. `base` summarizes the entries that were dropped earlier. */
  protected removeAfter(end: number, base: LogBase): void {
    this.#forEach(end, this.end, (bytes, offset) => this.#remove(bytes, offset));
    this.#entries.truncate(end);
    this.#gapsEnd = Math.min(this.#gapsEnd, end);
    this.#receivedGapsEnd = Math.min(this.#receivedGapsEnd, end);
    this.lastShared = Math.min(this.lastShared, end);
    this.lastReceived = 0;
    const saved = Math.min(end, this.#files?.next?.after ?? 0);
    this.#files?.truncate(end);
    this.#save(saved, base);
    this.#runEpoch = NaN;
    this.#clearRequests();
    this.version.clear();
    this.version.addAll(base.version);
    this.#forEach(this.after, end, (bytes, offset) => {
      this.version.addEntry(epochOf(bytes, offset), positionOf(bytes, offset));
    });
  }
  /** Removes all entries. The next entry will have the position `after + 1`. */
  protected clear(after: number, { version, timestamp }: LogBase): void {
    this.#forEach(this.after, this.end, (bytes, offset) => this.#remove(bytes, offset));
    this.#entries.clear(after);
    this.#gapsEnd = this.#receivedGapsEnd = 0;
    this.storedAfter = after;
    this.#files?.release(Infinity);
    this.#lacksEntries = false;
    this.lastShared = Math.min(this.lastShared, after);
    this.lastReceived = 0;
    this.#runEpoch = NaN;
    this.#clearRequests();
    this.newestTimestamp = timestamp;
    this.#memory.names -= this.#dropped.count;
    this.#dropped.clear(after);
    this.#droppedRequests.clear(timestamp);
    this.version.clear();
    this.version.addAll(version);
  }
  /** Removes the oldest `count` entries. Returns the new base: the summary of all dropped entries. */
  protected removeOldest(count: number, base: LogBase): LogBase {
    this.onDrop?.();
    this.watches?.catchUp();
    const end = Math.min(this.end, this.after + count);
    this.#memory.names -= this.#dropped.count;
    const keepsRequests = this.end - end < FEW_ENTRIES;
    const keepsNames = this.needsNames(end);
    const needsEach = keepsNames || keepsRequests || this.#retried.count > 0;
    // These entries left the CPU cache long ago, so they are read at most once. In a run of one epoch with ascending
    // timestamps, reading the last entry is enough.
    const skipped = needsEach || this.#runStart > this.after + 1 ? this.after : Math.max(this.after, end - 1);
    this.#addBytes(-this.#entries.lengthBetween(this.after, skipped));
    const newBase = this.baseAt(end, base, skipped, (bytes, offset, position) => {
      this.#remove(bytes, offset);
      if (keepsRequests) this.#droppedRequests.add(bytes, offset, position);
      if (keepsNames) this.#addNames(bytes, offset, position);
    });
    if (!keepsNames) this.#dropped.clear(end);
    if (!keepsRequests) this.#droppedRequests.clear(newBase.timestamp);
    this.#memory.names += this.#dropped.count;
    this.#requests.drop(end);
    this.#drop(end, base, newBase);
    return newBase;
  }
  #drop(end: number, base: LogBase, newBase: LogBase): void {
    if (this.sharedWithOthers() >= end) {
      this.#entries.drop(end);
      return this.#releaseShared();
    }
    this.#archiveBase = this.oldestBase(base);
    this.#entries.drop(end);
    while ((this.#files ?? this.#memory.archive)?.isFull && this.oldest < end) {
      this.#lose(Math.min(this.#entries.firstEnd, end));
    }
    this.#entries.release(this.oldest);
    this.#archive(newBase);
  }
  /** Moves the dropped entries, which `base` summarizes, out of memory. */
  #archive(base: LogBase): void {
    const [files, { archive }] = [this.#files, this.#memory];
    this.#hasFailed = false;
    const store: Archiver = (bytes, end) => files ? files.archived(end, bytes.length) : archive?.store(bytes);
    const ahead = this.#savesAll ? 1 : files?.isKept ? SAVED_AHEAD : 0;
    const end = this.after + Math.floor(ahead * (this.end - this.after));
    const isSaved = (files ?? archive) !== undefined && this.#save(end, base);
    if (isSaved ? !this.#entries.archive(store) : !this.isUnsaved) this.loseBacklog();
    files?.sync();
  }

  // ---- The backlog for other datacenters
  /** True if the disk has refused entries of the backlog, which wait in memory. */
  get isUnsaved(): boolean {
    if (!this.#hasFailed || !this.#files?.isKept) return false;
    const saved = Math.max(this.oldest, this.#files.next?.after ?? 0);
    return this.#entries.lengthBetween(saved, this.after) <= this.#memory.maxBytes;
  }
  /** True if another replica may have writes for another datacenter that this one would lose as the primary. */
  get lacksBacklog(): boolean {
    return this.#lacksEntries && this.#files?.isKept === true;
  }
  /** The segments that may be compacted, oldest first. A restart can return the newest ones to memory. */
  get compactable(): readonly EntrySegment[] {
    const segments = this.#entries.archived.slice(0, -RELOADED_FILES);
    return segments.slice(0, segments.findLastIndex(({ end }) => end <= this.storedAfter) + 1);
  }
  /** True if the backlog has no room for entries of other datacenters. */
  get isOverrun(): boolean {
    return this.oldest < this.after && this.#files?.isOverrun(this.bytes - this.#memory.maxBytes) === true;
  }
  /** The usual size of a segment. */
  get segmentBytes(): number {
    return this.#entries.segmentBytes;
  }
  /** Returns a pass over the `compactable` segments. */
  compaction(rules: CompactionRules): Compaction {
    return new Compaction(this.#entries, this.compactable, rules, (compacted) => this.#store(compacted));
  }
  #store(compacted: Compacted): ArchivedBytes | undefined {
    const stored = this.#files === undefined
      ? this.#memory.archive!.store(compacted.bytes)
      : this.#files.replace(compacted, { after: this.oldest, base: this.#archiveBase });
    if (stored !== undefined) this.#gapsEnd = Math.max(this.#gapsEnd, compacted.after + compacted.positions.at(-1)!);
    return stored;
  }
  /** Gives up the dropped entries up to `end`, although another datacenter may be missing them. */
  #lose(end: number): void {
    this.#archiveBase = this.baseAt(end, this.#archiveBase, this.oldest);
    this.#entries.release(end);
    this.#files?.release(end);
  }
  /** Gives up all dropped entries, for lack of room. */
  loseBacklog(): void {
    this.#lose(this.after);
    this.#lacksEntries = true;
  }
  /** Forgets all about the dropped entries. */
  #releaseShared(): void {
    this.#entries.release(this.after);
    if (this.isOwn === undefined) return;
    this.#files?.release(this.#savesAll ? this.after : Infinity);
    this.#files?.removeFound();
    this.#lacksEntries = false;
  }
  protected removeOldFiles(): void {
    this.#files?.removeFound();
  }
  /** True if the log keeps anything for other datacenters, apart from the entries in memory. */
  get hasBacklog(): boolean {
    const hasFiles = this.#files?.isEmpty === false && this.#savesAll !== "precaution";
    return this.oldest < this.after || this.#lacksEntries || hasFiles;
  }
  /** Writes the files again, without the dropped entries. Only without `hasBacklog`. */
  protected rewriteFiles(base: LogBase): void {
    this.#files?.release(Infinity);
    this.saveAll(base);
  }
  /** To be called every heartbeat interval. Frees the backlog when the other datacenters have all of it. */
  protected maintainBacklog(base: LogBase): void {
    if (!this.hasBacklog) return this.#files?.sync();
    if (this.sharedWithOthers() >= this.after) this.#releaseShared();
    this.#skipDamaged();
    if (this.isUnsaved && this.oldest < this.after) this.#archive(base);
    this.#files?.sync();
  }
  /** Frees the first segments of the backlog, if they end by `position`. */
  releaseUpTo(position: number): void {
    const last = this.compactable.slice(0, RELEASED_AT_ONCE).findLast(({ end }) => end <= position);
    if (last !== undefined) this.#lose(last.end);
  }
  /** Gives up the archive if one of its files can't be read any more. */
  #skipDamaged(): void {
    if (this.#files === undefined || this.#files.damagedEnd <= this.oldest) return;
    this.#files.damagedEnd = 0;
    this.#lacksEntries = true;
    this.#entries.release(this.after);
    this.#files.release(this.after);
  }
  /** Writes the entries up to `end` to the files. Returns false if that has failed, which may lose the archive. */
  #save(end: number, base: LogBase): boolean {
    const files = this.#files;
    if (files === undefined) return true;
    const oldest = { after: this.oldest, base: this.oldestBase(base) };
    if (files.next !== undefined && files.next.after < oldest.after) files.release(Infinity);
    for (let start = files.next ?? oldest; start.after < end; start = files.next!) {
      const segment = this.#entries.segmentOf(start.after + 1);
      const last = Math.min(end, segment.end);
      const [from, to] = [segment.offsetOf(start.after + 1), segment.offsetOf(last + 1)];
      const entries = { bytes: segment.out.bytes, start: from, end: to, count: last - start.after };
      if (files.append(start, entries, this.baseAt(last, start.base, start.after), from === 0)) continue;
      this.#hasFailed = true;
      if (this.isUnsaved) return false;
      if (this.oldest < this.after) this.loseBacklog();
      files.release(Infinity);
      return false;
    }
    return true;
  }
  /**
   * Starts or stops `saveAll`, for a datastore that stores no entries. With merged keys, it never stops: a cut is noticed
   * only after its first writes, and a resync couldn't make up for them.
   */
  protected setSaving(isLacked: boolean, hasMerged: boolean): void {
    this.#savesAll = isLacked ? "backlog" : hasMerged && this.#files?.isKept ? "precaution" : undefined;
    this.#hasFailed &&= isLacked;
  }
  protected saveAll(base: LogBase): void {
    if ((this.#savesAll && !this.#hasFailed) || this.#files?.next !== undefined) this.#save(this.end, base);
  }
  /**
   * Replaces the log after a restart. The datastore has stored the entries that follow `point`, and `add` appends them.
   * `storesEntries` is false if it normally stores none. Returns the new base.
   */
  protected restore(
    point: LogPoint,
    entries: readonly Uint8Array[],
    storesEntries: boolean,
    add: (entry: Uint8Array) => void,
  ): LogBase {
    const files = this.#files;
    if (files !== undefined && !storesEntries && entries.length > 0) {
      // A server retains the first entries of an outage, even if the files have been compacted since.
      const end = pointAfter(point, entries);
      if (files.isCompactedAfter(point.after, end)) [point, entries] = [end, []];
    }
    this.clear(point.after, point.base);
    const segments = files?.load(point, point.after + entries.length) ?? [];
    this.#gapsEnd = segments.findLast(({ hasGaps }) => hasGaps)?.end ?? 0;
    this.#savesAll = !storesEntries && segments.length > 0 ? "backlog" : undefined;
    // A replica without entries in memory would be sent those of its primary, in place of its own backlog.
    const kept = Math.max(segments.length - RELOADED_FILES, 1 + segments.findLastIndex(({ positions }) => positions));
    const reloaded = this.#savesAll && entries.length === 0 ? segments.splice(kept) : [];
    const { after, base } = reloaded[0] ?? point;
    if (reloaded.length > 0) {
      this.#entries.clear(after);
      this.#dropped.clear(after);
    }
    this.#entries.restore(segments);
    this.#archiveBase = segments[0]?.base ?? base;
    for (const { archived, offsets } of reloaded) {
      const bytes = archived.read();
      for (const offset of offsets) add(bytes.subarray(offset, endOfEntry(bytes, offset)));
    }
    entries.forEach(add);
    if (reloaded.length > 0) files!.truncate(after + 1);
    if (this.#savesAll) this.#save(this.end, base);
    return base;
  }
  /** To be called when the primary couldn't send entries of its backlog. */
  noteMissingBacklog(): void {
    this.#lacksEntries = true;
  }
  /** Frees the archive, unless it is meant to survive the process. To be called when the log isn't used any more. */
  close(): void {
    if (this.#files === undefined) this.#entries.release(this.after);
  }
  /** The size of the entries that follow `position`, as far as the log has them. */
  backlogBytes(position: number): number {
    return this.#entries.lengthBetween(Math.max(position, this.oldest), this.end);
  }

  /** Advances `base`, the summary of the entries up to `after`, to `end`. Calls `visit` for each entry in between. */
  baseAt(end: number, base: LogBase, after: number = this.after, visit?: EntryVisitor): LogBase {
    const version = new VersionVector(base.version);
    let { timestamp } = base;
    this.#forEach(after, end, (bytes, offset, position) => {
      visit?.(bytes, offset, position);
      timestamp = Math.max(timestamp, timestampOf(bytes, offset));
      version.addEntry(epochOf(bytes, offset), positionOf(bytes, offset));
    });
    version.addAll(this.version.complete);
    return { version: version.ids, timestamp };
  }
  /**
   * Calls `visit` with the effects of each entry in `(after, end]`. The list is borrowed. `firstAt` is the position in
   * the entry's ID.
   */
  forEachEffects(
    after: number,
    end: number,
    visit: (effects: EffectList, timestamp: number, epoch: number, position: number, firstAt: number) => void,
  ): void {
    const effects = new EffectList();
    this.#forEach(after, end, (bytes, offset, position) => {
      effects.borrow(bytes);
      addEffects(bytes, offset, effects);
      effects.rewind();
      visit(effects, timestampOf(bytes, offset), epochOf(bytes, offset), position, positionOf(bytes, offset));
    });
  }
  /** Calls `visit` for each entry in `(after, end]`, except for the gaps in the archive. */
  #forEach(after: number, end: number, visit: EntryVisitor): void {
    for (let position = after + 1; position <= end;) {
      const segment = this.#entries.segmentOf(position);
      const { out: { bytes }, offsets, after: first } = segment;
      const last = Math.min(end, segment.end);
      if (segment.positions !== undefined) {
        for (let index = segment.indexOf(position), stop = segment.indexOf(last + 1); index < stop; index++) {
          visit(bytes, offsets[index]!, segment.positionAt(index));
        }
        position = last + 1;
      }
      while (position <= last) {
        const next = Math.min(position + READ_AHEAD_ENTRIES, last + 1);
        this.#readAhead(bytes, segment.offsetOf(position), segment.offsetOf(next));
        for (; position < next; position++) visit(bytes, offsets[position - first - 1]!, position);
      }
    }
  }
  /** Prefetches small entries into the CPU cache, so that their cache misses overlap. */
  #readAhead(bytes: Uint8Array, start: number, end: number): void {
    if (end - start > READ_AHEAD_BYTES_MAX) return;
    let read = 0;
    for (let offset = start; offset < end; offset += CACHE_LINE_BYTES) read ^= bytes[offset]!;
    this.#lastRead = read;
  }

  // ---- Keys
  #addNames(bytes: Uint8Array, offset: number, position: number): void {
    this.#droppedPosition = position;
    const isOwn = this.isOwn?.(epochOf(bytes, offset)) === true;
    const hasOperations = hasFlag(bytes, offset, EntryFlags.Operations);
    const list = this.#operationsAt(bytes, offset);
    while (list.next()) {
      this.#author = isOwn && !hasOperations && isShipped(list) ? Author.Own : Author.Other;
      if (list.hasKeys) list.forEachKey(this.#addName);
      else this.#dropped.clear(position);
    }
    if (!isOwn || !hasOperations) return;
    list.borrow(bytes);
    addEffects(bytes, offset, list);
    for (list.rewind(); list.next();) {
      this.#author = list.kind === EffectKind.Exact ? Author.OwnSnapshot : Author.Own;
      if (isShipped(list)) list.forEachKey(this.#addName);
    }
  }
  readonly #addName = (database: number, bytes: Uint8Array, start: number, end: number): void =>
    this.#dropped.add(database, bytes, start, end, this.#droppedPosition, this.#author);
  /** The position of the last dropped entry with which this datacenter has changed the key; 0 if none is known. */
  lastOwnDropOf(name: string): number {
    const { database, key } = toKeyName(name);
    return this.#dropped.ownPositionOf(database, key);
  }
  /** Yields the keys with such an entry or a snapshot after `position`, and undefined for each of the others. */
  ownDropsAfter(position: number): Iterable<string | undefined> {
    return this.#dropped.sentAfter(position).map((name) => name && nameOf(name.database, name.key));
  }
  /** Forgets the names of the keys that changed longest ago. */
  dropNames(count: number): void {
    this.#memory.names -= this.#dropped.count;
    this.#dropped.removeOldest(count);
    this.#memory.names += this.#dropped.count;
  }
  get nameCount(): number {
    return this.#dropped.count;
  }

  /** The log can name every key that changed after this position. */
  get namesAfter(): number {
    return Math.max(this.#dropped.after, this.#receivedGapsEnd);
  }
  /** Returns the operations that replicas apply for an entry. The next call reuses the list. */
  operationsAt(position: number): EffectList {
    const segment = this.#entries.segmentOf(position);
    return this.#operationsAt(segment.out.bytes, segment.offsetOf(position));
  }
  #operationsAt(bytes: Uint8Array, offset: number): EffectList {
    const operations = this.#operations;
    operations.borrow(bytes);
    addOperations(bytes, offset, operations);
    operations.rewind();
    return operations;
  }
  /**
   * The keys that changed after the position `after`. Undefined if the log can't name them all, because names were
   * dropped or because of a keyless effect such as FLUSHALL. `only` filters the effects.
   */
  changedKeys(after: number, only?: (effect: EffectList) => boolean): Set<string> | undefined {
    if (after < this.namesAfter) return undefined;
    const names = new Set<string>();
    if (after < this.after) this.#dropped.forEach(after, (database, key) => names.add(nameOf(database, key)));
    return this.#collectNames(Math.max(after, this.after), this.end, names, only) ? names : undefined;
  }
  /**
   * Like `changedKeys`, but yields regularly, so that collecting a million keys doesn't block the node. The result has
   * all keys that had changed when the first step ran. It may include later changes, because the log can grow and drop
   * entries between the steps.
   */
  *changedKeysInSteps(after: number, only?: (effect: EffectList) => boolean): Generator<void, Set<string> | undefined> {
    if (after < this.#receivedGapsEnd) return undefined;
    const names = new Set<string>();
    // Backwards, so that the names of dropped entries are read only once.
    let { end } = this;
    for (; end > Math.max(after, this.after); yield) {
      const start = Math.max(after, this.after, end - STEP_ENTRIES);
      if (!this.#collectNames(start, end, names, only)) return undefined;
      end = start;
      if (end === after) return names;
    }
    if (after < this.#dropped.after) return undefined;
    if (end > after) yield* this.#dropped.forEachInSteps(after, (database, key) => names.add(nameOf(database, key)));
    return names;
  }
  /**
   * True if the log can name all keys that changed after the position `after`. This is much faster than collecting them
   * with `changedKeys`.
   */
  knowsChangedKeys(after: number): boolean {
    return after >= this.namesAfter && this.#collectNames(Math.max(after, this.after), this.end, undefined);
  }
  /**
   * Adds the keys that the entries in `(after, end]` changed to `names`. Without the filter `only`, returns false if
   * one of the entries has a command that names no keys, such as FLUSHALL.
   */
  #collectNames(
    after: number,
    end: number,
    names: Set<string> | undefined,
    only?: (effect: EffectList) => boolean,
  ): boolean {
    const addName = (database: number, bytes: Uint8Array, start: number, end: number) =>
      void names!.add(nameOf(database, decodeLatin1(bytes, start, end)));
    let knowsAll = true;
    this.#forEach(after, end, (bytes, offset) => {
      const operations = this.#operationsAt(bytes, offset);
      while (operations.next()) {
        if (!operations.hasKeys && only === undefined) knowsAll = false;
        if (names !== undefined && only?.(operations) !== false) operations.forEachKey(addName);
      }
    });
    return knowsAll;
  }
  /** The entries that may have changed one of the keys in `names`, which have the form `database:key`. */
  changesOf(names: { has(name: string): boolean }, after: number = this.after): Entry[] {
    const entries: Entry[] = [];
    const isWanted: KeyTest = (database, bytes, start, end) =>
      names.has(nameOf(database, decodeLatin1(bytes, start, end)));
    this.forEachChange(isWanted, after, (entry) => entries.push(entry));
    return entries;
  }
  /** Calls `visit` for each entry after the position `after` that may have changed a wanted key. */
  forEachChange(isWanted: KeyTest, after: number, visit: (entry: Entry, position: number) => void): void {
    if (after >= this.end) return;
    let isFound = false;
    const find = (database: number, bytes: Uint8Array, start: number, end: number) =>
      void (isFound ||= isWanted(database, bytes, start, end));
    const changes = new EffectList();
    this.#forEach(after, this.end, (bytes, offset, position) => {
      changes.borrow(bytes);
      addEffects(bytes, offset, changes);
      if (hasFlag(bytes, offset, EntryFlags.Operations)) addOperations(bytes, offset, changes);
      changes.rewind();
      isFound = false;
      while (!isFound && changes.next()) {
        if (changes.hasKeys) changes.forEachKey(find);
        else isFound = true;
      }
      if (isFound) visit(this.at(position), position);
    });
  }
  /** True if one of the keys may have changed after the position `after`, by an effect that isn't ignored. */
  hasChanged(keys: readonly KeyName[], after: number, isIgnored?: (effect: Effect) => boolean): boolean {
    if (after < this.after) return true;
    const names = new Set(keys.map(({ database, key }) => nameOf(database, key)));
    const changes = this.changesOf(names, after);
    if (isIgnored === undefined) return changes.length > 0;
    return changes.some(({ effects, operations }) =>
      [...effects, ...operations].filter((effect) => !isIgnored(effect)).some(({ database, keys }) =>
        keys.length === 0 || keys.some((key) => names.has(nameOf(database, key)))
      )
    );
  }

  // ---- Requests
  /** Returns the position and reply of a request, or undefined if the log has no record of it. */
  findRequest(request: RequestId): LoggedRequest | undefined {
    const position = this.#positionOf(request);
    if (position === undefined) return this.#droppedRequests.find(request);
    const segment = this.#entries.segmentOf(position);
    return { position, reply: replyOf(segment.out.bytes, segment.offsetOf(position)) };
  }
  /** The timestamp of the newest entry whose request has been forgotten; 0 if none has. */
  get forgottenRequests(): number {
    return this.#droppedRequests.forgotten;
  }
  #positionOf(request: RequestId): number | undefined {
    this.#forEach(Math.max(this.after, this.#indexedEnd), this.end, (bytes, offset, position) => {
      if (!hasFlag(bytes, offset, EntryFlags.Request)) return;
      this.#requests.add(originOf(bytes, offset), numberOf(bytes, offset), position);
    });
    this.#indexedEnd = this.end;
    let found: number | undefined;
    for (const { after, end } of this.#requests.blocksOf(request)) {
      this.#forEach(Math.max(this.after, after), end, (bytes, offset, position) => {
        if (!hasFlag(bytes, offset, EntryFlags.Request) || numberOf(bytes, offset) !== request.number) return;
        if (originOf(bytes, offset) === request.origin) found = position;
      });
    }
    return found;
  }
  /** True if a retry of the request is in the log. Its first attempt may still arrive. */
  wasRetried(request: RequestId): boolean {
    return this.#retried.count > 0 && this.#retried.get(request) !== undefined;
  }
}

/**
 * Like `rangeAfter`, for a compacted segment. A gap takes the epoch and the timestamp of the next entry, and the
 * position 0, which adds nothing to a version vector.
 */
function withGaps(segment: EntrySegment, after: number, bytesMax: number): EntryRange {
  const [{ bytes }, out] = [segment.out, new ByteWriter()];
  let position = after;
  for (
    let index = segment.indexOf(after + 1);
    position === after || (out.length < bytesMax && position < segment.end);
  ) {
    const offset = segment.offsets[index]!;
    if (++position < segment.positionAt(index)) {
      writeGap(out, epochOf(bytes, offset), 0, Math.max(1, timestampOf(bytes, offset)));
    } else {
      out.copy(bytes, offset, endOfEntry(bytes, offset));
      index++;
    }
  }
  return { bytes: out.bytes, start: 0, end: out.length, count: position - after };
}

function pointAfter({ after, base }: LogPoint, entries: readonly Uint8Array[]): LogPoint {
  const version = new VersionVector(base.version);
  for (const bytes of entries) version.addEntry(epochOf(bytes, 0), positionOf(bytes, 0));
  const timestamp = entries.reduce((newest, bytes) => Math.max(newest, timestampOf(bytes, 0)), base.timestamp);
  return { after: after + entries.length, base: { version: version.ids, timestamp } };
}

function isRetry(bytes: Uint8Array, offset: number): boolean {
  return hasFlag(bytes, offset, EntryFlags.Retry) && hasFlag(bytes, offset, EntryFlags.Request);
}

/** Filter for `changedKeys`: true if the effect's result depends on other keys, too. */
export function isDerived({ readsOtherKeys }: EffectList): boolean {
  return readsOtherKeys;
}

export function textOf({ origin, number }: RequestId): string {
  return `${origin}.${number}`;
}

export function nameOf(database: number, key: string): string {
  return `${database}:${key}`;
}
/** False for the records of transactions (effects/locks.ts), which stay in their datacenter. */
export function isClientKey(name: string): boolean {
  return !name.startsWith(nameOf(LOCKS_DATABASE, ""));
}
export function toKeyName(name: string): KeyName {
  const colon = name.indexOf(":");
  return { database: Number(name.slice(0, colon)), key: name.slice(colon + 1) };
}
