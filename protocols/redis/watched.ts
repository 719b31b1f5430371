/** What a primary is asked about the keys of a WATCH: whether they exist, and when they expire. */
import type { KeyName } from "../../core/effects/effect.ts";
import { decode, encodeLatin1 } from "../../core/lib/bytes.ts";
import type { WatchedState } from "../../core/protocol.ts";
import type { Request } from "../../core/request.ts";
import type { CommandTable } from "./commands/command_table.ts";
import { transactionOf } from "./transaction.ts";
import { resolvedRequest } from "./wire/build_request.ts";

/** Of more keys it is only asked whether they exist. Their expiry then counts from when it is logged. */
const TIMED_KEYS_MAX = 1000;
/** The reply to PEXPIRETIME if there is no such key. */
const MISSING = -2;

export function findWatched(table: CommandTable, watch: Request, names: readonly KeyName[]): Request {
  const keys = names.map(({ key }) => encodeLatin1(key));
  if (keys.length <= TIMED_KEYS_MAX) {
    return transactionOf(table, watch, keys.map((key) => resolvedRequest(table, ["PEXPIRETIME", key])));
  }
  const exists = resolvedRequest(table, ["EXISTS", ...keys]);
  exists.copyOrigin(watch);
  return exists;
}

export function readWatched(reply: Uint8Array): WatchedState {
  const [first, ...lines] = decode(reply).trimEnd().split("\r\n");
  if (!first!.startsWith("*")) return { areMissing: first === ":0", expiresAt: Infinity };
  const times = lines.map((line) => Number(line.slice(1)));
  return {
    areMissing: times.every((time) => time === MISSING),
    expiresAt: Math.min(...times.filter((time) => time > 0)),
  };
}
