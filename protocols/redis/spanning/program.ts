/**
 * Turns a command or a transaction whose keys are in several shards into commands for each shard.
 *
 *     keys of one shard                     it runs there as it is
 *     a rule (rules.ts, transfer.ts)        a few reads, then a few commands
 *     SCRIPT LOAD and the like              it runs in every shard
 *     any other command, and a script       runs on copies of its keys (scratch.ts)
 *
 * A command that may share a key with one of the last kind runs on the copies, too. So both groups have keys of their
 * own, and their order doesn't matter.
 */
import type { Decision, Program, SpanContext } from "../../../core/contracts/spanning.ts";
import type { KeyName } from "../../../core/effects/effect.ts";
import { ANY_KEY } from "../../../core/effects/replica_datastore.ts";
import { ByteWriter, decodeLatin1 } from "../../../core/lib/bytes.ts";
import { Failure, failureFrom, FailureKind, type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { Access, type Request, Routing } from "../../../core/pipeline/request.ts";
import { SLOW_COST } from "../../../core/storage/embedded/slow_reads.ts";
import type { ScriptDenial } from "../acl/script_denials.ts";
import type { CommandTable, RedisCommand } from "../commands/command_table.ts";
import { COMPUTED_BYTES } from "../commands/costs.ts";
import { carrierOf, unwrapped } from "../commands/message_codec.ts";
import { hasKeyPattern, mergeReplies } from "../commands/multi_key.ts";
import {
  Batch,
  commandsOf,
  joined,
  keyArgsOf,
  keysOf,
  type LaterReply,
  replyOf,
  textOf,
  type Word,
  wordOf,
  wordsOf,
} from "../commands/parsed_commands.ts";
import { isDeletion, KEYS_MAX } from "../effects/deletions.ts";
import { UNANNOUNCED_MS } from "../engine/scripts/attempt.ts";
import { resolvedRequest } from "../wire/build_request.ts";
import { renamed } from "../wire/caller_codec.ts";
import { ReplyFormat } from "../wire/encode.ts";
import { Problem } from "../wire/problem.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { integerAt } from "../wire/transaction_codec.ts";
import { FetchedKeys, ReadError } from "./fetched_keys.ts";
import type { KnownScripts } from "./known_scripts.ts";
import { managesLibraries } from "./libraries.ts";
import { type Rule, type RuleCall, ruleOf, whole } from "./rules.ts";
import type { ScratchCommand, ScratchResult, ScratchWork } from "./scratch.ts";
import { transferOf, UnportableValue } from "./transfer.ts";

export interface ProgramParts {
  readonly table: CommandTable;
  readonly scripts: Pick<KnownScripts, "find" | "factsOf" | "learnLibraries">;
  readonly context: SpanContext;
  /** The time limit of a run on copies. */
  readonly limitMs: number;
  onCaughtDenial(denial: ScriptDenial): void;
  /** Returns undefined if the run has taken longer than `ms`. */
  runOnCopies(work: ScratchWork, ms: number): ScratchResult | Problem | Failure | undefined;
}

interface ProgramCall extends RuleCall {
  runEverywhere(words: readonly Word[]): LaterReply[];
}

interface Planned {
  readonly command: Request;
  readonly keys: readonly KeyName[];
  /** The command's rule; undefined if it runs on scratch copies. */
  rule: Rule<ProgramCall> | undefined;
}

type Next = ReturnType<Program["decide"]>;

/** Values of this size, or this many keys, take about `UNANNOUNCED_MS` to load and to write back. */
const UNANNOUNCED_BYTES = 4 * 2 ** 20;
const UNANNOUNCED_KEYS = 20_000;
const NOTHING: ScratchResult = { replies: [], writes: [], messages: [] };

/** `fetched` has the value that a transfer has declined. */
export function programOf(request: Request, parts: ProgramParts, fetched?: FetchedKeys): Program | Failure {
  const { table, context: { rangeOf } } = parts;
  const transfer = fetched === undefined ? transferOf(request) : undefined;
  const planned = plan(commandsOf(request, table).map((command) => unwrapped(command, table)), parts, transfer);
  const copied = planned.filter(({ rule }) => rule === undefined);
  const [unknown] = copied.flatMap(({ command }) => serverCommandOf(command) ?? []);
  if (unknown !== undefined) return refusal(`only the server knows ${unknown.toUpperCase()}`);

  const named = planned.flatMap(({ keys }) => keys);
  const anyKey = named[0] ?? { database: request.database, key: "" };
  const keys = planned.some(({ command }) => isForDatastores(command))
    ? [ANY_KEY]
    : named.length > 0 || request.command.name.startsWith("eval")
    ? named
    : [anyKey];
  const [reads, steps] = [new Batch(ReplyFormat.Resp2), new Batch(request.replyFormat)];
  const applying = planned.map(({ command, rule }) =>
    rule?.apply(callOf(command, anyKey, parts.context, reads, steps))
  );
  for (const rule of applying) rule?.next();
  const finish = (ran: ScratchResult): Decision => {
    const ofRules = applying.map((rule) => rule?.next().value as LaterReply | undefined);
    const written = addWrites(ran.writes, steps, rangeOf);
    for (const words of ran.libraryChanges ?? []) {
      for (const range of parts.context.ranges) written.push(steps.add(range, anyKey.database, Access.Write, words));
    }
    const messages = planned.filter(({ rule }) => rule === publishing).map(({ command }) => command)
      .concat(ran.messages.map((words) => resolvedRequest(table, words)));
    return {
      commands: steps.commands,
      messages,
      withMessages(range) {
        for (const message of messages) steps.add(range, request.database, Access.Write, carrierOf(message));
        return steps.commands;
      },
      reply(received): Reply {
        steps.take(received);
        const failed = written.map((later) => later()).find(({ kind }) => kind === ReplyKind.Error);
        const ofCopies = ran.replies.values();
        const all = ofRules.map((later) => (later?.() ?? failed ?? ofCopies.next().value!).bytes);
        return replyOf(request.command === table.transaction ? joined(all) : all[0]!);
      },
    };
  };
  if (copied.length > 0) return { ...onCopies(copied, anyKey, reads, finish, parts, fetched), keys, mayTakeLong: true };
  const program = afterReads(keys, reads, () => {
    try {
      return finish(NOTHING);
    } catch (error) {
      if (!(error instanceof UnportableValue)) throw error;
      const source = new FetchedKeys(parts.context);
      source.set(named[0]!, error.payload, error.expiry);
      return programOf(request, parts, source);
    }
  });
  return transfer === undefined ? program : { ...program, mayTakeLong: true };
}

/** Consecutive deletions in a shard become one command, which costs its owner much less. */
function addWrites(writes: ScratchResult["writes"], steps: Batch, rangeOf: SpanContext["rangeOf"]): LaterReply[] {
  const deletions = new Map<number, { readonly database: number; readonly words: Word[] }>();
  return writes.flatMap(({ database, keys, bytes }) => {
    const range = rangeOf({ database, key: keys[0]! });
    const deletes = bytes === undefined || isDeletion(bytes, 0);
    const words = deletes ? ["UNLINK", wordOf(keys[0]!)] : wordsIn(bytes);
    const last = deletions.get(range);
    if (!deletes) deletions.delete(range);
    else if (last?.database !== database || last.words.length > KEYS_MAX) deletions.set(range, { database, words });
    else {
      last.words.push(words[1]!);
      return [];
    }
    return steps.add(range, database, Access.Write, words);
  });
}

function afterReads(keys: readonly KeyName[], reads: Batch, next: () => Next): Program {
  return {
    keys,
    reads: reads.commands,
    decide(replies) {
      reads.take(replies);
      try {
        return next();
      } catch (error) {
        if (error instanceof ReadError) return failureFrom(error.reply);
        throw error;
      }
    },
  };
}

/** Adds the reads that fetch the named keys, and runs the commands until no key is missing. */
function onCopies(
  copied: readonly Planned[],
  anyKey: KeyName,
  first: Batch,
  finish: (ran: ScratchResult) => Decision,
  { context, scripts, runOnCopies, limitMs, onCaughtDenial }: ProgramParts,
  fetched = new FetchedKeys(context),
): Program {
  const scripted = copied.filter(({ command }) => command.command.scripts === "run");
  for (const name of copied.flatMap(({ keys }) => keys)) {
    if (scripted.length > 0) fetched.get(name);
    else fetched.wantWhole(name);
  }
  const called = copied.find(({ command }) => command.command.name.startsWith("fcall"));
  const changesLibraries = copied.some(({ command }) => command.command.scripts === "change");
  const libraries = called !== undefined || copied.some(({ command }) => managesLibraries(command.command))
    ? first.add(context.rangeOf(anyKey), anyKey.database, Access.Read, ["FUNCTION", "DUMP"])
    : undefined;
  const commands = copied.map(({ command }) => scratchCommandOf(command, scripts));
  let work: ScratchWork | undefined;
  let isLong = false;
  const round = (reads: Batch): Program => {
    const { keys, take } = fetched.request(reads);
    return afterReads(keys, reads, () => {
      take();
      work ??= {
        keys: fetched,
        away: context.away,
        libraries: libraries && new ReplyCursor().begin(libraries()).value,
        changesLibraries,
        commands,
        countsReceivers: scripted.some(({ command }) => scripts.factsOf(command).countsReceivers),
        replyFormat: copied[0]!.command.replyFormat,
        wallMs: Math.floor(context.clock.wall()),
        seed: context.random.below(2 ** 32),
      };
      isLong ||= fetched.byteCount > UNANNOUNCED_BYTES || fetched.count + fetched.scannedCount > UNANNOUNCED_KEYS;
      isLong ||= costOnCopies(copied, fetched.byteCount) > SLOW_COST;
      return (isLong ? undefined : run(work, UNANNOUNCED_MS)) ?? runAnnounced(work);
    });
  };
  const run = (work: ScratchWork, ms: number): Next | undefined => {
    const ran = runOnCopies(work, ms);
    if (ran === undefined) return undefined;
    if (fetched.missingCount > 0) return { ...round(new Batch(ReplyFormat.Resp2)), asked: fetched.countReceivers() };
    if (ran instanceof Problem) return refusal(ran.text);
    if (ran instanceof Failure) return ran;
    if (called !== undefined) scripts.learnLibraries(called.command, work.libraries!);
    ran.denials?.forEach(onCaughtDenial);
    if (ran.hasFlushed) context.onFlush();
    return finish(ran);
  };
  const runAnnounced = (work: ScratchWork): Program => {
    isLong = true;
    let next: Next | undefined;
    const asked = context.pause(2 * limitMs, () => next = run(work, limitMs));
    const decide = () => next ?? refusal(`its script takes longer than ${limitMs} ms; it has changed nothing`);
    return { keys: [], reads: new Map(), asked, decide };
  };
  return round(first);
}

/** A rough cost of commands whose keys are only known by the total size of their serialized values. */
function costOnCopies(copied: readonly { readonly command: Request }[], bytes: number): number {
  let cost = 0;
  for (const { command: { command } } of copied) {
    if (command.name === "lcs") cost += (bytes / 2) ** 2 / COMPUTED_BYTES;
    else if (command.mayTakeLong) cost += bytes / 2;
  }
  return cost;
}

/** True for a command that concerns every datastore, but none of its keys. */
function isForDatastores({ command }: Request): boolean {
  return command.routing === Routing.AllNodes && command.ignoresDatabase === true;
}
function usesUnnamedKeys(command: Request, scripts: ProgramParts["scripts"]): boolean {
  if (isForDatastores(command)) return false;
  if (command.command.scripts !== "run") return command.command.routing === Routing.AllNodes || hasKeyPattern(command);
  return scripts.factsOf(command).keys !== "declared" || scripts.factsOf(command).selects;
}

function plan(
  commands: readonly Request[],
  { scripts, context: { rangeOf } }: ProgramParts,
  transfer: Rule | undefined,
): Planned[] {
  const sharesAll = commands.some((command) => usesUnnamedKeys(command, scripts));
  const hasScript = commands.some(({ command }) => command.scripts === "run");
  const written = new Set<string>();
  const planned = commands.map((command): Planned => {
    const keys = keysOf(command);
    if (isForDatastores(command)) {
      return { command, keys, rule: managesLibraries(command.command) ? undefined : inEveryRange };
    }
    const isScript = command.command.scripts === "run";
    // Beside a script, a message runs on the copies, too, and so keeps its place among those of the script.
    if (command.command.publishesTo !== undefined) {
      return { command, keys: [], rule: hasScript ? undefined : publishing };
    }
    const isKeyless = keys.length === 0 && command.command.routing !== Routing.AllNodes &&
      keyArgsOf(command).isComplete;
    if (isKeyless && !isScript) return { command, keys, rule: withoutKeys };
    const isInOneRange = new Set(keys.map(rangeOf)).size === 1;
    const rule = isScript || sharesAll ? undefined : isInOneRange ? whole : transfer ?? ruleOf(command);
    const readsOldValue = rule?.isBlind !== true && keys.some((key) => written.has(textOf(key)));
    if (command.command.access === Access.Write) { for (const key of keys) written.add(textOf(key)); }
    return { command, keys, rule: readsOldValue ? undefined : rule };
  });
  const users = Map.groupBy(planned.flatMap((one) => one.keys.map((key) => ({ one, key }))), ({ key }) => textOf(key));
  const copied = planned.filter(({ rule }) => rule === undefined);
  for (const { keys } of copied) {
    for (const key of keys) {
      for (const { one } of users.get(textOf(key)) ?? []) {
        if (one.rule !== undefined) copied.push(one);
        one.rule = undefined;
      }
      users.delete(textOf(key));
    }
  }
  return planned;
}

/** The rule for keyless commands, which any shard can answer. */
const withoutKeys: Rule = {
  isBlind: true,
  *apply({ command, run }) {
    yield;
    // Each later command names its database.
    const selects = command.command.name === "select" && integerAt(command, 1) >= 0;
    return selects ? () => replyOf("+OK\r\n") : run(undefined, wordsOf(command));
  },
};

const inEveryRange: Rule<ProgramCall> = {
  isBlind: true,
  *apply({ command, runEverywhere }) {
    yield;
    const ran = runEverywhere(wordsOf(command));
    return () => {
      const out = new ByteWriter();
      mergeReplies(command.command.merge, ran.map((later) => later()), new Int32Array(), 0, out);
      return replyOf(out.take());
    };
  },
};

/** The rule for a transaction's messages, which become `Decision.messages`. The node writes their real replies. */
const publishing: Rule = {
  isBlind: true,
  *apply() {
    yield;
    return () => replyOf(":0\r\n");
  },
};

function callOf(
  command: Request,
  anyKey: KeyName,
  { rangeOf, ranges }: SpanContext,
  reads: Batch,
  steps: Batch,
): ProgramCall {
  const { database, command: { access } } = command;
  const rangeOfKey = (key: Uint8Array | undefined) =>
    rangeOf(key === undefined ? anyKey : { database, key: decodeLatin1(key) });
  return {
    command,
    rangeOf: rangeOfKey,
    read: (key, words) => reads.add(rangeOfKey(key), database, Access.Read, words),
    run: (key, words) => steps.add(rangeOfKey(key), database, access, words),
    runEverywhere: (words) => ranges.map((range) => steps.add(range, database, access, words)),
  };
}

/** Returns the name of a command in the request that the embedded engine doesn't support, if any. */
function serverCommandOf(request: Request): string | undefined {
  const { name, row } = request.command as RedisCommand;
  if (managesLibraries(request.command)) return undefined;
  return row.run === undefined && row.publishesTo === undefined && request.command.scripts !== "run"
    ? name.replace("|", " ")
    : undefined;
}
/** The scratch engine has no cached scripts, so EVALSHA becomes EVAL. */
function scratchCommandOf(command: Request, scripts: ProgramParts["scripts"]): ScratchCommand {
  const { database, command: { name } } = command;
  if (!name.startsWith("eval")) return { database, words: wordsOf(command) };
  const text = scripts.find(command)?.text;
  const head: Word[] = text === undefined ? [name, "unknown"] : [renamed(command, name.replace("sha", "")), text];
  return { database, words: [...head, ...wordsOf(command, 2)] };
}

function wordsIn(frame: Uint8Array): Uint8Array[] {
  const cursor = new ReplyCursor().beginAt(frame, 0);
  return Array.from({ length: cursor.count }, () => cursor.next().value);
}
function refusal(reason: string): Failure {
  return new Failure(
    FailureKind.Keys,
    "Dynomite",
    `Keys in the request cannot span multiple nodes, because ${reason}; a common hash tag keeps them together`,
  );
}
