/**
 * Replays the changes of a file, with the methods that made them originally. A change of a key that doesn't exist is
 * skipped: its first part was in a segment that is no longer needed, and its full state follows.
 */
import { BinaryError, BinaryReader, byteString, integer, readFixed } from "../../../lib/binary_codec.ts";
import { copyBytes, decode, NO_BYTES } from "../../../lib/bytes.ts";
import { KeySelection } from "../../../ring/key_selection.ts";
import { ID_WORDS, readIdBytes } from "../data_types/id_order.ts";
import type { End } from "../data_types/lists.ts";
import { type ConsumerGroup, idOfBytes, NEVER_ACTIVE, type StreamId } from "../data_types/stream_id.ts";
import { StringForm } from "../data_types/strings.ts";
import type { Dataset } from "../dataset.ts";
import type { Contents } from "./contents.ts";
import type { StoredLogs } from "./stored_logs.ts";
import { hashOf } from "../memory/hash.ts";
import { selects } from "../range_tombstones.ts";
import { KeyType } from "../schema.ts";
import { ACTIVE_TIME_OFFSET, ChangeKind, FIELD_PLACE_TIME } from "./change_buffer.ts";
import { leaveInFile } from "./key_state.ts";
import { LookAhead } from "./look_ahead.ts";

/** When the memory is full, longer strings stay in the file. */
const COLD_BYTES_MIN = 64;

export class ChangeReader {
  readonly #engine: Contents;
  readonly #logs: StoredLogs | undefined;
  #input = new ChangeInput(NO_BYTES);
  /** The address of the input's first byte in the file. */
  #address = 0;
  #dataset: Dataset;
  /** The name of the selected key is a part of the input. */
  #keyStart = 0;
  #keyEnd = 0;
  /** The id of the selected key, 0 if it doesn't exist, and its number of elements. Valid if `#isFound`. */
  #id = 0;
  #count = 0;
  /** Set between the two changes of a consumer (`ACTIVE_TIME_OFFSET`). */
  #activeAt: number | undefined;
  #isFound = false;
  readonly #entryId = new Int32Array(ID_WORDS);
  readonly #lookAhead = new LookAhead();
  /** The offset up to which `#lookAhead` has read. */
  #aheadEnd = 0;
  /** The offset at which the last batch began. */
  #start = 0;
  /** Where the changes of a new collection begin; 0 for none. */
  #stateStart = 0;

  /** Only `read` needs `logs`. */
  constructor(engine: Contents, logs?: StoredLogs) {
    this.#engine = engine;
    this.#logs = logs;
    this.#dataset = engine.dataset(0);
  }

