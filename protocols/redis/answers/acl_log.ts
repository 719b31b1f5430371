/** The reply to ACL LOG. */
import { decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";
import type { LogEntry } from "../acl/log.ts";
import type { RespWriter } from "../wire/encode.ts";
import { elementsOf, ReplyCursor } from "../wire/reply_cursor.ts";

/** Default number of entries in a reply. */
const ENTRIES = 10;
const STAMPS = ["entry-id", "timestamp-created", "timestamp-last-updated"];

interface ListedEntry extends Omit<LogEntry, "id" | "firstAt"> {
  /** The values of `STAMPS`; empty for Redis 7.0. */
  readonly stamps: readonly number[];
}

/** Writes the reply to ACL LOG. `entries` is ordered newest first. `wanted` is the command's count argument. */
export function writeAclLog(
  entries: readonly ListedEntry[],
  now: number,
  wanted: string | undefined,
  out: RespWriter,
): void {
  const newest = entries.slice(0, Math.max(0, Number(wanted ?? ENTRIES)));
  out.array(newest.length);
  for (const { count, reason, context, object, username, at, client, stamps } of newest) {
    out.map(7 + stamps.length);
    out.bulkText("count");
    out.integer(count);
    for (const [name, text] of Object.entries({ reason, context, object, username })) {
      out.bulkText(name);
      out.bulk(encodeLatin1(text));
    }
    out.bulkText("age-seconds");
    out.double(Math.round(now - at) / 1000);
    out.bulkText("client-info");
    out.bulkText(client);
    for (const [i, stamp] of stamps.entries()) {
      out.bulkText(STAMPS[i]!);
      out.integer(stamp);
    }
  }
}

/** Reads what `writeAclLog` has written. The times are relative to the time of the reply. */
export function readAclLog(reply: Reply): ListedEntry[] {
  return elementsOf(reply).slice(0, -1).map((offset) => {
    const cursor = new ReplyCursor().beginAt(reply.bytes, offset);
    const stampCount = cursor.count / 2 - 7;
    const value = () => cursor.next().next();
    const name = () => decodeLatin1(value().bytes.subarray(cursor.start, cursor.end));
    return {
      count: Number(value().text),
      reason: value().text as LogEntry["reason"],
      context: value().text as LogEntry["context"],
      object: name(),
      username: name(),
      at: -1000 * Number(value().text),
      client: value().text,
      stamps: Array.from({ length: stampCount }, () => value().integer),
    };
  });
}
