/**
 * One node of the demo cluster, in a process of its own. Its stdin is a pipe: when the demo ends, even by `kill -9`,
 * the pipe closes and the node stops.
 */
import type { WrittenNode } from "../../cluster/write.ts";
import { startFlags } from "../process/start_task.ts";
import { portsOf } from "./ports.ts";

const program = new URL("../../../main.ts", import.meta.url).href;

interface Info {
  readonly dyn_o_mite: { readonly peer_connections: number };
}

const MAX_START_LINES = 50;
/** A node that takes longer to answer its last requests is killed. */
const STOP_MS = 5_000;

export class DemoNode {
  readonly plan: WrittenNode;
  readonly name: string;
  /** Resolves when the process has ended. */
  readonly ended: Promise<Deno.CommandStatus>;
  /** Receives each log line. Until it is set, the first lines are collected in `startLog`. */
  onLog: ((line: string) => void) | undefined;
  readonly startLog: string[] = [];
  readonly #child: Deno.ChildProcess;
  readonly #log: Promise<void>;
  #hasEnded = false;

  /** Starts the process. */
  constructor(plan: WrittenNode, name: string) {
    this.plan = plan;
    this.name = name;
    this.#child = new Deno.Command(Deno.execPath(), {
      args: ["run", "--no-prompt", ...startFlags, program, "-c", plan.path, "--stop-with-stdin"],
      // A process group of its own: Ctrl-C in the terminal reaches only the demo, which then stops its nodes.
      detached: true,
      stdin: "piped",
      stdout: "null",
      stderr: "piped",
    }).spawn();
    this.#log = this.#readLog();
    this.ended = this.#child.status.finally(() => this.#hasEnded = true);
  }

  get pid(): number {
    return this.#child.pid;
  }
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** It serves clients, and is connected to this many others: without them, writes would miss replicas. */
  async isReady(peers: number): Promise<boolean> {
    const address = `http://127.0.0.1:${portsOf(this.plan).stats}`;
    try {
      const { dyn_o_mite: pool } = await (await fetch(`${address}/info`)).json() as Info;
      const response = await fetch(`${address}/readyz`);
      await response.body?.cancel();
      return response.ok && pool.peer_connections >= peers;
    } catch {
      return false;
    }
  }

  /** Lets it answer the requests in flight, and returns when the process has ended. */
  async stop(): Promise<void> {
    const timer = setTimeout(() => this.#kill(), STOP_MS);
    await this.#child.stdin.close().catch(() => {});
    await this.ended;
    clearTimeout(timer);
    await this.#log;
  }

  #kill(): void {
    try {
      this.#child.kill("SIGKILL");
    } catch {
      // It has just ended.
    }
  }

  async #readLog(): Promise<void> {
    let rest = "";
    for await (const text of this.#child.stderr.pipeThrough(new TextDecoderStream())) {
      const lines = (rest + text).split("\n");
      rest = lines.pop()!;
      for (const line of lines) {
        if (this.onLog !== undefined) this.onLog(line);
        else if (this.startLog.length < MAX_START_LINES) this.startLog.push(line);
      }
    }
  }
}
