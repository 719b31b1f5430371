/**
 * The rows of the command table by name, ignoring case. A lookup creates no string: it hashes the bytes of the name
 * into an open-addressed table.
 */
import { equalsIgnoreCase } from "../../../core/lib/bytes.ts";

export class NameTable<Row> {
  readonly #slots: (Row | undefined)[];
  readonly #names: string[];
  readonly #mask: number;
  #latestName = "";
  #latest: Row | undefined;

  constructor(rows: ReadonlyMap<string, Row>) {
    let size = 4;
    while (size < rows.size * 4) size *= 2;
    this.#mask = size - 1;
    this.#slots = new Array<Row | undefined>(size).fill(undefined);
    this.#names = new Array<string>(size).fill("");
    for (const [name, row] of rows) {
      const bytes = new TextEncoder().encode(name);
      let slot = hashName(bytes, 0, bytes.length) & this.#mask;
      while (this.#slots[slot] !== undefined) slot = (slot + 1) & this.#mask;
      this.#slots[slot] = row;
      this.#names[slot] = name;
    }
  }

  find(bytes: Uint8Array, start: number, end: number): Row | undefined {
    // Clients often send the same command many times.
    if (equalsIgnoreCase(bytes, start, end, this.#latestName)) return this.#latest;
    let slot = hashName(bytes, start, end) & this.#mask;
    for (;;) {
      const row = this.#slots[slot];
      if (row === undefined) return undefined;
      const name = this.#names[slot]!;
      if (equalsIgnoreCase(bytes, start, end, name)) {
        this.#latestName = name;
        return this.#latest = row;
      }
      slot = (slot + 1) & this.#mask;
    }
  }
}

/** FNV-1a of the name in lower case. */
function hashName(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0x811c9dc5;
  for (let i = start; i < end; i++) hash = Math.imul(hash ^ (bytes[i]! | 32), 0x01000193);
  return (hash ^ (hash >>> 15)) >>> 0;
}
