/**
 * What the coordinator and the owner of a try agree on (docs/internals/scripts.md). An embedded engine gets a
 * transaction that begins with a mark, which has no reply:
 *
 *     MULTI 3  2 dynomite.try FLAGS  4 EVALSHA ...  2 INCR n
 *
 * No client can queue the mark, because it isn't a command. Other datastores get a guard (spanning/key_guard.ts).
 */
import { LOCKS_DATABASE } from "../../../core/effects/locks.ts";
import { decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { FIRST_COMMAND, numberAt } from "./transaction_codec.ts";

export const TRY = "dynomite.try";
/** The argument with the flags. The first command follows it. */
export const FLAGS_ARG = FIRST_COMMAND + 2;
export const TryFlag = {
  /** A script may use the reply to PUBLISH, which only the coordinator can give. */
  CountsReceivers: "c",
  /** The try is one script. If that is refused for lack of room, the error is the whole reply, which starts a handover. */
  Single: "s",
  /** The try may use only keys whose home is the datacenter in which it runs. */
  AtHome: "h",
  /** The commands are separate requests of a pipeline. */
  Shared: "p",
} as const;

/** How the code of a guard begins. */
export const GUARD_START = "local dynomite_guarded=";
/** A guard publishes "begun", and then "kept" or "undone". Nodes of all versions hide the events of this database. */
export const TRY_CHANNEL = `__keyevent@${LOCKS_DATABASE}__:try`;

export const UNDONE = "CROSSSLOT The script was undone at";
export const UNDONE_REASON = "which may concern another node than its declared keys";
/** The error names at most this much of a key. */
export const NAMED_BYTES_MAX = 256;
const UNDONE_PATTERN = new RegExp(`^-${UNDONE} (?:the key "([^"]*)")?.*?(?: \\(command (\\d+)\\))?\r\n$`);

export function isTry(request: Request): boolean {
  return request.command.byPrimary === "transaction" && request.argCount > FLAGS_ARG &&
    request.isWord(FIRST_COMMAND + 1, TRY);
}

export function hasFlag(request: Request, flag: string): boolean {
  for (let offset = request.argStart(FLAGS_ARG); offset < request.argEnd(FLAGS_ARG); offset++) {
    if (request.bytes[offset] === flag.charCodeAt(0)) return true;
  }
  return false;
}

export function countRequests(request: Request): number {
  const isShared = isTry(request) && hasFlag(request, TryFlag.Shared);
  return isShared ? numberAt(request, 1) - 1 : 1;
}

/** `index`: of the try's command that has met `cause`, a key or the name of a command. */
export function undoneError(index: number, cause: Uint8Array | string): string {
  const escaped = (key: Uint8Array) =>
    decodeLatin1(key.subarray(0, NAMED_BYTES_MAX))
      .replace(/[^ -~]|["\\]/g, (char) => `\\x${char.charCodeAt(0).toString(16).padStart(2, "0")}`);
  const what = typeof cause === "string" ? cause : `the key "${escaped(cause)}"`;
  return `${UNDONE} ${what}, ${UNDONE_REASON} (command ${index + 1})`;
}

/** Reads an `undoneError`; undefined for other replies. */
export function readUndone(reply: Reply): { readonly index: number; readonly key: Uint8Array | undefined } | undefined {
  const found = reply.kind === ReplyKind.Error &&
    UNDONE_PATTERN.exec(decodeLatin1(reply.bytes, reply.start, reply.end));
  if (!found) return undefined;
  const key = found[1]?.replace(/\\x(..)/g, (_, hex) => String.fromCharCode(parseInt(hex, 16)));
  return { index: Number(found[2] ?? 1) - 1, key: key === undefined ? undefined : encodeLatin1(key) };
}
