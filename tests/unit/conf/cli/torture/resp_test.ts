import { assertEquals, assertThrows } from "@std/assert";
import { encodeCommand, ErrorReply, parseReply } from "../../../../../conf/cli/torture/resp.ts";

const encode = (text: string) => new TextEncoder().encode(text);

Deno.test("encodeCommand() writes an array of texts", () => {
  assertEquals(new TextDecoder().decode(encodeCommand(["GET", "key:1"])), "*2\r\n$3\r\nGET\r\n$5\r\nkey:1\r\n");
});

Deno.test("parseReply() reads each type, and waits for the rest of an incomplete reply", () => {
  const replies = {
    "+OK\r\n": "OK",
    ":-12\r\n": -12,
    "$5\r\na\r\nbc\r\n": "a\r\nbc",
    "$-1\r\n": null,
    "*2\r\n$1\r\na\r\n*1\r\n:3\r\n": ["a", [3]],
    "-LOADING soon\r\n": new ErrorReply("LOADING soon"),
  };
  for (const [text, reply] of Object.entries(replies)) {
    const bytes = encode(text);
    assertEquals(parseReply(encode(`${text}+next\r\n`)), { reply, length: bytes.length });
    for (let end = 0; end < bytes.length; end++) assertEquals(parseReply(bytes.subarray(0, end)), undefined, text);
  }
  assertThrows(() => parseReply(encode("HTTP/1.1 400\r\n")), Error, 'expected a reply in RESP2, got "HTTP/1.1 400"');
});
