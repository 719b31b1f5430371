/**
 * Validates combinations of options, to find errors that no single value shows. A rule is skipped when one of its
 * values is invalid, so that one mistake causes one error.
 */
import { Consistency } from "../../core/pipeline/consistency.ts";
import { isSamePlace, type Place, sharesToken } from "../../core/ring/topology.ts";
import { peerPortOf, workersOf } from "../../core/ring/worker_tokens.ts";
import { type Address, addressOf, formatAddress, isWildcard } from "../../core/system/transport.ts";
import { checkJoining } from "./check_joining.ts";
import { checkTls } from "./check_tls.ts";
import type { ConfProblem } from "./conf_error.ts";
import { peerAccessOf, whyPeersAreRefused } from "./peer_access.ts";
import { type ConfField, options, type Values } from "./schema.ts";
import { AUTO, canSharePorts, type SeedAddress } from "./value_types.ts";
import { formatBytes } from "../../core/lib/amounts.ts";

/** The text and line of an option, with one item for a scalar. */
export interface WrittenValue {
  readonly line: number;
  readonly items: readonly { readonly text: string; readonly line: number }[];
}

/** The options that the file sets. */
export type WrittenValues = ReadonlyMap<ConfField, WrittenValue>;

export interface CheckedConf {
  readonly problems: readonly ConfProblem[];
  /** Options that have no effect. */
  readonly notices: readonly ConfProblem[];
  /** The other nodes among the seeds, each once. */
  readonly dynSeeds: readonly SeedAddress[];
}

export function checkConf(values: Values, written: WrittenValues): CheckedConf {
  const check = new Check(values, written);
  check.addresses();
  check.clientPorts();
  check.dataStore();
  check.embeddedEngine();
  check.bufferBudget();
  check.peers();
  check.seedFile();
  check.gossip();
  check.replication();
  check.readRepairs();
  checkTls(values, check);
  checkJoining(values, (field) => written.has(field), check);
  check.accents();
  const dynSeeds = check.seeds();
  check.workerServers();
  check.workers(dynSeeds);
  return { problems: check.problems, notices: check.notices, dynSeeds };
}

class Check {
  readonly problems: ConfProblem[] = [];
  readonly notices: ConfProblem[] = [];
  readonly #values: Values;
  readonly #written: WrittenValues;

  constructor(values: Values, written: WrittenValues) {
    this.#values = values;
    this.#written = written;
  }

