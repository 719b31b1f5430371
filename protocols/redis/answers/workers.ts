/**
 * The commands that concern several processes: those about a node, if its machine has several workers, and those that
 * list or end the connections of a datacenter. The client's process answers for itself, sends the command to the others,
 * and merges the replies. A process that is down has nothing to add.
 */
import type { ClientView } from "../../../core/contracts/client_view.ts";
import { ByteWriter } from "../../../core/lib/bytes.ts";
import type { NodeView, WorkersView } from "../../../core/frontend/node_view.ts";
import { After } from "../../../core/frontend/protocol.ts";
import { type Query, waitFor } from "../../../core/contracts/query.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { buildRequest } from "../wire/build_request.ts";
import { ReplyFormat, RespWriter } from "../wire/encode.ts";
import { integerOf, ReplyCursor } from "../wire/reply_cursor.ts";
import { isError } from "../wire/reply_parser.ts";
import { aclHandlers } from "./acl.ts";
import { readAclLog, writeAclLog } from "./acl_log.ts";
import { Call, extentFor, type Handler } from "./call.ts";
import { clientHandlers, FOR_CLIENT } from "./client.ts";
import { NO_SUCH_CLIENT } from "./client_tracking.ts";
import { askSettings, configHandlers } from "./config.ts";
import { askInfo, info } from "./info.ts";
import { mergeInfoTexts } from "./merged_info.ts";
import { pauseCommands } from "./pause.ts";
import { buildRedirected } from "./redirects.ts";
import { askSlowLogs, slowLogHandlers } from "./slow_log.ts";

/** Merges the workers' replies into one. The first reply is this worker's. `args` are the command's arguments. */
type Merge = (replies: readonly Reply[], out: RespWriter, args: readonly string[]) => void;

const textOf = (reply: Reply) => new ReplyCursor().begin(reply).text;
const isGood = ({ kind }: Reply) => kind !== ReplyKind.Error;

/** Returns the first successful reply, or else this worker's error. */
const anyGood: Merge = (replies, { out }) => {
  const { bytes, start, end } = replies.find(isGood) ?? replies[0]!;
  out.copy(bytes, start, end);
};
/** An invalid command gets the same error from each worker. */
const unlessInvalid = (merge: Merge): Merge => (replies, out, args) =>
  isGood(replies[0]!) ? merge(replies.filter(isGood), out, args) : anyGood([replies[0]!], out, args);
const sum = unlessInvalid((replies, out) => out.integer(replies.reduce((total, reply) => total + integerOf(reply), 0)));

const newestRefusals = unlessInvalid((replies, out, args) => {
  if (args[2]?.toLowerCase() === "reset") return anyGood(replies, out, args);
  writeAclLog(replies.flatMap(readAclLog).sort((a, b) => b.at - a.at), 0, args[2], out);
});

const merges: Readonly<Record<string, Merge>> = {
  "acl|log": newestRefusals,
  "client|list": unlessInvalid((replies, out) => out.verbatim(replies.map(textOf).join(""))),
  "client|kill": (replies, out, args) => (args.length === 3 ? anyGood : sum)(replies, out, args),
  "client|unblock": sum,
  "config|resetstat": anyGood,
  info: unlessInvalid((replies, out) => out.verbatim(mergeInfoTexts(replies.map(textOf)))),
};

const datacenterCommands = new Set(["client|list", "client|kill", "client|unblock"]);

/**
 * True for commands that can't be part of a transaction, because it runs on a single worker. INFO and ACL LOG are
 * allowed, and then cover only that worker.
 */
export function needsAllWorkers(name: string): boolean {
  return name in merges && name !== "info" && name !== "acl|log" || name === "config|set" || name === "monitor" ||
    name in slowLogHandlers || pauseCommands.has(name);
}

const handlers: Readonly<Record<string, Handler>> = {
  ...aclHandlers,
  ...clientHandlers,
  ...configHandlers,
  info,
};

