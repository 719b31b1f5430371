/** One worker beside two, with plain and with cluster clients, and what follows from that for more cores. */
import { CertificateFolder, TestAuthority } from "../support/certificates.ts";
import { Machine } from "../support/cluster/machine.ts";
import { workerPids } from "../support/cluster/workers.ts";
import { freePorts, until } from "../support/program.ts";
import { RespClient } from "../support/resp_client.ts";
import { runTool } from "../support/run_tool.ts";
import { median } from "./estimate.ts";
import type { BenchFlags } from "./main.ts";
import { cpuTimeUs } from "./process_usage.ts";

interface Work {
  readonly name: string;
  readonly depth: number;
  readonly requests: number;
  /** `KEY` stands for one of many keys. */
  readonly command: readonly string[];
  /** Creates the keys. */
  readonly setUp?: readonly string[];
  readonly usesTls?: boolean;
}

const set = ["SET", "KEY", "xxx"];
const script = "local n = 0 for i = 1, 2000 do n = n + i end return redis.call('INCRBY', KEYS[1], n % 7)";
const works: readonly Work[] = [
  { name: "GET", depth: 1, requests: 60_000, command: ["GET", "KEY"], setUp: set },
  { name: "GET", depth: 16, requests: 800_000, command: ["GET", "KEY"], setUp: set },
  { name: "SET", depth: 16, requests: 800_000, command: set },
  { name: "GET, TLS", depth: 16, requests: 1_200_000, command: ["GET", "KEY"], setUp: set, usesTls: true },
  {
    name: "LRANGE_100",
    depth: 16,
    requests: 60_000,
    command: ["LRANGE", "KEY", "0", "99"],
    setUp: [
      "EVAL",
      "for i = 1, 100 - redis.call('LLEN', KEYS[1]) do redis.call('RPUSH', KEYS[1], 'xxx') end",
      "1",
      "KEY",
    ],
  },
  { name: "script", depth: 16, requests: 24_000, command: ["EVAL", script, "1", "KEY"] },
];
const contenders = [
  { name: "one worker", workers: 1, isCluster: false },
  { name: "two workers", workers: 2, isCluster: false },
  { name: "two workers, cluster clients", workers: 2, isCluster: true },
] as const;
const KEYS = 200;
const moreCores = [4, 16, 64];

interface Started {
  readonly port: number;
  readonly tlsPort: number;
  readonly pids: readonly number[];
}
type Tls = ReturnType<CertificateFolder["write"]>;

async function start(machine: Machine, workers: number, tls: Tls): Promise<Started> {
  const [port, tlsPort] = [freePorts(3), freePorts(3)];
  await machine.startWith({
    ...{ workers, listen: `127.0.0.1:${port}`, listen_tls: `127.0.0.1:${tlsPort}` },
    ...{ tls_cert_file: tls.tlsCertFile, tls_key_file: tls.tlsKeyFile },
    ...{ redis_cluster: true, redis_cluster_port_offset: 1, hash: "redis_slots" },
  });
  using client = await RespClient.connect(port);
  const isMapped = async () => (await client.call("CLUSTER", "INFO")).text.includes(`known_nodes:${workers}\r`);
  await until("all workers are in the map", isMapped);
  return { port, tlsPort, pids: [machine.process.pid, ...workerPids(machine, 1), ...workerPids(machine, 2)] };
}

