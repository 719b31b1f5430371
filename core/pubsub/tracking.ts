/**
 * Client-side caching: tells clients which of the keys that they have read have changed
 * (https://redis.io/docs/latest/develop/reference/client-side-caching/).
 *
 *     client reads k     RequestGate -> track: remember k for the client
 *     k changes          KeyChanges  -> changed: tell the client, forget k
 *
 * A key is remembered before the read is sent, and the message is sent after the replies to earlier requests. So a
 * client gets it after any old value, and evicts that value. A redundant invalidation does no harm.
 *
 * Only the datastore sees which undeclared keys a script reads. So its client is told of every key that changes
 * afterwards, and after `NAMED_KEYS_MAX` of them, that all have changed.
 */
import type { ClientView } from "../contracts/client_view.ts";
import { ByteWriter, decodeLatin1, encodeLatin1 } from "../lib/bytes.ts";
import type { Clock } from "../system/clock.ts";
import type { Replica } from "../contracts/replica.ts";
import type { Request } from "../pipeline/request.ts";
import { JointWrites } from "./joint_writes.ts";

/** What the protocol knows of keys and messages. */
export interface TrackingCodec {
  /** Calls `onKey` with each key that the client reads with this request. Returns true if it may read others, too. */
  findReadKeys(request: Request, client: ClientView, onKey: (key: Uint8Array) => void): boolean;
  /** `isCertain`: the request changes the key unless it fails. */
  findWrittenKeys(request: Request, client: ClientView, onKey: (key: Uint8Array, isCertain: boolean) => void): void;
  /** True if a setting for the next request (`CLIENT CACHING`) is used up by this one. */
  endsCaching(request: Request, client: ClientView): boolean;
  /** Writes an invalidation of `keys`, or of all keys if undefined. Writes nothing if the client can't receive one. */
  writeInvalidation(
    keys: readonly Uint8Array[] | undefined,
    client: ClientView,
    isOther: boolean,
    out: ByteWriter,
  ): void;
  /** Asks another worker to send an invalidation to its client `id`. */
  redirect(
    id: number,
    keys: readonly Uint8Array[] | undefined,
    worker: Pick<Replica, "send">,
    done: (outcome: "told" | "gone" | "failed") => void,
  ): void;
  /**
   * Writes the notification that the client `id`, to which this client redirects its invalidations, has disconnected.
   */
  writeBrokenRedirect(id: number, client: ClientView, out: ByteWriter): void;
}

export interface TrackingOptions {
  /**
   * The client gets all changes of keys with these prefixes, whether it has read them or not. Undefined in the normal
   * mode.
   */
  readonly prefixes: readonly string[] | undefined;
  /** OPTIN or OPTOUT: the client chooses which reads are tracked. The default is no with `in`, and yes with `out`. */
  readonly opt: "in" | "out" | undefined;
  /** NOLOOP: the client receives no invalidations for its own writes. */
  readonly noLoop: boolean;
  /** REDIRECT: the id of the client that receives the invalidations; 0 for the client itself. */
  readonly redirect: number;
}

export class TrackedClient {
  options: TrackingOptions;
  /** Set for the next request by CLIENT CACHING. */
  caching: boolean | undefined;
  /** True if the client may have cached keys since the last invalidation of all keys. */
  hasCached = false;
  /** True if the target of the client's redirection has disconnected. */
  isBroken = false;
  isOn = true;

  constructor(readonly client: ClientView, options: TrackingOptions) {
    this.options = options;
  }
}

/** How long a change can be the echo of a client's own write, ms. */
const ECHO_MS = 100;

/** If more keys are cached, clients are told only that all have changed. */
const NAMED_KEYS_MAX = 1000;

/** Writes of a key at nearly the same time. */
interface RecentWrites {
  /** The writing client. Undefined if several clients have written the key, or a client of another node. */
  readonly by: ClientView | undefined;
  /** The time of the last write, in monotonic ms. */
  readonly at: number;
  /** Rises with each write of any key. */
  readonly number: number;
  readonly count: number;
  /** How many of the writes each datastore has reported. Each replica of the key reports separately. */
  readonly reported: Map<number, number>;
}

