/**
 * Copies a large collection while it changes. The copy is a sequence of changes (file/changes.ts) that creates the key.
 * It walks through the elements once, and corrects what it has already passed:
 *
 *     the copy     create  a=1  b=2           a=5  c=3           remove b  d=4  expire
 *     clients                       HSET a 5            HDEL b
 *
 * Each step also makes up for all that clients have added since the last one, so a copy ends however fast they write.
 */
import { assert } from "../../../lib/assert.ts";
import { decodeLatin1, encodeLatin1, equalBytes } from "../../../lib/bytes.ts";
import { End } from "../data_types/lists.ts";
import type { Dataset } from "../dataset.ts";
import { ChangeBuffer } from "../file/change_buffer.ts";
import { Changes } from "../file/changes.ts";
import { IdSet } from "../memory/id_set.ts";
import { KeyType } from "../schema.ts";
import { SteppedReader } from "./stepped_reader.ts";

/** A copy is given up if its owner stalls until the corrections take this much memory. */
const CORRECTION_BYTES_MAX = 64 << 20;
/** The memory of a correction, besides the element's name. */
const CORRECTION_BYTES = 64;

export function startLiveCopy(dataset: Dataset, id: number): LiveCopy {
  const type = dataset.keyspace.records.typeOf(id);
  if (type === KeyType.Hash) return new HashCopy(dataset, id);
  if (type === KeyType.List) return new ListCopy(dataset, id);
  return type === KeyType.Stream ? new StreamCopy(dataset, id) : new MemberCopy(dataset, id);
}

