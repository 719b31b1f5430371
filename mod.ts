/**
 * The library: `startNode` turns a configuration into a running node. All parts are wired here; `overrides` replaces
 * those that depend on the machine, such as the network, the clock and the log.
 *
 * @example A node inside a program, its data in memory
 * ```ts
 * import { assertEquals } from "@std/assert";
 * import { defaultConf, startNode } from "@dynomite/dynomite";
 *
 * const anyPort = { kind: "tcp", host: "127.0.0.1", port: 0 } as const;
 * const conf = { ...defaultConf(), listen: anyPort, dynListen: anyPort, statsListen: anyPort };
 * await using node = await startNode(conf);
 *
 * const [hostname, port] = node.addresses.listen.split(":");
 * using client = await Deno.connect({ hostname: hostname!, port: Number(port) });
 * await client.write(new TextEncoder().encode("PING\r\n"));
 * const answer = new Uint8Array(16);
 * const count = await client.read(answer);
 * assertEquals(new TextDecoder().decode(answer.subarray(0, count!)), "+PONG\r\n");
 *
 * const event = new Promise((resolve) => node.subscribe(resolve));
 * node.setState("STANDBY");
 * assertEquals(await event, { type: "state", node: node.addresses.dynListen, state: "STANDBY", before: "NORMAL" });
 * ```
 *
 * @module
 */
import { dirname } from "node:path";
import { aclFile } from "./conf/acl_file.ts";
import { describeConf } from "./conf/describe.ts";
import type { ParsedConf } from "./conf/parse.ts";
import type { Reloaded } from "./conf/reload.ts";
import type { Conf } from "./conf/schema.ts";
import { describeSelf, parseSeed } from "./conf/own_node.ts";
import { AUTO } from "./conf/value_types.ts";
import { machinesOf, workerConf } from "./conf/worker_conf.ts";
import { AdminServer, responderOf } from "./core/admin/admin_server.ts";
import { type Clock, SystemClock, Tick } from "./core/system/clock.ts";
import { ArchiveFile } from "./core/system/archive_file.ts";
import type { DataStore } from "./core/datastore.ts";
import { DescriptorReserve } from "./core/system/descriptor_reserve.ts";
import type { FileSystem } from "./core/system/file_system.ts";
import type { LogArchive } from "./core/system/log_archive.ts";
import {
  formatMessage,
  type LogFields,
  type Logger,
  type LogLevelControl,
  silentLogger,
  withFields,
} from "./core/system/logger.ts";
import { RemoteOutages } from "./core/node/remote_outages.ts";
import { RepeatLimiter } from "./core/system/repeat_limiter.ts";
import { denoProcess } from "./core/system/deno_process.ts";
import { Backpressure, defaultBufferBudget, deferredRepliesBudget } from "./core/net/backpressure.ts";
import { DenoTransport } from "./core/net/deno_transport.ts";
import type { NodeEvent } from "./core/node/events.ts";
import {
  currentProcess,
  currentProvider,
  currentTracer,
  type FormerTracer,
  type SeedsProvider,
} from "./conf/setup/former_names.ts";
import { gossipHost, openGossip } from "./conf/setup/gossip.ts";
import { Node } from "./core/node/node.ts";
import { openNetworks } from "./conf/setup/networks.ts";
import { databasesOf, DATASTORE_REPLY_BYTES_MAX, openDataStore } from "./conf/setup/datastore.ts";
import type { NodeOptions } from "./core/node/options.ts";
import { withPeerPlaces } from "./core/node/peer_places.ts";
import { Reloader } from "./conf/setup/reload.ts";
import type { ClientPortName } from "./core/node/ports.ts";
import type { WorkerRole } from "./core/node/workers.ts";
import { describeWorkers, digestRackWorkers } from "./core/ring/worker_tokens.ts";
import { refuseDividedFile } from "./conf/setup/file_layout.ts";
import { type NodeState, stateByPath } from "./core/node_state.ts";
import type { ProcessInfo } from "./core/system/process_info.ts";
import { type Random, systemRandom } from "./core/system/random.ts";
import { buildTopology, isContact, type NodeDescription, type Topology } from "./core/ring/topology.ts";
import type { Tracer } from "./core/tracer.ts";
import { addressOf, formatAddress, type Transport } from "./core/system/transport.ts";
import { openSeeds } from "./gossip/seeds/mod.ts";
import { DnodeCodec } from "./protocols/dnode/mod.ts";
import { protocols } from "./protocols/mod.ts";
import { openTelemetry } from "./core/telemetry/mod.ts";
import denoJson from "./deno.json" with { type: "json" };

