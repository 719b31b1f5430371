/**
 * How long other clients of the README's cluster wait while it stores and returns values of the largest size. A server
 * without a node gets the same requests. Its time is the floor for the wait in front of it, because a node has one
 * ordered connection to its server.
 */
import { randomBytes } from "node:crypto";
import { assertEquals } from "@std/assert";
import { concatBytes, decode, encode } from "../../core/lib/bytes.ts";
import { LARGE_BYTES } from "../../core/lib/large_buffers.ts";
import { sleep } from "../../core/system/clock.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { type RealServer, startMemcached, startRedis } from "../support/real_servers.ts";
import { baselineLauncher, type Launcher, ownLauncher } from "./contenders.ts";
import type { BenchFlags } from "./main.ts";
import { peakResidentMb, resetPeak } from "./process_usage.ts";
import { SampleTable } from "./sample_table.ts";

/** The default of `max_request_bytes`. */
const VALUE_BYTES = 64 * 2 ** 20;
/** The embedded engine's limit for a Memcached item, without room for its key. */
const ITEM_BYTES = 2 ** 20 - 1024;
const PROBE_MS = 10;
/** The clients keep measuring for this long after the reply, while the slower follower stores the value. */
const [AFTER_MS, REMOTE_AFTER_MS] = [1_000, 5_000];
/** How long a node keeps the memory of its last large value, and how long it and the system then need to free it. */
const [KEPT_MS, TRIM_MS] = [5_000, 3_000];

interface Exchange {
  readonly request: Uint8Array;
  readonly reply: Uint8Array;
}
/** The requests of a protocol, by their names in the report. The first one is a plain write. */
type Exchanges = (key: string, value: Uint8Array) => Record<string, Exchange>;

const redisExchanges: Exchanges = (key, value) => {
  const bulk = (word: string | Uint8Array) =>
    concatBytes(encode(`$${word.length}\r\n`), typeof word === "string" ? encode(word) : word, encode("\r\n"));
  const command = (...words: (string | Uint8Array)[]) =>
    concatBytes(encode(`*${words.length}\r\n`), ...words.map(bulk));
  const ok = encode("+OK\r\n");
  return {
    SET: { request: command("SET", key, value), reply: ok },
    GET: { request: command("GET", key), reply: bulk(value) },
    "SET in MULTI": {
      request: concatBytes(command("MULTI"), command("SET", key, value.subarray(1024)), command("EXEC")),
      reply: encode("+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n"),
    },
    "SET in EVAL": {
      request: command("EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1", key, value),
      reply: ok,
    },
  };
};
const memcachedExchanges: Exchanges = (key, value) => ({
  SET: {
    request: concatBytes(encode(`set ${key} 0 3600 ${value.length}\r\n`), value, encode("\r\n")),
    reply: encode("STORED\r\n"),
  },
  GET: {
    request: encode(`get ${key}\r\n`),
    reply: concatBytes(encode(`VALUE ${key} 0 ${value.length}\r\n`), value, encode("\r\nEND\r\n")),
  },
});

interface Datastore {
  readonly name: string;
  readonly exchanges: Exchanges;
  readonly valueBytes: number;
  readonly flags?: string;
  /** True if three more nodes form a second datacenter. They get only small writes. */
  readonly hasRemoteNodes?: boolean;
  /** Undefined for the embedded engine. */
  readonly startServer?: () => Promise<RealServer>;
}

const redis = { exchanges: redisExchanges, valueBytes: VALUE_BYTES };
const memcached = { exchanges: memcachedExchanges, valueBytes: VALUE_BYTES, flags: "--set data_store=memcached" };
const datastores: readonly Datastore[] = [
  { ...redis, name: "embedded" },
  { ...redis, name: "2 workers", flags: "--workers 2 --set redis_cluster=false" },
  { ...redis, name: "2 datacenters", hasRemoteNodes: true },
  { ...redis, name: "Redis", startServer: () => startRedis() },
  { ...memcached, name: "Memcached", startServer: () => startMemcached({ args: ["-I", "128m", "-m", "1024"] }) },
  { ...memcached, name: "embedded items", valueBytes: ITEM_BYTES },
];

type Target = Pick<RealServer, "host" | "port">;

/** Allocates no large buffer, so that this process doesn't stall its own probes. */
async function exchange(connection: Deno.Conn, { request, reply }: Exchange, received: Uint8Array): Promise<void> {
  for (let sent = 0; sent < request.length;) sent += await connection.write(request.subarray(sent));
  for (let length = 0; length < reply.length;) {
    const count = await connection.read(received.subarray(length));
    length += count ?? 0;
    if (count === null || received[0] !== reply[0]) {
      throw new Error(`got ${decode(received, 0, Math.min(length, 200))}`);
    }
  }
  const tail = (bytes: Uint8Array) => bytes.subarray(Math.max(0, reply.length - 100), reply.length);
  assertEquals(tail(received), tail(reply));
}

