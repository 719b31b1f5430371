/**
 * `deno task bench ordered`: the cost of `replication: ordered`. For each number of racks and each engine, two clusters
 * run at the same time, one of them with `leaderless`, or of the baseline. Each command is measured on one right after
 * the other, through the node that is the primary and through another one. The report gives the ratio of each cell.
 *
 * With a baseline, each round starts both clusters again: V8 optimizes the same code differently in each process.
 */
import { sleep } from "../../core/system/clock.ts";
import { freePort } from "../support/program.ts";
import { startRedis } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { baselineLauncher, type Launcher, ownLauncher, startNode } from "./contenders.ts";
import { median } from "./estimate.ts";
import type { BenchFlags } from "./main.ts";
import { cpuTimeUs } from "./process_usage.ts";
import { commands, type Load } from "./redis_benchmark.ts";

const RACKS = [2, 3];
type Engine = "embedded" | "Redis";
const ENGINES: readonly Engine[] = ["embedded", "Redis"];
const LEVELS = ["dc_one", "dc_quorum"];
const COMMANDS = ["SET", "INCR", "GET"];
/** `requests` take about 2 s. */
const LOADS = [
  { name: "50 clients", clients: 50, depth: 1, requests: 50_000 },
  { name: "50 clients, 16 deep", clients: 50, depth: 16, requests: 120_000 },
];
/** The clusters that are compared: `ordered` of this checkout with the other one. */
const SIDES = ["other", "ordered"] as const;
type Side = typeof SIDES[number];
/** Before the measurements of each level, as a multiple of `requests`. */
const WARM_UP = 2;
const QUICK_REQUESTS = 300;

interface Node {
  readonly port: number;
  readonly statsPort: number;
  readonly pid: number;
}

interface Cell {
  readonly title: string;
  readonly command: string;
  readonly requestsPerSecond: Record<Side, number[]>;
  /** CPU time per request of all nodes together. */
  readonly cpuUs: Record<Side, number[]>;
}

async function startCluster(
  launcher: Launcher,
  replication: "leaderless" | "ordered",
  engine: Engine,
  racks: number,
  folder: string,
  stack: AsyncDisposableStack,
): Promise<Node[]> {
  const peers = Array.from({ length: racks }, (_, i) => ({ address: `127.0.0.${i + 1}:${freePort()}`, rack: i + 1 }));
  return await Promise.all(peers.map(async ({ address, rack }): Promise<Node> => {
    const server = engine === "embedded" ? "embedded" : `127.0.0.1:${stack.use(await startRedis()).port}:1`;
    const seeds = peers.filter((peer) => peer.rack !== rack).map((peer) => `"${peer.address}:rack${peer.rack}:dc1:0"`);
    const statsPort = freePort();
    const { port, pid } = stack.use(
      await startNode(
        launcher,
        folder,
        (port) =>
          `  datacenter: dc1
  rack: rack${rack}
  listen: 127.0.0.1:${port}
  dyn_listen: ${address}
  stats_listen: 127.0.0.1:${statsPort}
  tokens: '0'
  dyn_seeds: [${seeds.join(", ")}]
  servers: ["${server}"]
  replication: ${replication}
`,
      ),
    );
    return { port, statsPort, pid };
  }));
}

const TRIES = 300;
const PAUSE_MS = 100;

