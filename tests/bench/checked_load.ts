/** Clients that send prepared pipelines in any protocol, and check each byte of the replies. */
import { decodeLatin1, encode, equalBytes } from "../../core/lib/bytes.ts";
import type { Load, Measured } from "./redis_benchmark.ts";

export type Exchange = readonly [request: string, reply: string];
export type Pipeline = readonly [requests: Uint8Array, replies: Uint8Array];

export function pipelineOf(exchanges: readonly Exchange[]): Pipeline {
  const join = (side: 0 | 1) => encode(exchanges.map((exchange) => exchange[side]).join(""));
  return [join(0), join(1)];
}

/** Spreads the clients over the ports. They take the pipelines in turn. Throws at any reply but the expected one. */
export async function runPipelines(
  ports: readonly number[],
  { clients, depth }: Omit<Load, "name">,
  pipelines: readonly Pipeline[],
  requests: number,
  stop: AbortSignal,
): Promise<Measured> {
  using stack = new DisposableStack();
  const connections = await Promise.all(
    Array.from({ length: clients }, (_, i) => connect(ports[i % ports.length]!, stack)),
  );
  const replyBytesMax = pipelines.reduce((most, [, replies]) => Math.max(most, replies.length), 0);
  const latencies: number[] = [];
  const startedAt = performance.now();
  let sent = 0;
  await Promise.all(connections.map(async (connection) => {
    const buffer = new Uint8Array(replyBytesMax);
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
}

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
