/**
 * Ends an import so that the source accepts no write that the cluster lacks:
 *
 *     pause --> catch up --> fence --> catch up --> [follow the cluster] --> unpause
 *
 * The pause only spares clients errors if a step fails. It may time out, so the result rests on the fence.
 */
import { TransferError } from "../../../core/backup/errors.ts";
import { duration } from "../../../core/lib/amounts.ts";
import { sleep } from "../../../core/system/clock.ts";
import { Connection } from "../../../protocols/redis/wire/client/connection.ts";
import type { Endpoint } from "../../../protocols/redis/wire/client/endpoint.ts";
import { textOf } from "../../../protocols/redis/wire/client/resp.ts";
import type { Job } from "../job.ts";
import type { Importer } from "./importer.ts";
import { hasFailedOver, type SourceServer } from "./servers.ts";

const PAUSE_MS = 10_000;
/** The fence of a server that refuses CONFIG. */
const ENDLESS_PAUSE_MS = 100 * 365 * 86_400_000;
const UNMET_REPLICAS = 1_000_000;
const LINK_MS_MAX = 10_000;
const POLL_MS = 50;
const FENCED = "refuses writes until it restarts, or CONFIG SET min-replicas-to-write 0";
const PAUSED = "holds writes until it restarts, or CLIENT UNPAUSE";

export interface CutOver {
  /** The node that the source replicates afterwards. */
  readonly node: Endpoint | undefined;
}

/** Throws before the import has begun if its cut-over can't work. */
export async function checkCutOver(servers: readonly SourceServer[], { node }: CutOver): Promise<void> {
  for (const server of servers) {
    using source = await Connection.open(await server.locate());
    if (await infoField(source, "role") !== "master") {
      throw new TransferError(`${source.name} is a replica; a cut-over needs its master`);
    }
    if (node === undefined) continue;
    if (await infoField(source, "cluster_enabled") === "1") {
      throw new TransferError(`${source.name} belongs to a Redis Cluster, so it can't follow; omit --follow-at`);
    }
    using master = await Connection.open(node);
    if (await infoField(master, "dynomite_version") === undefined) {
      throw new TransferError(`--follow-at: expected a node of the cluster, got ${master.name}`);
    }
  }
}

export async function cutOver(
  servers: readonly SourceServer[],
  importers: readonly Importer[],
  { progress, writer, state, comparison }: Job,
  { node }: CutOver,
): Promise<void> {
  using stack = new DisposableStack();
  const sources = await Array.fromAsync(
    servers,
    async (server) => stack.use(await Connection.open(await server.locate())),
  );
  const catchUp = async () => {
    await Promise.all(importers.map((importer) => importer.catchUp()));
    const incomplete = writer.counts.withoutFieldExpiry + writer.counts.withoutStreamState;
    if (Object.keys(state!.saved.failures).length + incomplete + (comparison?.different ?? 0) === 0) return;
    throw new TransferError("some keys differ or weren't imported whole; without --cut-over, the import reports them");
  };
  await catchUp();
  const since = performance.now();
  const fenced: Connection[] = [];
  try {
    await Promise.all(sources.map((source) => source.expect(["CLIENT", "PAUSE", String(PAUSE_MS), "WRITE"])));
    await catchUp();
    for (const source of sources) if (await fence(source)) fenced.push(source);
    await catchUp();
    for (const [i, { name }] of sources.entries()) {
      if (await hasFailedOver(servers[i]!, name)) throw new TransferError(`${name} is no longer the master; try again`);
    }
    // Otherwise the cluster's writes would come back through the source.
    for (const importer of importers) importer.stop?.();
    if (node !== undefined) await follow(sources[0]!, node, writer.client);
  } catch (error) {
    await Promise.allSettled(servers.map(async (server) => {
      using source = await Connection.open(await server.locate());
      await source.call([setReplicas(0), ["CLIENT", "UNPAUSE"]]);
    }));
    throw error;
  }
  progress.print(`cut over in ${duration(performance.now() - since)}: point the clients at the cluster now`);
  for (const source of sources) {
    const refusesWrites = node !== undefined || fenced.includes(source);
    if (refusesWrites) await source.call([...node === undefined ? [] : [setReplicas(0)], ["CLIENT", "UNPAUSE"]]);
    const outcome = node !== undefined ? await describeLink(source) : refusesWrites ? FENCED : PAUSED;
    progress.print(`${source.name} ${outcome}`);
  }
}

/** Returns false if the server only holds writes, instead of refusing them. */
async function fence(source: Connection): Promise<boolean> {
  await source.call([setReplicas(UNMET_REPLICAS)]);
  if (await infoField(source, "min_slaves_good_slaves") !== undefined) return true;
  await source.expect(["CLIENT", "PAUSE", String(ENDLESS_PAUSE_MS), "WRITE"]);
  return false;
}
function setReplicas(count: number): string[] {
  return ["CONFIG", "SET", "min-replicas-to-write", String(count)];
}

/** Begins a feed where the source's own history ends, so that it needs no snapshot. */
async function follow(source: Connection, node: Endpoint, cluster: Job["writer"]["client"]): Promise<void> {
  using master = await Connection.open(node);
  const [id, offset] = [await infoField(source, "master_replid"), await infoField(source, "master_repl_offset")];
  // A node of another cluster would replace the source's keys at its first resync.
  const probe = `${id}:dynomite-import`;
  await cluster.expect(0, ["SET", probe, "", "PX", String(PAUSE_MS)]);
  if (await master.expect(["DEL", probe]) !== 1) throw new TransferError(`${master.name} belongs to another cluster`);
  const valkey = await infoField(source, "valkey_version");
  await master.expect(["REPLCONF", "has-keys", "1", ...valkey === undefined ? [] : ["version", valkey]]);
  await master.expect(["PSYNC", id!, String(Number(offset) + 1)]);
  // The first line of the changes shows that their start is fixed.
  const line = await master.receiveLine();
  if (line.startsWith("-")) throw new TransferError(`${master.name} refused PSYNC: ${line.slice(1)}`);
  await source.call([["CONFIG", "SET", "replica-read-only", "yes"]]);
  await source.expect(["REPLICAOF", node.host, String(node.port)]);
}

async function describeLink(source: Connection): Promise<string> {
  for (const since = performance.now(); performance.now() - since < LINK_MS_MAX; await sleep(POLL_MS)) {
    if (await infoField(source, "master_link_status") === "up") return "follows the cluster";
  }
  return "is read-only, but hasn't reached the cluster: see its log, and check its masterauth and tls-replication";
}

async function infoField(connection: Connection, name: string): Promise<string | undefined> {
  return new RegExp(`^${name}:(\\S*)`, "m").exec(textOf(await connection.expect(["INFO"])))?.[1];
}
