/**
 * The memory of the embedded engine: blocks of bytes in large typed arrays. The garbage collector sees a few large
 * buffers, however many keys there are.
 *
 *     segment (1 MB) = 16 pages (64 kB)         page = blocks of one size
 *     +--------+--------+--------+---           +----+----+----+----+----+---
 *     | page   | page   | unused |              | 48 | 48 |free| 48 |free|
 *     +--------+--------+--------+---           +----+----+----+----+----+---
 *
 * A page whose blocks are all free can be used for another size, and a segment whose pages are all unused is returned
 * to the system. (Leijen, Zorn and de Moura: Mimalloc, 2019.) A block above 32 kB has a buffer of its own.
 *
 * Segments that are mostly free can be evacuated: they give out no blocks, and the owners of their blocks move them
 * with `relocate` (defragmentation.ts).
 *
 * A block is named by a handle, an int32:
 *
 *     0      none
 *     > 0    segment * 2^17 + offset / 8
 *     < 0    a large block: ~index
 *
 * So small blocks can take 16 GB. Blocks have no header; their page knows their size.
 */
import { assert } from "../../../lib/assert.ts";
import { copyBytes, NO_BYTES } from "../../../lib/bytes.ts";
import { LARGE_BYTES, takeLarge } from "../../../lib/large_buffers.ts";

const UNIT_BITS = 3;
const SEGMENT_BITS = 20;
const PAGE_BITS = 16;
const PAGE_BYTES = 1 << PAGE_BITS;
const PAGES_PER_SEGMENT = 1 << (SEGMENT_BITS - PAGE_BITS);
const SEGMENTS_MAX = 1 << (31 - SEGMENT_BITS + UNIT_BITS);
/** Shifts and masks of handles. */
const TO_SEGMENT = SEGMENT_BITS - UNIT_BITS;
const TO_PAGE = PAGE_BITS - UNIT_BITS;
const OFFSET_MASK = (1 << TO_SEGMENT) - 1;

const SMALL_BYTES_MAX = PAGE_BYTES / 2;
/** Sizes grow by 8 bytes up to this one, then by at least an eighth. */
const FINE_BYTES_MAX = 128;
/** Minimum released memory that justifies triggering a garbage collection. */
const RETURNED_BYTES_MIN = 64 << 20;
/**
 * A larger block is resized by a transfer, which frees the old buffer at once. Others are copied, because the first
 * transfer makes V8 discard all optimized code that uses typed arrays.
 */
const TRANSFERRED_BYTES_MIN = 64 << 20;
/** The pseudo size class of unused pages. */
const UNUSED = 0;
/** A free-list marker for the rest of the page, which has never been used. */
const REST = -1;

/** The sizes of blocks in units of 8 bytes, by size class. */
const classUnits: readonly number[] = findSizes();
/** The size class for a number of units. */
const classOf: Uint8Array = findClasses();

function findSizes(): number[] {
  const sizes = [0];
  for (let bytes = 8; bytes <= SMALL_BYTES_MAX; bytes += bytes < FINE_BYTES_MAX ? 8 : bytes >>> 3) {
    // Above `FINE_BYTES_MAX`, use the largest size that fits the same number of blocks in a page.
    if (bytes > FINE_BYTES_MAX) bytes = Math.floor(PAGE_BYTES / Math.floor(PAGE_BYTES / bytes)) & ~7;
    sizes.push(bytes >>> UNIT_BITS);
  }
  return sizes;
}
function findClasses(): Uint8Array {
  const classes = new Uint8Array((SMALL_BYTES_MAX >>> UNIT_BITS) + 1);
  for (let units = 0, sizeClass = 1; units < classes.length; units++) {
    if (units > classUnits[sizeClass]!) sizeClass++;
    classes[units] = sizeClass;
  }
  return classes;
}

function* pagesOf(segment: number): Generator<number> {
  for (let i = 0; i < PAGES_PER_SEGMENT; i++) yield segment * PAGES_PER_SEGMENT + i;
}

const NO_WORDS = new Int32Array(0);
/** A number, and the same as words. */
const double = new Float64Array(1);
const doubleWords = new Int32Array(double.buffer);

