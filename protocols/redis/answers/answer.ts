/**
 * Commands that the node answers itself: those about the connection, the node, subscriptions or the command table, and
 * errors for invalid requests. The handlers are in answers/, one file per subject.
 */
import type { ClientView } from "../../../core/contracts/client_view.ts";
import { ChangeKind } from "../../../core/contracts/datastore.ts";
import { PROTECTED_MODE } from "../../../core/contracts/users.ts";
import { healthFailure, type NodeView } from "../../../core/frontend/node_view.ts";
import { After } from "../../../core/frontend/protocol.ts";
import { ByteWriter, decode, encode } from "../../../core/lib/bytes.ts";
import { Access, type Command, type Request, Routing } from "../../../core/pipeline/request.ts";
import type { CommandTable, RedisCommand } from "../commands/command_table.ts";
import { lacksModuleOf, MODULE_ADVICE } from "../commands/modules.ts";
import { endTransaction, type RedisSession } from "../session/session.ts";
import { outOfRange } from "../wire/databases.ts";
import { RespWriter } from "../wire/encode.ts";
import { errorText } from "../wire/failures.ts";
import { aclHandlers, receiveUsers } from "./acl.ts";
import { Call, type Handler } from "./call.ts";
import { clientHandlers } from "./client.ts";
import { commandHandlers } from "./commands.ts";
import { configHandlers } from "./config.ts";
import { connectionHandlers } from "./connection.ts";
import { deny } from "./denials.ts";
import { docsHandlers } from "./docs.ts";
import { hotKeysHandlers } from "./hot_keys.ts";
import { pubsubHandlers, subscriberCommands } from "./pubsub.ts";
import { pauseCommands } from "./pause.ts";
import { receiveRedirected, REDIRECTED } from "./redirects.ts";
import { endsDebugger, missingDatabase, modeOf, refuseMode, scriptDebugger } from "./refused_modes.ts";
import { sentinelHandlers } from "./sentinel.ts";
import { serverHandlers } from "./server.ts";
import { slowLogHandlers } from "./slow_log.ts";
import { queue, transactionHandlers, unqueuedCommands } from "./transactions.ts";
import { needsAllWorkers } from "./workers.ts";

/** The handlers by name, for every command with Routing.Local or Routing.Subscribers, except those that publish. */
export const handlers: Readonly<Record<string, Handler>> = {
  ...docsHandlers,
  ...connectionHandlers,
  ...transactionHandlers,
  ...aclHandlers,
  ...clientHandlers,
  ...commandHandlers,
  ...pubsubHandlers,
  ...serverHandlers,
  ...sentinelHandlers,
  ...configHandlers,
  ...slowLogHandlers,
  ...hotKeysHandlers,
};

/** Commands that need no authentication. */
const openCommands = new Set(["auth", "hello", "quit", "reset"]);

const PING = "ping";
const PONG = encode("+PONG\r\n");
const QUOTE = 39;

/** Writes the reply to a request that the node answers itself (`Protocol.answer`). */
export function answer(
  request: Request,
  client: ClientView,
  node: NodeView,
  table: CommandTable,
  out: ByteWriter,
): After {
  if (request.quiet === 0) return writeAnswer(request, client, node, table, out);
  const reply = new ByteWriter();
  const after = writeAnswer(request, client, node, table, reply);
  // CLIENT REPLY ON and RESET clear `quiet` while they run.
  if (request.quiet === 0) out.copy(reply.bytes, 0, reply.length);
  return after;
}

function writeAnswer(
  request: Request,
  client: ClientView,
  node: NodeView,
  table: CommandTable,
  out: ByteWriter,
): After {
  const { command } = request;
  const session = client.session as RedisSession;
  // PING as most clients send it, without the checks that other commands need.
  if (
    command.name === PING && request.argCount === 1 && !session.localOnly && healthFailure(request, node) === undefined
  ) {
    out.copy(PONG);
    return After.Continue;
  }
  if (command === table.http) return http(client, node);
  if (command === table.changes) {
    const kind = decode(request.arg(1));
    if (kind === REDIRECTED) {
      new RespWriter(out, session.replyFormat).integer(receiveRedirected(request, node) ? 1 : 0);
      return After.Continue;
    }
    if (kind === ChangeKind.Users || kind === ChangeKind.SaveUsers) receiveUsers(request, client, node);
    else node.keyChanges.receive(request, client.id);
    new RespWriter(out, session.replyFormat).status("OK");
    return After.Continue;
  }
  const { transaction } = session;
  const writer = new RespWriter(out, session.replyFormat);
  const queued = transaction?.commands.length;
  if (refuse(request, client, node, table, writer)) {
    // A command that was queued with its error fails individually at EXEC, and doesn't abort the transaction.
    if (transaction !== undefined && transaction.commands.length === queued) transaction.isAborted = true;
    return After.Continue;
  }
  if (transaction !== undefined && !unqueuedCommands.has(command.name)) {
    return queue({ request, transaction, client, node, table, out: writer });
  }
  if (command === table.missingDatabase) {
    if (request.isWord(0, "select")) refuseMode(missingDatabase, request, session);
    writer.error(outOfRange);
    return After.Continue;
  }
  if (command.name === PING) {
    const failure = healthFailure(request, node);
    if (failure !== undefined) {
      writer.error(errorText(failure));
      return After.Continue;
    }
    if (request.argCount === 1 && !session.onlyListens) {
      writer.status("PONG");
      return After.Continue;
    }
  }
  // Unlike the arguments of other commands, a published message isn't decoded.
  if (command.publishesTo !== undefined) {
    writer.integer(node.pubsub.publish(request));
    return After.Continue;
  }
  return handlers[command.name]!(new Call(request, client, node, table, writer)) ?? After.Continue;
}

