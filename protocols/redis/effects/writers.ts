/** The functions behind the rules of `Row.log` that depend on the reply. Streams have a file of their own. */
import { Needs } from "../../../core/effects/effect_codec.ts";
import { KeyList, type Request } from "../../../core/request.ts";
import type { WrittenRule } from "../commands/row.ts";
import type { CommandWriter } from "../wire/command_writer.ts";
import { findWrittenKeys } from "../commands/multi_key.ts";
import { integerAt, type ReplyCursor } from "../wire/reply_cursor.ts";
import { integerArg, optionsOf, SetOption, timeArgOf, timeAt } from "./expiry.ts";
import { type EffectWriter, isZero, Outcome } from "./outcome.ts";
import { deletedMessages, xadd, xautoclaim, xclaim, xreadgroup, xtrim } from "./streams.ts";

/** Options of SET with which the reply tells whether it has set the key. */
const CONDITIONS = SetOption.Nx | SetOption.Xx | SetOption.Compares | SetOption.Get;

/** What the effect of SET, SETEX or PSETEX depends on. Relative expiry times are absolute already. */
export function needsOfSet(write: Request): Needs {
  if (write.argCount === 3) return Needs.Nothing;
  // A time that the server refuses, or nearly.
  if (write.command.name !== "set") return Needs.State;
  const options = optionsOf(write, 3);
  // The reply is the old value, and doesn't tell how that compares.
  const isUnclear = (options & SetOption.Compares) !== 0 && (options & SetOption.Get) !== 0;
  if (isUnclear || (options & SetOption.Unknown) !== 0) return Needs.State;
  return (options & CONDITIONS) === 0 ? Needs.Nothing : Needs.Reply;
}

/** SET key value [NX | XX | IFEQ value ...] [GET] [EXAT s | PXAT ms | KEEPTTL] */
const set: EffectWriter = (write, reply, _nowMs, out) => {
  const options = optionsOf(write, 3);
  if ((options & CONDITIONS) === 0) return Outcome.AsIs;
  // With GET the reply is the old value: null if there was none.
  const isRefused = (options & SetOption.Get) === 0
    ? reply.isNull
    : (options & SetOption.Nx) !== 0
    ? !reply.isNull
    : (options & SetOption.Xx) !== 0 && reply.isNull;
  if (isRefused) return Outcome.Unchanged;
  out.begin("SET");
  out.copyArgs(write, 1, 3);
  const timeArg = timeArgOf(options);
  if ((options & SetOption.KeepTtl) !== 0) out.text("KEEPTTL");
  else if (timeArg > 0) out.copyArgs(write, timeArg - 1, timeArg + 1);
  return Outcome.Written;
};

/** Writes `name` with the arguments of the write. */
function renamed(name: string, isUnchanged: (reply: ReplyCursor) => boolean): EffectWriter {
  return (write, reply, _nowMs, out) => {
    if (isUnchanged(reply)) return Outcome.Unchanged;
    out.begin(name);
    out.copyArgs(write, 1);
    return Outcome.Written;
  };
}
const isNull = ({ isNull }: ReplyCursor) => isNull;

/** With a time that is past, the primary stores nothing. So it would never log that the key has expired. */
const restore: EffectWriter = (write, _reply, nowMs, out) => {
  const time = integerArg(write, 2);
  let isAbsolute = false;
  for (let arg = 4; arg < write.argCount; arg++) isAbsolute ||= write.isWord(arg, "absttl");
  if (!isAbsolute || !(time > 0 && time <= nowMs)) return Outcome.AsIs;
  out.begin("DEL");
  out.copyArgs(write, 1, 2);
  return Outcome.Written;
};

/** DELEX key [IFEQ value ...], DELIFEQ key value */
const conditionalDeletion: EffectWriter = (write, reply, _nowMs, out) => {
  if (isZero(reply)) return Outcome.Unchanged;
  out.begin("DEL");
  out.copyArg(write, 1);
  return Outcome.Written;
};

/** GETEX key [EXAT s | PXAT ms | PERSIST] */
const getex: EffectWriter = (write, reply, nowMs, out) => {
  if (reply.isNull || write.argCount === 2) return Outcome.Unchanged;
  const timeArg = timeArgOf(optionsOf(write, 2));
  if (timeArg > 0) return writeExpiry(write, timeArg, nowMs, out);
  out.begin("PERSIST");
  out.copyArg(write, 1);
  return Outcome.Written;
};

