/**
 * A cluster of processes with nodes of C Dynomite and of this program. Each node has its own Redis or Memcached server.
 *
 *     await using ring = await MixedRing.start([c("dc1", "rack1"), ours("dc1", "rack2")]);
 *     const client = await RespClient.connect(ring.nodes[0].port);
 */
import captures from "../fixtures/encrypted_captures.json" with { type: "json" };
import { freePort, Program, until } from "./program.ts";
import { originalProgram, type RealServer, startMemcached, startOnFreePort, startRedis } from "./real_servers.ts";
import { RespClient } from "./resp_client.ts";
import { showValue } from "./resp_value.ts";

export interface MixedLocation {
  readonly kind: "C" | "Deno";
  readonly datacenter: string;
  readonly rack: string;
  readonly token: number;
}

export const c = (datacenter: string, rack: string, token = 0): MixedLocation => ({
  kind: "C",
  datacenter,
  rack,
  token,
});
export const deno = (datacenter: string, rack: string, token = 0): MixedLocation => ({
  kind: "Deno",
  datacenter,
  rack,
  token,
});

export interface MixedRingOptions {
  readonly engine?: "redis" | "memcached";
  /** The consistency level for reads and writes. */
  readonly level?: string;
  /**
   * The kinds of nodes that gossip. Default: none. C nodes with gossip may hang in JOINING, so `start` doesn't wait
   * until they are connected.
   */
  readonly gossip?: readonly MixedLocation["kind"][];
  /** `secure_server_option`. Default: that in the environment variable MIXED_RING_SECURITY, or none. */
  readonly security?: string;
}

export interface MixedNode {
  readonly location: MixedLocation;
  /** Client port. */
  readonly port: number;

  readonly peerPort: number;
  readonly statsPort: number;
  readonly engine: RealServer;
}

interface Process {
  readonly pid: number;
  /** The log of a C node. */
  readonly log: () => string;
  kill(): Promise<void>;
}

/** Runs all tests of mixed rings with encrypted links: MIXED_RING_SECURITY=rack. */
const defaultSecurity = Deno.env.get("MIXED_RING_SECURITY") ?? "none";
/** Memory limit of an engine. */
const ENGINE_MEGABYTES = 256;
/** Both programs reconnect to a restarted peer within this time: their longest back-off, and a margin. */
export const RECONNECT_MS = 12_000;

export class MixedRing {
  readonly nodes: readonly MixedNode[];
  readonly #folder: string;
  readonly #files: readonly string[];
  readonly #processes: Process[] = [];
  /** The kind of each node, which `replace` changes. */
  readonly #kinds: MixedLocation["kind"][];

  private constructor(folder: string, nodes: readonly MixedNode[], files: readonly string[]) {
    this.#folder = folder;
    this.nodes = nodes;
    this.#files = files;
    this.#kinds = nodes.map(({ location }) => location.kind);
  }

  /** Starts engines and nodes, and returns when all nodes are connected. */
  static async start(locations: readonly MixedLocation[], options: MixedRingOptions = {}): Promise<MixedRing> {
    const { engine = "redis", level = "DC_ONE", gossip = [], security = defaultSecurity } = options;
    const folder = await Deno.makeTempDir({ prefix: "dynomite_mixed_" });
    await Deno.writeTextFile(`${folder}/key.pem`, captures.key);
    const startDatastore = async (index: number) => {
      if (engine === "memcached") return await startMemcached({ args: ["-m", String(ENGINE_MEGABYTES)] });
      // A replica of another server writes a file.
      const engineFolder = `${folder}/engine${index}`;
      await Deno.mkdir(engineFolder);
      return await startRedis({ folder: engineFolder, args: ["--maxmemory", `${ENGINE_MEGABYTES}mb`] });
    };
    const nodes: MixedNode[] = [];
    for (const [i, location] of locations.entries()) {
      nodes.push({
        location,
        port: freePort(),
        peerPort: freePort(),
        statsPort: freePort(),
        engine: await startDatastore(i),
      });
    }
    const seeds = locations.map(({ rack, datacenter, token }, i) =>
      `127.0.0.1:${nodes[i]!.peerPort}:${rack}:${datacenter}:${token}`
    );
    const files = locations.map(({ kind, datacenter, rack, token }, i) => {
      const file = `${folder}/${i}.yml`;
      const others = seeds.filter((_, j) => j !== i).map((seed) => `  - ${seed}`).join("\n");
      Deno.writeTextFileSync(
        file,
        `dyn_o_mite:
  datacenter: ${datacenter}
  rack: ${rack}
  tokens: '${token}'
  dyn_listen: 127.0.0.1:${nodes[i]!.peerPort}
  listen: 127.0.0.1:${nodes[i]!.port}
  stats_listen: 127.0.0.1:${nodes[i]!.statsPort}
  data_store: ${engine === "redis" ? 0 : 1}
  secure_server_option: ${security}
  pem_key_file: ${folder}/key.pem
  read_consistency: ${level}
  write_consistency: ${level}
  enable_gossip: ${gossip.includes(kind)}
  gos_interval: 1000
  servers:
  - 127.0.0.1:${nodes[i]!.engine.port}:1
${others === "" ? "" : `  dyn_seeds:\n${others}`}
`,
      );
      return file;
    });
    const ring = new MixedRing(folder, nodes, files);
    try {
      // C nodes last, because they reconnect more slowly.
      const order = [...locations.keys()].sort((a, b) => locations[a]!.kind > locations[b]!.kind ? -1 : 1);
      for (const i of order) await ring.start(i);
      if (engine === "redis" && !gossip.includes("C")) await ring.connected();
    } catch (error) {
      await ring[Symbol.asyncDispose]();
      throw error;
    }
    return ring;
  }

