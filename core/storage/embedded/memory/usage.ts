/**
 * How recently or how often a key was used, in 24 bits of its record, as Redis does it:
 *
 *     LRU   seconds, modulo 2^24 (194 days)
 *     LFU   minutes (16 bits), modulo 2^16, then a counter (8 bits) that grows with the logarithm of the uses
 *
 * The policy decides which (eviction.ts). Changing it doesn't convert the records, so they are wrong for a while.
 *
 * Also counts the lookups of commands that read.
 */
import type { Random } from "../../../system/random.ts";
import { RecentReads } from "./recent_reads.ts";

export const USAGE_BITS = 24;
export const USAGE_MASK = (1 << USAGE_BITS) - 1;
const COUNTER_BITS = 8;
const COUNTER_MAX = 255;
const MINUTES_MASK = 0xffff;
/** The initial LFU counter, which keeps a new key from being evicted first. */
const NEW_COUNTER = 5;
/** A high LFU counter rarely changes, so one in this many reads is noted anyway, for replicas that have restarted. */
const REPEATED_READS = 32;

export interface UsageSettings {
  readonly "lfu-log-factor": number;
  readonly "lfu-decay-time": number;
}

export class Usage {
  /** True for LFU, false for LRU. */
  countsUses = false;
  /** The current time in seconds, for LRU. */
  seconds = 0;
  /** The current command doesn't count as a use (CLIENT NO-TOUCH). */
  isIgnored = false;
  /** The current command reads. */
  isReading = false;
  hits = 0;
  misses = 0;
  readonly reads: RecentReads;
  readonly #random: Random;
  readonly #settings: UsageSettings;
  #minutes = 0;
  #unixSeconds = 0;

  constructor(random: Random, settings: UsageSettings) {
    this.reads = new RecentReads(random);
    this.#random = random;
    this.#settings = settings;
  }

  /** Sets the cached time. Reading the clock for each lookup would take longer than the lookup. */
  setTime(wallMs: number): void {
    this.#unixSeconds = Math.floor(wallMs / 1000);
    this.seconds = this.#unixSeconds & USAGE_MASK;
    this.#minutes = Math.floor(wallMs / 60_000) & MINUTES_MASK;
  }

  /** Returns the usage of a new key. */
  first(): number {
    return this.countsUses ? this.#minutes << COUNTER_BITS | NEW_COUNTER : this.seconds;
  }
  /** Returns the usage after one more access. */
  next(usage: number): number {
    if (this.isIgnored) return usage;
    if (!this.countsUses) return this.seconds;
    let counter = this.frequencyOf(usage);
    const above = Math.max(0, counter - NEW_COUNTER);
    const isCounted = this.#random.next() < 1 / (above * this.#settings["lfu-log-factor"] + 1);
    if (isCounted && counter < COUNTER_MAX) counter++;
    return this.#minutes << COUNTER_BITS | counter;
  }

  /** True if the current read should be noted in `reads` although it changes no usage. */
  get repeatsRead(): boolean {
    return this.countsUses && !this.isIgnored && this.#random.below(REPEATED_READS) === 0;
  }
  /** Returns the usage after an access at another replica, where the key's LFU counter is `counter`. */
  merge(usage: number, counter: number): number {
    return this.countsUses ? this.ofFrequency(Math.max(counter, this.frequencyOf(usage))) : this.seconds;
  }

  /** Seconds since the last use. LFU knows only minutes. */
  idleSecondsOf(usage: number): number {
    return this.countsUses ? 60 * this.#minutesOf(usage) : (this.seconds - usage) & USAGE_MASK;
  }
  /** The time of the last use, in Unix seconds, for a key that ages `weight` times slower than others. */
  lastUseOf(usage: number, weight: number): number {
    // Counting from the end of the current second lets the weight order the keys that were used in it.
    return Math.max(0, this.#unixSeconds + 1 - (this.idleSecondsOf(usage) + 1) / weight);
  }
  #minutesOf(usage: number): number {
    return (this.#minutes - (usage >>> COUNTER_BITS)) & MINUTES_MASK;
  }
  /** The counter, for LFU: minus 1 for each period (`lfu-decay-time`) without a use. */
  frequencyOf(usage: number): number {
    const period = this.#settings["lfu-decay-time"];
    const counter = usage & COUNTER_MAX;
    return period === 0 ? counter : Math.max(0, counter - Math.floor(this.#minutesOf(usage) / period));
  }

  /** The usage of a key that was last used some seconds ago. */
  ofIdleSeconds(seconds: number): number {
    return (this.seconds - seconds) & USAGE_MASK;
  }
  ofFrequency(counter: number): number {
    return this.#minutes << COUNTER_BITS | counter;
  }
}
