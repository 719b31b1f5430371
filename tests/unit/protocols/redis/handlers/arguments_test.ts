import { assertEquals, assertThrows } from "@std/assert";
import { encode } from "../../../../../core/lib/bytes.ts";
import { CommandError } from "../../../../../core/storage/embedded/command_error.ts";
import { readCount, readSignedCount } from "../../../../../protocols/redis/handlers/arguments.ts";
import type { Call } from "../../../../../protocols/redis/handlers/call.ts";

/** A call whose arguments are all `text`. */
function callWith(text: string): Call {
  return { arg: () => encode(text) } as unknown as Call;
}

Deno.test("readCount() accepts integers from the minimum on, and throws the given error for anything else", () => {
  assertEquals(readCount(callWith("0"), 1, 0), 0);
  assertEquals(readCount(callWith("17"), 1, 1), 17);
  assertEquals(readCount(callWith("9223372036854775807"), 1, 1), Number.MAX_SAFE_INTEGER);
  for (const text of ["-1", "x", "", "1.5", "9223372036854775808"]) {
    assertThrows(() => readCount(callWith(text), 1, 0), CommandError, "ERR value is out of range, must be positive");
    assertThrows(() => readCount(callWith(text), 1, 0, "ERR other"), CommandError, "ERR other");
  }
  assertThrows(() => readCount(callWith("0"), 1, 1), CommandError);
});

Deno.test("readSignedCount() accepts every integer that can be negated", () => {
  assertEquals(readSignedCount(callWith("-3"), 1), -3);
  assertThrows(() => readSignedCount(callWith("x"), 1), CommandError, "ERR value is not an integer or out of range");
  assertThrows(
    () => readSignedCount(callWith("-9223372036854775808"), 1),
    CommandError,
    "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807",
  );
});
