/**
 * Stores the replication logs of this node in the data file, as changes in the same batches as the data. So after a
 * crash, the data is exactly what the log has produced, and the replica continues where it was.
 *
 * A power failure can remove the last batches, and with them entries and promises that other replicas rely on. So each
 * state says whether the file is *durable*: whether all that the replica has told others is fsynced. That is so with
 * `data_store_sync: full`, and after a clean shutdown. With any other state, the replica keeps its vote only if the
 * seal (seal.ts) shows that nothing was lost. A copy of the files may be old, so it has no vote whatever its states
 * say. A snapshot of the volume looks like the originals after a reboot, so then the vote waits for the peers' word
 * (replication/replica/follower/witnesses.ts).
 *
 * Only the addresses of entries are kept in memory: a replica has the entries itself while it runs.
 */
import { added, BinaryReader, type Codec, flag, integer, list, struct } from "../../../lib/binary_codec.ts";
import { type ByteRange, ByteWriter, NO_BYTES } from "../../../lib/bytes.ts";
import { LARGE_BYTES } from "../../../lib/large_buffers.ts";
import { NumberQueue } from "../../../lib/number_queue.ts";
import { epochStart, logBase } from "../../../effects/log_codec.ts";
import {
  type LogPosition,
  type ReplicaState,
  type StoredReplica,
  WITHOUT_VOTE,
} from "../../../effects/replica_datastore.ts";
import type { BatchWriter } from "./batch_writer.ts";
import { FileDamage } from "./damage.ts";
import type { DataFile } from "./data_file.ts";
import { type FileAddresses, slotOfAddress } from "./file_addresses.ts";
import type { FileCondition } from "./file_condition.ts";
import type { NodeChanges } from "./node_changes.ts";
import type { Provenance } from "./seal.ts";
import { joinEntry } from "./shared_values.ts";

/** -1 stands for no epoch, and is written as 0. */
const epochOrNone: Codec<number> = {
  write: (value, out) => integer.write(value + 1, out),
  read: (input) => integer.read(input) - 1,
};

const stateCodec = struct<Omit<ReplicaState, "isSuspended" | "counts" | "absent">>({
  promised: integer,
  candidateFor: epochOrNone,
  knowsPromises: flag,
  canVote: flag,
  isConsistent: flag,
  isCopying: flag,
  lateEntries: integer,
  epochs: list(epochStart),
  base: logBase,
});

/** What follows the state: two flags, of which files of 0.4 have one and earlier ones none, and since 0.8 the counts. */
const addedFlag = added(flag);
const witnessCodec = added(struct({ isSuspended: flag, counts: list(integer), absent: list(integer) }));

interface StoredState {
  readonly state: ReplicaState;
  readonly isDurable: boolean;
  /** False in files from before 0.5, which have no seal. */
  readonly isSealed: boolean;
}

function readState(bytes: Uint8Array): StoredState {
  const input = new BinaryReader(bytes);
  const state = stateCodec.read(input);
  const [isDurable, isSealed] = [addedFlag.read(input) === true, addedFlag.read(input) === true];
  return { state: { ...state, ...witnessCodec.read(input) }, isDurable, isSealed };
}

interface StoredLog {
  /** The replica's state in its binary form; empty if it is unknown. */
  state: Uint8Array;
  /** The entries follow this position. */
  after: number;
  /**
   * The address of each entry in the file, negated if it refers to values (shared_values.ts). 0 while the file is read,
   * if the entry comes later.
   */
  readonly addresses: NumberQueue;
}

/** Entries that `move` looks at in a step, and the bytes after which a step ends. */
const STEP_ENTRIES = 100;
const STEP_BYTES = 2 ** 20;
/** The cluster map is stored as the state of a log with this id. */
const MAP = 2 ** 16;
/** Stored as `after` of the map. Files of 0.4 have 0. `Copied`: the vote in the map may be an old one. */
const MapMark = { Unsealed: 0, Sealed: 1, Copied: 2 } as const;

