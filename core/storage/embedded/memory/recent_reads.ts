/**
 * The keys whose reads the other replicas should hear of (replica/shared_reads.ts). A key is noted by the hash of its
 * name, which stays valid when its record is moved or freed.
 */
import type { Random } from "../../../system/random.ts";

/** Beyond this many reads between two calls of `restart`, a random sample is kept (reservoir sampling). */
export const READS_MAX = 8192;

export class RecentReads {
  /** `add` may be called only while this is true. */
  isOn = false;
  readonly #random: Random;
  /** Pairs of a database and a hash. */
  #pairs = new Int32Array(0);
  #count = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Forgets all reads. */
  restart(isOn: boolean): void {
    this.isOn = isOn;
    this.#count = 0;
    if (isOn && this.#pairs.length === 0) this.#pairs = new Int32Array(2 * READS_MAX);
  }
  add(database: number, hash: number): void {
    const index = ++this.#count <= READS_MAX ? this.#count - 1 : this.#random.below(this.#count);
    if (index >= READS_MAX) return;
    this.#pairs[2 * index] = database;
    this.#pairs[2 * index + 1] = hash;
  }
  forEach(visit: (database: number, hash: number) => void): void {
    const end = 2 * Math.min(this.#count, READS_MAX);
    for (let i = 0; i < end; i += 2) visit(this.#pairs[i]!, this.#pairs[i + 1]!);
  }
}
