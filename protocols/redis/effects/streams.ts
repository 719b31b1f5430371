/**
 * Effects of writes to streams. IDs, delivery times and approximate lengths differ between datastores that run the same
 * command, so the effect carries the primary's values:
 *
 *     XADD s * f v                          XADD s 1766000000000-0 f v
 *     XADD s MAXLEN ~ 1000 * f v            XADD s MAXLEN 1050 1766000000000-0 f v
 *     XREADGROUP GROUP g c STREAMS s >      the same, and XCLAIM s g c 0 1-0 2-0 TIME 1766000000000 JUSTID
 *     XCLAIM s g c 60000 1-0 2-0            XCLAIM s g c 0 1-0 TIME 1766000000000, if only 1-0 was idle for 60 s
 *     a read or claim that finds nothing    XREADGROUP GROUP g c STREAMS s POLL_ID, which only refreshes the consumer
 *
 * With several datacenters, a read has other effects (shared.ts). A write with options that options.ts doesn't know is
 * logged as the whole stream (later_streams.ts).
 */
import { decodeLatin1, equalBytes, NINE, ZERO } from "../../../core/lib/bytes.ts";
import type { Command, Request } from "../../../core/pipeline/request.ts";
import { integerArg } from "../commands/log_rules/expiry.ts";
import { type EffectWriter, findArg, Outcome } from "../commands/log_rules/outcome.ts";
import { findWord } from "../wire/build_request.ts";
import type { CommandWriter } from "../wire/command_writer.ts";
import type { ReplyCursor } from "../wire/reply_cursor.ts";

export const NEWEST = ">";
/** A `min-idle-time` that no message has. */
const NEVER = "9223372036854775807";
/** A read of the pending messages after this ID finds none, but creates or refreshes its consumer in every version. */
const POLL_ID = "18446744073709551615-18446744073709551614";

/** True for the commands that refresh a consumer. */
export function isOfConsumer({ name }: Command): boolean {
  return name === "xreadgroup" || name === "xclaim" || name === "xautoclaim";
}
/** True for the frame of an effect that changes only consumer groups. Only XGROUP CREATE can create a missing key. */
export function isGroupEffect(bytes: Uint8Array, mayBeMissing: boolean): boolean {
  const head = decodeLatin1(bytes.subarray(0, 48));
  return GROUP_EFFECT.test(head) && !(mayBeMissing && CREATES_GROUP.test(head));
}
const GROUP_EFFECT = /^\*\d+\r\n\$\d+\r\nx(?:readgroup|claim|ack|group)\r/i;
const CREATES_GROUP = /^\*\d+\r\n\$6\r\nxgroup\r\n\$6\r\ncreate\r/i;
/** True for an effect of `writeRefresh`. */
export function isPoll(effect: Request): boolean {
  return effect.command.name === "xreadgroup" && effect.argCount === 7 && decodeLatin1(effect.arg(6)) === POLL_ID;
}
/** Writes the effect of a command that has found nothing for its consumer, if the datastore tracks those. */
function writePoll(write: Request, keyArg: number, groupArg: number, out: CommandWriter): void {
  if (out.dialect.tracksPolls) writeRefresh(write, keyArg, groupArg, out);
}
/** Writes an effect that only creates or refreshes a consumer. */
export function writeRefresh(write: Request, keyArg: number, groupArg: number, out: CommandWriter): void {
  out.begin("XREADGROUP");
  out.text("GROUP");
  out.copyArgs(write, groupArg, groupArg + 2);
  out.text("STREAMS");
  out.copyArg(write, keyArg);
  out.text(POLL_ID);
}

/**
 * Returns the index of the ID in `XADD key [NOMKSTREAM] [KEEPREF] [MAXLEN | MINID [= | ~] threshold [LIMIT count]] id
 * field value`.
 */
export function idArgOf(write: Request): number {
  let arg = 2;
  for (;;) {
    if (write.isWord(arg, "nomkstream") || write.isWord(arg, "keepref")) arg++;
    else if (write.isWord(arg, "limit")) arg += 2;
    else if (write.isWord(arg, "maxlen") || write.isWord(arg, "minid")) {
      arg += write.isWord(arg + 1, "~") || write.isWord(arg + 1, "=") ? 3 : 2;
    } else return arg;
  }
}

/** True for XADD and XTRIM with `~`: how much is removed depends on how the datastore stores the stream. */
export function trimsApproximately(write: Request): boolean {
  const end = write.command.name === "xadd" ? idArgOf(write) : write.argCount;
  for (let arg = 3; arg < end; arg++) if (write.isWord(arg, "~")) return true;
  return false;
}

