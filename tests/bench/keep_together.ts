/** BullMQ with its defaults on three racks of two nodes: its jobs per second before and after `keep-together`. */
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { until } from "../support/program.ts";
import { runJobs } from "./bullmq_jobs.ts";
import type { BenchFlags } from "./main.ts";
import { SampleTable } from "./sample_table.ts";

const JOBS = 500;

export async function benchKeepTogether(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  const locations = Array.from({ length: 6 }, (_, i) => ({ rack: `rack${i >> 1}`, tokens: [i % 2 * 2 ** 31] }));
  await using cluster = await startConfiguredCluster(locations, ["write_consistency: dc_quorum"]);
  const jobs = flags.quick ? 10 : Math.ceil(JOBS * flags.scale);
  const measure = (name: string, count: number) => runJobs(name, count, cluster.node(0), cluster.node(3));
  const table = new SampleTable(["keep-together"]);
  // Round 0 warms up.
  for (let round = flags.quick ? 1 : 0; round <= flags.rounds && !stop.aborted; round++) {
    const name = `mail${round}`;
    const before = await measure(name, jobs);
    const { status, body } = await cluster.node(0).fetch(`/keep_together/add?prefix=bull:${name}:`);
    if (status !== 200) throw new Error(body);
    await until(
      "the keys have moved",
      async () => !(await cluster.node(0).fetch("/keep_together")).body.includes("gathering"),
    );
    const after = await measure(name, 5 * jobs);
    if (round === 0) continue;
    table.add(["before"], { "jobs/s": before });
    table.add(["after"], { "jobs/s": after });
  }
  return table.toString();
}
