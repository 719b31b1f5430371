/**
 * A cluster in one process: real nodes with the embedded engine, in a `SimWorld`. Its methods advance the clock.
 *
 *     await using cluster = await SimCluster.start(racks(3), { seed: 7 });
 *     await cluster.call(0, "SET", "key", "value");     // a client of node 0
 *     await cluster.crash(1);
 *     await cluster.engine(2, "GET", "key");            // runs on the engine of node 2, not in the cluster
 */
import { defaultConf } from "../../conf/options/mod.ts";
import type { Conf } from "../../conf/options/schema.ts";
import { evenTokens } from "../../core/ring/even_tokens.ts";
import { SeededRandom } from "../../core/system/random.ts";
import type { Connection } from "../../core/system/transport.ts";
import type { Tracer } from "../../core/contracts/tracer.ts";
import { type RunningNode, startNode } from "../../mod.ts";
import { foregroundFiles } from "./foreground_files.ts";
import { DC_ONE } from "./levels.ts";
import { MemoryArchive } from "./memory_archive.ts";
import { RecordingLogger } from "./recording_logger.ts";
import { type Args, encodeCommand, joined } from "./resp_client.ts";
import { parseReply, type RespReply } from "./resp_value.ts";
import { redisRequest } from "./redis_request.ts";
import { settled } from "./settled.ts";
import type { SimClock } from "./sim_clock.ts";
import { SimDisk } from "./sim_disk.ts";
import type { SimHost } from "./sim_host.ts";
import { SimMachine } from "./sim_machine.ts";
import { SimMemcachedServer } from "./sim_memcached_server.ts";
import { SimRedis } from "./sim_redis.ts";
import { DATA_FILE } from "./sim_stores.ts";
import { SimWorld } from "./sim_world.ts";

export { DATA_FILE, evenTokens };
export const BACKLOG_FOLDER = `${DATA_FILE}-backlog`;

export interface NodeLocation {
  readonly datacenter: string;
  readonly rack: string;
  readonly tokens: readonly number[];
}

/** `count` racks with `nodes` nodes each, in one datacenter. */
export function racks(count: number, nodes = 1, datacenter = "dc1"): NodeLocation[] {
  return Array.from(
    { length: count },
    (_, i) => evenTokens(nodes).map((token) => ({ datacenter, rack: `rack${i + 1}`, tokens: [token] })),
  ).flat();
}

export interface SimClusterOptions {
  readonly seed?: number;
  /** What differs from the default configuration at `DC_ONE`. */
  readonly conf?: Partial<Conf>;
  /** Network delay. */
  readonly delayMs?: number;
  /** Network delay between datacenters. Default: `delayMs`. */
  readonly remoteDelayMs?: number;
  /** Maximum of the random delay that is added. */
  readonly jitterMs?: number;
  /**
   * One in this many links to peers and servers has partial reads and writes, which take ten times as many events.
   * Default: all. The connections of clients have them too, unless it is 0.
   */
  readonly splitsOnceIn?: number;
  readonly tracer?: Tracer;
  /** The limit of the JavaScript heap that the nodes see. */
  readonly heapLimitBytes?: number;
  /** What each node keeps outside its memory for datacenters that are cut off. Default: everything. */
  readonly archiveBytes?: number;
  /** That backlog is in files, on a simulated disk, as is the node file in front of a server. Default: in memory. */
  readonly hasBacklogFiles?: boolean;
  /** Each node has a Redis server, which outlives it. Default: the embedded engine. */
  readonly hasRedis?: boolean;
  /** Called for each of those servers before its node starts. */
  prepareRedis?(server: SimRedis): void;
  /** Each node has a Memcached server, which outlives it. */
  readonly hasMemcached?: boolean;
  /** Each node has its data in a file, on a simulated disk. Default: in memory. */
  readonly hasDisks?: boolean;
  /** Indexes of the seeds of node `index`. Default: all nodes. */
  readonly seedsOf?: (index: number) => readonly number[];
}

interface SimNode {
  readonly host: SimHost;
  readonly running: RunningNode;
  readonly conf: Conf;
}

