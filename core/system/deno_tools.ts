/**
 * Deno reads /proc and /sys only with `--allow-all`, and can't change a limit, so Linux's own tools do it, which needs
 * `--allow-run`. The Dockerfile copies each of them into the image, which has no shell.
 */
export const SYSTEM_TOOLS = ["cat", "stat", "prlimit"] as const;

/** Returns the tool's stdout, even if it fails for some arguments. Empty without Linux, the tool or the permission. */
export function runSystemTool(name: typeof SYSTEM_TOOLS[number], args: readonly string[]): string {
  if (Deno.build.os !== "linux") return "";
  for (const command of [`/usr/bin/${name}`, `/bin/${name}`]) {
    try {
      if (Deno.permissions.querySync({ name: "run", command }).state !== "granted") continue;
      const { stdout } = new Deno.Command(command, { args: [...args], clearEnv: true }).outputSync();
      return new TextDecoder().decode(stdout);
    } catch {
      // The system has the other one, or neither.
    }
  }
  return "";
}

/** The concatenated contents of those files that can be read. */
export function readSystemFiles(paths: readonly string[]): string {
  return runSystemTool("cat", paths);
}