/** Writes changes that remove the logs of all shards. The cluster map stays. */
export function recordRemovalOfLogs(changes: NodeChanges): void {
  for (let replicaSet = 0; replicaSet < MAP; replicaSet++) changes.removeLog(replicaSet);
}

export class StoredLogs {
  /** The logs by the id of their shard. */
  readonly #logs = new Map<number, StoredLog>();
  /** The logs that running replicas have in memory. Compaction copies their entries from there. */
  readonly #inMemory = new Map<number, LogPosition>();
  readonly #changes: NodeChanges;
  readonly #writer: BatchWriter;
  readonly #addresses: FileAddresses;
  readonly #condition: FileCondition;
  readonly #out = new ByteWriter(1024);
  /** Number of entries in each segment of the file, by its slot. */
  readonly #live = new Int32Array(256);
  #isDurable = false;
  /** Something has changed since the start. Until then, the file stays as it is: the node may still refuse it. */
  #isInUse = false;
  #isSealed = false;
  #isMapCopied = false;

  constructor(changes: NodeChanges, file: DataFile) {
    this.#changes = changes;
    this.#writer = file.writer;
    this.#addresses = file.addresses;
    this.#condition = file.condition;
  }

  /** The shards that have a log. */
  get replicaSets(): readonly number[] {
    return [...this.#logs].filter(([id, { state }]) => id !== MAP && state.length > 0).map(([id]) => id);
  }
  /** The cluster map; empty if there is none. A change is fsynced at the end of the tick. */
  get map(): Uint8Array {
    return this.#logs.get(MAP)?.state ?? NO_BYTES;
  }
  set map(map: Uint8Array) {
    if (map.length > 0) this.create(MAP, this.#isMapCopied ? MapMark.Copied : MapMark.Sealed, map);
    else this.delete(MAP);
    this.#writer.flushTick();
  }
  /** False if the files may be a copy or a snapshot, so that the map's vote may be outdated (`MapStore.isDurable`). */
  get isMapDurable(): boolean {
    return !this.#isMapCopied;
  }
  /** Marks the vote in the cluster map as current again (`MapStore.confirmVote`). */
  confirmMap(): void {
    if (!this.#isMapCopied) return;
    this.#isMapCopied = false;
    this.#rewriteMap();
  }
  #rewriteMap(): void {
    const { map } = this;
    if (map.length > 0) this.map = map;
  }

  /** Loads a replica's state and entries; undefined if none are stored. `inMemory` is the log that will hold them. */
  load(replicaSet: number, inMemory?: LogPosition): StoredReplica | undefined {
    if (inMemory !== undefined) this.#inMemory.set(replicaSet, inMemory);
    const log = this.#logs.get(replicaSet);
    if (log === undefined || log.state.length === 0) return undefined;
    try {
      const entries = Array.from({ length: log.addresses.length }, (_, i) => this.#read(log.addresses.at(i)));
      return { state: readState(log.state).state, after: log.after, entries };
    } catch (error) {
      if (!(error instanceof FileDamage)) throw error;
      this.#condition.onLoss?.(error, true);
      return undefined;
    }
  }
  /** The result is borrowed. */
  #entryAt(replicaSet: number, position: number, address: number): ByteRange {
    const log = this.#inMemory.get(replicaSet);
    if (log !== undefined && position > log.after && position <= log.end) return log.rangeAfter(position - 1, 0);
    try {
      const bytes = this.#read(address);
      return { bytes, start: 0, end: bytes.length };
    } catch (error) {
      if (error instanceof FileDamage) this.#condition.onLoss?.(error, true);
      throw error;
    }
  }
  #read(address: number): Uint8Array {
    const bytes = this.#addresses.readBytes(Math.abs(address));
    return address > 0
      ? bytes
      : joinEntry(bytes, (distance, length) => this.#addresses.readShared(-address - distance, length));
  }

  saveState(replicaSet: number, state: ReplicaState, isUrgent = false): void {
    const log = this.#logs.get(replicaSet);
    // Others rely on the keys that a log begins with. Without its first state, the replica would seem to have none.
    if (log === undefined || (isUrgent && this.#isDurable)) this.#writer.flushTick();
    this.create(replicaSet, log?.after ?? 0, this.#encode(state));
  }
  #encode(state: ReplicaState, isDurable = this.#isDurable): Uint8Array {
    const out = this.#out;
    out.clear();
    stateCodec.write(state, out);
    addedFlag.write(isDurable, out);
    addedFlag.write(true, out);
    const { isSuspended = false, counts = [], absent = [] } = state;
    if (isSuspended || counts.length + absent.length > 0) witnessCodec.write({ isSuspended, counts, absent }, out);
    return out.bytes.subarray(0, out.length);
  }
  /**
   * Revokes the votes of replicas that may have lost writes, and returns the reason if a vote was revoked. Suspends
   * them if the files may be a snapshot. Call it once, after the file has been loaded. `isCut`: it ended with an
   * invalid batch.
   */
  revokeUnsafeVotes(provenance: Provenance, isCut: boolean): string | undefined {
    const states = this.#states();
    const mark = this.#logs.get(MAP)?.after ?? MapMark.Unsealed;
    const needsSeal = states.length > 0 ? states.some(({ isSealed }) => isSealed) : mark !== MapMark.Unsealed;
    const isCopy = provenance === "outdated" || (provenance === "unknown" && needsSeal);
    this.#isMapCopied = isCopy || mark === MapMark.Copied || (needsSeal && provenance !== "complete");
    let isRevoked = false;
    for (const { replicaSet, state, isDurable, isSealed } of states) {
      if (isSealed && provenance === "complete") continue;
      const hasVote = state.canVote || state.isSuspended === true;
      const isSafe = isDurable && !isCopy;
      if (isSafe && !hasVote) continue;
      this.restoreState(replicaSet, 0, this.#encode({ ...state, ...WITHOUT_VOTE, isSuspended: isSafe }, isSafe));
      isRevoked ||= hasVote && !isSafe;
    }
    if (!isRevoked) return undefined;
    if (isCut) return "its last write is incomplete or damaged";
    return isCopy
      ? "it is a copy, or was changed while the node was down"
      : "unclean shutdown, and a power failure can't be ruled out";
  }
  /** Sets whether everything that replicas tell their peers is fsynced first. The change is fsynced with this tick. */
  setDurable(isDurable: boolean): void {
    this.#isDurable = isDurable;
    if (!this.#isInUse) return;
    for (const stored of this.#states()) {
      if (stored.isDurable === isDurable) continue;
      this.saveState(stored.replicaSet, stored.state);
      this.#writer.flushTick();
    }
  }
  /** To be called before changes are committed. */
  use(): void {
    if (this.#isInUse) return;
    this.#isInUse = true;
    // The seal vouches for the states in the file, which may still have votes that were revoked at startup.
    for (const { replicaSet, state } of this.#states()) this.saveState(replicaSet, state);
    this.#rewriteMap();
  }
  #states() {
    return this.replicaSets.map((replicaSet) => ({ replicaSet, ...readState(this.#logs.get(replicaSet)!.state) }));
  }
  /** Stores the state in its binary form. `after` matters only for a new log. */
  create(replicaSet: number, after: number, state: Uint8Array): void {
    this.restoreState(replicaSet, after, state);
    this.#changes.logState(replicaSet, after, state);
    if (!this.#isInUse || this.#isSealed) return;
    this.#isSealed = true;
    this.#writer.sealTick();
  }
  /** Appends the entry `bytes[start, end)`, or replaces the entry at `position`. */
  saveEntry(replicaSet: number, position: number, bytes: Uint8Array, start = 0, end: number = bytes.length): void {
    const index = this.#changes.logEntry(replicaSet, position, bytes, start, end);
    this.restoreEntry(replicaSet, position, this.#addresses.addressOf(Math.abs(index)), index < 0);
  }
  /** Keeps only the entries at positions `(after, end]`. */
  trim(replicaSet: number, after: number, end: number): void {
    const log = this.#logs.get(replicaSet);
    if (log === undefined) return;
    this.#changes.trimLog(replicaSet, after, end);
    const length = Math.min(log.addresses.length, Math.max(0, end - log.after));
    this.#keep(log, Math.min(length, Math.max(0, after - log.after)), length);
    log.after = after;
  }
  /** Keeps only the addresses at the indexes `[start, end)`. */
  #keep({ addresses }: StoredLog, start: number, end: number): void {
    for (let i = 0; i < start; i++) this.#count(addresses.at(i), -1);
    for (let i = end; i < addresses.length; i++) this.#count(addresses.at(i), -1);
    addresses.keep(start, end);
  }
  delete(replicaSet: number): void {
    this.#inMemory.delete(replicaSet);
    const log = this.#logs.get(replicaSet);
    if (log === undefined) return;
    this.#changes.removeLog(replicaSet);
    this.#keep(log, 0, 0);
    this.#logs.delete(replicaSet);
  }

  // ---- Reading the file
  restoreState(replicaSet: number, after: number, state: Uint8Array): void {
    const log = this.#logs.get(replicaSet);
    if (log !== undefined && replicaSet !== MAP) log.state = state.slice();
    else this.#logs.set(replicaSet, { state: state.slice(), after, addresses: new NumberQueue() });
  }
  restoreEntry(replicaSet: number, position: number, address: number, isShared: boolean): void {
    let log = this.#logs.get(replicaSet);
    if (log === undefined) {
      log = { state: NO_BYTES, after: position - 1, addresses: new NumberQueue() };
      this.#logs.set(replicaSet, log);
    }
    // The entry has already been trimmed.
    if (position <= log.after) return;
    const index = position - log.after - 1;
    this.#count(log.addresses.at(index), -1);
    log.addresses.set(index, isShared ? -address : address);
    this.#count(address, 1);
  }
  #count(address: number, difference: number): void {
    if (address !== 0) this.#live[slotOfAddress(Math.abs(address))]! += difference;
  }

  // ---- Segments of the file
  /** The size of the running replicas' entries. */
  get bytes(): number {
    return this.#inMemory.values().reduce((sum, { bytes }) => sum + bytes, 0);
  }
  /** Number of entries in the segment `slot`. */
  liveIn(slot: number): number {
    return this.#live[slot]!;
  }
  /** Writes the states to the file again. */
  record(): void {
    for (const [replicaSet, { after, state }] of this.#logs) this.#changes.logState(replicaSet, after, state);
  }
  /**
   * Copies the entries of the segments that `isCompacted` names to the end of the file, in steps. A large entry
   * waits for the steps of `expect`.
   */
  *move(isCompacted: (slot: number) => boolean, expect: (bytes: number) => Generator<void>): Generator<void> {
    let bytes = 0;
    for (const [replicaSet, log] of this.#logs) {
      let expected = 0;
      for (let position = log.after + 1; position <= log.after + log.addresses.length; position++) {
        const address = log.addresses.at(position - log.after - 1);
        if (address === 0) continue;
        if (isCompacted(slotOfAddress(Math.abs(address)))) {
          const entry = this.#entryAt(replicaSet, position, address);
          if (entry.end - entry.start >= LARGE_BYTES && expected !== position) {
            // The log can change meanwhile, so the position is looked up again.
            expected = position--;
            yield* expect(entry.end - entry.start);
            continue;
          }
          this.saveEntry(replicaSet, position, entry.bytes, entry.start, entry.end);
          bytes += entry.end - entry.start;
        }
        if (position % STEP_ENTRIES !== 0 && bytes < STEP_BYTES) continue;
        bytes = 0;
        yield;
      }
    }
    yield;
  }
}