/** Tracking begins at once, so that it covers the next request. It is undone if the redirect target doesn't exist. */
function askForRedirect(
  request: Request,
  client: ClientView,
  node: NodeView,
  workers: WorkersView,
  table: CommandTable,
): Query {
  const written = new ByteWriter();
  handlers["client|tracking"]!(new Call(request, client, node, table, new RespWriter(written, ReplyFormat.Resp2)));
  const id = isError(written.bytes, 0) ? 0 : node.tracking.find(client)?.options.redirect ?? 0;
  const via = workers.holderOf(id);
  return {
    parts: via === undefined ? [] : [{ request: buildRedirected(id, [], table), isLocal: true, via }],
    answer([found], out) {
      if (found === undefined || (isGood(found) && integerOf(found) === 1)) {
        return out.copy(written.bytes, 0, written.length);
      }
      node.tracking.end(client);
      node.gate.update();
      new RespWriter(out, ReplyFormat.Resp2).error(NO_SUCH_CLIENT);
    },
  };
}

/** The reply waits for the other nodes, so that the client misses no later request. */
function askToMonitor(client: ClientView, node: NodeView, table: CommandTable): Query | undefined {
  if (node.datacenterView === undefined) return undefined;
  node.gate.addMonitor(client, extentFor(client, node));
  return {
    parts: [waitFor(node.datacenterView.startMonitoring(), buildRequest(table.unknown))],
    answer: (_, out) => new RespWriter(out, ReplyFormat.Resp2).status("OK"),
  };
}

/** Builds the query that runs a command in other processes too. Returns undefined if it concerns only this one. */
export function askOthers(
  request: Request,
  client: ClientView,
  node: NodeView,
  table: CommandTable,
): Query | undefined {
  const { name } = request.command;
  const { workers } = node;
  if (name === "monitor") return askToMonitor(client, node, table);
  if (name in slowLogHandlers) return askSlowLogs(request, client, node, table);
  const isForDatacenter = datacenterCommands.has(name) && extentFor(client, node) === "datacenter";
  const machines = isForDatacenter ? node.ring.otherMachines?.() ?? [] : [];
  if (workers === undefined && machines.length === 0) return undefined;
  if (name === "client|tracking") return askForRedirect(request, client, node, workers!, table);
  const merge = merges[name];
  if (merge === undefined) return undefined;
  const written = new ByteWriter();
  const call = new Call(request, client, node, table, new RespWriter(written, ReplyFormat.Resp2));
  const { args } = call;
  const settings = name.startsWith("config|") ? askSettings(args, ReplyFormat.Resp2, node, table) : undefined;
  const own = name === "info" ? askInfo(args, ReplyFormat.Resp2, call) : settings;
  const after = own === undefined ? handlers[name]!(call) : undefined;
  const ownParts = own?.parts ?? [];
  const ownReply = (replies: readonly Reply[]) => {
    own?.answer(replies.slice(0, ownParts.length), written);
    const kind = isError(written.bytes, 0) ? ReplyKind.Error : ReplyKind.Value;
    return Reply.of(written, kind);
  };
  const words = Array.from({ length: request.argCount }, (_, index) => request.arg(index));
  const relayed = name === "client|unblock"
    ? buildRequest(request.command, ...words.slice(0, 3), words[3] ?? "timeout", FOR_CLIENT)
    : buildRequest(request.command, ...words);
  // Only CLIENT KILL with an address can fail here and still succeed elsewhere.
  const isInvalid = own === undefined && name !== "client|kill" && isError(written.bytes, 0);
  const others = isInvalid ? [] : [...workers?.others ?? [], ...machines];
  return {
    parts: [...ownParts, ...others.map((via) => ({ request: relayed, isLocal: true, via }))],
    answer(replies, out) {
      const all = [ownReply(replies), ...replies.slice(ownParts.length)];
      merge(all, new RespWriter(out, client.session.replyFormat), args);
      if (after === After.Close) client.drain?.();
    },
  };
}
