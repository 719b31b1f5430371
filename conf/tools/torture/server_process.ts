/** A Redis, Valkey or Memcached server in a child process. It has its data only in memory. */
import { decode } from "../../../core/lib/bytes.ts";
import { sleep } from "../../../core/system/clock.ts";
import { messageOf } from "../../../core/system/logger.ts";
import { ClusterError } from "../../cluster/plan.ts";
import { kill } from "../../setup/process/child.ts";
import { memcachedWire } from "../../cli/transfer/memcached/wire.ts";
import { call, connect } from "./client.ts";

const START_MS_MAX = 30_000;
const POLL_MS = 20;

export class ServerProcess {
  #child: Deno.ChildProcess | undefined;
  /** Resolves with the output of the last process when it has ended. */
  #ended = Promise.resolve("");

  /** `log` is the path of the log file of a Redis server, in `folder`. */
  constructor(
    readonly protocol: "redis" | "memcached",
    readonly program: string,
    readonly port: number,
    readonly folder: string,
    readonly log: string,
  ) {}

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
    const port = String(this.port);
    // Memcached refuses to run as root, and otherwise ignores `user`.
    const options = this.protocol === "redis"
      ? { bind: "127.0.0.1", port, save: "", dir: this.folder, logfile: this.log }
      : { listen: "127.0.0.1", port, user: "nobody" };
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
    const [wire, ping, pong] = this.protocol === "redis" ? [undefined, "PING", "PONG"] : [memcachedWire, "mn", "MN"];
    const client = await connect(this.port, undefined, wire);
    const reply = client && await call(client, [ping], START_MS_MAX);
    client?.close();
    return reply === pong;
  }
}

function spawn(program: string, options: Deno.CommandOptions): Deno.ChildProcess {
  try {
    return new Deno.Command(program, { detached: true, stdout: "null", ...options }).spawn();
  } catch (error) {
    throw new ClusterError(`failed to start ${program}: ${messageOf(error)}`);
  }
}
