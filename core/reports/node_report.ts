/**
 * What a node reports to its peers: on connecting, so that they connect back immediately, and then every few seconds,
 * for the dashboard. A report is a notice with a JSON payload (peer_codec.ts).
 */
import {
  array,
  boolean,
  fallback,
  type GenericSchema,
  integer,
  nullable,
  number,
  object,
  optional,
  parse,
  picklist,
  pipe,
  record,
  regex,
  string,
  transform,
  tuple,
  union,
} from "valibot";
import type { Capacity } from "../contracts/capacity.ts";
import type { Version } from "../contracts/cluster_version.ts";
import { type Credential, credentialsSchema } from "../contracts/credential.ts";
import type { HomeTrafficReport } from "../contracts/home_traffic.ts";
import { type ContestedKeys, exclusiveKinds } from "../contracts/exclusive_uses.ts";
import { type OptionSummary, type Setting, settingsSchema } from "../contracts/setting.ts";
import { decode, encode } from "../lib/bytes.ts";
import type { DatacenterLink, Settling, Unsent } from "./datacenter_status.ts";
import { type GroupingReport, groupingReportSchema } from "./grouping_report.ts";

export interface NodeReport {
  /** The datacenter, the rack and one of its tokens identify the node in the ring. */
  readonly datacenter: string;
  readonly rack: string;
  readonly token: number;
  /** How the node maps keys to tokens, such as `hash: murmur, hash_tag: {}`. Must be equal on all nodes. */
  readonly hashing: string;
  /** The options that must be equal on all nodes: empty if unset, and a short digest for a secret. */
  readonly options?: Readonly<Record<string, string>> | undefined;
  /** The id of the node's cluster, if it has one (replication/membership/). */
  readonly cluster?: string | undefined;
  /** The node's member id and peer address. Undefined until its map is read, and without a roster. */
  readonly member?: { readonly id: string; readonly address: string } | undefined;
  /** Only in the response to a report: why the sender of that report is rejected. */
  readonly rejection?: Rejection | undefined;
  /** The machines that the node knows to have several workers. Must be equal on all nodes. */
  readonly workers?: string | undefined;
  /** True if the node takes part in ring changes (replication/membership/). */
  readonly handsOver?: boolean | undefined;
  /** The node's release. Use `releaseOf`, because 0.7 doesn't report it. */
  readonly release?: Version | undefined;
  /** Without these two, 0.7 sends a peer no insight, and only whole reports. */
  readonly hasInsight?: boolean | undefined;
  readonly readsChanges?: boolean | undefined;
  /** True for the first report on a connection. */
  readonly isFirst: boolean;
  /** The number of keys in the node's datastore; null if unknown. */
  readonly keys: number | null;
  /** Client requests and errors per second, and their latency in microseconds. Null in the node's first seconds. */
  readonly requests: number | null;
  readonly errors: number | null;
  readonly p99: number | null;
  /** The node's links to datacenters that are, or were, unreachable. */
  readonly links: readonly DatacenterLink[];
  /** By datacenter name: the backlog of the shards that this node is the primary of. */
  readonly unsent?: Readonly<Record<string, Unsent>> | undefined;
  /** The conflicts between datacenters at this node's primaries. Undefined with one datacenter. */
  readonly settling?: Settling | undefined;
  /** A digest of the node's users (node/settings/users.ts). Undefined if the node doesn't share its users. */
  readonly users?: string | undefined;
  /** The deleted users that its ACL file may still have. Undefined if the node can't drop deletions. */
  readonly filedDeletions?: readonly string[] | undefined;
  /** The cluster-wide settings that clients have changed; undefined if there are none. */
  readonly settings?: readonly Setting[] | undefined;
  /** Digests of the values that the node's own configuration has for those settings. */
  readonly configured?: Readonly<Record<string, string>> | undefined;
  readonly summary?: OptionSummary | undefined;
  /** The newest moment that a continuous backup can restore, in Unix ms. */
  readonly backupAt?: number | undefined;
  /** The changes of the credentials, with their values. Undefined if the node doesn't share them. */
  readonly credentials?: readonly Credential[] | undefined;
  /** The fingerprints of the secrets that the node can change to. */
  readonly secrets?: readonly string[] | undefined;
  /**
   * Groups of keys that would benefit from being kept together (node/groups/advice.ts); undefined if there are none.
   */
  readonly advice?: readonly { readonly name: string | number; readonly rate: number }[] | undefined;
  /** Undefined without the option auto_keep_together. */
  readonly grouping?: GroupingReport | undefined;
  readonly homeTraffic?: HomeTrafficReport | undefined;
  /** The keys that may need a home (node/homes/contention.ts); undefined if there are none. */
  readonly contested?: readonly ContestedKeys[] | undefined;
  /**
   * A new number asks the other replicas for a repair (verify/auto_repair.ts). 0 requests none. Undefined if the node
   * doesn't repair automatically.
   */
  readonly repair?: number | undefined;
  /** That repair restores the copies of keys with a home. */
  readonly repairsGaps?: boolean | undefined;
  /** True if the node may be missing writes, because it has lost contact with a primary or a quorum. */
  readonly isCutOff?: boolean | undefined;
  readonly capacity?: Capacity | undefined;
  readonly oldLocks?: OldLocks | undefined;
  /** The node's client addresses. A null host means the host of its peer port. */
  readonly clients?: ReportedClientPorts | undefined;
  /** How much the node serves (node/service_level.ts). Undefined if it is leaderless, or static in 0.7. */
  readonly serviceLevel?: number | undefined;
  readonly hasLogs?: boolean | undefined;
  /** Why the node refuses a legacy peer, or the switch to ordered replication, and the remedy. */
  readonly replicationProblem?: string | undefined;
}