/** Waits until all nodes share a log. Returns them, the primary first. */
async function primaryFirst(nodes: readonly Node[]): Promise<Node[]> {
  for (let i = 0; i < TRIES; i++) {
    const led = await Promise.all(nodes.map(isPrimaryOfAll));
    if (led.every((isPrimary) => isPrimary !== undefined) && led.includes(true)) {
      const primary = nodes[led.indexOf(true)]!;
      return [primary, ...nodes.filter((node) => node !== primary)];
    }
    await sleep(PAUSE_MS);
  }
  throw new Error("the nodes don't share a log");
}
/** True for the primary. Undefined for a node that doesn't share its log with all others yet. */
async function isPrimaryOfAll({ statsPort }: Node, _: number, nodes: readonly Node[]): Promise<boolean | undefined> {
  const stats = `http://127.0.0.1:${statsPort}`;
  const { placements } = await (await fetch(`${stats}/topology`)).json();
  if (placements?.[0]?.replicas.length !== nodes.length) return undefined;
  return /^dynomite_placements_led.* 1$/m.test(await (await fetch(`${stats}/metrics`)).text());
}
/** The primary would move to the node that the clients use, but not while keys are watched. */
async function keepPrimary({ port }: Node, stack: AsyncDisposableStack): Promise<void> {
  const client = stack.use(await RespClient.connect(port));
  let isWanted = true;
  const watching = (async () => {
    for (; isWanted; await sleep(PAUSE_MS)) {
      await client.call("WATCH", "watched");
      await client.call("UNWATCH");
    }
  })();
  stack.defer(() => {
    isWanted = false;
    return watching;
  });
}
async function untilServing(nodes: readonly Node[]): Promise<void> {
  for (const { port } of nodes) {
    using client = await RespClient.connect(port);
    for (let i = 0; (await client.call("SET", "joined", "1")).type !== "+"; i++) {
      if (i === TRIES) throw new Error("a node refuses writes");
      await sleep(PAUSE_MS);
    }
  }
}

async function useLevel(nodes: readonly Node[], level: string): Promise<void> {
  for (const { port } of nodes) {
    using client = await RespClient.connect(port);
    await client.call("CONFIG", "SET", "read_consistency", level);
    await client.call("CONFIG", "SET", "write_consistency", level);
  }
}

export async function benchOrdered(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  const other = flags.baseline === undefined ? "leaderless" : "baseline";
  const cells = new Map<string, Cell>();
  const [starts, rounds] = flags.baseline === undefined ? [1, flags.rounds] : [flags.rounds, 1];
  for (const racks of RACKS) {
    for (const engine of ENGINES) {
      if (!isSelected(flags.contenders, clusterName(racks, engine))) continue;
      for (let start = 0; start < starts && !stop.aborted; start++) {
        await compareClusters(racks, engine, { ...flags, rounds }, cells, stop);
      }
    }
  }
  // An interrupted cell may have no figures.
  return reportOf([...cells.values()].filter(({ cpuUs }) => SIDES.every((side) => cpuUs[side].length > 0)), other);
}

const clusterName = (racks: number, engine: Engine) => `${racks} ${engine} racks`;

function isSelected(names: readonly string[], name: string): boolean {
  return names.length === 0 || names.some((part) => name.includes(part));
}

/** Starts both clusters, and adds what it measures to `cells`. */
async function compareClusters(
  racks: number,
  engine: Engine,
  flags: BenchFlags,
  cells: Map<string, Cell>,
  stop: AbortSignal,
): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir();
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const clusters = {} as Record<Side, Node[]>;
  for (const side of SIDES) {
    const isBaseline = side === "other" && flags.baseline !== undefined;
    const launcher = isBaseline ? baselineLauncher(flags.baseline!) : ownLauncher;
    const replication = side === "other" && !isBaseline ? "leaderless" : "ordered";
    const nodes = await startCluster(launcher, replication, engine, racks, folder, stack);
    await untilServing(nodes);
    clusters[side] = replication === "ordered" ? await primaryFirst(nodes) : nodes;
    if (replication === "ordered") await keepPrimary(nodes[0]!, stack);
  }
  const loads = LOADS.filter(({ clients, depth }) => isSelected(flags.loads, `${clients}x${depth}`));
  for (const level of LEVELS) {
    const names = COMMANDS.filter((command) => isSelected(flags.commands, `${level} ${command}`));
    for (const side of SIDES) {
      await useLevel(clusters[side], level);
      if (!flags.quick) await warm(clusters[side], names, stop);
    }
    for (const load of loads) {
      for (const [node, role] of ["the primary", "another node"].entries()) {
        for (const command of names) {
          if (stop.aborted) return;
          const title = `${clusterName(racks, engine)}, ${level}, ${load.name}, ${role}`;
          const key = `${title}, ${command}`;
          let cell = cells.get(key);
          if (cell === undefined) {
            cells.set(key, cell = { title, command, requestsPerSecond: newSamples(), cpuUs: newSamples() });
          }
          await measure(cell, clusters, node, load, flags, stop);
          console.error(`${key}: ${describe(cell, flags.baseline === undefined ? "leaderless" : "baseline")}`);
        }
      }
    }
  }
}

