/**
 * What one Redis replica, the reader, receives after SYNC or PSYNC: the keys of all nodes of one rack
 * as an RDB file, then the committed changes of the logs. Without logs, it gets the changes of those nodes instead.
 *
 *     collecting --> sending --> streaming, also while the reader is disconnected
 *          '------------'------------'--> ended
 *
 * If changes are lost, the feed ends and closes the connection. The reader then asks for a new feed, and keeps its keys
 * until that has arrived.
 */
import { type CommittedChanges, FeedGap, type SnapshotCut } from "../../../core/contracts/change_feed.ts";
import type { ClientView } from "../../../core/contracts/client_view.ts";
import { isBug } from "../../../core/lib/assert.ts";
import { encode } from "../../../core/lib/bytes.ts";
import { Deque } from "../../../core/lib/deque.ts";
import type { Spool } from "../../../core/contracts/rack_data.ts";
import { type Clock, sleep } from "../../../core/system/clock.ts";
import { type Logger, messageOf, stackOf } from "../../../core/system/logger.ts";
import { commandOf } from "../wire/build_request.ts";
import { QUEUED_BYTES_MAX } from "./change_queue.ts";
import { ChangeWriter } from "./change_writer.ts";
import type { FrameFeed } from "./frame_feed.ts";
import type { RackSource } from "./rack_reader.ts";
import { CHUNK_BYTES, type FileReader, SnapshotFile } from "./snapshot_file.ts";
import type { LibraryWatch } from "./library_watch.ts";

/** What a reader has reported with REPLCONF. */
export interface ReaderState extends FileReader {
  port: number;
  /** True if the reader has sent REPLCONF ACK since the end of the snapshot. */
  hasAcknowledged: boolean;
  offset: number;
  /** When the reader connected or last sent an ACK, in monotonic ms. */
  heardAt: number;
  /** The reader stands in for a server that has all keys, and will continue the feed (cut_over.ts). */
  hasKeys?: boolean;
  /** Set if the reader wants the frames of frames.ts instead. */
  frames?: FrameFeed | "wanted";
}

interface FeedParts {
  readonly clock: Clock;
  readonly logger: Logger;
  /** The replication offset at which the changes begin. */
  readonly offset: number;
  /** The EOF mark for diskless replication: 40 random characters that no client knows. */
  readonly mark: string;
  /** Undefined if the changes don't come from the logs. */
  readonly openChanges: ((cut: SnapshotCut) => CommittedChanges) | undefined;
  readonly libraries: LibraryWatch;
  openRack(): RackSource;
  openSpool(): Spool;
  onEnd(): void;
}

/** The size of the backlog from which a reconnecting reader resumes. It exceeds what the network buffers hold. */
const BACKLOG_BYTES = 16 * 1024 * 1024;
const POLL_MS = 10;
const IDLE_POLL_MS = 50;
/** The interval of keepalives to the reader. */
const ALIVE_MS = 1_000;
/** How long a reader may be disconnected or read nothing. It reads nothing while it loads its keys. */
const ABSENT_MS = 60_000;
const STALLED_MS = 600_000;
const PING = commandOf("PING");

export class Feed {
  state: "collecting" | "sending" | "streaming" | "ended" = "collecting";
  client: ClientView;
  reader: ReaderState;
  /** Why the logs can't be read at the moment. */
  outage: string | undefined;
  readonly #parts: FeedParts;
  #rack: RackSource;
  #changes: CommittedChanges | undefined;
  readonly #backlog = new Deque<Uint8Array>();
  /** The positions of the backlog in the feed. */
  #start: number;
  #end: number;
  /** The part of the backlog that hasn't been sent on the current connection. */
  #unsent: Uint8Array[] = [];
  #unsentBytes = 0;
  #keptAt = 0;
  #wake = () => {};

  constructor(client: ClientView, reader: ReaderState, parts: FeedParts) {
    this.reader = reader;
    this.client = client;
    this.#parts = parts;
    this.#start = this.#end = parts.offset;
    this.#rack = parts.openRack();
    this.#run().then(() => this.end(), (error) => this.end(messageOf(error)));
  }