interface Change {
  readonly name: string;
  /** The sequence number of the key's last write, which orders the invalidations. */
  readonly number: number;
  readonly writer: ClientView | undefined;
}

export class Tracking {
  /** The readers of each key, by its name in latin-1. As in Redis, the database doesn't matter. */
  readonly #readers = new Map<string, Set<TrackedClient>>();
  /** The sum of the sizes of `#readers`. */
  #items = 0;
  /** How many clients track each prefix. */
  readonly #prefixes = new Map<string, number>();
  readonly #clients = new Map<ClientView, TrackedClient>();
  /** The clients that may have read any key, each with the keys of which it has been told since. */
  readonly #readersOfAny = new Map<TrackedClient, Set<string>>();
  readonly #codec: TrackingCodec | undefined;
  readonly #clock: Clock;
  readonly #findClient: (id: number) => ClientView | undefined;
  /** The writes of the last `ECHO_MS`, by key. */
  readonly #recent = new Map<string, RecentWrites>();
  #writes = 0;
  readonly #joint: JointWrites<Change>;
  /** The number of clients with NOLOOP. */
  #noLoops = 0;
  #keysMax = 1_000_000;
  readonly #out = new ByteWriter();
  /** Other nodes want to know which keys the clients of this one write. */
  tellsWrites = false;
  /** While `tellsWrites` is set: called with the borrowed keys of each write, before it is sent. */
  onWrites: (keys: readonly Uint8Array[]) => void = () => {};
  /** Called when a client turns tracking on or off. */
  onUse: () => void = () => {};
  /** Returns the other worker that the client with this id is connected to, if any. */
  holderOf: (id: number) => Pick<Replica, "send"> | undefined = () => undefined;

  constructor(codec: TrackingCodec | undefined, clock: Clock, findClient: (id: number) => ClientView | undefined) {
    this.#codec = codec;
    this.#clock = clock;
    this.#findClient = findClient;
    this.#joint = new JointWrites(clock, (changes) => this.#tellChanges(changes));
  }

  get isUsed(): boolean {
    return this.#clients.size > 0;
  }
  get hasNoLoop(): boolean {
    return this.#noLoops > 0;
  }
  /** True if the requests of all clients must be passed to `see`. */
  get isActive(): boolean {
    return this.isUsed || this.tellsWrites;
  }
  get counts(): { readonly clients: number; readonly keys: number; readonly items: number; readonly prefixes: number } {
    return { clients: this.#clients.size, keys: this.#readers.size, items: this.#items, prefixes: this.#prefixes.size };
  }
  /** The maximum number of tracked keys. Above it, the oldest keys are invalidated. */
  get keysMax(): number {
    return this.#keysMax;
  }
  set keysMax(count: number) {
    this.#keysMax = count;
    this.#evict();
  }

  find(client: ClientView): TrackedClient | undefined {
    return this.#clients.get(client);
  }
  begin(client: ClientView, options: TrackingOptions): void {
    const tracked = this.#clients.get(client);
    if (tracked !== undefined) this.#count(tracked.options, -1);
    this.#count(options, 1);
    if (tracked === undefined) this.#clients.set(client, new TrackedClient(client, options));
    else {
      tracked.options = options;
      tracked.isBroken = false;
    }
    this.onUse();
  }
  end(client: ClientView): void {
    const tracked = this.#clients.get(client);
    if (tracked === undefined) return;
    tracked.isOn = false;
    this.#clients.delete(client);
    this.#readersOfAny.delete(tracked);
    this.#count(tracked.options, -1);
    if (!this.isUsed) {
      this.#readers.clear();
      this.#items = 0;
      this.#recent.clear();
      this.#joint.release();
    }
    this.onUse();
  }
  #count({ noLoop, prefixes = [] }: TrackingOptions, change: 1 | -1): void {
    if (noLoop) this.#noLoops += change;
    for (const prefix of prefixes) {
      const count = (this.#prefixes.get(prefix) ?? 0) + change;
      if (count === 0) this.#prefixes.delete(prefix);
      else this.#prefixes.set(prefix, count);
    }
  }
  #addReader(name: string, tracked: TrackedClient): void {
    const readers = this.#readers.get(name);
    if (readers?.has(tracked)) return;
    this.#items++;
    if (readers === undefined) this.#readers.set(name, new Set([tracked]));
    else readers.add(tracked);
  }

