/**
 * Which pending requests of a client later ones may have to wait for.
 *
 * Clients send many requests without waiting for replies. Those that go through the log of a key run in their order.
 * The others go to other nodes, or on other links, so they need care to run in the same order:
 *
 *     pending                                       has to wait for its reply
 *     GET k from the nearest replica                SET k
 *     SCAN, INFO, DBSIZE from the nodes of a rack   any write
 *     any write                                     SCAN, INFO, DBSIZE
 *     any write                                     PUBLISH; a script that publishes, if keys have several owners
 *     any write, with `strict_order`                a write for another owner, and a transaction
 *     any request                                   one that may use keys which it doesn't name, if keys have several owners
 *     SCRIPT LOAD, CONFIG SET on all nodes          everything
 *
 * The coordinator decides which of them a request is (coordinator/request_order.ts).
 */
import type { RingBuffer } from "./lib/ring_buffer.ts";

/** Stands for no request. */
const NONE = -1;
const NO_KEYS = new Int32Array(0);
/** Above this number of keys, a write waits whatever its key is. */
const KEYS_MAX = 64;

export class PendingOrder {
  /** The last request has to finish before any other begins. */
  isExclusive = false;
  /** The last request hasn't been sent: it waits for a change of the cluster, which mustn't wait for it. */
  awaitsCluster = false;
  readonly #ring: RingBuffer;
  /** Number of the last write. */
  #write = NONE;
  #writeOwner: object | undefined;
  /** Number of the last read that later writes could overtake. */
  #read = NONE;
  /** Hashes of the keys that such reads need. */
  #keys = NO_KEYS;
  #keyCount = 0;

  /** `ring` has the pending requests. */
  constructor(ring: RingBuffer) {
    this.#ring = ring;
  }

  get hasWrite(): boolean {
    return this.#write !== NONE && this.#ring.has(this.#write);
  }
  /** Returns a test that is true when the writes that were sent so far have their replies. */
  markWrites(): () => boolean {
    const write = this.#write;
    return () => write === NONE || !this.#ring.has(write) || (this.awaitsCluster && this.#ring.count === 1);
  }
  /** True if a read is pending that later writes could overtake. */
  get hasRead(): boolean {
    return this.#read !== NONE && this.#ring.has(this.#read);
  }

  /** The next request that is added writes: at `owner`, if that is known and only one. */
  beginWrite(owner?: object): void {
    this.#write = this.#ring.nextNumber;
    this.#writeOwner = owner;
  }
  /** True if the last write went to this owner, which keeps the order. */
  followsWritesTo(owner: object | undefined): boolean {
    return owner !== undefined && owner === this.#writeOwner;
  }

  /** Later writes of the key with this hash could overtake the read with this number. */
  addRead(number: number, keyHash: number): void {
    if (!this.hasRead) this.#keyCount = 0;
    this.#read = number;
    if (this.#keyCount >= KEYS_MAX) return void (this.#keyCount = KEYS_MAX + 1);
    if (this.#keyCount === this.#keys.length) {
      const keys = new Int32Array(Math.max(8, 2 * this.#keys.length));
      keys.set(this.#keys);
      this.#keys = keys;
    }
    this.#keys[this.#keyCount++] = keyHash;
  }
  /** Takes note of a read of all keys. */
  addReadOfAll(number: number): void {
    this.#read = number;
    this.#keyCount = KEYS_MAX + 1;
  }
  /** True if a pending read may need the key with this hash. */
  reads(keyHash: number): boolean {
    if (!this.hasRead) return false;
    if (this.#keyCount > KEYS_MAX) return true;
    for (let i = 0; i < this.#keyCount; i++) if (this.#keys[i] === keyHash) return true;
    return false;
  }
}

/** Different keys may have the same hash, but seldom do. */
export function hashKey(bytes: Uint8Array, start: number, end: number): number {
  let hash = end - start;
  // Most keys differ at their end.
  for (let i = Math.max(start, end - 12); i < end; i++) hash = Math.imul(hash, 31) + bytes[i]! | 0;
  return hash;
}
