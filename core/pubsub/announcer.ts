/**
 * Tells the other nodes what the clients of this one subscribe to.
 *
 *     publisher's node      subscriber's node
 *     watch         ---->                        over the link that carries the messages, whenever it is new
 *                   <----   summary, version 7
 *     confirm 7     ---->
 *                   <----   changes, version 8   at the end of a tick with new channels
 *     confirm 8     ---->   the client gets its reply to SUBSCRIBE
 *
 * A node that hasn't read the summary yet sends everything. So when the reply to SUBSCRIBE has come, no later message
 * is missed, whichever node it is published on. A node that doesn't confirm in time is not waited for until it does.
 */
import type { ShardListener } from "../contracts/shard_listener.ts";
import { decode, decodeLatin1, encode } from "../lib/bytes.ts";
import type { Flushable, Tick } from "../system/clock.ts";
import { Reply, type ReplySink } from "../pipeline/reply.ts";
import type { Channel } from "./channels.ts";
import { LocalInterest } from "./interest.ts";

/** How long a reply to SUBSCRIBE waits for the other nodes. */
const PATIENCE_MS = 1_000;

const WATCH = 87; // W
const CONFIRM = 67; // C
export const watchMessage: Uint8Array = encode("W");
/** Like `watchMessage`, but also asks for the names of shard channels. */
export const watchShardsMessage: Uint8Array = encode("WS");

/** The message that confirms a version. */
export function confirmationOf(version: number): Uint8Array {
  return encode(`C${version}`);
}

/** A connection from another node. */
export interface Watcher {
  /** Sends a message, or closes the connection. Copies the message. */
  announce(message: Uint8Array): void;
}

interface WatcherState {
  /**
   * The last version that the peer has confirmed, or the version before its summary: until it has read the summary, it
   * sends all messages.
   */
  confirmed: number;
  /** True if the peer hasn't confirmed in time. */
  isSlow: boolean;
  readonly wantsShards: boolean;
}

interface Waiting {
  readonly version: number;
  readonly sink: ReplySink;
  readonly target: number;
  /** When the wait began, in monotonic ms. */
  readonly since: number;
}

const NO_REPLY = new Reply();

export class Announcer implements Flushable {
  readonly #tick: Tick;
  readonly #interest = new LocalInterest();
  readonly #watchers = new Map<Watcher, WatcherState>();
  /** The version of the last announcement. */
  #version = 0;
  #isScheduled = false;
  /** The replies that wait for an announcement to be confirmed, in version order. */
  readonly #waiting: Waiting[] = [];
  /** Called when a connection of another node has ended, so that messages may be missing. */
  onLost: () => void = () => {};
  shardListener: ShardListener | undefined;

  constructor(tick: Tick) {
    this.#tick = tick;
  }

  /** Called when a channel gains its first subscriber. */
  add(channel: Channel): void {
    this.#interest.add(channel);
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#tick.schedule(this);
  }
  /**
   * Called when a channel loses its last subscriber. The next sweep announces that; until then, peers send some
   * unnecessary messages.
   */
  remove(channel: Channel): void {
    this.#interest.remove(channel);
  }

  /** To be called with `add` and `remove` for the shard channels of clients. */
  setShard({ name }: Channel, isWanted: boolean): void {
    this.#interest.setShard(decodeLatin1(name), isWanted);
    this.shardListener?.listen(decodeLatin1(name), isWanted);
  }

  /** Handles a message of another node, `bytes[start, end)`. */
  receive(watcher: Watcher, bytes: Uint8Array, start: number, end: number): void {
    if (bytes[start] === WATCH) {
      const wantsShards = end > start + 1 && bytes[start + 1] === watchShardsMessage[1];
      this.#watchers.set(watcher, { confirmed: this.#version, isSlow: false, wantsShards });
      for (const message of this.#interest.summary(this.#version, wantsShards)) watcher.announce(message);
    } else if (bytes[start] === CONFIRM) {
      const state = this.#watchers.get(watcher);
      if (state === undefined) return;
      state.confirmed = Math.max(state.confirmed, Number(decode(bytes, start + 1, end)));
      if (state.confirmed >= this.#version) state.isSlow = false;
      this.#release();
    }
  }
  /** The connection has ended. */
  forget(watcher: Watcher): void {
    if (!this.#watchers.delete(watcher)) return;
    this.#release();
    this.onLost();
  }
  /** The number of nodes that send this one what its clients subscribe to. */
  get watcherCount(): number {
    return this.#watchers.size;
  }

  /** Gives `sink` an empty reply for `target` when all nodes know the current subscriptions. */
  whenKnown(sink: ReplySink, target: number): void {
    if (this.shardListener === undefined) this.#whenConfirmed(sink, target);
    else this.shardListener.whenListening(() => this.#whenConfirmed(sink, target));
  }
  #whenConfirmed(sink: ReplySink, target: number): void {
    const version = this.#interest.hasAdditions ? this.#version + 1 : this.#version;
    if (version <= this.#knownVersion) sink.onReply(target, NO_REPLY);
    else this.#waiting.push({ version, sink, target, since: this.#tick.now });
  }

  /** True if a subscription has been confirmed to its client, or soon will be, although a node doesn't know it. */
  isOverdue(now: number): boolean {
    return now - (this.#waiting[0]?.since ?? now) > PATIENCE_MS / 2 ||
      this.#watchers.values().some(({ isSlow }) => isSlow);
  }

  flush(): void {
    this.#isScheduled = false;
    this.#announceChanges();
  }
  /** To be called a few times per second. */
  sweep(now: number): void {
    this.#announceChanges();
    const [oldest] = this.#waiting;
    if (oldest === undefined || now - oldest.since < PATIENCE_MS) return;
    for (const state of this.#watchers.values()) if (state.confirmed < oldest.version) state.isSlow = true;
    this.#release();
  }

  #announceChanges(): void {
    if (!this.#interest.hasChanges) return;
    const shards = this.#interest.takeShards();
    const messages = this.#interest.takeChanges(++this.#version);
    for (const [watcher, { wantsShards }] of this.#watchers) {
      for (const message of wantsShards ? [...shards, ...messages] : messages) watcher.announce(message);
    }
    this.#release();
  }

  /** The latest version that all peers have confirmed, except for slow ones. */
  get #knownVersion(): number {
    let known = Infinity;
    for (const { confirmed, isSlow } of this.#watchers.values()) if (!isSlow) known = Math.min(known, confirmed);
    return known;
  }

  #release(): void {
    if (this.#waiting.length === 0) return;
    const known = this.#knownVersion;
    const first = this.#waiting.findIndex(({ version }) => version > known);
    const released = this.#waiting.splice(0, first < 0 ? this.#waiting.length : first);
    for (const { sink, target } of released) sink.onReply(target, NO_REPLY);
  }
}
