import { assert, assertEquals } from "@std/assert";
import fc from "../../../../support/properties.ts";
import { decode, encode } from "../../../../../core/lib/bytes.ts";
import type { UpcomingKeys } from "../../../../../core/storage/embedded/upcoming_keys.ts";
import { findUpcomingKeys } from "../../../../../protocols/redis/engine/look_ahead.ts";

function keysIn(text: string): string[] {
  const found: string[] = [];
  const bytes = encode(text);
  const add = (_: Uint8Array, start: number, end: number) => {
    assert(start <= end && end <= bytes.length);
    found.push(decode(bytes, start, end));
  };
  findUpcomingKeys(bytes, 0, bytes.length, { isFull: false, add } as unknown as UpcomingKeys);
  return found;
}

const pipeline = "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$4\r\n*2\r\n\r\n*1\r\n$4\r\nPING\r\n*2\r\n$3\r\nGET\r\n$2\r\nbc\r\n";

Deno.test("findUpcomingKeys() finds the first argument of each request that has arrived", () => {
  assertEquals(keysIn(pipeline), ["a", "bc"]);
  assertEquals(keysIn(pipeline.slice(0, -3)), ["a"]);
  assertEquals(keysIn(`GET inline\r\n${pipeline}`), []);
});

Deno.test("findUpcomingKeys() stays within any bytes", async () => {
  const part = fc.constantFrom(
    pipeline,
    "*2\r\n",
    "$3\r\n",
    "*-1\r\n",
    "$99999999999\r\n",
    "$",
    "\r",
    "key\r\n",
    "*0\r\n",
  );
  await fc.assert(fc.property(fc.array(part), (parts) => void keysIn(parts.join(""))));
});
