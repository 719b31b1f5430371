/**
 * A request on its way from a client's socket to a replica, and the row of the command table that it matched.
 *
 * Nothing here is allocated per request: a parser owns one `Request` and fills it again for every frame. Its bytes are
 * borrowed from the connection's read buffer, and valid only during the call that they are passed to. Arguments are
 * offsets from the frame's first byte, so the buffer may move while a frame is still arriving.
 */

import { ByteWriter, copyToViewed, encode, equalBytes, equalsIgnoreCase, NO_BYTES, sliceBytes } from "../lib/bytes.ts";

export const Access = { None: 0, Read: 1, Write: 2 } as const;
export type Access = typeof Access[keyof typeof Access];

/** Where a command is sent. */
export const Routing = {
  /** This node answers it. */
  Local: 0,
  /** One key: to its owner in each rack. */
  Owner: 1,
  /** Several keys that must have the same owners, else the request is refused. */
  SameOwner: 2,
  /** Several keys: split by their owners, and the replies are merged. */
  Split: 3,
  /** No key: to every node (of the local rack to read, of the cluster to write), and the replies are merged. */
  AllNodes: 4,
  /** Known but not supported: the answer says why. */
  Refused: 5,
  /** Publish/subscribe: to each node whose clients may be subscribed, and the replies are merged. */
  Subscribers: 6,
} as const;
export type Routing = typeof Routing[keyof typeof Routing];

/** How far a request that this node receives still has to go. It depends on the sender. */
export const Scope = {
  /** A client's request goes to all replicas that its consistency level needs. */
  Ring: 0,
  /** A request from a node of another datacenter goes to the racks of this datacenter. */
  Datacenter: 1,
  /** A request that another node has planned goes to this node's datastore. */
  Node: 2,
  /** A cluster client's DBSIZE, KEYS or SCAN goes to this node's datastore, once it has the latest writes. */
  Share: 3,
} as const;
export type Scope = typeof Scope[keyof typeof Scope];

/** How the replies of several parts or nodes are merged. */
export const Merge = {
  /** There is only one part. */
  None: 0,
  /** Array elements (or values) in the order of the request's keys: MGET, memcached get. */
  KeyOrder: 1,
  /** Sum of integers: DEL, EXISTS, DBSIZE. */
  Sum: 2,
  /** The first error, else any reply: MSET, FLUSHALL, SCRIPT LOAD. */
  AllSucceeded: 3,
  /** All array elements: KEYS. */
  Concat: 4,
  /** The smallest integer: WAIT. */
  Min: 5,
  /** Element-wise minimum of arrays of 0 and 1: SCRIPT EXISTS. */
  And: 6,
  /** Any reply that isn't null: RANDOMKEY. */
  AnyValue: 7,
  /** One node at a time, which the cursor names: SCAN. */
  Cursor: 8,
  /**
   * A successful reply, from a server that runs a script if there is one. All servers get the request: SCRIPT KILL,
   * FUNCTION KILL, FUNCTION STATS.
   */
  AnySucceeded: 9,
  /** All array elements, each once: PUBSUB CHANNELS. */
  Union: 10,
  /** How many elements the union has: PUBSUB NUMPAT. */
  UnionSize: 11,
  /** Sums of the integers in arrays of names and integers: PUBSUB NUMSUB. */
  SumByName: 12,
  /** Sums by database: INFO keyspace. */
  Keyspace: 13,
} as const;
export type Merge = typeof Merge[keyof typeof Merge];

/** What a client can subscribe to. */
export const ChannelKind = {
  /** PUBLISH and SUBSCRIBE. */
  Channel: 0,
  /** PSUBSCRIBE: matches the names of channels, but not those of shard channels. */
  Pattern: 1,
  /** SPUBLISH and SSUBSCRIBE. */
  Shard: 2,
} as const;
export type ChannelKind = typeof ChannelKind[keyof typeof ChannelKind];

