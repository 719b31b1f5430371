/**
 * Commands with keys in several shards that need few bytes of their values: a move of one element doesn't cost the size
 * of the list. A rule first reads what the command depends on, and then says what each shard runs.
 *
 * All other commands run on copies of their keys (scratch.ts), and so do those that a rule declines.
 */
import { ByteWriter, decode } from "../../../core/lib/bytes.ts";
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { type Request, Routing } from "../../../core/pipeline/request.ts";
import type { RedisCommand } from "../commands/command_table.ts";
import { isNil, mergeReplies } from "../commands/multi_key.ts";
import { keyArgsOf, type LaterReply, replyOf, type Word, wordsOf } from "../commands/parsed_commands.ts";
import { timeoutMsOf } from "../session/blocking.ts";
import { isResp3 } from "../wire/encode.ts";
import { firstElement, integerOf, ReplyCursor } from "../wire/reply_cursor.ts";

export interface RuleCall {
  readonly command: Request;
  rangeOf(key: Uint8Array): number;
  /** Reads from a key before any command of the transaction runs. The reply is in RESP2. */
  read(key: Uint8Array, words: readonly Word[]): LaterReply;
  /** Has the shard of a key run a command; without one, any shard. */
  run(key: Uint8Array | undefined, words: readonly Word[]): LaterReply;
}

export interface Rule<Call = RuleCall> {
  /** True if the rule reads nothing, so earlier commands of the transaction may change its keys. */
  readonly isBlind?: true;
  /** False for arguments that the rule doesn't check, which may be invalid. */
  accepts?(command: Request): boolean;
  /** Yields once, when it has asked for its reads. */
  apply(call: Call): Generator<void, LaterReply>;
}

const isError = (reply: Reply) => reply.kind === ReplyKind.Error;
const keysOf = (command: Request) => keyArgsOf(command).args.map((arg) => command.arg(arg));
/** The first error of the commands that have run, or else `reply`. */
export const unlessFailed = (ran: readonly LaterReply[], reply: Reply): LaterReply => () =>
  ran.map((later) => later()).find(isError) ?? reply;

/** MGET, MSET, DEL and the like: each shard gets its keys, and the replies are merged. */
const split: Rule = {
  isBlind: true,
  *apply({ command, rangeOf, run }) {
    yield;
    const { step } = (command.command as RedisCommand).metadata.keys;
    const { args } = keyArgsOf(command);
    const ranges = args.map((arg) => rangeOf(command.arg(arg)));
    const parts = Map.groupBy(args, (_, i) => ranges[i]!);
    const order = [...parts.keys()];
    const ran = [...parts.values()].map((own) =>
      run(command.arg(own[0]!), [command.arg(0), ...own.flatMap((arg) => wordsOf(command, arg, arg + step))])
    );
    return () => {
      const out = new ByteWriter();
      const partOf = Int32Array.from(ranges, (range) => order.indexOf(range));
      mergeReplies(command.command.merge, ran.map((later) => later()), partOf, args.length, out);
      return replyOf(out.take());
    };
  },
};

const msetnx: Rule = {
  accepts: ({ argCount }) => argCount % 2 === 1,
  *apply({ command, read, run }) {
    const { args } = keyArgsOf(command);
    const found = args.map((arg) => read(command.arg(arg), ["EXISTS", command.arg(arg)]));
    yield;
    if (found.some((later) => integerOf(later()) > 0)) return () => replyOf(":0\r\n");
    const ran = args.map((arg) => run(command.arg(arg), ["SET", ...wordsOf(command, arg, arg + 2)]));
    return unlessFailed(ran, replyOf(":1\r\n"));
  },
};

/** The command that counts the elements which a blocking pop or move waits for. */
export function counterOf({ command }: Request): string {
  return (command as RedisCommand).metadata.categories.includes("sortedset") ? "ZCARD" : "LLEN";
}

/** BLPOP, LMPOP and the like run with the first key that exists. The datastore checks their other arguments. */
const pop: Rule = {
  // A number of keys that is too large makes keys of all arguments.
  accepts: (command) => keyArgsOf(command).args.at(-1)! < command.argCount - 1,
  *apply({ command, read, run }) {
    const { args } = keyArgsOf(command);
    const counts = args.map((arg) => read(command.arg(arg), [counterOf(command), command.arg(arg)]));
    yield;
    const key = command.arg(args.find((_, i) => isError(counts[i]!()) || integerOf(counts[i]!()) > 0) ?? args[0]!);
    const head: Word[] = wordsOf(command, 0, args[0]);
    if (command.command.name.endsWith("mpop")) head[head.length - 1] = "1";
    return run(key, [...head, key, ...wordsOf(command, args.at(-1)! + 1)]);
  },
};

