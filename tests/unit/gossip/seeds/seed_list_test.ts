import { assertEquals, assertThrows } from "@std/assert";
import fc from "../../../support/properties.ts";
import { parseSeedList } from "../../../../gossip/seeds/seed_list.ts";
import { parseSeed, recordsOf } from "../../../support/seed_records.ts";

const parse = (text: string) => recordsOf(parseSeedList(text, parseSeed));
const [one, two] = ["10.0.0.1:8101:rack1:dc1:0", "node2.example:8101:rack2:dc1:1,2147483648"] as const;

Deno.test("parseSeedList() parses C Dynomite's format, and one record per line with comments", () => {
  assertEquals(parse(`${one}|${two}`), [one, two]);
  assertEquals(parse(`${one}|${two}|\r\n`), [one, two]);
  assertEquals(parse(`# the ring\r${one}\r${two}`), [one, two]);
  assertEquals(parse(`# the ring\n\n${one}   # first\r\n  ${two} | \n`), [one, two]);
  assertEquals(parse("[fd00::1]:8101:r:d:7"), ["[fd00::1]:8101:r:d:7"]);
});

Deno.test("parseSeedList() rejects an empty list", () => {
  for (const text of ["", "\n", "|", "# nothing"]) assertThrows(() => parse(text), Error, "the list is empty");
});

Deno.test("parseSeedList() rejects the whole list for one invalid record", () => {
  const bad = [
    "10.0.0.2:8101:rack2",
    "10.0.0.2:0:r:d:0",
    "10.0.0.2:8101:r:d:x",
    "10.0.0.2:8101:r:d:-1",
    "<html>",
    "a:1::d:0",
  ];
  for (const record of bad) assertThrows(() => parse(`${one}|${record}|${two}`), Error, `, got "${record}" (`);
  assertThrows(
    () => parse(`h:1:${"r".repeat(9000)}:d:0`),
    Error,
    "invalid record: expected at most 8192 characters, got 9",
  );
  assertThrows(() => parse("x".repeat(5000)), Error, `got "${"x".repeat(120)}..." (too few fields)`);
});

Deno.test("parseSeedList() returns nodes or throws an Error, for any text", async () => {
  const part = fc.oneof(fc.constantFrom(one, two, "|", "\n", ":", "#", ","), fc.string());
  await fc.assert(fc.property(fc.array(part), (parts) => {
    try {
      const nodes = parseSeedList(parts.join(""), parseSeed);
      return nodes.length > 0 && nodes.every(({ tokens }) => tokens.length > 0);
    } catch (error) {
      return error instanceof Error && /^(the list is empty$|invalid record: )/.test(error.message);
    }
  }));
});