/** What a command concerns besides the keys that it names. Requests of the same client that it depends on go first. */
export const Span = {
  /** The command reads all keys (SCAN, INFO). */
  Keys: 0,
  /** The command changes something on all nodes that later commands use (SCRIPT LOAD, CONFIG SET). */
  Nodes: 1,
} as const;
export type Span = typeof Span[keyof typeof Span];

/** What a plain read follows among the pending requests of its client. Its reply mustn't be decided before theirs. */
export const Precedence = {
  /** Anything, or the request is no plain read. */
  AfterOthers: 0,
  /** Only plain reads. */
  AfterReads: 1,
  /** Nothing. */
  First: 2,
} as const;
export type Precedence = typeof Precedence[keyof typeof Precedence];

/** One row of a protocol's command table. */
export interface Command {
  /** The name in lower case; that of a subcommand is `container|sub`, e.g. `object|encoding`. */
  readonly name: string;
  /** Index of the row in `Protocol.commands`. */
  readonly id: number;
  readonly access: Access;
  readonly routing: Routing;
  readonly merge: Merge;
  /**
   * Replicas that agree can reply with different bytes: elements in another order (SMEMBERS, KEYS), or their own CAS
   * value. `Protocol.equalUnordered` compares them.
   */
  readonly unordered: boolean;
  /** Equal replicas can reply differently (random picks, times, cursors), so only one gets the request. */
  readonly nondeterministic?: boolean;
  /** A read whose reply is valid only at the replica that produced it: it has a CAS value or a server's cursor. */
  readonly readsAtPrimary?: boolean;
  /** The index of the argument that is a datastore's cursor (ScanCodec). Such a scan may return an element twice. */
  readonly cursorArg?: number | undefined;
  /**
   * Only the primary of its keys executes the command (coordinator/quorum/key_primary.ts):
   * - `transaction`: a whole transaction, which `TransactionCodec` reads.
   * - `watch`: the next transaction of this client depends on the keys (watched_keys.ts).
   * - `block`: it waits until a key has what it asks for (blocked_request.ts).
   */
  readonly byPrimary?: "transaction" | "watch" | "block" | undefined;
  /** The command publishes its second argument to its first, which is a channel of this kind. */
  readonly publishesTo?: typeof ChannelKind.Channel | typeof ChannelKind.Shard;
  /** The command can add subscriptions. Its reply waits until the other nodes know of them. */
  readonly subscribes?: boolean;
  /** The command can change the cluster's users. Its reply waits until the other nodes know of the change. */
  readonly changesUsers?: boolean;
  /** The command can change or use the cluster's state (contracts/cluster_state.ts). */
  readonly changesState?: boolean;
  /** Routing.Local: the answer may need statistics from the datastores or from other workers (`Protocol.ask`). */
  readonly asksDatastores?: boolean;
  /** The command waits until enough replicas have the client's writes (CopiesWaitCodec). Needs `asksDatastores`. */
  readonly awaitsCopies?: boolean;
  /**
   * A datastore executes the command while another request is running, so it must not be queued after that request
   * (SCRIPT KILL, FUNCTION STATS).
   */
  readonly interrupts?: boolean;
  /** The command runs, changes or queries the datastore's scripts or functions (`UserCodec.forUser`). */
  readonly scripts?: "run" | "change" | "ask" | undefined;
  /** The command has the same effect in every database (SCRIPT LOAD). */
  readonly ignoresDatabase?: boolean;
  /** Some arguments can be numbers of databases (MOVE). */
  readonly namesDatabases?: boolean;
  readonly spans?: Span | undefined;
  /** Not a command, but the row of invalid requests: their answer is an error. */
  readonly isPlaceholder?: boolean;
  /** The command's duration counts as 0: this node answers it faster than it reads the clock (PING, MULTI). */
  readonly untimed?: boolean;
  /**
   * The command takes hardly longer than reading the clock, unless it is large: a datastore in memory executes it at
   * once (GET, SET).
   */
  readonly isBrief?: boolean;
  /**
   * The minimum number of arguments with which the command can have an expiry time (ExpiryCodec). Undefined if it never
   * has one.
   */
  readonly expiresFrom?: number | undefined;
  /** The command can block a datastore for seconds: KEYS, FLUSHALL. Scripts have a flag of their own. */
  readonly mayTakeLong?: boolean;
  /** The command's time depends on the data, and not only on its number of arguments (`Request.mayBeSlow`). */
  readonly hasCost?: boolean;
  /**
   * A datastore may have to rewrite the command, send it over another link, or record it: SET, SCRIPT KILL, SCRIPT
   * LOAD.
   */
  readonly isIntercepted?: boolean;
  /** The command may add data, so it is refused while the disk or the memory is full. Redis has the same flag. */
  readonly denyOom?: boolean;
  /** The command usually replaces or deletes its keys, whatever their values. */
  readonly overwrites?: boolean;
  /** Scripts can't call the command. */
  readonly isDeniedInScripts?: boolean;
  /** Why the command isn't supported (Routing.Refused): the protocol's error text without its prefix. */
  readonly refusal?: string;
  /** The fields `redis_req_<group>` of `/info` that count the command. Without any, it counts as `other`. */
  readonly groups?: readonly StatsGroup[];
}

