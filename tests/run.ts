/**
 * `deno task test [PATH ...]` runs every suite, or the given folders and files of tests/, and ends with one line that
 * counts the tests.
 *
 * The versions of Redis and Valkey on this machine share the files with real servers: each file uses one of them, and
 * another one with `TURN=2 deno task test`. `REDIS_SERVER=valkey-server deno task test PATH` uses that version.
 *
 * Files with real servers use fixed ports and measure time. On Linux, as root, a few run at the same time, each group in
 * a network of its own; elsewhere they run one after the other. Others can make a test miss its times, so a file that
 * fails beside them runs again alone. That result counts, and the end of the output names both.
 *
 * Tests that need a program this machine lacks are skipped, and the command that installs it is printed. Under CI=true
 * such tests fail.
 */
import { condaPackages, redisPackages } from "./support/conda_packages.ts";
import { condaCommand, installCommand, isInstalled, packages } from "./support/real_servers.ts";
import { failedFile, readFailures, readSummary, type Tally } from "./support/test_summary.ts";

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
/** Under CI=true, the files that haven't begun by then are skipped, so that a slow machine reports the others in time. */
const TIME_LIMIT_MS = 40 * 60_000;
const REPEAT_LIMIT_MS = 45 * 60_000;
const startedAt = Date.now();
/** A group of files needs 2 min. */
const GROUP_LIMIT_MS = 10 * 60_000;

const servers: Suite = {
  name: "real servers and clients",
  folders: ["tests/integration", "tests/frameworks", "tests/binary"],
  args: ["--config", "tests/deno.json", "-A"],
};
/** These run a second time, with two workers in place of a single embedded node (support/test_workers.ts). */
const onWorkers: Suite = {
  name: "two workers",
  folders:
    "config datastore_messages embedded_limits memcached_binary no_touch pubsub redis_docs refused_modes slow_log"
      .split(" ").map((name) => `tests/integration/${name}_test.ts`),
  args: servers.args,
  env: { WORKERS: "2" },
};
const suites: readonly Suite[] = [
  {
    name: "unit tests, without permissions",
    folders: ["tests/unit"],
    args: ["--config", "tests/deno.json", "--no-prompt", "--parallel"],
  },
  { name: "simulated clusters", folders: ["tests/sim"], args: ["--config", "tests/deno.json", "-A", "--parallel"] },
  { name: "examples in comments", folders: documented, args: ["--doc", "-A", "--permit-no-files"] },
  { name: "the npm package", folders: ["tests/package"], args: ["--config", "tests/deno.json", "-A"] },
  servers,
];

interface Result extends Tally {
  /** The failed tests, a line each, and their files. */
  readonly failures?: readonly string[];
  readonly failedFiles?: readonly string[];
  /** Tests that have failed beside others, and passed alone. */
  readonly disturbed?: readonly string[];
}

/** Runs `deno test` and returns its counts. */
async function run({ name, env }: Suite, args: readonly string[]): Promise<Result> {
  console.log(`\n${name}: deno test ${args.join(" ")}`);
  // `deno task check` checks the types of all files at once, which is much faster.
  return (await runProgram([Deno.execPath(), "test", "--no-check", ...args], env))!;
}
/** Returns undefined if the program had to be killed after `limitMs`. */
async function runProgram(
  command: readonly string[],
  env: Readonly<Record<string, string>> = {},
  limitMs?: number,
): Promise<Result | undefined> {
  const child = new Deno.Command(command[0]!, {
    args: command.slice(1),
    env: { NO_COLOR: "1", ...env },
    stdin: "null",
    stdout: "piped",
    stderr: "inherit",
  }).spawn();
  // Servers that it has started may keep its output open.
  const killed = new AbortController();
  const timer = limitMs === undefined ? undefined : setTimeout(() => {
    child.kill("SIGKILL");
    killed.abort();
  }, limitMs);
  let output = "";
  let file = "";
  const failedFiles: string[] = [];
  const print = (text: string) => {
    console.log(text);
    failedFiles.push(...text.split(/^(?=running )/m).flatMap((part) => failedFile(part) ?? []));
  };
  // The output of several programs is printed file by file.
  const read = async () => {
    for await (const text of child.stdout.pipeThrough(new TextDecoderStream(), killed)) {
      output = (output + text).slice(-4096);
      file += text;
      const next = file.lastIndexOf("\nrunning ") + 1;
      if (next > 0) print(file.slice(0, next - 1));
      file = file.slice(next);
    }
  };
  await read().catch((error) => {
    if (!killed.signal.aborted) throw error;
  });
  print(file);
  const { success } = await child.status;
  clearTimeout(timer);
  return killed.signal.aborted
    ? undefined
    : { ...readSummary(output, success), failures: readFailures(output), failedFiles };
}

/** Runs the command behind it in a network of its own. */
const isolated = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"];

function canIsolate(): boolean {
  if (Deno.build.os !== "linux" || Deno.uid() !== 0 || !isInstalled("ip") || !isInstalled("unshare")) return false;
  return new Deno.Command(isolated[0]!, { args: [...isolated.slice(1), "true"], stderr: "null" }).outputSync().success;
}

