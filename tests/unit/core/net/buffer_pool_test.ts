import { assert, assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import { LARGE_BYTES, Reservation, takeLarge } from "../../../../core/lib/large_buffers.ts";
import { BufferPool } from "../../../../core/net/buffer_pool.ts";

Deno.test("BufferPool.acquire() reuses released buffers, at most a quarter larger than requested", () => {
  const pool = new BufferPool(1 << 20, () => 0);
  for (const bytes of [1025, 5000, 70_000, 300_001]) {
    const buffer = pool.acquire(bytes);
    assert(buffer.length >= bytes && buffer.length <= bytes * 1.25);
    pool.release(buffer);
    assertStrictEquals(pool.acquire(bytes), buffer);
  }
  assertEquals(pool.idleBytes, 0);
});

Deno.test("BufferPool.release() keeps at most half of the limit", () => {
  const pool = new BufferPool(1 << 20, () => 0);
  const buffers = Array.from({ length: 20 }, () => pool.acquire(100_000));
  for (const buffer of buffers) {
    pool.release(buffer);
    assert(pool.idleBytes > 0 && pool.idleBytes <= 1 << 19);
  }
  pool.release(pool.acquire(1 << 20));
  assert(pool.idleBytes <= 1 << 19);
});

Deno.test("BufferPool keeps no more than the buffer in use leaves of the limit", () => {
  let used = 0;
  const pool = new BufferPool(1 << 20, () => used);
  const buffers = [pool.acquire(1 << 18), pool.acquire(1 << 18)];
  for (const buffer of buffers) pool.release(buffer);
  assertEquals(pool.idleBytes, 1 << 19);
  used = (1 << 20) - (1 << 18);
  assertEquals(pool.acquire(1 << 17).length, 1 << 17);
  assertEquals(pool.idleBytes, 0, "the size in use replaces the older ones");
  used = 1 << 20;
  pool.release(new Uint8Array(1 << 18));
  assertEquals(pool.idleBytes, 0);
});

Deno.test("BufferPool shares large buffers with the process, but leaves reserved ones to immediate copies", () => {
  const pool = new BufferPool(1 << 20, () => 0);
  const size = 3 * LARGE_BYTES;
  const reservation = new Reservation(size, 1);
  reservation.touch(size);
  const reserved = takeLarge(size)!;
  pool.release(reserved);
  assert(pool.acquire(size) === reserved);
  pool.release(reserved);
  new Reservation(size, 1).touch(size);
  assert(pool.acquire(size, true) !== reserved);
  assert(pool.acquire(size) === reserved);
});

Deno.test("BufferPool.release() drops buffers of other sizes", () => {
  const pool = new BufferPool(1 << 20, () => 0);
  pool.release(new Uint8Array(100_001));
  assertEquals(pool.idleBytes, 0);
});

Deno.test("BufferPool.trim() frees half of the buffers that were idle since the last call", () => {
  const pool = new BufferPool(1 << 24, () => 0);
  const buffers = Array.from({ length: 16 }, () => pool.acquire(1 << 16));
  pool.trim();
  for (const buffer of buffers) pool.release(buffer);
  pool.trim();
  assertEquals(pool.idleBytes, 16 << 16, "they were in use at the last call");
  const used = Array.from({ length: 8 }, () => pool.acquire(1 << 16));
  for (const buffer of used) pool.release(buffer);
  pool.trim();
  assertEquals(pool.idleBytes, 12 << 16);
  for (let i = 0; i < 10; i++) pool.trim();
  assertEquals(pool.idleBytes, 0);
});

Deno.test("BufferPool.release() throws if a buffer is released twice", () => {
  const pool = new BufferPool(1 << 20, () => 0);
  const buffer = pool.acquire(5000);
  pool.release(buffer);
  assertThrows(() => pool.release(buffer), Error, "released once");
  assertStrictEquals(pool.acquire(5000), buffer);
  pool.release(buffer);
  assertEquals(pool.idleCount, 1);
});

Deno.test("BufferPool.acquire() throws if a buffer was written to after its release", () => {
  const pool = new BufferPool(1 << 20, () => 0);
  const buffer = pool.acquire(5000);
  pool.release(buffer);
  buffer.fill(0);
  assertThrows(() => pool.acquire(5000), Error, "released buffer");
});

Deno.test("BufferPool.release() takes a reused buffer back, whatever few bytes were written to it", () => {
  const pool = new BufferPool(1 << 20, () => 0);
  pool.release(pool.acquire(4096));
  for (let byte = 0; byte < 256; byte++) {
    const buffer = pool.acquire(4096);
    buffer[0] = byte;
    pool.release(buffer);
  }
  assertEquals(pool.created, 1);
});
