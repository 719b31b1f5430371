/**
 * A running test program (programs.ts). It reads lines `ID,SCENARIO,METHOD`, runs each in its own thread, and prints
 * `done ID` or `failed ID REASON`. A scenario has these methods:
 *
 *     check      connects, and uses the library's features on a healthy deployment
 *     write      stores the number ID, and fails unless that is acknowledged
 *     read       prints the stored numbers after `done ID`
 */
import { createInterface } from "node:readline";
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { folderOf, type Program, sourceFolderOf } from "./programs.ts";

const LOG_LENGTH = 16_384;

export class Application implements AsyncDisposable {
  /** The end of what its libraries have logged. */
  log = "";
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #ended: Promise<void>;
  readonly #calls = new Map<number, PromiseWithResolvers<number[]>>();
  #lastId = 0;

  constructor(readonly program: Program, env: Readonly<Record<string, string>>) {
    const [command, ...args] = program.start(folderOf(program));
    const options = { cwd: sourceFolderOf(program), env: { ...Deno.env.toObject(), ...env } };
    const child = this.#child = spawn(command!, args, options);
    const log = (text: unknown) => this.log = `${this.log}${text}`.slice(-LOG_LENGTH);
    child.on("error", log).stdin.on("error", log);
    child.stderr.on("data", log);
    createInterface(child.stdout).on("line", (line) => {
      const [, outcome, id, rest] = /^(done|failed) (\d+)(.*)/.exec(line) ?? [];
      const call = this.#calls.get(Number(id));
      this.#calls.delete(Number(id));
      if (call === undefined) log(`${line}\n`);
      else if (outcome === "done") call.resolve(rest!.match(/\d+/g)?.map(Number) ?? []);
      else call.reject(new Error(rest!.replaceAll("\\n", "\n")));
    });
    this.#ended = new Promise((resolve) => child.on("close", () => resolve()));
  }

  async check(scenario: string): Promise<void> {
    await this.#call(++this.#lastId, scenario, "check");
  }
  /** Stores a new number, and returns it. */
  async write(scenario: string): Promise<number> {
    const id = ++this.#lastId;
    await this.#call(id, scenario, "write");
    return id;
  }
  read(scenario: string): Promise<number[]> {
    return this.#call(++this.#lastId, scenario, "read");
  }

  #call(id: number, scenario: string, method: string): Promise<number[]> {
    const call = Promise.withResolvers<number[]>();
    this.#calls.set(id, call);
    this.#child.stdin.write(`${id},${scenario},${method}\n`);
    return Promise.race([call.promise, this.#ended.then(() => Promise.reject(new Error("the program has ended")))]);
  }

  /** A program ends with its input. */
  [Symbol.asyncDispose](): Promise<void> {
    this.#child.stdin.end();
    return this.#ended;
  }
}