export class Arena {
  /** The segments, as bytes and as words of 4 bytes. Segment 0 is empty, so that no handle is 0. */
  readonly #bytes: Uint8Array<ArrayBuffer>[] = [NO_BYTES];
  readonly #words: Int32Array[] = [NO_WORDS];
  /** Released segments, whose numbers can be used again. */
  readonly #releasedSegments: number[] = [];
  readonly #largeBytes: Uint8Array<ArrayBuffer>[] = [];
  readonly #largeWords: Int32Array[] = [];
  readonly #freeLarge: number[] = [];

  // By page: the first free block, which has the handle of the next one; the number of used blocks; the size class; and
  // the neighbours in the list of pages of that class that have a free block.
  readonly #firstFree: number[] = new Array(PAGES_PER_SEGMENT).fill(0);
  readonly #used: number[] = new Array(PAGES_PER_SEGMENT).fill(0);
  readonly #class: number[] = new Array(PAGES_PER_SEGMENT).fill(0);
  readonly #next: number[] = new Array(PAGES_PER_SEGMENT).fill(0);
  readonly #previous: number[] = new Array(PAGES_PER_SEGMENT).fill(0);
  /** The first page of each list, by size class. */
  readonly #pages: number[] = classUnits.map(() => 0);
  /** Number of unused pages, by segment. */
  readonly #unusedPages: number[] = [0];
  /** 1 for a segment that is being evacuated. Its pages are in no list. */
  readonly #isEvacuated = new Uint8Array(SEGMENTS_MAX);
  /** The buffers of released segments, until the garbage collector has freed them. */
  readonly #releasedBuffers: WeakRef<ArrayBuffer>[] = [];
  #unusedSegments = 0;
  #usedUnits = 0;
  #reservedUnits = 0;
  /** The highest `reservedBytes` that `returnMemory` has seen since it last did something. */
  #peakBytes = 0;

  /** Memory that keys take outside of blocks. Its owners count it here. */
  outsideBytes = 0;
  /** Number of blocks that `relocate` has moved. */
  relocations = 0;

