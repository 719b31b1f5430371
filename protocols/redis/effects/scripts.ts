/**
 * What a node knows about Lua scripts. In front of a server, their effects are found in two ways:
 * - The server records the commands of a script (recorded_script.ts), or of a simple function that runs as a script.
 * - For other functions, and for scripts whose code isn't known or that load code, the server reports which keys they
 *   have changed.
 */
import { isReadOnlyScript, readOnlyFunctionsOf } from "./script_flags.ts";
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { decode, decodeLatin1, equalBytes } from "../../../core/lib/bytes.ts";
import { Access, type Request, Routing } from "../../../core/pipeline/request.ts";
import type { CommandTable, RedisCommand } from "../commands/command_table.ts";
import { numberAt } from "../transaction_codec.ts";
import { GUARD_START } from "../try_codec.ts";

export interface Script {
  readonly text: Uint8Array;
  /** The script's SHA-1. Empty for a library of functions. */
  readonly hash: string;
  /** True if the script has no loops, names all its commands, and uses only its declared keys. */
  readonly isSimple: boolean;
  /** True if the script can't bypass the functions that record its commands. */
  readonly isRecordable: boolean;
  /** True if the script may change keys in other databases. */
  readonly selects: boolean;
  /** True if the script's text mentions PUBLISH or SPUBLISH. */
  readonly publishes: boolean;
  /** True if the script may choose RESP3. */
  readonly setsProtocol: boolean;
  /** True for the guard around the scripts of a try. */
  readonly isGuard: boolean;
  /** The additional commands that a server must run to find the effects of the script's commands. */
  readonly queries: readonly string[];
  /** False if all commands that the script names are reads. */
  readonly writes: boolean;
  readonly readOnlyFunctions?: readonly string[];
}

/** Memory limit for the texts of all scripts. */
const BYTES_MAX = 16 * 1024 * 1024;
/** The number of recent scripts whose texts are compared before a hash is computed. */
const RECENT_MAX = 8;
const LOOP_BYTES_MAX = 256;
const FUNCTIONS_MAX = 1024;

/** The scripts that this node has seen, by their SHA-1. */
export class Scripts {
  readonly #table: CommandTable;
  readonly #byHash = new Map<string, Script>();
  readonly #functions = new Map<string, Script>();
  /** The scripts most recently looked up by text. Most clients send a few texts often, or hashes. */
  #recent: Script[] = [];
  #bytes = 0;

  constructor(table: CommandTable) {
    this.#table = table;
  }

