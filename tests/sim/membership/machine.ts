/** One machine: its configuration, its store, and its node. */
import { defaultConf } from "../../../conf/options/mod.ts";
import type { Conf } from "../../../conf/options/schema.ts";
import { responderOf } from "../../../core/admin/admin_server.ts";
import type { TopologyBody } from "../../../core/reports/admin_bodies.ts";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import type { NodeDescription } from "../../../core/ring/topology.ts";
import { messageOf } from "../../../core/system/logger.ts";
import { type RunningNode, startNode } from "../../../mod.ts";
import type { Client } from "../../support/concurrent_client.ts";
import { redisRequest } from "../../support/redis_request.ts";
import { parseReply } from "../../support/resp_value.ts";
import { type NodeProcess, SimMachine } from "../../support/sim_machine.ts";
import type { Store } from "../../support/sim_stores.ts";
import { CLIENT_PORT, PEER_PORT } from "../../support/sim_world.ts";
import { hasGossip, type Place } from "./plan.ts";
import type { World } from "./world.ts";

interface State {
  /** Undefined until it accepts clients. */
  running?: RunningNode;
  runningSince?: number;
  /** Why `startNode` has failed. */
  failure?: string;
}
export type Process = NodeProcess<State>;

export class Machine extends SimMachine<State> {
  /** What the operator wants it to be. A `lost` node is down for good, and not yet out of the ring. */
  role: "member" | "leaving" | "lost" | "removed" = "member";
  store: Store;
  /** Its `dyn_seeds`, or its copy of the provider's list. */
  seeds: readonly Machine[] = [];
  /** Options that differ from those of the other nodes. */
  options: Partial<Conf> = {};
  /** Its store is that of another cluster, so it knows only its seeds of this one. */
  hasForeignStore = false;
  readonly #world: World;

  constructor(readonly number: number, readonly place: Place, world: World) {
    super(`10.0.0.${number}`, world);
    this.store = world.createStore();
    this.#world = world;
  }

