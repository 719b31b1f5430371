/**
 * `deno task bench transactions`: blocks of `MULTI INCR EXEC`, and changes with optimistic locking (`WATCH`), which
 * redis-benchmark doesn't have. Contenders are one node in front of Redis or the embedded engine, and a rack of two
 * nodes, where the node that clients talk to doesn't own their keys.
 */
import { freePort } from "../support/program.ts";
import { startRedis } from "../support/real_servers.ts";
import { encodeCommand, joined, RespClient } from "../support/resp_client.ts";
import { compare, type Loads } from "./comparison.ts";
import { BASELINE_RACK, baselineLauncher, type Contender, type Launcher, ownLauncher, RACK } from "./contenders.ts";
import { singleNodes, startNode } from "./contenders.ts";
import { median } from "./estimate.ts";
import type { BenchFlags } from "./main.ts";
import type { Load, Measure, Measured } from "./redis_benchmark.ts";

const loads: Loads = [
  { name: "50 clients", clients: 50, depth: 1, requests: 100_000, every: 1, target: () => 1 },
  { name: "50 clients, 16 deep", clients: 50, depth: 16, requests: 300_000, every: 1, target: () => 1 },
];

/** Requests that a client sends at once, and how many lines their replies have. */
export interface Step {
  readonly requests: readonly (readonly string[])[];
  readonly replyLines: number;
}

/** The steps of one transaction, each of which waits for the replies to the one before. */
type Transaction = (key: string) => readonly Step[];

const block: Transaction = (key) => [{ requests: [["MULTI"], ["INCR", key], ["EXEC"]], replyLines: 4 }];
/** As clients do it: read, compute, write if nothing has changed. */
const optimistic: Transaction = (key) => [
  { requests: [["WATCH", key]], replyLines: 1 },
  { requests: [["GET", key]], replyLines: 2 },
  { requests: [["MULTI"], ["SET", key, "1"], ["EXEC"]], replyLines: 4 },
];

const LF = 10;
const READ_BYTES = 64 * 1024;

/** Repeats a transaction on one connection, `load.depth` at a time, while `next` returns true. */
export async function runClient(
  connection: Deno.Conn,
  steps: readonly Step[],
  depth: number,
  next: () => boolean,
  latencies: number[],
): Promise<void> {
  const encoded = steps.map(({ requests, replyLines }) => ({
    bytes: joined(Array.from({ length: depth }, () => requests.flatMap(encodeCommand)).flat()),
    lines: replyLines * depth,
  }));
  const buffer = new Uint8Array(READ_BYTES);
  while (next()) {
    const startedAt = performance.now();
    for (const { bytes, lines } of encoded) {
      for (let sent = 0; sent < bytes.length;) sent += await connection.write(bytes.subarray(sent));
      for (let left = lines; left > 0;) {
        const count = await connection.read(buffer);
        if (count === null) throw new Error("the connection was closed");
        if (buffer[0] === "-".charCodeAt(0)) {
          throw new Error(new TextDecoder().decode(buffer.subarray(0, count)).trim());
        }
        for (let i = 0; i < count; i++) if (buffer[i] === LF) left--;
      }
    }
    latencies.push(performance.now() - startedAt);
  }
}

function measureTransactions(transaction: Transaction): Measure {
  return async ({ port }, { clients, depth }: Load, requests, stop): Promise<Measured> => {
    const keys = Array.from({ length: clients }, (_, client) => `counter:${client}`);
    {
      using setup = await RespClient.connect(port);
      for (const key of keys) await setup.call("SET", key, "1");
    }
    using stack = new DisposableStack();
    const connections: Deno.Conn[] = [];
    for (let i = 0; i < clients; i++) connections.push(stack.use(await Deno.connect({ hostname: "127.0.0.1", port })));
    let left = requests;
    const next = () => !stop.aborted && (left -= depth) > -depth;
    const latencies: number[] = [];
    const startedAt = performance.now();
    const steps = (client: number) => transaction(keys[client]!);
    await Promise.all(connections.map((connection, i) => runClient(connection, steps(i), depth, next, latencies)));
    stop.throwIfAborted();
    const seconds = (performance.now() - startedAt) / 1000;
    latencies.sort((a, b) => a - b);
    return {
      requestsPerSecond: latencies.length * depth / seconds,
      p50Ms: median(latencies),
      p99Ms: latencies[Math.floor(latencies.length * 0.99)]!,
    };
  };
}

const commands: Readonly<Record<string, Measure>> = {
  "MULTI INCR EXEC": measureTransactions(block),
  "WATCH GET MULTI SET EXEC": measureTransactions(optimistic),
};

/** A rack of two nodes. Clients talk to the first, and the second owns all keys but those with the token 1. */
function rackOfTwo(name: string, launcher: Launcher): Contender {
  return {
    name,
    start: async (redisPorts, folder) => {
      await using stack = new AsyncDisposableStack();
      const peers = redisPorts.map((_, i) => `127.0.0.${i + 1}:${freePort()}`);
      const tokens = ["1", "0"];
      const nodes = [];
      for (const [index, redisPort] of redisPorts.entries()) {
        const other = 1 - index;
        nodes.push(stack.use(
          await startNode(
            launcher,
            folder,
            (port) =>
              `  datacenter: dc1
  rack: rack1
  listen: 127.0.0.1:${port}
  dyn_listen: ${peers[index]}
  stats_listen: 127.0.0.1:${freePort()}
  tokens: '${tokens[index]}'
  dyn_seeds: ["${peers[other]}:rack1:dc1:${tokens[other]}"]
  servers: ["127.0.0.1:${redisPort}:1"]
  data_store: redis
`,
          ),
        ));
      }
      const { port } = nodes[0]!;
      await untilConnected(port);
      const started = stack.move();
      return { name, port, pids: nodes.map(({ pid }) => pid), [Symbol.asyncDispose]: () => started.disposeAsync() };
    },
  };
}

const CONNECT_TRIES = 100;
const CONNECT_PAUSE_MS = 100;

async function untilConnected(port: number): Promise<void> {
  using client = await RespClient.connect(port);
  for (let i = 0; i < CONNECT_TRIES; i++) {
    if ((await client.call("SET", "connected", "1")).type === "+") return;
    await new Promise((resolve) => setTimeout(resolve, CONNECT_PAUSE_MS));
  }
  throw new Error("the first node doesn't reach the second");
}

export async function benchTransactions(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir();
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const engines = [stack.use(await startRedis()), stack.use(await startRedis())];
  // C Dynomite and twemproxy have no transactions.
  const contenders = singleNodes(flags.baseline).filter(({ name }) => /node|baseline/.test(name));
  contenders.push(rackOfTwo(RACK, ownLauncher));
  if (flags.baseline !== undefined) contenders.push(rackOfTwo(BASELINE_RACK, baselineLauncher(flags.baseline)));
  return await compare(loads, contenders, engines, folder, stack, flags, stop, commands);
}
