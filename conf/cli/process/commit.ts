/**
 * The commit that this program was built from. A build has it in a file, which conf/tools/build writes. In a
 * checkout it is read from Git's files, without running Git:
 *
 *     .git/HEAD            "ref: refs/heads/main"
 *     .git/refs/heads/main the commit, or else a line of .git/packed-refs
 *     .git                 in a linked worktree, a file: "gitdir: <folder>"; the refs are in the folder's `commondir`
 */

/** Returns the text of a file, or undefined when it can't be read. */
export type ReadText = (path: string) => string | undefined;

/** Exists only in the executable and the npm package, beside their modules. */
export const COMMIT_FILE = "commit.txt";

const root = new URL("../../../", import.meta.url);

/** The first 12 digits of the commit, followed by `+` if the compiled sources had changes; undefined when unknown. */
export function programCommit(): string | undefined {
  const built = readText(new URL(COMMIT_FILE, import.meta.url))?.trim();
  if (built !== undefined || Deno.build.standalone) return built;
  return shortCommit(checkoutCommit((path) => readText(new URL(path, root))));
}

export function shortCommit(commit: string | undefined): string | undefined {
  return commit?.slice(0, 12);
}

/** The full commit that is checked out. `read` gets absolute paths, and paths relative to the root of the checkout. */
export function checkoutCommit(read: ReadText): string | undefined {
  const folder = /^gitdir: (.+)$/m.exec(read(".git") ?? "")?.[1] ?? ".git";
  const head = read(`${folder}/HEAD`)?.trim();
  if (head === undefined) return undefined;
  const ref = /^ref: (refs\/.+)$/.exec(head)?.[1];
  if (ref === undefined) return asCommit(head);
  const common = read(`${folder}/commondir`)?.trim();
  const refs = common === undefined ? folder : common.startsWith("/") ? common : `${folder}/${common}`;
  const packed = () => read(`${refs}/packed-refs`)?.split("\n").find((line) => line.endsWith(` ${ref}`))?.split(" ")[0];
  return asCommit(read(`${folder}/${ref}`) ?? read(`${refs}/${ref}`) ?? packed());
}

function asCommit(text: string | undefined): string | undefined {
  const commit = text?.trim() ?? "";
  return /^[0-9a-f]{40}(?:[0-9a-f]{24})?$/.test(commit) ? commit : undefined;
}

function readText(path: URL): string | undefined {
  try {
    return Deno.readTextFileSync(path);
  } catch {
    return undefined;
  }
}
