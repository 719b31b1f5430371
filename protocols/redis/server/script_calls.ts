/**
 * Runs scripts on the Redis server of a primary, and finds out what they have changed: see script_recorder.ts. While
 * the changed keys of a watched script are copied, other commands wait, so that these values match the script's
 * position in the replication log.
 */
import type { EngineHost } from "../../../core/contracts/engine_host.ts";
import type { Effect, KeyName } from "../../../core/effects/effect.ts";
import type { EffectList } from "../../../core/effects/effect_list.ts";
import type { ExecuteTask } from "../../../core/effects/replica_datastore.ts";
import type { Protocol } from "../../../core/frontend/protocol.ts";
import { decode } from "../../../core/lib/bytes.ts";
import { Reply, ReplyKind, type ReplySink } from "../../../core/pipeline/reply.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import type { Clock } from "../../../core/system/clock.ts";
import { textOf } from "../commands/parsed_commands.ts";
import type { LoggedEffects } from "../effects/logged_effects.ts";
import { wholeValueRefusal } from "../effects/merged_writes.ts";
import { ScriptRun } from "../effects/needs.ts";
import { unloggedMarks } from "../protocol/datastore_messages.ts";
import { commandOf } from "../wire/build_request.ts";
import { copyReply } from "./datastore_calls.ts";
import type { OwnTransactions } from "./own_transactions.ts";
import type { RedisReplicaCodec } from "./replica_codec.ts";
import type { RedisScriptRecorder } from "./script_recorder.ts";
import { reasonOf, refusalOf, type ServerRights } from "./server_rights.ts";
import type { WriteLink } from "./write_link.ts";

export interface ScriptParts {
  readonly link: WriteLink;
  readonly transactions: OwnTransactions;
  readonly codec: RedisReplicaCodec;
  readonly effects: LoggedEffects;
  readonly scripts: RedisScriptRecorder;
  readonly rights: ServerRights;
  readonly protocol: Protocol & { readonly host?: EngineHost | undefined };
  readonly clock: Pick<Clock, "wall" | "now">;
  /** Number of databases that clients can select. */
  readonly databases: number;
}

/** What scripts need of their replica. */
export interface ScriptReplica {
  readonly parts: ScriptParts;
  owns(key: KeyName): boolean;
  willChange(write: Request): void;
  /** Keys that the script doesn't declare can change, too. */
  willChangeAll(): void;
  /** `send` sends a transaction, which the server discards after the `ClientCommand.deadline`. */
  sendBefore<T>(deadline: number | undefined, send: () => T): T;
  refuses(reply: Reply): boolean;
  /** Answers a write with an error, in request order, instead of running it. */
  refuse(error: string, task: ExecuteTask): void;
  /** The server has changed data, and hasn't reported how. The call has to fail afterwards. */
  loseTrack(reason: string): void;
  /** Fails a write that has run, but whose effects can't be derived because of this exception. */
  failUnlogged(error: unknown, task: ExecuteTask): void;
  /** Returns the server's unlogged expiries and evictions. The script's effects are appended to them. */
  takeUnlogged(): EffectList;
  toClientReply(request: Request, reply: Reply): Reply;
  /** Completes a script's task with the server's reply and the script's effects. */
  scriptRan(write: Request, reply: Reply, changes: EffectList, task: ExecuteTask): void;
  failed(task: { failed(): void }): void;
  inSteps(run: () => Promise<void>, answer: () => void, task: { failed(): void }): void;
}

/** Keys whose values are copied at once. */
const KEYS_MAX = 1000;
/** The coordinator sends the prelude instead once it has heard of this node's server. */
const NEEDS_ENGINE = "TRYAGAIN The script of a restricted user was sent for the embedded engine, but reached a server";
const NO_SCRIPT = "NOSCRIPT No matching script. Please use EVAL.";
const INDEXES = "ERR Dynomite: A script can't change search indexes, because a resync would undo that. " +
  "Send such commands by themselves, or in a transaction";
