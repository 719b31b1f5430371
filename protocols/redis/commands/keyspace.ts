/**
 * The Keyspace section of INFO. A node asks the datastores of a rack for it, and adds up their counts:
 *
 *     db0:keys=3,expires=1,avg_ttl=1000,subexpiry=0
 */
import { type ByteWriter, decode } from "../../../core/lib/bytes.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";
import { INTEGER } from "../wire/type_bytes.ts";

export interface DatabaseSize {
  keys: number;
  expires: number;
  /** Average remaining time of the keys that expire, ms. */
  ttlMs: number;
  /** Hashes with fields that expire. Redis reports them since 7.4. */
  subexpiry?: number;
}

const LINE = /db(\d+):keys=(\d+),expires=(\d+),avg_ttl=(\d+)(?:,subexpiry=(\d+))?/g;
const SAVING = /^(?:rdb_bgsave_in_progress|aof_rewrite_in_progress|aof_rewrite_scheduled)(?=:1)/gm;

/** Reads the sizes by database from replies to INFO keyspace, or that of database 0 from a reply to DBSIZE. */
export function readKeyspace(replies: readonly Reply[]): Map<number, DatabaseSize> {
  const sizes = new Map<number, DatabaseSize>();
  for (const { bytes, start, end } of replies) {
    const text = decode(bytes, start, end);
    if (bytes[start] === INTEGER) {
      const keys = parseInt(text.slice(1), 10);
      if (keys > 0) sizes.set(0, { keys, expires: 0, ttlMs: 0 });
    }
    for (const match of text.matchAll(LINE)) {
      const [database, keys, expires, ttlMs] = match.slice(1).map(Number) as [number, number, number, number];
      const size = sizes.get(database) ?? { keys: 0, expires: 0, ttlMs: 0 };
      const total = size.expires + expires;
      size.ttlMs = total === 0 ? 0 : Math.round((size.ttlMs * size.expires + ttlMs * expires) / total);
      size.expires = total;
      size.keys += keys;
      if (match[5] !== undefined) size.subexpiry = (size.subexpiry ?? 0) + Number(match[5]);
      sizes.set(database, size);
    }
  }
  return sizes;
}

export function formatDatabaseSize({ keys, expires, ttlMs, subexpiry }: DatabaseSize): string {
  return `keys=${keys},expires=${expires},avg_ttl=${ttlMs}${subexpiry === undefined ? "" : `,subexpiry=${subexpiry}`}`;
}

/** Returns the fields of INFO persistence which show that a datastore is still writing a file. */
export function readSaving(replies: readonly Reply[]): string[] {
  return replies.flatMap(({ bytes, start, end }) => decode(bytes, start, end).match(SAVING) ?? []);
}

/** Merges replies to INFO keyspace or INFO persistence. */
export function mergeKeyspace(replies: readonly Reply[], out: ByteWriter): void {
  const lines = [...readKeyspace(replies)].sort(([a], [b]) => a - b).map(([database, size]) =>
    `db${database}:${formatDatabaseSize(size)}\r\n`
  );
  for (const name of readSaving(replies)) lines.push(`${name}:1\r\n`);
  const text = `# Keyspace\r\n${lines.join("")}`;
  out.ascii(`$${text.length}\r\n${text}\r\n`);
}
