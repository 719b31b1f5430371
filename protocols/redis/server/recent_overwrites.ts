/**
 * Briefly remembers keys that the replication log has overwritten or deleted, and that can't have expired since. A
 * deletion event for such a key refers to its previous value. The table has a fixed size, so it can forget a key. Very
 * rarely, a hash collision confuses two keys.
 */
import type { KeyName } from "../../../core/effects/effect.ts";
import { LATE_MS } from "../../../core/effects/replica_datastore.ts";

/** The tolerated clock skew between the server and this node, in ms. */
const SKEW_MS = 20;
/** The size of the table, which must be a power of two. */
const SLOTS = 1 << 16;

export class RecentOverwrites {
  readonly #hashes = new Int32Array(SLOTS);
  /** The time until which each slot is valid, in Unix ms. */
  readonly #until = new Float64Array(SLOTS);
  readonly #wall: () => number;
  #time = 0;

  /** `wall` returns Unix time in ms. */
  constructor(wall: () => number) {
    this.#wall = wall;
  }

  /** To be called before `add`, once for many keys. Returns the time until which the keys are remembered. */
  begin(): number {
    return this.#time = this.#wall() + LATE_MS;
  }
  /** Records an overwrite of the key `bytes[start, end)`. `expiresAt` is Infinity if it never expires. */
  add(database: number, bytes: Uint8Array, start: number, end: number, expiresAt: number): void {
    const hash = hashOfKey(database, bytes, start, end);
    const slot = slotOf(hash);
    this.#hashes[slot] = hash;
    this.#until[slot] = Math.min(this.#time, expiresAt - SKEW_MS);
  }

  has({ database, key }: KeyName): boolean {
    let hash = database + key.length;
    for (let i = 0; i < key.length; i++) hash = mix(hash, key.charCodeAt(i));
    const slot = slotOf(hash);
    return this.#hashes[slot] === hash && this.#wall() < this.#until[slot]!;
  }
}

export function hashOfKey(database: number, bytes: Uint8Array, start: number, end: number): number {
  let hash = database + end - start;
  for (let i = start; i < end; i++) hash = mix(hash, bytes[i]!);
  return hash;
}
/** FNV-1a. */
function mix(hash: number, byte: number): number {
  return Math.imul(hash ^ byte, 0x01000193);
}
function slotOf(hash: number): number {
  return (hash ^ (hash >>> 16)) & (SLOTS - 1);
}
