/**
 * Keyspace notifications (https://redis.io/docs/latest/develop/pubsub/keyspace-notifications/): messages about changed
 * keys, with Redis' names for the events.
 *
 *     CONFIG SET notify-keyspace-events KEA
 *     SET a 1      the channel __keyspace@0__:a gets "set", and __keyevent@0__:set gets "a"
 *
 * The classes S, T, I and V also name the fields of a hash, each as `length:field` (field_events.ts).
 *
 * The events of a command are derived from its row (`Row.event`), and from what it did to its keys.
 */
import { compareBytes, concatBytes, decode, encode } from "../../../core/lib/bytes.ts";
import { Access, KeyList, type Request } from "../../../core/pipeline/request.ts";
import type { Engine } from "../../../core/storage/embedded/engine.ts";
import { ExpiryMode } from "../../../core/storage/embedded/expiry.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import type { RedisCommand } from "../commands/command_table.ts";
import type { Call } from "../handlers/call.ts";
import { allClasses } from "../handlers/config.ts";
import { findWord } from "../wire/build_request.ts";
import { fieldMessages, fieldsOf } from "./field_events.ts";

/** Commands that store a result. An empty result deletes the key, and `del` is then the only event. */
const storing = /store$|^(?:sort|bitop|georadius)/;

/** The events of commands that replace a value. With the second kind, Redis deletes the old key, and adds a new one. */
const overwriting = /^set$|(?<!^re)store$/;
const recreating = /^(?:rename_to|copy_to|restore)$/;

/** Writes that read all their keys first. Others read only the keys that they don't write. */
const readingFirst: ReadonlySet<string> = new Set(["getdel", "getex", "getset", "pfcount", "pfmerge"]);
/** Redis reports no miss for these. */
const silent = /^(?:object|memory)\|/;
/** The nodes send transactions of these commands themselves, to watch and to copy keys. */
const ownReads: ReadonlySet<string> = new Set(["pexpiretime", "dump"]);

export interface EventTarget {
  findKeys(request: Request, keys: KeyList): void;
  /** Adds the argument indexes of the keys that a request may change. */
  findWrittenKeys(request: Request, keys: KeyList): void;
  publish(channel: Uint8Array, message: Uint8Array): void;
  /** A key has changed. */
  onChange(key: Uint8Array): void;
}

type Found = readonly [id: number, count: number, expiresAt: number, type: number];

export class KeyspaceEvents {
  /** True while the events of an expiration or an eviction are sent. */
  isRemoving = false;
  readonly #engine: Engine;
  readonly #target: EventTarget;
  readonly #keys = new KeyList();
  /** For each written key: its id, or 0, its number of elements, its expiry and its type before the command. */
  readonly #before: Found[] = [];
  #changes = -1;

  constructor(engine: Engine, target: EventTarget) {
    this.#engine = engine;
    this.#target = target;
    engine.expiry.onExpired = (database, key) => this.#publishRemoval("x", "expired", database, key);
    engine.expiry.onFieldsExpired = (database, key, isEmpty, fields) => {
      engine.watches.onChange(database, key);
      this.#publishRemoval("h", "hexpired", database, key, fields);
      if (isEmpty) this.#publishRemoval("g", "del", database, key);
    };
    engine.expiry.namesFields = this.namesFields;
    engine.eviction.onEvicted = (database, key) => this.#publishRemoval("e", "evicted", database, key);
  }

