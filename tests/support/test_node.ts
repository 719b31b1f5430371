/** A node in the test's own process, on free ports. */
import { defaultConf } from "../../conf/options/mod.ts";
import type { Conf } from "../../conf/options/schema.ts";
import type { DatastoreStats } from "../../core/stats/upstream_stats.ts";
import { type Overrides, type RunningNode, startNode } from "../../mod.ts";
import { DC_ONE } from "./levels.ts";
import { freePort, until } from "./program.ts";
import { runsOnWorkers, startWorkers } from "./test_workers.ts";

export interface TestNode extends AsyncDisposable {
  /** Client port. */
  readonly port: number;
  /** `http://127.0.0.1:...` of the stats port. */
  readonly statsUrl: string;
  readonly running: RunningNode;
  engineStats(): DatastoreStats;
}

/** Starts a node with the default configuration, which has the embedded engine, changed by `settings`. */
export async function startEmbeddedNode(settings: Partial<Conf> = {}, overrides: Overrides = {}): Promise<TestNode> {
  const free = { kind: "tcp", host: "127.0.0.1", port: 0 } as const;
  const conf = { ...defaultConf(), listen: free, dynListen: free, statsListen: free, ...settings };
  if (runsOnWorkers(conf, overrides)) return await startWorkers(conf);
  const running = await startNode(conf, overrides);
  return {
    port: Number(running.addresses.listen.split(":").at(-1)),
    statsUrl: `http://${running.addresses.stats}`,
    running,
    engineStats: () => running.node.parts.dataStore.stats,
    [Symbol.asyncDispose]: () => running.stop(),
  };
}

/** A server on this machine. It is reached over its unix socket if it has one. */
interface EngineAddress {
  readonly port?: number;
  readonly socketPath?: string | undefined;
}

function serverOf({ port = 0, socketPath }: EngineAddress): Conf["server"] {
  if (socketPath !== undefined) return { kind: "unix", path: socketPath, name: "engine" };
  return { kind: "tcp", host: "127.0.0.1", port, name: "engine" };
}

/** Starts a node in front of a server. */
export function startEngineNode(
  engine: EngineAddress,
  settings: Partial<Conf> = {},
  overrides: Overrides = {},
): Promise<TestNode> {
  return startEmbeddedNode({ server: serverOf(engine), ...settings }, overrides);
}

/** Where a node of a cluster is, and its own settings. */
interface ClusterMember {
  readonly rack: string;
  readonly tokens: readonly number[];
  readonly settings: Partial<Conf>;
}

export async function startCluster(members: readonly ClusterMember[]): Promise<TestNode[]> {
  const host = "127.0.0.1";
  const places = members.map(({ rack, tokens }, i) => {
    return { name: `node${i}`, host, port: freePort(), rack, datacenter: "dc1", tokens };
  });
  const nodes = await Promise.all(places.map(({ port, rack, datacenter, tokens }, i) => {
    const dynListen = { kind: "tcp", host, port } as const;
    const place = { dynListen, rack, datacenter, tokens, dynSeeds: places };
    return startEmbeddedNode({ ...DC_ONE, ...place, ...members[i]!.settings });
  }));
  await until("all nodes are connected", () =>
    nodes.every(({ running }) => {
      return running.node.peers.list().every((peer) => peer.up && !peer.legacy);
    }));
  return nodes;
}

/** Waits until `/readyz` of every node says OK. */
export async function untilReady(nodes: readonly TestNode[]): Promise<void> {
  for (const { statsUrl } of nodes) {
    await until(`${statsUrl} is ready`, async () => (await (await fetch(`${statsUrl}/readyz`)).text()).trim() === "OK");
  }
}

/** Starts nodes with the embedded engine that form a cluster: each is a rack of its own. */
export function startEmbeddedCluster(count: number, settings: Partial<Conf> = {}): Promise<TestNode[]> {
  return startCluster(Array.from({ length: count }, (_, i) => ({ rack: `rack${i}`, tokens: [0], settings })));
}

/** Starts a node in front of each server. The nodes of a rack own equal parts of the keys. */
export function startRacks(
  racks: readonly (readonly EngineAddress[])[],
  settings: Partial<Conf> = {},
): Promise<TestNode[]> {
  return startCluster(racks.flatMap((engines, rack) =>
    engines.map((engine, i) => {
      const tokens = [Math.floor(i * 2 ** 32 / engines.length)];
      return { rack: `rack${rack}`, tokens, settings: { server: serverOf(engine), ...settings } };
    })
  ));
}
