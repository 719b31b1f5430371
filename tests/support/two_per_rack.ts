/** Three racks of two nodes in this process. */
import type { Conf } from "../../conf/options/schema.ts";
import { REDIS_7_0, startRedis } from "./real_servers.ts";
import { startCluster, startRacks, type TestNode, untilReady } from "./test_node.ts";

export interface TwoPerRack extends AsyncDisposable {
  readonly nodes: readonly TestNode[];
  /** Their client ports. */
  readonly ports: readonly number[];
}

/** `hasServers`: each node is in front of a Redis server. Otherwise it has the embedded engine. */
export async function startTwoPerRack(
  hasServers: boolean,
  settings: Partial<Conf> = {},
  redis = REDIS_7_0,
): Promise<TwoPerRack> {
  await using stack = new AsyncDisposableStack();
  const servers = await Promise.all(Array.from({ length: hasServers ? 6 : 0 }, () => startRedis(redis)));
  for (const server of servers) stack.use(server);
  const nodes = hasServers
    ? await startRacks([0, 2, 4].map((first) => servers.slice(first, first + 2)), settings)
    : await startCluster(
      [0, 1, 2].flatMap((rack) => [0, 2 ** 31].map((token) => ({ rack: `rack${rack}`, tokens: [token], settings }))),
    );
  stack.defer(async () => void await Promise.all(nodes.map((node) => node[Symbol.asyncDispose]())));
  await untilReady(nodes);
  const started = stack.move();
  return { nodes, ports: nodes.map(({ port }) => port), [Symbol.asyncDispose]: () => started.disposeAsync() };
}
