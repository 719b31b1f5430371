/** Asks a Memcached server how full and how busy it is, and for its time. */
import type { ServerCodec } from "../../core/frontend/protocol.ts";
import type { Reply } from "../../core/pipeline/reply.ts";
import { decode, encode } from "../../core/lib/bytes.ts";
import { MemcachedRequestParser } from "./request_parser.ts";

export const usage: NonNullable<ServerCodec["usage"]> = {
  query() {
    const bytes = encode("stats\r\n");
    const parser = new MemcachedRequestParser({ maxRequestBytes: Infinity });
    parser.parse(bytes, 0, bytes.length);
    return parser.request;
  },
  read({ bytes, start, end }) {
    const text = decode(bytes, start, end);
    const field = (name: string) => Number(new RegExp(`^STAT ${name} (\\d+)`, "m").exec(text)?.[1]);
    return {
      keys: field("curr_items"),
      usedBytes: field("bytes"),
      limitBytes: field("limit_maxbytes"),
      // `stats` doesn't say whether eviction is turned off.
      unevictableBytes: NaN,
      hits: field("get_hits"),
      misses: field("get_misses"),
      evicted: field("evictions"),
    };
  },
};

/** The Unix ms in a reply to `usage.query`; NaN if it has none. The server counts whole seconds, once a second. */
export function readTime({ bytes, start, end }: Reply): number {
  return 1000 * Number(/^STAT time (\d+)/m.exec(decode(bytes, start, end))?.[1]);
}

export const cpuTime: NonNullable<ServerCodec["cpuTime"]> = {
  query: usage.query,
  readMs({ bytes, start, end }) {
    const text = decode(bytes, start, end);
    const seconds = (name: string) => Number(new RegExp(`^STAT ${name} ([\\d.]+)`, "m").exec(text)?.[1]);
    return 1000 * (seconds("rusage_user") + seconds("rusage_system"));
  },
};
