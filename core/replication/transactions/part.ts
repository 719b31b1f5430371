/**
 * What one range has of a transaction over several ranges.
 *
 *     Lock -> locked --Prepare--> prepared --Finish, Abort--> (gone)
 *               |  '--Commit----> committed --Abort---------> (gone)     in the range that decides
 *               '---Abort, Ask, time, another primary-------> (gone)
 *
 * Only the primary knows of a part that is `locked`. The other states are records in the datastore (effects/locks.ts).
 */
import { added, BinaryReader, byteString, integer, latin1, list, union } from "../../lib/binary_codec.ts";
import { ByteWriter } from "../../lib/bytes.ts";
import { type ClientCommand, CommandKind, plainCommand } from "../../effects/effect.ts";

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
  }
  /** It has run its own commands, and the other ranges may not have run theirs yet. */
  | { readonly type: "committed"; readonly others: readonly number[] };

export type PartState =
  | PartRecord
  /** `ticket`: the end of the log when it got its locks; undefined until the datastore has answered earlier commands. */
  | { readonly type: "locked"; readonly from: number; readonly ticket: number | undefined };

export interface Part {
  readonly transaction: string;
  state: PartState;
  /** Its locked keys. */
  readonly names: Set<string>;
  /** When it got its state, or this replica became the primary; monotonic ms. */
  since: number;
  /** When the other ranges were last asked about it; Infinity while they haven't answered. */
  askedAt: number;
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

export function commandsOf({ commands, database, replyFormat }: PartRecord & { type: "prepared" }): ClientCommand {
  return plainCommand(CommandKind.Write, commands, database, replyFormat);
}
