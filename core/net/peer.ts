/** Another node as a replica: a pool of links to it. Its own requests arrive over its own links (inbound_role.ts). */
import type { ShardListener } from "../contracts/shard_listener.ts";
import { type BlockedRequest, neverBlocked, PutBackSink } from "../pipeline/blocked_request.ts";
import type { GossipReceiver } from "../contracts/gossip_port.ts";
import type { Logger } from "../system/logger.ts";
import { kindOf, Kinds, type NodeState, nodeStates, refusalOf } from "../contracts/node_state.ts";
import { type NodeReport, readReport, type Rejection } from "../reports/node_report.ts";
import { writeChanges } from "../reports/report_changes.ts";
import type { Contact } from "../reports/health.ts";
import type { Outage } from "../contracts/outage.ts";
import { type NoticeHandler, type PeerCodec, PeerMessage } from "../contracts/peer_codec.ts";
import type { Protocol } from "../frontend/protocol.ts";
import { confirmationOf, watchMessage, watchShardsMessage } from "../pubsub/announcer.ts";
import { RemoteInterest } from "../pubsub/interest.ts";
import { type DedicatedLink, type Replica, SendFlags } from "../contracts/replica.ts";
import { Failure, FailureKind, noSink, type ReplySink } from "../pipeline/reply.ts";
import { type ChannelKind, type Request, Routing } from "../pipeline/request.ts";
import type { HopStats } from "../stats/hop_stats.ts";
import { UpstreamStats } from "../stats/upstream_stats.ts";
import { formatAddress } from "../system/transport.ts";
import { Throttled } from "./backpressure.ts";
import { PeerFraming, type PeerIdentity, writeNotice } from "./peer_messages.ts";
import type { Link, UpstreamParts } from "./upstream_options.ts";
import type { LinkKind, UpstreamPoolOptions } from "./upstream_options.ts";
import { UpstreamPool } from "./upstream_pool.ts";
import type { MessageRoute } from "../contracts/message_delivery.ts";

export interface PeerOptions extends Omit<UpstreamPoolOptions, "kind" | "address" | "preconnect"> {
  readonly host: string;
  readonly port: number;
  /** The peer's rack as errors show it, with the datacenter if that is remote: `rack2`, `dc2/rack1`. */
  readonly rack: string;
  /** Returns this node's report, to be sent on a new connection. */
  readonly report?: () => Uint8Array;
  /** Called when the first link is up and the report has been sent. */
  readonly onConnected?: () => void;
  /** Called when the subscriptions of the peer's clients may have changed. */
  readonly onInterest?: () => void;
  /** Receives the peer's responses to `sendInsight`, borrowed. */
  readonly onInsight?: (bytes: Uint8Array, start: number, end: number) => void;
  readonly shardListener?: ShardListener | undefined;
  readonly sameRack?: boolean;
  /** Called when the peer reports that it belongs to another cluster. */
  readonly onForeign?: () => void;
  /** Called when the peer has rejected this node. The peer ignores all other messages on that connection. */
  readonly onRejected?: (rejection: Rejection) => void;
  /** True while the cluster has replication logs, which C Dynomite can't share. */
  readonly refusesLegacy?: () => boolean;
  /** True if the peer is in this node's datacenter. */
  readonly sameDatacenter: boolean;
  /** Maximum size of one reply. */
  readonly replyBytesMax: number;
  readonly hop: HopStats;
}

export class Peer implements Replica {
  readonly name: string;
  readonly rack: string;
  readonly sameDatacenter: boolean;
  readonly pool: UpstreamPool;
  readonly #sameRack: boolean;
  readonly #identity: PeerIdentity;
  readonly #protocol: Protocol;
  readonly #codec: PeerCodec;
  readonly #logger: Logger;
  /** The peer's latest report. */
  report: NodeReport | undefined;
  /** Carries published messages. Without it, they are sent as requests, at most once. */
  route: MessageRoute | undefined;
  /** The last report that the current connection has carried to another datacenter. */
  #sentReport: Uint8Array | undefined;
  #down = false;
  #disabled = false;
  #contact: Contact | undefined;
  #wasLegacy = false;
  #foreignCluster: string | undefined;
  #state: NodeState = "NORMAL";
  /** What the peer's clients subscribe to. The peer announces this on the first link. */
  readonly #interest = new RemoteInterest();
  readonly #onInterest: (() => void) | undefined;
  /** The kinds of request that fail without being sent, and their failure. */
  #knownRefusal: Outage | undefined;
  readonly #refusesLegacy: (() => boolean) | undefined;
  readonly #legacyRefusal: Outage;

