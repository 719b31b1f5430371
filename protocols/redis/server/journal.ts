/**
 * A node's journal: the replication state in its Redis server (storage/replica_journal.ts), and whether the server can serve.
 *
 * Each new connection begins here. The server may have been replaced, lost its data or loaded an older snapshot, and
 * may still be running commands from the previous connection. So the journal closes that connection, waits until the
 * server accepts writes, and reads the records. Then the replicas resume from the recorded positions, which counts as a
 * restart.
 */
import { ByteWriter, decode, encode, NO_BYTES } from "../../../core/lib/bytes.ts";
import { type Clock, sleep } from "../../../core/system/clock.ts";
import type { EffectList } from "../../../core/effects/effect_list.ts";
import type { KeyName } from "../../../core/effects/effect.ts";
import type { Logger } from "../../../core/system/logger.ts";
import { IdMap } from "../../../core/lib/id_map.ts";
import type { Random } from "../../../core/system/random.ts";
import type { DatastoreStatus, LogPosition, StoredReplica } from "../../../core/effects/replica_datastore.ts";
import { type Reply, ReplyKind, type ReplySink } from "../../../core/pipeline/reply.ts";
import { KeyList, type Request } from "../../../core/pipeline/request.ts";
import { KeptEntries, withKeptEntries } from "./kept_entries.ts";
import { readRecord, ReplicaJournal, withVote } from "../../../core/storage/replica_journal.ts";
import { isRefusal, reasonOf, settingOf } from "./server_rights.ts";
import { readStopNote, runIdOf, type StopNote } from "./stop_note.ts";
import { WrittenKeys } from "./written_keys.ts";
import { LINK, MAP, type RedisJournalCodec } from "./journal_codec.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import type { WriteLink } from "./write_link.ts";
import { commandOf } from "../wire/build_request.ts";

/** Sends commands of the journal itself. */
type JournalLink = Pick<WriteLink, "ask" | "run" | "reset" | "scheduleFlush">;

export interface JournalParts {
  readonly codec: RedisJournalCodec;
  readonly clock: Pick<Clock, "after">;
  readonly random: Random;
  readonly logger: Logger;
  /** Address of the server, for the node log. */
  readonly datastore: string;
  /** Decides whether the node may use a server that has this cluster map (`MapStore.admits`). */
  admits(map: Uint8Array, note: StopNote | undefined): Promise<boolean>;
  /** Called when replicas may have diverged and need a repair. */
  onMayDiffer?(reason: string): void;
}

/** The retry interval while the server can't serve. */
const RETRY_MS = 100;

export class Journal implements DatastoreStatus, ReplySink {
  isServing = false;
  restarts = 0;
  /** Counts the `will...` calls. */
  writeCount = 0;
  /** True if the server may have a `maxmemory` limit. Without one, records are written in a faster form. */
  hasMemoryLimit = true;
  readonly writtenKeys = new WrittenKeys();
  readonly #parts: JournalParts;
  #link: JournalLink | undefined;
  /** The server's run id and the connection's client id. */
  #linkName = "";
  /** The shutdown note of the node's previous process. Set only during the first connection. */
  #note: StopNote | undefined;
  /** The records that the server had when the connection was opened, by shard. */
  #stored = new Map<string, Uint8Array>();
  readonly #journals = new IdMap<ReplicaJournal>();
  /** The replica journals of the previous connection. */
  #previous: ReadonlyMap<number, ReplicaJournal> = new Map();
  /** The entries that the server retains for each shard; undefined if its list has to be emptied. */
  readonly #kept = new Map<number, KeptEntries | undefined>();
  /** Shards whose list of entries has to be changed. */
  readonly #changedLists = new Set<number>();
  /** The lists that the server had when the node started, until the replicas have read them. */
  readonly #storedLists = new Map<number, readonly Uint8Array[]>();
  /** Shards that were written to in this tick, or whose record is due for another reason. */
  readonly #changed = new Set<number>();
  /** True if the server can store records. */
  #canStore = false;
  #hasWarned = false;
  #hasWarnedOfLink = false;
  #wasOpened = false;
  readonly #keys = new KeyList();
  readonly #record = new ByteWriter(1024);

