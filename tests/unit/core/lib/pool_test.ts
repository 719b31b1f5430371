import { assert, assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import { Pool } from "../../../../core/lib/pool.ts";

Deno.test("Pool.acquire() reuses a released object", () => {
  let made = 0;
  const pool = new Pool(() => ({ made: ++made }), 2);
  const first = pool.acquire();
  pool.release(first);
  assertStrictEquals(pool.acquire(), first);
  assertEquals(pool.acquire().made, 2);
});

Deno.test("Pool.release() keeps a limited number of objects", () => {
  let made = 0;
  const pool = new Pool(() => ({ made: ++made }), 2);
  const items = [pool.acquire(), pool.acquire(), pool.acquire()];
  for (const item of items) pool.release(item);
  const again = [pool.acquire(), pool.acquire(), pool.acquire()];
  assertEquals(again.filter((item) => items.includes(item)).length, 2);
  assert(!items.includes(again[2]!));
});

Deno.test("Pool.release() throws if an object is released twice", () => {
  const pool = new Pool(() => ({}), 2);
  const item = pool.acquire();
  pool.release(item);
  assertThrows(() => pool.release(item), Error, "invariant violated");
});
