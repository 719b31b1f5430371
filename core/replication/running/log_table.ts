/** The running logs of a node by their ids, and the replicas that the node has of them. */
import { IdMap } from "../../lib/id_map.ts";
import type { DatastoreMemory } from "../../effects/replica_memory.ts";
import type { LogCoordinator } from "../requests/log_coordinator.ts";
import { MemoryKeeper } from "../replica/eviction/memory_keeper.ts";
import type { LogReplica } from "../replica/log_replica.ts";
import type { WaitingCommand } from "../requests/pending_request.ts";

const NONE: readonly LogCoordinator[] = [];

export class LogTable {
  /** The replicas of this node. */
  replicas: readonly LogReplica[] = [];
  /** Undefined if the datastore doesn't report its memory. */
  readonly keeper: MemoryKeeper | undefined;
  readonly #replicaSets = new IdMap<LogCoordinator>();
  /** For each log, the coordinators that send to other datacenters. Empty until keys can have homes. */
  readonly #remote = new IdMap<readonly LogCoordinator[]>();

  constructor(memory: DatastoreMemory | undefined) {
    this.keeper = memory && new MemoryKeeper(memory);
  }

  add(coordinator: LogCoordinator): void {
    this.#replicaSets.set(coordinator.replicaSet.id, coordinator);
  }
  addRemote(id: number, coordinators: readonly LogCoordinator[]): void {
    this.#remote.set(id, coordinators);
  }
  addReplica(replica: LogReplica): void {
    this.#setReplicas([...this.replicas, replica]);
  }
  /** Ends all logs except `ids`. Returns the requests that were blocked in the ended logs. */
  keep(ids: ReadonlySet<number>): WaitingCommand[] {
    const ending = [...this.withRemote()].filter(({ replicaSet }) => !ids.has(replicaSet.id));
    const waiting = ending.flatMap((coordinator) => coordinator.takeWaiting());
    for (const coordinator of ending) {
      coordinator.stop();
      coordinator.replica?.end();
      this.#replicaSets.delete(coordinator.replicaSet.id);
      this.#remote.delete(coordinator.replicaSet.id);
    }
    this.#setReplicas(this.replicas.filter(({ replicaSet }) => ids.has(replicaSet.id)));
    return waiting;
  }
  #setReplicas(replicas: readonly LogReplica[]): void {
    this.replicas = replicas;
    if (this.keeper !== undefined) this.keeper.shards = replicas.flatMap(({ memory }) => memory ?? []);
  }

  coordinators(): MapIterator<LogCoordinator> {
    return this.#replicaSets.values();
  }
  /** The coordinators for this datacenter and for the others. */
  withRemote(): IteratorObject<LogCoordinator> {
    if (this.#remote.size === 0) return this.coordinators();
    return [...this.coordinators(), ...[...this.#remote.values()].flat()].values();
  }
  /**
   * The object that routes a shard's requests to its primary, in this datacenter or in the one named `home`.
   * Undefined if the set has no log there.
   */
  coordinatorOf(replicaSet: number, home?: string): LogCoordinator | undefined {
    if (home === undefined) return this.#replicaSets.get(replicaSet);
    const remote = this.remoteOf(replicaSet);
    for (let i = 0; i < remote.length; i++) if (remote[i]!.home === home) return remote[i];
    return undefined;
  }
  remoteOf(replicaSet: number): readonly LogCoordinator[] {
    return this.#remote.get(replicaSet) ?? NONE;
  }
  /** The peer that is the primary of a shard; undefined if it is unknown or down. */
  primaryOf(replicaSet: number): number | undefined {
    return this.#replicaSets.get(replicaSet)?.known.live;
  }
  /** The longest time for which the datastore has left a replica without an answer, ms. */
  get datastoreSilence(): number {
    return this.replicas.reduce((silence, { datastore }) => Math.max(silence, datastore.silence), 0);
  }
  get isPrimary(): boolean {
    return this.replicas.some(({ isPrimary, log }) => isPrimary && !log.epoch.isDegraded);
  }
  leavesBehind(peer: number): boolean {
    return this.replicas.some(({ primary }) => primary.followers.isLeftBehind(peer));
  }
  /** This node has all keys of the shard. */
  isComplete(replicaSet: number): boolean {
    const replica = this.#replicaSets.get(replicaSet)?.replica;
    return replica !== undefined && !replica.node.isDatastoreDown && !replica.log.isCopying &&
      (replica.isPrimary || (replica.role.joinedEpoch >= 0 && replica.log.canVote));
  }
  get areComplete(): boolean {
    return this.replicas.every(({ replicaSet }) => this.isComplete(replicaSet.id));
  }
}
