/**
 * One run of a request on scratch copies. Each command first loads the keys that it uses into the engine. If one isn't
 * fetched yet, the run is void. It continues with a guess, to find more keys for the same round trip: what the
 * last command of that name has found, or else nothing. So a loop over similar keys needs few round trips.
 */
import { SPANNED_KEYS_MAX } from "../../../core/contracts/spanning.ts";
import { type Effect, EffectKind, type KeyName } from "../../../core/effects/effect.ts";
import { EffectList } from "../../../core/effects/effect_list.ts";
import { LOCKS_DATABASE } from "../../../core/effects/locks.ts";
import type { AwayKeys } from "../../../core/effects/replica_datastore.ts";
import { ByteWriter, decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { type Failure, Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { Access, KeyList, type Request, Routing } from "../../../core/pipeline/request.ts";
import type { WriteRecorder } from "../../../core/storage/embedded/embedded_datastore.ts";
import type { Engine } from "../../../core/storage/embedded/engine.ts";
import type { Random } from "../../../core/system/random.ts";
import type { CommandTable, RedisCommand } from "../commands/command_table.ts";
import { sortArguments } from "../commands/multi_key.ts";
import { dataOf, keyArgsOf, keysOf, replyOf, textOf, type Word, wordsOf } from "../commands/parsed_commands.ts";
import { deletionOf, overwrite } from "../effects/key_commands.ts";
import type { LoggedEffects } from "../effects/logged_effects.ts";
import { wholeValueRefusal } from "../effects/merged_writes.ts";
import { Needs } from "../effects/needs.ts";
import { databasesRefusal } from "../effects/replica_requests.ts";
import type { RedisExecutor } from "../engine/executor.ts";
import { copyOf } from "../engine/replica/key_copies.ts";
import { findHomeRefusal } from "../engine/scripts/attempt.ts";
import { KeyPattern } from "../handlers/sort.ts";
import { encodeCommands, resolvedRequest } from "../wire/build_request.ts";
import type { Dialect } from "../wire/dialect.ts";
import { isResp3, ReplyFormat, RespWriter } from "../wire/encode.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { integerAt } from "../wire/transaction_codec.ts";
import { type AllKeys, ANY, commandsForAllKeys } from "./all_keys.ts";
import { type FetchedKeys, type LargeValue, type ScanFilter, type ScanPage, textsOf } from "./fetched_keys.ts";
import { managesLibraries } from "./libraries.ts";
import type { CopyAccess, PartialCopy, Words } from "./partial/copy.ts";
import { partialTypes } from "./partial/mod.ts";
import { ruleOf } from "./rules.ts";

export interface RunParts {
  readonly engine: Engine;
  readonly executor: RedisExecutor;
  readonly table: CommandTable;
  readonly effects: LoggedEffects;
  /** The commands of the node's datastore. */
  readonly datastore: CommandTable;
  readonly dialect: Dialect;
}

/** A write of one key. Without `bytes`, it deletes the key. */
export type ScratchWrite = Pick<Effect, "kind" | "database" | "keys"> & { readonly bytes?: Uint8Array };

/** A void run is ended after this many commands that need nothing new: it may otherwise never end. */
const IDLE_COMMANDS_MAX = 1000;
const ENDED = replyOf("-ERR the run on copies has ended\r\n");
const ONE = dataOf(1);

/** A guess can keep a loop going that would have ended, so a run guesses only until it has asked for this much. */
const GUESSES_MAX = 10_000;
const GUESSED_BYTES_MAX = 16 * 1024;
/** The commands that see no more of a large key than its placeholder has. */
const FOR_PLACEHOLDER = /^(del|unlink|exists|type|touch|persist|p?expire(at|time)?|p?ttl|mget|mset(nx)?)$/;
/**
 * These reads depend on how the datastore stores a key, or on its version. It answers them until the key is written.
 */
const OF_DATASTORE = /^(memory\||object\||xinfo\||geosearch$)/;
/** Ends a command of a partial copy that lacks a reply, or has got an error. */
const [MISSING, UNREADABLE] = [Symbol("missing"), Symbol("unreadable")];

export class ScratchRun implements AllKeys, WriteRecorder {
  /** Why the request can't run on copies. */
  refusal: string | Failure | undefined;
  hasFlushed = false;
  readonly databases: number;
  readonly random: Random;
  readonly #parts: RunParts;
  readonly #fetched: FetchedKeys;
  readonly #away: AwayKeys | undefined;
  readonly #keyList = new KeyList();
  /** The writes that make the same changes to the real keys. */
  readonly #writes: ScratchWrite[] = [];
  /** By `textOf`. A `listed` key is only known to exist; the engine has the state of the others. */
  readonly #keys = new Map<string, "listed" | "loaded" | "written">();
  readonly #partial = new Map<string, PartialCopy>();
  readonly #changed = new Set<PartialCopy>();
  /** The expiry times that the loaded keys have at their owners. */
  readonly #loadedTimes = new Map<string, number>();
  readonly #timed = new Map<string, KeyName>();
  /** The keys that were written before each scan began. */
  readonly #scanned = new Map<string, ReadonlySet<string>>();
  /** The names in the database of the partial copies. */
  readonly #aside = new Set<string>();
  /** The last small value, and the last reply about a large one, by command. */
  readonly #lastValues = new Map<string, Uint8Array>();
  readonly #lastReplies = new Map<string, Reply>();
  #randomReads = 0;
  #idle = { missingCount: 0, commands: 0 };
  readonly #effects = new EffectList();
  #needs: Needs = Needs.Nothing;

  constructor(parts: RunParts, fetched: FetchedKeys, away?: AwayKeys) {
    this.#away = away;
    this.#parts = parts;
    this.#fetched = fetched;
    this.databases = parts.engine.databases;
    this.random = parts.engine.random;
  }

  /** Prepares a command, which is borrowed. Returns its reply, or undefined if the engine is to run it as usual. */
  answer(command: Request, replyFormat: number): Reply | undefined {
    const { name, routing, scripts, publishesTo, row } = command.command as RedisCommand;
    const { missingCount } = this.#fetched;
    if (missingCount !== this.#idle.missingCount) this.#idle = { missingCount, commands: 0 };
    if (missingCount > 0) this.#idle.commands++;
    if (this.hasEnded) return ENDED;
    if (scripts === "run" || publishesTo !== undefined) return undefined;
    if (managesLibraries(command.command)) return undefined;
    if (this.#parts.datastore.find(name) === undefined) {
      return replyOf("-ERR Unknown Redis command called from script\r\n");
    }
    const refusal = this.#away && findHomeRefusal(command, this.#away, this.#keyList);
    if (refusal !== undefined) return this.#refuse(refusal);
    const keys = keysOf(command).filter(({ database }) => database < this.databases);
    const isOfDatastore = name === "info" || (OF_DATASTORE.test(name) && keys.length === 1);
    if (isOfDatastore && !isResp3(replyFormat) && !keys.some(this.#isWritten)) {
      const key = keys[0] ?? { database: command.database, key: "" };
      return this.#orGuess(command, this.#readAtOwner(command, key));
    }
    if (row.run === undefined) return this.#refuse(`only the server knows ${name.toUpperCase()}`);
    if (routing === Routing.AllNodes) return this.#answerForAll(command);
    if ((name === "del" || name === "unlink") && keys.every(this.#isOnlyListed)) {
      const distinct = keys.length === 1 ? keys : [...new Map(keys.map((name) => [name.key, name])).values()];
      for (const key of distinct) this.#deleteUnloaded(key);
      return distinct.length === 1 ? ONE : dataOf(distinct.length);
    }
    for (const key of keys) this.#load(key, name);
    if (command.command.access === Access.Write) {
      this.#noteTimed(keys);
      for (const key of keys) this.#keys.set(textOf(key), "written");
    }
    if (name === "sort" || name === "sort_ro") this.#loadSorted(command, keys[0]!);
    const partial = keys.filter((key) => this.#isPartial(key));
    if (partial.length === 0 || FOR_PLACEHOLDER.test(name)) return undefined;
    return keys.length > 1
      ? this.#answerInSteps(command, partial, replyFormat)
      : this.#answerPartly(command, keys[0]!, replyFormat);
  }
  get hasEnded(): boolean {
    return this.refusal !== undefined || this.#idle.commands > IDLE_COMMANDS_MAX;
  }
  get #mayGuess(): boolean {
    return this.#fetched.missingCount < Math.min(GUESSES_MAX, 8 * this.#fetched.count);
  }
  #orGuess({ command, argCount }: Request, reply: Reply | undefined): Reply | undefined {
    const kind = `${command.name} ${argCount}`;
    if (reply !== undefined) this.#lastReplies.set(kind, reply);
    return reply ?? (this.#mayGuess ? this.#lastReplies.get(kind) : undefined);
  }
  #readAtOwner(command: Request, name: KeyName): Reply | undefined {
    const turn = command.command.name.includes("rand") ? ++this.#randomReads : 0;
    return this.#fetched.read(name, wordsOf(command).map((word) => word.slice()), turn);
  }
  #refuse(reason: string | Failure): Reply {
    this.refusal ??= reason;
    return ENDED;
  }
  /** Runs a command on the scratch copies only. */
  #here(database: number, words: readonly Word[], replyFormat: number = ReplyFormat.Resp2): Reply {
    const { executor, table } = this.#parts;
    const out = new ByteWriter();
    const writer = new RespWriter(out, replyFormat);
    writer.formatDouble = this.#parts.dialect.formatNumber;
    executor.executeAside(Object.assign(resolvedRequest(table, words), { database }), writer);
    return replyOf(out.take());
  }

  // ---- Keys
  /** Loads a key into the engine for the command `user`. */
  #load(name: KeyName, user: string): void {
    const id = textOf(name);
    const state = this.#keys.get(id);
    if (state === "loaded" || state === "written") return;
    this.#keys.set(id, "loaded");
    const key = encodeLatin1(name.key);
    const here = (command: string, ...args: Word[]) => this.#here(name.database, [command, key, ...args]);
    // Only the existence of such a key matters.
    if ((user === "del" || user === "unlink") && state === "listed") {
      return this.#parts.engine.dataset(name.database).strings.set(key, key);
    }
    const { value, expiresAt } = this.#fetched.get(name) ??
      { value: this.#mayGuess ? this.#lastValues.get(user) : undefined, expiresAt: 0 };
    if (expiresAt > 0) this.#loadedTimes.set(id, expiresAt);
    if (value instanceof Uint8Array) {
      if (value.length <= GUESSED_BYTES_MAX) this.#lastValues.set(user, value);
      const { kind } = here("RESTORE", String(expiresAt), value, "ABSTTL");
      if (kind === ReplyKind.Error) this.#refuse(`only its server knows the type of ${JSON.stringify(name.key)}`);
    } else if (value !== undefined) {
      here(...partialTypes[value.type]!.placeholder);
      if (expiresAt > 0) here("PEXPIREAT", String(expiresAt));
      this.#beginPartial(name, value);
    }
  }
  #beginPartial(name: KeyName, value: LargeValue): void {
    // The name is taken if another database has a large key with it.
    if (this.#aside.has(name.key) || this.#fetched.isReadOften(name, value)) return this.#fetched.wantWhole(name);
    this.#aside.add(name.key);
    const access: CopyAccess = {
      random: this.random,
      aside: (words, replyFormat) => this.#here(LOCKS_DATABASE, bytesOf(words), replyFormat),
      atOwner: (words) => {
        const reply = this.#fetched.read(name, bytesOf(words));
        if (reply === undefined || reply.kind === ReplyKind.Error) throw reply === undefined ? MISSING : UNREADABLE;
        return reply;
      },
    };
    this.#partial.set(textOf(name), new partialTypes[value.type]!.Copy(name.key, value, access));
  }
  /** A key that was deleted or replaced has no hidden elements any more. */
  #isPartial(name: KeyName): boolean {
    const copy = this.#partial.size === 0 ? undefined : this.#partial.get(textOf(name));
    if (copy === undefined) return false;
    const type = new ReplyCursor().begin(this.#here(name.database, ["TYPE", encodeLatin1(name.key)])).text;
    return type === copy.value.type || !this.#partial.delete(textOf(name));
  }
  /** Requests full values, except in a void run, which may not need them: they can be very large. */
  #wantWhole(names: readonly KeyName[]): void {
    if (this.#fetched.missingCount === 0) { for (const name of names) this.#fetched.wantWhole(name); }
  }
  /** Loads the keys that the patterns of SORT name. */
  #loadSorted(command: Request, sorted: KeyName): void {
    const { patterns } = sortArguments(command);
    if (patterns.length === 0 || this.#isPartial(sorted)) return;
    const { database } = command;
    const elements = textsOf(
      new ReplyCursor().begin(this.#here(database, ["SORT_RO", command.arg(1), "BY", "nosort"])),
    );
    const names = patterns.map((arg) => new KeyPattern(command.arg(arg)))
      .flatMap((pattern) =>
        elements.map((element) => ({ database, key: decodeLatin1(pattern.keyFor(encodeLatin1(element))) }))
      );
    for (const { key } of names) this.refusal ??= this.#away?.refusalOf(encodeLatin1(key), database);
    if (this.hasEnded) return;
    for (const name of names) this.#load(name, "sort pattern");
    this.#wantWhole(names.filter((name) => this.#isPartial(name)));
  }
  #answerPartly(command: Request, key: KeyName, replyFormat: number): Reply | undefined {
    const { name, access, routing, metadata: { categories } } = command.command as RedisCommand;
    const copy = this.#partial.get(textOf(key))!;
    const { category, counter } = partialTypes[copy.value.type]!;
    if (name === counter) return dataOf(copy.size);
    // A command for another type fails at the placeholder, or replaces it.
    const types = ["string", ...Object.values(partialTypes).map(({ category }) => category)];
    if (
      routing === Routing.Owner && !categories.includes(category) && types.some((type) => categories.includes(type))
    ) {
      return undefined;
    }
    const guess = () => this.#orGuess(command, undefined) ?? this.#replyWithoutKey(command, replyFormat);
    const isPlainRead = access === Access.Read && routing === Routing.Owner && !isResp3(replyFormat);
    if (isPlainRead && !this.#changed.has(copy)) {
      return this.#orGuess(command, this.#readAtOwner(command, key)) ?? guess();
    }
    const words = [name, ...wordsOf(command, 1).map((word) => decodeLatin1(word))];
    let reply: Reply | undefined;
    if (access === Access.Write) this.#changed.add(copy);
    try {
      reply = copy.run(words, replyFormat);
    } catch (error) {
      if (error === MISSING) return guess();
      if (error !== UNREADABLE) throw error;
    }
    if (reply === undefined) return void this.#wantWhole([key]);
    if (access === Access.Write && reply.kind !== ReplyKind.Error) {
      this.#writes.push({ ...deletionOf(key), kind: EffectKind.Other, bytes: encodeCommands([bytesOf(words)]) });
      if (copy.size === 0 && category !== "stream") this.#here(key.database, ["DEL", encodeLatin1(key.key)]);
    }
    return this.#orGuess(command, reply);
  }
  #replyWithoutKey(command: Request, replyFormat: number): Reply {
    const none = encodeLatin1("\0none");
    const reply = this.#here(LOCKS_DATABASE, wordsOf(command).with(keyArgsOf(command).args[0]!, none), replyFormat);
    this.#here(LOCKS_DATABASE, ["DEL", none]);
    return reply;
  }
  /** Runs a move, or a pop from one of several keys, as the commands of its rule, which have one key each. */
  #answerInSteps(command: Request, partial: readonly KeyName[], replyFormat: number): Reply | undefined {
    const { database, command: { name } } = command;
    // A key that gets its only element back would lose its expiry time in between.
    const isSafe = partial.length === 1 || partial.every((key) => this.#partial.get(textOf(key))!.size > 1);
    const rule = isSafe && /^([ls]move|rpoplpush|[lz]mpop)$/.test(name) ? ruleOf(command) : undefined;
    if (rule === undefined) return void this.#wantWhole(partial);
    const stepIn = (format: number) => (_: unknown, words: readonly Word[]) => {
      const step = Object.assign(resolvedRequest(this.#parts.table, words), { database });
      const reply = this.answer(step, format) ?? this.#runStep(step, format);
      return () => reply;
    };
    const steps = rule.apply({
      command: Object.assign(command.copy(), { replyFormat }),
      rangeOf: () => 0,
      read: stepIn(ReplyFormat.Resp2),
      run: stepIn(replyFormat),
    });
    // The read of an element and its removal then need the same reply of the owner.
    for (const key of partial) this.#changed.add(this.#partial.get(textOf(key))!);
    steps.next();
    return steps.next().value!();
  }
  #runStep(step: Request, replyFormat: number): Reply {
    const reply = this.#here(step.database, wordsOf(step), replyFormat);
    if (step.command.access === Access.Write && reply.kind !== ReplyKind.Error) {
      this.#writes.push({
        ...deletionOf(keysOf(step)[0]!),
        kind: EffectKind.Other,
        bytes: encodeCommands([wordsOf(step)]),
      });
    }
    return reply;
  }

  // ---- Commands for all keys
  #answerForAll(command: Request): Reply {
    const { database, command: { name, access } } = command;
    if (name === "swapdb") return this.#swap(command);
    if (!Object.hasOwn(commandsForAllKeys, name)) {
      return this.#refuse(`${name.replace("|", " ").toUpperCase()} concerns all nodes`);
    }
    // The engine checks the arguments.
    const isHarmless = access === Access.Read || databasesRefusal(command, { isWhole: true }) !== undefined;
    const checked = isHarmless ? this.#here(database, wordsOf(command)) : undefined;
    return checked?.kind === ReplyKind.Error ? checked : commandsForAllKeys[name]!(command, this);
  }
  /** SWAPDB rewrites every key of both databases, because a datastore can't swap the keys of only one shard. */
  #swap(command: Request): Reply {
    const databases = [integerAt(command, 1), integerAt(command, 2)];
    const isValid = databases.every((database) => database >= 0 && database < this.databases);
    const names = !isValid || databases[0] === databases[1]
      ? []
      : databases.flatMap((database) => this.list(database, ANY).map((key) => ({ database, key })));
    if (names.length > SPANNED_KEYS_MAX) return this.#refuse(`SWAPDB would copy more than ${SPANNED_KEYS_MAX} keys`);
    for (const name of names) {
      if (!this.#isOnlyListed(name) || this.#fetched.has(name)) this.#load(name, "swapdb");
      else this.#fetched.wantWhole(name);
    }
    this.#wantWhole(names.filter((name) => this.#isPartial(name)));
    const reply = this.#here(command.database, wordsOf(command));
    if (reply.kind === ReplyKind.Error) return reply;
    const keys = new Set(names.map(({ key }) => key));
    for (const database of databases) {
      for (const key of keys) {
        const id = textOf({ database, key });
        this.#keys.set(id, "written");
        this.#partial.delete(id);
        this.#loadedTimes.delete(id);
        this.#writes.push(copyOf(this.#parts.engine.dataset(database), encodeLatin1(key)));
      }
    }
    return reply;
  }
  list(database: number, pattern: Uint8Array): readonly string[] {
    const others = this.#fetched.list(database, pattern)?.filter((key) => this.#noteListed({ database, key })) ?? [];
    return others.concat(textsOf(new ReplyCursor().begin(this.#here(database, ["KEYS", pattern]))));
  }
  get ranges(): readonly number[] {
    return this.#fetched.ranges;
  }
  get ringNumber(): number | undefined {
    return this.#fetched.ringNumber;
  }
  beginScan({ database, words }: ScanFilter): readonly string[] {
    const reply = this.#here(database, bytesOf(["SCAN", 0, "COUNT", 2 ** 30, ...words]));
    const keys = textsOf(new ReplyCursor().begin(reply).next().next()).filter((key) =>
      this.#isWritten({ database, key })
    );
    this.#scanned.set(
      JSON.stringify([database, words]),
      new Set(this.#keys.keys().filter((id) => this.#keys.get(id) === "written")),
    );
    return keys;
  }
  page(filter: ScanFilter, range: number, cursor: string): ScanPage | undefined {
    const { database, words } = filter;
    const page = this.#fetched.page(filter, range, cursor);
    const scanned = this.#scanned.get(JSON.stringify([database, words]));
    const { keyspace } = this.#parts.engine.dataset(database);
    const isShown = (key: string) =>
      this.#noteListed({ database, key }) ||
      (!scanned?.has(textOf({ database, key })) && keyspace.peek(encodeLatin1(key)) !== 0);
    return page && { keys: page.keys.filter(isShown), next: page.next };
  }
  /** Notes that an owner has the key. Returns false if the engine has its state, which may be newer. */
  #noteListed(name: KeyName): boolean {
    const id = textOf(name);
    const state = this.#keys.get(id);
    if (state === undefined) this.#keys.set(id, "listed");
    return state === undefined || state === "listed";
  }
  readonly #isOnlyListed = (name: KeyName): boolean => this.#keys.get(textOf(name)) === "listed";
  readonly #isWritten = (name: KeyName): boolean => this.#keys.get(textOf(name)) === "written";
  delete(database: number, key: string): void {
    this.#parts.engine.dataset(database).keyspace.delete(encodeLatin1(key));
    this.#deleteUnloaded({ database, key });
  }
  #deleteUnloaded(name: KeyName): void {
    this.#keys.set(textOf(name), "written");
    this.#writes.push({ kind: EffectKind.Overwrite, database: name.database, keys: [name.key] });
  }

  // ---- Writes
  prepare(request: Request): Request | undefined {
    const { effects, engine } = this.#parts;
    if (request.command.access !== Access.Write || effects.runsScript(request)) return undefined;
    if (managesLibraries(request.command)) return undefined;
    const write = effects.withAbsoluteTimes(request, engine.clock.wall());
    this.#needs = effects.needsOf(write);
    return write;
  }
  /** A write that depends on other keys is replaced by the values that it leaves. */
  ran(write: Request, reply: Reply, query: (request: Request, out: ByteWriter) => void): void {
    const { effects, engine } = this.#parts;
    const state = this.#needs === Needs.State ? new ByteWriter() : undefined;
    if (state !== undefined) query(effects.queryFor(write), state);
    this.#effects.clear();
    effects.addEffects(write, engine.clock.wall(), reply, state && Reply.of(state), this.#effects);
    const found = this.#effects.decode();
    const names = found.flatMap(({ database, keys }) => keys.map((key) => ({ database, key })));
    const isDerived = found.some(({ readsOtherKeys, keys }) => readsOtherKeys || keys.length > 1);
    if (isDerived && addsToDestination(write) && names.some((name) => effects.logged.merged?.keys.has(name))) {
      this.refusal ??= wholeValueRefusal(`${write.command.name.toUpperCase()} over several shards`);
    }
    // A partial copy must never replace its value.
    if (isDerived || state !== undefined) this.#wantWhole(names.filter((name) => this.#partial.has(textOf(name))));
    const valueOf = ({ database, key }: KeyName) => copyOf(engine.dataset(database), encodeLatin1(key));
    for (const effect of isDerived ? names.map(valueOf) : found) this.#writes.push(effect);
  }
  /** Notes the keys that a write is about to change while they have an expiry time that this run has set. */
  #noteTimed(names: readonly KeyName[]): void {
    for (const name of names) {
      const expiresAt = this.#expiryOf(name);
      if (expiresAt > 0 && expiresAt !== this.#loadedTimes.get(textOf(name))) this.#timed.set(textOf(name), name);
    }
  }
  #expiryOf({ database, key }: KeyName): number {
    const { keyspace } = this.#parts.engine.dataset(database);
    return keyspace.peek(encodeLatin1(key)) === 0 ? 0 : keyspace.expiresAt;
  }
  /**
   * A time that the run has set can pass before the writes reach their owner, and would then delete its key in the
   * middle of them. So such a key gets its time last, or its whole value if the run has replaced that anyway.
   */
  get writes(): readonly ScratchWrite[] {
    if (this.#timed.size === 0) return this.#writes;
    const idOf = ({ database, keys }: ScratchWrite) => textOf({ database, key: keys[0]! });
    const replaced = new Set(this.#writes.filter(({ kind }) => kind === EffectKind.Overwrite).map(idOf));
    const kept = this.#writes.filter((write) =>
      !this.#timed.has(idOf(write)) || (!replaced.has(idOf(write)) && write.kind !== EffectKind.Expiry)
    );
    return kept.concat([...this.#timed.values()].map((name) => {
      if (replaced.has(textOf(name))) return copyOf(this.#parts.engine.dataset(name.database), encodeLatin1(name.key));
      const expiresAt = this.#expiryOf(name);
      return expiresAt === 0 ? overwrite(name, "PERSIST") : overwrite(name, "PEXPIREAT", String(expiresAt));
    }));
  }
}

/** True if the key that a write stores is also one of its sources. */
function addsToDestination(write: Request): boolean {
  const { name } = write.command;
  const [first, ...others] = keysOf(write).map(textOf);
  return name === "pfmerge" || ((name === "bitop" || name.endsWith("store")) && others.includes(first!));
}

function bytesOf(words: Words): Uint8Array[] {
  return words.map((word) => encodeLatin1(String(word)));
}
