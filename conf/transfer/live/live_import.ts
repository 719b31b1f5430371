/** Imports from running servers, and follows their changes until the operator ends it. */
import { randomUUID } from "node:crypto";
import { TransferError } from "../../../core/backup/errors.ts";
import { amount, bytes } from "../../../core/lib/amounts.ts";
import { sleep } from "../../../core/system/clock.ts";
import type { Client } from "../../../protocols/redis/wire/client/client.ts";
import { Connection } from "../../../protocols/redis/wire/client/connection.ts";
import { checkClock } from "../clocks.ts";
import { type Job, refuseIndexes } from "../job.ts";
import { sum } from "../keys.ts";
import { indexesIn, LIST_INDEXES } from "../search_indexes.ts";
import { checkCutOver, type CutOver, cutOver } from "./cut_over.ts";
import { ImportedKeys } from "./imported_keys.ts";
import type { Importer } from "./importer.ts";
import { compareServer, findExtraKeys } from "./live_comparison.ts";
import { ReplicaImporter } from "./replica_importer.ts";
import { Refused } from "./replica_link.ts";
import { findMissingEvents, ScanImporter } from "./scan_importer.ts";
import type { SourceServer } from "./servers.ts";

/** Enough keys to have one at nearly every node of a rack. */
const PROBE_KEYS = 200;
const PROBE_LIFE_MS = 60_000;
/** Time for a write to reach the replicas that didn't acknowledge it. */
const PROBE_WAIT_MS = 100;

export interface LiveOptions {
  /** Why SCAN has to be used; undefined for PSYNC. */
  readonly scanReason: string | undefined;
  /** False to copy each key once, with SCAN. */
  readonly followsChanges: boolean;
  /** Called when the cluster has caught up. The import ends when the promise settles, or at once if undefined. */
  readonly untilEnd: (() => Promise<void>) | undefined;
  readonly cutOver: CutOver | undefined;
}

export async function importLive(servers: readonly SourceServer[], job: Job, options: LiveOptions): Promise<void> {
  const { progress, comparison, state, writer } = job;
  for (const server of servers) {
    using connection = await Connection.open(await server.locate());
    await checkClock(connection.name, async () => (await connection.call([["TIME"]]))[0]);
    const indexes = indexesIn((await connection.call([LIST_INDEXES]))[0]).join(", ");
    if (indexes !== "") refuseIndexes(job, `${connection.name} has search indexes (${indexes})`);
  }
  if (state !== undefined) await refuseOwnDatastore(servers, writer.client);
  if (options.cutOver !== undefined) await checkCutOver(servers, options.cutOver);
  progress.begin("writing");
  const importers = await Promise.all(servers.map((server) => openImporter(server, job, options)));
  progress.detail = () => `${amount(writer.counts.changes, "change")}, ${describeBacklog(importers)}`;
  const catchUp = () => Promise.all(importers.map((importer) => importer.catchUp()));
  const finish = async () => {
    await catchUp();
    if (options.untilEnd !== undefined) {
      progress.begin("following");
      await options.untilEnd();
      await catchUp();
    }
    if (comparison !== undefined) {
      progress.begin("comparing");
      await Promise.all(importers.map((importer) => compareServer(importer, job, comparison)));
      progress.begin("looking for keys that only the cluster has");
      await findExtraKeys(importers, job, comparison);
      await catchUp();
    }
    if (options.cutOver !== undefined) await cutOver(servers, importers, job, options.cutOver);
  };
  await Promise.race([finish(), ...importers.map((importer) => importer.run())]);
}

function describeBacklog(importers: readonly Importer[]): string {
  const keys = sum(importers.map(({ backlog }) => backlog.keys));
  return `${
    keys > 0 ? amount(keys, "key") : bytes(sum(importers.map(({ backlog }) => backlog.bytes)))
  } behind the source`;
}

async function openImporter(server: SourceServer, job: Job, options: LiveOptions): Promise<Importer> {
  const { progress, state } = job;
  const reason = options.scanReason;
  if (reason === undefined) {
    try {
      const importer = await ReplicaImporter.open(server, job, state!);
      progress.print(`${server.name}: importing as a replica (PSYNC)`);
      return importer;
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      throw new TransferError(`${error.message}; --scan imports without that, but less exactly`);
    }
  }
  const imported = options.followsChanges ? new ImportedKeys(server.name, job) : undefined;
  const importer = new ScanImporter(server, job, imported);
  const missing = options.followsChanges ? await findMissingEvents(importer.client, progress.notice) : undefined;
  if (missing !== undefined && options.untilEnd !== undefined) {
    throw new TransferError(`SCAN can't follow changes: ${missing}. Set that, or use --once`);
  }
  // The scan overtakes a snapshot or stream that an earlier run has stored.
  delete state?.saved.servers[server.name];
  importer.followsChanges = options.followsChanges && missing === undefined;
  progress.print(
    `${server.name}: importing with SCAN${importer.followsChanges ? " and keyspace notifications" : ""}: ${reason}`,
  );
  if (missing !== undefined) progress.notice(`changes during the import are missed: ${missing}`);
  return importer;
}

/** An import from a part of the cluster itself would get its own writes back, and repeat them forever. */
async function refuseOwnDatastore(servers: readonly SourceServer[], cluster: Client): Promise<void> {
  const keys = Array.from({ length: PROBE_KEYS }, () => `${randomUUID()}:dynomite-import`);
  await cluster.run(0, keys.map((key) => ["SET", key, "", "PX", String(PROBE_LIFE_MS)]));
  try {
    await sleep(PROBE_WAIT_MS);
    for (const server of servers) {
      using connection = await Connection.open(await server.locate());
      if (!(await connection.call(keys.map((key) => ["EXISTS", key]))).includes(1)) continue;
      throw new TransferError(
        `${connection.name} is a node or a datastore of the cluster itself; expected another server`,
      );
    }
  } finally {
    await cluster.run(0, keys.map((key) => ["DEL", key]));
  }
}