/** LMOVE, RPOPLPUSH and their blocking forms. */
const move: Rule = {
  accepts(command) {
    const { name, byPrimary } = command.command;
    const isSide = (arg: number) => command.isWord(arg, "left") || command.isWord(arg, "right");
    return (!name.endsWith("lmove") || (isSide(3) && isSide(4))) &&
      (byPrimary !== "block" || timeoutMsOf(command) !== undefined);
  },
  *apply({ command, read, run }) {
    const [source, destination] = [command.arg(1), command.arg(2)];
    const hasSides = command.command.name.endsWith("lmove");
    const [popsLeft, pushesLeft] = [hasSides && command.isWord(3, "left"), !hasSides || command.isWord(4, "left")];
    const element = read(source, ["LINDEX", source, popsLeft ? "0" : "-1"]);
    const length = read(destination, ["LLEN", destination]);
    yield;
    if (isError(element())) return element;
    if (isNil(element())) return () => replyOf(isResp3(command.replyFormat) ? "_\r\n" : "$-1\r\n");
    if (isError(length())) return length;
    return unlessFailed([
      run(source, [popsLeft ? "LPOP" : "RPOP", source]),
      run(destination, [pushesLeft ? "LPUSH" : "RPUSH", destination, new ReplyCursor().begin(element()).value]),
    ], element());
  },
};

const smove: Rule = {
  *apply({ command, read, run }) {
    const [source, destination, member] = wordsOf(command, 1) as [Uint8Array, Uint8Array, Uint8Array];
    const sizes = [source, destination].map((key) => read(key, ["SCARD", key]));
    const isMember = read(source, ["SISMEMBER", source, member]);
    yield;
    if (!isError(sizes[0]!()) && integerOf(sizes[0]!()) === 0) return sizes[0]!;
    const failed = sizes.find((later) => isError(later()));
    if (failed !== undefined || integerOf(isMember()) === 0) return failed ?? isMember;
    const ran = [run(source, ["SREM", source, member]), run(destination, ["SADD", destination, member])];
    return unlessFailed(ran, isMember());
  },
};

/** XREAD or XREADGROUP for each of its streams alone. */
export function streamReads(command: Request): { readonly key: Uint8Array; readonly words: readonly Word[] }[] {
  const { args } = keyArgsOf(command);
  const head = wordsOf(command, 0, args[0]);
  return args.map((arg) => ({
    key: command.arg(arg),
    words: [...head, command.arg(arg), command.arg(arg + args.length)],
  }));
}
/** The options are valid for each stream or for none, and so are these IDs. */
function hasPlainIds(command: Request, id: RegExp): boolean {
  const { args } = keyArgsOf(command);
  return args.at(-1)! + args.length === command.argCount - 1 &&
    args.every((arg) => id.test(decode(command.arg(arg + args.length))));
}
/** Merges the per-stream replies: each is null, or has one stream. */
function mergeStreams(ran: readonly LaterReply[]): LaterReply {
  return () => {
    const replies = ran.map((later) => later());
    const found = replies.filter((reply) => !isNil(reply));
    if (found.length === 0 || found.some(isError)) return found.find(isError) ?? replies[0]!;
    const out = new ByteWriter();
    out.ascii(`${decode(found[0]!.bytes, 0, 1)}${found.length}\r\n`);
    for (const { bytes } of found) out.copy(bytes, firstElement(bytes, 0));
    return replyOf(out.take());
  };
}

const xread: Rule = {
  isBlind: true,
  accepts: (command) => hasPlainIds(command, /^/),
  *apply({ command, run }) {
    yield;
    return mergeStreams(streamReads(command).map(({ key, words }) => run(key, words)));
  },
};

/** XREADGROUP delivers no entry unless all streams have the group. */
const xreadgroup: Rule = {
  accepts: (command) => command.isWord(1, "group") && hasPlainIds(command, /^(>|\d{1,15}(-\d{1,15})?)$/),
  *apply({ command, read, run }) {
    const streams = streamReads(command);
    const groups = streams.map(({ key }) => read(key, ["XPENDING", key, command.arg(2), "-", "+", "0"]));
    yield;
    const invalid = streams.find((_, i) => isError(groups[i]!()));
    return mergeStreams((invalid === undefined ? streams : [invalid]).map(({ key, words }) => run(key, words)));
  },
};

const rules: Readonly<Record<string, Rule>> = {
  msetnx,
  blpop: pop,
  brpop: pop,
  bzpopmin: pop,
  bzpopmax: pop,
  lmpop: pop,
  blmpop: pop,
  zmpop: pop,
  bzmpop: pop,
  lmove: move,
  blmove: move,
  rpoplpush: move,
  brpoplpush: move,
  smove,
  xread,
  xreadgroup,
};

export function ruleOf(command: Request): Rule | undefined {
  const { name, routing } = command.command;
  const rule = routing === Routing.Split ? split : Object.hasOwn(rules, name) ? rules[name] : undefined;
  return rule?.accepts?.(command) === false ? undefined : rule;
}

/** A command whose keys are in one shard runs there as it is. */
export const whole: Rule = {
  isBlind: true,
  *apply({ command, run }) {
    yield;
    return run(keysOf(command)[0]!, wordsOf(command));
  },
};