  /** True if events name the fields of hashes. */
  readonly namesFields = (): boolean => /[STIV]/.test(this.#engine.settings.notifiedEvents);

  /** To be called before each command of a client. Sends `keymiss` for the keys that it is about to read in vain. */
  reportMisses(request: Request, isInTransaction: boolean): void {
    const { settings, expiry, usage } = this.#engine;
    const { command: { name, access, scripts }, database } = request;
    // A follower that applies a write repeats the primary's reads.
    if (!settings.notifiedEvents.includes("m") || expiry.mode === ExpiryMode.Ignore) return;
    if (scripts !== undefined || silent.test(name) || (isInTransaction && ownReads.has(name))) return;
    const [all, written] = [new KeyList(), new KeyList()];
    this.#target.findKeys(request, all);
    const readsAll = access === Access.Read || readingFirst.has(name) ||
      (name === "set" && findWord(request, "get", 3) > 0);
    if (!readsAll) this.#target.findWrittenKeys(request, written);
    const skipped = new Set(written.args.subarray(0, written.count));
    const { hits, misses } = usage;
    for (const arg of all.args.subarray(0, all.count)) {
      if (skipped.has(arg)) continue;
      const key = request.arg(arg);
      if (this.#engine.dataset(database).keyspace.peek(key) === 0) this.notify("m", "keymiss", database, key);
    }
    Object.assign(usage, { hits, misses });
  }

  /** To be called before each command. */
  begin(request: Request): void {
    this.#changes = -1;
    if ((request.command as RedisCommand).row.event === undefined) return;
    this.#keys.clear();
    this.#target.findWrittenKeys(request, this.#keys);
    for (let i = 0; i < this.#keys.count; i++) this.#before[i] = this.#find(request, i);
    this.#changes = this.#engine.changeCount;
  }

  /** To be called after each command. `events`, if set by the handler, overrides the command's default events. */
  end(request: Request, events: readonly string[] | undefined, fields: Call["fields"]): void {
    const changes = this.#changes;
    // A script ends after its commands.
    this.#changes = -1;
    if (changes === -1 || changes === this.#engine.changeCount) return;
    const { command: { name }, database } = request;
    if (name === "move") return this.#endMove(request.arg(1), database, Number(decode(request.arg(2))));
    const [kind, ...names] = (request.command as RedisCommand).row.event!.split(" ");
    const { args, count } = this.#keys;
    const { expiry } = this.#engine;
    // LMOVE from a list to itself.
    const isRotation = count === 2 && compareBytes(request.arg(args[0]!), request.arg(args[1]!)) === 0;
    const isRename = names[0] === "rename_from";
    if (isRename) this.#publish("n", "new", database, request.arg(args[1]!));
    for (let turn = 0; turn < count; turn++) {
      // Between lists, the element is added before it is removed.
      const i = kind === "l" && names.length === 2 ? 1 - turn : turn;
      const [id, length, wasDueAt, oldType] = this.#before[i]!;
      // A key must not expire here: its removal would be logged before the write, and survive on the followers.
      const [newId, newLength] = expiry.ignoreDuring(() => this.#find(request, i));
      const { type, expiresAt } = this.#engine.dataset(database).keyspace;
      // HSETEX with a time in the past creates a hash and deletes it.
      if (id === 0 && newId === 0 && !events?.includes("h hset")) continue;
      const ownNames = names[Math.min(i, names.length - 1)]!;
      // A multi-key command may leave some keys unchanged. That can't be detected for strings, which are replaced in
      // place.
      const seemsSame = id === newId && length === newLength && type !== KeyType.String;
      if (count > 1 && !isRotation && seemsSame && !recreating.test(ownNames)) continue;
      const key = request.arg(args[i]!);
      const publish = (kind: string, event: string) =>
        this.#publish(kind, event, database, key, fields && (fields.get(event) ?? fieldsOf(request, event)));
      const isReplaced = id !== 0 && newId !== 0;
      const isRecreated = isReplaced && recreating.test(ownNames);
      const publishOverwrite = () => {
        publish("o", "overwritten");
        if (type !== oldType) publish("c", "type_changed");
      };
      if ((id === 0 || isRecreated) && !isRename) publish("n", "new");
      if (isReplaced && overwriting.test(ownNames)) publishOverwrite();
      // The primary of another datacenter has found it expired first.
      if (name === "del" && expiry.mode === ExpiryMode.Ignore && expiry.hasPassed(wasDueAt)) {
        publish("x", "expired");
        continue;
      }
      if (events !== undefined) {
        this.#target.onChange(key);
        for (const event of events) publish(event[0]!, event.slice(2));
        if (newId === 0 && !events.includes("g del")) publish("g", "del");
        continue;
      }
      const event = nameOf(request, ownNames, args[count - 1]! + 1 + i);
      if (newId === 0 && (event === "expire" || storing.test(name))) publish("g", "del");
      else if (name === "getex" && expiresAt === 0) publish("g", "persist");
      else {
        publish(kind!, event);
        if (isRecreated) publishOverwrite();
        if (newId === 0 && kind !== "g") publish("g", "del");
        if (event === "set" && expiresAt !== 0 && findWord(request, "keepttl", 3) < 0) publish("g", "expire");
      }
    }
  }

  #endMove(key: Uint8Array, from: number, to: number): void {
    this.#publish("n", "new", to, key);
    this.#publish("g", "move_from", from, key);
    this.#publish("g", "move_to", to, key);
  }

  #find(request: Request, index: number): Found {
    const { keyspace } = this.#engine.dataset(request.database);
    const id = keyspace.peek(request.arg(this.#keys.args[index]!));
    return id === 0 ? [0, 0, 0, 0] : [id, keyspace.count, keyspace.expiresAt, keyspace.type];
  }

  #publish(kind: string, event: string, database: number, key: Uint8Array, fields?: readonly Uint8Array[]): void {
    this.#target.onChange(key);
    this.notify(kind, event, database, key, fields);
  }
  #publishRemoval(
    kind: string,
    event: string,
    database: number,
    key: Uint8Array,
    fields?: readonly Uint8Array[],
  ): void {
    this.isRemoving = true;
    this.#publish(kind, event, database, key, fields);
    this.isRemoving = false;
  }
  /** Notifies subscribers, but not the clients that cache the key. */
  readonly notify = (
    kind: string,
    event: string,
    database: number,
    key: Uint8Array,
    fields?: readonly Uint8Array[],
  ): void => {
    const { notifiedEvents } = this.#engine.settings;
    if (!notifiedEvents.includes(kind) && !(notifiedEvents.includes("A") && allClasses.includes(kind))) return;
    if (notifiedEvents.includes("K")) {
      this.#target.publish(concatBytes(encode(`__keyspace@${database}__:`), key), encode(event));
    }
    if (notifiedEvents.includes("E")) this.#target.publish(encode(`__keyevent@${database}__:${event}`), key);
    if (fields === undefined || fields.length === 0) return;
    for (const [channel, message] of fieldMessages(notifiedEvents, event, database, key, fields)) {
      this.#target.publish(channel, message);
    }
  };
}

/** Chooses between two events by the word at `arg`, which is LEFT, RIGHT, MIN or MAX. */
function nameOf(request: Request, names: string, arg: number): string {
  const [first, second] = names.split("|");
  return second !== undefined && /^(?:right|max)$/i.test(decode(request.arg(arg))) ? second : first!;
}
