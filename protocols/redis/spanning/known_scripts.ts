/**
 * The scripts that a coordinator knows, and the form in which it sends them.
 *
 * Redis knows a script after one EVAL, but here that has reached only one owner. So the node loads a script everywhere
 * when clients call it by its hash, and sends its text until that is done. For a hash that it doesn't know, it first
 * asks the other nodes of its datacenter.
 */
import type { KeyTags, PeerQuery, ScriptContext } from "../../../core/contracts/spanning.ts";
import { decode, decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { type ScriptPermissions, UNKNOWN_HASH } from "../acl/script_permissions.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { type Word, wordsOf } from "../commands/parsed_commands.ts";
import { type ScriptFacts, UNKNOWN_FACTS } from "../effects/lua/script_facts.ts";
import { buildQuery } from "../effects/queries.ts";
import { hasValidKeys, type Script, type Scripts } from "../effects/scripts.ts";
import { readLibraries } from "../rdb/libraries.ts";
import type { RedisSession } from "../session/session.ts";
import { resolvedRequest } from "../wire/build_request.ts";
import { renamed } from "../wire/caller_codec.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { numberAt } from "../wire/transaction_codec.ts";
import { guardArguments, guardOf } from "./key_guard.ts";
import { GuardFlag } from "./key_guard_runtime.ts";

/** A script in use is loaded again this often, because owners restart and change. */
const RELOAD_MS = 10_000;
const PRIVATE_COPIES = "the script {hash} may use keys that it doesn't declare, and sees only those of one node, " +
  "because this cluster can't run transactions over several nodes; give its keys a common hash tag";
/** Runs in place of a script that can't be checked, so that the error has its place in a transaction, too. */
const REFUSAL = `return {err="CROSSSLOT The script may use keys of other nodes than its declared keys, and this ` +
  `cluster can't run transactions over several nodes; give its keys a common hash tag, or see script_private_copies"}`;
const ECHO_INTEGERS = "local all={} for i,text in ipairs(ARGV) do all[i]=tonumber(text) end return all";
/** For one SCRIPT EXISTS. */
const QUERIES_MAX = 64;
const FIRST_KEY = 3;
const HASH_SIGN = 0x23;
const GUARDS_MAX = 256;

export class KnownScripts {
  readonly #table: CommandTable;
  readonly #scripts: Scripts;
  readonly #permissions: ScriptPermissions;
  #loads = new WeakMap<Script, { readonly at: number; isDone: boolean }>();
  /** The guards by the hashes of their scripts, and the first script of each. */
  readonly #guards = new Map<string, Script>();
  readonly #originals = new WeakMap<Script, Script>();
  /** Scripts of which the log has said that they can make private copies. */
  readonly #reported = new WeakSet<Script>();

  constructor(table: CommandTable, scripts: Scripts, permissions: ScriptPermissions) {
    this.#table = table;
    this.#scripts = scripts;
    this.#permissions = permissions;
  }

  /** The script or library that a command runs, if this node knows it. */
  find(command: Request): Script | undefined {
    return this.#permissions.find(command);
  }
  /** Takes the libraries that a function needs, from FUNCTION DUMP. Its next call may then need no transaction. */
  learnLibraries(command: Request, dump: Uint8Array): void {
    if (this.find(command) === undefined) { for (const code of readLibraries(dump)) this.#scripts.addLibrary(code); }
  }
  /**
   * Returns queries that ask peers for the source of the scripts which an EVALSHA or SCRIPT EXISTS names, and which
   * this node doesn't know. The scripts in the answers are remembered.
   */
  askFor(request: Request): PeerQuery[] {
    const { name } = request.command;
    const hashes = name.startsWith("evalsha") ? [request.arg(1)] : name === "script|exists" ? wordsOf(request, 2) : [];
    const take = (answer: Reply) => {
      const { isNull, value } = new ReplyCursor().begin(answer);
      if (!isNull) this.#scripts.add(value);
    };
    return hashes.filter((hash) => hash.length === UNKNOWN_HASH.length && !this.#scripts.has(decode(hash)))
      .slice(0, QUERIES_MAX).map((hash) => ({ request: buildQuery(this.#table, "script", hash), take }));
  }
  factsOf(command: Request): ScriptFacts {
    return this.find(command)?.facts ?? UNKNOWN_FACTS;
  }
  /** True for a command whose script may use keys that another node owns. */
  mayLeave(command: Request, tags: KeyTags): boolean {
    const script = this.find(command);
    // EVALSHA gets NOSCRIPT.
    if (script === undefined) return command.command.name.startsWith("fcall");
    const { keys, commands } = script.facts;
    return keys !== "declared" || (tags.hasDatabaseRule && commands.some(({ namesDatabases }) => namesDatabases));
  }
  /** How a script runs in a cluster without cross-shard transactions. */
  #wayAtOneNode(command: Request, script: Script, context: ScriptContext): "plain" | "guarded" | "refused" {
    const { keys } = script.facts;
    if (keys === "declared" || !hasValidKeys(command)) return "plain";
    const hasTag = findTag(command, context.tags) !== undefined;
    if (context.refusesPrivateCopies()) {
      if (keys === "any" && command.command.name.startsWith("eval")) return "guarded";
      if (!hasTag) return "refused";
    }
    if ((!hasTag || keys === "hidden") && !this.#reported.has(script)) {
      this.#reported.add(script);
      context.logger.warn(PRIVATE_COPIES, { hash: script.hash });
    }
    return "plain";
  }

  /**
   * Rewrites a client's script request so that it can run on any node that owns its keys, regardless of which nodes
   * have cached the script.
   */
  forAnyOwner(request: Request, session: RedisSession, context: ScriptContext): Request {
    const { name } = request.command;
    const isQueued = session.transaction !== undefined;
    if (session.localOnly && !isQueued) return request;
    if (name === "script|exists") return isQueued ? request : this.#withKnownHashes(request, context);
    // The client may have found that an owner lacks a script.
    if (name === "script|load") this.#loads = new WeakMap();
    // A later command of the transaction may call it.
    if (name === "script|load" && isQueued) this.#scripts.learn(request, 2);
    const isWhole = context.hasOneKeyspace();
    const isFunction = name.startsWith("fcall");
    if (isFunction ? isWhole : !name.startsWith("eval")) return request;
    const script = this.find(request);
    if (script === undefined) {
      // An owner may have it, but this node can't tell which keys it uses.
      const mustKnow = !isFunction && (isWhole || context.refusesPrivateCopies());
      return mustKnow ? this.#calling(request, name, UNKNOWN_HASH) : request;
    }
    const way = isWhole ? "plain" : this.#wayAtOneNode(request, script, context);
    if (way === "refused") return this.#calling(request, name.endsWith("_ro") ? "eval_ro" : "eval", REFUSAL);
    if (way === "guarded") {
      const flags = GuardFlag.Final + (findTag(request, context.tags) === undefined ? "" : GuardFlag.SeesNode) +
        (script.facts.countsReceivers ? GuardFlag.CountsReceivers : "");
      return this.guarded([request], [], flags, context, !isQueued);
    }
    const asText = this.forAnyPrimary(request, session);
    if (asText !== request) return asText;
    const staysAsIs = !name.startsWith("evalsha") || this.#isLoaded(script, context);
    return staysAsIs ? request : this.#calling(request, name.replace("sha", ""), script.text);
  }

  /**
   * Sends the first call of each script in a transaction as text. The primary can change unnoticed, and if the new one
   * answered NOSCRIPT, the other commands would still run, so the client couldn't retry.
   */
  forAnyPrimary(request: Request, session: RedisSession): Request {
    const { name } = request.command;
    if (session.transaction === undefined || !name.startsWith("eval")) return request;
    // This also learns the script of an EVAL.
    const script = this.find(request);
    const sent = session.transaction.scripts ??= new Set();
    // A text for each of thousands of calls could exceed the size limit of a request.
    if (script === undefined || sent.has(script.hash)) return request;
    sent.add(script.hash);
    return name.includes("sha") ? this.#calling(request, name.replace("sha", ""), script.text) : request;
  }

  /**
   * Returns one request that runs the commands in a guard (key_guard.ts). `others` are more keys of their owner. If
   * `mayUseHash`, the guard is called by its hash when the client has done so.
   */
  guarded(
    commands: readonly Request[],
    others: readonly Uint8Array[],
    flags: string,
    context: ScriptContext,
    mayUseHash: boolean,
  ): Request {
    commands = commands.map((command) => this.#permissions.withPrelude(command));
    const calls = new Map(commands.filter(({ command }) => command.scripts).map((call) => [call, this.find(call)!]));
    const scripts = [...new Set(calls.values())].sort((a, b) => a.hash < b.hash ? -1 : 1);
    const guard = this.#guardOf(scripts);
    const first = commands[0]!;
    const { name } = first.command;
    const suffix = name.endsWith("_ro") ? "_ro" : "";
    if (suffix !== "" || (guard.text[0] === HASH_SIGN && this.#scripts.writesNothing(first))) {
      flags += GuardFlag.ReadOnly;
    }
    const isByHash = mayUseHash && name.startsWith("evalsha") && this.#isLoaded(guard, context);
    const numberOf = (command: Request) => 1 + scripts.indexOf(calls.get(command)!);
    return this.#inPlaceOf(first, [
      ...isByHash ? [`evalsha${suffix}`, guard.hash] : [`eval${suffix}`, guard.text],
      ...guardArguments(commands, numberOf, others, flags, context),
    ]);
  }
  #guardOf(scripts: readonly Script[]): Script {
    const name = [this.#table.generation, ...scripts.map(({ hash }) => hash)].join();
    let guard = this.#guards.get(name);
    // SCRIPT FLUSH removes guards, too.
    if (guard !== undefined && this.#scripts.get(guard.hash) === guard) return guard;
    if (this.#guards.size >= GUARDS_MAX) this.#guards.clear();
    this.#guards.set(name, guard = this.#scripts.add(guardOf(scripts, this.#table)));
    this.#originals.set(guard, scripts[0]!);
    return guard;
  }
  /** True for NOSCRIPT. This node then sends scripts as text until it has loaded them again. */
  wasForgotten({ kind, bytes, start, end }: Reply): boolean {
    const isForgotten = kind === ReplyKind.Error && decodeLatin1(bytes, start, end).startsWith("-NOSCRIPT");
    if (isForgotten) this.#loads = new WeakMap();
    return isForgotten;
  }

  /** Begins to load the script at all owners if that is due. */
  #isLoaded(script: Script, { clock, sendToAll }: ScriptContext): boolean {
    const last = this.#loads.get(script);
    const now = clock.now();
    if (last !== undefined && now - last.at <= RELOAD_MS) return last.isDone;
    const load = { at: now, isDone: false };
    this.#loads.set(script, load);
    const send = ({ text }: Script, onSuccess: () => void) =>
      sendToAll(resolvedRequest(this.#table, ["SCRIPT", "LOAD", text]), onSuccess);
    const original = this.#originals.get(script);
    if (original !== undefined) send(original, () => {});
    send(script, () => load.isDone = true);
    return false;
  }
  /**
   * A script over several owners runs at this node, so it doesn't exist if only the datastores have it. They needn't
   * have one that is sent as text.
   */
  #withKnownHashes(request: Request, context: ScriptContext): Request {
    const scripts = wordsOf(request, 2).map((hash) => this.#scripts.get(decode(hash).toLowerCase()));
    const isSentByHash = (script: Script) => this.#loads.has(script);
    const known = scripts.filter((script) => script !== undefined);
    // Only with one keyspace do other nodes ask this one for a script. EVAL_RO needs Redis 7.
    const canAnswer = context.hasOneKeyspace() && parseInt(this.#table.version.version, 10) >= 7;
    const words = !canAnswer || known.length === 0 || known.some(isSentByHash)
      ? ["SCRIPT", "EXISTS", ...scripts.map((script) => script?.hash ?? UNKNOWN_HASH)]
      : ["EVAL_RO", ECHO_INTEGERS, "0", ...scripts.map((script) => script === undefined ? "0" : "1")];
    return this.#inPlaceOf(request, words);
  }
  #calling(request: Request, name: string, script: Word): Request {
    return this.#inPlaceOf(request, [renamed(request, name), script, ...wordsOf(request, 2)]);
  }
  #inPlaceOf(request: Request, words: readonly Word[]): Request {
    const other = resolvedRequest(this.#table, words);
    other.copyOrigin(request);
    other.quiet = request.quiet;
    return other;
  }

  /**
   * Returns a script's error as the client should see it. If `forAnyOwner` has substituted a rewritten script, the hash
   * in the error is replaced with that of the client's script. A NOSCRIPT error also makes this node forget which
   * scripts it has loaded.
   */
  explainError(error: Reply): Reply {
    const text = decodeLatin1(error.bytes, error.start, error.end);
    if (this.wasForgotten(error)) return error;
    const script = this.#scripts.get(/ script: ([0-9a-f]{40})\b/.exec(text)?.[1] ?? "");
    const original = script && this.#originals.get(script);
    if (original === undefined) return error;
    return Reply.of(encodeLatin1(text.replace(script!.hash, original.hash)), error.kind);
  }
}

export function endOfKeys(command: Request): number {
  return Math.min(command.argCount, FIRST_KEY + numberAt(command, FIRST_KEY - 1));
}

/** The first tag among the keys that a script declares (`KeyTags.tagOf`). */
export function findTag(command: Request, tags: KeyTags): Uint8Array | undefined {
  const end = endOfKeys(command);
  let tag;
  for (let arg = FIRST_KEY; arg < end && tag === undefined; arg++) tag = tags.tagOf(command.arg(arg), command.database);
  return tag;
}
