/**
 * What a node knows about Lua scripts. In front of a server, their effects are found in two ways:
 * - The server records the commands of a script (recorded_script.ts), or of a function that runs as a script.
 * - For other functions, and for scripts whose code isn't known or that load code, the server reports which keys they
 *   have changed.
 */
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { decode, equalBytes, LF } from "../../../core/lib/bytes.ts";
import { WordCache } from "../../../core/lib/word_cache.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { integerAt } from "../wire/transaction_codec.ts";
import { readFirstLine } from "./lua/flags.ts";
import { factsOf, type ScriptFacts, UNKNOWN_FACTS } from "./lua/script_facts.ts";

export class Script {
  #facts: ScriptFacts | (() => ScriptFacts);
  #publishes: boolean | undefined;
  #mayExpireFields: boolean | undefined;

  /** `hash` is the SHA-1 of `text`, or empty for a library of functions. */
  constructor(readonly text: Uint8Array, readonly hash: string, facts: ScriptFacts | (() => ScriptFacts)) {
    this.#facts = facts;
  }
  /** The text is parsed on first use, which never comes on a node without peers. */
  get facts(): ScriptFacts {
    return typeof this.#facts === "function" ? this.#facts = this.#facts() : this.#facts;
  }
  set facts(facts: ScriptFacts) {
    this.#facts = facts;
  }
  /** `facts.publishes`, which is all that most coordinators need. A text that can't spell the word isn't parsed. */
  get publishes(): boolean {
    return this.#publishes ??= /publish|\\/i.test(decode(this.text)) && this.facts.publishes;
  }
  /** True if the text names a command that gives the fields of a hash an expiry time. */
  get mayExpireFields(): boolean {
    return this.#mayExpireFields ??= /\bh(?:p?expire(?:at)?|[gs]etex)\b/i.test(decode(this.text));
  }
}

/** The offset after a first line such as `#!lua flags=no-writes`; 0 if there is none. */
export function startOfCode(text: Uint8Array): number {
  return text[0] === 0x23 && text[1] === 0x21 ? text.indexOf(LF) + 1 : 0;
}

/** Memory limit for the texts of all scripts. */
const BYTES_MAX = 16 * 1024 * 1024;
/** The number of recent scripts whose texts are compared before a hash is computed. */
const RECENT_MAX = 8;
const LOOP_BYTES_MAX = 256;
const FUNCTIONS_MAX = 1024;
const LIBRARIES_MAX = 256;

/** The scripts that this node has seen, by their SHA-1. */
export class Scripts {
  /** Counts the commands that this node has seen change libraries. */
  libraryChanges = 0;
  readonly #table: CommandTable;
  readonly #byHash = new Map<string, Script>();
  readonly #hashes = new WordCache();
  readonly #functions = new Map<string, Script>();
  /** The libraries that were parsed last. */
  readonly #libraries: Script[] = [];
  /** The datastore's libraries when it was last read. They can exceed the limits of `#libraries`. */
  #loaded: readonly Script[] = [];
  /** The scripts most recently looked up by text. Most clients send a few texts often, or hashes. */
  #recent: Script[] = [];
  #bytes = 0;

  constructor(table: CommandTable) {
    this.#table = table;
  }

