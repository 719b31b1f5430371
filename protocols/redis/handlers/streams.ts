/** Streams without consumer groups: XADD, XTRIM, XRANGE and others. XREAD is in stream_reads.ts. */
import { MINUS, STAR } from "../../../core/lib/bytes.ts";
import { CommandError, syntaxError, wrongArgumentCount } from "../../../core/storage/embedded/command_error.ts";
import {
  LAST_ID,
  millisecondsOf,
  sequenceOf,
  type StreamId,
} from "../../../core/storage/embedded/data_types/stream_id.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { findExistingKey, findKey } from "./arguments.ts";
import type { Call, Handler } from "./call.ts";
import { tagOfFields } from "./field_tags.ts";
import { readFirst, readId, readLast, writeEntries, writeId } from "./stream_arguments.ts";
import { isPolicy, type Policy, References } from "./stream_deletions.ts";
import { findDuplicate, readProducer, remember } from "./stream_producers.ts";

/** With `~`, Redis trims at most this many nodes. */
const TRIMMED_NODES_MAX = 100;
const SEQUENCE_MAX = 2n ** 64n - 1n;

interface Trimming {
  readonly lengthMax: number | undefined;
  readonly idMin: StreamId | undefined;
  readonly isApproximate: boolean;
  /** The maximum number of entries to remove. */
  readonly limit: number;
  readonly policy: Policy;
}

interface AddOptions {
  readonly trimming: Trimming | undefined;
  readonly createsStream: boolean;
  /** Index of the id. */
  readonly id: number;
  /** The id is `*`. */
  readonly isAutomatic: boolean;
  readonly idempotent: ReturnType<typeof readProducer> | undefined;
}

/** Entries per stream node in Redis, if they are small. Approximate trimming removes only whole nodes. */
function nodeEntries({ engine }: Call): number {
  return engine.settings.values["stream-node-max-entries"] || Infinity;
}

/** Reads the options of XADD up to the id, or all of XTRIM. */
function readOptions(call: Call, isAdd: boolean): AddOptions {
  let lengthMax: number | undefined;
  let idMin: StreamId | undefined;
  let isApproximate = false;
  let limit: number | undefined;
  let policy: Policy | undefined;
  let createsStream = true;
  let isAutomatic = false;
  let idempotent: AddOptions["idempotent"];
  let i = 2;
  for (; i < call.argCount; i++) {
    const word = call.word(i);
    const hasValue = i + 1 < call.argCount;
    isAutomatic = isAdd && word === "*";
    if (isAutomatic) break;
    if ((word === "maxlen" || word === "minid") && hasValue) {
      if (lengthMax !== undefined || idMin !== undefined) {
        throw new CommandError("ERR syntax error, MAXLEN and MINID options at the same time are not compatible");
      }
      const sign = i + 2 < call.argCount ? call.word(i + 1) : "";
      isApproximate = sign === "~";
      if (sign === "~" || sign === "=") i++;
      if (word === "minid") idMin = readId(call.arg(++i));
      else {
        lengthMax = call.count(++i);
        if (lengthMax < 0) throw new CommandError("ERR The MAXLEN argument must be >= 0.");
      }
    } else if (word === "limit" && hasValue) {
      limit = call.count(++i);
      if (limit < 0) throw new CommandError("ERR The LIMIT argument must be >= 0.");
    } else if (isAdd && ((word === "idmpauto" && hasValue) || (word === "idmp" && i + 2 < call.argCount))) {
      if (idempotent !== undefined) throw new CommandError("ERR syntax error, IDMP/IDMPAUTO specified multiple times");
      idempotent = readProducer(call, i);
      i += word === "idmp" ? 2 : 1;
    } else if (isPolicy(word) && policy === undefined) policy = word;
    else if (isAdd && word === "nomkstream") createsStream = false;
    else if (isAdd) break;
    else throw new CommandError(syntaxError);
  }
  const hasStrategy = lengthMax !== undefined || idMin !== undefined;
  if (limit && !hasStrategy) {
    throw new CommandError("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy");
  }
  if (!isAdd && !hasStrategy) {
    throw new CommandError("ERR syntax error, XTRIM must be called with a trimming strategy");
  }
  if (limit !== undefined && !isApproximate) {
    throw new CommandError("ERR syntax error, LIMIT cannot be used without the special ~ option");
  }
  limit ??= TRIMMED_NODES_MAX * nodeEntries(call);
  const trimming = hasStrategy ? { lengthMax, idMin, isApproximate, limit, policy: policy ?? "keepref" } : undefined;
  return { trimming, createsStream, id: i, isAutomatic, idempotent };
}

