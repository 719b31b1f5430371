/** Runs units of Redis' test suite with its own runner, unmodified. */
import { ownServersFolder, unitsWithOwnServers } from "./own_servers.ts";
import { readOutput, type UnitResult } from "./read_output.ts";
import type { Server, Target } from "./targets.ts";

/** All its tests read histograms of Redis' own allocations and sizes, which `INFO` doesn't have. */
const LEFT_OUT = "unit/info-keysizes";

/** Runs one unit at a time. They share a server, which the suite resets for each group of tests. */
export class Runner implements AsyncDisposable {
  readonly #folder: string;
  readonly #target: Target;
  readonly #options: readonly string[];
  #server: Server | undefined;

  /** `folder` is a checkout of Redis, `options` are those of its runner. */
  constructor(folder: string, target: Target, options: readonly string[]) {
    this.#folder = folder;
    this.#target = target;
    this.#options = options;
  }

  /** The names of the units that apply, such as `unit/multi`. */
  async units(): Promise<string[]> {
    const all = (await this.#run(["--list-tests"], this.#folder)).split("\n");
    return all.filter((unit) => /^unit\/(type\/)?[^/]+$/.test(unit) && unit !== LEFT_OUT);
  }

  async runWithout(unit: string, tests: readonly string[]): Promise<UnitResult> {
    const args = [
      ...["--single", unit, "--clients", "1"],
      // Continue after a test that ends with an error.
      "--durable",
      // The runner's processes talk over a port just below this one. A random one lets two runs share a machine.
      ...["--baseport", String(12_000 + 32 * Math.floor(Math.random() * 250))],
      // The suite's names for Redis' replication stream and its RDB files.
      ...["--tags", "-needs:repl -needs:save"],
      ...tests.flatMap((name) => ["--skiptest", name]),
      ...this.#options,
    ];
    if (unitsWithOwnServers.has(unit)) {
      const folder = await ownServersFolder(this.#folder, this.#target.program);
      return readOutput(await this.#run(args, folder).finally(() => Deno.remove(folder, { recursive: true })));
    }
    const { host, port } = this.#server ??= await this.#target.start();
    args.push("--host", host, "--port", String(port));
    return readOutput(await this.#run(args, this.#folder));
  }

  /** Stops the server. The next unit gets a new one. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server?.[Symbol.asyncDispose]();
    this.#server = undefined;
  }

  async #run(args: readonly string[], folder: string): Promise<string> {
    const { stdout, stderr } = await new Deno.Command("tclsh", {
      args: ["tests/test_helper.tcl", ...args],
      cwd: folder,
      // For other terminals it prints colours.
      env: { TERM: "dumb" },
      stdin: "null",
    }).output();
    const decoder = new TextDecoder();
    return decoder.decode(stdout) + decoder.decode(stderr);
  }
}