export class SimCluster extends SimWorld {
  readonly logger = new RecordingLogger();
  readonly nodes: SimNode[] = [];
  /** Every node that was ever started, including crashed ones. */
  readonly started: RunningNode[] = [];
  /** By node, if they have Redis servers. */
  readonly servers: SimRedis[] = [];
  /** By node, if they have Memcached servers. */
  readonly memcached: SimMemcachedServer[] = [];
  /** By node, if they have files. */
  readonly disks: SimDisk[] = [];
  readonly #seed: number;
  readonly #conf: Partial<Conf>;
  readonly #tracer: Tracer | undefined;
  readonly #archiveBytes: number | undefined;
  readonly #hasBacklogFiles: boolean;
  /** By host. */
  readonly #datacenters = new Map<string, string>();

  private constructor(options: SimClusterOptions) {
    const { seed = 1, delayMs, jitterMs, splitsOnceIn = 1 } = options;
    super({ seed, delayMs, jitterMs, splitsOnceIn: splitsOnceIn || undefined });
    this.#seed = seed;
    this.#conf = options.conf ?? {};
    this.#tracer = options.tracer;
    this.heapLimitBytes = options.heapLimitBytes;
    this.#archiveBytes = options.archiveBytes;
    this.#hasBacklogFiles = options.hasBacklogFiles === true;
    this.network.delayBetween = (from, to) =>
      this.#datacenters.get(from) === this.#datacenters.get(to) ? undefined : options.remoteDelayMs;
  }

