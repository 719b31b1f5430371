/** EVAL, EVALSHA, their read-only forms, and SCRIPT. Scripts are kept in memory only, as in Redis. */
import { createHash } from "node:crypto";
import { equalBytes } from "../../../../core/lib/bytes.ts";
import { CommandError, fail } from "../../../../core/storage/embedded/command_error.ts";
import type { Engine } from "../../../../core/storage/embedded/engine.ts";
import { type Header, readHeader } from "../../effects/lua/flags.ts";
import type { Call, Handler } from "../../handlers/call.ts";
import type { Lua } from "../lua/interpreter.ts";
import type { ScriptHost } from "./redis_library.ts";
import { ScriptRunner } from "./runner.ts";

interface Script {
  readonly text: Uint8Array;
  readonly header: Header;
  /** The compiled function; undefined if the interpreter was replaced since the last run. */
  reference: number | undefined;
}

/** Size limit of the script cache. Above it, the oldest scripts are evicted, and clients send them again. */
const BYTES_MAX = 32 * 1024 * 1024;
const HASH_LENGTH = 40;
/** Up to this length, comparing a script is faster than hashing it. */
const COMPARED_BYTES_MAX = 2048;
const noScript = "NOSCRIPT No matching script. Please use EVAL.";

export class EvalScripts {
  readonly #engine: Engine;
  readonly #runner: ScriptRunner;
  /** The scripts by their SHA-1. */
  readonly #scripts = new Map<string, Script>();
  /** The sandbox for which the cached scripts were compiled. */
  #sandbox: unknown;
  #bytes = 0;
  /** The hash that was computed last. */
  #lastHash = "";

  constructor(host: ScriptHost, engine: Engine) {
    this.#engine = engine;
    this.#runner = new ScriptRunner(host);
  }

  get lua(): Lua {
    return this.#runner.sandbox.lua;
  }
  get luaBytes(): number {
    return this.#runner.usedBytes;
  }
  get textBytes(): number {
    return this.#bytes;
  }

  readonly commands: Readonly<Record<string, Handler>> = {
    eval: (call) => this.#eval(call, () => this.#load(call.arg(1)), false),
    eval_ro: (call) => this.#eval(call, () => this.#load(call.arg(1)), true),
    evalsha: (call) => this.#evalHash(call, false),
    evalsha_ro: (call) => this.#evalHash(call, true),
    "script|load": (call) => call.out.bulkText(this.#load(call.arg(2))),
    "script|exists": (call) => {
      call.out.array(call.argCount - 2);
      for (let arg = 2; arg < call.argCount; arg++) call.out.integer(this.#find(call.word(arg)) === undefined ? 0 : 1);
    },
    "script|show": (call) => {
      const script = this.#find(call.word(2));
      if (script === undefined) throw new CommandError("NOSCRIPT No matching script.");
      call.out.bulk(script.text);
    },
    "script|flush": (call) => {
      const word = call.argCount === 3 ? call.word(2) : "sync";
      if (call.argCount > 3 || (word !== "sync" && word !== "async")) {
        throw new CommandError("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
      }
      this.#clear();
      this.#runner.reset();
      call.out.status("OK");
    },
    "script|kill": refuseKill,
  };

  #clear(): void {
    this.#scripts.clear();
    this.#engine.cachedScripts = this.#bytes = 0;
  }
  #find(hash: string): Script | undefined {
    // After a script that has crashed the interpreter, all are compiled again.
    if (this.#sandbox !== this.#runner.sandbox) {
      for (const script of this.#scripts.values()) script.reference = undefined;
    }
    this.#sandbox = this.#runner.sandbox;
    return this.#scripts.get(hash);
  }
  #evalHash(call: Call, isReadOnly: boolean): void {
    if (call.endOf(1) - call.startOf(1) !== HASH_LENGTH) throw new CommandError(noScript);
    const hash = call.word(1);
    this.#eval(call, () => this.#find(hash) === undefined ? fail(noScript) : hash, isReadOnly);
  }
  /** Compiles a script unless it is known. Returns its SHA-1. */
  #load(text: Uint8Array): string {
    const last = text.length <= COMPARED_BYTES_MAX ? this.#find(this.#lastHash) : undefined;
    if (last !== undefined && equalBytes(text, 0, text.length, last.text)) return this.#lastHash;
    const hash = this.#lastHash = createHash("sha1").update(text).digest("hex");
    if (this.#find(hash) !== undefined) return hash;
    const header = readHeader(text);
    this.#scripts.set(hash, { text: text.slice(), header, reference: this.#compile(text, header) });
    this.#bytes += text.length;
    for (const [old, { text, reference }] of this.#scripts) {
      if (this.#bytes <= BYTES_MAX || old === hash) break;
      this.#scripts.delete(old);
      this.#engine.evictedScripts++;
      this.#bytes -= text.length;
      if (reference !== undefined) this.#runner.sandbox.lua.release(reference);
    }
    this.#engine.cachedScripts = this.#scripts.size;
    return hash;
  }

  #compile(text: Uint8Array, { codeStart }: Header): number {
    return this.#runner.compile(text.subarray(codeStart), "@user_script", "Error compiling script (new function)");
  }

  /** `find` returns the hash of the script. */
  #eval(call: Call, find: () => string, isReadOnly: boolean): void {
    const keyCount = call.count(2);
    checkKeyCount(keyCount, call.argCount);
    const name = find();
    const script = this.#find(name)!;
    const { flags } = script.header;
    const reference = script.reference ??= this.#compile(script.text, script.header);
    if (isReadOnly && flags !== undefined && !flags.has("no-writes")) throw new CommandError(cannotWrite);
    isReadOnly ||= flags?.has("no-writes") === true;
    this.#runner.run(reference, call, { name, keyCount, isReadOnly, flags }, true);
  }
}

export const cannotWrite = "ERR Can not execute a script with write flag using *_ro command.";

/** Throws a CommandError if the number of keys isn't possible. */
export function checkKeyCount(keyCount: number, argCount: number): void {
  if (keyCount > argCount - 3) throw new CommandError("ERR Number of keys can't be greater than number of args");
  if (keyCount < 0) throw new CommandError("ERR Number of keys can't be negative");
}

/** SCRIPT KILL and FUNCTION KILL always fail: a script blocks the node, so none is running when they are executed. */
export function refuseKill(): never {
  throw new CommandError("NOTBUSY No scripts in execution right now.");
}
