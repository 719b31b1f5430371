/**
 * The keys that clients request most, estimated from a sample. The distances between sampled requests are random, so
 * that periodic traffic is sampled evenly. A request that isn't sampled costs one subtraction and one comparison.
 *
 * The result covers the last minute. It is made of two windows: the current one, and the part of the previous one that
 * is less than a minute old.
 *
 *     |-- previous ---|- current -|        40 % into the current window:
 *            |####### result ######|       60 % of the previous counts + the current ones
 */
import { encodeLatin1 } from "../lib/bytes.ts";
import type { Clock } from "../system/clock.ts";
import type { Random } from "../system/random.ts";
import { Access, KeyList, type Request, Routing } from "../pipeline/request.ts";
import { FrequentItems } from "./frequent_items.ts";
import { idOfKey, showKey, type ShownKey } from "./shown_key.ts";

const WINDOW_MS = 60_000;
/** Size of the table: a key that is in more than 1 of this many sampled requests is found. */
const KEYS_MAX = 512;
const LISTED_MAX = 100;
/** Longer keys are truncated, and distinguished only by their length. */
const KEY_BYTES_MAX = 256;
/** At most this many keys of a request are counted, starting at a random one. */
const KEYS_PER_REQUEST_MAX = 64;
/** Countdown while sampling is off; it is restarted each time. */
const NEVER = 2 ** 30;
/**
 * Separates the bytes of a cut key from its length. The other characters of a name stand for bytes, so they are below
 * 256.
 */
const LENGTH_SEPARATOR = "\u0100";

/** A key in the body of `/hotkeys`. */
export interface HotKey extends ShownKey {
  /** Share of the sampled requests that used the key. */
  readonly share_percent: number;
  /** Estimated requests per second. */
  readonly per_second: number;
  /** Share of reads among the key's requests. */
  readonly read_percent: number;
}

/** The body of `/hotkeys`. */
export interface HotKeysJson {
  /** Number of sampled requests that have keys. */
  readonly sampled_requests: number;
  readonly window_seconds: number;
  readonly keys: readonly HotKey[];
}

export interface HotKeysOptions {
  /** On average one request out of this many is sampled; 0 turns sampling off. */
  readonly sampleEvery: number;
}

class Counts {
  readonly keys = new FrequentItems(KEYS_MAX);
  requests = 0;
}

/** The part of `Protocol` that finds the keys of a request. */
interface KeyFinder {
  findKeys(request: Request, keys: KeyList): void;
}

export class HotKeys {
  /**
   * Requests until the next sampled one. The caller lowers it with each request and calls `sample` when it reaches 0.
   */
  countdown = NEVER;
  readonly #protocol: KeyFinder;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #keys = new KeyList();
  #sampleEvery: number;
  #current = new Counts();
  #previous: Counts | undefined;
  /** When the current window began, in monotonic ms. */
  #currentStartedAt: number;

  constructor(protocol: KeyFinder, clock: Clock, random: Random, { sampleEvery }: HotKeysOptions) {
    this.#protocol = protocol;
    this.#clock = clock;
    this.#random = random;
    this.#sampleEvery = sampleEvery;
    this.#currentStartedAt = clock.now();
    this.#restartCountdown();
  }

  get sampleEvery(): number {
    return this.#sampleEvery;
  }
  /** Discards the counts, because those of different rates can't be added. */
  set sampleEvery(value: number) {
    this.#sampleEvery = value;
    this.#current = new Counts();
    this.#previous = undefined;
    this.#currentStartedAt = this.#clock.now();
    this.#restartCountdown();
  }

