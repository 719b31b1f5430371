/** XGROUP, XACK, XNACK, XPENDING, XCLAIM and XAUTOCLAIM. */
import { decode, decodeToZero, NO_BYTES } from "../../../core/lib/bytes.ts";
import { CommandError, fail, syntaxError, wrongSubcommand } from "../../../core/storage/embedded/command_error.ts";
import {
  addDeliveries,
  type ConsumerGroup,
  DELIVERIES_MAX,
  deliveriesOf,
  formatId,
  LAST_ID,
  parseIdBytes,
  type PendingEntry,
  type StreamId,
} from "../../../core/storage/embedded/data_types/stream_id.ts";
import { ID_REPLY_BYTES } from "../../../core/storage/embedded/data_types/streams.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { findKey, readCount } from "./arguments.ts";
import type { Call } from "./call.ts";
import { writeData } from "./reply_data.ts";
import { checkEntries, failWithoutGroup, readFirst, readId, readIds, readLast, writeId } from "./stream_arguments.ts";

interface Found {
  /** Id of the key. */
  readonly stream: number;
  readonly group: ConsumerGroup;
}

const now = ({ dataset: { clock } }: Call) => Math.floor(clock.wall());

// ---- XGROUP
/** The group that the arguments 2 and 3 of XGROUP name. */
function findGroup(call: Call): Found {
  const stream = findKey(call, 2, KeyType.Stream) || fail(missingStream);
  return { stream, group: call.dataset.groups.group(stream, call.arg(3)) ?? failWithoutGroup(call) };
}
const missingStream = "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use " +
  "the MKSTREAM option to create an empty stream automatically.";

function readGroupOptions(call: Call, subcommand: "CREATE" | "SETID") {
  let createsStream = false;
  let readCount: number | undefined;
  for (let i = 5; i < call.argCount; i++) {
    const word = call.word(i);
    if (word === "mkstream" && subcommand === "CREATE") createsStream = true;
    else if (word === "entriesread" && i + 1 < call.argCount) {
      const count = call.count(++i);
      if (count < -1) throw new CommandError("ERR value for ENTRIESREAD must be positive or -1");
      readCount = count === -1 ? undefined : count;
    } else throw wrongSubcommand(call);
  }
  return { createsStream, readCount };
}

function limitReadCount({ dataset, dialects }: Call, stream: number, count: number | undefined): number | undefined {
  return count && dialects.shared.limitsEntriesRead ? Math.min(count, dataset.streams.metadata(stream).added) : count;
}

export function create(call: Call): void {
  const { dataset: { streams, groups, keyspace }, out } = call;
  const { createsStream, readCount } = readGroupOptions(call, "CREATE");
  const key = call.arg(2);
  let stream = findKey(call, 2, KeyType.Stream);
  if (stream === 0 && !createsStream) throw new CommandError(missingStream);
  const isLast = decode(call.arg(4)) === "$";
  const lastId = !isLast ? readId(call.arg(4)) : stream === 0 ? 0n : streams.metadata(stream).lastId;
  if (stream === 0) stream = keyspace.create(key, KeyType.Stream);
  if (groups.group(stream, call.arg(3)) !== undefined) {
    throw new CommandError("BUSYGROUP Consumer Group name already exists");
  }
  groups.putGroup(stream, { name: call.arg(3), lastId, readCount: limitReadCount(call, stream, readCount) });
  out.status("OK");
}

export function setid(call: Call): void {
  const { readCount } = readGroupOptions(call, "SETID");
  const { stream, group } = findGroup(call);
  const { streams, groups } = call.dataset;
  const word = decode(call.arg(4));
  const lastId = word === "$"
    ? streams.metadata(stream).lastId
    : word === "-" || word === "+"
    ? readFirst(call.arg(4))
    : readId(call.arg(4));
  groups.putGroup(stream, { name: group.name, lastId, readCount: limitReadCount(call, stream, readCount) });
  call.out.status("OK");
}