  /** To be called with each request of this node's clients, before it is sent. */
  see(request: Request, client: ClientView): void {
    const codec = this.#codec!;
    const written: Uint8Array[] = [];
    const areCertain: boolean[] = [];
    codec.findWrittenKeys(request, client, (key, isCertain) => {
      written.push(key);
      areCertain.push(isCertain);
    });
    if (this.isUsed && written.length > 0) {
      const names = written.map((key) => decodeLatin1(key));
      for (const name of names) this.#noteWrite(name, client);
      this.#joint.expect(names, names.filter((_, i) => areCertain[i]));
    }
    if (this.tellsWrites && written.length > 0) this.onWrites(written);
    const tracked = this.#clients.get(client);
    if (tracked === undefined) return;
    const { options: { prefixes, opt }, caching } = tracked;
    if (codec.endsCaching(request, client)) {
      tracked.caching = undefined;
      tracked.hasCached = true;
    }
    if (prefixes !== undefined || !(caching ?? opt !== "in")) return;
    const mayReadAny = codec.findReadKeys(request, client, (key) => this.#addReader(decodeLatin1(key), tracked));
    if (mayReadAny) this.#readersOfAny.set(tracked, new Set());
    this.#evict();
  }
  /** `client` is undefined for a client of another node. */
  #noteWrite(key: string, client: ClientView | undefined): void {
    const now = this.#clock.now();
    for (const [old, { at }] of this.#recent) {
      if (now - at <= ECHO_MS) break;
      this.#recent.delete(old);
    }
    const { by, count, reported } = this.#recent.get(key) ?? { by: client, count: 0, reported: new Map() };
    // Reinserting keeps the map ordered from oldest to newest.
    this.#recent.delete(key);
    const number = this.#writes++;
    this.#recent.set(key, { by: by === client ? client : undefined, at: now, number, count: count + 1, reported });
  }

  /**
   * Clients of another node write these keys. The datastore's report can look like that of a client's own write, so
   * NOLOOP clients are notified now, and again when the change is reported.
   */
  othersWrite(keys: readonly Uint8Array[]): void {
    for (const key of keys) {
      const name = decodeLatin1(key);
      this.#noteWrite(name, undefined);
      this.#noteReadersOfAny(name);
      for (const tracked of this.#clients.values()) {
        const { noLoop, prefixes } = tracked.options;
        const readers = this.#readers.get(name);
        const isCached = prefixes?.some((prefix) => name.startsWith(prefix)) ?? readers?.has(tracked) === true;
        if (!noLoop || !isCached) continue;
        if (readers?.delete(tracked)) this.#items--;
        this.#tell(tracked, [key]);
      }
    }
  }

  #evict(): void {
    for (const key of this.#readers.keys()) {
      if (this.#readers.size <= this.#keysMax) return;
      this.#tellReaders(key, undefined);
    }
  }

