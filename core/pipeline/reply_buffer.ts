/**
 * Memory for replies that can't be sent yet: early ones, parts of a split request, replies that others are compared
 * with. Each is copied, because its bytes are borrowed. The copies of large replies are charged to a `ReplyBudget`.
 *
 * A caller never waits for this memory: it may be freed by the next reply on the very link that would have to wait, or
 * by a node that waits for this one. Without memory a caller compares digests, or fails its request. Before that
 * happens, clients with many early replies have to wait with their next requests (net/client_connection.ts).
 */
import { assert } from "../lib/assert.ts";
import { copyBytes, NO_BYTES } from "../lib/bytes.ts";
import { Failure, FailureKind, Reply, type ReplyKind } from "./reply.ts";

/** Allocates buffers, and reuses those that are released. */
export interface BufferAllocator {
  acquire(bytes: number): Uint8Array<ArrayBuffer>;
  release(memory: Uint8Array<ArrayBuffer>): void;
}

export class ReplyBudget {
  usedBytes = 0;
  readonly limitBytes: number;
  readonly #allocator: BufferAllocator;
  /** The owner that exceeds the limit. Only one owner at a time may do so, so that a single reply can have any size. */
  #exceedingOwner: object | undefined;

  constructor(limitBytes: number, allocator: BufferAllocator) {
    this.limitBytes = limitBytes;
    this.#allocator = allocator;
  }

  /** True when memory is low: callers that can use a digest should do so. */
  get scarce(): boolean {
    return this.usedBytes > this.limitBytes / 16;
  }

  /** Returns a buffer of at least `bytes`, or undefined if there is no memory. */
  acquire(bytes: number, owner: object): Uint8Array<ArrayBuffer> | undefined {
    if (this.usedBytes + bytes > this.limitBytes) {
      this.#exceedingOwner ??= owner;
      if (this.#exceedingOwner !== owner) return undefined;
    }
    const memory = this.#allocator.acquire(bytes);
    this.usedBytes += memory.length;
    return memory;
  }

  release(memory: Uint8Array<ArrayBuffer>, owner: object): void {
    this.usedBytes -= memory.length;
    assert(this.usedBytes >= 0, "a reply budget gets back no more than it gave");
    this.#allocator.release(memory);
    if (this.#exceedingOwner === owner) this.#exceedingOwner = undefined;
  }
}

/** A copy up to this size is in a buffer of its own, which isn't charged: there is always memory for it. */
export const OWN_BYTES_MAX = 1024;
const OWN_BYTES_MIN = 64;

/** The copy of one reply. Reused. */
export class ReplyBuffer extends Reply {
  protected readonly memory: ReplyBudget;
  #own = NO_BYTES;
  #charged: Uint8Array<ArrayBuffer> | undefined;
  #owner: object = this;

  constructor(memory: ReplyBudget) {
    super();
    this.memory = memory;
  }

  /**
   * Copies `bytes[start, end)`. Returns false if there is no memory for it. An owner of several buffers that exceeds
   * the budget with one of them gets memory for the others too.
   */
  store(bytes: Uint8Array, start: number, end: number, kind: ReplyKind, owner: object = this): boolean {
    const length = end - start;
    let buffer = this.#own;
    if (length > OWN_BYTES_MAX) {
      const charged = this.memory.acquire(length, owner);
      if (charged === undefined) return false;
      buffer = this.#charged = charged;
      this.#owner = owner;
    } else if (buffer.length < length) {
      buffer = this.#own = new Uint8Array(Math.max(OWN_BYTES_MIN, 2 ** Math.ceil(Math.log2(length))));
    }
    copyBytes(bytes, start, end, buffer, 0);
    this.set(buffer, 0, length, kind);
    return true;
  }

  clear(): void {
    const charged = this.#charged;
    if (charged === undefined) return;
    this.#charged = undefined;
    this.set(NO_BYTES, 0, 0, this.kind);
    this.memory.release(charged, this.#owner);
  }
}

/** The failure of a request whose reply could not be copied. */
export const noMemory = new Failure(
  FailureKind.Overloaded,
  "Dynomite",
  "No memory for a reply that has to wait for others; request less at a time, or raise buffer_budget",
  undefined,
  false,
);

/** The failure of a request whose reply would be larger than `bytesMax`. */
export function replyTooLarge(bytesMax: number): Failure {
  const text = `The reply is larger than ${bytesMax} bytes, the limit set by buffer_budget`;
  return new Failure(FailureKind.Storage, "Storage", text);
}
