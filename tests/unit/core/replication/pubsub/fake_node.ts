/** A node that records what the parts of message delivery ask of it. Peer `n` has the id `10 + n`. */
import type { MessageCodec } from "../../../../../core/contracts/message_delivery.ts";
import type { EntryId } from "../../../../../core/effects/effect.ts";
import { decode, encode } from "../../../../../core/lib/bytes.ts";
import { Reply } from "../../../../../core/pipeline/reply.ts";
import { Access, Merge, Request, Routing } from "../../../../../core/pipeline/request.ts";
import { Dependencies } from "../../../../../core/replication/messages/dependencies.ts";
import {
  type Ack,
  ALL_NODES,
  type Batch,
  type DeliveryRecord,
  type Dependency,
  Loss,
  type Packet,
  type RecordOf,
} from "../../../../../core/replication/messages/packets.ts";
import type { FollowingNode } from "../../../../../core/replication/pubsub/followed_log.ts";
import type { InboxNode } from "../../../../../core/replication/pubsub/inbox.ts";
import { Lanes } from "../../../../../core/replication/pubsub/lanes.ts";
import type { OutboxNode } from "../../../../../core/replication/pubsub/outbox.ts";
import type {
  DeliveryCluster,
  KnownLog,
  PeerCondition,
  Subscribers,
} from "../../../../../core/replication/pubsub/delivery_node.ts";
import { WriteCauses } from "../../../../../core/replication/pubsub/write_causes.ts";
import type { Flushable } from "../../../../../core/system/clock.ts";
import { SimClock } from "../../../../support/sim_clock.ts";

/** Three epochs of the local datacenter, and one of another. */
export const [OLD, NEW, NEWER, REMOTE] = [4096, 2 * 4096, 3 * 4096, 4096 + 64];
/** The node under test is peer 0. Peer `n` runs the process `PROCESS + n`. */
export const PROCESS = 100;
export const TIMEOUT_MS = 1000;
export const BYTES_MAX = 16_000;

export function id(epoch: number, position: number): EntryId {
  return { epoch, position };
}
export function logDependency(source: number, epoch: number, position: number): Dependency {
  return { source, receiver: ALL_NODES, epoch, position };
}
export function outboxDependency(source: number, receiver: number, position: number): Dependency {
  return { source, receiver, epoch: 0, position };
}
export function messageRecord(text: string, ageMs = 0): DeliveryRecord {
  return { type: "message", frame: encode(text), ageMs };
}
export function progress(
  log: number,
  session: number,
  changes: Partial<RecordOf<"progress">> = {},
): RecordOf<"progress"> {
  return {
    type: "progress",
    log,
    session,
    version: [],
    isCaughtUp: true,
    isFinal: false,
    lacksEvents: false,
    ...changes,
  };
}

/** Any text is a message, unless it begins with "SET". A hidden one is "#" and its payload. */
class Message extends Request {
  constructor(frame: Uint8Array) {
    super({
      name: "publish",
      id: 0,
      access: Access.None,
      routing: Routing.Subscribers,
      merge: Merge.Sum,
      unordered: false,
    });
    this.bytes = frame;
    this.end = frame.length;
  }
  override arg(): Uint8Array {
    return this.bytes.subarray(1);
  }
}
export function message(text: string): Request {
  return new Message(encode(text));
}
export const codec: MessageCodec = {
  isMessage: (bytes, start) => decode(bytes, start, start + 3) !== "SET",
  read: (frame) => codec.isMessage(frame, 0) ? new Message(frame) : undefined,
  hide: (payload) => Uint8Array.of(...encode("#"), ...payload),
  isHidden: ({ bytes }) => decode(bytes, 0, 1) === "#",
  reply: (receivers, sink, target) => void sink.onReply(target, Reply.of(encode(`${receivers}`))),
};

export class FakeSubscribers implements Subscribers {
  areAny = true;
  areUnconfirmed = false;
  watcherCount = Infinity;
  receivers = 1;
  readonly delivered: string[] = [];
  readonly losses: string[] = [];

  deliver({ bytes }: Request): number {
    this.delivered.push(decode(bytes));
    return this.receivers;
  }
  count(): number {
    return this.receivers;
  }
  disconnect(loss: Loss, reason: string): void {
    this.losses.push(loss === Loss.Any ? reason : `events: ${reason}`);
  }
}