const ANY_DATABASE =
  "ERR Dynomite: The commands of this script can't be checked, so it may name a database only by a " +
  "constant that clients can select";
const WHOLE_VALUES = `ERR Dynomite: ${wholeValueRefusal("The commands of this script can't be recorded, so it")}`;

/** Runs a write with a script. Returns false if the script can't change data, and should run as an ordinary write. */
export function runScript(replica: ScriptReplica, request: Request, task: ExecuteTask, deadline?: number): boolean {
  const { scripts, effects, clock, link, protocol, rights, codec } = replica.parts;
  const problem = scripts.hasCaller(request) ? NEEDS_ENGINE : scripts.definesIndexes(request) ? INDEXES : undefined;
  if (problem !== undefined) {
    replica.refuse(problem, task);
    return true;
  }
  const run = scripts.runOf(request);
  if (run === ScriptRun.Plain) return false;
  const refusal = rights.allowsAll
    ? undefined
    : rights.scriptRefusal(run === ScriptRun.Watched ? undefined : scripts.queriesOf(request));
  if (refusal !== undefined) {
    replica.refuse(refusal, task);
    return true;
  }
  const now = Math.floor(clock.wall());
  const write = codec.toServer(effects.withAbsoluteTimes(request, now)).copy();
  if (run === ScriptRun.Watched) runWatched(replica, write, task, deadline);
  else {
    const mayUseAnyKey = scripts.mayUseAnyKey(write);
    const recorded = scripts.recordedForm(write, now, (command) => link.ask(command));
    if (mayUseAnyKey) replica.willChangeAll();
    else replica.willChange(write);
    const call = new RecordedCall(replica, write, now, task);
    replica.sendBefore(deadline, () => link.send(codec.toServerRequest(recorded), call, 0));
    link.sendCommand(protocol.peers.probe, call);
  }
  return true;
}

/** A run shorter than this counts as quick, in ms. After enough quick runs, a script is expected to be quick. */
const QUICK_MS = 100;

class RecordedCall implements ReplySink {
  /** The script's reply, held until the probe that follows it is answered. */
  #reply: Reply | undefined;
  #hasFailed = false;
  readonly #isSlow: boolean;