const newSamples = (): Record<Side, number[]> => ({ other: [], ordered: [] });

/** The requests of a tick share much work. So V8 optimizes its code only when there were many ticks, too. */
async function warm(nodes: readonly Node[], names: readonly string[], stop: AbortSignal): Promise<void> {
  for (const load of LOADS.toReversed()) {
    for (const node of nodes.slice(0, 2)) {
      for (const command of names) {
        if (!stop.aborted) await commands[command]!(node, load, WARM_UP * load.requests, stop);
      }
    }
  }
}

/** The first round warms up for this command and load. */
async function measure(
  cell: Cell,
  clusters: Record<Side, readonly Node[]>,
  node: number,
  load: Load & { readonly requests: number },
  flags: BenchFlags,
  stop: AbortSignal,
): Promise<void> {
  const requests = flags.quick ? QUICK_REQUESTS : Math.ceil(load.requests * flags.scale);
  for (let round = 0; round <= flags.rounds; round++) {
    for (const side of round % 2 === 0 ? SIDES : SIDES.toReversed()) {
      if (stop.aborted) return;
      const nodes = clusters[side];
      const usedUs = () => nodes.reduce((sum, { pid }) => sum + cpuTimeUs(pid), 0);
      const before = usedUs();
      const { requestsPerSecond } = await commands[cell.command]!(nodes[node]!, load, requests, stop);
      if (round === 0) continue;
      cell.requestsPerSecond[side].push(requestsPerSecond);
      cell.cpuUs[side].push((usedUs() - before) / requests);
    }
  }
}

/** Throughput of `ordered`, as a multiple of that of the other cluster. */
function ratioOf({ requestsPerSecond: { ordered, other } }: Cell): number {
  return median(ordered.map((rate, round) => rate / other[round]!));
}
/** The same for requests per second of CPU time, which depends less on what else the machine does. */
function cpuRatioOf({ cpuUs: { ordered, other } }: Cell): number {
  return median(other.map((us, round) => us / ordered[round]!));
}
function describe({ requestsPerSecond: rates, cpuUs }: Cell, other: string): string {
  return SIDES.map((side) =>
    `${side === "other" ? other : side} ${median(rates[side]).toFixed(0)}/s ${median(cpuUs[side]).toFixed(1)} us`
  ).join("; ");
}

function reportOf(cells: readonly Cell[], other: string): string {
  const rows = cells.map((cell) => {
    const { title, command, requestsPerSecond: rates, cpuUs } = cell;
    const figures = SIDES.map((side) => `${median(rates[side]).toFixed(0)} | ${median(cpuUs[side]).toFixed(1)}`);
    return `| ${title} | ${command} | ${figures.join(" | ")} | ${ratioOf(cell).toFixed(2)} | ${
      cpuRatioOf(cell).toFixed(2)
    } |`;
  });
  const summary = LEVELS.flatMap((level) =>
    [["writes", /SET|INCR/], ["reads", /GET/]].flatMap(([kind, names]) => {
      const found = cells.filter(({ title, command }) => title.includes(level) && command.match(names!));
      if (found.length === 0) return [];
      const [rates, cpu] = [ratioOf, cpuRatioOf].map((ratio) => {
        const ratios = found.map(ratio);
        return `median ${median(ratios).toFixed(2)}, lowest ${Math.min(...ratios).toFixed(2)}`;
      });
      return [`- ${kind} at \`${level}\`: throughput ${rates}; per CPU time ${cpu}`];
    })
  );
  return `Clients talk to the primary or to another node. "CPU us" is that of all nodes together. The ratios
are those of throughput and of requests per CPU time.

| load | command | ${other}/s | CPU us | ordered/s | CPU us | ratio | by CPU |
| --- | --- | ---: | ---: | ---: | ---: | ---: | ---: |
${rows.join("\n")}

${summary.join("\n")}
`;
}
