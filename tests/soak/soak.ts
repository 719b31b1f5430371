/** Runs the cluster of the production checklist under a steady load, with a fault now and then. Linux only. */
import { readdirSync, statSync } from "node:fs";
import { Cluster, type ClusterNode } from "../../conf/tools/torture/cluster.ts";
import { sleep } from "../../core/system/clock.ts";
import { residentMb } from "../bench/process_usage.ts";
import { Applications } from "./applications.ts";
import { DATACENTERS, soakFaults, soakLayout } from "./layout.ts";
import { type Level, levelsOf, type Sample } from "./levels.ts";

const MB = 1024 * 1024;
/** The cache fills this within five minutes. The queue's keys don't expire, so they aren't evicted. */
const SETTINGS = ["maxmemory=32mb", "maxmemory-policy=volatile-lru"];
/** A period begins with one step of a fault. Each further step ends with a sample. */
const PERIOD_STEPS = 10;

export interface SoakOptions {
  readonly durationMs: number;
  readonly datacenters: number;
  readonly nodesPerRack: number;
  /** For the nodes' logs and data. */
  readonly folder: string;
  print(line: string): void;
}
export interface SoakResults {
  /** By the name of the node. */
  readonly levels: ReadonlyMap<string, readonly Level[]>;
  readonly counts: Readonly<Record<string, number>>;
  readonly problems: readonly string[];
}

/** Throws if a node ends, or doesn't recover. */
export async function soak(options: SoakOptions): Promise<SoakResults> {
  const { durationMs, datacenters, nodesPerRack, folder, print } = options;
  await using stack = new AsyncDisposableStack();
  const layout = await soakLayout(datacenters, nodesPerRack);
  const cluster = new Cluster(layout, folder, ({ name }, reason) => print(`${name} ended with ${reason}`));
  stack.defer(() => cluster.stop());
  await cluster.form();
  const nodes = [...cluster.members];
  for (const setting of SETTINGS) await cluster.runCommand(nodes[0]!, ["config", "set", setting]);
  if (datacenters > 1) await cluster.runCommand(nodes[0]!, ["home", "bull:", DATACENTERS[0]]);
  const applications = new Applications(cluster);
  stack.defer(() => applications.stop());
  const { counts, problems } = applications;

  const samples = nodes.map((): Sample[] => []);
  // Each third of the run has one period for each fault.
  const faults = soakFaults(datacenters);
  const stepMs = durationMs / (3 * faults.length * PERIOD_STEPS);
  for (let third = 0; third < 3; third++) {
    const before = new Map(Object.entries(counts));
    for (const [period, fault] of faults.entries()) {
      const node = nodes[(third + period) % nodes.length]!;
      print(fault.describe(node));
      await fault.inject(cluster, node, sleep(stepMs));
      await cluster.awaitReplicas();
      for (const node of nodes) applications.takeLatencies(node);
      for (let step = 1; step < PERIOD_STEPS; step++) {
        await sleep(stepMs);
        for (const [i, node] of nodes.entries()) {
          samples[i]!.push(await measure(node, applications.takeLatencies(node)));
        }
      }
      for (const [i, { name }] of nodes.entries()) print(`  ${name}: ${describe(samples[i]!.at(-1)!)}`);
    }
    for (const [name, count] of Object.entries(counts)) {
      if (count === before.get(name)) problems.add(`no ${name} for a third of the run`);
    }
  }

  await applications.stop();
  await cluster.awaitReplicas();
  await cluster.waitFor("the counter wasn't right", nodes, () => applications.findWrongCount());
  const { problem, different_keys } = await cluster.verify();
  if (problem !== null || different_keys > 0) problems.add(problem ?? `${different_keys} keys differ between replicas`);
  return {
    levels: new Map(nodes.map(({ name }, i) => [name, levelsOf(samples[i]!)])),
    counts,
    problems: [...problems],
  };
}

async function measure(
  { admin, process: { pid }, files: { disk } }: ClusterNode,
  latencies: number[],
): Promise<Sample> {
  const metrics = await admin.getText("/metrics");
  // A compaction can delete a file after it was listed.
  const sizes = readdirSync(disk, { recursive: true, encoding: "utf8" })
    .map((name) => statSync(`${disk}/${name}`, { throwIfNoEntry: false })?.size ?? 0);
  const sorted = latencies.toSorted((a, b) => a - b);
  const percentile = (share: number) => sorted[Math.floor(share * sorted.length)] ?? NaN;
  return {
    "resident memory, MB": residentMb(pid!),
    "JavaScript heap, MB": Number(/^dynomite_heap_bytes\S* (\S+)/m.exec(metrics)?.[1]) / MB,
    "size of files, MB": sizes.reduce((sum, size) => sum + size, 0) / MB,
    "files": sizes.length,
    "file descriptors": readdirSync(`/proc/${pid}/fd`).length,
    "median latency, ms": percentile(0.5),
    "99th percentile, ms": percentile(0.99),
  };
}

function describe(sample: Sample): string {
  return Object.entries(sample).map(([figure, value]) => `${figure} ${Math.round(value)}`).join("; ");
}
