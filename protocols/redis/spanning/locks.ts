/** The `LockCodec` for Redis: the commands that lock keys for cross-shard requests (core/effects/locks.ts). */
import { type ClientCommand, CommandKind, type KeyName, plainCommand } from "../../../core/effects/effect.ts";
import type { ExpiringKey, LockCodec } from "../../../core/effects/locks.ts";
import type { RequestParser } from "../../../core/frontend/protocol.ts";
import { decode, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { type Request, Routing } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import {
  commandsOf,
  encodeTransaction,
  keyArgsOf,
  keysOf,
  textOf,
  type Word,
  wordsOf,
} from "../commands/parsed_commands.ts";
import { isDeletion } from "../effects/deletions.ts";
import type { LoggedEffects } from "../effects/logged_effects.ts";
import type { ScriptFacts } from "../effects/lua/script_facts.ts";
import { parseLogged } from "../effects/replica_requests.ts";
import { isGroupEffect } from "../effects/streams.ts";
import { expiryTimeOf } from "../session/watched.ts";
import { commandOf } from "../wire/build_request.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { TRY, undoneError } from "../wire/try_codec.ts";
import { INTEGER } from "../wire/type_bytes.ts";

/**
 * Temporary errors, such as full memory or disk, or a read-only server. The cause may follow `EXECABORT`. An internal
 * error counts too, because giving up would leave half of a committed transaction.
 */
const TEMPORARY =
  /^-(?:EXECABORT [^:]*: )?(?:OOM|MISCONF|READONLY|NOREPLICAS|LOADING|BUSY|MASTERDOWN|ERR internal error:) /;

const UNDONE_SCRIPT = `return {err='${undoneError(0, "a locked key")}'}`;

function replacesKeys({ command: { name }, argCount }: Request): boolean {
  return name === "del" || name === "unlink" || name === "mset" || (name === "set" && argCount === 3);
}
/** True if a script can touch only the keys of its request. */
function usesOnlyItsKeys(facts: ScriptFacts | undefined): boolean {
  return facts?.keys === "declared" && !facts.selects && !facts.commands.some(({ isLearned }) => isLearned);
}
function setExpiry(key: Uint8Array, { expiresAt }: ExpiringKey): Word[] {
  return expiresAt === Infinity ? ["PERSIST", key] : ["PEXPIREAT", key, String(expiresAt)];
}
/** A command for each key, after a SELECT if the key is in another database than the one before. */
function forKeys<K extends KeyName>(keys: readonly K[], database: number, build: (key: Uint8Array, name: K) => Word[]) {
  return keys.flatMap((name) => [
    ...name.database === database ? [] : [["SELECT", String(database = name.database)]],
    build(encodeLatin1(name.key), name),
  ]);
}

/** `parser` reads the requests of other nodes. */
export function lockCodec(table: CommandTable, effects: LoggedEffects, parser: RequestParser): LockCodec {
  const parse = (command: ClientCommand) => commandsOf(command.request ?? parseLogged(parser, command, 0), table);
  const usesAnyKey = (request: Request) => {
    const { routing, scripts } = request.command;
    return routing === Routing.AllNodes || request.isWord(0, TRY) || !keyArgsOf(request).isComplete ||
      (scripts === "run" && !usesOnlyItsKeys(effects.scriptOf(request)?.facts));
  };
  const marksTry = (request: Request) =>
    request.isWord(0, TRY) || (request.command.scripts === "run" && effects.scriptOf(request)?.facts.isGuard === true);
  return {
    keysOf(command) {
      const commands = command.start === command.end ? [] : parse(command);
      return commands.some(usesAnyKey) ? undefined : commands.flatMap(keysOf);
    },
    undoneTry(command) {
      if (command.start === command.end || !parse(command).some(marksTry)) return undefined;
      return plainCommand(command.kind, commandOf("EVAL", UNDONE_SCRIPT, "0"), command.database, command.replyFormat);
    },
    mayAddData: (command) =>
      command.start < command.end && parse(command).some(({ command }) => command.denyOom || command.scripts === "run"),
    isDeletion: ({ bytes }) => isDeletion(bytes, 0),
    isUnwatched: ({ bytes }, wasMissing) => isGroupEffect(bytes, wasMissing),
    recordsQuery: ({ key, database }) => plainCommand(CommandKind.Read, commandOf("HGETALL", key), database, 0),
    readRecords(reply) {
      const cursor = new ReplyCursor().beginAt(reply, 0);
      if (cursor.isError) return undefined;
      return new Map(Array.from({ length: cursor.count / 2 }, () => [cursor.next().latin1, cursor.next().value]));
    },
    withRecord({ records, name, value, times, commands }) {
      // The extra field never exists. It tells feeds that the transaction was committed.
      const fields = commands === undefined ? [name] : [name, "finished"];
      const own = value === undefined ? ["HDEL", records.key, ...fields] : ["HSET", records.key, name, value];
      const all = [own, ...forKeys(times, records.database, setExpiry)].concat(
        commands === undefined
          ? []
          : [["SELECT", String(commands.database)], ...parse(commands).map((one) => wordsOf(one))],
      );
      const bytes = all.length === 1 ? commandOf(...own) : encodeTransaction(all);
      return plainCommand(CommandKind.Write, bytes, records.database, commands?.replyFormat ?? 0);
    },
    namedKeysOf(command, skipsReplaced) {
      const seen = new Set<string>();
      return (command.start === command.end ? [] : parse(command)).flatMap((one) => {
        const first = keysOf(one).filter((key) => !seen.has(textOf(key)) && seen.add(textOf(key)));
        return skipsReplaced && replacesKeys(one) ? [] : first;
      });
    },
    expiryQuery: (keys) =>
      plainCommand(CommandKind.Read, encodeTransaction(forKeys(keys, 0, (key) => ["PEXPIRETIME", key])), 0, 0),
    readExpiryTimes(reply) {
      const cursor = new ReplyCursor().beginAt(reply, 0);
      const times: number[] = [];
      // MOVE and COPY can name a database that doesn't exist.
      for (let left = cursor.count, isSelected = true; left > 0; left--) {
        const isTime = reply[cursor.offset] === INTEGER;
        const { isError } = cursor.next();
        if (isTime) times.push(isSelected ? expiryTimeOf(cursor.integer) : Infinity);
        else isSelected = !isError;
      }
      return times;
    },
    isLate: ({ bytes, start }) => new ReplyCursor().beginAt(bytes, start).isNull,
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
