/** Tests of Redis' suite that fail against a cluster, by reason. `deno task docs` writes them to README.md. */
import { OUTSIDE } from "./read_output.ts";

export interface ExpectedFailures {
  /** Completes "fails, because ...". */
  readonly reason: string;
  /** They aren't run, because they hang, make later tests fail, or pass by chance. They count as failed. */
  readonly neverRun?: boolean;
  /** The names of the tests, by unit. `OUTSIDE` stands for those behind an error that has ended a group. */
  readonly tests: Readonly<Record<string, readonly string[]>>;
}

export const expectedFailures: readonly ExpectedFailures[] = [
  // ---- Redis' internals
  {
    reason: "they expect `BUSY` and `SCRIPT KILL`; at that point, the embedded engine ends the script itself",
    neverRun: true,
    tests: {
      "unit/multi": [
        "MULTI and script timeout",
        "EXEC and script timeout",
        "MULTI-EXEC body and script timeout",
        "just EXEC and script timeout",
      ],
      "unit/scripting": [
        "Timedout read-only scripts can be killed by SCRIPT KILL",
        "Timedout read-only scripts can be killed by SCRIPT KILL even when use pcall",
        "Timedout script does not cause a false dead client",
        "Timedout script link is still usable after Lua returns",
      ],
      "unit/functions": [
        "FUNCTION - test function kill",
        "FUNCTION - test script kill not working on function",
        "FUNCTION - test function kill not working on eval",
      ],
    },
  },
  {
    reason: "they read the commands of Redis' replication stream, or set its parameters",
    neverRun: true,
    tests: {
      "unit/type/list": [
        "SWAPDB wants to wake blocked client, but the key already expired",
        "MULTI + LPUSH + EXPIRE + DEBUG SLEEP on blocked client, key already expired",
      ],
      "unit/expire": [
        "Redis should not propagate the read command on lazy expire",
        "SCAN: Lazy-expire should not be wrapped in MULTI/EXEC",
        "RANDOMKEY: Lazy-expire should not be wrapped in MULTI/EXEC",
      ],
      "unit/type/increx": [
        "INCREX - rewrite without expiration: SET key <result> KEEPTTL",
        "INCREX - rewrite with PERSIST on a key with TTL: SET key <result>",
        "INCREX - rewrite with EX/PX/EXAT/PXAT: SET key <result> PXAT *",
        "INCREX - rewrite with ENX on key that already has TTL: SET key <result> KEEPTTL",
        "INCREX - rewrite with ENX on key without TTL: SET key <result> PXAT *",
        "INCREX - rewrite when expiration already elapsed propagates as DEL",
        "INCREX - rewrite when expiration already elapsed propagates as UNLINK (lazyfree)",
        "INCREX - rewrite carries saturated value after UBOUND/LBOUND",
        "INCREX - rewrite creates the key from zero when key did not exist",
      ],
      "unit/scripting": ["not enough good replicas"],
      "unit/acl": ["First server should have role slave after SLAVEOF"],
    },
  },
  {
    reason: "the data file has every write: there are no unsaved changes, no RDB file, and no AOF to turn off",
    tests: {
      "unit/bitops": ["SETBIT/BITFIELD only increase dirty when the value changed"],
      "unit/type/list": ["BLPOP/BLMOVE should increase dirty"],
      "unit/type/stream-cgroups": [
        "XREADGROUP of multiple entries changes dirty by one",
        "XREADGROUP from PEL does not change dirty",
      ],
      "unit/functions": ["FUNCTION - test debug reload different options"],
      "unit/other": ["EXPIRES after AOF reload (without rewrite)"],
      "unit/scripting": ["EVAL - Scripts do not block on waitaof"],
    },
  },
  {
    reason: "they check or tune how Redis lays out a value in memory",
    tests: {
      "unit/type/list": [
        "List listpack -> quicklist encoding conversion",
        "List encoding conversion when RDB loading",
        "List invalid list-max-listpack-size config",
      ],
      "unit/type/set": ["SINTER with same integer elements but different encoding"],
      "unit/sort": ["SORT STORE quicklist with the right options"],
      "unit/type/zset": ["zunionInterDiffGenericCommand acts on SET and ZSET"],
      "unit/type/incr": ["INCR does not use shared objects"],
      "unit/hyperloglog": ["PFADD / PFCOUNT cache invalidation works"],
      "unit/type/array": [
        "Dense window growth - right expansion",
        "Dense window growth - left expansion",
        "Dense window growth - bidirectional expansion",
        "Sparse to dense promotion - exceed kmax threshold",
        "Sparse to dense promotion - then continue adding",
        "Dense to sparse demotion - delete below kmin threshold",
        "Random testing - iterator model stress across dense sparse and superdir",
        "Regression - CONFIG GET/SET for array settings",
        "Arrays created with different slice sizes work after config change",
        "ARSET pre-promotes sparse slice in superdir mode",
        "ARDELRANGE triggers dense to sparse demotion",
        "ARDELRANGE partial delete preserves dense then demotes",
      ],
    },
  },
  {
    reason: "they depend on Redis' encodings: the header of a HyperLogLog, or the order of fields that expire together",
    neverRun: true,
    tests: {
      "unit/hyperloglog": [
        "Hyperloglog promote to dense well in different hll-sparse-max-bytes",
        // It needs the setting that the test above leaves behind.
        "HyperLogLog sparse encoding stress test",
      ],
      "unit/pubsub": [
        "Subkey notifications: lazy field expiry triggers hexpired 32 fields (listpackex, heap)",
        "Subkey notifications: lazy field expiry triggers hexpired 32 fields (hashtable, heap)",
      ],
    },
  },
  {
    reason: "they measure Redis' allocator, or the thread that frees its values",
    neverRun: true,
    tests: {
      "unit/lazyfree": [
        "lazy free a stream with all types of metadata",
        "FLUSHALL SYNC optimized to run in bg as blocking FLUSHALL ASYNC",
        "Run consecutive blocking FLUSHALL ASYNC successfully",
        "Pending commands in querybuf processed once unblocking FLUSHALL ASYNC",
        "Client closed in the middle of blocking FLUSHALL ASYNC",
      ],
      "unit/functions": [
        "FUNCTION - async function flush rebuilds Lua VM without causing race condition between main and lazyfree thread",
      ],
      "unit/scripting": [
        "Test script flush will not leak memory - script:0",
        "Test script flush will not leak memory - script:1",
        "Verify Lua performs GC correctly after script loading",
      ],
      "unit/querybuf": ["Client executes small argv commands using reusable query buffer"],
      "unit/latency-monitor": ["LATENCY of expire events are correctly collected"],
    },
  },
  {
    reason: "Redis counts subscriptions toward `maxmemory`; a node has a separate limit for them",
    neverRun: true,
    tests: {
      "unit/pubsub": [
        "subscribe  fails with OOM when memory limit exceeded",
        "ssubscribe  fails with OOM when memory limit exceeded",
        "psubscribe  fails with OOM when memory limit exceeded",
        "subscribe with 2 clients fails with OOM when memory limit exceeded",
        "ssubscribe with 2 clients fails with OOM when memory limit exceeded",
        "psubscribe with 2 clients fails with OOM when memory limit exceeded",
        "subscribe with large channel name fails due to OOM",
        "psubscribe with large pattern name fails due to OOM",
        "ssubscribe with large shard channel name fails due to OOM",
        "subscribe succeeds with small channel but fails with large channel due to OOM",
        "psubscribe succeeds with small pattern but fails with large pattern due to OOM",
        "ssubscribe succeeds with small channel but fails with large channel due to OOM",
      ],
    },
  },
  {
    reason: "they inspect Redis' client buffers and I/O counters",
    tests: {
      "unit/introspection": [
        "CLIENT LIST",
        "CLIENT INFO",
        "CLIENT INFO read-events and pipeline-length stats",
        "CLIENT INFO pipeline-length stats for pipelined commands",
      ],
      "unit/querybuf": [OUTSIDE],
      "unit/replybufsize": ["verify reply buffer limits"],
    },
  },
  {
    reason: "they use subcommands or fields of `DEBUG` that describe Redis' own structures, or its process ID",
    neverRun: true,
    tests: {
      "unit/type/set": ["SRANDMEMBER with a dict containing long chain"],
      "unit/type/hash": ["KEYS command return expired keys when allow_access_expired is 1"],
      "unit/tracking": ["Regression test for #11715"],
      "unit/hyperloglog": ["PFMERGE results with simd"],
      "unit/introspection-2": [
        "Operations in no-touch mode do not alter the last access time of a key",
        "Operations in no-touch mode TOUCH alters the last access time of a key",
        "Operations in no-touch mode TOUCH from script alters the last access time of a key",
      ],
    },
  },
  {
    reason: "Redis gives up on a pattern with over 1,000 nested wildcards, and finds no key; a node finds it",
    tests: { "unit/keyspace": ["Regression for pattern matching very long nested loops"] },
  },
  {
    reason: "`TIME` in a script reads the clock, as in Redis 7.0, and not a copy that Redis makes for each request",
    tests: { "unit/scripting": ["TIME command using cached time"] },
  },
  {
    reason: "they set parameters of Redis' own process, such as `port` and `repl-backlog-size`",
    tests: {
      "unit/introspection": [
        "CONFIG sanity",
        "CONFIG SET with multiple args",
        "CONFIG SET rollback on set error",
        "CONFIG SET rollback on apply error",
        "CONFIG GET hidden configs",
      ],
      "unit/acl": ["ACL from config file and config rewrite"],
    },
  },
  // ---- Replication
  {
    reason:
      "an expired key is removed and counted by the primary, in an entry of the log, not by the read that finds it",
    neverRun: true,
    tests: {
      "unit/expire": [
        "Redis should lazy expire keys",
        "Lazy expire should increment expired_keys but not expired_keys_active",
        "Active expire should increment both expired_keys and expired_keys_active",
        "Config lazyexpire-nested-arbitrary-keys (yes, direct)",
        "Config lazyexpire-nested-arbitrary-keys (yes, multi)",
        "Config lazyexpire-nested-arbitrary-keys (yes, lua)",
        "Config lazyexpire-nested-arbitrary-keys (no, direct)",
        "Config lazyexpire-nested-arbitrary-keys (no, multi)",
        "Config lazyexpire-nested-arbitrary-keys (no, lua)",
      ],
      "unit/dump": ["RESTORE with ABSTTL in the past"],
      "unit/type/string": [
        "Extended SET GET option with a past expiration time and no previous value",
        "Extended SET PXAT option with a past expiration time",
      ],
      "unit/multi": [
        "SWAPDB does not touch watched stale keys",
        "SWAPDB does not touch non-existing key replaced with stale key",
        "SWAPDB does not touch stale key replaced with another stale key",
      ],
      "unit/pubsub": [
        "Keyspace notifications: hash events test (listpackex)",
        "Keyspace notifications: hash events test (hashtable)",
        "Keyspace notifications:FXX/FNX with HSETEX cmd",
      ],
      "unit/scan": [
        "{standalone} SCAN unknown type",
        "{standalone} SCAN with expired keys",
        "{standalone} SCAN with expired keys with TYPE filter and PATTERN filter",
      ],
      "unit/tracking": [
        "Tracking gets notification of lazy expired keys",
        "Tracking invalidation message is not interleaved with multiple keys response",
      ],
    },
  },
  {
    reason: "`CLIENT PAUSE` holds only clients, so the primary still removes expired keys",
    neverRun: true,
    tests: {
      "unit/pause": [
        "Test both active and passive expires are skipped during client pause",
        "Test the randomkey command will not cause the server to get into an infinite loop during the client pause write",
      ],
    },
  },
  {
    reason: "only the primary knows if memory is full, so it refuses `EXEC` or evicts after the commands are queued",
    neverRun: true,
    tests: {
      "unit/multi": ["EXEC fails if there are errors while queueing commands #2", "DISCARD should not fail during OOM"],
      "unit/tracking": ["Tracking invalidation message of eviction keys should be before response"],
    },
  },
  {
    reason: "a script runs at the primary, so the client's node doesn't count its commands, and tracks all its keys",
    neverRun: true,
    tests: {
      "unit/introspection": ["CLIENT INFO cmds-processed stats for recursive command"],
      "unit/introspection-2": ["command stats for scripts"],
      "unit/scripting": ["Consistent eval error reporting"],
      "unit/tracking": ["Tracking only occurs for scripts when a command calls a read-only command"],
    },
  },
  {
    reason: "the primary that serves a blocked client doesn't know its user, so one that loses the key is disconnected",
    neverRun: true,
    tests: { "unit/acl": ["blocked command gets rejected when reprocessed after permission change"] },
  },
  {
    reason: "`EVAL` caches a script only where it runs, and `SCRIPT EXISTS` answers for all replicas",
    neverRun: true,
    tests: { "unit/scripting": ["SCRIPT EXISTS - can detect already defined scripts?"] },
  },
  {
    reason: "a stream gets the same limits on every replica, so only `XCFGSET` changes them, not a setting",
    tests: {
      "unit/type/stream": [
        "XINFO STREAM returns idmp-duration and idmp-maxsize fields",
        "CONFIG SET stream-idmp-duration and stream-idmp-maxsize validation",
      ],
    },
  },
  {
    reason: "a node keeps the arguments of all requests in flight for the slow log, so their limits are fixed",
    tests: {
      "unit/slowlog": [
        "SLOWLOG - slowlog-entry-max-argc enforces minimum value of 2",
        "SLOWLOG - slowlog-entry-max-string-len enforces minimum value of 1",
        "SLOWLOG - slowlog-entry-max-argc=2 preserves command name and adds trim marker",
        "SLOWLOG - custom slowlog-entry-max-argc trims correctly",
        "SLOWLOG - custom slowlog-entry-max-string-len trims string args",
        "SLOWLOG - runtime config change applies only to subsequent entries",
      ],
    },
  },
  {
    reason: "a replica reports a change when it has it, which can be before a blocked client gets its reply",
    neverRun: true,
    tests: { "unit/tracking": ["Unblocked BLMOVE gets notification after response"] },
  },
  {
    reason: "a node counts a request when it forwards it, not when it is answered",
    tests: { "unit/introspection": ["CLIENT INFO input/output/cmds-processed stats for blocking command"] },
  },
  {
    reason: "`SLOWLOG` merges the logs of all nodes, each of which has `slowlog-max-len` entries",
    neverRun: true,
    tests: { "unit/slowlog": ["SLOWLOG - can clean older entries"] },
  },
  {
    reason: "after a refused `SELECT`, a node refuses commands that would run in the wrong database",
    neverRun: true,
    tests: { "unit/other": ["SELECT an out of range DB"] },
  },
  {
    reason: "only the primary knows the keys that clients wait for",
    neverRun: true,
    tests: { "unit/type/stream-cgroups": ["Blocking XREADGROUP for stream key that has clients blocked on list"] },
  },
];