  /** Starts a node, or restarts it after `kill`. */
  async start(index: number): Promise<void> {
    const { port } = this.nodes[index]!;
    const file = this.#files[index]!;
    if (this.#kinds[index] === "Deno") {
      const program = await Program.start(["-c", file], this.#folder);
      this.#processes[index] = {
        pid: program.pid,
        log: () => "",
        kill: () => program[Symbol.asyncDispose](),
      };
      return;
    }
    const program = await startOnFreePort(port, undefined, undefined, () => ({
      program: originalProgram!,
      args: ["-c", file, "-v", "5"],
      endSignal: "SIGKILL",
    }));
    this.#processes[index] = { pid: program.pid, log: program.output, kill: () => program.stop("SIGKILL") };
  }

  /** Ends a node with SIGKILL. */
  async kill(index: number): Promise<void> {
    await this.#processes[index]!.kill();
  }

  /** Replaces a node by one of another kind, with the same configuration file and engine. */
  async replace(index: number, kind: MixedLocation["kind"]): Promise<void> {
    await this.kill(index);
    this.#kinds[index] = kind;
    await this.start(index);
  }

  /** The log of a C node. */
  log(index: number): string {
    return this.#processes[index]!.log();
  }

  /** Waits until writes to any node reach every rack. */
  async connected(limitMs = RECONNECT_MS): Promise<void> {
    for (const [i, { port }] of this.nodes.entries()) {
      await until(`node ${i} reaches the others\n${this.nodes.map((_, j) => this.log(j)).join("\n")}`, async () => {
        try {
          using client = await RespClient.connect(port);
          // Enough keys to reach every node of each rack.
          const keys = Array.from({ length: 32 }, (_, key) => `probe:${i}:${key}`);
          const value = String(Math.random());
          for (const key of keys) if ((await client.call("SET", key, value)).text !== "OK") return false;
          return await soon(() => this.#isInEveryRack(keys, value));
        } catch {
          return false;
        }
      }, limitMs);
    }
  }

  /** True if every rack has this value for all keys. */
  async #isInEveryRack(keys: readonly string[], value: string): Promise<boolean> {
    const found = new Map<string, Set<string>>();
    for (const { location: { datacenter, rack }, engine } of this.nodes) {
      const inRack = found.get(`${datacenter}/${rack}`) ?? new Set();
      found.set(`${datacenter}/${rack}`, inRack);
      using client = await RespClient.connect(engine.port);
      const values = (await client.call("MGET", ...keys)).items!;
      keys.forEach((key, i) => values[i]!.text === value && inRack.add(key));
    }
    return [...found.values()].every((inRack) => inRack.size === keys.length);
  }

  /** The sorted keys of each rack, with their types and values. */
  async contents(): Promise<ReadonlyMap<string, ReadonlyMap<string, string>>> {
    const racks = new Map<string, Map<string, string>>();
    for (const [i, { location: { datacenter, rack }, engine }] of this.nodes.entries()) {
      const contents = racks.get(`${datacenter}/${rack}`) ?? new Map<string, string>();
      racks.set(`${datacenter}/${rack}`, contents);
      using client = await RespClient.connect(engine.port);
      const keys = (await client.call("KEYS", "*")).items!.map(({ text }) => text).sort();
      for (const key of keys) {
        if (contents.has(key)) throw new Error(`${key} is on node ${i} and another one of ${datacenter}/${rack}`);
        const bytes = Uint8Array.from(key, (letter) => letter.charCodeAt(0));
        const { text: type } = await client.call("TYPE", bytes);
        const reply = await client.call(type === "string" ? "GET" : "SMEMBERS", bytes);
        const value = reply.items?.map(({ text }) => text).sort().join() ?? `${reply.text.length} ${showValue(reply)}`;
        contents.set(key, `${type} ${value}`);
      }
    }
    return racks;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const process of this.#processes) await process?.kill();
    for (const { engine } of this.nodes) await engine.stop("SIGKILL");
    await Deno.remove(this.#folder, { recursive: true });
  }
}

/** Waits briefly for `condition`: writes reach the other racks after the reply. */
async function soon(condition: () => Promise<boolean>): Promise<boolean> {
  for (let attempts = 0; attempts < 10; attempts++) {
    if (await condition()) return true;
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  return false;
}
