/** BullMQ with its defaults on three racks of two nodes: its jobs per second before and after `keep-together`. */
import { ProcessCluster } from "../support/process_cluster.ts";
import { until } from "../support/program.ts";
import { median } from "./estimate.ts";
import type { BenchFlags } from "./main.ts";

const JOBS = 500;
const CONCURRENCY = 20;

export async function benchKeepTogether(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  const locations = Array.from({ length: 6 }, (_, i) => ({ rack: `rack${i >> 1}`, tokens: [i % 2 * 2 ** 31] }));
  await using cluster = await ProcessCluster.start(locations, ["write_consistency: dc_quorum"]);
  const jobs = flags.quick ? 10 : Math.ceil(JOBS * flags.scale);
  const rates = { before: [] as number[], after: [] as number[] };
  // Round 0 warms up.
  for (let round = flags.quick ? 1 : 0; round <= flags.rounds && !stop.aborted; round++) {
    const name = `mail${round}`;
    const before = await measure(cluster, name, jobs);
    const { status, body } = await cluster.fetch(0, `/keep_together/add?prefix=bull:${name}:`);
    if (status !== 200) throw new Error(body);
    await until(
      "the keys have moved",
      async () => !(await cluster.fetch(0, "/keep_together")).body.includes("gathering"),
    );
    const after = await measure(cluster, name, 5 * jobs);
    if (round === 0) continue;
    rates.before.push(before);
    rates.after.push(after);
  }
  const rows = Object.entries(rates).map(([when, all]) =>
    `| ${when} | ${Math.round(median(all)).toLocaleString("en-US")} |`
  );
  return ["| keep-together | jobs/s |", "| --- | --: |", ...rows, ""].join("\n");
}

/** Adds jobs at one node while a worker at another one runs them. */
async function measure({ nodes }: ProcessCluster, name: string, jobs: number): Promise<number> {
  const { Queue, Worker } = await import("bullmq");
  const at = (node: number) => ({ connection: { host: nodes[node]!.host, port: nodes[node]!.port } });
  const queue = new Queue(name, at(0));
  const worker = new Worker(name, () => Promise.resolve(), { ...at(3), concurrency: CONCURRENCY });
  try {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    let left = jobs;
    worker.on("completed", () => --left === 0 && resolve()).on("error", reject);
    await worker.waitUntilReady();
    const startedAt = performance.now();
    await Promise.all([promise, ...Array.from({ length: jobs }, (_, n) => queue.add("job", { n }))]);
    return jobs / (performance.now() - startedAt) * 1000;
  } finally {
    await Promise.all([queue.close(), worker.close()]);
  }
}
