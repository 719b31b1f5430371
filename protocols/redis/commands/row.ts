/** The fields of a row in rows.ts. */
import type { EffectKind } from "../../../core/effects/effect.ts";
import type { Command, Merge, Request } from "../../../core/pipeline/request.ts";
import type { Handler } from "../handlers/call.ts";
import type { ReplyCursor } from "../wire/reply_cursor.ts";
import type { CommandMetadata } from "./command_metadata.ts";
import type { Cost } from "./costs.ts";
import type { KnownOptions } from "./log_rules/options.ts";

/** The fields that `Command` explains. `ignoresDatabase` of a container applies to its subcommands. */
type CommandFields = Pick<
  Command,
  | "asksDatastores"
  | "awaitsCopies"
  | "changesState"
  | "changesUsers"
  | "expiresFrom"
  | "groups"
  | "ignoresDatabase"
  | "isBrief"
  | "mayTakeLong"
  | "cursorArg"
  | "publishesTo"
  | "refusal"
  | "scripts"
  | "spans"
  | "subscribes"
  | "unordered"
  | "untimed"
>;

/**
 * Without `local`, `split`, `allNodes`, `subscribers` and `refusal`, a command is routed by its keys: to the owner of
 * its key, or to the common owner of several. Without `groups`, it is counted with its data type.
 */
export interface Row extends Partial<CommandFields> {
  /** Arity, flags and keys of a command that Redis 7.0 doesn't have. */
  readonly metadata?: CommandMetadata;
  /** Executes the command on the embedded engine. */
  readonly run?: Handler;
  /** Estimates the work of a command that can take longer than its number of arguments suggests (costs.ts). */
  readonly cost?: Cost;

  /** This node answers the command itself (answers/); for a container, all of its subcommands. */
  readonly local?: true;
  /** The command is split into one request for each owner of its keys. The value says how replies are merged. */
  readonly split?: Merge;
  /** The command has no key, and goes to every node: of the local rack if it reads, of the cluster if it writes. */
  readonly allNodes?: Merge;
  /** The command goes to every node that may have subscribers. */
  readonly subscribers?: Merge;
  /** The command is refused, unless the option enable_debug_command allows it. */
  readonly isTest?: true;
  /** The node's server answers the command. With the embedded engine, the node answers it. */
  readonly isReport?: true;
  readonly isOfModule?: true;
  /** Some arguments can be numbers of databases (databases.ts). */
  readonly namesDatabases?: true;

  /** The command writes, although Redis doesn't flag it as `write`. A script may write whatever it declares. */
  readonly writes?: true;
  /** Not a write, but Redis may replicate it: read-only scripts refuse it, and CLIENT PAUSE WRITE delays it. */
  readonly mayReplicate?: true;
  /** How a write is logged (protocols/redis/effects/effects.ts). Every write needs it. */
  readonly log?: EffectRule;
  /** How the write is logged for other datacenters, if that differs (effects/remote.ts). */
  readonly remote?: "pop" | "pop of several" | "increment" | "as is";
  /** For the rules `values` and `fields`: true if the reply says that nothing has changed. */
  readonly isUnchanged?: (reply: ReplyCursor, write: Request) => boolean;
  /** The kind of change, for merging replication logs. Default: `EffectKind.Other`. */
  readonly kind?: EffectKind;
  /** It removes keys or elements, so it may be logged even if they were absent (`logsAbsent`). */
  readonly removes?: true;
  /** Like `removes`, for another command whose result doesn't depend on what it found (`logsAbsent`). */
  readonly assigns?: true;
  /** The command's options, if its effect depends on them. */
  readonly options?: KnownOptions;
  /** Replaces `options` if all datastores have the commands of Redis 8.8. */
  readonly laterOptions?: KnownOptions;

  /**
   * The keyspace event on the embedded engine: its class, then the name for each written key. The last name applies to
   * all remaining keys. `lpop|rpop` depends on the words after the keys, such as LEFT. Every write with a key needs an
   * event, which also invalidates client-side caches.
   */
  readonly event?: string;
  /** How the reply in RESP2 differs from the usual conversion of RESP3 (resp2.ts). */
  readonly resp2?: Resp2Form;
}

/** Rules for deterministic commands, which are logged unchanged unless the reply shows that nothing has changed. */
type AsIsRule = "as is" | "as is, unless 0" | "as is, unless empty";

/** Rules that have a function of their own (effects/writers.ts). */
export type WrittenRule =
  | "set"
  | "getset"
  | "setnx"
  | "hsetnx"
  | "msetnx"
  | "getdel"
  | "conditional deletion"
  | "getex"
  | "expire"
  | "restore"
  | "spop"
  | "incrbyfloat"
  | "hincrbyfloat"
  | "blocking pop"
  | "blocking multi-pop"
  | "blocking move"
  | "bitfield"
  | "store"
  | "xadd"
  | "xtrim"
  | "xreadgroup"
  | "xclaim"
  | "xautoclaim"
  | "deletion of messages";

/**
 * How a write is turned into effects for the replication log.
 * - `values`: the effect isn't known, so replicas receive the values of the write's keys.
 * - `fields`: replicas receive the hash fields that the write names (log_rules/fields.ts).
 * - `module`: replicas repeat a module's write (log_rules/modules.ts).
 */
export type EffectRule = AsIsRule | WrittenRule | "script" | "transaction" | "values" | "fields" | "module";

/**
 * How a command's RESP2 reply differs from the usual conversion of RESP3.
 * - `null array`: its null is `*-1`.
 * - `counted pop`: its null is `*-1` if it has an argument after the key.
 * - `rank`: its null is `*-1` with WITHSCORE.
 * - `null elements`: the nulls in its array are `*-1`.
 * - `pairs`: each pair is an array of its own in RESP3 only.
 * - `streams`: its map is an array of pairs, and its null is `*-1`. With `group streams`, all nulls are.
 * - `summary`, `similar`: the forms of XPENDING and VSIM.
 */
type Resp2Form =
  | "null array"
  | "counted pop"
  | "rank"
  | "null elements"
  | "pairs"
  | "streams"
  | "group streams"
  | "summary"
  | "similar";