export abstract class LiveCopy extends SteppedReader {
  readonly #buffer = new ChangeBuffer();
  protected readonly changes: Changes = new Changes(this.#buffer, 0, this.dataset.keyspace.records);
  /** The number of elements that the next step copies in addition. */
  protected debt = 0;
  readonly #name: Uint8Array;
  #correctionBytes = 0;

  constructor(dataset: Dataset, id: number) {
    super(dataset, id);
    this.#name = dataset.keyspace.records.nameOf(id);
    this.#buffer.isRecording = true;
    this.restart();
  }
  /** Makes the next part begin with an empty collection, which replaces the earlier parts. */
  protected restart(): void {
    this.take();
    this.changes.create(this.id, this.dataset.keyspace.records.typeOf(this.id), 0);
  }

  /** True if the copy can't continue, for example because its key was removed, replaced or renamed. */
  get isLost(): boolean {
    return this.isClosed || this.dataset.index.idOf(this.#name) !== this.id;
  }
  /** The size of what `take` would return. */
  get byteCount(): number {
    return this.#buffer.out.length;
  }
  /** Returns the changes since the last call. They don't name the key. */
  take(): Uint8Array {
    const buffer = this.#buffer;
    const bytes = buffer.out.take();
    buffer.clear();
    buffer.select(0, this.id);
    buffer.out.length = this.#correctionBytes = 0;
    return bytes;
  }

  step(): boolean {
    assert(!this.isClosed, "a closed copy has missed changes");
    const count = this.stepCount + this.debt;
    this.debt = 0;
    return this.copy(count);
  }
  /** Completes the copy, so that it equals the key's current value, and closes it. */
  finish(): void {
    while (this.step());
    const { id, dataset: { keyspace, index, streams } } = this;
    if (keyspace.records.typeOf(id) === KeyType.Stream) streams.recordMetadata(id, this.changes);
    this.changes.expire(id, index.expiryOf(id));
    this.close();
  }
  /** Makes all corrections, and copies up to `count` more elements. Returns false if none are left. */
  protected abstract copy(count: number): boolean;

  protected countCorrection(nameBytes = 0): void {
    this.#correctionBytes += CORRECTION_BYTES + nameBytes;
    if (this.#correctionBytes > CORRECTION_BYTES_MAX) this.close();
  }
  override onDetached(id: number): void {
    super.onDetached(id);
    this.close();
  }
}

/** Copies a set or a sorted set in the order of its hash table. */
class MemberCopy extends LiveCopy {
  /** Undefined when the scan has ended. */
  #cursor: number | undefined = 0;
  readonly #changed = new Set<string>();

  onElement(name: Uint8Array): void {
    this.#changed.add(decodeLatin1(name));
    this.debt++;
    this.countCorrection(name.length);
  }
  protected copy(count: number): boolean {
    const { id, changes, dataset: { keyspace, sets, sortedSets } } = this;
    const type = keyspace.records.typeOf(id) === KeyType.Set ? sets : sortedSets;
    const set = keyspace.valueOf(id);
    const record = (member: number) => type.recordElement(id, member, changes);
    if (type === sets && sets.elements.hasOwnOrder(set)) {
      // The set is small now, and only a new copy has its order.
      this.restart();
      sets.elements.visit(set, record);
      this.#changed.clear();
      this.#cursor = undefined;
    }
    for (const name of this.#changed.values().map((name) => encodeLatin1(name))) {
      const member = type.elements.find(set, name);
      if (member === 0) changes.removeElement(id, name);
      else record(member);
    }
    this.#changed.clear();
    if (this.#cursor !== undefined) this.#cursor = type.elements.scan(set, this.#cursor, count, record) || undefined;
    return this.#cursor !== undefined;
  }
}

/** Copies the fields of a hash in their order, which replies show. */
class HashCopy extends LiveCopy {
  /** The name of the last field that has been copied. */
  #last: Uint8Array | undefined;
  /** Each field up to `#last` is in one of these two sets. A change can move a record, so the second has names. */
  readonly #unchanged = new IdSet();
  readonly #changed = new Set<string>();

  constructor(dataset: Dataset, id: number) {
    super(dataset, id);
    // Only the fields of a table have handles. It stays a table while it has a reader.
    const { keyspace, hashes: { elements } } = dataset;
    if (elements.isPacked(keyspace.valueOf(id))) keyspace.setValue(id, elements.unpack(keyspace.valueOf(id)));
  }

  onMoved(later: Uint8Array): void {
    const { id, dataset: { hashes } } = this;
    const field = this.#find(later);
    if (!this.#unchanged.has(field) && !this.#changed.has(decodeLatin1(later))) return;
    const moved = hashes.elements.previous(field);
    this.#record(moved);
    this.changes.fieldPlace(id, later, hashes.expiryOf(id, later));
    this.countCorrection(later.length + hashes.lengthOf(id, moved));
  }
  onElement(name: Uint8Array, isRemoved: boolean): void {
    const field = this.#find(name);
    if (field === 0) return void this.debt++;
    const text = decodeLatin1(name);
    if (!this.#changed.delete(text) && !this.#unchanged.has(field)) return;
    this.#unchanged.delete(field);
    this.countCorrection(name.length);
    if (!isRemoved) return void this.#changed.add(text);
    this.changes.removeElement(this.id, name);
    if (equalBytes(name, 0, name.length, this.#last!)) this.#setLast(this.dataset.hashes.elements.previous(field));
  }
  protected copy(count: number): boolean {
    const { id, changes, dataset: { keyspace, hashes: { elements } } } = this;
    for (const name of this.#changed.values().map((name) => encodeLatin1(name))) {
      changes.fieldExpiry(id, name, 0);
      this.#record(this.#find(name));
    }
    this.#changed.clear();
    let last = this.#last === undefined ? 0 : this.#find(this.#last);
    const hash = keyspace.valueOf(id);
    let field = elements.next(hash, last);
    for (; field !== 0 && count > 0; field = elements.next(hash, field), count--) this.#record(last = field);
    this.#setLast(last);
    return field !== 0;
  }
  #record(field: number): void {
    this.dataset.hashes.recordElement(this.id, field, this.changes);
    this.#unchanged.add(field);
  }
  #find(name: Uint8Array): number {
    const { keyspace, hashes } = this.dataset;
    return hashes.elements.find(keyspace.valueOf(this.id), name);
  }
  #setLast(field: number): void {
    this.#last = field === 0 ? undefined : this.dataset.hashes.nameOf(this.id, field).slice();
  }
}

/** The copy of a list is a run of its elements. It grows at both ends, and is cut back where the list changes. */
class ListCopy extends LiveCopy {
  /** The index of the run, and its length. */
  #start = 0;
  #copied = 0;
  /** The number of elements that were cut off although the list still had them. */
  #wasted = 0;

  protected override willSplice(index: number, removed: number, added: number): void {
    this.debt += added;
    const [from, to] = [index - this.#start, index + removed - this.#start];
    if (to <= 0) return void (this.#start += added - removed);
    if (from >= this.#copied) return;
    const [left, right] = [Math.min(to, this.#copied), this.#copied - Math.max(from, 0)];
    if (left <= right) this.#start = index + added;
    const count = Math.min(left, right);
    if (count > 0) this.changes.pop(this.id, left <= right ? End.Left : End.Right, count);
    this.#copied -= count;
    this.countCorrection();
    // Frequent changes in the middle could undo all progress.
    const wasted = Math.max(0, count - removed);
    if ((this.#wasted += wasted) > this.length) this.debt += wasted;
  }
  protected copy(count: number): boolean {
    const left = Math.min(count, this.#start);
    const right = Math.min(count - left, this.length - this.#start - this.#copied);
    this.#push(this.#start, left, End.Left);
    this.#push(this.#start + this.#copied, right, End.Right);
    this.#start -= left;
    this.#copied += left + right;
    return this.#copied < this.length;
  }
  #push(index: number, count: number, end: End): void {
    const bulk = (bytes: Uint8Array, from?: number, to?: number) => this.changes.push(this.id, end, bytes, from, to);
    this.readList(index, count, end, { bulk });
  }
}

/** Copies the entries of a stream in their order. Its consumer groups follow in `finish`. */
class StreamCopy extends LiveCopy {
  #copied = 0;
  /** The index at which an undone script has just put an entry back among the copied ones. */
  #restored: number | undefined;

  protected override willSplice(index: number, removed: number, added: number): void {
    this.debt += added;
    this.#copyRestored();
    if (index >= this.#copied) return;
    if (added > 0) return void (this.#restored = index);
    const { id, changes, dataset: { streams } } = this;
    const count = Math.min(removed, this.#copied - index);
    if (index === 0) changes.removeFirstEntries(id, count);
    else for (const entry of streams.idsOf(streams.slice(id, index, count))) changes.removeEntry(id, entry);
    this.#copied -= count;
    this.countCorrection();
  }
  protected copy(count: number): boolean {
    this.#copyRestored();
    this.#record(this.#copied, Math.min(count, this.length - this.#copied));
    return this.#copied < this.length;
  }
  #copyRestored(): void {
    if (this.#restored !== undefined) this.#record(this.#restored, 1);
    this.#restored = undefined;
  }
  #record(index: number, count: number): void {
    const { id, changes, dataset: { streams } } = this;
    streams.recordEntries(streams.slice(id, index, count), changes);
    this.#copied += count;
  }
}
