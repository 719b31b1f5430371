import type { AclFile } from "../core/users.ts";

/**
 * The file of the option `aclfile`. What clients change of it is in a file beside it. `worker` is the number of a
 * worker, which shares the files with the others.
 */
export function aclFile(path: string, worker?: number): AclFile {
  const suffix = `.new${worker ?? ""}`;
  const changesPath = `${path}.changes`;
  return {
    read: () => Deno.readFileSync(path),
    write: (content) => replaceFile(path, suffix, content),
    readChanges() {
      try {
        return Deno.readFileSync(changesPath);
      } catch (error) {
        if (error instanceof Deno.errors.NotFound) return undefined;
        throw error;
      }
    },
    writeChanges: (content) => replaceFile(changesPath, suffix, content),
  };
}

/** The new file replaces the old one at once, so that a crash leaves one of them. */
function replaceFile(path: string, suffix: string, content: Uint8Array): void {
  const next = path + suffix;
  Deno.writeFileSync(next, content, { mode: 0o600 });
  Deno.renameSync(next, path);
}
