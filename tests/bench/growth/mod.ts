/**
 * Each application runs on a cluster with `--host` of its own, which grows from three nodes to four and six under
 * load, without any command. A cache shares the cluster.
 */
import { existsSync } from "node:fs";
import { count } from "../../../core/lib/amounts.ts";
import type { GroupsBody, OwnerBody, TopologyBody } from "../../../core/reports/admin_bodies.ts";
import { sleep } from "../../../core/system/clock.ts";
import type { Machine } from "../../support/cluster/machine.ts";
import { RealCluster } from "../../support/cluster/real_cluster.ts";
import { until } from "../../support/program.ts";
import type { BenchFlags } from "../main.ts";
import { cpuTimeUs } from "../process_usage.ts";
import { type Application, applications, FLOW_JOBS, type Running } from "./applications.ts";

const SIZES = [3, 4, 6];
/** New nodes compile their code meanwhile. At least the first time has to suffice for learning the groups. */
const WARM_UP_MS = 12_000;
const MEASURE_MS = 20_000;
const BATCH_JOBS = 5 * FLOW_JOBS;
/** The most jobs that are unfinished, besides a backlog. */
const WINDOW_JOBS = 200;
/** Unfinished jobs count as lost when none has run for this long. */
const LOST_MS = 30_000;
const JOIN_MS_MAX = 600_000;
const CACHE_KEYS = 10_000;

export async function benchGrowth(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  const rates = [
    "| application | nodes | jobs/s | CPU us per job, all nodes | ratio | cross-shard requests |",
    "| --- | --: | --: | --: | --: | --: |",
  ];
  const totals = ["| application | jobs | lost | cache: off even shares | groups |", "| --- | --: | --: | --: | --- |"];
  for (const application of applications) {
    const { name, needs } = application;
    if (stop.aborted || (flags.contenders.length > 0 && !flags.contenders.some((part) => name.includes(part)))) {
      continue;
    }
    if (needs !== undefined && !existsSync(needs)) {
      console.error(`skipping ${name}: ${needs} is missing`);
      continue;
    }
    await using machines = new RealCluster();
    const { stages, jobs, lost, deviation, groups } = await machines.explain(() =>
      grow(machines, application, flags, stop)
    );
    for (const { nodes, rate, us, spanning } of stages) {
      rates.push(
        `| ${name} | ${nodes} | ${count(rate)} | ${count(us)} | ${(us / stages[0]!.us).toFixed(2)} | ${
          count(spanning)
        } |`,
      );
    }
    totals.push(`| ${name} | ${count(jobs)} | ${count(lost)} | ${(100 * deviation).toFixed(1)}% | ${groups} |`);
  }
  return [...rates, "", ...totals, ""].join("\n");
}

/** Adds jobs as fast as they are done. */
class Load {
  added = 0;
  readonly unfinished = new Set<number>();

  constructor(readonly backlog: number) {}

  get done(): number {
    return this.added - this.unfinished.size;
  }
  async addBatch(running: Running): Promise<void> {
    const jobs = Array.from({ length: BATCH_JOBS }, () => this.added++);
    for (const job of jobs) this.unfinished.add(job);
    await running.add(jobs);
  }
  async during(running: Running, work: Promise<unknown>): Promise<void> {
    let isOver = false;
    const keepAdding = async () => {
      while (!isOver) await (this.unfinished.size < this.backlog + WINDOW_JOBS ? this.addBatch(running) : sleep(2));
    };
    await Promise.all([work.finally(() => isOver = true), keepAdding()]);
  }
  async drain(): Promise<void> {
    for (let [done, since] = [this.done, performance.now()]; this.unfinished.size > 0; await sleep(50)) {
      if (this.done > done) [done, since] = [this.done, performance.now()];
      else if (performance.now() - since > LOST_MS) return;
    }
  }
}

