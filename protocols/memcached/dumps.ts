/** `stats cachedump` and `lru_crawler metadump`, which list the items of all shards. All are in slab class 1. */
import type { Query } from "../../core/contracts/query.ts";
import { ByteWriter, decodeLatin1 } from "../../core/lib/bytes.ts";
import { ReplyKind } from "../../core/pipeline/reply.ts";
import { itemsCommand } from "./commands.ts";
import { buildRequest, wordsOf } from "./inspection.ts";
import { type ListedItem, parseListedItem } from "./listing.ts";

/** The reply is written at once, and must fit the default `client_output_buffer_limit`. */
const DUMP_BYTES_MAX = 48 * 1024 * 1024;
const TOO_MANY = "SERVER_ERROR too many items to list in one reply; use dynomite.keys or dynomite backup\r\n";

const cachedumpLine = ({ key, bytes, expiresAt }: ListedItem) =>
  /[^!-\xff]/.test(key) ? "" : `ITEM ${key} [${bytes} b; ${Math.ceil(expiresAt / 1000)} s]\r\n`;

function metadumpLine({ key, bytes, expiresAt, cas, flags }: ListedItem): string {
  const encoded = key.replace(
    /[^\w.~-]/g,
    (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, "0").toUpperCase()}`,
  );
  const expiry = expiresAt === 0 ? -1 : Math.ceil(expiresAt / 1000);
  return `key=${encoded} exp=${expiry} cas=${cas} cls=1 size=${key.length + bytes} flags=${flags}\n`;
}

/** Returns undefined unless `line` requests a dump. */
export function askForDump(line: string): Query | undefined {
  const [, slab, limit] = /^stats cachedump (\d+) (\d+)$/.exec(line) ?? [];
  if (slab !== undefined) return dump(cachedumpLine, Number(slab) === 1 ? Number(limit) || Infinity : 0);
  const [, slabs] = /^lru_crawler metadump (all|hash|[\d,]+)$/.exec(line) ?? [];
  if (slabs === undefined) return undefined;
  return dump(metadumpLine, slabs.split(",").some((name) => ["all", "hash", "1"].includes(name)) ? Infinity : 0);
}

function dump(lineOf: (item: ListedItem) => string, limit: number): Query {
  const lines = new ByteWriter();
  const finish = (out: ByteWriter) => {
    out.copy(lines.bytes, 0, lines.length);
    out.ascii("END\r\n");
  };
  const pageAt = (cursor: string): Query => ({
    parts: [{ request: buildRequest(itemsCommand, cursor), isLocal: false }],
    answer([reply], out) {
      if (reply!.kind === ReplyKind.Error) return out.ascii(decodeLatin1(reply!.bytes, reply!.start, reply!.end));
      const [next, ...items] = wordsOf(reply!);
      for (const item of items.slice(0, limit)) lines.ascii(lineOf(parseListedItem(item)));
      limit -= items.length;
      if (lines.length > DUMP_BYTES_MAX) return out.ascii(TOO_MANY);
      return next === "0" || limit <= 0 ? finish(out) : pageAt(next!);
    },
  });
  return limit === 0 ? { parts: [], answer: (_, out) => finish(out) } : pageAt("0");
}
