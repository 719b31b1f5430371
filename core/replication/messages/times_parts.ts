/** The form of a table of keys' times (log/key_times.ts) in messages and files. */
import { byteString, type Codec, flag, integer, list, optional, struct } from "../../lib/binary_codec.ts";
import type { EntryId } from "../../effects/effect.ts";
import { entryId } from "../../effects/log_codec.ts";

/** The last flush of a database, or of all if `database` is undefined. */
export interface Flush extends EntryId {
  readonly timestamp: number;
  readonly database: number | undefined;
}
export const flush: Codec<Flush> = struct<Flush>({
  timestamp: integer,
  epoch: integer,
  position: integer,
  database: optional(integer),
});

/** A table without its records. */
export interface TimesHead {
  readonly after: number;
  readonly end: number;
  readonly forgottenAt: number;
  /** The id of the entry at `end`, which ties a stored table to its log. */
  readonly lastId: EntryId;
  /** The position of the last entry with a skipped key, and the newest timestamp of all; 0 if there is none. */
  readonly skippedEnd: number;
  readonly skippedAt: number;
  readonly flushes: readonly Flush[];
  /** The position of this datacenter's last flush; 0 if there is none. */
  readonly flushed: number;
  /** False if no record has a request for a snapshot. */
  readonly hasRequests: boolean;
}
export const timesHead: Codec<TimesHead> = struct<TimesHead>({
  after: integer,
  end: integer,
  forgottenAt: integer,
  lastId: entryId,
  skippedEnd: integer,
  skippedAt: integer,
  flushes: list(flush),
  flushed: integer,
  hasRequests: flag,
});

/** Some records of a table. The last part also has the head. */
export interface TimesPart {
  readonly records: Uint8Array;
  readonly head: TimesHead | undefined;
}
export const timesPart: Codec<TimesPart> = struct<TimesPart>({ records: byteString, head: optional(timesHead) });
