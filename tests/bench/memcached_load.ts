/** A load of `set` or `get` in Memcached's text protocol, like that of `redis-benchmark`. */
import { pipelineOf, runPipelines } from "./checked_load.ts";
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
    Array.from(
      { length: Math.floor(Math.min(keys, KEYS_MAX) / depth) },
      (_, i) => pipelineOf(Array.from({ length: depth }, (_, j) => exchange(keyOf(i * depth + j)))),
    );
  return ({ port }, load, requests, stop) =>
    runPipelines([port], load, pipelinesOf(command === "set" ? set : get, load.depth), requests, stop);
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