  /** The script of EVAL or SCRIPT LOAD, whose text is in argument `arg`. */
  learn(request: Request, arg: number): Script {
    return this.add(request.arg(arg));
  }
  /** The script with this text, which is borrowed. */
  add(text: Uint8Array): Script {
    for (const script of this.#recent) if (isSameText(script.text, text)) return script;
    const hash = createHash("sha1").update(text).digest("hex");
    let script = this.#byHash.get(hash);
    if (script === undefined) {
      script = this.#create(text.slice(), hash);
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
  #create(text: Uint8Array, hash: string): Script {
    return new Script(text, hash, () => factsOf(text, this.#table));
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
    return this.#byHash.get(this.#hashes.decode(request.bytes, request.argStart(1), request.argEnd(1)));
  }

  /** Updates the known functions for FUNCTION LOAD, and for commands that remove functions. */
  learnFunctions(request: Request): void {
    const { name } = request.command;
    this.libraryChanges++;
    if (name === "function|flush" || name === "function|restore") this.#functions.clear();
    if (name === "function|delete") this.#removeLibrary(decode(request.arg(2)));
    const library = name === "function|load" ? this.#loadedBy(request) : undefined;
    if (library !== undefined && !this.#isCurrent(library)) this.#put(library);
  }
  /**
   * `learnFunctions` for a FUNCTION LOAD that can still fail: code that isn't loaded must not decide where a function
   * runs. A replaced library counts as using any key until the request ends, because its calls can
   * run either version.
   */
  announceLibrary(request: Request): { end(error: string | undefined): void } | undefined {
    const library = this.#loadedBy(request);
    if (library === undefined || this.#isCurrent(library)) return undefined;
    const { text, facts: { functions } } = library;
    const replaces = functions.keys().some((name) => this.#functions.has(name));
    const announced = replaces ? new Script(text, "", { ...UNKNOWN_FACTS, functions }) : library;
    this.#put(announced);
    return {
      end: (error) => {
        // A later request may have replaced it.
        if (!this.#functions.values().some((known) => known === announced)) return;
        if (error === undefined) this.#put(library);
        else this.#removeLibrary(libraryNameOf(text));
      },
    };
  }
  /** Forgets the library that a FUNCTION LOAD may replace. */
  doubtLibrary(request: Request): void {
    this.libraryChanges++;
    const library = this.#loadedBy(request);
    if (library !== undefined && !this.#isCurrent(library)) this.#removeLibrary(libraryNameOf(library.text));
  }
  /** The library of a FUNCTION LOAD, unless the datastore is known to refuse it. */
  #loadedBy(request: Request): Script | undefined {
    const last = request.argCount - 1;
    for (let arg = 2; arg < last; arg++) if (!request.isWord(arg, "replace")) return undefined;
    const library = this.#libraryOf(request.arg(last));
    const { functions } = library.facts;
    if (functions === UNKNOWN_FACTS.functions) return undefined;
    // Without REPLACE, the functions must be new.
    return last === 2 && functions.keys().some((name) => this.#functions.has(name)) ? undefined : library;
  }
  #isCurrent({ text }: Script): boolean {
    return this.#functions.values().some((known) => isSameText(known.text, text));
  }
  #put(library: Script): void {
    this.#removeLibrary(libraryNameOf(library.text));
    this.#addFunctions(library);
  }
  #removeLibrary(library: string | undefined): void {
    for (const [name, { text }] of this.#functions) if (libraryNameOf(text) === library) this.#functions.delete(name);
  }
  /** Replaces all known functions by those of the datastore's libraries. */
  useLibraries(codes: readonly Uint8Array[]): void {
    const libraries = this.#loaded = codes.map((code) => this.#libraryOf(code));
    this.#functions.clear();
    for (const library of libraries) this.#addFunctions(library);
  }
  /** Records the functions of a library. */
  addLibrary(code: Uint8Array): void {
    this.#addFunctions(this.#libraryOf(code));
  }
  #addFunctions(library: Script): void {
    if (this.#functions.size >= FUNCTIONS_MAX) this.#functions.clear();
    for (const name of library.facts.functions.keys()) this.#functions.set(name, library);
  }
  #libraryOf(code: Uint8Array): Script {
    const libraries = this.#libraries;
    const hasCode = ({ text }: Script) => isSameText(text, code);
    let library = libraries.find(hasCode) ?? this.#loaded.find(hasCode);
    if (library !== undefined) return library;
    const bytes = libraries.reduce((sum, { text }) => sum + text.length, 0);
    if (libraries.length === LIBRARIES_MAX || bytes > BYTES_MAX) libraries.length = 0;
    libraries.push(library = this.#create(code.slice(), ""));
    return library;
  }
  /** The library of FCALL's function, if it is known. */
  findFunction(request: Request): Script | undefined {
    return this.#functions.get(functionNameOf(request));
  }
  /** True if the request runs a script or function that is known to have the flag `no-writes`. */
  writesNothing(request: Request): boolean {
    const { name } = request.command;
    if (name === "fcall") {
      return this.findFunction(request)?.facts.functions.get(functionNameOf(request))?.includes("no-writes") === true;
    }
    const text = name === "eval" ? request.arg(1) : name === "evalsha" ? this.find(request)?.text : undefined;
    return text !== undefined && /\bflags=\S*\bno-writes\b/.test(decode(text, 0, startOfCode(text)));
  }
}

export function libraryNameOf(code: Uint8Array): string | undefined {
  return readFirstLine(code)?.words.find((word) => /^name=/i.test(word))?.slice("name=".length);
}

/** The name of FCALL's function in lower case, because Redis ignores its case. */
export function functionNameOf(request: Request): string {
  return decode(request.arg(1)).toLowerCase();
}

/** True if the script's key count is valid. Otherwise the server refuses to run it. */
export function hasValidKeys(script: Request): boolean {
  const keyCount = integerAt(script, 2);
  return keyCount >= 0 && keyCount <= script.argCount - 3;
}

/** The scripts of job queues have tens of kilobytes, which the runtime compares much faster than a loop. */
function isSameText(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length &&
    (a.length > LOOP_BYTES_MAX ? Buffer.compare(a, b) === 0 : equalBytes(a, 0, a.length, b));
}
