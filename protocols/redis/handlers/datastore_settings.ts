/**
 * Parameters of Redis that concern its data. CONFIG passes them on to the datastore of the node; all others, such as
 * `port` and `requirepass`, are the node's own or unknown. None of them can cut the node off from its datastore.
 */
import { decode } from "../../../core/lib/bytes.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";
import { elementsOf } from "../wire/reply_cursor.ts";

const names = `
  hash-max-listpack-entries hash-max-listpack-value hash-max-ziplist-entries hash-max-ziplist-value
  list-max-listpack-size list-max-ziplist-size list-compress-depth set-max-intset-entries
  set-max-listpack-entries set-max-listpack-value
  zset-max-listpack-entries zset-max-listpack-value zset-max-ziplist-entries zset-max-ziplist-value
  stream-node-max-bytes stream-node-max-entries hll-sparse-max-bytes
  maxmemory maxmemory-policy maxmemory-samples maxmemory-eviction-tenacity lfu-log-factor lfu-decay-time
  lazyfree-lazy-eviction lazyfree-lazy-expire lazyfree-lazy-server-del lazyfree-lazy-user-del lazyfree-lazy-user-flush
  activedefrag active-defrag-cycle-max active-defrag-cycle-min active-defrag-ignore-bytes active-defrag-max-scan-fields
  active-defrag-threshold-lower active-defrag-threshold-upper
  active-expire-effort activerehashing hz dynamic-hz
  lua-time-limit busy-reply-threshold notify-keyspace-events latency-monitor-threshold
  repl-backlog-size save appendonly appendfsync no-appendfsync-on-rewrite auto-aof-rewrite-min-size auto-aof-rewrite-percentage
  rdbcompression rdbchecksum stop-writes-on-bgsave-error aof-use-rdb-preamble sanitize-dump-payload
`;

export const datastoreSettings: ReadonlySet<string> = new Set(names.trim().split(/\s+/));

/** Redis keeps the old names of the settings that it has renamed. Returns the other name of such a setting. */
export function synonymOf(name: string): string | undefined {
  if (name === "lua-time-limit") return "busy-reply-threshold";
  if (name === "busy-reply-threshold") return "lua-time-limit";
  const other = name.replace(/ziplist|listpack/, (word) => word === "ziplist" ? "listpack" : "ziplist");
  return other !== name && datastoreSettings.has(other) ? other : undefined;
}

/** The settings that CONFIG GET shows only if they are named, as Redis does. */
export const hiddenSettings: ReadonlySet<string> = new Set(["key-load-delay"]);

/** Reads the datastore's reply to CONFIG GET. */
export function readSettings(reply: Reply): Map<string, string> {
  const offsets = elementsOf(reply);
  const texts = offsets.slice(1).map((end, i) => {
    const element = decode(reply.bytes, offsets[i]!, end - 2);
    return element.slice(element.indexOf("\n") + 1);
  });
  const settings = new Map<string, string>();
  for (let i = 0; i + 1 < texts.length; i += 2) {
    if (datastoreSettings.has(texts[i]!) || hiddenSettings.has(texts[i]!)) settings.set(texts[i]!, texts[i + 1]!);
  }
  return settings;
}
