/** The connections of the logs to all other nodes, and what each of these has announced. */
import type { Replica } from "../../replica.ts";
import { isSamePlace, type Place, type Topology, type TopologyNode } from "../../ring/topology.ts";
import { addressOf } from "../../system/transport.ts";
import type { RunningLogs } from "../running_logs.ts";
import type { LogHandshake, LogLinks, PeerLink, PeerObserver } from "../messages/log_links.ts";
import type { MapKeeper } from "../membership/map_keeper.ts";
import { ProtocolLevel } from "../messages/protocol_level.ts";
import type { Announcement } from "./log_mode.ts";
import { identityOf, locationOf } from "./locations.ts";
import type { LogReports } from "../reports/log_reports.ts";

/** A connection to another node (net/log_link.ts). */
export interface StartedLink extends PeerLink {
  start(): void;
  /** Ends the pause before the next attempt. */
  reconnectNow(): void;
  close(): Promise<void>;
}
export interface LinkOwner {
  sendHandshake(out: Parameters<LogLinks["sendHandshake"]>[0]): void;
  onOpen(): void;
  onRefused(): void;
}

export interface LogPeersParts {
  readonly links: LogLinks;
  readonly reports: LogReports;
  now(): number;
  /** The node is up. */
  isUp(node: TopologyNode): boolean;
  /** It is up, and not one of C Dynomite. */
  isReady(node: TopologyNode): boolean;
  /** It has said that it belongs to another cluster. */
  isForeign?(node: TopologyNode): boolean;
  /** Its reports show that it takes no part in handovers. */
  lacksHandover(node: TopologyNode): boolean;
  connect(address: LogHandshake["address"], owner: LinkOwner): StartedLink;
  /** The node has connected to this one, so requests should reach it, too. */
  onHandshake(address: LogHandshake["address"]): void;
  /** An operator has told another node that this one should leave. */
  onAskedToLeave(): void;
  /** A node has announced something. */
  onAnnouncement(): void;
  /** Undefined while there are no logs. */
  runningLogs(): RunningLogs | undefined;
}

/**
 * A node that is up for this long without an announcement takes no part in logs: it runs C Dynomite, or an older
 * version.
 */
const SILENCE_MS_MAX = 3_000;
/** The limit for a node that took part. It is more likely overloaded, frozen or cut off than replaced. */
const MEMBER_SILENCE_MS_MAX = 60_000;
/** A node that says that it will be silent counts as up for this long. */
const PAUSE_MS_MAX = 10_000;

export class LogPeers {
  readonly #parts: LogPeersParts;
  readonly #connections = new Map<number, { readonly link: StartedLink; readonly address: string }>();
  /** What each node said last, also if it is down now. */
  readonly #announcements = new Map<number, Announcement>();
  readonly #refusing = new Set<number>();
  /** Nodes that are up and have announced nothing, and since when. */
  readonly #silentSince = new Map<number, number>();
  /** Nodes that have sent a handshake, or that were in the ring when this process got its first logs. */
  readonly #members = new Set<number>();
  #hadLogs = false;
  readonly #datacenter: string;
  #nodes: readonly TopologyNode[] = [];
  /** Nodes that aren't in the ring, but use it: they have just started, or are leaving. */
  readonly #guests = new Map<number, LogHandshake["address"]>();

  /** `datacenter`: that of this node. */
  constructor(datacenter: string, parts: LogPeersParts) {
    this.#datacenter = datacenter;
    this.#parts = parts;
  }

  readonly numberOf = (node: Place): number => this.#parts.links.numberOf(identityOf(node));

