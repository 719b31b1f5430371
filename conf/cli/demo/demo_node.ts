/**
 * One node of the demo cluster, in a process of its own. Its stdin is a pipe: when the demo ends, even by `kill -9`,
 * the pipe closes and the node stops.
 */
import type { WrittenNode } from "../../cluster/write.ts";
import { kill, readLines } from "../process/child.ts";
import { startFlags } from "../process/start_task.ts";
import { AdminClient } from "../shared/admin_client.ts";
import { portsOf } from "./ports.ts";

const program = new URL("../../../main.ts", import.meta.url).href;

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
    const client = new AdminClient({ kind: "tcp", host: "127.0.0.1", port: portsOf(this.plan).stats }, {
      timeoutMs: 2_000,
    });
    try {
      await client.getText("/readyz");
      return JSON.parse(await client.getText("/info")).dyn_o_mite.peer_connections >= peers;
    } catch {
      return false;
    }
  }

  /** Lets it answer the requests in flight, and returns when the process has ended. */
  async stop(): Promise<void> {
    const timer = setTimeout(() => kill(this.#child), STOP_MS);
    await this.#child.stdin.close().catch(() => {});
    await this.ended;
    clearTimeout(timer);
    await this.#log;
  }

  async #readLog(): Promise<void> {
    for await (const line of readLines(this.#child.stderr)) {
      if (this.onLog !== undefined) this.onLog(line);
      else if (this.startLog.length < MAX_START_LINES) this.startLog.push(line);
    }
  }
}
