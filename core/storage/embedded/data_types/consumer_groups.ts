/**
 * The consumer groups of streams. An entry is pending from the time when it is delivered to a consumer until the
 * consumer acknowledges it. A released entry is pending without a consumer.
 *
 *     group       name | last id | read count | table of consumers | its pending entries by id, and by time
 *     consumer    name | time of its last command | time of its last delivery | index of its pending entries
 *     pending     id | time of delivery | deliveries | consumer
 */
import type { Changes } from "../file/changes.ts";
import type { Keyspace } from "../keyspace.ts";
import type { Arena } from "../memory/arena.ts";
import { HashTable } from "../memory/hash_table.ts";
import type { Target } from "../memory/order_index.ts";
import { compareIds, ID_WORDS, IdOrder } from "./id_order.ts";
import { type Consumer, type ConsumerGroup, NEVER_ACTIVE, type PendingEntry, type StreamId } from "./stream_id.ts";

/** The word of a stream with the table of its groups; 0 if it has none. */
export const GROUPS = 0;

/** The words of a group, after the hash table's fields. `ReadCount` stores the count plus 1; 0 if it is unknown. */
const Group = {
  LastId: 3,
  ReadCount: 3 + ID_WORDS,
  Consumers: 5 + ID_WORDS,
  Pending: 6 + ID_WORDS,
  ByTime: 7 + ID_WORDS,
  Name: 8 + ID_WORDS,
};
const ConsumerWord = { SeenAt: 3, ActiveAt: 5, Pending: 7, Name: 8 } as const;
const Pending = { DeliveredAt: ID_WORDS, Deliveries: 2 + ID_WORDS, Consumer: 4 + ID_WORDS } as const;
const PENDING_BYTES = 4 * (5 + ID_WORDS);
const POLL_PERIOD_MS = 1000;
/** A cursor of `relocate` has a position in the table of groups, and below this the step within that group. */
const STEPS_MAX = 2 ** 20;

/** The order in which pending entries can be claimed: released ones first, then by time of delivery, then by id. */
class TimeOrder implements Target {
  readonly #arena: Arena;
  #target = 0;
  #isOwned = false;
  #time = 0;

  constructor(arena: Arena) {
    this.#arena = arena;
  }

