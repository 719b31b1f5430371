/** Checks of the members, the datastores and the settings. They use only the stats port, clients and stored keys. */
import type { OwnerBody } from "../../../core/reports/admin_bodies.ts";
import { majority } from "../../../core/pipeline/consistency.ts";
import { describeReply } from "../../support/concurrent_client.ts";
import { type Machine, pendingOf, ringOf } from "./machine.ts";
import type { Store } from "../../support/sim_stores.ts";
import { RESTING_PATTERN, restingKeys } from "./workload.ts";
import type { World } from "./world.ts";

const WATCH_MS = 1000;
const EXPIRING_KEYS = 24;

/** Why the cluster isn't at rest with the members that the operator wants; undefined if it is. */
export async function findUnsettled(world: World): Promise<string | undefined> {
  const { members } = world;
  const expected = members.map(({ address }) => address).sort().join(" ");
  for (const machine of members) {
    const topology = await machine.topology();
    if (topology === undefined) return `${machine} is ${machine.isUp ? "starting" : "down"}`;
    const [ring, pending] = [ringOf(topology).join(" "), pendingOf(topology)];
    if (ring !== expected) return `${machine} has the ring ${ring}; expected ${expected}; ${pending ?? "no notice"}`;
    if (pending !== undefined) return `${machine} reports: ${pending}`;
    const readiness = await machine.get("/readyz");
    if (!readiness?.isOk) return `${machine} isn't ready: ${readiness?.text}`;
  }
  const leaving = world.machines.find(({ role }) => role === "leaving" || role === "lost");
  return leaving && `${leaving} hasn't left`;
}

/** Runs until the end: reports removed nodes that are in a ring again, and keys that are deleted too early. */
export async function watch(world: World): Promise<void> {
  const deletions = new Deletions(world);
  for (;; await world.sleep(WATCH_MS)) {
    await deletions.check();
    const removed = world.machines.filter(({ role }) => role === "removed");
    for (const machine of removed.length > 0 ? world.members : []) {
      if (machine.hasForeignStore) continue;
      const topology = await machine.topology();
      // A node without data has only its seeds, until it reaches one that has the map.
      if (topology?.cluster_id === undefined && world.calmMs === 0) continue;
      const returned = topology && removed.find(({ address }) => ringOf(topology).includes(address));
      if (returned) world.report("removed-node-returned", `${machine} has ${returned} in its ring again`);
    }
  }
}

/** Compares the resting keys of each datastore with those that it had at the last check. */
class Deletions {
  readonly #world: World;
  /** In memory, data belongs to the process. */
  readonly #keys = new Map<Store | Machine["process"], ReadonlySet<string>>();
  /** The keys that each machine has had in any of its stores. */
  readonly #everHad = new Map<Machine, ReadonlySet<string>>();

  constructor(world: World) {
    this.#world = world;
  }

  async check(): Promise<void> {
    const deleted: (readonly [Machine, string])[] = [];
    for (const machine of this.#world.listed) {
      const holder = this.#holderOf(machine);
      const keys = await machine.storedKeys(RESTING_PATTERN);
      if (keys === undefined) continue;
      for (const key of this.#keys.get(holder)?.difference(keys) ?? []) deleted.push([machine, key]);
      this.#keys.set(holder, keys);
      this.#everHad.set(machine, keys.union(this.#everHad.get(machine) ?? keys));
    }
    for (const [machine, key] of deleted) await this.#checkDeletion(machine, key);
  }
  #holderOf(machine: Machine): Store | Machine["process"] {
    return this.#world.layout.store === "memory" ? machine.process : machine.store;
  }

  /** An owner may drop a key to copy it again. An owner that is down, or was emptied, doesn't count against it. */
  async #checkDeletion(machine: Machine, key: string): Promise<void> {
    const world = this.#world;
    const owners = (await ownersOf(world, machine, key))?.filter(({ datacenter }) => datacenter === machine.datacenter);
    if (owners === undefined) return;
    const lacking = owners.filter((owner) => owner.isServing && !this.#everHad.get(owner)?.has(key));
    if (!world.listed.some((other) => !other.isServing || this.#keys.get(this.#holderOf(other))?.has(key))) {
      world.report("early-delete", `${machine} has deleted the last copy of ${key}`);
    } else if (
      owners.length > 0 && !owners.includes(machine) && owners.length - lacking.length < majority(owners.length)
    ) {
      world.report("early-delete", `${machine} has deleted ${key}, which its owner ${lacking[0]} doesn't have yet`);
    }
  }
}

async function ownersOf(world: World, queried: Machine, key: string): Promise<Machine[] | undefined> {
  const response = await queried.get(`/owner?key=${key}`);
  if (!response?.isOk) return undefined;
  const { owners }: OwnerBody = JSON.parse(response.text);
  return world.machines.filter(({ address }) => owners.some(({ host, port }) => `${host}:${port}` === address));
}

/** In a settled cluster, each owner has its resting keys. */
export async function checkReplicas(world: World): Promise<void> {
  const stored = new Map<Machine, ReadonlySet<string> | undefined>();
  for (const machine of world.members) stored.set(machine, await machine.storedKeys(RESTING_PATTERN));
  for (const key of restingKeys) {
    const lacking = (await ownersOf(world, world.members[0]!, key))?.find((owner) => !stored.get(owner)?.has(key));
    if (lacking !== undefined) return world.report("incomplete-replica", `${lacking} is ready, and lacks ${key}`);
  }
}

/** In a settled cluster, each node accepts only the current password, and sends the keyspace events that are set. */
export async function checkSettings(world: World): Promise<void> {
  for (const machine of world.members) {
    for (const password of world.revokedPasswords) {
      using client = await machine.connect(password);
      if (client !== undefined) world.report("wrong-password", `${machine} accepts the revoked ${password}`);
    }
    using client = await machine.connect();
    if (client === undefined) return world.report("wrong-password", `${machine} refuses the current password`);
    if (world.keyspaceEvents === undefined) continue;
    const setting = describeReply(await client.call("CONFIG", "GET", "notify-keyspace-events"));
    if (setting !== `notify-keyspace-events,${world.keyspaceEvents}`) {
      return world.report("lost-setting", `${machine} has "${setting}"; expected ${world.keyspaceEvents}`);
    }
  }
  if (world.keyspaceEvents !== undefined) await checkEvents(world, world.members[0]!);
}

async function checkEvents(world: World, machine: Machine): Promise<void> {
  using subscriber = await machine.connect();
  using writer = await machine.connect();
  await subscriber?.call("SUBSCRIBE", "__keyevent@0__:expired");
  await writer?.pipeline(Array.from({ length: EXPIRING_KEYS }, (_, i) => ["SET", `expiring:${i}`, "1", "PX", "500"]));
  const count = (await subscriber?.receive(EXPIRING_KEYS))?.length ?? 0;
  if (count === EXPIRING_KEYS) return;
  world.report("lost-setting", `a subscriber at ${machine} got ${count} of ${EXPIRING_KEYS} keyspace events`);
}
