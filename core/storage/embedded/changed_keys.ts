import { ChangeKind } from "../../datastore.ts";
import { decodeLatin1 } from "../../lib/bytes.ts";
import type { Protocol } from "../../protocol.ts";
import type { Request } from "../../request.ts";

/** Beyond this number of keys in a tick, any key counts as changed. */
const KEYS_MAX = 10_000;

/** Collects the keys that change in a tick, for clients that cache them (DataStore.onChanges). */
export class ChangedKeys {
  readonly #codec: Protocol["datastoreChanges"];
  readonly #onChanges: (changes: Request) => void;
  /** The keys by their names in latin-1. */
  #keys = new Map<string, Uint8Array>();
  #hasAll = false;

  constructor(codec: Protocol["datastoreChanges"], onChanges: (changes: Request) => void) {
    this.#codec = codec;
    this.#onChanges = onChanges;
  }

  /** Begins or ends to collect. */
  report(isWanted: boolean, executor: { onChange?: ((key?: Uint8Array) => void) | undefined }): void {
    if (isWanted === (executor.onChange !== undefined)) return;
    executor.onChange = isWanted ? (key) => this.#add(key) : undefined;
    // It has missed all changes until now.
    if (isWanted) this.#onChanges(this.#codec!.build(ChangeKind.Unknown));
  }
  #add(key: Uint8Array | undefined): void {
    if (key === undefined || this.#keys.size === KEYS_MAX) this.#hasAll = true;
    else {
      const name = decodeLatin1(key);
      if (!this.#keys.has(name)) this.#keys.set(name, key.slice());
    }
  }

  /** To be called after the replies of the tick. */
  deliver(): void {
    if (!this.#hasAll && this.#keys.size === 0) return;
    const changes = this.#hasAll
      ? this.#codec!.build(ChangeKind.Emptied)
      : this.#codec!.build(ChangeKind.Changed, [...this.#keys.values()]);
    this.#keys = new Map();
    this.#hasAll = false;
    this.#onChanges(changes);
  }
}