  /** Bytes of all blocks, with the part that rounding adds, and `outsideBytes`. */
  get usedBytes(): number {
    return this.#usedUnits * 8 + this.outsideBytes;
  }
  /** The part of `reservedBytes` that no block uses. */
  get freeBytes(): number {
    return (this.#reservedUnits - this.#usedUnits) * 8;
  }
  /** Bytes taken from the system. */
  get reservedBytes(): number {
    return this.#reservedUnits * 8;
  }

  /** Returns a block of at least `bytes`, aligned to 8. Its content is undefined. */
  allocate(bytes: number): number {
    if (bytes > SMALL_BYTES_MAX) return this.#allocateLarge(bytes);
    const sizeClass = classOf[(bytes + 7) >>> UNIT_BITS]!;
    let page = this.#pages[sizeClass]!;
    if (page === 0) page = this.#addPage(sizeClass);
    const block = this.#firstFree[page]!;
    let next = this.#words[block >>> TO_SEGMENT]![(block & OFFSET_MASK) << 1]!;
    if (next === REST) next = this.#addBlockAfter(block, classUnits[sizeClass]!);
    this.#firstFree[page] = next;
    this.#used[page]!++;
    if (next === 0) this.#unlink(page, sizeClass);
    this.#usedUnits += classUnits[sizeClass]!;
    return block;
  }

  free(block: number): void {
    if (block < 0) return this.#freeLargeBlock(~block);
    const page = block >>> TO_PAGE;
    const sizeClass = this.#class[page]!;
    assert(sizeClass !== UNUSED, "a block is freed once");
    const next = this.#firstFree[page]!;
    this.#words[block >>> TO_SEGMENT]![(block & OFFSET_MASK) << 1] = next;
    this.#firstFree[page] = block;
    this.#usedUnits -= classUnits[sizeClass]!;
    if (next === 0) this.#link(page, sizeClass);
    if (--this.#used[page]! === 0) this.#removePage(page, sizeClass);
  }

  /** Changes the size of a block and keeps its content. Returns its new handle. */
  resize(block: number, bytes: number): number {
    if (block < 0 && this.sizeOf(block) === (bytes + 7 & ~7)) return block;
    if (block < 0 && bytes > TRANSFERRED_BYTES_MIN) return this.#resizeLarge(~block, bytes);
    if (block > 0 && bytes <= SMALL_BYTES_MAX) {
      if (classOf[(bytes + 7) >>> UNIT_BITS] === this.#class[block >>> TO_PAGE]) return block;
    }
    const moved = this.allocate(bytes);
    const start = this.startOf(block);
    this.write(moved, 0, this.bytesOf(block), start, start + Math.min(this.sizeOf(block), bytes));
    this.free(block);
    return moved;
  }

  /** Returns a new block with the same size and content. */
  duplicate(block: number): number {
    const [start, size] = [this.startOf(block), this.sizeOf(block)];
    const copy = this.allocate(size);
    this.write(copy, 0, this.bytesOf(block), start, start + size);
    return copy;
  }

  /** How many bytes fit in the block: at least as many as were allocated. */
  sizeOf(block: number): number {
    return block > 0 ? classUnits[this.#class[block >>> TO_PAGE]!]! << UNIT_BITS : this.#largeBytes[~block]!.length;
  }

  /** The buffer that contains the block. It stays valid until the block is freed or resized. */
  bytesOf(block: number): Uint8Array<ArrayBuffer> {
    return block > 0 ? this.#bytes[block >>> TO_SEGMENT]! : this.#largeBytes[~block]!;
  }
  /** Offset of the block in `bytesOf`. */
  startOf(block: number): number {
    return block > 0 ? (block & OFFSET_MASK) << 3 : 0;
  }
  /** Returns the buffer of a block in words of 4 bytes. */
  wordsOf(block: number): Int32Array {
    return block > 0 ? this.#words[block >>> TO_SEGMENT]! : this.#largeWords[~block]!;
  }
  /** Offset of the block in `wordsOf`. */
  firstWordOf(block: number): number {
    return block > 0 ? (block & OFFSET_MASK) << 1 : 0;
  }

  /** Returns a word of a block. */
  get(block: number, word: number): number {
    return block > 0
      ? this.#words[block >>> TO_SEGMENT]![((block & OFFSET_MASK) << 1) + word]!
      : this.#largeWords[~block]![word]!;
  }
  set(block: number, word: number, value: number): void {
    if (block > 0) this.#words[block >>> TO_SEGMENT]![((block & OFFSET_MASK) << 1) + word] = value;
    else this.#largeWords[~block]![word] = value;
  }

  /** Replaces each word address by the word stored there. In a small block, the address is `2 * block + word`. */
  gather(addresses: Uint32Array, count: number): void {
    const segments = this.#words;
    for (let i = 0; i < count; i++) {
      const address = addresses[i]!;
      addresses[i] = segments[address >>> TO_SEGMENT + 1]![address & 2 * OFFSET_MASK + 1]!;
    }
  }

  /** Returns a number that takes two words. */
  getDouble(block: number, word: number): number {
    doubleWords[0] = this.get(block, word);
    doubleWords[1] = this.get(block, word + 1);
    return double[0]!;
  }
  setDouble(block: number, word: number, value: number): void {
    double[0] = value;
    this.set(block, word, doubleWords[0]!);
    this.set(block, word + 1, doubleWords[1]!);
  }

  /** Writes `source[start, end)` into a block, from its byte `offset` on. */
  write(block: number, offset: number, source: Uint8Array, start: number, end: number): void {
    copyBytes(source, start, end, this.bytesOf(block), this.startOf(block) + offset);
  }
  /** Returns a copy of bytes in a block. */
  copy(block: number, offset: number, length: number): Uint8Array<ArrayBuffer> {
    const start = this.startOf(block) + offset;
    return this.bytesOf(block).slice(start, start + length);
  }

  /** Frees all blocks at once, and releases all segments but one. */
  clear(): void {
    const kept = this.#bytes.find(({ length }) => length > 0);
    for (const list of [this.#bytes, this.#words, this.#unusedPages]) list.length = 1;
    for (const list of [this.#releasedSegments, this.#largeBytes, this.#largeWords, this.#freeLarge]) list.length = 0;
    this.#pages.fill(0);
    this.#isEvacuated.fill(0);
    this.#unusedSegments = 0;
    this.#usedUnits = 0;
    this.#reservedUnits = 0;
    if (kept !== undefined) this.#addSegment(kept.buffer);
  }

  /**
   * Call periodically. The system gets released buffers back only after a full garbage collection, and V8 begins one
   * when buffers are allocated. So this allocates a buffer, whose pages are never touched.
   */
  returnMemory(): void {
    const peakBytes = this.#peakBytes = Math.max(this.#peakBytes, this.reservedBytes);
    if (peakBytes - this.reservedBytes < Math.max(RETURNED_BYTES_MIN, peakBytes / 8)) return;
    this.#peakBytes = 0;
    try {
      new ArrayBuffer(2 * peakBytes);
    } catch {
      // V8 also collects garbage before an allocation fails.
    }
  }

  /** Begins to evacuate the emptiest segments, up to this total size. */
  beginEvacuation(bytes: number): void {
    const candidates = this.#bytes.flatMap(({ length }, segment) => {
      let units = 0;
      for (const page of pagesOf(segment)) units += this.#used[page]! * classUnits[this.#class[page]!]!;
      return length === 0 || units === 0 ? [] : { segment, units };
    });
    for (const { segment } of candidates.sort((a, b) => a.units - b.units).slice(0, bytes / (1 << SEGMENT_BITS))) {
      for (const page of pagesOf(segment)) if (this.#hasRoom(page)) this.#unlink(page, this.#class[page]!);
      this.#isEvacuated[segment] = 1;
    }
  }
  /** Puts the segments that still have blocks to use again. Returns their size. */
  endEvacuation(): number {
    let bytes = 0;
    for (let segment = 0; (segment = this.#isEvacuated.indexOf(1, segment)) >= 0; bytes += 1 << SEGMENT_BITS) {
      this.#isEvacuated[segment] = 0;
      for (const page of pagesOf(segment)) if (this.#hasRoom(page)) this.#link(page, this.#class[page]!);
    }
    return bytes;
  }
  mustMove(block: number): boolean {
    return block > 0 && this.#isEvacuated[block >>> TO_SEGMENT] === 1;
  }
  /** Moves a block if its segment is being evacuated. Returns its handle. `block` may be 0. */
  relocate(block: number): number {
    if (!this.mustMove(block)) return block;
    this.relocations++;
    const moved = this.duplicate(block);
    this.free(block);
    return moved;
  }
  /** Relocates the block whose only handle is in this word of `owner`. Returns its handle. */
  relocateAt(owner: number, word: number): number {
    const block = this.relocate(this.get(owner, word));
    this.set(owner, word, block);
    return block;
  }
  #hasRoom(page: number): boolean {
    return this.#class[page] === UNUSED || this.#firstFree[page] !== 0;
  }

  #allocateLarge(bytes: number): number {
    const index = this.#freeLarge.pop() ?? this.#largeBytes.length;
    const size = (bytes + 7) & ~7;
    this.#setLarge(index, (size < LARGE_BYTES ? undefined : takeLarge(size)?.buffer) ?? new ArrayBuffer(size), size);
    return ~index;
  }
  #setLarge(index: number, buffer: ArrayBuffer, size = buffer.byteLength): void {
    this.#largeBytes[index] = new Uint8Array(buffer, 0, size);
    this.#largeWords[index] = new Int32Array(buffer, 0, size >>> 2);
    this.#usedUnits += size >>> UNIT_BITS;
    this.#reservedUnits += size >>> UNIT_BITS;
  }
  #clearLarge(index: number): void {
    const units = this.#largeBytes[index]!.length >>> UNIT_BITS;
    assert(units > 0, "a large block is freed once");
    this.#usedUnits -= units;
    this.#reservedUnits -= units;
    this.#largeBytes[index] = NO_BYTES;
    this.#largeWords[index] = NO_WORDS;
  }
  #freeLargeBlock(index: number): void {
    this.#clearLarge(index);
    this.#freeLarge.push(index);
  }
  #resizeLarge(index: number, bytes: number): number {
    const { buffer } = this.#largeBytes[index]!;
    this.#clearLarge(index);
    this.#setLarge(index, buffer.transfer((bytes + 7) & ~7));
    return ~index;
  }

  /** Gives an unused page its first free block. */
  #addPage(sizeClass: number): number {
    if (this.#pages[UNUSED] === 0) this.#addSegment();
    const page = this.#pages[UNUSED]!;
    const segment = page >>> (SEGMENT_BITS - PAGE_BITS);
    this.#unlink(page, UNUSED);
    if (this.#unusedPages[segment]!-- === PAGES_PER_SEGMENT) this.#unusedSegments--;
    const first = page << TO_PAGE;
    this.set(first, 0, REST);
    this.#firstFree[page] = first;
    this.#class[page] = sizeClass;
    this.#link(page, sizeClass);
    return page;
  }
  /** Adds the never-used block after `block` to the free list, and returns it; 0 at the end of the page. */
  #addBlockAfter(block: number, units: number): number {
    if ((block + 2 * units - 1) >>> TO_PAGE !== block >>> TO_PAGE) return 0;
    this.set(block + units, 0, REST);
    return block + units;
  }

  #removePage(page: number, sizeClass: number): void {
    this.#unlink(page, sizeClass);
    this.#class[page] = UNUSED;
    this.#link(page, UNUSED);
    const segment = page >>> (SEGMENT_BITS - PAGE_BITS);
    if (++this.#unusedPages[segment]! < PAGES_PER_SEGMENT) return;
    // One unused segment is kept, so that a block that is allocated and freed in turn doesn't cost a segment each time.
    if (this.#unusedSegments++ > 0 || this.#isEvacuated[segment] === 1) this.#releaseSegment(segment);
  }

  #takeBuffer(): ArrayBuffer {
    while (this.#releasedBuffers.length > 0) {
      const buffer = this.#releasedBuffers.pop()!.deref();
      if (buffer !== undefined) return buffer;
    }
    return new ArrayBuffer(1 << SEGMENT_BITS);
  }
  #addSegment(buffer = this.#takeBuffer()): void {
    const segment = this.#releasedSegments.pop() ?? this.#bytes.length;
    if (segment === SEGMENTS_MAX) throw new Error("the memory of the embedded engine is full: the limit is 16 GB");
    this.#bytes[segment] = new Uint8Array(buffer);
    this.#words[segment] = new Int32Array(buffer);
    this.#unusedPages[segment] = PAGES_PER_SEGMENT;
    this.#unusedSegments++;
    this.#reservedUnits += 1 << TO_SEGMENT;
    for (const page of pagesOf(segment)) {
      this.#firstFree[page] = 0;
      this.#used[page] = 0;
      this.#class[page] = UNUSED;
      this.#link(page, UNUSED);
    }
  }
  #releaseSegment(segment: number): void {
    for (const page of pagesOf(segment)) this.#unlink(page, UNUSED);
    this.#isEvacuated[segment] = 0;
    this.#releasedBuffers.push(new WeakRef(this.#bytes[segment]!.buffer));
    this.#bytes[segment] = NO_BYTES;
    this.#words[segment] = NO_WORDS;
    this.#unusedSegments--;
    this.#reservedUnits -= 1 << TO_SEGMENT;
    this.#releasedSegments.push(segment);
  }

  #link(page: number, list: number): void {
    if (this.mustMove(page << TO_PAGE)) return;
    const next = this.#pages[list]!;
    this.#next[page] = next;
    this.#previous[page] = 0;
    if (next !== 0) this.#previous[next] = page;
    this.#pages[list] = page;
  }
  #unlink(page: number, list: number): void {
    if (this.mustMove(page << TO_PAGE)) return;
    const next = this.#next[page]!;
    const previous = this.#previous[page]!;
    if (next !== 0) this.#previous[next] = previous;
    if (previous !== 0) this.#next[previous] = next;
    else this.#pages[list] = next;
  }
}
