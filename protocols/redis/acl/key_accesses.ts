/**
 * Which keys a command reads and writes, as Redis' access control sees it. Routing needs less: it has to find the keys,
 * but not what happens to them (multi_key.ts).
 */
import { STAR } from "../../../core/lib/bytes.ts";
import { KeyList, type Request } from "../../../core/pipeline/request.ts";
import type { KeySpec } from "../commands/command_metadata.ts";
import type { RedisCommand } from "../commands/command_table.ts";
import { findKeysOf } from "../commands/multi_key.ts";
import { findWord } from "../wire/build_request.ts";
import { numberAt } from "../wire/transaction_codec.ts";

export const READ = 1;
export const WRITE = 2;

/** The flags of key specifications that mean a write. */
const writeFlags = ["insert", "update", "delete"];

/** The keys of one request at a time. Reused. */
export class KeyAccesses {
  /** True once `find` has run for the current request. The caller resets it for the next request. */
  areFound = false;
  count = 0;
  /** The argument index of each key, and what the command does with it: a sum of READ and WRITE, or 0. */
  args = new Int32Array(16);
  needs = new Uint8Array(16);
  /** The command may use keys that can't be found. */
  isIncomplete = false;
  /** The option with which SORT reads keys by a pattern, if any. */
  pattern: "BY" | "GET" | undefined;
  readonly #found = new KeyList();
  readonly #rows = new Map<RedisCommand, CommandAccess>();
  /** The access of the last request's command: the next request often has the same one. */
  #last: { readonly command: RedisCommand; readonly access: CommandAccess } | undefined;

