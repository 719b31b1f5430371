/** A cluster of real nodes, and its operator, who does what `dynomite ring plan --apply` prints. */
import { assertEquals } from "@std/assert";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { freePort, freePorts, ownCommand, ownEnvironment, Program } from "./program.ts";
import { startRedis } from "./real_servers.ts";

const WORKERS_MAX = 3;

interface Options {
  readonly seeds: "gossip" | "file" | "static";
  readonly hasRedis?: boolean;
  readonly lines?: readonly string[];
  /** Of the first machines. */
  readonly workers?: number;
}
interface TestNode {
  readonly port: number;
  readonly stats: string;
  readonly servers: string;
  readonly datacenter: string;
  rack: string;
  tokens: string;
  /** Further options. */
  lines: readonly string[];
  program?: Program;
}

export class OperatedCluster extends AsyncDisposableStack {
  readonly folder = Deno.makeTempDirSync({ prefix: "dynomite_ring_" });
  /** By `dyn_listen`. */
  readonly nodes = new Map<string, TestNode>();
  /** What `--apply` has shown while it waited. */
  progress = "";
  readonly #options: Options;
  #seeds: string[] = [];

  constructor(options: Options) {
    super();
    this.#options = options;
    this.defer(() => Deno.remove(this.folder, { recursive: true }));
  }
  get first(): TestNode {
    return this.nodes.values().next().value!;
  }
  /** A node in each of these racks, with these tokens. `data`: a data file to copy for it. */
  async begin(...places: (readonly [rack: string, tokens: string, data?: string])[]): Promise<string[]> {
    const addresses = places.map(() => newAddress());
    const { workers = 1 } = this.#options;
    const portsOf = (address: string) => workers > 1 ? `${address}-${+address.split(":")[1]! + workers - 1}` : address;
    this.#seeds = places.map(([rack, tokens], i) => `${portsOf(addresses[i]!)}:${rack}:localdc:${tokens}`);
    await Deno.writeTextFile(`${this.folder}/seeds.txt`, `# all nodes\n${this.#seeds.join("\n")}\n`);
    for (const [i, [, , data]] of places.entries()) if (data) await Deno.copyFile(data, this.fileOf(addresses[i]!));
    await Promise.all(
      places.map(([rack, tokens], i) => this.start(addresses[i]!, rack, tokens, "localdc", [`workers: ${workers}`])),
    );
    return addresses;
  }
  fileOf(address: string): string {
    return `${this.folder}/${address.split(":")[1]}.db`;
  }
  async start(
    address: string,
    rack: string,
    tokens: string,
    datacenter = "localdc",
    lines: string[] = [],
  ): Promise<void> {
    const known = this.nodes.get(address);
    const redis = known === undefined && this.#options.hasRedis ? this.use(await startRedis()) : undefined;
    const servers = redis ? `127.0.0.1:${redis.port}:1` : `embedded:${this.fileOf(address)}`;
    const node = known ?? { port: freePort(), stats: newAddress(), servers, datacenter, rack, tokens, lines };
    this.nodes.set(address, Object.assign(node, { rack, tokens, lines }));
    node.program = this.use(await Program.start(["-c", this.#writeConf(address)], this.folder));
  }
  async stop(address: string, signal: Deno.Signal = "SIGTERM"): Promise<void> {
    const node = this.nodes.get(address)!;
    node.program?.kill(signal);
    await node.program?.ended();
    delete node.program;
  }
  #writeConf(address: string): string {
    const { port, stats, servers, datacenter, rack, tokens, lines: own } = this.nodes.get(address)!;
    const { seeds, lines = [] } = this.#options;
    const others = this.#seeds.filter((seed) => seed.split(/[:-]/, 2).join(":") !== address);
    const path = `${this.folder}/${port}.yml`;
    const options = [
      ...[`listen: 127.0.0.1:${port}`, `dyn_listen: ${address}`, `stats_listen: ${stats}`, `servers: [${servers}]`],
      `datacenter: ${datacenter}`,
      ...[`rack: ${rack}`, `tokens: "${tokens}"`, "gos_interval: 500", `enable_gossip: ${seeds === "gossip"}`],
      ...["read_consistency: dc_quorum", "write_consistency: dc_quorum", ...lines, ...own],
      ...seeds === "file" ? ["dyn_seed_provider: file_provider", `dyn_seed_file: ${this.folder}/seeds.txt`] : [],
      ...seeds === "file" || others.length === 0 ? [] : [`dyn_seeds: ${JSON.stringify(others)}`],
    ];
    Deno.writeTextFileSync(path, `dyn_o_mite:\n${options.map((line) => `  ${line}\n`).join("")}`);
    return path;
  }

  /** Runs `ring plan --apply`, and follows its instructions. */
  async apply(...args: string[]): Promise<void> {
    const [program, ...prefix] = ownCommand;
    const file = this.#options.seeds === "file" ? ["--seeds-file", `${this.folder}/seeds.txt`] : [];
    await using child = new Deno.Command(program!, {
      args: [...prefix, "ring", "plan", ...args, "--apply", "--timeout=20000", ...file, this.first.stats],
      env: { ...ownEnvironment },
      stdout: "piped",
      stderr: "piped",
    }).spawn();
    const stderr = new Response(child.stderr).text();
    let [isApplying, address, datacenter, rack] = [false, "", "", ""];
    let [tokens, workers] = ["", ""];
    for await (const line of createInterface({ input: Readable.from(child.stdout) })) {
      const [word, value = ""] = line.trim().replace(/\.$/, "").split(" ");
      isApplying ||= word === "Applying";
      if (!isApplying) continue;
      if (word === "Stop" || word === "Restart") await this.stop(value);
      if (word === "Start" || word === "Restart") [address, rack] = [value, this.nodes.get(value)?.rack ?? ""];
      else if (word === "datacenter:") datacenter = value;
      else if (word === "rack:") rack = value;
      else if (word === "tokens:" && this.#options.workers === undefined) {
        await this.start(address, rack, value, datacenter);
      } else if (word === "tokens:") tokens = value;
      else if (word === "workers:") workers = line.trim();
      else if (word === "worker_tokens:") await this.start(address, rack, tokens, datacenter, [workers, line.trim()]);
      else if (word === "add" || word === "remove") {
        this.#seeds = word === "add" ? [...this.#seeds, value] : this.#seeds.filter((seed) => seed !== value);
        for (const [address, { program }] of this.nodes) if (program) this.#writeConf(address), program.kill("SIGHUP");
      }
    }
    this.progress += await stderr;
    assertEquals((await child.status).code, 0, this.progress);
  }
  async add(rack: string): Promise<string> {
    const address = newAddress();
    await this.apply("add", "--rack", rack, "--new", address);
    return address;
  }
}

/** The next ports are free, too. */
export function newAddress(): string {
  return `127.0.0.1:${freePorts(WORKERS_MAX)}`;
}
