import { assertEquals, assertThrows } from "@std/assert";
import { ByteQueue } from "../../../../core/lib/byte_queue.ts";
import { SeededRandom } from "../../../../core/system/random.ts";

Deno.test("ByteQueue keeps the positions of its bytes while it grows and shrinks", () => {
  const random = new SeededRandom(1);
  const queue = new ByteQueue();
  // The byte at each position is that position, modulo 251.
  for (let i = 0; i < 2_000; i++) {
    for (let count = random.below(300); count > 0; count--) queue.out.byte(queue.end % 251);
    queue.removeTo(random.below(20) === 0 ? queue.end : queue.start + random.below(Math.min(queue.length, 250) + 1));
    for (const position of [queue.start, queue.end - 1]) {
      if (queue.length > 0) assertEquals(queue.out.bytes[queue.indexOf(position)], position % 251);
    }
    assertEquals(queue.end - queue.start, queue.length);
  }
});

Deno.test("ByteQueue.removeTo() refuses positions that aren't in the queue", () => {
  const queue = new ByteQueue();
  queue.out.ascii("abc");
  queue.removeTo(2);
  assertThrows(() => queue.removeTo(1), Error, "invariant violated");
  assertThrows(() => queue.removeTo(4), Error, "invariant violated");
});

Deno.test("ByteQueue gives up large memory when it is empty, and takes it back for the next large content", () => {
  const queue = new ByteQueue();
  queue.out.copy(new Uint8Array(1_000_000));
  const { bytes } = queue.out;
  queue.removeTo(queue.end);
  queue.out.ascii("small");
  assertEquals(queue.out.bytes.length, 64);
  queue.out.copy(new Uint8Array(100_000));
  assertEquals([queue.out.bytes === bytes, queue.length, bytes[0]], [true, 100_005, "s".charCodeAt(0)]);
});

Deno.test("ByteQueue takes back the megabytes that many values have filled, instead of growing again", () => {
  const queue = new ByteQueue();
  const value = new Uint8Array(100_000);
  for (let i = 0; i < 50; i++) queue.out.copy(value);
  const { bytes } = queue.out;
  queue.removeTo(queue.end);
  queue.out.copy(value);
  assertEquals(queue.out.bytes === bytes, true);
});

Deno.test("ByteQueue moves at most a quarter of the bytes that pass through it", () => {
  const queue = new ByteQueue();
  const value = new Uint8Array(100_000);
  let movedBytes = 0;
  for (let i = 0; i < 1000; i++) {
    queue.out.copy(value);
    if (i >= 10) queue.removeTo(queue.start + value.length);
    if (i >= 10 && queue.indexOf(queue.start) === 0) movedBytes += queue.length;
  }
  assertEquals(movedBytes > 0 && movedBytes <= 1000 * value.length / 4, true, `${movedBytes} bytes`);
});