  searching(pending: number): this {
    this.#target = pending;
    this.#isOwned = this.#arena.get(pending, Pending.Consumer) !== 0;
    this.#time = this.#arena.getDouble(pending, Pending.DeliveredAt);
    return this;
  }
  searchingFirstOwned(): this {
    this.#isOwned = true;
    this.#time = -Infinity;
    return this;
  }
  compare(pending: number): number {
    const arena = this.#arena;
    if ((arena.get(pending, Pending.Consumer) !== 0) !== this.#isOwned) return this.#isOwned ? -1 : 1;
    const time = arena.getDouble(pending, Pending.DeliveredAt);
    if (time !== this.#time) return time < this.#time ? -1 : 1;
    const target = this.#target;
    return compareIds(
      arena.wordsOf(pending),
      arena.firstWordOf(pending),
      arena.wordsOf(target),
      arena.firstWordOf(target),
    );
  }
}

/** In the methods for commands, `id` is that of the stream's key. */
export class ConsumerGroups {
  readonly #arena: Arena;
  readonly #keyspace: Keyspace;
  readonly #ids: IdOrder;
  readonly #times: TimeOrder;
  readonly #groups: HashTable;
  readonly #consumers: HashTable;

  constructor(arena: Arena, keyspace: Keyspace) {
    this.#arena = arena;
    this.#keyspace = keyspace;
    this.#ids = new IdOrder(arena);
    this.#times = new TimeOrder(arena);
    this.#groups = new HashTable(arena, 4 * Group.Name);
    this.#consumers = new HashTable(arena, 4 * ConsumerWord.Name);
  }

  // ---- Groups
  group(id: number, name: Uint8Array): ConsumerGroup | undefined {
    const group = this.#findGroup(id, name);
    return group === 0 ? undefined : this.#groupOf(group);
  }
  /** Returns the groups in the order of their names. */
  groups(id: number): ConsumerGroup[] {
    return sorted(this.#groups, this.#tableOf(id)).map((group) => this.#groupOf(group));
  }
  countGroups(id: number): number {
    const table = this.#tableOf(id);
    return table === 0 ? 0 : this.#groups.size(table);
  }
  putGroup(id: number, group: ConsumerGroup): void {
    if (this.#keyspace.undo.covers(id)) this.#saveGroup(id, group.name.slice());
    this.#putGroup(this.#keyspace.valueOf(id), group);
    this.#keyspace.changes.group(id, group);
  }
  /** Deletes a group with its consumers and pending entries. */
  deleteGroup(id: number, name: Uint8Array): void {
    if (this.#keyspace.undo.covers(id)) this.#saveWholeGroup(id, name.slice());
    this.#keyspace.changes.removeGroup(id, name);
    const group = this.#findGroup(id, name);
    this.#groups.remove(this.#tableOf(id), group);
    this.#freeGroup(group);
  }

  // ---- Consumers
  hasConsumer(id: number, group: Uint8Array, name: Uint8Array): boolean {
    return this.#findConsumer(this.#findGroup(id, group), name) !== 0;
  }
  /** Returns the consumers in the order of their names. */
  consumers(id: number, group: Uint8Array): Consumer[] {
    return this.#consumersOf(this.#findGroup(id, group));
  }
  countConsumers(id: number, group: Uint8Array): number {
    return this.#consumers.size(this.#arena.get(this.#findGroup(id, group), Group.Consumers));
  }
  /** Returns true if the consumer is new. */
  putConsumer(id: number, group: Uint8Array, consumer: Consumer): boolean {
    if (this.#keyspace.undo.covers(id)) this.#saveConsumer(id, group.slice(), consumer.name.slice());
    const isNew = this.#putConsumer(this.#findGroup(id, group), consumer);
    this.#keyspace.changes.consumer(id, group, consumer);
    return isNew;
  }
  /**
   * Notes a command of a consumer, and returns true if the consumer is new. Commands that deliver nothing count as a
   * change only once in `POLL_PERIOD_MS`, so that polling fills neither the file nor the replication log.
   */
  touchConsumer(id: number, group: Uint8Array, name: Uint8Array, now: number, isActive: boolean): boolean {
    const consumer = isActive ? 0 : this.#findConsumer(this.#findGroup(id, group), name);
    if (consumer === 0) {
      return this.putConsumer(id, group, { name, seenAt: now, activeAt: isActive ? now : NEVER_ACTIVE });
    }
    const old = this.#consumerOf(consumer);
    const isRecent = Math.floor(old.seenAt / POLL_PERIOD_MS) === Math.floor(now / POLL_PERIOD_MS);
    if (!isRecent || this.#keyspace.undo.covers(id)) return this.putConsumer(id, group, { ...old, seenAt: now });
    this.#arena.setDouble(consumer, ConsumerWord.SeenAt, now);
    return false;
  }
  /** Deletes a consumer with its pending entries. */
  deleteConsumer(id: number, groupName: Uint8Array, name: Uint8Array): void {
    if (this.#keyspace.undo.covers(id)) this.#saveWholeConsumer(id, groupName.slice(), name.slice());
    this.#keyspace.changes.removeConsumer(id, groupName, name);
    const arena = this.#arena;
    const group = this.#findGroup(id, groupName);
    const consumer = this.#findConsumer(group, name);
    for (const pending of this.#ids.all(arena.get(consumer, ConsumerWord.Pending))) this.#removePending(group, pending);
    this.#consumers.remove(arena.get(group, Group.Consumers), consumer);
    this.#freeConsumer(consumer);
  }

  // ---- Pending entries
  pending(id: number, group: Uint8Array, entryId: StreamId): PendingEntry | undefined {
    const pending = this.#ids.find(this.#pendingOf(id, group), entryId);
    return pending === 0 ? undefined : this.#read(pending);
  }
  /** Adds or changes an entry. Its consumer exists. */
  putPending(id: number, group: Uint8Array, entry: PendingEntry): void {
    if (this.#keyspace.undo.covers(id)) this.#savePending(id, group.slice(), entry.id);
    this.#putPending(this.#findGroup(id, group), entry);
    this.#keyspace.changes.pending(id, group, entry);
  }
  /** Makes an entry pending without a consumer, after the entries that were released before. */
  release(id: number, group: Uint8Array, entryId: StreamId, deliveries: number): void {
    const { order } = this.#ids;
    order.seek(this.#arena.get(this.#findGroup(id, group), Group.ByTime), this.#times.searchingFirstOwned());
    const last = order.previous();
    const deliveredAt = last === 0 ? 1 : this.#arena.getDouble(last, Pending.DeliveredAt) + 1;
    this.putPending(id, group, { id: entryId, consumer: undefined, deliveredAt, deliveries });
  }
  /** Makes entries pending for a consumer that has just received them. */
  deliver(
    id: number,
    groupName: Uint8Array,
    name: Uint8Array,
    entries: readonly StreamId[],
    deliveredAt: number,
  ): void {
    const { changes, undo } = this.#keyspace;
    const group = this.#findGroup(id, groupName);
    const consumer = this.#findConsumer(group, name);
    for (const entry of entries) {
      if (undo.covers(id)) this.#savePending(id, groupName.slice(), entry);
      this.#assign(group, entry, consumer, deliveredAt, 1);
      changes.pending(id, groupName, { id: entry, consumer: name, deliveredAt, deliveries: 1 });
    }
  }
  /** Returns true if the entry was pending. */
  deletePending(id: number, group: Uint8Array, entryId: StreamId): boolean {
    const pending = this.#ids.find(this.#pendingOf(id, group), entryId);
    if (pending === 0) return false;
    if (this.#keyspace.undo.covers(id)) this.#savePending(id, group.slice(), entryId);
    this.#keyspace.changes.removePending(id, group, entryId);
    this.#removePending(this.#findGroup(id, group), pending);
    return true;
  }
  /**
   * Up to `limit` entries from `first` to `last` that were released, or delivered no later than `deliveredUntil`, of
   * one consumer or all.
   */
  pendingRange(
    id: number,
    group: Uint8Array,
    consumer: Uint8Array | undefined,
    first: StreamId,
    last: StreamId,
    limit: number,
    deliveredUntil: number = Infinity,
  ): PendingEntry[] {
    const index = this.#pendingOf(id, group, consumer);
    if (index === 0) return [];
    return this.#readAll(
      this.#ids.range(index, first, last, limit, (pending) => this.#isIdle(pending, deliveredUntil)),
    );
  }
  /**
   * Like `pendingRange`, for the entries that `accepts` selects: released ones, then those that have waited longest.
   */
  longestPending(
    id: number,
    group: Uint8Array,
    limit: number,
    deliveredUntil: number,
    accepts: (entry: StreamId) => boolean,
  ): PendingEntry[] {
    const { order } = this.#ids;
    order.seekRank(this.#arena.get(this.#findGroup(id, group), Group.ByTime), 0);
    const found: PendingEntry[] = [];
    while (found.length !== limit) {
      const pending = order.next();
      if (pending === 0 || !this.#isIdle(pending, deliveredUntil)) break;
      if (accepts(this.#ids.read(pending))) found.push(this.#read(pending));
    }
    return found;
  }
  /** The lowest and the highest id of a group that has pending entries. */
  pendingBounds(id: number, group: Uint8Array): [StreamId, StreamId] {
    const { order } = this.#ids;
    const index = this.#pendingOf(id, group);
    const idAt = (rank: number) => {
      order.seekRank(index, rank);
      return this.#ids.read(order.next());
    };
    return [idAt(0), idAt(order.length(index) - 1)];
  }
  countPending(id: number, group: Uint8Array, consumer?: Uint8Array): number {
    const index = this.#pendingOf(id, group, consumer);
    return index === 0 ? 0 : this.#ids.order.length(index);
  }

  // ---- For `Streams`
  /** Writes all groups as changes. */
  record(id: number, changes: Changes): void {
    for (const group of sorted(this.#groups, this.#tableOf(id))) {
      const metadata = this.#groupOf(group);
      changes.group(id, metadata);
      for (const consumer of this.#consumersOf(group)) changes.consumer(id, metadata.name, consumer);
      for (const entry of this.#allPending(group)) changes.pending(id, metadata.name, entry);
    }
  }
  /** Copies the groups of the stream `source` to the stream `target`, which has none. */
  copy(source: number, target: number): void {
    for (const group of sorted(this.#groups, this.#arena.get(source, GROUPS))) {
      const copy = this.#putGroup(target, this.#groupOf(group));
      for (const consumer of this.#consumersOf(group)) this.#putConsumer(copy, consumer);
      for (const entry of this.#allPending(group)) this.#putPending(copy, entry);
    }
  }
  free(stream: number): void {
    const table = this.#arena.get(stream, GROUPS);
    if (table === 0) return;
    for (const group of sorted(this.#groups, table)) this.#freeGroup(group);
    this.#groups.free(table);
  }
  /** Like `ValueType.relocate`. */
  relocate(stream: number, cursor: number, count: number): number {
    const table = this.#arena.relocateAt(stream, GROUPS);
    if (table === 0) return 0;
    const step = cursor % STEPS_MAX;
    let hasMore = false;
    const next = this.#groups.relocate(table, Math.floor(cursor / STEPS_MAX), 1, (record) => {
      const group = this.#groups.relocateRecord(table, record);
      if (step === 0) this.#relocateConsumers(group);
      this.#relocateIndex(group, Group.ByTime);
      const length = this.#ids.order.length(this.#relocateIndex(group, Group.Pending));
      const end = Math.min(length, (step + 1) * count);
      for (let rank = step * count; rank < end; rank++) this.#relocatePending(group, rank);
      hasMore ||= end < length;
    });
    return hasMore && step + 1 < STEPS_MAX ? cursor + 1 : next * STEPS_MAX;
  }
  #relocateConsumers(group: number): void {
    const { order } = this.#ids;
    const table = this.#arena.relocateAt(group, Group.Consumers);
    this.#consumers.relocate(table, 0, Infinity, (record) => {
      const consumer = this.#consumers.relocateRecord(table, record);
      const index = this.#relocateIndex(consumer, ConsumerWord.Pending);
      if (consumer === record) return;
      order.seekRank(index, 0);
      for (let pending; (pending = order.next()) !== 0;) this.#arena.set(pending, Pending.Consumer, consumer);
    });
  }
  /** Relocates what even an empty index has. Its other chunks follow their records. */
  #relocateIndex(owner: number, word: number): number {
    const index = this.#arena.relocateAt(owner, word);
    this.#ids.order.relocate(index, 0, 0, (record) => record);
    return index;
  }
  #relocatePending(group: number, rank: number): void {
    const arena = this.#arena;
    const { order } = this.#ids;
    order.seekRank(arena.get(group, Group.Pending), rank);
    const pending = order.next();
    // The searches still read the old block.
    const moved = arena.mustMove(pending) ? arena.duplicate(pending) : pending;
    const replace = (index: number, rank: number) => order.relocate(index, rank, 1, () => moved);
    replace(arena.get(group, Group.Pending), rank);
    this.#seekByTime(group, moved);
    replace(arena.get(group, Group.ByTime), order.rank);
    const consumer = arena.get(moved, Pending.Consumer);
    if (consumer !== 0) {
      this.#ids.seek(arena.get(consumer, ConsumerWord.Pending), moved);
      replace(arena.get(consumer, ConsumerWord.Pending), order.rank);
    }
    if (moved !== pending) arena.free(pending);
  }

  #tableOf(id: number): number {
    return this.#arena.get(this.#keyspace.valueOf(id), GROUPS);
  }
  #findGroup(id: number, name: Uint8Array): number {
    return this.#groups.findNamed(this.#tableOf(id), name);
  }
  #findConsumer(group: number, name: Uint8Array): number {
    return this.#consumers.findNamed(this.#arena.get(group, Group.Consumers), name);
  }
  /** The index with the pending entries of a group or consumer; 0 if the consumer doesn't exist. */
  #pendingOf(id: number, groupName: Uint8Array, name?: Uint8Array): number {
    const group = this.#findGroup(id, groupName);
    if (name === undefined) return this.#arena.get(group, Group.Pending);
    const consumer = this.#findConsumer(group, name);
    return consumer === 0 ? 0 : this.#arena.get(consumer, ConsumerWord.Pending);
  }

  #groupOf(group: number): ConsumerGroup {
    const readCount = this.#arena.getDouble(group, Group.ReadCount);
    return {
      name: this.#groups.nameOf(group).slice(),
      lastId: this.#ids.read(group, Group.LastId),
      readCount: readCount === 0 ? undefined : readCount - 1,
    };
  }
  #putGroup(stream: number, { name, lastId, readCount }: ConsumerGroup): number {
    const arena = this.#arena;
    let table = arena.get(stream, GROUPS);
    if (table === 0) arena.set(stream, GROUPS, table = this.#groups.create());
    let group = this.#groups.findNamed(table, name);
    if (group === 0) {
      group = this.#groups.addNamed(table, name);
      arena.set(group, Group.Consumers, this.#consumers.create());
      arena.set(group, Group.Pending, this.#ids.order.create());
      arena.set(group, Group.ByTime, this.#ids.order.create());
    }
    this.#ids.write(group, lastId, Group.LastId);
    arena.setDouble(group, Group.ReadCount, readCount === undefined ? 0 : readCount + 1);
    return group;
  }
  #consumersOf(group: number): Consumer[] {
    return sorted(this.#consumers, this.#arena.get(group, Group.Consumers)).map((one) => this.#consumerOf(one));
  }
  #consumerOf(consumer: number): Consumer {
    return {
      name: this.#consumers.nameOf(consumer).slice(),
      seenAt: this.#arena.getDouble(consumer, ConsumerWord.SeenAt),
      activeAt: this.#arena.getDouble(consumer, ConsumerWord.ActiveAt),
    };
  }
  #putConsumer(group: number, { name, seenAt, activeAt }: Consumer): boolean {
    let consumer = this.#findConsumer(group, name);
    const isNew = consumer === 0;
    if (isNew) {
      const table = this.#arena.get(group, Group.Consumers);
      consumer = this.#consumers.addNamed(table, name);
      this.#arena.set(consumer, ConsumerWord.Pending, this.#ids.order.create());
    }
    this.#arena.setDouble(consumer, ConsumerWord.SeenAt, seenAt);
    this.#arena.setDouble(consumer, ConsumerWord.ActiveAt, activeAt);
    return isNew;
  }

  #allPending(group: number): PendingEntry[] {
    return this.#readAll(this.#ids.all(this.#arena.get(group, Group.Pending)));
  }
  /** The entries of a consumer share one copy of its name. */
  #readAll(all: readonly number[]): PendingEntry[] {
    const names = new Map<number, Uint8Array | undefined>();
    return all.map((pending) => {
      const consumer = this.#arena.get(pending, Pending.Consumer);
      if (!names.has(consumer)) names.set(consumer, this.#ownerOf(pending));
      return this.#read(pending, names.get(consumer));
    });
  }
  #ownerOf(pending: number): Uint8Array | undefined {
    const consumer = this.#arena.get(pending, Pending.Consumer);
    return consumer === 0 ? undefined : this.#consumers.nameOf(consumer).slice();
  }
  #read(pending: number, consumer = this.#ownerOf(pending)): PendingEntry {
    return {
      id: this.#ids.read(pending),
      consumer,
      deliveredAt: this.#arena.getDouble(pending, Pending.DeliveredAt),
      deliveries: this.#arena.getDouble(pending, Pending.Deliveries),
    };
  }
  #isIdle(pending: number, deliveredUntil: number): boolean {
    const arena = this.#arena;
    return arena.get(pending, Pending.Consumer) === 0 ||
      arena.getDouble(pending, Pending.DeliveredAt) <= deliveredUntil;
  }
  #putPending(group: number, { id, consumer, deliveredAt, deliveries }: PendingEntry): void {
    this.#assign(group, id, consumer === undefined ? 0 : this.#findConsumer(group, consumer), deliveredAt, deliveries);
  }
  #assign(group: number, entry: StreamId, consumer: number, deliveredAt: number, deliveries: number): void {
    const arena = this.#arena;
    const { order } = this.#ids;
    let pending = this.#ids.find(arena.get(group, Group.Pending), entry);
    if (pending === 0) {
      pending = arena.allocate(PENDING_BYTES);
      arena.set(pending, Pending.Consumer, 0);
      this.#ids.write(pending, entry);
      order.insert(pending);
    } else {
      this.#seekByTime(group, pending);
      order.remove();
    }
    this.#setConsumer(pending, consumer);
    arena.setDouble(pending, Pending.DeliveredAt, deliveredAt);
    arena.setDouble(pending, Pending.Deliveries, deliveries);
    this.#seekByTime(group, pending);
    order.insert(pending);
  }
  #seekByTime(group: number, pending: number): void {
    this.#ids.order.seek(this.#arena.get(group, Group.ByTime), this.#times.searching(pending));
  }
  #setConsumer(pending: number, consumer: number): void {
    const arena = this.#arena;
    const before = arena.get(pending, Pending.Consumer);
    if (before === consumer) return;
    if (before !== 0) this.#ids.remove(arena.get(before, ConsumerWord.Pending), pending);
    if (consumer !== 0) this.#ids.insert(arena.get(consumer, ConsumerWord.Pending), pending);
    arena.set(pending, Pending.Consumer, consumer);
  }
  #removePending(group: number, pending: number): void {
    this.#seekByTime(group, pending);
    this.#ids.order.remove();
    this.#setConsumer(pending, 0);
    this.#ids.remove(this.#arena.get(group, Group.Pending), pending);
    this.#arena.free(pending);
  }

  #freeGroup(group: number): void {
    const arena = this.#arena;
    const index = arena.get(group, Group.Pending);
    for (const pending of this.#ids.all(index)) arena.free(pending);
    this.#ids.order.free(index);
    this.#ids.order.free(arena.get(group, Group.ByTime));
    const consumers = arena.get(group, Group.Consumers);
    for (const consumer of sorted(this.#consumers, consumers)) this.#freeConsumer(consumer);
    this.#consumers.free(consumers);
    arena.free(group);
  }
  /** Frees a consumer whose pending entries have been removed. */
  #freeConsumer(consumer: number): void {
    this.#ids.order.free(this.#arena.get(consumer, ConsumerWord.Pending));
    this.#arena.free(consumer);
  }

  // ---- Steps for the undo log
  #saveGroup(id: number, name: Uint8Array): void {
    const old = this.group(id, name);
    this.#keyspace.undo.add(id, () => old === undefined ? this.deleteGroup(id, name) : this.putGroup(id, old));
  }
  #saveConsumer(id: number, group: Uint8Array, name: Uint8Array): void {
    const consumer = this.#findConsumer(this.#findGroup(id, group), name);
    const old = consumer === 0 ? undefined : this.#consumerOf(consumer);
    this.#keyspace.undo.add(id, () => {
      if (old === undefined) this.deleteConsumer(id, group, name);
      else this.putConsumer(id, group, old);
    });
  }
  #savePending(id: number, group: Uint8Array, entryId: StreamId): void {
    const old = this.pending(id, group, entryId);
    this.#keyspace.undo.add(id, () => {
      if (old === undefined) this.deletePending(id, group, entryId);
      else this.putPending(id, group, old);
    });
  }
  #saveWholeGroup(id: number, group: Uint8Array): void {
    for (const entry of this.#ids.all(this.#pendingOf(id, group))) this.#savePending(id, group, this.#ids.read(entry));
    for (const { name } of this.consumers(id, group)) this.#saveConsumer(id, group, name);
    this.#saveGroup(id, group);
  }
  #saveWholeConsumer(id: number, group: Uint8Array, name: Uint8Array): void {
    for (const entry of this.#ids.all(this.#pendingOf(id, group, name))) {
      this.#savePending(id, group, this.#ids.read(entry));
    }
    this.#saveConsumer(id, group, name);
  }
}

/** The records of a table by name. */
function sorted(tables: HashTable, table: number): number[] {
  return tables.all(table).sort((a, b) => tables.compareNames(a, b));
}
