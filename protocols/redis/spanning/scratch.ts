/**
 * Runs commands and scripts on scratch copies of their keys, in an embedded engine that is empty before and afterwards.
 * The result is their replies, and writes that do the same to the real keys.
 *
 * In front of a server, a script sees that server's number formats, Lua globals and errors, except for a few of
 * Valkey's errors, and OBJECT ENCODING of a key that it has written.
 */
import type { SpanContext } from "../../../core/contracts/spanning.ts";
import type { AwayKeys } from "../../../core/effects/replica_datastore.ts";
import { ByteWriter, equalBytes, NO_BYTES } from "../../../core/lib/bytes.ts";
import { type Failure, type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { replyTooLarge } from "../../../core/pipeline/reply_buffer.ts";
import type { ValueWriter } from "../../../core/pipeline/reply_writer.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { NO_TOUCH } from "../../../core/pipeline/session.ts";
import { Engine, IN_MEMORY } from "../../../core/storage/embedded/engine.ts";
import { ReplyWriter } from "../../../core/storage/embedded/reply_batch.ts";
import { messageOf } from "../../../core/system/logger.ts";
import { SeededRandom } from "../../../core/system/random.ts";
import type { ScriptDenial } from "../acl/script_denials.ts";
import { replyOf, type Word } from "../commands/parsed_commands.ts";
import { type RedisCommands, RedisExecutor } from "../engine/executor.ts";
import { transactionOf } from "../session/transaction.ts";
import { resolvedRequest } from "../wire/build_request.ts";
import { RespWriter } from "../wire/encode.ts";
import { Problem } from "../wire/problem.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import type { FetchedKeys } from "./fetched_keys.ts";
import { libraryChanges } from "./libraries.ts";
import { type RunParts, ScratchRun, type ScratchWrite } from "./scratch_run.ts";

export interface ScratchCommand {
  readonly database: number;
  readonly words: readonly Word[];
}
export interface ScratchWork {
  readonly keys: FetchedKeys;
  readonly away?: AwayKeys | undefined;
  /** The payload of FUNCTION DUMP, if a command uses the libraries. */
  readonly libraries: Uint8Array | undefined;
  readonly changesLibraries: boolean;
  readonly commands: readonly ScratchCommand[];
  readonly replyFormat: number;
  /** False if no script looks at the reply to PUBLISH. */
  readonly countsReceivers: boolean;
  /** The time and the seed are the same in each run of a request, so that it accesses the same keys. */
  readonly wallMs: number;
  readonly seed: number;
}
/** The result of a run. It is invalid if `ScratchWork.keys` has missing keys afterwards. */
export interface ScratchResult {
  readonly replies: readonly Reply[];
  /** The writes for the real keys. */
  readonly writes: readonly ScratchWrite[];
  readonly messages: readonly (readonly Uint8Array[])[];
  /** The denials that scripts have caught. */
  readonly denials?: readonly ScriptDenial[];
  readonly hasFlushed?: boolean;
  /** The commands with which every shard updates its libraries. */
  readonly libraryChanges?: readonly (readonly Word[])[];
}

/** A separate protocol instance, because an engine adds its commands to the table. */
type ScratchProtocol = RedisCommands & Pick<RunParts, "table" | "effects">;

export class Scratch {
  readonly #parts: RunParts;
  readonly #replyBytesMax: number;
  /** The time and the random numbers of the run. */
  #now = 0;
  #random = new SeededRandom(0);
  #libraries: Uint8Array = NO_BYTES;

  /** `datastore` has the commands and the version of the node's datastore. */
  constructor(
    protocol: ScratchProtocol,
    datastore: RunParts["table"],
    { clock, databases, replyBytesMax }: SpanContext,
  ) {
    this.#replyBytesMax = replyBytesMax;
    const engine = new Engine({
      path: IN_MEMORY,
      databases,
      random: { next: () => this.#random.next(), below: (limit) => this.#random.below(limit) },
      clock: { now: () => clock.now(), wall: () => this.#now, after: () => () => {}, every: () => () => {} },
    });
    // A run that fails is discarded whole, so scripts need neither their own time limit nor an undo log.
    engine.settings.values["lua-time-limit"] = 0;
    engine.guard = protocol.host?.guard;
    engine.undo.open();
    engine.undo.keepAll();
    const { dialect } = datastore;
    this.#parts = {
      datastore,
      dialect,
      engine,
      executor: new RedisExecutor(engine, protocol, undefined, dialect),
      table: protocol.table,
      effects: protocol.effects,
    };
  }

  /** Runs the commands. Returns a problem if they can't run on scratch copies, and undefined after `limitMs`. */
  run(work: ScratchWork, limitMs: number, allowsDenied: boolean): ScratchResult | Problem | Failure | undefined {
    const { engine, executor } = this.#parts;
    if (!this.#loadLibraries(work.libraries)) return new Problem("this node can't load the libraries of its server");
    this.#random = new SeededRandom(work.seed);
    engine.settings.allowsDeniedCommands = allowsDenied;
    // Their primaries have decided that these keys exist.
    this.#now = [...work.keys.all].reduce(
      (now, { expiresAt }) => expiresAt > 0 ? Math.min(now, expiresAt - 1) : now,
      work.wallMs,
    );
    try {
      if (work.changesLibraries) this.#libraries = NO_BYTES;
      const result = this.#run(work, engine.clock.now() + limitMs);
      if (!work.changesLibraries || result === undefined || !("writes" in result)) return result;
      const dump = this.#execute(resolvedRequest(this.#parts.table, ["FUNCTION", "DUMP"]));
      return { ...result, libraryChanges: libraryChanges(work.libraries!, new ReplyCursor().begin(dump).value) };
    } catch (error) {
      return new Problem(messageOf(error));
    } finally {
      executor.recorder =
        executor.scriptHooks =
        executor.onMessage =
        executor.onCaughtDenial =
        executor.countReceivers =
          undefined;
      engine.clear();
      engine.maintain();
    }
  }
  #loadLibraries(libraries: Uint8Array | undefined): boolean {
    if (libraries === undefined || equalBytes(libraries, 0, libraries.length, this.#libraries)) return true;
    const { kind } = this.#execute(resolvedRequest(this.#parts.table, ["FUNCTION", "RESTORE", libraries, "FLUSH"]));
    this.#libraries = kind === ReplyKind.Error ? NO_BYTES : libraries.slice();
    return kind !== ReplyKind.Error;
  }
  #run(
    { keys, away, commands, replyFormat, countsReceivers }: ScratchWork,
    deadline: number,
  ): ScratchResult | Problem | Failure | undefined {
    const { executor, table } = this.#parts;
    const run = executor.recorder = new ScratchRun(this.#parts, keys, away);
    const messages: Uint8Array[][] = [];
    executor.onMessage = (message) => void messages.push([0, 1, 2].map((arg) => message.arg(arg).slice()));
    const denials: ScriptDenial[] = [];
    executor.onCaughtDenial = (denial) => void denials.push(denial);
    executor.countReceivers = (message) => countsReceivers && keys.receiversOf(message) || 0;
    const answers = (command: Request, out: ValueWriter) => {
      const reply = run.answer(command, out.replyFormat);
      if (reply !== undefined) replay(reply, out);
      return reply !== undefined;
    };
    let isLate = false;
    const isStopped = (now: number) => (isLate ||= now > deadline) || run.hasEnded;
    executor.scriptHooks = { answers, isStopped, nextSeed: () => this.#random.below(2 ** 32) };
    const replies: Reply[] = [];
    let room = this.#replyBytesMax;
    for (const { database, words } of commands) {
      const request = Object.assign(resolvedRequest(table, words), { database, replyFormat });
      if (request.command.publishesTo !== undefined) {
        executor.onMessage!(request);
        // The node writes the real reply to a transaction's message.
        replies.push(replyOf(":0\r\n"));
        continue;
      }
      const out = new ReplyWriter(room);
      out.beginReply();
      const isAnswered = answers(request, new RespWriter(out, replyFormat & ~NO_TOUCH));
      const reply = isAnswered ? replyOf(out.take()) : this.#execute(request, out);
      room -= reply.length;
      if (out.hasOverflowed || room < 0) return replyTooLarge(this.#replyBytesMax);
      replies.push(reply);
    }
    if (isLate) return undefined;
    if (run.refusal !== undefined) return typeof run.refusal === "string" ? new Problem(run.refusal) : run.refusal;
    return { replies, writes: run.writes, messages, denials, hasFlushed: run.hasFlushed };
  }
  #execute(request: Request, out = new ByteWriter()): Reply {
    const { executor, table } = this.#parts;
    // Use a transaction, so that the recorder sees all commands and blocking commands don't wait.
    executor.execute(transactionOf(table, request, [request]), request.replyFormat, out);
    return replyOf(out.bytes.slice("*1\r\n".length, out.length));
  }
}

/** Writes a reply in RESP2, which may also have the nulls, doubles and sets of RESP3. */
function replay({ bytes, start, end }: Reply, out: ValueWriter): void {
  const cursor = new ReplyCursor();
  for (let offset = start; offset < end; offset = cursor.offset) {
    const type = String.fromCharCode(bytes[offset]!);
    cursor.beginAt(bytes, offset);
    if (cursor.isNull) type === "*" ? out.nilArray() : out.nil();
    else if (cursor.isError) out.error(cursor.text);
    else if (type === "*") out.array(cursor.count);
    else if (type === "~") out.set(cursor.count);
    else if (type === "+") out.status(cursor.text);
    else if (type === ":") out.integer(cursor.end - cursor.start < 16 ? cursor.integer : BigInt(cursor.text));
    else if (type === ",") out.double(Number(cursor.text.replace("inf", "Infinity")), cursor.text);
    else out.bulk(cursor.value);
  }
}
