/**
 * A node's journal in its Memcached server: one item with the record of each shard (core/storage/replica_journal.ts).
 *
 *     primary    journal | the writes of a tick
 *     follower   journal | a batch of entries | journal
 *
 * Memcached has no transactions, so a node that is killed can leave any prefix of this. The journal before the writes
 * names their keys. Only the one after a follower's batch claims its entries, and its reply acknowledges them. A primary
 * can claim its writes in advance, because it acknowledges none that its server hasn't executed.
 *
 * The server can evict or flush the item. The position of its data is then unknown, until the next journal.
 */
import type { EntryId } from "../../../core/effects/effect.ts";
import type { LogPosition, StoredReplica } from "../../../core/effects/replica_datastore.ts";
import { BinaryError, BinaryReader, byteString, integer } from "../../../core/lib/binary_codec.ts";
import { ByteWriter } from "../../../core/lib/bytes.ts";
import { readRecord, ReplicaJournal } from "../../../core/storage/replica_journal.ts";
import type { Random } from "../../../core/system/random.ts";
import { JOURNAL_KEY, writeRequest } from "./own_items.ts";
import type { ServerLink } from "./server_link.ts";

export class ShardJournal extends ReplicaJournal {
  /** True from when a batch of entries is announced, until all its commands are sent. */
  isApplying = false;
  /** The entries that the server had got before that batch. */
  #complete: readonly EntryId[] = [];

  override onLogChanged(): void {
    super.onLogChanged();
    if (!this.isApplying) this.#complete = this.log.sent(0);
  }
  protected override sentEntries(): readonly EntryId[] {
    return this.isApplying ? this.#complete : this.#complete = super.sentEntries();
  }
}

export class Journal {
  /** False until the cluster version allows the item, or the server is found to have it. */
  isStored = false;
  readonly #link: ServerLink;
  readonly #random: Random;
  readonly #shards = new Map<number, ShardJournal>();
  /** The last record of each shard, including those that no replica has loaded yet. */
  readonly #records = new Map<number, Uint8Array>();
  readonly #out = new ByteWriter(1024);
  /** The shards whose records the node found at its start. */
  #found: readonly number[] = [];
  #state: "unread" | "open" | "closed" = "unread";
  #isDue = false;

  constructor(link: ServerLink, random: Random) {
    this.#link = link;
    this.#random = random;
    link.beforeHeld = () => void (this.#isDue && this.#write());
  }

  // ---- The connection
  /**
   * Takes the item that a new connection has found. It counts only on the first one: commands of an earlier connection
   * may still be waiting in the server, which can't close it. Returns true if the replicas must load their state again.
   */
  opened(item: Uint8Array): boolean {
    const records = this.#state === "unread" ? readItem(item) : new Map<number, Uint8Array>();
    const isLate = records.size > 0 && this.#shards.size > 0;
    if (isLate) this.#shards.clear();
    for (const [replicaSet, record] of records) this.#records.set(replicaSet, record);
    this.#found = [...records].filter(([, record]) => readRecord(record) !== undefined).map(([id]) => id);
    this.#state = "open";
    this.isStored ||= item.length > 0;
    if (item.length > 0) this.#schedule();
    return isLate;
  }
  closed(): void {
    this.#state = "closed";
    this.#shards.clear();
    this.#records.clear();
    this.#found = [];
  }

  // ---- Replication logs
  get storedLogs(): readonly number[] | undefined {
    return this.#state === "unread" ? undefined : this.#found;
  }
  /** Undefined until the shard's replica has loaded its state. */
  shard(replicaSet: number): ShardJournal | undefined {
    return this.#shards.get(replicaSet);
  }
  load(replicaSet: number, log: LogPosition): StoredReplica | undefined {
    const current = this.#shards.get(replicaSet);
    if (current !== undefined) return current.replaceLog(log);
    this.#shards.set(replicaSet, new ShardJournal(log, this.#random.below(2 ** 32)));
    const record = this.#records.get(replicaSet);
    return record && readRecord(record);
  }
  /** To be called when the replication log has changed in any way other than by appending entries. */
  logChanged(shard: ShardJournal | undefined): void {
    if (shard === undefined) return;
    shard.onLogChanged();
    shard.isDue = true;
    this.#schedule();
  }
  /** Writes the item again, in case the server has evicted or flushed it. */
  renew(): void {
    for (const shard of this.#shards.values()) this.logChanged(shard);
  }
  deleteLogs(except?: ReadonlySet<number>): void {
    for (const replicaSet of [...this.#records.keys(), ...this.#shards.keys()]) {
      if (except?.has(replicaSet)) continue;
      this.#shards.delete(replicaSet);
      if (this.#records.delete(replicaSet)) this.#schedule();
    }
    this.#found = this.#found.filter((replicaSet) => except?.has(replicaSet));
  }

  // ---- Writes
  /** Call it after adding the keys of a write to `shard`, and before sending it. Later call `shard.answered`. */
  willWrite(shard: ShardJournal): void {
    shard.sent();
    shard.isDue = true;
    this.#schedule();
  }
  /** Ends a batch of entries. `done` is called when the server has executed it, or with false after a failure. */
  endBatch(shard: ShardJournal | undefined, done: (isAnswered: boolean) => void): void {
    this.#link.release();
    if (shard !== undefined) {
      shard.isApplying = false;
      shard.isDue = true;
    }
    this.#write(done);
  }
  #schedule(): void {
    this.#isDue = true;
    this.#link.hold();
  }
  #write(done?: (isAnswered: boolean) => void): void {
    const out = this.#out;
    this.#isDue = false;
    for (const [replicaSet, shard] of this.#shards) {
      if (!shard.isDue) continue;
      out.clear();
      shard.write(out);
      // Before the first connection, a record would hide the one in the server.
      if (this.#state === "open") this.#records.set(replicaSet, out.bytes.slice(0, out.length));
    }
    if (!this.isStored || this.#state !== "open") return done && this.#link.whenAnswered(done);
    out.clear();
    for (const [replicaSet, record] of this.#records) {
      integer.write(replicaSet, out);
      byteString.write(record, out);
    }
    const request = writeRequest(JOURNAL_KEY, out.bytes.subarray(0, out.length));
    this.#link.send(request, done && ((reply) => done(reply !== undefined)));
  }
}

/** Returns the records by shard; none if the item is malformed. */
function readItem(item: Uint8Array): Map<number, Uint8Array> {
  const records = new Map<number, Uint8Array>();
  try {
    for (const input = new BinaryReader(item); input.offset < input.end;) {
      const [replicaSet, record] = [integer.read(input), byteString.read(input)];
      readRecord(record);
      records.set(replicaSet, record);
    }
  } catch (error) {
    if (!(error instanceof BinaryError)) throw error;
    records.clear();
  }
  return records;
}
