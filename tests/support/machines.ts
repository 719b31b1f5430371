/**
 * Machines that run nodes with `--host`. `Machines` makes them as namespaces on one bridge, which reaches no other
 * network. Each has its own address, host name, /run and /var/lib/dynomite, so the program runs there with the ports and
 * paths that users have. Those of local_machines.ts need no rights.
 */
import { assertEquals, assertStringIncludes } from "@std/assert";
import type { Login } from "../../protocols/redis/oracle/resp_client.ts";
import { kill, readLines } from "../../conf/setup/process/child.ts";
import { type Ended, ownCommand, ownEnvironment, until } from "./program.ts";
import { RespClient } from "./resp_client.ts";
import { runTool } from "./run_tool.ts";

/** Where the programs of a machine run, and where the test reaches its node. */
export interface Site {
  readonly address: string;
  readonly port: number;
  readonly statsPort: number;
  /** Set if these ports use TLS. */
  readonly login?: Login | undefined;
  /** A command that runs its arguments there. */
  readonly prefix: readonly string[];
  /** The arguments of `dynomite` for a line that an operator types. */
  argumentsOf(line: string): readonly string[];
}

/** Runs `test`, and adds the end of all logs to its error. */
export async function explain<T>(machines: readonly Machine[], test: () => Promise<T>): Promise<T> {
  return await test().catch((error) => {
    const logs = machines.map(({ name, output }) => `---- ${name}\n${output.split("\n").slice(-25).join("\n")}`);
    throw new Error(`${error.stack}\n${logs.join("")}`);
  });
}

async function shell(script: string, prefix: readonly string[] = []): Promise<void> {
  const [program, ...args] = [...prefix, "sh", "-ec", script];
  const { code, stderr } = await runTool(program!, args);
  assertEquals(code, 0, `${script}: ${stderr}`);
}

export class Machines implements AsyncDisposable {
  readonly folder = Deno.makeTempDirSync({ prefix: "dynomite_machines_" });
  readonly #subnet: string;
  /** What follows an address in `ip addr add`. */
  readonly #mask: string;
  readonly #bridge = `dyn${crypto.randomUUID().slice(0, 6)}`;
  readonly #machines: Machine[] = [];
  /** The processes that keep the namespaces alive. */
  readonly #holders: Deno.ChildProcess[] = [];
  /** The address of the test itself. */
  readonly gateway: string;

  private constructor(family: "IPv4" | "IPv6") {
    // RFC 2544 and RFC 5180 reserve these addresses for tests.
    this.#subnet = family === "IPv4" ? `198.18.${Deno.pid % 256}.` : `2001:2:0:${Deno.pid % 256 + 1}::`;
    this.#mask = family === "IPv4" ? "/24" : "/64 nodad";
    this.gateway = `${this.#subnet}1`;
  }

  static async create(family: "IPv4" | "IPv6" = "IPv4"): Promise<Machines> {
    const network = new Machines(family);
    const bridge = network.#bridge;
    await shell(`ip link add ${bridge} up type bridge; ip addr add ${network.gateway}${network.#mask} dev ${bridge}`);
    network.name("localhost", "127.0.0.1");
    return network;
  }

  name(name: string, address: string): void {
    Deno.writeTextFileSync(`${this.folder}/hosts`, `${address} ${name}\n`, { append: true });
  }

  /** `disk`: that of another machine. */
  async add(name: string, disk = `${this.folder}/${name}`): Promise<Machine> {
    const number = this.#machines.length + 2;
    const args = ["--net", "--mount", "--uts", "sh", "-c", "echo; exec cat"];
    const holder = new Deno.Command("unshare", { args, stdin: "piped", stdout: "piped" }).spawn();
    this.#holders.push(holder);
    const machine = new Machine(name, disk, {
      address: `${this.#subnet}${number}`,
      port: 8102,
      statsPort: 22222,
      prefix: ["nsenter", `--target=${holder.pid}`, "--net", "--mount", "--uts", "env", `--chdir=${disk}`],
      argumentsOf: (line) => line.split(" "),
    });
    this.#machines.push(machine);
    for await (const _ of holder.stdout) break;
    this.name(name, machine.address);
    await shell(
      `mkdir -p ${disk}; ip link add ${this.#bridge}-${number} up master ${this.#bridge} type veth peer name eth0 netns ${holder.pid}`,
    );
    await machine.shell(`ip link set lo up; ip addr add ${machine.address}${this.#mask} dev eth0; ip link set eth0 up
      hostname ${name.split(".")[0]}; mount --bind ${this.folder}/hosts /etc/hosts; mount -t tmpfs none /run
      mount -t tmpfs none /var/lib; mkdir /var/lib/dynomite; mount --bind ${disk} /var/lib/dynomite`);
    return machine;
  }