/** Runs the files of several folders in groups, each with another server of Redis or Valkey. */
async function runInGroups({ name, folders, args }: Suite, options: readonly string[]): Promise<Result[]> {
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
  const tallies: Result[] = [];
  const failing: { readonly program: string; readonly result: Result }[] = [];
  const runFiles = (program: string, files: readonly string[]) => {
    const command = [...prefix, Deno.execPath(), "test", "--no-check", ...args, ...options, ...files];
    return runProgram(command, { REDIS_SERVER: program }, GROUP_LIMIT_MS);
  };
  const runNext = async () => {
    for (let group = groups.shift(); group !== undefined; group = groups.shift()) {
      if (Deno.env.get("CI") === "true" && Date.now() - startedAt > TIME_LIMIT_MS) {
        console.log(`\nskipped, because this run takes too long: ${group.files.join(" ")}`);
        tallies.push({ passed: 0, failed: 0, skipped: group.files.length });
        continue;
      }
      console.log(`\n${name}, ${group.program}: deno test ${args.join(" ")} ${group.files.join(" ")}`);
      let tally = await runFiles(group.program, group.files);
      if (tally === undefined) {
        console.log(
          `\nno end after ${GROUP_LIMIT_MS / 60_000} min, so these files are repeated: ${group.files.join(" ")}`,
        );
        tally = await runFiles(group.program, group.files);
      }
      if (prefix.length > 0 && tally?.failedFiles?.length) failing.push({ program: group.program, result: tally });
      else tallies.push(tally ?? { passed: 0, failed: group.files.length, skipped: 0 });
    }
  };
  await Promise.all(Array.from({ length: prefix.length > 0 ? AT_ONCE : 1 }, runNext));
  for (const { program, result } of failing) {
    const { passed, failed, skipped, failures = [], failedFiles = [] } = result;
    // An uncaught error may belong to any file.
    const isRepeated = Date.now() - startedAt < REPEAT_LIMIT_MS && !failures.some((line) => line.endsWith("error)"));
    if (isRepeated) console.log(`\n${name}, ${program}, again and alone: ${failedFiles.join(" ")}`);
    const alone = isRepeated ? await runFiles(program, failedFiles) : undefined;
    tallies.push(alone?.failed === 0 ? { passed: passed + failed, failed: 0, skipped, disturbed: failures } : result);
  }
  return tallies;
}

/** What skipped tests need, a line each. */
function describeMissing(): string[] {
  const lines = [];
  const missing = Object.keys(packages).filter((program) => !isInstalled(program));
  if (missing.length > 0) lines.push(`missing ${missing.join(", ")}; to install: ${installCommand(missing)}`);
  for (const program of Object.keys(condaPackages)) {
    if (!isInstalled(program)) lines.push(`missing ${program}; to install: ${condaCommand(program)}`);
  }
  if (!Deno.env.has("DYNOMITE_BIN")) lines.push("tests of the executable: set DYNOMITE_BIN=/path/to/dynomite");
  if (!Deno.env.has("DYNOMITE_C")) lines.push("tests with C Dynomite: set DYNOMITE_C=/path/to/dynomite");
  return lines;
}

const args = Deno.args.filter((arg) => arg !== "--");
/** Options of `deno test`, such as --filter=TEXT. */
const options = args.filter((arg) => arg.startsWith("-"));
const paths = args.filter((arg) => !arg.startsWith("-")).map((path) => path.replace(/^\.\//, ""));
const tallies: Result[] = [];
for (const suite of suites) {
  const { name, folders } = suite;
  const selected = paths.length === 0
    ? folders
    : paths.filter((path) => folders.some((folder) => path === folder || path.startsWith(`${folder}/`)));
  if (selected.length === 0) continue;
  if (suite === servers && Deno.build.os === "windows") {
    console.log(`\n${name}: skipped, because they need Unix signals and sockets`);
    continue;
  }
  const areFolders = selected.every((path) => !path.endsWith(".ts"));
  if (suite === servers && areFolders) tallies.push(...await runInGroups({ ...suite, folders: selected }, options));
  else tallies.push(await run(suite, [...suite.args, ...options, ...selected]));
}
if (paths.length === 0 && Deno.build.os === "linux") {
  tallies.push(await run(onWorkers, [...onWorkers.args, ...options, ...onWorkers.folders]));
}
if (tallies.length === 0) {
  console.error(
    `no tests in ${paths.join(", ")}: expected paths in ${suites.flatMap(({ folders }) => folders).join(", ")}`,
  );
  Deno.exit(1);
}

const count = (key: keyof Tally) => tallies.reduce((sum, tally) => sum + tally[key], 0);
const [passed, failed, skipped] = [count("passed"), count("failed"), count("skipped")];
if (skipped > 0) console.log(`\nSkipped tests need:\n  ${describeMissing().join("\n  ")}`);
for (
  const [key, title] of [["disturbed", "Failed beside other tests, passed alone"], ["failures", "Failed"]] as const
) {
  const lines = tallies.flatMap((tally) => tally[key] ?? []);
  if (lines.length > 0) console.log(`\n${title}:\n  ${lines.join("\n  ")}`);
}
console.log(`\n${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`);
Deno.exit(failed > 0 || passed + skipped === 0 ? 1 : 0);
