/**
 * The commands that replicas send to their Redis server, besides those of clients, and the replies to them: replicas
 * apply effects, copy keys, and learn which keys the server expires or evicts.
 */
import { type Effect, EffectKind, type KeyName } from "../../../core/effects/effect.ts";
import type { EffectList } from "../../../core/effects/effect_list.ts";
import { LOCKS_DATABASE } from "../../../core/effects/locks.ts";
import type { Credentials, Handshake, TransactionCodec } from "../../../core/frontend/protocol.ts";
import type { RequestParser } from "../../../core/frontend/protocol.ts";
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
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { type Command, Request } from "../../../core/pipeline/request.ts";
import { parseInteger } from "../../../core/storage/embedded/numbers.ts";
import { SLOW_COST } from "../../../core/storage/embedded/slow_reads.ts";
import type { ServerWork } from "../../../core/storage/server_work.ts";
import { CostEstimator } from "../commands/cost_estimator.ts";
import { readKeyspace } from "../commands/keyspace.ts";
import { moduleCommandAt } from "../commands/log_rules/modules.ts";
import { isMessage } from "../commands/message_codec.ts";
import { Resp2Replies } from "../commands/resp2.ts";
import { Deletions, isDeletion, KEYS_MAX } from "../effects/deletions.ts";
import { deletionOf, overwrite } from "../effects/key_commands.ts";
import type { RedisProtocol } from "../protocol/mod.ts";
import { convertPayload, isEmptyHash } from "../rdb/conversion.ts";
import { FIELD_EXPIRY_VERSION, LATEST_VERSION, Type, VALKEY_VERSION, versionOf } from "../rdb/payload.ts";
import { buildRequest, commandOf, writeWords } from "../wire/build_request.ts";
import { CommandWriter } from "../wire/command_writer.ts";
import { isResp3, ReplyFormat } from "../wire/encode.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { FIRST_COMMAND, hasCommand, readCommand, writeTransaction } from "../wire/transaction_codec.ts";
import { isNamed, nameStartOf } from "./effect_names.ts";
import type { HashTimes } from "./hash_times.ts";
import { isLaterEffect } from "./later_effects.ts";
import { ModuleCalls } from "./module_calls.ts";
import { isDenied, settingOf } from "./server_rights.ts";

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
const PING = commandOf("PING");
const SEVEN = ZERO + 7;
/** The errors of a server that lacks the module, or doesn't read this version of a value. */
const UNREADABLE = /^ERR (?:Bad data format|DUMP payload version)/;
/** These are logged only if they have worked. */
const TRANSFERS = ["rename", "renamenx", "copy", "move"];
/** The cursor at the start of a scan, and at its end. */
export const SCAN_START = "0";

/**
 * The shard channel in which scripts publish their changes. It is named like a keyspace event channel, so it needs no
 * additional ACL permission. `ownDatabase`: nodes with different ones can share a server.
 */
export function scriptChannel(ownDatabase: number): string {
  return `__keyevent@${ownDatabase}__:expired`;
}

/** Where a scan of all databases continues. */
export interface ScanPosition {
  readonly database: number;
  readonly cursor: string;
}

export class RedisReplicaCodec {
  readonly replyFormat = ReplyFormat.Resp3;
  /** The commands between which reads don't count as uses of the keys. */
  readonly noTouch = ["ON", "OFF"].map((mode) => commandOf("CLIENT", "NO-TOUCH", mode));
  readonly eventsQuery = commandOf("CONFIG", "GET", "notify-keyspace-events");
  readonly sizeQuery = commandOf("INFO", "keyspace");
  /** Asks for the payload version of the server. The payload has a footer even if there is no function. */
  readonly payloadQuery = commandOf("FUNCTION", "DUMP");
  /** Writes the transactions of replicas. */
  readonly transactions: TransactionCodec;
  readonly locksDatabase: number;
  #costs: CostEstimator | undefined;
  readonly #protocol: RedisProtocol;
  readonly #parser: RequestParser;
  readonly #out: CommandWriter;
  readonly #resp2: Resp2Replies;
  readonly #moduleCalls: ModuleCalls;
  readonly #cursor = new ReplyCursor();
  /** For `expiryOf`, which is also called while a reply is read. */
  readonly #effectCursor = new ReplyCursor();
  readonly #deletions = new Deletions();
  /** Stands for the origin of requests that no client has sent. */
  readonly #origin: Request;
  /** One command of a transaction. */
  readonly #part: Request;
  /** The server database that clients see as database 0. If it isn't 0, it is their only database. */
  #ownDatabase = 0;
  /** The newest DUMP payload version that the server reads; 0 if it is unknown. */
  #payloadVersion = 0;
  #unstorableKeys = 0;
  /** The last `writeEffects` had values that the server may refuse. `countRefused` finds out. */
  writesUncheckedValues = false;
  /** The channel of the last event. */
  #channel = { name: NO_BYTES, database: 0, isEvicted: false };

