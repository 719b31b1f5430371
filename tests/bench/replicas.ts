/**
 * `deno task bench replicas`: clusters of three nodes, beside Redis with two replicas, C Dynomite and Memcached. All
 * run at the same time, and each load is measured for one right after the other, in reversed order every second round.
 */
import { runJobs } from "./bullmq_jobs.ts";
import { ORIGINAL } from "./contenders.ts";
import { type Deployment, deployments } from "./deployments.ts";
import type { BenchFlags } from "./main.ts";
import { fillItems, measureItems } from "./memcached_load.ts";
import { prepareMixed } from "./mixed_load.ts";
import { cpuTimeUs } from "./process_usage.ts";
import { measureLimiter, measureValues } from "./redis_benchmark.ts";
import { SampleTable } from "./sample_table.ts";
import { setAndWait } from "./waiting_writers.ts";

const CLIENTS = 50;

interface Case {
  readonly title: string;
  readonly command: "SET" | "GET" | "mixed" | "job" | "EVALSHA";
  /** Clients connect to all nodes that accept writes, as through a load balancer. */
  readonly isSpread?: boolean;
  readonly isRestricted?: boolean;
  readonly bytes: number;
  readonly depth: number;
  readonly clients: number;
}
/** Writes come first, so that reads find their keys. */
const CASES: readonly Case[] = ([
  { title: "SET 100 B, 16 deep", command: "SET", depth: 16 },
  { title: "SET 100 B", command: "SET" },
  { title: "SET 100 B, one client", command: "SET", clients: 1 },
  { title: "GET 100 B, 16 deep", command: "GET", depth: 16 },
  { title: "GET 100 B", command: "GET" },
  { title: "GET 100 B, one client", command: "GET", clients: 1 },
  { title: "10% writes", command: "mixed" },
  { title: "10% writes, at all nodes", command: "mixed", isSpread: true },
  { title: "BullMQ jobs", command: "job", clients: 1 },
  { title: "EVALSHA, 16 deep", command: "EVALSHA", depth: 16 },
  { title: "EVALSHA, 16 deep, restricted user", command: "EVALSHA", depth: 16, isRestricted: true },
  { title: "SET 4 KB", command: "SET", bytes: 4_000 },
  { title: "GET 4 KB", command: "GET", bytes: 4_000 },
  { title: "SET 100 KB", command: "SET", bytes: 100_000 },
  { title: "GET 100 KB", command: "GET", bytes: 100_000 },
] as const).map((load) => ({ bytes: 100, depth: 1, clients: CLIENTS, ...load }));
const KEYS_MAX = 100_000;
const DATA_BYTES_MAX = 50_000_000;
/** Duration of a measurement, and of the warm-up before the first one of a case. */
const SECONDS = 1;
/** V8 has optimized the code, and the logs have their size, after this many pipelined writes. */
const WARM_UP_REQUESTS = 750_000;
const QUICK_REQUESTS = 300;

interface Sample {
  readonly requestsPerSecond: number;
  readonly p50Ms?: number;
  readonly p99Ms?: number;
  readonly cpuUs: number;
}

export async function benchReplicas(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  const isSelected = (names: readonly string[], name: string) =>
    names.length === 0 || names.some((part) => name.includes(part));
  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir();
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const running = new Map<string, Deployment>();
  for (const [name, start] of Object.entries(deployments(flags.baseline))) {
    if (isSelected(flags.contenders, name)) running.set(name, await start(folder, stack));
  }
  for (const [name, deployment] of flags.quick ? [] : running) {
    if (name !== ORIGINAL) await measure(deployment, CASES[0]!, WARM_UP_REQUESTS, stop);
  }
  const table = new SampleTable(["load", "servers"]);
  for (const load of CASES) {
    const { title, clients } = load;
    if (!isSelected(flags.commands, title)) continue;
    if (flags.loads.length > 0 && !flags.loads.includes(`${clients}x${load.depth}`)) continue;
    const measured = [...running].filter(([, deployment]) => canRun(deployment, load));
    try {
      await compare(measured, load, flags, stop, table);
    } catch (error) {
      if (stop.aborted) break;
      throw error;
    }
    console.error(title);
  }
  return `With ${CLIENTS} clients unless noted. "CPU µs" is the time per request of all servers together.\n\n${table}`;
}