  constructor(
    readonly replica: ScriptReplica,
    readonly write: Request,
    readonly now: number,
    readonly task: ExecuteTask,
  ) {
    const { effects, link } = replica.parts;
    this.#isSlow = effects.mayTakeLong(write);
    if (this.#isSlow) link.slowCalls++;
  }
  #answered(): void {
    const { effects, link, clock } = this.replica.parts;
    if (this.#isSlow) link.slowCalls--;
    effects.ran(this.write, clock.wall() - this.now < QUICK_MS);
  }

  onReply(_target: number, reply: Reply): boolean {
    if (this.#reply === undefined) {
      this.#reply = copyReply(reply);
      this.#answered();
      return true;
    }
    const { replica, write, task } = this;
    const { scripts } = replica.parts;
    const unrecorded = scripts.findUnrecorded(this.#reply);
    if (unrecorded !== undefined || replica.refuses(this.#reply)) {
      scripts.failed();
      if (unrecorded !== undefined) replica.loseTrack(unrecorded);
      replica.failed(task);
    } else {
      let changes, own;
      try {
        changes = replica.takeUnlogged();
        own = scripts.readRecorded(this.#reply, changes);
      } catch (error) {
        scripts.failed();
        replica.failUnlogged(error, task);
        return true;
      }
      if (own === undefined) replica.failed(task);
      else replica.scriptRan(write, own, changes, task);
    }
    return true;
  }
  onFailure(): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    if (this.#reply === undefined) this.#answered();
    this.replica.parts.scripts.failed();
    this.replica.failed(this.task);
  }
}

/** Adds the streams whose consumer groups a watched write may have changed. */
async function withStreams(replica: ScriptReplica, write: Request, keys: readonly KeyName[]): Promise<KeyName[]> {
  const { scripts, transactions, databases } = replica.parts;
  const known = new Set(keys.map(textOf));
  const suspects = scripts.findGroupKeys(write, databases).filter(({ key }) =>
    !known.has(textOf(key)) && replica.owns(key)
  );
  const types = await Promise.all(suspects.map(({ query }) => transactions.run(query)));
  const isStream = ({ bytes, start, end }: Reply) => decode(bytes, start, end) === "+stream\r\n";
  return [...keys, ...suspects.filter((_, i) => isStream(types[i]!)).map(({ key }) => key)];
}

function runWatched(replica: ScriptReplica, write: Request, task: ExecuteTask, deadline: number | undefined): void {
  const { link, transactions, scripts, codec, databases } = replica.parts;
  let reply: Reply | undefined;
  let keys: readonly KeyName[] = [];
  const values: Effect[] = [];
  let changes: EffectList | undefined;
  let refusal: string | undefined;
  /** Checks a reply that follows the script. After an error, the script's changes are unknown. */
  const check = (later: Reply) => {
    if (later.kind !== ReplyKind.Error) return later;
    replica.loseTrack(reasonOf(later));
    throw new Error("the changes of a script are unknown");
  };
  /** A script is also watched if it is unknown, or doesn't parse. Then the server's error says more. */
  const refuse = async (reason: string) => {
    const { name } = write.command;
    refusal = scripts.isUnknownHash(write) ? NO_SCRIPT : reason;
    if (name !== "eval" && name !== "fcall") return;
    const probe = name === "eval"
      ? commandOf("SCRIPT", "LOAD", write.arg(1))
      : commandOf("FCALL_RO", write.arg(1), "-1");
    const { bytes, start, end } = await link.ask(probe);
    refusal = /^-(ERR (?:Error compiling|Function not found).*)/.exec(decode(bytes, start, end))?.[1] ?? refusal;
  };
  const watch = async () => {
    if (scripts.mayOverwriteMerged(write)) return await refuse(WHOLE_VALUES);
    if (scripts.mayLeaveDatabases(write)) return await refuse(ANY_DATABASE);
    const watching = await link.ask(scripts.watchCommand);
    if (replica.refuses(watching)) throw new Error("the server is unavailable");
    if (watching.kind === ReplyKind.Error) return await refuse(refusalOf("CLIENT TRACKING", reasonOf(watching)));
    [, reply] = await Promise.all([
      link.ask(unloggedMarks[0]),
      replica.sendBefore(deadline, () => link.run(codec.toServerRequest(write))),
      link.ask(unloggedMarks[1]),
    ]);
    // The server reports the changed keys before this reply.
    check(await link.ask(scripts.unwatchCommand));
    if (replica.refuses(reply)) throw new Error("the server is unavailable");
    changes = replica.takeUnlogged();
    // The server also reports keys that the node's other replicas have changed meanwhile.
    keys = scripts.takeWatched(write, databases, changes).filter((key) => replica.owns(key));
    if (scripts.wasUndone(write, reply)) keys = [];
  };
  const run = async () => {
    // The replicas of a node share the link. With two scripts at once, the first would take the keys of both.
    const watched = link.watchedScript = link.watchedScript?.then(watch, watch) ?? watch();
    await watched.finally(() => link.watchedScript === watched && (link.watchedScript = undefined));
    if (refusal === undefined && !scripts.wasUndone(write, reply!)) keys = await withStreams(replica, write, keys);
    for (let i = 0; i < keys.length; i += KEYS_MAX) {
      const part = keys.slice(i, i + KEYS_MAX);
      const copy = check(await transactions.run(codec.copyRequest(part, undefined, 0)));
      values.push(...codec.readCopies(part, undefined, copy).values);
    }
    if (refusal !== undefined) return;
    for (const value of values) changes!.add(value);
    replica.parts.effects.addCarried(write, reply!, changes!);
    reply = copyReply(replica.toClientReply(write, reply!));
  };
  const answer = () => {
    if (refusal !== undefined) return task.executed(codec.statusReply(refusal), replica.takeUnlogged());
    task.executed(reply, changes!);
  };
  replica.inSteps(run, answer, task);
}