/** The names are C Dynomite's, `lreqm` for LREM included. */
export type StatsGroup =
  | ("get" | "set" | "del" | "incr_decr" | "keys" | "mget" | "scan" | "sort" | "lreqm" | "sunion" | "ping")
  | ("lists" | "sets" | "hashes" | "sortedsets");

const BRIEF_ARGS_MAX = 256;

/** @internal */
export class Request {
  command: Command;
  /** Borrowed. The frame is `bytes[start, end)`. */
  bytes: Uint8Array;
  start = 0;
  end = 0;
  /** The number of arguments, including the command's name. */
  argCount = 0;
  /**
   * Argument i is `bytes[start + offsets[2i], start + offsets[2i + 1])`. Replaced by a longer array when it must grow.
   */
  offsets: Int32Array = new Int32Array(16);
  /** Index of the argument that holds the first key; 0 if there is none. */
  keyArg = 0;
  /**
   * `bytes[start + cutStart, start + cutEnd)` isn't sent to replicas (memcached's `noreply`). Empty if both are equal.
   */
  cutStart = 0;
  cutEnd = 0;
  /** Which replies the client doesn't want: a protocol-specific code. 0 if it wants all. */
  quiet = 0;
  /** Form of the reply that the client wants, by `Protocol.replyFormats`. */
  replyFormat = 0;
  /** Number of the database that the client has selected. */
  database = 0;
  /**
   * The database that the client had selected for its first request. A pool chooses the link by it, so that the
   * client's requests stay in order when it selects another database.
   */
  linkDatabase = 0;
  scope: Scope = Scope.Ring;
  /** A number that all requests of one connection share. A pool chooses the link by it, which keeps their order. */
  affinity = 0;
  /** The client's `host:port`, if it is connected to this node. */
  sender = "";
  /** A read has to go to the primary: a write of its client is pending, or keys may be locked there. */
  followsWrite = false;
  precedence: Precedence = Precedence.AfterOthers;
  /** The primary logs its reply even if it changes nothing (pending_order.ts). */
  isRecorded = false;
  /**
   * True if the sender wants an immediate error when its write is deferred, as non-legacy peers do. Other senders wait
   * for the reply.
   */
  failsIfDeferred = false;

  constructor(command: Command) {
    this.command = command;
    this.bytes = NO_BYTES;
  }

  /** False if the request is brief whatever the data, so that its cost needn't be estimated. */
  get mayBeSlow(): boolean {
    return this.command.hasCost === true || this.argCount > BRIEF_ARGS_MAX;
  }