export const xadd: EffectWriter = (write, reply, _nowMs, out) => {
  if (reply.isNull) return Outcome.Unchanged;
  const idArg = idArgOf(write);
  const isApproximate = trimsApproximately(write);
  const { bytes, start, end } = reply;
  if (idArg === 2 && equalBytes(write.bytes, write.argStart(idArg), write.argEnd(idArg), bytes, start, end)) {
    return Outcome.AsIs;
  }
  beginWithoutKeepref("XADD", write, isApproximate ? 2 : idArg, out);
  out.bytes(bytes, start, end);
  out.copyArgs(write, idArg + 1);
  return Outcome.Written;
};

/**
 * The exact MAXLEN for a write whose argument `tildeArg` is `~`, and that has left `length` entries. A stream below its
 * limit keeps that limit: in another datacenter it can have more entries.
 */
export function exactLimit(write: Request, tildeArg: number, length: number): number {
  return write.isWord(tildeArg - 1, "maxlen")
    ? Math.max(length, Math.min(integerArg(write, tildeArg + 1), 2 ** 31))
    : length;
}

/** XADD with the length that the stream has afterwards. */
export function writeCappedXadd(write: Request, id: ReplyCursor, length: number, out: CommandWriter): void {
  out.beginWith("XADD", write, 1);
  out.text("MAXLEN");
  out.number(exactLimit(write, findWord(write, "~", 3), length));
  out.range(id);
  out.copyArgs(write, idArgOf(write) + 1);
}

/** With `~` the state alone is the effect. */
export const xtrim: EffectWriter = (write, { bytes, start }, _nowMs, out) => {
  if (bytes[start] === ZERO || trimsApproximately(write)) return Outcome.Unchanged;
  beginWithoutKeepref("XTRIM", write, write.argCount, out);
  return Outcome.Written;
};

/** Begins the command without KEEPREF: servers before Redis 8.2 reject the option, but behave that way by default. */
function beginWithoutKeepref(name: string, write: Request, to: number, out: CommandWriter): void {
  out.beginWith(name, write, 1);
  for (let arg = 2; arg < to; arg++) if (!write.isWord(arg, "keepref")) out.copyArg(write, arg);
}

/**
 * XREADGROUP GROUP group consumer [COUNT count] [BLOCK ms] [NOACK] STREAMS key [key ...] id [id ...]
 *
 * The command runs on each replica, because it also counts what the group has read and how often a message was
 * delivered. Then the messages get the primary's delivery time.
 */
export const xreadgroup: EffectWriter = (write, reply, nowMs, out) => {
  const { count } = out;
  const served = reply.isNull ? 0 : reply.isMap ? reply.count / 2 : reply.count;
  if (served > 0) (claims(write) ? writeClaimed : writeRead)(write, reply, nowMs, out);
  let [arg, groupArg] = [1, 0];
  for (; !write.isWord(arg, "streams"); arg++) {
    if (!write.isWord(arg, "group")) continue;
    groupArg = arg + 1;
    arg += 2;
  }
  const streams = (write.argCount - arg - 1) / 2;
  if (served < streams) { for (let i = 1; i <= streams; i++) writePoll(write, arg + i, groupArg, out); }
  return out.count === count ? Outcome.Unchanged : Outcome.Written;
};

function writeRead(write: Request, reply: ReplyCursor, nowMs: number, out: CommandWriter): void {
  out.begin("XREADGROUP");
  let groupArg = 0;
  let hasNoAck = false;
  let arg = 1;
  for (; !write.isWord(arg, "streams"); arg++) {
    if (write.isWord(arg, "block")) {
      arg++;
      continue;
    }
    out.copyArg(write, arg);
    if (write.isWord(arg, "noack")) hasNoAck = true;
    else if (write.isWord(arg, "count")) out.copyArg(write, ++arg);
    else if (write.isWord(arg, "group")) {
      groupArg = arg + 1;
      out.copyArgs(write, groupArg, groupArg + 2);
      arg += 2;
    }
  }
  out.copyArgs(write, arg);
  const firstKey = arg + 1;
  const streams = (write.argCount - firstKey) / 2;
  // In RESP2 each stream is an array of its key and its entries, in RESP3 the reply is a map.
  const isMap = reply.isMap;
  for (let left = isMap ? reply.count / 2 : reply.count; left > 0; left--) {
    if (!isMap) reply.next();
    const keyArg = findArg(write, reply.next(), firstKey);
    reply.next();
    if (reply.count <= 0) continue;
    if (hasNoAck && write.isWord(keyArg + streams, NEWEST)) reply.skip();
    else copyDelivered(write, keyArg, groupArg, reply, nowMs, out);
  }
}

