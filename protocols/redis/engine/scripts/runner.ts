/**
 * Runs scripts: gives them their keys and arguments, executes the commands that they call, and undoes those that take
 * too long. While a script runs, the node does nothing else, as in Redis.
 */
import { assert } from "../../../../core/lib/assert.ts";
import { ByteWriter, decode, decodeToZero, DOLLAR, STAR } from "../../../../core/lib/bytes.ts";
import { Access, type Command, Request } from "../../../../core/pipeline/request.ts";
import { CommandError, outOfMemory } from "../../../../core/storage/embedded/command_error.ts";
import { ReplyTooLarge } from "../../../../core/storage/embedded/reply_batch.ts";
import { denialText, markerOf, type ScriptDenial } from "../../acl/script_denials.ts";
import type { User } from "../../acl/user.ts";
import type { RedisCommand } from "../../commands/command_table.ts";
import type { ScriptFlag } from "../../effects/lua/flags.ts";
import type { Call } from "../../handlers/call.ts";
import { writeBulk, writeLine } from "../../wire/build_request.ts";
import type { Dialect } from "../../wire/dialect.ts";
import { type HostFunction, type Lua, LuaType } from "../lua/interpreter.ts";
import { LuaPanic } from "../lua/lua_module.ts";
import { logFunction, logLevels, redisLibrary, type ScriptHost } from "./redis_library.ts";
import { Sandbox } from "./sandbox.ts";
import { LuaValueWriter, MESSAGE_BYTES_MAX, pushError, raise, writeResult } from "./values.ts";

/** Redis never stops a script that has written, so a low `lua-time-limit` leaves it at least this many ms. */
export const WRITING_MS_MIN = 5000;
/** The time limit of FUNCTION LOAD, as in Redis. */
const LOADING_MS_MAX = 500;
/** Index of the first key in EVAL and FCALL. */
const FIRST_KEY = 3;
/** Instructions, and commands, between two checks of the clock. */
const INSTRUCTIONS = 100_000;
const COMMANDS = 16;
/** ACL LOG gets at most this many denials of one run, the last ones. */
const DENIALS_MAX = 128;
const needsMemory = "OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'";

export interface ScriptInvocation {
  /** The name in errors: the SHA-1 of a script, or the name of a function. */
  readonly name: string;
  /** The number of keys among the arguments of the command. The values follow them. */
  readonly keyCount: number;
  readonly isReadOnly: boolean;
  /** The script's flags; undefined if it has no shebang line. */
  readonly flags: ReadonlySet<ScriptFlag> | undefined;
}

export class ScriptRunner {
  readonly host: ScriptHost;
  readonly #whileLoading: Readonly<Record<string, HostFunction>>;
  #sandbox: Sandbox | undefined;
  #writer: LuaValueWriter | undefined;
  readonly #request: Request;
  readonly #arguments = new ByteWriter(256);
  readonly #numbers = new Lrand48();
  /** This field and the following ones describe the running script. */
  #isRunning = false;
  /** Undefined if the user is unrestricted. */
  #caller: User | undefined;
  readonly #denials: ScriptDenial[] = [];
  #isReadOnly = false;
  #allowsFullMemory = false;
  #hasWritten = false;
  #startedAt = 0;
  #checkedAt = 0;
  #commandCount = 0;
  /** The limit that it has exceeded, in ms. */
  #exceeded: number | undefined;
  /** One of its commands is running, so an exception comes from the engine and not from Lua. */
  #isInCommand = false;
  /** Chosen by redis.setresp: 0 or 1. */
  #replyFormat = 0;

  /** `whileLoading`: functions of `redis` that exist only while `load` runs. */
  constructor(host: ScriptHost, whileLoading: Readonly<Record<string, HostFunction>> = {}) {
    this.host = host;
    this.#whileLoading = whileLoading;
    this.#request = new Request(host.table.unknown);
  }

