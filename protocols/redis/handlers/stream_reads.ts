/** XREAD and XREADGROUP. They reply immediately even with BLOCK: the node blocks the client and retries the command. */
import { decode, decodeToZero, NO_BYTES } from "../../../core/lib/bytes.ts";
import { CommandError, syntaxError } from "../../../core/storage/embedded/command_error.ts";
import {
  addDeliveries,
  type ConsumerGroup,
  deliveriesOf,
  LAST_ID,
  type PendingEntry,
  type StreamId,
} from "../../../core/storage/embedded/data_types/stream_id.ts";
import type { EntryRun } from "../../../core/storage/embedded/data_types/streams.ts";
import type { Dataset } from "../../../core/storage/embedded/dataset.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { advance, type StreamState } from "../rdb/stream_lag.ts";
import { findKey } from "./arguments.ts";
import type { Call } from "./call.ts";
import { checkEntries, readId, writeEntries, writeId } from "./stream_arguments.ts";

class ReadOptions {
  group: Uint8Array | undefined;
  consumer: Uint8Array = NO_BYTES;
  isAcknowledged = false;
  /** Entries that were pending for this long are delivered again, ms. Undefined without CLAIM. */
  idleMin: number | undefined;
  /** -1 for all. */
  count = -1;
  /** Index of the first key, and the number of keys. */
  firstKey = 0;
  keyCount = 0;
}

function unbalanced({ dialect, request }: Call, isGroup: boolean): CommandError {
  const name = dialect.hasNewErrors ? `'${request.command.name}'` : "XREAD";
  const others = isGroup && dialect.hasNewErrors ? " or '>'" : dialect.hasLatestErrors ? ", '+', or '$'" : " or '$'";
  return new CommandError(
    `ERR Unbalanced ${name} list of streams: for each stream key an ID${others} must be specified.`,
  );
}

function readOptions(call: Call, isGroup: boolean): ReadOptions {
  const onlyForGroups = (option: string) =>
    new CommandError(`ERR The ${option} option is only supported by XREADGROUP. You called XREAD instead.`);
  const options = new ReadOptions();
  for (let i = 1; i < call.argCount; i++) {
    const word = call.word(i);
    const more = call.argCount - i - 1;
    if (word === "block" && more > 0) {
      if (call.count(++i, "ERR timeout is not an integer or out of range") < 0) {
        throw new CommandError("ERR timeout is negative");
      }
    } else if (word === "count" && more > 0) options.count = Math.max(0, call.count(++i)) || -1;
    else if (word === "group" && more > 1) {
      if (!isGroup) throw onlyForGroups("GROUP");
      options.group = call.arg(++i);
      options.consumer = call.arg(++i).slice();
    } else if (word === "claim" && more > 0) {
      if (!isGroup) throw onlyForGroups("CLAIM");
      options.idleMin = call.count(++i, "ERR min-idle-time is not an integer or out of range");
      if (options.idleMin < 0) throw new CommandError("ERR min-idle-time must be a positive integer");
    } else if (word === "noack") {
      if (!isGroup) throw onlyForGroups("NOACK");
      options.isAcknowledged = true;
    } else if (word === "streams" && more > 0) {
      if (more % 2 === 1) throw unbalanced(call, isGroup);
      if (isGroup && options.group === undefined) throw new CommandError("ERR Missing GROUP option for XREADGROUP");
      options.firstKey = i + 1;
      options.keyCount = more / 2;
      return options;
    } else break;
  }
  throw new CommandError(syntaxError);
}

/** The replies for the streams that have something to read. */
function writeStreams(call: Call, found: readonly (readonly [key: Uint8Array, write: () => void])[]): void {
  const { out } = call;
  if (found.length === 0) return out.nilArray();
  const isMap = out.replyFormat !== 0;
  if (isMap) out.map(found.length);
  else out.array(found.length);
  for (const [key, write] of found) {
    if (!isMap) out.array(2);
    out.bulk(key);
    write();
  }
}

