/**
 * WAIT, WAITAOF and SAVE. The coordinator does the waiting (copies_wait.ts, sync_wait.ts). The handlers answer invalid
 * requests, and those that can't wait, as in a transaction.
 */
import type { NodeView } from "../../../core/frontend/node_view.ts";
import type { SyncRequest } from "../../../core/frontend/protocol.ts";
import { encode } from "../../../core/lib/bytes.ts";
import { majority } from "../../../core/pipeline/consistency.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { NO_FILE } from "../handlers/config.ts";
import { parseWait, parseWaitAof, type Wait } from "../handlers/wait_arguments.ts";
import type { Handler } from "./call.ts";

/** Returns undefined unless the request is a valid WAIT. */
export function readWait(request: Request): Wait | undefined {
  const wait = request.command.name === "wait" ? parseWait(request) : undefined;
  return typeof wait === "object" ? wait : undefined;
}

/** Returns undefined unless the request is a valid WAITAOF or SAVE. */
export function readSync(request: Request, node: NodeView): SyncRequest | undefined {
  const sync = request.command.name === "wait" ? undefined : parseSync(request, node);
  return typeof sync === "object" ? sync : undefined;
}

function parseSync(request: Request, { dataStore }: NodeView): SyncRequest | string {
  const { name } = request.command;
  if (dataStore.sync === undefined) {
    return `ERR ${name.toUpperCase()}: this command needs the embedded engine; a server persists its data by itself`;
  }
  if (name === "save") {
    return dataStore.isVolatile ? NO_FILE : { copies: 0, timeoutMs: 0, isSave: true, replyFor: saved };
  }
  const wait = parseWaitAof(request, !dataStore.isVolatile);
  return typeof wait === "string" ? wait : { ...wait, isSave: false, replyFor: synced };
}

function saved(copies: number, all: number): Reply {
  if (copies >= majority(all)) return Reply.of(encode("+OK\r\n"));
  const error = `-ERR SAVE: ${copies} of ${all} replicas have fsynced their data, expected at least ${
    majority(all)
  }\r\n`;
  return Reply.of(encode(error), ReplyKind.Error);
}

function synced(copies: number): Reply {
  return Reply.of(encode(`*2\r\n:${Math.min(1, copies)}\r\n:${Math.max(0, copies - 1)}\r\n`));
}

const withoutSync: Handler = ({ request, node, out }) => {
  const sync = parseSync(request, node);
  if (typeof sync === "string") out.error(sync);
  else out.out.copy(sync.replyFor(0, 1).bytes);
};

export const waitHandlers: Readonly<Record<string, Handler>> = {
  // Without a replication log, the consistency level decides how many replicas acknowledge a write.
  wait({ request, out }) {
    const wait = parseWait(request);
    if (typeof wait === "string") out.error(wait);
    else out.integer(0);
  },
  waitaof: withoutSync,
  save: withoutSync,
};
