/**
 * Scripts and functions run with their caller's permissions. The embedded engine checks those itself, and gets them
 * with the request (caller_codec.ts). A server knows only the node's user, so it gets the script with a prelude
 * that checks each command (prelude_runtime.ts). There, EVALSHA and FCALL become EVAL: the node remembers the
 * source code from SCRIPT LOAD and FUNCTION LOAD.
 */
import type { NodeView } from "../../../core/frontend/node_view.ts";
import { ByteWriter, concatBytes, encode, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { type Command, Request, Routing } from "../../../core/pipeline/request.ts";
import type { CommandTable, RedisCommand } from "../commands/command_table.ts";
import { asFunctionError, functionScript } from "../effects/lua/function_script.ts";
import { luaPattern, luaText } from "../effects/lua/literals.ts";
import { functionNameOf, type Script, type Scripts, startOfCode } from "../effects/scripts.ts";
import { writeRequest } from "../wire/build_request.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { Callers } from "./callers.ts";
import { isFullyDescribed } from "./key_accesses.ts";
import { writeSpecs } from "./key_specs.ts";
import { AclLog, unknownClient } from "./log.ts";
import { PRELUDE } from "./prelude_runtime.ts";
import { denialText, reasons, type ScriptDenial } from "./script_denials.ts";
import type { Selector } from "./selector.ts";
import type { User } from "./user.ts";

/** No script has this hash, so the datastore replies with the error NOSCRIPT. */
export const UNKNOWN_HASH = "0".repeat(40);
const UNKNOWN_FUNCTION =
  "return {err='ERR Function not found, or this node does not know its code: load the library again'}";
/** Enforces `no-writes` even if the library computes its flags. */
const APPLY_FLAGS = "for _,flag in ipairs(flags) do if string.lower(flag)=='no-writes' then forbid_writes() end end";

/** The prelude for a user's scripts. It is cached until the user's permissions change. */
interface Prelude {
  readonly code: Uint8Array;
  readonly generation: number;
  /** The hashes of the wrapped forms of each script or library, by the name of the function, if any. */
  readonly hashes: WeakMap<Script, Map<string | undefined, string>>;
}

export class ScriptPermissions {
  readonly log = new AclLog();
  readonly #callers: Callers;
  readonly #table: CommandTable;
  readonly #scripts: Scripts;
  /** The preludes by `User.selectors`. */
  readonly #preludes = new WeakMap<readonly Selector[], Prelude>();
  /** What the errors of a wrapped script should name: the hash of the original, or a function. */
  readonly #origins = new WeakMap<Script, { readonly hash: string; readonly name: string | undefined }>();

  /** Returns the function libraries of the embedded engine, including their shebang lines. */
  libraries: (() => Iterable<Uint8Array>) | undefined;

  constructor(table: CommandTable, scripts: Scripts) {
    this.#table = table;
    this.#callers = new Callers(table);
    this.#scripts = scripts;
  }

  /** Records the libraries in a reply to FUNCTION LIST WITHCODE. */
  learnLibraries(reply: Reply): void {
    if (reply.kind === ReplyKind.Error) return;
    const cursor = new ReplyCursor().begin(reply);
    for (let libraries = cursor.count; libraries > 0; libraries--) {
      for (let fields = cursor.next().count; fields > 0; fields -= 2) {
        const isCode = cursor.next().text === "library_code";
        cursor.next();
        if (isCode) this.#scripts.addLibrary(cursor.value);
        cursor.skip();
      }
    }
  }

  /**
   * Logs a denial that a script has caught, so that no error takes it to the client's node. `at` is in monotonic ms.
   */
  noteCaught(denial: ScriptDenial, at: number): void {
    this.log.note({ ...denial, context: "lua", client: unknownClient(denial.username), at });
  }

  /** Returns a request that runs a script with a restricted user's permissions, valid until the next call. */
  restricted(request: Request, user: User, node: Pick<NodeView, "ring">): Request {
    return node.ring.enginesCheckUsers ? this.#callers.attach(request, user) : this.wrapped(request, user);
  }
  /** Replaces a request's caller, if it has one, with the prelude. */
  withPrelude(request: Request): Request {
    const caller = this.#callers.of(request);
    return caller === undefined ? request : this.wrapped(request, caller);
  }
  /** Rewrites a restricted user's EVAL, EVALSHA, FCALL or read-only variant so that it runs with the prelude. */
  wrapped(request: Request, user: User): Request {
    const { name } = request.command;
    const isReadOnly = name.endsWith("_ro");
    const args = Array.from({ length: request.argCount - 2 }, (_, i) => request.arg(i + 2));
    const command = this.#table.find(isReadOnly ? "eval_ro" : "eval")!;
    const build = (code: Uint8Array | string, row: Command = command) =>
      writeRequest([row.name.toUpperCase(), code, ...args], new Request(row), new ByteWriter());
    const called = name.startsWith("fcall") ? functionNameOf(request) : undefined;
    const script = this.find(request);
    const wrapped = script !== undefined
      ? build(this.#wrap(script, called, user).text)
      : called === undefined
      ? build(UNKNOWN_HASH, request.command)
      : build(UNKNOWN_FUNCTION);
    wrapped.copyOrigin(request);
    wrapped.quiet = request.quiet;
    wrapped.keyArg = wrapped.command === command ? 0 : request.keyArg;
    return wrapped;
  }
  /** The script or library that a request runs, if this node knows it. */
  find(request: Request): Script | undefined {
    const { name } = request.command;
    if (name.startsWith("evalsha")) return this.#scripts.find(request);
    if (name.startsWith("eval")) return this.#scripts.learn(request, 1);
    if (this.#scripts.findFunction(request) === undefined) {
      for (const code of this.libraries?.() ?? []) this.#scripts.addLibrary(code);
    }
    return this.#scripts.findFunction(request);
  }
  /** Returns the wrapped form of a script, or of the function `name` of a library. */
  #wrap(original: Script, name: string | undefined, user: User): Script {
    const { code, hashes } = this.#preludeOf(user);
    let script = this.#scripts.get(hashes.get(original)?.get(name) ?? "");
    if (script !== undefined && this.#origins.has(script)) return script;
    const { facts, hash } = original;
    const text = name === undefined
      ? original.text
      : functionScript(original.text, name, facts.functions.get(name), APPLY_FLAGS);
    const start = startOfCode(text);
    script = this.#scripts.add(concatBytes(text.subarray(0, start), code, text.subarray(start)));
    // The prelude calls no commands of its own, which its text doesn't show.
    script.facts = { ...facts, listsLibrary: true, isGuard: false };
    this.#origins.set(script, { hash, name });
    hashes.set(original, (hashes.get(original) ?? new Map()).set(name, script.hash));
    return script;
  }
  #preludeOf({ name, selectors }: User): Prelude {
    const { generation } = this.#table;
    let prelude = this.#preludes.get(selectors);
    if (prelude?.generation !== generation) {
      prelude = { code: this.#write(name, selectors), generation, hashes: new WeakMap() };
      this.#preludes.set(selectors, prelude);
    }
    return prelude;
  }

  #write(username: string, selectors: readonly Selector[]): Uint8Array {
    const errors = reasons.map((reason) =>
      denialText({ reason, object: "\0" }, username, this.#table.dialect).split("\0")
    );
    const rows = [...this.#table.byName.values()].filter(({ routing }) => routing !== Routing.Refused);
    const parts: Readonly<Record<string, string>> = {
      SPECS: writeSpecs(this.#table),
      REASONS: `{${errors.map((parts) => `{${parts.map((part) => luaText(encode(part)))}}`)}}`,
      SELECTORS: `{${selectors.map((selector) => writeSelector(selector, rows)).join(",")}}`,
    };
    return encode(PRELUDE.replace(/\b(?:SPECS|REASONS|SELECTORS)\b/g, (name) => parts[name]!));
  }

  /** Makes the error of a wrapped script name the script or function that the client has called. */
  explain(text: string): string {
    const script = this.#scripts.get(text.match(/\b[0-9a-f]{40}\b/g)?.at(-1) ?? "");
    const origin = script && this.#origins.get(script);
    if (origin === undefined) return text;
    const { hash } = script!;
    return origin.name === undefined ? text.replace(hash, origin.hash) : asFunctionError(text, hash, origin.name);
  }
}

function names(all: Iterable<string>): string {
  return luaText(encode(` ${[...all].join(" ")} `));
}

function writeSelector(selector: Selector, rows: readonly RedisCommand[]): string {
  const commands = rows.filter((row) =>
    selector.commands.allowsRow(row) && (selector.hasAllKeys || !row.isLearned || isFullyDescribed(row))
  ).map(({ name }) => name);
  const fields = ["allows={}", `commands=${names([...commands, ...selector.commands.firstArguments])}`];
  if (!selector.hasAllKeys) {
    const keys = selector.keys.map(({ access, text }) => `{${access},${luaPattern(encodeLatin1(text))}}`);
    fields.push(`keys={${keys.join(",")}}`);
  }
  if (!selector.hasAllChannels) {
    fields.push(`channels={${selector.channels.map(({ text }) => luaPattern(encodeLatin1(text))).join(",")}}`);
  }
  if (selector.readsAllKeys) fields.push("all=true");
  return `{${fields.join(",")}}`;
}
