/** What `atomic_commands` costs on three racks of two nodes, without conflicts. */
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import type { RealCluster } from "../support/cluster/real_cluster.ts";
import { median } from "./estimate.ts";
import type { BenchFlags } from "./main.ts";
import { cpuTimeUs } from "./process_usage.ts";
import { runClient, type Step } from "./transactions.ts";

const VALUE = "x".repeat(32);
const keysOf = (client: number, kind = "key") => Array.from({ length: 10 }, (_, i) => `${kind}:${client}:${i * 7919}`);
const mset = (client: number) => ["MSET", ...keysOf(client).flatMap((key) => [key, VALUE])];
const jobs = (client: number, queues: readonly string[]): Step => ({
  requests: keysOf(client, "job").flatMap((
    job,
    i,
  ) => [["HSET", job, "f", VALUE], ["RPUSH", queues[i % queues.length]!, job]]),
  replyLines: 20,
});

const loads: Readonly<Record<string, (client: number) => Step>> = {
  "MGET of 10 keys": (client) => ({ requests: [["MGET", ...keysOf(client)]], replyLines: 21 }),
  "MSET of 10 keys": (client) => ({ requests: [mset(client)], replyLines: 1 }),
  "10 times SET": (client) => ({ requests: keysOf(client).map((key) => ["SET", key, VALUE]), replyLines: 10 }),
  "10 times HSET and RPUSH, one queue": (client) => jobs(client, ["queue"]),
  "10 times HSET and RPUSH, 10 queues": (client) => jobs(client, keysOf(client, "queue")),
};
const sizes = [{ clients: 50, count: 10_000 }, { clients: 1, count: 1_000 }] as const;

async function start(isAtomic: boolean): Promise<RealCluster> {
  const locations = Array.from({ length: 6 }, (_, i) => ({ rack: `rack${i >> 1}`, tokens: [i % 2 * 2 ** 31] }));
  const options = ["read_consistency: dc_quorum", "write_consistency: dc_quorum", `atomic_commands: ${isAtomic}`];
  return await startConfiguredCluster(locations, options);
}

/** Returns the CPU time of all nodes for one step, in µs. */
async function measure({ nodes }: RealCluster, steps: readonly Step[], count: number): Promise<number> {
  const cpuUs = () => nodes.reduce((sum, { pid }) => sum + cpuTimeUs(pid!), 0);
  const before = cpuUs();
  let left = count;
  await Promise.all(steps.map(async (step) => {
    using connection = await Deno.connect({ hostname: nodes[0]!.host, port: nodes[0]!.port });
    await runClient(connection, [step], 1, () => left-- > 0, []);
  }));
  return (cpuUs() - before) / count;
}

export async function benchAtomic(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  await using split = await start(false);
  await using atomic = await start(true);
  for (const cluster of [split, atomic]) {
    using client = await cluster.node(0).connect();
    await client.pipeline(Array.from({ length: sizes[0].clients }, (_, i) => mset(i)));
  }
  const lines = ["| request or pipeline | clients | off: CPU us | on | ratio |", "| --- | --: | --: | --: | --: |"];
  for (const [name, stepOf] of Object.entries(loads)) {
    for (const { clients, count } of sizes) {
      const steps = Array.from({ length: clients }, (_, i) => stepOf(i));
      const samples = [split, atomic].map((cluster) => ({ cluster, cpuUs: [] as number[] }));
      // Round 0 warms up.
      for (let round = flags.quick ? 1 : 0; round <= flags.rounds; round++) {
        for (const { cluster, cpuUs } of samples) {
          if (stop.aborted) return `${lines.join("\n")}\n`;
          const measured = await measure(cluster, steps, flags.quick ? 50 : Math.ceil(count * flags.scale));
          if (round > 0) cpuUs.push(measured);
        }
      }
      const [off, on] = samples.map(({ cpuUs }) => median(cpuUs)) as [number, number];
      lines.push(`| ${name} | ${clients} | ${Math.round(off)} | ${Math.round(on)} | ${(on / off).toFixed(1)} |`);
      console.error(lines.at(-1));
    }
  }
  return `${lines.join("\n")}\n`;
}
