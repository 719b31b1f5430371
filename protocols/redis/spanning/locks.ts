/** See core/effects/locks.ts. */
import { type ClientCommand, CommandKind, plainCommand } from "../../../core/effects/effect.ts";
import type { LockCodec } from "../../../core/effects/locks.ts";
import { decode } from "../../../core/lib/bytes.ts";
import type { RequestParser } from "../../../core/protocol.ts";
import { type Request, Routing } from "../../../core/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { isDeletion } from "../effects/deletions.ts";
import type { LoggedEffects } from "../effects/logged_effects.ts";
import { parseLogged } from "../effects/replica_requests.ts";
import { commandOf } from "../wire/build_request.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { INTEGER } from "../wire/type_bytes.ts";
import { commandsOf, encodeTransaction, keyArgsOf, keysOf, wordsOf } from "./commands.ts";

/** Memory or disk is full, or the server is no master. A transaction has the cause behind `EXECABORT`. */
const TEMPORARY = /^-(?:EXECABORT [^:]*: )?(?:OOM|MISCONF|READONLY|NOREPLICAS|LOADING|BUSY|MASTERDOWN) /;

/** `parser` reads the requests of other nodes. */
export function lockCodec(table: CommandTable, effects: LoggedEffects, parser: RequestParser): LockCodec {
  const parse = (command: ClientCommand) => commandsOf(command.request ?? parseLogged(parser, command, 0), table);
  const usesAnyKey = (request: Request) => {
    const { routing, scripts } = request.command;
    return routing === Routing.AllNodes || !keyArgsOf(request).isComplete ||
      (scripts === "run" && effects.scriptOf(request)?.isSimple !== true);
  };
  return {
    keysOf(command) {
      const commands = command.start === command.end ? [] : parse(command);
      return commands.some(usesAnyKey) ? undefined : commands.flatMap(keysOf);
    },
    isDeletion: ({ bytes }) => isDeletion(bytes, 0),
    recordsQuery: ({ key, database }) => plainCommand(CommandKind.Read, commandOf("HGETALL", key), database, 0),
    readRecords(reply) {
      const cursor = new ReplyCursor().beginAt(reply, 0);
      if (cursor.isError) return undefined;
      return new Map(Array.from({ length: cursor.count / 2 }, () => [cursor.next().latin1, cursor.next().value]));
    },
    withRecord(records, name, value, commands) {
      const own = value === undefined ? ["HDEL", records.key, name] : ["HSET", records.key, name, value];
      if (commands === undefined) return plainCommand(CommandKind.Write, commandOf(...own), records.database, 0);
      const others = parse(commands).map((command) => wordsOf(command));
      const bytes = encodeTransaction([own, ["SELECT", String(commands.database)], ...others]);
      return plainCommand(CommandKind.Write, bytes, records.database, commands.replyFormat);
    },
    isTemporary: (error) => TEMPORARY.test(decode(error)),
    hasElements(reply) {
      const cursor = new ReplyCursor().beginAt(reply, 0);
      for (let left = cursor.count; left > 0; left--) {
        const isInteger = reply[cursor.offset] === INTEGER;
        if (cursor.next().count > 0 || (isInteger && cursor.integer > 0)) return true;
      }
      return false;
    },
  };
}