/** Removes the oldest entries of the stream that was found last. Returns how many. */
function trim(call: Call, stream: number, trimming: Trimming): number {
  const { streams, keyspace } = call.dataset;
  const { lengthMax, idMin, isApproximate, limit } = trimming;
  const { count: length } = keyspace;
  let surplus = idMin === undefined ? Math.max(0, length - lengthMax!) : streams.countBelow(stream, idMin);
  if (isApproximate && surplus > 0) {
    if (limit > 0) surplus = Math.min(surplus, limit);
    // Nodes are filled one after the other, so the first one may have lost some entries, and the last one isn't full.
    const before = Math.max(0, streams.countAdded(stream) - length);
    if (surplus < length) surplus = Math.max(0, surplus - (before + surplus) % nodeEntries(call));
  }
  if (surplus === 0) return 0;
  if (trimming.policy === "keepref") streams.removeFirst(stream, surplus);
  else surplus = removeReleased(call, stream, surplus, trimming);
  keyspace.setLength(stream, length - surplus);
  return surplus;
}

/** Removes up to `count` of the oldest entries that the policy allows. Returns how many. */
function removeReleased({ dataset }: Call, stream: number, count: number, trimming: Trimming): number {
  const { streams } = dataset;
  const references = new References(dataset, stream, trimming.policy);
  // Only an exact MAXLEN removes later entries in place of those that have to stay.
  const continues = trimming.idMin === undefined && !trimming.isApproximate;
  let removed = 0;
  let first = 0n;
  do {
    const ids = streams.idsOf(streams.range(stream, first, references.lastId, count - removed));
    if (ids.length === 0) break;
    for (const id of ids) if (references.release(id) && streams.remove(stream, id)) removed++;
    first = ids.at(-1)! + 1n;
  } while (continues && removed < count && first <= references.lastId);
  return removed;
}

const exhausted = "ERR The stream has exhausted the last possible ID, unable to add more items";

/** The id of a new entry, as given to XADD. */
interface NewId {
  readonly id: StreamId;
  /** Written as `ms-*`. */
  readonly isPartial: boolean;
}

function readNewId(text: Uint8Array): NewId {
  const isPartial = text.at(-1) === STAR && text.at(-2) === MINUS;
  return { id: readId(isPartial ? text.subarray(0, -2) : text), isPartial };
}

/** The complete id for a stream whose highest one is `lastId`. */
function completeId({ id, isPartial }: NewId, lastId: StreamId): StreamId {
  if (lastId === LAST_ID) throw new CommandError(exhausted);
  if (isPartial && millisecondsOf(id) === millisecondsOf(lastId) && sequenceOf(lastId) < SEQUENCE_MAX) {
    return lastId + 1n;
  }
  if (id > lastId) return id;
  throw new CommandError("ERR The ID specified in XADD is equal or smaller than the target stream top item");
}

