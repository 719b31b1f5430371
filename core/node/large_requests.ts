/** Gets the nodes ready for a client's large write, before it is submitted (replication/messages/staged_values.ts). */
import type { Coordinator } from "../coordinator/coordinator.ts";
import { LARGE_BYTES } from "../lib/large_buffers.ts";
import type { Request } from "../pipeline/request.ts";
import type { Session } from "../pipeline/session.ts";
import type { Replication } from "../replication/replication.ts";
import type { Partitioner } from "../ring/partitioner.ts";

/** `SET key value`. */
const PLAIN_ARGS = 3;

export interface LargeRequestsNode {
  readonly coordinator: Pick<Coordinator, "cluster" | "homes">;
  readonly partitioner: Pick<Partitioner, "tokenOf">;
  readonly logs: Pick<Replication, "stage">;
}

/** The request is borrowed until this resolves. The result is to be called when the request has its reply. */
export function prepareLarge(node: LargeRequestsNode, request: Request, session: Session): Promise<() => void> {
  const { topology, logs } = node.coordinator.cluster;
  const { bytes, keyArg, database } = request;
  const token = node.partitioner.tokenOf(bytes, request.argStart(keyArg), request.argEnd(keyArg), database);
  const { id, local, remote, learners = [] } = topology.replicaSetOf(token);
  const home = node.coordinator.homes?.routeOfKeys(request);
  const replicas = home === undefined
    ? [...local, ...learners].map((index) => topology.nodes[index]!)
    : remote.flat().map((index) => topology.nodes[index]!).filter(({ datacenter }) => datacenter === home);
  // A transaction queues its commands. Its writes, those of a script, and those with options are rewritten.
  const isWrapped = session.localOnly || request.command.scripts !== undefined;
  const extra = { coordinator: isWrapped ? 1 : 0, primary: isWrapped ? 2 : request.argCount > PLAIN_ARGS ? 1 : 0 };
  const script = request.command.scripts === "run" ? request.command.name : undefined;
  const stage = (value: Uint8Array) => node.logs.stage(value, logs[id], replicas, extra, script, home);
  const staged = Promise.all(valuesOf(request).map(stage));
  return staged.then((releases) => () => releases.forEach((release) => release()));
}

/** Returns the large arguments, because effects may rewrite the rest. If they are the smaller part, the whole request. */
function valuesOf(request: Request): Uint8Array[] {
  const { bytes, start, end, argCount } = request;
  const values: Uint8Array[] = [];
  for (let arg = 0; arg < argCount; arg++) {
    if (request.argEnd(arg) - request.argStart(arg) >= LARGE_BYTES) values.push(request.arg(arg));
  }
  return 2 * values.reduce((sum, { length }) => sum + length, 0) > end - start ? values : [bytes.subarray(start, end)];
}
