/**
 * The writes that a *merged* key refuses, because other datacenters couldn't merge them with their own:
 *
 * - A write whose change is unknown is logged as the key's whole value, which would erase concurrent changes.
 * - A stream can't take an entry before its last one, and its readers would miss that. So an addition that crosses
 *   another datacenter's would get a new ID.
 *
 * In a server's scripts, recorded_script.ts applies the same rules.
 */
import type { KeyName } from "../../../core/effects/effect.ts";
import { LOCKS_DATABASE } from "../../../core/effects/locks.ts";
import type { MergedKeys } from "../../../core/effects/replica_datastore.ts";
import { Request } from "../../../core/pipeline/request.ts";
import type { CommandTable, RedisCommand } from "../commands/command_table.ts";
import { hasUnknownOption } from "../commands/log_rules/options.ts";
import { commandsOf, keysOf } from "../commands/parsed_commands.ts";
import { CommandWriter } from "../wire/command_writer.ts";
import { FIRST_COMMAND, hasCommand } from "../wire/transaction_codec.ts";
import type { RedisEffects } from "./effects.ts";
import { fitsScript, isIdempotent, isLaterStreamWrite, laterStreamWrites, readOptions } from "./later_streams.ts";

const REMEDY = "give the key a home: dynomite home PREFIX DATACENTER";
export const OTHER_PRODUCER = `ERR Dynomite: Another datacenter is adding entries to this stream; ${REMEDY}`;
/** `subject` begins the sentence. */
export function wholeValueRefusal(subject: string): string {
  return `${subject} would overwrite the changes of other datacenters to a merged key; ${REMEDY}`;
}

/** The commands with options that replace their key, whichever options they have. */
export const replacing: ReadonlySet<string> = new Set([
  "set",
  "restore",
  "bitop",
  "zinterstore",
  "zunionstore",
  "geosearchstore",
]);
/** The search module's commands name an index in place of a key, except those for suggestions. */
const NAMES_INDEX = /^ft\.(?!sug)/;

/** What a server's script knows of a key. */
export const KeyMark = { Home: "h", Merged: "m", OtherProducer: "p" } as const;

export class MergedWrites {
  readonly keys: MergedKeys;
  readonly #table: CommandTable;
  readonly #forms: Pick<RedisEffects, "isOfServer" | "usesLaterCommands">;
  readonly #part: Request;
  readonly #out: CommandWriter;

  constructor(keys: MergedKeys, table: CommandTable, forms: Pick<RedisEffects, "isOfServer" | "usesLaterCommands">) {
    this.keys = keys;
    this.#table = table;
    this.#forms = forms;
    this.#part = new Request(table.unknown);
    this.#out = new CommandWriter(table);
  }

  /** The error for a write that must not run. A transaction is refused as a whole, but its scripts aren't looked into. */
  refusalOf(write: Request): string | undefined {
    if (!hasCommand(this.#table, write, this.#part, this.#mayBeRefused) || isDecided(write)) return undefined;
    for (const command of commandsOf(write, this.#table)) {
      const error = this.#refusalOfCommand(command);
      if (error === undefined) continue;
      return command === write ? error : `EXECABORT Transaction discarded because of: ${error}`;
    }
    return undefined;
  }
  readonly #mayBeRefused = (write: Request): boolean => write.command.name === "xadd" || this.#isWholeValue(write);
  #refusalOfCommand(write: Request): string | undefined {
    const { name } = write.command;
    const merged = keysOf(write).filter(this.keys.has);
    if (merged.length === 0) return undefined;
    if (name === "xadd" && this.keys.hasOtherProducer(merged[0]!)) return OTHER_PRODUCER;
    if (!this.#isWholeValue(write)) return undefined;
    return `ERR Dynomite: ${wholeValueRefusal(`This ${name.toUpperCase()}`)}`;
  }
  /** True if the write changes a part of a value, and other datacenters would receive all of it. */
  #isWholeValue(write: Request): boolean {
    const { isOfServer, usesLaterCommands } = this.#forms;
    const { name, effect, row, options } = write.command as RedisCommand;
    if (isLaterStreamWrite(write)) {
      return !fitsScript(write) && (!usesLaterCommands || (isOfServer && isIdempotent(write)));
    }
    // The embedded engine has no command or option that the node doesn't know.
    if (!isOfServer || replacing.has(name)) return false;
    const known = laterStreamWrites.get(name) ?? options;
    if (known !== undefined) return hasUnknownOption(write, known);
    return effect === "values" && row.run === undefined && !NAMES_INDEX.test(name);
  }

  /** True if the write names a merged key. If it names none at all, the rule of its database decides. */
  usesMergedKey(write: Request): boolean {
    const keys = commandsOf(write, this.#table).flatMap(keysOf).filter(({ database }) => database !== LOCKS_DATABASE);
    return keys.length === 0 ? this.keys.has({ database: write.database, key: "" }) : keys.some(this.keys.has);
  }
  /**
   * The `KeyMark` of a script's undeclared keys, and of each declared one. Undeclared keys count as merged if all
   * declared ones are. `write` is the script, or its transaction.
   */
  marksOf(script: Request, write: Request): string {
    const markOf = (key: KeyName) => {
      if (!this.keys.has(key)) return KeyMark.Home;
      return !isDecided(write) && this.keys.hasOtherProducer(key) ? KeyMark.OtherProducer : KeyMark.Merged;
    };
    const marks = keysOf(script).map(markOf);
    const areMerged = marks.length === 0 ? this.usesMergedKey(script) : !marks.includes(KeyMark.Home);
    return (areMerged ? KeyMark.Merged : KeyMark.Home) + marks.join("");
  }

  /**
   * Replaces `MINID ~` for merged keys with the exact trim. Only the stream's new length shows what the approximate one
   * has removed, and that length would cut off entries that another datacenter has added. The result is valid until the
   * next call.
   */
  withExactTrims(write: Request): Request {
    if (!hasCommand(this.#table, write, this.#part, trimsNearId)) return write;
    const out = this.#out.clear();
    for (const command of commandsOf(write, this.#table)) {
      if (trimsNearId(command) && keysOf(command).some(this.keys.has)) writeExactTrim(command, out);
      else out.copy(command);
    }
    return out.finish(write, write.command === this.#table.transaction);
  }
}

/** True for a shard's part of a cross-shard transaction that has committed. It was checked when it was prepared. */
function isDecided(write: Request): boolean {
  return write.database === LOCKS_DATABASE && write.argCount > FIRST_COMMAND + 1 &&
    write.isWord(FIRST_COMMAND + 1, "hdel");
}

function trimsNearId(write: Request): boolean {
  const { name } = write.command;
  if (name !== "xadd" && name !== "xtrim") return false;
  const { strategy } = readOptions(write);
  return strategy > 0 && strategy + 2 < write.argCount && write.isWord(strategy, "minid") &&
    write.isWord(strategy + 1, "~");
}
/** LIMIT is valid only with `~`. */
function writeExactTrim(write: Request, out: CommandWriter): void {
  const { strategy, limit } = readOptions(write);
  out.beginWith(write.command.name.toUpperCase(), write, 1);
  for (let arg = 2; arg < write.argCount; arg++) {
    if (arg === limit) arg++;
    else if (arg !== strategy + 1) out.copyArg(write, arg);
  }
}
