/**
 * Plans the nodes of a cluster from its layout, without writing anything:
 *
 *     dc1:2x2, hosts 10.0.0.{n}     rack1   node1 10.0.0.1 token 0   node2 10.0.0.2 token 2147483648
 *                                   rack2   node1 10.0.0.3 token 0   node2 10.0.0.4 token 2147483648
 *
 * All racks have the same tokens. All nodes of a rack own equal shares, also with several tokens per node.
 */
import { readSetting } from "../options/settings.ts";
import { evenTokens } from "../../core/ring/even_tokens.ts";
import type { Address } from "../../core/system/transport.ts";
import { findOption, optionRows } from "../options/schema.ts";
import { suggest } from "../options/suggest.ts";
import type { Option } from "../options/option.ts";
import { dataStoreAddress, mismatch, Problem } from "../options/value_types.ts";
import { assignHosts, isIpAddress } from "./hosts.ts";
import type { DatacenterLayout } from "./layout.ts";
import { fillPlaceholders, type PlaceholderValues } from "./placeholders.ts";

/** A cluster that can't be planned or written. The message is one line. */
export class ClusterError extends Error {
  override name = "ClusterError";
}

/** An option for all nodes; the value may have placeholders. */
export interface ClusterSetting {
  readonly key: string;
  readonly value: string;
}

export interface ClusterRequest {
  readonly datacenters: readonly DatacenterLayout[];
  /** A pattern with placeholders, a single host, or a list with one host per node. Default: 127.0.0.1. */
  readonly hosts?: string | undefined;
  readonly tokensPerNode?: number | undefined;
  readonly settings?: readonly ClusterSetting[] | undefined;
  /** Write certificates, with which the nodes connect to each other. */
  readonly hasTls?: boolean;
  /** The nodes serve clients of Redis Cluster, and place keys by their slots. */
  readonly redisCluster?: boolean;
}

export interface PlannedNode {
  readonly datacenter: string;
  readonly rack: string;
  /** The node's number in its rack, starting at 1. */
  readonly number: number;
  readonly tokens: readonly number[];
  readonly host: string;
  /** The port of `dyn_listen`. */
  readonly peerPort: number;
  /** The other options of its configuration file, by key. */
  readonly values: Readonly<Record<string, string | readonly string[]>>;
}

/** Distance of the ports of nodes on the same host. */
const PORT_STEP = 10;
/** In the whole cluster. Every file lists all tokens, and the size of a file is limited. */
const MAX_TOKENS = 16_384;

const redisClusterSettings = [{ key: "redis_cluster", value: "true" }, { key: "hash", value: "redis_slots" }];

/** Options that follow from the layout and the hosts. */
const derivedKeys = ["datacenter", "rack", "tokens", "dyn_seeds"];
const addressKeys = ["listen", "dyn_listen", "stats_listen"] as const;

/**
 * @throws {ClusterError} if hosts, tokens or settings are invalid.
 *
 * ```ts
 * import { assertEquals } from "@std/assert";
 *
 * const nodes = planCluster({ datacenters: [{ name: "dc1", racks: 2, nodes: 1 }], hosts: "10.0.0.{n}" });
 * assertEquals(nodes.map(({ rack, host }) => `${rack} ${host}`), ["rack1 10.0.0.1", "rack2 10.0.0.2"]);
 * ```
 */
export function planCluster(request: ClusterRequest): readonly PlannedNode[] {
  const { datacenters, hosts = "127.0.0.1", tokensPerNode = 1 } = request;
  const settings = [...request.redisCluster ? redisClusterSettings : [], ...request.settings ?? []];
  for (const { key } of settings) checkKey(key);
  const positions = datacenters.flatMap(positionsIn).map((position, index) => ({ n: index + 1, ...position }));
  if (positions.length * tokensPerNode > MAX_TOKENS) {
    const max = Math.floor(MAX_TOKENS / positions.length);
    throw new ClusterError(
      `--tokens-per-node: expected at most ${max} for ${positions.length} nodes, got ${tokensPerNode}`,
    );
  }
  const assigned = assignHosts(hosts, positions);
  if (assigned instanceof Problem) throw new ClusterError(`--hosts: ${assigned.text}`);
  const ports = new PortAllocator();
  const nodes = positions.map((position, index) => {
    const host = assigned[index]!;
    const { datacenter, dc, rack, node } = position;
    const { racks, nodes } = datacenters[dc - 1]!;
    // C Dynomite sorts rack names by length first, so all names have the same length.
    const place = { datacenter, rack: `rack${String(rack).padStart(String(racks).length, "0")}`, number: node };
    const values = optionValues(settings, { ...position, host }, host, `${baseNameOf(place)}.db`);
    const addresses = addressKeys.map((key) => [key, ports.allocate(host, key, String(values[key]))] as const);
    if (Number(values.workers) > PORT_STEP && assigned.indexOf(host) < index) {
      throw new ClusterError(`--set: workers: expected at most ${PORT_STEP} for nodes on the same host`);
    }
    const dynListen = addresses[addressKeys.indexOf("dyn_listen")]![1];
    return {
      ...place,
      tokens: evenTokens(nodes * tokensPerNode).filter((_, i) => i % nodes === node - 1),
      host,
      peerPort: dynListen.kind === "tcp" ? dynListen.port : 0,
      values: {
        ...values,
        ...Object.fromEntries(addresses.map(([key, address]) => [key, findOption(key)![1].type.format(address)])),
      },
    };
  });
  checkDatastores(nodes);
  return nodes;
}

