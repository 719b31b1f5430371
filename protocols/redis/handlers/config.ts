/**
 * CONFIG for the data-related settings of Redis: the engine's own (settings.ts), and fixed values for others that tools
 * query. Also BGSAVE, BGREWRITEAOF and LASTSAVE. BGSAVE is an fsync, because a data file already contains every
 * acknowledged write.
 */
import { parseMemory } from "../../../core/lib/amounts.ts";
import { decode } from "../../../core/lib/bytes.ts";
import { CommandError, syntaxError } from "../../../core/storage/embedded/command_error.ts";
import { FREE_BYTES_MIN } from "../../../core/storage/embedded/defragmentation.ts";
import type { Engine } from "../../../core/storage/embedded/engine.ts";
import type { EngineFile } from "../../../core/storage/embedded/file/engine_file.ts";
import { parseInteger } from "../../../core/storage/embedded/numbers.ts";
import { evictionPolicies } from "../../../core/storage/embedded/settings.ts";
import type { Call, Handler } from "./call.ts";
import { synonymOf } from "./datastore_settings.ts";
import { writeData } from "./reply_data.ts";

/** Classes of events, in the order in which CONFIG GET shows them. `A` stands for the first eleven. */
const classes = "g$lshzxetdanocKEmSTIV";
export const allClasses = classes.slice(0, 11);

/** Returns the event classes in the order of CONFIG GET; undefined if a class is unknown. */
export function parseClasses(text: string): string | undefined {
  const wanted = new Set(text.replaceAll("A", allClasses));
  const found = [...classes].filter((one) => wanted.delete(one)).join("");
  if (wanted.size > 0) return undefined;
  // Redis 7.0 has no class for arrays.
  return found.replace(/^g\$lshzxetda?/, "A");
}

const EVENTS = "notify-keyspace-events";
const POLICY = "maxmemory-policy";
const SYNC = "appendfsync";
/** The values of `appendfsync`, and the corresponding sync levels of the engine's file. */
const syncLevels = { always: "full", everysec: "normal", no: "off" } as const;
const syncNames = { full: "always", normal: "everysec", off: "no" } as const;
/** Settings that can't be changed. */
function fixedSettings({ file }: Engine): Readonly<Record<string, string>> {
  return {
    save: "",
    // Every write is stored before its reply, if there is a file.
    appendonly: file === undefined ? "no" : "yes",
    "aof-use-rdb-preamble": "no",
  };
}

/** Settings that only describe the engine. CONFIG SET refuses any value. */
const shownSettings: Readonly<Record<string, string>> = {
  activedefrag: "yes",
  "active-defrag-ignore-bytes": String(FREE_BYTES_MIN),
};

/** `CONFIG GET name`, or `CONFIG GET *`. The node selects what its client has asked for. */
export function get(call: Call): void {
  const wanted = call.word(2);
  const { engine } = call;
  const { settings } = engine;
  const sync = syncNames[engine.file?.synchronous ?? "normal"];
  // If `A` is set, Redis doesn't show `n`, `o` and `c`, although they apply.
  const events = settings.notifiedEvents.replace(/An?o?c?/, "A");
  const own = { ...settings.values, [EVENTS]: events, [POLICY]: settings.policy, [SYNC]: sync };
  const found = Object.entries({ ...fixedSettings(engine), ...own, ...shownSettings })
    .flatMap(([name, value]) => [[name, value], [synonymOf(name) ?? name, value]] as const)
    .filter(([name]) => wanted === "*" || wanted === name);
  writeData(call.out, Object.fromEntries(found.map(([name, value]) => [name, String(value)])));
}

export function set(call: Call): void {
  const { engine } = call;
  const { settings } = engine;
  const fixed = fixedSettings(engine);
  const changes = new Map<string, () => void>();
  for (let i = 2; i + 1 < call.argCount; i += 2) {
    if (changes.has(call.word(i))) throw refusal(call, i, "duplicate parameter");
    changes.set(call.word(i), () => {});
  }
  for (let i = 2; i + 1 < call.argCount; i += 2) {
    const word = call.word(i);
    const name = settings.find(word);
    const text = decode(call.arg(i + 1));
    if (name !== undefined) {
      const value = name === "maxmemory" ? readMemory(call, i) : readLimit(call, i, minima[name] ?? 0);
      changes.set(word, () => settings.values[name] = value);
    } else if (word === POLICY) {
      const policy = evictionPolicies.find((name) => name === text.toLowerCase());
      if (policy === undefined) {
        throw refusal(call, i, `argument(s) must be one of the following: ${evictionPolicies.join(", ")}`);
      }
      changes.set(word, () => engine.setEvictionPolicy(policy));
    } else if (word === SYNC) {
      const value = text.toLowerCase();
      if (!Object.hasOwn(syncLevels, value)) {
        throw refusal(call, i, "argument(s) must be one of the following: everysec, always, no");
      }
      const { file } = engine;
      if (file !== undefined) changes.set(word, () => file.synchronous = syncLevels[value as keyof typeof syncLevels]);
    } else if (word === EVENTS) {
      const classes = parseClasses(text);
      if (classes === undefined) throw refusal(call, i, "Invalid event class character. Use 'Ag$lshzxeKEtmdnocaSTIV'.");
      changes.set(word, () => settings.notifiedEvents = classes);
    } else if (Object.hasOwn(shownSettings, word)) throw refusal(call, i, "can't set immutable config");
    else if (!Object.hasOwn(fixed, word)) throw refusal(call, i, "the embedded engine doesn't have it");
    else if (fixed[word] !== text.toLowerCase()) throw refusal(call, i, `it is always "${fixed[word]}"`);
  }
  for (const change of changes.values()) change();
  engine.eviction.makeRoom();
  call.out.status("OK");
}
function refusal(call: Call, arg: number, problem: string): CommandError {
  const name = decode(call.arg(arg));
  return new CommandError(`ERR CONFIG SET failed (possibly related to argument '${name}') - ${problem}`);
}
/** The minimum of each setting whose minimum isn't 0. */
const minima: Readonly<Record<string, number>> = { "list-max-listpack-size": -5, "maxmemory-samples": 1 };
function readMemory(call: Call, arg: number): number {
  const value = parseMemory(call.word(arg + 1));
  if (value !== undefined) return value;
  throw refusal(call, arg, "argument must be a memory value");
}
function readLimit(call: Call, arg: number, min: number): number {
  const value = parseInteger(call.arg(arg + 1));
  if (typeof value !== "number") throw refusal(call, arg, "argument couldn't be parsed into an integer");
  if (value >= min) return value;
  throw refusal(call, arg, `argument must be between ${min} and ${Number.MAX_SAFE_INTEGER} inclusive`);
}

export const NO_FILE = "ERR the data is in memory only; the option servers can name a file: embedded:PATH";

/** Returns the data file. Throws if the engine runs in memory only. */
function checkFile({ engine: { file } }: Call): EngineFile {
  if (file !== undefined) return file;
  throw new CommandError(NO_FILE);
}

export function bgsave(call: Call): void {
  if (call.argCount > 2 || (call.argCount === 2 && call.word(1) !== "schedule")) throw new CommandError(syntaxError);
  void checkFile(call).saves.save();
  call.out.status("Background saving started");
}

export function bgrewriteaof(call: Call): void {
  checkFile(call).compact();
  call.out.status("Background append only file rewriting started");
}
export const lastsave: Handler = ({ engine, out }) => out.integer(Math.floor(engine.savedAt / 1000));