  /** Names a peer in errors. */
  readonly describe = (peer: number): Pick<Replica, "name" | "rack"> => {
    const node = this.#nodes.find((node) => this.numberOf(node) === peer);
    if (node === undefined) return { name: "the datastore of this node" };
    const { rack, datacenter } = node;
    return { name: addressOf(node), rack: datacenter === this.#datacenter ? rack : `${datacenter}/${rack}` };
  };

  /** Connects to the nodes of these rings that have come up, and closes the connections to others. */
  update(topologies: readonly Topology[], isWanted: boolean): void {
    const nodes: TopologyNode[] = [];
    for (const { nodes: [self, ...others] } of topologies) {
      nodes.push(
        ...others.filter((node) => !nodes.some((other) => isSamePlace(node, other)) && !isSamePlace(node, self!)),
      );
    }
    // One that has just left still has to hear of it.
    for (const node of this.#nodes) {
      if (!nodes.some((other) => isSamePlace(node, other))) this.#guests.set(this.numberOf(node), node);
    }
    this.#nodes = nodes;
    const wanted = isWanted ? nodes.filter((node) => !this.#parts.isForeign?.(node)) : [];
    const numbers = new Set(wanted.map(this.numberOf));
    for (const guest of this.#guests.keys()) {
      if (numbers.has(guest) || this.#parts.links.handshakeOf(guest) === undefined) this.#guests.delete(guest);
      else if (isWanted) numbers.add(guest);
    }
    for (const number of this.#connections.keys()) if (!numbers.has(number)) this.#disconnect(number);
    if (isWanted) {
      for (const node of wanted) {
        const number = this.numberOf(node);
        // A node that has connected to this one is up, also if requests don't reach it yet.
        if (this.#parts.isReady(node) || this.#parts.links.handshakeOf(number) !== undefined) {
          this.#connect(number, node);
        }
      }
      for (const [number, address] of this.#guests) this.#connect(number, address);
    }
    this.#findSilent();
  }
  /** Gives the map the ids that the others have announced, and forgets the nodes of other clusters. */
  compareClusters(map: Pick<MapKeeper, "join" | "isForeign">): void {
    for (const [peer, { cluster }] of this.#announcements) {
      map.join(cluster);
      if (!map.isForeign(cluster)) continue;
      this.#announcements.delete(peer);
      this.#parts.links.dismiss(peer);
    }
  }
  #disconnect(number: number): void {
    const { link } = this.#connections.get(number)!;
    this.#connections.delete(number);
    this.#parts.links.setLink(number, undefined);
    link.close();
  }
  #connect(number: number, node: LogHandshake["address"]): void {
    const { links, connect } = this.#parts;
    const address = addressOf(node);
    const connection = this.#connections.get(number);
    if (connection?.address === address) return;
    // Another node has taken this place in the ring.
    if (connection !== undefined) this.#disconnect(number);
    const link = connect(node, {
      sendHandshake: (out) => links.sendHandshake(out),
      onOpen: () => links.opened(number),
      onRefused: () => links.refused(number),
    });
    this.#connections.set(number, { link, address });
    links.setLink(number, link);
    link.start();
  }
  #findSilent(): void {
    const now = this.#parts.now();
    const isFirst = !this.#hadLogs && this.#parts.runningLogs() !== undefined;
    this.#hadLogs ||= isFirst;
    for (const node of this.#nodes) {
      const number = this.numberOf(node);
      if (isFirst) this.#members.add(number);
      const isSilent = this.#parts.isUp(node) && this.#parts.links.handshakeOf(number) === undefined;
      if (!isSilent) this.#silentSince.delete(number);
      else if (!this.#silentSince.has(number)) this.#silentSince.set(number, now);
    }
  }
  /**
   * To be called when logs begin, because statuses that arrived earlier were dropped. A primary of `ProtocolLevel.First`
   * in another datacenter repeats its status only on a new connection. Without it, this node wouldn't pull its entries.
   */
  askForStatuses(): void {
    for (const node of this.#nodes) {
      const number = this.numberOf(node);
      if (node.datacenter === this.#datacenter || this.levelOf(number) !== ProtocolLevel.First) continue;
      this.#connections.get(number)?.link.reset("logs have begun, and the other node has an earlier version");
    }
  }
  async close(): Promise<void> {
    await Promise.all([...this.#connections.values()].map(({ link }) => link.close()));
  }

  /** To be passed to `LogLinks`. */
  observe(peer: number): PeerObserver {
    const { runningLogs, onAnnouncement, onHandshake, reports } = this.#parts;
    const announced = (announcement: Announcement) => {
      this.#announcements.set(peer, announcement);
      onAnnouncement();
    };
    return {
      opened: () => {
        this.#refusing.delete(peer);
        reports.forget(peer);
        runningLogs()?.opened(peer);
      },
      refused: () => {
        this.#refusing.add(peer);
        reports.forget(peer);
        runningLogs()?.closed(peer);
      },
      onHandshake: ({ announcement, address }) => {
        this.#members.add(peer);
        if (!this.#nodes.some((node) => this.numberOf(node) === peer)) this.#guests.set(peer, address);
        this.#connections.get(peer)?.link.reconnectNow();
        onHandshake(address);
        announced(announcement);
      },
      heard: (message) => {
        if (message.type === "heartbeat") runningLogs()?.onHeartbeat(peer, message);
        else if (message.type === "pause") {
          const ms = Math.min(message.ms, PAUSE_MS_MAX);
          this.#parts.links.expectSilence(peer, ms);
          runningLogs()?.onPause(peer, ms);
        } else if (message.type === "progress") reports.receive(peer, message);
        else if (message.type === "leave") this.#parts.onAskedToLeave();
        else {
          const hasChanged = this.#announcements.get(peer)?.mode.number !== message.value.mode.number;
          announced(message.value);
          if (hasChanged) runningLogs()?.begun(peer);
        }
      },
      receive: (replicaSet, message) => runningLogs()?.receive(peer, replicaSet, message),
      heardPart: () => runningLogs()?.onPart(peer),
    };
  }

  /** All other nodes. */
  get numbers(): readonly number[] {
    return this.#nodes.map(this.numberOf);
  }
  get refusing(): Iterable<number> {
    return this.#refusing;
  }
  /** The nodes in this datacenter. */
  numbersIn(datacenter: string): readonly number[] {
    const guests = [...this.#guests].filter(([, address]) => address.datacenter === datacenter);
    const nodes = this.#nodes.filter((node) => node.datacenter === datacenter);
    return [...nodes.map(this.numberOf), ...guests.map(([number]) => number)];
  }
  /** What the node said last, also if it is down now. */
  announcementOf(node: TopologyNode): Announcement | undefined {
    return this.#announcements.get(this.numberOf(node));
  }
  /** The `ProtocolLevel` that the peer said last; undefined if it hasn't connected yet. */
  readonly levelOf = (peer: number): number | undefined => this.#announcements.get(peer)?.level;
  /** What the peer said last about its replicas; undefined if its version doesn't say it. */
  readonly hasAllKeys = (peer: number): boolean | undefined => {
    const said = this.#announcements.get(peer);
    return said === undefined ? false : said.hasAllKeys;
  };
  /** What the node has said, if it is up and connected. */
  presentAnnouncementOf(place: Place): Announcement | undefined {
    const node = this.#nodes.find((node) => isSamePlace(node, place));
    const isPresent = node !== undefined && this.#parts.isUp(node) && this.startOf(node) !== undefined;
    return isPresent ? this.announcementOf(node) : undefined;
  }
  /** The node is connected, and the logs don't treat it as down. */
  isHeard(node: TopologyNode): boolean {
    return this.startOf(node) !== undefined && this.#parts.runningLogs()?.isDown(this.numberOf(node)) !== true;
  }
  /** What all nodes have said that are up and connected, also those outside the ring. */
  get present(): readonly Announcement[] {
    const guests = [...this.#guests.keys()].map((number) => this.#announcements.get(number));
    return [...this.#nodes.map((node) => this.presentAnnouncementOf(node)), ...guests].filter((node) => !!node);
  }
  get hasGuests(): boolean {
    return this.#guests.size > 0;
  }
  /** No node is known to take no part in handovers. */
  get allHandOver(): boolean {
    const { isUp, isReady, lacksHandover } = this.#parts;
    return this.#nodes.every((node) => {
      if (this.startOf(node) !== undefined) return this.announcementOf(node)?.handover !== undefined;
      // A node counts as one of C Dynomite until it has answered.
      return !lacksHandover(node) && !(isUp(node) && !isReady(node) && this.#isOutsider(node));
    });
  }
  /** The nodes that are up have said which ring they use, or whether they have keys. */
  get haveAllSpoken(): boolean {
    return this.#nodes.filter((node) => this.#parts.isReady(node)).every((node) => {
      const said = this.presentAnnouncementOf(node);
      return said !== undefined && (said.mode.ring.length > 0 || said.handover?.hasOwnKeys !== undefined);
    });
  }
  /** When the process of the node started, wall ms; undefined if it isn't connected. */
  startOf(node: TopologyNode): number | undefined {
    return this.#parts.links.handshakeOf(this.numberOf(node))?.startedAt;
  }
  /** What the nodes that are up have announced; undefined for nothing yet. Without those that take no part in logs. */
  get live(): readonly (Announcement | undefined)[] {
    return this.#announcementsOf(this.#nodes);
  }
  /** The announcements of the live nodes of one ring. The nodes of another one may be leaving, and needn't agree. */
  liveOf({ nodes }: Topology): readonly (Announcement | undefined)[] {
    return this.#announcementsOf(nodes.slice(1));
  }
  #announcementsOf(nodes: readonly TopologyNode[]): readonly (Announcement | undefined)[] {
    const { links, isUp, runningLogs } = this.#parts;
    // A node that has connected to this one takes part, also if requests don't reach it.
    const isLive = (node: TopologyNode) => {
      const number = this.numberOf(node);
      return isUp(node) || (links.handshakeOf(number) !== undefined && runningLogs()?.isDown(number) !== true);
    };
    return nodes.filter((node) => isLive(node) && !this.#isOutsider(node))
      .map((node) => links.handshakeOf(this.numberOf(node)) && this.announcementOf(node));
  }
  /** Requests reach all nodes. */
  get areAllUp(): boolean {
    return this.#nodes.every((node) => this.#parts.isReady(node));
  }
  /** One node of the ring is the first, the same for all. */
  isFirst({ nodes, local }: Topology): boolean {
    return nodes.every((node) => locationOf(node) >= locationOf(local));
  }
  /** A node of each datacenter is up. */
  get hasAllDatacenters(): boolean {
    const { links, isUp } = this.#parts;
    const live = this.#nodes.filter((node) => isUp(node) && links.handshakeOf(this.numberOf(node)) !== undefined);
    return this.#nodes.every(({ datacenter }) =>
      datacenter === this.#datacenter || live.some((node) => node.datacenter === datacenter)
    );
  }
  #isOutsider(node: TopologyNode): boolean {
    const number = this.numberOf(node);
    const limit = this.#members.has(number) && this.#parts.isReady(node) ? MEMBER_SILENCE_MS_MAX : SILENCE_MS_MAX;
    return this.#parts.now() - (this.#silentSince.get(number) ?? Infinity) > limit;
  }
  /** A node is up, and takes no part in logs. */
  get hasOutsider(): boolean {
    return this.#nodes.some((node) => this.#isOutsider(node));
  }
}