/** True for XREADGROUP with CLAIM, of Redis 8.4. */
function claims(write: Request): boolean {
  for (let arg = 1; !write.isWord(arg, "streams"); arg++) {
    if (write.isWord(arg, "claim")) return true;
    if (write.isWord(arg, "group")) arg += 2;
  }
  return false;
}

/**
 * With CLAIM, a group first redelivers messages that have been pending for a long time. Each of these has an idle time
 * or an earlier delivery in the reply, `[id, fields, idle ms, deliveries]`, and new ones have neither. Older servers
 * can do the same in two steps:
 *
 *     XREADGROUP GROUP g c CLAIM 60000 STREAMS s >    XCLAIM s g c 0 1-0 TIME 1766000000000
 *                                                     XREADGROUP GROUP g c COUNT 2 STREAMS s >, and its XCLAIM
 */
function writeClaimed(write: Request, reply: ReplyCursor, nowMs: number, out: CommandWriter): void {
  const groupArg = findWord(write, "group", 1) + 1;
  const firstKey = findWord(write, "streams", groupArg + 2) + 1;
  const noAckArg = findWord(write, "noack", groupArg + 2);
  const hasNoAck = noAckArg > 0 && noAckArg < firstKey;
  const streams = (write.argCount - firstKey) / 2;
  const { isMap } = reply;
  const claim = (keyArg: number, ids: readonly Uint8Array[], onlyIds: boolean) => {
    if (ids.length === 0) return;
    beginClaim(write, keyArg, groupArg, out);
    for (const id of ids) out.bytes(id);
    endClaim(nowMs, onlyIds, out);
  };
  for (let left = isMap ? reply.count / 2 : reply.count; left > 0; left--) {
    if (!isMap) reply.next();
    const keyArg = findArg(write, reply.next(), firstKey);
    const { count } = reply.next();
    const claimed: Uint8Array[] = [];
    const delivered: Uint8Array[] = [];
    for (let i = 0; i < count; i++) {
      const isDescribed = reply.next().count > 2;
      const id = reply.next().value;
      const exists = !reply.next().isNull;
      reply.skip();
      const isPending = isDescribed && Math.max(reply.next().integer, reply.next().integer) > 0;
      if (exists) (isPending ? claimed : delivered).push(id);
    }
    claim(keyArg, claimed, false);
    const isNewest = write.isWord(keyArg + streams, NEWEST);
    if (isNewest && delivered.length === 0) continue;
    out.beginWith("XREADGROUP", write, groupArg - 1, groupArg + 2);
    if (count > 0) out.text("COUNT");
    if (count > 0) out.number(isNewest ? delivered.length : count);
    if (hasNoAck) out.text("NOACK");
    out.text("STREAMS");
    out.copyArg(write, keyArg);
    out.copyArg(write, keyArg + streams);
    if (!hasNoAck || !isNewest) claim(keyArg, delivered, true);
  }
}

/** Writes an XCLAIM that sets the delivery time of the entries at `reply`. */
function copyDelivered(
  write: Request,
  keyArg: number,
  groupArg: number,
  reply: ReplyCursor,
  nowMs: number,
  out: CommandWriter,
): void {
  let delivered = 0;
  for (let left = reply.count; left > 0; left--) {
    const { bytes, start, end } = reply.next().next();
    // Messages that were deleted have no fields. XCLAIM would remove them from the list of pending ones.
    if (!reply.next().isNull) {
      if (delivered++ === 0) beginClaim(write, keyArg, groupArg, out);
      out.bytes(bytes, start, end);
    }
    reply.skip();
  }
  if (delivered > 0) endClaim(nowMs, true, out);
}

/** Begins `XCLAIM key group consumer 0`, which the IDs follow. */
export function beginClaim(write: Request, keyArg: number, groupArg: number, out: CommandWriter): void {
  out.beginWith("XCLAIM", write, keyArg);
  out.copyArgs(write, groupArg, groupArg + 2);
  out.text("0");
}
export function endClaim(deliveredAt: number, onlyIds: boolean, out: CommandWriter): void {
  out.text("TIME");
  out.number(deliveredAt);
  if (onlyIds) out.text("JUSTID");
}