  /** Starts a node at each location, and waits until they are connected. */
  static async start(locations: readonly NodeLocation[], options: SimClusterOptions = {}): Promise<SimCluster> {
    const cluster = new SimCluster(options);
    const seedsOf = options.seedsOf ?? (() => locations.map((_, i) => i));
    const confs = locations.map((location, i) => {
      const conf = confOf(i, location, seedsOf(i), locations, options.conf);
      if (options.hasDisks === true) return { ...conf, server: cluster.#addDisk(i) };
      if (options.hasMemcached === true) return { ...conf, server: cluster.#startMemcached(i) };
      return options.hasRedis === true ? { ...conf, server: cluster.#startRedis(i) } : conf;
    });
    for (const server of cluster.servers) options.prepareRedis?.(server);
    await Promise.all(confs.map((conf, i) => cluster.#start(i, conf)));
    await cluster.clock.until(() => cluster.nodes.every(({ running }) => running.node.peers.list().every((p) => p.up)));
    return cluster;
  }

  /** `start` with `replication: leaderless`, for tests that follow single requests to every replica. */
  static leaderless(locations: readonly NodeLocation[], options: SimClusterOptions = {}): Promise<SimCluster> {
    return SimCluster.start(locations, { ...options, conf: { replication: "leaderless", ...options.conf } });
  }

  #startRedis(index: number): Conf["server"] {
    const server = { kind: "tcp", host: `127.0.0.${index + 1}`, port: 6379, name: "redis" } as const;
    this.servers.push(new SimRedis(this.network, this.clock, server));
    return server;
  }
  #startMemcached(index: number): Conf["server"] {
    const server = { kind: "tcp", host: `127.0.0.${index + 1}`, port: 11211, name: "memcached" } as const;
    this.memcached.push(new SimMemcachedServer(this.network, this.clock, server));
    return server;
  }
  #addDisk(index: number): Conf["server"] {
    this.disks[index] = new SimDisk(new SeededRandom(this.#seed + 100 * index));
    return { kind: "embedded", path: DATA_FILE, name: "embedded" };
  }
  async #start(index: number, conf: Conf): Promise<void> {
    this.#datacenters.set(hostOf(index), conf.datacenter);
    const machine = this.machines[index] ??= new SimMachine(hostOf(index), this);
    if (this.#hasBacklogFiles && this.disks[index] === undefined) this.#addDisk(index);
    const { host } = machine.startProcess({ disk: this.disks[index], redis: this.servers[index] }, {});
    // Another process has other random numbers.
    const { archive: _, ...parts } = machine.nodeParts(this.#seed + index + 1000 * this.started.length);
    const dataPath = this.#hasBacklogFiles ? DATA_FILE : undefined;
    const backlogBytes = this.#archiveBytes === undefined ? conf.backlogBytes : Math.max(1, this.#archiveBytes);
    const starting = startNode({ ...conf, dataPath, backlogBytes }, {
      ...parts,
      ...!this.#hasBacklogFiles && { archive: new MemoryArchive(this.#archiveBytes) },
      files: this.disks[index]?.files ?? foregroundFiles,
      logger: this.logger,
      ...(this.#tracer === undefined ? {} : { tracer: this.#tracer }),
    });
    let isSettled = false;
    starting.finally(() => isSettled = true).catch(() => {});
    await this.clock.until(() => isSettled);
    const running = await starting;
    this.nodes[index] = { host, running, conf };
    this.started.push(running);
  }

  /** Adds a node with the next index and the given seeds. */
  async add(location: NodeLocation, seeds: readonly number[], conf: Partial<Conf> = {}): Promise<void> {
    const index = this.nodes.length;
    const locations = this.nodes.map((node) => node.conf);
    const server = this.servers.length > 0
      ? { server: this.#startRedis(index) }
      : this.memcached.length > 0
      ? { server: this.#startMemcached(index) }
      : this.disks.length > 0
      ? { server: this.#addDisk(index) }
      : {};
    await this.#start(index, confOf(index, location, seeds, locations, { ...this.#conf, ...server, ...conf }));
  }

  /** Like kill -9: the node's data is lost, unless it is in a file. Unlike `SimMachine.kill`, it closes real files. */
  async crash(index: number): Promise<void> {
    const { host, running } = this.nodes[index]!;
    host.crash();
    this.disks[index]?.kill();
    await this.#stop(running);
  }
  /** Like SIGTERM. */
  async stop(index: number): Promise<void> {
    await this.#stop(this.nodes[index]!.running);
  }
  /** Starts a node again that has crashed or stopped. */
  async restart(index: number): Promise<void> {
    await this.#start(index, this.nodes[index]!.conf);
  }

  /**
   * Restarts a node with other options, as an operator does. Its data is that of its engine: lost, unless in a file.
   */
  async reconfigure(index: number, conf: Partial<Conf>): Promise<void> {
    await this.#stop(this.nodes[index]!.running);
    await this.#start(index, { ...this.nodes[index]!.conf, ...conf });
  }

  /** Partitions two nodes: no data arrives, and new connections fail. */
  cut(a: number, b: number): void {
    this.nodes[a]!.host.cut(hostOf(b));
    this.nodes[b]!.host.cut(hostOf(a));
  }
  heal(a: number, b: number): void {
    this.nodes[a]!.host.heal(hostOf(b));
    this.nodes[b]!.host.heal(hostOf(a));
  }

  /** Breaks the connections between a node and its peers. What is on its way is lost; new connections work. */
  resetLinks(index: number): void {
    this.nodes[index]!.host.reset(8101);
  }

  /** Waits until `/readyz` of every node says OK. */
  async ready(limitMs = 60_000): Promise<void> {
    const problems = () =>
      this.nodes.flatMap(({ running }, i) => running.node.insight.whyNotReady()?.replace(/^/, `node ${i}: `) ?? []);
    for (const end = this.clock.now() + limitMs; problems().length > 0; await this.clock.run(20)) {
      if (this.clock.now() > end) throw new Error(`not ready: ${problems().join("; ")}`);
    }
  }

  /** Connects a client to a node. */
  async connect(index: number, port = 8102): Promise<SimClient> {
    const connection = await this.network.connect({ kind: "tcp", host: hostOf(index), port }, 1000);
    return new SimClient(connection, this.clock);
  }
  /** Sends a command to a node, with a new client. */
  async call(index: number, ...args: Args): Promise<string> {
    const client = await this.connect(index);
    const [reply] = await client.pipeline([args]);
    client.close();
    return show(reply!);
  }
  /** Index, in the topology of node 0, of the nearest node that owns this key. Node 0 itself is 0. */
  ownerOf(key: string): number {
    const { topology, partitioner } = this.nodes[0]!.running.node;
    const bytes = new TextEncoder().encode(key);
    return topology.replicaSetOf(partitioner.tokenOf(bytes, 0, bytes.length, 0)).nearest[0]!;
  }
  /** Runs a command directly on a node's engine. */
  async engine(index: number, ...args: string[]): Promise<string> {
    let answer: string | undefined;
    this.nodes[index]!.running.node.parts.dataStore.send(redisRequest(...args), {
      onReply: (_, { bytes, start, end }) => {
        answer = show(parseReply(bytes.slice(start, end), 0, end - start)!);
        return true;
      },
      onFailure: (_, failure) => answer = String(failure),
    }, 0);
    await this.clock.until(() => answer !== undefined);
    return answer!;
  }
  /** Runs a command directly on every node's engine. */
  async engines(...args: string[]): Promise<string[]> {
    const answers: string[] = [];
    for (const index of this.nodes.keys()) answers.push(await this.engine(index, ...args));
    return answers;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { host, running } of this.nodes) if (!host.process.hasEnded) await this.#stop(running);
    for (const server of [...this.servers, ...this.memcached]) server.stop();
    await settled();
  }

  async #stop(running: RunningNode): Promise<void> {
    let stopped = false;
    running.stop().then(() => stopped = true);
    await this.clock.until(() => stopped, 120_000);
  }
}

function confOf(
  index: number,
  location: NodeLocation,
  seeds: readonly number[],
  locations: readonly NodeLocation[],
  conf: Partial<Conf> | undefined,
): Conf {
  const host = hostOf(index);
  return {
    ...defaultConf(),
    ...DC_ONE,
    // Clients and peers are on other machines, and have no credentials.
    insecure: true,
    listen: { kind: "tcp", host, port: 8102 },
    dynListen: { kind: "tcp", host, port: 8101 },
    ...location,
    dynSeeds: seeds.map((i) => {
      const { datacenter, rack, tokens } = locations[i]!;
      return { datacenter, rack, tokens, name: hostOf(i), host: hostOf(i), port: 8101 };
    }),
    ...conf,
  };
}

export function hostOf(index: number): string {
  return `10.0.0.${index + 1}`;
}

/** Prints a reply: text unchanged, `nil`, an array as `[a b]`, an error as `-ERR ...`. */
export function show(
  reply: { readonly type: string; readonly text: string; readonly items?: readonly unknown[] },
): string {
  if (reply.items !== undefined) return `[${(reply.items as (typeof reply)[]).map(show).join(" ")}]`;
  if (reply.type === "-") return `-${reply.text}`;
  return reply.type === "_" || reply.type.endsWith("-1") ? "nil" : reply.text;
}

/** A Redis client on the simulated network. */
export class SimClient {
  readonly #connection: Connection;
  readonly #clock: SimClock;
  #received = new Uint8Array(0);
  #ended = false;
  #sending = Promise.resolve();
  /** Replies that no call has returned yet. */
  readonly arrived: RespReply[] = [];
  /** Their arrival times, ms. */
  readonly arrivedAt: number[] = [];

  constructor(connection: Connection, clock: SimClock) {
    this.#connection = connection;
    this.#clock = clock;
    this.#read();
  }

  /** The node has closed the connection. */
  get ended(): boolean {
    return this.#ended;
  }

  /** Sends commands without waiting for their replies. */
  send(commands: readonly Args[]): void {
    const bytes = joined(commands.flatMap(encodeCommand));
    this.#sending = this.#sending.then(() => this.#write(bytes));
  }
  async #write(bytes: Uint8Array): Promise<void> {
    try {
      for (let sent = 0; sent < bytes.length;) sent += await this.#connection.write(bytes.subarray(sent));
    } catch {
      this.#ended = true;
    }
  }
  /** Sends all commands at once and returns their replies. Advances the clock. */
  async pipeline(commands: readonly Args[], limitMs = 60_000): Promise<RespReply[]> {
    this.send(commands);
    await this.#clock.until(() => this.#ended || this.arrived.length >= commands.length, limitMs);
    if (this.arrived.length < commands.length) {
      throw new Error(`the connection ended after ${this.arrived.length} replies`);
    }
    this.arrivedAt.splice(0, commands.length);
    return this.arrived.splice(0, commands.length);
  }
  async call(...args: Args): Promise<string> {
    return show((await this.pipeline([args]))[0]!);
  }
  close(): void {
    this.#connection.close();
  }

  async #read(): Promise<void> {
    const buffer = new Uint8Array(64 * 1024);
    try {
      for (;;) {
        const count = await this.#connection.read(buffer);
        if (count === null) break;
        const bytes = new Uint8Array(this.#received.length + count);
        bytes.set(this.#received);
        bytes.set(buffer.subarray(0, count), this.#received.length);
        let offset = 0;
        for (;;) {
          const reply = parseReply(bytes, offset, bytes.length);
          if (reply === undefined) break;
          offset += reply.raw.length;
          this.arrived.push(reply);
          this.arrivedAt.push(this.#clock.now());
        }
        this.#received = bytes.slice(offset);
      }
    } catch {
      // The connection broke.
    }
    this.#ended = true;
  }
}
