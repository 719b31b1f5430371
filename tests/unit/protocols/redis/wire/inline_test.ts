import { assertEquals } from "@std/assert";
import fc from "../../../../support/properties.ts";
import { InlineArguments } from "../../../../../protocols/redis/wire/inline.ts";
import { fromLatin1, latin1, quote } from "../../../../support/resp_value.ts";

/** Shared by all tests, as by all lines of a connection. */
const reused = new InlineArguments();

function wordsOf(bytes: Uint8Array, start: number, end: number): string[] | undefined {
  if (!reused.split(bytes, start, end)) return undefined;
  const { text, count } = reused;
  return Array.from({ length: count }, (_, i) => latin1(text.bytes.slice(reused.startOf(i), reused.startOf(i + 1))));
}

function words(line: string): string[] | undefined {
  const bytes = fromLatin1(`..${line}..`);
  return wordsOf(bytes, 2, bytes.length - 2);
}

Deno.test("InlineArguments.split() splits at all kinds of whitespace", () => {
  assertEquals(words("  a  b\tc\r d \x0be"), ["a", "b", "c", "d", "e"]);
  assertEquals(words(" \t "), []);
});

Deno.test("InlineArguments.split() supports escapes in double quotes, and only an escaped quote in single quotes", () => {
  assertEquals(words(`"\\n\\r\\t\\b\\a\\x00\\xfF\\"\\\\\\q"`), ['\n\r\t\b\x07\0\xff"\\q']);
  assertEquals(words(`'\\n\\'"'`), [`\\n'"`]);
  assertEquals(words(`"\\x4" "\\xg1" "\\x"`), ["x4", "xg1", "x"]);
});

Deno.test("InlineArguments.split() rejects unbalanced quotes", () => {
  for (const line of ['"', "'", '"a', "'a", '"a\\"', `"a"b`, `'a'"b"`, `a "b`]) {
    assertEquals(words(line), undefined, line);
  }
});

Deno.test("InlineArguments.split() unquotes what redis-cli quoted", async () => {
  const word = fc.uint8Array({ maxLength: 60 }).map(latin1);
  await fc.assert(fc.property(fc.array(word, { maxLength: 5 }), (expected) => {
    assertEquals(words(expected.map(quote).join(" ")), expected);
  }));
});

Deno.test("InlineArguments.split() accepts any bytes", async () => {
  await fc.assert(fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
    const found = wordsOf(bytes, 0, bytes.length);
    if (found === undefined) return;
    const total = found.reduce((sum, word) => sum + word.length, 0);
    if (total > bytes.length) throw new Error(`${total} bytes out of ${bytes.length}`);
  }));
});

Deno.test("InlineArguments.split() accepts any number of arguments, and shrink() frees their memory", () => {
  const many = Array.from({ length: 5000 }, (_, i) => String(i));
  assertEquals(words(many.join(" ")), many);
  reused.shrink();
  assertEquals(words("a b"), ["a", "b"]);
});
