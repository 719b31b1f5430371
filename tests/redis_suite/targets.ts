/**
 * What the suite can run against:
 *
 *     redis     a node in front of a Redis server
 *     embedded  a node with the embedded engine, and a file
 *     racks     three racks, each a node with the embedded engine and a file
 *     rack      a rack of two nodes, each in front of a Redis server
 *     untagged  the same without hash tags, and with the tests that Redis Cluster skips
 *     direct    Redis itself: shows which tests fail against any server that the runner hasn't started
 */
import { assertEquals } from "@std/assert";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import type { RealCluster } from "../support/cluster/real_cluster.ts";
import { type RealServer, startRedis } from "../support/real_servers.ts";

/** What a target has: a Redis server, the embedded engine, replicas in several racks, or untagged keys at two nodes. */
export type Setup = "server" | "embedded" | "replicas" | "shards";

export interface Server extends AsyncDisposable {
  readonly host: string;
  readonly port: number;
}

export interface Target {
  readonly name: string;
  readonly setups: readonly Setup[];
  start(): Promise<Server>;
  /** Options of the runner. */
  readonly options: readonly string[];
}

/** The suite selects databases up to 15; a node keeps the last one of its Redis server for itself. */
const DATABASES = 16;
/** Some tests run scripts of several seconds. */
const lines = [`databases: ${DATABASES}`, "enable_debug_command: true", "timeout: 60000"];
/** Servers that run together need append-only files with different names. */
const startDatastore = (name = "first") =>
  startRedis({
    args: [
      "--databases",
      String(DATABASES + 1),
      "--enable-debug-command",
      "yes",
      "--appenddirname",
      `dynomite_suite_${name}`,
    ],
  });

/** A cluster of which the suite uses the first node, and the Redis servers behind it. */
function clusterServer(cluster: RealCluster, servers: readonly RealServer[]): Server {
  const { host, port } = cluster.node(0);
  return {
    host,
    port,
    async [Symbol.asyncDispose]() {
      await cluster[Symbol.asyncDispose]();
      // A server in an endless script ignores SIGTERM.
      for (const server of servers) await server.stop("SIGKILL");
    },
  };
}

/** Racks of one node with a file. Scripts get the time after which Redis can stop them. */
async function startEmbedded(...racks: string[]): Promise<Server> {
  const cluster = await startConfiguredCluster(racks.map((rack) => ({ rack, tokens: [0], isDurable: true })), lines);
  using client = await cluster.node(0).connect();
  assertEquals((await client.call("CONFIG", "SET", "lua-time-limit", 5000)).text, "OK");
  return clusterServer(cluster, []);
}

/** The suite's own names for what a server may lack: here SYNC and SAVE. */
const tags = ["--tags", "-needs:repl -needs:save"];

function rackOfTwo(name: string, moreLines: readonly string[], options: readonly string[]): Target {
  return {
    name,
    setups: ["server"],
    async start() {
      const [a, b] = [await startDatastore(), await startDatastore("second")];
      const cluster = await startConfiguredCluster([
        { rack: "r1", tokens: [0], redisPort: a.port },
        { rack: "r1", tokens: [2 ** 31], redisPort: b.port },
      ], [...lines, ...moreLines]);
      return clusterServer(cluster, [a, b]);
    },
    options: [...tags, ...options],
  };
}

export const targets: Readonly<Record<string, Target>> = {
  redis: {
    name: "redis",
    setups: ["server"],
    async start() {
      const redis = await startDatastore();
      const cluster = await startConfiguredCluster([{ rack: "r1", tokens: [0], redisPort: redis.port }], lines);
      return clusterServer(cluster, [redis]);
    },
    options: tags,
  },
  embedded: {
    name: "embedded",
    setups: ["embedded"],
    start: () => startEmbedded("r1"),
    options: tags,
  },
  racks: {
    name: "racks",
    setups: ["embedded", "replicas"],
    start: () => startEmbedded("r1", "r2", "r3"),
    options: tags,
  },
  rack: rackOfTwo("rack", ['hash_tag: "{}"'], ["--cluster-mode"]),
  untagged: { ...rackOfTwo("untagged", [], []), setups: ["server", "shards"] },
  direct: {
    name: "direct",
    setups: [],
    start: () => startRedis({ args: ["--enable-debug-command", "yes"] }),
    options: [],
  },
};