/** The release of a report's sender; 0 for one that is too old to run beside this one. */
export function releaseOf({ release, readsChanges }: NodeReport): Version {
  return release ?? (readsChanges ? 7 : 0);
}

export interface Rejection {
  /** "taken": the member whose place the node claims is running. */
  readonly reason: "replaced" | "taken";
  /** The address of the member that has the place. */
  readonly holder?: string | undefined;
  /** With "taken": the id of that member. */
  readonly holderId?: string | undefined;
}
export function describeRejection({ reason, holder = "another node" }: Rejection): string {
  return reason === "replaced"
    ? `${holder} has replaced this node. To join as a new node, start it without its data files`
    : `the member ${holder} is running with the rack and the tokens of this node; to replace it, stop it first`;
}
export const rejectionSchema: GenericSchema<Rejection> = object({
  reason: picklist(["replaced", "taken"]),
  holder: optional(string()),
  holderId: optional(string()),
});

/** The cross-shard transactions that have locked keys at a primary for longer than a failover takes. */
export interface OldLocks {
  readonly count: number;
  /** How long the oldest transaction has been waiting, and its first keys; empty if it has locked all keys. */
  readonly ms: number;
  readonly keys: readonly string[];
}

/** The ports without and with TLS; null for none. */
interface PortPair {
  readonly plain: number | null;
  readonly tls: number | null;
}

export interface ReportedClientPorts extends PortPair {
  readonly host: string | null;
  readonly tlsHost: string | null;
  /** The ports for clients of Redis Cluster, on the same hosts. Undefined without the option redis_cluster. */
  readonly cluster?: PortPair | undefined;
  /** Undefined without the option sentinel_port_offset. */
  readonly sentinel?: PortPair | undefined;
  /** True if the node serves all requests. A node sends a report when this changes. */
  readonly isReady: boolean;
}

// The other node may be of another version, so a field that is missing or invalid has a fallback.
const orNull = <S extends GenericSchema>(schema: S) => fallback(nullable(schema), () => null);
const orUndefined = <S extends GenericSchema>(schema: S) => fallback(optional(schema), undefined);

const portPair = object({ plain: orNull(pipe(number(), integer())), tls: orNull(pipe(number(), integer())) });
const host = nullable(pipe(string(), regex(/^\S+$/)));
const clientPorts = object({
  ...portPair.entries,
  host: fallback(host, null),
  tlsHost: fallback(host, null),
  cluster: orUndefined(portPair),
  sentinel: orUndefined(portPair),
  isReady: fallback(boolean(), true),
});

