/**
 * FUNCTION and FCALL: libraries of functions
 * (https://redis.io/docs/latest/develop/interact/programmability/functions-intro/). Their code is stored with the data,
 * and compiled when the first function is called.
 */
import { ByteWriter, decode, decodeToZero, encode } from "../../../../core/lib/bytes.ts";
import { Glob } from "../../../../core/lib/glob.ts";
import { CommandError, wrongSubcommand } from "../../../../core/storage/embedded/command_error.ts";
import type { Engine } from "../../../../core/storage/embedded/engine.ts";
import { readFirstLine, scriptFlags } from "../../effects/lua/flags.ts";
import type { Call, Handler } from "../../handlers/call.ts";
import { writeData } from "../../handlers/reply_data.ts";
import { readLibraries, writeLibraries } from "../../rdb/libraries.ts";
import type { Lua } from "../lua/interpreter.ts";
import { cannotWrite, checkKeyCount, refuseKill } from "./eval.ts";
import type { ScriptHost } from "./redis_library.ts";
import { type LibraryFunction, readFunction } from "./register_function.ts";
import { ScriptRunner } from "./runner.ts";
import { raise } from "./values.ts";

interface Library {
  readonly name: string;
  /** The code, including its shebang line. */
  readonly code: Uint8Array;
  readonly functions: ReadonlyMap<string, LibraryFunction>;
}

const badName =
  "Library names can only contain letters, numbers, or underscores(_) and must be at least one character long";
const isName = (text: string) => /^\w+$/.test(text);

export class Functions {
  readonly #engine: Engine;
  readonly #runner: ScriptRunner;
  /** The libraries by name; undefined until they are read from the database. */
  #libraries: Map<string, Library> | undefined;
  /** The sandbox for which the libraries were compiled. */
  #sandbox: unknown;
  /** The functions of the library that is being loaded, if there is one. */
  #registered: Map<string, LibraryFunction> | undefined;

