/** The program with several workers, in a temporary folder. */
import { type Ended, freePort, Program, runProgram, until } from "./program.ts";
import { RespClient } from "./resp_client.ts";

export type Options = Readonly<Record<string, string | number | boolean>>;

export class Machine implements AsyncDisposable {
  readonly folder = Deno.makeTempDirSync({ prefix: "dynomite_workers_" });
  readonly port = freePort();
  readonly statsPort = freePort();
  program: Program | undefined;

  /** Writes the configuration. Returns the arguments that use it. */
  configure(options: Options): string[] {
    const all = {
      listen: `127.0.0.1:${this.port}`,
      stats_listen: `127.0.0.1:${this.statsPort}`,
      servers: "embedded",
      timeout: "30s",
      ...options,
    };
    const lines = Object.entries(all).map(([key, value]) => `  ${key}: ${value}\n`);
    Deno.writeTextFileSync(`${this.folder}/node.yml`, `dyn_o_mite:\n${lines.join("")}`);
    Deno.writeTextFileSync(`${this.folder}/log`, "");
    return ["-c", "node.yml", "-o", "log"];
  }
  async start(options: Options, ...args: string[]): Promise<void> {
    this.program = await Program.start([...this.configure(options), ...args], this.folder);
  }
  /** For a start that fails, or makes a daemon. */
  run(options: Options, ...args: string[]): Promise<Ended> {
    return runProgram([...this.configure(options), ...args], this.folder);
  }
  /** Returns when the workers have ended, too. */
  async stop(signal: Deno.Signal = "SIGTERM"): Promise<Ended> {
    const program = this.program!;
    this.program = undefined;
    program.kill(signal);
    return await program.ended();
  }

  get log(): string {
    return Deno.readTextFileSync(`${this.folder}/log`);
  }
  /** Those of all processes of a worker that have become ready. */
  pidsOf(worker: number): number[] {
    return [...this.log.matchAll(new RegExp(`worker ${worker} is ready: pid (\\d+)`, "g"))].map(([, pid]) => +pid!);
  }
  /** Kills a worker, and returns when the next one is ready. */
  async killWorker(worker: number): Promise<void> {
    const pids = this.pidsOf(worker);
    Deno.kill(pids.at(-1)!, "SIGKILL");
    await until(`worker ${worker} is ready again`, () => this.pidsOf(worker).length > pids.length);
  }

  /** Connects until the kernel chooses this worker. */
  async connect(worker?: number, protocol: 2 | 3 = 2): Promise<RespClient> {
    for (let attempt = 0; attempt < 200; attempt++) {
      const client = await RespClient.connect(this.port, protocol);
      if (worker === undefined) return client;
      if ((await client.call("INFO", "dynomite")).text.includes(`\nworker:${worker}\r`)) return client;
      // The worker has closed the connection when this reply ends it.
      await client.call("QUIT");
      await client.replies(1).catch(() => {});
      client.close();
    }
    throw new Error(`no connection has reached worker ${worker}`);
  }
  async get(path: string): Promise<{ readonly status: number; readonly text: string }> {
    const response = await fetch(`http://127.0.0.1:${this.statsPort}${path}`);
    return { status: response.status, text: await response.text() };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.program?.[Symbol.asyncDispose]();
    await Deno.remove(this.folder, { recursive: true });
  }
}
