/**
 * Redis knows a script after one EVAL, but here that has reached only one owner. So the node loads a script everywhere
 * when clients call it by its hash, and sends its text until that is done.
 */
import { decode } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/request.ts";
import type { ScriptContext } from "../../../core/spanning.ts";
import { UNKNOWN_HASH } from "../acl/script_guard.ts";
import type { CommandTable } from "../commands/command_table.ts";
import type { Script, Scripts } from "../effects/scripts.ts";
import type { RedisSession } from "../session.ts";
import { resolvedRequest } from "../wire/build_request.ts";
import { type Word, wordsOf } from "./commands.ts";

/** A script in use is loaded again this often, because owners restart and change. */
const RELOAD_MS = 10_000;

export class KnownScripts {
  readonly #table: CommandTable;
  readonly #scripts: Scripts;
  readonly #loads = new WeakMap<Script, { readonly at: number; isDone: boolean }>();

  constructor(table: CommandTable, scripts: Scripts) {
    this.#table = table;
    this.#scripts = scripts;
  }

  /** See `SpanningCodec.forAnyOwner`. */
  forAnyOwner(request: Request, session: RedisSession, { clock, sendToAll }: ScriptContext): Request {
    const { name } = request.command;
    const isQueued = session.transaction !== undefined;
    // The scripts of limited users are always sent as text.
    if (isQueued ? !session.user.isUnrestricted : session.localOnly) return request;
    if (name === "script|exists") return isQueued ? request : this.#withKnownHashes(request);
    if (name === "eval_ro" || (name === "eval" && isQueued)) this.#scripts.learn(request, 1);
    const script = name.startsWith("evalsha") ? this.#scripts.find(request) : undefined;
    if (script === undefined) return request;
    const last = this.#loads.get(script);
    const now = clock.now();
    if (last === undefined || now - last.at > RELOAD_MS) {
      const load = { at: now, isDone: false };
      this.#loads.set(script, load);
      sendToAll(resolvedRequest(this.#table, ["SCRIPT", "LOAD", script.text]), () => load.isDone = true);
    } else if (last.isDone) return request;
    return this.#inPlaceOf(request, [name.replace("sha", ""), script.text, ...wordsOf(request, 2)]);
  }
  /** A script over several owners runs at this node, so it doesn't exist if only the datastores have it. */
  #withKnownHashes(request: Request): Request {
    const hashes = wordsOf(request, 2).map((hash) => this.#scripts.has(decode(hash)) ? hash : UNKNOWN_HASH);
    return this.#inPlaceOf(request, ["SCRIPT", "EXISTS", ...hashes]);
  }
  #inPlaceOf(request: Request, words: readonly Word[]): Request {
    const other = resolvedRequest(this.#table, words);
    other.copyOrigin(request);
    other.quiet = request.quiet;
    return other;
  }
}
