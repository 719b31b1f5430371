import { assertStringIncludes } from "@std/assert";
import ci from "../../../.ci/run" with { type: "text" };
import npmrc from "../../../.npmrc" with { type: "text" };
import { PINNED_DENO } from "../../../core/system/pinned_deno.ts";
import packageJson from "../../../package.json" with { type: "json" };

Deno.test("npx, npm pack and the tests use the pinned version of Deno", () => {
  assertStringIncludes(ci, `\ndeno_version=${PINNED_DENO}\n`);
  assertStringIncludes(npmrc, `Deno ${PINNED_DENO},`);
  assertStringIncludes(packageJson.scripts.prepare, `deno@${PINNED_DENO} `);
  assertStringIncludes(packageJson.peerDependencies.deno, PINNED_DENO);
});