export function xread(call: Call): void {
  const { streams } = call.dataset;
  const { firstKey, keyCount, count } = readOptions(call, false);
  const reads = Array.from({ length: keyCount }, (_, i) => {
    const stream = findKey(call, firstKey + i, KeyType.Stream);
    const id = call.arg(firstKey + keyCount + i);
    const word = decode(id);
    if (word === ">") {
      throw new CommandError(
        "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.",
      );
    }
    const key = call.arg(firstKey + i);
    if (word !== "$" && word !== "+") return { key, stream, after: readId(id) };
    if (stream === 0) return { key, stream, after: 0n };
    // `+` is the last entry.
    return { key, stream, after: word === "+" ? streams.topId(stream) - 1n : streams.metadata(stream).lastId };
  });
  const found: [Uint8Array, () => void][] = [];
  for (const { key, stream, after } of reads) {
    if (stream === 0 || after === LAST_ID) continue;
    const entries = streams.range(stream, after + 1n, LAST_ID, count);
    if (entries.count > 0) found.push([key, () => writeEntries(call, entries)]);
  }
  writeStreams(call, found);
}

/** What consumer groups need to know about the stream `id`, which must have been found last. */
export function stateOf({ streams, keyspace }: Dataset, id: number): StreamState {
  return { ...streams.metadata(id), length: keyspace.count, firstId: streams.firstId(id) };
}

/** Delivers new entries to a consumer. */
function deliver(
  { dataset, dialects }: Call,
  stream: number,
  state: StreamState,
  group: ConsumerGroup,
  { consumer, isAcknowledged, count }: ReadOptions,
): EntryRun {
  const { streams, groups, clock } = dataset;
  const entries = streams.range(stream, group.lastId + 1n, LAST_ID, count);
  const ids = streams.idsOf(entries);
  if (!isAcknowledged) groups.deliver(stream, group.name, consumer, ids, Math.floor(clock.wall()));
  groups.putGroup(stream, advance(group, state, ids, dialects.shared));
  return entries;
}

/** The pending entries that CLAIM delivers again: released ones, then those that have waited longest. */
function findIdle({ streams, groups }: Dataset, stream: number, options: ReadOptions, now: number): PendingEntry[] {
  const { group, idleMin, count } = options;
  if (idleMin === undefined || idleMin > now) return [];
  return groups.longestPending(stream, group!, count, now - idleMin, (id) => streams.has(stream, id));
}

/** With CLAIM, each entry also has its idle time and its earlier deliveries. `entries`: the new ones. */
function writeClaimed(call: Call, stream: number, idle: readonly PendingEntry[], entries: EntryRun, now: number): void {
  const { dataset: { streams }, out } = call;
  out.array(idle.length + entries.count);
  for (const entry of idle) {
    streams.write(streams.range(stream, entry.id, entry.id, 1), out, 2);
    out.integer(entry.consumer === undefined ? now : now - entry.deliveredAt);
    out.integer(deliveriesOf(entry));
  }
  for (let i = 0; i < entries.count; i++) {
    streams.write(streams.slice(stream, entries.index + i, 1), out, 2);
    out.integer(0);
    out.integer(0);
  }
}

/** The entries after `after` that a consumer hasn't acknowledged. */
function findHistory({ groups }: Dataset, stream: number, options: ReadOptions, after: StreamId): PendingEntry[] {
  const { group, consumer, count } = options;
  return after === LAST_ID ? [] : groups.pendingRange(stream, group!, consumer, after + 1n, LAST_ID, count);
}

/** Writes the history of a consumer, and counts the delivery of its entries. */
function writeHistory(call: Call, stream: number, group: Uint8Array, options: ReadOptions, after: StreamId): void {
  const { dataset: { streams, groups, clock }, out } = call;
  const deliveredAt = Math.floor(clock.wall());
  const pending = findHistory(call.dataset, stream, options, after);
  out.array(pending.length);
  for (const entry of pending) {
    const found = streams.range(stream, entry.id, entry.id, 1);
    if (found.count === 0) {
      out.array(2);
      writeId(out, entry.id);
      out.nilArray();
    } else {
      groups.putPending(stream, group, { ...entry, deliveredAt, deliveries: addDeliveries(entry.deliveries, 1) });
      streams.write(found, out);
    }
  }
}

