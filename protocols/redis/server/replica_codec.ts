/**
 * What the replicas of a replica set say to their Redis server, besides clients' commands: they apply effects, copy
 * keys, and hear which keys the server deletes by itself.
 */
import {
  type ByteRange,
  ByteWriter,
  concatBytes,
  decode,
  decodeLatin1,
  encode,
  encodeLatin1,
  equalBytes,
  equalsIgnoreCase,
  LF,
  NO_BYTES,
  ZERO,
} from "../../../core/lib/bytes.ts";
import {
  type ClientCommand,
  CommandKind,
  type Effect,
  EffectKind,
  type KeyName,
} from "../../../core/effects/effect.ts";
import type { EffectList } from "../../../core/effects/effect_list.ts";
import type { Credentials, Handshake } from "../../../core/protocol.ts";
import { Reply, ReplyKind } from "../../../core/reply.ts";
import type { Command, Request } from "../../../core/request.ts";
import { buildRequest, commandOf } from "../wire/build_request.ts";
import { CommandWriter } from "../wire/command_writer.ts";
import { Deletions, isDeletion, KEYS_MAX } from "../effects/deletions.ts";
import { isResp3, ReplyFormat } from "../wire/encode.ts";
import { EventReplyParser } from "./event_parser.ts";
import { readKeyspace } from "../keyspace.ts";
import type { RedisProtocol } from "../mod.ts";
import { callQuery, ModuleCalls } from "./module_calls.ts";
import { integerAt, ReplyCursor } from "../wire/reply_cursor.ts";
import { isDenied } from "./server_rights.ts";
import { Resp2Replies } from "../wire/resp2.ts";

/** Events are published in the database's own channel: `__keyevent@0__:expired`. The message is the key. */
const CHANNEL = /^__keyevent@(\d+)__:(expired|evicted)$/;
/**
 * `notify-keyspace-events`: key events (E) about expired (x) and evicted (e) keys. `A` stands for the last two, too.
 */
const EVENTS = ["E", "x", "e"];
const LETTER_H = 72;
/** Size of effects above which they may have many deletions. */
const MANY_BYTES = 16 * 1024;
const MULTI = commandOf("MULTI");
const EXEC = commandOf("EXEC");
const SELECT_FIRST = commandOf("SELECT", "0");
const PING = commandOf("PING");
const SEVEN = ZERO + 7;
/** First byte of the payloads of modules: RDB_TYPE_MODULE_2. */
const MODULE_VALUE = 7;
/** The errors of a server that lacks the module, or doesn't read this version of a value. */
const UNREADABLE = /^ERR (?:Bad data format|DUMP payload version)/;
const FIELD_EXPIRY = encode("$10\r\nHPEXPIREAT\r\n");
/** Version of the payloads of Redis 7.4. Those of Valkey 9 have a higher one, and those of Valkey 8 a lower one. */
const FIELD_EXPIRY_VERSION = 12;
/** That of Redis 8.8, and the first of Valkey's own. */
const ARRAY_VERSION = 14;
const VALKEY_VERSION = 80;

/**
 * The shard channel in which scripts tell their changes. Rights for the events, which have the same names, suffice for
 * it. `ownDatabase`: nodes with different ones can share a server.
 */
export function scriptChannel(ownDatabase: number): string {
  return `__keyevent@${ownDatabase}__:expired`;
}

interface ScanPosition {
  readonly database: number;
  readonly cursor: string;
}

export class RedisReplicaCodec {
  readonly replyFormat = ReplyFormat.Resp3;
  readonly noTouch = ["ON", "OFF"].map((mode) =>
    encode(`*3\r\n$6\r\nCLIENT\r\n$8\r\nNO-TOUCH\r\n$${mode.length}\r\n${mode}\r\n`)
  );
  readonly eventsQuery = commandOf("CONFIG", "GET", "notify-keyspace-events");
  readonly sizeQuery = commandOf("INFO", "keyspace");
  /** The payload has a footer also without any function. */
  readonly payloadQuery = commandOf("FUNCTION", "DUMP");
  readonly #protocol: RedisProtocol;
  readonly #out: CommandWriter;
  readonly #resp2: Resp2Replies;
  readonly #moduleCalls: ModuleCalls;
  readonly #cursor = new ReplyCursor();
  readonly #deletions = new Deletions();
  /** Stands for the origin of requests that no client has sent. */
  readonly #origin: Request;
  /** The server's number of the database that is 0 for clients. If it isn't 0, they have no other. */
  #ownDatabase = 0;
  /** The newest payloads of DUMP that the server reads; 0 if it is unknown. */
  #payloadVersion = 0;
  #unstorableKeys = 0;
  writesUncheckedValues = false;
  /** That of the last event. */
  #channel = { name: NO_BYTES, database: 0, isEvicted: false };