export class FakeCluster implements DeliveryCluster {
  self = 0;
  logs: readonly number[] = [];
  configNumber = 1;
  needsQuorum = true;
  isCutOff = false;
  isInMinority = false;
  doubtsMost = false;
  isInRing = true;
  ordersDatacenters = false;
  mergesKeys = true;
  writes: [log: number, EntryId][] = [];
  /** Each ends a round. */
  readonly asked: (() => void)[] = [];
  relays: readonly number[] = [];
  readonly known = new Map<number, Omit<KnownLog, "datacenter">>();
  readonly conditions = new Map<number, PeerCondition>();
  readonly processes = new Map<number, number | undefined>();
  readonly outside = new Set<number>();
  readonly remote = new Set<number>();
  readonly paused = new Set<number>();
  readonly onProbation = new Set<number>();
  readonly scheduled: Flushable[] = [];
  readonly sent: [route: number, Packet][] = [];
  readonly reads: [log: number, EntryId][] = [];
  readonly resets: number[] = [];
  shares = 0;

  idOf = (peer: number) => 10 + peer;
  peerWith = (id: number) => id < 20 ? id - 10 : undefined;
  processOf = (peer: number) => this.processes.has(peer) ? this.processes.get(peer) : PROCESS + peer;
  lastProcessOf = this.processOf;
  readonly withoutInbox = new Set<number>();
  hasInbox = (peer: number) => !this.withoutInbox.has(peer);
  isMember = (peer: number) => !this.outside.has(peer);
  isRemote = (peer: number) => this.remote.has(peer);
  isPaused = (peer: number) => this.paused.has(peer);
  isOnProbation = (peer: number) => this.onProbation.has(peer);
  isShaky = (_peer: number) => false;
  conditionOf = (peer: number) => this.conditions.get(peer) ?? "healthy";
  relaysTo = () => this.relays;
  findLog = (id: number) => this.known.has(id) ? { ...this.known.get(id)!, datacenter: 0 } : undefined;
  lastWrites = () => this.writes;
  askPrimaries = (done: () => void) => void this.asked.push(done);
  wants = (_peer: number, { bytes }: Request) => decode(bytes) !== "unwanted";
  readAfter = (log: number, entry: EntryId) => void this.reads.push([log, entry]);
  send = (route: number, packet: Packet) => void this.sent.push([route, packet]);
  shareDependencies = () => void this.shares++;
  resetLink = (peer: number) => void this.resets.push(peer);
  schedule = (item: Flushable) => void this.scheduled.push(item);

  /** Ends the tick of the event loop. */
  flush(): void {
    while (this.scheduled.length > 0) this.scheduled.shift()!.flush();
  }
}

export class FakeNode implements OutboxNode, InboxNode, FollowingNode {
  readonly process = PROCESS;
  readonly clock = new SimClock(100_000);
  timeoutMs = TIMEOUT_MS;
  readonly bytesMax = BYTES_MAX;
  readonly cluster = new FakeCluster();
  readonly subscribers = new FakeSubscribers();
  readonly codec = codec;
  readonly dependencies = new Dependencies();
  readonly causes: WriteCauses = new WriteCauses(this);
  /** Decides for `lanes` whether a dependency has been delivered. */
  isDelivered: (dependency: Dependency) => boolean = () => false;
  readonly lanes: Lanes = new Lanes(PROCESS, (dependency) => this.isDelivered(dependency));
  listeningSince = this.clock.now();
  followedMs = 0;
  hasPaused = false;
  behindCount = 0;
  /** The peers whose delivery have no room. */
  readonly full = new Set<number>();
  readonly pushed: [peer: number, DeliveryRecord][] = [];
  readonly dispatched: [peer: number, DeliveryRecord][] = [];
  readonly batches: [route: number, Batch][] = [];
  readonly acks: [route: number, Ack][] = [];
  readonly gaps: boolean[] = [];
  session = 0;
  wakes = 0;
  busyCount = 0;

  get now(): number {
    return this.clock.now();
  }
  get listenedMs(): number {
    return this.now - this.listeningSince;
  }
  push = (peer: number, record: DeliveryRecord) => void this.pushed.push([peer, record]);
  hasRoom = (peer: number) => !this.full.has(peer);
  transmit = (_peer: number, route: number, batch: Batch) => void this.batches.push([route, batch]);
  acknowledge = (_peer: number, route: number, ack: Ack) => void this.acks.push([route, ack]);
  dispatch = (peer: number, record: DeliveryRecord) => void this.dispatched.push([peer, record]);
  onGap = (_peer: number, hasMessages: boolean) => void this.gaps.push(hasMessages);
  wake = () => void this.wakes++;
  onBusy = () => void this.busyCount++;
  isRemoteProcess = (process: number) => this.cluster.isRemote(process - PROCESS);
  nextSession = () => ++this.session;
  lose = (loss: Loss, reason: string) => this.subscribers.disconnect(loss, reason);
}
