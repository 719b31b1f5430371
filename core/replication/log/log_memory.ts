/**
 * Bounds the memory of a node's replication logs, like `repl-backlog-size` in Redis. All logs share one budget. When it
 * is exceeded, the largest log that can spare entries drops its oldest ones.
 */
import type { Effect } from "../../effects/effect.ts";
import { ENTRY_HEAD_BYTES } from "../../effects/entry_codec.ts";
import type { LogArchive } from "../../system/log_archive.ts";
import type { Entry } from "../../effects/log_entry.ts";

/** The part of `StoredLog` that trimming needs. */
interface TrimmedLog {
  readonly bytes: number;
  readonly after: number;
  readonly end: number;
  readonly neededAfter: number;
  readonly nameCount: number;
  readonly hasBacklog: boolean;
  drop(count: number): void;
  dropNames(count: number): void;
}

/** The fraction of a log that is dropped in one step. */
const PORTION = 1 / 16;
/** Entries that go to a backlog cost far more, so a step has at most this size. */
const SPILLED_BYTES = 256 * 1024;

/** The memory budget that all replication logs of a node share. */
export class LogMemory {
  bytes = 0;
  /** Number of key names that are remembered from dropped entries. */
  names = 0;

  constructor(readonly maxBytes: number, readonly maxNames: number, readonly archive?: LogArchive) {}

  get isFull(): boolean {
    return this.bytes > this.maxBytes || this.names > this.maxNames;
  }
  /** Drops the oldest entries and names, until the rest is within the limits. */
  trim(logs: Iterable<TrimmedLog>, extraBytes = 0): void {
    while (this.bytes > this.maxBytes + extraBytes) {
      const log = largest(logs, ({ bytes, after, neededAfter }) => neededAfter > after ? bytes : 0);
      if (log === undefined) break;
      const portion = log.hasBacklog ? Math.min(PORTION, SPILLED_BYTES / log.bytes) : PORTION;
      log.drop(Math.min(Math.ceil((log.end - log.after) * portion), log.neededAfter - log.after));
    }
    while (this.names > this.maxNames) {
      const log = largest(logs, ({ nameCount }) => nameCount);
      if (log === undefined) return;
      // Each call reads all names of the log.
      const excess = (this.names - this.maxNames) / this.names;
      log.dropNames(Math.ceil(log.nameCount * Math.max(PORTION, excess)));
    }
  }
}

function largest(logs: Iterable<TrimmedLog>, measure: (log: TrimmedLog) => number): TrimmedLog | undefined {
  let [found, max]: [TrimmedLog | undefined, number] = [undefined, 0];
  for (const log of logs) if (measure(log) > max) [found, max] = [log, measure(log)];
  return found;
}

/** The approximate encoded size of an entry. */
export function sizeOf({ effects, operations, reply }: Entry): number {
  return ENTRY_HEAD_BYTES + reply.length + effectBytes(effects) +
    (operations === effects ? 0 : effectBytes(operations));
}
export function effectBytes(effects: readonly Effect[]): number {
  let bytes = 0;
  for (const effect of effects) bytes += effect.bytes.length;
  return bytes;
}
