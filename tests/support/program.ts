/**
 * Starts the program as users do: the executable that DYNOMITE_BIN names, or `deno run main.ts` with the flags of `deno
 * task start`. DYNOMITE_BUNDLE names a bundle to run in place of `main.ts`.
 */
import { kill } from "../../conf/setup/process/child.ts";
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

/** A running program, and what it has printed so far. */
export class Program {
  stdout = "";
  stderr = "";
  /** The complete lines of stdout and stderr. */
  output = "";
  /** What it printed until it was ready to serve. */
  banner = "";
  hasEnded = false;
  readonly #child: Deno.ChildProcess;
  readonly #ended: Promise<Ended>;
  readonly #bannerPrinted = Promise.withResolvers<void>();

  /** Both outputs of `child` must be piped. */
  constructor(child: Deno.ChildProcess) {
    this.#child = child;
    this.#ended = Promise.all([child.status, this.#collect("stdout"), this.#collect("stderr")]).then(([{ code }]) => {
      this.hasEnded = true;
      return { code, stdout: this.stdout, stderr: this.stderr };
    });
  }

  async #collect(stream: "stdout" | "stderr"): Promise<void> {
    let rest = "";
    for await (const text of this.#child[stream].pipeThrough(new TextDecoderStream())) {
      this[stream] += text;
      const end = text.lastIndexOf("\n") + 1;
      if (end > 0) this.output += rest + text.slice(0, end);
      rest = end > 0 ? text.slice(end) : rest + text;
      if (stream === "stdout" && this.banner === "" && /(^|\\n) {2}data .*\n/m.test(this.stdout)) {
        this.banner = this.stdout;
        this.#bannerPrinted.resolve();
      }
    }
  }

  /** Returns when the program serves. `prefix` is a command that runs it, such as `nice`. */
  static async start(
    args: readonly string[],
    cwd: string,
    prefix?: readonly string[],
    launch?: Launch,
  ): Promise<Program> {
    return await new Program(command(args, cwd, prefix, launch).spawn()).serving();
  }

  /** Waits for its banner. Throws with its output if it ends before. */
  async serving(): Promise<this> {
    await Promise.race([this.#bannerPrinted.promise, this.#ended]);
    if (this.banner !== "") return this;
    const { code, stdout, stderr } = await this.#ended;
    throw new Error(`the program failed to start: ${stdout}${stderr}${code}`);
  }

  get pid(): number {
    return this.#child.pid;
  }

  /** Sends a signal. Throws if the program has ended. */
  kill(signal: Deno.Signal): void {
    this.#child.kill(signal);
  }

  /** Waits until the program ends. */
  ended(): Promise<Ended> {
    return this.#ended;
  }

  /** Sends a signal, unless the program has ended, and waits for its end. */
  end(signal: Deno.Signal): Promise<Ended> {
    kill(this.#child, signal);
    return this.#ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end("SIGKILL");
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