  /** The replication offset of the changes that the feed has collected. */
  get offset(): number {
    return this.#end;
  }

  /** Continues on another connection, after this replication offset. Returns false if it can't. */
  resume(client: ClientView, reader: ReaderState, offset: number): boolean {
    if (this.reader.hasKeys && this.state === "streaming") {
      // Since the feed began, that server has only pinged its own replicas.
      if (this.#start !== this.#parts.offset || !(offset >= this.#start)) return false;
      [this.#start, this.#end] = [offset, offset + this.#end - this.#start];
    }
    if (this.state !== "streaming" || !(offset >= this.#start && offset <= this.#end)) return false;
    this.client.close();
    this.client = client;
    this.reader = reader;
    this.#unsent = [];
    this.#unsentBytes = this.#end - offset;
    for (let i = 0, start = this.#start; i < this.#backlog.length; start += this.#backlog.at(i++)!.length) {
      const rest = this.#backlog.at(i)!.subarray(Math.max(0, offset - start));
      if (rest.length > 0) this.#unsent.push(rest);
    }
    return true;
  }

  end(reason?: string): void {
    if (this.state === "ended") return;
    const { logger, onEnd } = this.#parts;
    const { client } = this;
    if (reason !== undefined) {
      logger.warn("the feed of replica {client} has ended: {reason}", {
        category: "clients",
        client: client.remote,
        reason,
      });
      if (this.state === "collecting") this.#push(encode(`-ERR ${reason.replaceAll(/[\r\n]/g, " ")}\r\n`));
    }
    if (reason === undefined || this.state === "collecting") client.drain?.();
    else client.close();
    this.state = "ended";
    this.#rack[Symbol.dispose]();
    this.#changes?.close();
    this.#wake();
    onEnd();
  }

  async #run(): Promise<void> {
    const { wantsOnlyKeys } = this.reader;
    const { openChanges } = this.#parts;
    const cut = openChanges && await this.#beginExact();
    if (cut !== undefined) {
      const changes = this.#changes = openChanges!(cut);
      await changes.aimAt(cut);
      void this.#follow(changes);
    }
    await (this.reader.hasKeys ? this.#skipKeys() : this.#sendKeys());
    if (!wantsOnlyKeys) await this.#stream();
  }
  /** Returns undefined if a server doesn't allow a snapshot that the logs can continue. */
  async #beginExact(): Promise<SnapshotCut | undefined> {
    for (let state; (state = await this.#rack.prepare()) !== "denied"; await this.#pause(IDLE_POLL_MS)) {
      if (state === "ready") return this.#rack.fix();
      await this.#awaitReader();
    }
    this.#rack[Symbol.dispose]();
    this.#rack = this.#parts.openRack();
  }
  /** Collects the changes even while the reader loads its keys, because the logs don't wait. */
  async #follow(changes: CommittedChanges): Promise<void> {
    const writer = new ChangeWriter(this.reader.valkeyVersion === undefined ? "redis" : "valkey");
    for (let idleMs = 0, pauseMs = 0; this.state !== "ended"; await sleep(pauseMs, this.#parts.clock)) {
      pauseMs = IDLE_POLL_MS;
      if (this.#unsentBytes > QUEUED_BYTES_MAX) continue;
      try {
        await changes.next(writer);
      } catch (error) {
        if (error instanceof FeedGap) return this.end(error.message);
        // The merge may have skipped changes, so the replica starts over.
        if (isBug(error)) {
          this.#parts.logger.error("internal error, ending a feed: {reason}", { reason: stackOf(error) });
          return this.end(error.message);
        }
        // The replica shows that its link is down, and resumes later.
        this.outage = messageOf(error);
        if (this.state === "streaming") this.client.close();
        continue;
      }
      this.outage = undefined;
      if (changes.isCurrent) this.#parts.libraries.update(writer);
      const { commands } = writer.take();
      this.#append(commands);
      if (commands.length > 0) this.#wake();
      idleMs = commands.length > 0 ? POLL_MS : Math.min(IDLE_POLL_MS, idleMs + POLL_MS);
      pauseMs = changes.isCurrent ? idleMs : 0;
    }
  }

  async #skipKeys(): Promise<void> {
    if (this.#changes !== undefined) return this.#rack[Symbol.dispose]();
    // The nodes send their changes only after their keys.
    while (this.#rack.hasKeys) await this.#pause((await this.#rack.readKeys()).length === 0 ? POLL_MS : 0);
  }
  async #sendKeys(): Promise<void> {
    const [{ reader }, rack] = [this, this.#rack];
    using file = new SnapshotFile(reader, this.#parts.mark, this.#parts.openSpool());
    for (let isIdle = true; rack.hasKeys; await this.#keepAlive()) {
      await this.#pause(isIdle ? POLL_MS : 0);
      if (this.client.isClosed) throw new Error("it has disconnected");
      const parts = await rack.readKeys();
      for (const part of parts) await this.#send(file.add(part));
      isIdle = parts.length === 0;
    }
    if (this.#changes !== undefined) rack[Symbol.dispose]();
    await this.#send(file.end());
    // Wait for an ACK before streaming: a replica detects the EOF mark only at the end of the received data.
    reader.hasAcknowledged = false;
    if (file.hasMark && !reader.wantsOnlyKeys) await this.#awaitReader(() => reader.hasAcknowledged);
  }
  async #send(chunks: Iterable<Uint8Array>): Promise<void> {
    for (const chunk of chunks) {
      this.#enter("sending");
      await this.#awaitReader();
      this.#push(chunk);
    }
  }

  async #stream(): Promise<never> {
    this.#enter("streaming");
    for (let sentAt = this.reader.hasKeys ? -Infinity : 0;; await this.#awaitReader()) {
      while (this.#end - this.#start > this.#unsentBytes + BACKLOG_BYTES) this.#start += this.#backlog.shift()!.length;
      if (this.#unsent.length > 0) {
        this.#unsentBytes -= this.#unsent[0]!.length;
        this.#push(this.#unsent.shift()!);
        sentAt = this.#parts.clock.now();
        continue;
      }
      const before = this.#end;
      for (const part of this.#changes === undefined ? await this.#rack.readChanges() : []) this.#append(part);
      if (this.#parts.clock.now() - sentAt > ALIVE_MS) this.#append(PING);
      if (this.#end === before) await this.#pause(this.#changes === undefined ? POLL_MS : IDLE_POLL_MS);
    }
  }
  #append(bytes: Uint8Array): void {
    for (let start = 0; start < bytes.length; start += CHUNK_BYTES) {
      const chunk = bytes.slice(start, start + CHUNK_BYTES);
      this.#backlog.push(chunk);
      this.#unsent.push(chunk);
    }
    this.#end += bytes.length;
    this.#unsentBytes += bytes.length;
  }
  #push(bytes: Uint8Array): void {
    this.client.push(bytes, bytes.length);
  }
  #enter(state: Feed["state"]): void {
    if (this.state === "ended") throw new Error("it has ended");
    this.state = state;
  }

  /** Returns when the reader is connected, has room for a chunk, and `isReady`. */
  async #awaitReader(isReady = () => true): Promise<void> {
    const { clock } = this.#parts;
    for (const since = clock.now();; await this.#pause(clock.now() - since < POLL_MS ? 1 : POLL_MS)) {
      await this.#keepAlive();
      const { isClosed, outputBytes } = this.client;
      if (!isClosed && outputBytes < CHUNK_BYTES && isReady()) return;
      if (isClosed && (this.state !== "streaming" || clock.now() - since > ABSENT_MS)) {
        throw new Error("it has disconnected");
      }
      if (clock.now() - since > STALLED_MS) throw new Error(`it has read nothing for ${STALLED_MS / 1000} s`);
    }
  }
  async #keepAlive(): Promise<void> {
    await this.#rack.keepAlive();
    const now = this.#parts.clock.now();
    if (now - this.#keptAt < ALIVE_MS) return;
    this.#keptAt = now;
    if (this.state === "collecting") this.#push(encode("\n"));
  }

  /** Throws when the feed has ended. */
  async #pause(ms: number): Promise<void> {
    this.#enter(this.state);
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = this.#parts.clock.after(ms, this.#wake = resolve);
    await promise.finally(cancel);
    this.#enter(this.state);
  }
}
