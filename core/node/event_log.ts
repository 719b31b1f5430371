/**
 * The recent events of the cluster. Each node *observes* changes of the members itself, by comparing snapshots once a
 * second. Other events are *recorded* by the node that knows their cause, which sends them to all peers. A peer that
 * connects gets all recorded events, so they outlive their node, and reach one that was down.
 */
import type { ClusterEvent } from "../reports/admin_bodies.ts";
import { amount } from "../lib/amounts.ts";
import type { ReplicaSetReport } from "../frontend/node_view.ts";
import type { Topology } from "../ring/topology.ts";
import type { Clock } from "../system/clock.ts";
import { addressOf } from "../system/transport.ts";
import type { Peer } from "../net/peer.ts";
import type { Replication } from "../replication/replication.ts";
import type { EventRecorder, RecordedType } from "../reports/insight.ts";
import type { Logger } from "../system/logger.ts";
import { causeOfElection, type FormerPrimary } from "./insight/elections.ts";
import { type SharedEvent, writeMessage } from "./insight/messages.ts";

const PERIOD_MS = 1_000;
const EVENTS_MAX = 200;
const TEXT_LENGTH_MAX = 500;
/** An older event that arrives from a peer is history, and isn't logged. */
const NEWS_MS = 30_000;

export interface RingSnapshot {
  /** The nodes that own keys, by address. */
  readonly nodes: ReadonlyMap<string, { readonly place: string; readonly isDown: boolean }>;
  /** The last known primary of each shard, by the addresses of its replicas. */
  readonly primaries: ReadonlyMap<string, string | undefined>;
}

interface LoggedNode {
  readonly clock: Clock;
  readonly topology: Topology;
  readonly logger: Logger;
  readonly startedAt: number;
  readonly logs: Pick<Replication, "report" | "status" | "routing">;
  readonly peers: { list(): readonly Peer[]; find(address: string): Peer | undefined };
  readonly workers: { readonly number: number; has(address: string): boolean } | undefined;
  readonly datacenters: { isCutOff(address: string): boolean };
  readonly states: { of(address: string): string };
}

export function changesBetween(before: RingSnapshot, after: RingSnapshot): Omit<ClusterEvent, "time">[] {
  const events: Omit<ClusterEvent, "time">[] = [];
  for (const [node, { place }] of before.nodes) {
    if (!after.nodes.has(node)) events.push({ type: "left", node, text: `left ${place}` });
  }
  for (const [node, { place, isDown }] of after.nodes) {
    const former = before.nodes.get(node);
    if (former === undefined) events.push({ type: "joined", node, text: `joined ${place}` });
    if (isDown === (former?.isDown ?? false)) continue;
    events.push(isDown ? { type: "down", node, text: "went down" } : { type: "up", node, text: "came back" });
  }
  const elected = [...after.primaries].flatMap(([set, node]) => node === before.primaries.get(set) ? [] : node ?? []);
  for (const [node, { length }] of Map.groupBy(elected, (node) => node)) {
    events.push({ type: "primary", node, text: `became the primary of ${amount(length, "shard")}` });
  }
  return events;
}

/** Sorts events, newest first, and drops the oldest of the most frequent type, so that a flood hides no other type. */
export function retained<Event extends ClusterEvent>(events: readonly Event[], countMax: number): Event[] {
  // Events of the same moment arrive in any order, and all nodes must show them alike.
  const originOf = (event: Event) => "id" in event ? event.node : "";
  const sorted = events.toSorted((a, b) => b.time - a.time || originOf(a).localeCompare(originOf(b), "en"));
  const types = [...Map.groupBy(sorted, ({ type }) => type).values()];
  const dropped = new Set<Event>();
  while (sorted.length - dropped.size > countMax) {
    dropped.add(types.reduce((a, b) => b.length > a.length ? b : a).pop()!);
  }
  return sorted.filter((event) => !dropped.has(event));
}

export class EventLog implements EventRecorder {
  readonly #node: LoggedNode;
  /** Newest first. Only recorded events have an id. */
  #events: readonly (ClusterEvent | SharedEvent)[] = [];
  /** This node's events since the last update. */
  readonly #unsent = new Set<SharedEvent>();
  /** The peers that may lack earlier events. */
  readonly #outdated = new WeakSet<Peer>();
  readonly #seenVictories = new WeakSet<object>();
  #nextId = 0;
  #last: RingSnapshot | undefined;
  #dueAt = -Infinity;

  constructor(node: LoggedNode) {
    this.#node = node;
  }

  /** The events, newest first. */
  get events(): ClusterEvent[] {
    return this.#events.map(({ time, type, node, text }) => ({ time, type, node, text }));
  }

