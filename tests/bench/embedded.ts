/** The embedded engine compared with Redis: in memory, and with a file that is flushed once a second. */
import { startRedis } from "../support/real_servers.ts";
import { compare, type Loads } from "./comparison.ts";
import {
  BASELINE_EMBEDDED,
  baselineLauncher,
  type Contender,
  EMBEDDED,
  ownLauncher,
  singleNode,
} from "./contenders.ts";
import type { BenchFlags } from "./main.ts";
import { dataCommands } from "./redis_benchmark.ts";

const loads: Loads = [
  { name: "50 clients", clients: 50, depth: 1, requests: 300_000, every: 1, target: () => 0.9 },
  { name: "50 clients, 16 deep", clients: 50, depth: 16, requests: 1_000_000, every: 1, target: () => 0.8 },
];

const durableRedis: Contender = {
  name: "Redis, file",
  start: async (_ports, folder) => {
    const redis = await startRedis({ folder, args: ["--appendonly", "yes", "--appendfsync", "everysec"] });
    return {
      name: "Redis, file",
      port: redis.port,
      pids: [redis.pid],
      [Symbol.asyncDispose]: () => redis[Symbol.asyncDispose](),
    };
  },
};

export async function benchEmbedded(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir();
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const redis = stack.use(await startRedis());
  const contenders = [
    singleNode(EMBEDDED, ownLauncher, () => "embedded"),
    durableRedis,
    singleNode(
      "this node, file",
      ownLauncher,
      (_port, folder) => `embedded:${folder}/node.db`,
      "  data_store_sync: normal\n",
    ),
  ];
  if (flags.baseline !== undefined) {
    contenders.push(singleNode(BASELINE_EMBEDDED, baselineLauncher(flags.baseline), () => "embedded"));
  }
  return await compare(loads, contenders, [redis], folder, stack, flags, stop, dataCommands);
}
