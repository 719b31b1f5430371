/** Makes the requests of a client wait for earlier ones that they could overtake (pending_order.ts). */
import { Consistency } from "../pipeline/consistency.ts";
import { ANY_OWNER, hashKey, type PendingOrder, type RouteOrder } from "../pipeline/pending_order.ts";
import type { Failure } from "../pipeline/reply.ts";
import type { Protocol } from "../frontend/protocol.ts";
import type { ReplyQueue } from "../frontend/reply_queue.ts";
import { Access, KeyList, type Request, Routing, Scope, Span } from "../pipeline/request.ts";
import type { Client } from "../frontend/request_sink.ts";
import { canDefer } from "./atomic/deferred_writes.ts";
import type { ClusterView } from "./cluster_view.ts";
import { Action, Plan, type Planner, readsRack } from "./planner.ts";
import type { PubSub } from "../pubsub/pubsub.ts";

/** True for a read that any replica may answer. All other requests for a log run in the order they are sent. */
export function isOutOfOrder({ command, followsWrite }: Request, level: Consistency): boolean {
  // A read after a write by the same client must see that write, so it goes to the primary too.
  return level === Consistency.One && command.access === Access.Read && !followsWrite &&
    command.readsAtPrimary !== true;
}

/** A script can use keys that it doesn't name, and a transaction can contain one. */
function mayUseAnyKey({ command }: Request): boolean {
  return command.scripts !== undefined || command.byPrimary === "transaction";
}

/** True for a read that names its keys, and leaves no entry in a log. */
function isPlainRead({ command: { access, routing, scripts, byPrimary }, isRecorded }: Request): boolean {
  return access === Access.Read && routing !== Routing.AllNodes && scripts === undefined && byPrimary === undefined &&
    !isRecorded;
}

/** Learns which keys the pipelines of clients combine. */
export interface PipelineSampler {
  /** Called with each write, borrowed. `order` is that of its client. */
  onWrite(request: Request, order: PendingOrder): void;
}

type OrderedClient = Pick<Client, "replies" | "session" | "watchedKeys">;

/** What the order needs of its node. */
export interface OrderingNode {
  readonly sampler?: PipelineSampler | undefined;
  readonly pubsub?: Pick<PubSub, "hasKeyspaceEvents" | "intake"> & { isSubscriber(client: object): boolean };
  /** Undefined while no key has a home. */
  homes?(): { routeOf(request: Request, client: OrderedClient): string | undefined | Failure } | undefined;
}

export class RequestOrder {
  readonly #protocol: Protocol;
  readonly #planner: Planner;
  readonly #node: OrderingNode;
  readonly #keys = new KeyList();
  readonly #plan = new Plan();

  constructor(protocol: Protocol, planner: Planner, node: OrderingNode = {}) {
    this.#node = node;
    this.#protocol = protocol;
    this.#planner = planner;
  }

