/**
 * A *part* is the state of a cross-shard transaction in one shard. The transaction is a two-phase commit, whose
 * outcome is stored by one of its shards, the *deciding* shard.
 *
 *     Lock -> locked --Prepare--> prepared --Finish, Abort--> (gone)
 *               |  '--Commit----> committed --Abort---------> (gone)     in the shard that decides
 *               '---Abort, Ask, time, another primary-------> (gone)
 *
 * A `locked` part exists only in the primary's memory. The other states are replicated as records in the datastore
 * (effects/locks.ts). A finished part returns to `locked` for a moment if it has extended the life of an expired key.
 */
import { added, BinaryReader, byteString, integer, latin1, list, struct, union } from "../../../lib/binary_codec.ts";
import { ByteWriter, decode, encodeLatin1 } from "../../../lib/bytes.ts";
import type { ExpiringKey } from "../../../effects/locks.ts";
import type { OldLocks } from "../../../reports/node_report.ts";
import type { LogRequest } from "../../messages/messages.ts";
import { ExpiryTimes } from "./expiry_times.ts";
import { ALL } from "./key_locks.ts";
import { SMALL_KEYS_MAX } from "./steps.ts";

/** The durable state of a part. Shards are identified by a token, because a ring change replaces their logs. */
export type PartRecord =
  /** The shard will execute `commands` atomically if the shard `decider` commits. Until then its keys stay locked. */
  | {
    readonly type: "prepared";
    readonly decider: number;
    readonly names: readonly string[];
    readonly commands: Uint8Array;
    readonly database: number;
    readonly replyFormat: number;
    /** The name of the coordinating node. Records of 0.4 lack it. */
    readonly coordinator: string | undefined;
    /**
     * The expiry times that were removed from the keys until the transaction ends. Records of 0.4 lack them: the
     * times are still on the keys.
     */
    readonly times: readonly ExpiringKey[] | undefined;
  }
  /** The deciding shard has committed, and executed its own commands. The `others` may not have executed theirs yet. */
  | { readonly type: "committed"; readonly others: readonly number[]; readonly timestamp?: number | undefined };

export type PartState =
  | PartRecord
  /**
   * Locked for the coordinator `from`. `ticket` is the end of the log when the locks were granted, and later steps must
   * present it. It is undefined until the datastore has answered earlier commands.
   */
  | { readonly type: "locked"; readonly from: number; readonly ticket: number | undefined };

export class Part {
  /** The keys that this part has locked. */
  readonly names: Set<string> = new Set();
  /** When recovery last queried the other shards; Infinity while a query is in flight. */
  askedAt = -Infinity;
  /** The latest attempt of the `Lock` step whose read is running in the datastore. */
  reader: { readonly from: number; readonly request: LogRequest } | undefined;
  readonly times: ExpiryTimes = new ExpiryTimes();
  /** The datastore's error if it couldn't return some expiry times. The transaction can then read, but not write. */
  timesError: Uint8Array | undefined;
  /** True if the client watches a key that has an expiry time, and that existed before the transaction. */
  isWatching = false;
  /** The record that the step now running in the datastore will write; undefined if it leaves none. */
  next: PartRecord | undefined;
  /**
   * The time allowed for the datastore to start `Finish` or `Abort`. `extendedMs` is how long expired keys then live
   * on.
   */
  marginMs = 1;
  extendedMs = 0;
  /** True if the datastore refused a step for lack of space that may exceed the limit (`Participant.mustRepeat`). */
  lacksRoom = false;

  /** The position of its `Prepare`; undefined if an earlier primary has logged that. */
  preparedAt: number | undefined;
  /** The Unix time in ms as at which the datastore runs its steps; undefined if it uses its clock. */
  at: number | undefined;

  /**
   * `since` is when the part entered its state, or when this replica became the primary, in monotonic ms. `lockedAt` is
   * the Unix time in ms since which no expired key of the part has been removed.
   */
  constructor(readonly transaction: string, public state: PartState, public since: number, readonly lockedAt: number) {}

  get isSmall(): boolean {
    return this.names.size <= SMALL_KEYS_MAX && !this.names.has(ALL);
  }
  /**
   * True if none of the keys may expire during the transaction. If false, the keys that its commands overwrite or
   * delete anyway are allowed to expire.
   */
  get needsAllKeys(): boolean {
    return this.isSmall || this.isWatching;
  }
}

const SHOWN_KEYS = 3;
const SHOWN_BYTES = 60;

export function describeOldLocks(parts: readonly Part[], now: number): OldLocks | undefined {
  if (parts.length === 0) return undefined;
  const { since, names } = parts.reduce((oldest, part) => part.since < oldest.since ? part : oldest);
  const keyOf = (name: string) => decode(encodeLatin1(name.slice(name.indexOf(":") + 1).slice(0, SHOWN_BYTES)));
  const keys = names.has(ALL) ? [] : [...names.values().take(SHOWN_KEYS).map(keyOf)];
  return { count: parts.length, ms: Math.round(now - since), keys };
}

/** The stored format of records. Only append to it, because datastores hold records of older versions. */
const record = union<PartRecord>({
  prepared: {
    decider: integer,
    names: list(latin1),
    commands: byteString,
    database: integer,
    replyFormat: integer,
    coordinator: added(latin1),
    times: added(list(struct<ExpiringKey>({ database: integer, key: latin1, expiresAt: integer }))),
  },
  committed: { others: list(integer), timestamp: added(integer) },
});

export function writeRecord(value: PartRecord): Uint8Array {
  const out = new ByteWriter();
  record.write(value, out);
  return out.take();
}
export function readRecord(bytes: Uint8Array): PartRecord {
  return record.read(new BinaryReader(bytes));
}
