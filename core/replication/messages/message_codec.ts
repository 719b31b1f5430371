/**
 * The wire format of replication messages; messages.ts documents their fields. A payload holds everything that a node
 * sends to one peer in a tick (one turn of the event loop), for any number of shards:
 *
 *     payload      message message ...
 *     message      length of the rest (4 bytes) | shard id (6 bytes) | type | fields
 *
 * Most messages belong to the replication log of one shard, and carry its id. Messages that concern the node as a
 * whole, such as heartbeats, carry the id 0 and have their own list of types.
 *
 * Newer versions can append fields and types, because readers skip trailing fields and messages of unknown types.
 * `added(...)` marks such a field, which is read as undefined if the sender has left it out.
 */
import { entry, noEntries } from "../../effects/entry_codec.ts";
import { clientCommand, effect, entryId, epochStart, keyName, logBase, requestId } from "../../effects/log_codec.ts";
import type { ValuePart } from "../../effects/replica_datastore.ts";
import type { SampledKey } from "../../effects/replica_memory.ts";
import type { CopyRate } from "../../frontend/node_view.ts";
import {
  added,
  BinaryError,
  BinaryReader,
  byteRange,
  byteString,
  choice,
  type Codec,
  flag,
  followedBy,
  integer,
  keptBytes,
  latin1,
  list,
  optional,
  required,
  struct,
  text,
  union,
  type UnionCodec,
} from "../../lib/binary_codec.ts";
import type { ByteWriter } from "../../lib/bytes.ts";
import { STEP_BYTES } from "../../lib/large_buffers.ts";
import { Consistency } from "../../pipeline/consistency.ts";
import type { Fault, FaultKind } from "../../reports/health.ts";
import { announcement } from "../cluster/announcement.ts";
import * as frequent from "./frequent_messages.ts";
import {
  Attention,
  type ClockReading,
  type Echo,
  type FollowerLag,
  type Gap,
  type HealthReport,
  type JoinBacklog,
  type LogSummary,
  type MemoryStatus,
  type Message,
  type NodeMessage,
  type Outcome,
  type Pace,
  type PartialCopy,
  type PrimaryStatus,
  type Progress,
  type ReplicaSetProgress,
  type Speed,
} from "./messages.ts";
import { dependencies, packet } from "./packets.ts";
import { type CutMessage, CuttingWriter, type ValueBytes } from "./value_cuts.ts";
import { type ValueMessage, valueMessage } from "./value_messages.ts";

const LENGTH_BYTES = 4;
const REPLICA_SET_BYTES = 6;
/** The shard id of messages that concern the node as a whole. Real ids are positive, and below 2 ** 48. */
const NO_REPLICA_SET = 0;

const outcome = union<Outcome>({
  done: { reply: keptBytes, entry: optional(entryId), missingVote: optional(entryId) },
  retry: {},
  waiting: {},
  unknown: {},
  unavailable: { unable: list(integer) },
  refused: {},
  locked: {},
  queued: {},
  notAtHome: {},
  backlogFull: {},
  unwitnessed: {},
});

/** `Progress` on the wire: the followers' resync rates come last. */
type WrittenProgress = Progress & { readonly rates: readonly (CopyRate | undefined)[] | undefined };
/** Only the links see this one. */
type WrappedValue = { readonly type: "value"; readonly message: ValueMessage };
type WrittenNodeMessage = Exclude<NodeMessage, Progress> | WrittenProgress | WrappedValue;

/**
 * The messages that concern the node as a whole. Add new types only at the end, because a message's type on the wire is
 * its index in this list.
 */
