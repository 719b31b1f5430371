/**
 * The ports of a run: one block on 127.0.0.1, because macOS and Windows have no 127.0.0.2.
 *
 *     0 to 219     ten for each node: clients, peers, statistics, Redis server; and 101 further, a second worker
 *     220 to 879   the proxies: a node reaches a peer at the peer's port plus its own `proxyOffset`
 *     998          the Redis server that is the oracle
 *     999          held during the run, so that no other run takes the block while the nodes are down
 */
import { ClusterError } from "../../cluster/plan.ts";
import { isFree } from "../demo/ports.ts";

export const NODES_MAX = 12;
/** `planCluster` puts the nodes of one host this far apart. */
const NODE_PORTS = 10;
export const WORKERS_MAX = 2;
/** The ports of all nodes and workers lie in a span of this size. Each further span has the proxies of five nodes. */
const SPAN_PORTS = 220;
const BLOCK_PORTS = 1_000;
/** A node with `--host` also listens on its client port plus this number, for clients of Redis Cluster. */
const REDIS_CLUSTER_OFFSET = 10_000;
/** Below the ephemeral port range, so that a node's ports are still free when it restarts. */
const RANGE = { first: 12_000, end: 20_000 };

export interface NodePorts {
  readonly clients: number;
  readonly peers: number;
  readonly stats: number;
  readonly server: number;
  readonly proxyOffset: number;
}

export interface PortBlock {
  /** `NODES_MAX` entries. */
  readonly nodes: readonly NodePorts[];
  readonly oracle: number;
  release(): void;
}

/** The ports of each node, in the block that begins at `first`. */
export function dividePorts(first: number): readonly NodePorts[] {
  return Array.from({ length: NODES_MAX }, (_, index) => {
    const clients = first + NODE_PORTS * index;
    const slot = WORKERS_MAX * index;
    const proxyOffset = SPAN_PORTS * (1 + Math.floor(slot / NODE_PORTS)) + slot % NODE_PORTS;
    return { clients, peers: clients + 1, stats: clients + 3, server: clients + 4, proxyOffset };
  });
}

/** @throws {ClusterError} if no block is free. */
export function reservePorts(): PortBlock {
  const count = (RANGE.end - RANGE.first) / BLOCK_PORTS;
  const start = Math.floor(Math.random() * count);
  for (let i = 0; i < count; i++) {
    const first = RANGE.first + BLOCK_PORTS * ((start + i) % count);
    const lock = tryListen(first + BLOCK_PORTS - 1);
    if (lock === undefined) continue;
    const nodes = dividePorts(first);
    const needed = [
      ...Array.from({ length: BLOCK_PORTS - 1 }, (_, port) => first + port),
      ...nodes.flatMap(({ clients }) => [clients, clients + 1].map((port) => port + REDIS_CLUSTER_OFFSET)),
    ];
    if (needed.every(isFree)) return { nodes, oracle: first + BLOCK_PORTS - 2, release: () => lock.close() };
    lock.close();
  }
  throw new ClusterError(`no ${BLOCK_PORTS} free ports in a row found from ${RANGE.first} to ${RANGE.end}`);
}

function tryListen(port: number): Deno.Listener | undefined {
  try {
    return Deno.listen({ hostname: "127.0.0.1", port });
  } catch (error) {
    if (!(error instanceof Deno.errors.AddrInUse)) throw error;
  }
}

/** The name of a node in the ring. */
export function peerAddressOf({ host, ports }: { readonly host: string; readonly ports: NodePorts }): string {
  return `${host}:${ports.peers}`;
}
