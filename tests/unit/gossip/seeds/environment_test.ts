import { assert, assertEquals } from "@std/assert";
import { tokenVariable } from "../../../../conf/cli/shared/arguments.ts";
import { TRIM_VARIABLE } from "../../../../conf/setup/process/memory_release.ts";
import { NOTIFY_VARIABLE } from "../../../../conf/setup/process/systemd.ts";
import { startFlags } from "../../../../conf/setup/process/start_task.ts";
import { confVariables } from "../../../../conf/options/settings.ts";
import { documents } from "../../../support/documents.ts";
import { seedVariables } from "../../../../gossip/seeds/environment.ts";

Deno.test("deno task start may read exactly the variables of the program, and the docs explain each", () => {
  const allowed = startFlags.find((flag) => flag.startsWith("--allow-env="));
  const variables = [...seedVariables, "AWS_*", TRIM_VARIABLE, NOTIFY_VARIABLE, tokenVariable, confVariables];
  assertEquals(allowed, `--allow-env=${variables.join(",")}`);
  const readme = Object.values(documents).join("\n");
  for (const variable of variables) assert(readme.includes(`\`${variable}\``), variable);
});
