import { assertEquals } from "@std/assert";
import { replaceMarked } from "../../../../../conf/cli/docs/tables.ts";
import readme from "../../../../../protocols/README.md" with { type: "text" };
import { describeCommands } from "../../../../../conf/cli/docs/describe_commands.ts";

Deno.test("describeCommands() returns the tables in protocols/README.md (run `deno task docs` to update them)", () => {
  for (const [marker, table] of Object.entries(describeCommands())) {
    assertEquals(readme, replaceMarked(readme, marker, table), marker);
  }
});