/**
 * XCLAIM key group consumer min-idle-time id [id ...] [IDLE ms] [TIME ms] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID
 * id]
 *
 * Replicas claim the messages in the reply regardless of idle time. XCLAIM also removes deleted messages from the
 * pending list without naming them in the reply, so the other IDs are claimed with an unreachable idle time.
 */
export const xclaim: EffectWriter = (write, reply, nowMs, out) => {
  const { count } = reply;
  let optionArg = 5;
  while (optionArg < write.argCount && isId(write, optionArg)) optionArg++;
  const hasUnclaimed = count < optionArg - 5;
  if (count > 0 || findWord(write, "lastid", optionArg) > 0) {
    beginClaim(write, 1, 2, out);
    copyClaimedIds(reply, out);
    copyClaimOptions(write, optionArg, nowMs, out);
  }
  if (hasUnclaimed) {
    out.beginWith("XCLAIM", write, 1, 4);
    out.text(NEVER);
    out.copyArgs(write, 5, optionArg);
  }
  if (count === 0) writePoll(write, 1, 2, out);
  return Outcome.Written;
};

/**
 * XACKDEL key group [KEEPREF | ACKED] IDS count id [id ...], XDELEX without a group. The reply has a number for each: 1
 * if the message was deleted, 2 if it was only acknowledged.
 */
export const deletedMessages: EffectWriter = (write, reply, _nowMs, out) => {
  const { offset, count } = reply;
  const isAcknowledged = write.command.name === "xackdel";
  // Options can follow the ids.
  const firstId = lastIdsArg(write) + 2;
  const copyIds = (name: string, argCount: number, isIncluded: (result: number) => boolean) => {
    reply.goTo(offset);
    let found = 0;
    for (let i = 0; i < count; i++) {
      if (!isIncluded(reply.next().integer)) continue;
      if (found++ === 0) out.beginWith(name, write, 1, argCount);
      out.copyArg(write, firstId + i);
    }
  };
  if (isAcknowledged) copyIds("XACK", 3, (result) => result > 0);
  copyIds("XDEL", 2, (result) => result === 1);
  return out.count === 0 ? Outcome.Unchanged : Outcome.Written;
};

function lastIdsArg(write: Request): number {
  let arg = write.argCount - 1;
  while (!write.isWord(arg, "ids")) arg--;
  return arg;
}

/** True for digits and `-`: all options begin with a letter. */
export function isId({ bytes, start, offsets }: Request, arg: number): boolean {
  const first = bytes[start + offsets[2 * arg]!]!;
  return first >= ZERO && first <= NINE;
}

/** Copies the IDs of a list of entries, or of IDs alone (JUSTID). */
function copyClaimedIds(reply: ReplyCursor, out: CommandWriter): void {
  for (let left = reply.count; left > 0; left--) {
    const isEntry = reply.next().count > 0;
    if (isEntry) reply.next();
    out.range(reply);
    if (isEntry) reply.next().skip();
  }
}

/** Copies the options of XCLAIM, with an absolute delivery time. */
function copyClaimOptions(write: Request, first: number, nowMs: number, out: CommandWriter): void {
  let time = nowMs;
  for (let arg = first; arg < write.argCount; arg++) {
    if (write.isWord(arg, "idle")) time = nowMs - integerArg(write, ++arg);
    else if (write.isWord(arg, "time")) time = integerArg(write, ++arg);
    else {
      out.copyArg(write, arg);
      if (write.isWord(arg, "retrycount") || write.isWord(arg, "lastid")) out.copyArg(write, ++arg);
    }
  }
  // As in Redis, an invalid time stands for now.
  endClaim(time >= 0 && time <= nowMs ? time : nowMs, false, out);
}

/** XAUTOCLAIM key group consumer min-idle-time start [COUNT count] [JUSTID]: the reply also names deleted messages. */
export const xautoclaim: EffectWriter = (write, reply, nowMs, out) => {
  reply.next();
  const hasClaimed = reply.next().count > 0;
  if (hasClaimed) {
    beginClaim(write, 1, 2, out);
    copyClaimedIds(reply, out);
    endClaim(nowMs, write.isWord(write.argCount - 1, "justid") || write.isWord(6, "justid"), out);
  } else writePoll(write, 1, 2, out);
  const hasDeleted = reply.next().count > 0;
  if (hasDeleted) {
    out.beginWith("XACK", write, 1, 3);
    copyClaimedIds(reply, out);
  }
  return hasClaimed || hasDeleted || out.dialect.tracksPolls ? Outcome.Written : Outcome.Unchanged;
};