async function grow(machines: RealCluster, application: Application, flags: BenchFlags, stop: AbortSignal) {
  const scale = flags.quick ? 0.01 : flags.scale;
  const secret = crypto.randomUUID();
  await growTo(machines, SIZES[0]!, secret);
  const [first, second] = machines.nodes as [Machine, Machine];
  using cache = await first.connect();
  const cacheKeys = Array.from({ length: CACHE_KEYS }, (_, i) => `cache:${i}`);
  await cache.pipeline(cacheKeys.map((key) => ["SET", key, "x".repeat(100)]));
  const useCache = async (ms: number) => {
    for (let i = 0, end = performance.now() + ms; performance.now() < end; i = (i + 10) % CACHE_KEYS) {
      await Promise.all([cache.call("MGET", ...cacheKeys.slice(i, i + 10)), sleep(20)]);
    }
  };
  const load = new Load((application.backlog ?? 0) * Math.min(1, scale));
  const onDone = (job: number) => load.unfinished.delete(job);
  await using running = await application.start({ producer: first.port, worker: second.port, onDone });
  while (load.added < load.backlog) await load.addBatch(running);
  running.startWorkers();
  await load.during(running, until("the first job has run", () => load.done > 0));

  const read = () => ({
    at: performance.now(),
    done: load.done,
    us: machines.nodes.reduce((sum, { pid }) => sum + cpuTimeUs(pid!), 0),
  });
  const stages = [];
  for (const nodes of flags.nodes.length > 0 ? flags.nodes : SIZES) {
    if (stop.aborted) break;
    const spanningBefore = await countSpanning(machines.nodes);
    await load.during(running, growTo(machines, nodes, secret));
    await load.during(running, useCache(WARM_UP_MS * (stages.length > 0 || flags.quick ? scale : Math.max(1, scale))));
    const before = read();
    await load.during(running, sleep(MEASURE_MS * scale));
    const after = read();
    const jobs = after.done - before.done;
    const spanning = await countSpanning(machines.nodes) - spanningBefore;
    stages.push({ nodes, rate: 1000 * jobs / (after.at - before.at), us: (after.us - before.us) / jobs, spanning });
    console.error(
      `${application.name}: ${nodes} nodes, ${count(stages.at(-1)!.us)} us per job, ${
        count(spanning)
      } cross-shard requests`,
    );
  }
  await load.drain();
  if (load.unfinished.size > 0) {
    for (const { name, output } of machines.nodes) console.error(`---- ${name}\n${output}`);
  }
  const { automatic } = await fetchJson<GroupsBody>(first, "/keep_together");
  const groups = automatic!.groups.map(({ name }) => `\`${name}\``).join("; ");
  return {
    stages,
    jobs: load.added,
    lost: load.unfinished.size,
    deviation: await measureCache(first, cacheKeys),
    groups,
  };
}

async function growTo(machines: RealCluster, nodes: number, secret: string): Promise<void> {
  while (machines.nodes.length < nodes) {
    const join = machines.nodes.length === 0 ? "" : " --join a.example";
    const machine = machines.get(String.fromCharCode(97 + machines.nodes.length));
    await machine.start(`--host ${machine.name} --data node.db --secret ${secret}${join}`).says("to add a node");
    await until(`${machine.name} has its keys`, () => sleep(200).then(() => machine.isReady()), JOIN_MS_MAX);
  }
}

/** By how much a node's share of the keys deviates most from an even share of its rack, as a fraction. */
async function measureCache(machine: Machine, keys: readonly string[]): Promise<number> {
  const sample = keys.filter((_, i) => i % 7 === 0);
  const counts = new Map<number, number>();
  for (const key of sample) {
    const { owners } = await fetchJson<OwnerBody>(machine, `/owner?key=${key}`);
    for (const { port } of owners) counts.set(port, (counts.get(port) ?? 0) + 1);
  }
  const { racks } = (await fetchJson<TopologyBody>(machine, "/topology")).datacenters[0]!;
  const shares = racks.flatMap(({ nodes }) =>
    nodes.map(({ port }) => (counts.get(port) ?? 0) * nodes.length / sample.length)
  );
  return Math.max(...shares.map((share) => Math.abs(share - 1)));
}
async function countSpanning(machines: readonly Machine[]): Promise<number> {
  const stats = await Promise.all(machines.map((machine) => fetchJson(machine, "/info")));
  return stats.reduce((sum: number, one) => sum + Number(/"spanning_requests":(\d+)/.exec(JSON.stringify(one))![1]), 0);
}
async function fetchJson<T>(machine: Machine, path: string): Promise<T> {
  return JSON.parse((await machine.fetch(path)).body);
}
