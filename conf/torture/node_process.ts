/**
 * One node of the cluster that is tortured: a process of this program, which is killed, frozen and started again. Its
 * stdin is a pipe, so it stops when this process ends, even by `kill -9`.
 */
import { startEnvironment, startFlags, unstableFlags } from "../process/start_task.ts";

/** The npm package has bundles in place of the sources. */
const program = import.meta.url.endsWith(".ts") ? new URL("../../main.ts", import.meta.url).href : Deno.mainModule;

/** Freezing takes signals and a shell, which Windows and small containers lack. */
export async function canFreeze(): Promise<boolean> {
  if (Deno.build.os === "windows") return false;
  try {
    return (await new Deno.Command("sh", { args: ["-c", ":"] }).output()).success;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}

export interface NodeFiles {
  readonly conf: string;
  readonly log: string;
  /** The folder of the embedded engine's files. */
  readonly data: string;
}

export class NodeProcess {
  readonly files: NodeFiles;
  /** Called if the process ends without `kill`. */
  readonly #onEnd: (reason: string) => void;
  #child: Deno.ChildProcess | undefined;
  #finished: Promise<unknown> = Promise.resolve();
  #guard: Deno.ChildProcess | undefined;

  constructor(files: NodeFiles, onEnd: (reason: string) => void) {
    this.files = files;
    this.#onEnd = onEnd;
  }

  get isRunning(): boolean {
    return this.#child !== undefined;
  }

  start(): void {
    const runtime = Deno.build.standalone ? [] : ["run", "--no-prompt", ...unstableFlags, ...startFlags, program];
    const child = new Deno.Command(Deno.execPath(), {
      args: [...runtime, "-c", this.files.conf, "--stop-with-stdin"],
      env: startEnvironment,
      // A process group of its own: Ctrl-C in the terminal reaches only the parent, which then ends its nodes.
      detached: true,
      stdin: "piped",
      stdout: "null",
      stderr: "piped",
    }).spawn();
    this.#child = child;
    this.#finished = Promise.all([this.#keepLog(child.stderr), this.#watch(child)]);
  }
  async #keepLog(from: ReadableStream<Uint8Array>): Promise<void> {
    const file = await Deno.open(this.files.log, { append: true, create: true });
    await from.pipeTo(file.writable);
  }
  async #watch(child: Deno.ChildProcess): Promise<void> {
    const { code, signal } = await child.status;
    if (this.#child !== child) return;
    this.#child = undefined;
    this.#onEnd(signal ?? `exit code ${code}`);
  }

  /** Ends the process with SIGKILL, and returns when it has ended. */
  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    try {
      child?.kill("SIGKILL");
    } catch {
      // It has just ended.
    }
    await this.#finished;
    await child?.stdin.close().catch(() => {});
    await this.thaw();
  }

  /** A frozen process can't notice that its parent has ended, so a shell waits for that, and continues it. */
  freeze(): void {
    const child = this.#child;
    if (child === undefined) return;
    this.#guard = new Deno.Command("sh", {
      args: ["-c", 'read -r _; kill -CONT "$1"', "sh", String(child.pid)],
      detached: true,
      stdin: "piped",
      stdout: "null",
      stderr: "null",
    }).spawn();
    child.kill("SIGSTOP");
  }
  /** Continues a frozen process. */
  async thaw(): Promise<void> {
    const guard = this.#guard;
    this.#guard = undefined;
    await guard?.stdin.close();
    await guard?.status;
  }

  /** Only while it doesn't run. */
  async deleteData(): Promise<void> {
    await Deno.remove(this.files.data, { recursive: true });
    await Deno.mkdir(this.files.data);
  }
}
