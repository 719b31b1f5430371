/**
 * What one range has of a transaction over several ranges.
 *
 *     Lock -> locked --Prepare--> prepared --Finish, Abort--> (gone)
 *               |  '--Commit----> committed --Abort---------> (gone)     in the range that decides
 *               '---Abort, Ask, time, another primary-------> (gone)
 *
 * Only the primary knows of a part that is `locked`. The other states are records in the datastore (effects/locks.ts).
 */
import { added, BinaryReader, byteString, integer, latin1, list, struct, union } from "../../lib/binary_codec.ts";
import { ByteWriter, decode, encodeLatin1 } from "../../lib/bytes.ts";
import type { ExpiringKey } from "../../effects/locks.ts";
import type { OldLocks } from "../../node_report.ts";
import { ExpiryTimes } from "./expiry_times.ts";
import { ALL } from "./key_locks.ts";

/** Ranges are named by a token, because their logs are replaced when the ring changes. */
export type PartRecord =
  /** It runs `commands`, a transaction, if the range `decider` has committed. Until then its keys are locked. */
  | {
    readonly type: "prepared";
    readonly decider: number;
    readonly names: readonly string[];
    readonly commands: Uint8Array;
    readonly database: number;
    readonly replyFormat: number;
    /** The name of the node that has sent it. Earlier versions don't store that. */
    readonly coordinator: string | undefined;
    /** The expiry times that its keys lack meanwhile (expiry_times.ts). Earlier versions leave them with the keys. */
    readonly times: readonly ExpiringKey[] | undefined;
  }
  /** It has run its own commands, and the other ranges may not have run theirs yet. */
  | { readonly type: "committed"; readonly others: readonly number[] };

export type PartState =
  | PartRecord
  /** `ticket`: the end of the log when it got its locks; undefined until the datastore has answered earlier commands. */
  | { readonly type: "locked"; readonly from: number; readonly ticket: number | undefined };

const SMALL_KEYS_MAX = 100;

export class Part {
  /** Its locked keys. */
  readonly names: Set<string> = new Set();
  /** When the other ranges were last asked about it; Infinity while they haven't answered. */
  askedAt = -Infinity;
  readonly times: ExpiryTimes = new ExpiryTimes();
  /** Why the datastore couldn't say some of those. The transaction can still read, but not write. */
  timesError: Uint8Array | undefined;
  /** Its client watches a key that expires, and has seen that key before the transaction. */
  isWatching = false;
  /** The record that the step in the datastore leaves. */
  next: PartRecord | undefined;
  /** The argument and the result of `planRestore`. */
  marginMs = 1;
  extendedMs = 0;
  /** The datastore had no room for its last step. */
  lacksRoom = false;

  /** `since`: when it got its state, or this replica became the primary; monotonic ms. */
  constructor(readonly transaction: string, public state: PartState, public since: number) {}

  /**
   * It begins again if any of its keys expires before all ranges are locked, so that they all see one moment. Among many
   * keys, one might always do that.
   */
  get isSmall(): boolean {
    return this.names.size <= SMALL_KEYS_MAX && !this.names.has(ALL);
  }
  /** Otherwise keys may expire if its commands replace or delete them. */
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

/** Append only: the datastores have it. */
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
  committed: { others: list(integer) },
});

export function writeRecord(value: PartRecord): Uint8Array {
  const out = new ByteWriter();
  record.write(value, out);
  return out.take();
}
export function readRecord(bytes: Uint8Array): PartRecord {
  return record.read(new BinaryReader(bytes));
}