  constructor(
    options: PeerOptions,
    protocol: Protocol,
    codec: PeerCodec,
    parts: UpstreamParts,
    gossip?: GossipReceiver,
  ) {
    const { host, port, sameDatacenter, replyBytesMax } = options;
    const address = { kind: "tcp", host, port } as const;
    this.name = formatAddress(address);
    this.rack = options.rack;
    this.sameDatacenter = sameDatacenter;
    this.#protocol = protocol;
    this.#codec = codec;
    this.#refusesLegacy = options.refusesLegacy;
    const refused = "runs C Dynomite, which needs replication: leaderless on all nodes";
    const failure = new Failure(FailureKind.NotConnected, "Peer", `Peer Node ${refused} (${this.name})`, refused);
    this.#legacyRefusal = { kinds: Kinds.All, failure };
    this.#onInterest = options.onInterest;
    this.#sameRack = options.sameRack === true;
    this.#interest.shardListener = options.shardListener;
    this.#logger = parts.logger;
    const answer = (payload: Uint8Array) => void this.sendGossip(payload);
    const onNotice: NoticeHandler = (kind, bytes, start, end) => {
      if (kind === PeerMessage.Interest) this.#readInterest(bytes, start, end);
      else if (kind === PeerMessage.Insight) options.onInsight?.(bytes, start, end);
      else if (kind === PeerMessage.Gossip) gossip?.receive(bytes, start, end, answer);
      else if (kind === PeerMessage.Report && this.#foreignCluster === undefined) {
        const { cluster, rejection } = readReport(bytes, start, end) ?? {};
        if (rejection !== undefined) return options.onRejected?.(rejection);
        this.#setForeign(cluster);
        options.onForeign?.();
      }
    };
    const identity = this.#identity = { name: this.name, legacy: true, movesKeys: false };
    const kind: LinkKind = {
      source: "Peer",
      replyFormats: ["dnode"],
      usualFormats: 1,
      databaseCount: 1,
      createFraming: () => new PeerFraming(codec, protocol, replyBytesMax, sameDatacenter, identity, onNotice),
      unwatch: protocol.transactions?.unwatch,
      throttles: Throttled.Clients,
      queuesUntilConnected: false,
      coalesces: false,
      onUp: (link) => {
        this.#wasLegacy = identity.legacy;
        if (link === this.#firstLink) this.#sentReport = undefined;
        if (link === this.#firstLink && options.report !== undefined) this.sendReport(options.report());
        if (link === this.#firstLink) options.onConnected?.();
        const hasInterest = protocol.pubsub !== undefined && !identity.legacy;
        if (hasInterest && link === this.#firstLink) {
          this.#sendInterest(options.shardListener ? watchShardsMessage : watchMessage);
        }
      },
      onDown: (link) => {
        if (link !== this.#firstLink) return;
        this.#interest.clear();
        this.#setForeign(undefined);
      },
      probeMs: Infinity,
    };
    this.pool = new UpstreamPool(
      { ...options, address, preconnect: true, kind },
      parts,
      new UpstreamStats(),
      options.hop,
    );
  }

  get up(): boolean {
    return !this.#isMissing && !this.#disabled && this.#foreignCluster === undefined && this.pool.up &&
      !this.isRefused;
  }
  get avoid(): Kinds {
    return (nodeStates[this.#state].avoid | this.pool.avoid) as Kinds;
  }
  /** True for a C Dynomite node, but only while it is up: a peer that is down sends no replies in any format. */
  get legacy(): boolean {
    return this.#identity.legacy && this.pool.up && !this.isRefused;
  }
  /** The peer runs C Dynomite in a cluster with ordered replication, so it counts as down. */
  get isRefused(): boolean {
    return this.#identity.legacy && this.pool.up && this.#refusesLegacy?.() === true;
  }
  /** True if the peer ran C Dynomite when it last answered, even if it is down now. */
  get wasLegacy(): boolean {
    return this.#wasLegacy && this.#refusesLegacy?.() !== true;
  }
  /** True if the peer takes part in ring changes, according to its report or its handshake. */
  get movesKeys(): boolean {
    return this.report?.handsOver ?? this.#identity.movesKeys === true;
  }

  /** True if gossip has marked the peer as down, regardless of the state of its links. */
  get down(): boolean {
    return this.#down;
  }
  set down(down: boolean) {
    this.#down = down;
    this.#updateRefusal();
  }
  /** Takes the verdict of the table of health; undefined if the table doesn't have the peer. */
  set contact(contact: Contact | undefined) {
    if (contact === this.#contact) return;
    // The links still lead to the wrong node.
    if (this.#contact === "misdirected") this.reset();
    this.#contact = contact;
    this.#updateRefusal();
  }
  get #isMissing(): boolean {
    return this.#down || this.#contact === "misdirected";
  }
  /** True if an operator has disabled all requests to the peer. */
  get disabled(): boolean {
    return this.#disabled;
  }
  set disabled(disabled: boolean) {
    this.#disabled = disabled;
    this.#updateRefusal();
  }
  /**
   * The id of the peer's cluster, if it differs from this node's. Such a peer answers this node's report with its own,
   * and is sent only reports until the link is lost.
   */
  get foreignCluster(): string | undefined {
    return this.#foreignCluster;
  }
  #setForeign(cluster: string | undefined): void {
    this.#foreignCluster = cluster;
    this.#updateRefusal();
  }
  /** What the peer can't serve; undefined while it serves everything. */
  get outage(): Outage | undefined {
    return this.#refusal ?? this.pool.outage;
  }
  /** The state that the peer announced, or named when it refused a request; DOWN while nothing can be sent to it. */
  get state(): NodeState {
    return this.up ? this.pool.outage?.state ?? this.#state : "DOWN";
  }
  set state(state: NodeState) {
    this.#state = state;
    this.pool.forgetOutage();
    this.#updateRefusal();
  }

  get #refusal(): Outage | undefined {
    return this.isRefused ? this.#legacyRefusal : this.#knownRefusal;
  }
  #updateRefusal(): void {
    const { refuses } = nodeStates[this.#state];
    const isForeign = this.#foreignCluster !== undefined;
    if (this.#isMissing || this.#disabled || isForeign) {
      const action = isForeign
        ? "belongs to another cluster"
        : this.#disabled
        ? "is disabled by the operator"
        : "is down";
      const text = `Peer Node ${action} (${this.name})`;
      this.#knownRefusal = { kinds: Kinds.All, failure: new Failure(FailureKind.NotConnected, "Peer", text, action) };
    } else if (refuses !== Kinds.None) {
      this.#knownRefusal = { kinds: refuses, failure: refusalOf(this.name, this.#state) };
    } else this.#knownRefusal = undefined;
  }

  /** Settles when each link has made one attempt to connect. */
  start(): Promise<void> {
    return this.pool.start();
  }
  close(): Promise<void> {
    return this.pool.close();
  }
  /** Closes the peer's links, which fails their requests, and opens new ones. */
  reset(): void {
    this.pool.reset();
  }

  /** Returns false if the message can't be sent soon, or the peer is C Dynomite. */
  sendGossip(payload: Uint8Array): boolean {
    return !this.#identity.legacy && this.#foreignCluster === undefined &&
      this.pool.sendNotice((out) => writeNotice(this.#codec, PeerMessage.Gossip, payload, out));
  }

  sendReport(report: Uint8Array): void {
    if (this.#identity.legacy) return;
    const payload = this.#sentReport === undefined ? report : writeChanges(this.#sentReport, report);
    const isSent = this.#firstLink.sendNotice((out) => writeNotice(this.#codec, PeerMessage.Report, payload, out));
    if (isSent && !this.sameDatacenter) this.#sentReport = report;
  }

  /** Returns false if the message can't be sent soon. */
  sendInsight(payload: Uint8Array): boolean {
    return this.report !== undefined && this.up && !this.#identity.legacy && this.#contact !== "lost" &&
      this.#firstLink.sendNotice((out) => writeNotice(this.#codec, PeerMessage.Insight, payload, out));
  }

  /** Unlike `sendInsight`, this doesn't wait for the peer to connect back, which it may not do to a joining node. */
  askTime(payload: Uint8Array): boolean {
    return !this.#identity.legacy &&
      this.#firstLink.sendNotice((out) => writeNotice(this.#codec, PeerMessage.Insight, payload, out));
  }

  concerns(request: Request): boolean {
    return this.up && !this.#identity.legacy && this.#interest.concerns(request);
  }
  hasSubscribers(kind: ChannelKind, name?: Uint8Array): boolean {
    return this.up && !this.#identity.legacy && this.#interest.hasSubscribers(kind, name);
  }
  wants(request: Request): boolean {
    const route = this.#routeFor(request);
    if (route === undefined) return this.concerns(request);
    return this.#interest.concerns(request) || this.#contact === "lost" || route.wantsAll;
  }
  #routeFor({ command }: Request): MessageRoute | undefined {
    const isExcluded = command.publishesTo === undefined || this.#disabled || this.#foreignCluster !== undefined;
    return isExcluded ? undefined : this.route;
  }
  get isLate(): boolean {
    return this.#contact === "lost" || this.route?.isAwaited === false;
  }
  get changesLink(): number | undefined {
    if (!this.#sameRack && this.#interest.wantsOnlyOwnRack) return undefined;
    return this.up && !this.#identity.legacy ? this.#interest.changesLink : undefined;
  }
  get wantsWrites(): boolean {
    return this.up && !this.#identity.legacy && this.#interest.wantsWrites;
  }
  get #firstLink(): Link {
    return this.pool.links[0]![0]!;
  }
  #sendInterest(payload: Uint8Array): void {
    this.#firstLink.sendNotice((out) => writeNotice(this.#codec, PeerMessage.Interest, payload, out));
  }
  #readInterest(bytes: Uint8Array, start: number, end: number): void {
    const version = this.#interest.read(bytes, start, end);
    if (version === undefined) return;
    this.#onInterest?.();
    this.#interest.whenApplied(() => this.#sendInterest(confirmationOf(version)));
  }

  openLink(replyFormat: number, database: number): DedicatedLink | Failure {
    return this.#refusal === undefined ? this.pool.openLink(replyFormat, database) : this.#refusal.failure;
  }

  send(request: Request, sink: ReplySink, target: number, flags?: number): void {
    const route = this.#routeFor(request);
    if (route !== undefined) return route.send(request, sink, target, Number(this.concerns(request)));
    const sent = this.legacy && !this.#protocol.peers.isLegacy(request)
      ? this.#protocol.peers.legacyForm?.(request) ?? request
      : request;
    const refusal = this.#refusalOf(sent, flags);
    if (refusal !== undefined) return sink.onFailure(target, refusal);
    if (this.#contact !== "lost" || request.command.routing !== Routing.Subscribers) {
      return this.pool.send(sent, sink, target, flags);
    }
    // The peer's subscribers get the message if it comes back, but the publisher doesn't wait for that.
    this.pool.send(sent, noSink, 0, flags);
    sink.onFailure(
      target,
      new Failure(FailureKind.NotConnected, "Peer", `Peer Node is down (${this.name})`, "is down"),
    );
  }
  block(request: Request, sink: ReplySink, target: number): BlockedRequest {
    const refusal = this.#refusalOf(request);
    if (refusal === undefined) {
      const codec = this.#protocol.blocking!;
      return this.pool.block(request, new PutBackSink(codec, codec.copy(request), this, this.#logger, sink), target);
    }
    sink.onFailure(target, refusal);
    return neverBlocked;
  }
  #refusalOf(request: Request, flags = 0): Failure | undefined {
    const refusal = this.#refusal;
    if (refusal !== undefined && (refusal.kinds & kindOf(request.command.access)) !== 0) {
      // A node's state applies to its data, which publish/subscribe doesn't use.
      if (!this.up || (flags & SendFlags.Subscribers) === 0) return refusal.failure;
    }
    // C Dynomite would close the link, with all requests on it.
    if (this.legacy && (request.database > 0 || !this.#protocol.peers.isLegacy(request))) {
      const name = request.command.name.replace("|", " ").replace(/[()]/g, "").toUpperCase();
      const what = request.database > 0 ? "other databases" : name;
      const text = `C Dynomite at ${this.name} does not support ${what}`;
      return new Failure(FailureKind.State, "Peer", text, `runs C Dynomite, which does not support ${what}`, false);
    }
    return undefined;
  }
}
