/** Takes the README's cluster through the operations whose work grows with the data, and measures how long clients wait. */
import { assert, assertEquals } from "@std/assert";
import type { VerifyBody } from "../../core/reports/admin_bodies.ts";
import { decode, encode } from "../../core/lib/bytes.ts";
import { sleep } from "../../core/system/clock.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import type { Arg } from "../support/resp_client.ts";
import type { BenchFlags } from "./main.ts";
import { residentMb } from "./process_usage.ts";
import { SampleTable } from "./sample_table.ts";

const KEY_COUNTS = [1_000_000, 10_000_000];
const QUICK_KEYS = 5000;
const VALUE = "0123456789abcdef";
/** Keys in one round trip of a bulk write. */
const BATCH_KEYS = 1000;
const PROBE_MS = 10;
/** Each probe writes this many keys in turn, so that it reaches all ranges. */
const PROBE_KEYS = 8;
const POLL_MS = 200;
const STEP_MS_MAX = 1_800_000;
/** To compare all of 10 million keys would take longer than all other steps together. */
const VERIFIED_KEYS = 200_000;

/** The first digit divides the keys into tenths. */
const keyOf = (index: number) => `key:${index % 10}:${String(index).padStart(10, "0")}`;

/** For each large collection: the commands that add these elements. */
const collections: readonly ((indexes: number[]) => string[][])[] = [
  (indexes) => [["HSET", "hash", ...indexes.flatMap((index) => [keyOf(index), VALUE])]],
  (indexes) => [["ZADD", "sorted", ...indexes.flatMap((index) => [String(index), keyOf(index)])]],
  (indexes) => [["RPUSH", "list", ...indexes.map(keyOf)]],
  (indexes) => indexes.filter((index) => index % 4 === 0).map((index) => ["XADD", "stream", "*", "job", keyOf(index)]),
];

class Cluster {
  /** The probes write to the large collections instead of their own keys. */
  hasCollections = false;
  /** Since the last `resetFigures`. */
  figures = { waitMs: 0, errors: 0, megabytes: 0 };
  /** The keys that are left after eviction and expiry. */
  stored: number;
  #hasLostClient = false;
  /** The nodes that have a client, each with the function that ends it. */
  readonly #probes = new Map<Machine, () => Promise<void>>();
  readonly #secret = crypto.randomUUID();

  constructor(readonly machines: RealCluster, readonly keys: number, readonly stop: AbortSignal) {
    this.stored = keys;
  }

