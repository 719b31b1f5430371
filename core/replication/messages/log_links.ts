/**
 * The peer links that carry replication messages. The replication logs see a number for each peer, and one event
 * whenever the connections to that peer change.
 *
 *     RunningLogs --send-->  LogLinks  --payload-->  link  ----->  LogInput of the other node  -->  its logs
 *                                                         <-----
 *
 * Each node sends over its own outbound connection. Every connection begins with a handshake that names both nodes,
 * and supersedes the previous connection: anything that still arrives on the old connection is dropped. Between
 * datacenters, a second connection with the same handshake carries the bulk traffic: entries, and large values.
 *
 * A tick ends in this order: the logs prepare their messages, the datastore commits, the messages are sent, and then
 * the replies to clients. So nothing is promised or acknowledged that a crash could undo, and an entry is in flight
 * before its client receives the reply. The fsync of the tick's entries runs meanwhile (log/durable_end.ts).
 */
import { BinaryError, BinaryReader, integer, latin1, struct, text } from "../../lib/binary_codec.ts";
import type { ByteWriter } from "../../lib/bytes.ts";
import { isCompressed, PayloadDecompressor } from "../../lib/compressed_payloads.ts";
import { memoized } from "../../lib/memoized.ts";
import { type Clock, type Flushable, sleep, type Tick } from "../../system/clock.ts";
import type { RunningLogsLinks } from "./links.ts";
import { hash48 } from "../cluster/locations.ts";
import { abridge } from "../cluster/abridged.ts";
import { type Announcement, announcement } from "../cluster/announcement.ts";
import {
  hasLargeReply,
  type MessageReceiver,
  readMessages,
  writeCutMessage,
  writeMessage,
  writeNodeMessage,
  writeValueMessage,
} from "./message_codec.ts";
import { BulkWatch, IDLE_MS } from "./bulk_watch.ts";
import { type Heartbeat, isBulk, type Message, type NodeMessage, type Progress } from "./messages.ts";
import { Dependencies, DEPENDENCY_MS } from "./dependencies.ts";
import { ALL_NODES, type Packet } from "./packets.ts";
import { StagedValues, type StagedValuesParts, type Staging } from "./staged_values.ts";
import { SteppedReplies, type SteppedRepliesParts } from "./stepped_replies.ts";
import type { CutMessage, ValueBytes } from "./value_cuts.ts";
import { isReplyMessage, type ValueMessage } from "./value_messages.ts";

/** The first message on each connection, which identifies the sender. */
export interface LogHandshake {
  /** The sender's datacenter, rack and tokens, in latin-1. */
  readonly location: string;
  /** The address of the sender's peer port, as far as the sender knows it. */
  readonly address: { readonly host: string; readonly port: number; readonly datacenter: string };
  /** When the sender's process started, in wall-clock ms. */
  readonly startedAt: number;
  /** Sequence number of this connection within the sender's process. */
  readonly connection: number;
  readonly announcement: Announcement;
}
const handshakeCodec = struct<LogHandshake>({
  location: latin1,
  address: struct<LogHandshake["address"]>({ host: text, port: integer, datacenter: text }),
  startedAt: integer,
  connection: integer,
  announcement,
});

/** One connection of a `PeerLink`. */
export interface Lane {
  readonly unsentBytes: number;
  /** The buffer that the next `flush` sends. Write to it only while the link is open. */
  readonly payload: ByteWriter;
  /** Call after each message, to mark a point where the payload may be split. */
  endMessage(): void;
}
/** The connection to another node (net/log_link.ts). */
export interface PeerLink extends Lane {
  readonly isOpen: boolean;
  /** When the connection was opened, monotonic ms. */
  readonly openedAt: number;
  /** Total bytes sent, across reconnections. */
  readonly sentBytes: number;
  /** Undefined if bulk traffic shares the connection. */
  readonly bulk?: Lane | undefined;
  flush(): void;
  reset(reason: string): void;
}

