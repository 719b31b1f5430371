/** ACL and logins (protocols/redis/acl). */
import type { ClientView } from "../../../core/contracts/client_view.ts";
import { ChangeKind, isEmbedded } from "../../../core/contracts/datastore.ts";
import { labelOf } from "../../../core/contracts/users.ts";
import type { NodeView } from "../../../core/frontend/node_view.ts";
import { After } from "../../../core/frontend/protocol.ts";
import { decode, decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { describeClient } from "../../../core/pipeline/flushes.ts";
import { ChannelKind, Request } from "../../../core/pipeline/request.ts";
import type { LogEntry } from "../acl/log.ts";
import type { Selector } from "../acl/selector.ts";
import { DEFAULT, usersOf } from "../acl/users.ts";
import type { RedisSession } from "../session/session.ts";
import type { RespWriter } from "../wire/encode.ts";
import { isInteger } from "../wire/integers.ts";
import { writeAclLog } from "./acl_log.ts";
import type { Call, Handler } from "./call.ts";
import { note } from "./denials.ts";

const noFile =
  "ERR This Redis instance is not configured to use an ACL file. Set it with the option aclfile of the node.";
const BITS_MAX = 4096;

/** The delay after a failed login, in ms. It doubles with each failure. */
const DELAY_MS = 50;
const DELAY_MS_MAX = 5_000;

/**
 * Logs a client in with the arguments `name` and `password` of a request. `name` is undefined for the default user.
 * Returns false if the login fails; the client's next request is then delayed.
 */
export function logIn(call: Call, name: number | undefined, password: number): boolean {
  const { request, client, session, node } = call;
  const username = name === undefined ? DEFAULT : decodeLatin1(request.arg(name));
  const user = usersOf(node).find(username);
  const isDenied = user?.needsNoPassword && node.auth.deniesAnonymous?.(client);
  if (!isDenied && user?.accepts(decodeLatin1(request.arg(password)))) {
    session.user = user;
    session.failedLogins = 0;
    session.authenticated = true;
    return true;
  }
  note("auth", decodeLatin1(request.arg(0)), username, call);
  node.gate.delay(client, Math.min(DELAY_MS * 2 ** session.failedLogins++, DELAY_MS_MAX));
  node.logger.warn("client {client} failed to log in as {user}", {
    category: "clients",
    client: client.remote,
    user: decode(encodeLatin1(username)),
  });
  return false;
}

/** True until a server's command list is known. Until then, ACL rules may name unknown commands. */
function mayLearn({ node, table }: Call): boolean {
  return !isEmbedded(node.dataStore) && table.generation === 0;
}

function setUser(call: Call): After | void {
  const { request, node, out } = call;
  const [name, ...rules] = Array.from({ length: request.argCount - 2 }, (_, i) => decodeLatin1(request.arg(i + 2)));
  if (/[\0\t-\r ]/.test(name!)) return out.error("ERR Usernames can't contain spaces or null characters");
  if (name === "") return out.error("ERR Usernames can't be empty");
  const users = usersOf(node);
  const former = users.lineOf(name!);
  const problem = users.set(name!, rules, mayLearn(call));
  if (problem !== undefined) return out.errorParts("ERR ", encodeLatin1(problem));
  if (node.auth.passwordRefusal !== undefined && !users.isAdministrator(DEFAULT, "")) {
    users.replace(name!, former);
    return out.error(`ERR can't restrict the default user: ${node.auth.passwordRefusal}`);
  }
  node.settings.users.changed([name!]);
  node.eventLog.record(
    "settings",
    `changed the user ${labelOf([name!])}`,
    describeClient(call.client.remote, call.client.session),
  );
  out.status("OK");
  return closeRefused(call);
}

/** True if the client's user was deleted, or no longer permits its subscriptions or the request that it waits in. */
function isRefused(client: ClientView, node: NodeView): boolean {
  const { user } = client.session as RedisSession;
  if (usersOf(node).find(user.name) !== user) return true;
  if (user.isUnrestricted) return false;
  // The primary that will serve a blocked request doesn't know its user.
  const { blockedRequest } = client.replies;
  if (blockedRequest !== undefined && user.check(blockedRequest) !== undefined) return true;
  return Object.values(ChannelKind).some((kind) =>
    [...node.pubsub.subscriptionsOf(client, kind)].some(({ name }) =>
      !user.maySubscribe(name, kind === ChannelKind.Pattern)
    )
  );
}

/** Disconnects the clients that a change of users has refused. The one that sent it receives its reply first. */
function closeRefused({ client, node }: { readonly client?: ClientView; readonly node: NodeView }): After {
  for (const other of [...node.clients.list()]) if (other !== client && isRefused(other, node)) other.close();
  return client !== undefined && isRefused(client, node) ? After.Close : After.Continue;
}

/** Disconnects the clients that are no longer permitted after the users were replaced. */
export function closeFormerUsers(node: NodeView): void {
  closeRefused({ node });
}

/** Handles a message from another node about users (core/node/settings/users.ts). */
export function receiveUsers(request: Request, client: ClientView, node: NodeView): void {
  if (decodeLatin1(request.arg(1)) === ChangeKind.SaveUsers) return node.settings.users.save();
  node.settings.users.receive(decodeLatin1(request.arg(2)));
  closeRefused({ client, node });
}

function deleteUsers(call: Call): After | void {
  const { request, node, out } = call;
  const users = usersOf(node);
  const names = Array.from({ length: request.argCount - 2 }, (_, i) => decodeLatin1(request.arg(i + 2)));
  if (names.includes(DEFAULT)) return out.error("ERR The 'default' user cannot be removed");
  const deleted = names.filter((name) => users.delete(name));
  if (deleted.length > 0) {
    node.settings.users.changed(deleted);
    node.eventLog.record(
      "settings",
      `deleted users: ${labelOf(deleted)}`,
      describeClient(call.client.remote, call.client.session),
    );
  }
  out.integer(deleted.length);
  return closeRefused(call);
}

function writeSelector(selector: Selector, out: RespWriter): void {
  out.bulkText("commands");
  out.bulk(encodeLatin1(selector.commands.rules.join(" ")));
  out.bulkText("keys");
  out.bulk(encodeLatin1(selector.keyText));
  out.bulkText("channels");
  out.bulk(encodeLatin1(selector.channelText));
}

function getUser({ request, node, table, out }: Call): void {
  const user = usersOf(node).find(decodeLatin1(request.arg(2)));
  if (user === undefined) return out.nil();
  out.map(6);
  out.bulkText("flags");
  const flags = user.flags(table.dialect.hasAclDetails);
  out.set(flags.length);
  for (const flag of flags) out.bulkText(flag);
  out.bulkText("passwords");
  out.array(user.hashes.length);
  for (const hash of user.hashes) out.bulkText(hash);
  const [root, ...others] = user.selectors;
  writeSelector(root!, out);
  out.bulkText("selectors");
  out.array(others.length);
  for (const selector of others) {
    out.map(3);
    writeSelector(selector, out);
  }
}

function writeLines(lines: readonly string[], out: RespWriter): void {
  out.array(lines.length);
  for (const line of lines) out.bulk(encodeLatin1(line));
}

function load(call: Call): After | void {
  const { node, out } = call;
  const { aclFile } = node.options;
  if (aclFile === undefined) return out.error(noFile);
  let errors: readonly string[];
  try {
    errors = usersOf(node).load(aclFile.read(), mayLearn(call));
  } catch (error) {
    return out.error(`ERR the ACL file can't be read: ${(error as Error).message}`);
  }
  if (errors.length > 0) {
    const text = encodeLatin1(errors.join("; "));
    return out.errorParts("ERR ", text, "; WARNING: ACL errors detected, no change to the users");
  }
  node.settings.users.loaded();
  node.eventLog.record("settings", "loaded the ACL file", describeClient(call.client.remote, call.client.session));
  out.status("OK");
  return closeRefused(call);
}
function save({ node, out }: Call): void {
  const { aclFile } = node.options;
  if (aclFile === undefined) return out.error(noFile);
  try {
    aclFile.write(usersOf(node).save());
    node.settings.users.saved();
    out.status("OK");
  } catch (error) {
    out.error(`ERR the ACL file can't be written: ${(error as Error).message}`);
  }
}

function log({ args, node, table, out }: Call): void {
  const { log } = usersOf(node);
  if (args.length > 3) {
    return out.error(`ERR unknown subcommand or wrong number of arguments for '${args[1]}'. Try ACL HELP.`);
  }
  if (args[2]?.toLowerCase() === "reset") {
    log.clear();
    return out.status("OK");
  }
  if (args.length > 2 && !isInteger(args[2]!)) return out.error("ERR value is not an integer or out of range");
  const now = node.clock.now();
  const wallOf = (at: number) => log.wallOf(at, node.clock);
  const stampsOf = ({ id, firstAt, at }: LogEntry) =>
    table.dialect.hasAclDetails ? [id, wallOf(firstAt), wallOf(at)] : [];
  writeAclLog(log.entries.map((entry) => ({ ...entry, stamps: stampsOf(entry) })), now, args[2], out);
}

function dryRun({ request, node, table, out }: Call): void {
  const user = usersOf(node).find(decodeLatin1(request.arg(2)));
  if (user === undefined) return out.errorParts("ERR User '", request.arg(2), "' not found");
  const tried = new Request(table.unknown);
  tried.bytes = request.bytes;
  tried.start = request.start;
  tried.argCount = request.argCount - 3;
  for (let arg = 0; arg < tried.argCount; arg++) {
    tried.setArg(arg, request.argStart(arg + 3) - request.start, request.argEnd(arg + 3) - request.start);
  }
  table.resolve(tried);
  if (tried.command === table.wrongArity) {
    const { name } = table.commandNamedBy(tried)!;
    return out.error(`ERR wrong number of arguments for '${name}' command`);
  }
  if (tried.command.isPlaceholder) return out.errorParts("ERR Command '", request.arg(3), "' not found");
  const denial = user.check(tried);
  // A SORT pattern is denied only at execution, so a dry run accepts it.
  if (denial === undefined || denial.reason === "pattern") return out.status("OK");
  const { reason, object } = denial;
  const text = reason === "command" ? `run the '${object}' command` : `access the '${object}' ${reason}`;
  out.bulk(
    encodeLatin1(`${table.dialect.hasNewErrors ? `User ${user.name}` : "This user"} has no permissions to ${text}`),
  );
}

function categories({ args, table, out }: Call): void {
  if (args.length > 3) {
    return out.error(`ERR unknown subcommand or wrong number of arguments for '${args[1]}'. Try ACL HELP.`);
  }
  if (args.length === 2) return writeLines([...table.categories], out);
  const wanted = args[2]!.toLowerCase();
  if (!table.categories.has(wanted)) return out.error(`ERR Unknown category '${args[2]}'`);
  const rows = [...table.byName.values()].filter(({ metadata }) => metadata.categories.includes(wanted));
  writeLines(rows.map(({ name }) => name), out);
}

function generatePassword({ args, out }: Call): void {
  if (args.length > 2 && !isInteger(args[2]!)) return out.error("ERR value is not an integer or out of range");
  const bits = args.length > 2 ? Number(args[2]) : 256;
  if (bits <= 0 || bits > BITS_MAX) {
    return out.error(
      `ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to ${BITS_MAX}`,
    );
  }
  const bytes = crypto.getRandomValues(new Uint8Array(Math.ceil(bits / 8)));
  const text = Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
  out.bulkText(text.slice(0, Math.ceil(bits / 4)));
}

export const aclHandlers: Readonly<Record<string, Handler>> = {
  "acl|setuser": setUser,
  "acl|getuser": getUser,
  "acl|deluser": deleteUsers,
  "acl|list": ({ node, table, out }) =>
    writeLines(usersOf(node).all.map((user) => user.describe(table.dialect.hasAclDetails)), out),
  "acl|users": ({ node, out }) => writeLines(usersOf(node).all.map(({ name }) => name), out),
  "acl|cat": categories,
  "acl|whoami": ({ session, out }) => out.bulk(encodeLatin1(session.user.name)),
  "acl|load": load,
  "acl|save": save,
  "acl|log": log,
  "acl|dryrun": dryRun,
  "acl|genpass": generatePassword,
};
