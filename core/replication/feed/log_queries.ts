/** What a feed asks the nodes of its datacenter. A node answers from its logs. */
import type { LogPrefix } from "../../contracts/change_feed.ts";
import { checkEntries } from "../../effects/entry_codec.ts";
import { byteString, type Codec, flag, integer, list, optional, struct, text, union } from "../../lib/binary_codec.ts";
import { NO_BYTES } from "../../lib/bytes.ts";
import type { EndedLogs, ReadableLog } from "../log/ended_logs.ts";
import { PLACEHOLDER_TIMESTAMP } from "../log/hybrid_clock.ts";

export type LogQuery =
  /** The next entries, up to the committed `end`. Without `end`, the log has ended. */
  | { readonly type: "entries"; readonly after: LogPrefix; readonly end: LogPrefix | undefined }
  /** The logs with which a ring change has replaced these. */
  | { readonly type: "successors"; readonly logs: readonly number[] }
  /** A backup has these entries, and will need the later ones (spooled_log.ts). The answer means nothing. */
  | { readonly type: "keep"; readonly prefixes: readonly LogPrefix[] };
export type LogQuestion = Exclude<LogQuery, { type: "keep" }>;

export type LogAnswer =
  | { readonly type: "entries"; readonly end: LogPrefix; readonly bytes: Uint8Array }
  | { readonly type: "successors"; readonly logs: readonly number[] }
  /** `isFinal`: this node will never have an answer. `reason` is empty if the node doesn't know the log. */
  | { readonly type: "none"; readonly isFinal: boolean; readonly reason: string };

const prefix = struct<LogPrefix>({ log: integer, epoch: integer, position: integer });
export const logQuery: Codec<LogQuery> = union<LogQuery>({
  entries: { after: prefix, end: optional(prefix) },
  successors: { logs: list(integer) },
  keep: { prefixes: list(prefix) },
});
const entries: Codec<Uint8Array> = {
  write: byteString.write,
  read(input) {
    const bytes = byteString.read(input);
    return checkEntries({ bytes, start: 0, end: bytes.length }).bytes;
  },
};
export const logAnswer: Codec<LogAnswer> = union<LogAnswer>({
  entries: { end: prefix, bytes: entries },
  successors: { logs: list(integer) },
  none: { isFinal: flag, reason: text },
});

const ANSWER_BYTES = 512 * 1024;
export const never = (reason: string): LogAnswer => ({ type: "none", isFinal: true, reason });
export const NOT_YET: LogAnswer = { type: "none", isFinal: false, reason: "" };

export function answerLogQuery(
  query: LogQuestion,
  runningLog: (id: number) => ReadableLog | undefined,
  ended: EndedLogs | undefined,
): LogAnswer {
  if (query.type === "successors") {
    const logs = ended?.successorsOf(query.logs);
    return logs === undefined ? never("") : { type: "successors", logs };
  }
  const { after, end } = query;
  const tail = ended?.find(after.log);
  if (tail !== undefined) {
    return readEntries(tail, after, end ?? { log: after.log, epoch: tail.epoch.epoch, position: tail.end });
  }
  const log = runningLog(after.log);
  if (log === undefined) return never("");
  return end !== undefined && follows(log, end) ? readEntries(log, after, end) : NOT_YET;
}

/** True if the log agrees with the prefix, as far as it has entries. */
function follows({ epochs }: ReadableLog, { epoch, position }: LogPrefix): boolean {
  const index = epochs.findIndex((other) => other.epoch === epoch);
  return index >= 0 && position <= (epochs[index + 1]?.start ?? Infinity);
}

function readEntries(log: ReadableLog, after: LogPrefix, end: LogPrefix): LogAnswer {
  const { position } = after;
  if (position < log.intactAfter) return never("the logs no longer reach back that far");
  if (!follows(log, after) || position > end.position) return never("a shard has lost writes, or started over");
  if (position === end.position) return { type: "entries", end, bytes: NO_BYTES };
  if (position >= log.end) return NOT_YET;
  // Placeholders end an epoch (log/lost_entries.ts). Only the values of their keys follow, without times.
  const hasLostEntries = log.epochs.some(({ start }, i) => {
    if (start <= position || start > Math.min(log.end, end.position)) return false;
    const { id, timestamp } = log.headAt(start);
    return timestamp === PLACEHOLDER_TIMESTAMP && id.epoch === log.epochs[i - 1]?.epoch;
  });
  if (hasLostEntries) return never("a node has restarted before it had logged its server's last writes");
  const range = log.rangeAfter(position, ANSWER_BYTES);
  const last = position + range.count > end.position ? log.rangeAfter(end.position, 0).start : range.end;
  return { type: "entries", end, bytes: range.bytes.slice(range.start, last) };
}
