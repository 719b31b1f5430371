/**
 * Publish/subscribe of one node: delivers messages to its own clients, and tells the other nodes what they subscribe
 * to. The datastore isn't involved.
 *
 *     PUBLISH -> Planner: which nodes have subscribers?
 *             -> publish() here                                    -> Subscriber.push
 *             -> the outbox for each of the other nodes            -> deliver() there   -> Subscriber.push
 *             -> the reply: the sum of the receivers
 */
import { ByteWriter } from "../lib/bytes.ts";
import type { Clock, Tick } from "../system/clock.ts";
import { runInSlices } from "../system/slices.ts";
import { ChannelKind, type Request } from "../pipeline/request.ts";
import { Announcer } from "./announcer.ts";
import { Channel, ChannelTable, Pattern, type Subscriber } from "./channels.ts";
import type { MessageIntake } from "../contracts/message_delivery.ts";

/** The approximate memory of a subscription, excluding the name of its channel. */
const SUBSCRIPTION_BYTES = 512;
/** A buffer for messages that has grown above this is freed. */
const FRAME_BYTES_MAX = 64 * 1024;
const NONE: ReadonlySet<Channel> = new Set();

/** Memory for subscriptions, in bytes: an eighth of the JavaScript heap. */
export function subscriptionsBudget(heapLimitBytes: number): number {
  return Math.floor(heapLimitBytes / 8);
}

/** The part of `Protocol` that writes messages. */
interface MessageCodec {
  readonly replyFormats: readonly string[];
  readonly pubsub?: {
    writeMessage(request: Request, pattern: Uint8Array | undefined, replyFormat: number, out: ByteWriter): void;
  };
}

export class PubSub {
  readonly announcer: Announcer;
  intake: MessageIntake | undefined;
  /** True once the datastore has raised a keyspace event. Any write may then publish. */
  hasKeyspaceEvents = false;
  readonly channels: ChannelTable = new ChannelTable((name, hash) => new Channel(ChannelKind.Channel, name, hash));
  readonly patterns: ChannelTable<Pattern> = new ChannelTable((name, hash) => new Pattern(name, hash));
  readonly shardChannels: ChannelTable = new ChannelTable((name, hash) => new Channel(ChannelKind.Shard, name, hash));
  /** The approximate memory that the subscriptions use, and its limit. */
  usedBytes = 0;
  readonly limitBytes: number;
  /** What each client subscribes to, by `ChannelKind`. Clients without subscriptions aren't in it. */
  readonly #clients = new Map<Subscriber, readonly Set<Channel>[]>();
  readonly #protocol: MessageCodec;
  /** A message in each reply format; empty until a subscriber wants it. */
  readonly #frames: readonly ByteWriter[];

  constructor(protocol: MessageCodec, tick: Tick, limitBytes: number) {
    this.#protocol = protocol;
    this.#frames = protocol.replyFormats.map(() => new ByteWriter());
    this.announcer = new Announcer(tick);
    this.limitBytes = limitBytes;
  }

  tableOf(kind: ChannelKind): ChannelTable {
    return kind === ChannelKind.Pattern
      ? this.patterns
      : kind === ChannelKind.Shard
      ? this.shardChannels
      : this.channels;
  }

  get hasSubscribers(): boolean {
    return this.#clients.size > 0;
  }
  get subscriberCount(): number {
    return this.#clients.size;
  }
  isSubscriber(client: Subscriber): boolean {
    return this.#clients.has(client);
  }
  /** The client's subscriptions, in the order in which they were made. */
  subscriptionsOf(client: Subscriber, kind: ChannelKind): ReadonlySet<Channel> {
    return this.#clients.get(client)?.[kind] ?? NONE;
  }

  /** False if there is no memory for `count` more subscriptions, whose names have `nameBytes` together. */
  hasRoom(count: number, nameBytes: number): boolean {
    return this.usedBytes + count * SUBSCRIPTION_BYTES + nameBytes <= this.limitBytes;
  }

  /** Copies the name. Does nothing if the client has the subscription already. */
  subscribe(client: Subscriber, kind: ChannelKind, name: Uint8Array): void {
    this.intake?.listen();
    const table = this.tableOf(kind);
    let channel = table.find(name, 0, name.length);
    if (channel === undefined) {
      channel = table.add(name);
      this.usedBytes += name.length;
      this.announcer.add(channel);
      if (kind === ChannelKind.Shard) this.announcer.setShard(channel, true);
    } else if (channel.subscribers.has(client)) return;
    channel.subscribers.add(client);
    this.usedBytes += SUBSCRIPTION_BYTES;
    let subscriptions = this.#clients.get(client);
    if (subscriptions === undefined) this.#clients.set(client, subscriptions = [new Set(), new Set(), new Set()]);
    subscriptions[kind]!.add(channel);
  }