const nodeMessage: UnionCodec<WrittenNodeMessage> = union<WrittenNodeMessage>({
  heartbeat: {
    isDatastoreDown: flag,
    clock: required(struct<ClockReading>({ wall: integer, receiverAheadMs: integer })),
    pace: required(struct<Pace>({ restMs: integer, attention: choice<Attention>(Attention.Alarm) })),
    echo: required(struct<Echo>({ sentAt: integer, receiverTime: optional(integer), silentMs: integer })),
    report: added(struct<HealthReport>({
      speed: struct<Speed>({
        lagMs: integer,
        cpuPercent: integer,
        stalledPercent: integer,
        diskMs: integer,
        datastoreMs: integer,
      }),
      rate: integer,
      fault: optional(struct<Fault>({ kind: text as Codec<FaultKind>, text })),
      unreachable: list(integer),
      slowLinks: list(integer),
      unstableLinks: list(integer),
      leftBehind: list(integer),
      isPrimary: flag,
      isBusy: flag,
    })),
  },
  progress: {
    led: optional(list(integer)),
    replicaSets: list(struct<ReplicaSetProgress>({
      replicaSet: integer,
      isDegraded: flag,
      followers: list(struct<Omit<FollowerLag, "rate">>({
        replica: integer,
        entries: integer,
        ms: integer,
        copied: optional(integer),
        left: optional(integer),
      })),
    })),
    rates: added(list(optional(struct<CopyRate>({ keys: integer, bytes: integer })))),
  },
  // The sender's membership status, which includes its cluster configuration.
  announcement: { value: announcement },
  pause: { ms: integer },
  leave: {},
  // An announcement that leaves out the cluster configurations which the previous announcement already contained.
  abridged: { repeats: list(integer), value: announcement },
  misdirected: { location: latin1 },
  packet: { packet },
  dependencies: { dependencies, precedeReply: added(flag) },
  value: { message: valueMessage },
  state: { text },
  idle: {},
});

function toWritten(value: NodeMessage): WrittenNodeMessage {
  if (value.type !== "progress") return value;
  return { ...value, rates: value.replicaSets.flatMap(({ followers }) => followers.map(({ rate }) => rate)) };
}
function fromWritten(value: Exclude<WrittenNodeMessage, WrappedValue>): NodeMessage {
  if (value.type !== "progress") return value;
  const { rates, ...progress } = value;
  let next = 0;
  const withRate = (lag: FollowerLag) => {
    const rate = rates?.[next++];
    return rate === undefined ? lag : { ...lag, rate };
  };
  const replicaSets = progress.replicaSets.map((one) => ({ ...one, followers: one.followers.map(withRate) }));
  return { ...progress, replicaSets };
}

/** The fields that `request`, `retry`, `recorded` and `detailed` share. Each carries one attempt to run a command. */
const attempt = {
  id: requestId,
  attempt: integer,
  level: choice<Consistency>(Consistency.EachSafeQuorum),
  isRetry: flag,
  isRelayed: flag,
  command: clientCommand,
};

/**
 * The messages that concern one shard. Add new types only at the end, because a message's type on the wire is its
 * index in this list.
 */
