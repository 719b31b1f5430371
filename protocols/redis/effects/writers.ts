/** The functions that implement the rules of `Row.log` that depend on the reply. Streams have a file of their own. */
import { decodeLatin1, equalBytes, MINUS } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { integerArg, optionsOf, SetOption, timeArgOf, timeAt } from "../commands/log_rules/expiry.ts";
import { type EffectWriter, isZero, Outcome } from "../commands/log_rules/outcome.ts";
import type { WrittenRule } from "../commands/row.ts";
import { xxh3 } from "../handlers/xxh3.ts";
import { findWord } from "../wire/build_request.ts";
import type { CommandWriter } from "../wire/command_writer.ts";
import { integerAt, type ReplyCursor } from "../wire/reply_cursor.ts";
import { Needs } from "./needs.ts";
import { writtenKeys } from "./state.ts";
import { deletedMessages, xadd, xautoclaim, xclaim, xreadgroup, xtrim } from "./streams.ts";

/** Options of SET with which the reply shows whether it has set the key. */
const CONDITIONS = SetOption.Nx | SetOption.Xx | SetOption.Compares | SetOption.Get;

/** What the effect of SET, SETEX or PSETEX depends on. Relative expiry times are absolute already. */
export function needsOfSet(write: Request): Needs {
  if (write.argCount === 3) return Needs.Nothing;
  // SETEX or PSETEX wasn't rewritten as SET, because its time is invalid or too large.
  if (write.command.name !== "set") return Needs.State;
  const options = optionsOf(write, 3);
  if ((options & SetOption.Unknown) !== 0) return Needs.State;
  return (options & CONDITIONS) === 0 ? Needs.Nothing : Needs.Reply;
}

/** Repeats the comparison of a valid SET with IFEQ, IFNE, IFDEQ or IFDNE, given the old value. */
function comparisonHolds(write: Request, old: ReplyCursor): boolean {
  const wordAt = (arg: number) => decodeLatin1(write.arg(arg)).toLowerCase();
  // If the option is repeated, the last one counts.
  let found = 0;
  for (let arg = 3; arg < write.argCount; arg++) if (wordAt(arg).startsWith("if")) found = arg++;
  const isEqual = !old.isNull &&
    (wordAt(found).startsWith("ifd")
      ? xxh3(old.value) === wordAt(found + 1)
      : equalBytes(old.bytes, old.start, old.end, write.arg(found + 1)));
  return isEqual === wordAt(found).endsWith("eq");
}

/** SET key value [NX | XX | IFEQ value ...] [GET] [EXAT s | PXAT ms | KEEPTTL] */
const set: EffectWriter = (write, reply, _nowMs, out) => {
  const options = optionsOf(write, 3);
  if ((options & CONDITIONS) === 0) return Outcome.AsIs;
  // With GET the reply is the old value: null if there was none.
  const isRefused = (options & SetOption.Get) === 0
    ? reply.isNull
    : (options & SetOption.Compares) !== 0
    ? !comparisonHolds(write, reply)
    : (options & SetOption.Nx) !== 0
    ? !reply.isNull
    : (options & SetOption.Xx) !== 0 && reply.isNull;
  if (isRefused) return Outcome.Unchanged;
  out.beginWith("SET", write, 1, 3);
  const timeArg = timeArgOf(options);
  if ((options & SetOption.KeepTtl) !== 0) out.text("KEEPTTL");
  else if (timeArg > 0) out.copyArgs(write, timeArg - 1, timeArg + 1);
  return Outcome.Written;
};

/** Writes `name` with the arguments of the write before index `end`; by default with all. */
function renamed(name: string, isUnchanged: (reply: ReplyCursor) => boolean, end?: number): EffectWriter {
  return (write, reply, _nowMs, out) => {
    if (isUnchanged(reply)) return Outcome.Unchanged;
    out.beginWith(name, write, 1, end ?? write.argCount);
    return Outcome.Written;
  };
}
const isNull = ({ isNull }: ReplyCursor) => isNull;

/** Logs a RESTORE with a past expiry time as DEL: the primary stores nothing, so it would never log the expiry. */
const restore: EffectWriter = (write, _reply, nowMs, out) => {
  const time = integerArg(write, 2);
  if (findWord(write, "absttl", 4) < 0 || !(time > 0 && time <= nowMs)) return Outcome.AsIs;
  out.beginWith("DEL", write, 1);
  return Outcome.Written;
};

/** GETEX key [EXAT s | PXAT ms | PERSIST] */
const getex: EffectWriter = (write, reply, nowMs, out) => {
  if (reply.isNull || write.argCount === 2) return Outcome.Unchanged;
  const timeArg = timeArgOf(optionsOf(write, 2));
  if (timeArg > 0) return writeExpiry(write, timeArg, nowMs, out);
  out.beginWith("PERSIST", write, 1);
  return Outcome.Written;
};

