/**
 * Finds the effects of the scripts that a Redis server runs: their code doesn't show what they change. There is one
 * recorder for each server.
 *
 *     Recorded    send recordedForm(write), then any read     both replies have arrived: readRecorded
 *     Watched     watchCommand                                the server has accepted it
 *                 write, unwatchCommand                       both replies have arrived: takeWatched, and copy these keys
 */
import type { KeyName } from "../../../core/effects/effect.ts";
import { EffectList } from "../../../core/effects/effect_list.ts";
import { LOCKS_DATABASE } from "../../../core/effects/locks.ts";
import { ByteWriter, decode, decodeLatin1, encode, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { Deque } from "../../../core/lib/deque.ts";
import { LARGE_BYTES } from "../../../core/lib/large_buffers.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { Access, Request } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { commandsOf, keysOf, wordsOf } from "../commands/parsed_commands.ts";
import { isScript } from "../effects/effects.ts";
import type { LoggedEffects } from "../effects/logged_effects.ts";
import { asFunctionError } from "../effects/lua/function_script.ts";
import { Packed, PackedReader } from "../effects/message_pack.ts";
import { Needs, ScriptRun } from "../effects/needs.ts";
import { type RecordedScript, ScriptWriter, UNRECORDED } from "../effects/recorded_script.ts";
import { hasValidKeys, type Script } from "../effects/scripts.ts";
import { recorders } from "../commands/index_commands.ts";
import { commandOf, resolvedRequest } from "../wire/build_request.ts";
import { hasCaller } from "../wire/caller_codec.ts";
import { CommandWriter } from "../wire/command_writer.ts";
import { otherDatabaseOf } from "../wire/databases.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { isError } from "../wire/reply_parser.ts";
import { FIRST_COMMAND, hasCommand, numberAt, readCommand } from "../wire/transaction_codec.ts";
import { readUndone } from "../wire/try_codec.ts";
import { canRunAsScript, scriptsOf } from "./function_scripts.ts";

/** Maximum number of recorded forms loaded into the server, which never evicts them. The rest are sent as text. */
const LOADED_MAX = 1_000;
/** Where redis.call has raised an error: `user_script:5: ` */
const PLACE = /:(\d+): $/;
/** The end of an error: `script: 5332031c..., on @user_script:5.` */
const LINE = /(on @user_script:)(\d+)(?=\.\r\n$)/;

const GROUP_WRITE = /\bx(n?ack|ackdel|group|readgroup|(auto)?claim|setid)\b/i;
const HASH = /(?<=script: )[0-9a-f]{40}(?=, on @)/g;

/** Sends a command ahead of the script, and returns its reply. */
type Ask = (command: Uint8Array) => Promise<Reply>;

/** A write that the server runs in its recorded form. */
interface Running {
  readonly write: Request;
  /** When the write runs, wall clock ms. */
  readonly now: number;
  /** True if the script was sent as EVALSHA. */
  readonly isByHash: boolean;
}
/** The messages of a script, oldest first: each is `bytes[start, end)` in `#messages`. */
interface Message {
  readonly run: number;
  readonly start: number;
  readonly end: number;
}

export class RedisScriptRecorder {
  readonly watchCommand = commandOf("CLIENT", "TRACKING", "ON", "BCAST");
  readonly unwatchCommand = commandOf("CLIENT", "TRACKING", "OFF");
  /**
   * Lifts the server's output buffer limit for subscribers. Scripts can publish many messages, and other replies on the
   * same connection can be large: the server would close the connection.
   */
  readonly limitCommand = commandOf("CONFIG", "SET", "client-output-buffer-limit", "pubsub 0 0 0");
  /**
   * Valkey 9.1 sends large strings without copying them. If such a string is a script's message to its own connection,
   * it overtakes the head of that message, and the connection is out of step.
   */
  readonly copyCommand = commandOf(
    "CONFIG",
    "SET",
    ...[
      "min-string-size-avoid-copy-reply",
      "min-string-size-avoid-copy-reply-threaded",
      "min-io-threads-avoid-copy-reply",
    ]
      .flatMap((name) => [name, "0"]),
  );
  /** Fails if scripts may not publish in their channel. To be sent before `subscribeCommand`. */
  readonly publishCommand: Uint8Array;
  readonly subscribeCommand: Uint8Array;
  readonly #channel: string;
  readonly #databases: number;
  readonly #table: CommandTable;
  readonly #effects: LoggedEffects;
  #writer: ScriptWriter;
  #recorded = new WeakMap<Script, RecordedScript>();
  /** The scripts that substitute for functions, by library and function name. */
  #functions = new WeakMap<Script, ReadonlyMap<string, Script>>();
  /** The hashes of the scripts that were also loaded into the server in their original form. */
  readonly #originals = new Set<string>();
  #canPublish = true;
  /** Recorded forms that were sent as text. */
  readonly #sent = new WeakSet<RecordedScript>();
  /** The hashes of the recorded forms sent with SCRIPT LOAD. A value is true once the server has accepted the form. */
  #loaded = new Map<string, boolean>();
  readonly #running = new Deque<Running>();
  /** The effects of the oldest running write so far. There can be many, so each message is decoded on arrival. */
  readonly #found = new EffectList();
  /** The database that the running script has selected. */
  #database = 0;
  /** Where `redis.call` has raised its last error. */
  #line = 0;
  /** The buffered messages of the scripts in a transaction. */
  readonly #messages = new ByteWriter();
  #index: Message[] = [];
  /** Names of keys that have changed, in latin-1. */
  #changed = new Set<string>();
  #wasFlushed = false;
  readonly #out: CommandWriter;
  readonly #command: CommandWriter;
  readonly #part: Request;
  readonly #cursor = new ReplyCursor();
  readonly #packed = new PackedReader();
  readonly #partReply = new ByteWriter(64);
  readonly #partState = new ByteWriter(64);
  readonly #reply = new Reply();

  /**
   * `channel`: the shard channel in which scripts publish, and that the link is subscribed to. They can use the first
   * `databases` of the server.
   */
  constructor(table: CommandTable, effects: LoggedEffects, channel: string, databases: number) {
    this.#databases = databases;
    this.#table = table;
    this.#effects = effects;
    this.#channel = channel;
    this.publishCommand = commandOf("SPUBLISH", channel, "");
    this.subscribeCommand = commandOf("SSUBSCRIBE", channel);
    this.#writer = new ScriptWriter(table, effects, channel, databases);
    this.#out = new CommandWriter(table);
    this.#command = new CommandWriter(table);
    this.#part = new Request(table.unknown);
  }

  get canPublish(): boolean {
    return this.#canPublish;
  }
  /** Resets the recorder for a new connection. Unless `canPublish`, scripts return their messages in the reply. */
  connected(canPublish: boolean): void {
    this.#canPublish = canPublish;
    this.#writer = new ScriptWriter(
      this.#table,
      this.#effects,
      canPublish ? this.#channel : undefined,
      this.#databases,
    );
    this.#recorded = new WeakMap();
    this.#functions = new WeakMap();
    this.#originals.clear();
    this.#loaded = new Map();
    this.#running.clear();
    this.#clear();
    this.#changed = new Set();
    this.#wasFlushed = false;
  }
  /** Records the code that a request loads (SCRIPT LOAD), or removes. */
  learn(request: Request): void {
    this.#effects.learn(request);
    const { name, access } = request.command;
    if (name.startsWith("function|") && access === Access.Write) this.#functions = new WeakMap();
    if (name !== "script|flush") return;
    this.#loaded = new Map();
    this.#originals.clear();
  }
  #clear(): void {
    this.#found.clear();
    this.#line = 0;
    this.#database = this.#running.at(0)?.write.database ?? 0;
    this.#messages.clear();
    this.#index = [];
  }

  /** Returns true if the message of the server, which is borrowed, was for this recorder. */
  onMessage(message: Reply): boolean {
    const cursor = this.#cursor.begin(message);
    const { count } = cursor;
    const kind = cursor.next().latin1;
    if (kind === "smessage" && count === 3) {
      this.#takeMessage(cursor.next().next());
      return true;
    }
    if (kind !== "invalidate") return false;
    if (cursor.next().isNull) this.#wasFlushed = true;
    for (let left = cursor.count; left > 0; left--) this.#changed.add(cursor.next().latin1);
    return true;
  }

  #takeMessage({ bytes, start, end }: ReplyCursor): void {
    const running = this.#running.at(0);
    // An empty message comes from `publishCommand`.
    if (running === undefined || start === end) return;
    const run = this.#packed.begin(bytes, start, end);
    run.next();
    if (running.write.command !== this.#table.transaction) return this.#readMessage(run, running, this.#found);
    const messages = this.#messages;
    const offset = messages.length;
    messages.copy(bytes, run.offset, end);
    const number = parseInt(run.text);
    this.#index.push({ run: number, start: offset, end: messages.length });
  }

  /** True if the write has a script whose permissions only the embedded engine can check. */
  hasCaller(write: Request): boolean {
    return hasCommand(this.#table, write, this.#part, hasCaller);
  }
  /** True if the write has a script that names a command for search indexes, whose change the cluster wouldn't record. */
  definesIndexes(write: Request): boolean {
    const defines = (command: Request) =>
      isScript(command) &&
      this.#effects.scriptOf(command)?.facts.commands.some(({ name }) =>
          name.startsWith("ft.") && recorders.has(name)
        ) === true;
    return this.#table.hasModules && this.#table.find("ft._list") !== undefined &&
      hasCommand(this.#table, write, this.#part, defines);
  }
  runOf(write: Request): ScriptRun {
    if (write.command !== this.#table.transaction) return this.#runOfCommand(write, write);
    let run: ScriptRun = ScriptRun.Plain;
    let needsState = false;
    for (let arg = FIRST_COMMAND; arg < write.argCount;) {
      arg = readCommand(this.#table, write, arg, this.#part);
      run = Math.max(run, this.#runOfCommand(this.#part, write)) as ScriptRun;
      if (isScript(this.#part) || this.#effects.needsOf(this.#part) !== Needs.State) continue;
      needsState ||= this.#effects.needsQuery(this.#part) || !this.#usesMergedKey(write);
    }
    // Fall back to watching if another command's effects depend on more than its reply.
    return run === ScriptRun.Recorded && needsState ? ScriptRun.Watched : run;
  }
  /** `write` is the command, or its transaction. */
  #runOfCommand(command: Request, write: Request): ScriptRun {
    if (!isScript(command) || !hasValidKeys(command)) return ScriptRun.Plain;
    const script = this.#scriptOf(command);
    if (script?.facts.isSimple && !script.facts.writes) return ScriptRun.Plain;
    if (script === undefined || script.facts.keys === "hidden") return ScriptRun.Watched;
    const isFunction = command.command.name === "fcall";
    return isFunction && !canRunAsScript(script, this.#usesMergedKey(write), this.#databases)
      ? ScriptRun.Watched
      : ScriptRun.Recorded;
  }
  #usesMergedKey(write: Request): boolean {
    return this.#effects.merged?.usesMergedKey(write) === true;
  }
  /** For a write that has to be watched: true if the whole values of merged keys may be logged for it. */
  mayOverwriteMerged(write: Request): boolean {
    const onlyReads = isScript(write) && this.#effects.scriptOf(write)?.facts.writes === false;
    // A part of a cross-shard transaction can't be refused by itself.
    return !onlyReads && write.database !== LOCKS_DATABASE && this.#usesMergedKey(write);
  }
  /** For a write that has to be watched: true if one of its scripts may name the reserved database. */
  mayLeaveDatabases(write: Request): boolean {
    const mayLeave = (command: Request) =>
      isScript(command) && (this.#effects.scriptOf(command)?.facts.lastDatabase ?? 0) >= this.#databases;
    return hasCommand(this.#table, write, this.#part, mayLeave);
  }
  /** Returns the write's script. For FCALL, that is the script that substitutes for the function. */
  #scriptOf(write: Request): Script | undefined {
    const script = this.#effects.scriptOf(write);
    if (write.command.name !== "fcall") return script;
    return script && this.#functions.get(script)?.get(decodeLatin1(write.arg(1)));
  }
  /** A library that the write calls, that can run as a script, and that `checkLibrary` hasn't seen. */
  findUnchecked(write: Request): Script | undefined {
    let library: Script | undefined;
    const isUnchecked = (command: Request) => {
      library = command.command.name === "fcall" ? this.#effects.scriptOf(command) : undefined;
      return library !== undefined && !this.#functions.has(library) &&
        canRunAsScript(library, this.#effects.merged !== undefined, this.#databases);
    };
    return hasCommand(this.#table, write, this.#part, isUnchecked) ? library : undefined;
  }
  /** Creates the substitute scripts for a library, from the reply to `librariesQuery`. */
  checkLibrary(library: Script, reply: Reply): void {
    this.#functions.set(library, scriptsOf(library, reply));
  }
  /** The `ScriptFacts.queries` of the scripts in a write; undefined if they may need any. */
  queriesOf(write: Request): readonly string[] | undefined {
    if (this.mayUseAnyKey(write)) return undefined;
    const queries: string[] = [];
    hasCommand(this.#table, write, this.#part, (command) => {
      if (isScript(command)) queries.push(...this.#effects.scriptOf(command)!.facts.queries);
      return false;
    });
    return queries;
  }
  /** True if a script in the write may change keys that it doesn't declare. */
  mayUseAnyKey(write: Request): boolean {
    return hasCommand(this.#table, write, this.#part, this.#mayUseAnyKey);
  }
  readonly #mayUseAnyKey = (command: Request) =>
    isScript(command) && this.#effects.scriptOf(command)?.facts.isSimple !== true;

  // ---- Recorded scripts
  /**
   * Returns the request to send, valid until the next call. `write` owns its bytes, and runs at `now`, wall clock ms.
   * Either `readRecorded` or `failed` must follow, in the order of these calls.
   */
  recordedForm(write: Request, now: number, ask: Ask): Request {
    const isTransaction = write.command === this.#table.transaction;
    // Transactions use EVAL: if EVALSHA failed with NOSCRIPT, the server would still run the other commands.
    const isByHash = !isTransaction && this.#isLoaded(this.#recordedOf(write), ask);
    if (write.command.name === "eval") this.#loadOriginal(this.#scriptOf(write)!, ask);
    this.#running.push({ write, now, isByHash });
    if (this.#running.length === 1) this.#database = write.database;
    const out = this.#out.clear();
    if (!isTransaction) {
      this.#writeRecorded(write, write, 0, isByHash, out);
      return out.finish(write);
    }
    for (const [run, part] of commandsOf(write, this.#table).entries()) {
      if (isScript(part) && hasValidKeys(part)) this.#writeRecorded(part, write, run, false, out);
      else out.copy(part);
    }
    return out.finish(write, true);
  }
  /**
   * Redis 7.4 and Valkey evict the scripts of EVAL, but not those of SCRIPT LOAD. So a script is loaded when it runs
   * for the second time, and only then named by its hash.
   */
  #isLoaded(recorded: RecordedScript, ask: Ask): boolean {
    const { hash, loadedText } = recorded;
    const loaded = this.#loaded;
    const isLoaded = loaded.get(hash);
    if (isLoaded !== undefined) return isLoaded;
    if (this.#sent.has(recorded) && loaded.size < LOADED_MAX) {
      loaded.set(hash, false);
      ask(commandOf("SCRIPT", "LOAD", loadedText)).then(
        ({ kind }) => loaded.set(hash, kind !== ReplyKind.Error),
        () => loaded.delete(hash),
      );
    }
    this.#sent.add(recorded);
    return false;
  }
  /** After EVAL, clients expect SCRIPT EXISTS and EVALSHA_RO to find the script. */
  #loadOriginal({ hash, text }: Script, ask: Ask): void {
    if (this.#originals.has(hash) || this.#originals.size >= LOADED_MAX) return;
    this.#originals.add(hash);
    ask(commandOf("SCRIPT", "LOAD", text)).catch(() => this.#originals.delete(hash));
  }
  /** `write` is the script, or its transaction. */
  #writeRecorded(script: Request, write: Request, run: number, isByHash: boolean, out: CommandWriter): void {
    const { text, hash } = this.#recordedOf(script);
    out.begin(isByHash ? "EVALSHA" : "EVAL");
    if (isByHash) out.text(hash);
    else out.bytes(text);
    out.copyArgs(script, 2);
    const marks = this.#effects.merged?.marksOf(script, write);
    const large = script.end - script.start < LARGE_BYTES ? undefined : largeArguments(script);
    if (marks === undefined && large === undefined) out.number(run);
    else out.text([run, ...large ?? []].join(":") + (marks === undefined ? "" : `!${marks}`));
  }
  #recordedOf(write: Request): RecordedScript {
    const script = this.#scriptOf(write)!;
    let recorded = this.#recorded.get(script);
    if (recorded === undefined || !this.#writer.isCurrent(recorded)) {
      this.#recorded.set(script, recorded = this.#writer.write(script));
    }
    return recorded;
  }

  failed(): void {
    this.#running.shift();
    this.#clear();
  }
  /** Returns the error of a script in the oldest write that has changed something, and couldn't report it. */
  findUnrecorded(reply: Reply): string | undefined {
    const cursor = this.#cursor.begin(reply);
    const isTransaction = this.#running.at(0)!.write.command === this.#table.transaction;
    for (let left = isTransaction ? cursor.count : 1; left > 0; left--) {
      if (isTransaction) cursor.next();
      if (cursor.isError && cursor.text.includes(UNRECORDED)) return cursor.text;
      if (isTransaction) cursor.skip();
    }
    return undefined;
  }
  /**
   * Adds the effects of the oldest write, and returns its reply as the client gets it. Returns undefined if the server
   * has forgotten the recorded form, and has run nothing.
   */
  readRecorded(sent: Reply, out: EffectList): Reply | undefined {
    const running = this.#running.at(0)!;
    const { write, isByHash } = running;
    const reply = this.#canPublish ? sent : this.#takeReturned(write, sent);
    const { kind } = reply;
    // A script can return such an error itself.
    const isForgotten = isByHash && this.#found.isEmpty && sent.kind === ReplyKind.Error &&
      decode(sent.bytes, sent.start, sent.end).startsWith("-NOSCRIPT No matching script");
    if (isForgotten) this.#loaded = new Map();
    let own: Reply | undefined = reply;
    if (this.wasUndone(write, reply)) this.#clear();
    if (write.command === this.#table.transaction) {
      if (kind !== ReplyKind.Error) own = this.#addParts(running, reply, out);
    } else if (isForgotten) own = undefined;
    else {
      this.#found.copyTo(out.out);
      if (!this.#found.isEmpty) out.added();
      if (kind === ReplyKind.Error) own = this.#explain(write, reply, this.#line);
    }
    this.failed();
    return own;
  }
  /** True if the write is a guard that has taken back its changes. Nothing of it is logged. */
  wasUndone(write: Request, reply: Reply): boolean {
    const isSingle = write.command === this.#table.transaction && this.#cursor.begin(reply).count === 1;
    const start = isSingle ? this.#cursor.offset : reply.start;
    if (!isError(reply.bytes, start)) return false;
    const isGuard = (command: Request) => isScript(command) && this.#effects.scriptOf(command)?.facts.isGuard === true;
    return readUndone(Reply.of(reply.bytes.subarray(start, reply.end), ReplyKind.Error)) !== undefined &&
      hasCommand(this.#table, write, this.#part, isGuard);
  }
  /** Takes the messages out of the reply of scripts that return them. */
  #takeReturned(write: Request, reply: Reply): Reply {
    const cursor = new ReplyCursor().begin(reply);
    // Nothing has run.
    if (cursor.count < 0) return reply;
    const out = new ByteWriter();
    const copyFrom = (start: number) => {
      cursor.skip();
      out.copy(reply.bytes, start, cursor.offset);
    };
    const takeScript = () => {
      const hasResult = cursor.count > 1;
      for (let left = cursor.next().count; left > 0; left--) this.#takeMessage(cursor.next());
      if (!hasResult) return out.ascii("_\r\n");
      const { offset } = cursor;
      cursor.next();
      copyFrom(offset);
    };
    if (write.command !== this.#table.transaction) takeScript();
    else {
      out.ascii(`*${cursor.count}\r\n`);
      for (let arg = FIRST_COMMAND; arg < write.argCount;) {
        arg = readCommand(this.#table, write, arg, this.#part);
        const { offset } = cursor;
        if (!cursor.next().isError && isScript(this.#part)) takeScript();
        else copyFrom(offset);
      }
    }
    return new Reply().set(out.bytes, 0, out.length, isError(out.bytes, 0) ? ReplyKind.Error : ReplyKind.Value);
  }
  /** Adds the effects of a transaction's commands, and returns its reply as the client gets it. */
  #addParts({ write: transaction, now }: Running, reply: Reply, out: EffectList): Reply {
    const replies = new ReplyCursor().begin(reply);
    // A watched key has changed.
    if (replies.count < 0) return reply;
    const explained: Uint8Array[] = [];
    let copied = reply.start;
    const part = new Request(this.#table.unknown);
    let { database } = transaction;
    let run = 0;
    for (let arg = FIRST_COMMAND; arg < transaction.argCount; run++) {
      arg = readCommand(this.#table, transaction, arg, part);
      part.database = database;
      const { offset: start } = replies;
      const { isError } = replies.next();
      replies.skip();
      const own = this.#reply.set(reply.bytes, start, replies.offset, isError ? ReplyKind.Error : ReplyKind.Value);
      if (part.command.name === "select") {
        if (!isError) database = numberAt(part, 1);
      } else if (!isScript(part)) {
        this.#effects.addEffects(part, now, own, undefined, out);
      } else {
        this.#database = database;
        this.#line = 0;
        for (const message of this.#index) {
          if (message.run !== run) continue;
          const packed = this.#packed.begin(this.#messages.bytes, message.start, message.end);
          this.#readMessage(packed, { write: part, now }, out);
        }
        if (!isError) continue;
        const error = this.#explain(part, Reply.of(reply.bytes.subarray(start, replies.offset)), this.#line);
        explained.push(reply.bytes.subarray(copied, start), error.copyBytes());
        copied = replies.offset;
      }
    }
    if (explained.length === 0) return reply;
    const whole = new ByteWriter();
    for (const bytes of explained) whole.copy(bytes);
    whole.copy(reply.bytes, copied, reply.end);
    return Reply.of(whole);
  }

  /** Adds the effects of a command that a script has called. */
  #readMessage(packed: PackedReader, { write: script, now }: Omit<Running, "isByHash">, out: EffectList): void {
    const command = this.#command;
    const reply = this.#partReply;
    reply.clear();
    packed.copyReply(reply);
    if (packed.isAtEnd) {
      this.#line = Number(PLACE.exec(packed.text)?.[1] ?? 0);
      return;
    }
    command.clear();
    // The arguments follow one by one, or as an array, followed by the state of the fields.
    let left = Infinity;
    if (packed.next() === Packed.Array) {
      left = packed.count;
      packed.next();
    }
    command.begin(packed.text);
    while (--left > 0 && !packed.isAtEnd) {
      const type = packed.next();
      if (type === Packed.Text) command.bytes(packed.bytes, packed.textStart, packed.textEnd);
      else if (type === Packed.Array) {
        packed.next();
        command.bytes(script.arg(lastKeyArg(script) + Number(packed.digits)));
      } else command.text(packed.digits);
    }
    const partState = this.#partState;
    partState.clear();
    if (!packed.isAtEnd) packed.copyReply(partState);
    const write = command.finish(script);
    write.database = this.#database;
    if (write.command.name === "select") return void (this.#database = numberAt(write, 1));
    const state = partState.length === 0 ? undefined : Reply.of(partState.bytes.subarray(0, partState.length));
    this.#effects.addEffects(write, now, this.#reply.set(reply.bytes, 0, reply.length, ReplyKind.Value), state, out);
  }
  /** Rewrites an error so that it has the original script's hash and line number. */
  #explain(write: Request, reply: Reply, line: number): Reply {
    const script = this.#scriptOf(write);
    // SCRIPT FLUSH was sent after the script.
    if (script === undefined) return reply;
    const { lastLine } = this.#recordedOf(write);
    const text = decodeLatin1(reply.bytes, reply.start, reply.end).replace(HASH, script.hash)
      .replace(
        LINE,
        (whole, before, at) => Number(at) > lastLine ? `${before}${line || script.facts.lineOfCall}` : whole,
      );
    const bytes = encodeLatin1(
      write.command.name === "fcall" ? asFunctionError(text, script.hash, decodeLatin1(write.arg(1))) : text,
    );
    return new Reply().set(bytes, 0, bytes.length, ReplyKind.Error);
  }

  // ---- Watched scripts
  /** True for EVALSHA of a script that this node hasn't seen. Clients then send its text. */
  isUnknownHash(write: Request): boolean {
    return write.command.name === "evalsha" && this.#effects.scriptOf(write) === undefined;
  }
  /** Returns the keys that the write has changed, and adds effects that come before their values. */
  takeWatched(write: Request, databases: number, out: EffectList): readonly KeyName[] {
    const used = this.#databasesOf(write, databases);
    const changed = this.#changed;
    if (this.#wasFlushed) {
      const command = this.#command;
      for (const database of used) {
        command.clear();
        command.begin("FLUSHDB");
        const flush = command.finish(write);
        flush.database = database;
        this.#effects.addEffects(flush, 0, Reply.of(encode("+OK\r\n")), undefined, out);
      }
    }
    this.#changed = new Set();
    this.#wasFlushed = false;
    return used.flatMap((database) => [...changed].map((key) => ({ database, key })));
  }
  /**
   * A server sends no invalidation when a consumer group changes. Returns a query for the type of each key whose groups
   * the write may have changed. That misses a key that a script neither declares nor gets with such a command's name.
   */
  findGroupKeys(write: Request, databases: number): { key: KeyName; query: Request }[] {
    const names = new Set<string>();
    const isNamed = (word: Uint8Array) => word.length < 12 && GROUP_WRITE.test(decodeLatin1(word));
    for (const command of commandsOf(write, this.#table)) {
      const words = wordsOf(command);
      const script = isScript(command) ? this.#effects.scriptOf(command) : undefined;
      const isInText = isScript(command) && (script === undefined || GROUP_WRITE.test(decodeLatin1(script.text)));
      if (isScript(command) && words.slice(2).some(isNamed)) {
        for (const word of words.slice(3)) names.add(decodeLatin1(word));
      } else if (isInText || isNamed(words[0]!)) { for (const { key } of keysOf(command)) names.add(key); }
    }
    return this.#databasesOf(write, databases).flatMap((database) =>
      [...names].map((key) => ({
        key: { database, key },
        query: Object.assign(resolvedRequest(this.#table, ["TYPE", encodeLatin1(key)]), { database }),
      }))
    );
  }
  /** Returns the databases that the write may have changed. Invalidation messages don't name the database. */
  #databasesOf(write: Request, databases: number): readonly number[] {
    const usesOthers = (command: Request) =>
      isScript(command)
        ? this.#effects.scriptOf(command)?.facts.selects !== false
        : command.command.name === "select" || otherDatabaseOf(command) !== undefined;
    if (!hasCommand(this.#table, write, this.#part, usesOthers)) return [write.database];
    return Array.from({ length: databases }, (_, database) => database);
  }
}

/** The argument of a script's request that precedes `ARGV[1]`. */
function lastKeyArg(script: Request): number {
  return 2 + numberAt(script, 2);
}
/** Returns indexes of `ARGV`. Reporting such a value would copy it several times inside the server. */
function largeArguments(script: Request): number[] {
  const last = lastKeyArg(script);
  const indexes: number[] = [];
  for (let arg = last + 1; arg < script.argCount; arg++) {
    if (script.argEnd(arg) - script.argStart(arg) >= LARGE_BYTES) indexes.push(arg - last);
  }
  return indexes;
}
