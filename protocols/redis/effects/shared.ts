/**
 * Effects for a cluster with several datacenters, in which a value may differ from the one that a command found. They
 * name what the command did, where a single datacenter just repeats it:
 *
 *     XREADGROUP GROUP g c STREAMS s >    XCLAIM s g c 0 1-0 2-0 TIME 1766000000000 RETRYCOUNT 1 FORCE JUSTID,
 *                                         XGROUP SETID s g 2-0 ENTRIESREAD 2
 *     SMOVE a b m                         SREM a m, SADD b m
 *     ZREMRANGEBYSCORE z 0 99             ZREM z m n
 *     XGROUP CREATE s g $                 XGROUP CREATE s g 2-0
 *     MSETEX 1 k v KEEPTTL                SET k v KEEPTTL
 *
 * Some of them need a query. Without its reply, as in a server's script, they do with less.
 *
 * In a script, or at a server that refuses XINFO GROUPS, a group's read thus leaves its `lag` too high elsewhere, and
 * `$` in XGROUP means each datacenter's own last entry.
 */
import { decodeLatin1, equalBytes } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { findArg, Outcome } from "../commands/log_rules/outcome.ts";
import { findWord } from "../wire/build_request.ts";
import type { CommandWriter } from "../wire/command_writer.ts";
import type { ReplyCursor } from "../wire/reply_cursor.ts";
import { numberAt } from "../wire/transaction_codec.ts";
import { beginClaim, endClaim, NEWEST, writeRefresh } from "./streams.ts";

export interface SharedForm {
  /** False if this write has its usual effect. */
  applies?(write: Request): boolean;
  /** Writes the reads that run directly after the write, or directly before it with `queriesFirst`. */
  query?(write: Request, out: CommandWriter, isOfServer: boolean): void;
  readonly queriesFirst?: true;
  /** The form replaces the whole values that the write is usually logged as. */
  readonly replacesValues?: true;
  /** `reply` is at a value that isn't an error, and `state` at the reply to the query. */
  write(write: Request, reply: ReplyCursor, state: ReplyCursor | undefined, nowMs: number, out: CommandWriter): Outcome;
}

interface GroupState {
  readonly lastId: string;
  /** -1 if it is unknown. */
  readonly readCount: string;
}

/** A server can only list all groups of a stream. The embedded engine has a form for the node that lists one. */
function writeGroupsQuery(write: Request, keyArg: number, groupArg: number, out: CommandWriter, isOfServer: boolean) {
  out.begin("XINFO");
  out.text(isOfServer ? "GROUPS" : "STREAM");
  out.copyArg(write, keyArg);
  if (isOfServer) return;
  out.text("GROUP");
  out.copyArg(write, groupArg);
}
/** Reads a reply to XINFO GROUPS to its end. */
function readGroup(state: ReplyCursor, name: Uint8Array): GroupState | undefined {
  let found: GroupState | undefined;
  for (let groups = state.count; groups > 0; groups--) {
    let [isWanted, lastId, readCount] = [false, "", "-1"];
    for (let left = state.next().count; left > 0; left -= 2) {
      const field = state.next().latin1;
      state.next();
      if (field === "name") isWanted = equalBytes(state.bytes, state.start, state.end, name);
      else if (field === "last-delivered-id") lastId = state.latin1;
      else if (field === "entries-read" && !state.isNull) readCount = state.latin1;
      state.skip();
    }
    if (isWanted) found = { lastId, readCount };
  }
  return found;
}

/** The arguments of XREADGROUP. `streams` is 0 if they are invalid. */
function readOptions(write: Request) {
  let [arg, groupArg, hasNoAck] = [1, 0, false];
  for (; arg < write.argCount && !write.isWord(arg, "streams"); arg++) {
    if (write.isWord(arg, "noack")) hasNoAck = true;
    else if (write.isWord(arg, "group")) {
      groupArg = arg + 1;
      arg += 2;
    }
  }
  return { groupArg, hasNoAck, firstKey: arg + 1, streams: Math.max(0, (write.argCount - arg - 1) >> 1) };
}

