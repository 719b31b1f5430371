/** Cluster clients, which send each request to the node that runs it, beside plain ones, which use one node. */
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import type { RealCluster } from "../support/cluster/real_cluster.ts";
import { until } from "../support/program.ts";
import { runTool } from "../support/run_tool.ts";
import { median } from "./estimate.ts";
import type { BenchFlags } from "./main.ts";
import { cpuTimeUs } from "./process_usage.ts";

const layouts = [
  { name: "one node", racks: 1, nodes: 1 },
  { name: "a rack of two nodes", racks: 1, nodes: 2 },
  { name: "three racks of two nodes", racks: 3, nodes: 2 },
] as const;
const loads = [{ clients: 50, depth: 1, requests: 50_000 }, { clients: 50, depth: 16, requests: 300_000 }] as const;
const options = ["redis_cluster: true", "redis_cluster_port_offset: 700", "hash: redis_slots"];

function startLayout({ racks, nodes }: typeof layouts[number]): Promise<RealCluster> {
  const locations = Array.from({ length: racks * nodes }, (_, i) => ({
    rack: `rack${Math.floor(i / nodes)}`,
    tokens: [i % nodes * 2 ** 32 / nodes],
  }));
  return startConfiguredCluster(locations, [...options, "write_consistency: dc_quorum"]);
}

/** Returns the requests per second, and the CPU time of all nodes per request. */
export async function measure({ nodes }: RealCluster, requests: number, args: readonly string[]) {
  const cpuUs = () => nodes.reduce((sum, { pid }) => sum + cpuTimeUs(pid!), 0);
  const before = cpuUs();
  const target = ["-h", nodes[0]!.host, "-p", String(nodes[0]!.port), "-n", String(requests), "-r", "10000", "--csv"];
  const { stdout, stderr } = await runTool("redis-benchmark", [...target, ...args], "", 120_000);
  const rate = /^"[A-Z]+","([^"]+)"/m.exec(stdout)?.[1];
  if (rate === undefined) throw new Error(`redis-benchmark gave no result: ${stdout}${stderr}`);
  return { rate: Number(rate), cpuUs: (cpuUs() - before) / requests };
}

export async function benchClusterClients(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  const isWanted = (name: string, wanted: readonly string[]) =>
    wanted.length === 0 || wanted.some((part) => name.includes(part));
  const lines = [
    "| nodes | load | command | plain: requests/s | CPU us | cluster: requests/s | CPU us |",
    "| --- | --- | --- | --: | --: | --: | --: |",
  ];
  for (const layout of layouts.filter(({ name }) => isWanted(name, flags.contenders))) {
    await using cluster = await startLayout(layout);
    await until("all nodes are in the map", async () => {
      using client = await cluster.node(0).connect();
      return (await client.call("CLUSTER", "INFO")).text.includes(`known_nodes:${cluster.nodes.length}\r`);
    });
    // redis-benchmark refuses a cluster with one master.
    const modes = layout.nodes === 1 ? [[]] : [[], ["--cluster"]];
    for (const { clients, depth, requests } of loads) {
      if (flags.loads.length > 0 && !flags.loads.includes(`${clients}x${depth}`)) continue;
      for (const command of ["SET", "GET"].filter((name) => isWanted(name, flags.commands))) {
        const count = flags.quick ? 800 : Math.ceil(requests * flags.scale);
        const args = ["-c", String(clients), "-P", String(depth), "-t", command];
        const results = modes.map(() => [] as Awaited<ReturnType<typeof measure>>[]);
        // Round 0 warms up.
        for (let round = flags.quick ? 1 : 0; round <= flags.rounds; round++) {
          for (const [i, mode] of modes.entries()) {
            const result = await measure(cluster, count, [...args, ...mode]).catch((error) => {
              // The signal may have ended redis-benchmark, too.
              if (!stop.aborted) throw error;
            });
            if (result === undefined || stop.aborted) return `${lines.join("\n")}\n`;
            if (round > 0) results[i]!.push(result);
          }
        }
        const [plain, direct = " | "] = results.map((rounds) => {
          const rate = Math.round(median(rounds.map(({ rate }) => rate))).toLocaleString("en-US");
          return `${rate} | ${median(rounds.map(({ cpuUs }) => cpuUs)).toFixed(2)}`;
        });
        lines.push(`| ${layout.name} | ${clients}x${depth} | ${command} | ${plain} | ${direct} |`);
        console.error(lines.at(-1));
      }
    }
  }
  return `${lines.join("\n")}\n`;
}
