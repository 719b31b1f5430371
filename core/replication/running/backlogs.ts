/**
 * Keeps the backlogs of a node within their limit (log/backlog_pressure.ts). If no key is merged, a backlog simply loses
 * its oldest entries, because a resync from the home restores all. A cache may lose them too, once compaction isn't
 * enough.
 */
import type { LogArchive } from "../../system/log_archive.ts";
import { datacenterOf } from "../cluster/epochs.ts";
import type { BacklogFolder } from "../log/backlog_folder.ts";
import { Accepted, type BacklogLimits, difference, pressureOf, usageOf } from "../log/backlog_pressure.ts";
import type { Compaction } from "../log/compaction.ts";
import { DamagedBacklog } from "../log/backlog_files.ts";
import type { LogNode } from "../replica/base/log_node.ts";
import { isCache } from "../replica/base/shared.ts";
import type { LogReplica } from "../replica/log_replica.ts";

/** The memory that merging needs for an entry of a backlog, apart from what its key takes. */
const MERGED_ENTRY_BYTES = 32;
/** The most segments in one turn of the event loop, and the most that wait for an fsync before they are deleted. */
const SEGMENTS_AT_ONCE = 4;
const REPLACED_SEGMENTS_MAX = 32;

export interface BacklogParts {
  readonly node: Pick<LogNode, "homes" | "sizes" | "protocol" | "after" | "runSlice">;
  readonly folder: BacklogFolder | undefined;
  readonly archive: LogArchive | undefined;
  replicas(): readonly LogReplica[];
  /** `Feature.CompactBacklogs` is allowed. */
  mayCompact(): boolean;
}

export class Backlogs {
  readonly #parts: BacklogParts;
  #running: { readonly replica: LogReplica; readonly pass: Compaction } | undefined;
  /** The rules at the beginning of each log's last compaction, which decided what it counted as merged. */
  readonly #compactedUnder = new WeakMap<LogReplica, LogNode["homes"]>();

  constructor(parts: BacklogParts) {
    this.#parts = parts;
    if (parts.folder !== undefined) parts.folder.isKept = () => this.#areKept;
  }

  get #areCompacted(): boolean {
    return this.#parts.mayCompact() && this.#parts.node.homes?.coversAllKeys !== true;
  }
  get #areKept(): boolean {
    return this.#areCompacted && !this.#parts.replicas().some(isCache);
  }
  #limitsOf(segmentBytes: number): BacklogLimits {
    const { node, folder, archive } = this.#parts;
    // An archive takes nothing once it is full, not even the result of a compaction.
    const bytes = folder?.configuredBytes ?? (archive?.maxBytes ?? Infinity) / 2;
    const count = (node.sizes.merging ?? Infinity) / MERGED_ENTRY_BYTES;
    return { bytes, count, diskBytes: folder?.diskBytes ?? Infinity, segmentBytes };
  }
  /** The limit for the backlogs of all logs, for entries like those that they have. Infinity if it is unknown. */
  get bytesMax(): number {
    const { node, folder, archive, replicas } = this.#parts;
    if (!this.#areKept) return Math.max(node.sizes.log, (folder ?? archive)?.maxBytes ?? 0);
    const { bytes, diskBytes, count } = this.#limitsOf(0);
    const { total } = usageOf(replicas().flatMap(({ log }) => log.compactable));
    return Math.floor(Math.min(bytes, diskBytes, total.count === 0 ? Infinity : count * total.bytes / total.count));
  }

  /** To be called every heartbeat interval. Returns the writes for which there is room. */
  tick(): Accepted {
    const replicas = this.#parts.replicas().filter(({ log }) => log.oldest < log.after && log.isOwn !== undefined);
    if (replicas.length === 0 || !this.#areCompacted) return Accepted.All;
    const usage = usageOf(replicas.flatMap(({ log }) => log.compactable));
    const { pass, accepted } = pressureOf(
      usage,
      this.#limitsOf(replicas[0]!.log.segmentBytes),
    );
    const mayShrink = pass !== undefined || this.#running !== undefined;
    for (const { log } of replicas) {
      const isNeeded = !mayShrink && (log.isOverrun || accepted >= Accepted.Deletions);
      log.releaseUpTo(Math.max(log.sharedWithOthers(), isNeeded ? log.lastReceived : 0));
    }
    const least = replicas.some(({ log }) => log.isUnsaved) ? Accepted.Deletions : Accepted.All;
    const outdated = replicas.filter((replica) => this.#compactedUnder.get(replica) !== this.#parts.node.homes);
    const due = pass !== undefined ? replicas : accepted > Accepted.All ? outdated : [];
    if (due.length > 0 && this.#running === undefined) this.#begin(due, pass === "thin");
    return this.#areKept ? Math.max(accepted, least) as Accepted : Accepted.All;
  }
  /** Compacts the log that has most to gain. */
  #begin(replicas: readonly LogReplica[], thins: boolean): void {
    const { node } = this.#parts;
    const gains = replicas.map(({ log }) => {
      const { total, compacted, merged } = usageOf(log.compactable);
      return difference(total, thins ? merged : compacted).bytes;
    });
    const replica = replicas[gains.indexOf(Math.max(...gains))]!;
    const pass = replica.log.compaction({
      thins,
      parts: node.protocol.parts,
      keysOf: node.protocol.keysOf,
      isAtHome(key, epoch) {
        const home = node.homes?.presumedHomeOf(key);
        return home !== undefined && (epoch === undefined || home === replica.replicaSet.names![datacenterOf(epoch)]);
      },
    });
    this.#running = { replica, pass };
    this.#compactedUnder.set(replica, node.homes);
    this.#continue();
  }
  #continue(): void {
    const [{ node, folder }, { replica, pass }] = [this.#parts, this.#running!];
    const mustWait = () => (folder?.replacedBytes ?? 0) > REPLACED_SEGMENTS_MAX * replica.log.segmentBytes;
    let [left, isOver] = [SEGMENTS_AT_ONCE, false];
    try {
      node.runSlice(() => left-- > 0 && !mustWait() && !(isOver = !pass.step()));
    } catch (error) {
      // The log gives up such a backlog at its next heartbeat.
      isOver = true;
      if (!(error instanceof DamagedBacklog)) throw error;
    } finally {
      folder?.sync();
      if (isOver) this.#running = undefined;
    }
    if (isOver) replica.datacenters.onCompacted(pass.removedCount);
    else node.after(1, () => this.#continue());
  }
}
