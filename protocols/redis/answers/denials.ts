/** Error replies and ACL LOG entries for requests and scripts that the client's user may not run. */
import type { ClientView } from "../../../core/contracts/client_view.ts";
import type { NodeView } from "../../../core/frontend/node_view.ts";
import { decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { Reply } from "../../../core/pipeline/reply.ts";
import { Request } from "../../../core/pipeline/request.ts";
import type { LogEntry } from "../acl/log.ts";
import { patternText, refusalText, takeMarker } from "../acl/script_denials.ts";
import type { Denial } from "../acl/user.ts";
import { usersOf } from "../acl/users.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { endTransaction, type RedisSession } from "../session/session.ts";
import type { RespWriter } from "../wire/encode.ts";
import { type Caller, describeClient, textOf } from "./client_list.ts";

/** Adds an entry to ACL LOG. */
export function note(
  reason: LogEntry["reason"],
  object: string,
  username: string,
  caller: Caller,
  context?: LogEntry["context"],
): void {
  const { client, node } = caller;
  const { transaction } = client.session as RedisSession;
  usersOf(node).log.note({
    reason,
    context: context ?? (transaction === undefined ? "toplevel" : "multi"),
    object,
    username,
    client: textOf(describeClient(client, caller)),
    at: node.clock.now(),
  });
}

/** Refuses a request that the client's user may not send. */
export function deny(request: Request, client: ClientView, node: NodeView, table: CommandTable, out: RespWriter): void {
  const { user } = client.session as RedisSession;
  table.resolve(request);
  const { name } = request.command;
  // The user's permissions may have changed since the request was read.
  const { reason, object }: Denial = user.check(request) ?? { reason: "command", object: name };
  if (reason === "pattern") {
    const { transaction } = client.session as RedisSession;
    if (transaction === undefined) return out.error(patternError(object));
    transaction.refuse(request.command, patternError(object));
    return out.status("QUEUED");
  }
  note(reason, object, user.name, { request, client, node });
  if (name === "exec") endTransaction(client);
  const prefix = name === "exec" ? "EXECABORT Transaction discarded because of: " : "";
  out.errorParts(`${prefix}NOPERM `, encodeLatin1(refusalText({ reason, object }, user.name, table.dialect)));
}

function patternError(option: string): string {
  return `ERR ${patternText(option)}`;
}

const whatIsDenied: Readonly<Record<Denial["reason"], string>> = {
  pattern: "",
  command: "no permission to execute the command or subcommand",
  key: "no permission to touch the specified keys",
  channel: "no permission to access one of the channels used as arguments",
};

/** The reply to a command in a transaction that its user may no longer send, or undefined. */
export function denyQueued(request: Request, client: ClientView, node: NodeView): string | undefined {
  const { user } = client.session as RedisSession;
  const denial = user.check(request);
  if (denial === undefined) return undefined;
  if (denial.reason === "pattern") return patternError(denial.object);
  note(denial.reason, denial.object, user.name, { request, client, node }, "multi");
  return "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. " +
    `This command is no longer allowed for the following reason: ${whatIsDenied[denial.reason]}`;
}

/** Rewrites the error of a restricted user's script for the client. Adds an ACL LOG entry if a command was denied. */
export function explainScriptError(error: Reply, client: ClientView, node: NodeView, table: CommandTable): Reply {
  const { scriptPermissions } = usersOf(node);
  const { user } = client.session as RedisSession;
  const text = takeMarker(
    decodeLatin1(error.bytes, error.start, error.end),
    (reason, object) => note(reason, object, user.name, { request: new Request(table.unknown), client, node }, "lua"),
  );
  return Reply.of(encodeLatin1(scriptPermissions.explain(text)), error.kind);
}
