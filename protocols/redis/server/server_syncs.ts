/**
 * The fsyncs of a Redis server's append-only file, for `data_store_sync: full`.
 *
 * It isn't enough that a write is in the file. After a power failure, the replica must also know that it has the write,
 * and the record that precedes the write doesn't prove that, because the file can end between the two. So each new
 * entry makes another record due, which has the log's current position. A *sync* is such a write of records, and it is
 * done when the server has fsynced it:
 *
 *     file    record 7, writes a b | record 8, writes c d | record 9        8 covers a and b, 9 covers c and d
 *
 * With `appendfsync always`, the reply is the proof. A query follows each record, because anybody can change that
 * setting at any time. Otherwise one WAITAOF at a time covers the records that were answered before it.
 */
import type { SyncProgress } from "../../../core/effects/replica_datastore.ts";
import type { ServerRisk, ServerSyncControl, SyncLevel } from "../../../core/contracts/server_sync.ts";
import type { ByteWriter } from "../../../core/lib/bytes.ts";
import { Deque } from "../../../core/lib/deque.ts";
import { noSink, type Reply, ReplyKind, type ReplySink } from "../../../core/pipeline/reply.ts";
import type { Clock } from "../../../core/system/clock.ts";
import type { Logger } from "../../../core/system/logger.ts";
import { commandOf } from "../wire/build_request.ts";
import type { AofWaiter } from "./aof_waiter.ts";
import type { Journal } from "./journal.ts";
import { findSyncProof, type SyncProof, syncsBeforeReplies, syncSettingsQuery } from "./sync_settings.ts";
import type { WriteLink } from "./write_link.ts";

export interface ServerSyncsParts {
  readonly link: Pick<WriteLink, "isOpen" | "ask" | "sendCommand">;
  readonly journal: Journal;
  readonly waiter: AofWaiter;
  readonly clock: Pick<Clock, "now" | "after">;
  readonly logger: Logger;
  /** Address of the server, for the node log. */
  readonly datastore: string;
  /** Like `WriteLink.ask`, but waits while the server is busy. */
  ask(command: Uint8Array): Promise<Reply>;
  onSynced(): void;
}

const PING = commandOf("PING");
const RETRY_MS = 100;
/** A WAITAOF that takes this long is reported. It decides nothing. */
const SLOW_MS = 250;

export class ServerSyncs implements SyncProgress, ServerSyncControl, ReplySink {
  isRequired = false;
  next = 1;
  done = 0;
  readonly #parts: ServerSyncsParts;
  #level: SyncLevel = "full";
  /** True if the level has been lowered, and the server has yet to be told. */
  #isLowered = false;
  /** Undefined until the server has been checked, and unless the level is `full`. */
  #proof: SyncProof | undefined;
  #checking: "no" | "yes" | "again" = "no";
  /** The records that the server hasn't answered. `sync` is 0 for those that prove nothing. */
  readonly #records = new Deque<{ readonly sync: number; left: number; readonly hasQuery: boolean }>();
  /** Earlier syncs prove nothing: they may lack the records of one that has failed. */
  #validFrom = 1;
  /** True if the server has refused a record, and stored none since. */
  #wasRefused = false;
  /** The last sync that the server has answered. */
  #answered = 0;
  #isWaiting = false;
  /** Since when the node has been waiting for WAITAOF to succeed, and how long that took the last time. */
  #waitsSince: number | undefined;
  #waitedMs = 0;
  #cancelRetry: (() => void) | undefined;

  constructor(parts: ServerSyncsParts) {
    this.#parts = parts;
  }

