/** The databases that clients select, and commands that refer to other databases. */
import { decode } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { integerAt } from "./transaction_codec.ts";

export const outOfRange = "ERR DB index is out of range";
export const legacyPeersError =
  "ERR SELECT: only database 0 can be used, because the ring has a node of C Dynomite; the connection is closed";

/**
 * True if a command with `Row.namesDatabases` names a database that clients can't use: the last one of the server is
 * reserved. With a single database only SELECT can name it, because the server may know it by another number
 * (`datastore_database`).
 */
export function namesMissingDatabase(request: Request, databases: number): boolean {
  const { name } = request.command;
  const isMissing = (arg: number) => {
    const text = decode(request.arg(arg));
    return /^(0|[1-9]\d{0,8})$/.test(text) && (Number(text) >= databases || (databases === 1 && name !== "select"));
  };
  if (name === "select") return isMissing(1);
  if (name === "move") return isMissing(2);
  if (name === "swapdb") {
    // The datastore has another error for an index that isn't a number.
    return (isMissing(1) || isMissing(2)) &&
      [1, 2].every((arg) => /^(0|-?[1-9]\d{0,9})$/.test(decode(request.arg(arg))));
  }
  // The datastore reports the first mistake in the options of COPY.
  for (let arg = 3; arg + 1 < request.argCount; arg++) {
    if (request.isWord(arg, "replace")) continue;
    if (!request.isWord(arg, "db")) return false;
    if (isMissing(++arg)) return true;
    if (integerAt(request, arg) < 0) return false;
  }
  return false;
}

/** The database that MOVE or COPY writes to, if the command names a valid one. */
export function otherDatabaseOf(command: Request): number | undefined {
  const { command: { name }, argCount } = command;
  let found = -1;
  if (name === "move") found = integerAt(command, 2);
  else if (name === "copy") {
    for (let arg = 3; arg + 1 < argCount; arg++) {
      if (!command.isWord(arg, "db")) continue;
      found = integerAt(command, arg + 1);
    }
  }
  return found < 0 ? undefined : found;
}
