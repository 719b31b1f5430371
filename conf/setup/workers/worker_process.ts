/** A worker as its supervisor sees it: a child process, which ends when its stdin does. */
import { kill } from "../process/child.ts";
import { runtimeArguments } from "../process/daemon.ts";
import { startFlags } from "../process/start_task.ts";
import { seedVariables } from "../../../gossip/seeds/mod.ts";
import { confVariables } from "../../options/settings.ts";
import type { SupervisorCalls, WorkerCalls } from "./calls.ts";
import { Channel } from "./channel.ts";

/** The arguments of this program's executable that start a worker. */
export async function workerArguments(): Promise<string[]> {
  const v8Flags = startFlags.filter((flag) => flag.startsWith("--v8-flags"));
  return [...await runtimeArguments([...seedVariables, confVariables], v8Flags), "--worker-child"];
}

/** The running executable. Workers need the same version, so use /proc if an upgrade has replaced the file. */
function ownExecutable(): string {
  const path = Deno.execPath();
  return path.endsWith(" (deleted)") ? `/proc/${Deno.pid}/exe` : path;
}

export class WorkerProcess {
  /** The worker's number, starting at 1. */
  readonly number: number;
  readonly channel: Channel<WorkerCalls>;
  /** Resolves with the reason for the exit, such as `SIGKILL` or `code 1`. */
  readonly ended: Promise<string>;
  /** `running` from the moment when it was told to open its ports. */
  state: "starting" | "running" | "ended" = "starting";
  readonly #child: Deno.ChildProcess;

  /** Throws if the process can't be created. */
  constructor(number: number, args: readonly string[], callsOf: (worker: WorkerProcess) => SupervisorCalls) {
    this.number = number;
    const command = new Deno.Command(ownExecutable(), { args: [...args], stdin: "piped", stdout: "piped" });
    const child = this.#child = command.spawn();
    const writer = child.stdin.getWriter();
    this.channel = new Channel((bytes) => writer.write(bytes));
    this.ended = this.channel.serve(child.stdout, callsOf(this)).catch(() => this.kill()).then(async () => {
      this.state = "ended";
      const { code, signal } = await child.status;
      await writer.close().catch(() => {});
      return signal ?? `code ${code}`;
    });
  }

  get pid(): number {
    return this.#child.pid;
  }
  kill(): void {
    kill(this.#child);
  }
}
