/**
 * Effects for other datacenters where they differ from `Row.log`. In another datacenter a list may begin with other
 * elements, so a pop removes the elements that the reply names.
 */
import type { Request } from "../../../core/pipeline/request.ts";
import { type EffectWriter, findArg, Outcome } from "../commands/log_rules/outcome.ts";
import { findWord } from "../wire/build_request.ts";
import type { CommandWriter } from "../wire/command_writer.ts";
import type { ReplyCursor } from "../wire/reply_cursor.ts";
import { popOf } from "./writers.ts";

/** LPOP key [count], RPOP, ZPOPMIN, ZPOPMAX: the reply has the elements only. */
const pop: EffectWriter = (write, reply, _nowMs, out) => {
  if (reply.isEmpty) return Outcome.Unchanged;
  removeElements(write, 1, reply, out);
  return Outcome.Written;
};

/** LMPOP, ZMPOP, BLPOP and the like: the reply begins with the key. */
const popOfSeveral: EffectWriter = (write, reply, _nowMs, out) => {
  if (reply.isNull) return Outcome.Unchanged;
  reply.next();
  const key = findArg(write, reply, 1);
  removeElements(write, key, reply.next(), out);
  return Outcome.Written;
};

/** Writes the removal of the elements at `reply`: one, a list, or members of a sorted set with their scores. */
function removeElements(write: Request, key: number, reply: ReplyCursor, out: CommandWriter): void {
  const { count } = reply;
  const name = popOf(write);
  const isSortedSet = name.startsWith("Z");
  if (isSortedSet) out.beginWith("ZREM", write, key);
  for (let left = Math.abs(count); left > 0; left--) {
    if (count > 0) reply.next();
    const isPair = reply.count > 0;
    if (isPair) reply.next();
    if (!isSortedSet) {
      out.beginWith("LREM", write, key);
      out.text(name === "LPOP" ? "1" : "-1");
    }
    out.range(reply);
    if (!isSortedSet) continue;
    // The score: in a pair, or as the next element.
    if (count > 0) reply.next();
    if (!isPair) left--;
  }
}

/**
 * INCREX is logged as the increment in its reply, so that the increments of all datacenters add up. `state` is before
 * the replies to DUMP and PEXPIRETIME (state.ts).
 */
export function writeIncrement(write: Request, reply: ReplyCursor, state: ReplyCursor, out: CommandWriter): void {
  const has = (word: string) => findWord(write, word, 2) > 0;
  const begin = (name: string) => out.beginWith(name, write, 1);
  const setsTime = ["ex", "px", "exat", "pxat"].some(has);
  const isMissing = state.next().isNull;
  const expiresAt = state.next().integer;
  // The increment was refused, or its expiry time is in the past.
  if (isMissing) return setsTime ? begin("DEL") : undefined;
  begin(has("byfloat") ? "INCRBYFLOAT" : "INCRBY");
  out.range(reply.next().next());
  if (expiresAt < 0 && has("persist")) begin("PERSIST");
  else if (expiresAt > 0 && setsTime) {
    begin("PEXPIREAT");
    out.number(expiresAt);
  }
}

const asIs: EffectWriter = () => Outcome.AsIs;

/** The writers by `Row.remote`, for effects that need no state. */
export const remoteWriters = { pop, "pop of several": popOfSeveral, increment: asIs, "as is": asIs };
