/** How the slow log shows and recognizes the commands of Redis (core/node/insight/slow_commands.ts). */
import type { ServerSlowEntry, SlowLogCodec } from "../../../core/frontend/protocol.ts";
import { decode, decodeLatin1, encode } from "../../../core/lib/bytes.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";
import { type Command, readText, Request, textBytesMax, writeText } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { buildRequest } from "../wire/build_request.ts";
import { endOfName } from "../wire/caller_codec.ts";
import { readOutage } from "../wire/failures.ts";
import { elementsOf, ReplyCursor } from "../wire/reply_cursor.ts";
import { countCommands, FIRST_COMMAND, numberAt } from "../wire/transaction_codec.ts";
import { FLAGS_ARG, isTry } from "../wire/try_codec.ts";

/** The default length of a server's log. */
const SERVER_ENTRIES = "128";
const SHOWN_ARGS_MAX = 32;
const SUMMARY_BYTES_MAX = 64;
const redacted = encode("(redacted)");

type SecretArgs = (command: Command, args: readonly Uint8Array[]) => readonly number[];

export function slowLogCodec(table: CommandTable, secretArgs: SecretArgs): SlowLogCodec {
  const redact = (args: readonly Uint8Array[]) => {
    const [name = "", sub] = args.slice(0, 2).map((arg) => decode(arg).toLowerCase());
    const secrets = secretArgs(table.find(`${name}|${sub}`) ?? table.find(name) ?? table.unknown, args);
    return args.map((arg, index) => secrets.includes(index) ? redacted : arg);
  };
  return {
    argsOf: (request) => redact(shownArgs(request)),
    signaturesOf(args, isOfServer) {
      const [name = "", ...rest] = redact(args).map((arg) => decodeLatin1(arg));
      const exact = JSON.stringify([name.toLowerCase(), ...rest]);
      // A node may replace a script's hash with its text. For a server, it may wrap it, and add an argument.
      const loose = isOfServer ? [rest.slice(1), rest.slice(1, -1)] : [rest.slice(1)];
      return /^eval/i.test(name) ? [exact, ...loose.map((words) => JSON.stringify(words))] : [exact];
    },
    summarize([name, ...rest]) {
      const title = decode(name!).toUpperCase();
      const shown = rest.slice(0, title === "EXEC" ? 2 : 1);
      return [title, ...shown.map((arg) => JSON.stringify(decode(arg.subarray(0, SUMMARY_BYTES_MAX))))].join(" ");
    },
    askServer: () => buildRequest(table.info, "SLOWLOG", "GET", SERVER_ENTRIES),
    readServer: (reply) => readEntries(reply)?.map((entry) => ({ ...entry, args: redact(entry.args) })),
    isTemporary: (error) => readOutage(error) !== undefined,
  };
}

/** The shortened arguments, without callers and counts. A transaction gets the form of `Transaction.text`. */
function shownArgs(request: Request): Uint8Array[] {
  const isTransaction = request.command.byPrimary === "transaction";
  const first = isTry(request) ? FLAGS_ARG + 1 : isTransaction ? FIRST_COMMAND : 0;
  const hasSeveral = isTransaction && countCommands(request) - (isTry(request) ? 1 : 0) !== 1;
  const view = Object.assign(new Request(request.command), { bytes: request.bytes, end: request.end });
  if (hasSeveral) view.setArg(view.argCount++, 0, 0);
  for (let arg = first; arg < request.argCount;) {
    const count = isTransaction ? numberAt(request, arg++) : request.argCount;
    for (let i = 0; i < Math.min(count, SHOWN_ARGS_MAX - view.argCount); i++) {
      view.setArg(
        view.argCount + i,
        request.argStart(arg + i),
        i === 0 ? endOfName(request, arg) : request.argEnd(arg + i),
      );
    }
    view.argCount += count;
    arg += count;
  }
  const bytes = new Uint8Array(textBytesMax(view));
  writeText(view, bytes, new DataView(bytes.buffer), 0);
  const args = readText(bytes, 0, view.argCount);
  return hasSeveral ? args.with(0, encode("EXEC")) : args;
}

/** Returns undefined unless the reply is that of SLOWLOG GET. */
function readEntries(reply: Reply): ServerSlowEntry[] | undefined {
  const cursor = new ReplyCursor().begin(reply);
  if (cursor.count < 0) return undefined;
  const entries: ServerSlowEntry[] = [];
  for (const offset of elementsOf(reply).slice(0, -1)) {
    if (cursor.beginAt(reply.bytes, offset).count < 4) return undefined;
    const [id, seconds, durationUs] = [cursor.next().integer, cursor.next().integer, cursor.next().integer];
    const args = Array.from({ length: cursor.next().count }, () => cursor.next().value.slice());
    if (args.length > 0) entries.push({ id, time: 1000 * seconds, durationUs, args });
  }
  return entries;
}