/** This program's version. */
export const version: string = denoJson.version;

/** Replacements for parts that depend on the machine. */
export interface Overrides {
  /**
   * Gets each line as a text with `{placeholders}` and their values, which `formatMessage` combines. Repeated lines are
   * counted instead of logged. By default there is no log.
   */
  readonly logger?: Logger;
  /** Lets the stats port change the level of `logger`. */
  readonly logLevel?: LogLevelControl;
  /** What `POST /reload` does: it returns the text of the response, or throws. See `RunningNode.reload`. */
  readonly reload?: () => Promise<string>;
  /** Default: the sockets of this machine. */
  readonly transport?: Transport;
  /** Default: a `SystemClock`. */
  readonly clock?: Clock;
  /** Default: numbers with a random seed. */
  readonly random?: Random;
  /** What statistics say about the process. */
  readonly processInfo?: ProcessInfo;
  /** @deprecated Use `processInfo`. */
  readonly facts?: Omit<ProcessInfo, "runId">;
  /** Default: OpenTelemetry. */
  readonly tracer?: Tracer | FormerTracer;
  /** Set to false for a node without a stats port. */
  readonly servesStats?: boolean;
  /** Used instead of the configured datastore. */
  readonly dataStore?: DataStore;
  /** Used instead of the configured `dyn_seed_provider`. */
  readonly seeds?: SeedsProvider;
  /** Keeps writes that another datacenter lacks, if they don't fit in memory. Default: a temporary file. */
  readonly archive?: LogArchive;
  /**
   * Has the file of the embedded engine. Default: the files of this machine.
   *
   * @internal
   */
  readonly files?: FileSystem | undefined;
  /** Internal: set in the process of a worker. */
  readonly worker?: WorkerRole;
}

export { defaultConf, loadConf, parseConf } from "./conf/mod.ts";
export { ConfError, type ConfProblem } from "./conf/conf_error.ts";
export type { Values } from "./conf/schema.ts";
export type { DataStoreAddress, SeedAddress } from "./conf/value_types.ts";
export { Consistency } from "./core/consistency.ts";
export type { OutputLimit, OutputLimits } from "./core/output_limits.ts";
export { SystemClock } from "./core/system/clock.ts";
export type { ArchivedBytes } from "./core/system/log_archive.ts";
export type { Severity } from "./core/system/logger.ts";
export type { Address, Connection, Descriptor, Listener } from "./core/system/transport.ts";
export type { Hop, HopOutcome, HopTrace, RequestTrace, TracedRequest } from "./core/tracer.ts";
export type { Clock, Conf, DataStore, FormerTracer, LogArchive, LogFields, Logger, LogLevelControl };
export type {
  NodeDescription,
  NodeEvent,
  NodeState,
  ParsedConf,
  ProcessInfo,
  Random,
  Reloaded,
  SeedsProvider,
  Tracer,
  Transport,
};
export { formatMessage, silentLogger };

/** @deprecated Use `formatMessage`. */
export const fillText: (message: string, fields?: LogFields) => string = formatMessage;
/** @deprecated Use `ParsedConf`. */
export type ReadConf = ParsedConf;

