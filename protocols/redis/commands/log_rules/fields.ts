/**
 * Hash fields with an expiry time, since Redis 7.4 and Valkey 9. Each server deletes them by its own clock, and some
 * commands have different results after that. So the replication log records the resulting state of the fields that
 * such a command names:
 *
 *     write                         query                                     effect
 *     HEXPIRE h 10 FIELDS 1 f       HMGET h f, HPEXPIRETIME h FIELDS 1 f      HSET h f 5, HPEXPIREAT h 1766000010000 FIELDS 1 f
 *     HGETDEL h FIELDS 1 f          the same                                  HDEL h f
 *     HINCRBY h f 1                 the same                                  HSET h f 6, HPEXPIREAT ...
 *
 * For a key that datacenters merge, a new expiry time leaves the field's value alone (effects/conditions.ts).
 */
import { KeyList, type Request } from "../../../../core/pipeline/request.ts";
import { findWord } from "../../wire/build_request.ts";
import type { CommandWriter } from "../../wire/command_writer.ts";
import { integerAt, ReplyCursor, valueEnd } from "../../wire/reply_cursor.ts";
import { integerArg } from "./expiry.ts";

/** Increments keep a field's expiry time, so they need these effects only if fields can expire. */
export const fieldIncrements: ReadonlySet<string> = new Set(["hincrby", "hincrbyfloat"]);

/** The reply to HPEXPIRETIME for a field that doesn't exist. */
const MISSING = -2;

/**
 * The arguments that are fields: `HINCRBY key field increment`, or others with `... FIELDS count field [field ...]`.
 */
export function fieldsOf(write: Request): KeyList {
  const { argCount, command: { name } } = write;
  const fields = new KeyList();
  if (fieldIncrements.has(name)) {
    fields.add(2);
    return fields;
  }
  let arg = findWord(write, "fields", 2);
  // HSETEX has a value after each field.
  const step = name === "hsetex" ? 2 : 1;
  const end = arg > 0 && arg + 1 < argCount ? Math.min(argCount, arg + 2 + step * integerArg(write, arg + 1)) : 0;
  for (arg += 2; arg < end; arg += step) fields.add(arg);
  return fields;
}

/** `Row.isUnchanged` of HEXPIRE and HPERSIST, whose reply has a positive number for each field that has changed. */
export function changesNoField({ bytes, offset, count }: ReplyCursor): boolean {
  for (let left = count; left > 0; left--, offset = valueEnd(bytes, offset)) {
    if (integerAt(bytes, offset + 1) > 0) return false;
  }
  return true;
}
/** `Row.isUnchanged` of HGETEX, which only reads if it has no option. */
export function hasOnlyFields(_reply: ReplyCursor, write: Request): boolean {
  return write.isWord(2, "fields") && fieldsOf(write).count === write.argCount - 4;
}

export function writeFieldsQuery(write: Request, out: CommandWriter): void {
  const fields = fieldsOf(write);
  out.beginWith("HMGET", write, 1);
  copyFields(write, fields, out);
  out.beginWith("HPEXPIRETIME", write, 1);
  writeList(write, fields, out);
}

/** A field after a write. */
export interface FieldState {
  /** The write's argument that names it. */
  readonly arg: number;
  /** Undefined if it doesn't exist. */
  readonly value: Uint8Array | undefined;
  /** In ms since 1970; Infinity if it doesn't expire, and negative if it doesn't exist. */
  readonly expiresAt: number;
}

/**
 * `cursor` is directly before the two replies to the query. A field that has expired between them gets the time
 * `expiredAt`, if there is one: a server may not have removed it yet, so its hash can outlast a deletion in the log.
 */
export function readFields(write: Request, cursor: ReplyCursor, expiredAt = MISSING): FieldState[] {
  const { args, count } = fieldsOf(write);
  const { isError } = cursor.next();
  const values = Array.from({ length: isError ? 0 : count }, () => cursor.next().isNull ? undefined : cursor.value);
  const hasTimes = cursor.next().count > 0;
  return values.map((value, i) => {
    let time = hasTimes ? cursor.next().integer : -1;
    if (value === undefined) time = MISSING;
    else if (time === MISSING) time = expiredAt;
    return { arg: args[i]!, value: time === MISSING ? undefined : value, expiresAt: time === -1 ? Infinity : time };
  });
}

/** Writes the effects that give the fields their state. The arguments are those of `readFields`. */
export function writeFields(write: Request, cursor: ReplyCursor, out: CommandWriter, expiredAt?: number): void {
  const states = readFields(write, cursor, expiredAt);
  const present = states.filter(({ value }) => value !== undefined);
  /** The fields with each expiry time. */
  const found = new Map<number, KeyList>();
  for (const { arg, expiresAt } of states) {
    if (expiresAt === Infinity) continue;
    if (!found.has(expiresAt)) found.set(expiresAt, new KeyList());
    found.get(expiresAt)!.add(arg);
  }
  if (present.length > 0) {
    out.beginWith("HSET", write, 1);
    for (const { arg, value } of present) {
      out.copyArg(write, arg);
      out.bytes(value!);
    }
  }
  for (const [time, fields] of found) {
    out.beginWith(time === MISSING ? "HDEL" : "HPEXPIREAT", write, 1);
    if (time === MISSING) copyFields(write, fields, out);
    else {
      out.number(time);
      writeList(write, fields, out);
    }
  }
}

function writeList(write: Request, fields: KeyList, out: CommandWriter): void {
  out.text("FIELDS");
  out.number(fields.count);
  copyFields(write, fields, out);
}
function copyFields(write: Request, fields: KeyList, out: CommandWriter): void {
  for (let i = 0; i < fields.count; i++) out.copyArg(write, fields.args[i]!);
}
