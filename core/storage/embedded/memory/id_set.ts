/** The bits of 2 ** 16 ids are one array. */
const PAGE_BITS = 16;
const PAGE_MASK = (1 << PAGE_BITS) - 1;

/** A set of handles of the arena, with a bit for each. Unlike a `Set`, it never pauses to grow. */
export class IdSet {
  size = 0;
  readonly #pages = new Map<number, Int32Array>();

  has(id: number): boolean {
    const page = this.#pages.get(id >> PAGE_BITS);
    return page !== undefined && (page[(id & PAGE_MASK) >> 5]! & 1 << (id & 31)) !== 0;
  }
  /** Returns false if the set already contains the id. */
  add(id: number): boolean {
    if (this.has(id)) return false;
    this.#toggle(id);
    this.size++;
    return true;
  }
  delete(id: number): void {
    if (!this.has(id)) return;
    this.#toggle(id);
    this.size--;
  }
  /** Gives `moved` the membership that `id` had. */
  replace(id: number, moved: number): void {
    if (this.has(id)) this.add(moved);
    else this.delete(moved);
    this.delete(id);
  }
  #toggle(id: number): void {
    let page = this.#pages.get(id >> PAGE_BITS);
    if (page === undefined) this.#pages.set(id >> PAGE_BITS, page = new Int32Array(1 << PAGE_BITS - 5));
    page[(id & PAGE_MASK) >> 5]! ^= 1 << (id & 31);
  }

  /** The current id may be deleted during the iteration. */
  *values(): Generator<number> {
    for (const [number, page] of this.#pages) {
      for (let word = 0; word < page.length; word++) {
        for (let bits = page[word]!; bits !== 0; bits &= bits - 1) {
          yield number << PAGE_BITS | word << 5 | 31 - Math.clz32(bits & -bits);
        }
      }
    }
  }
}
