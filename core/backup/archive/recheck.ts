/**
 * Decides when the backup agent reads which stored object again. Each pass has the objects that the newest moment
 * needs, those that are known to be damaged, and a share of the others. The reads are spread over the pass, except that
 * an agent that has just started checks at once what it builds on.
 */
import { crc32 } from "node:zlib";
import type { Catalog } from "./catalog.ts";

/** Every object is read once in this many passes. */
const PASSES = 7;

export class Recheck {
  readonly #passMs: number;
  readonly #now: () => number;
  /** The rest of this pass, and when each object is due. The next one is last. */
  #queue: { readonly name: string; readonly dueAt: number }[] = [];
  #passEnd: number | undefined;
  /** It begins with the time, so that an agent that is often restarted gets to all objects too. */
  #pass: number;

  constructor(passMs: number, now: () => number) {
    this.#passMs = passMs;
    this.#now = now;
    this.#pass = Math.floor(Date.now() / passMs);
  }

  get needsListing(): boolean {
    return this.#queue.length === 0 && this.#now() >= (this.#passEnd ?? 0);
  }
  /** Begins a pass if one is due. */
  onListing(catalog: Catalog): void {
    if (!this.needsListing) return;
    const [now, share, { intact }] = [this.#now(), this.#pass++ % PASSES, catalog];
    const important = new Set([...intact.neededFor(intact.newest), ...catalog.damage.map(({ object }) => object)]);
    const others = catalog.names.values().filter((name) => !important.has(name) && crc32(name) % PASSES === share);
    const names = [...important, ...others];
    const urgent = this.#passEnd === undefined ? important.size : 0;
    this.#queue = names.map((name, i) => ({ name, dueAt: i < urgent ? now : now + this.#passMs * i / names.length }));
    this.#queue.reverse();
    this.#passEnd = now + this.#passMs;
  }
  /** Removes the next object from the pass, if it is due. */
  take(): string | undefined {
    return this.#now() >= (this.#queue.at(-1)?.dueAt ?? Infinity) ? this.#queue.pop()!.name : undefined;
  }
}
