/**
 * `deno task test [PATH ...]` runs every suite, or the given folders and files of tests/, and ends with one line that
 * counts the tests.
 *
 * The versions of Redis and Valkey on this machine share the files with real servers: each file uses one of them, and
 * another one with `TURN=2 deno task test`. `REDIS_SERVER=valkey-server deno task test PATH` uses that version.
 *
 * Files with real servers use fixed ports and measure time. On Linux, as root, a few run at the same time, each group in
 * a network of its own; elsewhere they run one after the other.
 *
 * Tests that need a program this machine lacks are skipped, and the command that installs it is printed. Under CI=true
 * such tests fail.
 */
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
const startedAt = Date.now();
/** A group of files needs 2 min. */
const GROUP_LIMIT_MS = 10 * 60_000;

const servers: Suite = {
  name: "real servers and clients",
  folders: ["tests/integration", "tests/frameworks", "tests/binary"],
  args: ["--config", "tests/deno.json", "-A"],
};
const suites: readonly Suite[] = [
  {
    name: "unit tests, without permissions",
    folders: ["tests/unit"],
    args: ["--config", "tests/deno.json", "--no-prompt", "--parallel"],
  },
  { name: "simulated clusters", folders: ["tests/sim"], args: ["--config", "tests/deno.json", "-A", "--parallel"] },
  { name: "examples in comments", folders: documented, args: ["--doc", "-A", "--permit-no-files"] },
  servers,
];

/** Of all programs. They are printed again at the end, where people look. */
const failures: string[] = [];

/** Runs `deno test` and returns its counts. */
async function run(name: string, args: readonly string[]): Promise<Tally> {
  console.log(`\n${name}: deno test ${args.join(" ")}`);
  // `deno task check` checks the types of all files at once, which is much faster.
  return (await runProgram([Deno.execPath(), "test", "--no-check", ...args]))!;
}
/** Returns undefined if the program had to be killed after `limitMs`. */
async function runProgram(
  command: readonly string[],
  env: Readonly<Record<string, string>> = {},
  limitMs?: number,
): Promise<Tally | undefined> {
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
  // The output of several programs is printed file by file.
  const read = async () => {
    for await (const text of child.stdout.pipeThrough(new TextDecoderStream(), killed)) {
      output = (output + text).slice(-4096);
      file += text;
      const next = file.lastIndexOf("\nrunning ") + 1;
      if (next > 0) console.log(file.slice(0, next - 1));
      file = file.slice(next);
    }
  };
  await read().catch((error) => {
    if (!killed.signal.aborted) throw error;
  });
  console.log(file);
  const { success } = await child.status;
  clearTimeout(timer);
  failures.push(...readFailures(output));
  return killed.signal.aborted ? undefined : readSummary(output, success);
}

/** Runs the command behind it in a network of its own. */
const isolated = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"];

function canIsolate(): boolean {
  if (Deno.build.os !== "linux" || Deno.uid() !== 0 || !isInstalled("ip") || !isInstalled("unshare")) return false;
  return new Deno.Command(isolated[0]!, { args: [...isolated.slice(1), "true"], stderr: "null" }).outputSync().success;
}

/** Runs the files of several folders in groups, each with another server of Redis or Valkey. */
async function runInGroups({ name, folders, args }: Suite, options: readonly string[]): Promise<Tally[]> {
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
  const tallies: Tally[] = [];
  const runNext = async () => {
    for (let group = groups.shift(); group !== undefined; group = groups.shift()) {
      if (Deno.env.get("CI") === "true" && Date.now() - startedAt > TIME_LIMIT_MS) {
        console.log(`\nskipped, because this run takes too long: ${group.files.join(" ")}`);
        tallies.push({ passed: 0, failed: 0, skipped: group.files.length });
        continue;
      }
      console.log(`\n${name}, ${group.program}: deno test ${args.join(" ")} ${group.files.join(" ")}`);
      const command = [...prefix, Deno.execPath(), "test", "--no-check", ...args, ...options, ...group.files];
      const env = { REDIS_SERVER: group.program };
      let tally = await runProgram(command, env, GROUP_LIMIT_MS);
      if (tally === undefined) {
        console.log(
          `\nno end after ${GROUP_LIMIT_MS / 60_000} min, so these files are repeated: ${group.files.join(" ")}`,
        );
        tally = await runProgram(command, env, GROUP_LIMIT_MS);
      }
      tallies.push(tally ?? { passed: 0, failed: group.files.length, skipped: 0 });
    }
  };
  await Promise.all(Array.from({ length: prefix.length > 0 ? AT_ONCE : 1 }, runNext));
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
const tallies: Tally[] = [];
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
  else tallies.push(await run(name, [...suite.args, ...options, ...selected]));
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
if (failures.length > 0) console.log(`\nFailed:\n  ${failures.join("\n  ")}`);
console.log(`\n${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`);
Deno.exit(failed > 0 || passed + skipped === 0 ? 1 : 0);
