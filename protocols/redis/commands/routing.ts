/**
 * How this node handles each Redis command, as data. A command that isn't listed here is routed by its keys: to the
 * owner of its key, or, with several keys, to their common owner. protocols/README.md has the resulting table.
 */
import { Merge, Routing, Span } from "../../../core/request.ts";

function names(list: string): string[] {
  return list.trim().split(/\s+/);
}

/** Answered by this node. `container|subcommand`, or the container alone for all of its subcommands. */
export const localCommands: ReadonlySet<string> = new Set(names(`
  multi exec discard unwatch ping echo hello auth select quit reset readonly readwrite asking wait time role info lolwut
  subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe
  client monitor command config latency slowlog acl cluster sentinel pubsub module|list module|help memory|doctor memory|stats
  memory|malloc-stats memory|purge memory|help object|help xgroup|help xinfo|help script|help function|help
`));

/** Split into one request for each owner of its keys. */
export const splitCommands: ReadonlyMap<string, Merge> = new Map([
  ["mget", Merge.KeyOrder],
  ["mset", Merge.AllSucceeded],
  ["del", Merge.Sum],
  ["unlink", Merge.Sum],
  ["exists", Merge.Sum],
  ["touch", Merge.Sum],
]);

/** Without a key: sent to every node of the local rack if it reads, of the whole cluster if it writes. */
export const allNodesCommands: ReadonlyMap<string, Merge> = new Map([
  ["dbsize", Merge.Sum],
  ["keys", Merge.Concat],
  ["scan", Merge.Cursor],
  ["randomkey", Merge.AnyValue],
  ["flushall", Merge.AllSucceeded],
  ["flushdb", Merge.AllSucceeded],
  ["swapdb", Merge.AllSucceeded],
  ["script|load", Merge.AllSucceeded],
  ["script|flush", Merge.AllSucceeded],
  ["script|exists", Merge.And],
  ["script|kill", Merge.AnySucceeded],
  ["function|load", Merge.AllSucceeded],
  ["function|delete", Merge.AllSucceeded],
  ["function|flush", Merge.AllSucceeded],
  ["function|restore", Merge.AllSucceeded],
  ["function|kill", Merge.AnySucceeded],
  ["function|list", Merge.AnyValue],
  ["function|dump", Merge.AnyValue],
  ["function|stats", Merge.AnySucceeded],
  ["bgsave", Merge.AllSucceeded],
  ["bgrewriteaof", Merge.AllSucceeded],
  ["lastsave", Merge.Min],
]);

/** These depend on other commands without a common key. */
export const spanningCommands: ReadonlyMap<string, Span> = new Map([
  ...names("dbsize keys scan randomkey info").map((name) => [name, Span.Keys] as const),
  ...names(`
    script|load script|flush function|load function|delete function|flush function|restore config|set
  `).map((name) => [name, Span.Nodes] as const),
]);

/** Answered by every node whose clients may be subscribed. */
export const notifyingCommands: ReadonlyMap<string, Merge> = new Map([
  ["publish", Merge.Sum],
  ["spublish", Merge.Sum],
  ["pubsub|channels", Merge.Union],
  ["pubsub|numpat", Merge.UnionSize],
  ["pubsub|numsub", Merge.SumByName],
  ["pubsub|shardchannels", Merge.Union],
  ["pubsub|shardnumsub", Merge.SumByName],
]);

/** Commands that write although Redis doesn't flag them as `write`. Scripts may write whatever they declare. */
export const unflaggedWrites: ReadonlySet<string> = new Set(names(`
  eval evalsha fcall script|load script|flush script|kill function|kill
`));

/** They can take seconds. */
export const slowCommands: ReadonlySet<string> = new Set(names(`
  keys sort sort_ro flushall flushdb debug eval_ro evalsha_ro fcall_ro
  sdiffstore sinterstore sunionstore zdiffstore zinterstore zunionstore
`));

/** Refused, unless the option enable_debug_command allows them. */
export const testCommands: ReadonlySet<string> = new Set(["debug", "pfdebug", "pfselftest"]);

/** Answered by the datastore of the node, unless that is the embedded engine. */
export const datastoreReports: ReadonlySet<string> = new Set(names(`
  latency|doctor latency|graph latency|history latency|latest latency|reset
  memory|doctor memory|malloc-stats memory|purge memory|stats
`));

/** Commands that Dynomite doesn't support, by reason. The reason is the error text that clients get. */
export const refusalReasons: readonly (readonly [reason: string, commands: readonly string[]])[] = [
  ["Dynomite replicates the data, not the datastore", names("replicaof slaveof psync sync replconf failover")],
  [
    "this command acts on one datastore; send it to the datastore directly",
    names(`
      save shutdown migrate module|load module|loadex module|unload
      script|debug restore-asking
    `),
  ],
  ["not allowed; it is for tests, and the option enable_debug_command allows it", [...testCommands]],
];

/** The reason for each refused command. */
export const refusals: ReadonlyMap<string, string> = new Map(
  refusalReasons.flatMap(([reason, commands]) => commands.map((name) => [name, reason] as const)),
);

/** Their replies have no defined order, so replicas are compared as sets. */
export const unorderedCommands: ReadonlySet<string> = new Set(names(`
  smembers hgetall hkeys hvals keys sunion sinter sdiff
`));

/**
 * Commands of modules that C Dynomite supports; the first argument is the key. `arity` as in Redis: negative for a
 * minimum.
 */
export const moduleCommands: readonly (readonly [name: string, isWrite: boolean, arity: number])[] = [
  ["json.set", true, -4],
  ["json.get", false, -2],
  ["json.del", true, -2],
  ["json.type", false, -2],
  ["json.mget", false, -3],
  ["json.arrappend", true, -4],
  ["json.arrinsert", true, -5],
  ["json.arrlen", false, -2],
  ["json.objkeys", false, -2],
  ["json.objlen", false, -2],
];

/** C Dynomite's own command: sets the consistency level of the connection. */
export const CONNECTION_CONSISTENCY = "dyno_config:conn_consistency";

/** Undefined if the command's keys decide. */
export function routingOf(name: string): Routing | undefined {
  const container = name.split("|")[0]!;
  if (refusals.has(name)) return Routing.Refused;
  if (notifyingCommands.has(name)) return Routing.Subscribers;
  if (localCommands.has(name) || localCommands.has(container)) return Routing.Local;
  if (splitCommands.has(name)) return Routing.Split;
  if (allNodesCommands.has(name)) return Routing.AllNodes;
  return undefined;
}
