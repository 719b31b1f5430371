/**
 * The keys that blocked requests wait for, and the requests of each key in the order of their arrival.
 *
 * Every write looks for its keys here while a request is blocked, so a lookup creates no string: it hashes the bytes of
 * the key.
 */
import { equalBytes } from "../lib/bytes.ts";
import type { KeyList, Request } from "../pipeline/request.ts";
import { fnv1a } from "../lib/fnv1a.ts";

/** One queue of requests that wait for a key, oldest first. */
export class BlockedKey<T> {
  readonly requests = new Set<T>();

  constructor(
    readonly hash: number,
    readonly database: number,
    readonly key: Uint8Array,
    readonly queue: string,
  ) {}

  get first(): T | undefined {
    return this.requests.values().next().value;
  }
}

export class BlockedKeys<T> {
  readonly #byHash = new Map<number, BlockedKey<T>[]>();
  /** All keys, in the order in which they were added. */
  readonly all = new Set<BlockedKey<T>>();

  /** Adds a request to the list of the key in argument `arg`, and returns that list. */
  add(blocked: T, request: Request, arg: number, queue: string): BlockedKey<T> {
    const { bytes, database } = request;
    const [start, end] = [request.argStart(arg), request.argEnd(arg)];
    const hash = fnv1a(bytes, start, end);
    let bucket = this.#byHash.get(hash);
    if (bucket === undefined) this.#byHash.set(hash, bucket = []);
    let key = bucket.find((key) =>
      key.queue === queue && key.database === database && equalBytes(bytes, start, end, key.key)
    );
    if (key === undefined) {
      key = new BlockedKey<T>(hash, database, bytes.slice(start, end), queue);
      bucket.push(key);
      this.all.add(key);
    }
    key.requests.add(blocked);
    return key;
  }

  remove(blocked: T, key: BlockedKey<T>): void {
    key.requests.delete(blocked);
    if (key.requests.size > 0 || !this.all.delete(key)) return;
    const bucket = this.#byHash.get(key.hash)!;
    if (bucket.length === 1) this.#byHash.delete(key.hash);
    else bucket.splice(bucket.indexOf(key), 1);
  }

  /**
   * Adds to `found` the keys of `request` that blocked requests wait for. Searches all databases, because MOVE, COPY
   * and transactions can write to a database other than the request's.
   */
  find(request: Request, keys: KeyList, found: BlockedKey<T>[]): void {
    const { bytes } = request;
    for (let i = 0; i < keys.count; i++) {
      const [start, end] = [request.argStart(keys.args[i]!), request.argEnd(keys.args[i]!)];
      const bucket = this.#byHash.get(fnv1a(bytes, start, end));
      if (bucket === undefined) continue;
      for (const key of bucket) if (equalBytes(bytes, start, end, key.key)) found.push(key);
    }
  }
}