/** Repeats a small write until `signal` is aborted. Returns the longest wait in ms. */
async function probe({ host, port }: Target, write: Exchange, signal: AbortSignal): Promise<number> {
  using connection = await Deno.connect({ hostname: host, port });
  const received = new Uint8Array(200);
  let longestMs = 0;
  for (; !signal.aborted; await sleep(PROBE_MS)) {
    const sentAt = performance.now();
    await exchange(connection, write, received);
    longestMs = Math.max(longestMs, performance.now() - sentAt);
  }
  return longestMs;
}

/** Sends `large` to one of the targets. Returns its time, and the longest wait of a small write at any target, in ms. */
async function measure(targets: readonly Target[], index: number, large: Exchange, small: Exchange, afterMs: number) {
  const received = new Uint8Array(large.reply.length + 200).fill(1);
  const { host, port } = targets[index % targets.length]!;
  using connection = await Deno.connect({ hostname: host, port });
  const end = new AbortController();
  const send = async () => {
    const sentAt = performance.now();
    await exchange(connection, large, received);
    const ms = performance.now() - sentAt;
    await sleep(afterMs);
    return ms;
  };
  const probes = Promise.all(targets.map((target) => probe(target, small, end.signal)));
  const [ms, waits] = await Promise.all([send().finally(() => end.abort()), probes]);
  return { ms, waitMs: Math.max(...waits) };
}

/** Most reads come long after the write, and can't use the memory that it has mapped. */
async function freeSpareMemory(nodes: readonly Machine[]): Promise<void> {
  await sleep(KEPT_MS);
  for (const { pid } of nodes) Deno.kill(pid!, "SIGUSR2");
  await sleep(TRIM_MS);
}

async function addRows(
  table: SampleTable,
  datastore: Datastore,
  launcher: Launcher,
  flags: BenchFlags,
  stop: AbortSignal,
) {
  const { exchanges, valueBytes, startServer } = datastore;
  await using stack = new AsyncDisposableStack();
  const alone = startServer && stack.use(await startServer());
  const machines = stack.use(new RealCluster());
  const machineOf = (letter: string) => Object.assign(machines.get(letter), { env: launcher.env ?? {} });
  const nodes = [..."abc"].map(machineOf);
  const line = `--data node.db --join a.example,b.example,c.example --secret ${crypto.randomUUID()}`;
  const program = [launcher.program, ...launcher.args];
  await Promise.all(nodes.map(async (node) => {
    const server = startServer && `--servers 127.0.0.1:${stack.use(await startServer()).port}`;
    const parts = [`--host ${node.name}`, line, server, datastore.flags].filter((part) => part !== undefined);
    await node.start(parts.join(" "), program).ready();
  }));
  await nodes[0]!.reports(/^healthy: /);
  if (datastore.hasRemoteNodes) {
    const remote = [..."def"].map(machineOf);
    await Promise.all(
      remote.map((node) => node.start(`--host ${node.name} --datacenter dc2 ${line}`, program).ready()),
    );
    await nodes[0]!.reports(/^healthy: .*dc2 has 3 nodes and 3 copies/s);
    await nodes[0]!.succeed("merge --all --data node.db");
    nodes.push(...remote);
  }
  const value = randomBytes(Math.min(valueBytes, flags.quick ? LARGE_BYTES + 1024 : Infinity));
  // The hash tag puts both keys into one shard.
  const small = exchanges("{k}small", encode("1")).SET!;
  const afterMs = flags.quick ? 0 : datastore.hasRemoteNodes ? REMOTE_AFTER_MS : AFTER_MS;
  const countElections = () => nodes[0]!.output.split("election:").length;
  for (const [name, large] of Object.entries(exchanges("{k}", value))) {
    if (stop.aborted) return;
    if (name !== "SET" && flags.commands.length > 0 && !flags.commands.includes(name)) continue;
    if (name === "GET" && !flags.quick) await freeSpareMemory(nodes);
    // With workers, these processes are only their supervisors.
    const pids = datastore.flags?.includes("--workers") ? undefined : nodes.map(({ pid }) => pid!);
    for (let round = 0; round < flags.rounds && !stop.aborted; round++) {
      const elections = countElections();
      pids?.forEach(resetPeak);
      const { ms, waitMs } = await measure(nodes, round, large, small, afterMs);
      table.add([datastore.name, name], {
        "time, ms": ms,
        "others' longest wait, ms": waitMs,
        "at a server alone, ms": alone && (await measure([alone], 0, large, small, 0)).waitMs,
        "elections": countElections() - elections,
        "peak of a node, MB": pids && Math.max(...pids.map(peakResidentMb)),
      });
    }
    console.error(`${datastore.name}: ${name}`);
  }
}

export async function benchLargeValues(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  const contenders = datastores.map((datastore) => ({ datastore, launcher: ownLauncher }));
  if (flags.baseline !== undefined) {
    contenders.push({ datastore: { ...redis, name: "baseline" }, launcher: baselineLauncher(flags.baseline) });
  }
  const table = new SampleTable(["datastore", "request"]);
  for (const { datastore, launcher } of contenders) {
    if (stop.aborted || (flags.contenders.length > 0 && !flags.contenders.includes(datastore.name))) continue;
    await addRows(table, datastore, launcher, flags, stop);
  }
  return table.toString();
}
