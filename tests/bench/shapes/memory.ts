/** The memory of common shapes of data, and of a cache whose values grow. */
import { sleep } from "../../../core/system/clock.ts";
import { times } from "../../support/complexity/keys.ts";
import type { Args } from "../../support/resp_client.ts";
import { residentMb } from "../process_usage.ts";
import { compare, compareOften, type Group, ratioOf, type Row, type Side, worstOf } from "./sides.ts";

const ELEMENTS = 120_000;
const TEXT = "x".repeat(300);
const many = (count: number, make: (j: number) => Args): Args => times(count, make).flat();

/** Each has a weight, which divides the number of keys, and the commands that create key number `i`. */
// deno-fmt-ignore
const shapes: Readonly<Record<string, readonly [weight: number, create: (i: number) => Args[]]>> = {
  "counter with expiry": [2, (i) => [["SET", `rate:${i}`, i % 100, "EX", 9999]]],
  "string of 300 B with expiry": [2, (i) => [["SET", `cache:${i}`, TEXT, "EX", 9999]]],
  "hash of 10 short fields": [10, (i) =>
    [["HSET", `user:${i}`, ...many(10, (j) => [`field${j}`, j % 2 === 0 ? "some text" : i + j])]]],
  "hash of 100 numbers": [100, (i) => [["HSET", `ids:${i}`, ...many(100, (j) => [j, 1000 * i + j])]]],
  "hash of 8 fields, one of 300 B": [10, (i) =>
    [["HSET", `job:${i}`, "data", TEXT, ...many(7, (j) => [`field${j}`, i + j])]]],
  "set of 5 tags": [5, (i) => [["SADD", `tags:${i}`, ...times(5, (j) => `tag-${i % 90 + j}`)]]],
  "set of 200 ids": [100, (i) => [["SADD", `friends:${i}`, ...times(200, (j) => 100_000 + i + 977 * j)]]],
  "sorted set of 3": [5, (i) => [["ZADD", `window:${i}`, ...many(3, (j) => [1.7e12 + j, 1.7e12 + j])]]],
  "sorted set of 100": [100, (i) => [["ZADD", `feed:${i}`, ...many(100, (j) => [1.7e9 + j, 5e6 + i + j])]]],
  "list of 3": [4, (i) => [["RPUSH", `inbox:${i}`, ...times(3, (j) => `message ${j}`)]]],
  "list of 100 ids": [100, (i) => [["RPUSH", `recent:${i}`, ...times(100, (j) => 5e6 + i + j)]]],
  "stream of 1,000": [3000, (i) =>
    times(1000, (j) => ["XADD", `events:${i}`, "*", "sensor", i, "temperature", j, "state", "ok"])],
  "HyperLogLog of 20": [20, (i) => [["PFADD", `visitors:${i}`, ...times(20, (j) => i + j)]]],
};

/** `used_memory`, without Redis' buffers for clients, replicas and its append-only file. */
async function usedBytes({ client }: Side): Promise<number> {
  const { text } = await client.call("INFO", "memory");
  const field = (name: string) => Number(new RegExp(`^${name}:(\\d+)`, "m").exec(text)?.[1] ?? 0);
  const buffers = field("mem_aof_buffer") + field("mem_total_replication_buffers") + field("mem_clients_normal");
  return field("used_memory") - buffers;
}

export const memory: Group = async (sides, { scale, rounds, isChosen }) => {
  const rows: Row[] = [];
  for (const [name, [weight, create]] of Object.entries(shapes)) {
    if (!isChosen(name)) continue;
    const count = Math.ceil(ELEMENTS * scale / weight);
    const commands = times(count, create).flat();
    const row = await compareOften(rounds, name, sides, async (side) => {
      await side.load(commands);
      // Redis finishes rehashing in the background.
      await sleep(300);
      const full = await usedBytes(side);
      await side.load([["FLUSHALL", "SYNC"]]);
      return (full - await usedBytes(side)) / count;
    });
    rows.push(row);
  }
  const mean = Math.exp(rows.reduce((sum, row) => sum + Math.log(ratioOf(row)), 0) / rows.length);
  return {
    tables: { "bytes per key": rows },
    targets: rows.length === 0 ? [] : [
      ...worstOf("memory of each shape, relative to Redis", rows, 1.25),
      { name: "memory of all shapes, relative to Redis: geometric mean", figure: mean, max: 1 },
    ],
  };
};

const CACHE_MB = 100;
/** With less, buffers take most of Redis' memory. */
const CACHE_MB_MIN = 32;
const VALUE_BYTES = [500, 1000, 2000, 4000, 8000];
/** Each size of values fills the cache once, in this many steps. */
const STEPS = 10;
const KEPT_ONE_OF = 50;

/** A few keys of each size stay in use, so that no region of memory becomes free by itself. */
export const cache: Group = async (sides, { scale, isChosen }) => {
  const limitMb = Math.max(CACHE_MB_MIN, Math.round(CACHE_MB * scale));
  const largestMb = ({ pids }: Side) => Math.max(...pids.map(residentMb));
  for (const side of sides) {
    await side.load([["CONFIG", "SET", "maxmemory", limitMb * 2 ** 20, "maxmemory-policy", "allkeys-lru"]]);
  }
  const emptyMb = new Map(sides.map((side) => [side, largestMb(side)]));
  const reads: Args[] = [];
  const rows: Row[] = [];
  for (const bytes of VALUE_BYTES) {
    const name = `cache with values of ${bytes} B`;
    if (!isChosen(name)) continue;
    const value = "x".repeat(bytes);
    for (let step = 0; step < STEPS; step++) {
      const keys = times(limitMb * 2 ** 20 / bytes / STEPS, (i) => `${bytes}:${step}:${i}`);
      for (let i = 0; i < keys.length; i += KEPT_ONE_OF) reads.push(["GET", keys[i]!]);
      const commands = [...keys.map((key) => ["SET", key, value]), ...reads];
      // Eviction tells the ages of keys apart only by whole seconds.
      await Promise.all([...sides.map((side) => side.load(commands)), sleep(1000 * Math.min(1, scale))]);
    }
    rows.push(await compare(name, sides, (side) => Promise.resolve(largestMb(side) - emptyMb.get(side)!)));
  }
  const name = "growth of a cache's resident memory after values of 1000 B, relative to `maxmemory`";
  const refused = await compare("cache", sides, ({ batches }) => Promise.resolve(batches.refusedCount));
  const isComplete = rows.length === VALUE_BYTES.length;
  return {
    tables: {
      [`resident MB above an empty server, with \`maxmemory\` ${limitMb} MB`]: rows,
      "pipelines with a refused write": [refused],
    },
    targets: isComplete ? [{ name, figure: (rows.at(-1)!.ours - rows[1]!.ours) / limitMb, max: 0.75 }] : [],
  };
};
