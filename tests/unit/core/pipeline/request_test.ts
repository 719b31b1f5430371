import { assertEquals } from "@std/assert";
import fc from "../../../support/properties.ts";
import { decode, encode } from "../../../../core/lib/bytes.ts";
import { readText, TEXT_BYTES_MAX, textBytesMax, writeText } from "../../../../core/pipeline/request.ts";
import { redisRequest } from "../../../support/redis_request.ts";

/** The arguments as they come out again; the text must keep to its room. */
function shortened(args: readonly Uint8Array[]): Uint8Array[] {
  const request = redisRequest(...args);
  const room = textBytesMax(request);
  const memory = new Uint8Array(room + 20).fill(7);
  const end = writeText(request, memory, new DataView(memory.buffer), 10);
  assertEquals([...memory.subarray(0, 10)], new Array(10).fill(7));
  assertEquals(end <= 10 + room && room <= TEXT_BYTES_MAX, true, `${end - 10} bytes in ${room}`);
  return readText(memory, 10, request.argCount);
}

const texts = (args: readonly Uint8Array[]) => args.map((arg) => decode(arg));

Deno.test("readText() returns up to 32 arguments of up to 128 bytes unchanged", async () => {
  await fc.assert(fc.property(
    fc.array(fc.uint8Array({ maxLength: 128 }), { minLength: 1, maxLength: 32 }),
    (args) => assertEquals(shortened(args), args),
  ));
});

Deno.test("readText() cuts an argument after 128 bytes and adds the number of missing bytes", () => {
  assertEquals(texts(shortened([encode("SET"), encode("k"), encode("v".repeat(129))])), [
    "SET",
    "k",
    `${"v".repeat(128)}... (1 more bytes)`,
  ]);
  assertEquals(texts(shortened([encode("x".repeat(70_000))])), [`${"x".repeat(128)}... (69872 more bytes)`]);
});

Deno.test("readText() cuts more than 32 arguments after 31 and adds the number of missing ones", () => {
  const args = Array.from({ length: 40 }, (_, i) => encode(String(i)));
  assertEquals(texts(shortened(args)), [...args.slice(0, 31).map((arg) => decode(arg)), "... (9 more arguments)"]);
  assertEquals(shortened(args.slice(0, 32)).length, 32);
  assertEquals(texts(shortened(args.slice(0, 33))).at(-1), "... (2 more arguments)");
});

Deno.test("textBytesMax() is enough for many arguments just above the limit", () => {
  const args = Array.from({ length: 32 }, () => encode("y".repeat(129)));
  assertEquals(shortened(args).length, 32);
});
