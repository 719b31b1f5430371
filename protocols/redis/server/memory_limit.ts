/**
 * Makes a server that is out of memory run writes that can't be refused any more: the rest of a committed transaction,
 * or what the primary has accepted. Redis exempts only its own master and scripts from `maxmemory`, and a script can't
 * run every command. So the limit is raised by what these writes need, and is restored in the same pipeline. In
 * case that breaks off, the server first gets a note with both limits.
 *
 * An operator may set the limit at any moment, and Redis has no conditional CONFIG SET. So each change also reads the
 * value that it replaces. If this node didn't write that value, it is the operator's, and is put back.
 *
 * A node that starts or reconnects doesn't lower its server's limit to the cluster's, and only
 * warns. While a server has a limit, its replica acknowledges a write only after the server has applied it.
 */
import type { Memory } from "../../../core/contracts/capacity.ts";
import { noSink, type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { commandOf } from "../wire/build_request.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { sinkOf } from "./datastore_calls.ts";
import type { RedisJournalCodec } from "./journal_codec.ts";
import { settingOf } from "./server_rights.ts";
import type { WriteLink } from "./write_link.ts";

export const memoryQuery = commandOf("INFO", "memory");
const GET = commandOf("CONFIG", "GET", "maxmemory");
const MULTI = commandOf("MULTI");
const EXEC = commandOf("EXEC");

/** Headroom for the buffers of other connections, which also count toward `maxmemory`. */
const SPARE_BYTES = 1024 * 1024;
/** A transaction of short commands takes this many times its size while it is queued. */
const QUEUED_FACTOR = 8;
/** Servers with the same keys can differ in their memory by this share. */
const DIFFERENCE = 1 / 16;

/** False if a follower is too small for the keys of its primary, which may exceed its own limit by `extraBytes`. */
export function isNearLimit({ usedBytes, limitBytes }: Memory, extraBytes: number): boolean {
  return usedBytes <= limitBytes * (1 + DIFFERENCE) + extraBytes;
}

type LimitLink = Pick<WriteLink, "sendCommand" | "ask" | "isOpen">;
type LimitNotes = Pick<RedisJournalCodec, "readLimitCommand" | "writeLimitCommand">;

/** The `maxmemory` of a server, for all replicas that share its link. Limits are text, because they can exceed 2^53. */
export class MemoryLimit {
  readonly #link: LimitLink;
  readonly #notes: LimitNotes;
  /** The operator's limit. */
  #wanted = "0";
  /** The server's limit, according to the replies so far. */
  #current = "0";
  /** The number of changes that have no reply yet. */
  #pending = 0;

  constructor(link: LimitLink, notes: LimitNotes) {
    this.#link = link;
    this.#notes = notes;
  }

  /** Restores a limit that an earlier connection has left raised. Rejects if this one ends. */
  async onOpening(): Promise<void> {
    const note = await this.#link.ask(this.#notes.readLimitCommand);
    const [raised, wanted] = note.kind === ReplyKind.Error ? [] : new ReplyCursor().begin(note).text.split(" ");
    if (wanted === undefined || settingOf(await this.#link.ask(GET)) !== raised) return;
    await this.#link.ask(commandOf("CONFIG", "SET", "maxmemory", wanted));
  }

  /**
   * Calls `send`, which synchronously sends `byteCount` bytes of writes. `memory` is from the link's latest reply.
   * Returns true if the limit was raised.
   */
  sendPast(memory: Pick<Memory, "usedBytes" | "limitBytes"> | undefined, byteCount: number, send: () => void): boolean {
    const { usedBytes = 0, limitBytes = 0 } = memory ?? {};
    if (this.#pending === 0) this.#wanted = this.#current = String(limitBytes);
    const neededBytes = usedBytes + QUEUED_FACTOR * byteCount + SPARE_BYTES;
    const isRaised = limitBytes > 0 && this.#wanted !== "0" && Number(this.#wanted) < neededBytes;
    if (isRaised) {
      this.#link.sendCommand(this.#notes.writeLimitCommand(`${neededBytes} ${this.#wanted}`), noSink);
      this.#swap(String(neededBytes));
    }
    send();
    if (isRaised) this.#swapAtomically(this.#wanted);
    return isRaised;
  }

  /** A full server refuses transactions, but runs commands that it reads together without serving another client. */
  #swap(limit: string): void {
    this.#link.sendCommand(GET, sinkOf((reply) => this.#found(settingOf(reply)), () => {}));
    this.#sendLast(commandOf("CONFIG", "SET", "maxmemory", limit), ({ kind }) => {
      if (kind === ReplyKind.Error) return;
      this.#current = limit;
      this.#settle();
    });
  }
  /** After large writes, the server's reads can end anywhere, so only a transaction keeps the commands together. */
  #swapAtomically(limit: string): void {
    for (const command of [MULTI, GET, commandOf("CONFIG", "SET", "maxmemory", limit)]) {
      this.#link.sendCommand(command, noSink);
    }
    this.#sendLast(EXEC, (reply) => {
      const cursor = new ReplyCursor().begin(reply);
      if (cursor.count === 2 && cursor.next().count === 2) {
        this.#found(cursor.next().next().text);
        if (cursor.next().text === "OK") this.#current = limit;
      }
      this.#settle();
    });
  }
  #sendLast(command: Uint8Array, onReply: (reply: Reply) => void): void {
    this.#pending++;
    const replied = (reply: Reply) => {
      this.#pending--;
      onReply(reply);
    };
    this.#link.sendCommand(command, sinkOf(replied, () => void this.#pending--));
  }
  #found(limit: string | undefined): void {
    if (limit !== undefined && limit !== this.#current) this.#wanted = this.#current = limit;
  }
  #settle(): void {
    if (this.#pending === 0 && this.#current !== this.#wanted && this.#link.isOpen) this.#swap(this.#wanted);
  }
}
