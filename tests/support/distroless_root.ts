/**
 * The image of the Dockerfile as a folder: the libraries of distroless `cc`, the program, and what the Dockerfile copies
 * from Debian, for which this machine's files stand in. The program runs in it through chroot, as the image's user,
 * without a shell, and with a read-only root. Its mounts are in a namespace that ends with it.
 */
import { globSync } from "node:fs";
import { basename, dirname } from "node:path";
import { startFlags, unstableFlags } from "../../conf/setup/process/start_task.ts";
import dockerfile from "../../Dockerfile" with { type: "text" };
import { readDockerfile } from "./deploy/dockerfile.ts";
import { runTool } from "./run_tool.ts";

export const imagePlan = readDockerfile(dockerfile);

/** The uid and gid of distroless `nonroot` images. */
export const NONROOT = 65532;
export const programPath = "/usr/local/bin/dynomite";
export const dataPath = "/var/lib/dynomite";

/** The libraries of the distroless `cc` image: those of libc6, libgcc-s1 and libstdc++6. */
const imageLibraries = new Set([
  "ld-linux-x86-64",
  "ld-linux-aarch64",
  "libc",
  "libdl",
  "libgcc_s",
  "libm",
  "libpthread",
  "librt",
  "libresolv",
  "libstdc++",
]);

/** Why this machine can't provide one, or undefined if it can. */
export function distrolessProblem(): string | undefined {
  if (Deno.build.os !== "linux") return "needs Linux";
  // Root of a user namespace can't become another user.
  if (Deno.uid() !== 0 || !Deno.readTextFileSync("/proc/self/uid_map").includes("4294967295")) return "needs root";
  if (globSync("/usr/lib/*-linux-gnu").length === 0) return "needs Debian or Ubuntu";
  return undefined;
}

export class DistrolessRoot implements AsyncDisposable {
  readonly folder = Deno.makeTempDirSync({ prefix: "dynomite_root_" });
  #entrypoint = imagePlan.entrypoint;

  /**
   * Without `binary`, this runtime and the bundle stand in for the executable, with its permissions. Throws if a program
   * needs a library that the image doesn't have.
   */
  static async make(binary?: string): Promise<DistrolessRoot> {
    const self = new DistrolessRoot();
    try {
      await self.#fill(binary ?? Deno.execPath());
      if (binary === undefined) await self.#addBundle();
    } catch (error) {
      await self[Symbol.asyncDispose]();
      throw error;
    }
    return self;
  }