interface GroupRead {
  readonly stream: number;
  readonly group: ConsumerGroup;
  /** Undefined for new entries. */
  readonly after: StreamId | undefined;
}

/** Fails before any change if the entries exceed the limit of a reply. A request can name a stream many times. */
function checkRoom(call: Call, reads: readonly GroupRead[], options: ReadOptions, now: number): void {
  const { dataset, dataset: { streams }, limited } = call;
  if (limited === undefined) return;
  let bytes = 0;
  for (const { stream, group, after } of reads) {
    const isNew = after === undefined;
    const pending = isNew ? findIdle(dataset, stream, options, now) : findHistory(dataset, stream, options, after);
    bytes = checkEntries(call, stream, pending.map(({ id }) => id), bytes);
    if (isNew && streams.topId(stream) > group.lastId) {
      const count = options.count < 0 ? -1 : options.count - pending.length;
      bytes += streams.replyBytesOf(streams.range(stream, group.lastId + 1n, LAST_ID, count));
    }
    limited.checkRoom(bytes);
  }
}

export function xreadgroup(call: Call): void {
  const { dataset } = call;
  const { streams, groups, keyspace, clock } = dataset;
  const options = readOptions(call, true);
  const { firstKey, keyCount, consumer } = options;
  const now = Math.floor(clock.wall());
  const name = options.group!;
  const reads = Array.from({ length: keyCount }, (_, i) => {
    const key = call.arg(firstKey + i);
    const stream = findKey(call, firstKey + i, KeyType.Stream);
    const group = stream === 0 ? undefined : groups.group(stream, name);
    if (group === undefined) {
      throw new CommandError(
        `NOGROUP No such key '${decodeToZero(key)}' or consumer group '${decodeToZero(name)}' in XREADGROUP with ` +
          "GROUP option",
      );
    }
    const id = call.arg(firstKey + keyCount + i);
    const word = decode(id);
    if (word === "$" || (word === "+" && call.dialect.hasLastEntryId)) {
      throw new CommandError(
        `ERR The ${word} ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by ` +
          `specifying a proper ID, or use the > ID to get new messages. The ${word} ID would just return an empty result set.`,
      );
    }
    return { key, stream, group, after: word === ">" ? undefined : readId(id) };
  });
  checkRoom(call, reads, options, now);
  const found: [Uint8Array, () => void][] = [];
  for (const { key, stream, group, after } of reads) {
    keyspace.find(key);
    const state = stateOf(dataset, stream);
    const idle = after === undefined ? findIdle(dataset, stream, options, now) : [];
    const hasNew = streams.topId(stream) > group.lastId && idle.length !== options.count;
    const isEmpty = after === undefined && !hasNew && idle.length === 0;
    if (isEmpty && !call.dialect.tracksPolls) continue;
    const isActive = idle.length > 0 || (after === undefined && hasNew && !options.isAcknowledged);
    if (groups.touchConsumer(stream, name, consumer, now, isActive)) call.notify("t xgroup-createconsumer", key);
    if (isEmpty) continue;
    if (after !== undefined) {
      found.push([key, () => writeHistory(call, stream, name, options, after)]);
      continue;
    }
    for (const { id, deliveries } of idle) {
      groups.putPending(stream, name, { id, consumer, deliveredAt: now, deliveries: addDeliveries(deliveries, 1) });
    }
    const count = options.count < 0 ? -1 : options.count - idle.length;
    const entries = hasNew ? deliver(call, stream, state, group, { ...options, count }) : streams.slice(stream, 0, 0);
    const isClaim = options.idleMin !== undefined;
    found.push([key, () => isClaim ? writeClaimed(call, stream, idle, entries, now) : writeEntries(call, entries)]);
  }
  writeStreams(call, found);
}
