/**
 * The journal records of one replica. They contain no log entries, only which entries the server's data reflects.
 *
 *     record   id of the journal, number | version | position of the log | the last entries that were sent |
 *              names of the keys that the commands after the record may change
 *
 * A record is sent before the writes of each tick, over the same connection. So at any time the server has done
 * everything up to the position of its last record, and may have changed no keys but those that it names. That holds
 * when the node or the server dies, and also for the data of an older snapshot.
 *
 * A record names the keys of all writes that the server hasn't answered yet. It also has the position of the record
 * before it, not the current one: what was logged since then may not have reached the other replicas.
 *
 * The last entries that were sent count as applied, because they are sent together with the record. A restarted replica
 * offers them in elections, because they may have been acknowledged. And it doesn't apply them again if another replica
 * or datacenter sends them. A replica that waits for fsyncs offers only the position, because a power failure can cut
 * the writes off from their record. It acknowledges entries only once a record with their position is fsynced.
 *
 * A record can't name the keys of a script, a FLUSHDB or a command that uses two databases. So a kill during one of
 * them, or within 5 seconds of one that was the last write, can need a full resync. If only this replica has the latest
 * writes, the others resync from it instead.
 */
import { BinaryReader, type Codec, integer, list, struct } from "../lib/binary_codec.ts";
import { ByteWriter } from "../lib/bytes.ts";
import type { EntryId, KeyName } from "../effects/effect.ts";
import type { EffectList } from "../effects/effect_list.ts";
import { entryId, epochStart, keyName, logBase } from "../effects/log_codec.ts";
import type { EpochStart, LogBase } from "../effects/log_entry.ts";
import { ANY_KEY, type LogPosition, type StoredReplica, WITHOUT_VOTE } from "../effects/replica_datastore.ts";
import { RingBuffer } from "../lib/ring_buffer.ts";

/** The version of the format. Records of other versions are ignored. */
const VERSION = 2;
/** Maximum number of uncertain keys in a record. It is limited because a record is written in every tick. */
const UNCERTAIN_KEYS_MAX = 1_000;

interface Position {
  readonly end: number;
  readonly epochs: readonly EpochStart[];
  readonly base: LogBase;
  readonly uncertainKeys: readonly KeyName[];
}
const position: Codec<Position> = struct<Position>({
  end: integer,
  epochs: list(epochStart),
  base: logBase,
  uncertainKeys: list(keyName),
});
const entryIds = list(entryId);

export class ReplicaJournal {
  /** True if the node's next journal write must include a record for this replica. */
  isDue = false;
  #log: LogPosition;
  readonly #id: number;
  readonly #wrongKeys: () => readonly KeyName[];
  /** The number of the last record. */
  #number = 0;
  /** The number of the record that preceded the last write that the server has answered. */
  #answeredNumber = 0;
  /** Keys of the writes that the next record names, oldest first. */
  readonly #names = new ByteWriter(1024);
  /** How many bytes were removed from the start of `#names`. */
  #removed = 0;
  /** The writes that the server hasn't answered. */
  readonly #inFlight = new RingBuffer((capacity) => this.#grow(capacity));
  /** For each in-flight write, the end offset of its key names, including removed bytes. */
  #ends = new Float64Array(this.#inFlight.capacity);
  /** For each in-flight write, the number of the record that preceded it. */
  #numbers = new Float64Array(this.#inFlight.capacity);
  /** Where the names of the answered writes end. */
  #answeredEnd = 0;
  /** The end offset in `#names` of the last write that may have changed any key, including removed bytes. */
  #unknownWriteEnd = 0;
  #hasUnknownWrites = false;
  /** The encoded position for the next record. If empty, the log's current position is used. */
  readonly #position = new ByteWriter(256);

  /**
   * `id` must be unique among all past and present journals in this server. `wrongKeys` lists the keys whose values
   * differ from the replication log; after a restart they are uncertain.
   */
  constructor(log: LogPosition, id: number, wrongKeys: () => readonly KeyName[] = () => []) {
    this.#log = log;
    this.#id = id;
    this.#wrongKeys = wrongKeys;
  }
  get log(): LogPosition {
    return this.#log;
  }
  /** True if the given record belongs to this journal, and the server answered no write after a later record. */
  isLatest(id: number, number: number): boolean {
    return id === this.#id && number >= this.#answeredNumber;
  }

