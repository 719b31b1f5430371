/**
 * `deno task test [PATH ...]` runs every suite, or the given folders and files of tests/, and ends with one line that
 * counts the tests.
 *
 * The versions of Redis and Valkey on this machine share the files with real servers: each file uses one of them, and
 * another one with `TURN=2 deno task test`. `REDIS_SERVER=valkey-server deno task test PATH` uses that version.
 *
 * Files with real servers use fixed ports. On Linux, as root, a few run at the same time, each group in a network of its
 * own; elsewhere they run one after the other. The simulations use the CPU time that those leave. Nothing is repeated: a
 * failure, a hang and the time limit fail the run.
 *
 * Tests that need a program this machine lacks are skipped, and the command that installs it is printed. Under CI=true
 * such tests fail.
 */
import { bundle } from "../conf/cli/build/bundle.ts";
import { condaPackages, redisPackages } from "./support/conda_packages.ts";
import { condaCommand, installCommand, isInstalled, packages } from "./support/real_servers.ts";
import { readFailures, readSummary, type Tally } from "./support/test_summary.ts";

/** Where comments have examples. */
const documented = ["mod.ts", "core", "conf", "gossip", "protocols"];

interface Suite {
  readonly name: string;
  /** Folders of its tests; a run can be narrowed to some of them. */
  readonly folders: readonly string[];
  /** Arguments of `deno test`. */
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

/** Files with real servers that one program runs. */
const GROUP_SIZE = 6;
const AT_ONCE = 3;
/** Another number gives each file another version. */
const turn = Number(Deno.env.get("TURN") ?? 1);
if (!Number.isSafeInteger(turn) || turn < 0) {
  console.error(`TURN: expected an integer from 0, got "${Deno.env.get("TURN")}"`);
  Deno.exit(1);
}
/** Under CI=true, whatever hasn't ended by then fails, so that a slow machine reports the other results in time. */
const deadline = Deno.env.get("CI") === "true" ? Date.now() + 55 * 60_000 : Infinity;
/** A group of files needs about 2 min. One that takes this long hangs. */
const GROUP_LIMIT_MS = 15 * 60_000;

const args = Deno.args.filter((arg) => arg !== "--");
/** Options of `deno test`, such as --filter=TEXT. */
const options = args.filter((arg) => arg.startsWith("-"));
const paths = args.filter((arg) => !arg.startsWith("-")).map((path) => path.replace(/^\.\//, ""));
/** In a whole run only the tests of the executable use it, because it may be older than the sources. */
const binary = Deno.env.get("DYNOMITE_BIN");
if (paths.length === 0) Deno.env.delete("DYNOMITE_BIN");

const servers: Suite = {
  name: "real servers and clients",
  folders: ["tests/integration", "tests/frameworks"],
  args: ["--config", "tests/deno.json", "-A"],
};
const upgrades: Suite = { name: "upgrades", folders: ["tests/upgrade"], args: servers.args };
const executable: Suite = {
  name: "the executable",
  folders: ["tests/binary"],
  args: servers.args,
  env: binary === undefined ? {} : { DYNOMITE_BIN: binary },
};
/** These run a second time, with two workers in place of a single embedded node (support/test_workers.ts). */
const onWorkers: Suite = {
  name: "two workers",
  folders:
    "config datastore_messages embedded_limits memcached_binary no_touch pubsub redis_docs refused_modes slow_log"
      .split(" ").map((name) => `tests/integration/${name}_test.ts`),
  args: servers.args,
  // Workers must also start from the sources.
  env: { WORKERS: "2", DYNOMITE_BUNDLE: "" },
};
/** Simulations keep every core busy, so more threads for the garbage collector only add work. */
const lessCollection = "--v8-flags=--semi-space-growth-factor=32,--single-threaded-gc";
const simulations: Suite = {
  name: "simulated clusters",
  folders: ["tests/sim"],
  args: ["--config", "tests/deno.json", "-A", "--parallel", lessCollection],
};
const suites: readonly Suite[] = [
  {
    name: "unit tests, without permissions",
    folders: ["tests/unit"],
    args: ["--config", "tests/deno.json", "--no-prompt", "--parallel"],
  },
  simulations,
  { name: "examples in comments", folders: documented, args: ["--doc", "-A", "--permit-no-files"] },
  { name: "the npm package", folders: ["tests/package"], args: ["--config", "tests/deno.json", "-A"] },
  // Like the package, earlier builds need the registry, so they can't have a network of their own.
  upgrades,
  executable,
  servers,
];

interface Result extends Tally {
  /** What has failed, a line each. */
  readonly failures: readonly string[];
}

/** Runs `deno test` with these arguments behind those of the suite. `prefix`: a program that starts it. */
async function run(
  { name, args, env }: Suite,
  files: readonly string[],
  prefix: readonly string[] = [],
  limitMs = Infinity,
): Promise<Result> {
  const title = `${name}: deno test ${[...args, ...options, ...files].join(" ")}`;
  limitMs = Math.min(limitMs, deadline - Date.now());
  if (limitMs <= 0) return failure(`not started, because the time limit is over: ${title}`);
  console.log(`\n${title}`);
  // `deno task check` checks the types of all files at once, which is much faster.
  const [program, ...words] = [...prefix, Deno.execPath(), "test", "--no-check", ...args, ...options, ...files];
  const child = new Deno.Command(program!, {
    args: words,
    env: { NO_COLOR: "1", ...env },
    stdin: "null",
    stdout: "piped",
    stderr: "inherit",
  }).spawn();
  // Servers that it has started may keep its output open.
  const killed = new AbortController();
  const timer = limitMs === Infinity ? undefined : setTimeout(() => {
    killed.abort();
    child.kill("SIGKILL");
  }, limitMs);
  const output = await printByFile(child.stdout, killed.signal);
  const { success } = await child.status;
  clearTimeout(timer);
  if (killed.signal.aborted) return failure(`no end after ${Math.round(limitMs / 1000)} s: ${title}`);
  const failures = readFailures(output);
  return { ...readSummary(output, success), failures: success || failures.length > 0 ? failures : [title] };
}
function failure(line: string): Result {
  return { passed: 0, failed: 1, skipped: 0, failures: [line] };
}

/** Prints the output of `deno test` file by file, because several run at the same time. Returns its end. */
async function printByFile(stdout: ReadableStream<Uint8Array<ArrayBuffer>>, signal: AbortSignal): Promise<string> {
  let output = "";
  let file = "";
  try {
    for await (const text of stdout.pipeThrough(new TextDecoderStream(), { signal })) {
      output = (output + text).slice(-16_384);
      file += text;
      const next = file.lastIndexOf("\nrunning ") + 1;
      if (next > 0) console.log(file.slice(0, next - 1));
      file = file.slice(next);
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  }
  console.log(file);
  return output;
}

/** Runs the command behind it in a network of its own. */
const isolated = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"];

function canIsolate(): boolean {
  if (Deno.build.os !== "linux" || Deno.uid() !== 0 || !isInstalled("ip") || !isInstalled("unshare")) return false;
  return new Deno.Command(isolated[0]!, { args: [...isolated.slice(1), "true"], stderr: "null" }).outputSync().success;
}

/** Runs the files of several folders in groups, each with another server of Redis or Valkey. */
async function runInGroups(suite: Suite, folders: readonly string[]): Promise<Result[]> {
  const chosen = Deno.env.get("REDIS_SERVER");
  const programs = chosen === undefined
    ? ["redis-server", ...Object.keys(redisPackages)].filter(isInstalled)
    : [chosen];
  const files = folders.flatMap((folder) =>
    [...Deno.readDirSync(folder)].map((entry) => `${folder}/${entry.name}`).filter((path) => path.endsWith("_test.ts"))
  ).sort();
  const groupCount = Math.ceil(files.length / GROUP_SIZE);
  const groups = Array.from({ length: groupCount }, (_, group) => ({
    program: programs[(group + turn) % programs.length] ?? "redis-server",
    files: files.filter((_, i) => i % groupCount === group),
  }));
  const prefix = canIsolate() ? isolated : [];
  const results: Result[] = [];
  const runNext = async () => {
    for (let group = groups.shift(); group !== undefined; group = groups.shift()) {
      const withServer = { ...suite, name: `${suite.name}, ${group.program}`, env: { REDIS_SERVER: group.program } };
      results.push(await run(withServer, group.files, prefix, GROUP_LIMIT_MS));
    }
  };
  await Promise.all(Array.from({ length: prefix.length > 0 ? AT_ONCE : 1 }, runNext));
  return results;
}

/** What skipped tests need, a line each. */
function describeMissing(): string[] {
  const lines = [];
  const missing = Object.keys(packages).filter((program) => !isInstalled(program));
  if (missing.length > 0) lines.push(`missing ${missing.join(", ")}; to install: ${installCommand(missing)}`);
  for (const program of Object.keys(condaPackages)) {
    if (!isInstalled(program)) lines.push(`missing ${program}; to install: ${condaCommand(program)}`);
  }
  if (binary === undefined) lines.push("tests of the executable: set DYNOMITE_BIN=/path/to/dynomite");
  if (!Deno.env.has("DYNOMITE_C")) lines.push("tests with C Dynomite: set DYNOMITE_C=/path/to/dynomite");
  return lines;
}

/** Tests start the program over a thousand times, and its bundle starts in less than half the time of the sources. */
async function useBundle(): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_bundle_" });
  addEventListener("unload", () => Deno.removeSync(folder, { recursive: true }));
  await bundle(["main.ts"], folder);
  Deno.env.set("DYNOMITE_BUNDLE", `${folder}/main.js`);
}

if (paths.length === 0) await useBundle();
const tallies: Result[] = [];
/** Their time is virtual, so they can run beside the other suites, at the lowest priority. */
let simulated: Promise<Result> | undefined;
for (const suite of suites) {
  const { name, folders } = suite;
  const selected = paths.length === 0
    ? folders
    : paths.filter((path) => folders.some((folder) => path === folder || path.startsWith(`${folder}/`)));
  if (selected.length === 0) continue;
  if ([servers, upgrades, executable].includes(suite) && Deno.build.os === "windows") {
    console.log(`\n${name}: skipped, because they need Unix signals and sockets`);
    continue;
  }
  const areFolders = selected.every((path) => !path.endsWith(".ts"));
  if (suite === servers && areFolders) tallies.push(...await runInGroups(suite, selected));
  else if (suite === simulations && paths.length === 0 && Deno.build.os !== "windows") {
    simulated = run(suite, selected, ["nice", "-n", "19"]);
  } else tallies.push(await run(suite, selected));
}
if (paths.length === 0 && Deno.build.os === "linux") {
  tallies.push(await run(onWorkers, onWorkers.folders, [], GROUP_LIMIT_MS));
}
if (simulated !== undefined) tallies.push(await simulated);
if (tallies.length === 0) {
  console.error(
    `no tests in ${paths.join(", ")}: expected paths in ${suites.flatMap(({ folders }) => folders).join(", ")}`,
  );
  Deno.exit(1);
}

const count = (key: keyof Tally) => tallies.reduce((sum, tally) => sum + tally[key], 0);
const [passed, failed, skipped] = [count("passed"), count("failed"), count("skipped")];
if (skipped > 0) console.log(`\nSkipped tests need:\n  ${describeMissing().join("\n  ")}`);
if (failed > 0) console.log(`\nFailed:\n  ${tallies.flatMap(({ failures }) => failures).join("\n  ")}`);
console.log(`\n${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`);
Deno.exit(failed > 0 || passed + skipped === 0 ? 1 : 0);
