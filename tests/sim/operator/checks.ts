/** The clients of the cluster, and what has to hold at any time. */
import { decode, encode } from "../../../core/lib/bytes.ts";
import { UnreadableValue } from "../../../core/storage/embedded/file/damage.ts";
import type { EmbeddedDataStore } from "../../../core/storage/embedded/mod.ts";
import { dataOf } from "../../../core/replication/cluster/roster.ts";
import { addressOf } from "../../../core/system/transport.ts";
import { describeReply } from "../../support/concurrent_client.ts";
import type { Machine } from "./machine.ts";
import type { World } from "./world.ts";

const REQUEST_MS = 250;
const LARGE_BYTES = 1_000;
const LARGE_KEYS = 150;
/** With large values, this set has the names of the keys. It is compacted and copied in parts. */
const INDEX = "index";
/** How long a node may run while a member that it can reach knows that it shouldn't. */
const EXIT_MS = 15_000;

export class Checks {
  acknowledged = 0;
  /** How many recoveries have needed `--lose-keys`. */
  consents = 0;
  /** An operator has given `--lose-keys`, and the cluster hasn't been healthy since. */
  mayLose = false;
  /** Each key is written once. */
  #keys: string[] = [];
  /** The acknowledged members of `INDEX`. */
  #indexed: string[] = [];
  #written = 0;
  readonly #busy = new Set<Machine>();
  readonly #wrongSince = new Map<object, number>();
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  #valueOf(key: string): string {
    return this.#world.layout.values === undefined ? key : key.padEnd(LARGE_BYTES, ".");
  }
  #checkValue(machine: Machine, key: string, reply: unknown): void {
    if (typeof reply !== "string" || reply === this.#valueOf(key)) return;
    this.#world.report("wrong-value", `${machine} has another value of ${key}`);
  }

  /** Writes enough keys for several segments. */
  async fill(): Promise<void> {
    using client = await this.#world.owners[0]!.connect();
    while (this.#written < LARGE_KEYS) {
      const keys = Array.from({ length: 50 }, () => `key${this.#written++}`);
      const replies = await client!.pipeline(keys.map((key) => ["SET", key, this.#valueOf(key)]));
      this.#keys.push(...keys.filter((_, i) => replies[i] === "OK"));
      if (typeof (await client!.pipeline([["SADD", INDEX, ...keys]]))[0] === "number") this.#indexed.push(...keys);
      await this.#world.sleep(700);
    }
    this.acknowledged = this.#keys.length;
  }
  start(): void {
    const world = this.#world;
    world.clock.every(REQUEST_MS, () => {
      const idle = world.serving.filter(hasClients).filter((machine) => !this.#busy.has(machine));
      if (idle.length > 0) void this.#request(world.pick(idle));
      for (const machine of world.machines) if (machine.node !== undefined) this.#checkRight(machine);
    });
  }
  async #request(machine: Machine): Promise<void> {
    const world = this.#world;
    this.#busy.add(machine);
    const [key, earlier] = [
      `key${this.#written++}`,
      world.pick(world.chance(0.5) ? this.#keys : this.#keys.slice(-20)),
    ];
    using client = await machine.connect();
    const requests = [["GET", earlier ?? key], ["SET", key, this.#valueOf(key)]];
    if (world.layout.values !== undefined) requests.push(["SADD", INDEX, key]);
    const [read, written, added] = await client?.pipeline(requests) ?? [];
    if (added === 1) this.#indexed.push(key);
    this.#checkValue(machine, earlier, read);
    if (read === null && this.#keys.includes(earlier) && !this.mayLose) {
      world.report("lost-write", `${machine} lacks ${earlier}`);
    }
    if (written === "OK") {
      world.trace(`    ${machine} has acknowledged ${key}`);
      this.#keys.push(key);
      this.acknowledged++;
    }
    this.#busy.delete(machine);
  }

  #checkRight(machine: Machine): void {
    const world = this.#world;
    const [{ map, topology }, process] = [machine.node!, machine.process!];
    const witnesses = world.owners.filter((other) => other !== machine && world.areLinked(machine, other));
    const knows = (a: Machine, b: Machine) => a.node!.topology.owners.map(addressOf).includes(b.address);
    const isSecond = map.cluster !== world.cluster && topology.nodes.length === 1 &&
      process.joined!.joined.hasFounded &&
      witnesses.some((other) => knows(other, machine));
    const isReplaced = witnesses.some((other) =>
      knows(machine, other) && other.node!.map.map?.agreement?.config.roster?.replaced.includes(dataOf(map.memberId!))
    );
    if (!isSecond && !isReplaced) return void this.#wrongSince.delete(process);
    if (!this.#wrongSince.has(process)) this.#wrongSince.set(process, world.clock.now());
    if (world.clock.now() - this.#wrongSince.get(process)! < EXIT_MS) return;
    world.report(isSecond ? "second-cluster" : "replaced-node-runs", `${machine} still serves`);
  }

  /** Reads all keys. Returns the first error, or undefined. */
  async audit(): Promise<string | undefined> {
    const world = this.#world;
    const [machine, keys] = [world.pick(world.owners.filter(hasClients)), [...this.#keys]];
    using client = await machine.connect();
    const replies = await client?.pipeline(keys.map((key) => ["GET", key])) ?? [];
    for (const [i, key] of keys.entries()) this.#checkValue(machine, key, replies[i]);
    const failed = keys.findIndex((_, i) => typeof replies[i] !== "string" && replies[i] !== null);
    if (failed >= 0) return `${machine}: GET ${keys[failed]}: ${describeReply(replies[failed])}`;
    const lost = new Set(keys.filter((_, i) => replies[i] === null));
    if (lost.size > 0 && !this.mayLose) world.report("lost-write", `${machine} lacks ${[...lost].slice(0, 5)}`);
    this.#keys = this.#keys.filter((key) => !lost.has(key));
    if (this.mayLose) [this.consents, this.#indexed] = [this.consents + 1, []];
    this.mayLose = false;
  }

  /** Reads all keys from the engine of each replica. Returns false if that has revealed damage. */
  async auditReplicas(): Promise<boolean> {
    const [world, keys, indexed] = [this.#world, [...this.#keys], [...this.#indexed]];
    await world.sleep(500);
    const racks = Map.groupBy(world.owners, ({ node }) => node!.topology.local.rack);
    const { nodes } = world.owners[0]!.node!.topology;
    try {
      for (const [rack, machines] of racks) {
        // A node may be restarting.
        if (machines.length < nodes.filter((node) => node.rack === rack).length) continue;
        const missing = indexed.find((key) =>
          !machines.map(datasetOf).some(({ sets, keyspace }) => sets.has(keyspace.peek(encode(INDEX)), encode(key)))
        );
        if (missing !== undefined) return this.#reportGap(`${rack} lacks ${missing} in ${INDEX}`);
        for (const key of keys) {
          const found = machines.filter((machine) => {
            const value = datasetOf(machine).strings.get(encode(key));
            this.#checkValue(machine, key, value && decode(value));
            return value !== undefined;
          });
          if (found.length === 0) return this.#reportGap(`${rack} lacks ${key}`);
        }
      }
    } catch (error) {
      if (error instanceof UnreadableValue) return false;
      throw error;
    }
    return true;
  }
  /** A replica that has just found damage lacks keys, but doesn't claim to be ready. */
  #reportGap(text: string): false {
    const { owners } = this.#world;
    if (owners.every(({ node }) => node!.insight.whyNotReady() === undefined)) this.#world.report("lost-write", text);
    return false;
  }
}

function datasetOf({ node }: Machine) {
  return (node!.dataStore as EmbeddedDataStore).engine.dataset(0);
}
function hasClients({ node }: Machine): boolean {
  return node!.options.datacenter === "dc1";
}
