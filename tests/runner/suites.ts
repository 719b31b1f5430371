/** The test suites, and how their files are run. A path stands for all files that begin with it. */
import { readdirSync, readFileSync } from "node:fs";

/** All test files, relative to the repository. */
export function findTestFiles(): string[] {
  return readdirSync("tests", { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith("_test.ts")).map((path) => `tests/${path.replaceAll("\\", "/")}`).sort();
}

export function matches(paths: readonly string[], file: string): boolean {
  return paths.some((path) => file.startsWith(path));
}

/** True if the test file imports a launcher of clusters, or runs the command `torture`. */
export function startsCluster(file: string): boolean {
  return file.endsWith("_test.ts") &&
    /from "(\.\.\/support\/(cluster\/|framework_nodes|restore\/|torture)|\.\/deployments)|"torture"/.test(
      readFileSync(file, "utf8"),
    );
}

export interface Suite {
  readonly paths: readonly string[];
  /** Arguments of `deno test`. */
  readonly args: readonly string[];
  /**
   * `real`: it starts servers and mostly waits for them. `virtual`: it only computes, so it can run at low priority.
   */
  readonly time: "real" | "virtual";
  /** True if it can't run in a network namespace, for example because it needs the npm registry. */
  readonly needsHost?: boolean;
  /** Names the process that a file shares with others: loading and optimizing the sources takes longer than most tests. */
  readonly batchOf?: (file: string) => string;
  /** Tells its runs from those of another suite with the same files. */
  readonly variant?: string;
  readonly env?: Readonly<Record<string, string>>;
}

export const filesIn = (folder: string, names: string) =>
  names.trim().split(/\s+/).map((name) => `tests/${folder}/${name}_test.ts`);

const CONFIG = ["--config", "tests/deno.json"];
const ALLOW_ALL = [...CONFIG, "-A"];
const ALLOW_SEED = [...CONFIG, "--no-prompt", "--allow-env=DYNOMITE_TEST_SEED"];
/** Simulations keep every core busy, so more threads for the garbage collector only add work. */
const LESS_COLLECTION = "--v8-flags=--semi-space-growth-factor=32,--single-threaded-gc";

const folderOf = (file: string) => file.split("/").slice(0, 3).join("/");
/** The files outside of folders are divided by their first letter. Larger batches would need gigabytes. */
function simulationsOf(file: string): string {
  // This one reads V8's coverage, which misses functions that are already optimized.
  if (file === "tests/sim/request_path_test.ts") return file;
  return folderOf(file) === file ? `${file.slice(0, "tests/sim/a".length)}*` : folderOf(file);
}

export const UNIT: Suite = {
  paths: ["tests/unit/"],
  args: [...ALLOW_SEED, LESS_COLLECTION],
  time: "virtual",
  batchOf: folderOf,
};

export const SUITES: readonly Suite[] = [
  UNIT,
  { paths: ["tests/sim/"], args: [...ALLOW_ALL, LESS_COLLECTION], time: "virtual", batchOf: simulationsOf },
  { paths: ["tests/upgrade/", "tests/package/", "tests/binary/"], args: ALLOW_ALL, time: "real", needsHost: true },
  { paths: ["tests/clients/", "tests/frameworks/", "tests/integration/"], args: ALLOW_ALL, time: "real" },
];

/** The examples in the comments of the sources. */
export const EXAMPLES: Suite = {
  paths: ["mod.ts", "core/", "conf/", "gossip/", "protocols/"],
  args: ["--doc", "-A", "--permit-no-files"],
  time: "real",
};

/** These run a second time, with two workers in place of a single embedded node (support/test_workers.ts). */
export const ON_WORKERS: Suite = {
  paths: filesIn(
    "integration",
    "config datastore_messages embedded_limits memcached_binary no_touch pubsub redis_docs refused_modes slow_log",
  ),
  args: ALLOW_ALL,
  time: "real",
  variant: "two workers",
  // Workers must also start from the sources.
  env: { WORKERS: "2", DYNOMITE_BUNDLE: "" },
};

/** These start first, so that a run doesn't end with one of them alone. */
export const SLOW: readonly string[] = [
  ...filesIn("upgrade", "rolling_upgrade downgrade checklist"),
  ...filesIn("clients", "libraries"),
  ...filesIn("integration", "join join_life rollout bench bench_linux readme readme_cluster ui workers"),
  ...["r", "s", "membership", "operator", "ordered"].map((start) => `tests/sim/${start}`),
];

/**
 * These keep their nodes busy with steady writes. Beside other tests, the nodes would fall further and further behind,
 * or report each other as slow, which blocks ring changes.
 */
export const ALONE: readonly string[] = [
  ...filesIn("upgrade", "datacenters_upgrade"),
  ...filesIn("integration", "bench_faults torture_regions"),
];

/** These use ports outside their lane (support/program.ts). Without network namespaces, each runs alone. */
export const ANY_PORTS: readonly string[] = [
  "tests/integration/torture_",
  ...filesIn("integration", "bench bench_linux"),
  ...filesIn("frameworks", "failover bullmq_homes lost_home"),
];