export function destroy(call: Call): void {
  const { groups } = call.dataset;
  const stream = findKey(call, 2, KeyType.Stream) || fail(missingStream);
  const exists = groups.group(stream, call.arg(3)) !== undefined;
  if (exists) groups.deleteGroup(stream, call.arg(3));
  call.out.integer(exists ? 1 : 0);
}

export function createconsumer(call: Call): void {
  const { stream, group: { name: group } } = findGroup(call);
  const { groups } = call.dataset;
  const name = call.arg(4);
  const exists = groups.hasConsumer(stream, group, name);
  if (!exists) groups.touchConsumer(stream, group, name, now(call), false);
  call.out.integer(exists ? 0 : 1);
}

export function delconsumer(call: Call): void {
  const { stream, group: { name: group } } = findGroup(call);
  const { groups } = call.dataset;
  const pending = groups.countPending(stream, group, call.arg(4));
  if (groups.hasConsumer(stream, group, call.arg(4))) groups.deleteConsumer(stream, group, call.arg(4));
  call.out.integer(pending);
}

// ---- Pending entries
/** The group that the arguments 1 and 2 name. */
function findNamed(call: Call): Found | undefined {
  const { groups } = call.dataset;
  const stream = findKey(call, 1, KeyType.Stream);
  const group = stream === 0 ? undefined : groups.group(stream, call.arg(2));
  return group && { stream, group };
}
/** Like `findNamed`, but throws if the key or the group doesn't exist. */
function findExisting(call: Call): Found {
  return findNamed(call) ??
    fail(`NOGROUP No such key '${decodeToZero(call.arg(1))}' or consumer group '${decodeToZero(call.arg(2))}'`);
}

export function xack(call: Call): void {
  const found = findNamed(call);
  if (found === undefined) return call.out.integer(0);
  const ids = readIds(call, 3, call.argCount - 3);
  const { groups } = call.dataset;
  call.out.integer(ids.filter((id) => groups.deletePending(found.stream, found.group.name, id)).length);
}

/** How each XNACK mode changes the delivery count. */
const releaseModes = new Map<string, (deliveries: number) => number>([
  ["silent", (deliveries) => addDeliveries(deliveries, -1)],
  ["fail", (deliveries) => deliveries],
  ["fatal", () => DELIVERIES_MAX],
]);

function readReleaseOptions(call: Call) {
  let firstId = 0;
  let count = 0;
  let deliveries: number | undefined;
  let isForced = false;
  for (let i = 4; i < call.argCount; i++) {
    const word = call.word(i);
    const hasValue = i + 1 < call.argCount;
    if (word === "force") isForced = true;
    else if (word === "retrycount" && hasValue) {
      deliveries = call.count(++i);
      if (deliveries < 0) throw new CommandError("ERR Invalid RETRYCOUNT value, must be >= 0");
    } else if (word === "ids" && hasValue) {
      count = readCount(call, ++i, 1, "ERR numids must be a positive integer");
      firstId = i + 1;
      if ((i += count) >= call.argCount) throw new CommandError("ERR number of IDs doesn't match numids");
    } else throw new CommandError(`ERR Unrecognized XNACK option '${decodeToZero(call.arg(i))}'`);
  }
  if (firstId === 0) throw new CommandError("ERR syntax error, expected IDS keyword");
  return { ids: readIds(call, firstId, count), deliveries, isForced };
}

export function xnack(call: Call): void {
  const { stream, group: { name: group } } = findExisting(call);
  const mode = releaseModes.get(call.word(3)) ?? fail("ERR mode must be SILENT, FAIL, or FATAL");
  const { ids, deliveries, isForced } = readReleaseOptions(call);
  const { streams, groups } = call.dataset;
  let released = 0;
  for (const id of ids) {
    const pending = groups.pending(stream, group, id);
    if (pending === undefined && (!isForced || !streams.has(stream, id))) continue;
    groups.release(stream, group, id, deliveries ?? mode(pending?.deliveries ?? 0));
    released++;
  }
  call.out.integer(released);
}

