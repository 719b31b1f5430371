import { assertEquals, assertThrows } from "@std/assert";
import { generatedTables, replaceMarked } from "../../../../../conf/tools/docs/tables.ts";
import { documents } from "../../../../support/documents.ts";

Deno.test("generatedTables() returns what the manual has (deno task docs writes it)", () => {
  for (const { page, marker, content } of generatedTables()) {
    assertEquals(documents[page], replaceMarked(documents[page]!, marker, content), `${page}: ${marker}`);
  }
});

Deno.test("replaceMarked() replaces only what is between the markers, and throws without them", () => {
  const page = (content: string) => `top\n<!-- a:begin -->\n\n${content}\n<!-- a:end -->\nend`;
  assertEquals(replaceMarked(page("old"), "a", "new"), page("new"));
  assertThrows(() => replaceMarked(page("old"), "b", "new"), Error, "<!-- b:begin -->");
});