  /** `locksDatabase`: the server's number of `LOCKS_DATABASE`, which is the journal's database. */
  constructor(protocol: RedisProtocol, locksDatabase = LOCKS_DATABASE) {
    const { table } = protocol;
    this.locksDatabase = locksDatabase;
    this.transactions = {
      ...protocol.transactions,
      write: (request, linkDatabase, out) => writeTransaction(request, linkDatabase, out, locksDatabase),
    };
    this.#protocol = protocol;
    this.#parser = protocol.createRequestParser({ maxRequestBytes: Infinity });
    this.#out = new CommandWriter(table);
    this.#resp2 = new Resp2Replies(table);
    this.#moduleCalls = new ModuleCalls(table);
    this.#part = new Request(table.unknown);
    this.#origin = buildRequest(table.find("ping")!, "PING");
  }

  // ---- The connections
  handshake(credentials: Credentials): Handshake {
    return this.#protocol.server.handshake(this.replyFormat, credentials)!;
  }
  /** The commands and messages of the connection for events. */
  readonly events = {
    replyFormat: ReplyFormat.Resp3,
    handshake: (credentials: Credentials): Handshake => {
      this.#ownDatabase = credentials.database ?? 0;
      const login = this.handshake(credentials);
      const channel = `__keyevent@${this.#ownDatabase > 0 ? this.#ownDatabase : "*"}__`;
      const subscribe = commandOf("PSUBSCRIBE", `${channel}:expired`, `${channel}:evicted`);
      // A subscription is confirmed by a push message, and refused by an error. PING shows that there was no error.
      return { ...login, bytes: concatBytes(login.bytes, subscribe, commandOf("PING")), replies: login.replies + 1 };
    },
    read: (event: Reply) => this.#readDeleted(event),
  };
  /** The number of keys in the databases that clients can select. */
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
    return this.#payloadVersion > 0 &&
      (this.#payloadVersion < LATEST_VERSION || this.#payloadVersion >= VALKEY_VERSION);
  }
  #lacksCommandOf({ bytes, start, kind }: EffectList): boolean {
    if (kind !== EffectKind.Other) return false;
    const name = moduleCommandAt(bytes, start);
    return name === undefined ? this.#lacksArrays && isOfArray(bytes, start) : this.#protocol.table.isMissing(name);
  }
  /** True if the server is too old for an effect, but can store its result. */
  #isTooNew(effect: ByteRange): boolean {
    return this.#protocol.table.lacksLaterCommands && isLaterEffect(effect, this.#parser);
  }
  #skipUnstorable(out: ByteWriter): void {
    this.#unstorableKeys++;
    out.copy(PING);
  }
  readPayloadVersion(reply: Reply): void {
    const { value, isError } = this.#cursor.begin(reply);
    this.#payloadVersion = isError ? 0 : versionOf(value);
  }
  /** True for Valkey 9 and later, once the payload version is known. */
  get isOfValkey(): boolean {
    return this.#payloadVersion >= VALKEY_VERSION;
  }
  /** How long a command or a transaction can keep the server busy; undefined if it is brief. */
  workOf(request: Request): keyof ServerWork | undefined {
    const { table } = this.#protocol;
    if (hasCommand(table, request, this.#part, ({ command }) => command.mayTakeLong === true)) return "slowCalls";
    return (this.#costs ??= new CostEstimator(table)).costOf(request) > SLOW_COST ? "linearCalls" : undefined;
  }
  /** Returns a write in a form that the server reads: RESTORE can have a value of another version. */
  toServer(write: Request): Request {
    const { table } = this.#protocol;
    if (this.#payloadVersion === 0 || !hasCommand(table, write, this.#part, isRestoreCommand)) return write;
    const out = this.#out.clear();
    if (write.command !== table.transaction) this.#writeConverted(write, out);
    else {
      for (let arg = FIRST_COMMAND; arg < write.argCount;) {
        arg = readCommand(table, write, arg, this.#part);
        this.#writeConverted(this.#part, out);
      }
    }
    return out.finish(write, write.command === table.transaction);
  }
  #writeConverted(command: Request, out: CommandWriter): void {
    const converted = isRestoreCommand(command) ? convertPayload(command.arg(3), this.#payloadVersion) : undefined;
    if (converted === undefined) return out.copy(command);
    out.beginWith("RESTORE", command, 1, 3);
    out.bytes(converted);
    out.copyArgs(command, 4);
  }
  /** The number of keys since the last call that this server can't store. */
  takeUnstorableKeys(): number {
    const count = this.#unstorableKeys;
    this.#unstorableKeys = 0;
    return count;
  }
  /**
   * Takes the reply to `eventsQuery`. Returns the command that adds the events which replicas need, if any is missing.
   */
  eventsCommand(reply: Reply): Uint8Array | undefined {
    const current = settingOf(reply);
    if (current === undefined) return undefined;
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
    // Consecutive events usually have the same channel.
    if (!equalBytes(bytes, start, end, this.#channel.name)) {
      const [, database, name] = CHANNEL.exec(decode(bytes, start, end)) ?? [];
      if (name === undefined) return undefined;
      this.#channel = { name: bytes.slice(start, end), database: Number(database), isEvicted: name === "evicted" };
    }
    const { database, isEvicted } = this.#channel;
    return { database: database - this.#ownDatabase, key: cursor.next().latin1, isEvicted };
  }

  /** Records whether scripts are allowed, from the reply to `callQuery`. */
  learnCalls(reply: Reply): void {
    this.#moduleCalls.isAllowed = !isDenied(reply);
  }
  /** Returns the request as the RESP3 link needs it (module_calls.ts). It is valid until the next call. */
  toServerRequest(request: Request): Request {
    return isResp3(request.replyFormat) ? request : this.#moduleCalls.forResp2(request);
  }
  /** Returns a reply in the client's format, valid until the next call. `transaction` is the request if it is one. */
  toClientReply(command: Command, argCount: number, replyFormat: number, reply: Reply, transaction?: Request): Reply {
    return isResp3(replyFormat) ? reply : this.#resp2.convert(command, argCount, reply, transaction);
  }

  /** Returns an OK reply, or the given error. */
  statusReply(error: string | undefined): Reply {
    const bytes = encode(error === undefined ? "+OK\r\n" : `-${error}\r\n`);
    return new Reply().set(bytes, 0, bytes.length, error === undefined ? ReplyKind.Value : ReplyKind.Error);
  }

  // ---- Changes
  /** Writes a single effect as it is, and several as a transaction. Returns the number of replies. */
  writeEffects(effects: EffectList, out: ByteWriter): number {
    const start = out.length;
    let count = 0;
    let selectCount = 0;
    let database = 0;
    const deletions = joinsDeletions(effects) ? this.#deletions : undefined;
    this.writesUncheckedValues = false;
    // Removing MULTI afterwards would move the whole value.
    const isSingle = isSingleEffect(effects);
    if (!isSingle) out.copy(MULTI);
    effects.rewind();
    while (effects.next()) {
      if (deletions !== undefined && (effects.database !== database || deletions.isFull)) count += deletions.write(out);
      if (effects.database !== database) {
        database = effects.database;
        selectCount++;
        out.copy(commandOf("SELECT", String(database === LOCKS_DATABASE ? this.locksDatabase : database)));
      }
      if (deletions !== undefined) {
        if (deletions.add(effects.bytes, effects.start, effects.end)) continue;
        count += deletions.write(out);
      }
      if (isRestore(effects.bytes, effects.start)) count += this.#writeRestore(effects, out);
      else if (this.#lacksFieldExpiry && isFieldExpiry(effects.bytes, effects.start)) out.copy(PING);
      // Subscribers get a message from the log.
      else if (isMessage(effects.bytes, effects.start)) out.copy(PING);
      else if (this.#lacksCommandOf(effects)) this.#skipUnstorable(out);
      else if (effects.kind === EffectKind.Other && this.#isTooNew(effects)) out.copy(PING);
      else out.copy(effects.bytes, effects.start, effects.end);
      count++;
    }
    if (deletions !== undefined) count += deletions.write(out);
    if (isSingle) return count;
    if (count === 1 && selectCount === 0) {
      out.bytes.copyWithin(start, start + MULTI.length, out.length);
      out.length -= MULTI.length;
      return 1;
    }
    if (database !== 0) {
      selectCount++;
      out.copy(commandOf("SELECT", String(this.#ownDatabase)));
    }
    out.copy(EXEC);
    return count + selectCount + 2;
  }
  /** Writes a RESTORE, converted to the server's payload version. Returns the number of commands added before it. */
  #writeRestore({ bytes, start, end }: EffectList, out: ByteWriter): number {
    const cursor = this.#cursor.beginAt(bytes, start);
    const key = cursor.next().next().value;
    const { offset } = cursor.next();
    const payload = cursor.next().value;
    let deletions = 0;
    if (payload[0] === Type.Module) {
      // Delete first, so that a refused value leaves the key missing, as with unsupported types.
      this.writesUncheckedValues = true;
      out.copy(commandOf("DEL", key));
      deletions = 1;
    }
    if (this.#payloadVersion === 0) this.writesUncheckedValues = true;
    const converted = this.#payloadVersion === 0 ? payload : convertPayload(payload, this.#payloadVersion);
    if (converted === payload) out.copy(bytes, start, end);
    else if (converted === undefined) {
      this.#unstorableKeys++;
      out.copy(commandOf("DEL", key));
    } else {
      out.copy(bytes, start, offset);
      writeWords([converted], out);
      out.copy(bytes, cursor.offset, end);
    }
    return deletions;
  }
  /** Counts the values that the server has refused. `reply` is the last one to what `writeEffects` has written. */
  countRefused(reply: Reply): void {
    const cursor = this.#cursor.begin(reply);
    const isSingle = cursor.count < 0;
    for (let left = isSingle ? 1 : cursor.count; left > 0; left--) {
      if (!isSingle) cursor.next();
      if (cursor.isError && UNREADABLE.test(cursor.text)) this.#unstorableKeys++;
      cursor.skip();
    }
  }
  /** True if the effect is EVAL or FCALL. */
  runsScript({ bytes, start }: ByteRange): boolean {
    let name = start + 2;
    while (bytes[name] !== LF) name++;
    // Skip `$4 CR LF` or `$5 CR LF`.
    name += 5;
    return equalsIgnoreCase(bytes, name, name + 4, "eval") || equalsIgnoreCase(bytes, name, name + 5, "fcall");
  }
  /** True if the effect can fail on a follower, whose server may lack a function, or be too old. */
  mayFail(effect: ByteRange): boolean {
    return this.runsScript(effect) || moduleCommandAt(effect.bytes, effect.start) !== undefined ||
      this.#isTooNew(effect);
  }
  /** True if `findMissed` has to check the reply to the current effect. It always checks `EffectKind.Expiry`. */
  mayMiss(effects: EffectList): boolean {
    return (effects.kind === EffectKind.Other && this.mayFail(effects)) || this.#transfersKey(effects) ||
      isTimeOfHash(effects);
  }
  /**
   * True for `TRANSFERS`. A hash ends with its last field without an event, so a follower may lack their source, or
   * still have their destination.
   */
  #transfersKey({ readsOtherKeys, bytes, start }: EffectList): boolean {
    if (!readsOtherKeys || this.#lacksFieldExpiry) return false;
    const name = nameStartOf(bytes, start);
    for (const transfer of TRANSFERS) if (isNamed(bytes, name, transfer)) return true;
    return false;
  }
  /**
   * The keys that these effects should have changed, but haven't: an expiry time found no key, or an effect for which
   * `mayFail` is true has an error, or was skipped because the server or its module is too old. `reply` is the last one
   * to what `writeEffects` has written. Keys that a later effect replaces are left out. An expiry time before `nowMs`
   * counts, too: it has deleted its key without an event, although later effects may need the key. So do one
   * of `TRANSFERS` that did nothing, and an effect that a hash has blocked.
   */
  findMissed(effects: EffectList, reply: Reply, nowMs = 0, hashes?: Pick<HashTimes, "mayBlock">): readonly KeyName[] {
    const found = new Map<string, KeyName>();
    const cursor = this.#cursor.begin(reply);
    // A single script can reply with an array, too.
    const isSingle = cursor.count < 0 || isSingleEffect(effects);
    let selected = 0;
    const joins = joinsDeletions(effects);
    /** The number of consecutive deletions so far. Combined deletions share one reply. */
    let deletions = 0;
    let hasStayed = false;
    effects.rewind();
    while (effects.next()) {
      const { kind, database } = effects;
      if (database !== selected) deletions = 0;
      const isJoined = joins && isDeletion(effects.bytes, effects.start);
      const hasReply = !isJoined || deletions % KEYS_MAX === 0;
      deletions = isJoined ? deletions + 1 : 0;
      if (hasReply && !isSingle) cursor.next();
      if (database !== selected) cursor.next();
      if (isModuleRestore(effects.bytes, effects.start)) cursor.next();
      const isZero = cursor.bytes[cursor.start] === ZERO;
      // The destination of a MOVE or COPY to another database is named by the next effect.
      hasStayed = (hasStayed && effects.readsOtherKeys && database !== selected) ||
        (this.#transfersKey(effects) && (cursor.isError || isZero));
      selected = database;
      const isBlocked = cursor.isError && hashes?.mayBlock(effects) === true && cursor.text.startsWith("WRONGTYPE");
      const isMissing = hasStayed || isBlocked ||
        (cursor.isError ? this.mayFail(effects) : this.#isMissed(effects, isZero, nowMs));
      const mayReplace = found.size > 0 &&
        (kind === EffectKind.Overwrite || (kind === EffectKind.Exact && this.expiryOf(effects) > 0));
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
  /** For an effect whose reply is no error. `isZero`: that reply is 0. */
  #isMissed(effects: EffectList, isZero: boolean, nowMs: number): boolean {
    if (effects.kind === EffectKind.Expiry) return isZero || timeOfExpiry(effects) <= nowMs;
    if (effects.kind !== EffectKind.Other) return !isZero && isTimeOfHash(effects) && timeOfExpiry(effects) <= nowMs;
    return this.#isTooNew(effects) ||
      this.#protocol.table.hasOlderModule(moduleCommandAt(effects.bytes, effects.start) ?? "");
  }
  /**
   * When a key expires after an effect that replaces it: `SET k v PXAT t`, `RESTORE k t ...`. Unix time in ms, Infinity
   * for never, 0 for `SET k v KEEPTTL` and `PEXPIREAT k t NX`, and for HSET, HDEL and HPEXPIREAT, which replace a single
   * field.
   */
  expiryOf({ bytes, start, end }: ByteRange): number {
    // The command name follows `*4 CR LF $4 CR LF`.
    if (bytes[start + 8] === LETTER_H || bytes[start + 9] === LETTER_H) return 0;
    const argCount = bytes[start + 1]! - ZERO;
    // DEL k, SET k v
    if (argCount < 4) return Infinity;
    const isRestore = argCount === 6;
    const cursor = this.#effectCursor.beginAt(bytes, start).next().next();
    let unitMs = 1;
    if (isRestore) cursor.next();
    else {
      for (; cursor.offset < end; cursor.next()) {
        unitMs = equalsIgnoreCase(bytes, cursor.start, cursor.end, "exat") ? 1000 : 1;
      }
    }
    const time = unitMs * Number(parseInteger(bytes, cursor.start, cursor.end) ?? 0);
    return isRestore && time === 0 ? Infinity : time;
  }
  /** Empties these databases. FLUSHALL would also delete the journal. */
  flushRequest(databases: readonly number[]): Request {
    const out = this.#out.clear();
    let selected = 0;
    for (const database of databases) {
      selected = this.#select(database, selected);
      out.begin("FLUSHDB");
    }
    return out.finish(this.#origin);
  }
  deleteRequest(keys: readonly KeyName[]): Request {
    const out = this.#out.clear();
    let selected = 0;
    for (const name of keys) {
      selected = this.#select(name.database, selected);
      this.#keyCommand("UNLINK", name);
    }
    return out.finish(this.#origin);
  }
  #select(database: number, selected: number): number {
    if (database !== selected) this.#out.select(database);
    return database;
  }
  #keyCommand(command: string, { key }: KeyName): void {
    this.#out.begin(command);
    this.#out.bytes(encodeLatin1(key));
  }

  // ---- Copying keys
  /** Counts the keys that exist. All keys must be in the same database. */
  countRequest(keys: readonly KeyName[]): Request {
    const out = this.#out.clear();
    out.begin("EXISTS");
    for (const { key } of keys) out.bytes(encodeLatin1(key));
    const request = out.finish(this.#origin);
    request.database = keys[0]!.database;
    return request;
  }
  /** Reads the values of keys, and the next names of a scan. The request is valid until the next call. */
  copyRequest(keys: readonly KeyName[], scan: ScanPosition | undefined, count: number): Request {
    const out = this.#out.clear();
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
  /** Returns effects that give the keys these values or delete them, and the names and the next cursor of the scan. */
  readCopies(keys: readonly KeyName[], scan: ScanPosition | undefined, reply: Reply) {
    const cursor = this.#cursor.begin(reply).next();
    let selected = 0;
    const values = keys.map((name) => {
      if (name.database !== selected) cursor.next();
      selected = name.database;
      return this.#readCopy(name, cursor) ?? deletionOf(name);
    });
    if (scan === undefined) return { values, names: [], cursor: SCAN_START };
    const { database } = scan;
    if (database !== selected) cursor.next();
    const next = cursor.next().next().text;
    const names = Array.from({ length: cursor.next().count }, () => ({ database, key: cursor.next().latin1 }));
    return { values, names, cursor: next };
  }
  /** Reads the replies to DUMP and PEXPIRETIME. Returns undefined if the key doesn't exist. */
  #readCopy(key: KeyName, cursor: ReplyCursor): Effect | undefined {
    const { value, isNull } = cursor.next();
    // Kept as a string, because very distant times exceed a number's precision.
    const expiresAt = cursor.next().text;
    // The key may have expired after DUMP.
    if (isNull || expiresAt === "-2" || isEmptyHash(value[0], value[1])) return undefined;
    return overwrite(key, "RESTORE", expiresAt === "-1" ? "0" : expiresAt, value, "REPLACE", "ABSTTL");
  }
}

/** The time of `PEXPIREAT key time`; Infinity for `PERSIST key`. */
export function timeOfExpiry({ bytes, start }: ByteRange): number {
  const cursor = new ReplyCursor().beginAt(bytes, start);
  return cursor.count < 3 ? Infinity : Number(cursor.next().next().next().text);
}
function isRestoreCommand({ command }: Request): boolean {
  return command.name === "restore";
}
/** True if deletions should be combined. That can avoid MULTI, which Redis before 7.4 refuses when out of memory. */
function joinsDeletions(effects: EffectList): boolean {
  if (effects.byteCount > MANY_BYTES) return true;
  effects.rewind();
  return effects.next() && isDeletion(effects.bytes, effects.start) && effects.next();
}
/** True if `writeEffects` writes no transaction for the effects. */
function isSingleEffect(effects: EffectList): boolean {
  effects.rewind();
  return effects.next() && effects.database === 0 && !isModuleRestore(effects.bytes, effects.start) && !effects.next();
}
function isFieldExpiry(bytes: Uint8Array, start: number): boolean {
  return isNamed(bytes, nameStartOf(bytes, start), "hpexpireat");
}
/** True for the time that follows a write to a hash (hash_times.ts). */
function isTimeOfHash({ kind, bytes, start, end }: EffectList): boolean {
  return kind === EffectKind.Exact && start < end && isNamed(bytes, nameStartOf(bytes, start), "pexpireat");
}
/** True for a command of the array type. No other command begins with AR. */
function isOfArray(bytes: Uint8Array, start: number): boolean {
  const name = bytes.indexOf(LF, bytes.indexOf(LF, start) + 1) + 1;
  return equalsIgnoreCase(bytes, name, name + 2, "ar");
}
/** True if the request at `start` is a RESTORE. The number of its arguments has one digit. */
function isRestore(bytes: Uint8Array, start: number): boolean {
  return bytes[start + 5] === SEVEN && equalsIgnoreCase(bytes, start + 8, start + 15, "restore");
}

/** True for the RESTORE of a module value, which `writeEffects` precedes with a DEL. */
function isModuleRestore(bytes: Uint8Array, start: number): boolean {
  if (!isRestore(bytes, start)) return false;
  const payload = new ReplyCursor().beginAt(bytes, start).next().next().next().next();
  return bytes[payload.start] === Type.Module;
}