/** Receives the messages and connection events of one peer. */
export interface PeerObserver extends MessageReceiver {
  opened(isInbound: boolean): void;
  /** Called when the peer refuses a connection. */
  refused(): void;
  onHandshake(handshake: LogHandshake): void;
  /** Called when part of a large message from the peer has arrived. */
  heardPart(): void;
  /** Called when a part of a large reply has arrived. Other messages come between the parts. */
  heardReplyPart?(): void;
}

export interface LogLinksParts {
  readonly clock: Pick<Clock, "now" | "after">;
  readonly tick: Pick<Tick, "scheduleFirst">;
  readonly staging:
    & Omit<StagedValuesParts, "clock" | "send" | "idOf" | "peerOf">
    & Pick<SteppedRepliesParts, "bytesMax">;
  /** Returns this node's handshake. */
  handshake(): Omit<LogHandshake, "connection">;
  /** Writes this tick's changes to disk. Returns false if they are still pending. */
  commit(): boolean;
  /** Called when commits begin to fail, before any reply of that tick is sent. */
  onUnwritten?(): void;
  /** True if the heartbeat's timer should have fired well before `now`. */
  isOverdue?(now: number): boolean;
  /** Checks a connection that was meant for the node at `addressee`, and returns true if it must be refused. */
  isMisdirected?(sender: string, addressee: string): boolean;
  /** True for the id of another cluster. */
  isForeign?(cluster: string | undefined): boolean;
  /**
   * Compares a new connection with the current one for the same rack and tokens, by node id. Returns the reason for
   * refusing it, true if it takes precedence, or undefined if the more recent connection should win.
   */
  admits?(peer: number, handshake: LogHandshake): HandshakeRefusal | true | undefined;
  /** Returns the observer for a peer's events. Called once per peer. */
  observe(peer: number): PeerObserver;
}

/**
 * After this many bytes from one peer, the node yields to its other connections. After packet loss, megabytes arrive at
 * once, and the runtime would read them all before serving a client. The limit for other datacenters is lower, because
 * merging their entries takes longer than following a primary.
 */
const TURN_BYTES = 2 ** 20;
const REMOTE_TURN_BYTES = 2 ** 14;
/**
 * The time that one read from another datacenter should keep this node busy. The size of the next read is chosen to
 * match, based on how fast the previous data was merged.
 */
const REMOTE_TURN_MS = 10;
const READ_BYTES_MIN = 4096;

/** The messages that reveal nothing of this node's replicas, and so may leave while their changes aren't on disk. */
const STATELESS: ReadonlySet<(Message | NodeMessage)["type"]> = new Set(
  [
    "heartbeat",
    "pause",
    "misdirected",
    "leave",
    "packet",
    "state",
    "request",
    "requests",
    "retry",
    "recorded",
    "detailed",
    "read",
  ] as const,
);

const REQUESTS: ReadonlySet<Message["type"]> = new Set(
  ["request", "requests", "retry", "recorded", "detailed"] as const,
);

/** A process that has been silent for this long no longer keeps another from connecting in its place. */
const ENDED_MS = 10_000;

/** Why an inbound connection is refused. */
export class HandshakeRefusal {
  constructor(readonly reason: string) {}
}

class PeerState {
  link: PeerLink | undefined;
  /** The handshake of the peer's current inbound connection. */
  handshake: LogHandshake | undefined;
  /** The handshake of its last inbound connection, which may have ended. */
  lastHandshake: LogHandshake | undefined;
  /** Those of the current connection: one, or two with bulk traffic. */
  inputs: readonly object[] = [];
  /** Set if the current inbound connection has a second one for bulk traffic. */
  bulkWatch: BulkWatch | undefined;
  /** When the outbound connection for bulk traffic was last used. */
  bulkUsedAt = 0;
  /** True if the peer is in another datacenter. */
  isRemote = false;
  /** True if a message was written to the peer in this tick. */
  isWritten = false;
  heardAt = -Infinity;
  /** The `Dependencies.version` that the current connection has carried. */
  dependenciesVersion = 0;
  // For a peer in another datacenter, which gets dependencies only for the requests that publish at a home:
  /** The count of `LogLinks.shareWithHomes` that the current connection has carried. */
  homeShares = 0;
  /** The last `Dependencies.version` that has preceded a reply. */
  repliedVersion = 0;
  /** Until then, its requests may be ones that publish. */
  publishesUntil = -Infinity;
  /** The `LogLinks.setPreamble` that the current connection has carried. */
  preamble: string | undefined;
  /** The last announcement that was sent after the handshake of the current connection. */
  announced: Announcement | undefined;

