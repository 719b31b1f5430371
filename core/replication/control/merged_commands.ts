/** Finds out what a command would add to a backlog that has little room left (log/backlog_pressure.ts). */
import type { ClientCommand, KeyName } from "../../effects/effect.ts";
import { LOCKS_DATABASE } from "../../effects/locks.ts";
import type { Protocol } from "../../frontend/protocol.ts";
import { isFlush } from "../../pipeline/flushes.ts";
import { Access, type Request } from "../../pipeline/request.ts";
import { decodeLatin1 } from "../../lib/bytes.ts";
import { Accepted } from "../log/backlog_pressure.ts";

export type MergedProtocol = Pick<Protocol, "createRequestParser" | "extentOf">;

/** Returns a function for the last level at which a borrowed command is accepted. */
export function lastAcceptedBy(
  protocol: MergedProtocol,
  isMerged: (key: KeyName) => boolean,
): (command: ClientCommand) => Accepted {
  const parser = protocol.createRequestParser({ maxRequestBytes: Infinity });
  const keysOf = (request: Request): readonly KeyName[] => {
    const { bytes, database, keyArg } = request;
    if (protocol.extentOf !== undefined) return protocol.extentOf(request).keys;
    return keyArg > 0 ? [{ database, key: decodeLatin1(bytes, request.argStart(keyArg), request.argEnd(keyArg)) }] : [];
  };
  const levelOf = (request: Request): Accepted => {
    const { command, database } = request;
    if (command.access !== Access.Write || database === LOCKS_DATABASE || isFlush(command)) return Accepted.None;
    const keys = keysOf(request);
    // A script without keys may use any.
    if (!(keys.length === 0 && command.scripts === "run" ? [{ database, key: "" }] : keys).some(isMerged)) {
      return Accepted.None;
    }
    return !command.overwrites ? Accepted.All : command.denyOom ? Accepted.Overwrites : Accepted.Deletions;
  };
  return ({ bytes, start, end, database }) => {
    parser.reset();
    if (start === end || parser.parse(bytes, start, end) < 0) return Accepted.None;
    const request = Object.assign(parser.request, { database });
    const commands = protocol.extentOf?.(request).commands ?? [request];
    return commands.reduce<number>((level, command) => Math.min(level, levelOf(command)), Accepted.None) as Accepted;
  };
}
