/** SLOWLOG GET, LEN and RESET. The handlers cover this node, for transactions. */
import type { ClientView } from "../../../core/contracts/client_view.ts";
import { type Query, waitFor } from "../../../core/contracts/query.ts";
import type { NodeView } from "../../../core/frontend/node_view.ts";
import { decode } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import type { MergedSlowLog } from "../../../core/reports/insight.ts";
import type { SlowEntry } from "../../../core/stats/slow_log.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { buildRequest } from "../wire/build_request.ts";
import { RespWriter } from "../wire/encode.ts";
import { isInteger } from "../wire/integers.ts";
import { Problem } from "../wire/problem.ts";
import { type Call, extentFor, type Handler } from "./call.ts";

const ENTRIES_DEFAULT = 10;

/** The number of entries that SLOWLOG GET asks for. */
function countOf(request: Request): number | Problem {
  if (request.argCount > 3) return new Problem("wrong number of arguments for 'slowlog|get' command");
  if (request.argCount < 3) return ENTRIES_DEFAULT;
  const count = decode(request.arg(2));
  if (!isInteger(count) || Number(count) < -1) return new Problem("count should be greater than or equal to -1");
  return count === "-1" ? Infinity : Number(count);
}

function get({ request, node, out }: Call): void {
  const count = countOf(request);
  if (count instanceof Problem) out.error(`ERR ${count.text}`);
  else writeEntries(node.metrics.slowLog.newest(count), out);
}

function writeEntries(entries: readonly SlowEntry[], out: RespWriter): void {
  out.array(entries.length);
  for (const { id, time, durationUs, args, client, clientName } of entries) {
    out.array(6);
    out.integer(id);
    out.integer(Math.floor(time / 1000));
    out.integer(durationUs);
    out.array(args.length);
    for (const arg of args) out.bulk(arg);
    out.bulkText(client);
    out.bulkText(clientName);
  }
}

export const slowLogHandlers: Readonly<Record<string, Handler>> = {
  "slowlog|get": get,
  "slowlog|len": ({ node, out }) => out.integer(node.metrics.slowLog.length),
  "slowlog|reset": ({ node, out }) => {
    node.metrics.slowLog.reset();
    out.status("OK");
  },
};

/** Builds the query for the logs of all nodes. Returns undefined for an invalid request. */
export function askSlowLogs(
  request: Request,
  client: ClientView,
  node: NodeView,
  table: CommandTable,
): Query | undefined {
  const { command: { name }, replyFormat } = request;
  const count = name === "slowlog|get" ? countOf(request) : 0;
  if (count instanceof Problem || node.datacenterView === undefined) return undefined;
  let log: MergedSlowLog;
  const read = node.datacenterView.readSlowLog(extentFor(client, node), count, name === "slowlog|reset");
  return {
    parts: [waitFor(read.then((merged) => void (log = merged)), buildRequest(table.unknown))],
    answer(_, bytes) {
      const out = new RespWriter(bytes, replyFormat);
      if (name === "slowlog|get") writeEntries(log.entries, out);
      else if (name === "slowlog|len") out.integer(log.length);
      else out.status("OK");
    },
  };
}
