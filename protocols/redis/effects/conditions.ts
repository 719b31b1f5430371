/** The conditions of Redis' writes, and what their effects show about a key (core/effects/conditions.ts). */
import {
  type Condition,
  type ConditionCodec,
  expiryRange,
  type Meaning,
  Test,
} from "../../../core/effects/conditions.ts";
import { type Effect, EffectKind, type KeyName } from "../../../core/effects/effect.ts";
import { concatBytes, decodeLatin1, encode, encodeLatin1, NO_BYTES } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { integerArg, optionsOf, SetOption, timeArgOf, timeAt } from "../commands/log_rules/expiry.ts";
import { fieldsOf, type FieldState } from "../commands/log_rules/fields.ts";
import { xxh3 } from "../handlers/xxh3.ts";
import { findWord } from "../wire/build_request.ts";
import type { CommandWriter } from "../wire/command_writer.ts";
import type { ReplyCursor } from "../wire/reply_cursor.ts";
import { deletionOf, overwrite } from "./key_commands.ts";
import { amountOf } from "./sums.ts";

/** A condition on the key that is this argument of its command. */
export interface KeyCondition extends Condition {
  readonly keyArg: number;
}

/** How the condition of a command is found. Each function is only called if `applies` is true. */
export type ConditionRule =
  & { applies(write: Request): boolean }
  & (
    /** All effects of the command depend on these conditions. */
    | { readonly splits?: undefined; conditionsOf(write: Request): readonly KeyCondition[] }
    /** Each member or field has its own. */
    | { readonly splits: "members" | "fields" }
  );

const always = () => true;
const ABSENT: readonly KeyCondition[] = [{ keyArg: 1, test: Test.Absent }];
const PRESENT: readonly KeyCondition[] = [{ keyArg: 1, test: Test.Present }];
const SET_CONDITIONS = SetOption.Nx | SetOption.Xx | SetOption.Compares;

function textOf(request: Request, arg: number): string {
  return decodeLatin1(request.bytes, request.argStart(arg), request.argEnd(arg));
}
function hasWord(write: Request, word: string, from: number, to: number = write.argCount): boolean {
  const arg = findWord(write, word, from);
  return arg > 0 && arg < to;
}

/** IFEQ, IFNE, IFDEQ or IFDNE at `arg`, with its value. */
function comparison(write: Request, arg: number): readonly KeyCondition[] {
  const option = textOf(write, arg).toLowerCase();
  const operand = option.startsWith("ifd") ? textOf(write, arg + 1).toLowerCase() : xxh3(write.arg(arg + 1));
  return [{ keyArg: 1, test: option.endsWith("eq") ? Test.Equal : Test.Unequal, operand }];
}

const set: ConditionRule = {
  applies: (write) => write.argCount > 3 && (optionsOf(write, 3) & SET_CONDITIONS) !== 0,
  conditionsOf(write) {
    const options = optionsOf(write, 3);
    if ((options & SetOption.Compares) === 0) return (options & SetOption.Nx) !== 0 ? ABSENT : PRESENT;
    // If the option is repeated, the last one counts.
    let found = 0;
    for (let arg = 3; arg < write.argCount; arg++) if (/^if/i.test(textOf(write, arg))) found = arg++;
    return comparison(write, found);
  },
};

/** The same test of `count` keys, each followed by its value. */
function ofPairs(test: Test, first: number, count: number): KeyCondition[] {
  return Array.from({ length: count }, (_, i) => ({ keyArg: first + 2 * i, test }));
}
/** MSETEX numkeys key value [key value ...] [NX | XX] [expiry] */
const optionsOfMsetex = (write: Request) => 2 + 2 * Math.max(0, integerArg(write, 1));
const msetex: ConditionRule = {
  applies: (write) => write.argCount > 4 && ["nx", "xx"].some((word) => hasWord(write, word, optionsOfMsetex(write))),
  conditionsOf: (write) =>
    ofPairs(hasWord(write, "nx", optionsOfMsetex(write)) ? Test.Absent : Test.Present, 2, integerArg(write, 1)),
};

/** NX, XX, GT or LT among the arguments `[from, to)`, for the new expiry time `time`. */
function expiryCondition(write: Request, from: number, to: number, time: number): Condition {
  const has = (word: string) => hasWord(write, word, from, to);
  const min = has("nx") ? Infinity : has("lt") ? time + 1 : 0;
  const max = has("gt") ? time - 1 : has("xx") ? Number.MAX_VALUE : Infinity;
  return min === 0 && max === Infinity ? { test: Test.Present } : { test: Test.Expiry, operand: expiryRange(min, max) };
}
const expire: ConditionRule = {
  applies: (write) => write.argCount > 3,
  conditionsOf(write) {
    const time = timeAt(write, 2);
    const known = Number.isNaN(time) ? textOf(write, 2).startsWith("-") ? 0 : Number.MAX_SAFE_INTEGER : time;
    return [{ keyArg: 1, ...expiryCondition(write, 3, write.argCount, known) }];
  },
};

