/** Runs `redis-benchmark` for one command, load and server. */
import { RespClient } from "../support/resp_client.ts";

export interface Load {
  readonly name: string;
  readonly clients: number;
  /** Requests that a client sends before it waits for the replies. */
  readonly depth: number;
}

export interface Measured {
  readonly requestsPerSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** A server. `caFile`: clients use TLS, and trust the authority in this file. */
export interface Target {
  readonly port: number;
  readonly caFile?: string;
}

/** Sends `requests` to the server. */
export type Measure = (target: Target, load: Load, requests: number, stop: AbortSignal) => Promise<Measured>;

/** The measured commands by name. */
export const commands: Readonly<Record<string, Measure>> = {
  PING_INLINE: measure("ping_inline"),
  PING_BULK: measure("ping_mbulk"),
  SET: measure("set"),
  GET: measure("get"),
  INCR: measure("incr"),
  SADD: measure("sadd"),
};

/** What a queue or a rate limiter does: four calls, and JSON in both directions. */
const SCRIPT = `
local job = cjson.decode(redis.call("GET", KEYS[1]) or '{"name":"mail","to":"ann@example.com","tries":0}')
job.tries = redis.call("INCR", KEYS[2])
redis.call("SET", KEYS[1], cjson.encode(job))
redis.call("PEXPIRE", KEYS[2], ARGV[1])
return job.tries`;

/** Those of the embedded engine. */
export const dataCommands: Readonly<Record<string, Measure>> = {
  GET: measure("get"),
  SET: measure("set"),
  INCR: measure("incr"),
  MSET: measure("mset"),
  HSET: measure("hset"),
  SADD: measure("sadd"),
  ZADD: measure("zadd"),
  LPUSH: measure("lpush"),
  LRANGE_100: async (target, ...load) => {
    using client = await RespClient.connect(target.port);
    await client.call("DEL", "elements");
    await client.call("RPUSH", "elements", ...new Array(100).fill("xxx"));
    return await measure(undefined, "LRANGE", "elements", "0", "99")(target, ...load);
  },
  EVALSHA: async (target, ...load) => {
    using client = await RespClient.connect(target.port);
    const { text: hash } = await client.call("SCRIPT", "LOAD", SCRIPT);
    return await measure(undefined, "EVALSHA", hash, "2", "job", "tries", "60000")(target, ...load);
  },
};

const LIMITER =
  "local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end return n";

/** A rate limiter's EVALSHA, as the default user or as the restricted one of the production checklist. */
export function measureLimiter(isRestricted: boolean): Measure {
  return async (target, ...load) => {
    using client = await RespClient.connect(target.port);
    const { text: hash } = await client.call("SCRIPT", "LOAD", LIMITER);
    await client.call("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all", "-flushall", "-config");
    const login = isRestricted ? ["--user", "app", "-a", "secret"] : [];
    return await measure(undefined, ...login, "-r", "1000", "EVALSHA", hash, "1", "limit:__rand_int__", "60000")(
      target,
      ...load,
    );
  };
}

/** Values of this size, in this many keys. */
export interface Values {
  readonly bytes: number;
  readonly keys: number;
}
export function measureValues(command: "SET" | "GET", { bytes, keys }: Values): Measure {
  return measure(undefined, "-t", command, "-d", String(bytes), "-r", String(keys));
}

/** For a server that hangs. */
const TIMEOUT_MS = 120_000;

/** `name` is that of `redis-benchmark -t`; undefined for `command`. Throws with its output if that has no result. */
function measure(name: string | undefined, ...command: readonly string[]): Measure {
  return async ({ port, caFile }, { clients, depth }, requests, stop) => {
    const { stdout, stderr } = await new Deno.Command("redis-benchmark", {
      args: [
        ...["-p", String(port), "-n", String(requests), "--csv", "-c", String(clients), "-P", String(depth)],
        ...(caFile === undefined ? [] : ["--tls", "--cacert", caFile]),
        ...(name === undefined ? command : ["-t", name]),
      ],
      stdin: "null",
      signal: AbortSignal.any([stop, AbortSignal.timeout(TIMEOUT_MS)]),
    }).output();
    const text = new TextDecoder().decode(stdout);
    // "test","rps","avg_latency_ms","min_latency_ms","p50_latency_ms","p95_latency_ms","p99_latency_ms","max_latency_ms"
    const row = text.split("\n").find((line) => line.startsWith('"') && !line.startsWith('"test"'));
    const numbers = row?.split(",").slice(1).map((cell) => toNumber(cell.replaceAll('"', ""))) ?? [];
    const [requestsPerSecond, , , p50Ms, , p99Ms] = numbers;
    if (requestsPerSecond === undefined || p50Ms === undefined || p99Ms === undefined || !(requestsPerSecond > 0)) {
      throw new Error(`redis-benchmark gave no result: ${text}${new TextDecoder().decode(stderr)}`);
    }
    return { requestsPerSecond, p50Ms, p99Ms };
  };
}

/** The rate is `inf` if the run was too short for the clock. */
function toNumber(text: string): number {
  return text === "inf" ? Infinity : Number(text);
}
