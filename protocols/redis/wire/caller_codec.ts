/**
 * A restricted user's script on its way to the embedded engine. The user's name and rules, the *caller*, follow the
 * command's name within the first argument, as JSON with a list of rules for each selector:
 *
 *     evalsha["app",["~*","&*","+@all","-flushall"]]  HASH  1  KEY
 *
 * So the rules stay with the request in transactions, relays and retries, and the node that runs it needn't know the
 * user. A server doesn't know such a command, and runs nothing. Clients can't send it.
 *
 * Code that rewrites a script's command must keep the caller (`renamed`), or apply it (`ScriptPermissions.withPrelude`).
 */
import { concatBytes, encode } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/pipeline/request.ts";

const OPEN = 0x5b;
const CLOSE = 0x5d;

/** True if argument `arg`, the name of a command, has a caller. */
export function hasCaller(request: Request, arg = 0): boolean {
  return request.bytes[request.argEnd(arg) - 1] === CLOSE;
}

/** The offset in `request.bytes` at which the command's name ends, and a caller begins. */
export function endOfName(request: Request, arg = 0): number {
  const end = request.argEnd(arg);
  let offset = hasCaller(request, arg) ? request.argStart(arg) : end;
  while (offset < end && request.bytes[offset] !== OPEN) offset++;
  return offset;
}

/** The first argument of the command `name`, for the same caller as the request. */
export function renamed(request: Request, name: string): string | Uint8Array {
  return hasCaller(request)
    ? concatBytes(encode(name), request.bytes.subarray(endOfName(request), request.argEnd(0)))
    : name;
}
