/** Splits a request into its commands, and batches the commands that each shard runs in their place. */
import type { ByRange } from "../../../core/contracts/spanning.ts";
import { type ClientCommand, CommandKind, type KeyName, plainCommand } from "../../../core/effects/effect.ts";
import { assert } from "../../../core/lib/assert.ts";
import { ByteWriter, decodeLatin1, encode, encodeLatin1, isAscii } from "../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { Access, KeyList, Request } from "../../../core/pipeline/request.ts";
import { type ReplyData, writeData } from "../handlers/reply_data.ts";
import { encodeCommands } from "../wire/build_request.ts";
import { otherDatabaseOf } from "../wire/databases.ts";
import { ReplyFormat, RespWriter } from "../wire/encode.ts";
import { elementsOf } from "../wire/reply_cursor.ts";
import { isError } from "../wire/reply_parser.ts";
import { FIRST_COMMAND, integerAt, readCommand } from "../wire/transaction_codec.ts";
import type { CommandTable } from "./command_table.ts";
import { findKeys } from "./multi_key.ts";

export type Word = string | Uint8Array;

const keys = new KeyList();

/** The commands of a transaction, each with the database that is selected for it; or the request itself. */
export function commandsOf(request: Request, table: CommandTable): Request[] {
  if (request.command !== table.transaction) return [request];
  const commands: Request[] = [];
  let { database } = request;
  for (let arg = FIRST_COMMAND; arg < request.argCount;) {
    const command = new Request(table.unknown);
    arg = readCommand(table, request, arg, command);
    command.database = database;
    if (command.command.name === "select" && integerAt(command, 1) >= 0) database = integerAt(command, 1);
    commands.push(command);
  }
  return commands;
}

export function wordsOf(command: Request, from = 0, to: number = command.argCount): Uint8Array[] {
  const words: Uint8Array[] = [];
  for (let arg = from; arg < to; arg++) words.push(command.arg(arg));
  return words;
}

/** The argument indexes of the keys that a command names, and whether it uses no others. */
export function keyArgsOf(command: Request): { readonly args: readonly number[]; readonly isComplete: boolean } {
  keys.clear();
  findKeys(command, keys);
  const args: number[] = [];
  for (let i = 0; i < keys.count; i++) args.push(keys.args[i]!);
  return { args, isComplete: keys.complete };
}
/** The keys that a command names. MOVE and COPY can have them in two databases. */
export function keysOf(command: Request): KeyName[] {
  const { bytes, database } = command;
  const other = otherDatabaseOf(command);
  const names: KeyName[] = [];
  for (const arg of keyArgsOf(command).args) {
    const key = decodeLatin1(bytes, command.argStart(arg), command.argEnd(arg));
    names.push({ database, key });
    if (other !== undefined) names.push({ database: other, key });
  }
  return names;
}
/** Converts latin-1 text, and avoids the cost of an array where it can. */
export function wordOf(text: string): Word {
  return isAscii(text) ? text : encodeLatin1(text);
}
export function textOf({ database, key }: KeyName): string {
  return `${database} ${key}`;
}

/** A transaction in the form of transaction_codec.ts. */
export function encodeTransaction(commands: readonly (readonly Word[])[]): Uint8Array {
  const words: Word[] = ["MULTI", String(commands.length)];
  for (const command of commands) {
    words.push(String(command.length));
    for (const word of command) words.push(word);
  }
  return encodeCommands([words]);
}

/** An array of these replies. */
export function joined(replies: readonly Uint8Array[]): Uint8Array {
  const out = new ByteWriter();
  out.ascii(`*${replies.length}\r\n`);
  for (const reply of replies) out.copy(reply);
  return out.take();
}

export function replyOf(bytes: Uint8Array | string): Reply {
  const reply = Reply.of(typeof bytes === "string" ? encode(bytes) : bytes);
  return isError(reply.bytes, 0) ? Reply.of(reply.bytes, ReplyKind.Error) : reply;
}

export function dataOf(data: ReplyData, replyFormat: number = ReplyFormat.Resp2): Reply {
  const out = new ByteWriter();
  writeData(new RespWriter(out, replyFormat), data);
  return replyOf(out.take());
}

/** Returns the reply to a command of a batch. May be called once the batch has its replies. */
export type LaterReply = () => Reply;

interface RangeCommands {
  readonly commands: (readonly Word[])[];
  /** The database of the first command. `selected` is the database of the last command. */
  readonly database: number;
  selected: number;
  writes: boolean;
  /** True for a single command, which needs no transaction. */
  isPlain: boolean;
  replies: Uint8Array[];
}

/** Collects commands, and makes one transaction of those for each shard. */
export class Batch {
  readonly #replyFormat: number;
  readonly #ranges = new Map<number, RangeCommands>();

  constructor(replyFormat: number) {
    this.#replyFormat = replyFormat;
  }

  /** `isEssential`: a read whose error ends the whole request. */
  add(range: number, database: number, access: Access, words: readonly Word[], isEssential = false): LaterReply {
    const own = this.#ranges.get(range) ??
      { commands: [], database, selected: database, writes: false, isPlain: false, replies: [] };
    this.#ranges.set(range, own);
    if (database !== own.selected) own.commands.push(["SELECT", String(own.selected = database)]);
    own.writes ||= access === Access.Write;
    const index = own.commands.push(words) - 1;
    own.isPlain = isEssential && index === 0;
    return () => {
      assert(index < own.replies.length, "a batch has its replies before they are read");
      return replyOf(own.replies[index]!);
    };
  }

  get commands(): ByRange<ClientCommand> {
    const all = new Map<number, ClientCommand>();
    for (const [range, { commands, database, writes, isPlain }] of this.#ranges) {
      const kind = writes ? CommandKind.Write : CommandKind.Read;
      const bytes = isPlain ? encodeCommands(commands) : encodeTransaction(commands);
      all.set(range, plainCommand(kind, bytes, database, this.#replyFormat));
    }
    return all;
  }
  /** Stores the shards' replies. If a shard failed as a whole, each of its commands gets that error. */
  take(replies: ByRange<Uint8Array>): void {
    for (const [range, own] of this.#ranges) {
      const bytes = replies.get(range)!;
      const { length } = own.commands;
      const offsets = own.isPlain || isError(bytes, 0) ? undefined : elementsOf({ bytes, start: 0 }).slice(-length - 1);
      own.replies = own.commands.map((_, i) =>
        offsets === undefined ? bytes : bytes.subarray(offsets[i], offsets[i + 1])
      );
    }
  }
}