const message: UnionCodec<WrittenMessage> = union<WrittenMessage>({
  status: {
    promised: integer,
    canVote: flag,
    primary: optional(
      struct<PrimaryStatus>({ epoch: integer, isDegraded: flag, isConsistent: flag, epochs: list(epochStart) }),
    ),
    isUnfit: added(flag),
    room: added(integer),
    memory: added(struct<MemoryStatus>({ evictsAt: integer, shardBytes: integer, overflowBytes: integer })),
    counts: added(list(integer)),
    accepted: added(integer),
  },
  request: attempt,
  read: { id: requestId, attempt: integer, after: optional(entryId), command: clientCommand },
  reply: { id: requestId, attempt: integer, outcome, primary: optional(integer), ownEntry: added(entryId) },
  append: () => frequent.append,
  ack: () => frequent.ack,
  prepare: { epoch: integer, fullEpoch: followedBy(integer, added(flag), true) },
  promise: {
    epoch: integer,
    summary: struct<LogSummary>({
      canVote: flag,
      fullEpoch: integer,
      fullEpochEnd: integer,
      end: integer,
      acknowledged: optional(integer),
      isUnfit: added(flag),
      isConsistent: required(flag),
      lacksKeys: added(flag),
      isCutOff: added(flag),
      leaseMs: added(integer),
      acknowledgedMax: added(entryId),
    }),
  },
  refused: { epoch: integer, promised: integer, primary: optional(integer) },
  elected: { epoch: integer, isDegraded: flag, isPreferredPrimary: added(flag), mayLackWrites: added(flag) },
  join: {
    number: integer,
    epoch: integer,
    shared: integer,
    divergent: list(entry),
    isLast: flag,
    needsAllKeys: followedBy(flag, flag, false),
    uncertainKeys: list(keyName),
    deletesExpired: flag,
    needsEarlier: flag,
    partial: added(struct<PartialCopy>({ since: integer, lacksKeys: flag })),
    takesParts: added(flag),
    backlog: added(struct<JoinBacklog>({ gapEnd: integer, isEmpty: flag })),
  },
  catchup: {
    number: integer,
    epoch: integer,
    epochs: list(epochStart),
    after: integer,
    base: optional(logBase),
    entries: list(entry),
    applyAfter: integer,
    copies: list(effect),
    hasAllKeys: flag,
    isLast: flag,
    isConsistent: flag,
    round: integer,
    end: required(integer),
    dataBytes: added(integer),
    shared: added(integer),
    omitsBacklog: added(flag),
  },
  copy: {
    number: integer,
    epoch: integer,
    after: integer,
    copies: list(effect),
    isLast: flag,
    round: integer,
    parts: added(list(struct<ValuePart>({ name: keyName, bytes: byteString, isLast: flag }))),
  },
  pull: { epoch: integer, number: integer, version: list(entryId), isCommitted: flag, takesParts: added(flag) },
  pulled: { epoch: integer, number: integer, entries: list(entry) },
  requests: () => frequent.requests,
  replies: () => frequent.replies,
  copied: {
    epoch: integer,
    number: integer,
    copies: list(effect),
    overwrittenAt: list(integer),
    isChanged: list(optional(flag)),
    version: list(entryId),
    isLast: flag,
    hasAllKeys: flag,
    timestamp: required(integer),
    claims: required(list(integer)),
    // It follows two optional fields of 0.7, which are skipped with it if they are present.
    needsSweep: {
      write(value, out) {
        for (const field of [undefined, undefined, value]) added(flag).write(field, out);
      },
      read(input) {
        const isAbsent = () => input.offset < input.end && !flag.read(input);
        if (isAbsent() && isAbsent()) return added(flag).read(input);
        input.offset = input.end;
        return undefined;
      },
    },
    parts: added(list(effect)),
  },
  busy: {},
  offer: { number: integer, epoch: integer, keys: list(keyName) },
  wanted: { number: integer, epoch: integer, indexes: list(integer) },
  // An `append` without the large commands that the receiver itself has sent to the primary, and still has.
  appendOwn: {
    epoch: integer,
    after: integer,
    round: integer,
    isAwaited: flag,
    origin: integer,
    gaps: list(struct<Gap>({ offset: integer, number: integer, length: integer })),
    rest: byteRange,
  },
  // Sent instead of a large reply: tells the receiver to read the value from its own replica.
  readOwn: { id: requestId, end: entryId, at: integer },
  // A `request` that is sent again. An earlier attempt may have been executed at any time after `since`.
  retry: { since: integer, ...attempt },
  // A request whose reply the primary must log even if the command changes nothing, so a retry has the same reply.
  recorded: { since: optional(integer), ...attempt },
  // A request that also identifies the client's connection, and may have a deadline.
  detailed: { since: optional(integer), isRecorded: flag, client: integer, deadline: optional(integer), ...attempt },
  evict: { epoch: integer, after: integer, bytes: integer, rankMax: integer },
  sample: { end: integer, keyCount: integer, keys: list(struct<SampledKey>({ rank: integer, bytes: integer })) },
  barrier: { epoch: integer, number: integer },
  barrierEnd: { epoch: integer, number: integer, version: list(entryId) },
  shared: { epoch: integer, position: integer, received: added(integer) },
  reads: { keys: byteString },
  lease: { epoch: integer, number: integer, ms: integer },
  leased: { epoch: integer, number: integer, ms: integer },
  receipt: { datacenter: integer, epoch: integer, version: list(entryId) },
});

/** Appends a message to the payload in `out`. */
export function writeMessage(replicaSet: number, value: Message, out: ByteWriter): void {
  write(replicaSet, message, toWrittenMessage(value), out);
}
/**
 * Like `writeMessage`, without the staged `values` that the message contains. Returns what it has written if that is
 * short and lacks a value, for other peers that hold the same values.
 */
export function writeCutMessage(
  replicaSet: number,
  value: Message,
  values: readonly ValueBytes[],
  out: ByteWriter,
): CutMessage | undefined {
  const rest = new CuttingWriter(values);
  writeMessage(replicaSet, value, rest);
  writeBytes(rest.length + rest.cutBytes - LENGTH_BYTES, LENGTH_BYTES, rest.bytes, 0);
  if (rest.cutBytes === 0) out.copy(rest.bytes, 0, rest.length);
  else writeValueMessage(rest.message, out);
  if (rest.cutBytes > 0 && rest.bytes.length < STEP_BYTES) return rest.message;
  rest.recycle();
}
export function writeNodeMessage(value: NodeMessage, out: ByteWriter): void {
  write(NO_REPLICA_SET, nodeMessage, toWritten(value), out);
}
export function writeValueMessage(message: ValueMessage, out: ByteWriter): void {
  write(NO_REPLICA_SET, nodeMessage, { type: "value", message }, out);
}