/** Writes an error if the request can't be executed. Returns false if it can. */
function refuse(request: Request, client: ClientView, node: NodeView, table: CommandTable, out: RespWriter): boolean {
  const session = client.session as RedisSession;
  const command = request.command as RedisCommand;
  const { flags } = command.metadata;
  const inTransaction = session.transaction !== undefined;
  if (command === table.unknown) unknownCommand(request, node, table, out);
  else if (command === table.wrongArity) wrongArity(request, client, table, out);
  else if (command === table.unknownSubcommand) unknownSubcommand(request, out);
  else if (!session.authenticated && !openCommands.has(command.name)) {
    out.error(node.auth.deniesAnonymous?.(client) ? `DENIED ${PROTECTED_MODE}` : "NOAUTH Authentication required.");
  } else if (command === table.denied) deny(request, client, node, table, out);
  else if (session.onlyListens && !subscriberCommands.has(command.name)) {
    out.error(
      `ERR Can't execute '${command.name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed ` +
        "in this context",
    );
  } else if (inTransaction && flags.includes("no_multi")) out.error("ERR Command not allowed inside a transaction");
  else if (inTransaction && node.workers !== undefined && needsAllWorkers(command.name)) {
    out.error(`ERR ${titleOf(command)}: not allowed inside a transaction, because it concerns all workers`);
  } else if (inTransaction && pauseCommands.has(command.name) && node.ring.allOtherMachines?.().length) {
    out.error(`ERR ${titleOf(command)}: not allowed inside a transaction, because it concerns all nodes`);
  } else if (command.routing === Routing.Refused && !(inTransaction && allowsTest(command, node))) {
    refuseCommand(request, session, out);
  } else if (command.access !== Access.None && session.refusedModes.size > 0) {
    const [mode] = session.refusedModes;
    out.error(`ERR ${titleOf(command)}: not executed, because ${mode!.command} was refused; ${mode!.exit}`);
  } else return false;
  return true;
}

/** True if a debug command is allowed. The datastore runs it, as part of a transaction or through `Protocol.ask`. */
function allowsTest(command: Command, { options }: NodeView): boolean {
  return options.allowsDebug === true && (command as RedisCommand).row.isTest === true;
}

function refuseCommand(request: Request, session: RedisSession, out: RespWriter): void {
  if (endsDebugger(request) && session.leaveMode(scriptDebugger)) return out.status("OK");
  const mode = modeOf(request);
  if (mode !== undefined) refuseMode(mode, request, session);
  out.error(`ERR ${titleOf(request.command)}: ${request.command.refusal}`);
}

/** The name as clients write it, such as `CLIENT PAUSE`. */
function titleOf({ name }: Command): string {
  return name.replace("|", " ").replace(/[()]/g, "").toUpperCase();
}

/** Redis' limit for what an error quotes of a request. */
const QUOTED_BYTES_MAX = 128;

/** The error quotes arguments until they have filled 128 bytes. */
function unknownCommand(request: Request, node: NodeView, { dialect }: CommandTable, out: RespWriter): void {
  const quoted = new ByteWriter();
  for (let i = 1; i < request.argCount && quoted.length < QUOTED_BYTES_MAX; i++) {
    const lengthMax = QUOTED_BYTES_MAX - quoted.length;
    quoted.byte(QUOTE);
    quoted.copy(quotable(request.arg(i), lengthMax));
    quoted.ascii("' ");
  }
  const name = quotable(request.arg(0), QUOTED_BYTES_MAX);
  if (lacksModuleOf(decode(name), node)) quoted.ascii(`(the embedded engine has no modules; ${MODULE_ADVICE})`);
  if (quoted.length === 0 && dialect.hasLatestErrors) return out.errorParts("ERR unknown command '", name, "'");
  out.errorParts("ERR unknown command '", name, "', with args beginning with: ", quoted.take());
}

function wrongArity(request: Request, client: ClientView, table: CommandTable, out: RespWriter): void {
  const session = client.session as RedisSession;
  const name = decode(request.arg(0)).toLowerCase();
  const sub = request.argCount > 1 ? `${name}|${decode(request.arg(1)).toLowerCase()}` : "";
  const problem = `wrong number of arguments for '${table.find(sub) ? sub : name}' command`;
  if (name !== "exec" || session.transaction === undefined) return out.error(`ERR ${problem}`);
  endTransaction(client);
  out.error(`EXECABORT Transaction discarded because of: ${problem}`);
}

function unknownSubcommand(request: Request, out: RespWriter): void {
  const name = decode(request.arg(0)).toUpperCase();
  const sub = quotable(request.arg(1), QUOTED_BYTES_MAX);
  out.errorParts("ERR unknown subcommand '", sub, `'. Try ${name} HELP.`);
}

/** The part of an argument that an error quotes: up to a zero byte, because Redis prints C strings. */
function quotable(bytes: Uint8Array, lengthMax: number): Uint8Array {
  const zero = bytes.indexOf(0);
  return bytes.subarray(0, Math.min(zero < 0 ? bytes.length : zero, lengthMax));
}

/**
 * A web page can make a browser send an HTTP request whose body holds Redis commands. Redis closes such a connection
 * without a reply.
 */
function http({ remote }: ClientView, { logger }: NodeView): After {
  logger.warn("client {client} closed: it sent an HTTP request to the Redis port, possibly a cross-protocol attack", {
    category: "clients",
    client: remote,
  });
  return After.Drop;
}
