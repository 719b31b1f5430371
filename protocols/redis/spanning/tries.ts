/** Builds the request with which an owner tries scripts, and reads its reply (docs/internals/scripts.md). */
import type { Try, TryCodec, TryContext, TryOutcome } from "../../../core/contracts/spanning.ts";
import { decodeLatin1 } from "../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { type Request, Routing } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { unwrapped } from "../commands/message_codec.ts";
import { commandsOf, joined, replyOf } from "../commands/parsed_commands.ts";
import { hasValidKeys, type Script } from "../effects/scripts.ts";
import { QueuedTransaction, transactionOf } from "../session/transaction.ts";
import { buildRequest } from "../wire/build_request.ts";
import { isResp3 } from "../wire/encode.ts";
import { elementsOf } from "../wire/reply_cursor.ts";
import { standalone, withoutDiscarded } from "../wire/transaction_codec.ts";
import { FLAGS_ARG, isTry, readUndone, TRY, TryFlag } from "../wire/try_codec.ts";
import { fitsGuard } from "./key_guard.ts";
import { endOfKeys, findTag, type KnownScripts } from "./known_scripts.ts";

const isScript = ({ command }: Request) => command.scripts === "run";

export class Tries implements TryCodec {
  readonly #table: CommandTable;
  readonly #scripts: KnownScripts;
  /** The first commands of tries, by their flags. */
  readonly #marks = new Map<string, Request>();

  constructor(table: CommandTable, scripts: KnownScripts) {
    this.#table = table;
    this.#scripts = scripts;
  }