export function xpending(call: Call): void {
  if (call.argCount !== 3 && (call.argCount < 6 || call.argCount > 9)) throw new CommandError(syntaxError);
  if (call.argCount === 3) return summarize(call);
  let start = 3;
  let idleMin = 0;
  if (call.word(3) === "idle") {
    idleMin = call.count(4);
    if (call.argCount < 8) throw new CommandError(syntaxError);
    start = 5;
  }
  const count = Math.max(0, call.count(start + 2));
  const first = readFirst(call.arg(start));
  const last = readLast(call.arg(start + 1));
  const consumer = start + 3 < call.argCount ? call.arg(start + 3) : undefined;
  const found = findExisting(call);
  const { groups } = call.dataset;
  const time = now(call);
  const until = idleMin === 0 ? undefined : time - idleMin;
  const entries = groups.pendingRange(found.stream, found.group.name, consumer, first, last, count, until);
  const { out } = call;
  out.array(entries.length);
  for (const entry of entries) {
    out.array(4);
    writeId(out, entry.id);
    out.bulk(entry.consumer ?? NO_BYTES);
    out.integer(entry.consumer === undefined ? -1 : Math.max(0, time - entry.deliveredAt));
    out.integer(deliveriesOf(entry));
  }
}

/** XPENDING without a range. */
function summarize(call: Call): void {
  const { stream, group: { name: group } } = findExisting(call);
  const { dataset: { groups }, out } = call;
  const total = groups.countPending(stream, group);
  if (total === 0) return writeData(out, [0, undefined, undefined, () => out.nilArray()]);
  const counts = groups.consumers(stream, group)
    .map(({ name }) => [name, String(groups.countPending(stream, group, name))])
    .filter(([, count]) => count !== "0");
  writeData(out, [total, ...groups.pendingBounds(stream, group).map(formatId), counts]);
}

// ---- Claims

function readClaimOptions(call: Call, first: number, time: number) {
  let deliveredAt = time;
  let deliveries: number | undefined;
  let isForced = false;
  let onlyIds = false;
  let lastId = 0n;
  const value = (i: number, option: string) => call.count(i, `ERR Invalid ${option} option argument for XCLAIM`);
  for (let i = first; i < call.argCount; i++) {
    const word = call.word(i);
    const hasValue = i + 1 < call.argCount;
    if (word === "force") isForced = true;
    else if (word === "justid") onlyIds = true;
    else if (word === "idle" && hasValue) deliveredAt = time - value(++i, "IDLE");
    else if (word === "time" && hasValue) deliveredAt = value(++i, "TIME");
    else if (word === "retrycount" && hasValue) {
      const count = value(++i, "RETRYCOUNT");
      deliveries = count < 0 ? undefined : count;
    } else if (word === "lastid" && hasValue) lastId = readId(call.arg(++i));
    else throw new CommandError(`ERR Unrecognized XCLAIM option '${decodeToZero(call.arg(i))}'`);
  }
  if (deliveredAt < 0 || deliveredAt > time) deliveredAt = time;
  return { deliveredAt, deliveries, isForced, onlyIds, lastId };
}

function isIdle({ consumer, deliveredAt }: PendingEntry, time: number, idleMin: number): boolean {
  return idleMin === 0 || consumer === undefined || time - deliveredAt >= idleMin;
}

/** Creates or refreshes the consumer in argument 3. */
function touchConsumer(call: Call, { stream, group }: Found, isActive: boolean): void {
  const isNew = call.dataset.groups.touchConsumer(stream, group.name, call.arg(3), now(call), isActive);
  if (isNew) call.notify("t xgroup-createconsumer", call.arg(1));
}

/** Gives the pending entry to another consumer. */
function claim(call: Call, found: Found, consumer: Uint8Array, entry: PendingEntry): void {
  touchConsumer(call, found, true);
  call.dataset.groups.putPending(found.stream, found.group.name, { ...entry, consumer });
}

function writeClaimed(call: Call, stream: number, ids: readonly StreamId[], onlyIds: boolean): void {
  const { dataset: { streams }, out } = call;
  out.array(ids.length);
  for (const id of ids) {
    if (onlyIds) writeId(out, id);
    else streams.write(streams.range(stream, id, id, 1), out);
  }
}

