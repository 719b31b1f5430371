/** The options of a node, from its configuration. */
import type { PrivateCopies } from "../../core/contracts/spanning.ts";
import { aclFile } from "../options/acl_file.ts";
import { describeConf } from "../options/describe.ts";
import { hashTagOf } from "../options/own_node.ts";
import type { Conf } from "../options/schema.ts";
import { areWorkersAlone, machinesOf } from "../options/worker_conf.ts";
import { databasesOf } from "../options/databases.ts";
import { DATASTORE_REPLY_BYTES_MAX } from "./datastore.ts";
import type { NodeOptions, ProtectedPorts } from "../../core/node/options.ts";
import type { WorkerRole } from "../../core/node/workers.ts";
import { describeWorkers } from "../../core/ring/worker_tokens.ts";
import { stateByPath } from "../../core/contracts/node_state.ts";
import type { Topology } from "../../core/ring/topology.ts";
import denoJson from "../../deno.json" with { type: "json" };
import { AUTO } from "../options/value_types.ts";

/** This program's version. */
export const version: string = denoJson.version;

/** Added to `timeout` for requests to peers, so that a peer can report the timeout of its own datastore. */
const LOCAL_ALLOWANCE_MS = 200;
const REMOTE_ALLOWANCE_MS = 1_000;
/** The longest delay between attempts to reconnect to a peer, as in C Dynomite. */
const PEER_RETRY_MS_MAX = 10_000;

/** `conf` is that of the node; it differs from that of its `machine` in a cluster with workers. */
export function nodeOptions(
  conf: Conf,
  topology: Topology,
  machine: Conf,
  worker: WorkerRole | undefined,
): NodeOptions {
  return {
    version,
    poolName: conf.poolName,
    listen: conf.listen,
    listenTls: conf.listenTls,
    dynListen: conf.dynListen,
    backlog: conf.backlog,
    clientsMax: conf.clientConnections,
    clientIdleMsMax: conf.clientIdleTimeoutMs,
    clientPendingMax: conf.maxClientPending,
    coalesceRequests: conf.coalesceRequests,
    outputLimits: conf.clientOutputLimits,
    maxRequestBytes: conf.maxRequestBytes,
    databases: databasesOf(conf),
    announcedListen: conf.announcedListen,
    announcedListenTls: conf.announcedListenTls,
    redisCluster: conf.redisCluster
      ? { portOffset: conf.redisClusterPortOffset, hasStandalonePort: conf.standalonePort }
      : undefined,
    sentinelPortOffset: conf.sentinelPortOffset,
    sentinelMasters: conf.sentinelMasters,
    sentinelSpread: conf.sentinelSpread,
    allowsDebug: conf.enableDebugCommand,
    patienceMs: Math.max(1000, conf.timeoutMs),
    password: conf.requirepass,
    adminToken: conf.adminToken,
    protectedPorts: protectedPortsOf(conf),
    needsCertificate: conf.listen === undefined && conf.tlsClientCaFile !== undefined,
    aclFile: conf.aclFile === undefined ? undefined : aclFile(conf.aclFile, worker?.number),
    levels: { read: conf.readConsistency, write: conf.writeConsistency },
    commonOptions: {
      data_store: conf.dataStore,
      databases: String(databasesOf(conf)),
      hash: conf.hash,
      hash_tag: hashTagOf(conf) ?? "",
      hash_tag_prefixes: conf.hashTagPrefixes.toSorted().join(" "),
      secure_server_option: conf.secureServerOption,
    },
    slowLog: { slowerThanUs: conf.slowlogSlowerThanUs, lengthMax: conf.slowlogLengthMax },
    hotKeys: { sampleEvery: conf.hotkeysSampleEvery },
    traceSampleEvery: conf.traceSampleEvery,
    hash: conf.hash,
    hashTag: hashTagOf(conf),
    hashTagPrefixes: conf.hashTagPrefixes,
    autoKeepTogether: conf.autoKeepTogether,
    atomicCommands: conf.atomicCommands,
    strictOrder: conf.strictOrder,
    merged: conf.merge,
    privateCopies: privateCopiesOf(conf),
    topology,
    peers: {
      localConnections: conf.localPeerConnections,
      remoteConnections: conf.remotePeerConnections,
      localTimeoutMs: conf.timeoutMs + LOCAL_ALLOWANCE_MS,
      remoteTimeoutMs: conf.timeoutMs + REMOTE_ALLOWANCE_MS,
      retryMsMax: PEER_RETRY_MS_MAX,
      pendingMax: conf.maxLinkPending,
      remoteRatePerSecond: conf.connMsgRate,
      autoEject: conf.autoEjectHosts,
      failureMax: conf.serverFailureLimit,
      replyBytesMax: Math.max(conf.maxRequestBytes, DATASTORE_REPLY_BYTES_MAX),
    },
    datacenter: conf.datacenter,
    rack: conf.rack,
    logs: {
      areOffered: conf.replication !== "leaderless",
      areRequested: conf.replication === "ordered",
      mayBeLeaderless: conf.host === undefined && conf.adoptData.length === 0,
      primaryTimeoutMs: conf.primaryTimeoutMs,
      copyRate: conf.copyRate,
      backlogMemoryBytes: conf.backlogMemoryBytes,
      usesLeases: conf.readLease,
      holdsUpgrade: conf.holdUpgrade,
    },
    watchdogTimeoutMs: conf.watchdogTimeoutMs === AUTO ? undefined : conf.watchdogTimeoutMs,
    startState: stateByPath[conf.startState]!,
    deferredWrites: { count: conf.maxHeldWrites, bytes: conf.maxHeldBytes },
    configuration: describeConf(machine),
    workerLayout: describeWorkers(machinesOf(machine)),
    hasLoneWorkers: areWorkersAlone(machine) && machine.dataStore === "redis",
  };
}

/** The ports at which clients of other machines need a password. */
export function protectedPortsOf({ insecure, tlsClientCaFile }: Conf): ProtectedPorts {
  if (insecure) return "none";
  return tlsClientCaFile === undefined ? "all" : "plain";
}

function privateCopiesOf({ scriptPrivateCopies, replication, datastoreDatabase }: Conf): PrivateCopies {
  if (scriptPrivateCopies) return "allowed";
  return replication === "leaderless" || datastoreDatabase > 0 ? "refused" : "until upgraded";
}