  /** A number for the peer that is the same on all nodes. */
  readonly id: number;

  constructor(readonly location: string, readonly observer: PeerObserver) {
    this.id = hash48(location);
  }
}

export class LogLinks implements RunningLogsLinks, Flushable {
  readonly dependencies: Dependencies = new Dependencies();
  readonly staged: StagedValues;
  readonly stepped: SteppedReplies;
  readonly #parts: LogLinksParts;
  readonly #numbers = new Map<string, number>();
  readonly #peers: PeerState[] = [];
  readonly #written: PeerState[] = [];
  readonly #cutAppends = new WeakMap<Message, CutMessage>();
  #connections = 0;
  #homeShares = 0;
  #isScheduled = false;
  /** The announcement as of the last successful commit. */
  #committed: Announcement | undefined;
  #latest: Announcement | undefined;
  /** True while changes can't be written to disk. The node then only forwards its clients' requests. */
  isUnwritten = false;
  #prepared: Flushable[] = [];
  #preamble: string | undefined;

  constructor(parts: LogLinksParts) {
    this.#parts = parts;
    this.staged = new StagedValues({
      ...parts.staging,
      clock: parts.clock,
      send: (peer, message) => this.#sendValue(peer, message),
      idOf: (peer) => this.idOf(peer),
      peerOf: (id) => this.#numbers.values().find((peer) => this.idOf(peer) === id && this.hasLink(peer)),
    });
    this.stepped = new SteppedReplies({
      ...parts.staging,
      send: (peer, message) => this.#sendValue(peer, message),
      canOvertake: (peer) => this.#peers[peer]!.link?.bulk !== undefined,
    });
  }

  /** Returns the peer number for a location (datacenter, rack and tokens). Numbers never change. */
  numberOf(location: string): number {
    let number = this.#numbers.get(location);
    if (number === undefined) {
      number = this.#peers.length;
      this.#numbers.set(location, number);
      this.#peers.push(new PeerState(location, this.#parts.observe(number)));
    }
    return number;
  }
  idOf(peer: number): number {
    return this.#peers[peer]!.id;
  }
  hasLink(peer: number): boolean {
    return this.#peers[peer]!.link !== undefined;
  }
  setLink(peer: number, link: PeerLink | undefined): void {
    this.#peers[peer]!.link = link;
  }
  /** The handshake of the peer's current inbound connection; undefined if there is no connection. */
  handshakeOf(peer: number): LogHandshake | undefined {
    return this.#peers[peer]!.handshake;
  }
  /** Like `handshakeOf`, but also after the connection has ended. */
  lastHandshakeOf(peer: number): LogHandshake | undefined {
    return this.#peers[peer]!.lastHandshake;
  }
  /** When the peer was last heard from, in monotonic ms; -Infinity if never. */
  heardAt(peer: number): number {
    return this.#peers[peer]!.heardAt;
  }