  sample(request: Request): void {
    this.#restartCountdown();
    if (this.#sampleEvery === 0) return;
    this.#rotate();
    const keys = this.#findKeys(request);
    if (keys.count === 0) return;
    const counts = this.#current;
    counts.requests++;
    const isRead = request.command.access === Access.Read;
    const count = Math.min(keys.count, KEYS_PER_REQUEST_MAX);
    const first = count < keys.count ? this.#random.below(keys.count) : 0;
    for (let i = 0; i < count; i++) {
      const arg = keys.args[(first + i) % keys.count]!;
      counts.keys.add(nameOf(request, arg), isRead);
    }
  }

  /** The hottest keys of the last minute, hottest first. */
  list(): HotKeysJson {
    this.#rotate();
    const elapsedMs = this.#clock.now() - this.#currentStartedAt;
    const previousWeight = 1 - elapsedMs / WINDOW_MS;
    const windowSeconds = (this.#previous === undefined ? elapsedMs : WINDOW_MS) / 1000;
    const requests = this.#current.requests + previousWeight * (this.#previous?.requests ?? 0);
    const sums = new Map<string, { count: number; seen: number; reads: number }>();
    for (const [counts, weight] of [[this.#previous, previousWeight], [this.#current, 1]] as const) {
      for (const [name, { count, seen, reads }] of counts?.keys.items ?? []) {
        const sum = sums.get(name) ?? { count: 0, seen: 0, reads: 0 };
        sum.count += count * weight;
        sum.seen += seen * weight;
        sum.reads += reads * weight;
        sums.set(name, sum);
      }
    }
    const hottest = [...sums].filter(([, { count }]) => count > 0).sort(([, a], [, b]) => b.count - a.count);
    return {
      sampled_requests: Math.round(requests),
      window_seconds: Math.round(windowSeconds),
      keys: hottest.slice(0, LISTED_MAX).map(([name, { count, seen, reads }]) => ({
        ...keyOf(name),
        share_percent: round(100 * count / requests),
        per_second: windowSeconds > 0 ? round(count * this.#sampleEvery / windowSeconds) : 0,
        read_percent: round(100 * reads / seen),
      })),
    };
  }

  #restartCountdown(): void {
    this.countdown = this.#sampleEvery === 0 ? NEVER : 1 + this.#random.below(2 * this.#sampleEvery - 1);
  }

  /** Starts a new window if the current one is over. */
  #rotate(): void {
    const windows = Math.floor((this.#clock.now() - this.#currentStartedAt) / WINDOW_MS);
    if (windows === 0) return;
    this.#previous = windows === 1 ? this.#current : new Counts();
    this.#current = new Counts();
    this.#currentStartedAt += windows * WINDOW_MS;
  }

  #findKeys(request: Request): KeyList {
    const keys = this.#keys;
    keys.clear();
    if (request.command.routing === Routing.Owner) keys.add(request.keyArg);
    else if (request.command.routing === Routing.SameOwner || request.command.routing === Routing.Split) {
      this.#protocol.findKeys(request, keys);
    }
    return keys;
  }
}

/** A key's name in the table: one character for each byte. */
function nameOf(request: Request, arg: number): string {
  const [start, end] = [request.argStart(arg), request.argEnd(arg)];
  const name = String.fromCharCode(...request.bytes.subarray(start, Math.min(end, start + KEY_BYTES_MAX)));
  return end - start > KEY_BYTES_MAX ? `${name}${LENGTH_SEPARATOR}${end - start}` : name;
}

function keyOf(name: string): ShownKey {
  const [start = "", length = start.length] = name.split(LENGTH_SEPARATOR);
  return showKey(encodeLatin1(start), Number(length));
}

/** Rounds to two decimal places. */
function round(value: number): number {
  return Math.round(value * 100) / 100;
}

/** Merges the bodies of `/hotkeys`, weighted by each node's number of samples. */
export function mergeHotKeys(lists: readonly HotKeysJson[]): HotKeysJson {
  const sampled = lists.reduce((sum, list) => sum + list.sampled_requests, 0);
  const weighted = lists.flatMap(({ keys, sampled_requests }) =>
    keys.map((key) => ({ key, share: key.share_percent * sampled_requests / Math.max(sampled, 1) }))
  );
  const keys = [...Map.groupBy(weighted, ({ key }) => idOfKey(key)).values()].map((parts): HotKey => {
    const sum = (of: (part: typeof parts[number]) => number) => parts.reduce((total, part) => total + of(part), 0);
    const share = sum(({ share }) => share);
    return {
      ...parts[0]!.key,
      share_percent: round(share),
      per_second: round(sum(({ key }) => key.per_second)),
      read_percent: round(sum(({ key, share }) => key.read_percent * share) / (share || 1)),
    };
  });
  return {
    sampled_requests: sampled,
    window_seconds: Math.max(...lists.map((list) => list.window_seconds)),
    keys: keys.sort((a, b) => b.share_percent - a.share_percent).slice(0, LISTED_MAX),
  };
}