/** HSETEX key [FNX | FXX] [expiry] FIELDS count field value [field value ...] */
const hasFieldOption = (write: Request, word: string) => hasWord(write, word, 2, findWord(write, "fields", 2));
const hsetex: ConditionRule = {
  applies: (write) => hasFieldOption(write, "fnx") || hasFieldOption(write, "fxx"),
  conditionsOf(write) {
    const { args, count } = fieldsOf(write);
    const parts = Array.from(args.subarray(0, count), (arg) => textOf(write, arg));
    return [{ keyArg: 1, test: hasFieldOption(write, "fnx") ? Test.Absent : Test.Present, parts }];
  },
};

const MEMBER_OPTION = /^(nx|xx|gt|lt|ch|incr)$/i;
/** The argument that follows the options of ZADD or GEOADD. */
function firstMemberOf(write: Request): number {
  let arg = 2;
  while (
    arg < write.argCount && write.argEnd(arg) - write.argStart(arg) <= 4 && MEMBER_OPTION.test(textOf(write, arg))
  ) {
    arg++;
  }
  return arg;
}
const members: ConditionRule = {
  applies(write) {
    const first = firstMemberOf(write);
    const isValid = first > 2 && first < write.argCount && (write.argCount - first) % stepOf(write) === 0;
    return isValid && (hasWord(write, "nx", 2, first) || hasWord(write, "xx", 2, first));
  },
  splits: "members",
};
const stepOf = ({ command }: Request) => command.name === "geoadd" ? 3 : 2;
const fields: ConditionRule = { applies: always, splits: "fields" };

const rules: ReadonlyMap<string, ConditionRule> = new Map(Object.entries<ConditionRule>({
  set,
  setnx: { applies: always, conditionsOf: () => ABSENT },
  msetnx: { applies: always, conditionsOf: (write) => ofPairs(Test.Absent, 1, write.argCount >> 1) },
  msetex,
  delex: { applies: (write) => write.argCount === 4, conditionsOf: (write) => comparison(write, 2) },
  delifeq: { applies: always, conditionsOf: (write) => [{ keyArg: 1, test: Test.Equal, operand: xxh3(write.arg(2)) }] },
  restore: { applies: (write) => !hasWord(write, "replace", 4), conditionsOf: () => ABSENT },
  // Relative times are absolute by the time that the conditions are needed.
  expire,
  pexpire: expire,
  expireat: expire,
  pexpireat: expire,
  hsetnx: { applies: always, conditionsOf: (write) => [{ keyArg: 1, test: Test.Absent, parts: [textOf(write, 2)] }] },
  hsetex,
  hexpire: fields,
  hpexpire: fields,
  hexpireat: fields,
  hpexpireat: fields,
  hpersist: fields,
  hgetex: fields,
  smove: {
    applies: always,
    conditionsOf: (write) => [{ keyArg: 1, test: Test.Present, parts: [textOf(write, 3)] }, {
      keyArg: 2,
      test: Test.None,
    }],
  },
  zadd: members,
  geoadd: members,
  xadd: {
    // The option comes first, or after a trim of up to 6 arguments.
    applies: (write) => hasWord(write, "nomkstream", 2, Math.min(9, write.argCount - 3)),
    conditionsOf: () => PRESENT,
  },
}));

/** Undefined if the write has no condition, or if its effect keeps that, as LPUSHX and RENAMENX do. */
export function conditionRuleOf(write: Request): ConditionRule | undefined {
  const rule = rules.get(write.command.name);
  return rule?.applies(write) ? rule : undefined;
}
/** The argument that is the first key of a conditional write. */
export function firstKeyOf({ command }: Request): number {
  return command.name === "msetex" ? 2 : 1;
}

/** Calls `write` with a writer for the commands that depend on `condition`. */
export type Guarded = (condition: Condition, write: (out: CommandWriter) => void) => void;

/** The read that precedes ZADD or GEOADD with NX or XX. Their reply doesn't say which members have passed. */
export function writeMembersQuery(write: Request, out: CommandWriter): void {
  const step = stepOf(write);
  out.beginWith("ZMSCORE", write, 1);
  for (let arg = firstMemberOf(write) + step - 1; arg < write.argCount; arg += step) out.copyArg(write, arg);
}
/** Splits the write by the members that have passed. `scores` is at the reply to the query. */
export function splitMembers(write: Request, scores: ReplyCursor, guarded: Guarded): void {
  const [first, step] = [firstMemberOf(write), stepOf(write)];
  const has = (word: string) => hasWord(write, word, 2, first);
  const isNew = has("nx");
  const options = isNew ? [] : ["gt", "lt", "incr"].filter(has);
  const added = new Set<string>();
  for (let arg = first; arg < write.argCount; arg += step) {
    const member = textOf(write, arg + step - 1);
    if (scores.next().isNull !== isNew || added.has(member)) continue;
    if (isNew) added.add(member);
    guarded({ test: isNew ? Test.Absent : Test.Present, parts: [member] }, (out) => {
      const isIncrement = options.join() === "incr";
      out.beginWith(isIncrement ? "ZINCRBY" : write.command.name.toUpperCase(), write, 1);
      for (const option of isIncrement ? [] : options) out.text(option);
      out.copyArgs(write, arg, arg + step);
    });
  }
}

