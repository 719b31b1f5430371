import { assertEquals, assertThrows } from "@std/assert";
import { RingBuffer } from "../../../../core/lib/ring_buffer.ts";

/** Two arrays: one element for each entry, and two. */
class Pairs {
  readonly ring: RingBuffer;
  #names: (string | undefined)[];
  #numbers: Int32Array;

  constructor(capacity?: number) {
    this.ring = new RingBuffer((capacity) => {
      this.#names = this.ring.moved(this.#names, new Array(capacity));
      this.#numbers = this.ring.moved(this.#numbers, new Int32Array(2 * capacity), 2);
    }, capacity);
    this.#names = new Array(this.ring.capacity);
    this.#numbers = new Int32Array(2 * this.ring.capacity);
  }

  push(name: string, low: number, high: number): number {
    const number = this.ring.append();
    const index = number & this.ring.mask;
    this.#names[index] = name;
    this.#numbers[2 * index] = low;
    this.#numbers[2 * index + 1] = high;
    return number;
  }
  /** The entry with this number. */
  at(number: number): [string | undefined, number, number] {
    const index = number & this.ring.mask;
    return [this.#names[index], this.#numbers[2 * index]!, this.#numbers[2 * index + 1]!];
  }
  shift(): [string | undefined, number, number] {
    const entry = this.at(this.ring.head);
    this.ring.removeHead();
    return entry;
  }
}

Deno.test("RingBuffer returns entries in the order they came", () => {
  const pairs = new Pairs(2);
  const expected: [string, number, number][] = [];
  let number = 0;
  for (let round = 0; round < 50; round++) {
    for (let i = 0; i < round % 7; i++, number++) {
      pairs.push(`e${number}`, number, -number);
      expected.push([`e${number}`, number, -number]);
    }
    for (let i = 0; i < round % 5 && expected.length > 0; i++) assertEquals(pairs.shift(), expected.shift());
    assertEquals(pairs.ring.count, expected.length);
  }
  while (expected.length > 0) assertEquals(pairs.shift(), expected.shift());
});

Deno.test("RingBuffer keeps the number of an entry when it grows", () => {
  const pairs = new Pairs(4);
  for (let i = 0; i < 3; i++) pairs.push("gone", 0, 0);
  for (let i = 0; i < 3; i++) pairs.shift();
  const numbers = Array.from({ length: 30 }, (_, i) => pairs.push(`e${i}`, i, 2 * i));
  assertEquals(
    numbers.map((number) => pairs.at(number)),
    numbers.map((_, i): [string, number, number] => [`e${i}`, i, 2 * i]),
  );
});

Deno.test("RingBuffer works when its numbers wrap to 0", () => {
  const pairs = new Pairs(4);
  pairs.ring.head = 0x3ffffffe;
  const numbers = Array.from({ length: 6 }, (_, i) => pairs.push(`e${i}`, i, i));
  assertEquals(numbers, [0x3ffffffe, 0x3fffffff, 0, 1, 2, 3]);
  assertEquals(numbers.map((number) => pairs.at(number)[1]), [0, 1, 2, 3, 4, 5]);
  assertEquals(numbers.map(() => pairs.shift()[1]), [0, 1, 2, 3, 4, 5]);
});

Deno.test("RingBuffer.removeHead() of an empty ring throws", () => {
  assertThrows(() => new Pairs().shift(), Error, "invariant violated");
  assertThrows(() => new Pairs(3), Error, "power of two");
});