  explain(test: () => Promise<void>): Promise<void> {
    return explain(this.#machines, test);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.close()));
    await Promise.all(this.#holders.map(({ stdin, status }) => stdin.close().then(() => status)));
    await shell(`ip link delete ${this.#bridge}`);
    await Deno.remove(this.folder, { recursive: true });
  }
}

export class Machine {
  /** What its node has printed and logged since its last start. */
  output = "";
  env: Readonly<Record<string, string>> = {};
  /** The command that stands for `dynomite`. */
  program = ownCommand;
  /** The exit code of its node. */
  ended: Promise<number> = Promise.resolve(0);
  readonly #children: Deno.ChildProcess[] = [];
  #node: Deno.ChildProcess | undefined;

  constructor(readonly name: string, readonly disk: string, readonly site: Site) {}

  /** The process id of its last node. */
  get pid(): number | undefined {
    return this.#node?.pid;
  }
  get address(): string {
    return this.site.address;
  }
  shell(script: string): Promise<void> {
    return shell(script, this.site.prefix);
  }
  /** The process ends with the machine. */
  spawn(command: readonly string[], output: "piped" | "null" = "null"): Deno.ChildProcess {
    const [program, ...args] = [...this.site.prefix, ...command];
    const env = { ...ownEnvironment, ...this.env };
    this.#children.push(
      new Deno.Command(program!, { args, env, stdin: "null", stdout: output, stderr: output }).spawn(),
    );
    return this.#children.at(-1)!;
  }

  /** Runs `dynomite` with these arguments until it ends, or for `limitMs`. */
  async run(line: string, limitMs = 120_000): Promise<Ended> {
    const child = this.spawn([...this.program, ...this.site.argumentsOf(line)], "piped");
    const timer = setTimeout(() => kill(child), limitMs);
    const { code, stdout, stderr } = await child.output();
    clearTimeout(timer);
    return { code, stdout: new TextDecoder().decode(stdout), stderr: new TextDecoder().decode(stderr) };
  }
  async succeed(line: string, limitMs?: number): Promise<string> {
    const { code, stdout, stderr } = await this.run(line, limitMs);
    assertEquals(code, 0, `${line}: ${stdout}${stderr}`);
    return stdout;
  }

  start(line: string, program = this.program): this {
    const node = this.#node = this.spawn([...program, ...this.site.argumentsOf(line)], "piped");
    this.output = "";
    const collect = async (stream: ReadableStream<Uint8Array<ArrayBuffer>>) => {
      for await (const text of readLines(stream)) this.output += `${text}\n`;
    };
    this.ended = Promise.all([node.status, collect(node.stdout), collect(node.stderr)]).then(([{ code }]) => code);
    return this;
  }
  async says(text: string): Promise<void> {
    let hasEnded = false;
    void this.ended.then(() => hasEnded = true);
    await until(`${this.name} says "${text}"`, () => hasEnded || this.output.includes(text), 120_000);
    assertStringIncludes(this.output, text);
  }
  /** Needs an open stats port. */
  async isReady(): Promise<boolean> {
    try {
      const { address: hostname, statsPort: port, login } = this.site;
      using connection =
        await (login ? Deno.connectTls({ hostname, port, caCerts: [login.ca] }) : Deno.connect({ hostname, port }));
      await connection.write(new TextEncoder().encode("GET /readyz HTTP/1.0\r\n\r\n"));
      for await (const line of readLines(connection.readable)) return line.includes(" 200 ");
      return false;
    } catch {
      return false;
    }
  }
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
    if (this.site.login !== undefined) return await RespClient.logIn(this.site.port, this.site.login);
    const client = await RespClient.connect(this.site.port, 2, this.address);
    if (password !== undefined) await client.call("AUTH", password).catch(() => {});
    return client;
  }
  stop(signal: Deno.Signal = "SIGTERM"): Promise<number> {
    kill(this.#node!, signal);
    return this.ended;
  }

  async close(): Promise<void> {
    for (const child of this.#children) kill(child, child === this.#node ? "SIGKILL" : "SIGTERM");
    await Promise.all([this.ended, ...this.#children.map(({ status }) => status)]);
  }
}
