/**
 * The JSON bodies of the stats port. The node's functions return these types, the dashboard reads them, and commands
 * such as `dynomite top` check responses against the schemas.
 *
 * Readers accept unknown fields, and `optional` fields can be missing, because the node may run another version.
 */
import {
  array,
  boolean,
  type GenericSchema,
  type InferOutput,
  looseObject,
  nullable,
  number,
  object,
  optional,
  picklist,
  record,
  string,
  union,
  unknown,
} from "valibot";

const nodeAddress = { name: string(), host: string(), port: number() };
const location = { datacenter: string(), rack: string() };

/** A summary of all replicas of one node. */
const nodeReplicas = looseObject({
  /** The number of shards that the node belongs to, and the number that it is the primary of. */
  placements: number(),
  primaries: number(),
  /** The lag of the replica that is furthest behind its primary. */
  lag_entries: number(),
  lag_ms: number(),
  /** During a resync: how many keys the node has received, and how many are left. */
  keys_copied: nullable(number()),
  keys_left: nullable(number()),
  /** The rate of the resync, if known. */
  keys_per_second: optional(number()),
  bytes_per_second: optional(number()),
  /** False if the real lag may be larger: no primary reports it, or the primary may be behind itself. */
  lag_known: optional(boolean(), true),
  /** False while the node is missing keys that it has lost or never had. It then doesn't count as their replica. */
  complete: optional(boolean()),
});

const ringNode = looseObject({
  ...nodeAddress,
  /** The tokens in decimal, from 0 to 2 ** 32 - 1. */
  tokens: array(string()),
  /** During a ring change: the tokens that the node will have. */
  next_tokens: optional(array(string())),
  /** The node's share of the keys of its rack. */
  ownership_percent: number(),
  state: string(),
  /** Why the node doesn't serve all requests. */
  problem: nullable(string()),
  /** For a node that is down: what removing it would lose, as a phrase that follows its name. Absent if nothing. */
  loss: optional(string()),
  /** The number of writes from clients of the queried node that this node missed. */
  missed_writes: number(),
  /** This field and the next three are reported by the node itself. */
  keys: optional(nullable(number())),
  requests_per_second: optional(nullable(number())),
  errors_per_second: optional(nullable(number())),
  latency_99th: optional(nullable(number())),
  /** Null with `replication: leaderless`. */
  replicas: nullable(nodeReplicas),
  /** True for the node that responded. */
  self: boolean(),
  /** The worker number, from 1, if the machine has several workers. */
  worker: optional(number()),
  /** The peer port of the first worker, if the ports of the workers aren't consecutive. */
  machine_port: optional(number()),
});
const rack = looseObject({ name: string(), nodes: array(ringNode) });
const datacenter = looseObject({ name: string(), racks: array(rack) });

/** A notice for operators: another datacenter is unreachable, a datastore can't serve, or the ring is changing. */
const notice = looseObject({
  about: string(),
  /** A datacenter, or the `host:port` of the node with the datastore. Null for several nodes. */
  name: nullable(string()),
  state: string(),
  /** If false, the text says how a problem is being solved. */
  problem: boolean(),
  /** One sentence without a full stop. */
  text: string(),
  /** What an operator has to do, in complete sentences. */
  remedy: optional(string()),
  /** In the state "replacing": the `host:port` of the node that has joined to replace this one. */
  successor: optional(string()),
});

/** The link from one datacenter to the one that `name` names. */
const regionLink = looseObject({
  name: string(),
  state: string(),
  /** The number of writes that the datacenter is missing, and the age of the oldest; null if unknown. */
  writes: nullable(number()),
  lag_ms: nullable(number()),
  /** The size of those writes and its limit are those of the fullest node. */
  backlog_bytes: optional(nullable(number())),
  backlog_limit_bytes: optional(nullable(number())),
  /** The keys that may differ because of conflicts, and the conflicts since the nodes started. */
  unsettled_keys: optional(nullable(number())),
  conflicts: optional(nullable(number())),
  /** True if it is `connected`, but the writes or the conflicts of either side take too long. */
  behind: optional(boolean()),
  /** True if its nodes seem to be down only because the link is, or has only just come back. */
  link_down: optional(boolean()),
  /** What `text` says before the figures. Absent while all is well. */
  summary: optional(string()),
  text: string(),
});

