/**
 * How many entries of a stream a consumer group has been given, without counting them. Redis keeps a counter, which is
 * exact as long as no entry was removed from the middle of the stream.
 */
import type { ConsumerGroup, StreamId, StreamMetadata } from "../../../core/storage/embedded/data_types/stream_id.ts";
import type { Dialect } from "../wire/dialect.ts";

export interface StreamState extends StreamMetadata {
  readonly length: number;
  /** The id of the first entry; 0 if the stream is empty. */
  readonly firstId: StreamId;
}

/** True if XDEL has removed an entry at or after `id` that isn't older than all others. */
function hasGapFrom({ length, firstId, deletedId }: StreamState, id: StreamId): boolean {
  return length > 0 && deletedId !== 0n && firstId <= deletedId && id <= deletedId;
}

/** How many entries were added up to `id`; undefined if it is unknown. */
export function countUntil(stream: StreamState, id: StreamId): number | undefined {
  const { added, length, lastId, firstId, deletedId } = stream;
  if (added === 0) return 0;
  if ((length === 0 && id <= lastId) || id === lastId) return added;
  if (id > lastId) return undefined;
  if (deletedId === 0n || deletedId < firstId) {
    if (id < firstId) return added - length;
    if (id === firstId) return added - length + 1;
  }
  return undefined;
}

/** The group's counter, unless entries that it hasn't read may have been deleted. */
function validCount({ lastId, readCount }: ConsumerGroup, { length, deletedId }: StreamState): number | undefined {
  return length > 0 && deletedId !== 0n && lastId <= deletedId ? undefined : readCount;
}
/** Like `countUntil`, but also unknown before a deleted entry. */
function safeCountUntil(stream: StreamState, id: StreamId): number | undefined {
  return stream.length > 0 && id !== 0n && id < stream.deletedId ? undefined : countUntil(stream, id);
}

/** The group after it was given the entries `ids`, which follow its last one. */
export function advance(
  group: ConsumerGroup,
  stream: StreamState,
  ids: readonly StreamId[],
  dialect: Dialect,
): ConsumerGroup {
  const next = { ...group };
  for (const id of ids) {
    const isValid = !dialect.checksLastRead ? !hasGapFrom(stream, id) : next.lastId >= stream.firstId &&
      (dialect.countsRemovedEntries ? validCount(next, stream) !== undefined : !hasGapFrom(stream, next.lastId));
    if (next.readCount !== undefined && isValid) next.readCount++;
    else if (stream.added > 0) {
      next.readCount = (dialect.countsRemovedEntries ? safeCountUntil : countUntil)(stream, id);
    }
    next.lastId = id;
  }
  return next;
}

/** How many entries remain to be delivered to the group; undefined if it is unknown. */
export function lagOf(group: ConsumerGroup, stream: StreamState, dialect: Dialect): number | undefined {
  const [{ lastId, readCount }, { added, length, firstId, deletedId }] = [group, stream];
  if (added === 0) return 0;
  if (dialect.countsRemovedEntries && (length === 0 || (lastId < firstId && deletedId < firstId))) return length;
  const count = dialect.countsRemovedEntries
    ? validCount(group, stream) ?? safeCountUntil(stream, lastId)
    : (hasGapFrom(stream, lastId) ? undefined : readCount) ?? countUntil(stream, lastId);
  return count === undefined ? undefined : added - count;
}
