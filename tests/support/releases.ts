/** Other releases of the program, taken from the history of the repository. */
import { type Launch, v8Flags } from "./program.ts";
import { isInstalled, LOOPBACK_ADDRESSES, testWith } from "./real_servers.ts";

/** The commit of 0.7.0, to which a node can return during an upgrade. */
export const PREVIOUS_RELEASE = "9eac2d6a";
/** The commit of a release that can't run beside this one. */
export const TOO_OLD_RELEASE = "69919bd2";

const root = new URL("../../", import.meta.url).pathname;

async function run(program: string, args: string[], cwd = root): Promise<void> {
  const { success, stderr } = await new Deno.Command(program, { args, cwd, stdin: "null" }).output();
  if (!success) throw new Error(`${program} ${args.join(" ")} failed: ${new TextDecoder().decode(stderr)}`);
}

/** A shallow clone and an archive of the sources lack it. */
function hasCommit(commit: string): boolean {
  const options = { args: ["cat-file", "-e", `${commit}^{commit}`], cwd: root, stderr: "null" } as const;
  return isInstalled("git") && new Deno.Command("git", { ...options, args: [...options.args] }).outputSync().success;
}

/** By commit. Tests share a folder, because Deno transpiles the sources again in each new one. */
const releases = new Map<string, Launch>();

export async function checkOut(commit: string): Promise<Launch> {
  const folder = await Deno.makeTempDir({ prefix: `dynomite_${commit}_` });
  addEventListener("unload", () => Deno.removeSync(folder, { recursive: true }));
  await run("git", ["archive", "--output", `${folder}/sources.tar`, commit, "--", ".", ":!tests"]);
  await run("tar", ["xf", "sources.tar"], folder);
  await run(Deno.execPath(), ["cache", "main.ts"], folder);
  return {
    program: [Deno.execPath(), "run", "-A", ...v8Flags, "--config", `${folder}/deno.json`, `${folder}/main.ts`],
  };
}

/** `testWith` for a test that starts nodes of a release. `release` is how they are started. */
export function testWithRelease(
  commit: string,
  needs: readonly string[],
  name: string,
  fn: (release: Launch) => Promise<void>,
): void {
  testWithReleases([commit], needs, name, ([release]) => fn(release!));
}

/** `testWithRelease` for several releases. */
export function testWithReleases(
  commits: readonly string[],
  needs: readonly string[],
  name: string,
  fn: (releases: readonly Launch[]) => Promise<void>,
): void {
  const history = commits.filter((commit) => !hasCommit(commit)).map((commit) => `the commit ${commit}`);
  testWith([LOOPBACK_ADDRESSES, "tar", ...history, ...needs], name, async () => {
    for (const commit of commits) if (!releases.has(commit)) releases.set(commit, await checkOut(commit));
    await fn(commits.map((commit) => releases.get(commit)!));
  });
}
