import { ByteWriter, compareBytes } from "./bytes.ts";

/** Copies of many byte strings in one buffer, which is several times as fast as an array for each. */
export class ByteList {
  readonly #out = new ByteWriter();
  readonly #starts: number[] = [0];

  get length(): number {
    return this.#starts.length - 1;
  }
  /** Adds a string. With this name, the list can take the place of a reply's writer. */
  bulk(bytes: Uint8Array, start = 0, end: number = bytes.length): void {
    this.#out.copy(bytes, start, end);
    this.#starts.push(this.#out.length);
  }

  /** String `index` is `bytes[startOf(index), startOf(index + 1))`. */
  get bytes(): Uint8Array {
    return this.#out.bytes;
  }
  startOf(index: number): number {
    return this.#starts[index]!;
  }
  view(index: number): Uint8Array {
    return this.bytes.subarray(this.startOf(index), this.startOf(index + 1));
  }
  write(index: number, out: Pick<ByteList, "bulk">): void {
    out.bulk(this.bytes, this.startOf(index), this.startOf(index + 1));
  }
  compare(a: number, b: number): number {
    const starts = this.#starts;
    return compareBytes(this.bytes, this.bytes, starts[a]!, starts[a + 1]!, starts[b]!, starts[b + 1]!);
  }
}
