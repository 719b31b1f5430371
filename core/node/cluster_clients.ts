/**
 * Redis Cluster clients (option redis_cluster): their slot map, and the requests that are handled differently for them.
 *
 * Nothing that such a client sends distinguishes it from a standalone client: most libraries read the map over a
 * connection of its own. So the map advertises dedicated ports, and only requests that arrive there are treated
 * differently:
 *
 *     another node would save a hop   MOVED, which makes the client read the map again
 *     DBSIZE, KEYS, SCAN              this node's share of the keys, because the client asks every master
 *     PUBSUB NUMSUB and the like      this node's clients, because the client adds up the replies of all nodes
 */
import { createHash } from "node:crypto";
import { Consistency } from "../pipeline/consistency.ts";
import { ByteWriter } from "../lib/bytes.ts";
import type { LogReport, NodeView } from "../frontend/node_view.ts";
import { locationOf } from "../replication/cluster/locations.ts";
import { type Failure, Reply, ReplyKind } from "../pipeline/reply.ts";
import { Access, KeyList, type Request, Routing, Scope } from "../pipeline/request.ts";
import type { Client, Permit, RequestSink } from "../frontend/request_sink.ts";
import { tokenOfSlot } from "../ring/hash/redis_slots.ts";
import type { Partitioner } from "../ring/partitioner.ts";
import type { ReplicaSet } from "../ring/replica_set.ts";
import { buildSlotMap, type SlotMap } from "../ring/slot_map.ts";
import type { Topology, TopologyNode } from "../ring/topology.ts";
import {
  type ClusterClientsView,
  REPEATED,
  type SlotCodec,
  type SlotNode,
  slotOfKey,
  type SlotView,
} from "../pipeline/slots.ts";
import { addressOf } from "../system/transport.ts";
import type { ClientAddresses, ClientEnd } from "./client_addresses.ts";
import type { PeersNode } from "./peers.ts";

/**
 * No client is redirected for this time after the map has changed. Until then other nodes may have the old one, and
 * would send the client back.
 */
const SETTLE_MS = 1_000;

/** The index of this node in its topology. */
const SELF = 0;

/** The map for clients with TLS, or for those without. A node may have a port for only one of them. */
interface CurrentMap extends SlotMap {
  readonly topology: Topology;
  /** The node index of each primary, by `ReplicaSet.id`; empty without replication logs. */
  readonly primaries: ReadonlyMap<number, number>;
  /** When the map last changed, in monotonic ms. */
  readonly changedAt: number;
}

/** The parts of a node that `ClusterClients` uses. */
type ClusterNode = Pick<NodeView, "levels"> & PeersNode & {
  readonly clientAddresses: ClientAddresses;
  readonly coordinator: RequestSink;
  readonly partitioner: Partitioner;
  readonly logs: { report(): LogReport | undefined };
};

export class ClusterClients implements ClusterClientsView, RequestSink {
  readonly #node: ClusterNode;
  readonly #codec: SlotCodec;
  /** The slot maps for plaintext and TLS clients; undefined until a client needs them. */
  readonly #maps: (CurrentMap | undefined)[] = [undefined, undefined];
  readonly #ends = new WeakMap<Client, ClientEnd>();
  readonly #keys = new KeyList();

  constructor(node: ClusterNode, codec: SlotCodec) {
    this.#node = node;
    this.#codec = codec;
  }