  /** Offset in `bytes` of the first byte of argument `index`. */
  argStart(index: number): number {
    return this.start + this.offsets[2 * index]!;
  }
  /** Offset in `bytes` after the last byte of argument `index`. */
  argEnd(index: number): number {
    return this.start + this.offsets[2 * index + 1]!;
  }
  /** A borrowed view of argument `index`. Not for the hot path. */
  arg(index: number): Uint8Array {
    return this.bytes.subarray(this.argStart(index), this.argEnd(index));
  }
  /** True if argument `index` is `word` in any case. `word` is ASCII in lower case. */
  isWord(index: number, word: string): boolean {
    return equalsIgnoreCase(this.bytes, this.argStart(index), this.argEnd(index), word);
  }
  /** Returns a request that owns its bytes, which `slice` copies. */
  copy(slice: (bytes: Uint8Array, start: number, end: number) => Uint8Array = sliceBytes): Request {
    const copy = new Request(this.command);
    copy.copyOrigin(this);
    copy.argCount = this.argCount;
    copy.keyArg = this.keyArg;
    copy.cutStart = this.cutStart;
    copy.cutEnd = this.cutEnd;
    copy.quiet = this.quiet;
    // Memcached has a decoded key after the frame.
    const keyEnd = this.keyArg > 0 && this.keyArg < this.argCount ? this.argEnd(this.keyArg) : 0;
    copy.bytes = slice(this.bytes, this.start, Math.max(this.end, keyEnd));
    copy.end = this.end - this.start;
    if (2 * this.argCount > copy.offsets.length) copy.offsets = new Int32Array(2 * this.argCount);
    for (let arg = 0; arg < this.argCount; arg++) copy.setArg(arg, this.offsets[2 * arg]!, this.offsets[2 * arg + 1]!);
    return copy;
  }
  /** Makes this a request of the same client as `other`. */
  copyOrigin(other: Request): void {
    this.replyFormat = other.replyFormat;
    this.database = other.database;
    this.linkDatabase = other.linkDatabase;
    this.affinity = other.affinity;
    this.sender = other.sender;
    this.followsWrite = other.followsWrite;
    this.precedence = other.precedence;
    this.isRecorded = other.isRecorded;
    this.scope = other.scope;
    this.failsIfDeferred = other.failsIfDeferred;
  }
  /** Frees the memory that an unusually long request needed. */
  shrinkArgs(): void {
    this.argCount = 0;
    this.offsets = new Int32Array(16);
  }
  /** Sets the offsets of argument `index`, from the start of the frame. */
  setArg(index: number, from: number, to: number): void {
    if (2 * index + 1 >= this.offsets.length) this.offsets = doubled(this.offsets);
    this.offsets[2 * index] = from;
    this.offsets[2 * index + 1] = to;
  }
}

/** Argument indexes of all keys of a request, in order. Reused. */
export class KeyList {
  args: Int32Array = new Int32Array(16);
  count = 0;
  /** False if the request also reads keys that aren't arguments, as SORT does with patterns. */
  complete = true;
  /** The request runs a script, which can use additional keys. */
  hasScript = false;

  clear(): void {
    this.count = 0;
    this.complete = true;
    this.hasScript = false;
  }
  add(arg: number): void {
    if (this.count === this.args.length) this.args = doubled(this.args);
    this.args[this.count++] = arg;
  }
}

/** Copies of a request's keys, for when its bytes are gone. Reused. */
export class KeyCopies {
  readonly #bytes = new ByteWriter();
  #ends = new Int32Array(16);

