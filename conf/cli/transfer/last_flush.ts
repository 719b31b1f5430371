/** For `--before-flush latest`: makes sure that the archive's last flush is also the cluster's. */
import { looseObject, number, parse } from "valibot";
import type { Catalog } from "../../../core/backup/archive/catalog.ts";
import { findFlushes, gapsOf } from "../../../core/backup/archive/events.ts";
import { isSameSource, readTip } from "../../../core/backup/archive/format.ts";
import { formatTime } from "../../../core/backup/archive/times.ts";
import { sourceReply } from "../../../core/backup/backup_source.ts";
import { TransferError } from "../../../core/backup/errors.ts";
import type { Store } from "../../../core/backup/stores/store.ts";
import { eventsBody, topologyBody } from "../../../core/reports/admin_bodies.ts";
import { sleep } from "../../../core/system/clock.ts";
import { textOf } from "../../../protocols/redis/wire/client/resp.ts";
import { readCatalog } from "../../transfer/archive/restoration.ts";
import type { AdminClient } from "../shared/admin_client.ts";
import { openSession, type SessionFlags } from "./session.ts";

/** One node notes that it has received a flush, and others log it by their own clocks. */
const SKEW_MS = 1000;
/** The agent stores a flush within a second, and reports that within another. */
const WAIT_MS = 5000;
const POLL_MS = 500;

/** Times are Unix ms. */
export interface FlushFacts {
  /** The last flush in the cluster's events. */
  readonly received: { readonly time: number; readonly text: string } | undefined;
  /** The queried node may have forgotten the events from before this time. */
  readonly startedAt: number;
  /** The time of the archive's last flush; 0 if it has none. */
  readonly archived: number;
  /** The archive has all changes until then, except in its gaps. */
  readonly end: number;
  readonly gaps: readonly { readonly from: number; readonly to: number }[];
}

/** Returns why the cluster's last flush may be a later one than the archive's. */
export function findDoubt({ received, startedAt, archived, end, gaps }: FlushFacts): string | undefined {
  if (received !== undefined && received.time > archived + 1) {
    const event = `at ${formatTime(received.time)}, a node ${received.text}`;
    if (end < received.time + SKEW_MS) {
      return `the archive ends at ${
        formatTime(end)
      }, but ${event}. Check the backup agent and its store, and try again`;
    }
    if (received.time > archived + SKEW_MS) return `${event}. The archive lacks that flush: it failed, or is in a gap`;
  }
  const unknown = gaps.find(({ to }) => to > archived)?.from ?? end;
  if (archived === 0 || startedAt <= unknown) return undefined;
  return `the archive lacks the time after ${formatTime(unknown)}, and the node can't tell whether there was a flush ` +
    "then, because it has restarted since";
}

/** Returns a catalog whose last flush is the cluster's. Throws if there is none within seconds. */
export async function awaitLastFlush(store: Store, given: Partial<SessionFlags>, admin: AdminClient): Promise<Catalog> {
  using session = await openSession(given, admin);
  const reply = await session.client.probe(["DYNO_BACKUP", "SOURCE"]);
  session.client.disconnect();
  const target = reply === undefined ? undefined : parse(sourceReply, JSON.parse(textOf(reply)));
  for (const deadline = performance.now() + WAIT_MS;; await sleep(POLL_MS)) {
    const now = Date.now();
    // An idle agent stores nothing, but reports that it has everything. This has to be read before the catalog.
    const { backup_age_ms: ageMs } = await admin.getObject("/topology", topologyBody);
    const catalog = await readCatalog(store);
    const { newest } = catalog;
    if (newest === undefined) return catalog;
    const { source } = await readTip(store, newest.name) ?? {};
    // Another cluster's flushes say nothing about this archive, but those of another datacenter do.
    const differs = source && target && !isSameSource(source, { ...target.source, datacenter: source.datacenter });
    // Without an id, a cluster that has a backup agent may be the same one under another address.
    if (differs && (source.cluster !== undefined || typeof ageMs !== "number")) {
      session.progress.notice(`the archive is of another cluster, and ends at ${formatTime(newest.to)}`);
      return catalog;
    }
    const { uptime } = await admin.getObject("/info", looseObject({ uptime: number() }));
    const doubt = findDoubt({
      received: (await admin.getObject("/events", eventsBody)).find(({ type }) => type === "flush"),
      // The uptime is rounded down.
      startedAt: now - 1000 * (uptime + 1),
      archived: (await findFlushes(store, catalog).next()).value?.time ?? 0,
      end: Math.max(newest.to, now - (ageMs ?? now)),
      gaps: gapsOf(catalog),
    });
    if (doubt === undefined) return catalog;
    if (performance.now() < deadline) continue;
    throw new TransferError(`can't undo the latest flush: ${doubt}. To undo an earlier one, name its time; see --list`);
  }
}
