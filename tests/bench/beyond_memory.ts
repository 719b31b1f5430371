/**
 * The embedded engine with ten times as much data as memory. Each node runs in a control group, which also limits what
 * the system caches of its file. Every value that is read is checked.
 */
import { Machine, type Options } from "../support/cluster/machine.ts";
import { cgroupProblem, MemoryCgroup } from "../support/memory_cgroup.ts";
import { until } from "../support/program.ts";
import type { Args } from "../support/resp_client.ts";
import type { BenchFlags } from "./main.ts";
import { watchPing } from "./ping_watch.ts";
import { cpuTimeUs, residentMb } from "./process_usage.ts";

const MB = 1 << 20;
const KEYS = 5_000_000;
const VALUE_BYTES = 4096;
const MEMORY_BYTES = 2048 * MB;
/** What a node needs besides its data, at any scale. */
const PROCESS_BYTES = 400 * MB;
const CLIENTS = 8;
const DEPTH = 16;
const HOUR_MS = 3_600_000;

const filler = "x".repeat(VALUE_BYTES);
const valueOf = (key: number) => `${key}:${filler}`.slice(0, VALUE_BYTES);
const set = (key: number): Args => ["SET", `key:${key}`, valueOf(key)];
const get = (key: number): Args => ["GET", `key:${key}`];

/** A node with a memory limit. */
class Node implements AsyncDisposable {
  readonly machine: Machine;

  constructor(readonly rack: string, readonly cgroup: MemoryCgroup | undefined, readonly dataBytes: number) {
    this.machine = new Machine({ prefix: cgroup?.prefix });
  }

  async start(other?: Node): Promise<void> {
    const options: Options = {
      servers: "embedded:node.db",
      data_store_maxmemory: this.dataBytes,
      dyn_listen: this.machine.peerAddress,
      datacenter: "dc",
      rack: this.rack,
      tokens: '"0"',
      ...other && { dyn_seeds: `["${other.machine.peerAddress}:${other.rack}:dc:0"]` },
    };
    await this.machine.startWith(options);
  }
  /** A figure of INFO. */
  async info(name: string): Promise<number> {
    using client = await this.machine.connect().catch(() => {
      throw new Error(`the node has ended:\n${this.machine.log}`);
    });
    return Number(new RegExp(`${name}[:=](\\d+)`).exec((await client.call("INFO")).text)?.[1] ?? 0);
  }

  /** It has its last key a moment before it knows that its copy is complete. */
  async isReady(): Promise<boolean> {
    const response = await fetch(`http://127.0.0.1:${this.machine.statsPort}/readyz`);
    await response.body?.cancel();
    return response.ok;
  }

  /** Sends `count` commands. `keyOf` gets their numbers. */
  async send(count: number, command: typeof set, keyOf: (index: number) => number): Promise<void> {
    let next = 0;
    await Promise.all(Array.from({ length: CLIENTS }, async () => {
      using client = await this.machine.connect();
      while (next < count) {
        const keys = Array.from({ length: Math.min(DEPTH, count - next) }, () => keyOf(next++));
        for (const [i, { text }] of (await client.pipeline(keys.map(command))).entries()) {
          if (text === (command === set ? "OK" : valueOf(keys[i]!))) continue;
          throw new Error(`key:${keys[i]} got ${text.slice(0, 200)}\n${this.machine.log}`);
        }
      }
    }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.machine[Symbol.asyncDispose]();
    await this.cgroup?.[Symbol.asyncDispose]();
  }
}

export async function benchBeyondMemory(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  const scale = flags.quick ? 0.0004 : flags.scale;
  const keys = Math.ceil(KEYS * scale);
  const dataBytes = Math.round(MEMORY_BYTES / 2 * scale);
  const limit = Math.max(2 * dataBytes, dataBytes + PROCESS_BYTES);
  const group = async () => cgroupProblem === undefined ? await MemoryCgroup.make(limit) : undefined;
  await using first = new Node("r1", await group(), dataBytes);
  await using second = new Node("r2", await group(), dataBytes);
  const anyKey = () => Math.floor(Math.random() * keys);
  const some = Math.ceil(keys / 25);
  const pause = () => new Promise((resolve) => setTimeout(resolve, flags.quick ? 0 : 1000));

  const lines = [
    `${(keys * VALUE_BYTES / 1e9).toFixed(1)} GB of values, \`data_store_maxmemory\` ${
      Math.round(dataBytes / MB)
    } MB, ` +
    (cgroupProblem === undefined ? `${Math.round(limit / MB)} MB for each process.` : `no limit: ${cgroupProblem}.`),
    "",
    "| step | keys | seconds | keys/s | CPU us | longest PING, ms | resident MB | file GB |",
    "| --- | --: | --: | --: | --: | --: | --: | --: |",
  ];
  const step = async (name: string, node: Node, count: number, run: () => Promise<unknown>) => {
    if (stop.aborted) return;
    const before = node.machine.isRunning ? node.machine.process : undefined;
    const [startedAt, cpuBefore] = [performance.now(), before ? cpuTimeUs(before.pid) : 0];
    const endPing = before && watchPing(node.machine.port);
    await run();
    const seconds = (performance.now() - startedAt) / 1000;
    const { pid } = node.machine.process;
    const cells = [
      name,
      count.toLocaleString("en-US"),
      seconds.toFixed(1),
      Number((count / seconds).toPrecision(3)).toLocaleString("en-US"),
      ((cpuTimeUs(pid) - cpuBefore) / count).toFixed(0),
      (await endPing?.())?.toFixed(0) ?? "",
      residentMb(pid).toFixed(0),
      (await node.info("aof_current_size") / 1e9).toFixed(1),
    ];
    lines.push(`| ${cells.join(" | ")} |`);
    console.error(lines.at(-1));
  };
  const waitFor = (what: string, holds: () => Promise<boolean>) =>
    until(what, async () => stop.aborted || await pause().then(holds), HOUR_MS);

  await first.start();
  await step("`SET` of new keys", first, keys, () => first.send(keys, set, (index) => index));
  await step("`GET` of any key", first, some, () => first.send(some, get, anyKey));
  await step(
    "`GET` of 1 % of the keys",
    first,
    5 * some,
    () => first.send(5 * some, get, () => anyKey() % (keys / 100)),
  );
  await step("`SET` of any key", first, some, () => first.send(some, set, anyKey));
  await step("`BGREWRITEAOF`", first, keys, async () => {
    using client = await first.machine.connect();
    await client.call("BGREWRITEAOF");
    await waitFor("the file is rewritten", async () => await first.info("aof_rewrite_in_progress") === 0);
  });
  await first.machine.stop("SIGKILL");
  await step("start after `kill -9`", first, keys, () => first.start(second));
  await second.start(first);
  await step("copy to a new replica", first, keys, () => {
    return waitFor(
      "the replica has all keys",
      async () => await second.info("db0:keys") === keys && await second.isReady(),
    );
  });
  await first.machine.crash();
  await step("`GET` at that replica alone", second, some, () => second.send(some, get, anyKey));
  return `${lines.join("\n")}\n`;
}
