/** MULTI, EXEC, DISCARD and UNWATCH, and the queueing of commands in a transaction. */
import { After } from "../../../core/frontend/protocol.ts";
import { decode } from "../../../core/lib/bytes.ts";
import { describeClient, describeFlush, isFlush } from "../../../core/pipeline/flushes.ts";
import { Access, Request, Routing } from "../../../core/pipeline/request.ts";
import { UNKNOWN_DATABASE } from "../../../core/pipeline/session.ts";
import { usersOf } from "../acl/users.ts";
import { endTransaction } from "../session/session.ts";
import type { QueuedTransaction } from "../session/transaction.ts";
import { legacyPeersError, outOfRange } from "../wire/databases.ts";
import { errorText } from "../wire/failures.ts";
import { isInteger } from "../wire/integers.ts";
import { FIRST_COMMAND, readCommand, standalone } from "../wire/transaction_codec.ts";
import type { Call, Handler } from "./call.ts";
import { checkShared, storedConfig } from "./config.ts";
import { denyQueued } from "./denials.ts";
import { isForServer } from "./hot_keys.ts";

/** The commands that run immediately inside MULTI instead of being queued. */
export const unqueuedCommands: ReadonlySet<string> = new Set(["exec", "discard", "reset", "quit"]);

const noPrimaries =
  "transactions aren't supported with leaderless replication; use replication: ordered, or a single rack";

export interface QueueCall extends Pick<Call, "request" | "client" | "node" | "table" | "out"> {
  readonly transaction: QueuedTransaction;
}

/** Adds a valid command to the client's transaction. */
export function queue({ request, transaction, client, node, table, out }: QueueCall): After {
  const { name } = request.command;
  const isMissing = request.command === table.missingDatabase;
  const selected = name === "select" ? decode(request.arg(1)) : "";
  const database = selected !== "" && isInteger(selected) ? Number(selected) : undefined;
  const storedAs = isForServer(request, node) ? table.passedOn : storedConfig(request, table);
  const settings = storedAs === table.configSet
    ? Array.from({ length: request.argCount }, (_, i) => decode(request.arg(i)))
    : undefined;
  const refusal = settings === undefined
    ? request.command.denyOom && node.ring.memoryRefusal
    : checkShared(settings, node);
  if (transaction.isRefused) {
    out.error(`ERR ${name.replace("|", " ").toUpperCase()}: not executed, because MULTI was refused`);
  } else if (name === "multi") out.error("ERR MULTI calls can not be nested");
  else if (name === "watch") out.error("ERR WATCH inside MULTI is not allowed");
  else if (database !== undefined && database > 0 && node.ring.hasLegacyPeers) {
    out.error(legacyPeersError);
    return After.Close;
  } else if (isMissing && request.isWord(0, "select")) {
    // Abort the transaction, because the following commands would run in the wrong database.
    transaction.isAborted = true;
    out.error(outOfRange);
  } else if (refusal) {
    transaction.isAborted = true;
    out.error(refusal);
  } else if (!transaction.add(isMissing ? table.selectMissing : request, database, storedAs)) {
    out.error(tooLarge(transaction));
  } else {
    client.queuedBytes = transaction.memoryBytes;
    if (settings?.length && settings.length % 2 === 0) {
      (transaction.settings ??= new Map()).set(transaction.commands.length - 1, settings);
    }
    out.status("QUEUED");
    return After.Queued;
  }
  return After.Continue;
}

function tooLarge({ bytesMax }: QueuedTransaction): string {
  return `ERR the transaction is too large: expected at most ${bytesMax} bytes (max_request_bytes)`;
}

function multi({ session, node, out }: Call): void {
  session.transaction = session.transactions.begin(node.options.maxRequestBytes, node.options.databases);
  session.transaction.rights = session.user.selectors;
  if (node.ring.hasPrimaries) return out.status("OK");
  // Clients send the whole transaction without waiting for this reply, so its commands must not run either.
  session.transaction.isRefused = true;
  out.error(node.ring.noRing === undefined ? `ERR MULTI: ${noPrimaries}` : errorText(node.ring.noRing));
}

/**
 * Rechecks the queued commands against the user's permissions, which its scripts then run with. With `carries`, the
 * messages go to the datastore.
 */
function recheck(
  { client, session, node, table }: Call,
  queued: QueuedTransaction,
  carries: boolean,
): QueuedTransaction {
  const { user } = session;
  const checked = session.transactions.begin(queued.bytesMax, node.options.databases);
  const part = new Request(table.unknown);
  let local = FIRST_COMMAND;
  let stored = FIRST_COMMAND;
  for (const [i, command] of queued.commands.entries()) {
    let error = queued.refused.get(i);
    if (error === undefined) {
      if (queued.isForNode(command)) local = readCommand(table, queued.localRequest!, local, part);
      else stored = readCommand(table, queued.request, stored, part);
      const sentAs = part.command;
      part.command = queued.scriptCalls.get(i) ?? sentAs;
      error = denyQueued(part, client, node);
      part.command = sentAs;
    }
    if (error !== undefined) checked.refuse(command, error);
    else if (carries && command.publishesTo !== undefined) checked.carry(part, table);
    else {
      let request = standalone(part, client.id);
      if (command.scripts === "run" && !user.isUnrestricted) {
        request = usersOf(node).scriptPermissions.restricted(request, user, node);
        checked.hasRestrictedScripts = true;
      }
      checked.add(request, queued.selected.get(i), command);
    }
  }
  return checked;
}

function mixesMessages({ commands, hasOwnReplies }: QueuedTransaction): boolean {
  return hasOwnReplies && commands.some(({ publishesTo }) => publishesTo !== undefined) &&
    commands.some(({ access, routing }) => access === Access.Write && routing !== Routing.AllNodes);
}

function exec(call: Call): After | void {
  const { client, session, out } = call;
  const { transaction } = session;
  if (transaction === undefined) return out.error("ERR EXEC without MULTI");
  if (!transaction.isAborted && !transaction.isRefused) {
    const { user } = session;
    const hasChanged = transaction.rights !== user.selectors;
    const carries = mixesMessages(transaction) && call.node.pubsub.intake?.ordersWrites === true;
    if (
      hasChanged || carries || (!user.isUnrestricted && transaction.commands.some(({ scripts }) => scripts === "run"))
    ) {
      session.transaction = recheck(call, transaction, carries);
      if (session.transaction.isAborted) {
        endTransaction(client);
        return out.error(`EXECABORT Transaction discarded because of: ${tooLarge(transaction)}`);
      }
    }
    if (transaction.selected.size > 0) session.database = UNKNOWN_DATABASE;
    const flush = transaction.commands.find(isFlush);
    if (flush !== undefined) {
      const text = describeFlush(flush, transaction.selected.size > 0 ? undefined : client.session.database);
      call.node.eventLog.record(
        "flush",
        `received ${text} in a transaction`,
        describeClient(client.remote, client.session),
      );
    }
    return After.Execute;
  }
  endTransaction(client);
  out.error("EXECABORT Transaction discarded because of previous errors.");
}

function discard({ client, session, out }: Call): void {
  if (session.transaction === undefined) return out.error("ERR DISCARD without MULTI");
  endTransaction(client);
  out.status("OK");
}

export const transactionHandlers: Readonly<Record<string, Handler>> = {
  multi,
  exec,
  discard,
  unwatch: ({ client, out }) => {
    client.unwatch();
    out.status("OK");
  },
};
