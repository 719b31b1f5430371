/** `deno task cluster` as a process, started and stopped as users do. */
import process from "node:process";
import { freePorts, until } from "./program.ts";

const root = new URL("../..", import.meta.url).pathname;
const START_MS = 60_000;

export interface ShownNode {
  readonly name: string;
  readonly port: number;
  readonly pid: number;
}

/** Reads the table of nodes that the demo prints. */
export function shownNodes(output: string): readonly ShownNode[] {
  const lines = output.matchAll(/^(.*?) +redis-cli -p (\d+) +http\S+ +(\d+)$/gm);
  return [...lines].map(([, name, port, pid]) => ({ name: name!, port: Number(port), pid: Number(pid) }));
}

export class DemoCluster {
  readonly #child: Deno.ChildProcess;
  readonly #outputs: Promise<unknown>;
  #stdout = "";
  #stderr = "";
  #nodes: readonly ShownNode[] = [];

  private constructor(child: Deno.ChildProcess) {
    this.#child = child;
    this.#outputs = Promise.all([
      collect(child.stdout, (text) => this.#stdout += text),
      collect(child.stderr, (text) => this.#stderr += text),
    ]);
  }

  /** Returns when the cluster is ready. */
  static async start(...args: string[]): Promise<DemoCluster> {
    const child = new Deno.Command(Deno.execPath(), {
      // A node takes ten ports, beginning with the one below its client port.
      args: ["task", "cluster", ...args, "--port", String(freePorts(100) + 1)],
      cwd: root,
      stdin: "null",
      stdout: "piped",
      stderr: "piped",
    }).spawn();
    const demo = new DemoCluster(child);
    let hasEnded = false;
    void child.status.then(() => hasEnded = true);
    try {
      await until("the cluster is ready", () => hasEnded || /^To stop it.*\n/m.test(demo.#stdout), START_MS);
      if (hasEnded) throw new Error(`the cluster failed to start: ${demo.#stdout}${demo.#stderr}`);
    } catch (error) {
      await demo.end();
      throw error;
    }
    demo.#nodes = shownNodes(demo.#stdout);
    return demo;
  }

  get nodes(): readonly ShownNode[] {
    return this.#nodes;
  }
  /** The output so far. */
  get stdout(): string {
    return this.#stdout;
  }
  get stderr(): string {
    return this.#stderr;
  }

  /** Sends the signal to `deno task cluster` and returns its exit code. */
  async end(signal: Deno.Signal = "SIGINT"): Promise<number> {
    try {
      this.#child.kill(signal);
    } catch {
      // It has ended already.
    }
    return await this.ended();
  }

  /** Waits for its end and returns the exit code. */
  async ended(): Promise<number> {
    const { code } = await this.#child.status;
    await this.#outputs;
    return code;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end();
  }
}

async function collect(from: ReadableStream<Uint8Array>, take: (text: string) => void): Promise<void> {
  for await (const text of from.pipeThrough(new TextDecoderStream())) take(text);
}

/** True if a process with this pid runs; false for a zombie. */
export function isRunning(pid: number): boolean {
  try {
    if (Deno.build.os === "linux") return !/^\d+ \(.*\) Z/.test(Deno.readTextFileSync(`/proc/${pid}/stat`));
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
