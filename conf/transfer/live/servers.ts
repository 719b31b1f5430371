/** Finds the servers behind a URL: one server, the master that sentinels name, or the masters of a Redis Cluster. */
import { SLOTS_MOVED, TransferError, Unavailable, Unfollowable } from "../../../core/backup/errors.ts";
import { addressOf } from "../../../core/system/transport.ts";
import { Connection } from "../../../protocols/redis/wire/client/connection.ts";
import type { Endpoint, ServerUrl } from "../../../protocols/redis/wire/client/endpoint.ts";
import { elementsOf, ErrorReply, textOf } from "../../../protocols/redis/wire/client/resp.ts";

const SLOTS = 16_384;

/** A shard of the source, with its own replication stream. */
export interface SourceServer {
  /** A name that stays the same after a failover. */
  readonly name: string;
  /** Returns its current address. Throws `Unavailable` if that isn't known now. */
  locate(): Promise<Endpoint>;
}

export async function findServers({ endpoints, master }: ServerUrl): Promise<SourceServer[]> {
  if (master !== undefined) {
    return [{
      name: master,
      locate: () => askAny(endpoints, (one) => askSentinel(one, master)),
    }];
  }
  const endpoint = endpoints[0]!;
  using connection = await Connection.open(endpoint);
  const info = textOf(await connection.expect(["INFO"]));
  if (/^(redis|server)_mode:sentinel/m.test(info)) {
    throw new TransferError(`${connection.name} is a sentinel; use redis+sentinel://${connection.name}/MASTER`);
  }
  // A node of Dynomite serves all keys, even if it speaks to cluster clients.
  const isCluster = /^cluster_enabled:1/m.test(info) && !/^dynomite_version:/m.test(info);
  if (!isCluster) return [{ name: connection.name, locate: () => Promise.resolve(endpoint) }];
  const { masters, nodes } = await readSlots(endpoint);
  return [...masters.keys()].map((slots) => ({
    name: `slots ${slots.replace(/,.*/, ",...")}`,
    async locate() {
      const found = (await askAny([endpoint, ...nodes], readSlots)).masters.get(slots);
      if (found !== undefined) return found;
      throw new Unfollowable(SLOTS_MOVED);
    },
  }));
}

/** True if a server other than the one at `address` is known to be the master now. */
export async function hasFailedOver(server: SourceServer, address: string): Promise<boolean> {
  try {
    return addressOf(await server.locate()) !== address;
  } catch (error) {
    if (error instanceof Unavailable) return false;
    throw error;
  }
}

/** The answer of the first server that is available. */
async function askAny<T>(endpoints: readonly Endpoint[], ask: (endpoint: Endpoint) => Promise<T>): Promise<T> {
  try {
    return await ask(endpoints[0]!);
  } catch (error) {
    if (!(error instanceof Unavailable) || endpoints.length === 1) throw error;
    return await askAny(endpoints.slice(1), ask);
  }
}

/** Asks for the master's address. The URL's credentials are the master's; a sentinel gets them only on demand. */
async function askSentinel(sentinel: Endpoint, master: string): Promise<Endpoint> {
  const question = ["SENTINEL", "get-master-addr-by-name", master];
  using anonymous = await Connection.open({ ...sentinel, password: undefined });
  let [reply] = await anonymous.call([question]);
  if (reply instanceof ErrorReply) {
    using connection = await Connection.open(sentinel);
    reply = await connection.expect(question);
  }
  const [host, port] = elementsOf(reply).map(textOf);
  if (host === undefined) throw new TransferError(`the sentinel ${addressOf(sentinel)} knows no master "${master}"`);
  return { ...sentinel, host, port: Number(port) };
}

/** Reads CLUSTER SLOTS. `masters` is indexed by slot ranges, such as `0-5460`. */
async function readSlots(endpoint: Endpoint): Promise<{ masters: Map<string, Endpoint>; nodes: Endpoint[] }> {
  using connection = await Connection.open(endpoint);
  const ranges = elementsOf(await connection.expect(["CLUSTER", "SLOTS"])).map((range) => {
    const [first, last, ...owners] = elementsOf(range);
    const nodes = owners.map(elementsOf).map(([host, port]) => (
      // An empty host means the server that was asked.
      { ...endpoint, host: textOf(host) || endpoint.host, port: Number(port) }
    ));
    return { first: Number(first), last: Number(last), nodes };
  }).sort((a, b) => a.first - b.first);
  const served = ranges.reduce((sum, { first, last }) => sum + last - first + 1, 0);
  if (served < SLOTS) throw new Unavailable(`${connection.name} knows masters for only ${served} of ${SLOTS} slots`);
  const groups = [...Map.groupBy(ranges, ({ nodes }) => addressOf(nodes[0]!)).values()];
  return {
    masters: new Map(groups.map((own) => [own.map(({ first, last }) => `${first}-${last}`).join(), own[0]!.nodes[0]!])),
    nodes: groups.flatMap((own) => own[0]!.nodes),
  };
}
