/**
 * The test programs that use libraries from Maven Central, PyPI and Go's modules. `deno task test:install` downloads
 * the pinned versions and builds the programs, because tests run without a network.
 */
import { createHash } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { homedir } from "node:os";
import pythonVersion from "./python/.python-version" with { type: "text" };

const HERE = import.meta.dirname!;
const PYTHON = `python${pythonVersion.trim()}`;
type CommandLine = readonly string[];

export interface Program {
  /** Its folder here. */
  readonly name: string;
  /** What it offers to `Application`. */
  readonly scenarios: readonly string[];
  /** The commands that build it into the folder `out`. Like that of `start`, they run in its source folder. */
  build(out: string): readonly CommandLine[];
  start(out: string): CommandLine;
}

const inBothModes = (...libraries: string[]) => libraries.flatMap((name) => [`${name} sentinel`, `${name} cluster`]);

export const sourceFolderOf = ({ name }: Program): string => `${HERE}/${name}`;

function sourcesOf(program: Program): string[] {
  const own = readdirSync(sourceFolderOf(program), { withFileTypes: true }).filter((entry) => entry.isFile());
  return [
    ...own.map((entry) => `${entry.parentPath}/${entry.name}`).sort(),
    `${HERE}/Scenario.java`,
    `${HERE}/pom.xml`,
  ];
}

function javaProgram(name: string, scenarios: readonly string[]): Program {
  return {
    name,
    scenarios,
    build: (out) => [
      ["mvn", "--batch-mode", "--quiet", "validate", "dependency:copy-dependencies", `-DoutputDirectory=${out}`],
      ["javac", "--release", "25", "-cp", `${out}/*`, "-sourcepath", ".:..", "-d", out, "Main.java"],
    ],
    // The optimizing compiler costs more than it saves in so short a run.
    start: (out) => ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", `${out}:${out}/*`, "Main"],
  };
}

export const programs: readonly Program[] = [
  javaProgram("java", [...inBothModes("Jedis", "Lettuce", "Redisson"), "Spring Session"]),
  javaProgram("dyno", ["Dyno", "dyno-queues"]),
  {
    name: "go",
    scenarios: inBothModes("go-redis", "asynq"),
    build: (out) => [["go", "build", "-buildvcs=false", "-o", `${out}/main`, "."]],
    start: (out) => [`${out}/main`],
  },
  {
    name: "python",
    scenarios: [...inBothModes("redis-py"), "Celery"],
    build: (out) => [[PYTHON, "-m", "pip", "install", "--quiet", "--target", out, "-r", "requirements.txt"]],
    start: (out) => ["env", `PYTHONPATH=${out}:${HERE}/../frameworks`, PYTHON, "-B", "-m", "main"],
  },
];

/** Where the program is installed. The name depends on its sources, so an outdated build is never used. */
export function folderOf(program: Program): string {
  const hash = createHash("sha256");
  for (const path of sourcesOf(program)) hash.update(Deno.readFileSync(path));
  return `${homedir()}/.cache/dynomite-tests/${program.name}-${hash.digest("hex").slice(0, 12)}`;
}

export const isBuilt = (program: Program): boolean => existsSync(folderOf(program));

async function install(program: Program): Promise<void> {
  const out = `${folderOf(program)}.${Deno.pid}`;
  await Deno.mkdir(out, { recursive: true });
  try {
    for (const [command, ...args] of program.build(out)) {
      const { code } = await new Deno.Command(command!, { args, cwd: sourceFolderOf(program) }).spawn().status;
      if (code !== 0) throw new Error(`${command} exited with ${code}`);
    }
    await Deno.rename(out, folderOf(program));
  } catch (error) {
    await Deno.remove(out, { recursive: true });
    console.error(`failed to install tests/clients/${program.name}: ${(error as Error).message}`);
    Deno.exitCode = 1;
  }
}

if (import.meta.main) {
  for (const program of programs) if (!isBuilt(program)) await install(program);
}
