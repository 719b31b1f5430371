/** Divides the commands that share a cross-shard transaction among their shards: MSET, DEL, or those with one key. */
import type { ByRange, SpanContext, SplitProgram } from "../../../core/contracts/spanning.ts";
import { type ClientCommand, CommandKind, type KeyName, plainCommand } from "../../../core/effects/effect.ts";
import { ByteWriter, decodeLatin1, digitsOf } from "../../../core/lib/bytes.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";
import { Access, type Request, Routing } from "../../../core/pipeline/request.ts";
import type { RedisCommand } from "../commands/command_table.ts";
import { mergeReplies } from "../commands/multi_key.ts";
import { replyOf } from "../commands/parsed_commands.ts";
import { writeBulk, writeLine } from "../wire/build_request.ts";
import { elementsOf } from "../wire/reply_cursor.ts";
import { ARRAY, BULK } from "../wire/type_bytes.ts";

/** The most bytes that are allocated for a shard before it needs them. */
const CAPACITY_MAX = 64 * 1024;

/** A command for one shard. Its arguments follow the offset `start` of `RangeCommands.args`. */
interface Part {
  readonly request: Request;
  readonly start: number;
  argCount: number;
  reply: Reply | undefined;
}

class RangeCommands {
  readonly #parts: Part[] = [];
  readonly #args: ByteWriter;

  constructor(capacity: number) {
    this.#args = new ByteWriter(capacity);
  }

  /** Adds arguments of a request. Consecutive MSETs and plain SETs become one MSET, because they have its reply. */
  add(request: Request, first: number, count: number): Part {
    let part = this.#parts.at(-1);
    if (part === undefined || (part.request !== request && !(isMset(request) && isMset(part.request)))) {
      this.#parts.push(part = { request, start: this.#args.length, argCount: 1, reply: undefined });
      if (isMset(request)) this.#args.ascii("$4\r\nMSET\r\n");
      else writeBulk(request.bytes, request.argStart(0), request.argEnd(0), this.#args);
    }
    // Consecutive arguments are copied at once, with the lines that have their lengths.
    if (count > 0) this.#args.copy(request.bytes, request.argEnd(first - 1) + 2, request.argEnd(first + count - 1) + 2);

    part.argCount += count;
    return part;
  }

  /** A transaction (transaction_codec.ts). A single command stays plain, because a full server refuses transactions. */
  get command(): ClientCommand {
    const [parts, args] = [this.#parts, this.#args];
    const out = new ByteWriter(args.length + 16 * (parts.length + 3));
    if (parts.length > 1) {
      writeLine(ARRAY, parts.reduce((sum, { argCount }) => sum + 1 + argCount, 2), out);
      out.ascii("$5\r\nMULTI\r\n");
      writeNumber(parts.length, out);
    }
    for (const [i, { start, argCount }] of parts.entries()) {
      if (parts.length > 1) writeNumber(argCount, out);
      else writeLine(ARRAY, argCount, out);
      out.copy(args.bytes, start, parts[i + 1]?.start ?? args.length);
    }
    const { database, replyFormat } = parts[0]!.request;
    const kind = parts.some(({ request }) => request.command.access === Access.Write)
      ? CommandKind.Write
      : CommandKind.Read;
    return plainCommand(kind, out.bytes.subarray(0, out.length), database, replyFormat);
  }
  /** Stores the shard's reply. That of a write can begin with the replies for its record. */
  take(bytes: Uint8Array): void {
    const parts = this.#parts;
    const isPlain = bytes[0] !== ARRAY || (parts.length === 1 && parts[0]!.request.command.access !== Access.Write);
    const offsets = isPlain ? undefined : elementsOf({ bytes, start: 0 }).slice(-parts.length - 1);
    for (const [i, part] of parts.entries()) {
      part.reply = replyOf(offsets === undefined ? bytes : bytes.subarray(offsets[i], offsets[i + 1]));
    }
  }
}

export function splitProgramOf(requests: readonly Request[], { rangeAt }: SpanContext): SplitProgram {
  const keys: KeyName[] = [];
  const ranges = new Map<number, RangeCommands>();
  const capacity = Math.min(requests.reduce((sum, { start, end }) => sum + end - start, 0), CAPACITY_MAX);

  const commandsOf = (request: Request, keyArg: number): RangeCommands => {
    const { bytes, database } = request;
    const start = request.argStart(keyArg);
    const end = request.argEnd(keyArg);
    keys.push({ database, key: decodeLatin1(bytes, start, end) });
    const range = rangeAt(bytes, start, end, database);
    if (!ranges.has(range)) ranges.set(range, new RangeCommands(capacity));
    return ranges.get(range)!;
  };
  const divided = requests.map((request) => {
    const { argCount, command } = request;
    if (command.routing === Routing.Owner) return commandsOf(request, request.keyArg).add(request, 1, argCount - 1);
    const { step } = (command as RedisCommand).metadata.keys;
    const parts: Part[] = [];
    const partOf = new Int32Array((argCount - 1) / step);
    for (let arg = 1, key = 0; arg < argCount; arg += step, key++) {
      const part = commandsOf(request, arg).add(request, arg, step);
      partOf[key] = parts.includes(part) ? parts.indexOf(part) : parts.push(part) - 1;
    }
    return { merge: command.merge, parts, partOf };
  });
  return {
    keys,
    commands: new Map([...ranges].map(([range, { command }]) => [range, command])),
    repliesOf(received: ByRange<Uint8Array>) {
      for (const [range, commands] of ranges) commands.take(received.get(range)!);
      const out = new ByteWriter();
      return divided.map((one) => {
        if ("request" in one) return one.reply!;
        const { merge, parts, partOf } = one;
        out.clear();
        mergeReplies(merge, parts.map(({ reply }) => reply!), partOf, partOf.length, out);
        return replyOf(out.bytes.slice(0, out.length));
      });
    },
  };
}

function isMset({ command: { name }, argCount }: Request): boolean {
  return name === "mset" || (name === "set" && argCount === 3);
}
function writeNumber(value: number, out: ByteWriter): void {
  writeLine(BULK, digitsOf(value), out);
  out.decimal(value);
  out.ascii("\r\n");
}