  /** `time` is wall-clock ms. An event that repeats within one update is recorded once. */
  record(type: RecordedType, what: string, client?: string, time: number = this.#node.clock.wall()): void {
    const node = addressOf(this.#node.topology.local);
    const by = client === undefined ? "" : ` (by ${client.slice(0, TEXT_LENGTH_MAX)})`;
    const text = what.slice(0, TEXT_LENGTH_MAX) + by;
    const similar = [...this.#unsent].filter((event) => event.type === type);
    if (similar.length >= EVENTS_MAX || similar.at(-1)?.text === text) return;
    const event = { id: `${node} ${time} ${this.#nextId++}`, time: Math.round(time), type, node, text };
    this.#unsent.add(event);
    this.#add([event]);
    this.#log(event);
  }

  receive(events: readonly SharedEvent[]): void {
    const { workers, clock, startedAt } = this.#node;
    const known = new Set(this.#recorded.map(({ id }) => id));
    const added = events.filter(({ id }) => !known.has(id));
    this.#add(added);
    // The workers of a machine share one log.
    if ((workers?.number ?? 1) > 1) return;
    const since = Math.max(startedAt, clock.wall() - NEWS_MS);
    for (const event of added.toReversed()) if (event.time >= since && !workers?.has(event.node)) this.#log(event);
  }
  onConnected(peer: Peer): void {
    this.#outdated.add(peer);
  }

  /** To be called a few times per second. */
  update(now: number): void {
    const isDue = now >= this.#dueAt;
    this.#recordElections();
    if (isDue || this.#unsent.size > 0) this.#send();
    if (!isDue) return;
    this.#dueAt = now + PERIOD_MS;
    const snapshot = this.#read();
    // A winner records its own election.
    const changes = changesBetween(this.#last ?? snapshot, snapshot).reverse().filter(({ type }) => type !== "primary");
    this.#last = snapshot;
    if (changes.length === 0) return;
    const time = Math.round(this.#node.clock.wall());
    this.#add(changes.map((change) => ({ time, ...change })));
  }

  get #recorded(): SharedEvent[] {
    return this.#events.filter((event) => "id" in event);
  }
  #add(events: readonly ClusterEvent[]): void {
    this.#events = retained([...events, ...this.#events], EVENTS_MAX);
  }
  #log({ type, node, text }: ClusterEvent): void {
    const fields = { category: "events", type, node, event: text };
    // Repeated lines are summarized by their template, so each type has its own.
    this.#node.logger.notice(`${type === "primary" ? "election" : type}: {node} {event}`, fields);
  }
  #send(): void {
    const news = [...this.#unsent].reverse();
    this.#unsent.clear();
    for (const peer of this.#node.peers.list()) {
      if (!peer.up || peer.report === undefined) this.#outdated.add(peer);
      else {
        const events = this.#outdated.delete(peer) ? this.#recorded : news;
        if (events.length > 0 && !peer.sendInsight(writeMessage({ type: "events", events }))) this.#outdated.add(peer);
      }
    }
  }

  #recordElections(): void {
    const texts: string[] = [];
    for (const { election: { victory }, log, replicaSet, peers } of this.#node.logs.status.replicas) {
      // A winner begins its epoch only when its datastore has answered.
      if (victory === undefined || this.#seenVictories.has(victory) || log.epoch.epoch < victory.epoch) continue;
      this.#seenVictories.add(victory);
      if (peers.length === 0) continue;
      const cause = causeOfElection(victory.kind, this.#formerPrimaryOf(replicaSet.id));
      texts.push(`${log.epoch.isDegraded ? ", without a majority" : ""}: ${cause}`);
    }
    if (texts.length === 0) return;
    for (const [text, { length }] of Map.groupBy(texts, (text) => text)) {
      this.record("primary", `became the primary of ${amount(length, "shard")}${text}`);
    }
  }
  #formerPrimaryOf(log: number): FormerPrimary | undefined {
    const { logs, peers } = this.#node;
    const set = logs.report()?.replicaSets.find(({ replicaSet }) => logs.routing.ids[replicaSet] === log);
    const address = set && this.#last?.primaries.get(this.#nameOf(set.replicas));
    const peer = address === undefined ? undefined : peers.find(address);
    if (peer === undefined) return undefined;
    const { memory, disk } = peer.report?.capacity ?? {};
    const isFull = memory?.isFull === true || disk?.isFull === true;
    return { address: peer.name, state: peer.state, fault: logs.status.faults.get(peer.name), isFull };
  }

  #nameOf(replicas: ReplicaSetReport["replicas"]): string {
    return replicas.map(({ node }) => addressOf(this.#node.topology.nodes[node]!)).sort().join();
  }
  #read(): RingSnapshot {
    const { topology, logs, datacenters, states } = this.#node;
    const addresses = topology.nodes.map(addressOf);
    const nodes = topology.owners.map(({ index, datacenter, rack }) => {
      const address = addresses[index]!;
      const isDown = states.of(address) === "DOWN" || datacenters.isCutOff(address);
      return [address, { place: `${datacenter}/${rack}`, isDown }] as const;
    });
    const primaries = logs.report()?.replicaSets.map(({ primary, replicas }) => {
      const set = this.#nameOf(replicas);
      return [set, primary === undefined ? this.#last?.primaries.get(set) : addresses[primary]] as const;
    });
    return { nodes: new Map(nodes), primaries: new Map(primaries) };
  }
}
