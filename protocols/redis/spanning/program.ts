/**
 * Turns a command or a transaction whose keys are in several ranges into commands for each range.
 *
 *     keys of one range                     it runs there as it is
 *     a rule (rules.ts)                     a few reads, then a few commands
 *     any other command, and a script       runs on copies of its keys (scratch.ts)
 *
 * A command that shares a key with one of the last kind runs on the copies, too. So both groups have keys of their own,
 * and their order doesn't matter.
 */
import type { KeyName } from "../../../core/effects/effect.ts";
import { ByteWriter, decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { Failure, FailureKind, type Reply, ReplyKind } from "../../../core/reply.ts";
import { Access, type Request } from "../../../core/request.ts";
import type { Program, SpanContext } from "../../../core/spanning.ts";
import type { CommandTable, RedisCommand } from "../commands/command_table.ts";
import type { Scripts } from "../effects/scripts.ts";
import { resolvedRequest } from "../wire/build_request.ts";
import { ReplyFormat } from "../wire/encode.ts";
import { integerOf, ReplyCursor } from "../wire/reply_cursor.ts";
import { Batch, commandsOf, keysOf, type LaterReply, replyOf, textOf, type Word, wordsOf } from "./commands.ts";
import { type Rule, type RuleCall, ruleOf, whole } from "./rules.ts";
import type { FetchedKey, ScratchCommand, ScratchResult, ScratchWork } from "./scratch.ts";
import { numberAt } from "../transaction_codec.ts";

export interface ProgramParts extends Pick<SpanContext, "rangeOf"> {
  readonly table: CommandTable;
  readonly scripts: Pick<Scripts, "find">;
  runOnCopies(work: ScratchWork): ScratchResult | string;
}

interface Planned {
  readonly command: Request;
  readonly keys: readonly KeyName[];
  /** Undefined if it runs on copies. */
  rule: Rule | undefined;
}

export function programOf(request: Request, parts: ProgramParts): Program | Failure {
  const { table, rangeOf } = parts;
  const planned = plan(commandsOf(request, table), rangeOf);
  const copied = planned.filter(({ rule }) => rule === undefined);
  const unknown = copied.find(({ command }) => !runsOnCopies(command));
  if (unknown !== undefined) return refusal(`only the server knows ${unknown.command.command.name.toUpperCase()}`);

  const keys = planned.flatMap(({ keys }) => keys);
  const anyKey = keys[0] ?? { database: request.database, key: "" };
  const [reads, steps] = [new Batch(ReplyFormat.Resp2), new Batch(request.replyFormat)];
  const applying = planned.map(({ command, rule }) => rule?.apply(callOf(command, anyKey, rangeOf, reads, steps)));
  for (const rule of applying) rule?.next();
  const runCopied = copied.length > 0 ? onCopies(copied, anyKey, reads, steps, parts) : undefined;
  return {
    keys: keys.length > 0 ? keys : [anyKey],
    reads: reads.commands,
    decide(read) {
      reads.take(read);
      const ofRules = applying.map((rule) => rule?.next().value as LaterReply | undefined);
      const ran = runCopied?.() ?? { replies: [], messages: [] };
      if (ran instanceof Failure) return ran;
      const ofCopies = ran.replies.values();
      const replies = ofRules.map((later) => later ?? ofCopies.next().value!);
      return {
        commands: steps.commands,
        messages: ran.messages,
        reply(received) {
          steps.take(received);
          const all = replies.map((later) => later().bytes);
          return replyOf(request.command === table.transaction ? joined(all) : all[0]!);
        },
      };
    },
  };
}

/** Adds the reads that fetch the keys. The result runs the commands, and adds their writes to `steps`. */
function onCopies(copied: readonly Planned[], anyKey: KeyName, reads: Batch, steps: Batch, parts: ProgramParts) {
  const { table, rangeOf, scripts } = parts;
  const names = new Map(copied.flatMap(({ keys }) => keys).map((name) => [textOf(name), name]));
  const fetching = [...names.values()].map((name) => fetchOf(name, rangeOf, reads));
  const libraries = copied.some(({ command }) => command.command.name.startsWith("fcall"))
    ? reads.add(rangeOf(anyKey.key), anyKey.database, Access.Read, ["FUNCTION", "DUMP"])
    : undefined;
  return () => {
    const result = parts.runOnCopies({
      keys: fetching.map((fetched) => fetched()),
      libraries: libraries && new ReplyCursor().begin(libraries()).value,
      commands: copied.map(({ command }) => scratchCommandOf(command, scripts)),
      replyFormat: copied[0]!.command.replyFormat,
    });
    if (typeof result === "string") return refusal(result);
    const written = result.writes.map(({ database, keys, bytes }) =>
      steps.add(rangeOf(keys[0]!), database, Access.Write, wordsIn(bytes))
    );
    let errors: readonly Reply[] | undefined;
    const failed = () => (errors ??= written.map((later) => later()).filter(({ kind }) => kind === ReplyKind.Error))[0];
    return {
      replies: result.replies.map((reply): LaterReply => () => failed() ?? reply),
      messages: result.messages.map((words) => resolvedRequest(table, words)),
    };
  };
}

function plan(commands: readonly Request[], rangeOf: SpanContext["rangeOf"]): Planned[] {
  const written = new Set<string>();
  const planned = commands.map((command): Planned => {
    const keys = keysOf(command);
    const isScript = command.command.scripts === "run";
    if (keys.length === 0 && !isScript) return { command, keys, rule: withoutKeys };
    const isInOneRange = new Set(keys.map(({ key }) => rangeOf(key))).size === 1;
    const rule = isScript ? undefined : isInOneRange ? whole : ruleOf(command);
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

/** Any range can answer it. */
const withoutKeys: Rule = {
  isBlind: true,
  *apply({ command, run }) {
    yield;
    // Each later command names its database.
    const selects = command.command.name === "select" && numberAt(command, 1) >= 0;
    return selects ? () => replyOf("+OK\r\n") : run(undefined, wordsOf(command));
  },
};

function callOf(
  command: Request,
  anyKey: KeyName,
  rangeOf: SpanContext["rangeOf"],
  reads: Batch,
  steps: Batch,
): RuleCall {
  const { database, command: { access } } = command;
  const rangeOfKey = (key: Uint8Array | undefined) => rangeOf(key === undefined ? anyKey.key : decodeLatin1(key));
  return {
    command,
    rangeOf,
    read: (key, words) => reads.add(rangeOfKey(key), database, Access.Read, words),
    run: (key, words) => steps.add(rangeOfKey(key), database, access, words),
  };
}

function runsOnCopies({ command }: Request): boolean {
  return (command as RedisCommand).row.run !== undefined || command.scripts === "run";
}
function fetchOf(name: KeyName, rangeOf: SpanContext["rangeOf"], reads: Batch): () => FetchedKey {
  const read = (command: string) =>
    reads.add(rangeOf(name.key), name.database, Access.Read, [command, encodeLatin1(name.key)]);
  const [dumped, expiry] = [read("DUMP"), read("PEXPIRETIME")];
  return () => {
    const { isNull, value } = new ReplyCursor().begin(dumped());
    const expiresAt = Math.min(integerOf(expiry()), Number.MAX_SAFE_INTEGER);
    // It may have expired after DUMP.
    return { ...name, payload: isNull || expiresAt === -2 ? undefined : value, expiresAt: Math.max(0, expiresAt) };
  };
}
/** The copies have no scripts, so EVALSHA becomes EVAL. */
function scratchCommandOf(command: Request, scripts: ProgramParts["scripts"]): ScratchCommand {
  const { database, command: { name } } = command;
  if (!name.startsWith("evalsha")) return { database, words: wordsOf(command) };
  const text = scripts.find(command)?.text;
  const head: Word[] = text === undefined ? [name, "unknown"] : [name.replace("sha", ""), text];
  return { database, words: [...head, ...wordsOf(command, 2)] };
}

function wordsIn(frame: Uint8Array): Uint8Array[] {
  const cursor = new ReplyCursor().beginAt(frame, 0);
  return Array.from({ length: cursor.count }, () => cursor.next().value);
}
function joined(replies: readonly Uint8Array[]): Uint8Array {
  const out = new ByteWriter();
  out.ascii(`*${replies.length}\r\n`);
  for (const reply of replies) out.copy(reply);
  return out.take();
}
function refusal(reason: string): Failure {
  return new Failure(
    FailureKind.Keys,
    "Dynomite",
    `Keys in the request cannot span multiple nodes, because ${reason}; a common hash tag keeps them together`,
  );
}
