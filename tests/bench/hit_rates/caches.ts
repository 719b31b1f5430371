/** The caches that `deno task bench hit_rates` compares. Each has `MEMORY_MB` for one copy of its data. */
import { parse } from "valibot";
import { concatBytes, decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { topologyBody } from "../../../core/reports/admin_bodies.ts";
import type { Machine } from "../../support/cluster/machine.ts";
import { RealCluster } from "../../support/cluster/real_cluster.ts";
import { until } from "../../support/program.ts";
import { startMemcached, startRedis } from "../../support/real_servers.ts";
import { RespClient } from "../../support/resp_client.ts";
import { ownLauncher } from "../contenders.ts";
import { MEMORY_MB, VALUE_BYTES } from "./loads.ts";

const VALUE = "x".repeat(VALUE_BYTES);
const COPIES = 3;

/** How requests are written, and how the lines that begin their replies are read. */
interface Dialect {
  get(key: string): string;
  set(key: string): string;
  readonly hit: string;
  readonly miss: string;
  readonly stored: string;
}
const memcached: Dialect = {
  get: (key) => `mg ${key} v\r\n`,
  set: (key) => `ms ${key} ${VALUE_BYTES}\r\n${VALUE}\r\n`,
  hit: `VA ${VALUE_BYTES}`,
  miss: "EN",
  stored: "HD",
};
const redis: Dialect = {
  get: (key) => `*2\r\n$3\r\nGET\r\n$${key.length}\r\n${key}\r\n`,
  set: (key) => `*3\r\n$3\r\nSET\r\n$${key.length}\r\n${key}\r\n$${VALUE_BYTES}\r\n${VALUE}\r\n`,
  hit: `$${VALUE_BYTES}`,
  miss: "$-1",
  stored: "+OK",
};

/** A client that stores each key that it misses. */
class Client {
  readonly #buffer = new Uint8Array(1 << 18);

  constructor(readonly connection: Deno.Conn, readonly dialect: Dialect) {}

  /** Returns the number of hits. Throws for an unexpected reply. */
  async fetch(keys: readonly string[]): Promise<number> {
    const { get, set, hit, miss, stored } = this.dialect;
    const replies = await this.#call(keys.map(get), [hit, miss]);
    const missed = keys.filter((_, i) => replies[i] === miss);
    await this.#call([...new Set(missed)].map(set), [stored]);
    return keys.length - missed.length;
  }
  async #call(requests: readonly string[], expected: readonly string[]): Promise<string[]> {
    const bytes = new TextEncoder().encode(requests.join(""));
    for (let sent = 0; sent < bytes.length;) sent += await this.connection.write(bytes.subarray(sent));
    const lines: string[] = [];
    let input: Uint8Array = encodeLatin1("");
    while (lines.length < requests.length) {
      const end = input.indexOf(10);
      const line = end < 0 ? "" : decodeLatin1(input, 0, end - 1);
      const next = end + 1 + (line === this.dialect.hit ? VALUE_BYTES + 2 : 0);
      if (end >= 0 && next <= input.length) {
        if (!expected.includes(line)) throw new Error(`expected ${expected.join(" or ")}, got ${line}`);
        lines.push(line);
        input = input.subarray(next);
        continue;
      }
      const count = await this.connection.read(this.#buffer);
      if (count === null) throw new Error("the cache has closed the connection");
      input = concatBytes(input, this.#buffer.subarray(0, count));
    }
    return lines;
  }
}

export interface Cache {
  /** One for each running node. */
  readonly clients: Client[];
  /** Stops a node that is a primary. */
  failOver?(): Promise<void>;
}
export type Start = (stack: AsyncDisposableStack) => Promise<Cache>;

async function connect(port: number, dialect: Dialect, stack: AsyncDisposableStack): Promise<Client> {
  const connection = stack.use(await Deno.connect({ hostname: "127.0.0.1", port }));
  connection.setNoDelay(true);
  return new Client(connection, dialect);
}

const memcachedServer: Start = async (stack) => {
  const { port } = stack.use(await startMemcached({ args: ["-m", `${MEMORY_MB}`] }));
  return { clients: [await connect(port, memcached, stack)] };
};
/** What an empty Redis uses doesn't count toward its limit here, as it doesn't in the others. */
function redisServer(policy: string): Start {
  return async (stack) => {
    const { port } = stack.use(await startRedis({ args: ["--maxmemory-policy", policy] }));
    using admin = await RespClient.connect(port);
    const emptyBytes = Number(/used_memory:(\d+)/.exec((await admin.call("INFO", "memory")).text)![1]);
    await admin.call("CONFIG", "SET", "maxmemory", `${emptyBytes + MEMORY_MB * 2 ** 20}`);
    return { clients: [await connect(port, redis, stack)] };
  };
}

/** The README's cluster with reads at `dc_one`, so that every replica serves some. */
function cluster(size: number, dialect: Dialect, option: string): Start {
  return async (stack) => {
    const machines = stack.use(new RealCluster());
    const { program, args, env = {} } = ownLauncher;
    const nodes = Array.from({ length: size }, (_, i) => Object.assign(machines.get((10 + i).toString(36)), { env }));
    const bytes = Math.round(MEMORY_MB * 2 ** 20 * COPIES / size);
    const flags = `--data node.db --join ${nodes.map(({ name }) => name).join()} --secret ${crypto.randomUUID()} ` +
      `--set read_consistency=dc_one --set data_store_maxmemory=${bytes} --set ${option}`;
    await Promise.all(nodes.map((node) => node.start(`--host ${node.name} ${flags}`, [program, ...args]).ready()));
    await nodes[0]!.reports(`healthy: dc1 has ${size} nodes and ${COPIES} copies of each key`);
    const clients = await Promise.all(nodes.map(({ port }) => connect(port, dialect, stack)));
    const failOver = async () => {
      const index = await findPrimary(nodes);
      clients.splice(index, 1);
      await nodes[index]!.stop();
    };
    return { clients, failOver };
  };
}
async function findPrimary(nodes: readonly Machine[]): Promise<number> {
  let index = -1;
  await until("a node is a primary", async () => {
    const { datacenters } = parse(topologyBody, JSON.parse((await nodes[0]!.fetch("/topology")).body));
    const primary = datacenters[0]!.racks.flatMap(({ nodes }) => nodes).find(({ replicas }) => replicas?.primaries);
    return (index = nodes.findIndex(({ peerPort }) => peerPort === primary?.port)) >= 0;
  });
  return index;
}

/** Each server with the cluster that is compared with it, by their names. */
export function pairs(size: number): readonly Readonly<Record<string, Start>>[] {
  const withPolicy = (name: string, policy: string) => ({
    [name]: redisServer(policy),
    [`${size} nodes, ${name}`]: cluster(size, redis, `data_store_maxmemory_policy=${policy}`),
  });
  return [
    { Memcached: memcachedServer, [`${size} nodes, Memcached`]: cluster(size, memcached, "data_store=memcached") },
    withPolicy("Redis, LRU", "allkeys-lru"),
    withPolicy("Redis, LFU", "allkeys-lfu"),
  ];
}
