/** CLIENT and MONITOR: the open connections. */
import type { Query } from "../../../core/contracts/query.ts";
import { After } from "../../../core/frontend/protocol.ts";
import { Unblock } from "../../../core/pipeline/blocked_request.ts";
import { ReplyKind } from "../../../core/pipeline/reply.ts";
import { Scope } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { type RedisSession, Replies } from "../session/session.ts";
import { buildRequest } from "../wire/build_request.ts";
import { RespWriter } from "../wire/encode.ts";
import { isInteger } from "../wire/integers.ts";
import { Problem } from "../wire/problem.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { type Call, extentFor, type Handler } from "./call.ts";
import { clientsOf, describeClient, readFilter, textOf } from "./client_list.ts";
import { trackingHandlers } from "./client_tracking.ts";

/** True for printable characters without a space, because names are shown in the lines of CLIENT LIST. */
export function isClientName(name: string): boolean {
  return /^[!-~]*$/.test(name);
}

export const INVALID_NAME = "ERR Client names cannot contain spaces, newlines or special characters.";

function list(call: Call): void {
  const { args, client, node, out } = call;
  const filter = readFilter(args, 2, false, node);
  if (filter instanceof Problem) return out.error(filter.text);
  const found = clientsOf(call).filter((line) => filter.matches(line, client));
  out.verbatim(found.map((line) => `${textOf(line)}\n`).join(""));
}

/** `CLIENT KILL address`, or `CLIENT KILL filter value ...`, which returns the number of closed connections. */
function kill(call: Call): After | void {
  const { args, client: self, node, out } = call;
  const isAddress = args.length === 3;
  const filter = isAddress ? readFilter(["addr", args[2]!], 0, false, node) : readFilter(args, 2, true, node);
  if (filter instanceof Problem) return out.error(filter.text);
  const victims = clientsOf(call).filter((line) => filter.matches(line, self)).map(({ client }) => client);
  if (isAddress && victims.length === 0) return out.error("ERR No such client");
  for (const client of victims) if (client !== self) client.close();
  if (isAddress) out.status("OK");
  else out.integer(victims.length);
  return victims.includes(self) ? After.Close : After.Continue;
}

/** `CLIENT PAUSE ms [WRITE | ALL]` */
function pause({ args, node, out }: Call): void {
  const mode = args[3]?.toLowerCase() ?? "all";
  if (args.length > 4) {
    return out.error(`ERR unknown subcommand or wrong number of arguments for '${args[1]}'. Try CLIENT HELP.`);
  }
  if (mode !== "all" && mode !== "write") return out.error("ERR CLIENT PAUSE mode must be WRITE or ALL");
  if (!isInteger(args[2]!)) return out.error("ERR timeout is not an integer or out of range");
  if (args[2]!.startsWith("-")) return out.error("ERR timeout is negative");
  node.gate.pause(Number(args[2]), mode === "write");
  out.status("OK");
}

function setInfo({ args, session, out }: Call): void {
  const [option, value] = [args[2]!.toLowerCase(), args[3]!];
  if (!isClientName(value)) return out.error(`ERR ${option} cannot contain spaces, newlines or special characters.`);
  if (option === "lib-name") session.library = value;
  else if (option === "lib-ver") session.libraryVersion = value;
  else return out.error(`ERR Unrecognized option '${args[2]}'`);
  out.status("OK");
}

/** A handler for a subcommand with the argument ON or OFF. */
function toggle(store: (session: RedisSession, on: boolean) => void): Handler {
  return ({ args, session, out }) => {
    const value = args[2]!.toLowerCase();
    if (value !== "on" && value !== "off") return out.error("ERR syntax error");
    store(session, value === "on");
    out.status("OK");
  };
}

/**
 * Asks if the datastore has CLIENT NO-TOUCH, which came with Redis 7.2. The session changes before the answer, which
 * makes the client's next requests wait for the answer.
 */
export function askNoTouch(args: readonly string[], session: RedisSession, table: CommandTable): Query | undefined {
  const mode = args[2]!.toLowerCase();
  if (mode !== "on" && mode !== "off") return undefined;
  session.noTouch = mode === "on";
  return {
    parts: [{ request: buildRequest(table.info, "COMMAND", "INFO", "client|no-touch"), isLocal: true }],
    answer([reply], out) {
      const writer = new RespWriter(out, session.replyFormat);
      const isKnown = reply!.kind !== ReplyKind.Error && !new ReplyCursor().begin(reply!).next().isNull;
      if (isKnown) return writer.status("OK");
      session.noTouch = false;
      writer.error(`ERR unknown subcommand '${args[1]}'. Try CLIENT HELP.`);
    },
  };
}

/** The last word of a CLIENT UNBLOCK that another process relays: the id identifies a client, not a request. */
export const FOR_CLIENT = "client";

/** Parses the reason of CLIENT UNBLOCK. Other nodes can also send DISCONNECTED. */
function reasonOf(mode: string | undefined): Unblock {
  if (mode === "disconnected") return Unblock.Disconnected;
  return mode === "error" ? Unblock.Error : Unblock.Timeout;
}

export const clientHandlers: Readonly<Record<string, Handler>> = {
  "client|list": list,
  "client|kill": kill,
  "client|setinfo": setInfo,
  "client|info": (call) => call.out.verbatim(`${textOf(describeClient(call.client, call))}\n`),
  // Valkey's clients announce that they can follow redirects. A node sends none.
  "client|capa": ({ out }) => out.status("OK"),
  "client|id": ({ client, out }) => out.integer(client.id),
  "client|getname": ({ session, out }) => session.name === "" ? out.nil() : out.bulkText(session.name),
  "client|setname": ({ args, session, out }) => {
    if (!isClientName(args[2]!)) return out.error(INVALID_NAME);
    session.name = args[2]!;
    out.status("OK");
  },
  "client|no-evict": toggle((session, on) => session.noEvict = on),
  "client|no-touch": toggle((session, on) => session.noTouch = on),
  ...trackingHandlers,
  "client|pause": pause,
  "client|unpause": ({ node, out }) => {
    node.gate.endPause();
    out.status("OK");
  },
  monitor: ({ client, node, out }) => {
    node.gate.addMonitor(client, extentFor(client, node));
    out.status("OK");
  },
  "client|unblock": ({ args, request, client, node, out }) => {
    const mode = args[3]?.toLowerCase();
    const isRelayed = request.scope === Scope.Node && args[4] === FOR_CLIENT;
    if (request.scope === Scope.Node && !isRelayed) {
      client.replies.unblock(reasonOf(mode), Number(args[2]));
      return out.integer(1);
    }
    if ((args.length > 4 && !isRelayed) || (mode !== undefined && mode !== "timeout" && mode !== "error")) {
      return out.error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
    }
    if (!isInteger(args[2]!)) return out.error("ERR value is not an integer or out of range");
    const blocked = [...node.clients.list()].find(({ id, replies }) => replies.isBlocked && id === Number(args[2]));
    blocked?.replies.unblock(reasonOf(mode));
    out.integer(blocked === undefined ? 0 : 1);
  },
  "client|reply": ({ args, request, session, out }) => {
    const mode = args[2]!.toLowerCase();
    if (mode === "on") {
      session.replies = Replies.All;
      request.quiet = 0;
      out.status("OK");
    } else if (mode === "off") session.replies = Replies.None;
    else if (mode !== "skip") out.error("ERR syntax error");
    else if (session.replies === Replies.All) session.replies = Replies.SkipNext;
  },
};
