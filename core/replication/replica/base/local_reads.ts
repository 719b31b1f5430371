/**
 * Reads at `dc_one`. Any replica can serve them once it has the coordinator's last acknowledged write
 * (read-your-writes). A reply waits for the fsync of the entries that it reveals.
 */
import { keepBytes, NO_BYTES } from "../../../lib/bytes.ts";
import type { ClientCommand, EntryId } from "../../../effects/effect.ts";
import type { Reply } from "../../../pipeline/reply.ts";
import { DatastoreCall } from "./datastore_link.ts";
import type { SharedReplica } from "./shared.ts";

export interface LocalReadSink {
  replied(reply: Uint8Array): void;
  /** Called if this replica can't serve the read. */
  failed(): void;
}

interface WaitingRead {
  readonly command: ClientCommand;
  readonly after: EntryId;
  readonly sink: LocalReadSink;
  readonly deadline: number;
}

export class LocalReads {
  readonly #replica: SharedReplica;
  /** Reads that are waiting for entries still in flight. */
  #waiting: WaitingRead[] = [];
  /** Replies, each with the position that has to be durable first. */
  #unsynced: (Omit<WaitingRead, "command" | "after"> & { readonly reply: Uint8Array; readonly position: number })[] =
    [];

  constructor(replica: SharedReplica) {
    this.#replica = replica;
  }

  /** True if the data is complete, and has the entry `after`. */
  canRead(after: EntryId | undefined): boolean {
    const { log, datastore } = this.#replica;
    return this.#isComplete && !datastore.isDeferring && !datastore.isDown && (after === undefined || log.has(after));
  }
  /** False during a resync, and after the replica has lost its state: its data may then be stale or missing. */
  get #isComplete(): boolean {
    const { log, role: { joinedEpoch } } = this.#replica;
    return !log.isCopying && (joinedEpoch >= 0 || (log.isConsistent && log.canVote));
  }
  /**
   * Executes a read once the replica has `after`, the last write that the coordinator knows to be acknowledged. An
   * empty command only waits for that entry.
   */
  read(command: ClientCommand, after: EntryId | undefined, sink: LocalReadSink): void {
    const { log, node } = this.#replica;
    this.#replica.datastore.hurry();
    if (after !== undefined && !log.has(after)) {
      this.#waiting.push({ command, after, sink, deadline: node.now + node.timings.readWait });
    } else this.#read(command, sink);
  }
  #read(command: ClientCommand, sink: LocalReadSink): void {
    const { datastore } = this.#replica;
    if (!this.#isComplete) return sink.failed();
    if (command.start === command.end) {
      // The embedded engine may have postponed the effects of the entry.
      if (datastore.deletesExpired || !datastore.isBusy) return sink.replied(NO_BYTES);
      return datastore.whenAnswered(() => sink.replied(NO_BYTES), () => sink.failed());
    }
    const replied = (reply: Uint8Array) => {
      const { log, log: { durableEnd }, node } = this.#replica;
      const position = log.seenBy(command, durableEnd);
      if (position <= durableEnd) sink.replied(reply);
      else this.#unsynced.push({ sink, reply, position, deadline: node.now + node.timings.requestTimeout });
    };
    const call = new Reading({ replied, failed: () => sink.failed() });
    if (datastore.takesReads) datastore.read(command, call);
    else datastore.inOrder(() => datastore.read(command, call), () => sink.failed());
  }
  /** Called when entries have arrived or become durable, and every heartbeat interval. */
  retry(): void {
    if (this.#unsynced.length > 0) this.#releaseSynced();
    if (this.#waiting.length === 0) return;
    const { log, node } = this.#replica;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const read of waiting) {
      if (log.has(read.after)) this.#read(read.command, read.sink);
      else if (node.now > read.deadline) read.sink.failed();
      else this.#waiting.push(read);
    }
  }
  #releaseSynced(): void {
    const { log: { durableEnd, end }, node } = this.#replica;
    const replies = this.#unsynced;
    this.#unsynced = [];
    for (const held of replies) {
      if (held.position <= durableEnd) held.sink.replied(held.reply);
      else if (node.now > held.deadline || held.position > end) held.sink.failed();
      else this.#unsynced.push(held);
    }
  }
}

/** A read that changes nothing, not even the log. */
export class Reading extends DatastoreCall {
  constructor(readonly sink: LocalReadSink) {
    super();
  }
  override executed(reply: Reply | undefined): void {
    if (!this.isLate) this.sink.replied(keepBytes(reply!.bytes, reply!.start, reply!.end));
  }
  failed(): void {
    this.sink.failed();
  }
}