  /** It runs during all steps. */
  get first(): Machine {
    return this.machines.get("a");
  }
  get nodes(): Machine[] {
    return [...this.#probes.keys()];
  }

  launch(letter: string, ...flags: string[]): Machine {
    const machine = this.machines.get(letter);
    Deno.writeTextFileSync(`${machine.disk}/secret.txt`, this.#secret);
    const line = `--host ${machine.name} --data node.db --join a.example,b.example,c.example --secret-file secret.txt`;
    return machine.start([line, ...flags].join(" "));
  }
  /** Waits until the node is ready, and gives it a client. */
  async watch(machine: Machine): Promise<void> {
    let hasEnded = false;
    void machine.ended.then(() => hasEnded = true);
    await this.until(async () => hasEnded || await machine.isReady());
    assert(!hasEnded, `${machine.name} has ended`);
    const client = await machine.connect();
    let isWatching = true;
    const probe = async () => {
      for (let i = 0; isWatching; i++, await sleep(PROBE_MS)) {
        const write = this.hasCollections
          ? collections[i % collections.length]!([4 * i])[0]!
          : ["INCR", `probe:${i % PROBE_KEYS}`];
        const sentAt = performance.now();
        const { type } = await client.call(...write);
        this.figures.waitMs = Math.max(this.figures.waitMs, performance.now() - sentAt);
        if (type === "-") this.figures.errors++;
      }
    };
    // A lost connection spoils all later figures.
    const ended = probe().catch(() => void (this.#hasLostClient = true)).finally(() => client.close());
    this.#probes.set(machine, () => {
      isWatching = false;
      return ended;
    });
  }
  async unwatch(machine: Machine): Promise<void> {
    await this.#probes.get(machine)!();
    this.#probes.delete(machine);
  }

  resetFigures(): void {
    this.figures = { waitMs: 0, errors: 0, megabytes: 0 };
    this.sampleMemory();
  }
  sampleMemory(): void {
    const sizes = this.machines.nodes.map(({ pid }) => pid && residentMb(pid) || 0);
    this.figures.megabytes = Math.max(this.figures.megabytes, ...sizes);
  }
  /** Ends when the requests in flight have their replies, so that a wait counts for the step that has caused it. */
  async drain(): Promise<void> {
    await Promise.all(this.nodes.map(async (node) => {
      await this.unwatch(node);
      await this.watch(node);
    }));
    assert(!this.#hasLostClient, "a node has closed the connection of a client");
  }

  async until(condition: () => Promise<boolean>): Promise<void> {
    for (const end = performance.now() + STEP_MS_MAX; !await condition(); await sleep(POLL_MS)) {
      this.stop.throwIfAborted();
      assert(performance.now() < end, `the step hasn't ended within ${STEP_MS_MAX / 1000} s`);
    }
  }
  async call(...args: Arg[]): Promise<string> {
    using client = await this.first.connect();
    const { type, text } = await client.call(...args);
    assert(type !== "-", `${args[0]}: ${text}`);
    return text;
  }
  operate(line: string): Promise<string> {
    return this.first.succeed(line, STEP_MS_MAX);
  }
  /** A field of INFO at each node. */
  info(field: string): Promise<number[]> {
    return Promise.all(this.nodes.map(async (node) => {
      using client = await node.connect();
      return Number((await client.call("INFO")).text.match(new RegExp(`^${field}:(\\d+)`, "m"))![1]);
    }));
  }
  /** Without those of the probes. */
  async countKeys(): Promise<number> {
    // Some may have been evicted.
    for (let i = 0; i < PROBE_KEYS; i++) await this.call("INCR", `probe:${i}`);
    return Number(await this.call("DBSIZE")) - PROBE_KEYS;
  }
  async dataBytes(): Promise<number> {
    using client = await this.first.connect();
    return Number(decode((await client.call("MEMORY", "STATS")).raw).match(/dataset\.bytes\r\n:(\d+)/)![1]);
  }
  untilZero(field: string): Promise<void> {
    return this.until(async () => (await this.info(field)).every((value) => value === 0));
  }
  /** Waits until the nodes together have three copies of this many keys, besides those of the probes. */
  async untilKeys(count: number): Promise<void> {
    await this.until(async () => {
      const extra = (await this.info("datastore_keys")).reduce((sum, keys) => sum + keys) / 3 - count;
      return extra >= 0 && extra <= PROBE_KEYS;
    });
    await this.untilZero("lazyfree_pending_objects");
  }

  /** Sends the commands for the indexes below `count`, in batches on two connections. Returns the sum of the replies. */
  async write(count: number, commandsOf: (indexes: number[]) => string[][]): Promise<number> {
    let [next, sum] = [0, 0];
    const send = async () => {
      using client = await this.first.connect();
      while (next < count) {
        this.stop.throwIfAborted();
        const commands = commandsOf(Array.from({ length: Math.min(BATCH_KEYS, count - next) }, () => next++));
        let text = "";
        for (const words of commands) {
          text += `*${words.length}\r\n`;
          for (const word of words) text += `$${word.length}\r\n${word}\r\n`;
        }
        await client.send(encode(text));
        for (const { type, text } of await client.replies(commands.length)) {
          assert(type !== "-", text);
          if (type === ":") sum += Number(text);
        }
      }
    };
    await Promise.all([send(), send()]);
    return sum;
  }
  load(count: number): Promise<unknown> {
    return this.write(count, (indexes) => [["MSET", ...indexes.flatMap((index) => [keyOf(index), VALUE])]]);
  }
}

/** In their order. Each needs only `load` before it. */
const steps: Readonly<Record<string, (cluster: Cluster) => Promise<unknown>>> = {
  load: (cluster) => cluster.load(cluster.keys),
  async compaction(cluster) {
    await cluster.call("BGREWRITEAOF");
    await cluster.untilZero("aof_rewrite_in_progress");
  },
  backup: (cluster) => cluster.operate("backup backup.rdb"),
  async feed({ first }) {
    const { success } = await first.spawn(["redis-cli", "-p", String(first.port), "--rdb", "feed.rdb"]).status;
    assert(success, "redis-cli --rdb has failed");
  },
  async verify(cluster) {
    const ask = (path: string) =>
      fetch(`http://127.0.0.1:${cluster.first.statsPort}/verify${path}`).then((response) => response.text());
    const read = async (): Promise<VerifyBody> => JSON.parse(await ask(""));
    await ask("/start?rate=1000000");
    await cluster.until(async () => {
      const { state, compared_keys } = await read();
      return state !== "running" || compared_keys >= VERIFIED_KEYS;
    });
    const { different_keys, compared_keys } = await read();
    await ask("/stop");
    assertEquals([different_keys, compared_keys >= Math.min(VERIFIED_KEYS, cluster.keys)], [0, true]);
  },
  async restart(cluster) {
    const node = cluster.machines.get("b");
    await cluster.unwatch(node);
    assertEquals(await node.stop(), 0);
    await cluster.load(cluster.keys / 10);
    await cluster.watch(cluster.launch("b"));
  },
  async replace(cluster) {
    const [former, spare] = [cluster.machines.get("c"), cluster.launch("d", "--spare")];
    await cluster.unwatch(former);
    await cluster.operate("replace c.example");
    await cluster.watch(spare);
    await former.stop();
    await cluster.untilKeys(cluster.stored);
  },
  async eviction(cluster) {
    const limit = Math.floor(0.9 * await cluster.dataBytes());
    await cluster.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", limit);
    await cluster.until(async () => await cluster.dataBytes() <= 1.01 * limit);
    await cluster.call("CONFIG", "SET", "maxmemory", 0);
    cluster.stored = await cluster.countKeys();
  },
  async join(cluster) {
    await cluster.watch(cluster.launch("e"));
    await cluster.untilKeys(cluster.stored);
  },
  async "keep-together"(cluster) {
    await cluster.operate("keep-together key:0:");
    await cluster.untilKeys(cluster.stored);
  },
  async expiry(cluster) {
    const count = cluster.keys / 10;
    // All get the same time: about when the last one is sent.
    const time = String(Date.now() + Math.ceil(count / 50));
    cluster.stored -= await cluster.write(
      count,
      (indexes) => indexes.map((index) => ["PEXPIREAT", keyOf(index), time]),
    );
    await cluster.untilKeys(cluster.stored);
  },
  async flush(cluster) {
    await cluster.call("FLUSHALL");
    assert(Number(await cluster.call("DBSIZE")) <= PROBE_KEYS, "keys are left after FLUSHALL");
    await cluster.untilKeys(0);
  },
  async collection(cluster) {
    for (const add of collections) await cluster.write(cluster.keys / 10, add);
    cluster.hasCollections = true;
    await steps.compaction!(cluster);
    await cluster.operate("backup collections.rdb");
    // A further rack gets a copy of all keys.
    await cluster.watch(cluster.launch("f", "--rack", "extra"));
  },
};
export const lifeSteps: readonly string[] = Object.keys(steps);

async function measure(keys: number, names: readonly string[], stop: AbortSignal, table: SampleTable): Promise<void> {
  await using machines = new RealCluster();
  const cluster = new Cluster(machines, keys, stop);
  const sampler = setInterval(() => cluster.sampleMemory(), POLL_MS);
  try {
    await machines.explain(async () => {
      await Promise.all(["a", "b", "c"].map((letter) => cluster.watch(cluster.launch(letter))));
      await cluster.first.reports("healthy: dc1 has 3 nodes and 3 copies of each key");
      for (const name of names) {
        stop.throwIfAborted();
        cluster.resetFigures();
        const startedAt = performance.now();
        await steps[name]!(cluster);
        await cluster.drain();
        const { waitMs, errors, megabytes } = cluster.figures;
        const seconds = (performance.now() - startedAt) / 1000;
        const figures = { "longest wait, ms": waitMs, errors, "time, s": seconds, "largest node, MB": megabytes };
        table.add([keys.toLocaleString("en-US"), name], figures);
        console.error(`${keys} keys, ${name}: ${seconds.toFixed(1)} s`);
      }
    });
  } catch (error) {
    if (!stop.aborted) throw error;
  } finally {
    clearInterval(sampler);
  }
}

export async function benchLife(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  const counts = flags.keys.length > 0 ? flags.keys : flags.quick ? [QUICK_KEYS] : KEY_COUNTS;
  const names = lifeSteps.filter((name) => name === "load" || flags.steps.length === 0 || flags.steps.includes(name));
  const table = new SampleTable(["keys", "step"]);
  for (const keys of counts) {
    for (let round = 0; round < flags.rounds && !stop.aborted; round++) await measure(keys, names, stop, table);
  }
  return table.toString();
}
