/**
 * The time per request of the embedded engine without a network: parsed requests are sent to `EmbeddedDataStore`, which
 * commits once per tick of the event loop.
 *
 *     deno run -A tests/bench/embedded_bench.ts [FOLDER of the database files, default a temporary one]
 *
 * The first table shows SET by the number of requests per tick, in memory and in a file with each `data_store_sync`;
 * the second shows common commands with 16 requests per tick. All numbers are microseconds per request, medians of 5
 * rounds after a warm-up.
 */
import { Backpressure } from "../../core/net/backpressure.ts";
import type { ReplySink } from "../../core/pipeline/reply.ts";
import type { Request } from "../../core/pipeline/request.ts";
import { type Synchronous, synchronousLevels } from "../../core/storage/embedded/file/batch_writer.ts";
import { EmbeddedDataStore, Engine } from "../../core/storage/embedded/mod.ts";
import { SystemClock, Tick } from "../../core/system/clock.ts";
import { silentLogger } from "../../core/system/logger.ts";
import { systemRandom } from "../../core/system/random.ts";
import { RedisExecutor } from "../../protocols/redis/engine/executor.ts";
import { RedisProtocol } from "../../protocols/redis/protocol/mod.ts";
import { redisRequest } from "../support/redis_request.ts";

const KEYS = 10_000;
const ROUNDS = 5;
/** A round ends at either limit; commits that wait for the disk reach only the second. */
const REQUESTS_MAX = 100_000;
const ROUND_MS_MAX = 400;
const REQUESTS_PER_TICK = [1, 4, 16, 64];

const protocol = new RedisProtocol();
const clock = new SystemClock();

interface Subject {
  readonly name: string;
  readonly store: EmbeddedDataStore;
}

function open(name: string, path: string, synchronous: Synchronous): Subject {
  const engine = new Engine({ path, synchronous, clock, random: systemRandom() });
  const executor = new RedisExecutor(engine, protocol);
  const backpressure = new Backpressure(16 << 20);
  const parts = { protocol, clock, tick: new Tick(clock), logger: silentLogger, backpressure, replyBytesMax: 1 << 20 };
  return { name, store: new EmbeddedDataStore({ engine, executor, ...parts }) };
}

let replies = 0;
const sink: ReplySink = {
  onReply: () => ++replies > 0,
  onFailure: (_target, failure) => {
    throw new Error(failure.toString());
  },
};

/** Microseconds per request. */
async function round(store: EmbeddedDataStore, requests: readonly Request[], perTick: number): Promise<number> {
  const before = replies;
  const began = performance.now();
  let sent = 0;
  while (sent < REQUESTS_MAX && performance.now() - began < ROUND_MS_MAX) {
    for (let i = 0; i < perTick; i++) store.send(requests[sent++ % requests.length]!, sink, 0);
    // Lets the tick end: its commit is a microtask that was queued before this one.
    await undefined;
  }
  if (replies - before !== sent) throw new Error(`${sent - (replies - before)} replies are missing`);
  return (performance.now() - began) * 1000 / sent;
}

async function measure(store: EmbeddedDataStore, requests: readonly Request[], perTick: number): Promise<number> {
  await round(store, requests, perTick);
  const times: number[] = [];
  for (let i = 0; i < ROUNDS; i++) times.push(await round(store, requests, perTick));
  return times.sort((a, b) => a - b)[ROUNDS >> 1]!;
}

function requestsOf(make: (key: string) => string[]): Request[] {
  return Array.from({ length: KEYS }, (_, i) => redisRequest(...make(`key:${String(i).padStart(12, "0")}`)));
}

const cell = (text: string) => text.padStart(14);

async function compareTicks(subjects: readonly Subject[]): Promise<void> {
  console.log("SET by requests per tick (us per request)");
  console.log(`${"per tick".padEnd(20)}${subjects.map(({ name }) => cell(name)).join("")}`);
  const requests = requestsOf((key) => ["SET", key, "xxx"]);
  for (const perTick of REQUESTS_PER_TICK) {
    const times: string[] = [];
    for (const { store } of subjects) times.push(cell((await measure(store, requests, perTick)).toFixed(2)));
    console.log(`${String(perTick).padEnd(20)}${times.join("")}`);
  }
}

const commands: readonly (readonly [name: string, make: (key: string) => string[]])[] = [
  ["SET", (key) => ["SET", key, "xxx"]],
  ["GET", (key) => ["GET", key]],
  ["SET, 1 KB", (key) => ["SET", key, "x".repeat(1024)]],
  ["GET, 1 KB", (key) => ["GET", key]],
  ["SET EX", (key) => ["SET", key, "1", "EX", "1000"]],
  ["INCR", (key) => ["INCR", key]],
  ["EXISTS", (key) => ["EXISTS", key]],
  ["HSET", (key) => ["HSET", "hash", key, "xxx"]],
  ["HGET", (key) => ["HGET", "hash", key]],
  ["HRANDFIELD", () => ["HRANDFIELD", "hash"]],
  ["RPUSH", () => ["RPUSH", "list", "xxx"]],
  ["LMOVE to other end", () => ["LMOVE", "list", "list", "LEFT", "RIGHT"]],
  ["LINDEX 100", () => ["LINDEX", "list", "100"]],
];

async function compareCommands(subjects: readonly Subject[]): Promise<void> {
  console.log("\ncommands, 16 per tick (us per request)");
  console.log(`${"".padEnd(20)}${subjects.map(({ name }) => cell(name)).join("")}`);
  for (const [name, make] of commands) {
    const requests = requestsOf(make);
    const times: string[] = [];
    for (const { store } of subjects) times.push(cell((await measure(store, requests, 16)).toFixed(2)));
    console.log(`${name.padEnd(20)}${times.join("")}`);
  }
}

const folder = await Deno.makeTempDir({ prefix: "dynomite_bench_", ...(Deno.args[0] ? { dir: Deno.args[0] } : {}) });
try {
  const subjects = [
    open("memory", ":memory:", "off"),
    ...[...synchronousLevels].reverse().map((level) => open(`file, ${level}`, `${folder}/${level}.db`, level)),
  ];
  await compareTicks(subjects);
  await compareCommands(subjects);
  for (const { store } of subjects) await store.close();
} finally {
  await Deno.remove(folder, { recursive: true });
}