/** A node that `startNode` has started. */
export interface RunningNode {
  /**
   * `host:port` or the path of a unix socket, with the real port if the configuration has port 0. `stats` is "" without
   * a stats port.
   */
  readonly addresses: {
    readonly listen: string;
    readonly listenTls: string | undefined;
    /** The ports to which clients of Redis Cluster are sent, without and with TLS. */
    readonly cluster: string | undefined;
    readonly clusterTls: string | undefined;
    readonly dynListen: string | undefined;
    readonly stats: string;
  };
  /** The internals. They can change with any release. */
  readonly node: Node;
  /**
   * Calls `listener` within half a second of each event from now on: the ring or a node's state changed, writes were
   * missed. Returns a function that ends the subscription. An error thrown by a listener is logged.
   */
  subscribe(listener: (event: NodeEvent) => void): () => void;
  /** Puts the node in a state, as `/state/<name>` does. Throws if an operator can't set it. */
  setState(state: NodeState): void;
  /** The configuration that is in force. What clients change with CONFIG SET isn't in it. */
  readonly conf: Conf;
  /**
   * Applies the options of `conf` that have changed, and can while a node runs. Reads the certificates again, and the ACL
   * file if it has changed. Throws if one of these files can't be used; then nothing changes.
   */
  reload(conf: Conf): Promise<Reloaded>;
  /** Reads the files of certificates again. Open connections stay. */
  reloadCertificates(): Promise<void>;
  /** Accepts no new client, sends the replies that are due, then closes everything. Can be called repeatedly. */
  stop(): Promise<void>;
  /**
   * Removes the node from the ring for good; then stops it. With `replication: ordered`, other nodes get its keys
   * first. Otherwise they aren't moved, and it leaves the ring only with gossip.
   */
  leave(): Promise<void>;
  /** Settles when the node has stopped. */
  readonly finished: Promise<void>;
  /** Same as `stop`. */
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Starts one node. Returns when it accepts clients. Throws, with nothing left open, if an address can't be bound or the
 * file of the embedded engine can't be opened. An unreachable Redis or Memcached server is not an error: connecting is
 * retried. Only the program can start several `workers`.
 */
export async function startNode(machine: Conf, overrides: Overrides = {}): Promise<RunningNode> {
  const { worker } = overrides;
  if (machine.workers > 1 && worker === undefined) {
    throw new Error(`workers: expected 1 for a node inside a program, got ${machine.workers}`);
  }
  const conf = workerConf(machine, worker?.number ?? 1);
  const siblings = worker?.nodes.toSpliced(worker.number - 1, 1) ?? [];
  if (overrides.dataStore === undefined) refuseDividedFile(conf.server);
  const clock = overrides.clock ?? new SystemClock();
  const random = overrides.random ?? systemRandom();
  /** Set when the node is created. */
  let ring: Pick<Node, "latestTopology"> | undefined = undefined;
  const locate = (address: string) =>
    [...ring?.latestTopology.nodes ?? [], ...conf.dynSeeds].find((other) => addressOf(other) === address);
  const logger = new RepeatLimiter(withPeerPlaces(overrides.logger ?? silentLogger, locate), clock);
  const remoteOutages = new RemoteOutages(logger, clock, conf.datacenter);
  const transport = overrides.transport ?? new DenoTransport();
  const nodeProtocol = protocols[conf.dataStore]!();
  const { protocol } = nodeProtocol;
  const networks = await openNetworks(conf, {
    transport,
    protocol,
    logger,
    locate,
  });
  const tick = new Tick(clock);
  const self = worker === undefined ? describeSelf(conf) : { ...describeSelf(conf), worker: worker.number };
  const seeds = openSeeds(
    {
      provider: conf.dynSeedProvider,
      file: conf.dynSeedFile,
      environment: conf.env,
      self: describeSelf(machine),
      dynSeeds: conf.dynSeeds,
      intervalMs: conf.gossipIntervalMs,
      parse: (record) => parseSeed(record, conf.enableGossip),
      hasGossip: conf.enableGossip,
    },
    { clock, random, logger: withFields(logger, { category: "seeds" }) },
    overrides.seeds && currentProvider(overrides.seeds),
  );
  // The machine's name is meaningless on a simulated network.
  const publicHost = overrides.transport === undefined || worker !== undefined ? gossipHost(conf) : undefined;
  const rackWorkers = digestRackWorkers(machinesOf(machine));
  const gossip = conf.enableGossip
    ? openGossip(conf, { self: { ...self, host: publicHost ?? self.host }, siblings, rackWorkers, version }, {
      clock,
      random,
      logger: withFields(remoteOutages, { category: "gossip" }),
    }, () => node)
    : undefined;
  const hasPeers = siblings.length + conf.dynSeeds.length > 0 || conf.enableGossip || seeds !== undefined;
  const processInfo = overrides.processInfo ?? currentProcess(overrides.facts, denoProcess());
  const machineBudgetBytes = conf.bufferBudgetBytes === AUTO
    ? defaultBufferBudget(processInfo.heapLimitBytes, conf.maxRequestBytes)
    : conf.bufferBudgetBytes;
  const bufferBudgetBytes = worker === undefined
    ? machineBudgetBytes
    : Math.max(conf.maxRequestBytes, Math.ceil(machineBudgetBytes / conf.workers));
  const deferredReplyBytes = deferredRepliesBudget(processInfo.heapLimitBytes, bufferBudgetBytes);
  const backpressure = new Backpressure(bufferBudgetBytes, hasPeers, deferredReplyBytes);
  const descriptors = new DescriptorReserve(transport, clock, logger);
  const parts = { transport, clock, random, tick, backpressure, descriptors, logger };
  const storeParts = { ...parts, transport: networks.datastore, logger: withFields(logger, { category: "datastore" }) };
  const dataStore = overrides.dataStore ?? openDataStore(conf, nodeProtocol, storeParts, overrides.files);
  const ownArchive = overrides.archive === undefined
    ? openArchive(conf, withFields(logger, { category: "log" }))
    : undefined;
  const node: Node = new Node(
    nodeOptions(conf, buildTopology(1, self, [...siblings, ...conf.dynSeeds]), machine, worker),
    {
      ...parts,
      worker,
      archive: overrides.archive ?? ownArchive,
      remoteOutages,
      auditLogger: overrides.logger,
      transport: worker?.peerNetwork(networks.peers) ?? networks.peers,
      clientNetworks: { plain: transport, tls: networks.tlsClients },
      protocol,
      peerCodec: new DnodeCodec(),
      dataStore,
      processInfo,
      tracer: currentTracer(
        overrides.tracer ?? openTelemetry({ version, rack: conf.rack, datacenter: conf.datacenter }),
      ),
      gossip,
    },
  );
  ring = node;
  node.watchClients(conf);
  const useSeeds = (nodes: readonly NodeDescription[]) => {
    if (gossip !== undefined) return gossip.updateSeeds(nodes);
    const members = nodes.filter((node) => !isContact(node));
    node.changeTopology(buildTopology(node.latestTopology.version + 1, self, members));
  };
  const reloader = new Reloader(machine, { node, networks, useSeeds: overrides.seeds ? undefined : useSeeds });
  const { statsListen } = conf;
  const admin = statsListen?.kind === "tcp" && overrides.servesStats !== false
    ? new AdminServer(
      statsListen,
      responderOf(node, {
        host: statsListen.host,
        token: () => reloader.conf.adminToken,
        logLevel: overrides.logLevel,
        reload: overrides.reload,
      }),
      { ...parts, transport: networks.stats },
    )
    : undefined;
  try {
    loadUsers(node, conf.aclFile);
    await node.start({
      onListening: () => admin?.start(),
      async findNodes() {
        if (seeds === undefined) return undefined;
        await seeds.poll();
        gossip?.resetSeeds(seeds.peers);
        const members = [...siblings, ...seeds.peers].filter((node) => !isContact(node));
        return [buildTopology(node.latestTopology.version + 1, self, members), seeds.peers.filter(isContact)];
      },
    });
  } catch (error) {
    await admin?.close();
    descriptors.close();
    remoteOutages.close();
    logger.close();
    throw error;
  }
  seeds?.start(useSeeds);
  const stopParts = async () => {
    await seeds?.close();
    await node.stop();
    await admin?.close();
    ownArchive?.close();
    descriptors.close();
    remoteOutages.close();
    logger.close();
  };
  let stopping: Promise<void> | undefined;
  let finish: () => void;
  const finished = new Promise<void>((resolve) => finish = resolve);
  const stop = () => stopping ??= stopParts().finally(() => finish());
  const addressOfPort = (name: ClientPortName) => {
    const address = node.clientPort!.addresses[name];
    return address && formatAddress(address);
  };
  return {
    addresses: {
      listen: formatAddress(node.listenAddress),
      listenTls: addressOfPort("tls"),
      cluster: addressOfPort("cluster"),
      clusterTls: addressOfPort("clusterTls"),
      dynListen: node.peerAddress,
      stats: admin?.address ?? "",
    },
    node,
    subscribe: (listener) => node.subscribe(listener),
    setState(state) {
      const problem = node.setState(state);
      if (problem !== undefined) throw new Error(problem);
    },
    get conf() {
      return reloader.conf;
    },
    reload: (next) => reloader.reload(next),
    reloadCertificates: () => networks.reload(),
    stop,
    async leave() {
      // Until the others know, they still send requests.
      if (node.setState("LEAVING") === undefined) await new Promise<void>((resolve) => clock.after(LEAVE_MS, resolve));
      await node.logs.handOver(Infinity);
      await stop();
    },
    finished,
    [Symbol.asyncDispose]: stop,
  };
}

/** Writes for a datacenter that can't be reached. */
const ARCHIVE_BYTES_MAX = 2 ** 30;

/** It is beside the file of the embedded engine, or among the system's temporary files. */
function openArchive({ server }: Conf, logger: Logger): ArchiveFile {
  const path = server?.kind === "embedded" ? server.path : undefined;
  return new ArchiveFile(ARCHIVE_BYTES_MAX, path && dirname(path), logger);
}

/** Throws if the ACL file can't be read, or has an error. */
function loadUsers({ users, sharedUsers, options, dataStore, logger }: Node, path: string | undefined): void {
  if (options.aclFile === undefined) return;
  if (users === undefined) throw new Error("aclfile: requires data_store: redis");
  // Only a server can have commands that this program doesn't know.
  const errors = users.load(options.aclFile.read(), dataStore.keyCount === undefined);
  if (errors.length > 0) throw new Error(`aclfile ${path}: ${errors.join("; ")}`);
  try {
    sharedUsers.restore();
  } catch (error) {
    throw new Error(`${path}.changes: ${(error as Error).message}`);
  }
  if (users.unknownNames.length === 0) return;
  logger.warn("aclfile {path}: rules about unknown commands apply only if the datastore has them: {names}", {
    category: "clients",
    path,
    names: users.unknownNames.join(", "),
  });
}

/** Time for gossip to tell all others that this node leaves. */
const LEAVE_MS = 1_000;
/** Added to `timeout` for requests to peers, so that a peer can report the timeout of its own datastore. */
const LOCAL_ALLOWANCE_MS = 200;
const REMOTE_ALLOWANCE_MS = 1_000;
/** C Dynomite's. */
const PEER_RETRY_MS_MAX = 10_000;

/** `conf` is that of the node; it differs from that of its `machine` in a cluster with workers. */
function nodeOptions(conf: Conf, topology: Topology, machine: Conf, worker: WorkerRole | undefined): NodeOptions {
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
    outputLimits: conf.clientOutputLimits,
    maxRequestBytes: conf.maxRequestBytes,
    databases: databasesOf(conf),
    announcedListen: conf.announcedListen,
    announcedListenTls: conf.announcedListenTls,
    redisCluster: conf.redisCluster ? { portOffset: conf.redisClusterPortOffset } : undefined,
    sentinelMasters: conf.sentinelMasters,
    allowsDebug: conf.enableDebugCommand,
    patienceMs: Math.max(1000, conf.timeoutMs),
    password: conf.requirepass,
    aclFile: conf.aclFile === undefined ? undefined : aclFile(conf.aclFile, worker?.number),
    levels: { read: conf.readConsistency, write: conf.writeConsistency },
    slowLog: { slowerThanUs: conf.slowlogSlowerThanUs, lengthMax: conf.slowlogLengthMax },
    hotKeys: { sampleEvery: conf.hotkeysSampleEvery },
    traceSampleEvery: conf.traceSampleEvery,
    hash: conf.hash,
    hashTag: conf.hash === "redis_slots" ? "{}" : conf.hashTag,
    hashTagPrefixes: conf.hashTagPrefixes,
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
      areOffered: conf.replication === "ordered",
      primaryTimeoutMs: conf.primaryTimeoutMs,
      copyRate: conf.copyRate,
    },
    startState: stateByPath[conf.startState]!,
    deferredWrites: { count: conf.maxHeldWrites, bytes: conf.maxHeldBytes },
    configuration: describeConf(machine),
    workerLayout: describeWorkers(machinesOf(machine)),
  };
}