  async #addBundle(): Promise<void> {
    for (const path of globSync(`${dirname(Deno.env.get("DYNOMITE_BUNDLE")!)}/*.js`)) {
      await this.copy(path, `/app/${basename(path)}`);
    }
    const flags = ["-q", "--no-config", "--no-prompt", "--no-code-cache", ...unstableFlags, ...startFlags];
    this.#entrypoint = [programPath, "run", ...flags, "/app/main.js"];
  }

  async #fill(binary: string): Promise<void> {
    await Deno.chmod(this.folder, 0o755);
    const copies = imagePlan.copies.filter(({ from }) => !from.startsWith("/out/"));
    for (const { stage, from, to } of copies) {
      await this.copy(stage ? globSync(from)[0]! : new URL(`../../${from}`, import.meta.url).pathname, to);
    }
    for (const program of [binary, ...copies.map(({ from }) => from).filter((path) => path.includes("/bin/"))]) {
      for (const path of await librariesOf(program)) {
        const name = basename(path);
        // Without this machine's ld.so.cache, the loader searches only its default folders.
        const target = name.startsWith("ld-") ? path : `/usr/lib/${name}`;
        if (imageLibraries.has(name.replace(/\.so.*$/, ""))) await this.copy(path, target);
        else if (!copies.some(({ to }) => basename(to) === name)) {
          throw new Error(`${program} needs ${path}, which the image doesn't have`);
        }
      }
    }
    await Deno.mkdir(this.at("/usr/local/bin"), { recursive: true });
    // A hard link saves copying 100 MB, if both are on one disk.
    await Deno.link(binary, this.at(programPath)).catch(() => this.copy(binary, programPath));
    await this.write(
      "/etc/passwd",
      "root:x:0:0:root:/root:/sbin/nologin\nnonroot:x:65532:65532:nonroot:/home/nonroot:/sbin/nologin\n",
    );
    await this.write("/etc/group", "root:x:0:\nnonroot:x:65532:\n");
    await this.write("/etc/nsswitch.conf", "hosts: files dns\n");
    await this.write("/etc/hosts", "127.0.0.1 localhost\n");
    for (const path of ["/etc/dynomite", "/etc/ssl/certs", "/home/nonroot", "/sys"]) {
      await Deno.mkdir(this.at(path), { recursive: true });
    }
    await Deno.mkdir(this.at("/tmp"));
    await Deno.chmod(this.at("/tmp"), 0o1777);
    await Deno.mkdir(this.at(dataPath), { recursive: true });
    await Deno.chown(this.at(dataPath), NONROOT, NONROOT);
    await Deno.mkdir(this.at("/proc"));
    await Deno.mkdir(this.at("/dev"));
    for (const [name, minor] of [["null", 3], ["zero", 5], ["urandom", 9]] as const) {
      const { code, stderr } = await runTool("mknod", ["-m", "666", this.at(`/dev/${name}`), "c", "1", `${minor}`]);
      if (code !== 0) throw new Error(`mknod: ${stderr}`);
    }
  }

  /** The path outside the root of a path inside it. */
  at(path: string): string {
    return `${this.folder}${path}`;
  }

  /** Copies the file `from` to `path` inside the root. */
  async copy(from: string, path: string): Promise<void> {
    await Deno.mkdir(this.at(path.slice(0, path.lastIndexOf("/"))), { recursive: true });
    await Deno.copyFile(from, this.at(path));
  }

  async write(path: string, text: string): Promise<void> {
    await Deno.mkdir(this.at(path.slice(0, path.lastIndexOf("/"))), { recursive: true });
    await Deno.writeTextFile(this.at(path), text);
  }

  /** The command that runs the program inside the root. Only /tmp and `dataPath` are writable. */
  get command(): readonly string[] {
    return this.commandWith({ [dataPath]: this.at(dataPath) });
  }

  /** `volumes`: the outer path for each inner one. `env` replaces the caller's environment. */
  commandWith(volumes: Readonly<Record<string, string>>, env?: Readonly<Record<string, string>>): readonly string[] {
    const script = [
      ...Object.entries({ "/tmp": this.at("/tmp"), ...volumes }).map(([to, from]) => `mount --bind ${from} $0${to}`),
      "mount -t proc proc $0/proc; mount -t sysfs -o ro sys $0/sys",
      'mount --rbind $0 $0; mount -o remount,bind,ro $0; exec "$@"',
    ];
    const variables = Object.entries({ DENO_DIR: "/tmp/deno", DENO_NO_UPDATE_CHECK: "1", ...env });
    return [
      ...["unshare", "--mount", "sh", "-ec", script.join("\n"), this.folder, "setpriv", "--no-new-privs"],
      ...env === undefined ? [] : ["env", "-i", ...variables.map((pair) => pair.join("="))],
      ...[
        "unshare",
        `--root=${this.folder}`,
        `--wd=${imagePlan.workdir}`,
        `--setuid=${NONROOT}`,
        `--setgid=${NONROOT}`,
      ],
      ...this.#entrypoint,
    ];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Deno.remove(this.folder, { recursive: true });
  }
}

/** The shared libraries of a program and its loader, according to ldd. */
async function librariesOf(binary: string): Promise<readonly string[]> {
  const { code, stdout, stderr } = await runTool("ldd", [binary]);
  if (code !== 0) throw new Error(`ldd ${binary}: ${stderr}`);
  return [...stdout.matchAll(/(?:=> |^\s+)(\/\S+) \(0x/gm)].map((match) => match[1]!);
}
