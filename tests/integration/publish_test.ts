/** The package can be published: its files exist, and its public types are complete. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { PACKING_DENO } from "../../conf/tools/build/checkout.ts";

Deno.test("deno publish --dry-run succeeds without the tests", async () => {
  // --allow-slow-types: the type Conf is inferred from the table of options.
  const { code, stdout, stderr } = await new Deno.Command(PACKING_DENO[0], {
    args: [...PACKING_DENO.slice(1), "publish", "--dry-run", "--allow-dirty", "--allow-slow-types"],
    cwd: new URL("../..", import.meta.url).pathname,
    env: { NO_COLOR: "1" },
    stdin: "null",
  }).output();
  const printed = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
  assertEquals(code, 0, printed);
  assertStringIncludes(printed, "/mod.ts ");
  assertEquals(printed.includes("/tests/"), false);
});
