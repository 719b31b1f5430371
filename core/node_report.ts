/**
 * What a node tells the others of itself: as soon as it connects to them, so that they connect to it at once, and every
 * few seconds, for the dashboard. It is a notice with JSON (peer_codec.ts).
 */
import { decode, encode } from "./lib/bytes.ts";
import type { DatacenterBacklog, DatacenterLink } from "./datacenter_status.ts";
import type { Sample } from "./stats/history.ts";

/** In the ring, no other node has the same place. */
export interface ReportPlace {
  readonly datacenter: string;
  readonly rack: string;
  /** One of its tokens. */
  readonly token: number;
}

export interface NodeReport extends ReportPlace {
  /** How it maps keys to tokens. All nodes need the same: `hash: murmur, hash_tag: {}`. */
  readonly hashing: string;
  /** The first one on a connection. */
  readonly isFirst: boolean;
  /** How many keys its datastore has; null if it doesn't know. */
  readonly keys: number | null;
  /** Requests and errors of its clients per second, and their latency in microseconds. Null in its first seconds. */
  readonly requests: number | null;
  readonly errors: number | null;
  readonly p99: number | null;
  /** Its links to datacenters that are, or were, cut off. */
  readonly links: readonly DatacenterLink[];
  /** The same at nodes with the same users (node/shared_users.ts). Undefined: it doesn't share them. */
  readonly users?: string | undefined;
  /** Where its clients connect. Without a host, that of its port for nodes. */
  readonly clients?: ReportedClientPorts | undefined;
}
/** The ports without and with TLS; null for none. */
export interface PortPair {
  readonly plain: number | null;
  readonly tls: number | null;
}
export interface ReportedClientPorts extends PortPair {
  readonly host: string | null;
  readonly tlsHost: string | null;
  /** For clients of Redis Cluster, on the same hosts. Undefined without the option redis_cluster. */
  readonly cluster: PortPair | undefined;
  /** It serves all requests. A node sends a report when that changes. */
  readonly isReady: boolean;
}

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

export function createReport(
  { datacenter, rack, tokens }: {
    readonly datacenter: string;
    readonly rack: string;
    readonly tokens: readonly number[];
  },
  hashing: string,
  keys: number | undefined,
  latest: Sample | undefined,
  links: readonly DatacenterLink[],
  users: string,
  clients: ReportedClientPorts,
  isFirst: boolean,
): NodeReport {
  const { requests = null, errors = null, p99 = null } = latest ?? {};
  const token = tokens[0] ?? -1;
  return {
    datacenter,
    rack,
    token,
    hashing,
    isFirst,
    keys: keys ?? null,
    requests,
    errors,
    p99,
    links,
    users,
    clients,
  };
}

export function writeReport(report: NodeReport): Uint8Array {
  return encode(JSON.stringify(report));
}

/** Returns undefined if `bytes[start, end)` is no report. */
export function readReport(bytes: Uint8Array, start: number, end: number): NodeReport | undefined {
  let value: Partial<Record<keyof NodeReport, unknown>> | null;
  try {
    value = JSON.parse(decode(bytes, start, end));
  } catch {
    return undefined;
  }
  const { datacenter, rack, token } = value ?? {};
  if (typeof datacenter !== "string" || typeof rack !== "string" || typeof token !== "number") return undefined;
  const numberOf = (field: unknown) => typeof field === "number" ? field : null;
  const { hashing, isFirst, keys, requests, errors, p99, links, users, clients } = value!;
  return {
    datacenter,
    rack,
    token,
    hashing: typeof hashing === "string" ? hashing : "",
    isFirst: isFirst === true,
    keys: numberOf(keys),
    requests: numberOf(requests),
    errors: numberOf(errors),
    p99: numberOf(p99),
    links: Array.isArray(links) ? links.flatMap((link) => readLink(link) ?? []) : [],
    users: typeof users === "string" ? users : undefined,
    clients: readClientPorts(clients),
  };
}

function readClientPorts(value: unknown): ReportedClientPorts | undefined {
  if (typeof value !== "object" || value === null) return undefined;
  const { host, tlsHost = host, cluster, isReady } = value as Partial<Record<keyof ReportedClientPorts, unknown>>;
  const hostOf = (host: unknown) => typeof host === "string" && /^\S+$/.test(host) ? host : null;
  return {
    ...readPortPair(value),
    host: hostOf(host),
    tlsHost: hostOf(tlsHost),
    cluster: typeof cluster === "object" && cluster !== null ? readPortPair(cluster) : undefined,
    // Earlier versions don't say it.
    isReady: isReady !== false,
  };
}
function readPortPair({ plain, tls }: Partial<Record<keyof PortPair, unknown>>): PortPair {
  const portOf = (port: unknown) => Number.isInteger(port) ? port as number : null;
  return { plain: portOf(plain), tls: portOf(tls) };
}
function readLink(value: Partial<Record<keyof DatacenterLink, unknown>> | null): DatacenterLink | undefined {
  const { datacenter, silentMs, backlog, waited } = value ?? {};
  if (typeof datacenter !== "string" || typeof silentMs !== "number" || typeof waited !== "number") return undefined;
  return { datacenter, silentMs, backlog: typeof backlog === "object" ? readBacklog(backlog) : undefined, waited };
}
function readBacklog(value: Partial<Record<keyof DatacenterBacklog, unknown>> | null): DatacenterBacklog | undefined {
  const { writes, ms, exceedsLog, keysCopied, keysLeft } = value ?? {};
  if (typeof writes !== "number" || typeof ms !== "number") return undefined;
  const numberOf = (field: unknown) => typeof field === "number" ? field : undefined;
  return {
    writes,
    ms,
    exceedsLog: exceedsLog === true,
    keysCopied: numberOf(keysCopied),
    keysLeft: numberOf(keysLeft),
  };
}