  #describe(field: ConfField, text: string, item?: number): ConfProblem {
    const written = this.#written.get(field);
    const line = item === undefined ? written?.line : written?.items[item]?.line;
    return { line: line ?? 0, key: options[field].key, text };
  }
  // Arrow functions, because checkTls destructures them.
  readonly problem = (field: ConfField, text: string, item?: number): void => {
    this.problems.push(this.#describe(field, text, item));
  };
  /** Adds a notice that the option has no effect, if the file sets it. */
  readonly noEffect = (field: ConfField, reason: string): void => {
    if (this.#written.has(field)) this.notices.push(this.#describe(field, `no effect: ${reason}`));
  };

  addresses(): void {
    const { listen, listenTls, dynListen, statsListen, server } = this.#values;
    const hasListen = "listen" in this.#values && "listenTls" in this.#values;
    if (hasListen && listen === undefined && listenTls === undefined) {
      this.#missing("listen", "a node needs it or listen_tls");
    }
    if (hasListen && listenTls === undefined) this.noEffect("announcedListenTls", "listen_tls isn't set");
    const listeners = [
      ["listen", listen],
      ["listenTls", listenTls],
      ["dynListen", dynListen],
      ["statsListen", statsListen],
    ] as const;
    for (const [index, [field, address]] of listeners.entries()) {
      if (address === undefined) continue;
      for (const [otherField, other] of listeners.slice(0, index)) {
        if (other === undefined || !overlap(address, other)) continue;
        const taken = `${options[otherField].key} (${formatAddress(other)})`;
        this.problem(field, `expected an unused address, got ${formatAddress(address)}, which overlaps ${taken}`);
      }
      // The node would send each request to itself forever.
      if (server && server.kind !== "embedded" && reaches(server, address)) {
        const own = `${formatAddress(server)}, this node's own ${options[field].key}`;
        this.problem("server", `expected the address of a Redis or Memcached server, got ${own}`);
      }
    }
  }

  clientPorts(): void {
    this.#clusterPorts();
    this.#sentinelPorts();
  }
  #clusterPorts(): void {
    const { redisCluster, redisClusterPortOffset: offset = 0, dataStore, hash, hashTag } = this.#values;
    if (hash === "redis_slots" && hashTag !== undefined && hashTag !== "{}") {
      this.problem("hashTag", `expected {}, as hash: redis_slots requires, got ${hashTag}`);
    }
    if (redisCluster === false) this.noEffect("redisClusterPortOffset", "redis_cluster is false");
    if (redisCluster !== true) return;
    const { listen, listenTls } = this.#values;
    if (dataStore === "memcached") this.problem("redisCluster", "requires data_store: redis");
    if (listen?.kind === "unix" && listenTls === undefined) {
      this.problem("redisCluster", "requires a TCP port for clients, but listen is a unix socket");
    }
    const field = this.#written.has("redisClusterPortOffset") ? "redisClusterPortOffset" : "redisCluster";
    if (offset > 0) this.#shiftedPorts(field, "redis_cluster_port_offset", offset);
    else if (this.#values.standalonePort) {
      this.problem("standalonePort", "requires a port for cluster clients, but redis_cluster_port_offset is 0");
    }
  }
  #sentinelPorts(): void {
    const { sentinelPortOffset: offset = 0, redisCluster, redisClusterPortOffset = 0, dataStore, workers = 1 } =
      this.#values;
    if (offset === 0) return;
    if (dataStore === "memcached") this.problem("sentinelPortOffset", "requires data_store: redis");
    if (redisCluster && offset >= redisClusterPortOffset && offset < redisClusterPortOffset + workers) {
      this.problem("sentinelPortOffset", "expected other ports than those of redis_cluster_port_offset");
    }
    this.#shiftedPorts("sentinelPortOffset", "sentinel_port_offset", offset);
  }
  #shiftedPorts(field: ConfField, key: string, offset: number): void {
    const { listen, listenTls, dynListen, statsListen, server } = this.#values;
    for (const source of ["listen", "listenTls", "announcedListen", "announcedListenTls"] as const) {
      const address = this.#values[source];
      if (address?.kind !== "tcp") continue;
      const shifted = { ...address, port: address.port + offset };
      const sum = `the port of ${options[source].key} plus ${key} is ${shifted.port}`;
      if (shifted.port > 65535) this.problem(field, `${sum}; expected at most 65535`);
      if (source !== "listen" && source !== "listenTls") continue;
      const isTaken = [listen, listenTls, dynListen, statsListen].some((other) => other && overlap(shifted, other)) ||
        (server && server.kind !== "embedded" && reaches(server, shifted));
      if (isTaken) this.problem(field, `${sum}; expected a port that no other option has`);
    }
  }

  dataStore(): void {
    const { server, dataStore, datastoreUser, datastorePassword, datastoreDatabase } = this.#values;
    if (!server || !dataStore) return;
    const other = server.kind === "embedded"
      ? "servers is the embedded engine"
      : dataStore === "memcached"
      ? "data_store is memcached"
      : undefined;
    for (const field of ["datastoreUser", "datastorePassword", "datastoreDatabase"] as const) {
      // Database 0, the default, needs no SELECT.
      if (other !== undefined && this.#values[field]) this.problem(field, `requires a Redis server, but ${other}`);
    }
    if (datastoreUser !== undefined && datastorePassword === undefined) {
      this.problem("datastoreUser", "requires datastore_password");
    }
    if (dataStore === "memcached") {
      this.noEffect("enableDebugCommand", "Memcached has no command DEBUG");
      this.noEffect("databases", "Memcached has no databases");
    } else if (datastoreDatabase) this.noEffect("databases", "clients can only use datastore_database");
  }

  embeddedEngine(): void {
    const { server, autoEjectHosts, dataStore, replication } = this.#values;
    if (!server) return;
    if (server.kind === "embedded") {
      const forPeersToo = this.#hasPeers() ? [] : ["autoEjectHosts", "serverFailureLimit", "maxLinkPending"] as const;
      for (const field of ["datastoreConnections", "preconnect", "serverRetryTimeoutMs", ...forPeersToo] as const) {
        this.noEffect(field, "the embedded engine needs no connection");
      }
    }
    if (autoEjectHosts === false) this.noEffect("serverFailureLimit", "auto_eject_hosts is false");
    if (server.kind !== "embedded") {
      for (const field of ["maxMemoryBytes", "maxMemoryPolicy"] as const) {
        this.noEffect(field, "servers isn't the embedded engine");
      }
    }
    if (server.kind === "embedded" && server.path === undefined) {
      this.noEffect("dataStoreSync", "servers isn't an embedded engine with a file (embedded:/path/to.db)");
    } else if (server.kind !== "embedded" && (dataStore === "memcached" || replication === "leaderless")) {
      this.noEffect("dataStoreSync", "in front of a server, it needs Redis and ordered replication");
    }
  }

  bufferBudget(): void {
    const { maxRequestBytes, bufferBudgetBytes } = this.#values;
    if (maxRequestBytes === undefined || bufferBudgetBytes === undefined) return;
    if (bufferBudgetBytes === AUTO || bufferBudgetBytes >= maxRequestBytes) return;
    const [budget, request] = [formatBytes(bufferBudgetBytes), formatBytes(maxRequestBytes)];
    if (this.#written.has("bufferBudgetBytes")) {
      this.problem("bufferBudgetBytes", `expected at least max_request_bytes (${request}), got ${budget}`);
    } else {
      this.problem("maxRequestBytes", `expected at most buffer_budget (${budget}), got ${request}`);
    }
  }

  peers(): void {
    if (!this.#hasPeers() || this.#values.host !== undefined || !("host" in this.#values)) return;
    // An invalid value is missing from the values, and has its own problem.
    if ("dynListen" in this.#values && this.#values.dynListen === undefined) this.#missing("dynListen");
    if ("tokens" in this.#values && !this.#written.has("tokens")) this.#missing("tokens");
    const areValid = ["secret", "tlsCaFile", "allowLegacyPeers", "insecure"].every((field) => field in this.#values);
    if (areValid && peerAccessOf(this.#values) === "none") this.problem("dynListen", whyPeersAreRefused.none);
  }
  #hasPeers(): boolean {
    const { dynSeeds = [], enableGossip } = this.#values;
    return dynSeeds.length > 0 || enableGossip === true || this.#usesProvider();
  }
  #usesProvider(): boolean {
    const { dynSeedProvider } = this.#values;
    return dynSeedProvider !== undefined && dynSeedProvider !== "simple_provider";
  }
  #missing(field: "listen" | "dynListen" | "tokens", reason = "a node with peers needs it"): void {
    this.problem(field, `missing, ${reason}; expected ${options[field].type.expected}`);
  }

  seedFile(): void {
    const { dynSeedProvider, dynSeedFile } = this.#values;
    if (dynSeedProvider === undefined || !("dynSeedFile" in this.#values)) return;
    if (dynSeedProvider !== "file_provider") {
      this.noEffect("dynSeedFile", "dyn_seed_provider isn't file_provider");
    } else if (dynSeedFile === undefined) {
      this.problem("dynSeedProvider", "file_provider requires dyn_seed_file");
    }
  }

  gossip(): void {
    if (this.#values.enableGossip !== false) return;
    const forProvidersToo = this.#usesProvider() ? [] : ["gossipIntervalMs", "env"] as const;
    for (const field of [...forProvidersToo, "phiThreshold", "forgetAfterMs"] as const) {
      this.noEffect(field, "enable_gossip is false");
    }
  }

  replication(): void {
    if (this.#values.replication !== "leaderless") return;
    for (const field of ["primaryTimeoutMs", "readLease"] as const) this.noEffect(field, "replication is leaderless");
  }

  readRepairs(): void {
    const { readRepairsEnabled, readConsistency, writeConsistency } = this.#values;
    if (readRepairsEnabled !== true) return;
    if (readConsistency === Consistency.One || writeConsistency === Consistency.One) {
      this.noEffect("readRepairsEnabled", "read_consistency and write_consistency must both be above dc_one");
    } else {
      this.noEffect("readRepairsEnabled", "read repair isn't implemented yet");
    }
  }

  workerServers(): void {
    const { workers, server, workerServers } = this.#values;
    const servers = workerServers ?? (server && [server]);
    if (workers === undefined || servers === undefined) return;
    const isEmbedded = servers.some(({ kind }) => kind === "embedded");
    if (workers === 1 || isEmbedded) {
      if (servers.length > 1) this.problem("server", `expected one entry, got ${servers.length}`, 1);
    } else if (servers.length !== workers) {
      this.problem("server", `expected ${workers} entries, one for each worker, got ${servers.length}`);
    } else {
      const { listen, listenTls, dynListen, statsListen } = this.#values;
      const addresses = servers as readonly Address[];
      const taken = [listen, listenTls, dynListen, statsListen, addresses[0]].filter((one) => one !== undefined);
      for (const [index, address] of [...addresses.entries()].slice(1)) {
        if (taken.some((other) => reaches(address, other))) {
          this.problem("server", `expected a server of its own for each worker, got ${formatAddress(address)}`, index);
        }
        taken.push(address);
      }
      if (new Set(servers.map((one) => one.kind === "tcp" && one.usesTls === true)).size > 1) {
        this.problem("server", "expected rediss:// in all entries or in none");
      }
    }
  }

  /** Validates the workers of this machine and of the other machines in `seeds`. */
  workers(seeds: readonly SeedAddress[]): void {
    const { workers = 1, listen, enableGossip, hash, redisCluster, redisClusterPortOffset } = this.#values;
    const hasOwnTokens = this.#workerTokens();
    if (workers === 1 && seeds.every((seed) => seed.workers === undefined)) return;
    const refuse = (text: string) =>
      workers > 1 ? this.problem("workers", text) : this.problem("dynSeeds", `a node with workers ${text}`);
    if (this.#usesProvider() && !enableGossip) refuse("requires enable_gossip for a dyn_seed_provider");
    if (hash === "crc32") refuse("requires a hash that uses the whole ring, but crc32 ends at token 32767");
    const machines = [{ name: "this node", host: "", port: 0, ...this.#place, workers }, ...seeds];
    for (const machine of this.#place.tokens.length === 0 || hasOwnTokens ? [] : machines) {
      if (workersOf(machine, machines).every(({ tokens }) => tokens.length > 0)) continue;
      refuse(
        `requires a token for each worker, but ${machine.name} owns fewer than ${machine.workers} consecutive tokens`,
      );
    }
    if (workers === 1) return;
    if (!canSharePorts) refuse("requires Linux, which spreads the connections to a port over several processes");
    if (listen?.kind === "unix") refuse("requires a TCP port for clients, but listen is a unix socket");
    const hasPeers = seeds.length > 0 || enableGossip === true;
    if (redisCluster && redisClusterPortOffset === 0) {
      refuse("requires a port for the cluster clients of each worker, but redis_cluster_port_offset is 0");
    } else this.#workerPorts(workers, hasPeers);
    if (!hasPeers) this.noEffect("dynListen", "without dyn_seeds or gossip, workers need no port for other nodes");
  }

  /** Validates `worker_tokens`. Returns false if the option isn't set. */
  #workerTokens(): boolean {
    const { workerTokens: lists = [], workers, enableGossip } = this.#values;
    if (lists.length === 0) return false;
    const all = lists.flat();
    const repeated = all.find((token, i) => all.indexOf(token) < i);
    if (enableGossip === false) this.problem("workerTokens", "requires enable_gossip");
    else if (workers !== undefined && lists.length !== workers) {
      this.problem("workerTokens", `expected one entry for each worker, ${workers} in all, got ${lists.length}`);
    } else if (!isSamePlace(this.#place, { ...this.#place, tokens: lists[0]! })) {
      this.problem("workerTokens", `expected the value of tokens as the first entry, got ${lists[0]}`, 0);
    } else if (repeated !== undefined) this.problem("workerTokens", `expected each token once, got ${repeated} twice`);
    return true;
  }

  /** Each worker has a port for other nodes and one for cluster clients: those that follow the first worker's. */
  #workerPorts(workers: number, hasPeers: boolean): void {
    const { listen, listenTls, dynListen, statsListen, workerServers = [this.#values.server] } = this.#values;
    const { redisCluster, redisClusterPortOffset: offset = 0 } = this.#values;
    const ranges = [
      ["dyn_listen", hasPeers ? dynListen : undefined, 0],
      ["redis_cluster_port_offset", redisCluster ? listen : undefined, offset],
      ["redis_cluster_port_offset", redisCluster ? listenTls : undefined, offset],
    ] as const;
    const taken = [listen, listenTls, statsListen].filter((one) => one !== undefined);
    for (const [key, address, shift] of ranges) {
      if (address?.kind !== "tcp") continue;
      const first = address.port + shift;
      const hasGap = key === "dyn_listen" && this.#values.host !== undefined;
      const portOf = (index: number) => hasGap ? peerPortOf(first, index + 1) : first + index;
      const ports = Array.from({ length: workers }, (_, index) => ({ ...address, port: portOf(index) }));
      const used = ports.find((one) =>
        one.port > 65535 || taken.some((other) => overlap(one, other)) ||
        workerServers.some((other) => other && other.kind !== "embedded" && reaches(other, one))
      );
      if (used !== undefined) {
        const problem = `${used.port} is ${used.port > 65535 ? "not a valid port" : "used by another option"}`;
        this.problem(
          "workers",
          `needs the ports ${portOf(hasGap ? 1 : 0)}-${portOf(workers - 1)}, but ${problem}; change ${key}`,
        );
      }
      taken.push(...ports);
    }
  }

  /** The seeds without this node and repeated lines. */
  seeds(): readonly SeedAddress[] {
    const { dynSeeds = [] } = this.#values;
    const others: SeedAddress[] = [];
    for (const [index, seed] of dynSeeds.entries()) {
      const address = addressOf(seed);
      if (this.#isSelf(seed)) {
        // All nodes may share one list of seeds. Another location for this node would split the ring.
        if (!isSamePlace(seed, this.#place)) {
          const got = `${seed.rack}:${seed.datacenter}:${seed.tokens.join(",")}`;
          this.problem(
            "dynSeeds",
            `expected this node's own rack, datacenter and tokens for ${address}, got ${got}`,
            index,
          );
        }
        const { workers } = this.#values;
        if (workers !== undefined && workers !== (seed.workers ?? 1)) {
          const ports = workers === 1 ? `port ${seed.port}` : `ports ${seed.port}-${seed.port + workers - 1}`;
          this.problem("dynSeeds", `expected ${ports} in this node's own line, because workers is ${workers}`, index);
        }
        continue;
      }
      const same = others.find((other) => other.host === seed.host && other.port === seed.port);
      if (same && isSamePlace(same, seed) && same.workers === seed.workers) {
        this.notices.push(this.#describe("dynSeeds", `no effect: ${address} is repeated`, index));
        continue;
      }
      if (same) {
        this.problem("dynSeeds", `expected one line per node, got two different ones for ${address}`, index);
      } else {
        this.#checkTokens(seed, others, index);
      }
      others.push(seed);
    }
    return others;
  }

  /** Warns of names that differ only in Unicode normalization: they would be separate racks or datacenters. */
  accents(): void {
    const { rack, datacenter, dynSeeds = [] } = this.#values;
    const forms = new Map([rack, datacenter].map((name) => [name?.normalize(), name]));
    for (const [index, seed] of dynSeeds.entries()) {
      for (const name of [seed.rack, seed.datacenter]) {
        const first = forms.get(name.normalize()) ?? name;
        forms.set(name.normalize(), first);
        if (first === name) continue;
        const text = `${name} is read as two different names, because one has a combining accent; type it again`;
        this.notices.push(this.#describe("dynSeeds", text, index));
      }
    }
  }

  /** The nodes of a rack can't share a token. */
  #checkTokens(seed: SeedAddress, others: readonly SeedAddress[], index: number): void {
    const named = others.map((other) => ({ ...other, name: addressOf(other) }));
    const owner = [{ ...this.#place, name: "this node" }, ...named].find((other) => sharesToken(seed, other));
    if (owner === undefined) return;
    const shared = seed.tokens.find((token) => owner.tokens.includes(token));
    const got = `${shared} of ${owner.name}, which is in the same rack`;
    this.problem("dynSeeds", `expected unused tokens for ${addressOf(seed)}, got ${got}`, index);
  }

  /**
   * Recognizes this node by its address. A node that listens on every interface doesn't know its address, so its port
   * and its location have to match.
   */
  #isSelf(seed: SeedAddress): boolean {
    const { dynListen } = this.#values;
    if (dynListen?.kind !== "tcp" || dynListen.port !== seed.port) return false;
    return dynListen.host === seed.host || (isWildcard(dynListen.host) && isSamePlace(seed, this.#place));
  }
  /** Where this node is in the ring. Invalid values are empty, so that they match no seed. */
  get #place(): Place {
    const { rack = "", datacenter = "", tokens = [] } = this.#values;
    return { rack, datacenter, tokens };
  }
}

function normalizeHost(host: string): string {
  return host.toLowerCase() === "localhost" ? "127.0.0.1" : host.toLowerCase();
}

/** True if two listeners need the same socket. */
function overlap(a: Address, b: Address): boolean {
  if (a.kind === "unix" || b.kind === "unix") return a.kind === "unix" && b.kind === "unix" && a.path === b.path;
  if (a.port !== b.port) return false;
  return normalizeHost(a.host) === normalizeHost(b.host) || isWildcard(a.host) || isWildcard(b.host);
}

/**
 * True if a connection to `target` certainly reaches `listener`. For a listener on every interface that is certain only
 * for local addresses: another address may belong to another machine.
 */
function reaches(target: Address, listener: Address): boolean {
  if (!overlap(target, listener)) return false;
  if (target.kind === "unix" || listener.kind === "unix") return true;
  return normalizeHost(target.host) === normalizeHost(listener.host) || isWildcard(target.host) ||
    /^(?:127\.[0-9.]+|localhost|::1)$/.test(target.host);
}