  find(request: Request): void {
    this.areFound = true;
    this.count = 0;
    this.isIncomplete = false;
    this.pattern = undefined;
    const command = request.command as RedisCommand;
    const { special, range, specs } = this.#accessOf(command);
    if (range !== undefined) {
      const last = range.last < 0 ? request.argCount + range.last : range.last;
      for (let arg = range.first; arg <= last && arg < request.argCount; arg += range.step) this.add(arg, range.needs);
      return;
    }
    if (special !== undefined) return special(request, this);
    for (const { spec, needs } of specs) {
      if (!hasValidCount(spec, request)) {
        // The command fails, and so Redis checks none of its keys.
        this.count = 0;
        return;
      }
      this.#found.clear();
      findKeysOf(spec, request, this.#found);
      for (let i = 0; i < this.#found.count; i++) this.add(this.#found.args[i]!, needs);
    }
    if (command.isLearned) this.isIncomplete = !isFullyDescribed(command);
  }

  #accessOf(command: RedisCommand): CommandAccess {
    if (this.#last?.command === command) return this.#last.access;
    let access = this.#rows.get(command);
    if (access === undefined) this.#rows.set(command, access = describe(command));
    this.#last = { command, access };
    return access;
  }

  add(arg: number, needs: number): void {
    if (this.count === this.args.length) {
      const [args, all] = [this.args, this.needs];
      this.args = new Int32Array(args.length * 2);
      this.needs = new Uint8Array(args.length * 2);
      this.args.set(args);
      this.needs.set(all);
    }
    this.args[this.count] = arg;
    this.needs[this.count++] = needs;
  }
}

interface SpecAccess {
  readonly spec: KeySpec;
  readonly needs: number;
}
interface CommandAccess {
  readonly specs: readonly SpecAccess[];
  /** The key positions if they are a fixed range, as for most commands. A negative `last` counts from the end. */
  readonly range:
    | { readonly first: number; readonly last: number; readonly step: number; readonly needs: number }
    | undefined;
  readonly special: ((request: Request, keys: KeyAccesses) => void) | undefined;
}

function describe(command: RedisCommand): CommandAccess {
  const specs = accessesOf(command);
  const special = specialCommands.get(command.name);
  const [access] = specs;
  const { begin_search: begin, find_keys: find } = access?.spec ?? {};
  const isRange = specs.length === 1 && special === undefined && !command.isLearned && begin?.type === "index" &&
    find?.type === "range" && find.spec.limit < 2;
  if (!isRange) return { specs, range: undefined, special };
  const { index: first } = begin.spec;
  const { lastkey, keystep: step } = find.spec;
  return {
    specs,
    range: { first, last: lastkey < 0 ? lastkey : first + lastkey, step, needs: access!.needs },
    special,
  };
}

export function accessesOf({ metadata }: RedisCommand): readonly SpecAccess[] {
  const { key_specs: specs = [], keys: { first, last, step } } = metadata;
  if (specs.length === 0 && first > 0) {
    // A module's command can do anything with its keys.
    const spec: KeySpec = {
      flags: [],
      begin_search: { type: "index", spec: { index: first } },
      find_keys: { type: "range", spec: { lastkey: last < 0 ? last : last - first, keystep: step, limit: 0 } },
    };
    return [{ spec, needs: READ | WRITE }];
  }
  return specs.filter(({ flags }) => !flags.includes("not_key")).map((spec) => ({
    spec,
    needs: (spec.flags.includes("access") ? READ : 0) |
      (writeFlags.some((flag) => spec.flags.includes(flag)) ? WRITE : 0),
  }));
}

/** False for some commands of later servers and of modules: they can have keys that their description doesn't show. */
export function isFullyDescribed({ metadata }: RedisCommand): boolean {
  const { key_specs: specs = [], keys } = metadata;
  if (specs.length === 0) return keys.first > 0;
  return specs.every(({ flags, begin_search, find_keys }) =>
    begin_search.type !== "unknown" && find_keys.type !== "unknown" && !flags.includes("incomplete")
  );
}

/** False if the command's key count is invalid, or exceeds its arguments. */
export function hasValidCount({ begin_search: begin, find_keys: find }: KeySpec, request: Request): boolean {
  if (find.type !== "keynum" || begin.type !== "index") return true;
  const { keynumidx, firstkey, keystep } = find.spec;
  const { index } = begin.spec;
  const count = index + keynumidx < request.argCount ? numberAt(request, index + keynumidx) : -1;
  return count > 0 && index + firstkey + (count - 1) * keystep < request.argCount;
}

/** Commands whose key access depends on their other arguments. */
const specialCommands: ReadonlyMap<string, (request: Request, keys: KeyAccesses) => void> = new Map([
  ["set", (request, keys) => keys.add(1, findWord(request, "get", 3) > 0 ? READ | WRITE : WRITE)],
  ["bitfield", (request, keys) => keys.add(1, onlyGets(request) ? READ : READ | WRITE)],
  ["sort", sort],
  ["sort_ro", sort],
  ["migrate", (request, keys) => {
    let first = 3;
    let last = 3;
    for (let arg = 6; arg < request.argCount - 1; arg++) {
      if (request.isWord(arg, "keys")) {
        // MIGRATE fails if it has both a key and KEYS.
        [first, last] = request.argEnd(3) > request.argStart(3) ? [1, 0] : [arg + 1, request.argCount - 1];
        break;
      }
      if (request.isWord(arg, "auth")) arg++;
      else if (request.isWord(arg, "auth2")) arg += 2;
    }
    for (let arg = first; arg <= last; arg++) keys.add(arg, READ | WRITE);
  }],
]);

/** True for a read-only BITFIELD. An invalid BITFIELD counts as a write. */
function onlyGets(request: Request): boolean {
  const { argCount } = request;
  for (let arg = 2; arg < argCount; arg++) {
    if (request.isWord(arg, "get") && arg + 2 < argCount) arg += 2;
    else if (request.isWord(arg, "overflow") && arg + 1 < argCount) arg++;
    else return false;
  }
  return true;
}

function sort(request: Request, keys: KeyAccesses): void {
  const { argCount, command } = request;
  const isReadOnly = command.name === "sort_ro";
  keys.add(1, READ);
  let store = 0;
  for (let arg = 2; arg < argCount; arg++) {
    if (request.isWord(arg, "asc") || request.isWord(arg, "desc") || request.isWord(arg, "alpha")) continue;
    if (request.isWord(arg, "limit") && arg + 2 < argCount) arg += 2;
    else if (!isReadOnly && request.isWord(arg, "store") && arg + 1 < argCount) store = ++arg;
    else if (request.isWord(arg, "by") && arg + 1 < argCount) {
      if (request.arg(++arg).includes(STAR)) keys.pattern ??= "BY";
    } else if (request.isWord(arg, "get") && arg + 1 < argCount) {
      arg++;
      keys.pattern ??= "GET";
    } else break;
  }
  if (store > 0) keys.add(store, WRITE);
}
