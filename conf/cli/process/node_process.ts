/**
 * A node in a child process, for the demo cluster and `torture`. It can be killed, frozen and started again. Its stdin
 * is a pipe, so it stops when this process ends, even by `kill -9`.
 */
import { fileVariable } from "../../options/settings.ts";
import { kill, readLines } from "../../setup/process/child.ts";
import { startEnvironment, startFlags, unstableFlags } from "../../setup/process/start_task.ts";

/** The npm package has bundles in place of the sources. */
const program = import.meta.url.endsWith(".ts") ? new URL("../../../main.ts", import.meta.url).href : Deno.mainModule;

/** A command that runs this program with `args`. */
export function programCommand(args: readonly string[], options: Deno.CommandOptions): Deno.Command {
  const runtime = Deno.build.standalone ? [] : ["run", "--no-prompt", ...unstableFlags, ...startFlags, program];
  return new Deno.Command(Deno.execPath(), {
    args: [...runtime, ...args],
    // The image names the file of its own node.
    env: { ...startEnvironment, [fileVariable]: "" },
    // A process group of its own: Ctrl-C in the terminal reaches only the parent, which then ends its children.
    detached: true,
    ...options,
  });
}

/** True if processes can be frozen. That needs signals and a shell, so not on Windows or in minimal containers. */
export async function canFreeze(): Promise<boolean> {
  if (Deno.build.os === "windows") return false;
  try {
    return (await new Deno.Command("sh", { args: ["-c", ":"] }).output()).success;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}

/** Signals a node together with its workers, which are in its process group. */
function signalAll(child: Deno.ChildProcess, signal: Deno.Signal): void {
  try {
    Deno.kill(-child.pid, signal);
  } catch {
    // The node has ended, or the system has no process groups.
    kill(child, signal);
  }
}

function describeEnd({ code, signal }: Deno.CommandStatus): string {
  return signal ?? `exit code ${code}`;
}

export interface NodeEvents {
  onLog(line: string): void;
  /** Called after the last log line if the process exited without `kill` or `terminate`. */
  onEnd(reason: string): void;
}

export class NodeProcess {
  readonly #events: NodeEvents;
  #child: Deno.ChildProcess | undefined;
  #terminating: Deno.ChildProcess | undefined;
  #finished = Promise.resolve();
  #guard: Deno.ChildProcess | undefined;

  constructor(events: NodeEvents) {
    this.#events = events;
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }
  /** Resolves when the process that was started last has ended. */
  get finished(): Promise<void> {
    return this.#finished;
  }
  get isRunning(): boolean {
    return this.#child !== undefined;
  }

  /** `args` are the flags of the node. */
  start(args: readonly string[]): void {
    const child = programCommand([...args, "--stop-with-stdin"], {
      stdin: "piped",
      stdout: "null",
      stderr: "piped",
    }).spawn();
    this.#child = child;
    this.#finished = this.#watch(child);
  }
  async #watch(child: Deno.ChildProcess): Promise<void> {
    for await (const line of readLines(child.stderr)) this.#events.onLog(line);
    const status = await child.status;
    if (this.#child !== child || this.#terminating === child) return;
    this.#child = undefined;
    this.#events.onEnd(describeEnd(status));
  }

  /** Ends the process with SIGKILL, and returns when it has ended. */
  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    if (child !== undefined) signalAll(child, "SIGKILL");
    await this.#finished;
    await child?.stdin.close().catch(() => {});
    await this.thaw();
  }

  /** Asks the process to stop, and returns when it has ended. After `limitMs` it is killed. Returns what went wrong. */
  async terminate(limitMs: number): Promise<string | undefined> {
    const child = this.#child;
    if (child === undefined) return undefined;
    this.#terminating = child;
    let isLate = false;
    const timer = setTimeout(() => {
      isLate = true;
      void this.kill();
    }, limitMs);
    // On Windows, every signal ends a process at once.
    if (Deno.build.os === "windows") await child.stdin.close();
    else kill(child, "SIGTERM");
    const status = await child.status;
    clearTimeout(timer);
    await this.kill();
    if (isLate) return `was still running ${limitMs / 1000} s after SIGTERM`;
    return status.success ? undefined : `ended with ${describeEnd(status)} after SIGTERM`;
  }

  /** Resumes a frozen process that is expected to exit. Returns its exit code, or undefined after `limitMs`. */
  async thawToExit(limitMs: number): Promise<number | undefined> {
    const child = this.#terminating = this.#child!;
    const timer = setTimeout(() => void this.kill(), limitMs);
    await this.thaw();
    const { code, signal } = await child.status;
    clearTimeout(timer);
    await this.kill();
    return signal === null ? code : undefined;
  }

  /** Sends SIGSTOP. A frozen process can't notice that its parent has exited, so a watchdog shell resumes it then. */
  freeze(): void {
    const child = this.#child;
    if (child === undefined) return;
    this.#guard = new Deno.Command("sh", {
      args: ["-c", 'read -r _; kill -s CONT -- "-$1"', "sh", String(child.pid)],
      detached: true,
      stdin: "piped",
      stdout: "null",
      stderr: "null",
    }).spawn();
    signalAll(child, "SIGSTOP");
  }
  /** Resumes a frozen process. */
  async thaw(): Promise<void> {
    const guard = this.#guard;
    this.#guard = undefined;
    await guard?.stdin.close();
    await guard?.status;
  }
}