  get sandbox(): Sandbox {
    if (this.#sandbox !== undefined) return this.#sandbox;
    const log = logFunction(this.host);
    const { dialect, clock } = this.host;
    const versions = { ...dialect.constants, ...logLevels };
    const readClock: HostFunction = (lua) => {
      lua.pushNumber(clock.now() / 1000);
      return 1;
    };
    this.#sandbox = new Sandbox(
      {
        ...versions,
        ...redisLibrary,
        log,
        call: (lua) => this.#call(lua, true),
        pcall: (lua) => this.#call(lua, false),
        acl_check_cmd: (lua) => this.#checkPermission(lua),
        setresp: (lua) => this.#setFormat(lua),
      },
      { ...versions, log, ...this.#whileLoading },
      { random: (lua) => this.#numbers.random(lua), randomseed: (lua) => this.#numbers.seed(lua) },
      {
        names: dialect.hasServer ? ["redis", "server"] : ["redis"],
        os: dialect.hasClock ? { clock: readClock } : undefined,
        marksArrays: dialect.marksJsonArrays,
      },
    );
    this.#writer = new LuaValueWriter(this.#sandbox.lua, this.host.formatNumber);
    return this.#sandbox;
  }
  /** Forgets all functions. */
  reset(): void {
    assert(!this.#isRunning, "no command of a script resets the scripts");
    this.#sandbox = undefined;
  }
  /** The memory of the interpreter; 0 until it is needed. */
  get usedBytes(): number {
    return this.#sandbox?.lua.usedBytes ?? 0;
  }

  /** Compiles code. Throws a CommandError if it is invalid. Returns a reference to the function. */
  compile(code: Uint8Array, name: string, problem: string): number {
    const { lua } = this.sandbox;
    try {
      if (lua.load(code, name)) return lua.reference();
      const text = lua.toText(-1);
      lua.pop();
      throw new CommandError(`ERR ${problem}: ${text}`);
    } catch (error) {
      throw error instanceof CommandError ? error : new CommandError(`ERR ${problem}: ${this.#crash(lua, error)}`);
    } finally {
      if (lua.hasRunOutOfMemory) this.#sandbox = undefined;
    }
  }
  /**
   * Discards the interpreter, which an exception has interrupted. Returns the cause as a text if it lies in the script.
   * Otherwise it is an internal error, and is thrown again.
   */
  #crash(lua: Lua, error: unknown): string {
    const isInternal = this.#isInCommand;
    this.#sandbox = undefined;
    this.#isInCommand = false;
    if (isInternal) throw error;
    if (error instanceof RangeError && error.message.includes("call stack")) return "stack overflow";
    if (error instanceof LuaPanic && lua.hasRunOutOfMemory) return "not enough memory";
    if (error instanceof WebAssembly.RuntimeError) return `the interpreter has crashed: ${error.message}`;
    throw error;
  }

  /**
   * Calls a function, and replies with its result. `hasGlobals`: it gets KEYS and ARGV as global variables, as scripts
   * do; otherwise as its two arguments.
   */
  run(reference: number, call: Call, execution: ScriptInvocation, hasGlobals: boolean): void {
    const { name, keyCount, isReadOnly, flags } = execution;
    this.#allowsFullMemory = flags?.has("allow-oom") === true;
    if (flags !== undefined && !this.#allowsFullMemory && !isReadOnly && this.host.isMemoryFull()) {
      throw new CommandError(needsMemory);
    }
    const { sandbox } = this;
    const { lua } = sandbox;
    this.#caller = this.host.callers.of(call.request);
    const bottom = lua.top;
    this.#isReadOnly = isReadOnly;
    this.#replyFormat = 0;
    const seed = this.host.nextSeed();
    if (seed !== undefined) this.#numbers.begin(seed);
    this.#request.database = call.dataset.number;
    const { expiry } = call.dataset;
    const { undo } = this.host;
    const savepoint = undo.open();
    try {
      sandbox.setRestricted(this.#caller !== undefined);
      sandbox.pushHandler();
      lua.pushReference(reference);
      pushArguments(lua, call, FIRST_KEY, FIRST_KEY + keyCount);
      if (hasGlobals) sandbox.setGlobal("KEYS");
      pushArguments(lua, call, FIRST_KEY + keyCount, call.argCount);
      if (hasGlobals) sandbox.setGlobal("ARGV");
      const succeeded = expiry.stopDuring(() => this.#limited(lua, () => lua.call(hasGlobals ? 0 : 2, 1, bottom + 1)));
      if (this.#exceeded !== undefined) {
        call.out.error(this.#undo(savepoint, `it took longer than lua-time-limit, ${this.#exceeded} ms`));
      } else if (succeeded) writeResult(lua, call.out, this.#replyFormat);
      else call.out.error(this.#withDenial(describeError(lua, name, this.host.dialect)));
    } catch (error) {
      if (error instanceof CommandError && !this.#isInCommand) throw error;
      if (error instanceof ReplyTooLarge) throw new CommandError(this.#undo(savepoint, error.message));
      throw new CommandError(this.#undo(savepoint, this.#crash(lua, error)));
    } finally {
      while (this.#denials.length > 0) this.host.onCaughtDenial(this.#denials.shift()!);
      undo.close();
      this.#cleanUp(sandbox, bottom);
    }
  }
  /** Undoes a script that was stopped, and returns its error. */
  #undo(savepoint: number, cause: string): string {
    const isAbsent = this.host.undo.rollBack(savepoint) || !this.#hasWritten;
    return `ERR Script stopped: ${cause}; ${isAbsent ? "it has changed nothing" : "its writes could not be undone"}`;
  }
  /** Prepares the interpreter for the next script. If it has run out of memory, it is replaced, which frees it all. */
  #cleanUp(sandbox: Sandbox, bottom: number): void {
    if (sandbox.lua.hasRunOutOfMemory) this.#sandbox = undefined;
    if (this.#sandbox !== sandbox) return;
    try {
      sandbox.lua.top = bottom;
      sandbox.cleanUp();
    } catch (error) {
      // The collector allocates memory too.
      this.#crash(sandbox.lua, error);
    }
  }
  /** Marks the error of a script if its last denial has ended it. */
  #withDenial(error: string): string {
    const last = this.#denials.at(-1);
    return last !== undefined && error.includes(denialText(last, last.username, this.host.dialect))
      ? error + markerOf(this.#denials.pop()!)
      : error;
  }

  /** Runs the code of a library, which registers its functions. Throws a CommandError if it fails. */
  load(reference: number): void {
    const { sandbox } = this;
    const { lua } = sandbox;
    const bottom = lua.top;
    let problem: string | undefined;
    try {
      sandbox.setLoading(true);
      lua.pushReference(reference);
      const succeeded = this.#limited(lua, () => lua.call(0, 0), LOADING_MS_MAX);
      sandbox.setLoading(false);
      lua.release(reference);
      if (!succeeded) problem = this.#exceeded === undefined ? textOf(lua) : "ERR FUNCTION LOAD timeout";
    } catch (error) {
      problem = `ERR ${this.#crash(lua, error)}`;
    }
    this.#cleanUp(sandbox, bottom);
    // The functions that it has registered were lost with the interpreter.
    if (this.#sandbox !== sandbox) problem ??= "ERR not enough memory";
    if (problem !== undefined) throw new CommandError(`ERR Error registering functions: ${problem}`);
  }

  /** Calls `run` under the time limit. `limitMs` replaces `lua-time-limit`. */
  #limited(lua: Lua, run: () => boolean, limitMs?: number): boolean {
    this.#isRunning = true;
    this.#hasWritten = false;
    this.#exceeded = undefined;
    this.#startedAt = this.#checkedAt = this.host.clock.now();
    lua.setInterrupt(INSTRUCTIONS, () => this.#checkTime(lua, limitMs));
    try {
      const succeeded = run();
      lua.setInterrupt(0, undefined);
      return succeeded;
    } finally {
      this.#isRunning = false;
    }
  }
  #checkTime(lua: Lua, limitMs = this.#limitMs): void {
    this.#checkedAt = this.host.clock.now();
    if (this.#checkedAt - this.#startedAt > limitMs) this.#exceeded = limitMs;
    if (this.#isStopped) this.#stop(lua);
  }
  /** A script whose writes can't be undone runs to its end, as in Redis. If it has none, the watchdog ends the node. */
  get #limitMs(): number {
    if (!this.#hasWritten) return this.host.timeMax();
    return this.host.undo.canRollBack() ? Math.max(this.host.timeMax(), WRITING_MS_MIN) : Infinity;
  }
  get #isStopped(): boolean {
    return this.#exceeded !== undefined || this.host.isStopped(this.#checkedAt);
  }
  /**
   * Raises an error now and at every line of this coroutine, so that the script can't catch it and continue. The
   * handler of an `xpcall` must not run either: within an interrupt, nothing could stop it.
   */
  #stop(lua: Lua): void {
    lua.setInterrupt(0, () => this.#stop(lua));
    lua.abort();
  }

  // ---- Commands of a script
  #call(lua: Lua, raises: boolean): number {
    const problem = this.#readRequest(lua) ?? this.#check();
    const request = this.#request;
    const error = problem === undefined ? this.#refusalOf(request.command) : `ERR ${problem}`;
    if (error !== undefined) {
      pushError(lua, error);
      return raises ? lua.raise() : 1;
    }
    if (++this.#commandCount % COMMANDS === 0 || this.#exceeded !== undefined) this.#checkTime(lua);
    if (request.command.access === Access.Write) this.#hasWritten = true;
    const writer = this.#writer!;
    writer.begin(this.#replyFormat);
    this.#isInCommand = true;
    this.host.execute(request, writer);
    this.#isInCommand = false;
    writer.end();
    if (this.#isStopped) this.#stop(lua);
    return raises && writer.isError ? lua.raise() : 1;
  }
  /** Reads the arguments of redis.call, and removes them from the stack. Returns what is wrong with them. */
  #readRequest(lua: Lua): string | undefined {
    const count = lua.top;
    if (!this.#isRunning) return "redis.call/pcall can only be called inside a script invocation";
    if (count === 0) return "Please specify at least one argument for this redis lib call";
    const request = this.#request;
    const out = this.#arguments;
    // A whole frame, because the message of a PUBLISH is forwarded.
    out.reset();
    writeLine(STAR, count, out);
    for (let index = 1; index <= count; index++) {
      const type = lua.typeOf(index);
      if (type !== LuaType.Number && type !== LuaType.String) {
        return "Lua redis lib command arguments must be strings or integers";
      }
      const offset = type === LuaType.Number
        ? writeText(this.#formatArgument(lua.toNumber(index)), out)
        : writeString(lua, index, out);
      if (out.length > MESSAGE_BYTES_MAX) return `the command is larger than ${MESSAGE_BYTES_MAX} bytes`;
      request.setArg(index - 1, offset, out.length - "\r\n".length);
    }
    lua.top = 0;
    request.bytes = out.bytes;
    request.end = out.length;
    request.argCount = count;
    this.host.table.resolve(request);
    return undefined;
  }
  #formatArgument(value: number): string {
    return value === 0 && this.host.dialect.hasShortestDoubles ? "0" : this.host.formatNumber(value);
  }
  #check(): string | undefined {
    const { table, dialect } = this.host;
    const { command } = this.#request;
    const isAllowed = dialect.allowsBlockingInScripts && (command.byPrimary === "block" || command.name === "wait");
    if (!dialect.allowsBlockOptionInScripts && command.byPrimary === "block" && command.name.startsWith("xread")) {
      return `${decodeToZero(this.#request.arg(0))} command is not allowed with BLOCK option from scripts`;
    }
    const subject = dialect.hasValkeyErrors ? "command" : "Redis command";
    if (command === table.wrongArity) return `Wrong number of args calling ${subject} from script`;
    if (command.isPlaceholder === true) return `Unknown ${subject} called from script`;
    if (command.isDeniedInScripts === true && !isAllowed && !this.host.allowsDenied()) {
      return `This ${dialect.hasValkeyErrors ? "Valkey" : "Redis"} command is not allowed from script`;
    }
    const denial = this.#caller?.check(this.#request);
    if (denial !== undefined) {
      const { reason, object } = denial;
      if (reason !== "pattern") this.#denials.push({ reason, object, username: this.#caller!.name });
      if (this.#denials.length > DENIALS_MAX) this.#denials.shift();
      return denialText(denial, this.#caller!.name, dialect);
    }
    if (this.#isReadOnly && (command.access === Access.Write || (command as RedisCommand).row.mayReplicate)) {
      return "Write commands are not allowed from read-only scripts.";
    }
    return undefined;
  }
  /** The error for a command that adds data while memory or disk is full. A script that has written may finish. */
  #refusalOf(command: Command): string | undefined {
    if (command.denyOom !== true || this.#hasWritten) return undefined;
    return this.host.diskRefusal() ?? (!this.#allowsFullMemory && this.host.isMemoryFull() ? outOfMemory : undefined);
  }
  /** `redis.acl_check_cmd`. As in Redis, it ignores the patterns of SORT. */
  #checkPermission(lua: Lua): number {
    const problem = this.#readRequest(lua);
    if (problem !== undefined) raise(lua, problem);
    const request = this.#request;
    if (request.command === this.host.table.wrongArity && this.host.dialect.hasLatestErrors) {
      raise(lua, "Wrong number of args for redis.acl_check_cmd()");
    }
    request.command = this.host.table.commandNamedBy(request) ??
      raise(lua, "Invalid command passed to redis.acl_check_cmd()");
    const denial = this.#caller?.check(request);
    lua.pushBoolean(denial === undefined || denial.reason === "pattern");
    return 1;
  }
  #setFormat(lua: Lua): number {
    if (lua.top !== 1) raise(lua, "redis.setresp() requires one argument.");
    const version = lua.toNumber(1);
    if (version !== 2 && version !== 3) raise(lua, "RESP version must be 2 or 3.");
    this.#replyFormat = version - 2;
    return 0;
  }
}

/** Writes a bulk string, and returns the offset of its content. */
function writeString(lua: Lua, index: number, out: ByteWriter): number {
  const start = lua.findBytes(index);
  return writeBulk(lua.memory, start, start + lua.foundLength, out);
}
/** Like `writeString`, for an ASCII text. */
function writeText(text: string, out: ByteWriter): number {
  writeLine(DOLLAR, text.length, out);
  const offset = out.length;
  out.ascii(text);
  out.ascii("\r\n");
  return offset;
}

function pushArguments(lua: Lua, call: Call, start: number, end: number): void {
  lua.reserve(4);
  lua.pushTable(end - start);
  for (let arg = start; arg < end; arg++) {
    lua.pushBytes(call.bytes, call.startOf(arg), call.endOf(arg));
    lua.rawSetIndex(-2, arg - start + 1);
  }
}

/** The text of an error: a string, or a table with the field `err`. */
function textOf(lua: Lua): string {
  if (lua.typeOf(-1) !== LuaType.Table) return `ERR ${lua.toText(-1)}`;
  lua.rawGetField(-1, "err");
  const text = lua.findBytes(-1) === 0 ? "ERR unknown error" : lua.toText(-1);
  lua.pop();
  return text;
}
/** Formats the error on top of the stack, with its position in the script. */
function describeError(lua: Lua, name: string, { hasValkeyErrors }: Dialect): string {
  if (lua.typeOf(-1) !== LuaType.Table) {
    return `ERR Error running script ${name}, ${decode(lua.toBytes(-1) ?? new Uint8Array(0)).slice(0, 100)}`;
  }
  const text = textOf(lua);
  lua.rawGetField(-1, "source");
  lua.rawGetField(-2, "line");
  const script = hasValkeyErrors ? "" : `${name}, `;
  const place = lua.typeOf(-1) === LuaType.Nil ? "" : ` script: ${script}on ${lua.toText(-2)}:${lua.toText(-1)}.`;
  lua.pop(2);
  return text + place;
}

const MASK = 2n ** 48n - 1n;
const RANDOM_MAX = 2 ** 31 - 1;

/** math.random of scripts: the same numbers for the same seed, on every machine. As in C's lrand48. */
class Lrand48 {
  #state = 0x1234abcd330en;

  #next(): number {
    this.#state = (this.#state * 0x5deece66dn + 0xbn) & MASK;
    return (Number(this.#state >> 17n) % RANDOM_MAX) / RANDOM_MAX;
  }
  begin(seed: number): void {
    this.#state = (BigInt.asUintN(32, BigInt(Number.isFinite(seed) ? seed : 0)) << 16n) | 0x330en;
  }
  seed(lua: Lua): number {
    this.begin(Math.trunc(lua.checkNumber(1)));
    return 0;
  }
  random(lua: Lua): number {
    const value = this.#next();
    const count = lua.top;
    if (count > 2) lua.error("wrong number of arguments");
    if (count === 0) {
      lua.pushNumber(value);
      return 1;
    }
    const low = count === 1 ? 1 : Math.trunc(lua.checkNumber(1));
    const high = Math.trunc(lua.checkNumber(count));
    if (low > high) lua.argumentError(count, "interval is empty");
    lua.pushNumber(Math.floor(value * (high - low + 1)) + low);
    return 1;
  }
}