  constructor(host: ScriptHost, engine: Engine) {
    this.#engine = engine;
    this.#runner = new ScriptRunner(host, {
      register_function: (lua) => {
        const functions = this.#registered;
        if (functions === undefined) {
          raise(lua, "redis.register_function can only be called on FUNCTION LOAD command");
        }
        const registered = readFunction(lua);
        if (!isName(registered.name)) raise(lua, badName);
        if (functions.has(registered.name)) raise(lua, "Function already exists in the library");
        functions.set(registered.name, registered);
        return 0;
      },
    });
  }

  get lua(): Lua {
    return this.#runner.sandbox.lua;
  }
  get luaBytes(): number {
    return this.#runner.usedBytes;
  }

  readonly commands: Readonly<Record<string, Handler>> = {
    fcall: (call) => this.#call(call, false),
    fcall_ro: (call) => this.#call(call, true),
    "function|load": (call) => {
      let replaces = false;
      for (let arg = 2; arg < call.argCount - 1; arg++) {
        if (call.word(arg) !== "replace") {
          throw new CommandError(`ERR Unknown option given: ${decode(call.arg(arg))}`);
        }
        replaces = true;
      }
      call.out.bulkText(this.#add(call.arg(call.argCount - 1), replaces));
    },
    "function|delete": (call) => {
      const library = this.#read().get(decode(call.arg(2)));
      if (library === undefined) throw new CommandError("ERR Library not found");
      this.#remove(library);
      call.out.status("OK");
    },
    "function|flush": (call) => {
      const word = call.argCount === 3 ? call.word(2) : "sync";
      if (call.argCount > 3) throw wrongSubcommand(call);
      if (word !== "sync" && word !== "async") {
        throw new CommandError("ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
      }
      for (const library of [...this.#read().values()]) this.#remove(library);
      call.out.status("OK");
    },
    "function|list": (call) => this.#list(call),
    "function|stats": ({ out }) => {
      const libraries = [...this.#read().values()];
      const count = libraries.reduce((sum, { functions }) => sum + functions.size, 0);
      const engines = { LUA: { libraries_count: libraries.length, functions_count: count } };
      writeData(out, { running_script: undefined, engines });
    },
    "function|dump": ({ out }) => {
      const payload = new ByteWriter(256);
      // Every node asks when it starts, so this doesn't load the interpreter.
      writeLibraries(this.#engine.libraries.codes(), payload);
      out.bulk(payload.take());
    },
    "function|restore": (call) => this.#restore(call),
    "function|kill": refuseKill,
  };

  /** All libraries. Compiles them again if the interpreter was replaced. */
  #read(): Map<string, Library> {
    if (this.#libraries !== undefined && this.#sandbox === this.#runner.sandbox) return this.#libraries;
    this.#runner.reset();
    this.#sandbox = this.#runner.sandbox;
    this.#libraries = new Map();
    for (const code of this.#engine.libraries.codes()) {
      const library = this.#compile(code);
      this.#libraries.set(library.name, library);
    }
    return this.#libraries;
  }

  /** Throws a CommandError if the code is invalid. */
  #compile(code: Uint8Array): Library {
    const line = readFirstLine(code);
    if (line === undefined) throw new CommandError("ERR Missing library metadata");
    if (line.end < 0) throw new CommandError("ERR Invalid library metadata");
    const [engine, ...options] = line.words;
    let name: string | undefined;
    for (const option of options) {
      if (!/^name=/i.test(option)) throw new CommandError(`ERR Invalid metadata value given: ${option}`);
      if (name !== undefined) {
        throw new CommandError("ERR Invalid metadata value, name argument was given multiple times");
      }
      name = option.slice("name=".length);
    }
    if (name === undefined) throw new CommandError("ERR Library name was not given");
    if (!isName(name)) throw new CommandError(`ERR ${badName}`);
    if (engine!.toLowerCase() !== "#!lua") throw new CommandError(`ERR Engine '${engine!.slice(2)}' not found`);
    const reference = this.#runner.compile(code.subarray(line.end), "@user_function", "Error compiling function");
    const functions = this.#registered = new Map<string, LibraryFunction>();
    try {
      this.#runner.load(reference);
    } finally {
      this.#registered = undefined;
    }
    if (functions.size === 0) throw new CommandError("ERR No functions registered");
    return { name, code, functions };
  }

  /** Returns the name of the library. */
  #add(code: Uint8Array, replaces: boolean): string {
    const libraries = this.#read();
    const library = this.#compile(code.slice());
    const old = libraries.get(library.name);
    if (old !== undefined && !replaces) throw new CommandError(`ERR Library '${library.name}' already exists`);
    for (const other of libraries.values()) if (other !== old) checkNames(library, other);
    if (old !== undefined) this.#remove(old);
    this.#put(library);
    return library.name;
  }
  #put(library: Library): void {
    this.#libraries!.set(library.name, library);
    this.#engine.libraries.put(library.name, library.code);
  }
  #remove({ name, functions }: Library): void {
    this.#libraries!.delete(name);
    this.#engine.libraries.delete(name);
    for (const { reference } of functions.values()) this.#runner.sandbox.lua.release(reference);
  }

  #call(call: Call, isReadOnly: boolean): void {
    const name = decode(call.arg(1));
    const found = this.#find(name);
    if (found === undefined) throw new CommandError("ERR Function not found");
    const keyCount = call.count(2, "ERR Bad number of keys provided");
    checkKeyCount(keyCount, call.argCount);
    const writes = !found.flags.has("no-writes");
    if (isReadOnly && writes) throw new CommandError(cannotWrite);
    const execution = { name: found.name, keyCount, isReadOnly: !writes, flags: found.flags };
    this.#runner.run(found.reference, call, execution, false);
  }
  #find(name: string): LibraryFunction | undefined {
    for (const { functions } of this.#read().values()) {
      const found = functions.get(name) ?? [...functions.values()].find((other) => isSameName(other.name, name));
      if (found !== undefined) return found;
    }
    return undefined;
  }

  #list(call: Call): void {
    let glob: Glob | undefined;
    let hasCode = false;
    for (let arg = 2; arg < call.argCount; arg++) {
      const word = call.word(arg);
      if (word === "withcode" && !hasCode) hasCode = true;
      else if (word === "libraryname" && glob === undefined) {
        if (++arg >= call.argCount) throw new CommandError("ERR library name argument was not given");
        glob = new Glob(call.arg(arg));
      } else throw new CommandError(`ERR Unknown argument ${decodeToZero(call.arg(arg))}`);
    }
    const { out } = call;
    const libraries = [...this.#read().values()].filter(({ name }) => glob === undefined || glob.matches(encode(name)));
    const describeFunction = ({ name, description, flags }: LibraryFunction) => ({
      name,
      description,
      flags() {
        out.set(flags.size);
        for (const flag of scriptFlags) if (flags.has(flag)) out.status(flag);
      },
    });
    const describe = ({ name, functions, code }: Library) => ({
      library_name: name,
      engine: "LUA",
      functions: [...functions.values()].map(describeFunction),
      ...hasCode ? { library_code: code } : {},
    });
    writeData(out, libraries.map(describe));
  }

  #restore(call: Call): void {
    if (call.argCount > 4) throw wrongSubcommand(call);
    const policy = call.argCount > 3 ? call.word(3) : "append";
    if (!["append", "replace", "flush"].includes(policy)) {
      throw new CommandError("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.");
    }
    // Call `#read` before compiling, because it can replace the interpreter.
    const libraries = [...this.#read().values()];
    const added = readLibraries(call.arg(2)).map((code) => this.#compile(code));
    const current = policy === "flush" ? [] : libraries;
    for (const library of added) {
      for (const other of current) {
        const hasSameName = other.name === library.name;
        if (hasSameName && policy === "append") {
          throw new CommandError(`ERR Library ${library.name} already exists`);
        }
        if (!hasSameName) checkNames(library, other);
      }
    }
    const removed = libraries.filter(({ name }) =>
      policy === "flush" || added.some((library) => library.name === name)
    );
    for (const library of removed) this.#remove(library);
    for (const library of added) this.#put(library);
    call.out.status("OK");
  }
}

/** Function names are case-insensitive. */
function isSameName(a: string, b: string): boolean {
  return a.toLowerCase() === b.toLowerCase();
}

/** Throws a CommandError if both libraries have a function of the same name. */
function checkNames(library: Library, other: Library): void {
  for (const name of library.functions.keys()) {
    if ([...other.functions.keys()].some((current) => isSameName(current, name))) {
      throw new CommandError(`ERR Function ${name} already exists`);
    }
  }
}
