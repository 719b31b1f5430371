/**
 * The values of a resync that are too large to be read at once. They are sent in parts, one value after the other, and
 * the last part gives the receiver the value of that moment.
 *
 * A resync asks for a key again if it has changed. So the last part of a busy key's second copy is held back until the
 * resync's last message, and the key's changes are sent as further parts. Otherwise it would be copied forever.
 */
import type { KeyName } from "../../../effects/effect.ts";
import type { PartReader, ValuePart } from "../../../effects/replica_datastore.ts";
import { nameOf, toKeyName } from "../../log/entry_log.ts";

/** After this many passes that lose a copy, values are copied in one piece: clients replace them faster than their parts are sent. */
const PASSES_MAX = 32;

interface Source<Part extends ValuePart> {
  open(key: KeyName): PartReader<Part> | undefined;
}

export class LargeCopies<Part extends ValuePart = ValuePart> {
  readonly #values: Source<Part>;
  readonly #queued = new Set<string>();
  #current: { readonly name: string; readonly reader: PartReader<Part> } | undefined;
  /** The keys that have been copied once. */
  readonly #copied = new Set<string>();
  readonly #held = new Map<string, PartReader<Part>>();
  /** The keys whose copies have failed in this pass. */
  #lost: string[] = [];
  #passes = 0;

  constructor(values: Source<Part>) {
    this.#values = values;
  }

  /** True while a value has many parts left. */
  get isBusy(): boolean {
    return this.#current !== undefined || this.#queued.size > 0;
  }
  /** Takes over the copy of a key. Returns false if the caller has to copy it. */
  readonly add = ({ database, key }: KeyName): boolean => {
    const name = nameOf(database, key);
    if (this.#held.has(name)) return true;
    if (this.#passes >= PASSES_MAX) return false;
    this.#queued.add(name);
    return true;
  };
  /** Ends a pass of the resync. Returns the keys that the next one has to read again. */
  endPass(): readonly string[] {
    this.#dropLost();
    if (this.#lost.length > 0) this.#passes++;
    return this.#lost.splice(0);
  }

  /** Returns the parts for the next message, at most one of each key. */
  read(): Part[] {
    this.#dropLost();
    const changes = [...this.#held.values()].map((reader) => reader.read());
    return [...changes, ...this.#readCurrent()].filter(({ bytes, isLast }) => isLast || bytes.length > 0);
  }
  /** Returns the parts for the last message. Must directly follow `endPass`. */
  finish(): Part[] {
    return [...this.#held.values()].map((reader) => reader.finish());
  }
  close(): void {
    this.#current?.reader.close();
    for (const reader of this.#held.values()) reader.close();
  }

  #readCurrent(): readonly Part[] {
    this.#current ??= this.#openNext();
    if (this.#current === undefined) return [];
    const { name, reader } = this.#current;
    if (reader.hasMore) return [reader.read()];
    this.#current = undefined;
    if (this.#copied.has(name)) {
      this.#held.set(name, reader);
      return [];
    }
    this.#copied.add(name);
    return [reader.finish()];
  }
  #openNext() {
    for (const name of this.#queued) {
      this.#queued.delete(name);
      const reader = this.#values.open(toKeyName(name));
      if (reader !== undefined) return { name, reader };
      this.#lost.push(name);
    }
    return undefined;
  }
  #dropLost(): void {
    const drop = (name: string, reader: PartReader<Part>) => {
      reader.close();
      this.#held.delete(name);
      this.#lost.push(name);
    };
    for (const [name, reader] of this.#held) if (reader.isLost) drop(name, reader);
    if (!this.#current?.reader.isLost) return;
    drop(this.#current.name, this.#current.reader);
    this.#current = undefined;
  }
}