/** The IDs of a stream's part of the reply. With CLAIM, a message that was pending has an idle time or a delivery. */
function readDelivered(reply: ReplyCursor, isNewest: boolean) {
  const [first, again]: [Uint8Array[], Uint8Array[]] = [[], []];
  for (let left = reply.count; left > 0; left--) {
    const isDescribed = reply.next().count > 2;
    const id = reply.next().value;
    // XCLAIM would remove a deleted message from the pending ones.
    const exists = !reply.next().isNull;
    reply.skip();
    const wasPending = isDescribed && Math.max(reply.next().integer, reply.next().integer) > 0;
    if (exists) (wasPending || !isNewest ? again : first).push(id);
  }
  return { first, again };
}

const xreadgroup: SharedForm = {
  applies: (write) => readOptions(write).streams > 0,
  query(write, out, isOfServer) {
    const { groupArg, firstKey, streams } = readOptions(write);
    for (let i = 0; i < streams; i++) writeGroupsQuery(write, firstKey + i, groupArg, out, isOfServer);
  },
  write(write, reply, state, nowMs, out) {
    const { groupArg, hasNoAck, firstKey, streams } = readOptions(write);
    const groups = Array.from(
      { length: streams },
      () => state && readGroup(streams > 1 ? state.next() : state, write.arg(groupArg)),
    );
    const claim = (keyArg: number, ids: readonly Uint8Array[], isFirst: boolean) => {
      if (ids.length === 0) return;
      beginClaim(write, keyArg, groupArg, out);
      for (const id of ids) out.bytes(id);
      if (isFirst) { for (const word of ["RETRYCOUNT", "1", "FORCE"]) out.text(word); }
      endClaim(nowMs, isFirst, out);
    };
    const { isMap } = reply;
    const served = reply.isNull ? 0 : isMap ? reply.count / 2 : reply.count;
    const { tracksPolls } = out.dialect;
    for (let i = 0; tracksPolls && i < streams; i++) writeRefresh(write, firstKey + i, groupArg, out);
    for (let left = served, keyArg = firstKey - 1; left > 0; left--) {
      if (!isMap) reply.next();
      keyArg = findArg(write, reply.next(), keyArg + 1);
      if (!tracksPolls) writeRefresh(write, keyArg, groupArg, out);
      const { first, again } = readDelivered(reply.next(), write.isWord(keyArg + streams, NEWEST));
      claim(keyArg, again, false);
      if (first.length === 0) continue;
      const group = groups[keyArg - firstKey];
      if (group === undefined) writeCount(write, keyArg, groupArg, first.length, out);
      if (!hasNoAck) claim(keyArg, first, true);
      writeLastId(write, keyArg, groupArg, first.at(-1)!, group?.readCount, out);
    }
    return out.count === 0 ? Outcome.Unchanged : Outcome.Written;
  },
};

/** Without the group's counter, the replicas in this datacenter count for themselves (`isLocalRead`). */
function writeCount(write: Request, keyArg: number, groupArg: number, count: number, out: CommandWriter): void {
  out.beginWith("XREADGROUP", write, groupArg - 1, groupArg + 2);
  for (const word of ["COUNT", `${count}`, "NOACK", "STREAMS"]) out.text(word);
  out.copyArg(write, keyArg);
  out.text(NEWEST);
}
/** True for a command of a shared form that other datacenters must not run. */
export function isLocalRead(effect: Request): boolean {
  return effect.command.name === "xreadgroup" && effect.isWord(effect.argCount - 1, NEWEST);
}
function writeLastId(
  write: Request,
  keyArg: number,
  groupArg: number,
  id: Uint8Array,
  readCount: string | undefined,
  out: CommandWriter,
): void {
  if (readCount === undefined) {
    beginClaim(write, keyArg, groupArg, out);
    out.text("LASTID");
    return out.bytes(id);
  }
  out.begin("XGROUP");
  out.text("SETID");
  out.copyArg(write, keyArg);
  out.copyArg(write, groupArg);
  out.bytes(id);
  out.text("ENTRIESREAD");
  out.text(readCount);
}

