/**
 * A Redis server as the storage of a shard's replica (core/effects/replica_datastore.ts). The server answers
 * asynchronously, in order.
 *
 * The server expires and evicts keys on its own (reported_keys.ts). Such deletions are logged with the next command
 * that is answered, so that the replication log has them in the same order as the data.
 *
 * A server can't undo a write. If an exception comes before the write is sent, the client gets an error. If it comes
 * afterwards, the node reconnects, and the replicas resume from the journal, which names the write's keys.
 */
import type { Memory } from "../../../core/contracts/capacity.ts";
import {
  type ClientCommand,
  CommandKind,
  copyCommand,
  type Effect,
  EffectKind,
  isBlocking,
  type KeyName,
} from "../../../core/effects/effect.ts";
import { EffectList } from "../../../core/effects/effect_list.ts";
import { LOCKS_DATABASE, STEP_BYTES } from "../../../core/effects/locks.ts";
import {
  ANY_KEY,
  type ApplyTask,
  type CopyTask,
  type ExecuteTask,
  type KeyRange,
  type LogPosition,
  type ReplicaDatastore,
  type ReplicaState,
  type StoredReplica,
  type WatchFilter,
  type WrittenKey,
} from "../../../core/effects/replica_datastore.ts";
import { SequentialReplica } from "../../../core/effects/sequential_replica.ts";
import type { RequestParser } from "../../../core/frontend/protocol.ts";
import { decode, decodeLatin1, encode, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { noSink, Reply, ReplyKind, type ReplySink } from "../../../core/pipeline/reply.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { NO_TOUCH } from "../../../core/pipeline/session.ts";
import type { ServerWork } from "../../../core/storage/server_work.ts";
import { type Logger, stackOf } from "../../../core/system/logger.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { isBriefEffect } from "../commands/cost_estimator.ts";
import { asWrite, deletionOf } from "../effects/key_commands.ts";
import { Needs } from "../effects/needs.ts";
import {
  allDatabases,
  databasesRefusal,
  findRecordedFlush,
  flushedBy,
  mergeRefusalOf,
  parseLogged,
  stallError,
} from "../effects/replica_requests.ts";
import { isOfConsumer } from "../effects/streams.ts";
import { resolvedRequest } from "../wire/build_request.ts";
import { internalError, readOutage } from "../wire/failures.ts";
import { integerOf } from "../wire/reply_cursor.ts";
import { withoutDiscarded } from "../wire/transaction_codec.ts";
import { BatchedCalls, BatchedKind } from "./batched_calls.ts";
import type { ClockCheck } from "./clock_check.ts";
import { Applying, type CallOwner, type HeldWrite, Reading, sinkOf, UnbatchedWrite } from "./datastore_calls.ts";
import { sendBefore } from "./deadlines.ts";
import type { DeletedKey } from "./deleted_keys.ts";
import { NEW_FIELDS_MAX } from "./ending_hashes.ts";
import { type ExpiringKeys, LoggedWithValues } from "./expiring_keys.ts";
import { isOutOfMemory } from "./full_server.ts";
import { librariesQuery } from "./function_scripts.ts";
import { LoggedWithTimes } from "./hash_times.ts";
import type { Journal } from "./journal.ts";
import { KeyCopies } from "./key_copies.ts";
import { isNearLimit, type MemoryLimit, memoryQuery } from "./memory_limit.ts";
import { wasNotQueued } from "./own_transactions.ts";
import type { RecentOverwrites } from "./recent_overwrites.ts";
import { SCAN_START, timeOfExpiry } from "./replica_codec.ts";
import { ReportedKeys } from "./reported_keys.ts";
import { runScript, type ScriptParts, type ScriptReplica } from "./script_calls.ts";
import type { ServerCursors } from "./server_cursors.ts";
import { isDenied, reasonOf, refusalOf } from "./server_rights.ts";
import type { ServerSyncs } from "./server_syncs.ts";
import { asCopy, followed, SlowCall } from "./slow_call.ts";
import { changesQuery, WatchedWrite, writesWatched } from "./watched_writes.ts";

export interface RedisReplicaParts extends ScriptParts {
  readonly protocol: ScriptParts["protocol"] & { readonly table: CommandTable };
  readonly journal: Journal;
  readonly syncs: ServerSyncs;
  readonly logger: Pick<Logger, "error">;
  readonly memoryLimit: MemoryLimit;
  readonly cursors: ServerCursors;
  readonly overwrites: RecentOverwrites;
  readonly expiring: ExpiringKeys;
  readonly clockCheck: ClockCheck;
  /** Number of keys in the server, as it was a moment ago. */
  keyCount(): number;
  /** The server has the database of the journal, and the link is in database 0. */
  canLock(): boolean;
  /** Called when there are deletions to log, and possibly no client command to log them with. */
  onUnlogged(): void;
  /** Called when a write's effects can't be logged. The journal names its keys, or says that all may differ. */
  onUntracked(reason: string): void;
}

/** Keys that are deleted with one request. */
const DELETED_KEYS_MAX = 1000;
/** The size of effects that take a server about 100 ms to apply. */
const LARGE_BYTES = 1024 * 1024;
const NO_RECORD = { flush: undefined, record: undefined };
const ONE = Reply.of(encode(":1\r\n"));
const SUCCESS = Reply.of(encode("+OK\r\n"));

/** The server has answered a command of the node itself with an error. */
class ServerError extends Error {}

export class RedisReplica extends SequentialReplica implements ReplicaDatastore, CallOwner, ScriptReplica, ReplySink {
  readonly deletesExpired = true;
  watched: WatchFilter | undefined;
  stateSync = 0;
  readonly parts: RedisReplicaParts;
  readonly #range: KeyRange;
  readonly #parser: RequestParser;
  readonly #copies: KeyCopies;
  readonly #reported: ReportedKeys;
  /** The effects of the command that was answered. */
  readonly #effects = EffectList.reused();
  readonly #batched = new BatchedCalls();
  readonly #known = new EffectList();
  #keepsEntries = false;
  /** The last effects didn't fit within the server's memory limit. */
  #isAtLimit = false;

  constructor(parts: RedisReplicaParts, range: KeyRange) {
    super();
    this.parts = parts;
    this.#range = range;
    this.#parser = parts.protocol.createRequestParser({ maxRequestBytes: Infinity });
    this.#copies = new KeyCopies({
      ...parts,
      owns: (key) => this.owns(key),
      refuses: (error) => this.#refusesOwn(error),
    });
    const { codec, clock, clockCheck, overwrites } = parts;
    this.#reported = new ReportedKeys({
      countKeys: (keys, counted) => {
        clockCheck.check();
        this.#copies.countKeys(keys, (count) => counted(clockCheck.problem === undefined ? count : undefined));
      },
      copyValues: (keys, copied) => this.#copies.copyKeys(keys, { copied, failed: () => copied(undefined) }),
      deletionOf,
      isHomeOf: range.isHomeOf,
      evictionOf: range.evictionOf,
      expiryOf: (effect) => codec.expiryOf(effect),
      keysOf: (effect) => parts.protocol.lateEffects!.keysOf(effect),
      mayMiss: (effects) => codec.mayMiss(effects) || parts.expiring.hashTimes.mayBlock(effects),
      findMissed: (effects, reply) => codec.findMissed(effects, reply, clock.wall(), parts.expiring.hashTimes),
      onChanges: () => parts.onUnlogged(),
      onWrong: () => parts.journal.logChanged(range.replicaSet),
      now: () => clock.now(),
      wall: () => clock.wall(),
      onTime: (effects, expiresAt) => parts.expiring.add(effects, expiresAt ?? timeOfExpiry(effects)),
      onEffect: (effects) => parts.expiring.hashTimes.learn(effects),
      overwrites,
    });
  }

  get keyCount(): number | undefined {
    const share = this.#range.isWhole ? 1 : this.#range.share;
    return share && Math.ceil(share * this.parts.keyCount());
  }
  get syncs(): ServerSyncs {
    return this.parts.syncs;
  }
  get canRefuse(): boolean {
    return this.parts.journal.hasMemoryLimit;
  }

  // ---- Commands
  protected executeNow(command: ClientCommand, task: ExecuteTask): void {
    const { link, codec, clock, expiring } = this.parts;
    if (!link.isOpen) return task.failed();
    this.#reported.lead();
    if (command.exceedsLimit === true) return this.#executePastLimit(copyCommand(command), task);
    const { deadline } = command;
    let request, keys, hashes;
    try {
      request = this.#parse(command);
      if (command.kind !== CommandKind.Read) {
        keys = expiring.findKeys(request, deadline);
        hashes = expiring.hashTimes.findKeys(request);
      }
    } catch (error) {
      return this.#answerInTurn(this.#replyFor(error), task);
    }
    const blame = this.parts.protocol.host?.guard?.refusalOf(request);
    if (blame !== undefined) return this.refuse(stallError(request, blame), task);
    if (deadline !== undefined && !this.parts.canLock() && clock.wall() >= deadline) {
      return this.#answerInTurn(Reply.of(codec.transactions.changedReply(command.replyFormat)), task);
    }
    if (command.kind === CommandKind.Read) return this.#read(request, task, true, deadline);
    let held: HeldWrite | undefined;
    if (keys !== undefined) held = new LoggedWithValues(keys, this.parts.effects.logsAbsent, task);
    else if (this.watched?.isEmpty === false && writesWatched(request, this.watched)) {
      held = this.#watch(request, task);
    }
    const timed = hashes && new LoggedWithTimes(hashes, held ?? task);
    if (timed === undefined && held === undefined) return this.#write(command, request, task);
    request = request.copy();
    this.#write(command, request, timed ?? held!);
    // A multi-step write either logs the values itself, or is executed again.
    if (this.isBlocked) return;
    if (timed !== undefined) this.#askAfter(request, timed);
    if (held !== undefined) this.#askAfter(request, held);
  }
  #watch(request: Request, task: ExecuteTask): WatchedWrite {
    const write = new WatchedWrite(request, task);
    this.parts.link.sendCommand(changesQuery, sinkOf((answer) => write.begin(answer), () => {}));
    return write;
  }
  #askAfter(request: Request, task: HeldWrite): void {
    const { link, journal } = this.parts;
    journal.willChange(this.#range.replicaSet, request);
    task.hold();
    const finish = (answer?: Reply) => this.#done(() => task.finish(answer));
    link.sendCommand(task.query, sinkOf(finish, () => finish()));
  }
  #write(command: ClientCommand, request: Request, task: ExecuteTask): void {
    const { journal, journal: { writeCount } } = this.parts;
    try {
      if (request.mayBeSlow) task = this.#withPatience(request, task);
      if (request.end - request.start > LARGE_BYTES) task = new SlowCall(this.parts.link, task);
      this.#sendWrite(command, request, task);
    } catch (error) {
      // The journal hears of a write before any of it is sent.
      if (journal.writeCount !== writeCount) throw error;
      this.#answerInTurn(this.#replyFor(error), task);
    }
  }
  #sendWrite(command: ClientCommand, request: Request, task: ExecuteTask): void {
    const { link, journal, codec, effects, clock, rights } = this.parts;
    if (effects.isOwnEffect(request)) {
      journal.willChange(this.#range.replicaSet, request);
      this.#batched.pushOwn(request, effects, task);
      return link.send(request, this, 0);
    }
    const refusal = databasesRefusal(request, this.#range) ?? effects.merged?.refusalOf(request);
    if (refusal !== undefined) return this.refuse(refusal, task);
    const { flush = request, record } = findRecordedFlush(request, codec.transactions) ?? NO_RECORD;
    const databases = flushedBy(flush, this.parts.databases);
    if (databases !== undefined) return this.#executeFlush(flush.copy(), databases, record, task);
    const scripted = effects.scriptedForm(request, rights.allowsAll && !journal.isRefused);
    if (scripted !== undefined && this.#executeScript(command, scripted, task)) return;
    if (effects.runsScript(request) && this.#executeScript(command, request, task)) return;
    const now = Math.floor(clock.wall());
    const write = codec.toServer(effects.withAbsoluteTimes(request, now));
    const needs = effects.needsOf(write);
    if (needs === Needs.Nothing && write.command.byPrimary === undefined) {
      const changes = this.#noEffects();
      effects.addEffects(write, now, SUCCESS, undefined, changes);
      const expiresAt = this.#noteEffects(changes);
      journal.willApply(this.#range.replicaSet, changes);
      this.#batched.pushKnown(write, changes, expiresAt, task);
      return link.send(write, this, 0);
    }
    const query = needs === Needs.State
      ? effects.withQueries(write) ?? (effects.queriesFirst(write) ? "precedes" : "follows")
      : undefined;
    if (query !== undefined && !rights.allowsAll) {
      const refusal = rights.queryRefusal(typeof query === "string" ? effects.queryFor(write) : query.sent);
      if (refusal !== undefined) return this.refuse(refusal, task);
    }
    journal.willChange(this.#range.replicaSet, write);
    if (query !== undefined || write.command.byPrimary !== undefined) {
      return this.#executeSpecial(write, now, command, query, task);
    }
    this.#batched.push(BatchedKind.Write, write, now, task);
    this.#send(write, this);
  }
  #withPatience(request: Request, task: ExecuteTask): ExecuteTask {
    const { codec, effects, link, protocol: { host } } = this.parts;
    const work = codec.workOf(request);
    // A server that hangs looks the same as a busy one, so requests that are usually quick are never blamed.
    if (host?.guard !== undefined && (work === "slowCalls" || effects.mayTakeLong(request))) {
      task = followed(task, host.guard.follow(request));
    }
    return work === undefined ? task : new SlowCall(link, task, work);
  }
  #executePastLimit(command: ClientCommand, task: ExecuteTask): void {
    const execute = () => this.executeNow({ ...command, exceedsLimit: false }, task);
    this.#withMemory((memory) => this.parts.memoryLimit.sendPast(memory, command.bytes.length, execute), task);
  }
  /** Queries the server's memory use, then calls `run`, with undefined if the server doesn't report it. */
  #withMemory(run: (memory: Memory | undefined) => void, task: { failed(): void }): void {
    this.#askFirst(memoryQuery, (reply) => run(this.parts.protocol.copies!.readMemory(reply)), task);
  }
  /** Sends the query, and defers later calls until `run` has handled the reply. */
  #askFirst(query: Uint8Array, run: (reply: Reply) => void, task: { failed(): void }): void {
    const { link } = this.parts;
    this.deferCalls();
    const replied = (reply: Reply) =>
      this.resumeCalls(() => link.isOpen && !this.refuses(reply) ? run(reply) : task.failed());
    link.sendCommand(query, sinkOf(replied, () => this.resumeCalls(() => task.failed())));
  }
  /** Runs a write with a script. Returns false if it should run as an ordinary write instead. */
  #executeScript(command: ClientCommand, request: Request, task: ExecuteTask): boolean {
    const { scripts } = this.parts;
    const library = scripts.findUnchecked(request);
    if (library === undefined) return runScript(this, request, task, command.deadline);
    const kept = copyCommand(command);
    this.#askFirst(librariesQuery, (reply) => {
      scripts.checkLibrary(library, reply);
      this.executeNow(kept, task);
    }, task);
    return true;
  }
  sendBefore<T>(deadline: number | undefined, send: () => T): T {
    const { link, codec, canLock } = this.parts;
    return deadline === undefined || !canLock() ? send() : sendBefore(deadline, link, codec.locksDatabase, send);
  }
  refusalOf(write: ClientCommand): Uint8Array | undefined {
    return mergeRefusalOf(write, this.parts.effects, this.#parser);
  }
  refuse(error: string, task: ExecuteTask): void {
    this.#answerInTurn(this.parts.codec.statusReply(error), task);
  }
  /** Only for a request that has changed nothing: after an error, a cross-shard transaction aborts its other parts. */
  #replyFor(error: unknown): Reply {
    this.#log(error);
    return this.parts.codec.statusReply(internalError(error));
  }
  failUnlogged(error: unknown, task: ExecuteTask): void {
    this.#reconnectFor(error);
    this.failed(task);
  }
  #reconnectFor(error: unknown): void {
    this.#log(error);
    this.parts.journal.reopen();
  }
  #log(error: unknown): void {
    this.parts.logger.error("internal error in a call to the datastore: {reason}", { reason: stackOf(error) });
  }
  #answerInTurn(reply: Reply, task: ExecuteTask): void {
    this.#inOrder(() => task.executed(reply, this.takeUnlogged()), () => task.failed());
  }
  /** Calls `answer` once the server has answered all earlier commands. */
  #inOrder(answer: () => void, failed: () => void): void {
    const { link, protocol } = this.parts;
    link.sendCommand(protocol.peers.probe, sinkOf(answer, failed));
  }
  loseTrack(reason: string): void {
    this.parts.onUntracked(reason);
  }
  #send(request: Request, sink: ReplySink): void {
    const { link, codec } = this.parts;
    link.send(codec.toServerRequest(request), sink, 0);
  }
  #executeSpecial(
    write: Request,
    now: number,
    { kind, deadline }: ClientCommand,
    query: UnbatchedWrite["query"],
    task: ExecuteTask,
  ): void {
    const { link, effects, protocol, transactions } = this.parts;
    const execution = new UnbatchedWrite(this, write.copy(), now, kind, query, task);
    // The server must not block: the primary tracks blocked requests itself.
    const sent = write.command.byPrimary === "block" ? protocol.blocking!.copy(write) : write;
    if (query === "precedes") link.send(transactions.formOf(effects.queryFor(write)), execution, 0);
    this.sendBefore(deadline, () => this.#send(typeof query === "object" ? query.sent : sent, execution));
    if (query === "follows") link.send(transactions.formOf(effects.queryFor(write)), execution, 0);
  }
  protected readNow(command: ClientCommand, task: ExecuteTask): void {
    if (!this.parts.link.isOpen) return task.failed();
    let request;
    try {
      request = this.#parse(command);
    } catch (error) {
      const reply = this.#replyFor(error);
      return this.#inOrder(() => task.executed(reply, this.#noEffects()), () => task.failed());
    }
    this.#read(request, task, false, command.deadline);
  }
  #read(request: Request, task: ExecuteTask, isAtPrimary: boolean, deadline?: number): void {
    if (deadline !== undefined) return this.sendBefore(deadline, this.#read.bind(this, request, task, isAtPrimary));
    const { link, codec: { noTouch } } = this.parts;
    if ((request.replyFormat & NO_TOUCH) === 0) return this.#sendRead(request, task, isAtPrimary);
    link.sendCommand(noTouch[0]!, noSink);
    this.#sendRead(request, task, isAtPrimary);
    link.sendCommand(noTouch[1]!, noSink);
  }
  #sendRead(request: Request, task: ExecuteTask, isAtPrimary: boolean): void {
    if (request.mayBeSlow) task = this.#withPatience(request, task);
    if (request.command.byPrimary !== undefined) {
      return this.#send(request, new Reading(this, request.copy(), task, isAtPrimary));
    }
    this.#batched.push(isAtPrimary ? BatchedKind.ReadAtPrimary : BatchedKind.Read, request, 0, task);
    if (request.database === LOCKS_DATABASE) this.#send(this.parts.transactions.readOfLocks(request), this);
    else if (request.command.cursorArg === undefined) this.#send(request, this);
    else this.#send(...this.parts.cursors.adapt(request, this));
  }

  /** The server has answered the oldest batched command. */
  onReply(_target: number, reply: Reply): boolean {
    const { codec, effects, journal } = this.parts;
    const batched = this.#batched;
    batched.shift();
    const { kind, command, argCount, replyFormat } = batched;
    const task = batched.task!;
    if (this.refuses(reply)) task.failed();
    else {
      let changes = kind === BatchedKind.Read ? this.#noEffects() : this.takeUnlogged();
      try {
        if (kind === BatchedKind.Write) {
          effects.addEffects(this.#parse(batched), batched.now, reply, undefined, changes);
          this.#reportExpired(changes, this.#noteEffects(changes));
        } else if (kind >= BatchedKind.KnownWrite && reply.kind !== ReplyKind.Error) {
          changes = this.#withKnown(changes);
          this.#reportExpired(changes, kind === BatchedKind.KnownWrite ? batched.now : Infinity);
        }
        reply = codec.toClientReply(command!, argCount, replyFormat, reply);
      } catch (error) {
        if (kind >= BatchedKind.Write) {
          this.failUnlogged(error, task);
          return true;
        }
        reply = this.#replyFor(error);
      }
      task.executed(reply, changes);
    }
    if (kind >= BatchedKind.Write) journal.answered(this.#range.replicaSet);
    return true;
  }
  /** Adds the effects of the batched call that was answered. */
  #withKnown(deletions: EffectList): EffectList {
    const { bytes, start, end, kind } = this.#batched;
    const known = this.#known;
    known.borrow(bytes);
    known.addPart(start, end);
    known.isCommand = kind === BatchedKind.OwnWrite;
    if (deletions.isEmpty) return known;
    for (const effect of known.decode()) deletions.add(effect);
    return deletions;
  }
  onFailure(): void {
    const batched = this.#batched;
    batched.shift();
    const { kind } = batched;
    batched.task!.failed();
    if (kind >= BatchedKind.Write) this.parts.journal.answered(this.#range.replicaSet);
  }

  /** Handles the replies to an unbatched write and to its state query. */
  executed({ write, now, kind, query, task }: UnbatchedWrite, reply: Reply, state: Reply | undefined): void {
    const { effects, protocol } = this.parts;
    if (this.refuses(reply)) return this.failed(task);
    if (state !== undefined && this.#isUnanswered(state)) {
      // A script can fail with OOM only before its first write.
      if (reply.kind === ReplyKind.Error && (!effects.runsScript(write) || isOutOfMemory(reply))) {
        return this.#done(() => task.executed(reply, this.takeUnlogged()));
      }
      this.loseTrack(reasonOf(state));
      return this.failed(task);
    }
    let value = reply;
    let isBlocked = false;
    if (write.command.byPrimary === "block") {
      value = new Reply();
      const isDone = protocol.blocking!.readReply(write.command, reply, kind === CommandKind.BlockAgain, value);
      isBlocked = !isDone && isBlocking(kind);
      // The first attempt of a consumer has registered it.
      const hasPolled = kind !== CommandKind.BlockAgain && isOfConsumer(write.command);
      if (isBlocked && !hasPolled) return this.#done(() => task.executed(undefined, this.#noEffects()));
    }
    const changes = this.takeUnlogged();
    try {
      if (typeof query === "object") {
        value = query.read(write, reply, (command, own, state) => {
          // A transaction's messages are logged only if it carries them.
          if (command.command.publishesTo === undefined) effects.addEffects(command, now, own, state, changes);
        });
      } else effects.addEffects(write, now, value, state, changes);
      this.#reportExpired(changes, this.#noteEffects(changes));
      if (!isBlocked) value = this.toClientReply(write, value);
    } catch (error) {
      return this.failUnlogged(error, task);
    }
    this.#done(() => task.executed(isBlocked ? undefined : value, changes));
  }
  /** True if the server didn't run a write's state query, for example because the write used up its memory. */
  #isUnanswered(state: Reply): boolean {
    if (state.kind !== ReplyKind.Error) return false;
    this.parts.transactions.learn(state);
    return isDenied(state) || readOutage(withoutDiscarded(state)) !== undefined || / script: /.test(reasonOf(state));
  }
  wasRead({ transaction, isAtPrimary, task }: Reading, reply: Reply): void {
    if (this.refuses(reply)) return task.failed();
    try {
      reply = this.toClientReply(transaction, reply);
    } catch (error) {
      reply = this.#replyFor(error);
    }
    task.executed(reply, isAtPrimary ? this.takeUnlogged() : this.#noEffects());
  }
  toClientReply(request: Request, reply: Reply): Reply {
    const { command, argCount, replyFormat } = request;
    const transaction = command.byPrimary === "transaction" ? request : undefined;
    return this.parts.codec.toClientReply(command, argCount, replyFormat, reply, transaction);
  }
  #done(answer: () => void): void {
    answer();
    this.parts.journal.answered(this.#range.replicaSet);
  }
  failed(task: { failed(): void }): void {
    this.#done(() => task.failed());
  }
  refuses(reply: Reply): boolean {
    if (reply.kind !== ReplyKind.Error) return false;
    if (readOutage(reply) === undefined) return false;
    // A server that is out of memory still runs all reads and some writes.
    const isFull = isOutOfMemory(reply);
    if (isFull) this.parts.link.checkMemory();
    else this.parts.journal.reopen();
    return !isFull;
  }
  /** Like `refuses`, for a command of the node itself: no client gets the error, so a denial is logged. */
  #refusesOwn(error: Reply): boolean {
    if (isDenied(error)) this.parts.rights.logDenied(error);
    // A failed resync is retried only when the replica restarts.
    if (wasNotQueued(error)) this.parts.journal.reopen();
    return this.refuses(error);
  }
  rejectsEffect(error: Reply, isOfScript: boolean): boolean {
    if (isOfScript || !isDenied(error)) return isOutOfMemory(error);
    this.parts.rights.logDenied(error);
    return true;
  }
  #parse(command: SentRequest): Request {
    return command.request ?? parseLogged(this.#parser, command, command.replyFormat);
  }

  // ---- Keys that the server deletes
  owns({ key, database }: KeyName): boolean {
    return this.#range.owns(encodeLatin1(key), database);
  }
  /** The server has reported that it has deleted the key. */
  report(key: DeletedKey): void {
    this.#reported.add(key);
  }
  /** The number of deletion events that were dropped. */
  get droppedReports(): number {
    return this.#reported.droppedCount;
  }
  /** A key whose state will be logged with the next command. */
  get unloggedKey(): KeyName | undefined {
    return this.#reported.unlogged;
  }
  takeEvicted(): readonly KeyName[] {
    return this.#reported.takeEvicted();
  }
  follow(): void {
    this.#reported.follow();
  }
  takeWrongKeys(ageMs: number): readonly KeyName[] {
    return this.#reported.takeWrong(ageMs);
  }
  #noEffects(): EffectList {
    this.#effects.clear();
    return this.#effects;
  }
  /** Returns the server's unlogged expiries and evictions. They precede the effects of the current command. */
  takeUnlogged(): EffectList {
    const effects = this.#noEffects();
    if (this.#reported.hasUnlogged) this.#reported.takeUnlogged(effects);
    return effects;
  }
  /** Records the expiry times that a command sets, and the keys that it derives from others. Returns the first time. */
  #noteEffects(effects: EffectList): number {
    let derivesKeys = false;
    let first = Infinity;
    for (effects.rewind(); effects.next();) {
      derivesKeys ||= effects.readsOtherKeys;
      const time = this.#expirySetBy(effects);
      this.parts.expiring.add(effects, time);
      this.parts.expiring.hashTimes.learn(effects);
      first = Math.min(first, time);
    }
    if (derivesKeys) this.#reported.noteDerived(effects.decode());
    return first;
  }
  /** The expiry time that the current effect sets; Infinity for none. */
  #expirySetBy(effects: EffectList): number {
    if (effects.readsOtherKeys) return Infinity;
    if (effects.kind === EffectKind.Expiry) return timeOfExpiry(effects);
    return (effects.kind === EffectKind.Overwrite && this.parts.codec.expiryOf(effects)) || Infinity;
  }
  /** A server sends no event for a key whose time passed while the write was on its way. `first` is the earliest. */
  #reportExpired(effects: EffectList, first: number): void {
    const { clock, expiring, effects: { expiresFields } } = this.parts;
    if (first === Infinity && !expiresFields) return;
    const now = clock.wall();
    if (expiresFields) expiring.hashes.check(effects, now, this.#reportIfNew);
    if (first > now) return;
    for (effects.rewind(); effects.next();) if (this.#expirySetBy(effects) <= now) effects.forEachKey(this.#reportKey);
  }
  readonly #reportKey = (database: number, bytes: Uint8Array, start: number, end: number): void =>
    this.report({ database, key: decodeLatin1(bytes, start, end), isEvicted: false });
  readonly #reportIfNew = (database: number, bytes: Uint8Array, start: number, end: number): void => {
    const key = bytes.slice(start, end);
    const counted = (reply: Reply) => {
      if (reply.kind === ReplyKind.Error || integerOf(reply) <= NEW_FIELDS_MAX) {
        this.#reportKey(database, key, 0, key.length);
      }
    };
    const request = resolvedRequest(this.parts.protocol.table, ["HLEN", key]);
    this.#send(Object.assign(request, { database }), sinkOf(counted, () => {}));
  };

  // ---- Effects
  protected applyNow(effects: EffectList, task: ApplyTask): void {
    if (!this.parts.link.isOpen) return task.failed();
    effects.rewind();
    while (effects.next()) if (!effects.hasKeys) return this.#applyInSteps(effects.decode(), task);
    if (!this.#isAtLimit) return this.#apply(effects, task);
    const kept = effects.decode();
    this.#withMemory((memory) => this.#applyPastLimit(kept, memory, task), task);
  }
  /**
   * Applies effects beyond `maxmemory`. If equally full followers refused the write that filled their primary, no later
   * request would reach a quorum.
   */
  #applyPastLimit(all: readonly Effect[], memory: Memory | undefined, task: ApplyTask): void {
    const effects = EffectList.of(all);
    const extraBytes = all.some(({ database }) => database === LOCKS_DATABASE)
      ? 2 * Math.max(STEP_BYTES, effects.byteCount)
      : 0;
    const allowed = memory !== undefined && isNearLimit(memory, extraBytes) ? memory : undefined;
    this.#isAtLimit = this.parts.memoryLimit.sendPast(allowed, effects.byteCount, () => this.#apply(effects, task));
  }
  #apply(effects: EffectList, task: ApplyTask): void {
    const { link, codec, journal } = this.parts;
    journal.willApply(this.#range.replicaSet, effects);
    this.#reported.sent(effects);
    const start = link.out.length;
    let replyCount;
    let work: keyof ServerWork | undefined = effects.byteCount > LARGE_BYTES ? "slowCalls" : undefined;
    try {
      link.out.reserve(effects.byteCount);
      replyCount = codec.writeEffects(effects, link.out);
      for (effects.rewind(); work !== "slowCalls" && effects.next();) {
        if (!isBriefEffect(effects)) work = codec.workOf(parseLogged(this.#parser, effects, 0)) ?? work;
      }
    } catch (error) {
      link.out.length = start;
      return this.#skip(error, effects.keyNames() ?? [ANY_KEY], task);
    }
    if (effects.byteCount > LARGE_BYTES) task = asCopy(link.copyCalls, task);
    const applying = new Applying(this, replyCount, work === undefined ? task : new SlowCall(link, task, work));
    applying.hasUncheckedValues = codec.writesUncheckedValues;
    effects.rewind();
    applying.isScript = replyCount === 1 && effects.next() && codec.runsScript(effects);
    link.sentFrom(start, true, applying, 0, replyCount);
  }
  /** Leaves out effects that can't be sent. Refusing them would only bring the same effects again. */
  #skip(error: unknown, keys: readonly KeyName[], task: ApplyTask): void {
    this.#log(error);
    this.#inOrder(() => {
      this.#reported.refused();
      this.#done(() => this.answerDamaged(keys, () => task.applied(false)));
    }, () => this.failed(task));
  }
  applied(isRefused: boolean, reply: Reply, { task, hasUncheckedValues }: Applying): void {
    if (hasUncheckedValues) this.parts.codec.countRefused(reply);
    this.#isAtLimit ||= isRefused;
    if (isRefused) this.#reported.refused();
    else this.#reported.applied(reply);
    this.#done(() => task.applied(isRefused));
  }

  // ---- Keys
  protected copyKeysNow(keys: readonly KeyName[], task: CopyTask): void {
    this.#copies.copyKeys(keys, task);
  }
  protected copyNextNow(cursor: string | undefined, count: number, task: CopyTask): void {
    this.#copies.copyNext(cursor, count, task);
  }

  protected clearNow(task: ApplyTask): void {
    if (!this.parts.link.isOpen) return task.failed();
    this.inSteps(
      () => this.#removeKeys(allDatabases(this.parts.databases)),
      () => task.applied(false),
      task,
    );
  }

  // ---- Scripts
  willChange(write: Request): void {
    this.parts.journal.willChange(this.#range.replicaSet, write);
  }
  willChangeAll(): void {
    this.parts.journal.willChangeAll(this.#range.replicaSet);
  }
  scriptRan(write: Request, reply: Reply, changes: EffectList, task: ExecuteTask): void {
    try {
      this.#reportExpired(changes, this.#noteEffects(changes));
      reply = this.toClientReply(write, reply);
    } catch (error) {
      return this.failUnlogged(error, task);
    }
    this.#done(() => task.executed(reply, changes));
  }

  // ---- Calls that need several steps
  /** Runs a multi-step call. Later calls are deferred until `run` has settled and `answer` has been called. */
  inSteps(run: () => Promise<void>, answer: () => void, task: { failed(): void }): void {
    this.willChangeAll();
    const { link } = this.parts;
    this.deferCalls();
    link.slowCalls++;
    const end = (answer: () => void) => {
      link.slowCalls--;
      this.resumeCalls(() => this.#done(answer));
    };
    run().then(() => end(answer), (error) => {
      if (this.parts.journal.isServing && !(error instanceof ServerError)) this.#reconnectFor(error);
      end(() => task.failed());
    });
  }

  /** Runs FLUSHDB or FLUSHALL. `record` is the accompanying write if the flush is part of a cross-shard request. */
  #executeFlush(request: Request, databases: readonly number[], record: Request | undefined, task: ExecuteTask): void {
    const { codec, effects, clock, transactions } = this.parts;
    let denial: Reply | undefined;
    this.inSteps(
      async () => {
        if (this.#range.isWhole) denial = await this.#flush(databases);
        else await this.#removeKeys(databases);
        if (record === undefined || denial !== undefined) return;
        const reply = await transactions.writeRecord(record);
        if (reply.kind === ReplyKind.Error) this.loseTrack(reasonOf(reply));
        this.#check(reply);
      },
      () => {
        const reply = codec.statusReply(denial && refusalOf("FLUSHDB", reasonOf(denial)));
        const changes = this.takeUnlogged();
        effects.addEffects(request, clock.wall(), reply, undefined, changes);
        if (record !== undefined && denial === undefined) effects.addEffects(record, 0, ONE, undefined, changes);
        task.executed(reply, changes);
      },
      task,
    );
  }
  #applyInSteps(effects: readonly Effect[], task: ApplyTask): void {
    let isRefused = false;
    const run = async () => {
      for (let i = 0; i < effects.length && !isRefused;) {
        const request = this.#parse(asWrite(effects[i]!));
        if (request.command.scripts === "change") this.parts.scripts.learn(request);
        const databases = flushedBy(request, this.parts.databases);
        let end = i + 1;
        if (databases !== undefined) await this.#removeKeys(databases);
        else {
          while (end < effects.length && effects[end]!.keys.length > 0) end++;
          isRefused = await this.#applyPart(effects.slice(i, end));
        }
        i = end;
      }
    };
    this.inSteps(run, () => task.applied(isRefused), task);
  }
  /** Applies effects, and returns whether the server refused them. */
  async #applyPart(effects: readonly Effect[]): Promise<boolean> {
    const { link, protocol: { copies } } = this.parts;
    const memory = this.#isAtLimit ? copies!.readMemory(await link.ask(memoryQuery)) : undefined;
    return new Promise((applied, reject) => {
      this.#applyPastLimit(effects, memory, { applied, failed: () => reject(new Error("the server is unavailable")) });
    });
  }

  /** Returns the error of a server that denies FLUSHDB. */
  async #flush(databases: readonly number[]): Promise<Reply | undefined> {
    const { transactions, codec } = this.parts;
    this.#reported.clear();
    const reply = await transactions.run(codec.flushRequest(databases));
    if (isDenied(reply)) return reply;
    this.#check(reply);
    return undefined;
  }
  async #removeKeys(databases: readonly number[]): Promise<void> {
    if (this.#range.isWhole && await this.#flush(databases) === undefined) return;
    this.#reported.clear();
    // The server has other keys too, or refuses FLUSHDB: the keys are deleted one by one.
    const { codec, transactions } = this.parts;
    for (const database of databases) {
      let cursor = SCAN_START;
      do {
        const scan = { database, cursor };
        const page = codec.readCopies(
          [],
          scan,
          this.#check(await transactions.run(codec.copyRequest([], scan, DELETED_KEYS_MAX))),
        );
        const owned = page.names.filter((name) => this.owns(name));
        if (owned.length > 0) this.#check(await transactions.run(codec.deleteRequest(owned)));
        cursor = page.cursor;
      } while (cursor !== SCAN_START);
    }
  }

  /** Throws if the reply to a command of the node itself is an error. */
  #check(reply: Reply): Reply {
    if (reply.kind !== ReplyKind.Error) return reply;
    this.#refusesOwn(reply);
    throw new ServerError(decode(reply.bytes));
  }

  // ---- The replication log
  load(log: LogPosition): StoredReplica | undefined {
    const stored = this.parts.journal.load(this.#range.replicaSet, log, () => this.#reported.wrongKeys);
    // The replica must not offer entries whose writes are lost, because others may have fsynced them.
    return stored && this.syncs.followReplies ? { ...stored, isLatest: false } : stored;
  }
  saveState(_state: ReplicaState, isUrgent = false): void {
    if (isUrgent) this.stateSync = this.syncs.next;
    this.parts.journal.logChanged(this.#range.replicaSet);
  }
  /** Retains the entry if entries are being kept. It is written with the journal's next record. */
  saveEntry(_position: number, bytes: Uint8Array, start: number, end: number): void {
    if (this.#keepsEntries) this.parts.journal.saveEntry(this.#range.replicaSet, bytes, start, end);
    if (this.syncs.isRequired) this.parts.journal.logChanged(this.#range.replicaSet);
  }
  saveKeys(bytes: Uint8Array, start: number): void {
    this.parts.journal.writtenKeys.add(this.#range.replicaSet, bytes, start);
  }
  get writtenBefore(): readonly WrittenKey[] | undefined {
    return this.parts.journal.writtenKeys.stored.get(this.#range.replicaSet);
  }
  trimEntries(_after: number, end: number): void {
    if (this.#keepsEntries) this.parts.journal.truncated(this.#range.replicaSet, end);
    this.parts.journal.logChanged(this.#range.replicaSet);
  }
  keepEntries(after: number | undefined): void {
    this.#keepsEntries = after !== undefined;
    this.parts.journal.keepEntries(this.#range.replicaSet, after);
  }
}

type SentRequest = Pick<ClientCommand, "request" | "bytes" | "start" | "end" | "database" | "replyFormat">;
