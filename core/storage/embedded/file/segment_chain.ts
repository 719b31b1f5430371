/** The open segments of a data file: their numbers, their sizes and their damage. */
import type { ChangeBuffer } from "./change_buffer.ts";
import type { FileDamage } from "./damage.ts";
import { joined, type Seal, type Sealed } from "./seal.ts";
import type { Segment } from "./segment.ts";

/** Number of segments that the keys can distinguish (`RecordedKeys.segmentOf`). */
const SEGMENTS_MAX = 255;

/** The 8-bit slot that identifies a segment. Kept an int32 for speed, because every change of a key uses it. */
export function slotOfSegment(number: number): number {
  return 1 + (number - 1) % SEGMENTS_MAX | 0;
}

export class SegmentChain {
  /** The segments, oldest first. */
  readonly all: Segment[];
  /** The size of the last segment when it began; 0 if that was before the start. */
  beginningBytes = 0;
  readonly #path: string;
  readonly #buffer: ChangeBuffer;
  readonly #seal: Seal;
  readonly #timeSync: Segment["timeSync"];

  constructor(all: Segment[], path: string, buffer: ChangeBuffer, seal: Seal, timeSync: Segment["timeSync"]) {
    this.all = all;
    this.#path = path;
    this.#buffer = buffer;
    this.#seal = seal;
    this.#timeSync = timeSync;
    this.useLast();
  }

  get last(): Segment {
    return this.all.at(-1)!;
  }
  /** What the seal has to describe. */
  get sealed(): Sealed {
    const former = this.all.at(-2);
    return this.last.path === this.#path || former === undefined ? this.last : joined(former, this.last);
  }
  get bytes(): number {
    return this.all.reduce((sum, { size }) => sum + size, 0);
  }
  get firstNumber(): number {
    return this.all[0]!.number;
  }
  get lastNumber(): number {
    return this.last.number;
  }
  /** False if no segment can begin until one is deleted. */
  get hasFreeSlot(): boolean {
    return this.all.length < SEGMENTS_MAX;
  }
  /** The size of the segment with this number. */
  bytesOf(number: number): number {
    return this.all[number - this.firstNumber]!.size;
  }
  /** The size of the last segment, without what each segment begins with. */
  get lastBytes(): number {
    return this.last.size - this.beginningBytes;
  }
  /** Directs new changes to the last segment. */
  useLast(): void {
    this.#buffer.segment = slotOfSegment(this.last.number);
    this.last.timeSync = this.#timeSync;
    this.last.onCut = () => this.#seal.noteCut();
    this.last.onLostWrites = () => this.#seal.distrustCache();
  }

  // ---- Damage
  /** Damage that has been found in a segment which is still needed. */
  get damage(): FileDamage | undefined {
    return this.all.find(({ damage }) => damage !== undefined)?.damage;
  }
  /** Checks all segments as far as they exist now, `bytes` in each step. */
  *scrub(bytes: number): Generator<void> {
    for (const [segment, size] of this.all.map((segment) => [segment, segment.size] as const)) {
      for (let offset = 0; offset < size && segment.number >= this.firstNumber; offset += bytes) {
        segment.check(offset, bytes);
        yield;
      }
    }
  }
}
