/**
 * Tests of Redis' suite that fail against a node, by reason. `deno task docs` writes them to README.md.
 */
import type { Setup } from "./targets.ts";

export interface ExpectedFailures {
  /** Completes "fails, because ...". */
  readonly reason: string;
  /** They aren't run, because they leave a state behind in which other tests can't run. */
  readonly neverRun?: boolean;
  /** They fail only in this setup. */
  readonly with?: Setup;
  /** The names of the tests, by unit. `OUTSIDE` stands for those behind an error that has ended a group. */
  readonly tests: Readonly<Record<string, readonly string[]>>;
}

export const expectedFailures: readonly ExpectedFailures[] = [
  {
    reason: "the node learns within a second that a script keeps the datastore busy, which Redis tells at once",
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
        "Timedout script does not cause a false dead client",
      ],
      "unit/functions": [
        "FUNCTION - test function kill",
        "FUNCTION - test script kill not working on function",
        "FUNCTION - test function kill not working on eval",
      ],
    },
  },
  {
    reason: "memory is checked when `EXEC` runs a transaction, not when a command is queued",
    with: "server",
    tests: {
      "unit/multi": [
        "EXEC fails if there are errors while queueing commands #2",
        "DISCARD should not fail during OOM",
        "EXEC with only read commands should not be rejected when OOM",
      ],
    },
  },
  {
    reason: "the test expects the very commands of Redis' replication stream; that of a node has the same effects",
    neverRun: true,
    tests: {
      "unit/type/list": [
        "SWAPDB wants to wake blocked client, but the key already expired",
        "MULTI + LPUSH + EXPIRE + DEBUG SLEEP on blocked client, key already expired",
      ],
      "unit/expire": [
        "SCAN: Lazy-expire should not be wrapped in MULTI/EXEC",
        "RANDOMKEY: Lazy-expire should not be wrapped in MULTI/EXEC",
      ],
    },
  },
  {
    reason: "the test needs the process ID of a server that the runner has started",
    neverRun: true,
    tests: { "unit/type/set": ["SRANDMEMBER with a dict containing long chain"] },
  },
  {
    reason: "after a refused `SELECT`, a node refuses commands that would run in the wrong database",
    neverRun: true,
    tests: { "unit/other": ["SELECT an out of range DB"] },
  },
  {
    reason:
      "a node's configuration has no users, and `CONFIG REWRITE` is refused: an `aclfile` and `ACL SAVE` store them",
    tests: { "unit/acl": ["ACL from config file and config rewrite"] },
  },
  {
    reason:
      "it passes, but the tests behind it then run as a user with limits, whose scripts lack some functions of Lua",
    neverRun: true,
    tests: { "unit/scripting": ["Script ACL check"] },
  },
  {
    reason: "the node's own subscription counts as a receiver of `PUBLISH` in a script",
    neverRun: true,
    with: "server",
    tests: { "unit/pause": ["Test may-replicate commands are rejected in RO scripts"] },
  },
  {
    reason: "a node learns from the datastore which keys have changed, but not in the middle of which command",
    neverRun: true,
    tests: {
      "unit/tracking": [
        "Tracking gets notification of lazy expired keys",
        "Tracking invalidation message is not interleaved with multiple keys response",
        "Tracking invalidation message of eviction keys should be before response",
        "Unblocked BLMOVE gets notification after response",
      ],
    },
  },
  {
    reason: "during `CLIENT PAUSE` the server still removes expired keys",
    with: "server",
    tests: { "unit/pause": ["Test both active and passive expires are skipped during client pause"] },
  },
  {
    reason: "`CLIENT PAUSE` concerns the clients of one node, so the log still removes expired keys",
    with: "replicas",
    tests: { "unit/pause": ["Test both active and passive expires are skipped during client pause"] },
  },
  {
    reason: "`MONITOR` shows the requests of clients, not the commands inside scripts",
    with: "server",
    neverRun: true,
    tests: {
      "unit/introspection": [
        "MONITOR can log commands issued by the scripting engine",
        "MONITOR can log commands issued by functions",
      ],
    },
  },
  {
    reason: "`INFO commandstats` counts the requests of clients, not the commands inside scripts",
    with: "server",
    tests: { "unit/introspection-2": ["command stats for scripts"] },
  },
  {
    reason:
      "`INFO commandstats` counts the commands inside a script at the node that runs it, which can be another one",
    neverRun: true,
    with: "replicas",
    tests: { "unit/introspection-2": ["command stats for scripts"] },
  },
  {
    reason: "`INFO commandstats` counts an error inside a script for the script, not for its command",
    tests: {
      "unit/scripting": ["Consistent eval error reporting"],
    },
  },
  {
    reason: "Redis' own replication (`min-replicas-to-write`) isn't used",
    tests: { "unit/scripting": ["not enough good replicas"] },
  },
  {
    reason: "a node manages the buffers of its clients in another way than Redis",
    tests: {
      "unit/querybuf": ["query buffer resized correctly", "query buffer resized correctly when not idle"],
      "unit/replybufsize": ["verify reply buffer limits"],
    },
  },
  {
    reason: "a node has other parameters than a Redis server",
    tests: {
      "unit/introspection": [
        "CONFIG sanity",
        "CONFIG SET rollback on set error",
        "CONFIG SET rollback on apply error",
      ],
    },
  },
  {
    reason: "the file has every write, so there are no unsaved changes",
    with: "embedded",
    tests: { "unit/bitops": ["SETBIT/BITFIELD only increase dirty when the value changed"] },
  },
  {
    reason: "`lazyfreed_objects` counts only values with more than 1,000 elements",
    neverRun: true,
    with: "embedded",
    tests: { "unit/lazyfree": ["lazy free a stream with all types of metadata"] },
  },
  {
    reason: "the embedded engine has no `DEBUG PAUSE-CRON`: the node, not the engine, limits the tracked keys",
    neverRun: true,
    with: "embedded",
    tests: { "unit/tracking": ["Regression test for #11715"] },
  },
  {
    reason: "`PFCOUNT` doesn't store its result in the key",
    with: "embedded",
    tests: { "unit/hyperloglog": ["PFADD / PFCOUNT cache invalidation works"] },
  },
  {
    reason: "`OBJECT ENCODING` follows from the present value, not from earlier ones",
    with: "embedded",
    tests: { "unit/type/set": ["SINTER with same integer elements but different encoding"] },
  },
  {
    reason: "the embedded engine ends a script at its time limit, so none is left that could be killed",
    neverRun: true,
    with: "embedded",
    tests: {
      "unit/scripting": [
        "Timedout read-only scripts can be killed by SCRIPT KILL even when use pcall",
        "Timedout script link is still usable after Lua returns",
      ],
    },
  },
  {
    reason: "there is neither an RDB file that could be damaged, nor an AOF that could be turned off",
    with: "embedded",
    tests: {
      "unit/functions": ["FUNCTION - test debug reload different options"],
      "unit/other": ["EXPIRES after AOF reload (without rewrite)"],
    },
  },
  {
    reason: "the embedded engine frees a large value in slices, so its expiry causes no latency",
    neverRun: true,
    with: "embedded",
    tests: { "unit/latency-monitor": ["LATENCY of expire events are correctly collected"] },
  },
  {
    reason: "the embedded engine has no settings for Redis' own replication and RDB files",
    with: "embedded",
    tests: { "unit/introspection": ["CONFIG SET with multiple args", "CONFIG GET hidden configs"] },
  },
  {
    reason: "a node can't know, while it queues a command, whether the primary of its key has memory left",
    with: "replicas",
    tests: {
      "unit/multi": [
        "EXEC fails if there are errors while queueing commands #2",
        "DISCARD should not fail during OOM",
        "EXEC with only read commands should not be rejected when OOM",
      ],
    },
  },
  {
    reason: "the test doesn't wait until its client is blocked, and the request of another one can overtake",
    neverRun: true,
    with: "replicas",
    tests: { "unit/type/stream-cgroups": ["Blocking XREAD: key type changed with SET"] },
  },
  {
    reason: "a replica reports a change when it has it, which is before the write is committed and answered",
    neverRun: true,
    with: "replicas",
    tests: {
      "unit/tracking": [
        "hdel deliver invalidate message after response in the same connection",
        "Tracking invalidation message is not interleaved with transaction response",
        "flushdb tracking invalidation message is not interleaved with transaction response",
      ],
    },
  },
  {
    reason: "`EVAL` loads a script only where it runs, and `SCRIPT EXISTS` asks all datastores",
    with: "replicas",
    tests: { "unit/scripting": ["SCRIPT EXISTS - can detect already defined scripts?"] },
  },
  {
    reason: "`MONITOR` shows the commands inside a script at the node that runs it, which can be another one",
    neverRun: true,
    with: "replicas",
    tests: {
      "unit/introspection": [
        "MONITOR can log commands issued by the scripting engine",
        "MONITOR can log commands issued by functions",
      ],
    },
  },
  {
    reason: "an expired key is removed by an entry of the log, not by the read that finds it",
    with: "replicas",
    tests: {
      "unit/expire": ["Redis should lazy expire keys"],
      "unit/multi": [
        "SWAPDB does not touch watched stale keys",
        "SWAPDB does not touch non-existing key replaced with stale key",
        "SWAPDB does not touch stale key replaced with another stale key",
      ],
    },
  },
  {
    reason: "the test waits for `BUSY` as the reply to `PING`, which the node answers itself",
    neverRun: true,
    with: "shards",
    tests: { "unit/scripting": ["Timedout read-only scripts can be killed by SCRIPT KILL even when use pcall"] },
  },
  {
    reason:
      "a request can come between the moves of two blocked clients if it doesn't use the key that the second one waits for",
    neverRun: true,
    with: "shards",
    tests: { "unit/type/list": ["Circular BRPOPLPUSH"] },
  },
  {
    reason: "`INFO` shows the memory and the unsaved changes of one node, so that monitoring can add them",
    neverRun: true,
    with: "shards",
    tests: {
      "unit/lazyfree": ["UNLINK can reclaim memory in background", "FLUSHDB ASYNC can reclaim memory in background"],
      "unit/bitops": ["SETBIT/BITFIELD only increase dirty when the value changed"],
    },
  },
  {
    reason: "`WATCH` takes the keys that a cross-shard command rewrites for changed; `SWAPDB` rewrites all of them",
    neverRun: true,
    with: "shards",
    tests: {
      "unit/type/set": ["SMOVE only notify dstset when the addition is successful"],
      "unit/multi": [
        "SWAPDB does not touch watched stale keys",
        "SWAPDB does not touch non-existing key replaced with stale key",
        "SWAPDB does not touch stale key replaced with another stale key",
      ],
    },
  },
  {
    reason: "`DEBUG DIGEST` includes the journal of the log, which changes by itself",
    neverRun: true,
    with: "shards",
    tests: {
      "unit/other": ["Same dataset digest if saving/reloading as AOF?"],
    },
  },
];

export interface ListedTest {
  readonly name: string;
  readonly neverRun: boolean;
}

export function listedTests(unit: string, list: readonly ExpectedFailures[]): ListedTest[] {
  return list.flatMap(({ tests, neverRun = false }) => (tests[unit] ?? []).map((name) => ({ name, neverRun })));
}