/** On the wire, `rejoin` is an empty `append` with this value in place of its position. */
const REJOIN = Number.MAX_SAFE_INTEGER;
type WrittenMessage = Exclude<Message, { type: "rejoin" }>;

function toWrittenMessage(value: Message): WrittenMessage {
  if (value.type !== "rejoin") return value;
  return { type: "append", epoch: value.epoch, after: REJOIN, entries: noEntries, round: value.round, isAwaited: true };
}
function fromWrittenMessage(value: WrittenMessage): Message {
  return value.type === "append" && value.after === REJOIN
    ? { type: "rejoin", epoch: value.epoch, round: value.round }
    : value;
}

function write<T>(replicaSet: number, codec: Codec<T>, value: T, out: ByteWriter): void {
  const start = out.length;
  out.reserve(LENGTH_BYTES + REPLICA_SET_BYTES);
  out.length += LENGTH_BYTES;
  writeBytes(replicaSet, REPLICA_SET_BYTES, out.bytes, out.length);
  out.length += REPLICA_SET_BYTES;
  codec.write(value, out);
  writeBytes(out.length - start - LENGTH_BYTES, LENGTH_BYTES, out.bytes, start);
}

export interface MessageReceiver {
  /** The message owns its memory, except for fields of type `ByteRange`: they are borrowed until the call returns. */
  receive(replicaSet: number, message: Message): void;
  heard(message: NodeMessage): void;
}

/** True if `bytes[start, end)` is the beginning of a payload whose large message has replies, which aren't stored. */
export function hasLargeReply(bytes: Uint8Array, start: number, end: number): boolean {
  for (let offset = start; offset + LENGTH_BYTES + REPLICA_SET_BYTES < end;) {
    const length = readBytes(bytes, offset, LENGTH_BYTES);
    if (length >= STEP_BYTES) {
      const type = message.typeOf(bytes[offset + LENGTH_BYTES + REPLICA_SET_BYTES]!);
      return readBytes(bytes, offset + LENGTH_BYTES, REPLICA_SET_BYTES) !== NO_REPLICA_SET &&
        (type === "replies" || type === "reply");
    }
    offset += LENGTH_BYTES + length;
  }
  return false;
}

/** Reads the payload `bytes[start, end)`. Throws `BinaryError` for one that `writeMessage` can't have written. */
export function readMessages(
  bytes: Uint8Array,
  start: number,
  end: number,
  receiver: MessageReceiver,
  onValue?: (message: ValueMessage) => void,
): void {
  for (let offset = start; offset < end;) {
    const next = offset + LENGTH_BYTES + (end - offset < LENGTH_BYTES ? 0 : readBytes(bytes, offset, LENGTH_BYTES));
    const fields = offset + LENGTH_BYTES + REPLICA_SET_BYTES;
    if (next > end || fields >= next) throw new BinaryError("a message with a wrong length");
    const replicaSet = readBytes(bytes, offset + LENGTH_BYTES, REPLICA_SET_BYTES);
    const input = new BinaryReader(bytes, fields, next);
    if (replicaSet === NO_REPLICA_SET) {
      const value = nodeMessage.knows(bytes[fields]!) ? nodeMessage.read(input) : undefined;
      if (value?.type === "value") onValue?.(value.message);
      else if (value !== undefined) receiver.heard(fromWritten(value));
    } else if (message.knows(bytes[fields]!)) receiver.receive(replicaSet, fromWrittenMessage(message.read(input)));
    offset = next;
  }
}

/** Writes a big-endian integer of `size` bytes. */
function writeBytes(value: number, size: number, target: Uint8Array, offset: number): void {
  for (let i = offset + size - 1; i >= offset; i--) {
    target[i] = value;
    value = Math.floor(value / 256);
  }
}
function readBytes(bytes: Uint8Array, offset: number, size: number): number {
  let value = 0;
  for (let i = 0; i < size; i++) value = value * 256 + bytes[offset + i]!;
  return value;
}
