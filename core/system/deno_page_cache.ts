/**
 * Identifies the page cache of a file system on Linux, by the boot id and the inode of the file system's folder in
 * /sys/fs. The kernel creates that folder anew whenever it mounts the volume. Mount ids wouldn't do: they are reused,
 * and each container and systemd service has its own. ext4 and XFS have such a folder.
 */
import { readSystemFiles, runSystemTool } from "./deno_tools.ts";

/** `MAJOR:MINOR BOOT_ID INODE` of each volume, as last read. Like the permission, it belongs to the whole process. */
let volumes: readonly string[] = [];

/** To be called before the process gives up the permission to run programs. Does nothing without it. */
export function readPageCaches(): void {
  if (Deno.permissions.querySync({ name: "run", command: "/usr/bin/stat" }).state !== "granted") return;
  const text = readSystemFiles(["/proc/sys/kernel/random/boot_id", "/proc/partitions"]);
  const [boot] = /^[\da-f-]{36}/.exec(text) ?? [];
  const devices = new Map<string, string>();
  for (const [, major, minor, name] of text.matchAll(/^ *(\d+) +(\d+) +\d+ (\S+)$/gm)) {
    for (const type of ["ext4", "xfs"]) {
      devices.set(`/sys/fs/${type}/${name!.replaceAll("/", "!")}`, `${major}:${minor}`);
    }
  }
  const found = boot === undefined ? "" : runSystemTool("stat", ["-c", "%n %i", ...devices.keys()]);
  volumes = [...found.matchAll(/^(\S+) (\d+)$/gm)].map(([, path, inode]) => `${devices.get(path!)} ${boot} ${inode}`);
}

/** Implements `FileSystem.cacheId`: an id that changes at each boot and remount; undefined if it can't be detected. */
export function pageCacheId(folder: string): string | undefined {
  readPageCaches();
  if (volumes.length === 0) return undefined;
  const { dev } = Deno.statSync(folder);
  const [major, minor] = [dev >>> 8 & 0xfff, dev & 0xff | dev >>> 12 & 0xfff00];
  return volumes.find((line) => line.startsWith(`${major}:${minor} `));
}