  constructor(parts: JournalParts) {
    this.#parts = parts;
  }

  /** True if the server has refused to store records. */
  get isRefused(): boolean {
    return this.#wasOpened && !this.#canStore;
  }

  // ---- The connection
  /** Initializes a new connection. Replicas send no commands until the promise settles. */
  async opened(link: JournalLink): Promise<void> {
    this.#link = link;
    const { clock } = this.#parts;
    const identity = runIdOf(await link.ask(commandOf("INFO", "server")));
    const id = await link.ask(commandOf("CLIENT", "ID"));
    const own = id.kind === ReplyKind.Error ? identity : `${identity} ${new ReplyCursor().begin(id).text}`;
    if (id.kind === ReplyKind.Error && !this.#checkClosing(id)) throw new Error(reasonOf(id));
    this.#linkName = own;
    let problem = await this.#begin(link, identity, own);
    while (problem !== undefined && !isRefusal(problem)) {
      await sleep(RETRY_MS, clock);
      problem = await this.#begin(link, identity, own);
    }
    await this.checkMemory(link);
    this.#canStore = problem === undefined;
    if (problem !== undefined) this.#warn(problem);
    if (!this.#wasOpened) await this.#readLists(link);
    if (this.#journals.size > 0) this.restarts++;
    this.#previous = new Map(this.#journals);
    this.#journals.clear();
    this.#changed.clear();
    this.#kept.clear();
    this.#changedLists.clear();
    this.isServing = this.#wasOpened = true;
  }
  /** Closes the previous connection and reads the records. Returns the server's error, if any. */
  async #begin(link: JournalLink, identity: string, own: string): Promise<Reply | undefined> {
    const { codec } = this.#parts;
    this.#stored.clear();
    let reply = await link.ask(codec.readCommand);
    if (reply.kind === ReplyKind.Error) return reply;
    const fields = codec.readFields(reply);
    this.#note = this.#wasOpened ? undefined : readStopNote(fields.get(LINK) ?? NO_BYTES, identity);
    if (!await this.#parts.admits(fields.get(MAP) ?? NO_BYTES, this.#note)) {
      throw new Error("its cluster map doesn't match this node");
    }
    const [server, previous] = decode(fields.get(LINK) ?? NO_BYTES).split(" ");
    // Kill the previous connection: its delayed writes must not change the data after the records have been read.
    if (server === identity && previous !== undefined) {
      reply = await link.ask(commandOf("CLIENT", "KILL", "ID", previous));
      if (reply.kind === ReplyKind.Error && !this.#checkClosing(reply)) return reply;
    }
    if (this.#hasWarnedOfLink && fields.has(LINK) && server === identity) {
      this.#parts.onMayDiffer?.("the previous connection to the datastore may still have been open");
    }
    const written = await this.#write(link, own);
    if (written.kind === ReplyKind.Error) return written;
    reply = await link.ask(codec.readCommand);
    if (reply.kind === ReplyKind.Error) return reply;
    this.#stored = codec.readFields(reply);
    this.#stored.delete(LINK);
    this.#stored.delete(MAP);
    this.writtenKeys.load(this.#stored);
    return undefined;
  }
  /** Handles an error from CLIENT ID or CLIENT KILL. Returns false if a retry may succeed. */
  #checkClosing(error: Reply): boolean {
    if (!isRefusal(error)) return false;
    if (this.#hasWarnedOfLink) return true;
    this.#hasWarnedOfLink = true;
    this.#parts.logger.warn(
      "datastore {datastore} doesn't let this node close its previous connection: {reason}. If a connection breaks, " +
        "and its last writes reach the datastore only after the next one is open, replicas can differ. " +
        "So they are compared and repaired after each new connection",
      { datastore: this.#parts.datastore, reason: reasonOf(error) },
    );
    return true;
  }
  async #readLists(link: JournalLink): Promise<void> {
    const { codec } = this.#parts;
    for (const name of this.#stored.keys()) {
      const reply = await link.ask(codec.entriesQuery(Number(name)));
      if (reply.kind === ReplyKind.Error) {
        if (!isRefusal(reply)) throw new Error(reasonOf(reply));
        this.#warn(reply);
      }
      const parts = codec.readEntries(reply);
      if (parts.length > 0) this.#storedLists.set(Number(name), parts);
    }
  }
  #write(link: JournalLink, own: string, records = new Map<number, ByteWriter>()): Promise<Reply> {
    const { codec } = this.#parts;
    const [out, value] = [new ByteWriter(256), new ByteWriter(64)];
    value.copy(encode(own));
    codec.beginWrite(1 + records.size, true, out);
    for (const [replicaSet, record] of records) codec.writeField(String(replicaSet), record, out);
    codec.writeField(LINK, value, out);
    codec.endWrite(true, out);
    return link.ask(out.take());
  }
  /** Updates `hasMemoryLimit`. Call it periodically, because the limit can change while the server runs. */
  async checkMemory(link: JournalLink): Promise<void> {
    this.hasMemoryLimit = settingOf(await link.ask(commandOf("CONFIG", "GET", "maxmemory"))) !== "0";
  }
  #warn(problem: Reply): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.#parts.logger.warn(
      "datastore {datastore} can't store the log position of its data: {reason}. After each restart of this node or of the " +
        "datastore, a full resync from another replica is needed",
      { datastore: this.#parts.datastore, reason: reasonOf(problem) },
    );
  }
  /**
   * Called at shutdown, once the node has stopped talking to its peers. Writes the last records, and the note that lets
   * the node keep its votes. `isIdle`: the replica has no deferred calls. Rejects if the connection ends.
   */
  async finish(map: StopNote["map"], isIdle: (replicaSet: number) => boolean): Promise<void> {
    // An earlier connection that couldn't be closed may still change the data.
    if (!this.isServing || !this.#canStore || this.#hasWarnedOfLink) return;
    const records = new Map<number, ByteWriter>();
    const promises: Record<string, number> = {};
    for (const [replicaSet, journal] of this.#journals) {
      const record = isIdle(replicaSet) ? journal.finish() : undefined;
      if (record === undefined) continue;
      records.set(replicaSet, record);
      promises[replicaSet] = journal.log.state.promised;
    }
    await this.#write(
      this.#link!,
      `${this.#linkName} ${JSON.stringify({ map, promises } satisfies StopNote)}`,
      records,
    );
  }
  /** The connection has ended, or couldn't be opened. */
  closed(): void {
    this.isServing = false;
    this.#link = undefined;
  }
  /** Replaces an unusable connection: the server replies `LOADING`, or has made changes that can't be logged. */
  reopen(): void {
    if (!this.isServing) return;
    this.isServing = false;
    // A new connection waits until the server accepts writes, and then rereads the records.
    this.#link?.reset();
  }

  // ---- Writes
  /** Records the keys that a borrowed request may change. The request is sent at the end of this tick. */
  willChange(replicaSet: number, request: Request): void {
    const journal = this.#journals.get(replicaSet);
    if (journal === undefined) return;
    const keys = this.#keys;
    keys.clear();
    this.#parts.codec.findChangedKeys(request, keys);
    const { database, bytes } = request;
    for (let i = 0; i < keys.count; i++) {
      const arg = keys.args[i]!;
      journal.addKey(database, bytes, request.argStart(arg), request.argEnd(arg));
    }
    if (!keys.complete) journal.addAllKeys();
    this.#sent(replicaSet, journal);
  }
  /** Records the keys of effects that are about to be sent to the server. */
  willApply(replicaSet: number, effects: EffectList): void {
    const journal = this.#journals.get(replicaSet);
    if (journal === undefined) return;
    journal.addEffects(effects);
    this.#sent(replicaSet, journal);
  }
  /** Records that the next write may change any key of the shard. */
  willChangeAll(replicaSet: number): void {
    const journal = this.#journals.get(replicaSet);
    if (journal === undefined) return;
    journal.addAllKeys();
    this.#sent(replicaSet, journal);
  }
  #sent(replicaSet: number, journal: ReplicaJournal): void {
    journal.sent();
    this.writeCount++;
    if (!journal.isDue) this.#setDue(replicaSet, journal);
  }
  /** Replaces the records that say that any key may have changed. Returns false if there are none. */
  renew(): boolean {
    const unknown = [...this.#journals].filter(([, { hasUnknownWrites }]) => hasUnknownWrites);
    for (const [replicaSet] of unknown) this.logChanged(replicaSet);
    return unknown.length > 0;
  }
  #setDue(replicaSet: number, journal: ReplicaJournal): void {
    journal.isDue = true;
    this.#changed.add(replicaSet);
  }
  /** Called once for each `will...` call, in order, when the replica has logged the write's outcome. */
  answered(replicaSet: number): void {
    const journal = this.#journals.get(replicaSet);
    if (this.#link === undefined) journal?.failed();
    else journal?.answered();
  }
  /**
   * Writes the commands that must reach the server before the writes of this tick. Returns the number of their replies,
   * which `onReply` gets.
   */
  writeRecord(out: ByteWriter): number {
    if (!this.#canStore) return 0;
    // The lists go first, because a record may refer to their entries.
    const listCount = this.#changedLists.size === 0 ? 0 : this.#writeLists(out);
    if (this.#changed.size === 0) return listCount;
    const { codec } = this.#parts;
    const { changed: pages } = this.writtenKeys;
    codec.beginWrite(this.#changed.size + pages.size, this.hasMemoryLimit, out);
    if (pages.size > 0) {
      for (const [field, page] of pages) codec.writeField(String(field), page, out);
      pages.clear();
    }
    for (const replicaSet of this.#changed) {
      this.#record.clear();
      this.#journals.get(replicaSet)!.write(this.#record);
      codec.writeField(String(replicaSet), this.#record, out);
    }
    this.#changed.clear();
    return listCount + codec.endWrite(this.hasMemoryLimit, out);
  }
  #writeLists(out: ByteWriter): number {
    const { codec } = this.#parts;
    const { size } = this.#changedLists;
    for (const replicaSet of this.#changedLists) {
      const kept = this.#kept.get(replicaSet);
      if (kept === undefined || kept.isFull) {
        codec.writeEntries(replicaSet, true, undefined, out);
        continue;
      }
      this.#record.clear();
      const { isFirst } = kept;
      kept.write(this.#record);
      codec.writeEntries(replicaSet, isFirst, this.#record, out);
    }
    this.#changedLists.clear();
    return size;
  }
  /** Handles the reply to a record. If it was refused, the next record covers its writes. */
  onReply(_target: number, reply: Reply): boolean {
    if (reply.kind !== ReplyKind.Error) return true;
    // A memory limit may have been set since the last check.
    this.hasMemoryLimit = true;
    this.#checkWritten(reply);
    this.allLogsChanged();
    return true;
  }
  onFailure(): void {}

  // ---- Replication logs, for ReplicaDatastore
  /** The shards that have a valid record in the server; undefined before the first connection. */
  get storedLogs(): readonly number[] | undefined {
    return !this.#wasOpened ? undefined : [...this.#stored].filter(([, record]) => readRecord(record) !== undefined)
      .map(([name]) => Number(name));
  }
  /** Opens a shard's journal, and returns its stored state. `wrongKeys` lists keys that may have diverged. */
  load(replicaSet: number, log: LogPosition, wrongKeys: () => readonly KeyName[]): StoredReplica | undefined {
    const current = this.#journals.get(replicaSet);
    // The node has replaced the replica, and the server is still answering the commands of the previous one.
    if (current !== undefined) return current.replaceLog(log);
    this.#journals.set(replicaSet, new ReplicaJournal(log, this.#parts.random.below(2 ** 32), wrongKeys));
    const record = this.#stored.get(String(replicaSet));
    const stored = record &&
      withVote(readRecord(record, this.#previous.get(replicaSet)), this.#note?.promises[replicaSet]);
    const parts = this.#storedLists.get(replicaSet);
    this.#storedLists.delete(replicaSet);
    return stored && parts ? withKeptEntries(stored, parts) : stored;
  }
  /** Has the server retain the log entries after position `after`, or none if that is undefined. */
  keepEntries(replicaSet: number, after: number | undefined): void {
    const journal = this.#journals.get(replicaSet);
    const isKnown = this.#kept.has(replicaSet) && (this.#kept.get(replicaSet) === undefined) === (after === undefined);
    if (journal === undefined || isKnown) return;
    this.#kept.set(replicaSet, after === undefined ? undefined : new KeptEntries(journal.log, after));
    this.#listChanged(replicaSet);
  }
  saveEntry(replicaSet: number, bytes: Uint8Array, start: number, end: number): void {
    const kept = this.#kept.get(replicaSet);
    if (kept === undefined || kept.isFull) return;
    kept.add(bytes, start, end);
    this.#listChanged(replicaSet);
  }
  /** Called when the log is trimmed. If retained entries were cut off, the next `keepEntries` starts over. */
  truncated(replicaSet: number, end: number): void {
    const kept = this.#kept.get(replicaSet);
    if (kept !== undefined && kept.end !== end) this.#kept.delete(replicaSet);
  }
  #listChanged(replicaSet: number): void {
    this.#changedLists.add(replicaSet);
    this.#link?.scheduleFlush();
  }
  /** Makes a record with the log's current position due. Any change of the log needs that, except for new entries. */
  logChanged(replicaSet: number): void {
    const journal = this.#journals.get(replicaSet);
    if (journal === undefined) return;
    journal.onLogChanged();
    this.#setDue(replicaSet, journal);
    this.#link?.scheduleFlush();
  }
  allLogsChanged(): void {
    for (const replicaSet of this.#journals.keys()) this.logChanged(replicaSet);
  }
  /** Forgets all shards but `except`. Their records may stay in the server, because ids aren't reused. */
  deleteLogs(except?: ReadonlySet<number>): void {
    const isDeleted = (replicaSet: number) => !except?.has(replicaSet);
    for (const name of this.#stored.keys()) if (isDeleted(Number(name))) this.#stored.delete(name);
    for (const replicaSet of this.#journals.keys()) if (isDeleted(replicaSet)) this.#journals.delete(replicaSet);
    for (const replicaSet of this.#changed) if (isDeleted(replicaSet)) this.#changed.delete(replicaSet);
    for (const [replicaSet, kept] of this.#kept) {
      if (!isDeleted(replicaSet)) continue;
      this.#kept.delete(replicaSet);
      if (kept !== undefined) this.#listChanged(replicaSet);
    }
    if (this.#stored.size + this.#journals.size > 0) return;
    // If the connection ends first, the records stay, which is harmless.
    this.#link?.run(this.#parts.codec.deleteRequest).then((reply) => this.#checkWritten(reply), () => {});
  }
  #checkWritten(reply: Reply): void {
    // EXECABORT only follows another error.
    if (isRefusal(reply) && !reasonOf(reply).startsWith("EXECABORT")) this.#warn(reply);
  }
}
