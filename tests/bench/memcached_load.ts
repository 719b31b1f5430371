/** A load of `set` or `get` in Memcached's text protocol, like that of `redis-benchmark`. */
import { decodeLatin1, encode, equalBytes } from "../../core/lib/bytes.ts";
import type { Measure, Values } from "./redis_benchmark.ts";

const KEY_DIGITS = 12;
/** Requests and their replies are encoded in advance, for at most this many keys. */
const KEYS_MAX = 20_000;

/** The measurement throws at any reply but the expected one, including a miss. */
export function measureItems(command: "set" | "get", { bytes, keys }: Values): Measure {
  const value = "x".repeat(bytes);
  const keyOf = (i: number) => `key:${String(i).padStart(KEY_DIGITS, "0")}`;
  const set = (key: string) => [`set ${key} 0 0 ${bytes}\r\n${value}\r\n`, "STORED\r\n"] as const;
  const get = (key: string) => [`get ${key}\r\n`, `VALUE ${key} 0 ${bytes}\r\n${value}\r\nEND\r\n`] as const;
  const pipelinesOf = (exchange: typeof set | typeof get, depth: number) =>
    Array.from({ length: Math.floor(Math.min(keys, KEYS_MAX) / depth) }, (_, i) => {
      const exchanges = Array.from({ length: depth }, (_, j) => exchange(keyOf(i * depth + j)));
      return [0, 1].map((side) => encode(exchanges.map((one) => one[side]).join(""))) as Pipeline;
    });
  return async ({ port }, { clients, depth }, requests, stop) => {
    using stack = new DisposableStack();
    const connections = await Promise.all(Array.from({ length: clients }, () => connect(port, stack)));
    const pipelines = pipelinesOf(command === "set" ? set : get, depth);
    const latencies: number[] = [];
    const startedAt = performance.now();
    let sent = 0;
    await Promise.all(connections.map(async (connection) => {
      const buffer = new Uint8Array(pipelines[0]![1].length);
      while (sent * depth < requests) {
        stop.throwIfAborted();
        const sentAt = performance.now();
        await run(connection, pipelines[sent++ % pipelines.length]!, buffer);
        latencies.push(performance.now() - sentAt);
      }
    }));
    const requestsPerSecond = 1000 * sent * depth / (performance.now() - startedAt);
    latencies.sort((a, b) => a - b);
    const [p50Ms, p99Ms] = [0.5, 0.99].map((share) => latencies[Math.floor(share * latencies.length)]!);
    return { requestsPerSecond, p50Ms: p50Ms!, p99Ms: p99Ms! };
  };
}

/** Sets every key that `measureItems` reads. */
export async function fillItems(port: number, values: Values, stop: AbortSignal): Promise<void> {
  await measureItems("set", values)(
    { port },
    { name: "set", clients: 16, depth: 1 },
    Math.min(values.keys, KEYS_MAX),
    stop,
  );
}

type Pipeline = [requests: Uint8Array, replies: Uint8Array];

async function connect(port: number, stack: DisposableStack): Promise<Deno.Conn> {
  const connection = stack.use(await Deno.connect({ hostname: "127.0.0.1", port }));
  connection.setNoDelay(true);
  return connection;
}

async function run(connection: Deno.Conn, [requests, replies]: Pipeline, buffer: Uint8Array): Promise<void> {
  for (let sent = 0; sent < requests.length;) sent += await connection.write(requests.subarray(sent));
  for (let start = 0; start < replies.length;) {
    const end = start + (await connection.read(buffer.subarray(start)) ?? 0);
    if (end === start || !equalBytes(buffer, start, end, replies, start, end)) {
      throw new Error(`unexpected reply: ${JSON.stringify(decodeLatin1(buffer, start, Math.min(end, start + 100)))}`);
    }
    start = end;
  }
}