/** The name of a node's files without their extension, such as `dc1-rack2-node1`. */
export function baseNameOf({ datacenter, rack, number }: Pick<PlannedNode, "datacenter" | "rack" | "number">): string {
  return `${datacenter}-${rack}-node${number}`;
}

/** The placeholder values of the nodes of a datacenter, except for `{n}`. */
function positionsIn({ name, racks, nodes }: DatacenterLayout, index: number) {
  return Array.from({ length: racks * nodes }, (_, i) => ({
    datacenter: name,
    dc: index + 1,
    rack: Math.floor(i / nodes) + 1,
    node: i % nodes + 1,
  }));
}

function checkKey(key: string): void {
  const option = findOption(key)?.[1];
  if (option === undefined) {
    const near = suggest(key, optionRows.map(([, row]) => row.key));
    throw new ClusterError(`--set: ${key}: unknown option${near === undefined ? "" : `; did you mean ${near}?`}`);
  }
  if (option.notice !== undefined) throw new ClusterError(`--set: ${key}: no effect: ${option.notice}`);
  if (derivedKeys.includes(key)) {
    throw new ClusterError(`--set: ${key}: can't be set, it follows from --generate-cluster and --hosts`);
  }
}

/** The defaults and settings of one node, by key. */
function optionValues(
  settings: readonly ClusterSetting[],
  placeholders: PlaceholderValues,
  host: string,
  dataFile: string,
): PlannedNode["values"] {
  // A host name may resolve to another address on the host itself, so the node listens on all interfaces.
  const listenHost = isIpAddress(host) ? (host.includes(":") ? `[${host}]` : host) : "0.0.0.0";
  const values: Record<string, string | readonly string[]> = {
    listen: `${listenHost}:8102`,
    dyn_listen: `${listenHost}:8101`,
    stats_listen: `${listenHost}:22222`,
    data_store: "redis",
    servers: `embedded:${dataFile}`,
  };
  for (const { key, value } of settings) {
    const filled = fillPlaceholders(value, placeholders);
    const read = filled instanceof Problem ? filled : readValue(filled, findOption(key)![1]);
    if (read instanceof Problem) throw new ClusterError(`--set: ${key}: ${read.text}`);
    values[key] = read;
  }
  if (/^auto$/i.test(String(values.workers))) {
    throw new ClusterError("--set: workers: expected a number, which dyn_seeds needs");
  }
  // With the default dyn_listen, the second worker's peer port would collide with the client port.
  const needsRange = Number(values.workers) > 1 && !settings.some(({ key }) => key === "dyn_listen");
  if (needsRange) values.dyn_listen = `${listenHost}:8201`;
  return values;
}

function readValue(text: string, { type, shape }: Option<unknown>): string | readonly string[] | Problem {
  const value = readSetting({ shape }, text);
  if (value === undefined) return mismatch('a list such as ["a:", "b:"]', text);
  return [value].flat().map((item) => type.parse(item)).find((parsed) => parsed instanceof Problem) ?? value;
}

/** Gives nodes on the same host different ports. */
class PortAllocator {
  /** Nodes with the same host and option value. */
  readonly #counts = new Map<string, number>();
  /** The option that uses a port, by `host:port`. */
  readonly #usedBy = new Map<string, string>();

  allocate(host: string, key: string, value: string): Address {
    const address = findOption(key)![1].type.parse(value) as Address;
    if (address.kind !== "tcp") return address;
    const countKey = `${host} ${key} ${value}`;
    const count = this.#counts.get(countKey) ?? 0;
    this.#counts.set(countKey, count + 1);
    const port = address.port + count * PORT_STEP;
    if (port > 65535) throw new ClusterError(`${key}: no port left on ${host}; expected a lower port or more hosts`);
    const usedBy = this.#usedBy.get(`${host}:${port}`);
    if (usedBy !== undefined) {
      throw new ClusterError(`${key}: port ${port} on ${host} is already used by ${usedBy}; expected another port`);
    }
    this.#usedBy.set(`${host}:${port}`, key);
    return { ...address, port };
  }
}

/** Nodes that share a datastore would overwrite each other's data. */
function checkDatastores(nodes: readonly PlannedNode[]): void {
  const used = new Set<string>();
  const servers = nodes.flatMap(({ host, values }) => [values.servers!].flat().map((text) => ({ host, text })));
  for (const { host, text } of servers) {
    const server = dataStoreAddress.parse(text);
    if (server instanceof Problem || (server.kind === "embedded" && server.path === undefined)) continue;
    const isRemote = server.kind === "tcp" && !/^(?:127\.[0-9.]+|localhost|::1)$/.test(server.host);
    const address = server.kind === "tcp" ? `${server.host}:${server.port}` : server.path;
    const datastore = isRemote ? address! : `${host} ${address}`;
    if (used.has(datastore)) {
      throw new ClusterError(
        `--set: servers: ${text} would be shared by several nodes; expected a different one for each, with a ` +
          "placeholder, such as embedded:/var/lib/dynomite/{n}.db or 127.0.0.1:700{n}:1",
      );
    }
    used.add(datastore);
  }
}