  /** True if the request must wait for the client's earlier requests, because it could overtake them. */
  mustWait(request: Request, client: OrderedClient, cluster: ClusterView): boolean {
    const { replies: { order }, session } = client;
    const { command } = request;
    // This queue sends all its requests to one datacenter.
    if (order.tries !== undefined && this.#routeOf(request, client) !== order.current) return true;
    if (order.isExclusive && order.hasRequest) return order.tries?.accepts(request) !== true;
    if (command.publishesTo !== undefined) return this.#waitsToPublish(request, client);
    if (order.hasQueuedMessage && order.hasWrite && this.#waitsToExecute(request, client, cluster)) return true;
    // The client's own subscriptions must stay as they are until its messages are sent, also those of writes.
    if (command.subscribes && order.hasWrite) return true;
    if (order.hasHeld && command.routing === Routing.Local && this.#node.pubsub?.isSubscriber(client)) return true;
    if (order.hasDeferred) {
      if (!canDefer(request) || this.#routeOf(request, client).deferred?.accepts(request) === false) return true;
    }
    if (cluster.partitioned && this.#waitsForAtomicity(request, client, cluster)) return true;
    if (this.#planner.isStrict && cluster.partitioned && order.hasWrite) {
      if (session.localOnly) return true;
      if (command.access === Access.Write && this.#overtakesWrite(request, client, cluster)) return true;
    }
    // A blocking request isn't batched, so it would overtake requests that a primary has refused.
    if (command.byPrimary === "block" && cluster.logs.length > 0 && !session.localOnly) return true;
    // The locks of a request with undeclared keys can overtake requests that wait at a primary.
    const mayRunAtCoordinator = command.routing === Routing.AllNodes
      ? session.localOnly
      : command.routing !== Routing.Owner;
    if (
      (mayRunAtCoordinator || (command.namesDatabases && command.routing === Routing.Owner)) &&
      order.hasRequest && this.#planner.runsAtCoordinator(request, cluster)
    ) return true;
    if (order.hasMessage && command.access === Access.Write && this.#waitsForMessage(request, order)) return true;
    if (command.scripts === "run" && order.hasWrite && (!session.localOnly || !this.#ordersDatacenters)) {
      if (this.#mayPassWrite(request, client, cluster) && this.#isPublishingScript(request)) return true;
    }
    // Commands inside a transaction needn't wait: EXEC runs them, after all earlier requests.
    if (command.spans !== undefined && !session.localOnly) {
      if (command.spans === Span.Nodes) return cluster.topology.nodes.length > 1;
      if (readsRack(command, cluster)) return order.hasWrite;
    }
    if (command.access !== Access.Write || !order.hasRead || !this.#usesKeyOfRead(request, order)) return false;
    order.noteWait();
    return true;
  }
  /** The client's order for the datacenter that runs the request. One that fails counts as local. */
  #routeOf(request: Request, client: OrderedClient): RouteOrder {
    const { order } = client.replies;
    const homes = this.#node.homes?.();
    if (homes === undefined) return order.current;
    const route = homes.routeOf(request, client);
    return order.routeTo(typeof route === "string" ? route : undefined);
  }
  get #ordersDatacenters(): boolean {
    return this.#node.pubsub?.intake?.ordersDatacenters === true;
  }
  /** Usually, a message is held instead (held_messages.ts). Inside a transaction, it or the EXEC waits. */
  #waitsToPublish({ start, end }: Request, { replies: { order }, session }: OrderedClient): boolean {
    if (!session.localOnly) return order.hasWrite && !order.canHold(end - start);
    return (order.hasWrite || order.hasMessage) && !this.#ordersDatacenters;
  }
  /** Only at its end is it known where a transaction runs. Its messages run there too, if it writes. */
  #waitsToExecute(request: Request, client: OrderedClient, cluster: ClusterView): boolean {
    const executed = this.#executedBy(request, client);
    if (executed === undefined) return false;
    return executed.command.access !== Access.Write || client.replies.order.hasHeld ||
      this.#mayPassWrite(request, client, cluster);
  }
  #executedBy(request: Request, { session }: Pick<Client, "session">): Request | undefined {
    return session.localOnly ? this.#protocol.transactions?.executedBy(request, session) : undefined;
  }
  /** Only writes to the same owner in the same datacenter stay in order. */
  #mayPassWrite(write: Request, client: OrderedClient, { partitioned }: ClusterView): boolean {
    return partitioned || client.replies.order.writesBesides(this.#routeOf(write, client).name);
  }
  /** The rules of `atomic_commands`. */
  #waitsForAtomicity(request: Request, client: OrderedClient, cluster: ClusterView): boolean {
    const { replies: { order }, session } = client;
    const { routing, access } = request.command;
    if (routing === Routing.Split && request.argCount > 2 && this.#planner.isAtomic(request, session)) {
      this.#planner.plan(request, session, cluster, this.#plan);
      if (this.#plan.action === Action.Lock) {
        return order.hasRequest || order.hasMessage && this.#waitsForMessage(request, order);
      }
      if (this.#plan.action === Action.Validate) return order.repeatsRead;
    }
    if (access === Access.Write && this.#planner.isAtomic(request, session)) {
      if (this.#overtakesWrite(request, client, cluster)) return true;
    }
    if (!order.hasValidatedRead || access === Access.None) return false;
    return (access === Access.Write && this.#planner.isStrict) || this.#usesKeyOfRead(request, order);
  }
  /** True if a write must wait for one at another owner, and can't be deferred instead. */
  #overtakesWrite(write: Request, client: OrderedClient, cluster: ClusterView): boolean {
    const { replies: { order }, session } = client;
    const isDeferred = !session.localOnly && canDefer(write) && this.#planner.isAtomic(write, session);
    return !isDeferred && order.hasWrite && this.#routeOf(write, client).writesElsewhere(this.#ownerOf(write, cluster));
  }
  /** With several datacenters, a message can take long, so the write only waits until it is sent (`#precede`). */
  #waitsForMessage(write: Request, order: PendingOrder): boolean {
    const publishes = this.#isPublishingScript(write);
    if (!publishes && this.#node.pubsub?.hasKeyspaceEvents !== true) return false;
    if (!this.#ordersDatacenters) return true;
    // A keyspace event isn't worth a wait for another datacenter.
    return order.hasHeld && (publishes || !order.writesBesides(undefined));
  }
  #isPublishingScript(request: Request): boolean {
    return request.command.scripts === "run" && this.#protocol.pubsub!.mayPublish(request);
  }
  /** Names the dependencies of the messages that a request may put into a log. */
  #precede(request: Request, client: Pick<Client, "replies" | "session">): void {
    const { replies: { order }, session } = client;
    const { pubsub } = this.#node;
    const { access, scripts, publishesTo } = request.command;
    const raisesEvents = access === Access.Write && order.hasMessage && pubsub?.hasKeyspaceEvents === true;
    if (!raisesEvents && !order.hasQueuedMessage && (scripts ?? publishesTo) === undefined) return;
    if (!this.#ordersDatacenters) return;
    const publishes = this.#isPublishingScript(request);
    const isQueued = session.localOnly && this.#executedBy(request, client) === undefined;
    const hasOwnMessages = !isQueued && (publishes || (session.localOnly && order.hasQueuedMessage));
    order.hasQueuedMessage = isQueued && (order.hasQueuedMessage || publishes || publishesTo !== undefined);
    if (hasOwnMessages || raisesEvents) pubsub!.intake!.precedeWrite(hasOwnMessages);
  }
  #usesKeyOfRead(request: Request, order: PendingOrder): boolean {
    if (mayUseAnyKey(request)) return true;
    const { bytes, command: { routing }, keyArg } = request;
    if (routing === Routing.Owner) return order.reads(hashKey(bytes, request.argStart(keyArg), request.argEnd(keyArg)));
    const keys = this.#findKeys(request);
    if (keys === undefined) return true;
    for (let i = 0; i < keys.count; i++) {
      const arg = keys.args[i]!;
      if (order.reads(hashKey(bytes, request.argStart(arg), request.argEnd(arg)))) return true;
    }
    return false;
  }
  /** `ANY_OWNER` unless all keys have the same shard. */
  #ownerOf(request: Request, cluster: ClusterView): number {
    const ownerOf = (arg: number) => this.#planner.replicaSetOf(request, arg, cluster).id;
    if (request.command.routing === Routing.Owner) return ownerOf(request.keyArg);
    const keys = this.#findKeys(request);
    const owners = new Set(keys && Array.from(keys.args.subarray(0, keys.count), ownerOf));
    return owners.size === 1 ? [...owners][0]! : ANY_OWNER;
  }
  /** Returns undefined if the request may concern any key. */
  #findKeys(request: Request): KeyList | undefined {
    if (request.command.routing === Routing.AllNodes) return undefined;
    const keys = this.#keys;
    keys.clear();
    this.#protocol.findKeys(request, keys);
    return keys.count > 0 && keys.complete ? keys : undefined;
  }

  /** To be called before a request is added to the replies. `isRemote`: its keys have another home. */
  begin(request: Request, client: Pick<Client, "replies" | "session">, cluster: ClusterView, isRemote = false): void {
    const { replies: { order }, session } = client;
    const isWrite = request.command.access === Access.Write;
    if (cluster.logs.length > 0) {
      request.followsWrite = order.hasWrite || (cluster.readsAtPrimaries !== undefined && !isRemote);
      request.isRecorded = order.records(isWrite);
      request.precedence = order.begin(isPlainRead(request));
      if (cluster.topology.remoteRacks.length > 0) this.#precede(request, client);
    }
    if (!isWrite) return;
    if (request.scope === Scope.Ring) this.#node.sampler?.onWrite(request, order);
    // In a transaction, EXEC is the write.
    if (!session.localOnly) order.beginWrite();
  }

  /** To be called after a request was sent: remembers a request that later writes could overtake. */
  sent(request: Request, { action, level, awaitsLatest }: Plan, replies: ReplyQueue, number: number): void {
    if (action === Action.Latest || (action === Action.Scan && awaitsLatest)) {
      return this.sentToRack(replies, number);
    }
    if (action !== Action.Log && action !== Action.EachLog && action !== Action.Validate) return;
    if ((request.isRecorded && !isOutOfOrder(request, level)) || !replies.isUnanswered(number)) return;
    const { order } = replies;
    if (mayUseAnyKey(request)) return order.addReadOfAll(number);
    const { bytes, command: { routing }, keyArg } = request;
    if (routing === Routing.Owner) {
      return order.addRead(number, hashKey(bytes, request.argStart(keyArg), request.argEnd(keyArg)));
    }
    const keys = this.#findKeys(request);
    if (keys === undefined) return order.addReadOfAll(number);
    for (let i = 0; i < keys.count; i++) {
      const arg = keys.args[i]!;
      order.addRead(number, hashKey(bytes, request.argStart(arg), request.argEnd(arg)));
    }
  }
  /** Notes that a read of all keys was sent to the nodes of a rack. */
  sentToRack(replies: ReplyQueue, number: number): void {
    if (replies.isUnanswered(number)) replies.order.addReadOfAll(number);
  }
}
