/** The arguments of WAIT and WAITAOF, which the node reads for clients, and the embedded engine for scripts. */
import { decode } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { notInteger, outOfRange } from "../../../core/storage/embedded/command_error.ts";
import { isInteger } from "../wire/integers.ts";

export interface Wait {
  readonly copies: number;
  /** 0 for no timeout. */
  readonly timeoutMs: number;
}

/** `WAIT numreplicas timeout`. Returns the error for invalid arguments. */
export function parseWait(request: Request): Wait | string {
  const copies = decode(request.arg(1));
  return isInteger(copies) ? withTimeout(Number(copies), request) : notInteger;
}

/** `WAITAOF numlocal numreplicas timeout`. The first copy that is fsynced counts as the local one. */
export function parseWaitAof(request: Request, hasFile: boolean): Wait | string {
  const [local, replicas] = [decode(request.arg(1)), decode(request.arg(2))];
  if (!isInteger(local)) return notInteger;
  if (local !== "0" && local !== "1") return `${outOfRange}, value must between 0 and 1`;
  if (!isInteger(replicas) || replicas.startsWith("-")) return `${outOfRange}, must be positive`;
  const wait = withTimeout(replicas === "0" ? Number(local) : 1 + Number(replicas), request);
  if (typeof wait === "string" || local === "0" || hasFile) return wait;
  return "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.";
}

function withTimeout(copies: number, request: Request): Wait | string {
  const timeout = decode(request.arg(request.argCount - 1));
  if (!isInteger(timeout)) return "ERR timeout is not an integer or out of range";
  return timeout.startsWith("-") ? "ERR timeout is negative" : { copies, timeoutMs: Number(timeout) };
}
