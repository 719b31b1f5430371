/** The CPU time of common requests on small keys, of BullMQ's jobs, and of doing nothing. */
import { sleep } from "../../../core/system/clock.ts";
import { times } from "../../support/complexity/keys.ts";
import type { Args } from "../../support/resp_client.ts";
import { runJobs } from "../bullmq_jobs.ts";
import {
  BatchClient,
  batchOf,
  compareOften,
  type Group,
  ratioOf,
  type Row,
  type Side,
  type Target,
  worstOf,
} from "./sides.ts";

const KEYS = 2000;
const CLIENTS = 16;
const DEPTH = 16;
/** V8 needs this long to optimize the code of a command, and four times as long for the first one. */
const WARM_UP_MS = 2500;
const ROUND_MS = 200;
const JOBS = 4000;
const [SETTLE_MS, IDLE_MS] = [60_000, 2_000];

const VALUE = "x".repeat(100);
const LIMITER = "local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('EXPIRE', KEYS[1], 60) end return n";

/** The commands of one request. `k` is below `KEYS`. */
type Requests = (k: number) => Args[];

const set: Requests = (k) => [["SET", `a${k}`, VALUE]];
const count: Requests = (k) => [["INCR", `n${k}`], ["EXPIRE", `n${k}`, 600]];
const hset: Requests = (k) => [["HSET", `h${k}`, ...times(10, (j) => [`field${j}`, "some text"]).flat()]];
const xadd: Requests = (k) => [["XADD", "x", "MAXLEN", "~", 1000, "*", "a", k, "b", VALUE]];
const push: Requests = (k) => [["LPUSH", `l${k % 20}`, VALUE], ["LTRIM", `l${k % 20}`, 0, 99]];
const zincrby: Requests = (k) => [["ZINCRBY", "board", 1.5, k]];
const pfadd: Requests = (k) => [["PFADD", `p${k % 20}`, Math.random()]];
const geoadd: Requests = (k) => [["GEOADD", "geo", 13 + k % 45 / 100 + Math.random() / 1000, 52 + k / 4500, k]];
/** These create the keys that others read. */
const fillers = [set, hset, xadd, push, zincrby, pfadd, geoadd];

const requests: Readonly<Record<string, Requests>> = {
  SET: set,
  GET: (k) => [["GET", `a${k}`]],
  "SET EX": (k) => [["SET", `e${k}`, VALUE, "EX", 600]],
  "GET, SET of one key": (k) => [["GET", `a${k}`], ...set(k)],
  "9 GET, 1 SET": (k) => [...times(9, (j) => ["GET", `a${(k + j + 1) % KEYS}`]), ...set(k)],
  "MGET 20": (k) => [["MGET", ...times(20, (j) => `a${(k + j) % KEYS}`)]],
  GETEX: (k) => [["GETEX", `a${k}`, "EX", 600]],
  "INCR, EXPIRE": count,
  "MULTI INCR EXPIRE EXEC": (k) => [["MULTI"], ...count(k), ["EXEC"]],
  "a rate limiter's script": (k) => [["EVAL", LIMITER, 1, `n${k}`]],
  INCRBYFLOAT: (k) => [["INCRBYFLOAT", `f${k}`, 0.25]],
  "HSET 10": hset,
  "HGETALL 10": (k) => [["HGETALL", `h${k}`]],
  HINCRBYFLOAT: (k) => [["HINCRBYFLOAT", `g${k}`, "sum", 0.013]],
  "LPUSH, LTRIM": push,
  "LRANGE 100": (k) => [["LRANGE", `l${k % 20}`, 0, 99]],
  ZINCRBY: zincrby,
  "ZRANGE 20 WITHSCORES": () => [["ZRANGE", "board", 0, 19, "WITHSCORES"]],
  "SADD, SPOP": (k) => [["SADD", "pool", k], ["SPOP", "pool"]],
  "XADD MAXLEN ~": xadd,
  "XRANGE 20": () => [["XRANGE", "x", "-", "+", "COUNT", 20]],
  PFADD: pfadd,
  PFCOUNT: (k) => [["PFCOUNT", `p${k % 20}`]],
  GEOADD: geoadd,
  GEOSEARCH: () => [["GEOSEARCH", "geo", "FROMLONLAT", 13.2, 52.2, "BYRADIUS", 2, "km", "ASC"]],
  PUBLISH: (k) => [["PUBLISH", `c${k}`, VALUE]],
};

/** Sends the batches in turn for `ms`. Returns the CPU time per request. */
async function send(side: Side, batches: readonly Uint8Array[], ms: number): Promise<number> {
  using stack = new DisposableStack();
  const clients = await Promise.all(times(CLIENTS, async () => stack.use(await BatchClient.connect(side.port))));
  const [before, end] = [side.cpuUs, performance.now() + ms];
  let sent = 0;
  do await Promise.all(clients.map((client) => client.run(batches[sent++ % batches.length]!))); while (
    performance.now() < end
  );
  return (side.cpuUs - before) / (sent * DEPTH);
}

export const commands: Group = async (sides, { scale, rounds, isChosen }) => {
  const medianOf = (name: string, measure: (side: Side) => Promise<number>) =>
    compareOften(rounds, name, sides, measure);
  for (const side of sides) await side.load(fillers.flatMap((fill) => times(KEYS, fill).flat()));

  const targets: Target[] = [];
  const idle: Row[] = [];
  if (isChosen("idle")) {
    // Compilation and garbage collection continue for a while.
    await sleep(SETTLE_MS * scale);
    const row = await medianOf("an idle server", async (side) => {
      const [before, start] = [side.cpuUs, performance.now()];
      await sleep(IDLE_MS * scale);
      return (side.cpuUs - before) / side.pids.length / (performance.now() - start) / 10;
    });
    idle.push(row);
    targets.push({ name: "a node that has been idle for a minute, in % of a core", figure: row.ours, max: 1.5 });
  }

  const rows: Row[] = [];
  for (const [name, make] of Object.entries(requests)) {
    // The others are compared with SET.
    if (make !== set && !isChosen(name)) continue;
    const batches = times(500, () => batchOf(times(DEPTH, () => make(Math.floor(Math.random() * KEYS))).flat()));
    await send(sides[1], batches, WARM_UP_MS * scale * (make === set ? 4 : 1));
    rows.push(await medianOf(name, (side) => send(side, batches, ROUND_MS * scale)));
  }
  const toSet = (row: Row) => ratioOf(row) / ratioOf(rows[0]!);
  targets.push(...worstOf("CPU time of each request relative to Redis, divided by that of SET", rows, 1.5, toSet));

  if (isChosen("BullMQ")) {
    const run = async (side: Side, jobs = Math.ceil(JOBS * scale)) => {
      const before = side.cpuUs;
      await runJobs("mail", jobs, { host: "127.0.0.1", port: side.port });
      return (side.cpuUs - before) / jobs;
    };
    await run(sides[1], Math.ceil(3 * JOBS * scale));
    rows.push(await medianOf("a job of BullMQ", run));
    targets.push({ name: "CPU time of a job of BullMQ, relative to Redis", figure: ratioOf(rows.at(-1)!), max: 3 });
  }

  return { tables: { "CPU us per request, of all three servers": rows, "% of a core": idle }, targets };
};