/** EXPIREAT key s [NX | XX | GT | LT], and PEXPIREAT */
const expire: EffectWriter = (write, reply, nowMs, out) =>
  isZero(reply) ? Outcome.Unchanged : writeExpiry(write, 2, nowMs, out);

/** Writes the expiry time of a key, or its removal if that time is past. */
function writeExpiry(write: Request, timeArg: number, nowMs: number, out: CommandWriter): Outcome {
  const time = timeAt(write, timeArg);
  // A time in the distant future, which isn't a number of ours.
  if (Number.isNaN(time)) return Outcome.AsIs;
  out.begin(time <= nowMs ? "DEL" : "PEXPIREAT");
  out.copyArg(write, 1);
  if (time > nowMs) out.number(time);
  return Outcome.Written;
}

const spop: EffectWriter = (write, reply, _nowMs, out) => {
  if (reply.isEmpty) return Outcome.Unchanged;
  out.begin("SREM");
  out.copyArg(write, 1);
  for (let left = reply.count; left > 0; left--) copyValue(reply.next(), out);
  if (write.argCount === 2) copyValue(reply, out);
  return Outcome.Written;
};

function copyValue({ bytes, start, end }: ReplyCursor, out: CommandWriter): void {
  out.bytes(bytes, start, end);
}

const incrbyfloat: EffectWriter = (write, reply, _nowMs, out) => {
  out.begin("SET");
  out.copyArg(write, 1);
  copyValue(reply, out);
  out.text("KEEPTTL");
  return Outcome.Written;
};
const hincrbyfloat: EffectWriter = (write, reply, _nowMs, out) => {
  out.begin("HSET");
  out.copyArgs(write, 1, 3);
  copyValue(reply, out);
  return Outcome.Written;
};

/** BLPOP key [key ...] timeout: the reply names the key. */
const blockingPop: EffectWriter = (write, reply, _nowMs, out) => {
  if (reply.isNull) return Outcome.Unchanged;
  out.begin(popOf(write));
  copyValue(reply.next(), out);
  return Outcome.Written;
};
const blockingMultiPop: EffectWriter = (write, reply, _nowMs, out) => {
  if (reply.isNull) return Outcome.Unchanged;
  out.begin(popOf(write));
  copyValue(reply.next(), out);
  out.number(reply.next().count);
  return Outcome.Written;
};

/** The command that pops from one key at the same end. */
export function popOf(write: Request): string {
  switch (write.command.name) {
    case "lpop":
    case "blpop":
      return "LPOP";
    case "rpop":
    case "brpop":
      return "RPOP";
    case "zpopmin":
    case "bzpopmin":
      return "ZPOPMIN";
    case "zpopmax":
    case "bzpopmax":
      return "ZPOPMAX";
    case "lmpop":
    case "blmpop":
      return isSide(write, "left") ? "LPOP" : "RPOP";
    default:
      return isSide(write, "min") ? "ZPOPMIN" : "ZPOPMAX";
  }
}
/** LMPOP numkeys key [key ...] LEFT | RIGHT [COUNT n]: true if the side is `word`. */
function isSide(write: Request, word: string): boolean {
  const countArg = write.command.name.startsWith("b") ? 2 : 1;
  const arg = countArg + 1 + integerAt(write.bytes, write.argStart(countArg));
  return write.isWord(arg, word);
}

/** BLMOVE source destination LEFT | RIGHT LEFT | RIGHT timeout, BRPOPLPUSH source destination timeout */
const blockingMove: EffectWriter = (write, reply, _nowMs, out) => {
  if (reply.isNull) return Outcome.Unchanged;
  out.begin(write.command.name === "blmove" ? "LMOVE" : "RPOPLPUSH");
  out.copyArgs(write, 1, write.argCount - 1);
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
const store: EffectWriter = (write) => {
  const keys = new KeyList();
  findWrittenKeys(write, keys);
  return keys.count === 0 ? Outcome.Unchanged : Outcome.AsIs;
};

export const writers: Readonly<Record<WrittenRule, EffectWriter>> = {
  set,
  getset: renamed("SET", () => false),
  setnx: renamed("SET", isZero),
  hsetnx: renamed("HSET", isZero),
  msetnx: renamed("MSET", isZero),
  getdel: renamed("DEL", isNull),
  "conditional deletion": conditionalDeletion,
  getex,
  expire,
  restore,
  spop,
  incrbyfloat,
  hincrbyfloat,
  "blocking pop": blockingPop,
  "blocking multi-pop": blockingMultiPop,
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
