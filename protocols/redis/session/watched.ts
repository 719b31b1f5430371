/** What a primary is asked about the keys of a WATCH: whether they exist, and when they expire. */
import type { KeyName } from "../../../core/effects/effect.ts";
import type { WatchedState } from "../../../core/frontend/protocol.ts";
import { decode, encodeLatin1 } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { resolvedRequest } from "../wire/build_request.ts";
import { transactionOf } from "./transaction.ts";

/** The reply to PEXPIRETIME if there is no such key. */
const MISSING = -2;

export function findWatched(table: CommandTable, watch: Request, names: readonly KeyName[]): Request {
  return transactionOf(
    table,
    watch,
    names.map(({ key }) => resolvedRequest(table, ["PEXPIRETIME", encodeLatin1(key)])),
  );
}

/** Takes a reply to PEXPIRETIME. Returns Infinity if the key is missing, or expires in 285,000 years or never. */
export function expiryTimeOf(reply: number): number {
  return reply > 0 && reply < Number.MAX_SAFE_INTEGER ? reply : Infinity;
}

export function readWatched(reply: Uint8Array): WatchedState {
  const [first, ...lines] = decode(reply).trimEnd().split("\r\n");
  if (!first!.startsWith("*")) return { areMissing: [], expiresAt: Infinity };
  const times = lines.map((line) => Number(line.slice(1)));
  return {
    areMissing: times.map((time) => time === MISSING),
    expiresAt: times.reduce((first, time) => Math.min(first, expiryTimeOf(time)), Infinity),
  };
}