  get datacenter(): string {
    return this.place[0];
  }
  get #running(): RunningNode | undefined {
    return this.isUp ? this.process!.running : undefined;
  }
  get isServing(): boolean {
    return this.#running !== undefined;
  }
  /** Its node waits for a decision about the ring. No check depends on it, only the time of a fault. */
  get isFrozen(): boolean {
    return this.#running?.node.logs.ring.isFrozen === true;
  }
  /** It has run before, and its next process may find no map of the cluster. */
  get mayLackMap(): boolean {
    const { process, store, role } = this;
    return process !== undefined &&
      (process.store !== store || role !== "member" || this.#world.layout.store === "memory");
  }
  override toString(): string {
    return `node ${this.number}`;
  }

  get #description(): NodeDescription {
    const { host, place: [datacenter, rack, token] } = this;
    return { name: host, host, port: PEER_PORT, datacenter, rack, tokens: [token] };
  }
  get #peers(): NodeDescription[] {
    return this.seeds.filter((seed) => seed !== this).map((seed) => seed.#description);
  }
  get #conf(): Conf {
    const { layout, password, copyRate } = this.#world;
    const { host, datacenter, rack, tokens } = this.#description;
    return {
      ...defaultConf(),
      insecure: true,
      listen: { kind: "tcp", host, port: CLIENT_PORT },
      dynListen: { kind: "tcp", host, port: PEER_PORT },
      datacenter,
      rack,
      tokens,
      server: this.store.server,
      dynSeeds: layout.discovery === "provider" ? [] : this.#peers,
      enableGossip: hasGossip(layout),
      gossipIntervalMs: 1000,
      readConsistency: Consistency.Quorum,
      writeConsistency: Consistency.Quorum,
      requirepass: password,
      ...copyRate === undefined ? {} : { copyRate },
      ...this.options,
    };
  }

  /** Returns at once. The process shows how the start has ended. */
  start(): Process {
    const world = this.#world;
    const process = this.startProcess(this.store, {});
    const seeds = { name: "list", getSeeds: () => Promise.resolve([this.#description, ...this.#peers]) };
    startNode(this.#conf, {
      ...this.nodeParts(),
      ...world.layout.discovery === "provider" ? { seeds } : {},
    }).then((running) => {
      process.running = running;
      process.runningSince = world.clock.now();
    }, (error) => {
      if (process.hasEnded) return;
      process.failure = messageOf(error);
      world.trace(`${this} failed to start: ${process.failure}`);
      this.kill();
    });
    return process;
  }
  /** SIGTERM. It ends a node that is still starting at once. */
  async stop(): Promise<void> {
    const { process } = this;
    const running = this.#running;
    if (running !== undefined) {
      let hasStopped = false;
      running.stop().then(() => hasStopped = true);
      await this.#world.until(() => hasStopped || process!.hasEnded, Infinity, 10);
    }
    if (this.process === process) this.kill();
  }
  /** Gives a running node the current value of one option. Returns false if that needs a restart. */
  async reload(field: keyof Conf): Promise<boolean> {
    const [running, value] = [this.#running, this.#conf[field]];
    if (running === undefined || running.conf[field] === value) return true;
    return (await running.reload({ ...running.conf, [field]: value })).needsRestart.length === 0;
  }

  /** Requests a path of the stats port. Returns undefined if the node is down. */
  async get(path: string): Promise<{ readonly isOk: boolean; readonly text: string } | undefined> {
    const node = this.#running?.node;
    if (node === undefined) return undefined;
    const respond = responderOf({
      node,
      host: this.host,
      guard: { adminToken: undefined, isAdministrator: () => true },
      secret: undefined,
      logLevel: undefined,
      reload: undefined,
    });
    const url = `http://localhost${path}`;
    const response = await respond({ method: "GET", url, headers: new Headers(), callerAddress: "127.0.0.1" });
    return { isOk: response.ok, text: (await response.text()).trim() };
  }
  async isReady(): Promise<boolean> {
    return (await this.get("/readyz"))?.isOk === true;
  }
  async topology(): Promise<TopologyBody | undefined> {
    const response = await this.get("/topology");
    return response && JSON.parse(response.text);
  }

  /** Returns a client that has logged in; undefined if the node or the password is refused. */
  override async connect(password = this.#world.password): Promise<Client | undefined> {
    const client = await super.connect();
    if (await client?.call("AUTH", password) === "OK") return client;
    client?.close();
  }

  /** The keys in its own datastore that match `pattern`; undefined if that can't be read now. */
  storedKeys(pattern: string): Promise<ReadonlySet<string> | undefined> {
    const { promise, resolve } = Promise.withResolvers<ReadonlySet<string> | undefined>();
    const dataStore = this.#running?.node.parts.dataStore;
    if (dataStore === undefined) return Promise.resolve(undefined);
    const cancel = this.#world.clock.after(100, () => resolve(undefined));
    dataStore.send(redisRequest("KEYS", pattern), {
      onReply(_, { bytes, start, end }) {
        const keys = parseReply(bytes, start, end)!.items;
        resolve(keys && new Set(keys.map(({ text }) => text)));
        return true;
      },
      onFailure: () => resolve(undefined),
    }, 0);
    return promise.finally(cancel);
  }
}

/** The addresses of the nodes that have tokens, sorted. */
export function ringOf({ datacenters }: TopologyBody): string[] {
  const nodes = datacenters.flatMap(({ racks }) => racks.flatMap(({ nodes }) => nodes));
  return nodes.filter(({ tokens }) => tokens.length > 0).map(({ host, port }) => `${host}:${port}`).sort();
}

/** What a node reports as unfinished: a notice, or a copy of keys. Undefined if there is nothing. */
export function pendingOf({ notices, datacenters }: TopologyBody): string | undefined {
  const nodes = datacenters.flatMap(({ racks }) => racks.flatMap(({ nodes }) => nodes));
  const copying = nodes.find(({ replicas }) => typeof replicas?.keys_copied === "number");
  return notices.find(({ about }) => about === "ring")?.text ?? (copying && `${copying.host} is copying keys`);
}
