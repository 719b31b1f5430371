import { dirname } from "node:path";
import { equalBytes, NO_BYTES } from "../core/lib/bytes.ts";
import { toUtf8 } from "../core/lib/text_encoding.ts";
import { denoFileSystem } from "../core/system/deno_file_system.ts";
import type { AclFile } from "../core/users.ts";
import { storedName } from "./text_file.ts";

/**
 * The file of the option `aclfile`. What clients change of it is in a file beside it. `worker` is the number of a
 * worker, which shares the files with the others.
 */
export function aclFile(path: string, worker?: number): AclFile {
  const suffix = `.new${worker ?? ""}`;
  const changesPath = `${path}.changes`;
  const read = () => toUtf8(Deno.readFileSync(storedName(path)));
  /** What was read or written last. */
  let known: Uint8Array = NO_BYTES;
  return {
    read: () => known = read(),
    readIfChanged() {
      const content = read();
      return equalBytes(content, 0, content.length, known) ? undefined : content;
    },
    write(content) {
      replaceFile(storedName(path), suffix, content);
      known = content;
    },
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

/** The new file replaces the old one at once, so that a crash or a power failure leaves one of them. */
function replaceFile(path: string, suffix: string, content: Uint8Array): void {
  const next = path + suffix;
  Deno.writeFileSync(next, content, { mode: 0o600 });
  {
    using file = denoFileSystem.open(next, "write");
    file.flush();
  }
  Deno.renameSync(next, path);
  denoFileSystem.flushFolder(dirname(path));
}