const unsent = {
  writes: number(),
  ms: number(),
  bytes: optional(number()),
  bytesMax: optional(number()),
  streams: optional(number()),
};
const link = object({
  datacenter: string(),
  silentMs: number(),
  backlog: orUndefined(object({
    writes: number(),
    ms: number(),
    exceedsLog: fallback(boolean(), false),
    isFull: optional(boolean()),
    keysCopied: orUndefined(number()),
    keysLeft: orUndefined(number()),
  })),
  waited: number(),
});

const use = { usedBytes: number(), limitBytes: number(), isFull: boolean() };
const capacity = object({
  memory: optional(object({ ...use, makesRoom: boolean() })),
  cache: optional(object({ hits: number(), misses: number(), evicted: number() })),
  disk: optional(object(use)),
  damage: optional(string()),
  expiresAt: optional(number()),
});

const report = object({
  datacenter: string(),
  rack: string(),
  token: number(),
  hashing: fallback(string(), ""),
  options: orUndefined(record(string(), string())),
  cluster: orUndefined(string()),
  member: orUndefined(object({ id: string(), address: string() })),
  rejection: orUndefined(rejectionSchema),
  workers: orUndefined(string()),
  handsOver: orUndefined(boolean()),
  advice: orUndefined(array(object({ name: union([string(), number()]), rate: number() }))),
  grouping: orUndefined(groupingReportSchema),
  homeTraffic: orUndefined(object({
    distant: array(tuple([string(), number()])),
    exact: array(string()),
    refused: array(tuple([string(), string(), number()])),
  })),
  contested: orUndefined(array(
    object({
      kind: picklist(exclusiveKinds),
      database: number(),
      key: string(),
      digests: array(string()),
      uses: number(),
      partners: orUndefined(array(string())),
    }),
  )),
  release: orUndefined(number()),
  hasInsight: orUndefined(boolean()),
  readsChanges: orUndefined(boolean()),
  isFirst: fallback(boolean(), false),
  keys: orNull(number()),
  requests: orNull(number()),
  errors: orNull(number()),
  p99: orNull(number()),
  links: fallback(pipe(array(orUndefined(link)), transform((links) => links.filter((one) => one !== undefined))), []),
  unsent: orUndefined(record(string(), object(unsent))),
  settling: orUndefined(object({
    keys: number(),
    ms: number(),
    conflicts: number(),
    isSearching: boolean(),
    awaitsRepair: boolean(),
    isIdle: boolean(),
  })),
  users: orUndefined(string()),
  settings: orUndefined(settingsSchema),
  configured: orUndefined(record(string(), string())),
  summary: orUndefined(object({ values: record(string(), string()), unsafe: array(string()) })),
  backupAt: orUndefined(number()),
  credentials: orUndefined(credentialsSchema),
  secrets: orUndefined(array(string())),
  repair: orUndefined(number()),
  repairsGaps: optional(boolean()),
  isCutOff: orUndefined(boolean()),
  capacity: orUndefined(capacity),
  oldLocks: orUndefined(object({ count: number(), ms: number(), keys: array(string()) })),
  clients: orUndefined(clientPorts),
  serviceLevel: orUndefined(number()),
  filedDeletions: orUndefined(array(string())),
  hasLogs: orUndefined(boolean()),
  replicationProblem: orUndefined(string()),
});

/** The options by which a node maps keys to tokens, for `NodeReport.hashing`. */
export function describeHashing(
  { hash, hashTag = "none", hashTagPrefixes }: {
    readonly hash: string;
    readonly hashTag: string | undefined;
    readonly hashTagPrefixes: readonly string[];
  },
): string {
  const prefixes = hashTagPrefixes.length === 0 ? "" : `, hash_tag_prefixes: ${[...hashTagPrefixes].sort().join(" ")}`;
  return `hash: ${hash}, hash_tag: ${hashTag}${prefixes}`;
}

export function writeReport(value: NodeReport): Uint8Array {
  return encode(JSON.stringify(value));
}

/** Returns undefined if `bytes[start, end)` isn't a valid report. */
export function readReport(bytes: Uint8Array, start: number, end: number): NodeReport | undefined {
  try {
    return parse(report, JSON.parse(decode(bytes, start, end)));
  } catch {
    return undefined;
  }
}