  /** Does nothing if the client isn't subscribed. */
  unsubscribe(client: Subscriber, kind: ChannelKind, name: Uint8Array): void {
    const channel = this.tableOf(kind).find(name, 0, name.length);
    if (channel?.subscribers.has(client)) this.#remove(client, channel);
  }
  /** Ends all subscriptions of a client. */
  unsubscribeAll(client: Subscriber): void {
    for (const channels of this.#clients.get(client) ?? []) {
      for (const channel of channels) this.#remove(client, channel);
    }
  }
  /** Like `unsubscribeAll` in slices, for a client that has left. A million subscriptions take seconds to end. */
  forget(client: Subscriber, clock: Pick<Clock, "now" | "after">): void {
    const channels = this.#clients.get(client)?.values().flatMap((channels) => channels);
    if (channels === undefined) return;
    void runInSlices(() => {
      const channel = channels.next().value;
      if (channel !== undefined) this.#remove(client, channel);
      return channel !== undefined;
    }, clock);
  }
  #remove(client: Subscriber, channel: Channel): void {
    const { kind, name, subscribers } = channel;
    const subscriptions = this.#clients.get(client)!;
    subscriptions[kind]!.delete(channel);
    if (subscriptions.every(({ size }) => size === 0)) this.#clients.delete(client);
    subscribers.delete(client);
    this.usedBytes -= SUBSCRIPTION_BYTES;
    if (subscribers.size > 0) return;
    this.tableOf(kind).remove(channel);
    this.usedBytes -= name.length;
    this.announcer.remove(channel);
    if (kind === ChannelKind.Shard) this.announcer.setShard(channel, false);
  }

  /** Like `deliver`, for a message that is published at this node. It may have to wait for earlier ones. */
  publish(request: Request): number {
    this.intake?.sendToGuests(request);
    if (!this.hasSubscribers) return 0;
    if (!this.intake?.holds(request)) return this.deliver(request);
    return this.countReceivers(request.command.publishesTo!, request.arg(1));
  }
  /**
   * Sends the message of a request (`Command.publishesTo`) to the subscribers among the clients of this node. Returns
   * how many times: a client gets it once for its channel, and once for each pattern that matches.
   */
  deliver(request: Request, isOfSentinel = false): number {
    const kind = request.command.publishesTo!;
    const { bytes } = request;
    const [start, end] = [request.argStart(1), request.argEnd(1)];
    const channel = this.tableOf(kind).find(bytes, start, end);
    let receivers = channel === undefined ? 0 : this.#deliver(request, channel, undefined, isOfSentinel);
    if (kind === ChannelKind.Shard || this.patterns.all.size === 0) return receivers;
    const name = bytes.subarray(start, end);
    for (const pattern of this.patterns.all) {
      if (pattern.glob.matches(name)) receivers += this.#deliver(request, pattern, pattern.name, isOfSentinel);
    }
    return receivers;
  }

  /** What `publish` would return. */
  countReceivers(kind: ChannelKind, name: Uint8Array): number {
    let count = this.tableOf(kind).find(name, 0, name.length)?.subscribers.size ?? 0;
    if (kind === ChannelKind.Shard) return count;
    for (const { glob, subscribers } of this.patterns.all) if (glob.matches(name)) count += subscribers.size;
    return count;
  }

  #deliver(request: Request, { subscribers }: Channel, pattern: Uint8Array | undefined, isOfSentinel: boolean): number {
    const frames = this.#frames;
    let receivers = 0;
    for (const client of subscribers) {
      const { replyFormat, isAtSentinel } = client.session;
      if (isAtSentinel === true && !isOfSentinel) continue;
      const frame = frames[replyFormat]!;
      if (frame.length === 0) this.#protocol.pubsub!.writeMessage(request, pattern, replyFormat, frame);
      client.push(frame.bytes, frame.length);
      receivers++;
    }
    for (const frame of frames) {
      frame.clear();
      if (frame.bytes.length > FRAME_BYTES_MAX) frame.bytes = new Uint8Array(0);
    }
    return receivers;
  }
}