  constructor(protocol: RedisProtocol) {
    const { table } = protocol;
    this.#protocol = protocol;
    this.#out = new CommandWriter(table);
    this.#resp2 = new Resp2Replies(table);
    this.#moduleCalls = new ModuleCalls(table);
    this.#origin = buildRequest(table.find("ping")!, "PING");
  }

  // ---- The connections
  handshake(credentials: Credentials): Handshake {
    return this.#protocol.server.handshake(this.replyFormat, credentials)!;
  }
  /** Reads the replies of a connection in which scripts publish. `onEvent` gets the messages within a reply. */
  createReplyParser(maxReplyBytes: number, onEvent: (event: Reply) => void): EventReplyParser {
    return new EventReplyParser(maxReplyBytes, onEvent);
  }
  /** The commands and messages of the connection for events. */
  readonly events = {
    replyFormat: ReplyFormat.Resp3,
    handshake: (credentials: Credentials): Handshake => {
      this.#ownDatabase = credentials.database ?? 0;
      const login = this.handshake(credentials);
      const channel = `__keyevent@${this.#ownDatabase > 0 ? this.#ownDatabase : "*"}__`;
      const subscribe = commandOf("PSUBSCRIBE", `${channel}:expired`, `${channel}:evicted`);
      // The server confirms a subscription with an event, and refuses it with a reply. PING shows that there was none.
      return { ...login, bytes: concatBytes(login.bytes, subscribe, commandOf("PING")), replies: login.replies + 1 };
    },
    read: (event: Reply) => this.#readDeleted(event),
  };
  readSize(reply: Reply, databases: number): number {
    let size = 0;
    for (const [database, { keys }] of readKeyspace([reply])) {
      const index = database - this.#ownDatabase;
      if (index >= 0 && index < databases) size += keys;
    }
    return size;
  }
  /** The server is older than Redis 7.4. An unknown command would make it discard the whole transaction. */
  get #lacksFieldExpiry(): boolean {
    return this.#payloadVersion > 0 && this.#payloadVersion < FIELD_EXPIRY_VERSION;
  }
  get #lacksArrays(): boolean {
    return this.#payloadVersion > 0 && (this.#payloadVersion < ARRAY_VERSION || this.#payloadVersion >= VALKEY_VERSION);
  }
  #skipUnstorable(out: ByteWriter): void {
    this.#unstorableKeys++;
    out.copy(PING);
  }
  readPayloadVersion(reply: Reply): void {
    const { bytes, start, end, isError } = this.#cursor.begin(reply);
    this.#payloadVersion = isError ? 0 : this.#protocol.payloads?.versionOf(bytes.subarray(start, end)) ?? 0;
  }
  toServer(write: Request): Request {
    if (write.command.name !== "restore" || write.argCount < 4 || this.#payloadVersion === 0) return write;
    const payload = write.arg(3);
    const converted = this.#protocol.payloads!.convert(payload, this.#payloadVersion);
    if (converted === payload || converted === undefined) return write;
    const out = this.#out;
    out.clear();
    out.begin("RESTORE");
    out.copyArgs(write, 1, 3);
    out.bytes(converted, 0, converted.length);
    out.copyArgs(write, 4);
    return out.finish(write);
  }
  takeUnstorableKeys(): number {
    const count = this.#unstorableKeys;
    this.#unstorableKeys = 0;
    return count;
  }
  eventsCommand(reply: Reply): Uint8Array | undefined {
    const cursor = this.#cursor.begin(reply);
    if (cursor.isError || cursor.count !== 2) return undefined;
    cursor.next().next();
    const current = decode(cursor.bytes, cursor.start, cursor.end);
    const missing = EVENTS.filter((event) => !current.includes(event) && (event === "E" || !current.includes("A")));
    return missing.length === 0
      ? undefined
      : commandOf("CONFIG", "SET", "notify-keyspace-events", current + missing.join(""));
  }
  #readDeleted(event: Reply) {
    const cursor = this.#cursor.begin(event);
    // `pmessage`, the pattern, the channel, the key
    if (cursor.count !== 4) return undefined;
    cursor.next().next().next();
    const { bytes, start, end } = cursor;
    // Mostly there are many events of the same channel.
    if (!equalBytes(bytes, start, end, this.#channel.name)) {
      const [, database, name] = CHANNEL.exec(decode(bytes, start, end)) ?? [];
      if (name === undefined) return undefined;
      this.#channel = { name: bytes.slice(start, end), database: Number(database), isEvicted: name === "evicted" };
    }
    const { database, isEvicted } = this.#channel;
    cursor.next();
    const key = decodeLatin1(bytes, cursor.start, cursor.end);
    return { database: database - this.#ownDatabase, key, isEvicted };
  }

  readonly callQuery = callQuery;
  learnCalls(reply: Reply): void {
    this.#moduleCalls.isAllowed = !isDenied(reply);
  }
  toServerRequest(request: Request): Request {
    return isResp3(request.replyFormat) ? request : this.#moduleCalls.forResp2(request);
  }
  toClientReply(command: Command, argCount: number, replyFormat: number, reply: Reply, transaction?: Request): Reply {
    return isResp3(replyFormat) ? reply : this.#resp2.convert(command, argCount, reply, transaction);
  }

  statusReply(error: string | undefined): Reply {
    const bytes = encode(error === undefined ? "+OK\r\n" : `-${error}\r\n`);
    return new Reply().set(bytes, 0, bytes.length, error === undefined ? ReplyKind.Value : ReplyKind.Error);
  }

  // ---- Changes
  writeEffects(effects: EffectList, out: ByteWriter): number {
    const start = out.length;
    let count = 0;
    let selectCount = 0;
    let database = 0;
    const deletions = effects.byteCount > MANY_BYTES ? this.#deletions : undefined;
    this.writesUncheckedValues = false;
    out.copy(MULTI);
    effects.rewind();
    while (effects.next()) {
      if (deletions !== undefined) {
        if (effects.database !== database || deletions.isFull) count += deletions.write(out);
        if (effects.database === database && deletions.add(effects.bytes, effects.start, effects.end)) continue;
        count += deletions.write(out);
      }
      if (effects.database !== database) {
        database = effects.database;
        selectCount++;
        out.copy(commandOf("SELECT", String(database)));
      }
      if (isRestore(effects.bytes, effects.start)) count += this.#writeRestore(effects, out);
      else if (this.#lacksFieldExpiry && isFieldExpiry(effects.bytes, effects.start)) out.copy(PING);
      else if (this.#lacksArrays && isOfArray(effects.bytes, effects.start)) this.#skipUnstorable(out);
      else out.copy(effects.bytes, effects.start, effects.end);
      count++;
    }
    if (deletions !== undefined) count += deletions.write(out);
    if (count === 1 && selectCount === 0) {
      out.bytes.copyWithin(start, start + MULTI.length, out.length);
      out.length -= MULTI.length;
      return 1;
    }
    if (database !== 0) {
      selectCount++;
      out.copy(SELECT_FIRST);
    }
    out.copy(EXEC);
    return count + selectCount + 2;
  }
  /** The payload can come from a server of another version. Returns how many commands are added before it. */
  #writeRestore({ bytes, start, end }: EffectList, out: ByteWriter): number {
    const cursor = this.#cursor.beginAt(bytes, start).next().next();
    const key = bytes.subarray(cursor.start, cursor.end);
    const { offset } = cursor.next();
    const payload = bytes.subarray(cursor.next().start, cursor.end);
    let deletions = 0;
    if (payload[0] === MODULE_VALUE) {
      // If the server refuses the value, the key is missing there, as with types that it lacks.
      this.writesUncheckedValues = true;
      out.copy(commandOf("DEL", key));
      deletions = 1;
    }
    if (this.#payloadVersion === 0) this.writesUncheckedValues = true;
    const converted = this.#payloadVersion === 0
      ? payload
      : this.#protocol.payloads!.convert(payload, this.#payloadVersion);
    if (converted === payload) out.copy(bytes, start, end);
    else if (converted === undefined) {
      this.#unstorableKeys++;
      out.copy(commandOf("DEL", key));
    } else {
      out.copy(bytes, start, offset);
      out.ascii(`$${converted.length}\r\n`);
      out.copy(converted);
      out.copy(bytes, cursor.end, end);
    }
    return deletions;
  }
  countRefused(reply: Reply): void {
    const cursor = this.#cursor.begin(reply);
    const isSingle = cursor.count < 0;
    for (let left = isSingle ? 1 : cursor.count; left > 0; left--) {
      if (!isSingle) cursor.next();
      const { bytes, start, end, isError } = cursor;
      if (isError && UNREADABLE.test(decode(bytes, start, end))) this.#unstorableKeys++;
      cursor.skip();
    }
  }
  runsScript({ bytes, start }: ByteRange): boolean {
    let name = start + 2;
    while (bytes[name] !== LF) name++;
    // Behind `$4 CR LF` or `$5 CR LF`.
    name += 5;
    return equalsIgnoreCase(bytes, name, name + 4, "eval") || equalsIgnoreCase(bytes, name, name + 5, "fcall");
  }
  findMissed(effects: EffectList, reply: Reply): readonly KeyName[] {
    const found = new Map<string, KeyName>();
    const cursor = this.#cursor.begin(reply);
    // A single script can reply with an array, too.
    const isSingle = cursor.count < 0 || isSingleEffect(effects);
    let selected = 0;
    const joinsDeletions = effects.byteCount > MANY_BYTES;
    /** Those in the command that the reply is for. */
    let deletions = 0;
    effects.rewind();
    while (effects.next()) {
      const { kind, database } = effects;
      const isJoined = joinsDeletions && database === selected && isDeletion(effects.bytes, effects.start);
      const hasReply = !isJoined || deletions % KEYS_MAX === 0;
      deletions = isJoined ? deletions + 1 : 0;
      if (hasReply && !isSingle) cursor.next();
      if (database !== selected) cursor.next();
      if (isModuleRestore(effects.bytes, effects.start)) cursor.next();
      selected = database;
      const isMissing = cursor.isError
        ? this.runsScript(effects)
        : kind === EffectKind.Expiry && cursor.bytes[cursor.start] === ZERO;
      const mayReplace = found.size > 0 && (kind === EffectKind.Overwrite || kind === EffectKind.Exact);
      if (isMissing || mayReplace) {
        effects.forEachKey((_, bytes, start, end) => {
          const key = decodeLatin1(bytes, start, end);
          if (isMissing) found.set(`${database} ${key}`, { database, key });
          else found.delete(`${database} ${key}`);
        });
      }
      if (hasReply) cursor.skip();
    }
    return [...found.values()];
  }
  /**
   * When a key expires after an effect that replaces it: `SET k v PXAT t`, `RESTORE k t ...`. Unix time in ms, Infinity
   * for never, 0 for `SET k v KEEPTTL`, and for HSET, HDEL and HPEXPIREAT, which replace a single field.
   */
  expiryOf({ bytes, start, end }: { bytes: Uint8Array; start: number; end: number }): number {
    // Behind `*4 CR LF $4 CR LF`.
    if (bytes[start + 8] === LETTER_H || bytes[start + 9] === LETTER_H) return 0;
    const argCount = bytes[start + 1]! - ZERO;
    // DEL k, SET k v
    if (argCount < 4) return Infinity;
    const isRestore = argCount === 6;
    const cursor = this.#cursor.beginAt(bytes, start).next().next();
    if (isRestore) cursor.next();
    else while (cursor.offset < end) cursor.next();
    let time = 0;
    for (let i = cursor.start; i < cursor.end; i++) {
      const digit = bytes[i]! - ZERO;
      if (digit < 0 || digit > 9) return 0;
      time = time * 10 + digit;
    }
    return isRestore && time === 0 ? Infinity : time;
  }
  deletionOf({ database, key }: KeyName): Effect {
    return overwrite(database, key, commandOf("DEL", encodeLatin1(key)));
  }
  flushRequest(databases: readonly number[]): Request {
    const out = this.#out;
    out.clear();
    let selected = 0;
    for (const database of databases) {
      selected = this.#select(database, selected);
      out.begin("FLUSHDB");
    }
    return out.finish(this.#origin);
  }
  deleteRequest(keys: readonly KeyName[]): Request {
    const out = this.#out;
    out.clear();
    let selected = 0;
    for (const name of keys) {
      selected = this.#select(name.database, selected);
      this.#keyCommand("UNLINK", name);
    }
    return out.finish(this.#origin);
  }
  #select(database: number, selected: number): number {
    if (database === selected) return selected;
    this.#out.begin("SELECT");
    this.#out.number(database);
    return database;
  }
  #keyCommand(command: string, { key }: KeyName): void {
    const bytes = encodeLatin1(key);
    this.#out.begin(command);
    this.#out.bytes(bytes, 0, bytes.length);
  }

  // ---- Copies
  /** Counts those that exist. They are in the same database. */
  countRequest(keys: readonly KeyName[]): Request {
    const out = this.#out;
    out.clear();
    out.begin("EXISTS");
    for (const { key } of keys) {
      const bytes = encodeLatin1(key);
      out.bytes(bytes, 0, bytes.length);
    }
    const request = out.finish(this.#origin);
    request.database = keys[0]!.database;
    return request;
  }
  readCount({ bytes, start }: Reply): number {
    return integerAt(bytes, start + 1);
  }
  copyRequest(keys: readonly KeyName[], scan: ScanPosition | undefined, count: number): Request {
    const out = this.#out;
    out.clear();
    // With two commands or more it is a transaction, and the reply an array.
    out.begin("PING");
    let selected = 0;
    for (const name of keys) {
      selected = this.#select(name.database, selected);
      this.#keyCommand("DUMP", name);
      this.#keyCommand("PEXPIRETIME", name);
    }
    if (scan !== undefined) {
      this.#select(scan.database, selected);
      out.begin("SCAN");
      out.text(scan.cursor);
      out.text("COUNT");
      out.number(count);
    }
    return out.finish(this.#origin);
  }
  readCopies(keys: readonly KeyName[], scan: ScanPosition | undefined, reply: Reply) {
    const cursor = this.#cursor.begin(reply);
    cursor.next();
    let selected = 0;
    const values = keys.map((name) => {
      if (name.database !== selected) cursor.next();
      selected = name.database;
      return this.#readCopy(name, cursor, ["REPLACE"]) ?? this.deletionOf(name);
    });
    if (scan === undefined) return { values, names: [], cursor: "0" };
    if (scan.database !== selected) cursor.next();
    cursor.next().next();
    const next = decode(cursor.bytes, cursor.start, cursor.end);
    const names: KeyName[] = [];
    for (let left = cursor.next().count; left > 0; left--) {
      cursor.next();
      names.push({ database: scan.database, key: decodeLatin1(cursor.bytes, cursor.start, cursor.end) });
    }
    return { values, names, cursor: next };
  }
  /** Reads the replies to DUMP and PEXPIRETIME. Returns undefined if the key doesn't exist. */
  #readCopy({ database, key }: KeyName, cursor: ReplyCursor, options: readonly string[]): Effect | undefined {
    const { bytes, start, end, isNull } = cursor.next();
    const expiresAt = integerAt(bytes, cursor.next().start);
    // It may have expired after DUMP.
    if (isNull || expiresAt === -2) return undefined;
    const expiry = String(Math.max(0, expiresAt));
    const payload = bytes.subarray(start, end);
    return overwrite(database, key, commandOf("RESTORE", encodeLatin1(key), expiry, payload, ...options, "ABSTTL"));
  }

  existsCommand({ database, key }: KeyName): ClientCommand {
    return clientCommand(database, commandOf("EXISTS", encodeLatin1(key)));
  }
  deleteCommand({ database, key }: KeyName): ClientCommand {
    return clientCommand(database, commandOf("DEL", encodeLatin1(key)));
  }
  readCreation(key: KeyName, reply: Reply): ClientCommand | undefined {
    const cursor = this.#cursor.begin(reply);
    cursor.next();
    if (key.database !== 0) cursor.next();
    const creation = this.#readCopy(key, cursor, []);
    return creation && clientCommand(key.database, creation.bytes);
  }
}

/** True if `writeEffects` writes no transaction for them. */
function isSingleEffect(effects: EffectList): boolean {
  effects.rewind();
  return effects.next() && effects.database === 0 && !isModuleRestore(effects.bytes, effects.start) && !effects.next();
}
function isFieldExpiry(bytes: Uint8Array, start: number): boolean {
  // Behind `*6 CR LF`.
  return equalBytes(bytes, start + 4, start + 4 + FIELD_EXPIRY.length, FIELD_EXPIRY);
}
/** No other command begins with AR. */
function isOfArray(bytes: Uint8Array, start: number): boolean {
  const name = bytes.indexOf(LF, bytes.indexOf(LF, start) + 1) + 1;
  return equalsIgnoreCase(bytes, name, name + 2, "ar");
}
/** The request at `start` is a RESTORE. The number of its arguments has one digit. */
function isRestore(bytes: Uint8Array, start: number): boolean {
  return bytes[start + 5] === SEVEN && equalsIgnoreCase(bytes, start + 8, start + 15, "restore");
}

/** `writeEffects` adds a DEL to it. */
function isModuleRestore(bytes: Uint8Array, start: number): boolean {
  if (!isRestore(bytes, start)) return false;
  const payload = new ReplyCursor().beginAt(bytes, start).next().next().next().next();
  return bytes[payload.start] === MODULE_VALUE;
}

function overwrite(database: number, key: string, bytes: Uint8Array): Effect {
  return { kind: EffectKind.Overwrite, bytes, database, keys: [key], elements: [], readsOtherKeys: false };
}

function clientCommand(database: number, bytes: Uint8Array): ClientCommand {
  return {
    kind: CommandKind.Write,
    bytes,
    start: 0,
    end: bytes.length,
    database,
    replyFormat: 0,
    awaited: [],
    watched: undefined,
  };
}