  /** To be called a few times per second. */
  update(): void {
    for (const usesTls of [false, true]) if (this.#maps[Number(usesTls)] !== undefined) this.#refresh(usesTls);
  }

  #refresh(usesTls: boolean): CurrentMap {
    const { topology, clientAddresses, logs, options, clock } = this.#node;
    const end = { host: undefined, usesTls };
    const hasPort = topology.nodes.filter((node) => clientAddresses.addressOf(node, end, "cluster") !== undefined);
    const ready = new Set(hasPort.filter((node) => clientAddresses.isReady(node)).map(({ index }) => index));
    if (ready.size === 0 && clientAddresses.isLastResort && hasPort.includes(topology.local)) ready.add(SELF);
    const primaries = new Map<number, number>();
    for (const { replicaSet, primary } of logs.report()?.replicaSets ?? []) {
      const isLocal = primary !== undefined && topology.nodes[primary]!.datacenter === topology.local.datacenter;
      if (isLocal) primaries.set(replicaSet, primary);
    }
    const isBySlots = options.hash === "redis_slots";
    const map = buildSlotMap({ topology, isBySlots, ready, primaryOf: ({ id }) => primaries.get(id) });
    const last = this.#maps[Number(usesTls)];
    const isSame = last?.topology === topology && last.masters.join() === map.masters.join();
    return this.#maps[Number(usesTls)] = {
      ...map,
      topology,
      primaries,
      changedAt: isSame ? last.changedAt : clock.now(),
    };
  }

  describe(local: string): SlotView {
    const { clientAddresses } = this.#node;
    const end = clientAddresses.endOf(local);
    const { topology, nodes: indexes, ranges } = this.#refresh(end.usesTls);
    const nodes = new Map<number, SlotNode>();
    for (const index of indexes.includes(SELF) ? indexes : [...indexes, SELF]) {
      const node = topology.nodes[index]!;
      nodes.set(index, {
        id: idOf(node),
        // Only this node can have no address, if its clients use a unix socket.
        address: clientAddresses.addressOf(node, end, "cluster") ?? { host: "", port: 0 },
        peerPort: node.port,
        isSelf: index === SELF,
      });
    }
    const nodeAt = (index: number) => nodes.get(index)!;
    return {
      id: nodeAt(SELF).id,
      usesTls: end.usesTls,
      nodes: [...nodes.values()],
      ranges: ranges.map((range) => ({ ...range, master: nodeAt(range.master), replicas: range.replicas.map(nodeAt) })),
    };
  }

  isOwnPort(local: string): boolean {
    return this.#node.clientAddresses.endOf(local).kind === "cluster";
  }

  links(): { readonly id: string; readonly unsentBytes: number }[] {
    const { topology, peers } = this.#node;
    return topology.nodes.slice(1).flatMap((node) => {
      const peer = peers.find(addressOf(node));
      return peer?.up ? [{ id: idOf(node), unsentBytes: peer.pool.queues().in_queue_bytes }] : [];
    });
  }

  mustWait(request: Request, client: Client): boolean {
    return this.#node.coordinator.mustWait(request, client);
  }
  awaitsPeers(request: Request, client: Client): boolean {
    return this.#node.coordinator.awaitsPeers?.(request, client) === true;
  }
  awaitsDatacenters(request: Request, client: Client, isFollowed: boolean): boolean | Failure {
    return this.#node.coordinator.awaitsDatacenters?.(request, client, isFollowed) ?? false;
  }
  get homes(): unknown {
    return this.#node.coordinator.homes;
  }
  awaitsHomes(request: Request, client: Client, isFollowed: boolean): boolean | Failure {
    return this.#node.coordinator.awaitsHomes?.(request, client, isFollowed) ?? false;
  }
  awaitsTurn(request: Request, client: Client): boolean | Failure | Permit {
    const permit = this.#node.coordinator.awaitsTurn?.(request, client) ?? false;
    if (typeof permit === "boolean" || !("submit" in permit)) return permit;
    return { submit: (request) => permit.submit(this.#asRepeated(request, client) ?? request) };
  }
  fail(request: Request, client: Client, failure: Failure): void {
    this.#node.coordinator.fail!(request, client, failure);
  }

  submit(request: Request, client: Client): void {
    const { command } = request;
    if (command.routing === Routing.AllNodes) return this.#submitShare(request, client);
    if (
      command.routing === Routing.Subscribers && this.#codec.isAddedUp(command) && this.#mapFor(client) !== undefined
    ) {
      return this.#node.coordinator.submit(Object.assign(request.copy(), { scope: Scope.Share }), client);
    }
    // Libraries retry a single command, but surface the errors of a pipeline, or retry it in another order.
    const isAlone = command.access !== Access.None && client.isRequestAlone === true;
    if (!isAlone || !this.#redirect(request, client)) this.#node.coordinator.submit(request, client);
  }

  /** Returns undefined for a standalone client, and for one whose commands are queued or refused. */
  #mapFor(client: Client): CurrentMap | undefined {
    const { kind, usesTls } = this.#endOf(client);
    if (kind !== "cluster" || client.session.localOnly) return undefined;
    const map = this.#maps[Number(usesTls)];
    return map?.topology === this.#node.topology ? map : this.#refresh(usesTls);
  }
  #endOf(client: Client): ClientEnd {
    let end = this.#ends.get(client);
    if (end === undefined) this.#ends.set(client, end = this.#node.clientAddresses.endOf(client.local));
    return end;
  }

  /**
   * Submits a request for all keys so that the replies of all masters together cover each key once. If nodes don't
   * store the keys of their slots, the first master answers for all keys.
   */
  #submitShare(request: Request, client: Client): void {
    const { coordinator } = this.#node;
    const repeated = this.#asRepeated(request, client);
    if (repeated !== undefined) return coordinator.submit(repeated, client);
    const empty = this.#codec.emptyReplyOf(request.command);
    const map = empty && this.#mapFor(client);
    if (map === undefined) return coordinator.submit(request, client);
    if (map.isAligned) {
      // With a single shard, the share of each node is all keys.
      if (map.topology.replicaSets.sole !== undefined) return coordinator.submit(request, client);
      return coordinator.submit(Object.assign(request.copy(), { scope: Scope.Share }), client);
    }
    if ((map.ranges[0]?.master ?? SELF) === SELF) return coordinator.submit(request, client);
    client.replies.onReply(client.replies.push(request.quiet), Reply.of(empty!));
  }

  /** Marks a request that its client sends to every master, and that only the first one can execute. */
  #asRepeated(request: Request, client: Client): Request | undefined {
    const isRepeated = request.quiet === 0 && this.#codec.isRepeated(request.command);
    return isRepeated && this.#mapFor(client) ? Object.assign(request.copy(), { quiet: REPEATED }) : undefined;
  }

  /** Replies with MOVED if that saves the client a hop. Returns false if it doesn't. */
  #redirect(request: Request, client: Client): boolean {
    // The client wouldn't see the error, or would lose the keys that it watches.
    if (request.quiet !== 0 || request.command.byPrimary === "watch" || client.watchedKeys !== undefined) return false;
    const map = this.#mapFor(client);
    if (map === undefined || map.masters.length === 0) return false;
    const slot = this.#slotOf(request);
    if (slot < 0) return false;
    const replicaSet = map.topology.replicaSetOf(tokenOfSlot(slot));
    const master = map.masters[replicaSet.id]!;
    if (master === SELF || !this.#savesHop(request, client, replicaSet, map)) return false;
    const { clientAddresses, clock } = this.#node;
    const node = map.topology.nodes[master]!;
    if (clock.now() - map.changedAt < SETTLE_MS || !clientAddresses.isReady(node)) return false;
    const address = clientAddresses.addressOf(node, this.#endOf(client), "cluster");
    if (address === undefined) return false;
    const out = new ByteWriter(64);
    this.#codec.writeMoved(slot, address, out);
    client.replies.onReply(client.replies.push(), Reply.of(out, ReplyKind.Error));
    return true;
  }

  /** Returns the slot of all keys of the request; -1 if they have several, or aren't routed by their slot. */
  #slotOf(request: Request): number {
    const { partitioner, parts: { protocol } } = this.#node;
    const keys = this.#keys;
    keys.clear();
    if (request.command.routing === Routing.Owner) keys.add(request.keyArg);
    else protocol.findKeys(request, keys);
    let slot = -1;
    for (let i = 0; i < keys.count; i++) {
      const start = request.argStart(keys.args[i]!);
      const end = request.argEnd(keys.args[i]!);
      const own = slotOfKey(request.bytes, start, end);
      // A prefix or a database can place a key elsewhere.
      if (
        i > 0 && own !== slot || partitioner.tokenOf(request.bytes, start, end, request.database) !== tokenOfSlot(own)
      ) return -1;
      slot = own;
    }
    return slot;
  }

  /** Whether the master of the shard, which is another node, runs the request with fewer hops. */
  #savesHop({ command }: Request, { session }: Client, { id, local }: ReplicaSet, map: CurrentMap): boolean {
    const master = map.masters[id]!;
    const isOwner = local.includes(SELF);
    if (command.access === Access.Read && command.byPrimary === undefined) {
      // The client would come back with its next read, as long as it takes this node for a replica.
      if (session.readsReplicas === true && (isOwner || !map.isAligned)) return false;
      if ((session.readConsistency ?? this.#node.levels.read) === Consistency.One) {
        return !isOwner && local.includes(master);
      }
    }
    return this.#node.logs.hasLogs ? map.primaries.get(id) === master : !isOwner && local.includes(master);
  }
}

function idOf(node: TopologyNode): string {
  return createHash("sha1").update(locationOf(node)).digest("hex");
}
