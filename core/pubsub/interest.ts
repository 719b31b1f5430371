/**
 * The interest of a node: what its clients subscribe to, as far as the other nodes have to know it to send it only the
 * messages that it needs.
 *
 * A channel is announced as a number of 24 bits, the hash of its name. The numbers are sorted, and written as the
 * distances between them, so that 100,000 channels take about 150 KB. Different channels can have the same number: then
 * the node receives some unnecessary messages. Patterns are announced as they are, or as `*` if there are too many.
 *
 *     F  + numbers  + numbers  P patterns  V 7        a summary, for a new link
 *     + numbers  - numbers  V 8                       the changes since
 *
 * A node in front of a server also gets the names of shard channels: `S name` was added, and `U name` removed.
 * Each message holds whole sections, and `V` ends what belongs together.
 */
import type { ShardListener } from "../contracts/shard_listener.ts";
import { BinaryError, BinaryReader, byteString, integer, list } from "../lib/binary_codec.ts";
import { ByteWriter, decodeLatin1, encode, encodeLatin1 } from "../lib/bytes.ts";
import { Glob } from "../lib/glob.ts";
import { ChannelKind, type Request } from "../pipeline/request.ts";
import { Channel, hashName } from "./channels.ts";

const FORGET = 70; // F
const ADDED = 43; // +
const REMOVED = 45; // -
const PATTERNS = 80; // P
const SHARDS_ADDED = 83; // S
const SHARDS_REMOVED = 85; // U
const VERSION = 86; // V

/** Limit of one message; the receiver accepts 64 KB. */
const MESSAGE_BYTES_MAX = 60_000;
/** A number of 24 bits takes up to four bytes. */
const NUMBER_BYTES_MAX = 4;
const NUMBERS_MAX = MESSAGE_BYTES_MAX / NUMBER_BYTES_MAX - 2;
/**
 * Beyond these limits the node receives all messages, which costs less than matching every message against every
 * pattern.
 */
const PATTERNS_MAX = 100;
const PATTERN_BYTES_MAX = 256;
const ALL = encode("*");
const patternNames = list(byteString);
const distances = list(integer);

/** So that a shard channel and a channel of the same name have different numbers. */
const SHARD_SALT = 0x2545f491;

function numberOf(kind: ChannelKind, hash: number): number {
  return (kind === ChannelKind.Shard ? hash ^ SHARD_SALT : hash) >>> 6;
}

/** Internal channels for key changes and for clients' writes (key_changes.ts). No client can subscribe to them. */
export const changesChannel: Channel = ownChannel("dynomite:changes");
export const writesChannel: Channel = ownChannel("dynomite:writes");
/** An internal channel: its subscriber wants key changes only from its own rack. */
export const ownRackChannel: Channel = ownChannel("dynomite:own-rack");

function ownChannel(name: string): Channel {
  const bytes = encode(name);
  return new Channel(ChannelKind.Shard, bytes, hashName(bytes, 0, bytes.length));
}

/** The interest of this node. */
export class LocalInterest {
  /** True if the pending changes include additions, and not only removals. */
  hasAdditions = false;
  /** How many channels have each number. */
  readonly #numbers = new Map<number, number>();
  readonly #patterns = new Set<Channel>();
  /** Numbers that were added or removed since the last `takeChanges`. */
  readonly #changed = new Set<number>();
  #patternsChanged = false;
  readonly #shards = new Set<string>();
  readonly #changedShards = new Set<string>();