  /** The script of EVAL or SCRIPT LOAD, whose text is in argument `arg`. */
  learn(request: Request, arg: number): Script {
    const text = request.arg(arg);
    for (const script of this.#recent) if (isSameText(script.text, text)) return script;
    const hash = createHash("sha1").update(text).digest("hex");
    let script = this.#byHash.get(hash);
    if (script === undefined) {
      script = { text: text.slice(), hash, ...analyze(decode(text), this.#table) };
      this.#bytes += text.length;
      // The oldest ones come first in a Map.
      for (const [old, { text }] of this.#byHash) {
        if (this.#bytes <= BYTES_MAX) break;
        this.#byHash.delete(old);
        this.#bytes -= text.length;
      }
      this.#byHash.set(hash, script);
    }
    if (this.#recent.length === RECENT_MAX) this.#recent.pop();
    this.#recent.unshift(script);
    return script;
  }
  /** Forgets all scripts, for SCRIPT FLUSH. */
  clear(): void {
    this.#byHash.clear();
    this.#recent = [];
    this.#bytes = 0;
  }

  has(hash: string): boolean {
    return this.#byHash.has(hash.toLowerCase());
  }
  get(hash: string): Script | undefined {
    return this.#byHash.get(hash);
  }
  /** The script of EVALSHA, if it is known. */
  find(request: Request): Script | undefined {
    return this.#byHash.get(decode(request.arg(1)).toLowerCase());
  }

  /** Updates the known functions for FUNCTION LOAD, and for commands that remove functions. */
  learnFunctions(request: Request): void {
    const { name } = request.command;
    if (name === "function|flush" || name === "function|delete" || name === "function|restore") this.#functions.clear();
    if (name !== "function|load") return;
    const code = request.arg(request.argCount - 1);
    // Without REPLACE a library that exists stays as it is.
    const isKnown = [...decode(code).matchAll(FUNCTION)].some(([, name, named]) =>
      this.#functions.has((name ?? named)!)
    );
    if (request.argCount > 3 || !isKnown) this.addLibrary(code);
  }
  /** Records the functions of a library. */
  addLibrary(code: Uint8Array): void {
    const text = code.slice();
    const readOnlyFunctions = readOnlyFunctionsOf(decodeLatin1(text));
    const library = { text, hash: "", readOnlyFunctions, ...analyze(decode(text), this.#table) };
    if (this.#functions.size >= FUNCTIONS_MAX) this.#functions.clear();
    for (const [, name, named] of decode(text).matchAll(FUNCTION)) this.#functions.set((name ?? named)!, library);
  }
  /** The library of FCALL's function, if it is known. */
  findFunction(request: Request): Script | undefined {
    return this.#functions.get(decode(request.arg(1)));
  }
  /** True if the request runs a script or function that is known to have the flag `no-writes`. */
  writesNothing(request: Request): boolean {
    const { name } = request.command;
    if (name === "fcall") {
      return this.findFunction(request)?.readOnlyFunctions?.includes(decode(request.arg(1))) === true;
    }
    const text = name === "eval" ? request.arg(1) : name === "evalsha" ? this.find(request)?.text : undefined;
    return text !== undefined && isReadOnlyScript(decode(text));
  }
}

/** Matches `redis.call("SET", KEYS[1]`, and whether the key is the last argument. Functions use `keys` instead. */
const CALL =
  /\bredis\s*\.\s*p?call\s*\(\s*(?:'([\w.]+)'|"([\w.]+)")\s*(?:,\s*((?:KEYS|keys)\s*\[\s*\d+\s*\])\s*(?:,|(\))))?/g;
/** `redis.register_function("name", ...` and `function_name = "name"` */
const FUNCTION = /\bregister_function\s*\(\s*["'](\w+)["']|\bfunction_name\s*=\s*["'](\w+)["']/g;
/** Each use of the library `redis`, and its functions that a script may use besides `call` and `pcall`. */
const USE = /\bredis\b/g;
const HARMLESS = /\bredis\s*\.\s*(?:sha1hex|error_reply|status_reply|log|setresp|register_function|LOG_[A-Z]+)\b/g;
/** Matches dynamically loaded code, indirect access to the library `redis`, and assignments to `redis`. */
const HIDDEN = /\bloadstring\b|\bload\b|\bgetfenv\b|\bsetfenv\b|\b_G\b|^[ \t]*redis\s*=[^=]/m;
/** Matches code that may use undeclared keys or run long, and options of SET that older servers don't support. */
const COMPLEX =
  /\bif(?:eq|ne|deq|dne)\b|\brawget\b|\bserver\b|\bfor\b|\bwhile\b|\brepeat\b|\bkeys\b\s*(?:\[[^\]]*\]\s*)?=[^=]/i;

/** Matches a use of the table KEYS that could modify it. */
const WHOLE_KEYS = /(?<!#)\bKEYS\b(?!\s*\[)/;

/** Examines the text only. So a word in a comment or a string can make a script count as not simple. */
export function analyze(text: string, table: CommandTable): Omit<Script, "text" | "hash"> {
  const calls = [...text.matchAll(CALL)].map(([, single, double, key, end]) => ({
    name: (single ?? double)!.toLowerCase(),
    usesKey: key !== undefined,
    isLast: end !== undefined,
  }));
  const uses = text.match(USE)?.length ?? 0;
  const isRecordable = !HIDDEN.test(text);
  const isSimple = isRecordable && !COMPLEX.test(text) && !WHOLE_KEYS.test(text) &&
    uses === calls.length + (text.match(HARMLESS)?.length ?? 0) &&
    calls.every(({ name, usesKey, isLast }) => {
      const row = table.find(name);
      const hasOneKey = row?.routing === Routing.Owner || (row?.routing === Routing.Split && isLast);
      return usesKey && hasOneKey && row.subcommands === undefined && !row.isLearned && !row.namesDatabases;
    });
  return {
    isSimple,
    isRecordable,
    selects: /\bselect\b|\bmove\b|\bcopy\b/i.test(text),
    publishes: /publish/i.test(text),
    setsProtocol: text.includes("setresp"),
    isGuard: text.replace(/^#!.*\n/, "").startsWith(GUARD_START),
    queries: calls.flatMap(({ name }) => queriesOf(table.find(name), table)),
    writes: calls.some(({ name }) => table.find(name)?.access !== Access.Read),
  };
}

function queriesOf(command: RedisCommand | undefined, table: CommandTable): string[] {
  const { name = "", expiresFrom, effect } = command ?? {};
  if (effect === "values") return ["DUMP", "PEXPIRETIME"];
  if (expiresFrom !== undefined) return ["PEXPIRETIME"];
  if (name === "xadd" || name === "xtrim") return ["XLEN"];
  return name.startsWith("hincr") && table.find("hpexpiretime") !== undefined ? ["HMGET"] : [];
}

/** Returns the line of the first `return redis.call(...)`, because Lua loses the line number of a tail call. */
export function lineOfCall({ text }: Script): number {
  return decodeLatin1(text).split(/\breturn\s+[\w.]*call\b/)[0]!.split("\n").length;
}

/** True if the script's key count is valid. Otherwise the server refuses to run it. */
export function hasValidKeys(script: Request): boolean {
  const keyCount = numberAt(script, 2);
  return keyCount >= 0 && keyCount <= script.argCount - 3;
}

/** The scripts of job queues have tens of kilobytes, which the runtime compares much faster than a loop. */
function isSameText(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length &&
    (a.length > LOOP_BYTES_MAX ? Buffer.compare(a, b) === 0 : equalBytes(a, 0, a.length, b));
}