/** XGROUP CREATE key group $ ..., and SETID. Another datacenter's stream may end with later entries. */
const atEnd: SharedForm = {
  applies: (write) => write.argCount > 4 && write.isWord(4, "$"),
  query: (write, out, isOfServer) => writeGroupsQuery(write, 2, 3, out, isOfServer),
  write(write, _reply, state, _nowMs, out) {
    const group = state && readGroup(state, write.arg(3));
    if (group === undefined) return Outcome.AsIs;
    out.beginWith("XGROUP", write, 1, 4);
    out.text(group.lastId);
    out.copyArgs(write, 5);
    return Outcome.Written;
  },
};

const smove: SharedForm = {
  write(write, reply, _state, _nowMs, out) {
    if (reply.integer === 0) return Outcome.Unchanged;
    // A removal could delete the key, and so its expiry time.
    if (!equalBytes(write.bytes, write.argStart(1), write.argEnd(1), write.arg(2))) {
      out.beginWith("SREM", write, 1);
      out.copyArg(write, 3);
    }
    out.beginWith("SADD", write, 2, 4);
    return Outcome.Written;
  },
};

/** MSETEX numkeys key value [key value ...] [NX | XX] KEEPTTL. A whole value would include the expiry time. */
const msetex: SharedForm = {
  replacesValues: true,
  applies: (write) => write.argCount > 4 && findWord(write, "keepttl", 2 + 2 * Math.max(0, numberAt(write, 1))) > 0,
  write(write, reply, _state, _nowMs, out) {
    if (reply.integer === 0) return Outcome.Unchanged;
    for (let i = 1; i <= numberAt(write, 1); i++) {
      out.beginWith("SET", write, 2 * i, 2 * i + 2);
      out.text("KEEPTTL");
    }
    return Outcome.Written;
  },
};

/** A removal of more members is logged as its range. */
export const MEMBERS_MAX = 1000;
/** Replaces `MEMBERS_MAX` for ranks such as `0 -101`, whose query returns this many even if nothing is removed. */
export const RANKS_MAX = 64;

/** The members that ZREMRANGEBYSCORE, BYLEX or BYRANK removes are the first ones that the query returns. */
function removal(writeRange: (write: Request, out: CommandWriter) => void): SharedForm {
  return {
    applies: (write) => write.argCount === 4,
    queriesFirst: true,
    query(write, out) {
      out.beginWith("ZRANGE", write, 1, 3);
      writeRange(write, out);
    },
    write(write, { integer: count }, state, _nowMs, out) {
      if (count === 0) return Outcome.Unchanged;
      if (state === undefined || state.count < count) return Outcome.AsIs;
      out.beginWith("ZREM", write, 1);
      for (let i = 0; i < count; i++) out.range(state.next());
      return Outcome.Written;
    },
  };
}
function removalBy(option: string): SharedForm {
  return removal((write, out) => {
    out.copyArg(write, 3);
    for (const word of [option, "LIMIT", "0", `${MEMBERS_MAX}`]) out.text(word);
  });
}
const zremrangebyrank = removal((write, out) => {
  const [start, stop] = [2, 3].map((arg) => Number(decodeLatin1(write.arg(arg)))) as [number, number];
  // The write fails, or its range is too far out for exact numbers.
  if (!Number.isSafeInteger(start) || Number.isNaN(stop)) return out.copyArg(write, 2);
  const isOpen = start >= 0 && stop < 0;
  const last = isOpen ? start + RANKS_MAX - 1 : Math.min(stop, start + MEMBERS_MAX - 1);
  out.text(String(start < 0 && stop >= 0 ? Math.min(-1, start + MEMBERS_MAX - 1) : last));
});

const forms: ReadonlyMap<string, SharedForm> = new Map(Object.entries({
  msetex,
  smove,
  zremrangebylex: removalBy("BYLEX"),
  zremrangebyrank,
  zremrangebyscore: removalBy("BYSCORE"),
  xreadgroup,
  "xgroup|create": atEnd,
  "xgroup|setid": atEnd,
}));

export function hasSharedForm(name: string): boolean {
  return forms.has(name);
}
export function sharedFormOf(write: Request): SharedForm | undefined {
  const form = forms.get(write.command.name);
  return form?.applies?.(write) === false ? undefined : form;
}
