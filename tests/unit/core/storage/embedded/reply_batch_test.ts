import { assertEquals, assertLess, assertThrows } from "@std/assert";
import { ReplyTooLarge, ReplyWriter } from "../../../../../core/storage/embedded/reply_batch.ts";

const MB = 2 ** 20;

Deno.test("ReplyWriter copies little on its way to the limit", () => {
  const out = new ReplyWriter(256 * MB);
  out.beginReply();
  out.beginCommand(true);
  let copiedBytes = 0;
  assertThrows(() => {
    for (;; out.length += MB) {
      const { bytes } = out;
      out.reserve(MB);
      if (out.bytes !== bytes) copiedBytes += out.length;
    }
  }, ReplyTooLarge);
  assertEquals(out.length, 256 * MB);
  assertLess(copiedBytes, 64 * MB);
});