  /** A datastore reports changes. Clients are told in the order of the writes, as far as it is known. */
  changed(keys: Uint8Array[], datastore: number): void {
    this.#joint.report(keys.map((key) => {
      const name = decodeLatin1(key);
      return { name, number: this.#recent.get(name)?.number ?? this.#writes, writer: this.#writerOf(name, datastore) };
    }));
  }
  #tellChanges(changes: Change[]): void {
    changes.sort((a, b) => a.number - b.number);
    for (const { name, writer } of changes) {
      this.#noteReadersOfAny(name);
      this.#tellReaders(name, writer);
    }
    for (const tracked of this.#clients.values()) {
      const { prefixes, noLoop } = tracked.options;
      for (const prefix of prefixes ?? []) {
        const found = changes.filter(({ name, writer }) =>
          name.startsWith(prefix) && !(noLoop && writer === tracked.client)
        );
        if (found.length > 0) this.#tell(tracked, found.map(({ name }) => encodeLatin1(name)));
      }
    }
  }
  /** Makes them readers of a key that has changed, once. */
  #noteReadersOfAny(name: string): void {
    for (const [tracked, told] of this.#readersOfAny) {
      if (told.has(name)) continue;
      if (told.add(name).size <= NAMED_KEYS_MAX) this.#addReader(name, tracked);
      else {
        this.#readersOfAny.delete(tracked);
        this.#tell(tracked, undefined);
      }
    }
  }
  /** The client whose write has changed the key, if it was the only one. */
  #writerOf(key: string, datastore: number): ClientView | undefined {
    const recent = this.#recent.get(key);
    if (recent === undefined || this.#clock.now() - recent.at > ECHO_MS) return undefined;
    const { by, count, reported } = recent;
    const before = reported.get(datastore) ?? 0;
    reported.set(datastore, before + 1);
    return before < count ? by : undefined;
  }
  #tellReaders(key: string, writer: ClientView | undefined): void {
    const readers = this.#readers.get(key);
    if (readers === undefined) return;
    this.#readers.delete(key);
    this.#items -= readers.size;
    for (const tracked of readers) {
      if (!tracked.isOn || tracked.options.prefixes !== undefined) continue;
      if (!(tracked.options.noLoop && tracked.client === writer)) this.#tell(tracked, [encodeLatin1(key)]);
      // A client of another node may have changed the key at the same time (`othersWrite`).
      else this.#addReader(key, tracked);
    }
  }

  /**
   * Any key may have changed. Keys are named first: node-redis 5 and 6 cache the reply to a read that is in flight when
   * all keys change.
   */
  allChanged(): void {
    if (this.#readers.size <= NAMED_KEYS_MAX) {
      for (const key of [...this.#readers.keys()]) this.#tellReaders(key, undefined);
    }
    this.emptied();
  }
  /** A datastore has deleted all keys. */
  emptied(): void {
    this.#readersOfAny.clear();
    this.#readers.clear();
    this.#items = 0;
    for (const tracked of this.#clients.values()) {
      if (tracked.hasCached) this.#tell(tracked, undefined);
      tracked.hasCached = false;
    }
  }

  #tell(tracked: TrackedClient, keys: readonly Uint8Array[] | undefined): void {
    const { client, options: { redirect } } = tracked;
    if (redirect === 0) return this.#push(client, (out) => this.#codec!.writeInvalidation(keys, client, false, out));
    const worker = this.holderOf(redirect);
    if (worker === undefined) return this.tellRedirected(redirect, keys) ? undefined : this.#break(tracked);
    this.#codec!.redirect(redirect, keys, worker, (outcome) => {
      if (outcome === "told" || !tracked.isOn || tracked.options.redirect !== redirect) return;
      // If the invalidation may be lost, only closing the connection makes the application drop its cache.
      if (outcome === "gone") this.#break(tracked);
      else client.close();
    });
  }
  /** Tells the client `id` of changes that another one tracks. Returns false if it has disconnected. */
  tellRedirected(id: number, keys: readonly Uint8Array[] | undefined): boolean {
    const target = this.#findClient(id);
    if (target === undefined) return false;
    if (keys?.length !== 0) this.#push(target, (out) => this.#codec!.writeInvalidation(keys, target, true, out));
    return true;
  }
  #break(tracked: TrackedClient): void {
    const { client, options: { redirect } } = tracked;
    tracked.isBroken = true;
    this.#push(client, (out) => this.#codec!.writeBrokenRedirect(redirect, client, out));
  }
  #push(client: ClientView, write: (out: ByteWriter) => void): void {
    const out = this.#out;
    out.clear();
    write(out);
    if (out.length > 0) client.push(out.bytes, out.length);
  }
}
