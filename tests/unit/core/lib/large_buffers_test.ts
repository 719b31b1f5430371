import { assert, assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import { ByteQueue } from "../../../../core/lib/byte_queue.ts";
import { ByteWriter, sliceBytes } from "../../../../core/lib/bytes.ts";
import {
  allocateLarge,
  LARGE_BYTES,
  recycleLarge,
  Reservation,
  takeLarge,
} from "../../../../core/lib/large_buffers.ts";

/** Each test has a size of its own, because the stock belongs to the process. */
let lastSize = 1.3 * LARGE_BYTES;
const nextSize = () => lastSize = Math.ceil(lastSize * 1.3);

Deno.test("Reservation offers its buffers only when they are mapped, and writes to none afterwards", () => {
  const size = nextSize();
  const reservation = new Reservation(size, 2);
  reservation.touch(size - 1);
  assertEquals(takeLarge(size), undefined);
  reservation.touch(size);
  const buffers = [takeLarge(size)!.fill(1), takeLarge(size)!.fill(1)];
  assertEquals(takeLarge(size), undefined);
  reservation.touch(2 * size);
  assert(buffers.every((buffer) => !buffer.includes(0)));
});

Deno.test("Reservation takes the buffers of another one only after their release", () => {
  const size = nextSize();
  const first = new Reservation(size, 1);
  first.touch(size);
  new Reservation(size, 1);
  const buffer = takeLarge(size)!;
  recycleLarge(buffer);
  const second = new Reservation(size, 1);
  assertEquals(takeLarge(size), undefined);
  second.touch(size);
  second.release();
  new Reservation(size, 1).touch(size);
  assertStrictEquals(takeLarge(size), buffer);
  assertEquals(takeLarge(size), undefined);
});

Deno.test("takeLarge() returns no buffer that is too small, or wastes more than an eighth", () => {
  const buffer = allocateLarge(nextSize());
  recycleLarge(buffer);
  assertThrows(() => recycleLarge(buffer), Error, "recycled once");
  assertEquals([takeLarge(buffer.length + 1), takeLarge(buffer.length * 0.88)], [undefined, undefined]);
  assertStrictEquals(takeLarge(buffer.length * 0.9), buffer);
});

Deno.test("ByteWriter doesn't copy a large value again for what follows it, and passes its memory on", () => {
  const value = new Uint8Array(nextSize()).fill(7);
  const queue = new ByteQueue();
  queue.out.copy(value);
  const { bytes } = queue.out;
  queue.out.copy(new Uint8Array(100_000));
  assertStrictEquals(queue.out.bytes, bytes);
  queue.removeTo(queue.end);
  const copy = sliceBytes(value, 1, value.length);
  assertStrictEquals(copy.buffer, bytes.buffer);
  assertEquals(copy.length, value.length - 1);
  queue.out.copy(value);
  assert(queue.out.bytes !== bytes);
});

Deno.test("ByteWriter forgets memory that it has reused and then recycled", () => {
  const size = nextSize();
  const out = new ByteWriter(size);
  const { bytes } = out;
  out.reset();
  out.reserve(size);
  out.recycle();
  assertStrictEquals(takeLarge(size), bytes);
  out.reserve(size);
  assert(out.bytes !== bytes);
});
