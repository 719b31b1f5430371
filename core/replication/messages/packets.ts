/** What nodes send each other to deliver messages. A *process* number identifies one run of a node. */
import type { EntryId } from "../../effects/effect.ts";
import { entryId } from "../../effects/log_codec.ts";
import { byteString, type Codec, flag, integer, list, optional, struct, union } from "../../lib/binary_codec.ts";

/** What later messages must follow: an entry of a log, or a record of an outbox, whose `epoch` is 0. */
export interface Dependency extends EntryId {
  /** The id of the log, or the process that sends the record. */
  readonly source: number;
  /** The process that receives the record; `ALL_NODES` for the messages of an entry, and `WRITE` for its data. */
  readonly receiver: number;
}
export const ALL_NODES = 0;
export const WRITE = 1;

export function isWrite({ receiver }: Dependency): boolean {
  return receiver === WRITE;
}

/** What a node's subscribers may have missed. `ServerEvents` can include the first keyspace event ever. */
export const Loss = { KeyspaceEvents: 0, Any: 1, ServerEvents: 2 } as const;
export type Loss = typeof Loss[keyof typeof Loss];

/** The unit that an outbox numbers and resends. */
export type DeliveryRecord =
  /** `ageMs`: how long ago it was published. */
  | { readonly type: "message"; readonly frame: Uint8Array; ageMs: number }
  /** The following messages wait for these. */
  | { readonly type: "barrier"; dependencies: readonly Dependency[] }
  /** A node hasn't confirmed the sender's subscriptions, so none should rely on them for a while. */
  | { readonly type: "wantsAll" }
  /** The sender's server may have published keyspace events that it didn't receive. */
  | { readonly type: "lostEvents" }
  /** Asks for `drained`, once all messages that the receiver has sent are delivered. */
  | { readonly type: "drain"; readonly id: number }
  | { readonly type: "drained"; readonly id: number }
  /** Asks for an `offer`, which only the log's primary sends. */
  | { readonly type: "poll"; readonly log: number }
  /** `at` is the sender's monotonic time. */
  | {
    readonly type: "offer";
    readonly at: number;
    readonly log: number;
    readonly epoch: number;
    readonly isDegraded: boolean;
  }
  /**
   * Accepts an offer, and asks for the messages that `cursor` lacks. Without a cursor, it asks for those since this
   * time of the primary, and after the entry `known`.
   */
  | LogSession & {
    readonly type: "follow";
    readonly epoch: number;
    readonly cursor: readonly EntryId[] | undefined;
    readonly since: number;
    readonly known: EntryId | undefined;
  }
  /** The sender doesn't have the messages of `version`, although the cursor lacks some. */
  | LogSession & { readonly type: "lacking"; readonly version: readonly EntryId[] }
  /** Asks any replica for those messages. */
  | LogSession & { readonly type: "recall"; readonly cursor: readonly EntryId[]; readonly version: readonly EntryId[] }
  | LogSession & { readonly type: "unfollow" }
  | LogSession & {
    readonly type: "entry";
    readonly id: EntryId;
    readonly dependencies: readonly Dependency[];
    readonly frames: readonly Uint8Array[];
  }
  /** All messages of `version` have been sent. With `isCaughtUp`, so have all that remain of earlier epochs. */
  | LogSession & {
    readonly type: "progress";
    readonly version: readonly EntryId[];
    readonly isCaughtUp: boolean;
    readonly isFinal: boolean;
    /** A former primary may not have sent its server's last keyspace events. */
    readonly lacksEvents: boolean;
  }
  /** Asks for `merged`, as soon as the log has grown since the last one. */
  | LogSession & { readonly type: "await" }
  /**
   * The log has committed these entries of other datacenters, and their messages have been sent. A replica has them if
   * it has `end`.
   */
  | LogSession & { readonly type: "merged"; readonly version: readonly EntryId[]; readonly end: EntryId };
export type RecordOf<Type extends DeliveryRecord["type"]> = DeliveryRecord & { readonly type: Type };

interface LogSession {
  readonly log: number;
  readonly session: number;
}

export interface Batch {
  /** The records up to this number won't be sent again. */
  readonly base: number;
  /** The last message that was dropped without an acknowledgement, and its age. */
  readonly lost: { readonly number: number; readonly ageMs: number } | undefined;
  /** The number of the record before the first one. */
  readonly after: number;
  readonly records: readonly DeliveryRecord[];
  /** Nonzero if the batch tests a route. */
  readonly probe: number;
}

export interface Ack {
  /** The sender of the records. */
  readonly process: number;
  readonly received: number;
  /** No message up to this number still waits for its dependencies. */
  readonly delivered: number;
  /** Pairs of a message's number and its receivers, where those aren't 1. */
  readonly counts: readonly number[];
  readonly probe: number;
}

export interface Packet {
  /** The ids of both ends. Any other node relays the packet. */
  readonly from: number;
  readonly to: number;
  readonly process: number;
  readonly batch: Batch | undefined;
  readonly ack: Ack | undefined;
}

export const dependencies: Codec<readonly Dependency[]> = list(
  struct<Dependency>({ source: integer, receiver: integer, epoch: integer, position: integer }),
);

const session = { log: integer, session: integer };
const record = union<DeliveryRecord>({
  message: () => ({
    write({ frame, ageMs }, out) {
      byteString.write(frame, out);
      integer.write(ageMs, out);
    },
    read: (input) => ({ type: "message", frame: byteString.read(input), ageMs: integer.read(input) }),
  }),
  barrier: { dependencies },
  wantsAll: {},
  drain: { id: integer },
  drained: { id: integer },
  poll: { log: integer },
  offer: { at: integer, log: integer, epoch: integer, isDegraded: flag },
  follow: { ...session, epoch: integer, cursor: optional(list(entryId)), since: integer, known: optional(entryId) },
  lacking: { ...session, version: list(entryId) },
  recall: { ...session, cursor: list(entryId), version: list(entryId) },
  unfollow: session,
  entry: { ...session, id: entryId, dependencies, frames: list(byteString) },
  progress: { ...session, version: list(entryId), isCaughtUp: flag, isFinal: flag, lacksEvents: flag },
  await: session,
  merged: { ...session, version: list(entryId), end: entryId },
  lostEvents: {},
});

export const packet: Codec<Packet> = struct<Packet>({
  from: integer,
  to: integer,
  process: integer,
  batch: optional(struct<Batch>({
    base: integer,
    lost: optional(struct<NonNullable<Batch["lost"]>>({ number: integer, ageMs: integer })),
    after: integer,
    records: list(record),
    probe: integer,
  })),
  ack: optional(
    struct<Ack>({ process: integer, received: integer, delivered: integer, counts: list(integer), probe: integer }),
  ),
});

/** The approximate memory of a queued record or message, besides its bytes. */
export const OVERHEAD_BYTES = 256;

export function bytesOf(frames: readonly Uint8Array[]): number {
  return frames.reduce((sum, { length }) => sum + length + OVERHEAD_BYTES, OVERHEAD_BYTES);
}