  // ---- Writes. Each begins with the names of its keys, which `sent` ends.
  /** Adds the key `bytes[start, end)`. */
  addKey(database: number, bytes: Uint8Array, start: number, end: number): void {
    integer.write(database, this.#names);
    integer.write(end - start, this.#names);
    this.#names.copy(bytes, start, end);
  }
  /** Records that the write may change any key. */
  addAllKeys(): void {
    keyName.write(ANY_KEY, this.#names);
    this.#unknownWriteEnd = this.#removed + this.#names.length;
  }
  addEffects(effects: EffectList): void {
    effects.rewind();
    while (effects.next()) {
      if (effects.hasKeys) effects.forEachKey(this.#addKey);
      else this.addAllKeys();
    }
  }
  readonly #addKey = (database: number, bytes: Uint8Array, start: number, end: number): void =>
    this.addKey(database, bytes, start, end);
  sent(): void {
    const index = this.#inFlight.append() & this.#inFlight.mask;
    this.#ends[index] = this.#removed + this.#names.length;
    this.#numbers[index] = this.#number + 1;
  }
  /** The server has answered the oldest write, and the log has its entries. */
  answered(): void {
    this.#answeredNumber = this.#numbers[this.#inFlight.headIndex]!;
    this.failed();
  }
  /** Removes the oldest write, which won't be answered. */
  failed(): void {
    this.#answeredEnd = this.#ends[this.#inFlight.headIndex]!;
    this.#inFlight.removeHead();
  }
  #grow(capacity: number): void {
    this.#ends = this.#inFlight.moved(this.#ends, new Float64Array(capacity));
    this.#numbers = this.#inFlight.moved(this.#numbers, new Float64Array(capacity));
  }

  // ---- Records
  /** True if the last record says that any key may have changed, so that a restart requires a full resync. */
  get hasUnknownWrites(): boolean {
    return this.#hasUnknownWrites;
  }
  /** To be called when the replication log has changed in any way other than by appending entries. */
  onLogChanged(): void {
    this.#position.clear();
  }
  /** Hands the journal to a new replica that takes over the same data. Returns that replica's initial state. */
  replaceLog(log: LogPosition): StoredReplica | undefined {
    const out = new ByteWriter();
    this.write(out);
    this.#log = log;
    this.onLogChanged();
    return readRecord(out.take());
  }
  /** Returns the record of a clean shutdown; undefined unless the replica has a vote and its data matches its log. */
  finish(): ByteWriter | undefined {
    const { canVote, knowsPromises, lateEntries } = this.#log.state;
    if (!canVote || !knowsPromises || lateEntries + this.#inFlight.count + this.#log.uncertainKeys.length > 0) {
      return undefined;
    }
    const out = new ByteWriter();
    this.onLogChanged();
    this.write(out);
    return out;
  }
  /** Writes the record for the writes that were sent since the last one. */
  write(out: ByteWriter): void {
    this.isDue = false;
    this.#log.saveBacklog?.();
    this.#hasUnknownWrites = this.#unknownWriteEnd > this.#removed;
    if (this.#position.length === 0) this.#notePosition();
    integer.write(this.#id, out);
    integer.write(++this.#number, out);
    out.copy(this.#position.bytes, 0, this.#position.length);
    entryIds.write(this.sentEntries(), out);
    out.copy(this.#names.bytes, 0, this.#names.length);
    this.#notePosition();
  }
  /** The last entries that a record counts as applied. */
  protected sentEntries(): readonly EntryId[] {
    return this.#log.sent(this.#inFlight.count);
  }
  /** The next record has the current position, and names the keys of all writes that aren't in the log yet. */
  #notePosition(): void {
    const { state: { epochs, isConsistent, isCopying, lateEntries }, end, baseAtEnd, uncertainKeys } = this.#log;
    const out = this.#position;
    out.clear();
    // If the data doesn't match the log, version 0 makes the record invalid.
    out.byte(isConsistent && !isCopying ? VERSION : 0);
    const wrongKeys = this.#wrongKeys();
    const uncertain = lateEntries > 0 || uncertainKeys.length + wrongKeys.length > UNCERTAIN_KEYS_MAX
      ? [ANY_KEY]
      : uncertainKeys.concat(wrongKeys);
    position.write({ end, epochs, base: baseAtEnd, uncertainKeys: uncertain }, out);
    // `| 0` keeps the value an integer for V8. Otherwise `ByteWriter.length` would become a float everywhere.
    const count = (this.#answeredEnd - this.#removed) | 0;
    this.#names.bytes.copyWithin(0, count, this.#names.length);
    this.#names.length -= count;
    this.#removed += count;
  }
}

/**
 * Decodes a record into the state of a restarted replica. Undefined if its data is incomplete. `previous`: the journal
 * of the same process, if only the server has restarted.
 */
export function readRecord(bytes: Uint8Array, previous?: ReplicaJournal): StoredReplica | undefined {
  const input = new BinaryReader(bytes);
  const [id, number] = [integer.read(input), integer.read(input)];
  const isLatest = previous?.isLatest(id, number) === true;
  if (input.byte() !== VERSION) return undefined;
  const { end, epochs, base, uncertainKeys } = position.read(input);
  const sent = entryIds.read(input);
  const keys = [...uncertainKeys];
  while (input.offset < input.end) keys.push(keyName.read(input));
  const hasUnknownWrites = keys.some(({ database }) => database === ANY_KEY.database);
  const state = {
    // The replica may have promised a later epoch that wasn't recorded, so it has no vote.
    promised: epochs.at(-1)!.epoch,
    ...WITHOUT_VOTE,
    isConsistent: true,
    isCopying: false,
    lateEntries: 0,
    epochs,
    base,
  };
  return { state, after: end, entries: [], uncertainKeys: hasUnknownWrites ? [ANY_KEY] : keys, sent, isLatest };
}

/** Restores the vote after a clean shutdown. `promised` is from the shutdown note, if that is still valid. */
export function withVote(stored: StoredReplica | undefined, promised: number | undefined): StoredReplica | undefined {
  if (stored === undefined || promised === undefined) return stored;
  return { ...stored, state: { ...stored.state, promised, knowsPromises: true, canVote: true } };
}
