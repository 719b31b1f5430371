/**
 * A bounded queue of deferred writes, oldest first. Each entry is a copy of a request. The byte limit counts the memory
 * of the copy, not just the request's bytes.
 */
import { assert } from "../lib/assert.ts";
import { SendFlags } from "../replica.ts";
import type { ReplySink } from "../reply.ts";
import type { Command, Request } from "../request.ts";
import { RingBuffer } from "../lib/ring_buffer.ts";

export interface DeferredWriteLimits {
  readonly count: number;
  readonly bytes: number;
}

export interface DeferredWrite {
  readonly command: Command;
  readonly bytes: Uint8Array;
  readonly offsets: Int32Array;
  readonly keyArg: number;
  readonly cutStart: number;
  readonly cutEnd: number;
  readonly replyFormat: number;
  readonly database: number;
  readonly linkDatabase: number;
  /** The client waits for the reply however long the write is deferred: see `SendFlags.FailIfDeferred`. */
  readonly waits: boolean;
  /** Undefined once the client was told that the write is deferred. */
  sink: ReplySink | undefined;
  readonly target: number;
}

/** Memory of an entry besides the request's bytes and offsets. */
const ENTRY_OVERHEAD_BYTES = 400;

export class DeferredWrites implements Iterable<DeferredWrite> {
  /** Memory in use. */
  bytes = 0;
  readonly #limits: DeferredWriteLimits;
  readonly #ring = new RingBuffer((capacity) => this.#grow(capacity));
  #entries: (DeferredWrite | undefined)[] = new Array(this.#ring.capacity);

  constructor(limits: DeferredWriteLimits) {
    this.#limits = limits;
  }

  get count(): number {
    return this.#ring.count;
  }
  /** The oldest write. */
  get first(): DeferredWrite | undefined {
    return this.#entries[this.#ring.headIndex];
  }

  /** Adds a copy of the request. Returns false if the queue is full. */
  push(request: Request, sink: ReplySink | undefined, target: number, flags: number): boolean {
    const cost = costOf(request.end - request.start, 2 * request.argCount);
    if (this.#ring.count >= this.#limits.count || this.bytes + cost > this.#limits.bytes) return false;
    this.bytes += cost;
    const { command, keyArg, cutStart, cutEnd, database, linkDatabase } = request;
    const replyFormat = (flags & SendFlags.FirstReplyFormat) === 0 ? request.replyFormat : 0;
    const waits = (flags & SendFlags.FailIfDeferred) === 0;
    const bytes = request.bytes.slice(request.start, request.end);
    const offsets = request.offsets.slice(0, 2 * request.argCount);
    // append() may replace #entries.
    const index = this.#ring.append() & this.#ring.mask;
    this.#entries[index] = {
      command,
      bytes,
      offsets,
      keyArg,
      cutStart,
      cutEnd,
      replyFormat,
      database,
      linkDatabase,
      waits,
      sink,
      target,
    };
    return true;
  }

  /** Removes the oldest write. */
  shift(): void {
    const { first } = this;
    assert(first !== undefined, "shift() is called on a queue with an entry");
    this.bytes -= costOf(first.bytes.length, first.offsets.length);
    assert(this.bytes >= 0, "the size of the queue is at least 0");
    this.#entries[this.#ring.headIndex] = undefined;
    this.#ring.removeHead();
  }

  *[Symbol.iterator](): Iterator<DeferredWrite> {
    for (let i = 0; i < this.#ring.count; i++) yield this.#entries[this.#ring.indexAt(i)]!;
  }

  #grow(capacity: number): void {
    this.#entries = this.#ring.moved(this.#entries, new Array(capacity));
  }
}

/** Fills `request` from a deferred write. */
export function restoreRequest(request: Request, write: DeferredWrite): void {
  const { command, bytes, offsets, keyArg, cutStart, cutEnd } = write;
  request.command = command;
  request.bytes = bytes;
  request.start = 0;
  request.end = bytes.length;
  request.argCount = offsets.length / 2;
  request.offsets = offsets as Int32Array<ArrayBuffer>;
  request.keyArg = keyArg;
  request.cutStart = cutStart;
  request.cutEnd = cutEnd;
  request.replyFormat = write.replyFormat;
  request.database = write.database;
  request.linkDatabase = write.linkDatabase;
}

function costOf(requestBytes: number, offsetCount: number): number {
  return requestBytes + offsetCount * Int32Array.BYTES_PER_ELEMENT + ENTRY_OVERHEAD_BYTES;
}
