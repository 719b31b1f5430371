/** The changes of one datastore that wait for a feed, as the commands of Redis' replication stream. */
import { assert } from "../../../core/lib/assert.ts";
import { ByteWriter, encode } from "../../../core/lib/bytes.ts";
import { Deque } from "../../../core/lib/deque.ts";
import { KeyList, type Request } from "../../../core/pipeline/request.ts";
import { findKeys } from "../commands/multi_key.ts";
import { type Word, wordsOf } from "../commands/parsed_commands.ts";
import { writeLine, writeWords } from "../wire/build_request.ts";
import { ARRAY } from "../wire/type_bytes.ts";
import { payloadForReplica, UNSUPPORTED_TYPE } from "./change_writer.ts";

/** Maximum size of the queued changes, not counting the last command. */
export const QUEUED_BYTES_MAX = 128 * 1024 * 1024;
const PART_BYTES = 256 * 1024;
const MULTI = encode("*1\r\n$5\r\nMULTI\r\n");
const changesAll: ReadonlySet<string> = new Set(["flushall", "flushdb", "swapdb"]);

export interface QueueOptions {
  /** True if this node owns the key. A datastore also holds keys that are moving in, or have moved away. */
  owns(key: Uint8Array, database: number): boolean;
  /** True for the one source that forwards keyless commands, which run on all nodes. */
  readonly isFirst: boolean;
  readonly isForValkey: boolean;
}

export class ChangeQueue {
  /** Why the queue has lost changes, if it has. */
  problem: string | undefined;
  readonly #options: QueueOptions;
  readonly #keys = new KeyList();
  /** Each part holds complete transactions and selects its database, so parts from several nodes can be interleaved. */
  #parts = new Deque<Uint8Array>();
  #bytes = 0;
  #part = new ByteWriter();
  /** The commands since the last `commit`, and their number. */
  #open = new ByteWriter();
  #count = 0;
  #database = -1;

  constructor(options: QueueOptions) {
    this.#options = options;
  }

  /** Queues a change. `command` is borrowed. */
  add(database: number, command: Request): void {
    const { owns, isFirst, isForValkey } = this.#options;
    const { name, publishesTo } = command.command;
    if (this.problem !== undefined || publishesTo !== undefined) return;
    // On the replica, these commands would also affect the keys of the other nodes.
    if (changesAll.has(name)) return this.fail("a database was emptied or swapped");
    if (this.#bytes + this.#open.length > QUEUED_BYTES_MAX) return this.fail("keys change faster than they are read");
    let words = wordsOf(command);
    const keys = this.#keys;
    keys.clear();
    findKeys(command, keys);
    if (name === "del" || name === "unlink") {
      words = words.filter((word, i) => i === 0 || owns(word, database));
      if (words.length === 1) return;
    } else if (keys.count === 0 ? !isFirst : !owns(words[keys.args[0]!]!, database)) return;
    if (name === "restore") {
      const payload = payloadForReplica(words[3]!, isForValkey);
      if (payload === undefined) return this.fail(UNSUPPORTED_TYPE);
      words[3] = payload;
    }
    if (database !== this.#database) write(["SELECT", String(this.#database = database)], this.#open);
    write(words, this.#open);
    this.#count++;
  }

  /** Groups the commands added since the last call, so that the replica applies them atomically. */
  commit(): void {
    if (this.#count === 0) return;
    const [part, open] = [this.#part, this.#open];
    if (this.#count > 1) part.copy(MULTI);
    part.copy(open.bytes, 0, open.length);
    if (this.#count > 1) write(["EXEC"], part);
    open.reset();
    this.#count = 0;
    if (part.length >= PART_BYTES) this.#endPart();
  }
  #endPart(): void {
    this.#bytes += this.#part.length;
    this.#parts.push(this.#part.bytes.slice(0, this.#part.length));
    this.#part.reset();
    this.#database = -1;
  }

  take(): Uint8Array | undefined {
    // An open transaction relies on the database that its part has selected.
    if (this.#parts.length === 0 && this.#part.length > 0 && this.#count === 0) this.#endPart();
    const part = this.#parts.shift();
    this.#bytes -= part?.length ?? 0;
    assert(this.#bytes >= 0, "the size of the queued changes isn't negative");
    return part;
  }

  fail(problem: string): void {
    this.problem ??= problem;
    [this.#parts, this.#part, this.#open, this.#count] = [new Deque(), new ByteWriter(), new ByteWriter(), 0];
  }
}

function write(words: readonly Word[], out: ByteWriter): void {
  writeLine(ARRAY, words.length, out);
  writeWords(words, out);
}
