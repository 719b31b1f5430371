/** A load as most applications have it: one request at a time, mostly reads, and some keys far more often than others. */
import { SeededRandom } from "../../core/system/random.ts";
import { type Exchange, pipelineOf, runPipelines } from "./checked_load.ts";
import { zipf } from "./hit_rates/loads.ts";
import type { Measured } from "./redis_benchmark.ts";

const WRITE_SHARE = 0.1;
const VALUE = "x".repeat(100);
/** The number of prepared requests, which the clients send in a loop. */
const REQUESTS = 20_000;

const encodeCommand = (...words: string[]) =>
  `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
const set = (key: string): Exchange => [encodeCommand("SET", key, VALUE), "+OK\r\n"];
const get = (key: string): Exchange => [encodeCommand("GET", key), `$${VALUE.length}\r\n${VALUE}\r\n`];

/** Sets the keys, and returns the function that measures. Clients are spread over the ports. */
export async function prepareMixed(
  ports: readonly number[],
  stop: AbortSignal,
): Promise<(clients: number, requests: number) => Promise<Measured>> {
  const random = new SeededRandom(1);
  const rank = zipf(random);
  const keys = Array.from({ length: REQUESTS }, () => `mixed:${String(rank()).padStart(10, "0")}`);
  const writes = [...new Set(keys)].map((key) => pipelineOf([set(key)]));
  // At dc_one, a node is only sure to have its own clients' writes.
  for (const port of ports) await runPipelines([port], { clients: 50, depth: 1 }, writes, writes.length, stop);
  const pipelines = keys.map((key) => pipelineOf([(random.next() < WRITE_SHARE ? set : get)(key)]));
  return (clients, requests) => runPipelines(ports, { clients, depth: 1 }, pipelines, requests, stop);
}
