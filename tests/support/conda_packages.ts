/**
 * Programs that tests use and Debian lacks, with their packages of conda-forge: `deno run tests/support/conda_packages.ts`
 * lists those of the gate for `.ci/run`, and with `--all` all of them. Each server of Redis or Valkey here is one more version that the tests share.
 */

/** Redis sends events about expired keys in another order since 7.2, and deletes single fields of hashes since 7.4. */
export const redisPackages: Readonly<Record<string, string>> = {
  "redis-server-7.2": "redis-server=7.2",
  "redis-server-7.4": "redis-server=7.4",
  "redis-server-8.8": "redis-server=8.8",
  "valkey-server": "valkey-server=9.1",
};
export const condaPackages: Readonly<Record<string, string>> = {
  ...redisPackages,
  actionlint: "actionlint",
  bun: "bun",
  helm: "kubernetes-helm",
  weed: "seaweedfs=4.18",
  "python-redis-7": "redis-py=7.4",
};

/** Those that the tests of the gate use. */
export const corePrograms: readonly string[] = ["redis-server-8.8", "valkey-server", "actionlint", "bun", "helm"];

/** The name of a package's program in its folder `bin`. That of a Python library is the interpreter that has it. */
function fileOf(package_: string): string {
  const name = package_.split("=")[0]!;
  return name.endsWith("-py") ? "python" : name === "seaweedfs" ? "weed" : name.replace("kubernetes-", "");
}

if (import.meta.main) {
  for (const [program, name] of Object.entries(condaPackages)) {
    if (Deno.args.includes("--all") || corePrograms.includes(program)) {
      console.log(`${program} ${name} ${fileOf(name)}`);
    }
  }
}
