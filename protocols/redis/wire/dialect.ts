/**
 * How the versions of Redis and Valkey differ in commands that all of them have. A node replies like the version that
 * it announces: the embedded engine's, or its server's, which the engine imitates when it runs a request on copies.
 */
import { formatDouble, formatShortest } from "../../../core/lib/format_double.ts";
import { baseVersion, type DatastoreVersion } from "./datastore_version.ts";

/** Each change after Redis 7.0, with the first tested versions of Redis and Valkey that have it. */
const changes = {
  /** Doubles have no more digits than they need, and scripts pass -0 as 0. */
  hasShortestDoubles: ["7.2", "7.2"],
  /** Errors are reworded, above all those of access control. */
  hasNewErrors: ["7.2", "7.2"],
  /** ACL LOG has IDs and timestamps, and users show the flag `sanitize-payload` by default. */
  hasAclDetails: ["7.2", "7.2"],
  /** XREADGROUP, XCLAIM and XAUTOCLAIM create and refresh their consumer even if they find nothing. */
  tracksPolls: ["7.2", "7.2"],
  /** Scripts may call blocking commands, which then don't wait. */
  allowsBlockingInScripts: ["7.2", "7.2"],
  /** Scripts may also use the option BLOCK. */
  allowsBlockOptionInScripts: ["7.4", "9.1"],
  /** XSETID refuses an ID below a deleted one, and LPOS a rank that it can't negate. */
  checksBounds: ["7.2", "7.2"],
  /** BITCOUNT and BITPOS check their range even if the key is missing. */
  checksBitRanges: ["7.4", "9.1"],
  /** XREAD knows the ID `+`. */
  hasLastEntryId: ["7.4", "9.1"],
  /** The error of `redis.log` says "log level" instead of "debug level". */
  namesLogLevel: ["7.4", "9.1"],
  /** Scripts have `os.clock`. */
  hasClock: ["7.4", "9.1"],
  /** A consumer group's `entries-read` and `lag` account for entries that were removed before it read them. */
  countsRemovedEntries: ["7.2", undefined],
  /** A read counts `entries-read` anew if the group's last entry was trimmed, or one after it was deleted. */
  checksLastRead: ["7.2", "9.1"],
  /** A group's `entries-read` can't be set above the stream's `entries-added`. */
  limitsEntriesRead: ["8.8", undefined],
  /** LSET uses only the low 32 bits of its index. Only a replay imitates that. */
  cutsListIndex: ["7.2", "7.2"],
  /** LREM refuses a count that it can't negate. */
  checksRemovalCount: ["7.4", "9.1"],
  /** SORT refuses empty and padded numbers. */
  checksWeights: ["8.8", "9.1"],
  /** Hexadecimal scores and weights are refused, and so are padded bounds of scores. */
  needsDecimals: [undefined, "9.1"],
  /** The errors of scripts name neither Redis nor the script, and those about a missing place name it. */
  hasValkeyErrors: [undefined, "9.1"],
  /** Coordinates are formatted like scores. */
  hasShortCoordinates: ["8.8", undefined],
  /** XINFO STREAM describes idempotent producers and released entries. */
  describesProducers: ["8.8", undefined],
  /** It has XNACK and XIDMPRECORD, and hashes the fields of IDMPAUTO as handlers/field_tags.ts expects. */
  hasLaterEffects: ["8.8", undefined],
  /** A few more errors are reworded, such as the one for an unknown command without arguments. */
  hasLatestErrors: ["8.8", undefined],
  /** `cjson` has `decode_array_with_array_mt`. */
  marksJsonArrays: ["8.8", undefined],
  /** BITCOUNT accepts a start without an end. */
  hasOpenBitRanges: [undefined, "9.1"],
  /** The library `redis` is also called `server`. */
  hasServer: [undefined, "7.2"],
} as const satisfies Record<string, readonly [redis: string | undefined, valkey: string | undefined]>;
type Changes = Readonly<Record<keyof typeof changes, boolean>>;

export interface Dialect extends Changes {
  readonly version: DatastoreVersion;
  /** Formats a score. */
  formatNumber(value: number): string;
  /** The fields of the library `redis` that name the server. */
  readonly constants: Readonly<Record<string, string | number>>;
}

export function dialectOf(datastore: DatastoreVersion): Dialect {
  const { server, version, entries } = datastore;
  const redis = new Map(entries).get("redis_version") ?? version;
  const isValkey = server === "valkey";
  const isSince = (first: string | undefined) => first !== undefined && numberOf(version) >= numberOf(`${first}.0`);
  const flags = Object.entries(changes).map(([name, firsts]) => [name, isSince(firsts[isValkey ? 1 : 0])]);
  const found: Changes = Object.fromEntries(flags);
  return {
    ...found,
    version: datastore,
    formatNumber: found.hasShortestDoubles ? formatShortest : formatDouble,
    constants: {
      REDIS_VERSION: redis,
      REDIS_VERSION_NUM: numberOf(redis),
      ...isValkey && { SERVER_NAME: server, VALKEY_VERSION: version, VALKEY_VERSION_NUM: numberOf(version) },
    },
  };
}

/** The dialect of Redis 7.0. Logged effects keep the meaning that they have in it. */
export const baseDialect: Dialect = dialectOf(baseVersion);

function numberOf(version: string): number {
  return version.split(".").reduce((number, part) => number << 8 | Number(part), 0);
}
