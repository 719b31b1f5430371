/** A cluster of real nodes, and its operator, who does what `dynomite ring plan --apply` prints. */
import { assertEquals } from "@std/assert";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { freePorts, ownCommand, ownEnvironment } from "../program.ts";
import { startRedis } from "../real_servers.ts";
import type { Machine } from "./machine.ts";
import { RealCluster } from "./real_cluster.ts";

const WORKERS_MAX = 3;

interface Options {
  readonly seeds: "gossip" | "file" | "static";
  readonly hasRedis?: boolean;
  readonly lines?: readonly string[];
  /** Of the first machines. */
  readonly workers?: number;
}
/** What differs between the configuration files. */
interface Member {
  readonly servers: string;
  readonly datacenter: string;
  readonly rack: string;
  readonly tokens: string;
  /** More options. */
  readonly lines: readonly string[];
}

/** A node's address is its `dyn_listen`. */
export class OperatedCluster extends RealCluster {
  /** The nodes that the operator has started and not stopped. */
  readonly started = new Set<Machine>();
  /** What `--apply` has shown while it waited. */
  progress = "";
  readonly #options: Options;
  /** By address. */
  readonly #members = new Map<string, Member>();
  #seeds: string[] = [];

  constructor(options: Options) {
    super();
    this.#options = options;
  }
  get first(): Machine {
    return this.node(0);
  }
  /** The machine with this address, which is added at its first use. */
  at(address: string): Machine {
    return this.nodes.find(({ name }) => name === address) ??
      this.add({ name: address, peerPort: +address.split(":")[1]! });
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
    return `${this.at(address).disk}/node.db`;
  }
  async start(
    address: string,
    rack: string,
    tokens: string,
    datacenter = "localdc",
    lines: string[] = [],
  ): Promise<void> {
    const known = this.#members.get(address);
    const node = this.at(address);
    const redis = known === undefined && this.#options.hasRedis ? await startRedis() : undefined;
    if (redis) this.defer(() => redis.stop());
    const servers = redis ? `127.0.0.1:${redis.port}:1` : `embedded:${this.fileOf(address)}`;
    this.#members.set(address, { servers, datacenter, ...known, rack, tokens, lines });
    await this.#configure(node).startFromFile();
    this.started.add(node);
  }
  async stop(address: string, signal: Deno.Signal = "SIGTERM"): Promise<void> {
    const node = this.at(address);
    if (this.started.delete(node)) await node.stop(signal);
  }
  #configure(node: Machine): Machine {
    const address = node.peerAddress;
    const { servers, datacenter, rack, tokens, lines: own } = this.#members.get(address)!;
    const { seeds, lines = [] } = this.#options;
    const others = this.#seeds.filter((seed) => seed.split(/[:-]/, 2).join(":") !== address);
    return node.configure({
      ...{ dyn_listen: address, servers: `[${servers}]`, datacenter, rack, tokens: `"${tokens}"` },
      ...{ gos_interval: 500, enable_gossip: seeds === "gossip" },
      ...{ read_consistency: "dc_quorum", write_consistency: "dc_quorum" },
      ...seeds === "file" && { dyn_seed_provider: "file_provider", dyn_seed_file: `${this.folder}/seeds.txt` },
      ...seeds !== "file" && others.length > 0 && { dyn_seeds: JSON.stringify(others) },
    }, [...lines, ...own]);
  }

  /** Runs `ring plan --apply`, and follows its instructions. */
  async apply(...args: string[]): Promise<void> {
    const [program, ...prefix] = ownCommand;
    const file = this.#options.seeds === "file" ? ["--seeds-file", `${this.folder}/seeds.txt`] : [];
    await using child = new Deno.Command(program!, {
      args: [...prefix, "ring", "plan", ...args, "--apply", "--timeout=20000", ...file, this.first.statsAddress],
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
      if (word === "Start" || word === "Restart") [address, rack] = [value, this.#members.get(value)?.rack ?? ""];
      else if (word === "datacenter:") datacenter = value;
      else if (word === "rack:") rack = value;
      else if (word === "tokens:" && this.#options.workers === undefined) {
        await this.start(address, rack, value, datacenter);
      } else if (word === "tokens:") tokens = value;
      else if (word === "workers:") workers = line.trim();
      else if (word === "worker_tokens:") await this.start(address, rack, tokens, datacenter, [workers, line.trim()]);
      else if (word === "add" || word === "remove") {
        this.#seeds = word === "add" ? [...this.#seeds, value] : this.#seeds.filter((seed) => seed !== value);
        for (const node of this.started) this.#configure(node).kill("SIGHUP");
      }
    }
    this.progress += await stderr;
    assertEquals((await child.status).code, 0, this.progress);
  }
  async addTo(rack: string): Promise<string> {
    const address = newAddress();
    await this.apply("add", "--rack", rack, "--new", address);
    return address;
  }
}

/** The next ports are free, too. */
export function newAddress(): string {
  return `127.0.0.1:${freePorts(WORKERS_MAX)}`;
}
