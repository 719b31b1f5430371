/**
 * The channels, or patterns, that have subscribers among the clients of this node. A lookup creates no string: it
 * hashes the bytes of the name, and compares them with the names that have the same hash.
 */
import { equalBytes } from "../lib/bytes.ts";
import { Glob } from "../lib/glob.ts";
import { ChannelKind } from "../pipeline/request.ts";
import { fnv1a } from "../lib/fnv1a.ts";

/** A client that can subscribe. */
export interface Subscriber {
  /** `replyFormat` is an index in `Protocol.replyFormats`. */
  readonly session: { readonly replyFormat: number; readonly isAtSentinel?: boolean };
  /** Sends the client `message[0, length)`, borrowed for the call, after the replies to its earlier requests. */
  push(message: Uint8Array, length: number): void;
}

export class Channel {
  readonly kind: ChannelKind;
  /** The channel's own copy of its name. */
  readonly name: Uint8Array;
  readonly hash: number;
  /** The subscribers in the order of their subscriptions. Never empty. */
  readonly subscribers: Set<Subscriber> = new Set();
  /** The next channel with the same hash. */
  next: Channel | undefined;

  constructor(kind: ChannelKind, name: Uint8Array, hash: number) {
    this.kind = kind;
    this.name = name.slice();
    this.hash = hash;
  }
}

export class Pattern extends Channel {
  readonly glob: Glob;

  constructor(name: Uint8Array, hash: number) {
    super(ChannelKind.Pattern, name, hash);
    this.glob = new Glob(name);
  }
}

/** All channels of one kind. */
export class ChannelTable<C extends Channel = Channel> {
  readonly all: Set<C> = new Set();
  readonly #create: (name: Uint8Array, hash: number) => C;
  readonly #byHash = new Map<number, C>();

  constructor(create: (name: Uint8Array, hash: number) => C) {
    this.#create = create;
  }

  /** The channel called `bytes[start, end)`. */
  find(bytes: Uint8Array, start: number, end: number): C | undefined {
    if (this.all.size === 0) return undefined;
    let channel = this.#byHash.get(hashName(bytes, start, end));
    while (channel !== undefined && !equalBytes(bytes, start, end, channel.name)) channel = channel.next as C;
    return channel;
  }

  /** Adds a channel that `find` didn't return. */
  add(name: Uint8Array): C {
    const hash = hashName(name, 0, name.length);
    const channel = this.#create(name, hash);
    channel.next = this.#byHash.get(hash);
    this.#byHash.set(hash, channel);
    this.all.add(channel);
    return channel;
  }

  remove(channel: C): void {
    this.all.delete(channel);
    const { hash, next } = channel;
    let before = this.#byHash.get(hash)!;
    if (before !== channel) {
      while (before.next !== channel) before = before.next as C;
      before.next = next;
    } else if (next === undefined) this.#byHash.delete(hash);
    else this.#byHash.set(hash, next as C);
  }
}

/** FNV-1a, cut to 30 bits: V8 keeps such an integer out of the heap. Nodes compare hashes, so it must not change. */
export function hashName(bytes: Uint8Array, start: number, end: number): number {
  const hash = fnv1a(bytes, start, end);
  return (hash ^ (hash >>> 15)) & 0x3fffffff;
}
