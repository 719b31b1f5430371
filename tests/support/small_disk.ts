/**
 * A disk of a few megabytes that a test can fill: a file system in memory (Linux, root).
 *
 *     await using disk = SmallDisk.mount(32);
 *     disk.fill();    // as another program would, such as one that logs too much
 *     disk.empty();
 */
function run(command: string, ...args: string[]): boolean {
  return new Deno.Command(command, { args, stdout: "null", stderr: "null" }).outputSync().success;
}

function mountTmpfs(path: string, megabytes: number): boolean {
  return run("mount", "-t", "tmpfs", "-o", `size=${megabytes}m`, "none", path);
}

function canMount(): boolean {
  if (Deno.build.os !== "linux" || Deno.uid() !== 0) return false;
  const path = Deno.makeTempDirSync({ prefix: "dynomite_disk_" });
  const isMounted = mountTmpfs(path, 1);
  if (isMounted) run("umount", path);
  Deno.removeSync(path);
  return isMounted;
}

/** Why this machine can't provide one, or undefined if it can. */
export const smallDiskProblem = canMount() ? undefined : "needs permission to mount a file system";

export class SmallDisk implements AsyncDisposable {
  readonly path: string;

  private constructor(path: string) {
    this.path = path;
  }

  static mount(megabytes: number): SmallDisk {
    const path = Deno.makeTempDirSync({ prefix: "dynomite_disk_" });
    if (!mountTmpfs(path, megabytes)) throw new Error(`failed to mount a file system on ${path}`);
    return new SmallDisk(path);
  }

  /** Writes a file until no space is left. */
  fill(): void {
    const file = Deno.openSync(`${this.path}/other`, { append: true, create: true });
    try {
      for (;;) file.writeSync(new Uint8Array(1 << 16));
    } catch {
      // The disk is full.
    } finally {
      file.close();
    }
  }

  /** Removes that file. */
  empty(): void {
    Deno.removeSync(`${this.path}/other`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    // A flush that runs in the background keeps its file open for a moment after the node has stopped.
    if (!run("umount", "--lazy", this.path)) throw new Error(`failed to unmount ${this.path}`);
    return Deno.remove(this.path);
  }
}
