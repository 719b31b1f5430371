/**
 * The errors for commands that a script's user may not run. If one ends the script, the script's error has a marker,
 * which the client's node moves to its ACL LOG: `{refused 2 6b6579}`, the reason and its object in hexadecimal.
 */
import { Buffer } from "node:buffer";
import type { Dialect } from "../wire/dialect.ts";
import type { Denial } from "./user.ts";

/** The reasons in the order of their numbers, from 1, with the texts of Redis 7.0. */
const SCRIPT_REASONS = {
  command: "can't run this command or subcommand",
  key: "can't access at least one of the keys mentioned in the command arguments",
  channel: "can't publish to the channel mentioned in the command",
} as const;
type Reason = keyof typeof SCRIPT_REASONS;
export const reasons = Object.keys(SCRIPT_REASONS) as Reason[];
const MARKER = / \{refused ([123]) ([0-9a-f]*)\}/;

/** A denial as ACL LOG records it. The strings are in latin-1. */
export interface ScriptDenial {
  readonly reason: Reason;
  readonly object: string;
  readonly username: string;
}

/** The error for a client's denied command, without the code NOPERM. The result is in latin-1, like the arguments. */
export function refusalText({ reason, object }: Denial, username: string, { hasNewErrors }: Dialect): string {
  if (reason === "command") {
    return `${hasNewErrors ? `User ${username}` : "this user"} has no permissions to run the '${object}' command`;
  }
  return hasNewErrors
    ? `No permissions to access a ${reason}`
    : `this user has no permissions to access one of the ${reason}s used as arguments`;
}

/** The error for SORT with a pattern of keys, without the code ERR. `option` is BY or GET. */
export function patternText(option: string): string {
  return `${option} option of SORT denied due to insufficient ACL permissions.`;
}

/** The error for a script's denied command, without the code ERR. */
export function denialText(denial: Denial, username: string, dialect: Dialect): string {
  if (denial.reason === "pattern") return patternText(denial.object);
  return dialect.hasNewErrors
    ? `ACL failure in script: ${Buffer.from(refusalText(denial, username, dialect), "latin1")}`
    : `The user executing the script ${SCRIPT_REASONS[denial.reason]}`;
}

export function markerOf({ reason, object }: ScriptDenial): string {
  return ` {refused ${reasons.indexOf(reason) + 1} ${Buffer.from(object, "latin1").toString("hex")}}`;
}

/** Returns the error without its marker, and passes what that says to `take`. */
export function takeMarker(error: string, take: (reason: Reason, object: string) => void): string {
  return error.replace(MARKER, (_, reason, object) => {
    take(reasons[Number(reason) - 1]!, Buffer.from(object, "hex").toString("latin1"));
    return "";
  });
}