  /** A shard channel has gained its first subscriber, or lost its last. */
  setShard(name: string, isWanted: boolean): void {
    if (name.length > MESSAGE_BYTES_MAX) return;
    if (isWanted) this.#shards.add(name);
    else this.#shards.delete(name);
    this.#changedShards.add(name);
    this.hasAdditions ||= isWanted;
  }
  /** The messages to send before those of `takeChanges`. */
  takeShards(): Uint8Array[] {
    const messages = new Messages();
    for (const name of this.#changedShards) messages.addShard(name, this.#shards.has(name));
    this.#changedShards.clear();
    return messages.out.length === 0 ? [] : messages.take();
  }

  get hasChanges(): boolean {
    return this.#changed.size + this.#changedShards.size > 0 || this.#patternsChanged;
  }

  /** Called when a channel gains its first subscriber. */
  add(channel: Channel): void {
    if (channel.kind === ChannelKind.Pattern) {
      this.#patterns.add(channel);
      this.#patternsChanged = this.hasAdditions = true;
      return;
    }
    const number = numberOf(channel.kind, channel.hash);
    const count = this.#numbers.get(number) ?? 0;
    this.#numbers.set(number, count + 1);
    if (count > 0) return;
    this.#changed.add(number);
    this.hasAdditions = true;
  }

  /** Called when a channel loses its last subscriber. */
  remove(channel: Channel): void {
    if (channel.kind === ChannelKind.Pattern) {
      this.#patterns.delete(channel);
      this.#patternsChanged = true;
      return;
    }
    const number = numberOf(channel.kind, channel.hash);
    const count = this.#numbers.get(number)!;
    if (count > 1) this.#numbers.set(number, count - 1);
    else {
      this.#numbers.delete(number);
      this.#changed.add(number);
    }
  }

  /** Returns the messages that announce the entire interest. */
  summary(version: number, withShards = false): Uint8Array[] {
    const messages = new Messages();
    messages.out.byte(FORGET);
    for (const name of withShards ? this.#shards : []) messages.addShard(name, true);
    messages.addNumbers(ADDED, [...this.#numbers.keys()]);
    messages.addPatterns([...this.#patterns]);
    return messages.end(version);
  }

  /** Returns the messages that announce the changes since the last call. */
  takeChanges(version: number): Uint8Array[] {
    const messages = new Messages();
    const changed = [...this.#changed];
    messages.addNumbers(ADDED, changed.filter((number) => this.#numbers.has(number)));
    messages.addNumbers(REMOVED, changed.filter((number) => !this.#numbers.has(number)));
    if (this.#patternsChanged) messages.addPatterns([...this.#patterns]);
    this.#changed.clear();
    this.#patternsChanged = this.hasAdditions = false;
    return messages.end(version);
  }
}

/** Writes sections, and starts another message where one is full. */
class Messages {
  out = new ByteWriter(256);
  readonly #full: Uint8Array[] = [];

  addNumbers(section: number, numbers: readonly number[]): void {
    const sorted = Int32Array.from(numbers).sort();
    for (let start = 0; start < sorted.length; start += NUMBERS_MAX) {
      const part = sorted.subarray(start, start + NUMBERS_MAX);
      this.#makeRoom(part.length * NUMBER_BYTES_MAX);
      this.out.byte(section);
      distances.write(Array.from(part, (number, i) => number - (part[i - 1] ?? 0)), this.out);
    }
  }

  addPatterns(patterns: readonly Channel[]): void {
    const areMany = patterns.length > PATTERNS_MAX || patterns.some(({ name }) => name.length > PATTERN_BYTES_MAX);
    const names = areMany ? [ALL] : patterns.map(({ name }) => name);
    this.#makeRoom(names.reduce((sum, { length }) => sum + length + 2, 0));
    this.out.byte(PATTERNS);
    patternNames.write(names, this.out);
  }

  addShard(name: string, isWanted: boolean): void {
    this.#makeRoom(name.length);
    this.out.byte(isWanted ? SHARDS_ADDED : SHARDS_REMOVED);
    byteString.write(encodeLatin1(name), this.out);
  }

  end(version: number): Uint8Array[] {
    this.out.byte(VERSION);
    integer.write(version, this.out);
    return this.take();
  }
  take(): Uint8Array[] {
    return [...this.#full, this.out.take()];
  }

  #makeRoom(bytes: number): void {
    if (this.out.length + bytes <= MESSAGE_BYTES_MAX) return;
    this.#full.push(this.out.take());
    this.out.clear();
  }
}

/** The interest of another node, as it has announced it. Until it is known, everything concerns the node. */
export class RemoteInterest {
  #isKnown = false;
  /** How many times the interest was cleared and had to be announced again. */
  #restarts = 0;
  /** A summary has begun, and nothing since was unreadable. */
  #isWhole = false;
  readonly #numbers = new Set<number>();
  #patterns: Glob[] = [];
  readonly #shards = new Set<string>();
  shardListener: ShardListener | undefined;

  /** Calls `done` once the announcements read so far are in effect on this node, unless the link ends first. */
  whenApplied(done: () => void): void {
    const restarts = this.#restarts;
    if (this.shardListener === undefined) done();
    else this.shardListener.whenListening(() => restarts === this.#restarts && done());
  }
  #setShard(name: string, isWanted: boolean): void {
    if (isWanted === this.#shards.has(name)) return;
    if (isWanted) this.#shards.add(name);
    else this.#shards.delete(name);
    this.shardListener?.listen(name, isWanted);
  }

  /** Forgets the interest, for example because the link on which it was announced has ended. */
  clear(): void {
    this.#isKnown = this.#isWhole = false;
    this.#restarts++;
    this.#numbers.clear();
    this.#patterns = [];
    for (const name of this.#shards) this.#setShard(name, false);
  }

  /** Reads a message. Returns the version that it completes, or undefined. */
  read(bytes: Uint8Array, start: number, end: number): number | undefined {
    try {
      return this.#readSections(new BinaryReader(bytes, start, end));
    } catch (error) {
      if (!(error instanceof BinaryError)) throw error;
      return void this.clear();
    }
  }
  #readSections(input: BinaryReader): number | undefined {
    let version: number | undefined;
    while (input.offset < input.end) {
      const section = input.byte();
      let number = 0;
      if (section === FORGET) {
        this.clear();
        this.#isWhole = true;
      } else if (section === ADDED) distances.read(input).forEach((step) => this.#numbers.add(number += step));
      else if (section === REMOVED) distances.read(input).forEach((step) => this.#numbers.delete(number += step));
      else if (section === PATTERNS) this.#patterns = patternNames.read(input).map((name) => new Glob(name));
      else if (section === SHARDS_ADDED || section === SHARDS_REMOVED) {
        this.#setShard(decodeLatin1(byteString.read(input)), section === SHARDS_ADDED);
      } else if (section === VERSION) {
        version = integer.read(input);
        this.#isKnown = this.#isWhole;
      } else {
        // A later version may have more sections. Without them the interest isn't known.
        this.clear();
        break;
      }
    }
    return version;
  }

  /** A number that changes whenever the link is replaced; undefined unless the peer wants key changes. */
  get changesLink(): number | undefined {
    return this.#wants(changesChannel) ? this.#restarts : undefined;
  }
  get wantsOnlyOwnRack(): boolean {
    return this.#wants(ownRackChannel);
  }
  /** True if the peer wants to be told which keys this node's clients write. */
  get wantsWrites(): boolean {
    return this.#wants(writesChannel);
  }
  #wants({ kind, hash }: Channel): boolean {
    return this.#isKnown && this.#numbers.has(numberOf(kind, hash));
  }

  /** See `Replica.hasSubscribers`. */
  hasSubscribers(kind: ChannelKind, name?: Uint8Array): boolean {
    if (!this.#isKnown) return true;
    if (kind === ChannelKind.Pattern) return this.#patterns.length > 0;
    if (name !== undefined) return this.#numbers.has(numberOf(kind, hashName(name, 0, name.length)));
    return this.#numbers.size >
      [changesChannel, ownRackChannel, writesChannel].filter((one) => this.#wants(one)).length;
  }
  /** True if the node may have a subscriber for the message of this request, or if the request has none (PUBSUB). */
  concerns(request: Request): boolean {
    const kind = request.command.publishesTo;
    if (kind === undefined || !this.#isKnown) return true;
    const { bytes } = request;
    const [start, end] = [request.argStart(1), request.argEnd(1)];
    if (this.#numbers.size > 0 && this.#numbers.has(numberOf(kind, hashName(bytes, start, end)))) return true;
    if (kind === ChannelKind.Shard || this.#patterns.length === 0) return false;
    const name = bytes.subarray(start, end);
    return this.#patterns.some((pattern) => pattern.matches(name));
  }
}
