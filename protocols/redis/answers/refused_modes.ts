/**
 * A refused command can change what the commands after it mean: a client that sends `SELECT 15` and `FLUSHDB` without
 * checking the first reply would empty database 0. So all commands for the datastore are refused as well, until the
 * client leaves the mode that it has asked for.
 */
import { type Request, Scope } from "../../../core/pipeline/request.ts";
import type { RedisSession, RefusedMode } from "../session/session.ts";

/**
 * Redis discards what a script has written in the debugger. redis-cli sends the script without checking this command's
 * reply.
 */
export const scriptDebugger: RefusedMode = {
  command: "SCRIPT DEBUG",
  exit: "leave the debugger with SCRIPT DEBUG NO",
};

/** A Redis server can have more databases than the node. */
export const missingDatabase: RefusedMode = { command: "SELECT", exit: "select another database" };

export const unknownLevel: RefusedMode = {
  command: "DYNO_CONFIG:CONN_CONSISTENCY",
  exit: "set an existing consistency level",
};

/** The mode that a refused command asked for. */
export function modeOf({ command: { name } }: Request): RefusedMode | undefined {
  return name === "script|debug" ? scriptDebugger : undefined;
}

/** SCRIPT DEBUG NO is refused like the others, but ends the mode. */
export function endsDebugger(request: Request): boolean {
  return request.command.name === "script|debug" && request.isWord(2, "no");
}

/**
 * From now on, refuses what depends on the mode. Peers are exempt: one connection carries the requests of all their
 * clients.
 */
export function refuseMode(mode: RefusedMode, { scope }: Request, session: RedisSession): void {
  if (scope === Scope.Ring) session.refuseMode(mode);
}