/** Returns the requests per second, and the CPU time of all processes of the machine per request. */
async function measure({ port, tlsPort, pids }: Started, isCluster: boolean, work: Work, tls: Tls) {
  const { depth, requests, command, usesTls } = work;
  // For a cluster, redis-benchmark replaces `{tag}` by one that belongs to the node.
  const key = `${work.name}${isCluster ? "{tag}" : ""}:__rand_int__`;
  const cpuUs = () => pids.reduce((sum, pid) => sum + cpuTimeUs(pid), 0);
  const before = cpuUs();
  const args = [
    ...usesTls ? ["-p", tlsPort, "--tls", "--cacert", tls.authorities] : ["-p", port],
    ...["-n", requests, "-c", 50, "-P", depth, "-r", KEYS, "--csv", ...isCluster ? ["--cluster"] : []],
    ...command.map((word) => word === "KEY" ? key : word),
  ];
  const startedAt = performance.now();
  const { stdout, stderr } = await runTool("redis-benchmark", args.map(String), "", 120_000);
  if (!/^"[A-Z]/m.test(stdout)) throw new Error(`redis-benchmark gave no result: ${stdout}${stderr}`);
  // With a cluster, its own rate includes a wait of up to 250 ms; this one the start of the program, too.
  return { rate: requests * 1000 / (performance.now() - startedAt), cpuUs: (cpuUs() - before) / requests };
}

const formatRate = (rate: number) => Number(rate.toPrecision(3)).toLocaleString("en-US");

/**
 * Requests per second if each core runs a worker, and clients run elsewhere. Two workers forward half of the requests of
 * plain clients, and N workers all but one in N.
 */
function project(cores: number, [oneUs, plainUs, clusterUs]: readonly number[]): string {
  const forwardUs = 2 * Math.max(0, plainUs! - oneUs!);
  const costsUs = [oneUs! + forwardUs * (cores - 1) / cores, clusterUs!];
  return costsUs.map((us) => formatRate(cores * 1e6 / us)).join(" | ");
}

export async function benchWorkers(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  await using folder = new CertificateFolder();
  const tls = folder.write("node", await (await TestAuthority.create()).issue());
  await using one = new Machine();
  await using two = new Machine();
  const started = [await start(one, 1, tls), await start(two, 2, tls)];
  const measured = [
    "| command | load | clients of | requests/s | of one worker | CPU us | of one worker |",
    "| --- | --- | --- | --: | --: | --: | --: |",
  ];
  const projected = [
    `| command | load | ${moreCores.map((cores) => `${cores} cores: plain | cluster`).join(" | ")} |`,
    `| --- | --- |${" --: | --: |".repeat(moreCores.length)}`,
  ];
  const report = () =>
    `${
      measured.join("\n")
    }\n\nCalculated from the CPU times, not measured: requests per second with a worker on each ` +
    "core and the clients on other machines. They are upper limits, because more workers forward smaller batches.\n\n" +
    `${projected.join("\n")}\n`;
  for (const work of works) {
    const load = `50x${work.depth}`;
    if (flags.loads.length > 0 && !flags.loads.includes(load)) continue;
    if (flags.commands.length > 0 && !flags.commands.some((part) => work.name.includes(part))) continue;
    const requests = flags.quick ? 800 : Math.ceil(work.requests * flags.scale);
    const results = contenders.map(() => [] as Awaited<ReturnType<typeof measure>>[]);
    try {
      // Round 0 creates the keys, and warms up.
      for (let round = 0; round <= flags.rounds; round++) {
        for (const [i, { workers, isCluster }] of contenders.entries()) {
          const run = (changes: Partial<Work>) =>
            measure(started[workers - 1]!, isCluster, { ...work, ...changes }, tls);
          if (round === 0 && work.setUp !== undefined) await run({ command: work.setUp, requests: 40 * KEYS });
          if (round > 0) results[i]!.push(await run({ requests }));
          else if (!flags.quick) await run({ requests });
          stop.throwIfAborted();
        }
      }
    } catch (error) {
      // The signal may have ended redis-benchmark, too.
      if (stop.aborted) break;
      throw error;
    }
    const rates = results.map((rounds) => median(rounds.map(({ rate }) => rate)));
    const times = results.map((rounds) => median(rounds.map(({ cpuUs }) => cpuUs)));
    for (const [i, { name }] of contenders.entries()) {
      const ratios = [rates, times].map((values) => (values[i]! / values[0]!).toFixed(2));
      const cells = [work.name, load, name, formatRate(rates[i]!), ratios[0], times[i]!.toFixed(2), ratios[1]];
      measured.push(`| ${cells.join(" | ")} |`);
      console.error(measured.at(-1));
    }
    projected.push(`| ${work.name} | ${load} | ${moreCores.map((cores) => project(cores, times)).join(" | ")} |`);
  }
  return report();
}
