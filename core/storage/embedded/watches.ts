/**
 * The keys that clients watch in the embedded engine. A transaction is executed only if none of its client's watched
 * keys has changed since WATCH.
 *
 * Changes are noted after each command: those of the keys that the command may write, if it has changed anything. Of a
 * command that moves or pops elements, only the keys whose sizes have changed count. Keys can also be removed without
 * a command that names them: by FLUSHALL, or because they have expired. So a key that existed must still exist.
 */
import { KeyList, type Request } from "../../pipeline/request.ts";
import type { Dataset } from "./dataset.ts";
import { decodeLatin1 } from "../../lib/bytes.ts";

interface WatchedKey {
  readonly database: number;
  readonly key: Uint8Array;
  readonly existed: boolean;
  isChanged: boolean;
}

/** The watched keys of one client, by database and name. */
export type Watch = Map<string, WatchedKey>;

type KeyFinder = (request: Request, keys: KeyList) => void;

interface WatchedEngine {
  readonly changeCount: number;
  dataset(number: number): Dataset;
}

export class Watches {
  readonly #engine: WatchedEngine;
  readonly #watches = new Set<Watch>();
  readonly #written = new KeyList();

  constructor(engine: WatchedEngine) {
    this.#engine = engine;
  }

  /** WATCH. Has no effect on a key that the client watches already. */
  add(watch: Watch, database: number, key: Uint8Array): void {
    const name = nameOf(database, key);
    if (!watch.has(name)) {
      watch.set(name, { database, key: key.slice(), existed: this.#exists(database, key), isChanged: false });
    }
    this.#watches.add(watch);
  }
  /** UNWATCH, and the end of a transaction. */
  clear(watch: Watch): void {
    watch.clear();
    this.#watches.delete(watch);
  }

  /** True if a key of `watch` has changed. */
  hasChanged(watch: Watch): boolean {
    for (const watched of watch.values()) {
      // The lookup comes first, because it may remove expired fields.
      if (this.#exists(watched.database, watched.key) !== watched.existed || watched.isChanged) return true;
    }
    return false;
  }

  /** A key has changed without a command that writes it. */
  onChange(database: number, key: Uint8Array): void {
    for (const watch of this.#watches) {
      const watched = watch.get(nameOf(database, key));
      if (watched !== undefined) watched.isChanged = true;
    }
  }

  /** SWAPDB: each key of two databases is replaced by the one with the same name, if one of them exists. */
  onSwap(first: number, second: number): void {
    for (const watch of this.#watches) {
      for (const watched of watch.values()) {
        if (watched.database !== first && watched.database !== second) continue;
        if (this.#exists(first, watched.key) || this.#exists(second, watched.key)) watched.isChanged = true;
      }
    }
  }

  /** Number of changes so far, for `onCommand`; -1 if no key is watched. */
  get changeCount(): number {
    return this.#watches.size === 0 ? -1 : this.#engine.changeCount;
  }
  /** The number of elements of each key that a request may write; -1 for a missing one. */
  sizesOf(request: Request, findWrittenKeys: KeyFinder): number[] {
    const { keyspace } = this.#engine.dataset(request.database);
    const keys = this.#findKeys(request, findWrittenKeys);
    return Array.from(
      { length: keys.count },
      (_, i) => keyspace.peek(request.arg(keys.args[i]!)) === 0 ? -1 : keyspace.count,
    );
  }
  /**
   * Call after each command, with the `changeCount` from before the command. If `sizes` (from `sizesOf`) is given, a
   * key whose size is the same counts as unchanged.
   */
  onCommand(request: Request, changeCount: number, findWrittenKeys: KeyFinder, sizes?: readonly number[]): void {
    if (this.changeCount === changeCount) return;
    const { database } = request;
    const newSizes = sizes && this.sizesOf(request, findWrittenKeys);
    const keys = this.#findKeys(request, findWrittenKeys);
    for (let i = 0; i < keys.count; i++) {
      if (sizes !== undefined && sizes[i] === newSizes![i]) continue;
      const key = request.arg(keys.args[i]!);
      const name = nameOf(database, key);
      for (const watch of this.#watches) {
        const watched = watch.get(name);
        // DEL of a missing key changes nothing, even if the command removes others.
        if (watched !== undefined && (watched.existed || this.#exists(database, key))) watched.isChanged = true;
      }
    }
  }

  #findKeys(request: Request, findWrittenKeys: KeyFinder): KeyList {
    this.#written.clear();
    findWrittenKeys(request, this.#written);
    return this.#written;
  }
  #exists(database: number, key: Uint8Array): boolean {
    return this.#engine.dataset(database).keyspace.peek(key) !== 0;
  }
}

function nameOf(database: number, key: Uint8Array): string {
  return `${database} ${decodeLatin1(key)}`;
}
