/**
 * Runs a release from the history of the repository, and stores its stopped clusters for data_files_test.ts.
 *
 *     deno task fixtures RELEASE COMMIT [LAYOUT ...]      default: all layouts that the release can write
 */
import { checkOut } from "../support/releases.ts";
import { pack, parseRelease, pathOf } from "../support/stopped/fixture.ts";
import { layouts } from "../support/stopped/layouts.ts";
import { StoredCluster } from "../support/stopped/stored_cluster.ts";

const [name, commit, ...chosen] = Deno.args;
if (commit === undefined) throw new Error("expected a release and its commit, such as: 0.7 9eac2d6a");
const release = parseRelease(name!);
const possible = Object.keys(layouts).filter((layout) => layouts[layout]!.since <= release);
const unknown = chosen.find((layout) => !possible.includes(layout));
if (unknown !== undefined) throw new Error(`expected one of the layouts ${possible.join(", ")}, got "${unknown}"`);

const { program } = await checkOut(commit);
for (const layout of chosen.length > 0 ? chosen : possible) {
  await using cluster = await StoredCluster.open(layouts[layout]!, release, program);
  await cluster.explain(() => layouts[layout]!.write(cluster));
  await pack({ release, layout }, cluster.folder);
  console.log(`wrote ${pathOf({ release, layout })}`);
}
