/**
 * Starts the program as users do: the executable that DYNOMITE_BIN names, or `deno run main.ts` with the flags of `deno
 * task start`. DYNOMITE_BUNDLE names a bundle to run in place of `main.ts`.
 */
import { startEnvironment, startFlags, unstableFlags } from "../../conf/setup/process/start_task.ts";

export { until } from "./until.ts";

const binary = Deno.env.get("DYNOMITE_BIN");
const bundle = Deno.env.get("DYNOMITE_BUNDLE");
const main = bundle ? ["--no-config", ...unstableFlags, bundle] : [new URL("../../main.ts", import.meta.url).pathname];

export interface Ended {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Another way to start the program. */
export interface Launch {
  /** Used instead of `ownCommand`. */
  readonly program?: readonly string[];
  /** The whole environment. Default: that of the tests. */
  readonly env?: Readonly<Record<string, string>>;
}

/**
 * For other programs that tests start with `deno run`. All share one code cache, and a start with other V8 flags
 * replaces its entries, which slows down the next node's start.
 */
export const v8Flags: readonly string[] = startFlags.filter((flag) => flag.startsWith("--v8-flags="));
/** Runs the bundle, or without one the sources, with the permissions of the executable. */
export const bundleCommand: readonly string[] = [Deno.execPath(), "run", "--no-prompt", ...startFlags, ...main];
/** The command that starts the program, without the arguments of the program itself. */
export const ownCommand: readonly string[] = binary ? [binary] : bundleCommand;

/** Environment variables that `ownCommand` needs: those of `deno task start`, unless ours has them already. */
export const ownEnvironment: Readonly<Record<string, string>> = binary ? {} : Object.fromEntries(
  Object.entries(startEnvironment).map(([name, value]) => [name, Deno.env.get(name) ?? value]),
);

function command(
  args: readonly string[],
  cwd: string,
  prefix: readonly string[] = [],
  launch: Launch = {},
): Deno.Command {
  const [path, ...others] = [...prefix, ...launch.program ?? ownCommand, ...args];
  const own = launch.program ? {} : ownEnvironment;
  const environment = launch.env === undefined ? { env: { ...own } } : { clearEnv: true, env: launch.env };
  return new Deno.Command(path!, {
    args: others,
    cwd,
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
    ...environment,
  });
}

/** Runs the program until it ends. */
export async function runProgram(args: readonly string[], cwd: string, launch?: Launch): Promise<Ended> {
  const { code, stdout, stderr } = await command(args, cwd, [], launch).output();
  return { code, stdout: new TextDecoder().decode(stdout), stderr: new TextDecoder().decode(stderr) };
}

/** A running program. */
export class Program {
  /** What it printed until it was ready to serve. */
  readonly banner: string;
  readonly #child: Deno.ChildProcess;
  readonly #stdout: ReadableStreamDefaultReader<string>;
  readonly #stderr: Promise<string>;

  private constructor(
    child: Deno.ChildProcess,
    stdout: ReadableStreamDefaultReader<string>,
    stderr: Promise<string>,
    banner: string,
  ) {
    this.#child = child;
    this.#stdout = stdout;
    this.#stderr = stderr;
    this.banner = banner;
  }

  /**
   * Returns when the program is ready. Throws with its stderr if it ends before. `prefix` is a command that runs it,
   * such as `nice`.
   */
  static async start(
    args: readonly string[],
    cwd: string,
    prefix?: readonly string[],
    launch?: Launch,
  ): Promise<Program> {
    const child = command(args, cwd, prefix, launch).spawn();
    const stdout = child.stdout.pipeThrough(new TextDecoderStream()).getReader();
    const stderr = new Response(child.stderr).text();
    let banner = "";
    while (!/(^|\\n) {2}data .*\n/m.test(banner)) {
      const { value, done } = await stdout.read();
      if (done) {
        throw new Error(`the program failed to start: ${banner}${await stderr}${(await child.status).code}`);
      }
      banner += value;
    }
    return new Program(child, stdout, stderr, banner);
  }

  get pid(): number {
    return this.#child.pid;
  }

  kill(signal: Deno.Signal): void {
    this.#child.kill(signal);
  }

  /** Waits until the program ends. */
  async ended(): Promise<Ended> {
    let stdout = this.banner;
    while (true) {
      const { value, done } = await this.#stdout.read();
      if (done) break;
      stdout += value;
    }
    const { code } = await this.#child.status;
    return { code, stdout, stderr: await this.#stderr };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    try {
      this.#child.kill("SIGKILL");
    } catch {
      // It has already ended.
    }
    await this.ended();
  }
}

/**
 * Test files that run at the same time have different lanes, and each lane has its own ports. They are above the ports
 * of the samples, and below those that systems choose for connections and for port 0.
 */
export const LANES = 9;
const lane = Deno.env.get("DYNOMITE_TEST_LANE");
const portCount = 1_000 * (lane === undefined ? LANES : 1);
const firstPort = 23_000 + Number(lane ?? 0) * portCount;
let nextPort = Math.floor(Math.random() * portCount);

/** A free TCP port of 127.0.0.1, another one at each call. */
export function freePort(): number {
  for (;;) {
    const port = firstPort + nextPort;
    nextPort = (nextPort + 1) % portCount;
    try {
      Deno.listen({ hostname: "127.0.0.1", port }).close();
      return port;
    } catch (error) {
      if (!(error instanceof Deno.errors.AddrInUse)) throw error;
    }
  }
}

/** The first of `count` free ports in a row. */
export function freePorts(count: number): number {
  for (;;) {
    const ports = Array.from({ length: count }, freePort);
    if (ports.at(-1) === ports[0]! + count - 1) return ports[0]!;
  }
}
