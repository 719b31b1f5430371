/** A Redis or Valkey server in a child process. It has its data only in memory. */
import { decode } from "../../../core/lib/bytes.ts";
import { sleep } from "../../../core/system/clock.ts";
import { messageOf } from "../../../core/system/logger.ts";
import { ClusterError } from "../../cluster/plan.ts";
import { kill } from "../../setup/process/child.ts";
import { call, connect } from "./client.ts";

const START_MS_MAX = 30_000;
const POLL_MS = 20;

export class RedisServer {
  #child: Deno.ChildProcess | undefined;
  /** Resolves with the output of the last process when it has ended. */
  #ended = Promise.resolve("");

  /** `log` is the path of its log file, in `folder`. */
  constructor(readonly program: string, readonly port: number, readonly folder: string, readonly log: string) {}

  /**
   * Starts the server unless it was started before, and returns when it answers.
   *
   * @throws {ClusterError} if it doesn't.
   */
  async start(): Promise<void> {
    if (this.#child === undefined) this.#spawn();
    const deadline = performance.now() + START_MS_MAX;
    while (!await this.#answers()) {
      const output = await Promise.race([this.#ended, sleep(POLL_MS)]);
      if (output !== undefined) throw new ClusterError(`${this.program} has ended: ${output || `see ${this.log}`}`);
      if (performance.now() > deadline) throw new ClusterError(`${this.program} doesn't answer; see ${this.log}`);
    }
  }

  async kill(): Promise<void> {
    if (this.#child !== undefined) kill(this.#child);
    this.#child = undefined;
    await this.#ended;
  }

  #spawn(): void {
    const options = { bind: "127.0.0.1", port: String(this.port), save: "", dir: this.folder, logfile: this.log };
    const args = Object.entries(options).flatMap(([name, value]) => [`--${name}`, value]);
    const child = this.#child = spawn(this.program, { args, stdin: "null", stderr: "piped" });
    // The server doesn't notice if this process is killed, so a shell waits for that.
    const guard = spawn("sh", {
      args: ["-c", 'read -r _; kill -KILL "$1"', "sh", String(child.pid)],
      stdin: "piped",
      stderr: "null",
    });
    this.#ended = child.output().then(async ({ stderr }) => {
      kill(guard);
      await guard.status;
      await guard.stdin.close();
      return decode(stderr).trim();
    });
  }

  async #answers(): Promise<boolean> {
    const client = await connect(this.port);
    const reply = client && await call(client, ["PING"], START_MS_MAX);
    client?.close();
    return reply === "PONG";
  }
}

function spawn(program: string, options: Deno.CommandOptions): Deno.ChildProcess {
  try {
    return new Deno.Command(program, { detached: true, stdout: "null", ...options }).spawn();
  } catch (error) {
    throw new ClusterError(`failed to start ${program}: ${messageOf(error)}`);
  }
}