const region = looseObject({
  name: string(),
  /** True for the datacenter of the node that responded. */
  self: boolean(),
  /** The state of that node's link to it, or if that is `connected`, its `Condition` (admin/rule_state.ts). */
  state: string(),
  nodes: number(),
  nodes_up: number(),
  /** From the node that responded; null if unknown. */
  round_trip_ms: nullable(number()),
  /** Its links to the other datacenters. Empty while none of its nodes can be reached. */
  links: array(regionLink),
});

const ruleRow = looseObject({
  type: picklist(["prefix", "database", "all"]),
  /** `prefix "bull:"`, `database 1`, `all keys` or `all other keys`. */
  keys: string(),
  /** During a move, the new home. Null if the keys are merged, and while the rule is being removed. */
  home: nullable(string()),
  successors: array(string()),
  /** The datacenters that store the keys. Absent without `--only`. */
  only: optional(array(string())),
  /** See `RuleVerdict` in admin/rule_state.ts. */
  state: string(),
  /** "reads" and "writes", if they fail for the clients of the node that responded. */
  failing: array(string()),
  /** Explains the state. Null if all is well. */
  text: nullable(string()),
});

/** The body of `/topology`. */
export const topologyBody = looseObject({
  version: number(),
  /** Absent until the cluster has an id. */
  cluster_id: optional(string()),
  /** The id of this node's data, for `adopt_data`. Absent until the node has stored a cluster map. */
  data_id: optional(string()),
  hash: string(),
  hash_tag: nullable(string()),
  /** The kinds of client request that currently fail. */
  client_problems: optional(
    array(looseObject({ what: string(), all_keys: boolean(), reason: string(), remedy: optional(string()) })),
  ),
  /** The option `copies` (the replication factor), if the node has the option `host`. */
  copies: optional(number()),
  /** The cluster version, such as "0.8". */
  cluster_version: optional(string()),
  /** The age of the newest moment that a continuous backup can restore; null without one. */
  backup_age_ms: optional(nullable(number())),
  /** The time since its latest gap, and since damage was last found. */
  backup_fault_ages_ms: optional(object({ gap: optional(number()), damage: optional(number()) })),
  /** The datacenters that are the home of any keys. Absent if there are none. */
  homes: optional(array(string())),
  /** The client protocol. */
  protocol: optional(string()),
  notices: optional(array(notice), []),
  datacenters: array(datacenter),
  /** Absent if there are no other datacenters. A datacenter that isn't `connected` also has a notice. */
  other_datacenters: optional(array(regionLink)),
  /** These two are absent if there are no other datacenters. */
  regions: optional(array(region)),
  rules: optional(array(ruleRow)),
  /** The shards; null with `replication: leaderless`. */
  placements: nullable(
    array(
      looseObject({
        primary: nullable(string()),
        degraded: boolean(),
        cut_off: optional(boolean(), false),
        replicas: optional(array(looseObject({ node: string() }))),
      }),
    ),
  ),
});

/** The body of `/capacity`. Null means unlimited or unknown. */
export const capacityBody = array(looseObject({
  /** The node's `host:port`. */
  node: string(),
  memory_bytes: nullable(number()),
  memory_limit_bytes: nullable(number()),
  disk_bytes: nullable(number()),
  disk_limit_bytes: nullable(number()),
  certificate_days: nullable(number()),
  /** The counters of its datastore. Of the servers, only that of the queried node has them. */
  cache: optional(object({ hits: number(), misses: number(), evicted: number() })),
  problems: array(looseObject({ about: string(), failing: boolean(), text: string() })),
}));

/** The body of `/events`. `time` is wall clock ms, and `text` continues a sentence that begins with `node`. */
export const eventsBody = array(object({ time: number(), type: string(), node: string(), text: string() }));

