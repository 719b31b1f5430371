/**
 * Implements WAITAOF and SAVE. Each node of the datacenter first catches up with the writes that this node has
 * acknowledged, and then gets the request, which makes it fsync its data file. A rack counts as one copy when all of
 * its nodes have done so, because the client may have written to any of them.
 */
import type { SyncRequest } from "../frontend/protocol.ts";
import { SendFlags } from "../contracts/replica.ts";
import { Consistency } from "../pipeline/consistency.ts";
import { Failure, FailureKind, type Reply, ReplyKind } from "../pipeline/reply.ts";
import { type Request, Scope } from "../pipeline/request.ts";
import type { Client } from "../frontend/request_sink.ts";
import type { NodeView } from "../frontend/node_view.ts";
import type { ClusterView } from "./cluster_view.ts";
import type { LogRouter } from "./log_router.ts";

/** The pause before the racks are tried again. */
const RETRY_MS = 100;
/** The longest delay of a timer. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1;

const notSynced = new Failure(FailureKind.Storage, "Storage", "the data file could not be fsynced");

export interface SyncParts {
  readonly node: Pick<NodeView, "clock" | "dataStore">;
  readonly router: LogRouter | undefined;
  /** Returns the current view. */
  cluster(): ClusterView;
}

/** Replies to the request, which is borrowed, when enough replicas have fsynced. */
export function waitForSync(request: Request, wanted: SyncRequest, { replies }: Client, parts: SyncParts): void {
  const { clock, dataStore } = parts.node;
  const number = replies.push(request.quiet);
  if (request.scope !== Scope.Ring) {
    return void dataStore.sync!(wanted.isSave).then((isSynced) =>
      isSynced ? replies.onReply(number, wanted.replyFor(1, 1)) : replies.onFailure(number, notSynced)
    );
  }
  const kept = request.copy();
  let [copies, all, isDone] = [0, 1, false];
  const finish = () => {
    if (isDone) return;
    isDone = true;
    cancelTimeout?.();
    replies.onReply(number, wanted.replyFor(copies, all));
  };
  const cancelTimeout = wanted.timeoutMs > 0
    ? clock.after(Math.min(wanted.timeoutMs, TIMEOUT_MS_MAX), finish)
    : undefined;
  // The results count only for one view, because keys move when the ring changes.
  let view: ClusterView | undefined;
  const synced = new Set<number>();
  const tryAll = async () => {
    if (isDone || replies.closed) return cancelTimeout?.();
    if (view !== parts.cluster()) synced.clear();
    const cluster = view = parts.cluster();
    const groups = copiesOf(cluster);
    all = groups.length;
    await Promise.all(
      groups.flat().filter((node) => !synced.has(node)).map(async (node) => {
        if (await syncNode(node, kept, wanted, cluster, parts)) synced.add(node);
        copies = groups.filter((nodes) => nodes.every((node) => synced.has(node))).length;
        if (wanted.copies > 0 && copies >= wanted.copies) finish();
      }),
    );
    if (wanted.copies === 0) finish();
    else if (!isDone) clock.after(RETRY_MS, tryAll);
  };
  void tryAll();
}

/**
 * The nodes of each copy. Without logs, it isn't known which rack has a write, so all of them together count as one.
 */
function copiesOf({ everywhere, rackNodes, logs }: ClusterView): readonly (readonly number[])[] {
  const racks = everywhere.local.map((rack) => rackNodes[rack]!);
  return logs.length > 0 || racks.length === 0 ? racks : [racks.flat()];
}

async function syncNode(
  index: number,
  request: Request,
  { isSave }: SyncRequest,
  { logs, replicas }: ClusterView,
  { node, router }: SyncParts,
): Promise<boolean> {
  if (!replicas[index]!.up) return false;
  if (logs.length > 0) {
    const failure = await new Promise((resolve) => router!.awaitLatestWrites([index], Consistency.One, resolve));
    if (failure !== undefined) return false;
  }
  if (index === 0) return await node.dataStore.sync!(isSave);
  return await new Promise((resolve) => {
    const onReply = (_: number, { kind }: Reply) => {
      resolve(kind !== ReplyKind.Error);
      return true;
    };
    replicas[index]!.send(request, { onReply, onFailure: () => resolve(false) }, 0, SendFlags.None);
  });
}
