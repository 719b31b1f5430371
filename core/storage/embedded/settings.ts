export const evictionPolicies = [
  "volatile-lru",
  "volatile-lfu",
  "volatile-random",
  "volatile-ttl",
  "allkeys-lru",
  "allkeys-lfu",
  "allkeys-random",
  "noeviction",
] as const;
export type EvictionPolicy = typeof evictionPolicies[number];

/**
 * Settings that clients can change with CONFIG SET, with the names and default values of Redis. The limits of
 * encodings say what OBJECT ENCODING replies; they don't change how the engine stores values.
 */
export class EngineSettings {
  readonly values = {
    "hash-max-listpack-entries": 512,
    "hash-max-listpack-value": 64,
    "zset-max-listpack-entries": 128,
    "zset-max-listpack-value": 64,
    "set-max-intset-entries": 512,
    "set-max-listpack-entries": 128,
    "set-max-listpack-value": 64,
    /** XTRIM with `~` removes whole nodes of this many entries. */
    "stream-node-max-entries": 100,
    "list-max-listpack-size": -2,
    "list-compress-depth": 0,
    "hll-sparse-max-bytes": 3000,
    /** The limit in bytes; 0 for none. What happens then is decided by `policy`. */
    maxmemory: 0,
    "maxmemory-samples": 5,
    "lfu-log-factor": 10,
    /** Minutes of idle time per decrement of the LFU counter. */
    "lfu-decay-time": 1,
    /** Commands that take this many ms are recorded for LATENCY; 0 for none. */
    "latency-monitor-threshold": 0,
    /** In ms. Shorter than the time after which peers consider this node down. */
    "lua-time-limit": 5000,
  };

  /** `maxmemory-policy` */
  policy: EvictionPolicy = "noeviction";

  /** `notify-keyspace-events`, in the form of `parseClasses`. */
  notifiedEvents = "";

  /** Tests set this, so that scripts may also call commands that are denied to them. */
  allowsDeniedCommands = false;

  /** Undefined if there is no such setting. Accepts the names of older versions of Redis. */
  find(name: string): keyof EngineSettings["values"] | undefined {
    const current = name === "busy-reply-threshold" ? "lua-time-limit" : name.replace("-ziplist-", "-listpack-");
    return Object.hasOwn(this.values, current) ? current as keyof EngineSettings["values"] : undefined;
  }
}