  /** Replaces the copies. */
  store(request: Request, keys: KeyList): void {
    const out = this.#bytes;
    out.clear();
    if (this.#ends.length < keys.count) this.#ends = new Int32Array(keys.count * 2);
    for (let i = 0; i < keys.count; i++) {
      out.copy(request.bytes, request.argStart(keys.args[i]!), request.argEnd(keys.args[i]!));
      this.#ends[i] = out.length;
    }
  }
  /** Returns whether key `index` is equal to `bytes[start, end)`. */
  equals(index: number, bytes: Uint8Array, start: number, end: number): boolean {
    const keyStart = index === 0 ? 0 : this.#ends[index - 1]!;
    return equalBytes(this.#bytes.bytes, keyStart, this.#ends[index]!, bytes, start, end);
  }
}

function doubled(array: Int32Array): Int32Array {
  const larger = new Int32Array(array.length * 2);
  larger.set(array);
  return larger;
}

/** The text of a request has at most this many arguments, and this many bytes of each. */
export const ARGS_MAX = 32;
export const ARG_BYTES_MAX = 128;
/** Stands for a length above `ARG_BYTES_MAX`, which follows in four bytes. */
const LONG = 255;
export const TEXT_BYTES_MAX = ARGS_MAX * (1 + 4 + ARG_BYTES_MAX);

/**
 * The arguments of a request in a compact format: `bytes[start, end)`, borrowed. They are shortened as Redis does: 32
 * arguments at most, the last of which then says how many are left out, and the first 128 bytes of each.
 *
 *     GET k             03 G E T 01 k
 *     SET k <300 bytes> 03 S E T 01 k ff 00 00 01 2c <the first 128 bytes>
 */
export interface RequestText {
  readonly bytes: Uint8Array;
  /** Negative if the arguments were not recorded. */
  readonly start: number;
  readonly end: number;
  readonly argCount: number;
}

/** Upper bound for the size of this request's text. */
export function textBytesMax(request: Request): number {
  const count = Math.min(ARGS_MAX, request.argCount);
  return Math.min(ARG_BYTES_MAX * count, request.end - request.start) + count * (1 + 4);
}

/** Writes the text of `request` to `target`, which `view` covers, at `offset`, and returns the offset after it. */
export function writeText(request: Request, target: Uint8Array, view: DataView, offset: number): number {
  const { bytes, start, offsets, argCount } = request;
  const count = argCount > ARGS_MAX ? ARGS_MAX - 1 : argCount;
  for (let i = 0; i < count; i++) {
    const from = start + offsets[2 * i]!;
    const length = start + offsets[2 * i + 1]! - from;
    if (length <= ARG_BYTES_MAX) {
      target[offset] = length;
      offset = copyToViewed(bytes, from, from + length, target, view, offset + 1);
    } else {
      target[offset] = LONG;
      target[offset + 1] = length >>> 24;
      target[offset + 2] = length >>> 16;
      target[offset + 3] = length >>> 8;
      target[offset + 4] = length;
      offset = copyToViewed(bytes, from, from + ARG_BYTES_MAX, target, view, offset + 5);
    }
  }
  return offset;
}

/** The arguments in the text at `offset` of a request that had `argCount`, as Redis' slow log shows them. */
export function readText(bytes: Uint8Array, offset: number, argCount: number): Uint8Array[] {
  const args: Uint8Array[] = [];
  const count = argCount > ARGS_MAX ? ARGS_MAX - 1 : argCount;
  for (let i = 0; i < count; i++) {
    const length = bytes[offset++]!;
    if (length !== LONG) {
      args.push(bytes.slice(offset, offset + length));
      offset += length;
      continue;
    }
    const fullLength = new DataView(bytes.buffer, bytes.byteOffset).getUint32(offset);
    const suffix = encode(`... (${fullLength - ARG_BYTES_MAX} more bytes)`);
    const arg = new Uint8Array(ARG_BYTES_MAX + suffix.length);
    arg.set(bytes.subarray(offset + 4, offset + 4 + ARG_BYTES_MAX));
    arg.set(suffix, ARG_BYTES_MAX);
    args.push(arg);
    offset += 4 + ARG_BYTES_MAX;
  }
  if (argCount > count) args.push(encode(`... (${argCount - count} more arguments)`));
  return args;
}
