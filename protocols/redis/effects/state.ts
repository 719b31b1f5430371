/**
 * Effects that depend on more than the reply. A query directly after the write reads the state of its keys, and the
 * effect sets that state:
 *
 *     state     query                 effect, after that of the reply
 *     Length    XLEN s                XTRIM s MAXLEN 1050
 *     Fields    see fields.ts
 *     Values    DUMP k, PEXPIRETIME k RESTORE k 1766000010000 data REPLACE ABSTTL, or DEL k
 */
import { KeyList, type Request } from "../../../core/pipeline/request.ts";
import type { RedisCommand } from "../commands/command_table.ts";
import { writeFieldsQuery } from "../commands/log_rules/fields.ts";
import { findWrittenKeys } from "../commands/multi_key.ts";
import type { CommandWriter } from "../wire/command_writer.ts";
import { integerAt, type ReplyCursor } from "../wire/reply_cursor.ts";

/** The state that an effect needs. */
export const State = { None: 0, Length: 1, Fields: 2, Values: 3 } as const;
export type State = typeof State[keyof typeof State];

/** The reply to PEXPIRETIME if there is no such key. */
const MISSING = -2;

/** The keys that a write may change. */
export function writtenKeys(write: Request): KeyList {
  const keys = new KeyList();
  findWrittenKeys(write, keys);
  return keys;
}

export function writeQuery(write: Request, state: State, out: CommandWriter): void {
  if (state === State.None) return;
  if (state === State.Fields) return writeFieldsQuery(write, out);
  const keys = writtenKeys(write);
  for (let i = 0; i < keys.count; i++) {
    if (state === State.Values) {
      out.beginWith("DUMP", write, keys.args[i]!);
    }
    out.beginWith(state === State.Length ? "XLEN" : "PEXPIRETIME", write, keys.args[i]!);
  }
}

/**
 * Writes the effects that set the queried state. `cursor` is at the last value read from the query's reply, which is an
 * array if the query had several commands.
 *
 * A command of a module can name something other than a key, such as an index (FT.ADD). If it leaves no key of that
 * name, each replica executes it.
 */
export function writeState(
  write: Request,
  state: State,
  cursor: ReplyCursor,
  isArray: boolean,
  out: CommandWriter,
): void {
  if (state === State.None) return;
  const keys = writtenKeys(write);
  if (state === State.Values && isOfModule(write) && leavesNoKeys(keys.count, cursor)) out.copy(write);
  for (let i = 0; i < keys.count; i++) {
    const key = keys.args[i]!;
    if (isArray) cursor.next();
    const { bytes, start, end } = cursor;
    if (state === State.Values) {
      const isNull = cursor.isNull;
      const expiresAt = cursor.next().integer;
      // The key may have expired after DUMP.
      const isMissing = isNull || expiresAt === MISSING;
      out.beginWith(isMissing ? "DEL" : "RESTORE", write, key);
      if (isMissing) continue;
      out.number(Math.min(Math.max(0, expiresAt), Number.MAX_SAFE_INTEGER));
      out.bytes(bytes, start, end);
      out.text("REPLACE");
      out.text("ABSTTL");
    } else if (!cursor.isError) {
      out.beginWith("XTRIM", write, key);
      out.text("MAXLEN");
      out.number(integerAt(bytes, start));
    }
  }
}

function isOfModule({ command }: Request): boolean {
  return (command as RedisCommand).metadata.flags.includes("module");
}
/** True if none of the keys exists. `cursor` is left before the replies to DUMP and PEXPIRETIME. */
function leavesNoKeys(count: number, cursor: ReplyCursor): boolean {
  const { offset } = cursor;
  let missing = 0;
  for (let i = 0; i < count; i++) {
    if (cursor.next().isNull) missing++;
    cursor.next();
  }
  cursor.goTo(offset);
  return missing === count;
}

/**
 * True for SORT key BY pattern ALPHA STORE destination: Redis doesn't define the order of elements with equal weights,
 * and a set has its elements in another order on each datastore.
 */
export function hasUndefinedOrder(write: Request): boolean {
  let count = 0;
  for (let arg = 2; arg < write.argCount; arg++) {
    if (write.isWord(arg, "by") || write.isWord(arg, "alpha") || write.isWord(arg, "store")) count++;
  }
  return count >= 3;
}