  /** Applies the changes `bytes[start, end)` of a batch. `address` locates `bytes[0]` in the data file. */
  read(bytes: Uint8Array, start: number, end: number, address: number): void {
    const input = this.#input = new ChangeInput(bytes, start, end);
    this.#address = address;
    // If the batch doesn't start after the previous one, the buffer has been refilled.
    if (start <= this.#start) this.#aheadEnd = 0;
    this.#start = start;
    while (input.offset < end) {
      if (input.offset >= this.#aheadEnd) {
        this.#aheadEnd = this.#lookAhead.read(bytes, input.offset, end, this.#dataset);
      }
      const kind = input.byte();
      if (this.#stateStart !== 0 && kind !== ChangeKind.Expire && !changesElements(kind)) {
        this.#endState(input.offset - 1);
      }
      if (kind === ChangeKind.Key) this.#select();
      else if (kind === ChangeKind.String) this.#setString();
      else if (kind === ChangeKind.Database) this.#dataset = this.#engine.dataset(integer.read(input));
      else if (kind <= ChangeKind.Item) this.#changeKey(kind);
      else if (kind === ChangeKind.RemoveRanges) this.#removeRanges();
      else if (kind === ChangeKind.Install) this.#install();
      else if (changesElements(kind)) this.#changeCollection(kind);
      else this.#changeNode(kind);
    }
    this.#endState(end);
  }
  /** The changes of a new collection have ended. While the memory is full, the collection becomes cold. */
  #endState(end: number): void {
    const start = this.#stateStart;
    if (start === 0) return;
    this.#stateStart = 0;
    if (!this.#engine.eviction.keepsValuesCold() || this.#dataset === this.#engine.staging) return;
    const { keyspace } = this.#dataset;
    const id = this.#find();
    if (id === 0 || keyspace.records.isString(id) || !keyspace.records.canBecomeCold(id)) return;
    leaveInFile(keyspace, id, this.#address + start, end - start);
  }

  /** Adds the elements in `state`, the full state of the key `id`, which has none yet. */
  addElements(dataset: Dataset, id: number, state: Uint8Array): void {
    const input = this.#input = new ChangeInput(state);
    this.#dataset = dataset;
    [this.#id, this.#count, this.#isFound] = [id, 0, true];
    while (input.offset < input.end) {
      const kind = input.byte();
      if (kind === ChangeKind.Create) input.byte();
      else if (kind === ChangeKind.Expire) this.#input.time();
      else this.#changeCollection(kind);
    }
  }

  /** Applies a part of a live copy to the key `name`. Returns its id; 0 if the earlier parts are missing. */
  addPart(dataset: Dataset, name: Uint8Array, part: Uint8Array): number {
    const input = this.#input = new ChangeInput(part);
    const { keyspace } = this.#dataset = dataset;
    if (part[0] === ChangeKind.Create) {
      input.byte();
      keyspace.delete(name);
      keyspace.create(name, input.byte() as KeyType);
    }
    const id = keyspace.peek(name);
    [this.#id, this.#count, this.#isFound] = [id, keyspace.count, true];
    while (id !== 0 && input.offset < input.end) {
      const kind = input.byte();
      if (kind === ChangeKind.Expire) keyspace.setExpiry(id, input.time());
      else this.#changeCollection(kind);
    }
    return id;
  }

  // ---- Keys
  #select(): void {
    this.#keyStart = this.#input.skip();
    this.#keyEnd = this.#input.offset;
    this.#isFound = false;
  }
  /** The name of the selected key, borrowed. */
  get #key(): Uint8Array {
    return this.#input.bytes.subarray(this.#keyStart, this.#keyEnd);
  }
  /** Returns the id of the selected key; 0 if it doesn't exist. */
  #find(): number {
    if (this.#isFound) return this.#id;
    const { keyspace } = this.#dataset;
    this.#id = keyspace.findRange(this.#input.bytes, this.#keyStart, this.#keyEnd);
    this.#count = keyspace.count;
    this.#isFound = true;
    return this.#id;
  }

  /** Applies a `String` change. This is the fast path, because most changes are of this kind. */
  #setString(): void {
    const input = this.#input;
    const form = input.byte() as StringForm;
    const address = this.#address + input.offset;
    const start = this.#input.skip();
    const end = input.offset;
    const hasExpiry = end < input.end && input.bytes[end] === ChangeKind.Expire;
    if (hasExpiry) input.byte();
    const expiresAt = hasExpiry ? this.#input.time() : 0;
    this.#isFound = false;

    const { bytes } = input;
    const { strings, keyspace, index } = this.#dataset;
    const { records } = keyspace;
    const { tables, table } = index;
    const isCold = end - start > COLD_BYTES_MIN && this.#engine.eviction.keepsValuesCold();
    const hash = hashOf(bytes, this.#keyStart, this.#keyEnd);
    let id = tables.find(table, hash, bytes, this.#keyStart, this.#keyEnd);
    if (id !== 0 && (isCold || records.typeOf(id) !== KeyType.String)) {
      keyspace.remove(id);
      id = 0;
    }
    if (isCold) id = strings.createCold(this.#key, form, end - start, address);
    else {
      if (id === 0) {
        const usage = this.#engine.usage.first();
        id = records.create(hash, bytes, this.#keyStart, this.#keyEnd, KeyType.String, end - start, usage);
        tables.add(table, id);
      }
      records.writeString(id, bytes, start, end, form);
      keyspace.changes.string(id, form, 0, bytes, start, end);
    }
    if (index.expiryOf(id) !== expiresAt) keyspace.setExpiry(id, expiresAt);
  }

  #changeKey(kind: number): void {
    const { keyspace, removal, moves, strings } = this.#dataset;
    const id = this.#find();
    // The change may give the key another id.
    this.#isFound = false;
    switch (kind) {
      case ChangeKind.StringPart: {
        const offset = this.#input.number();
        const bytes = this.#input.borrow();
        if (id !== 0) strings.patch(this.#key, id, offset, bytes);
        return;
      }
      case ChangeKind.Create: {
        this.#stateStart = this.#input.offset - 1;
        const type = this.#input.byte() as KeyType;
        if (id !== 0) keyspace.remove(id);
        keyspace.create(this.#key, type);
        return;
      }
      case ChangeKind.Item: {
        const [flags, marks, cas] = [this.#input.number(), this.#input.number(), this.#input.number()];
        return this.#engine.items.restore(this.#key, this.#input.borrow(), flags, marks, cas);
      }
      case ChangeKind.Expire: {
        const expiresAt = this.#input.time();
        if (id !== 0) keyspace.setExpiry(id, expiresAt);
        return;
      }
      case ChangeKind.Remove:
        if (id !== 0) keyspace.remove(id);
        return;
      case ChangeKind.Rename: {
        const name = this.#input.borrow();
        if (id !== 0) moves.rename(id, name);
        else keyspace.delete(name);
        return;
      }
      case ChangeKind.Move: {
        const target = this.#engine.dataset(this.#input.number());
        if (id !== 0) target.moves.move(keyspace, id);
        return;
      }
      case ChangeKind.Clear:
        return removal.clear();
      case ChangeKind.Swap:
        return moves.swap(this.#engine.dataset(this.#input.number()).keyspace);
    }
  }

  #install(): void {
    const id = this.#find();
    const { keyspace, moves } = this.#engine.dataset(this.#input.number());
    const name = this.#input.borrow();
    if (id !== 0) moves.install(this.#dataset.keyspace, id, name);
    else keyspace.delete(name);
    this.#isFound = false;
  }

  /** Deletes ranges eagerly. No client is waiting during startup, so no tombstone is needed. */
  #removeRanges(): void {
    const keys = KeySelection.decode(this.#input.borrow());
    const { keyspace, listing, number } = this.#dataset;
    listing.scanIds(0, Infinity, (id) => selects(keys, keyspace.records, id, number) && keyspace.remove(id));
    this.#isFound = false;
  }

  // ---- Elements
  #changeCollection(kind: number): void {
    if (kind <= ChangeKind.Trim || kind === ChangeKind.FieldExpiry) this.#changeElements(kind);
    else if (kind >= ChangeKind.Position && kind <= ChangeKind.NextPosition) this.#changeArray(kind);
    else this.#changeStream(kind);
  }
  #changeElements(kind: number): void {
    const { hashes, sets, sortedSets, lists, keyspace } = this.#dataset;
    const id = this.#find();
    const exists = id !== 0;
    const input = this.#input;
    const { bytes } = input;
    let count = this.#count;
    switch (kind) {
      case ChangeKind.Field: {
        const name = this.#input.skip();
        const nameEnd = input.offset;
        const value = this.#input.skip();
        if (exists && hashes.setRange(id, bytes, name, nameEnd, bytes, value, input.offset)) count++;
        break;
      }
      case ChangeKind.FieldExpiry: {
        const expiresAt = this.#input.time();
        const name = this.#input.borrow();
        if (exists && expiresAt === FIELD_PLACE_TIME) hashes.moveLast(id, name);
        else if (exists) hashes.setExpiry(id, name, expiresAt);
        break;
      }
      case ChangeKind.Member: {
        const member = this.#input.skip();
        if (exists && sets.add(id, bytes, member, input.offset)) count++;
        break;
      }
      case ChangeKind.Score: {
        const score = this.#input.double();
        const member = this.#input.skip();
        if (!exists) break;
        const record = sortedSets.member(id, bytes, member, input.offset);
        if (record !== 0) sortedSets.setScore(id, record, score);
        else {
          sortedSets.add(id, score, bytes, member, input.offset);
          count++;
        }
        break;
      }
      case ChangeKind.RemoveElement: {
        const name = this.#input.borrow();
        if (!exists) break;
        const type = keyspace.records.typeOf(id);
        // A live copy also removes members that it hasn't added.
        if ((type === KeyType.Hash ? hashes : type === KeyType.Set ? sets : sortedSets).delete(id, name)) count--;
        break;
      }
      case ChangeKind.Push: {
        const end = input.byte() as End;
        const value = this.#input.skip();
        if (!exists) break;
        lists.push(id, end, bytes, value, input.offset);
        count++;
        break;
      }
      case ChangeKind.Pop: {
        const end = input.byte() as End;
        const popped = this.#input.number();
        if (!exists) break;
        lists.drop(id, popped, end);
        count -= popped;
        break;
      }
      case ChangeKind.SetElement: {
        const index = this.#input.number();
        const value = this.#input.borrow();
        if (exists) lists.set(id, count, index, value);
        break;
      }
      case ChangeKind.InsertElement: {
        const before = input.byte() === 1;
        const pivot = this.#input.borrow();
        const value = this.#input.borrow();
        if (exists && lists.insert(id, count, pivot, before, value)) count++;
        break;
      }
      case ChangeKind.RemoveEqual: {
        const end = input.byte() as End;
        const limit = this.#input.number();
        const value = this.#input.borrow();
        if (exists) count -= lists.remove(id, count, value, limit, end);
        break;
      }
      case ChangeKind.Trim: {
        const [from, to] = [this.#input.number(), this.#input.number()];
        if (!exists) break;
        lists.trim(id, count, from, to);
        count = to - from + 1;
        break;
      }
    }
    this.#setCount(count);
  }
  /** A key without elements stays: the same command may add others, or remove the key. */
  #setCount(count: number): void {
    if (this.#id === 0 || count === this.#count) return;
    this.#dataset.keyspace.setLength(this.#id, count);
    this.#count = count;
  }

  #changeArray(kind: number): void {
    const { arrays } = this.#dataset;
    const id = this.#find();
    const position = this.#input.bigInteger();
    if (kind === ChangeKind.Position) {
      const value = this.#input.borrow();
      if (id !== 0 && arrays.set(id, position, value)) this.#setCount(this.#count + 1);
    } else if (kind === ChangeKind.RemovePositions) {
      const last = this.#input.bigInteger();
      if (id !== 0) this.#setCount(this.#count - arrays.remove(id, position, last));
    } else if (id !== 0) arrays.setNext(id, position);
  }

  // ---- Streams
  #changeStream(kind: number): void {
    const { streams, groups } = this.#dataset;
    const id = this.#find();
    const exists = id !== 0;
    const input = this.#input;
    switch (kind) {
      case ChangeKind.Entry: {
        const entry = readIdBytes(input.bytes, input.take(ID_BYTES), this.#entryId);
        const start = input.skip();
        if (!exists) break;
        streams.insertEncoded(id, entry, input.bytes, start, input.offset);
        return this.#setCount(this.#count + 1);
      }
      case ChangeKind.RemoveEntry: {
        const entry = this.#input.streamId();
        if (exists && streams.remove(id, entry)) this.#setCount(this.#count - 1);
        return;
      }
      case ChangeKind.RemoveFirstEntries: {
        const count = this.#input.number();
        if (!exists) break;
        streams.removeFirst(id, count);
        return this.#setCount(this.#count - count);
      }
      case ChangeKind.StreamMetadata: {
        const metadata = { lastId: input.streamId(), deletedId: input.streamId(), added: input.number() };
        if (exists) streams.setMetadata(id, metadata);
        return;
      }
      case ChangeKind.Group: {
        const group: ConsumerGroup = {
          name: byteString.read(input),
          lastId: this.#input.streamId(),
          readCount: readOptional(this.#input.number()),
        };
        if (exists) groups.putGroup(id, group);
        return;
      }
      case ChangeKind.RemoveGroup: {
        const name = this.#input.borrow();
        if (exists) groups.deleteGroup(id, name);
        return;
      }
      case ChangeKind.Consumer: {
        const group = this.#input.borrow();
        const [name, seenAt] = [byteString.read(input), this.#input.time()];
        if (exists) groups.putConsumer(id, group, { name, seenAt, activeAt: this.#activeAt ?? seenAt });
        this.#activeAt = seenAt >= ACTIVE_TIME_OFFSET + NEVER_ACTIVE ? seenAt - ACTIVE_TIME_OFFSET : undefined;
        return;
      }
      case ChangeKind.RemoveConsumer: {
        const [group, name] = [this.#input.borrow(), this.#input.borrow()];
        if (exists) groups.deleteConsumer(id, group, name);
        return;
      }
      case ChangeKind.Pending:
      case ChangeKind.Released: {
        const group = this.#input.borrow();
        const entry = {
          id: this.#input.streamId(),
          consumer: kind === ChangeKind.Pending ? byteString.read(input) : undefined,
          deliveredAt: this.#input.time(),
          deliveries: this.#input.number(),
        };
        if (exists) groups.putPending(id, group, entry);
        return;
      }
      case ChangeKind.RemovePending: {
        const group = this.#input.borrow();
        const entry = this.#input.streamId();
        if (exists) groups.deletePending(id, group, entry);
        return;
      }
      case ChangeKind.ProducerMetadata: {
        const metadata = {
          seconds: input.number(),
          tagsMax: input.number(),
          added: input.number(),
          duplicates: input.number(),
        };
        if (exists) streams.producers.setMetadata(id, metadata);
        return;
      }
      case ChangeKind.Tag: {
        const [producer, tag, entry] = [input.borrow(), input.borrow(), input.streamId()];
        if (exists) streams.producers.add(id, producer, tag, entry);
        return;
      }
      case ChangeKind.RemoveTags: {
        const [producer, count] = [input.borrow(), input.number()];
        if (exists) streams.producers.removeOldest(id, producer, count);
        return;
      }
      default:
        throw new BinaryError(`unknown change ${kind}`);
    }
  }

  // ---- Changes that belong to no key: see node_changes.ts
  #changeNode(kind: number): void {
    const { libraries, items } = this.#engine;
    const logs = this.#logs!;
    const input = this.#input;
    switch (kind) {
      case ChangeKind.Library:
        return libraries.put(decode(input.borrow()), input.borrow());
      case ChangeKind.RemoveLibrary:
        return libraries.delete(decode(input.borrow()));
      case ChangeKind.ItemMetadata:
        return items.restoreMetadata(input.number(), input.number());
      case ChangeKind.LogState:
        return logs.restoreState(input.number(), input.number(), input.borrow());
      case ChangeKind.LogEntry:
      case ChangeKind.SharedLogEntry: {
        const [replicaSet, position] = [input.number(), input.number()];
        const address = this.#address + input.offset;
        input.skip();
        return logs.restoreEntry(replicaSet, position, address, kind === ChangeKind.SharedLogEntry);
      }
      case ChangeKind.TrimLog:
        return logs.trim(input.number(), input.number(), input.number());
      case ChangeKind.RemoveLog:
        return logs.delete(input.number());
      default:
        throw new BinaryError(`unknown change ${kind}`);
    }
  }
}

function changesElements(kind: number): boolean {
  return (kind >= ChangeKind.Field && kind <= ChangeKind.RemovePending) ||
    (kind >= ChangeKind.FieldExpiry && kind <= ChangeKind.RemoveTags);
}

/** 0 stands for undefined. */
function readOptional(value: number): number | undefined {
  return value === 0 ? undefined : value - 1;
}

const TIME_BYTES = 7;
const DOUBLE_BYTES = 8;
const ID_BYTES = 16;
const double = new DataView(new ArrayBuffer(DOUBLE_BYTES));
const doubleBytes = new Uint8Array(double.buffer);

/** Reads the fields of changes: see change_buffer.ts. */
class ChangeInput extends BinaryReader {
  /** Skips a length-prefixed byte string, which then ends at `offset`. Returns its start. */
  skip(): number {
    return this.take(integer.read(this));
  }
  /** Reads a length-prefixed byte string. The result is borrowed. */
  borrow(): Uint8Array {
    const start = this.skip();
    return this.bytes.subarray(start, this.offset);
  }
  number(): number {
    return integer.read(this);
  }
  bigInteger(): bigint {
    return BigInt(this.number()) << 32n | BigInt(this.number());
  }
  time(): number {
    return readFixed(this.bytes, this.take(TIME_BYTES));
  }
  double(): number {
    const start = this.take(DOUBLE_BYTES);
    copyBytes(this.bytes, start, this.offset, doubleBytes, 0);
    return double.getFloat64(0);
  }
  streamId(): StreamId {
    const start = this.take(ID_BYTES);
    return idOfBytes(this.bytes.subarray(start));
  }
}