/** A key prefix, or a database number. */
const groupName = union([string(), number()]);
/** The library's types refer to this one, so it can't be inferred from its schema. */
export interface AutomaticBody {
  /** Changes whenever automatic groups have moved keys. */
  digest: string;
  groups: {
    name: string;
    /** "learned": the ring has a single shard, and the group forms when that is split. */
    state: "learned" | "gathering" | "together" | "spreading";
    /** The owners in this datacenter; null if the keys are spread by their ids. */
    nodes: string[] | null;
    /** Estimates; null until they are known. `rate` counts the requests per second that use several of the keys. */
    keys: number | null;
    bytes: number | null;
    rate: number | null;
  }[];
  /** Why other keys that are used together are apart. */
  refusals: string[];
}
const automaticBody: GenericSchema<AutomaticBody> = object({
  digest: string(),
  groups: array(looseObject({
    name: string(),
    state: picklist(["learned", "gathering", "together", "spreading"]),
    nodes: nullable(array(string())),
    keys: nullable(number()),
    bytes: nullable(number()),
    rate: nullable(number()),
  })),
  refusals: array(string()),
});
/** The body of `/keep_together`. */
export const groupsBody = looseObject({
  groups: array(looseObject({ name: groupName, state: picklist(["gathering", "together", "spreading"]) })),
  /** Groups that would benefit from being kept together. `rate` is in requests per second. */
  advice: array(looseObject({ name: groupName, rate: number() })),
  /** The groups that the cluster has formed by itself. */
  automatic: optional(automaticBody),
  /** Why the ring change is blocked. */
  obstacle: nullable(string()),
});

/** The body of `/homes`. A rule with neither `prefix` nor `db` is for all keys. */
export const homesBody = looseObject({
  rules: array(looseObject({
    prefix: optional(string()),
    db: optional(number()),
    /** Null if the keys are merged, and while the rule is being removed. */
    home: nullable(string()),
    merged: optional(boolean()),
    /** The datacenters that take over, and those that can't until they have caught up. Absent without `--then`. */
    successors: optional(array(string())),
    stale: optional(array(string())),
    /** The datacenters that store the keys. Absent without `--only`. */
    only: optional(array(string())),
    moving: boolean(),
    /** The datacenters that a forced change has left out. */
    skipped: array(string()),
    /** The time of the change, in Unix ms. */
    time: number(),
    text: string(),
  })),
});
/** The body of `/homes/<set|remove>` and `/homes/merge`. */
export const homeChangeBody = looseObject({
  home: nullable(string()),
  /** Null if the rule named no datacenter, or was moving. */
  former: nullable(string()),
  /** The datacenters that were left out, and those of them whose last writes may be missing. */
  skipped: array(string()),
  missing: array(looseObject({ datacenter: string(), last_contact_ms: nullable(number()) })),
  /** What has happened, for an operator. */
  lines: array(string()),
});

/** The body of `/drain/<start|undo>`. */
export const drainBody = looseObject({
  /** False if the request is to be repeated. */
  done: boolean(),
  /** What has happened, and what the next step waits for, for an operator. */
  lines: array(string()),
  waiting: nullable(string()),
});

/** The body of `/ring`. */
export const ringBody = looseObject({
  /** The `host:port` of the node that responded. */
  self: string(),
  gossip: boolean(),
  seed_provider: string(),
  seed_file: nullable(string()),
  /** Why keys can't move; null if they can. */
  problem: nullable(string()),
  /** The estimated size of the data set, counting each key once; null if no rack can report it. */
  size: nullable(looseObject({ keys: number(), bytes: number() })),
  /** By `host:port`: the free memory of the nodes whose datastores refuse writes at a limit. */
  room: optional(record(string(), number())),
});

const owner = looseObject({
  ...location,
  ...nodeAddress,
  token: string(),
  state: string(),
  self: boolean(),
  /** True if the node is the key's primary. Null with `replication: leaderless`. */
  primary: nullable(boolean()),
  /** Position in the order of reads, from 1; null if reads don't use it. Unlike the names in `reads`, it is unique. */
  read_order: nullable(number()),
});

/** The body of `/owner?key=K`. */
export const ownerBody = looseObject({
  key: string(),
  /** The hash tag of the key, if it has one. */
  hashed: nullable(string()),
  token: string(),
  owners: array(owner),
  /** The datacenter that runs the key's requests. Absent if it has no home. */
  home: optional(string()),
  /** A sentence that says where its requests run. Absent in a cluster of one datacenter, unless it has a home. */
  where: optional(string()),
  /** What to do about a problem of its home, in complete sentences. */
  remedy: optional(string()),
  /** Names of the nodes that reads use, in order. */
  reads: array(string()),
  /** Why reads or writes fail; null if they work. */
  read_problem: nullable(string()),
  write_problem: nullable(string()),
  why: string(),
});

