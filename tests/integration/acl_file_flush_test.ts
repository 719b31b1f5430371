/** A power failure must not leave an empty ACL file, in which the default user has no password. */
import { assertEquals } from "@std/assert";
import { aclFile } from "../../conf/options/acl_file.ts";
import { encode } from "../../core/lib/bytes.ts";

Deno.test("aclFile().write() flushes the new file before it has the name, and the folder afterwards", () => {
  const folder = Deno.makeTempDirSync({ prefix: "dynomite_acl_" });
  const path = `${folder}/users.acl`;
  const { prototype } = Deno.FsFile;
  const { syncSync, syncDataSync } = prototype;
  const flushes: string[] = [];
  try {
    Deno.writeTextFileSync(path, "old");
    prototype.syncSync = prototype.syncDataSync = function () {
      flushes.push(`${this.statSync().isDirectory ? "folder" : "file"}: ${Deno.readTextFileSync(path)}`);
    };
    aclFile(path).write(encode("new"));
  } finally {
    Object.assign(prototype, { syncSync, syncDataSync });
    Deno.removeSync(folder, { recursive: true });
  }
  assertEquals(flushes, ["file: old", "folder: new"]);
});
