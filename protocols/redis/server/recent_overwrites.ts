/**
 * Remembers for a moment which keys the log has replaced or deleted, and that can't have expired since: the event that
 * a server has deleted such a key is about the value before. It has a fixed size, so it can forget a key. Very rarely it
 * takes one for another.
 */
import type { KeyName } from "../../../core/effects/effect.ts";
import { LATE_MS } from "../../../core/effects/replica_datastore.ts";

/** The clocks of the server and of this node can differ by so much, ms. */
const SKEW_MS = 20;
/** A power of two. */
const SLOTS = 1 << 16;
/** Bytes at the end of a key that its hash includes. */
const HASHED_BYTES = 48;

export class RecentOverwrites {
  readonly #hashes = new Int32Array(SLOTS);
  /** Unix time in ms. */
  readonly #until = new Float64Array(SLOTS);
  readonly #wall: () => number;
  #time = 0;

  /** `wall` returns Unix time in ms. */
  constructor(wall: () => number) {
    this.#wall = wall;
  }

  /** To be called before `add`, once for many keys. Returns the time until which these are remembered. */
  begin(): number {
    return this.#time = this.#wall() + LATE_MS;
  }
  /** The key `bytes[start, end)` expires at this time, or never (Infinity). */
  add(database: number, bytes: Uint8Array, start: number, end: number, expiresAt: number): void {
    const hash = hashOfKey(database, bytes, start, end);
    const slot = slotOf(hash);
    this.#hashes[slot] = hash;
    this.#until[slot] = Math.min(this.#time, expiresAt - SKEW_MS);
  }

  has({ database, key }: KeyName): boolean {
    let hash = database + key.length;
    for (let i = Math.max(0, key.length - HASHED_BYTES); i < key.length; i++) hash = mix(hash, key.charCodeAt(i));
    const slot = slotOf(hash);
    return this.#hashes[slot] === hash && this.#wall() < this.#until[slot]!;
  }
}

export function hashOfKey(database: number, bytes: Uint8Array, start: number, end: number): number {
  let hash = database + end - start;
  for (let i = Math.max(start, end - HASHED_BYTES); i < end; i++) hash = mix(hash, bytes[i]!);
  return hash;
}
/** FNV-1a. */
function mix(hash: number, byte: number): number {
  return Math.imul(hash ^ byte, 0x01000193);
}
function slotOf(hash: number): number {
  return (hash ^ (hash >>> 16)) & (SLOTS - 1);
}