/** EXPIREAT key s [NX | XX | GT | LT], and PEXPIREAT */
const expire: EffectWriter = (write, reply, nowMs, out) =>
  isZero(reply) ? Outcome.Unchanged : writeExpiry(write, 2, nowMs, out);

/** Writes the expiry time of a key, or its removal if that time is past. */
function writeExpiry(write: Request, timeArg: number, nowMs: number, out: CommandWriter): Outcome {
  const time = write.bytes[write.argStart(timeArg)] === MINUS ? 0 : timeAt(write, timeArg);
  // A time in the distant future, which is too large for an exact number.
  if (Number.isNaN(time)) return Outcome.AsIs;
  out.beginWith(time <= nowMs ? "DEL" : "PEXPIREAT", write, 1);
  if (time > nowMs) out.number(time);
  return Outcome.Written;
}

const spop: EffectWriter = (write, reply, _nowMs, out) => {
  if (reply.isEmpty) return Outcome.Unchanged;
  out.beginWith("SREM", write, 1);
  for (let left = reply.count; left > 0; left--) out.range(reply.next());
  if (write.argCount === 2) out.range(reply);
  return Outcome.Written;
};

const incrbyfloat: EffectWriter = (write, reply, _nowMs, out) => {
  out.beginWith("SET", write, 1);
  out.range(reply);
  out.text("KEEPTTL");
  return Outcome.Written;
};
const hincrbyfloat: EffectWriter = (write, reply, _nowMs, out) => {
  out.beginWith("HSET", write, 1, 3);
  out.range(reply);
  return Outcome.Written;
};

/** BLPOP, BLMPOP and the like: the reply names the key. */
const blockingPop = (hasCount: boolean): EffectWriter => (write, reply, _nowMs, out) => {
  if (reply.isNull) return Outcome.Unchanged;
  out.begin(popOf(write));
  out.range(reply.next());
  if (hasCount) out.number(reply.next().count);
  return Outcome.Written;
};

const pops: Readonly<Record<string, string>> = {
  lpop: "LPOP",
  blpop: "LPOP",
  rpop: "RPOP",
  brpop: "RPOP",
  zpopmin: "ZPOPMIN",
  bzpopmin: "ZPOPMIN",
  zpopmax: "ZPOPMAX",
  bzpopmax: "ZPOPMAX",
};

/** The command that pops from one key at the same end. */
export function popOf(write: Request): string {
  const { name } = write.command;
  if (name in pops) return pops[name]!;
  // LMPOP numkeys key [key ...] LEFT | RIGHT [COUNT n], and ZMPOP with MIN | MAX
  const countArg = name.startsWith("b") ? 2 : 1;
  const side = countArg + 1 + integerAt(write.bytes, write.argStart(countArg));
  if (name.endsWith("lmpop")) return write.isWord(side, "left") ? "LPOP" : "RPOP";
  return write.isWord(side, "min") ? "ZPOPMIN" : "ZPOPMAX";
}

/** BLMOVE source destination LEFT | RIGHT LEFT | RIGHT timeout, BRPOPLPUSH source destination timeout */
const blockingMove: EffectWriter = (write, reply, _nowMs, out) => {
  if (reply.isNull) return Outcome.Unchanged;
  out.beginWith(write.command.name === "blmove" ? "LMOVE" : "RPOPLPUSH", write, 1, write.argCount - 1);
  return Outcome.Written;
};

/** BITFIELD key [GET type offset | OVERFLOW kind | SET type offset value | INCRBY type offset increment ...] */
const bitfield: EffectWriter = (write) => {
  for (let arg = 2; arg < write.argCount;) {
    if (write.isWord(arg, "get")) arg += 3;
    else if (write.isWord(arg, "overflow")) arg += 2;
    else return Outcome.AsIs;
  }
  return Outcome.Unchanged;
};

/** Commands that write only with the option STORE. */
const store: EffectWriter = (write) => writtenKeys(write).count === 0 ? Outcome.Unchanged : Outcome.AsIs;

export const writers: Readonly<Record<WrittenRule, EffectWriter>> = {
  set,
  getset: renamed("SET", () => false),
  setnx: renamed("SET", isZero),
  hsetnx: renamed("HSET", isZero),
  msetnx: renamed("MSET", isZero),
  getdel: renamed("DEL", isNull),
  "conditional deletion": renamed("DEL", isZero, 2),
  getex,
  expire,
  restore,
  spop,
  incrbyfloat,
  hincrbyfloat,
  "blocking pop": blockingPop(false),
  "blocking multi-pop": blockingPop(true),
  "blocking move": blockingMove,
  bitfield,
  store,
  xadd,
  xtrim,
  xreadgroup,
  xclaim,
  xautoclaim,
  "deletion of messages": deletedMessages,
};