export function xclaim(call: Call): void {
  const found = findExisting(call);
  const { streams, groups } = call.dataset;
  const { stream, group } = found;
  const idleMin = Math.max(0, call.count(4, "ERR Invalid min-idle-time argument for XCLAIM"));
  const ids: StreamId[] = [];
  let arg = 5;
  for (; arg < call.argCount; arg++) {
    const id = parseIdBytes(call.arg(arg), 0n);
    if (id === undefined) break;
    ids.push(id);
  }
  const time = now(call);
  const options = readClaimOptions(call, arg, time);
  const isClaimed = (pending: PendingEntry | undefined) =>
    pending === undefined ? options.isForced : isIdle(pending, time, idleMin);
  if (!options.onlyIds) {
    checkEntries(call, stream, ids.filter((id) => isClaimed(groups.pending(stream, group.name, id))));
  }
  if (options.lastId > group.lastId) groups.putGroup(stream, { ...group, lastId: options.lastId });
  const claimed: StreamId[] = [];
  for (const id of ids) {
    const pending = groups.pending(stream, group.name, id);
    if (!streams.has(stream, id)) {
      if (pending !== undefined) groups.deletePending(stream, group.name, id);
      continue;
    }
    if (!isClaimed(pending)) continue;
    // Redis counts a new entry as delivered once before.
    const before = pending?.deliveries ?? 1;
    const deliveries = options.deliveries ?? addDeliveries(before, options.onlyIds ? 0 : 1);
    claim(call, found, call.arg(3), { id, consumer: call.arg(3), deliveredAt: options.deliveredAt, deliveries });
    claimed.push(id);
  }
  if (claimed.length === 0 && call.dialect.tracksPolls) touchConsumer(call, found, false);
  writeClaimed(call, stream, claimed, options.onlyIds);
}

/** XAUTOCLAIM examines at most this many entries per requested entry. */
const ATTEMPTS = 10;
const COUNT_MAX = Number.MAX_SAFE_INTEGER - 1;

export function xautoclaim(call: Call): void {
  const idleMin = Math.max(0, call.count(4, "ERR Invalid min-idle-time argument for XAUTOCLAIM"));
  const first = readFirst(call.arg(5));
  let count = 100;
  let onlyIds = false;
  for (let i = 6; i < call.argCount; i++) {
    const word = call.word(i);
    if (word === "count" && i + 1 < call.argCount) {
      const error = "ERR COUNT must be > 0";
      count = call.count(++i, error);
      if (count < 1 || count > COUNT_MAX) throw new CommandError(error);
    } else if (word === "justid") onlyIds = true;
    else throw new CommandError(syntaxError);
  }
  const found = findExisting(call);
  const { dataset: { streams, groups }, out } = call;
  const { stream, group: { name: group } } = found;
  const time = now(call);
  const limit = Math.min(count * ATTEMPTS, Number.MAX_SAFE_INTEGER - 1);
  const entries = groups.pendingRange(stream, group, undefined, first, LAST_ID, limit + 1);
  const claimed: PendingEntry[] = [];
  const deleted: StreamId[] = [];
  let next = 0;
  for (; next < Math.min(limit, entries.length) && claimed.length + deleted.length < count; next++) {
    const entry = entries[next]!;
    if (!streams.has(stream, entry.id)) deleted.push(entry.id);
    else if (isIdle(entry, time, idleMin)) claimed.push(entry);
  }
  const ids = claimed.map(({ id }) => id);
  if (onlyIds) call.limited?.checkRoom(ids.length * ID_REPLY_BYTES);
  else checkEntries(call, stream, ids);
  for (const id of deleted) groups.deletePending(stream, group, id);
  for (const entry of claimed) {
    const deliveries = addDeliveries(entry.deliveries, onlyIds ? 0 : 1);
    claim(call, found, call.arg(3), { ...entry, deliveredAt: time, deliveries });
  }
  if (claimed.length === 0 && call.dialect.tracksPolls) touchConsumer(call, found, false);
  out.array(3);
  writeId(out, entries[next]?.id ?? 0n);
  writeClaimed(call, stream, ids, onlyIds);
  out.array(deleted.length);
  for (const id of deleted) writeId(out, id);
}