function canRun(deployment: Deployment, { command, clients }: Case): boolean {
  const { ports, isWriteOnly, runsJobs = false, speaksMemcached, isModel } = deployment;
  if (ports.length > clients || (isWriteOnly && command !== "SET")) return false;
  return command === "mixed" ? !speaksMemcached && !isModel : runsJobs || command === "SET" || command === "GET";
}

async function compare(
  running: readonly (readonly [name: string, Deployment])[],
  load: Case,
  { quick, rounds, scale }: BenchFlags,
  stop: AbortSignal,
  table: SampleTable,
): Promise<void> {
  const entries = running.map(([name, deployment]) => ({
    name,
    deployment,
    requests: quick ? QUICK_REQUESTS : Math.ceil(load.depth * (load.clients > 1 ? 2e8 : 4e7) / (load.bytes + 20_000)),
  }));
  // The rounds before the first one warm up, and find the number of requests.
  for (let round = quick ? 0 : -2; round < rounds; round++) {
    for (const entry of round % 2 === 0 ? entries : entries.toReversed()) {
      const { requestsPerSecond, p50Ms, p99Ms, cpuUs } = await measure(entry.deployment, load, entry.requests, stop);
      const figures = { "requests/s": requestsPerSecond, "p50 ms": p50Ms, "p99 ms": p99Ms, "CPU µs": cpuUs };
      if (round < 0) entry.requests = Math.ceil(requestsPerSecond * SECONDS * scale);
      else table.add([load.title, entry.name], figures);
    }
  }
}

async function measure(
  { ports, allPorts = ports, pids, waits, speaksMemcached }: Deployment,
  { command, bytes, depth, clients, isSpread, isRestricted = false }: Case,
  requests: number,
  stop: AbortSignal,
): Promise<Sample> {
  const values = { bytes, keys: Math.min(KEYS_MAX, DATA_BYTES_MAX / bytes) };
  const load = { name: command, clients: Math.round(clients / ports.length), depth };
  const share = Math.ceil(requests / ports.length);
  if (speaksMemcached && command === "GET") await fillItems(ports[0]!, values, stop);
  const run = speaksMemcached
    ? measureItems(command === "SET" ? "set" : "get", values)
    : command === "EVALSHA"
    ? measureLimiter(isRestricted)
    : measureValues(command === "SET" ? "SET" : "GET", values);
  const runMixed = command === "mixed" ? await prepareMixed(isSpread ? allPorts : ports, stop) : undefined;
  const usedUs = () => pids.reduce((sum, pid) => sum + cpuTimeUs(pid), 0);
  const before = usedUs();
  if (runMixed !== undefined) return { ...await runMixed(clients, requests), cpuUs: (usedUs() - before) / requests };
  if (command === "job") {
    const requestsPerSecond = await runJobs("mail", requests, { host: "127.0.0.1", port: ports[0]! });
    return { requestsPerSecond, cpuUs: (usedUs() - before) / requests };
  }
  const parts = await Promise.all(
    ports.map((port) => waits ? setAndWait(port, load, share, values, waits) : run({ port }, load, share, stop)),
  );
  return {
    requestsPerSecond: ports.length * Math.min(...parts.map(({ requestsPerSecond }) => requestsPerSecond)),
    p50Ms: Math.max(...parts.map(({ p50Ms }) => p50Ms)),
    p99Ms: Math.max(...parts.map(({ p99Ms }) => p99Ms)),
    cpuUs: (usedUs() - before) / (share * ports.length),
  };
}
