/** Requests that this node answers itself: errors, `version`, `quit`. */
import { type ByteWriter, decode } from "../../core/lib/bytes.ts";
import { healthFailure, type NodeView } from "../../core/frontend/node_view.ts";
import { isPassword } from "../../core/lib/password.ts";
import { After } from "../../core/frontend/protocol.ts";
import type { Request } from "../../core/pipeline/request.ts";
import { actsOnServer, httpRequest, type MemcachedCommand, Quiet } from "./commands.ts";
import { errorText } from "./failures.ts";
import { PROTECTED_MODE } from "../../core/contracts/users.ts";
import type { ClientView } from "../../core/contracts/client_view.ts";

/** The memcached version that the node reports. Clients use it to decide which features to enable. */
const MEMCACHED_VERSION = "1.6.18";

/** Writes the reply to a request that isn't sent to a datastore (`Protocol.answer`). */
export function answer(request: Request, node: NodeView, out: ByteWriter): After {
  const command = request.command as MemcachedCommand;
  if (command === httpRequest) return After.Drop;
  if (command.fixedReply !== undefined) {
    if (request.quiet !== Quiet.Everything) writeLine(out, command.fixedReply);
    return After.Continue;
  }
  switch (command.name) {
    case "quit":
      return After.Close;
    case "probe":
    case "version": {
      // mcrouter and others use it as a health check.
      const failure = healthFailure(request, node);
      const healthy = command.name === "probe" ? "NOT_FOUND" : `VERSION ${versionOf(node)}`;
      writeLine(out, failure === undefined ? healthy : errorText(failure));
      return After.Continue;
    }
    default:
      writeLine(out, actsOnServer(command.name));
      return After.Continue;
  }
}

/**
 * Handles a request of an unauthenticated client. As with memcached, the client logs in with a `set` of any key, whose
 * value is `user password`. Any user is accepted.
 */
export function logIn(request: Request, client: ClientView, node: NodeView, out: ByteWriter): After {
  const { session } = client;
  const { name } = request.command;
  if (request.command === httpRequest) return After.Drop;
  if (name === "quit") return After.Close;
  if (name === "mn") writeLine(out, "MN");
  else if (node.auth.deniesAnonymous?.(client)) writeLine(out, `CLIENT_ERROR unauthenticated in ${PROTECTED_MODE}`);
  else if (name !== "set") writeLine(out, "CLIENT_ERROR unauthenticated");
  else {
    const given = decode(request.arg(request.argCount - 1)).split(" ")[1] ?? "";
    session.authenticated = isPassword(node.auth.password ?? "", given);
    writeLine(out, session.authenticated ? "STORED" : "CLIENT_ERROR authentication failure");
  }
  return After.Continue;
}

/** Starts with memcached's version, which clients parse. */
export function versionOf(node: NodeView): string {
  return `${MEMCACHED_VERSION}-dynomite-${node.version}`;
}

export function writeLine(out: ByteWriter, text: string): void {
  out.text(text);
  out.ascii("\r\n");
}
