import { assertEquals } from "@std/assert";
import { hashKey } from "../../../../core/pipeline/pending_order.ts";

Deno.test("hashKey() tells apart long keys that differ in any one byte", () => {
  const key = new Uint8Array(200);
  const hashes = Array.from(key, (_, i) => hashKey(key.with(i, 1), 0, key.length));
  assertEquals(new Set(hashes).size, key.length);
});
