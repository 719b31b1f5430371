/**
 * What the stats port answers while a node waits for its cluster. It needs no token: the node may not have
 * inherited one yet, and `/readyz` tells anyone the same.
 */
import { STARTING_HEADER, type StatusBody } from "../reports/status.ts";
import { json, OK, text } from "./responses.ts";
import type { AdminRequest } from "./router.ts";

/** Why a node can't join its cluster yet, and what the operator can do. */
export interface Waiting {
  readonly reason: string;
  readonly remedy?: string | undefined;
}

/** `waiting` is undefined once the node has its place. `isLive`: liveness probes pass. */
export function respondWhileStarting({ url }: AdminRequest, waiting: Waiting | undefined, isLive: boolean): Response {
  const path = URL.parse(url)?.pathname;
  if (isLive && (path === "/healthz" || path === "/ping")) return text(OK);
  const summary = waiting === undefined ? "this node is starting" : "this node is waiting to join";
  const { reason = "opening its data", remedy } = waiting ?? {};
  if (path !== "/status") return text(`${summary}: ${reason}\n`, 503, { [STARTING_HEADER]: "true" });
  const findings = [{ level: "unknown", text: reason, ...remedy && { remedy } }] as const;
  return json({ status: "unknown", summary, findings } satisfies StatusBody);
}
