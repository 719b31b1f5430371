/** Commands about the client's connection: HELLO, AUTH, SELECT, PING, QUIT, RESET and others. */
import { PROTECTED_MODE } from "../../../core/contracts/users.ts";
import { After } from "../../../core/frontend/protocol.ts";
import { NO_BYTES } from "../../../core/lib/bytes.ts";
import { consistencyNames, parseConsistency } from "../../../core/pipeline/consistency.ts";
import { Scope } from "../../../core/pipeline/request.ts";
import { usersOf } from "../acl/users.ts";
import { CONNECTION_CONSISTENCY } from "../commands/rows.ts";
import { endTransaction } from "../session/session.ts";
import { legacyPeersError, outOfRange } from "../wire/databases.ts";
import { isResp3, ReplyFormat } from "../wire/encode.ts";
import { isInteger } from "../wire/integers.ts";
import { logIn } from "./acl.ts";
import type { Call, Handler } from "./call.ts";
import { INVALID_NAME, isClientName } from "./client.ts";
import { masterOf } from "./cluster.ts";
import { missingDatabase, refuseMode, unknownLevel } from "./refused_modes.ts";
import { modeOf } from "./role.ts";

const INT_MIN = -2147483648;
const INT_MAX = 2147483647;
const notInt = `ERR value is out of range, value must between ${INT_MIN} and ${INT_MAX}`;
const noPassword = "ERR AUTH <password> called without any password configured for the default user. " +
  "Are you sure your configuration is correct?";
const wrongPassword = "WRONGPASS invalid username-password pair or user is disabled.";

/** Handles PING with an argument, or from a RESP2 subscriber. `answer` replies to a plain PING itself. */
function ping({ request, session, out }: Call): void {
  if (request.argCount > 2) return out.error("ERR wrong number of arguments for 'ping' command");
  if (!session.onlyListens) return out.bulk(request.arg(1));
  out.array(2);
  out.bulkText("pong");
  out.bulk(request.argCount === 2 ? request.arg(1) : NO_BYTES);
}

function hello(call: Call): void {
  const { args, client, session, table, out } = call;
  let usesResp3 = isResp3(session.replyFormat);
  let next = 1;
  if (args.length > 1) {
    if (!isInteger(args[1]!)) return out.error("ERR Protocol version is not an integer or out of range");
    if (args[1] !== "2" && args[1] !== "3") return out.error("NOPROTO unsupported protocol version");
    usesResp3 = args[1] === "3";
    next = 2;
  }
  let name: string | undefined;
  let authArg = 0;
  while (next < args.length) {
    const option = args[next]!.toLowerCase();
    const valueCount = args.length - next - 1;
    if (option === "auth" && valueCount >= 2) {
      authArg = next;
      next += 3;
    } else if (option === "setname" && valueCount >= 1) {
      name = args[next + 1]!;
      if (!isClientName(name)) return out.error(INVALID_NAME);
      next += 2;
    } else {
      return out.error(`ERR Syntax error in HELLO option '${args[next]}'`);
    }
  }
  if (authArg > 0 && !logIn(call, authArg + 1, authArg + 2)) return out.error(wrongPassword);
  if (!session.authenticated) {
    if (call.node.auth.deniesAnonymous?.(client)) return out.error(`DENIED ${PROTECTED_MODE}`);
    return out.error(
      "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> " +
        "option can be used to authenticate the client and select the RESP protocol version at the same time",
    );
  }
  out.replyFormat = usesResp3 ? ReplyFormat.Resp3 : ReplyFormat.Resp2;
  session.useFormat(out.replyFormat);
  if (name !== undefined) session.name = name;
  out.map(7);
  out.bulkText("server");
  out.bulkText(table.version.server);
  out.bulkText("version");
  out.bulkText(table.version.version);
  out.bulkText("proto");
  out.integer(usesResp3 ? 3 : 2);
  out.bulkText("id");
  out.integer(client.id);
  out.bulkText("mode");
  out.bulkText(modeOf(call));
  out.bulkText("role");
  out.bulkText(masterOf(call) === undefined ? "master" : "replica");
  out.bulkText("modules");
  out.array(0);
}

function auth(call: Call): void {
  const { request, node, out } = call;
  if (request.argCount > 3) return out.error("ERR syntax error");
  const isDefault = request.argCount === 2;
  if (isDefault && usersOf(node).default.needsNoPassword) return out.error(noPassword);
  if (!logIn(call, isDefault ? undefined : 1, isDefault ? 1 : 2)) return out.error(wrongPassword);
  out.status("OK");
}

function select({ args, request, session, node, out }: Call): After | void {
  if (!isInteger(args[1]!)) return out.error("ERR value is not an integer or out of range");
  const number = Number(args[1]);
  if (number < INT_MIN || number > INT_MAX) return out.error(notInt);
  if (number < 0 || number >= node.options.databases) return out.error(outOfRange);
  // Other nodes name the database in each request.
  if (number > 0 && request.scope !== Scope.Ring) return out.error(outOfRange);
  if (number > 0 && node.ring.hasLegacyPeers) {
    out.error(legacyPeersError);
    // Many clients ignore the error. Their next requests would run in database 0.
    return After.Close;
  }
  session.database = number;
  session.leaveMode(missingDatabase);
  out.status("OK");
}

function consistency({ args, request, session, out }: Call): void {
  const level = parseConsistency(args[1]!);
  if (level === undefined) {
    refuseMode(unknownLevel, request, session);
    return out.error(`ERR Dynomite: consistency level: expected one of ${consistencyNames.join(", ")}, got ${args[1]}`);
  }
  session.readConsistency = session.writeConsistency = level;
  session.leaveMode(unknownLevel);
  out.status("OK");
}

export const connectionHandlers: Readonly<Record<string, Handler>> = {
  ping,
  hello,
  auth,
  select,
  [CONNECTION_CONSISTENCY]: consistency,
  echo: ({ request, out }) => out.bulk(request.arg(1)),
  quit: ({ out }) => {
    out.status("OK");
    return After.Close;
  },
  reset: ({ request, client, session, node, out }) => {
    endTransaction(client);
    node.pubsub.unsubscribeAll(client);
    node.gate.forget(client);
    session.reset(usersOf(node).isOpen && !node.auth.deniesAnonymous?.(client), usersOf(node).default);
    request.quiet = 0;
    out.status("RESET");
  },
};