/** The body of `/peers`. */
export const peersBody = array(looseObject({
  ...nodeAddress,
  ...location,
  state: string(),
  phi: nullable(number()),
  software_version: nullable(string()),
  last_error: nullable(string()),
  last_heard_ms_ago: nullable(number()),
  /** `in_queue` counts the unsent requests, and `out_queue` the requests that await a reply. */
  links: array(
    looseObject({ connected: boolean(), in_queue: number(), out_queue: number(), in_queue_bytes: number() }),
  ),
  requests: number(),
  responses: number(),
  timeouts: number(),
  missed_writes: number(),
  failures: number(),
}));

/** The body of `/verify`: see verify_report.ts. */
export const verifyBody = looseObject({
  state: picklist(["running", "finished", "stopped"]),
  problem: nullable(string()),
  repairs: boolean(),
  total_keys: number(),
  scanned_keys: number(),
  compared_keys: number(),
  different_keys: number(),
  repaired_keys: number(),
  changing_keys: number(),
  missing_nodes: array(looseObject({ ...location, node: string(), reason: string() })),
  /** The settings, users, function libraries and search indexes that differ. */
  different_state: optional(array(string())),
  /** The nodes that may have keys which `--only` bars from their datacenter, one line each. */
  exposed: optional(array(string())),
  /** Orphaned keys, by node. */
  stray_keys: optional(array(looseObject({
    ...location,
    node: string(),
    count: number(),
    examples: array(looseObject({ database: number(), key: string() })),
  }))),
  examples: array(looseObject({
    database: number(),
    key: string(),
    copies: array(looseObject({ ...location, node: string(), group: nullable(number()) })),
    problem: nullable(string()),
  })),
});

/** The body of `/info`: see admin/stats_table.ts. Times are in microseconds. */
export const infoBody = record(string(), unknown());

export type NodeReplicas = InferOutput<typeof nodeReplicas>;
export type RingNode = InferOutput<typeof ringNode>;
export type RingRack = InferOutput<typeof rack>;
export type RingDatacenter = InferOutput<typeof datacenter>;
export type RegionLink = InferOutput<typeof regionLink>;
export type Region = InferOutput<typeof region>;
export type RuleRow = InferOutput<typeof ruleRow>;
export type Notice = {
  about: string;
  name: string | null;
  state: string;
  problem: boolean;
  text: string;
  remedy?: string | undefined;
  successor?: string | undefined;
};
export type GroupsBody = InferOutput<typeof groupsBody>;
export type HomesBody = InferOutput<typeof homesBody>;
export type HomeChangeBody = InferOutput<typeof homeChangeBody>;
export type GroupStatus = { name: string | number; state: "gathering" | "together" | "spreading" };
export type CapacityBody = InferOutput<typeof capacityBody>;
export type ClusterEvent = { time: number; type: string; node: string; text: string };
export type DrainBody = InferOutput<typeof drainBody>;
export type RingBody = InferOutput<typeof ringBody>;
export type TopologyBody = InferOutput<typeof topologyBody>;
export type Owner = InferOutput<typeof owner>;
export type OwnerBody = InferOutput<typeof ownerBody>;
export type PeersBody = InferOutput<typeof peersBody>;
export type Peer = PeersBody[number];
export type VerifyBody = InferOutput<typeof verifyBody>;
export type InfoBody = InferOutput<typeof infoBody>;

/** The body of `/rotate/<name>`: the nodes by `host:port`. */
export const rotationBody = looseObject({
  changed: array(string()),
  down: array(string()),
  unconfirmed: array(string()),
  /** For the secret: the request has to be repeated. */
  unfinished: optional(boolean()),
  /** For the secret: the nodes that haven't been given the new one. */
  lacking: optional(array(string())),
});
export type RotationBody = InferOutput<typeof rotationBody>;

/** `/config` */
export const configBody = looseObject({
  options: array(
    object({ name: string(), value: string(), scope: string(), source: string(), next: optional(string()) }),
  ),
});
export type ConfigBody = InferOutput<typeof configBody>;

/** `/config/set/<name>` and `/config/reset/<name>` */
export const configChangeBody = looseObject({ ...rotationBody.entries, needs_restart: boolean() });
export type ConfigChangeBody = InferOutput<typeof configChangeBody>;