  /** True if a restart of the server can undo writes that it has answered, although none has been acknowledged. */
  get followReplies(): boolean {
    return this.isRequired && this.#proof === "waitaof";
  }
  get risk(): ServerRisk | undefined {
    const proof = this.#proof;
    if (proof === undefined) return undefined;
    if (proof === "no-file") return "server-without-file";
    if (!this.isRequired) return "server-without-proof";
    const now = this.#parts.clock.now();
    const isSlow = Math.max(this.#waitedMs, now - (this.#waitsSince ?? now)) >= SLOW_MS;
    return proof === "waitaof" && isSlow ? "server-syncs-late" : undefined;
  }

  // ---- The server's settings
  setLevel(level: SyncLevel): void {
    if (level === this.#level) return;
    // A check may have undone the CONFIG SET that comes with this change.
    this.#isLowered = level !== "full" && this.#proof === "reply";
    this.#level = level;
    if (level !== "full") this.#use(undefined);
    this.checkSoon();
  }
  /** To be called when a connection is being opened. Rejects if it ends. */
  async check(): Promise<void> {
    const { ask, logger, datastore, link } = this.#parts;
    if (this.#level === "full") {
      const proof = await findSyncProof(ask, this.#proof, (name, from, to) =>
        logger.notice(
          "changed {name} of datastore {datastore} from {from} to {to}, because data_store_sync is full",
          { name, datastore, from, to },
        ));
      if (this.#level === "full") return this.#use(proof);
      this.#isLowered ||= proof === "reply";
    }
    if (!this.#isLowered) return;
    this.#isLowered = false;
    link.sendCommand(commandOf("CONFIG", "SET", "appendfsync", this.#level === "off" ? "no" : "everysec"), noSink);
  }
  /** To be called periodically, and when the server's settings may have changed. */
  checkSoon(): void {
    if (!this.#parts.link.isOpen) return;
    if (this.#checking !== "no") return void (this.#checking = "again");
    this.#checking = "yes";
    // The check rejects only if the server can't serve, and the next connection is checked when it opens.
    this.check().catch(() => {}).finally(() => {
      const isDue = this.#checking === "again";
      this.#checking = "no";
      if (isDue) this.checkSoon();
    });
  }
  #use(proof: SyncProof | undefined): void {
    const { journal } = this.#parts;
    const isRequired = (proof === "reply" || proof === "waitaof") && !journal.isRefused;
    if (proof !== this.#proof || isRequired !== this.isRequired) {
      this.#proof = proof;
      // Entries count without an fsync if they were logged before that was required, or when it no longer is.
      if (isRequired !== this.isRequired) this.#finish(this.next++);
      this.isRequired = isRequired;
      this.#abort();
    }
    // Entries may be waiting for a sync that has failed.
    if (isRequired && this.#answered < this.#validFrom) journal.allLogsChanged();
  }
  #invalidate(): void {
    this.#validFrom = this.next;
    this.#answered = this.done;
  }
  #abort(): void {
    this.#invalidate();
    this.#cancelRetry?.();
    this.#cancelRetry = this.#waitsSince = undefined;
    if (this.#isWaiting) this.#parts.waiter.abort();
  }
  #finish(sync: number): void {
    this.done = sync;
    this.#parts.onSynced();
  }

  // ---- The link
  opened(): void {
    this.#use(this.#proof);
  }
  closed(): void {
    this.#records.clear();
    this.#wasRefused = false;
    this.#abort();
  }
  /** See `WriteLinkOwner.writeRecord`. */
  writeRecord(out: ByteWriter): number {
    let left = this.#parts.journal.writeRecord(out);
    if (left === 0) return 0;
    const hasQuery = this.isRequired && this.#proof === "reply";
    if (hasQuery) {
      out.copy(syncSettingsQuery);
      left++;
    }
    this.#records.push({ sync: this.isRequired ? this.next++ : 0, left, hasQuery });
    return left;
  }
  onReply(target: number, reply: Reply): boolean {
    const { journal } = this.#parts;
    const record = this.#records.at(0);
    // A connection that is closing can still deliver replies.
    if (record === undefined) return journal.onReply(target, reply);
    const isLast = --record.left === 0;
    if (isLast) this.#records.shift();
    const isValid = record.sync >= this.#validFrom;
    if (isLast && record.hasQuery) {
      if (isValid && !syncsBeforeReplies(reply)) {
        this.#invalidate();
        this.checkSoon();
      }
    } else {
      // After an error, the journal writes all records again.
      journal.onReply(target, reply);
      if (isValid && reply.kind === ReplyKind.Error) this.#onRefused();
    }
    if (!isLast || record.sync < this.#validFrom) return true;
    this.#wasRefused = false;
    this.#answered = record.sync;
    if (record.hasQuery) this.#finish(record.sync);
    else void this.#wait();
    return true;
  }
  onFailure(): void {}
  #onRefused(): void {
    this.#invalidate();
    // The journal has tried both of its forms. A new connection finds out whether the server can store it at all.
    if (this.#wasRefused) this.#parts.journal.reopen();
    this.#wasRefused = true;
  }

  async #wait(): Promise<void> {
    const { waiter, link, clock } = this.#parts;
    if (this.#isWaiting || this.#cancelRetry !== undefined) return;
    while (this.followReplies && this.#answered > this.done) {
      const [sync, since] = [this.#answered, this.#waitsSince ??= clock.now()];
      this.#isWaiting = true;
      // A reply on the link shows that it wasn't a restarted server that has answered. It also shows that the fsync
      // hasn't failed, which WAITAOF doesn't: PING then fails with MISCONF.
      const isSynced = await waiter.wait() && link.isOpen &&
        await link.ask(PING).then(({ kind }) => kind !== ReplyKind.Error, () => false);
      this.#isWaiting = false;
      if (sync < this.#validFrom) continue;
      if (!isSynced) return this.#retry();
      this.#waitsSince = undefined;
      this.#waitedMs = clock.now() - since;
      this.#finish(sync);
    }
  }
  #retry(): void {
    this.checkSoon();
    this.#cancelRetry = this.#parts.clock.after(RETRY_MS, () => {
      this.#cancelRetry = undefined;
      void this.#wait();
    });
  }
  close(): Promise<void> {
    this.closed();
    return this.#parts.waiter.close();
  }
}
