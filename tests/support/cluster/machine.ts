/**
 * A machine runs one node as a process. It has a folder and ports, which stay the same when the node restarts.
 * `RealCluster` has several machines; a test that needs only one makes it directly:
 *
 *     await using machine = new Machine();
 *     await machine.startWith({ workers: 2 });
 *     using client = await machine.connect();
 */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { kill, readLines } from "../../../conf/setup/process/child.ts";
import type { Login } from "../../../protocols/redis/oracle/resp_client.ts";
import { type Ended, freePort, type Launch, ownCommand, ownEnvironment, Program, until } from "../program.ts";
import { RespClient } from "../resp_client.ts";
import { runTool } from "../run_tool.ts";

/** Where the programs of a machine run, and where the test reaches its node. */
export interface Site {
  /** Default: the host. */
  readonly name?: string;
  /** The folder in which its programs run. Default: a temporary one, which is removed with the machine. */
  readonly disk?: string;
  /** Default: 127.0.0.1. */
  readonly host?: string;
  /** The client port. All ports default to free ones. */
  readonly port?: number;
  readonly peerPort?: number;
  readonly statsPort?: number;
  /** Set if the client port and the stats port use TLS. */
  readonly login?: Login | undefined;
  /** A command that runs its arguments on the machine. */
  readonly prefix?: readonly string[] | undefined;
  /** The arguments of `dynomite` for a line that an operator types. Default: its words. */
  readonly argumentsOf?: (line: string) => readonly string[];
}

/** Options of a configuration file, with their values in YAML. */
export type Options = Readonly<Record<string, string | number | boolean>>;

/** Runs a script, and asserts that it succeeds. `prefix` is a command that runs the shell. */
export async function shell(script: string, prefix: readonly string[] = []): Promise<void> {
  const [program, ...args] = [...prefix, "sh", "-ec", script];
  const { code, stderr } = await runTool(program!, args);
  assertEquals(code, 0, `${script}: ${stderr}`);
}

export class Machine implements AsyncDisposable {
  readonly name: string;
  readonly disk: string;
  readonly host: string;
  readonly port: number;
  readonly peerPort: number;
  readonly statsPort: number;
  readonly login: Login | undefined;
  readonly prefix: readonly string[];
  /** Added to the environment of its programs. */
  env: Readonly<Record<string, string>> = {};
  /** What `fetch` and the commands send to the stats port. */
  password: string | undefined;
  /** The command that stands for `dynomite`. */
  program = ownCommand;
  readonly #site: Site;
  readonly #children: Deno.ChildProcess[] = [];
  #node: Program | undefined;
  #isConfigured = false;

  constructor(site: Site = {}) {
    this.#site = site;
    this.host = site.host ?? "127.0.0.1";
    this.name = site.name ?? this.host;
    this.disk = site.disk ?? Deno.makeTempDirSync({ prefix: "dynomite_machine_" });
    Deno.mkdirSync(this.disk, { recursive: true });
    this.port = site.port ?? freePort();
    this.peerPort = site.peerPort ?? freePort();
    this.statsPort = site.statsPort ?? freePort();
    this.login = site.login;
    this.prefix = site.prefix ?? [];
  }