export function xadd(call: Call): void {
  call.isDuplicate = false;
  const { dataset: { streams, keyspace, clock }, out } = call;
  const { trimming, createsStream, id: idArg, isAutomatic, idempotent } = readOptions(call, true);
  const newId = isAutomatic || idArg === call.argCount ? undefined : readNewId(call.arg(idArg));
  if (newId !== undefined && idempotent !== undefined && !call.engine.isReplaying) {
    throw new CommandError("ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs");
  }
  const fields = call.argCount - idArg - 1;
  if (fields < 2 || fields % 2 === 1) throw wrongArgumentCount("xadd");
  if (newId?.id === 0n && !newId.isPartial) {
    throw new CommandError("ERR The ID specified in XADD must be greater than 0-0");
  }
  let stream = findKey(call, 1, KeyType.Stream);
  if (stream === 0 && !createsStream) return out.nil();
  if (stream === 0) stream = keyspace.create(call.arg(1), KeyType.Stream);
  const tagged = idempotent &&
    { producer: idempotent.producer, tag: idempotent.tag ?? tagOfFields(call.request, idArg + 1) };
  const earlier = tagged && findDuplicate(call, stream, tagged);
  // An explicit ID comes from replaying Redis' log, so Redis didn't treat the entry as a duplicate.
  if (earlier !== undefined && newId === undefined) {
    call.isDuplicate = true;
    call.events = [];
    return writeId(out, earlier);
  }
  const id = newId && completeId(newId, streams.lastId(stream));
  for (let i = idArg + 1; i < call.argCount; i++) streams.addField(call.bytes, call.startOf(i), call.endOf(i));
  if (id !== undefined) streams.insert(stream, id);
  else if (!streams.insertAt(stream, Math.floor(clock.wall()))) throw new CommandError(exhausted);
  if (tagged !== undefined && earlier === undefined) remember(call, stream, tagged, streams.lastId(stream));
  streams.writeLastId(stream, out);
  keyspace.setLength(stream, keyspace.count + 1);
  if (trimming !== undefined) trim(call, stream, trimming);
}

export function xtrim(call: Call): void {
  const { trimming } = readOptions(call, false);
  const stream = findKey(call, 1, KeyType.Stream);
  call.out.integer(stream === 0 ? 0 : trim(call, stream, trimming!));
}

function range(isBackward: boolean): Handler {
  return (call) => {
    const { streams } = call.dataset;
    const first = readFirst(call.arg(isBackward ? 3 : 2));
    const last = readLast(call.arg(isBackward ? 2 : 3));
    let count = Infinity;
    for (let i = 4; i < call.argCount; i += 2) {
      if (call.word(i) !== "count" || i + 1 >= call.argCount) throw new CommandError(syntaxError);
      count = Math.max(0, call.count(i + 1));
    }
    const stream = findKey(call, 1, KeyType.Stream);
    if (stream === 0) return call.out.array(0);
    if (count === 0) return call.out.nilArray();
    writeEntries(call, streams.range(stream, first, last, count === Infinity ? -1 : count, isBackward));
  };
}

export function xsetid(call: Call): void {
  const { dataset: { streams, keyspace }, out } = call;
  const lastId = readId(call.arg(2));
  let added: number | undefined;
  let deletedId = 0n;
  for (let i = 3; i < call.argCount; i += 2) {
    const word = call.word(i);
    if (i + 1 >= call.argCount) throw new CommandError(syntaxError);
    if (word === "entriesadded") {
      added = call.count(i + 1);
      if (added < 0) throw new CommandError("ERR entries_added must be positive");
    } else if (word === "maxdeletedid") {
      deletedId = readId(call.arg(i + 1));
      if (lastId < deletedId) {
        throw new CommandError("ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
      }
    } else throw new CommandError(syntaxError);
  }
  const stream = findExistingKey(call, 1, KeyType.Stream);
  const metadata = streams.metadata(stream);
  if (lastId < metadata.deletedId && call.dialect.checksBounds) {
    throw new CommandError("ERR The ID specified in XSETID is smaller than current max_deleted_entry_id");
  }
  if (lastId < streams.topId(stream)) {
    throw new CommandError("ERR The ID specified in XSETID is smaller than the target stream top item");
  }
  if (added !== undefined && keyspace.count > added) {
    throw new CommandError("ERR The entries_added specified in XSETID is smaller than the target stream length");
  }
  streams.setMetadata(stream, {
    lastId,
    added: added ?? metadata.added,
    deletedId: deletedId === 0n ? metadata.deletedId : deletedId,
  });
  out.status("OK");
}

export const xrange = range(false);
export const xrevrange = range(true);
