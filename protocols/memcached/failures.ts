/** Recognizes the errors with which a Memcached server reports an outage, and formats failures for clients. */
import { LF } from "../../core/lib/bytes.ts";
import { Kinds } from "../../core/contracts/node_state.ts";
import { findOutage, type Outage, type OutageTable } from "../../core/contracts/outage.ts";
import { type Failure, FailureKind, type Reply } from "../../core/pipeline/reply.ts";
import { startsWith } from "./reply_parser.ts";

const outages: OutageTable = [
  ["SERVER_ERROR out of memory storing object", Kinds.Writes],
  ["SERVER_ERROR ", Kinds.None],
  ["ERROR Too many open connections", Kinds.All],
];

/** Returns the outage that an error reply indicates, if any (`Protocol.readOutage`). */
export function readOutage(error: Reply): Outage | undefined {
  const { bytes, end } = error;
  // An error can follow values.
  let start = end - 2;
  while (start > error.start && bytes[start - 1] !== LF) start--;
  // The server is healthy, and another one would refuse the value too.
  if (startsWith(bytes, start, end, "SERVER_ERROR object too large")) return undefined;
  return findOutage(error, start, outages);
}

/** The text of an error reply. */
export function errorText(failure: Failure): string {
  return failure.kind === FailureKind.Unavailable ? failure.text : `SERVER_ERROR ${failure}`;
}
