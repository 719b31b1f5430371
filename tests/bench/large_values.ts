/** How long other clients of the README's cluster wait while it stores and returns values of the largest size. */
import { randomBytes } from "node:crypto";
import { assertEquals } from "@std/assert";
import { concatBytes, decode, encode } from "../../core/lib/bytes.ts";
import { LARGE_BYTES } from "../../core/lib/large_buffers.ts";
import { sleep } from "../../core/system/clock.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { startRedis } from "../support/real_servers.ts";
import { baselineLauncher, type Launcher, ownLauncher } from "./contenders.ts";
import type { BenchFlags } from "./main.ts";
import { residentMb } from "./process_usage.ts";

/** The default of `max_request_bytes`. */
const VALUE_BYTES = 64 * 2 ** 20;
const PROBE_MS = 10;
/** The clients keep measuring for this long after the reply, while the slower follower stores the value. */
const AFTER_MS = 2_000;

interface Exchange {
  readonly request: Uint8Array;
  readonly reply: Uint8Array;
}

function exchangesOf(value: Uint8Array): Record<string, Exchange> {
  const bulk = (word: string | Uint8Array) =>
    concatBytes(encode(`$${word.length}\r\n`), typeof word === "string" ? encode(word) : word, encode("\r\n"));
  const command = (...words: (string | Uint8Array)[]) =>
    concatBytes(encode(`*${words.length}\r\n`), ...words.map(bulk));
  const ok = encode("+OK\r\n");
  return {
    SET: { request: command("SET", "k", value), reply: ok },
    GET: { request: command("GET", "k"), reply: bulk(value) },
    "SET in MULTI": {
      request: concatBytes(command("MULTI"), command("SET", "k", value.subarray(1024)), command("EXEC")),
      reply: encode("+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n"),
    },
    "SET in EVAL": {
      request: command("EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1", "k", value),
      reply: ok,
    },
  };
}

/** Allocates nothing, so that this process doesn't stall its own probes. */
async function exchange(node: Machine, { request, reply }: Exchange, received: Uint8Array): Promise<void> {
  using connection = await Deno.connect({ hostname: node.host, port: node.port });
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

/** Sends INCR to a node until `signal` is aborted. Returns the longest wait in ms. */
async function probe(node: Machine, signal: AbortSignal): Promise<number> {
  using client = await node.connect();
  let longestMs = 0;
  for (; !signal.aborted; await sleep(PROBE_MS)) {
    const sentAt = performance.now();
    await client.call("INCR", node.name);
    longestMs = Math.max(longestMs, performance.now() - sentAt);
  }
  return longestMs;
}

async function* measure(launcher: Launcher, hasRedis: boolean, flags: BenchFlags, stop: AbortSignal) {
  await using stack = new AsyncDisposableStack();
  const machines = stack.use(new RealCluster());
  const nodes = [..."abc"].map((letter) => Object.assign(machines.get(letter), { env: launcher.env ?? {} }));
  const line = `--data node.db --join a.example,b.example,c.example --secret ${crypto.randomUUID()}`;
  await Promise.all(nodes.map(async (node) => {
    const server = hasRedis ? ` --servers 127.0.0.1:${stack.use(await startRedis()).port}` : "";
    await node.start(`--host ${node.name} ${line}${server}`, [launcher.program, ...launcher.args]).ready();
  }));
  await nodes[0]!.reports("healthy: dc1 has 3 nodes and 3 copies of each key");
  const value = randomBytes(flags.quick ? LARGE_BYTES + 1024 : VALUE_BYTES);
  const received = new Uint8Array(value.length + 1024).fill(1);
  const countElections = () => nodes[0]!.output.split("election:").length;
  for (const [name, one] of Object.entries(exchangesOf(value))) {
    if (name !== "SET" && flags.commands.length > 0 && !flags.commands.includes(name)) continue;
    const [elections, times, waits] = [countElections(), [] as number[], [] as number[]];
    let megabytes = 0;
    for (const node of nodes) {
      if (stop.aborted) return;
      const end = new AbortController();
      const probes = Promise.all(nodes.map((other) => probe(other, end.signal)));
      try {
        const sentAt = performance.now();
        await exchange(node, one, received);
        times.push(performance.now() - sentAt);
        megabytes = Math.max(megabytes, ...nodes.map(({ pid }) => residentMb(pid!)));
        await sleep(flags.quick ? 0 : AFTER_MS);
      } finally {
        end.abort();
        waits.push(...await probes);
      }
    }
    const seconds = (times.toSorted((a, b) => a - b)[1]! / 1000).toFixed(1);
    yield [name, seconds, Math.max(...waits).toFixed(0), countElections() - elections, megabytes.toFixed(0)];
  }
}

export async function benchLargeValues(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  const contenders: [string, Launcher, boolean][] = [["embedded", ownLauncher, false], ["Redis", ownLauncher, true]];
  if (flags.baseline !== undefined) contenders.push(["baseline", baselineLauncher(flags.baseline), false]);
  const rows = [
    "| datastore | request | time, s | others' longest wait, ms | elections | largest node, MB |",
    "| --- | --- | --: | --: | --: | --: |",
  ];
  for (const [name, launcher, hasRedis] of contenders) {
    if (stop.aborted || (flags.contenders.length > 0 && !flags.contenders.includes(name))) continue;
    for await (const cells of measure(launcher, hasRedis, flags, stop)) {
      rows.push(`| ${[name, ...cells].join(" | ")} |`);
      console.error(rows.at(-1));
    }
  }
  return `${rows.join("\n")}\n`;
}
