/**
 * A cluster of processes with nodes of C Dynomite and of this program. Each node has its own Redis or Memcached server.
 *
 *     await using ring = await startMixedRing([c("dc1", "rack1"), deno("dc1", "rack2")]);
 *     using client = await ring.node(0).connect();
 */
import { resolve } from "node:path";
import captures from "../../fixtures/encrypted_captures.json" with { type: "json" };
import { until } from "../program.ts";
import { accepts, originalProgram, type RealServer, startMemcached, startRedis } from "../real_servers.ts";
import { RespClient } from "../resp_client.ts";
import { showValue } from "../resp_value.ts";
import type { Machine } from "./machine.ts";
import { RealCluster } from "./real_cluster.ts";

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
  /** The consistency level for reads and writes. Default: none is named, which means `dc_one` beside C Dynomite. */
  readonly level?: string;
  /**
   * The kinds of nodes that gossip. Default: none. C nodes with gossip may hang in JOINING, so the start doesn't wait
   * until they are connected.
   */
  readonly gossip?: readonly MixedLocation["kind"][];
  /** `secure_server_option`. Default: that in the environment variable MIXED_RING_SECURITY, or none. */
  readonly security?: string;
}

export interface MixedNode extends Machine {
  readonly location: MixedLocation;
  readonly engine: RealServer;
  /** Its current kind, which `replace` changes. */
  kind: MixedLocation["kind"];
}

/** Runs all tests of mixed rings with encrypted links: MIXED_RING_SECURITY=rack. */
const defaultSecurity = Deno.env.get("MIXED_RING_SECURITY") ?? "none";
/** Memory limit of an engine. */
const ENGINE_MEGABYTES = 256;
/** Both programs reconnect to a restarted peer within this time: their longest back-off, and a margin. */
export const RECONNECT_MS = 12_000;

/** Starts engines and nodes, and returns when all nodes are connected. */
export function startMixedRing(
  locations: readonly MixedLocation[],
  options: MixedRingOptions = {},
): Promise<MixedRing> {
  const { engine = "redis", level, gossip = [], security = defaultSecurity } = options;
  return new MixedRing().setUp(async (ring) => {
    await Deno.writeTextFile(`${ring.folder}/key.pem`, captures.key);
    for (const location of locations) {
      const machine = ring.add({ name: `node ${ring.nodes.length}` });
      const server = engine === "memcached"
        ? await startMemcached({ args: ["-m", String(ENGINE_MEGABYTES)] })
        // A replica of another server writes a file.
        : await startRedis({ folder: machine.disk, args: ["--maxmemory", `${ENGINE_MEGABYTES}mb`] });
      ring.defer(() => server.stop("SIGKILL"));
      Object.assign(machine, { location, engine: server, kind: location.kind });
    }
    for (const node of ring.nodes) {
      const { kind, datacenter, rack, token } = node.location;
      const seeds = ring.nodes.filter((other) => other !== node).map(({ peerAddress, location }) =>
        `\n  - ${peerAddress}:${location.rack}:${location.datacenter}:${location.token}`
      );
      node.configure({
        ...{ datacenter, rack, tokens: `'${token}'`, dyn_listen: node.peerAddress },
        ...{ data_store: engine === "redis" ? 0 : 1, servers: `\n  - 127.0.0.1:${node.engine.port}:1` },
        ...{ secure_server_option: security, pem_key_file: `${ring.folder}/key.pem` },
        ...level !== undefined && { read_consistency: level, write_consistency: level },
        ...{ enable_gossip: gossip.includes(kind), gos_interval: 1000 },
        // Empty nodes would otherwise wait for C nodes that never answer.
        ...kind === "Deno" && gossip.includes("C") && { replication: "leaderless" },
        ...seeds.length > 0 && { dyn_seeds: seeds.join("") },
      });
    }
    // C nodes last, because they reconnect more slowly.
    const order = [...locations.keys()].sort((a, b) => locations[a]!.kind > locations[b]!.kind ? -1 : 1);
    for (const i of order) await ring.start(i);
    if (engine === "redis" && !gossip.includes("C")) await ring.connected();
  });
}

export class MixedRing extends RealCluster {
  declare readonly nodes: MixedNode[];

  /** Starts a node, or restarts it after it has ended. */
  async start(index: number): Promise<void> {
    const node = this.node(index);
    if (node.kind === "Deno") return await node.startFromFile();
    // The node runs in its own folder, where a relative path means another file.
    node.start("-c node.yml -v 5", [originalProgram!.includes("/") ? resolve(originalProgram!) : originalProgram!]);
    await until(`${node.name} accepts connections`, () => {
      if (!node.isRunning) throw new Error(`${node.name} ended while it started: ${node.output}`);
      return accepts(undefined, node.port);
    });
  }

  /** Replaces a node by one of another kind, with the same configuration file and engine. */
  async replace(index: number, kind: MixedLocation["kind"]): Promise<void> {
    await this.node(index).crash();
    this.node(index).kind = kind;
    await this.start(index);
  }

  /** Waits until writes to any node reach every rack. */
  async connected(limitMs = RECONNECT_MS): Promise<void> {
    for (const [i, { port }] of this.nodes.entries()) {
      await until(`node ${i} reaches the others\n${this.nodes.map(({ output }) => output).join("\n")}`, async () => {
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
}

/** Waits briefly for `condition`: writes reach the other racks after the reply. */
async function soon(condition: () => Promise<boolean>): Promise<boolean> {
  for (let attempts = 0; attempts < 10; attempts++) {
    if (await condition()) return true;
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  return false;
}
