/** `deno task cluster` as a process, started and stopped as users do. */
import process from "node:process";
import { freePorts, Program, until } from "../program.ts";

const root = new URL("../../..", import.meta.url).pathname;
/** The demo gives up by itself after two minutes, and says why. */
const START_MS = 130_000;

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

export class DemoCluster extends Program {
  nodes: readonly ShownNode[] = [];

  override async [Symbol.asyncDispose](): Promise<void> {
    await this.end("SIGINT");
  }
}

/** Returns when the cluster is ready. */
export async function startDemoCluster(...args: string[]): Promise<DemoCluster> {
  const command = new Deno.Command(Deno.execPath(), {
    // A node takes ten ports, beginning with the one below its client port.
    args: ["task", "cluster", ...args, "--port", String(freePorts(100) + 1)],
    cwd: root,
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
  });
  await using onFailure = new AsyncDisposableStack();
  const demo = onFailure.use(new DemoCluster(command.spawn()));
  await until("the cluster is ready", () => demo.hasEnded || /^To stop it.*\n/m.test(demo.stdout), START_MS);
  if (demo.hasEnded) throw new Error(`the cluster failed to start: ${demo.stdout}${demo.stderr}`);
  demo.nodes = shownNodes(demo.stdout);
  onFailure.move();
  return demo;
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
