/** What requests with keys of two nodes cost, and what they and `strict_order` make other requests cost. */
import { encode } from "../../core/lib/bytes.ts";
import { hashByName } from "../../core/ring/hash/mod.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import type { RealCluster } from "../support/cluster/real_cluster.ts";
import { measure as measurePlain } from "./cluster_clients.ts";
import { median } from "./estimate.ts";
import type { BenchFlags } from "./main.ts";
import { SampleTable } from "./sample_table.ts";
import { runClient, type Step } from "./transactions.ts";

const CLIENTS = 50;
const REQUESTS = 20_000;
const HALF = 2 ** 31;
const SCRIPT = "return redis.call('INCR', KEYS[1]) + redis.call('INCR', KEYS[2])";

const commands: Readonly<Record<string, (a: string, b: string) => Step>> = {
  "MULTI INCR INCR EXEC": (a, b) => ({ requests: [["MULTI"], ["INCR", a], ["INCR", b], ["EXEC"]], replyLines: 6 }),
  "EVAL with two INCR": (a, b) => ({ requests: [["EVAL", SCRIPT, "2", a, b]], replyLines: 1 }),
  "EVAL, one key undeclared": (a, b) => ({
    requests: [["EVAL", SCRIPT.replace("KEYS[2]", "ARGV[1]"), "1", a, b]],
    replyLines: 1,
  }),
};

/** For each of the two ranges, two keys for each client. */
function keysByRange(): string[][] {
  const keys = Array.from({ length: 8 * CLIENTS }, (_, i) => `key:${i}`);
  return [...Map.groupBy(keys, (key) => hashByName.murmur(encode(key), 0, key.length) > HALF).values()];
}

/** Returns the requests per second. Client `i` repeats `stepOf(i)`. */
async function measure({ nodes }: RealCluster, requests: number, stepOf: (client: number) => Step): Promise<number> {
  using stack = new DisposableStack();
  const { host: hostname, port } = nodes[0]!;
  const connections: Deno.Conn[] = [];
  for (let i = 0; i < CLIENTS; i++) connections.push(stack.use(await Deno.connect({ hostname, port })));
  let left = requests;
  const startedAt = performance.now();
  await Promise.all(connections.map((connection, i) => runClient(connection, [stepOf(i)], 1, () => left-- > 0, [])));
  return requests / (performance.now() - startedAt) * 1000;
}

function start(racks: number, ...options: string[]): Promise<RealCluster> {
  const locations = Array.from({ length: 2 * racks }, (_, i) => ({ rack: `rack${i >> 1}`, tokens: [i % 2 * HALF] }));
  return startConfiguredCluster(locations, options);
}

export async function benchSpanning(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  return `${await compareShards(flags, stop)}\n${await compareOthers(flags, stop)}`;
}

/** The CPU time of all nodes for requests with one key, in clusters that differ in one thing. */
async function compareOthers(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  const lines = [
    "| racks | request | CPU us | after such a request | with `strict_order` |",
    "| --: | --- | --: | --: | --: |",
  ];
  for (const racks of flags.quick ? [1] : [1, 3]) {
    await using plain = await start(racks);
    await using spanning = await start(racks);
    await using strict = await start(racks, "strict_order: true");
    using client = await spanning.node(0).connect();
    const { type, text } = await client.call("SINTER", ...keysByRange().flat());
    if (type === "-") throw new Error(text);
    for (const command of ["SET", "GET"]) {
      const requests = flags.quick ? 800 : Math.ceil(5 * REQUESTS * flags.scale);
      const samples = [plain, spanning, strict].map((cluster) => ({ cluster, cpuUs: [] as number[] }));
      for (let round = flags.quick ? 1 : 0; round <= flags.rounds; round++) {
        for (const { cluster, cpuUs } of samples) {
          if (stop.aborted) return `${lines.join("\n")}\n`;
          const measured = await measurePlain(cluster, requests, ["-c", String(CLIENTS), "-P", "16", "-t", command]);
          if (round > 0) cpuUs.push(measured.cpuUs);
        }
      }
      lines.push(`| ${racks} | ${command} | ${samples.map(({ cpuUs }) => median(cpuUs).toFixed(1)).join(" | ")} |`);
      console.error(lines.at(-1));
    }
  }
  return `${lines.join("\n")}\n`;
}

/** Requests with two keys on three racks: with both keys in one shard, and with one in each. */
async function compareShards(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  await using cluster = await start(3, "write_consistency: dc_quorum");
  const keys = keysByRange();
  const requests = flags.quick ? 200 : Math.ceil(REQUESTS * flags.scale);
  const table = new SampleTable(["request"]);
  for (const [name, stepOf] of Object.entries(commands)) {
    const rate = (distance: number) =>
      measure(cluster, requests, (i) => stepOf(keys[i % 2]![2 * i]!, keys[(i + distance) % 2]![2 * i + 1]!));
    // Round 0 warms up.
    for (let round = flags.quick ? 1 : 0; round <= flags.rounds && !stop.aborted; round++) {
      const rates = { "one shard: requests/s": await rate(0), "two shards: requests/s": await rate(1) };
      if (round > 0) table.add([name], rates);
    }
  }
  return table.toString();
}
