import { assertEquals } from "@std/assert";
import written from "../../../conf/conf.ts" with { type: "text" };
import { describeConfType } from "../../../conf/cli/docs/describe_type.ts";

Deno.test("conf.ts has the options of schema.ts; `deno task docs` writes it", () => {
  assertEquals(written, describeConfType());
});
