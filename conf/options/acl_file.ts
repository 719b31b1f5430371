import { encode, equalBytes, NO_BYTES } from "../../core/lib/bytes.ts";
import { decodeText, lacksMark, markedEncodingOf } from "../../core/lib/text_encoding.ts";
import type { AclFile } from "../../core/contracts/users.ts";
import { replaceFile } from "./text_file.ts";

/**
 * The file of the option `aclfile`. Changes that clients make to users are stored in a file next to it. `worker` is the number of a
 * worker, which shares the files with the others.
 */
export function aclFile(path: string, worker?: number): AclFile {
  const suffix = `.new${worker ?? ""}`;
  const changesPath = `${path}.changes`;
  const read = () => {
    const bytes = Deno.readFileSync(path);
    // Names, passwords and patterns may have any bytes, so only UTF-16 is decoded.
    return markedEncodingOf(bytes)?.startsWith("utf-16") || lacksMark(bytes) ? encode(decodeText(bytes)) : bytes;
  };
  /** What was read or written last. */
  let known: Uint8Array = NO_BYTES;
  return {
    read: () => known = read(),
    readIfChanged() {
      const content = read();
      return equalBytes(content, 0, content.length, known) ? undefined : content;
    },
    write(content) {
      replaceFile(path, suffix, content);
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
