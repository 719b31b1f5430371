/** Finds the client ports of a cluster through the stats port of one node. */
import { array, looseObject, string } from "valibot";
import { TransferError } from "../../../core/backup/errors.ts";
import { type RingNode, type TopologyBody, topologyBody } from "../../../core/reports/admin_bodies.ts";
import { addressOf, isLocal, isWildcard } from "../../../core/system/transport.ts";
import { Client, type Retries } from "../../../protocols/redis/wire/client/client.ts";
import { Connection } from "../../../protocols/redis/wire/client/connection.ts";
import type { Endpoint } from "../../../protocols/redis/wire/client/endpoint.ts";
import type { AdminClient } from "../shared/admin_client.ts";
import { memcachedWire } from "./memcached/wire.ts";

const tokenMapBody = array(
  looseObject({
    token: string(),
    hostname: string(),
    rack: string(),
    dc: string(),
    port: string(),
    secure_port: string(),
  }),
);

export interface ClusterAccess extends Omit<Endpoint, "host" | "port"> {
  /** The client ports; by default, those that the queried node reports. */
  readonly addresses: readonly Pick<Endpoint, "host" | "port">[] | undefined;
  /** The consistency level of all requests. */
  readonly level: string;
  /** The command also works with Memcached. */
  readonly allowsMemcached?: boolean;
}

export interface Cluster {
  /** Fails over to another node when one becomes unavailable. */
  readonly client: Client;
  /** Identifies the cluster, whichever of its nodes was queried. */
  readonly identity: string;
}

export interface LocalNode extends RingNode {
  readonly rack: string;
  readonly datacenter: string;
}

/** The nodes of the queried node's datacenter, itself first. */
export function localNodesOf({ datacenters }: TopologyBody): LocalNode[] {
  const nodes = datacenters.flatMap(({ name: datacenter, racks }) =>
    racks.flatMap(({ name: rack, nodes }) => nodes.map((node) => ({ ...node, rack, datacenter })))
  ).sort((a, b) => Number(b.self) - Number(a.self));
  return nodes.filter(({ datacenter }) => datacenter === nodes[0]!.datacenter);
}

const isOwnMachine = (host: string) => isWildcard(host) || isLocal({ kind: "tcp", host, port: 0 });

async function findAddresses(admin: AdminClient, nodes: readonly LocalNode[], usesTls: boolean) {
  const map = await admin.getObject("/REST/v1/admin/cluster_describe", tokenMapBody);
  // A certificate is for the name. Otherwise avoid it, because another of its addresses may hang.
  const queried = usesTls ? admin.address.host : await admin.answeringHost();
  return nodes.filter(({ self, state }) => self || state === "NORMAL").flatMap(({ self, datacenter, rack, tokens }) => {
    const entry = map.find((entry) => entry.dc === datacenter && entry.rack === rack && tokens.includes(entry.token));
    const port = Number((usesTls ? entry?.secure_port : entry?.port) ?? 0);
    if (entry === undefined || port === 0) return [];
    // A loopback address of another machine would lead to whatever listens there on this one.
    const isUsable = !isOwnMachine(entry.hostname) || (isOwnMachine(queried) && !isWildcard(entry.hostname));
    return isUsable ? [{ host: entry.hostname, port }] : self ? [{ host: queried, port }] : [];
  });
}

/** Returns at least one address. Throws if the command doesn't support the cluster's protocol. */
export async function findClientPorts(
  admin: AdminClient,
  topology: TopologyBody,
  access: ClusterAccess,
): Promise<readonly Pick<Endpoint, "host" | "port">[]> {
  if (topology.protocol === "memcached" && !access.allowsMemcached) {
    throw new TransferError(
      `${admin.name} is a node for Memcached; imports and continuous backups work only with Redis. Use single backups: dynomite backup FILE, and dynomite restore FILE`,
    );
  }
  const addresses = access.addresses ?? await findAddresses(admin, localNodesOf(topology), access.usesTls);
  if (addresses.length === 0) {
    throw new TransferError(`${admin.name} names no TCP port for clients; pass one with --clients`);
  }
  return addresses;
}

/** Throws if no node accepts a client now. */
export async function connectCluster(admin: AdminClient, access: ClusterAccess, retries: Retries): Promise<Cluster> {
  const topology = await admin.getObject("/topology", topologyBody);
  const [nodes, addresses] = [localNodesOf(topology), await findClientPorts(admin, topology, access)];
  const open = async (index: number) => {
    const wire = topology.protocol === "memcached" ? memcachedWire : undefined;
    const connection = await Connection.open({ ...access, ...addresses[index % addresses.length]!, wire });
    // A Memcached connection has no level of its own. Its first request shows whether it needs a password.
    await connection.expect(wire ? ["stats", "dynomite"] : ["DYNO_CONFIG:CONN_CONSISTENCY", access.level]);
    return connection;
  };
  await open(0).then((connection) => connection.close(), (error) => {
    if (!(error instanceof TransferError)) throw error;
    throw new TransferError(
      `${error.message}\nSee --clients, --tls, --cert-file, --user and --password-file for the client port.`,
    );
  });
  const client: Client = new Client("the cluster", () => open(client.generation), retries);
  const places = nodes.map((node) => `${addressOf(node)} ${node.datacenter} ${node.rack} ${node.tokens}`).sort();
  // The ring of a single machine can look like that of any other.
  const isOneMachine = nodes.length === 1 || nodes.every(({ host }) => host === "localhost");
  return { client, identity: isOneMachine ? addressOf(addresses[0]!) : places.join() };
}
