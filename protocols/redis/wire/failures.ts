/** The errors with which a Redis server reports an outage, and the errors that this node sends to its clients. */
import { Kinds } from "../../../core/contracts/node_state.ts";
import { findOutage, type Outage, type OutageTable } from "../../../core/contracts/outage.ts";
import { decode } from "../../../core/lib/bytes.ts";
import { Failure, FailureKind, type Reply } from "../../../core/pipeline/reply.ts";
import { messageOf } from "../../../core/system/logger.ts";

/**
 * Where only writes fail, reads still work. After OOM that is also true of writes that need no memory, such as DEL, so
 * requests are still sent.
 */
const outages: OutageTable = [
  ["LOADING ", Kinds.All],
  ["BUSY ", Kinds.All],
  ["MASTERDOWN ", Kinds.All],
  ["CLUSTERDOWN ", Kinds.All],
  ["READONLY ", Kinds.Writes],
  ["OOM ", Kinds.Writes],
  ["MISCONF ", Kinds.Writes],
  ["NOREPLICAS ", Kinds.Writes],
  // The server refuses this node, not the client.
  ["NOAUTH ", Kinds.All],
  ["DENIED ", Kinds.All],
  ["ERR max number of clients", Kinds.All],
];

const inCluster =
  "the server is in cluster mode, and has only a part of the keys; use a server with cluster-enabled no";
/** Cluster redirections. Clients would follow them and bypass this node. */
const redirections: OutageTable = [["MOVED ", Kinds.All], ["ASK ", Kinds.All]];
const redirected: Outage = {
  kinds: Kinds.All,
  failure: new Failure(FailureKind.Unavailable, "Storage", `Datastore refused: ${inCluster}`, undefined, false),
};

/** Returns the outage that a server's error reply indicates, or undefined for an ordinary error. */
export function readOutage(error: Reply): Outage | undefined {
  const text = error.start + 1;
  return findOutage(error, text, redirections) === undefined ? findOutage(error, text, outages) : redirected;
}

/** The line of the server itself in the reply to CLUSTER NODES, and its end if it has all slots. */
const OWN_LINE = /^\S+ \S+ myself,(master.* 0-16383\b)?/m;

/** Why a node can't use the server, by its reply to CLUSTER NODES; undefined if it can. */
export function readClusterMode({ bytes, start, end }: Reply): string | undefined {
  const own = OWN_LINE.exec(decode(bytes, start, end));
  return own === null || own[1] !== undefined ? undefined : inCluster;
}

/**
 * The code of an error of this node after which clients retry (`Failure.canRetry`). Their libraries look at the code
 * alone: go-redis, redis-py and Celery retry after this one.
 */
export const RETRY_CODE = "LOADING";

/** The text of an error reply. */
export function errorText(failure: Failure): string {
  if (failure.kind === FailureKind.Keys) return `CROSSSLOT ${failure}`;
  if (!failure.canRetry) return `ERR ${failure}`;
  return failure.kind === FailureKind.Unavailable ? failure.text : `${RETRY_CODE} ${failure}`;
}

/** The error reply to a request that has failed because of this node. */
export function internalError(error: unknown): string {
  return `ERR internal error: ${messageOf(error)}`;
}