/**
 * Splits HEXPIRE and the like by the fields that they have changed. `reply` is at their reply. The effect leaves the
 * field's value alone. But a server may have removed the field just before its renewal arrives, so HSETNX restores it.
 */
export function splitFields(write: Request, reply: ReplyCursor, states: readonly FieldState[], guarded: Guarded): void {
  const isRead = write.command.name === "hgetex";
  const optionsEnd = findWord(write, "fields", 2);
  for (const { arg, value, expiresAt } of states) {
    const hasChanged = isRead ? !reply.next().isNull : reply.next().integer > 0;
    if (!hasChanged) continue;
    const condition = expiryCondition(write, isRead ? optionsEnd : 3, optionsEnd, expiresAt);
    guarded({ ...condition, parts: [textOf(write, arg)] }, (out) => {
      out.beginWith(value === undefined ? "HDEL" : "HSETNX", write, 1);
      out.copyArg(write, arg);
      if (value === undefined) return;
      out.bytes(value);
      out.beginWith(expiresAt === Infinity ? "HPERSIST" : "HPEXPIREAT", write, 1);
      if (expiresAt < Infinity) out.number(expiresAt);
      out.text("FIELDS");
      out.number(1);
      out.copyArg(write, arg);
    });
  }
}

const ADD: Meaning = { does: "add" };
const MODIFY: Meaning = { does: "modify" };
const SHRINK: Meaning = { does: "shrink" };
const UNKNOWN: Meaning = { does: "unknown" };
const DELETE: Meaning = { does: "delete", expiresAt: Infinity };

const meanings: ReadonlyMap<string, Meaning> = new Map([
  ...["append", "setrange", "setbit", "incr", "decr", "incrby", "decrby", "incrbyfloat", "pfadd", "lpush", "rpush"]
    .concat("hset", "hmset", "hincrby", "hincrbyfloat", "sadd", "zincrby").map((name) => [name, ADD] as const),
  ...["lpushx", "rpushx", "lset", "linsert"].map((name) => [name, MODIFY] as const),
  ...["hdel", "srem", "zrem", "lrem", "ltrim"].map((name) => [name, SHRINK] as const),
  ["del", DELETE],
  ["unlink", DELETE],
  ["persist", { does: "expire", expiresAt: Infinity }],
  ["hpersist", { does: "expire", expiresAt: Infinity, foundKey: true }],
  // As an effect, it only accompanies a field's new expiry time.
  ["hsetnx", { does: "expire" }],
]);
const removals: Readonly<Record<string, string>> = { hash: "HDEL", set: "SREM", zset: "ZREM" };

export class RedisConditions implements ConditionCodec {
  /** `parse` returns undefined for an effect with several commands. Its result is valid until the next call. */
  constructor(readonly parse: (effect: Effect) => Request | undefined) {}

  meaningOf(effect: Effect): Meaning {
    const request = this.parse(effect);
    if (request === undefined) return UNKNOWN;
    const { name } = request.command;
    const known = (time: number) => Number.isNaN(time) ? Number.MAX_SAFE_INTEGER : time;
    switch (name) {
      case "set": {
        const options = optionsOf(request, 3);
        if ((options & SetOption.KeepTtl) !== 0) return { does: "add", replacesValue: true };
        const timeArg = timeArgOf(options);
        return { does: "store", expiresAt: timeArg > 0 ? known(timeAt(request, timeArg)) : Infinity };
      }
      case "restore":
        return { does: "store", expiresAt: known(integerArg(request, 2)) || Infinity };
      case "pexpireat":
      case "hpexpireat":
        return { does: "expire", expiresAt: known(integerArg(request, 2)), foundKey: true };
      case "zadd":
      case "geoadd":
        return hasWord(request, "xx", 2, firstMemberOf(request)) ? MODIFY : ADD;
      case "xadd":
        return ADD;
      default:
        return meanings.get(name) ?? (name.startsWith("x") && !name.startsWith("xgroup") ? MODIFY : UNKNOWN);
    }
  }

  digestOf(effects: readonly Effect[]): string | undefined {
    let value: Uint8Array | undefined;
    for (const effect of effects) {
      const request = this.parse(effect);
      if (request === undefined) return undefined;
      const { name } = request.command;
      const amount = amountOf(request);
      if (name === "set") value = request.arg(2).slice();
      else if (name === "del" || name === "unlink") value = undefined;
      else if (name === "append") value = concatBytes(value ?? NO_BYTES, request.arg(2));
      else if (amount === undefined) return undefined;
      else {
        const before = value === undefined ? "0" : decodeLatin1(value);
        const sum = Number(before) + amount;
        if (before !== String(Number(before)) || !Number.isSafeInteger(sum)) return undefined;
        value = encode(String(sum));
      }
    }
    return value && xxh3(value);
  }

  removalOf(key: KeyName, part?: { readonly type: string; readonly name: string }): Effect {
    if (part === undefined) return deletionOf(key);
    return { ...overwrite(key, removals[part.type]!, encodeLatin1(part.name)), kind: EffectKind.Other };
  }
}
