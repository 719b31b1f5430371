/**
 * Some units start their own servers, because each group of their tests needs other settings. They run in a folder whose
 * `src/redis-server` is server.ts, or Redis itself.
 */
import { cp } from "node:fs/promises";
import { join } from "node:path";

export const unitsWithOwnServers: ReadonlySet<string> = new Set(["unit/acl", "unit/acl-v2"]);

/** Returns a new folder with the tests of the checkout `folder`. `program` is a shell command. */
export async function ownServersFolder(folder: string, program: string): Promise<string> {
  const own = await Deno.makeTempDir({ prefix: "dynomite_suite_" });
  await Deno.mkdir(join(own, "src"));
  // A copy, because each runner empties `tests/tmp`.
  await cp(join(folder, "tests"), join(own, "tests"), { recursive: true });
  await Deno.writeTextFile(join(own, "src/redis-server"), `#!/bin/sh\nexec ${program} "$@"\n`, { mode: 0o755 });
  return own;
}
