import { assertEquals } from "@std/assert";
import { findTextProblem } from "../../../../conf/options/text_problems.ts";

Deno.test("findTextProblem() names what copied or reformatted text has, and its line", () => {
  for (
    const [text, line, problem] of [
      ["dyn_o_mite:\n\tlisten: a\n", 2, "the line is indented with a tab; use spaces"],
      ["dyn_o_mite:\r\n  listen: a\r\n  \t servers: b\r\n", 3, "the line is indented with a tab; use spaces"],
      ["```yaml\ndyn_o_mite:\n", 1, "the line is a code fence of Markdown; remove it"],
      ["a:\n  b:\u00a0c", 2, "the line has a special space (U+00A0), as copied text often has; type it again"],
    ] as const
  ) assertEquals(findTextProblem(text), { line, key: "", text: problem });
  for (const text of ["\ufeffa:\n  b: c\td\n\t\n\t# e\n", "a:\n  b: 'x\u00a0y' # \u00a0\n", ""]) {
    assertEquals(findTextProblem(text), undefined);
  }
});