  scriptOf(request: Request): string | undefined {
    const command = commandsOf(request, this.#table).find(isScript);
    if (command?.command.name.startsWith("fcall")) return decodeLatin1(command.arg(1).subarray(0, 256));
    return command && this.#scripts.find(command)?.hash;
  }

  isShared(request: Request): boolean {
    const isGuard = isScript(request) && hasValidKeys(request) && this.#scripts.find(request)?.facts.isGuard === true;
    const arg = isGuard ? endOfKeys(request) : FLAGS_ARG;
    return (isGuard || isTry(request)) && arg < request.argCount &&
      decodeLatin1(request.arg(arg)).includes(TryFlag.Shared);
  }

  combines(first: Request, next: Request, hasRollback: boolean): boolean {
    if (hasRollback) return true;
    const script = this.#guardable(first);
    if (script === undefined || script.facts.setsProtocol) return false;
    if (!isScript(next)) return fitsGuard(next) && isOrdinary(first, script);
    // Each combination of scripts would be one more script for the servers to keep.
    return next.command.access === first.command.access && this.#guardable(next) === script;
  }

  build(requests: readonly Request[], context: TryContext): Try | undefined {
    const first = requests[0]!;
    const isTransaction = first.command === this.#table.transaction;
    const commands = isTransaction ? commandsOf(first, this.#table) : requests;
    if (context.scripts.tags.hasDatabaseRule && commands.some(({ command }) => command.namesDatabases)) {
      return undefined;
    }
    const counts = commands.some((command) => isScript(command) && this.#scripts.factsOf(command).countsReceivers);
    const flags = (counts ? TryFlag.CountsReceivers : "") +
      (requests.length > 1 ? TryFlag.Shared : isTransaction ? "" : TryFlag.Single);
    if (!context.hasRollback) return this.#guarded(requests, commands, flags, context);
    const mark = flags + (context.scripts.away?.()?.hasMerged ? TryFlag.AtHome : "");
    if (!this.#marks.has(mark)) this.#marks.set(mark, buildRequest(this.#table.transaction, TRY, mark));
    const queued = new QueuedTransaction(this.#table).begin(Infinity, 1);
    queued.add(this.#marks.get(mark)!);
    for (const command of commands) {
      queued.add(isTransaction ? standalone(command, 0) : command, undefined, this.#table.transaction);
    }
    if (queued.isAborted) return undefined;
    queued.request.copyOrigin(first);
    return {
      request: queued.request,
      read: (reply) => readError(reply, requests) ?? done(isTransaction ? [reply] : partsOf(reply)),
    };
  }

  #guardable(command: Request): Script | undefined {
    const fits = command.command.name.startsWith("eval") && hasValidKeys(command) &&
      this.#scripts.factsOf(command).keys !== "hidden";
    return fits ? this.#scripts.find(command) : undefined;
  }

  #guarded(
    requests: readonly Request[],
    commands: readonly Request[],
    flags: string,
    context: TryContext,
  ): Try | undefined {
    const first = requests[0]!;
    const isTransaction = commands !== requests;
    commands = commands.map((command) => unwrapped(command, this.#table));
    const fits = (command: Request) => {
      if (!isScript(command)) return command.command.publishesTo !== undefined || fitsGuard(command);
      const script = this.#guardable(command);
      return script !== undefined && (!isTransaction || commands.length === 1 || isOrdinary(command, script));
    };
    if (!commands.every(fits)) {
      const stays = requests.length === 1 && commands.every((one) => !isScript(one) || this.#stays(one, context));
      return stays ? { request: first, read: (reply) => done([reply]) } : undefined;
    }
    const guarded = this.#scripts.guarded(commands, context.keys, flags, context.scripts, !isTransaction);
    const request = isTransaction ? transactionOf(this.#table, first, [guarded]) : guarded;
    request.copyOrigin(first);
    const nil = () => replyOf(isResp3(first.replyFormat) ? "_\r\n" : "$-1\r\n");
    const read = (whole: Reply): TryOutcome => {
      const reply = isTransaction && whole.kind !== ReplyKind.Error ? partsOf(whole)[0] : whole;
      // A watched key has changed.
      if (reply === undefined) return done([whole]);
      if (guarded.command.name.startsWith("evalsha") && this.#scripts.wasForgotten(reply)) return { type: "refused" };
      const failed = readError(reply, requests);
      if (failed !== undefined) return failed;
      const replies = partsOf(reply).map((result) => partsOf(result)[0] ?? nil());
      return done(isTransaction ? [replyOf(joined(replies.map(({ bytes }) => bytes)))] : replies);
    };
    return { request, read };
  }

  /**
   * True for a script or function that runs at its owner without a guard: its whole database is there, or it is a
   * function with a tag that calls a module, which can't run on copies.
   */
  #stays(command: Request, { scripts: { tags, away } }: TryContext): boolean {
    const { commands, namesAll, countsReceivers } = this.#scripts.factsOf(command);
    const tag = findTag(command, tags);
    const leaves = commands.some(({ routing, namesDatabases, publishesTo }) =>
      routing === Routing.AllNodes || namesDatabases || (publishesTo !== undefined && countsReceivers)
    );
    if (tag === undefined || leaves) return false;
    return (tag.length === 0 && namesAll && away?.() === undefined) ||
      (command.command.name.startsWith("fcall") && commands.some(({ isLearned, row }) => isLearned && !row.run));
  }
}

/** True if the script has no flags or protocol of its own, which would also apply to the others in its guard. */
function isOrdinary({ command }: Request, { text, facts }: Script): boolean {
  return !command.name.endsWith("_ro") && !facts.setsProtocol && decodeLatin1(text.subarray(0, 2)) !== "#!";
}

function done(replies: readonly Reply[]): TryOutcome {
  return { type: "done", replies };
}

function readError(reply: Reply, requests: readonly Request[]): TryOutcome | undefined {
  if (reply.kind !== ReplyKind.Error) return undefined;
  const isTransaction = requests[0]!.command.byPrimary === "transaction";
  const undone = readUndone(reply);
  if (undone !== undefined) return { type: "undone", index: isTransaction ? 0 : undone.index, key: undone.key };
  // A full datastore may still run some of the requests.
  const isRefusal = /^-(?:EXECABORT|OOM|MISCONF) /.test(decodeLatin1(reply.bytes, reply.start, reply.end));
  if (isRefusal && requests.length > 1) return { type: "refused" };
  return done(requests.map(() => isTransaction ? reply : withoutDiscarded(reply)));
}

/** The elements of an array, borrowed; none for null. */
function partsOf(reply: Reply): Reply[] {
  const offsets = elementsOf(reply);
  return offsets.slice(1).map((end, i) => replyOf(reply.bytes.subarray(offsets[i], end)));
}