  get peerAddress(): string {
    return `${this.host}:${this.peerPort}`;
  }
  get statsAddress(): string {
    return `${this.host}:${this.statsPort}`;
  }
  /** The process of its last node. */
  get process(): Program {
    if (this.#node === undefined) throw new Error(`no node was started on ${this.name}`);
    return this.#node;
  }
  /** The process id of its last node. */
  get pid(): number | undefined {
    return this.#node?.pid;
  }
  get isRunning(): boolean {
    return this.#node?.hasEnded === false;
  }
  /** The exit code of its last node. */
  get ended(): Promise<number> {
    return this.process.ended().then(({ code }) => code);
  }
  /** What its node has printed and logged since its last start. */
  get output(): string {
    return this.#node?.output ?? "";
  }
  /** The log file of `startWith` and `runWith`. */
  get log(): string {
    return Deno.readTextFileSync(`${this.disk}/log`);
  }

  shell(script: string): Promise<void> {
    return shell(`cd '${this.disk}'\n${script}`, this.prefix);
  }
  /** The process ends with the machine. */
  spawn(command: readonly string[], output: "piped" | "null" = "null"): Deno.ChildProcess {
    const [program, ...args] = [...this.prefix, ...command];
    const env = { ...ownEnvironment, ...this.password && { DYNOMITE_ADMIN_TOKEN: this.password }, ...this.env };
    this.#children.push(
      new Deno.Command(program!, { args, env, cwd: this.disk, stdin: "null", stdout: output, stderr: output }).spawn(),
    );
    return this.#children.at(-1)!;
  }
  #launch(line: string, program: readonly string[]): Program {
    return new Program(
      this.spawn([...program, ...this.#site.argumentsOf?.(line) ?? (line === "" ? [] : line.split(" "))], "piped"),
    );
  }

  /** Runs `dynomite` with these arguments until it ends, or for `limitMs`. */
  async run(line: string, limitMs = 120_000): Promise<Ended> {
    const command = this.#launch(line, this.program);
    const timer = setTimeout(() => command.end("SIGKILL"), limitMs);
    return await command.ended().finally(() => clearTimeout(timer));
  }
  async succeed(line: string, limitMs?: number): Promise<string> {
    const { code, stdout, stderr } = await this.run(line, limitMs);
    assertEquals(code, 0, `${line}: ${stdout}${stderr}`);
    return stdout;
  }

  /** Starts the node with these arguments. To wait for it, continue with `ready` or `says`. */
  start(line: string, program = this.program): this {
    this.#node = this.#launch(line, program);
    return this;
  }

  /** Writes node.yml, with the machine's client port and stats port, and the embedded engine. `lines` are appended. */
  configure(options: Options, lines: readonly string[] = []): this {
    const all = {
      listen: `${this.host}:${this.port}`,
      stats_listen: this.statsAddress,
      servers: "embedded",
      ...options,
    };
    const text = [...Object.entries(all).map(([key, value]) => `${key}: ${value}`), ...lines];
    Deno.writeTextFileSync(`${this.disk}/node.yml`, `dyn_o_mite:\n${text.map((line) => `  ${line}\n`).join("")}`);
    this.#isConfigured = true;
    return this;
  }
  /** Starts or restarts the node from node.yml, and returns when it serves. The argument selects another release. */
  async startFromFile({ program }: Pick<Launch, "program"> = {}): Promise<void> {
    await this.start("-c node.yml", program).process.serving();
  }
  /** Starts the node with these options and an empty log file, and returns when it serves. */
  async startWith(options: Options): Promise<void> {
    await this.start(this.#lineFor(options)).process.serving();
  }
  /** `startWith` for a start that fails, or makes a daemon. */
  runWith(options: Options, ...args: string[]): Promise<Ended> {
    return this.run([this.#lineFor(options), ...args].join(" "));
  }
  #lineFor(options: Options): string {
    this.configure({ timeout: "30s", ...options });
    Deno.writeTextFileSync(`${this.disk}/log`, "");
    return "-c node.yml -o log";
  }

  async says(text: string): Promise<void> {
    await until(`${this.name} says "${text}"`, () => !this.isRunning || this.output.includes(text), 120_000);
    assertStringIncludes(this.output, text);
  }
  /** Needs an open stats port. */
  async isReady(): Promise<boolean> {
    try {
      const { host: hostname, statsPort: port, login } = this;
      using connection =
        await (login ? Deno.connectTls({ hostname, port, caCerts: [login.ca] }) : Deno.connect({ hostname, port }));
      await connection.write(new TextEncoder().encode("GET /readyz HTTP/1.0\r\n\r\n"));
      for await (const line of readLines(connection.readable)) return line.includes(" 200 ");
      return false;
    } catch {
      return false;
    }
  }
  /** Waits until a node with `--host` is ready. */
  async ready(): Promise<void> {
    await this.says("to add a node");
    await until(`${this.name} is ready`, () => this.isReady());
  }
  /** Waits until `dynomite status` prints this. */
  async reports(text: string | RegExp): Promise<void> {
    const matches = (output: string) => typeof text === "string" ? output === `${text}\n` : text.test(output);
    let last = "";
    await until(
      `status says "${text}"`,
      async () => matches(last = (await this.run("status --data node.db")).stdout),
      120_000,
    )
      .catch(() => assertEquals(last, `${text}\n`));
  }

  async connect(password?: string): Promise<RespClient> {
    if (this.login !== undefined) return await RespClient.logIn(this.port, this.login);
    const client = await RespClient.connect(this.port, 2, this.host);
    if (password !== undefined) await client.call("AUTH", password).catch(() => {});
    return client;
  }
  /** Sends a request to the stats port. */
  async fetch(path: string, method = "GET"): Promise<{ readonly status: number; readonly body: string }> {
    const headers = new Headers(this.password === undefined ? [] : [["authorization", `Bearer ${this.password}`]]);
    const response = await fetch(`http://${this.statsAddress}${path}`, { method, headers });
    return { status: response.status, body: await response.text() };
  }
  /** The counters of the node, from its stats port. */
  async stats(): Promise<Readonly<Record<string, number>>> {
    return JSON.parse((await this.fetch("/info")).body).dyn_o_mite;
  }

  /** Sends a signal: SIGSTOP and SIGCONT freeze and thaw the node. Throws if it has ended. */
  kill(signal: Deno.Signal): void {
    this.process.kill(signal);
  }
  /** Returns the exit code when the node and its workers have ended. A node with node.yml must still be running. */
  async stop(signal: Deno.Signal = "SIGTERM"): Promise<number> {
    if (!this.#isConfigured) return (await this.process.end(signal)).code;
    this.kill(signal);
    return await this.ended;
  }
  /** Ends the node with SIGKILL, if it is running. */
  async crash(): Promise<void> {
    await this.#node?.end("SIGKILL");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const crashed = this.crash();
    for (const child of this.#children) kill(child, "SIGTERM");
    await Promise.all([crashed, ...this.#children.map(({ status }) => status)]);
    if (this.#site.disk === undefined) await Deno.remove(this.disk, { recursive: true });
  }
}