  // ---- Sending
  /** Flushes `item` before the messages of this tick leave. */
  schedule(item: Flushable): void {
    this.#prepared.push(item);
    this.scheduleFlush();
  }
  /**
   * Makes the datastore commit at the end of this tick, even if no message is sent: a client may be about to receive a
   * reply.
   */
  scheduleFlush(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#parts.tick.scheduleFirst(this);
  }
  flush(): void {
    for (let i = 0; i < this.#prepared.length; i++) this.#prepared[i]!.flush();
    this.#prepared = [];
    this.#isScheduled = false;
    const isCommitted = this.#parts.commit();
    if (isCommitted) this.#committed = this.#latest;
    // New connections drop the messages of this tick, or make up for those that were withheld.
    const isChanged = isCommitted === this.isUnwritten;
    if (isChanged) {
      this.isUnwritten = !isCommitted;
      const reason = isCommitted ? "the disk works again" : "the datastore can't write its changes to the disk";
      for (const { link } of this.#peers) link?.reset(reason);
    }
    for (let i = 0; i < this.#written.length; i++) {
      const peer = this.#written[i]!;
      peer.isWritten = false;
      if (!isChanged) peer.link?.flush();
    }
    while (this.#written.length > 0) this.#written.pop();
    if (isChanged && !isCommitted) this.#parts.onUnwritten?.();
  }
  /** The link to a node, which is flushed with this tick; undefined if it has no connection. */
  #use(peer: PeerState): PeerLink | undefined {
    const { link } = peer;
    if (link === undefined || !link.isOpen) return undefined;
    if (!peer.isWritten) {
      peer.isWritten = true;
      this.#written.push(peer);
    }
    this.scheduleFlush();
    if (peer.dependenciesVersion !== this.dependencies.version && !peer.isRemote) this.#writeDependencies(peer, link);
    if (peer.preamble !== this.#preamble) {
      const message = { type: "state", text: peer.preamble = this.#preamble! } as const;
      for (const lane of [link, link.bulk]) if (lane !== undefined) writeNodeMessage(message, lane.payload);
    }
    if (link.bulk !== undefined && this.#parts.clock.now() - peer.bulkUsedAt > IDLE_MS) {
      writeNodeMessage({ type: "idle" }, this.#useBulk(peer, link).payload);
    }
    return link;
  }
  #useBulk(peer: PeerState, link: PeerLink): Lane {
    peer.bulkUsedAt = this.#parts.clock.now();
    return link.bulk ?? link;
  }
  /** Sends a message of the cluster's state to all peers, ahead of anything else, also on each later connection. */
  setPreamble(text: string): void {
    this.#preamble = text;
    for (const peer of this.#peers) this.#use(peer);
  }
  #writeDependencies(peer: PeerState, link: PeerLink): void {
    const dependencies = this.dependencies.since(peer.dependenciesVersion);
    writeNodeMessage({ type: "dependencies", dependencies }, link.payload);
    peer.dependenciesVersion = this.dependencies.version;
  }
  /** A request that may publish follows the coordinator's dependencies, and its reply follows the home's messages. */
  #writeRemoteDependencies(peer: PeerState, link: PeerLink, type: Message["type"]): void {
    if (peer.homeShares !== this.#homeShares && REQUESTS.has(type)) {
      peer.homeShares = this.#homeShares;
      return this.#writeDependencies(peer, link);
    }
    if (peer.repliedVersion === this.dependencies.version || peer.heardAt > peer.publishesUntil) return;
    if (type !== "reply" && type !== "replies") return;
    const dependencies = this.dependencies.since(peer.repliedVersion).filter(({ receiver }) => receiver === ALL_NODES);
    peer.repliedVersion = this.dependencies.version;
    if (dependencies.length === 0) return;
    writeNodeMessage({ type: "dependencies", dependencies, precedeReply: true }, link.payload);
  }
  addDependencies(peer: number, { dependencies, precedeReply }: NodeMessage & { type: "dependencies" }): void {
    const state = this.#peers[peer]!;
    if (precedeReply !== true) state.publishesUntil = state.heardAt + DEPENDENCY_MS / 2;
    for (const dependency of dependencies) this.dependencies.add(dependency);
  }
  /** Makes the dependencies precede the next request to each node of another datacenter. */
  shareWithHomes(): void {
    this.#homeShares++;
  }
  shareDependencies(): void {
    for (const peer of this.#peers) if (!peer.isRemote) this.#use(peer);
  }
  sendPacket(peer: number, packet: Packet): void {
    if (this.#tell(peer, { type: "packet", packet })) this.#peers[peer]!.link!.endMessage();
  }
  sendState(peer: number, text: string): void {
    if (this.#tell(peer, { type: "state", text })) this.#peers[peer]!.link!.endMessage();
  }

  send(peer: number, replicaSet: number, message: Message): void {
    if (this.isUnwritten && !STATELESS.has(message.type)) return;
    const state = this.#peers[peer]!;
    const link = this.#use(state);
    if (link === undefined) return;
    if (state.isRemote) this.#writeRemoteDependencies(state, link, message.type);
    if (message.type === "reply" && this.stepped.take(peer, replicaSet, message)) return;
    const lane = state.isRemote && isBulk(message) ? this.#useBulk(state, link) : link;
    // The peer could be told to release a value before a bulk message that refers to it arrives.
    const values = this.staged.isEmpty || lane !== link ? undefined : this.staged.heldBy(peer);
    if (values === undefined || values.length === 0) writeMessage(replicaSet, message, lane.payload);
    else this.#writeCut(replicaSet, message, values, lane.payload);
    lane.endMessage();
  }
  /** All followers get the same `append`, which is compared with the values only once. */
  #writeCut(replicaSet: number, message: Message, values: readonly ValueBytes[], out: ByteWriter): void {
    const known = this.#cutAppends.get(message);
    if (known?.cuts.every((cut) => values.some(({ id }) => id === cut.id))) return writeValueMessage(known, out);
    const cut = writeCutMessage(replicaSet, message, values, out);
    if (cut !== undefined && message.type === "append") this.#cutAppends.set(message, cut);
  }
  stage(staging: Staging): Promise<() => void> {
    return this.staged.stage(staging);
  }
  /** These messages reveal nothing of this node's replicas. */
  #sendValue(peer: number, message: ValueMessage): boolean {
    const state = this.#peers[peer]!;
    const link = this.#use(state);
    if (link === undefined) return false;
    const hasBytes = (message.type === "part" || message.type === "replyPart") && message.bytes.end > 0;
    const lane = hasBytes ? this.#useBulk(state, link) : link;
    writeValueMessage(message, lane.payload);
    lane.endMessage();
    return true;
  }
  /** Returns false if there is no connection. */
  #tell(peer: number, message: NodeMessage): boolean {
    if (this.isUnwritten && !STATELESS.has(message.type)) return false;
    const link = this.#use(this.#peers[peer]!);
    if (link !== undefined) writeNodeMessage(message, link.payload);
    return link !== undefined;
  }
  sendProgress(peer: number, progress: Progress): void {
    this.#tell(peer, progress);
  }
  sendHeartbeat(peer: number, heartbeat: Heartbeat): void {
    this.#tell(peer, heartbeat);
  }
  reset(peer: number, reason: string): void {
    this.#peers[peer]!.link?.reset(reason);
  }
  /** Tells the peer that its link to `location` has reached this node. */
  sendMisdirected(peer: number, location: string): void {
    this.#tell(peer, { type: "misdirected", location });
  }
  sendPause(peer: number, ms: number): void {
    this.#tell(peer, { type: "pause", ms });
  }
  /** Returns false if there is no connection. */
  askToLeave(peer: number): boolean {
    return this.#tell(peer, { type: "leave" });
  }
  /** Sends this node's changed announcement to all peers. */
  announce(value: Announcement): void {
    this.#latest = value;
    const after = memoized((last: Announcement) => ({ type: "abridged", ...abridge(value, last) } as const));
    for (const [number, peer] of this.#peers.entries()) {
      const message = peer.announced === undefined ? { type: "announcement", value } as const : after(peer.announced);
      if (this.#tell(number, message)) peer.announced = value;
    }
    this.scheduleFlush();
  }
  unsentBytes(peer: number): number {
    return this.#peers[peer]!.link?.unsentBytes ?? 0;
  }
  unsentBulkBytes(peer: number): number {
    return this.#peers[peer]!.link?.bulk?.unsentBytes ?? this.unsentBytes(peer);
  }
  sentBytes(peer: number): number {
    return this.#peers[peer]!.link?.sentBytes ?? 0;
  }

  // ---- Events of the connection to a node
  sendHandshake(out: ByteWriter, peer?: number, bulk?: ByteWriter): void {
    const own = this.#parts.handshake();
    const stored = this.isUnwritten ? this.#committed ?? own.announcement : own.announcement;
    const [addressee, connection] = [this.#peers[peer ?? -1]?.location, ++this.#connections];
    const write = (out: ByteWriter, isBulk: boolean | undefined) =>
      handshakeCodec.write({ ...own, announcement: { ...stored, addressee, isBulk }, connection }, out);
    write(out, bulk && false);
    if (bulk !== undefined) write(bulk, true);
  }
  opened(peer: number): void {
    this.#peers[peer]!.announced = undefined;
    Object.assign(this.#peers[peer]!, { dependenciesVersion: 0, homeShares: 0, repliedVersion: 0 });
    this.#peers[peer]!.preamble = undefined;
    this.staged.opened(peer);
    this.stepped.opened(peer);
    this.#peers[peer]!.observer.opened(false);
  }
  refused(peer: number): void {
    this.#peers[peer]!.observer.refused();
  }

  // ---- Receiving
  /** Creates the receiver for a new inbound connection from a peer. */
  openInput(): LogInput {
    return new LogInput(this, this.#parts.clock);
  }
  /** Returns the sender, or why the connection is refused. */
  accept(handshake: LogHandshake, input: LogInput): PeerState | HandshakeRefusal {
    if (this.#parts.isForeign?.(handshake.announcement.cluster)) {
      return new HandshakeRefusal("it belongs to another cluster");
    }
    const { location } = this.#parts.handshake();
    const { addressee = location } = handshake.announcement;
    if (addressee !== location && this.#parts.isMisdirected?.(handshake.location, addressee)) {
      return new HandshakeRefusal("it is looking for another member at this address");
    }
    if (handshake.location === location) {
      return new HandshakeRefusal("it has the rack and the tokens of this node");
    }
    const number = this.numberOf(handshake.location);
    const peer = this.#peers[number]!;
    const last = peer.handshake;
    if (last !== undefined && areOfOneLink(last, handshake)) {
      peer.inputs = [...peer.inputs, input];
      return peer;
    }
    const verdict = this.#parts.admits?.(number, handshake);
    if (verdict instanceof HandshakeRefusal) return verdict;
    // A process that had started on a fast clock seems later than its successor, and its connection can outlive it.
    const hasEnded = last?.startedAt !== handshake.startedAt && this.#parts.clock.now() - peer.heardAt > ENDED_MS;
    if (verdict === undefined && last !== undefined && !hasEnded && isLater(last, handshake)) {
      return new HandshakeRefusal("the same node has a later connection");
    }
    peer.handshake = peer.lastHandshake = handshake;
    peer.inputs = [input];
    peer.bulkWatch = handshake.announcement.isBulk === undefined ? undefined : new BulkWatch();
    peer.isRemote = handshake.address.datacenter !== this.#parts.handshake().address.datacenter;
    peer.heardAt = this.#parts.clock.now();
    this.staged.opened(number);
    this.stepped.opened(number);
    peer.observer.opened(true);
    peer.observer.onHandshake(handshake);
    return peer;
  }
  /** Drops anything that still arrives on the peer's current connection. */
  dismiss(peer: number): void {
    const state = this.#peers[peer]!;
    state.inputs = [];
    state.handshake = undefined;
  }
  /**
   * True if reads keep the timers from firing. On a slow machine, more has always arrived by the next read, and the
   * runtime then completes that read at once. The node would never notice that it is slow.
   */
  starvesTimers(peer: PeerState | undefined): boolean {
    return peer !== undefined && this.#parts.isOverdue?.(peer.heardAt) === true;
  }
  /** Resolves when the other connections have had their turn. */
  nextTurn(): Promise<void> {
    return sleep(0, this.#parts.clock);
  }
  heard(peer: PeerState): void {
    peer.heardAt = this.#parts.clock.now();
  }
  /** A part of a large message has arrived: the node is alive. */
  heardPart(peer: PeerState): void {
    this.heard(peer);
    peer.observer.heardPart();
  }
}

function areOfOneLink(a: LogHandshake, b: LogHandshake): boolean {
  return a.startedAt === b.startedAt && a.connection === b.connection &&
    a.announcement.isBulk !== b.announcement.isBulk;
}
function isLater(a: LogHandshake, b: LogHandshake): boolean {
  return a.startedAt === b.startedAt ? a.connection > b.connection : a.startedAt > b.startedAt;
}

/** Receives the replication messages of one inbound connection. */
export class LogInput {
  readonly #links: LogLinks;
  #sender: PeerState | undefined;
  #isBulk = false;
  #decompressor: PayloadDecompressor | undefined;
  /** Bytes received since the last pause. */
  #byteCount = 0;
  /** Time spent handling messages since the last pause. Measured only for peers in other datacenters. */
  #busyMs = 0;
  /** The size limit for the reads that follow a pause. */
  readBytesMax = Infinity;
  readonly #clock: Pick<Clock, "now">;

  constructor(links: LogLinks, clock: Pick<Clock, "now">) {
    this.#links = links;
    this.#clock = clock;
  }

  /** Handles the payload `bytes[start, end)`. Returns why the connection has to be closed, or undefined. */
  receive(bytes: Uint8Array, start: number, end: number): string | undefined {
    try {
      if (this.#sender === undefined) {
        const handshake = handshakeCodec.read(new BinaryReader(bytes, start, end));
        const sender = this.#links.accept(handshake, this);
        this.#isBulk = handshake.announcement.isBulk === true;
        return sender instanceof HandshakeRefusal ? sender.reason : void (this.#sender = sender);
      }
      if (!this.#isCurrent) return "the same node has a new connection";
      this.#byteCount += end - start;
      this.#links.heard(this.#sender);
      if (this.#isBulk) this.#onBulk(this.#sender);
      else if (this.#sender.bulkWatch?.isStuck(this.#sender.heardAt)) {
        return "its connection for bulk traffic is silent";
      }
      this.#links.scheduleFlush();
      const begunAt = this.#sender.isRemote ? this.#clock.now() : undefined;
      if (isCompressed(bytes, start, end)) {
        ({ bytes, start, end } = (this.#decompressor ??= new PayloadDecompressor()).decompress(bytes, start, end));
      }
      readMessages(bytes, start, end, this.#sender.observer, this.#onValue);
      if (begunAt !== undefined) this.#busyMs += this.#clock.now() - begunAt;
      return undefined;
    } catch (error) {
      if (error instanceof BinaryError) return `malformed replication message: ${error.message}`;
      throw error;
    }
  }
  readonly #onValue = (message: ValueMessage): void => {
    const { location, observer } = this.#sender!;
    const peer = this.#links.numberOf(location);
    if (message.type === "replyPart") observer.heardReplyPart?.();
    if (isReplyMessage(message)) return this.#links.stepped.receive(peer, message, observer);
    const restored = this.#links.staged.receive(peer, message);
    if (restored !== undefined) readMessages(restored.bytes, restored.start, restored.end, observer);
  };
  readonly hasLargeReply = hasLargeReply;
  /** Called when more of an incomplete payload has arrived. */
  receivePart(): void {
    if (!this.#isCurrent) return;
    if (this.#isBulk) this.#onBulk(this.#sender!);
    else this.#links.heardPart(this.#sender!);
  }
  #onBulk({ bulkWatch, location, observer }: PeerState): void {
    bulkWatch!.onBulk();
    if (this.#links.stepped.isReceiving(this.#links.numberOf(location))) observer.heardReplyPart?.();
  }
  get #isCurrent(): boolean {
    return this.#sender?.inputs.includes(this) === true;
  }
  /** Called after each read. If it returns a promise, the next read waits for it. */
  pause(): Promise<void> | undefined {
    const turnBytes = this.#sender?.isRemote ? REMOTE_TURN_BYTES : TURN_BYTES;
    if (this.#byteCount < turnBytes && this.#busyMs < REMOTE_TURN_MS) {
      return this.#links.starvesTimers(this.#sender) ? this.#links.nextTurn() : undefined;
    }
    this.readBytesMax = Math.max(READ_BYTES_MIN, Math.floor(this.#byteCount * REMOTE_TURN_MS / this.#busyMs));
    this.#byteCount = this.#busyMs = 0;
    return this.#links.nextTurn();
  }
  /** Called when the connection has closed. */
  close(): void {
    this.#decompressor?.close();
    this.#decompressor = undefined;
    if (!this.#isCurrent) return;
    const sender = this.#sender!;
    sender.inputs = sender.inputs.filter((input) => input !== this);
    if (sender.inputs.length === 0) sender.handshake = undefined;
  }
}
